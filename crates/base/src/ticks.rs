//! A coarse clock that costs one load to read, so that inner loops can tell when to check their limits
//! (`docs/architecture/resource_limits.md`).

use std::io;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;

const INTERVAL: Duration = Duration::from_millis(20);

/// Aligned so that it shares no cache line with data that changes more often.
#[repr(align(128))]
struct TickCount(AtomicU32);

static COUNT: TickCount = TickCount(AtomicU32::new(0));

/// Returns a number that changes at least every 20 ms after [`Ticker::start`].
#[inline]
pub fn current() -> u32 {
    COUNT.0.load(Ordering::Relaxed)
}

/// How long work may occupy a shared thread: 20 to 40 ms.
#[derive(Clone, Copy)]
pub struct TimeSlice(u32);

impl TimeSlice {
    pub fn start() -> Self {
        Self(current())
    }

    #[inline]
    pub fn is_over(self) -> bool {
        current().wrapping_sub(self.0) >= 2
    }
}

/// Repeats an action until it is dropped. It has its own thread, because statements can occupy all threads of a runtime.
pub struct Ticker {
    _stop: mpsc::Sender<()>,
}

impl Ticker {
    /// Advances the clock.
    ///
    /// # Errors
    /// The system cannot start a thread.
    pub fn start() -> io::Result<Self> {
        Self::every("samyama-tick", INTERVAL, || _ = COUNT.0.fetch_add(1, Ordering::Relaxed))
    }

    /// # Errors
    /// The system cannot start a thread.
    pub fn every(
        thread_name: &str,
        interval: Duration,
        mut action: impl FnMut() + Send + 'static,
    ) -> io::Result<Self> {
        let (stop, stopped) = mpsc::channel();
        crate::panics::spawn_thread(thread_name, move || {
            while stopped.recv_timeout(interval) == Err(RecvTimeoutError::Timeout) {
                action();
            }
        })?;
        Ok(Self { _stop: stop })
    }
}
