//! The leader's side of a lease: tracks how long no other node can become leader.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;

use super::{Clock, DRIFT_PERCENT_MAX};
use crate::log::LogId;
use crate::{Leadership, LogIndex, MemberId};

/// The leader stops requesting promises once no read has needed a lease for this long.
const WANTED_FOR: Duration = Duration::from_secs(10);
/// Reads record their demand for a lease at most this often, to avoid cache line contention.
const RECORD_WANTED_EVERY: Duration = Duration::from_secs(1);

/// The lease of this node, if it leads.
pub(crate) struct Lease {
    id: MemberId,
    is_allowed: bool,
    clock: Clock,
    /// When the lease ends, in nanoseconds of the clock. 0 if there is none.
    end_ns: AtomicU64,
    /// When a read last wanted a lease, in nanoseconds of the clock. 0 if none ever has.
    wanted_ns: AtomicU64,
    /// The highest commit index that this node has sent to peers.
    commit_sent: AtomicU64,
    state: Mutex<LeaseState>,
}

struct LeaseState {
    /// The leadership to which the promises belong. None if there can be no lease.
    leadership: Option<Leadership>,
    /// Each set of voters of which a majority has to promise. Empty if a membership was appended and is not known here yet.
    voters: Vec<BTreeSet<MemberId>>,
    /// Until when each voter is bound, in nanoseconds of the clock.
    bound_ns: BTreeMap<MemberId, u64>,
    /// The last membership that was appended to the log.
    membership: Option<LogId>,
    /// The leadership of the last vote of this node. Earlier ones are over.
    voted: Option<Leadership>,
    /// The leadership whose lease was relinquished.
    relinquished: Option<Leadership>,
}

impl Lease {
    pub(super) fn new(id: MemberId, is_allowed: bool, voted: Option<Leadership>, clock: Clock) -> Self {
        let state = LeaseState {
            leadership: None,
            voters: Vec::new(),
            bound_ns: BTreeMap::new(),
            membership: None,
            voted,
            relinquished: None,
        };
        let (end_ns, wanted_ns, commit_sent) = Default::default();
        Lease { id, is_allowed, clock, end_ns, wanted_ns, commit_sent, state: Mutex::new(state) }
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
        let wanted_ns = self.wanted_ns.load(Ordering::Relaxed);
        if wanted_ns == 0 || now_ns.saturating_sub(wanted_ns) > RECORD_WANTED_EVERY.as_nanos() as u64 {
            self.wanted_ns.store(now_ns, Ordering::Relaxed);
        }
        (now_ns < self.end_ns.load(Ordering::SeqCst)).then(|| self.committed_elsewhere())
    }

    /// Returns the highest commit index that this node has sent to peers. It may not be applied here yet.
    pub(crate) fn committed_elsewhere(&self) -> LogIndex {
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
        let wanted_ns = self.wanted_ns.load(Ordering::Relaxed);
        if !self.is_allowed || wanted_ns == 0 {
            return None;
        }
        let now = (self.clock)();
        let is_wanted = (now.as_nanos() as u64).saturating_sub(wanted_ns) <= WANTED_FOR.as_nanos() as u64;
        (is_wanted && self.state.lock().relinquished != Some(leadership)).then_some(now)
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
        let bound_ns = (sent_at + trusted).as_nanos() as u64;
        let known_ns = state.bound_ns.entry(member).or_default();
        *known_ns = bound_ns.max(*known_ns);
        self.end_ns.store(state.end_ns(self.id), Ordering::SeqCst);
    }

    /// Records that this node leads and has applied an entry of its own. `applied` is the index that it has
    /// applied. `membership` is the id of the newest membership, whose sets of voters `voters` returns.
    pub(crate) fn lead(
        &self,
        leadership: Leadership,
        applied: LogIndex,
        membership: Option<LogId>,
        voters: impl FnOnce() -> Vec<BTreeSet<MemberId>>,
    ) {
        let mut state = self.state.lock();
        let is_known = state.leadership == Some(leadership) && !state.voters.is_empty();
        let is_over = state.voted > Some(leadership) || state.relinquished == Some(leadership);
        // This leader may have appended another membership since the caller read this one.
        let appended = state.membership.filter(|id| id.leader == leadership);
        if is_known || is_over || appended.is_some_and(|appended| membership != Some(appended)) {
            return;
        }
        if state.leadership != Some(leadership) {
            state.bound_ns.clear();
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
    /// Returns until when a majority of each set of voters is bound. The leader itself is bound as long as it leads.
    fn end_ns(&self, leader: MemberId) -> u64 {
        let bound_ns = |id: &MemberId| match *id == leader {
            true => u64::MAX,
            false => self.bound_ns.get(id).copied().unwrap_or(0),
        };
        let ends = self.voters.iter().map(|voters| {
            let mut bound: Vec<u64> = voters.iter().map(bound_ns).collect();
            bound.sort_unstable_by(|a, b| b.cmp(a));
            // The earliest expiry within the longest-bound majority.
            bound.get(voters.len() / 2).copied().unwrap_or(0)
        });
        ends.min().unwrap_or(0)
    }
}
