//! The leader's side of a lease: tracks how long no other node can become leader.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;

use super::{Clock, DRIFT_PERCENT_MAX};
use crate::log::LogId;
use crate::{Leadership, LogIndex, MemberId};

/// The leader stops requesting promises once no read has needed a lease for this long.
const DEMAND_WINDOW: Duration = Duration::from_secs(10);
/// Reads record their demand for a lease at most this often, to avoid cache line contention.
const DEMAND_RECORD_INTERVAL: Duration = Duration::from_secs(1);

/// The lease of this node, if it leads.
pub(crate) struct Lease {
    id: MemberId,
    is_allowed: bool,
    clock: Clock,
    /// The lease expiry, in clock nanoseconds. 0 if there is no lease.
    end_ns: AtomicU64,
    /// When a read last requested a lease, in clock nanoseconds. 0 if never.
    requested_ns: AtomicU64,
    /// The highest commit index that this node has sent to peers.
    commit_sent: AtomicU64,
    state: Mutex<LeaseState>,
}

struct LeaseState {
    /// The leadership to which the promises belong. None if there can be no lease.
    leadership: Option<Leadership>,
    /// The voter sets that each need a majority of promises. Empty while a newly appended membership is
    /// unknown.
    voters: Vec<BTreeSet<MemberId>>,
    /// The expiry of each voter's promise, in clock nanoseconds.
    expiry_ns: BTreeMap<MemberId, u64>,
    /// The last membership that was appended to the log.
    membership: Option<LogId>,
    /// The leadership of this node's last vote. Earlier ones are deposed.
    voted: Option<Leadership>,
    /// The leadership whose lease was relinquished.
    relinquished: Option<Leadership>,
}

impl Lease {
    pub(super) fn new(id: MemberId, is_allowed: bool, voted: Option<Leadership>, clock: Clock) -> Self {
        let state = LeaseState {
            leadership: None,
            voters: Vec::new(),
            expiry_ns: BTreeMap::new(),
            membership: None,
            voted,
            relinquished: None,
        };
        let (end_ns, requested_ns, commit_sent) = Default::default();
        Lease { id, is_allowed, clock, end_ns, requested_ns, commit_sent, state: Mutex::new(state) }
    }

    fn now_ns(&self) -> u64 {
        (self.clock)().as_nanos() as u64
    }

    /// Returns a read index if this node has a lease: an index at or after everything that was acknowledged
    /// or visible on any node before this call. Otherwise requests a lease.
    pub(crate) fn read_index(&self) -> Option<LogIndex> {
        if !self.is_allowed {
            return None;
        }
        let now_ns = self.now_ns();
        let requested_ns = self.requested_ns.load(Ordering::Relaxed);
        if requested_ns == 0 || now_ns.saturating_sub(requested_ns) > DEMAND_RECORD_INTERVAL.as_nanos() as u64
        {
            self.requested_ns.store(now_ns, Ordering::Relaxed);
        }
        (now_ns < self.end_ns.load(Ordering::SeqCst)).then(|| self.commit_index_sent())
    }

    /// Returns the highest commit index that this node has sent to peers. It may not be applied here yet.
    pub(crate) fn commit_index_sent(&self) -> LogIndex {
        self.commit_sent.load(Ordering::SeqCst)
    }

    /// Records a commit index that is about to be sent to peers.
    pub(crate) fn record_commit_sent(&self, committed: LogIndex) {
        if self.commit_sent.load(Ordering::Relaxed) < committed {
            self.commit_sent.fetch_max(committed, Ordering::SeqCst);
        }
    }

    /// Returns the current time if a request of this leadership should ask for a promise. Pass it to
    /// [`Lease::record_promise`] with the response.
    pub(crate) fn begin_request(&self, leadership: Leadership) -> Option<Duration> {
        let requested_ns = self.requested_ns.load(Ordering::Relaxed);
        if !self.is_allowed || requested_ns == 0 {
            return None;
        }
        let now = (self.clock)();
        let is_requested =
            (now.as_nanos() as u64).saturating_sub(requested_ns) <= DEMAND_WINDOW.as_nanos() as u64;
        (is_requested && self.state.lock().relinquished != Some(leadership)).then_some(now)
    }

    /// Records a member's promise not to vote for this long. `sent_at` is when the request started.
    pub(crate) fn record_promise(
        &self,
        member: MemberId,
        leadership: Leadership,
        sent_at: Duration,
        promised: Duration,
    ) {
        let mut state = self.state.lock();
        if state.leadership != Some(leadership) {
            return;
        }
        let trusted = promised * 100 / (100 + DRIFT_PERCENT_MAX);
        let expiry_ns = (sent_at + trusted).as_nanos() as u64;
        let known_ns = state.expiry_ns.entry(member).or_default();
        *known_ns = expiry_ns.max(*known_ns);
        self.end_ns.store(state.end_ns(self.id), Ordering::SeqCst);
    }

    /// Records that this node leads and has applied an entry of its own. `applied` is the index that it has
    /// applied. `membership` is the id of the newest membership, whose sets of voters `voters` returns.
    pub(crate) fn become_leader(
        &self,
        leadership: Leadership,
        applied: LogIndex,
        membership: Option<LogId>,
        voters: impl FnOnce() -> Vec<BTreeSet<MemberId>>,
    ) {
        let mut state = self.state.lock();
        let is_known = state.leadership == Some(leadership) && !state.voters.is_empty();
        let is_deposed = state.voted > Some(leadership) || state.relinquished == Some(leadership);
        // This leader may have appended another membership since the caller read this one.
        let appended = state.membership.filter(|id| id.leader == leadership);
        if is_known || is_deposed || appended.is_some_and(|appended| membership != Some(appended)) {
            return;
        }
        if state.leadership != Some(leadership) {
            state.expiry_ns.clear();
            self.commit_sent.fetch_max(applied, Ordering::SeqCst);
        }
        state.leadership = Some(leadership);
        state.voters = voters();
    }

    /// Records that a membership is being appended to the log. The lease ends, because other voters may count
    /// from now on.
    pub(crate) fn record_membership(&self, id: LogId) {
        let mut state = self.state.lock();
        state.membership = Some(id);
        state.voters.clear();
        self.end_ns.store(0, Ordering::SeqCst);
    }

    /// Records that this node is about to store a vote. If it belongs to another leadership, the lease ends.
    pub(crate) fn record_vote(&self, leadership: Leadership) {
        let mut state = self.state.lock();
        state.voted = state.voted.max(Some(leadership));
        if state.leadership != Some(leadership) {
            state.leadership = None;
            self.end_ns.store(0, Ordering::SeqCst);
        }
    }

    /// Ends the lease permanently, because this node is about to stop. Another process or this one may open
    /// the group again.
    pub(crate) fn close(&self) {
        self.record_vote(Leadership { term: u64::MAX, node: u64::MAX });
    }

    /// Permanently relinquishes the lease of a leadership, so that another node can take over immediately.
    pub(crate) fn relinquish(&self, leadership: Leadership) {
        let mut state = self.state.lock();
        state.relinquished = Some(leadership);
        state.leadership = None;
        self.end_ns.store(0, Ordering::SeqCst);
    }
}

impl LeaseState {
    /// Returns the expiry of the promises of a majority in every voter set. The leader's own never expires.
    fn end_ns(&self, leader: MemberId) -> u64 {
        let expiry_ns = |id: &MemberId| match *id == leader {
            true => u64::MAX,
            false => self.expiry_ns.get(id).copied().unwrap_or(0),
        };
        let ends = self.voters.iter().map(|voters| {
            let mut expiries: Vec<u64> = voters.iter().map(expiry_ns).collect();
            expiries.sort_unstable_by(|a, b| b.cmp(a));
            // The earliest expiry in the majority that expires last.
            expiries.get(voters.len() / 2).copied().unwrap_or(0)
        });
        ends.min().unwrap_or(0)
    }
}
