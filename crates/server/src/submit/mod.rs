//! Gets a write done exactly once, even if the leader is lost on the way. If that is not possible in time, it
//! says what is known of the write.
//!
//! Every member takes writes from clients. It asks the node that leads: its own lane, or another member. A
//! leader can be lost before it answers, and then the write may have taken effect or not. This module has the
//! only policy for that. It decides what an attempt without an answer means, and what comes next:
//!
//! | an attempt ended with | that means | what comes next |
//! | --- | --- | --- |
//! | [`Undone::NotDone`] | the node does not lead, or was not reached | ask the next leader for a while |
//! | [`Undone::Failed`] | this attempt did nothing, earlier ones may have | settle the key, tell the client |
//! | [`Undone::KeyStale`] | the log does not take the key | draw another, if nothing was sent under it |
//! | [`Undone::Unknown`] | the node was lost after it was asked | ask the next leader, under the same key |
//! | [`Undone::Told`] | nothing more can be found out | tell the client |
//!
//! A write has a key (`crate::keys`) from the first time that it is sent to another member. The log applies
//! one transaction for each key, so asking again is safe. *Settling* a key finds out what became of it. If
//! nothing did, the key is put into the log without effects, so that a late attempt cannot take effect any
//! more.
//!
//! This module knows nothing of sockets, Bolt or results, and takes time from a [`Host`](crate::host::Host).
//! So the session (`crate::session`) and the simulator (`crates/sim`) run the same code; each implements
//! [`Leader`].

mod transaction;

use std::future::Future;
use std::sync::Arc;
use std::time::Instant;

use samyama_raft::{LogIndex, MemberId};

pub use self::transaction::{Transaction, commit, resume};
use crate::forward::{DrawnKey, KeyRing, RelayNote};
use crate::keys::{AppliedTransaction, RelayKey, RelayStanding};
use crate::lane::{Kind, LaneHandle, Refusal, Reply};
use crate::limits::{LEADER_WAIT, RESOLVE_TIMEOUT};
use crate::shared::Shared;

/// Why an attempt has no answer. `F` is the failure that a client can be told.
#[derive(Debug, PartialEq, Eq)]
pub enum Undone<F> {
    /// The attempt certainly did nothing, and another node may do it.
    NotDone,
    /// The attempt has failed and did nothing. Earlier attempts under the same key may have succeeded, or may
    /// still succeed.
    Failed(F),
    /// The log does not take the key, because it was settled or belongs to an earlier process of this node.
    KeyStale,
    /// The node that was asked is lost. The attempt may have succeeded, or may still succeed.
    Unknown,
    /// The client is told this failure, whatever earlier attempts did.
    Told(F),
}

impl<F> From<F> for Undone<F> {
    fn from(failure: F) -> Self {
        Undone::Told(failure)
    }
}

/// Why no further attempt is made.
#[derive(Debug, PartialEq, Eq)]
pub enum GivenUp<F> {
    /// The client is told this failure.
    Failed(F),
    /// No node has taken the write in time. Nothing was done.
    NotDone,
    /// The write may have taken effect, or may still do so. It could not be found out in time.
    Unknown,
}

/// What became of the transaction with a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Settled {
    Applied(LogIndex),
    /// Nothing with the key has taken effect, and nothing will.
    Never,
    Unknown,
}

impl From<&AppliedTransaction> for Settled {
    fn from(applied: &AppliedTransaction) -> Self {
        if applied.is_abandoned { Settled::Never } else { Settled::Applied(applied.index) }
    }
}

/// Gives the policy access to the node that leads.
pub trait Leader: Sync {
    /// The failure that a client can be told.
    type Failure: Send;

    /// What this node has applied, and its clock.
    fn shared(&self) -> &Shared;

    /// Draws the keys of writes that this member sends to others.
    fn keys(&self) -> &Arc<KeyRing>;

    /// The node that leads, as far as this member knows. It may be this member.
    fn leader(&self) -> Option<MemberId>;

    /// Waits until leadership changes, but only for a moment.
    fn leader_change(&self) -> impl Future<Output = ()> + Send;

    /// Asks the node that leads to settle a key. Returns None if it could not be asked or did not answer.
    fn settle(&self, key: RelayKey) -> impl Future<Output = Option<Settled>> + Send;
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
    key: Option<DrawnKey>,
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
    pub fn note(&mut self, keys: &Arc<KeyRing>) -> RelayNote {
        let key = self.key.get_or_insert_with(|| keys.draw()).key();
        RelayNote { key, is_again: self.may_be_done, settles: false }
    }

    /// Returns the same as [`Submission::note`] if the write was sent to another member before. Returns None
    /// if it was not, because a write in this node's own lane needs no key.
    pub fn earlier_note(&self) -> Option<RelayNote> {
        let key = self.key.as_ref()?.key();
        Some(RelayNote { key, is_again: self.may_be_done, settles: false })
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
    undone: Undone<L::Failure>,
) -> Result<(), GivenUp<L::Failure>> {
    let host = Arc::clone(leader.shared().host());
    let now = host.now();
    let in_time = |time| submission.deadline.map_or(now + time, |deadline| deadline.min(now + time));
    let until = match (undone, submission.loss) {
        (Undone::Told(failure), _) => return Err(GivenUp::Failed(failure)),
        (Undone::Failed(failure), _) => {
            let until = submission.until.unwrap_or(now);
            let Some(key) = submission.key.as_ref().filter(|_| submission.may_be_done) else {
                return Err(GivenUp::Failed(failure));
            };
            match settle(leader, key, until).await {
                // An earlier attempt has succeeded. The client must not be told of the failure, because it
                // would think that the write was not done. The next attempt gets the answer.
                Settled::Applied(_) => until,
                Settled::Never => return Err(GivenUp::Failed(failure)),
                Settled::Unknown => return Err(GivenUp::Unknown),
            }
        }
        (Undone::NotDone, _) | (Undone::Unknown, Loss::NotDone) => {
            *submission.until.get_or_insert(in_time(LEADER_WAIT))
        }
        (Undone::KeyStale, _) if submission.may_be_done => return Err(GivenUp::Unknown),
        (Undone::KeyStale, _) => {
            // The log knows a later incarnation of this node, so the clock was set back.
            submission.key = None;
            leader.keys().renew();
            *submission.until.get_or_insert(in_time(LEADER_WAIT))
        }
        (Undone::Unknown, Loss::AskAgain) => {
            // The time counts from the first loss, and not from each of them.
            let is_first = !std::mem::replace(&mut submission.may_be_done, true);
            let until = submission.until.filter(|_| !is_first).unwrap_or(now + RESOLVE_TIMEOUT);
            *submission.until.insert(until)
        }
    };
    if host.now() >= until {
        return Err(if submission.may_be_done { GivenUp::Unknown } else { GivenUp::NotDone });
    }
    if asked.is_none() || leader.leader() == asked {
        // No other leader is known yet.
        leader.leader_change().await;
    }
    Ok(())
}

/// Finds out what became of a key, and makes sure that nothing with this key takes effect later.
pub async fn settle<L: Leader>(leader: &L, drawn: &DrawnKey, until: Instant) -> Settled {
    loop {
        let key = drawn.key();
        match leader.shared().relay_key(&key) {
            RelayStanding::Applied(applied) => return Settled::from(&applied),
            RelayStanding::Stale => return Settled::Unknown,
            RelayStanding::New => {}
        }
        if let Some(settled) = leader.settle(key).await {
            return settled;
        }
        if leader.shared().host().now() >= until {
            return Settled::Unknown;
        }
        leader.leader_change().await;
    }
}

/// Settles a key in the lane of this node. Returns None if this node does not lead.
pub async fn settle_here(lane: &LaneHandle, key: RelayKey) -> Option<Settled> {
    match lane.run(Kind::Settle { key }).await {
        Reply::Answer(_) => Some(Settled::Never),
        Reply::Repeated(applied) => Some(Settled::from(&applied)),
        Reply::Refused(Refusal::KeyStale) => Some(Settled::Unknown),
        Reply::Refused(_) => None,
    }
}

#[cfg(test)]
mod tests;
