//! Commits an explicit transaction that is open on another member, or runs it again if its leader is lost.
//!
//! Such a transaction is lost together with its leader, and nothing of it was committed unless COMMIT was
//! sent. This member knows its statements and what the client was told of them. So it can run them again on
//! the next leader and compare. If the answers are the same, the client notices nothing.

use std::future::Future;
use std::time::Instant;

use samyama_raft::LogIndex;

use super::{GivenUp, Leader, Settled, Submission, Undone, again, settle};
use crate::forward::RelayNote;
use crate::limits::RESOLVE_TIMEOUT;

/// An explicit transaction that is open on the leader.
pub trait Transaction: Leader + Send {
    /// Sends COMMIT. After a failure the transaction is gone.
    fn commit(
        &mut self,
        note: RelayNote,
    ) -> impl Future<Output = Result<LogIndex, Undone<Self::Failure>>> + Send;

    /// Runs all statements again on the node that leads now. Fails with [`Undone::Told`] if an answer differs
    /// from the one that the client was told.
    fn run_again(&mut self) -> impl Future<Output = Result<(), Undone<Self::Failure>>> + Send;
}

/// Commits a transaction. If its leader is lost and it was certainly not committed, it runs again on the next
/// leader and is committed there.
pub async fn commit<T: Transaction>(transaction: &mut T) -> Result<LogIndex, GivenUp<T::Failure>> {
    let until = transaction.shared().host().now() + RESOLVE_TIMEOUT;
    loop {
        let key = transaction.keys().draw();
        let note = RelayNote { key: key.key(), is_again: false, settles: false };
        match transaction.commit(note).await {
            Ok(index) => return Ok(index),
            Err(Undone::NotDone) => {}
            Err(Undone::KeyStale) => transaction.keys().renew(),
            Err(Undone::Failed(failure) | Undone::Told(failure)) => return Err(GivenUp::Failed(failure)),
            Err(Undone::Unknown) => match settle(transaction, &key, until).await {
                Settled::Applied(index) => return Ok(index),
                Settled::Never => {}
                Settled::Unknown => return Err(GivenUp::Unknown),
            },
        }
        if transaction.shared().host().now() >= until {
            return Err(GivenUp::NotDone);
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
) -> Result<(), GivenUp<T::Failure>> {
    let now = transaction.shared().host().now();
    match *until {
        None => *until = Some(now + RESOLVE_TIMEOUT),
        Some(until) if now >= until => return Err(GivenUp::NotDone),
        Some(_) => transaction.leader_change().await,
    }
    run_again(transaction).await
}

/// Runs a transaction again after its leader was lost. The caller must be certain that nothing of it was
/// committed.
async fn run_again<T: Transaction>(transaction: &mut T) -> Result<(), GivenUp<T::Failure>> {
    let mut submission = Submission::uncommitted();
    loop {
        let asked = transaction.leader();
        match transaction.run_again().await {
            Ok(()) => return Ok(()),
            Err(undone) => again(transaction, &mut submission, asked, undone).await?,
        }
    }
}
