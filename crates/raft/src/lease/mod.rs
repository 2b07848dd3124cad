//! Leader leases, which let a leader serve reads without a round trip while no other node can be elected.
//!
//! A leader asks the voters for a *promise* with its log entries and heartbeats. A voter that accepts them
//! promises not to vote for any node, including itself, for the next 150 ms. While a majority is bound by
//! such promises, no other node can win an election. This time is the leader's *lease* ([`Lease`]). A voter
//! keeps its promise in one place, where it stores its vote ([`Promises::wait_to_vote`]). So it does not
//! matter why there is an election.
//!
//! # Why a read during a lease is linearizable
//!
//! - Each promise is measured from when the leader *sent* its request, which is before the voter granted it.
//!   Each node measures time with its own clock. The leader therefore trusts only 10/11 of the promised time.
//!   That is enough as long as no clock runs more than 10% faster than another ([`DRIFT_PERCENT_MAX`]).
//! - The voter records the promise after openraft has accepted the request. If it has begun to vote since it
//!   received the request, it promises nothing. If it begins to vote later, it waits until the promise
//!   expires.
//! - The leader is a voter as well. Its lease ends before it stores a vote for another leadership.
//! - A read checks the lease after it arrives. At that point no other node leads, so everything that was
//!   acknowledged or visible anywhere was committed by this leader or before it. It is in the view that is
//!   read, because [`Lease::read_index`] is at least the highest index that this leader has announced as
//!   committed. The view is taken after the lease check. If the process pauses in between, the view can only
//!   be newer.
//! - A new leader has no lease before it has applied an entry of its own.
//! - After a restart, a voter does not know which promises it made. So it waits as long as its longest promise
//!   before it votes ([`PromiseRecord`]).
//! - With a joint membership, the promises must come from a majority of the old voters and one of the new voters. When
//!   the leader appends another membership, its lease ends, and restarts under that membership.
//! - A leader that transfers leadership relinquishes its lease first. Its request then releases the voters.
//!
//! # Cost
//!
//! Promises are requested only if a read needed a lease within the last ten seconds. Without such reads, a
//! leader whose process has exited is replaced immediately ([`crate::member::failover`]); with them, after
//! the promises expire. An idle group sends no heartbeats, so its leases expire. The next read contacts a
//! quorum, and the responses start a new lease.

mod leader;
mod record;
#[cfg(test)]
mod tests;
mod voter;

use std::sync::Arc;
use std::time::Duration;

use crate::MemberId;
use crate::log::Log;
use crate::runtime::Runtime;

pub(crate) use self::leader::Lease;
pub(crate) use self::record::PromiseRecord;
pub(crate) use self::voter::Promises;

/// The maximum clock drift between nodes.
const DRIFT_PERCENT_MAX: u32 = 10;

/// A clock that keeps running during system suspend. Only differences are meaningful.
type Clock = fn() -> Duration;

/// A member's lease state as a leader and as a voter.
pub(crate) struct Leases {
    pub(crate) lease: Lease,
    pub(crate) promises: Promises,
}

impl Leases {
    /// `duration` is the duration of each promise. Zero disables leases.
    pub(crate) fn new<T: Runtime>(
        id: MemberId,
        duration: Duration,
        log: &Log,
        record: Arc<PromiseRecord>,
    ) -> Arc<Self> {
        let vote = log.vote().map(|vote| vote.leader);
        Arc::new(Leases {
            lease: Lease::new(id, !duration.is_zero(), vote, T::lease_clock),
            promises: Promises::new(duration, vote.is_some(), record, T::lease_clock),
        })
    }
}
