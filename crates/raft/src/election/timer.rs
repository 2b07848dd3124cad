//! Decides whether a member has waited long enough to start an election.
//!
//! openraft's own timer counts the time in which the node did not run, and the time in which the group was
//! idle. So its requests for pre-votes are sent only if this timer has expired too. If elections follow each
//! other closely, each waits twice as long as the one before (`docs/architecture/replication.md`).

use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;

use super::stalls::Stalls;
use crate::NodeConfig;

/// The election timeout is doubled at most this many times.
const DOUBLINGS_MAX: u32 = 3;
/// Elections count as consecutive within this multiple of the maximum election timeout, including backoff.
const REPEAT_TIMEOUTS: u32 = 4;
/// The same on an overloaded host.
const REPEAT_TIMEOUTS_OVERLOADED: u32 = 64;

/// The election timer of one member.
pub(crate) struct ElectionTimer {
    stalls: Arc<Stalls>,
    timeout_min: Duration,
    timeout_max: Duration,
    state: Mutex<TimerState>,
}

struct TimerState {
    started_at: Instant,
    /// When the term last changed.
    term_started_at: Option<Instant>,
    /// Until then a new term is treated as a transfer of leadership.
    transfer_until: Instant,
    doublings: u32,
    /// Until then the doublings apply, and another election adds one.
    backoff_until: Instant,
}

impl ElectionTimer {
    pub(crate) fn new(config: &NodeConfig, stalls: Arc<Stalls>, now: Instant) -> Self {
        let timeouts = [config.election_timeout_ms_min, config.election_timeout_ms_max];
        Self::with_timeouts(timeouts.map(Duration::from_millis), stalls, now)
    }

    fn with_timeouts([timeout_min, timeout_max]: [Duration; 2], stalls: Arc<Stalls>, now: Instant) -> Self {
        let state = TimerState {
            started_at: now,
            term_started_at: None,
            transfer_until: now,
            doublings: 0,
            backoff_until: now,
        };
        ElectionTimer { stalls, timeout_min, timeout_max, state: Mutex::new(state) }
    }

    /// Resets the timer after contact with the leader, or when the group wakes.
    pub(crate) fn restart(&self, now: Instant) {
        self.state.lock().started_at = now;
    }

    /// Records a leadership transfer. The resulting election is intentional and causes no backoff.
    pub(crate) fn record_transfer(&self, now: Instant) {
        self.state.lock().transfer_until = now + self.timeout_max;
    }

    /// Records that the term has changed.
    pub(crate) fn record_election(&self, now: Instant) {
        let timeouts = if self.is_overloaded() { REPEAT_TIMEOUTS_OVERLOADED } else { REPEAT_TIMEOUTS };
        let is_backing_off = self.is_backing_off(now);
        let mut state = self.state.lock();
        (state.started_at, state.term_started_at) = (now, Some(now));
        if now < std::mem::replace(&mut state.transfer_until, now) {
            return;
        }
        state.doublings = if is_backing_off { DOUBLINGS_MAX.min(state.doublings + 1) } else { 0 };
        state.backoff_until = now + self.timeout_max * (timeouts << state.doublings);
    }

    /// Returns when the term last changed, if it has since the member was opened.
    pub(crate) fn term_started_at(&self) -> Option<Instant> {
        self.state.lock().term_started_at
    }

    /// Returns the current election timeout multiplier.
    pub(crate) fn backoff(&self, now: Instant) -> u32 {
        if self.is_backing_off(now) { 1 << self.state.lock().doublings } else { 1 }
    }

    /// Unless the host is overloaded, the backoff ends as soon as a leader has been stable for one timeout.
    fn is_backing_off(&self, now: Instant) -> bool {
        let is_overloaded = self.is_overloaded();
        let state = self.state.lock();
        let stable_for =
            state.term_started_at.map(|started| state.started_at.saturating_duration_since(started));
        let is_stable = !is_overloaded && stable_for >= Some(self.timeout_max);
        now < state.backoff_until && !is_stable
    }

    fn is_overloaded(&self) -> bool {
        self.stalls.margin() > self.timeout_min
    }

    pub(crate) fn has_expired(&self, now: Instant) -> bool {
        let started_at = self.state.lock().started_at;
        self.stalls.elapsed(started_at, now) >= self.timeout_min * self.backoff(now)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn repeated_elections_back_off_and_rare_ones_do_not() {
        let (stalls, ms) = (Arc::<Stalls>::default(), Duration::from_millis);
        let mut now = Instant::now();
        let timer = ElectionTimer::with_timeouts([ms(150), ms(300)], Arc::clone(&stalls), now);
        let backoffs = |now: &mut Instant, pause_ms| {
            [(); 5].map(|()| {
                *now += ms(pause_ms);
                timer.record_election(*now);
                timer.backoff(*now)
            })
        };
        assert_eq!(backoffs(&mut now, 2_000), [1; 5]);
        assert!(!timer.has_expired(now + ms(149)) && timer.has_expired(now + ms(150)));
        timer.record_transfer(now);
        timer.record_election(now + ms(10));
        assert_eq!(timer.backoff(now + ms(10)), 1, "a transfer of leadership");
        assert_eq!(backoffs(&mut now, 500), [2, 4, 8, 8, 8]);
        assert!(!timer.has_expired(now + ms(1_199)) && timer.has_expired(now + ms(1_200)));
        assert_eq!(timer.backoff(now + ms(10_000)), 1, "there was no further election");
        timer.restart(now + ms(1_200));
        assert_eq!(timer.backoff(now + ms(1_200)), 1, "the leader is stable");
        now = stalls.run_late(now, 200, ms(20));
        assert_eq!(backoffs(&mut now, 5_000), [1, 2, 4, 8, 8], "an overloaded host");
    }

    #[test]
    fn successive_leaders_that_fail_cause_no_backoff() {
        let (mut now, ms) = (Instant::now(), Duration::from_millis);
        let timer = ElectionTimer::with_timeouts([ms(150), ms(300)], Arc::default(), now);
        for _ in 0..5 {
            timer.record_election(now);
            timer.restart(now + ms(400));
            now += ms(700);
            assert_eq!(timer.backoff(now), 1);
        }
    }
}
