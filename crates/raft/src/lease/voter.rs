//! The voter's side of a lease: makes and enforces promises not to vote.

use std::sync::Arc;
use std::time::Duration;

use openraft::AsyncRuntime;
use parking_lot::Mutex;
use tokio::sync::Notify;

use super::{Clock, PromiseRecord};
use crate::Leadership;
use crate::runtime::Runtime;

/// The minimum interval between checks for an expired promise.
const POLL_INTERVAL_MIN: Duration = Duration::from_millis(1);

/// The promises of this node in one group.
pub(crate) struct Promises {
    /// The duration of each promise. Zero if leases are disabled.
    duration: Duration,
    record: Arc<PromiseRecord>,
    clock: Clock,
    state: Mutex<PromiseState>,
    /// Notified when a leader has released this node from its promise.
    released: Notify,
}

struct PromiseState {
    /// This node does not vote before this time.
    end: Duration,
    /// The leadership that holds the last promise. None if it was granted before this node restarted.
    to: Option<Leadership>,
    /// The last leadership that has released this node. It gets no more promises.
    released_by: Option<Leadership>,
    /// The number of votes that this node has begun to store.
    votes: u64,
}

/// The number of votes before a request, to be compared after it.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct VotesBefore(u64);

impl Promises {
    /// `has_voted` indicates whether this member may be bound by a promise from before a restart.
    pub(super) fn new(duration: Duration, has_voted: bool, record: Arc<PromiseRecord>, clock: Clock) -> Self {
        let restart_wait = if has_voted { record.longest() } else { Duration::ZERO };
        let state = PromiseState { end: clock() + restart_wait, to: None, released_by: None, votes: 0 };
        Promises { duration, record, clock, state: Mutex::new(state), released: Notify::new() }
    }

    /// Call this before a leader's request is passed to openraft, for [`Promises::grant`].
    pub(crate) fn begin_request(&self) -> VotesBefore {
        VotesBefore(self.state.lock().votes)
    }

    /// Promises the leader whose request was accepted not to vote for the returned time, which may be zero.
    pub(crate) fn grant<T: Runtime>(&self, leader: Leadership, before: VotesBefore) -> Duration {
        if self.duration.is_zero() || !PromiseRecord::covers::<T>(&self.record, self.duration) {
            return Duration::ZERO;
        }
        let mut state = self.state.lock();
        if state.votes != before.0 || state.released_by >= Some(leader) {
            return Duration::ZERO;
        }
        state.end = state.end.max((self.clock)() + self.duration);
        state.to = Some(leader);
        self.duration
    }

    /// Releases this node from its promise to a leader that has relinquished its lease. Promises to earlier
    /// leaders are void since this one was elected.
    pub(crate) fn release(&self, leader: Leadership) {
        let mut state = self.state.lock();
        state.released_by = state.released_by.max(Some(leader));
        if state.to.is_some_and(|to| to <= leader) {
            state.end = Duration::ZERO;
            self.released.notify_one();
        }
    }

    /// Waits until this node may vote. Call this before storing any vote.
    pub(crate) async fn wait_to_vote<T: Runtime>(&self) {
        self.state.lock().votes += 1;
        while let Some(remaining) = self.remaining() {
            // It ends early if the leader releases this node.
            drop(T::Rt::timeout(remaining, self.released.notified()).await);
        }
    }

    /// Waits for the current promise to expire. Returns false if it was renewed, which means that the leader
    /// is alive.
    pub(crate) async fn wait_for_expiry<T: Runtime>(&self) -> bool {
        let end = self.state.lock().end;
        while let Some(remaining) = self.remaining() {
            if self.state.lock().end > end {
                return false;
            }
            T::Rt::sleep(remaining).await;
        }
        true
    }

    /// Returns the time until the current promise expires, or None if there is none.
    pub(super) fn remaining(&self) -> Option<Duration> {
        let remaining = self.state.lock().end.checked_sub((self.clock)())?;
        (!remaining.is_zero()).then(|| remaining.max(POLL_INTERVAL_MIN))
    }
}
