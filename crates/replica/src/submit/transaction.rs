//! Commits an explicit transaction that is open on another member, or runs it again if its leader is lost.
//!
//! Such a transaction is lost together with its leader, and nothing of it was committed unless COMMIT was
//! sent. This member knows its statements and what the client was told of them. So it can run them again on
//! the next leader and compare. If the answers are the same, the client notices nothing.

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

    /// Runs all statements again on the node that leads now. Fails with [`AttemptError::Final`] if an answer differs
    /// from the one that the client was told.
    fn run_again(&mut self) -> impl Future<Output = Result<(), AttemptError<Self::Failure>>> + Send;
}

/// Commits a transaction. If its leader is lost and it was certainly not committed, it runs again on the next
/// leader and is committed there.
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

/// Runs a transaction again after a statement of it got no answer, so that the caller can repeat that statement.
///
/// `until` is None before the first attempt of the statement. It ends the attempts on a node that seems to lead and
/// accepts the transaction, but refuses this statement every time.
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

/// Runs a transaction again after its leader was lost. The caller must be certain that nothing of it was
/// committed.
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
