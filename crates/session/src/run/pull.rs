//! Serves PULL and DISCARD from wherever the rows of a result are, and continues after the loss of a leader.

use std::sync::Arc;
use std::time::Instant;

use samyama_api::{Failure, PullReply, RecordSink};
use samyama_exec::ExecError;

use super::ClientSession;
use super::statement::ResultState;
use super::transaction::{ExplicitTransaction, Mode, Writing};
use crate::failures;

/// The result of one attempt to send rows.
pub(super) enum PullAttempt {
    Replied(PullReply),
    Retry,
}

impl ClientSession {
    pub(super) async fn pull_with_retries<R: RecordSink>(
        &mut self,
        qid: i64,
        n: Option<u64>,
        discard: bool,
        records: &mut R,
    ) -> Result<PullReply, Failure> {
        let before = self.sent(qid);
        let mut retry_until = None;
        loop {
            self.start(qid).await?;
            // If a leader was lost during this call, the client has received some of the `n` rows already.
            let remaining = n.map(|n| n.saturating_sub(self.sent(qid).saturating_sub(before)));
            if let PullAttempt::Replied(reply) =
                self.pull_once(qid, remaining, discard, records, &mut retry_until).await?
            {
                if matches!(reply, PullReply::Done(_)) {
                    self.finish_result(qid);
                    if self.open.is_none() {
                        self.await_forwarded_command().await;
                    }
                }
                return Ok(reply);
            }
        }
    }

    /// Returns the number of rows of a result that the client has received from another member.
    fn sent(&self, qid: i64) -> u64 {
        match (self.results.get(&qid), &self.open) {
            (Some(ResultState::Forwarded(forwarded)), _) => forwarded.sent(),
            (Some(ResultState::Pending(pending)), _) => pending.seen.count,
            (
                Some(ResultState::Remote { statement }),
                Some(ExplicitTransaction { mode: Mode::Writing(Writing::Remote(remote)), .. }),
            ) => remote.sent(*statement),
            (Some(ResultState::Running(running)), _) => running.rows.sent_before,
            _ => 0,
        }
    }

    /// Sends rows of a result that has started. Returns `Retry` if the leader was lost and the call has to be
    /// repeated.
    async fn pull_once<R: RecordSink>(
        &mut self,
        qid: i64,
        n: Option<u64>,
        discard: bool,
        records: &mut R,
        retry_until: &mut Option<Instant>,
    ) -> Result<PullAttempt, Failure> {
        let interrupt = Arc::clone(&self.client.interrupt);
        let auto_commit = self.open.is_none();
        match self.results.get_mut(&qid) {
            None => Err(failures::invalid(format!("There is no open result {qid}."))),
            Some(ResultState::Pending(_)) => {
                Err(failures::invalid("The result has not been started; this is a bug."))
            }
            Some(ResultState::Running(running)) => {
                if running.rows.is_unavailable && !discard {
                    return Err(failures::rows_not_retained(running.index));
                }
                // An auto-commit write is committed before its rows are sent. A timeout would wrongly imply
                // failure.
                let deadline = running.settings.deadline.filter(|_| running.read || !auto_commit);
                let emitting = with_deadline(deadline, running.rows.emit(n, discard, records));
                let Ok(has_more) = interrupt.guard(emitting).await else { return Err(self.interrupted()) };
                if has_more.map_err(|error| running.failure(&error))? {
                    return Ok(PullAttempt::Replied(PullReply::HasMore));
                }
                if let Some(transaction) = running.composite.take() {
                    running.bookmark = interrupt.guard(Box::pin(transaction.commit())).await??;
                }
                Ok(PullAttempt::Replied(PullReply::Done(running.summary(auto_commit))))
            }
            Some(ResultState::Remote { statement }) => {
                let statement = *statement;
                Box::pin(self.pull_remote(statement, n, discard, records, retry_until)).await
            }
            Some(ResultState::Proxied { .. }) => {
                Box::pin(self.pull_proxied(qid, n, discard, records)).await.map(PullAttempt::Replied)
            }
            Some(ResultState::Forwarded(_)) => {
                let Some(ResultState::Forwarded(forwarded)) = self.results.remove(&qid) else {
                    return Ok(PullAttempt::Retry);
                };
                Box::pin(self.pull_forwarded(qid, forwarded, n, discard, records)).await
            }
        }
    }

    pub(super) fn finish_result(&mut self, qid: i64) {
        let finished = self.results.remove(&qid);
        if !matches!(&finished, Some(ResultState::Running(running)) if running.read) {
            self.client.last_write_at = Instant::now();
        }
        match finished {
            Some(ResultState::Forwarded(forwarded)) => self.forwarder.release(forwarded.into_forward()),
            Some(ResultState::Proxied { auto_commit: Some(remote), .. }) => remote.release(),
            _ => {}
        }
        if self.open.is_none() {
            self.client.registration.end(false);
            self.next_qid = 0;
        }
    }
}

/// Waits until `deadline` for rows to be produced or sent, so that the timeout also applies to a stalled
/// client.
pub(super) async fn with_deadline<T>(
    deadline: Option<Instant>,
    emitting: impl Future<Output = Result<T, ExecError>>,
) -> Result<T, ExecError> {
    match deadline {
        None => emitting.await,
        Some(deadline) => {
            let done = tokio::time::timeout_at(deadline.into(), emitting).await;
            done.unwrap_or_else(|_| Err(ExecError::timed_out()))
        }
    }
}
