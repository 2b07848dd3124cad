//! Commits a forwarded explicit transaction, replaying it if the leader is lost.
//!
//! The transaction is lost with its leader and cannot have committed unless COMMIT was sent. This member
//! records its statements and results, so it can replay them on the next leader. If the results match, the
//! failover is transparent to the client.

use std::future::Future;
use std::time::Instant;

use samyama_raft::LogIndex;

use super::key_allocator::ForwardNote;
use super::{AttemptError, Leader, Resolution, Submission, SubmitError, again, resolve};
use crate::limits::RESOLVE_TIMEOUT;

/// An explicit transaction that is open on the leader.
pub trait Transaction: Leader + Send {
    /// Sends COMMIT. After a failure the transaction is gone.
    fn commit(
        &mut self,
        note: ForwardNote,
    ) -> impl Future<Output = Result<LogIndex, AttemptError<Self::Failure>>> + Send;

    /// Replays all statements on the current leader. Fails with [`AttemptError::Final`] if a result differs
    /// from what the client received.
    fn run_again(&mut self) -> impl Future<Output = Result<(), AttemptError<Self::Failure>>> + Send;
}

/// Commits a transaction. If the leader is lost and it definitely did not commit, replays and commits it on
/// the next leader.
pub async fn commit<T: Transaction>(transaction: &mut T) -> Result<LogIndex, SubmitError<T::Failure>> {
    let until = transaction.replica().host().now() + RESOLVE_TIMEOUT;
    loop {
        let key = transaction.keys().draw();
        let note = ForwardNote { key: key.key(), is_again: false, resolves: false };
        match transaction.commit(note).await {
            Ok(index) => return Ok(index),
            Err(AttemptError::NotDone) => {}
            Err(AttemptError::KeyStale) => transaction.keys().renew(),
            Err(AttemptError::Failed(failure) | AttemptError::Final(failure)) => {
                return Err(SubmitError::Failed(failure));
            }
            Err(AttemptError::Unknown) => match resolve(transaction, &key, until).await {
                Resolution::Applied(index) => return Ok(index),
                Resolution::Never => {}
                Resolution::Unknown => return Err(SubmitError::Unknown),
            },
        }
        if transaction.replica().host().now() >= until {
            return Err(SubmitError::NotDone);
        }
        run_again(transaction).await?;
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
        Some(until) if now >= until => return Err(SubmitError::NotDone),
        Some(_) => transaction.leader_change().await,
    }
    run_again(transaction).await
}

/// Replays a transaction after losing the leader. The caller must know that it did not commit.
async fn run_again<T: Transaction>(transaction: &mut T) -> Result<(), SubmitError<T::Failure>> {
    let mut submission = Submission::uncommitted();
    loop {
        let asked = transaction.leader();
        match transaction.run_again().await {
            Ok(()) => return Ok(()),
            Err(attempt_error) => again(transaction, &mut submission, asked, attempt_error).await?,
        }
    }
}
