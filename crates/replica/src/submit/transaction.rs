//! Commits a forwarded explicit transaction, replaying it if the leader is lost.
//!
//! The transaction is lost with its leader and cannot have committed unless COMMIT was sent. This member
//! records its statements and results, so it can replay them on the next leader. If the results match, the
//! failover is transparent to the client.

use std::future::Future;
use std::time::Instant;

use samyama_raft::LogIndex;

use super::key_allocator::ForwardMetadata;
use super::{AttemptError, Leader, Resolution, Submission, SubmitError, prepare_retry, resolve};
use crate::limits::RESOLVE_TIMEOUT;

/// An explicit transaction that is open on the leader.
pub trait Transaction: Leader + Send {
    /// Sends COMMIT. After a failure the transaction is gone.
    fn commit(
        &mut self,
        forwarding: ForwardMetadata,
    ) -> impl Future<Output = Result<LogIndex, AttemptError<Self::Failure>>> + Send;

    /// Replays all statements on the current leader. Fails with [`AttemptError::Final`] if a result differs
    /// from what the client received.
    fn replay(&mut self) -> impl Future<Output = Result<(), AttemptError<Self::Failure>>> + Send;
}

/// Commits a transaction. If the leader is lost and it definitely did not commit, replays and commits it on
/// the next leader.
pub async fn commit<T: Transaction>(transaction: &mut T) -> Result<LogIndex, SubmitError<T::Failure>> {
    let until = transaction.replica().host().now() + RESOLVE_TIMEOUT;
    loop {
        let key = transaction.keys().allocate();
        let forwarding = ForwardMetadata { key: key.key(), is_retry: false, resolve_only: false };
        match transaction.commit(forwarding).await {
            Ok(index) => return Ok(index),
            Err(AttemptError::NoEffect) => {}
            Err(AttemptError::StaleKey) => transaction.keys().renew(),
            Err(AttemptError::Failed(failure) | AttemptError::Final(failure)) => {
                return Err(SubmitError::Failed(failure));
            }
            Err(AttemptError::Unknown) => match resolve(transaction, &key, until).await {
                Resolution::Applied(index) => return Ok(index),
                Resolution::NotApplied => {}
                Resolution::Unknown => return Err(SubmitError::Unknown),
            },
        }
        if transaction.replica().host().now() >= until {
            return Err(SubmitError::NoEffect);
        }
        replay(transaction).await?;
    }
}

/// Replays a transaction after a statement got no response, so that the caller can retry the statement.
///
/// `until` is None before the first attempt. It bounds retries against an apparent leader that accepts the
/// replay but keeps rejecting this statement.
pub async fn resume<T: Transaction>(
    transaction: &mut T,
    until: &mut Option<Instant>,
) -> Result<(), SubmitError<T::Failure>> {
    let now = transaction.replica().host().now();
    match *until {
        None => *until = Some(now + RESOLVE_TIMEOUT),
        Some(until) if now >= until => return Err(SubmitError::NoEffect),
        Some(_) => transaction.leader_change().await,
    }
    replay(transaction).await
}

/// Replays a transaction after losing the leader. The caller must know that it did not commit.
async fn replay<T: Transaction>(transaction: &mut T) -> Result<(), SubmitError<T::Failure>> {
    let mut submission = Submission::uncommitted();
    loop {
        let attempted_leader = transaction.leader();
        match transaction.replay().await {
            Ok(()) => return Ok(()),
            Err(attempt_error) => {
                prepare_retry(transaction, &mut submission, attempted_leader, attempt_error).await?
            }
        }
    }
}
