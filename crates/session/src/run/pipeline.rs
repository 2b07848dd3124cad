//! Hands auto-commit writes to the writer before it is their turn.
//!
//! A client may send many writes without waiting for the answers. If each of them went to the writer only after
//! the one before it was committed, each would need a log entry and a flush of its own. So a session hands in
//! the write whose turn it is together with those that have arrived behind it, and they can share an entry.
//!
//! They take effect in the order in which the client has sent them, and none takes effect unless the one
//! before it has. If a write fails, the writer refuses those behind it ([`Refusal::Behind`]). If the client is
//! told of the failure, Bolt ignores the requests behind it, and those writes never run. The writer also
//! refuses them if the write before them takes long, or has filled the entry. The session then hands them in
//! again, together, when it is the turn of the first.

use std::collections::VecDeque;
use std::sync::Arc;

use futures_util::FutureExt;
use samyama_api::{Failure, PipelinedStatement, TransactionOptions};
use samyama_base::clock::now_ns;
use samyama_graph::Map;
use samyama_replica::limits::WRITE_ROWS_BYTES_FREE;
use samyama_replica::writer::{Refusal, Reply};
use tokio::sync::oneshot;
use tokio::sync::oneshot::error::TryRecvError;

use super::ClientSession;
use super::statement::Pending;
use crate::admit::{Admitted, Execution};
use crate::shares::memory::Charge;

/// The auto-commit statements that have arrived behind the one that runs.
#[derive(Default)]
pub(super) struct Pipeline {
    /// The statements that are not in the writer, in the order in which they have arrived.
    announced: VecDeque<PipelinedStatement>,
    /// The statements that are in the writer. They come before the `announced` ones.
    submitted: VecDeque<Submitted>,
    /// The memory for their replies, which wait until the client has read the earlier ones.
    charge: Option<Charge>,
}

/// A statement that was handed to the writer before its RUN.
pub(super) struct Submitted {
    pub admitted: Admitted,
    /// See [`Pending::options`].
    pub options: Option<TransactionOptions>,
    pub reply: oneshot::Receiver<Reply>,
}

impl Pipeline {
    pub fn announce(&mut self, announced: Vec<PipelinedStatement>) {
        self.announced.extend(announced);
    }

    /// Forgets all statements, because the client will not ask for them any more.
    pub fn clear(&mut self) {
        self.announced.clear();
        self.submitted.clear();
        self.charge = None;
    }

    /// Returns the number of statements in the writer.
    pub fn submitted(&self) -> usize {
        self.submitted.len()
    }

    /// Extends a failure with an unknown outcome: the submitted statements may have committed too, although Bolt ignores their requests.
    pub fn extend_to_submitted(&self, mut failure: Failure) -> Failure {
        if let count @ 1.. = self.submitted() {
            failure
                .message
                .push_str(&format!(" The same applies to the next {count} statements on this connection."));
        }
        failure
    }

    /// Removes the statement whose RUN has come. Returns it if it is in the writer already.
    pub fn take(&mut self, query: &Arc<str>, parameters: &Arc<Map>) -> Option<Submitted> {
        let is_it =
            |known: (&Arc<str>, &Arc<Map>)| Arc::ptr_eq(known.0, query) && Arc::ptr_eq(known.1, parameters);
        if let Some(next) = self.submitted.front() {
            assert!(
                is_it((&next.admitted.query, &next.admitted.parameters)),
                "statements come in the order in which they were announced"
            );
            self.charge.take_if(|_| self.submitted.len() == 1);
            return self.submitted.pop_front();
        }
        if self.announced.front().is_some_and(|next| is_it((&next.query, &next.parameters))) {
            self.announced.pop_front();
        }
        None
    }
}

impl ClientSession {
    /// Hands a write to the writer, together with those behind it that can go with it. Returns the reply to the
    /// first.
    pub(super) async fn submit(&mut self, pending: &Pending) -> Reply {
        let database = &pending.admitted.settings.database;
        let mut followers = Vec::new();
        // If this is another attempt, writes behind it were in the writer before. After an unknown outcome some of
        // them may be committed, so only the writer's word on each of them allows to hand them in again.
        if self.pipeline.submitted.iter_mut().all(|submitted| is_refused_as_behind(&mut submitted.reply)) {
            followers.extend(self.pipeline.submitted.drain(..).map(|one| (one.admitted, one.options)));
        }
        if self.pipeline.submitted.is_empty() && !self.pipeline.announced.is_empty() {
            self.pipeline.charge = None;
            self.pipeline.charge = database
                .memory
                .try_charge((followers.len() + self.pipeline.announced.len()) * WRITE_ROWS_BYTES_FREE);
        }
        // No statement may overtake those that still wait for their turn with a reply of the writer.
        while self.pipeline.submitted.is_empty()
            && self.pipeline.charge.is_some()
            && let Some(next) = self.pipeline.announced.front()
            && let Some(admitted) = self.admit_behind(&pending.admitted, next)
        {
            self.pipeline.announced.pop_front();
            followers.push(admitted);
        }
        let (cancel, now) = (self.new_cancel_flag(), now_ns());
        let first = self.statement_with(pending, cancel.clone(), now);
        let behind = followers.iter().map(|(admitted, _)| self.statement_of(admitted, cancel.clone(), now));
        let statements = std::iter::once(first).chain(behind).map(Arc::new).collect();
        let mut replies = database.writer.run_in_order(statements);
        let own = replies.pop_front();
        for ((admitted, options), reply) in followers.into_iter().zip(replies) {
            self.pipeline.submitted.push_back(Submitted { admitted, options, reply });
        }
        self.pipeline.charge.take_if(|_| self.pipeline.submitted.is_empty());
        match own {
            Some(own) => own.await.unwrap_or(Reply::Refused(Refusal::Unknown)),
            None => Reply::Refused(Refusal::Unknown),
        }
    }

    /// Admits a statement before its turn, if it can go to the writer together with `first`: both are writes to the
    /// same database, and its admission has to wait for nothing. Any other statement is admitted when it is its
    /// turn, and the client is told then what is wrong with it.
    fn admit_behind(
        &self,
        first: &Admitted,
        next: &PipelinedStatement,
    ) -> Option<(Admitted, Option<TransactionOptions>)> {
        if first.execution() != Execution::Write {
            return None;
        }
        let admitting =
            self.client.admit(&next.query, &next.parameters, Some(&next.options), self.open_transaction());
        admitting.now_or_never()?.ok().filter(|(admitted, _)| {
            admitted.execution() == Execution::Write
                && admitted.settings.database.is(&first.settings.database)
        })
    }
}

/// Returns whether the reply has come and is [`Refusal::Behind`]. The reply can still be awaited afterwards.
fn is_refused_as_behind(receiver: &mut oneshot::Receiver<Reply>) -> bool {
    let reply = match receiver.try_recv() {
        Ok(reply) => reply,
        Err(TryRecvError::Empty) => return false,
        Err(TryRecvError::Closed) => Reply::Refused(Refusal::Unknown),
    };
    let is_behind = matches!(reply, Reply::Refused(Refusal::Behind));
    let (sender, again) = oneshot::channel();
    drop(sender.send(reply));
    *receiver = again;
    is_behind
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_write_that_certainly_has_not_run_is_handed_in_again_and_its_reply_is_kept() {
        for (sent, expected) in
            [(Some(Refusal::Behind), true), (Some(Refusal::Unknown), false), (None, false)]
        {
            let (sender, mut receiver) = oneshot::channel();
            assert!(!is_refused_as_behind(&mut receiver), "the writer may still commit it");
            drop(sent.clone().map(|refusal| sender.send(Reply::Refused(refusal))));
            assert_eq!(is_refused_as_behind(&mut receiver), expected);
            let kept = sent.unwrap_or(Refusal::Unknown);
            assert!(matches!(receiver.try_recv(), Ok(Reply::Refused(refusal)) if refusal == kept));
        }
    }
}
