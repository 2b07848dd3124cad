//! Submits pipelined auto-commit writes to the writer early.
//!
//! A client may send many writes without waiting for responses. Submitting them one at a time would cost a
//! log entry and an fsync each, so a session submits the current write together with those queued after it,
//! and they can share an entry.
//!
//! They take effect in order, each only if its predecessor did. If a write fails, the writer rejects its
//! successors ([`Rejection::Skipped`]). Once the failure is reported, Bolt ignores their requests, so they never
//! run. The writer also rejects them if their predecessor is slow or fills the entry, in which case the
//! session resubmits them together when the first becomes current.

use std::collections::VecDeque;
use std::sync::Arc;

use futures_util::FutureExt;
use samyama_api::{Failure, PipelinedStatement, TransactionOptions};
use samyama_base::clock::now_ns;
use samyama_graph::Map;
use samyama_memory::{Consumer, Reservation};
use samyama_replica::limits::UNRESERVED_ROWS_BYTES;
use samyama_replica::writer::{Rejection, Reply};
use tokio::sync::oneshot;
use tokio::sync::oneshot::error::TryRecvError;

use super::ClientSession;
use super::statement::Pending;
use crate::admit::{Admitted, Execution};

/// The auto-commit statements queued after the running one.
#[derive(Default)]
pub(super) struct Pipeline {
    /// Statements not yet submitted, in arrival order.
    announced: VecDeque<PipelinedStatement>,
    /// Statements already submitted. They precede the `announced` ones.
    submitted: VecDeque<Submitted>,
    /// The memory for their replies, which wait until the client has read the earlier ones.
    charge: Option<Reservation>,
}

/// A statement that was submitted to the writer before its RUN.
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

    /// Discards all statements, because the client will no longer request them.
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

    /// Dequeues the statement for the current RUN. Returns it if it was already submitted.
    pub fn take(&mut self, query: &Arc<str>, parameters: &Arc<Map>) -> Option<Submitted> {
        let is_current = |queued: (&Arc<str>, &Arc<Map>)| {
            Arc::ptr_eq(queued.0, query) && Arc::ptr_eq(queued.1, parameters)
        };
        if let Some(next) = self.submitted.front() {
            assert!(
                is_current((&next.admitted.query, &next.admitted.parameters)),
                "statements come in the order in which they were announced"
            );
            self.charge.take_if(|_| self.submitted.len() == 1);
            return self.submitted.pop_front();
        }
        if self.announced.front().is_some_and(|next| is_current((&next.query, &next.parameters))) {
            self.announced.pop_front();
        }
        None
    }
}

impl ClientSession {
    /// Submits a write together with its eligible successors. Returns the reply to the first.
    pub(super) async fn submit(&mut self, pending: &Pending) -> Reply {
        let database = &pending.admitted.settings.database;
        let mut queued = Vec::new();
        // On a retry, the successors were submitted before and some may have committed. They can only be
        // resubmitted if the writer explicitly rejected each one.
        if self.pipeline.submitted.iter_mut().all(|submitted| was_skipped(&mut submitted.reply)) {
            queued.extend(
                self.pipeline.submitted.drain(..).map(|submitted| (submitted.admitted, submitted.options)),
            );
        }
        if self.pipeline.submitted.is_empty() && !self.pipeline.announced.is_empty() {
            self.pipeline.charge = None;
            self.pipeline.charge = Reservation::new(
                Arc::clone(&database.memory) as _,
                Consumer::Transaction,
                (queued.len() + self.pipeline.announced.len()) * UNRESERVED_ROWS_BYTES,
            );
        }
        // No statement may overtake those whose replies are still unconsumed.
        while self.pipeline.submitted.is_empty()
            && self.pipeline.charge.is_some()
            && let Some(next) = self.pipeline.announced.front()
            && let Some(admitted) = self.admit_pipelined(&pending.admitted, next)
        {
            self.pipeline.announced.pop_front();
            queued.push(admitted);
        }
        let (cancel, now) = (self.new_cancel_flag(), now_ns());
        let first = self.statement_with(pending, cancel.clone(), now);
        let successors =
            queued.iter().map(|(admitted, _)| self.build_statement(admitted, cancel.clone(), now));
        let statements = std::iter::once(first).chain(successors).map(Arc::new).collect();
        let mut replies = database.writer.run_pipelined(statements);
        let first_reply = replies.pop_front();
        for ((admitted, options), reply) in queued.into_iter().zip(replies) {
            self.pipeline.submitted.push_back(Submitted { admitted, options, reply });
        }
        self.pipeline.charge.take_if(|_| self.pipeline.submitted.is_empty());
        match first_reply {
            Some(first_reply) => first_reply.await.unwrap_or(Reply::Rejected(Rejection::Unknown)),
            None => Reply::Rejected(Rejection::Unknown),
        }
    }

    /// Admits a statement early if it can be submitted with `first`: both must write to the same database,
    /// and admission must not block. Any other statement is admitted, and its errors reported, when it
    /// becomes current.
    fn admit_pipelined(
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

/// Returns whether the reply has arrived and is [`Rejection::Skipped`]. The reply can still be awaited
/// afterwards.
fn was_skipped(receiver: &mut oneshot::Receiver<Reply>) -> bool {
    let reply = match receiver.try_recv() {
        Ok(reply) => reply,
        Err(TryRecvError::Empty) => return false,
        Err(TryRecvError::Closed) => Reply::Rejected(Rejection::Unknown),
    };
    let is_skipped = matches!(reply, Reply::Rejected(Rejection::Skipped));
    let (sender, replacement) = oneshot::channel();
    drop(sender.send(reply));
    *receiver = replacement;
    is_skipped
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_skipped_writes_are_resubmitted_and_replies_are_preserved() {
        for (sent, expected) in
            [(Some(Rejection::Skipped), true), (Some(Rejection::Unknown), false), (None, false)]
        {
            let (sender, mut receiver) = oneshot::channel();
            assert!(!was_skipped(&mut receiver), "the writer may still commit it");
            drop(sent.clone().map(|rejection| sender.send(Reply::Rejected(rejection))));
            assert_eq!(was_skipped(&mut receiver), expected);
            let preserved = sent.unwrap_or(Rejection::Unknown);
            assert!(matches!(receiver.try_recv(), Ok(Reply::Rejected(rejection)) if rejection == preserved));
        }
    }
}
