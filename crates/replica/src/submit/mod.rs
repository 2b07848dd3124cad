//! Executes a write exactly once across leader failures. On timeout, reports whether it may have committed.
//!
//! Every member accepts writes and submits them to the leader, either locally or by forwarding. If the leader
//! fails before responding, the outcome is unknown. This module is the single retry policy for failed
//! attempts:
//!
//! | Error | Meaning | Action |
//! | --- | --- | --- |
//! | [`AttemptError::NoEffect`] | not the leader, or unreachable | retry on the next leader until timeout |
//! | [`AttemptError::Failed`] | no effect, but earlier attempts may have one | resolve the key, then report |
//! | [`AttemptError::StaleKey`] | the key was rejected | allocate another if it was never used |
//! | [`AttemptError::Unknown`] | the leader was lost mid-request | retry with the same key |
//! | [`AttemptError::Final`] | not recoverable | report to the client |
//!
//! A write gets a key (`crate::keys`) when it is first forwarded. The log applies at most one transaction per
//! key, so retries are safe. *Resolving* a key determines its outcome. If it was not applied, the key is
//! logged without effects to fence off late attempts.
//!
//! This module is independent of sockets, Bolt and results, and takes time from a
//! [`Host`](crate::host::Host). So the session (`samyama_session::run`) and the simulator (`crates/sim`) run
//! the same code; each implements [`Leader`].

pub mod key_allocator;
mod reply;
mod transaction;

use std::future::Future;
use std::sync::Arc;
use std::time::Instant;

use samyama_raft::{LogIndex, MemberId};

use self::key_allocator::{AllocatedKey, ForwardMetadata, KeyAllocator};
use crate::keys::{AppliedTransaction, ForwardKey, ForwardKeyStatus};
use crate::limits::{LEADER_WAIT, RESOLVE_TIMEOUT};
use crate::state::ReplicaState;
use crate::writer::{JobKind, Rejection, Reply, WriterHandle};

pub use self::reply::{Completion, interpret};
pub use self::transaction::{Transaction, commit, resume};

/// Why an attempt failed. `F` is the client-facing error type.
#[derive(Debug, PartialEq, Eq)]
pub enum AttemptError<F> {
    /// The attempt had no effect and can be retried on another node.
    NoEffect,
    /// The attempt failed with no effect. Earlier attempts under the same key may have succeeded, or may
    /// still succeed.
    Failed(F),
    /// The key was already resolved or belongs to an earlier incarnation of this node.
    StaleKey,
    /// The leader was lost. The attempt may have succeeded, or may still succeed.
    Unknown,
    /// Reported to the client regardless of earlier attempts.
    Final(F),
}

impl<F> From<F> for AttemptError<F> {
    fn from(failure: F) -> Self {
        AttemptError::Final(failure)
    }
}

/// Why no further attempt is made.
#[derive(Debug, PartialEq, Eq)]
pub enum SubmitError<F> {
    /// Reported to the client.
    Failed(F),
    /// No node accepted the write in time. It had no effect.
    NoEffect,
    /// The outcome could not be determined in time. The write may have committed or may still commit.
    Unknown,
}

/// The outcome of a keyed transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Resolution {
    Applied(LogIndex),
    /// Nothing with the key has taken effect, and nothing will.
    NotApplied,
    Unknown,
}

impl From<&AppliedTransaction> for Resolution {
    fn from(applied: &AppliedTransaction) -> Self {
        if applied.is_abandoned { Resolution::NotApplied } else { Resolution::Applied(applied.index) }
    }
}

/// The retry policy's interface to the leader.
pub trait Leader: Sync {
    /// The client-facing error type.
    type Failure: Send;

    /// The local applied state and clock.
    fn replica(&self) -> &ReplicaState;

    fn keys(&self) -> &Arc<KeyAllocator>;

    /// The known leader, which may be this member.
    fn leader(&self) -> Option<MemberId>;

    /// Waits briefly for a leadership change.
    fn leader_change(&self) -> impl Future<Output = ()> + Send;

    /// Asks the leader to resolve a key. Returns None if it is unreachable or does not respond.
    fn resolve(&self, key: ForwardKey) -> impl Future<Output = Option<Resolution>> + Send;
}

/// How to handle losing the leader before it responds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum OnLeaderLoss {
    /// The write has a key and can be retried.
    Retry,
    /// Nothing takes effect before COMMIT, so nothing was done.
    NoEffect,
}

/// The retry state of a write.
pub struct Submission {
    loss: OnLeaderLoss,
    /// Allocated when the write is first forwarded.
    key: Option<AllocatedKey>,
    /// Whether an attempt under the key may have succeeded.
    may_have_committed: bool,
    /// The retry deadline, set by the first failed attempt.
    until: Option<Instant>,
    /// The client's deadline.
    deadline: Option<Instant>,
}

impl Submission {
    fn new(loss: OnLeaderLoss, deadline: Option<Instant>) -> Self {
        Self { loss, key: None, may_have_committed: false, until: None, deadline }
    }

    /// Begins an auto-commit write.
    pub fn auto_commit(deadline: Option<Instant>) -> Self {
        Self::new(OnLeaderLoss::Retry, deadline)
    }

    /// Begins a statement of an explicit transaction. Nothing takes effect before COMMIT.
    pub fn uncommitted() -> Self {
        Self::new(OnLeaderLoss::NoEffect, None)
    }

    /// Returns the forwarding metadata, allocating a key if needed.
    pub fn forward_metadata(&mut self, keys: &Arc<KeyAllocator>) -> ForwardMetadata {
        let key = self.key.get_or_insert_with(|| keys.allocate()).key();
        ForwardMetadata { key, is_retry: self.may_have_committed, resolve_only: false }
    }

    /// Returns the forwarding metadata only if the write was forwarded before. A purely local write needs no
    /// key.
    pub fn retry_metadata(&self) -> Option<ForwardMetadata> {
        let key = self.key.as_ref()?.key();
        Some(ForwardMetadata { key, is_retry: self.may_have_committed, resolve_only: false })
    }

    /// Records a response from the leader, which resets the retry deadline.
    pub fn record_response(&mut self) {
        self.until = None;
    }
}

/// Handles a failed attempt. Returns `Ok` when the write should be retried, and an error otherwise.
///
/// `attempted_leader` is the known leader at the start of the attempt.
pub async fn prepare_retry<L: Leader>(
    leader: &L,
    submission: &mut Submission,
    attempted_leader: Option<MemberId>,
    attempt_error: AttemptError<L::Failure>,
) -> Result<(), SubmitError<L::Failure>> {
    let host = Arc::clone(leader.replica().host());
    let now = host.now();
    let capped_deadline = |time| submission.deadline.map_or(now + time, |deadline| deadline.min(now + time));
    let until = match (attempt_error, submission.loss) {
        (AttemptError::Final(failure), _) => return Err(SubmitError::Failed(failure)),
        (AttemptError::Failed(failure), _) => {
            let until = submission.until.unwrap_or(now);
            let Some(key) = submission.key.as_ref().filter(|_| submission.may_have_committed) else {
                return Err(SubmitError::Failed(failure));
            };
            match resolve(leader, key, until).await {
                // An earlier attempt succeeded, so reporting this failure would mislead the client. The retry
                // replays the stored result.
                Resolution::Applied(_) => until,
                Resolution::NotApplied => return Err(SubmitError::Failed(failure)),
                Resolution::Unknown => return Err(SubmitError::Unknown),
            }
        }
        (AttemptError::NoEffect, _) | (AttemptError::Unknown, OnLeaderLoss::NoEffect) => {
            *submission.until.get_or_insert(capped_deadline(LEADER_WAIT))
        }
        (AttemptError::StaleKey, _) if submission.may_have_committed => return Err(SubmitError::Unknown),
        (AttemptError::StaleKey, _) => {
            // The log has a later incarnation of this node, so the clock went backward.
            submission.key = None;
            leader.keys().renew();
            *submission.until.get_or_insert(capped_deadline(LEADER_WAIT))
        }
        (AttemptError::Unknown, OnLeaderLoss::Retry) => {
            // The timeout runs from the first loss only.
            let is_first = !std::mem::replace(&mut submission.may_have_committed, true);
            let until = submission.until.filter(|_| !is_first).unwrap_or(now + RESOLVE_TIMEOUT);
            *submission.until.insert(until)
        }
    };
    if host.now() >= until {
        return Err(if submission.may_have_committed { SubmitError::Unknown } else { SubmitError::NoEffect });
    }
    if attempted_leader.is_none() || leader.leader() == attempted_leader {
        // No other leader is known yet.
        leader.leader_change().await;
    }
    Ok(())
}

/// Determines a key's outcome and prevents it from taking effect later.
pub async fn resolve<L: Leader>(leader: &L, allocated: &AllocatedKey, until: Instant) -> Resolution {
    loop {
        let key = allocated.key();
        match leader.replica().forward_key(&key) {
            ForwardKeyStatus::Applied(applied) => return Resolution::from(&applied),
            ForwardKeyStatus::Stale => return Resolution::Unknown,
            ForwardKeyStatus::New => {}
        }
        if let Some(resolved) = leader.resolve(key).await {
            return resolved;
        }
        if leader.replica().host().now() >= until {
            return Resolution::Unknown;
        }
        leader.leader_change().await;
    }
}

/// Resolves a key on the local writer. Returns None if this node is not the leader.
pub async fn resolve_locally(writer: &WriterHandle, key: ForwardKey) -> Option<Resolution> {
    match writer.run(JobKind::Resolve { key }).await {
        Reply::Response(_) => Some(Resolution::NotApplied),
        Reply::Duplicate(applied) => Some(Resolution::from(&applied)),
        Reply::Rejected(Rejection::StaleKey) => Some(Resolution::Unknown),
        Reply::Rejected(_) => None,
    }
}

#[cfg(test)]
mod tests;
