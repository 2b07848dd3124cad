//! Measures when the consensus thread did not run, because the process was stopped, the host was overloaded,
//! or the thread had other work. A stalled node neither reads nor sends heartbeats, so that time must not
//! count against its peers (`docs/architecture/replication.md`).

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use openraft::AsyncRuntime;
use parking_lot::Mutex;

use crate::NodeConfig;
use crate::runtime::Runtime;

/// Timers are this late on an idle machine too.
const STALL_MIN: Duration = Duration::from_millis(4);
/// How long a stall is retained after its end.
const WINDOW: Duration = Duration::from_secs(10);
/// One stall adds at most this to the margin, so that a single long pause does not count as overload.
const MARGIN_PER_STALL_MAX: Duration = Duration::from_millis(100);
/// This many stalls of that length add nothing: they are pauses of this process, which say nothing about peers.
const PAUSES_IGNORED: usize = 4;
/// The margin is capped at this multiple of the maximum election timeout.
const MARGIN_TIMEOUTS_MAX: u32 = 4;

/// The recent stalls of a node. All its members share this.
#[derive(Default)]
pub(crate) struct Stalls(Mutex<StallState>);

#[derive(Default)]
struct StallState {
    /// When the measuring task should wake next. If that has passed, a stall is in progress or has just
    /// ended.
    due: Option<Instant>,
    /// The start and end of each stall, oldest first.
    recent: VecDeque<(Instant, Instant)>,
    margin: Duration,
}

impl Stalls {
    /// Returns how long this node has run since an instant, minus the margin. Peer timeouts are measured
    /// against this.
    pub(crate) fn elapsed(&self, since: Instant, now: Instant) -> Duration {
        let state = self.0.lock();
        let current =
            state.due.filter(|due| now.saturating_duration_since(*due) >= STALL_MIN).map(|due| (due, now));
        let stalls = current.iter().chain(state.recent.iter().rev()).take_while(|(_, end)| *end > since);
        let stalled: Duration = stalls.map(|(begin, end)| *end - since.max(*begin)).sum();
        now.saturating_duration_since(since).saturating_sub(stalled + state.margin)
    }

    /// Returns the margin currently added to all timeouts. A host that has often stalled this node recently
    /// probably stalls its peers too, or their packets. On an idle machine this is zero.
    pub(crate) fn margin(&self) -> Duration {
        self.0.lock().margin
    }

    /// Records that the measuring task has woken, and when it should wake next.
    fn record_wake(&self, now: Instant, next: Instant, margin_max: Duration) {
        let mut state = self.0.lock();
        if let Some(due) =
            state.due.replace(next).filter(|due| now.saturating_duration_since(*due) >= STALL_MIN)
        {
            state.recent.push_back((due, now));
        }
        while state.recent.pop_front_if(|(_, end)| now - *end > WINDOW).is_some() {}
        let margin: Duration =
            state.recent.iter().map(|(begin, end)| MARGIN_PER_STALL_MAX.min(*end - *begin)).sum();
        let pauses = state.recent.iter().filter(|(begin, end)| *end - *begin >= MARGIN_PER_STALL_MAX);
        state.margin =
            margin_max.min(margin - MARGIN_PER_STALL_MAX * pauses.take(PAUSES_IGNORED).count() as u32);
    }

    /// Measures forever.
    pub(crate) async fn measure<T: Runtime>(&self, config: &NodeConfig) {
        let interval = Duration::from_millis(config.heartbeat_interval_ms);
        let margin_max = Duration::from_millis(config.election_timeout_ms_max) * MARGIN_TIMEOUTS_MAX;
        loop {
            let now = T::now();
            self.record_wake(now, now + interval, margin_max);
            T::Rt::sleep(interval).await;
        }
    }
}

#[cfg(test)]
impl Stalls {
    /// Wakes at `begin`, then `times` more times at intervals of 50 ms plus `late`. Returns the last wakeup
    /// time.
    pub(crate) fn run_late(&self, begin: Instant, times: u32, late: Duration) -> Instant {
        let interval = Duration::from_millis(50);
        let wake = |count| begin + (interval + late) * count;
        (0..=times)
            .for_each(|count| self.record_wake(wake(count), wake(count) + interval, Duration::from_secs(1)));
        wake(times)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn elapsed_time_excludes_stalls() {
        let (stalls, ms) = (Stalls::default(), Duration::from_millis);
        let start = Instant::now();
        let now = stalls.run_late(start, 4, ms(1));
        assert_eq!((stalls.elapsed(start, now), stalls.margin()), (ms(204), ms(0)), "an idle machine");
        assert_eq!(stalls.elapsed(now, now + ms(5_000)), ms(50), "a stall that the task has not noticed yet");
        let later = stalls.run_late(now + ms(5_000), 4, ms(0));
        assert_eq!((stalls.elapsed(now, later), stalls.margin()), (ms(250), ms(0)), "a single pause");
        let later = stalls.run_late(later, 100, ms(20));
        assert_eq!(stalls.margin(), ms(1_000), "an overloaded host");
        stalls.run_late(later, 201, ms(0));
        assert_eq!(stalls.margin(), ms(0));
    }
}
