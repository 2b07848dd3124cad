//! Gets a write done exactly once, even if the leader is lost on the way. If that is not possible in time, it
//! says what is known of the write.
//!
//! Every member takes writes from clients. It asks the node that leads: its own writer, or another member. A
//! leader can be lost before it answers, and then the write may have taken effect or not. This module has the
//! only policy for that. It decides what an attempt without an answer means, and what comes next:
//!
//! | an attempt ended with | that means | what comes next |
//! | --- | --- | --- |
//! | [`AttemptError::NotDone`] | the node does not lead, or was not reached | ask the next leader for a while |
//! | [`AttemptError::Failed`] | this attempt did nothing, earlier ones may have | resolve the key, tell the client |
//! | [`AttemptError::KeyStale`] | the log does not take the key | draw another, if nothing was sent under it |
//! | [`AttemptError::Unknown`] | the node was lost after it was asked | ask the next leader, under the same key |
//! | [`AttemptError::Final`] | nothing more can be found out | tell the client |
//!
//! A write has a key (`crate::keys`) from the first time that it is sent to another member. The log applies
//! one transaction for each key, so asking again is safe. *Resolving* a key finds out what became of it. If
//! nothing did, the key is put into the log without effects, so that a late attempt cannot take effect any
//! more.
//!
//! This module knows nothing of sockets, Bolt or results, and takes time from a [`Host`](crate::host::Host).
//! So the session (`samyama_session::run`) and the simulator (`crates/sim`) run the same code; each implements
//! [`Leader`].

pub mod key_allocator;
mod reply;
mod transaction;

use std::future::Future;
use std::sync::Arc;
use std::time::Instant;

use samyama_raft::{LogIndex, MemberId};

use self::key_allocator::{AllocatedKey, ForwardNote, KeyAllocator};
use crate::keys::{AppliedTransaction, ForwardKey, ForwardKeyStatus};
use crate::limits::{LEADER_WAIT, RESOLVE_TIMEOUT};
use crate::state::ReplicaState;
use crate::writer::{JobKind, Refusal, Reply, WriterHandle};

pub use self::reply::{Completion, interpret};
pub use self::transaction::{Transaction, commit, resume};

/// Why an attempt has no answer. `F` is the failure that a client can be told.
#[derive(Debug, PartialEq, Eq)]
pub enum AttemptError<F> {
    /// The attempt certainly did nothing, and another node may do it.
    NotDone,
    /// The attempt has failed and did nothing. Earlier attempts under the same key may have succeeded, or may
    /// still succeed.
    Failed(F),
    /// The log does not take the key, because it was resolved or belongs to an earlier process of this node.
    KeyStale,
    /// The node that was asked is lost. The attempt may have succeeded, or may still succeed.
    Unknown,
    /// The client is told this failure, whatever earlier attempts did.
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
    /// The client is told this failure.
    Failed(F),
    /// No node has taken the write in time. Nothing was done.
    NotDone,
    /// The write may have taken effect, or may still do so. It could not be found out in time.
    Unknown,
}

/// What became of the transaction with a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Resolution {
    Applied(LogIndex),
    /// Nothing with the key has taken effect, and nothing will.
    Never,
    Unknown,
}

impl From<&AppliedTransaction> for Resolution {
    fn from(applied: &AppliedTransaction) -> Self {
        if applied.is_abandoned { Resolution::Never } else { Resolution::Applied(applied.index) }
    }
}

/// Gives the policy access to the node that leads.
pub trait Leader: Sync {
    /// The failure that a client can be told.
    type Failure: Send;

    /// What this node has applied, and its clock.
    fn replica(&self) -> &ReplicaState;

    /// Draws the keys of writes that this member sends to others.
    fn keys(&self) -> &Arc<KeyAllocator>;

    /// The node that leads, as far as this member knows. It may be this member.
    fn leader(&self) -> Option<MemberId>;

    /// Waits until leadership changes, but only for a moment.
    fn leader_change(&self) -> impl Future<Output = ()> + Send;

    /// Asks the node that leads to resolve a key. Returns None if it could not be asked or did not answer.
    fn resolve(&self, key: ForwardKey) -> impl Future<Output = Option<Resolution>> + Send;
}

/// What it means if the node that was asked is lost before it has answered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Loss {
    /// The write has a key and can be sent again.
    AskAgain,
    /// Nothing takes effect before COMMIT, so nothing was done.
    NotDone,
}

/// A write on its way to the leader, and what is known of its attempts.
pub struct Submission {
    loss: Loss,
    /// Drawn when the write is first sent to another member.
    key: Option<AllocatedKey>,
    /// Whether an attempt under the key may have succeeded.
    may_be_done: bool,
    /// The time after which an attempt without an answer is the last one. None before the first such attempt.
    until: Option<Instant>,
    /// The end of the client's own time limit.
    deadline: Option<Instant>,
}

impl Submission {
    fn new(loss: Loss, deadline: Option<Instant>) -> Self {
        Self { loss, key: None, may_be_done: false, until: None, deadline }
    }

    /// Begins a write that is a transaction of its own.
    pub fn once(deadline: Option<Instant>) -> Self {
        Self::new(Loss::AskAgain, deadline)
    }

    /// Begins a statement of an explicit transaction. Nothing takes effect before COMMIT.
    pub fn uncommitted() -> Self {
        Self::new(Loss::NotDone, None)
    }

    /// Returns what has to be sent with the write to another member. Draws the key if there is none yet.
    pub fn note(&mut self, keys: &Arc<KeyAllocator>) -> ForwardNote {
        let key = self.key.get_or_insert_with(|| keys.draw()).key();
        ForwardNote { key, is_again: self.may_be_done, resolves: false }
    }

    /// Returns the same as [`Submission::note`] if the write was sent to another member before. Returns None
    /// if it was not, because a write in this node's own writer needs no key.
    pub fn earlier_note(&self) -> Option<ForwardNote> {
        let key = self.key.as_ref()?.key();
        Some(ForwardNote { key, is_again: self.may_be_done, resolves: false })
    }

    /// Notes that the leader has answered. If it is lost later, the next attempts have their full time again.
    pub fn answered(&mut self) {
        self.until = None;
    }
}

/// Decides what comes after an attempt without an answer. Returns when the write has to be tried again, and
/// fails if it is given up.
///
/// `asked` is the node that was known to lead when the attempt began.
pub async fn again<L: Leader>(
    leader: &L,
    submission: &mut Submission,
    asked: Option<MemberId>,
    attempt_error: AttemptError<L::Failure>,
) -> Result<(), SubmitError<L::Failure>> {
    let host = Arc::clone(leader.replica().host());
    let now = host.now();
    let in_time = |time| submission.deadline.map_or(now + time, |deadline| deadline.min(now + time));
    let until = match (attempt_error, submission.loss) {
        (AttemptError::Final(failure), _) => return Err(SubmitError::Failed(failure)),
        (AttemptError::Failed(failure), _) => {
            let until = submission.until.unwrap_or(now);
            let Some(key) = submission.key.as_ref().filter(|_| submission.may_be_done) else {
                return Err(SubmitError::Failed(failure));
            };
            match resolve(leader, key, until).await {
                // An earlier attempt has succeeded. The client must not be told of the failure, because it
                // would think that the write was not done. The next attempt gets the answer.
                Resolution::Applied(_) => until,
                Resolution::Never => return Err(SubmitError::Failed(failure)),
                Resolution::Unknown => return Err(SubmitError::Unknown),
            }
        }
        (AttemptError::NotDone, _) | (AttemptError::Unknown, Loss::NotDone) => {
            *submission.until.get_or_insert(in_time(LEADER_WAIT))
        }
        (AttemptError::KeyStale, _) if submission.may_be_done => return Err(SubmitError::Unknown),
        (AttemptError::KeyStale, _) => {
            // The log knows a later incarnation of this node, so the clock was set back.
            submission.key = None;
            leader.keys().renew();
            *submission.until.get_or_insert(in_time(LEADER_WAIT))
        }
        (AttemptError::Unknown, Loss::AskAgain) => {
            // The time counts from the first loss, and not from each of them.
            let is_first = !std::mem::replace(&mut submission.may_be_done, true);
            let until = submission.until.filter(|_| !is_first).unwrap_or(now + RESOLVE_TIMEOUT);
            *submission.until.insert(until)
        }
    };
    if host.now() >= until {
        return Err(if submission.may_be_done { SubmitError::Unknown } else { SubmitError::NotDone });
    }
    if asked.is_none() || leader.leader() == asked {
        // No other leader is known yet.
        leader.leader_change().await;
    }
    Ok(())
}

/// Finds out what became of a key, and makes sure that nothing with this key takes effect later.
pub async fn resolve<L: Leader>(leader: &L, drawn: &AllocatedKey, until: Instant) -> Resolution {
    loop {
        let key = drawn.key();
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

/// Resolves a key in the writer of this node. Returns None if this node does not lead.
pub async fn resolve_here(writer: &WriterHandle, key: ForwardKey) -> Option<Resolution> {
    match writer.run(JobKind::Resolve { key }).await {
        Reply::Answer(_) => Some(Resolution::Never),
        Reply::Repeated(applied) => Some(Resolution::from(&applied)),
        Reply::Refused(Refusal::KeyStale) => Some(Resolution::Unknown),
        Reply::Refused(_) => None,
    }
}

#[cfg(test)]
mod tests;
