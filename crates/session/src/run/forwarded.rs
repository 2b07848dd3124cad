//! Relays the result of a forwarded auto-commit write.

use std::sync::Arc;
use std::time::Instant;

use samyama_api::{Failure, PullReply, RecordSink, codes};
use samyama_graph::Value;
use samyama_replica::submit::AttemptError;

use super::ClientSession;
use super::pull::PullAttempt;
use super::statement::{Pending, ResultState};
use crate::database::bookmark::parse_bookmark;
use crate::failures::{self};
use crate::forward::{Ending, ForwardConnection, ForwardError, RecordDigest, Repeatable};

/// A forwarded statement, retained so that it can be retried on the next leader.
pub(super) struct Forwarded {
    forward: ForwardConnection,
    pending: Pending,
    /// The rows received on this connection.
    received: RecordDigest,
}

impl Forwarded {
    pub fn new(mut forward: ForwardConnection, pending: Pending) -> Self {
        let replica = &pending.admitted.settings.database.replica;
        forward.set_repeatable(match pending.submission.retry_metadata() {
            Some(forwarding) => Repeatable::UnderKey(Arc::clone(replica), forwarding.key),
            // It commits in batches.
            None => Repeatable::No,
        });
        Self { forward, pending, received: RecordDigest::default() }
    }

    /// Returns the number of rows that the client has received.
    pub fn sent(&self) -> u64 {
        self.pending.seen.count
    }

    pub fn into_forward(self) -> ForwardConnection {
        self.forward
    }
}

impl ClientSession {
    /// Sends rows of the result to the client. Returns `Retry` if the leader was lost and the statement is
    /// pending again.
    pub(super) async fn pull_forwarded<R: RecordSink>(
        &mut self,
        qid: i64,
        mut forwarded: Box<Forwarded>,
        n: Option<u64>,
        discard: bool,
        records: &mut R,
    ) -> Result<PullAttempt, Failure> {
        let Forwarded { forward, pending, received } = &mut *forwarded;
        let sent_at = Instant::now();
        let pulling = Box::pin(forward.pull(0, n, discard, records, received, pending.seen));
        let Ok(outcome) = self.client.interrupt.guard(pulling).await else {
            self.results.insert(qid, ResultState::Forwarded(forwarded));
            return Err(self.interrupted());
        };
        if !pending.is_batched() && received.count > pending.seen.count {
            pending.seen = *received;
        }
        self.set_committed(match &outcome {
            // Only the leader knows whether any batch made changes, and its failure reports that.
            Err(ForwardError::Remote(failure)) if pending.is_batched() && !failure.is_terminated() => false,
            // The leader sends nothing before the commit.
            outcome => self.is_committed || outcome.is_ok() || received.count > 0,
        });
        let error = match outcome {
            Ok(mut reply) => {
                if let (Some(open), PullReply::Done(summary)) = (&mut self.open, &mut reply)
                    && let Some(Value::String(bookmark)) = summary.remove("bookmark")
                    && let Some(index) = parse_bookmark(&open.settings.database.bookmark_prefix, &bookmark)
                {
                    open.independent_index = index;
                }
                pending.submission.record_response();
                self.results.insert(qid, ResultState::Forwarded(forwarded));
                return Ok(PullAttempt::Replied(reply));
            }
            Err(error) => error,
        };
        let node = forward.node();
        let mut pending = forwarded.pending;
        let attempt_error = match error {
            ForwardError::NoMemory(_) => AttemptError::Final(failures::rows_too_large()),
            error if pending.is_batched() => batched_attempt_error(node, error),
            ForwardError::ReplayMismatch => AttemptError::Final(failures::rows_lost(pending.seen.count)),
            error => self.attempt_error(node, error),
        };
        if matches!(attempt_error, AttemptError::Failed(_))
            && Box::pin(forwarded.forward.end(Ending::Failure)).await
        {
            self.forwarder.release(forwarded.forward);
        }
        let is_lost = matches!(attempt_error, AttemptError::Unknown);
        self.prepare_retry(&mut pending, Some(node), attempt_error).await?;
        if is_lost && let Err(crash) = self.forwarder.check_retry(node, sent_at) {
            // This resolves the key. It returns only if the write was committed, and then the next attempt replays its result.
            self.prepare_retry(&mut pending, Some(node), AttemptError::Failed(crash)).await?;
        }
        self.results.insert(qid, ResultState::Pending(Box::new(pending)));
        Ok(PullAttempt::Retry)
    }
}

/// Interprets a remote failure of `CALL { } IN TRANSACTIONS`, some of whose batches may have committed.
fn batched_attempt_error(node: u64, error: ForwardError) -> AttemptError<Failure> {
    match error {
        ForwardError::Remote(failure) if failure.code == codes::NOT_A_LEADER => AttemptError::NoEffect,
        ForwardError::Lost(reason) => AttemptError::Final(failures::batch_outcome_unknown(node, &reason)),
        error => AttemptError::Final(error.into_failure(node)),
    }
}
