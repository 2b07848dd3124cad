//! Lets a watchdog see that serial work is stuck in one step.

use std::sync::atomic::{AtomicU64, Ordering};

/// Counts the starts and ends of steps, so it is odd during one.
#[derive(Debug, Default)]
pub struct Activity(AtomicU64);

struct RunningStep<'a>(&'a AtomicU64);

impl Drop for RunningStep<'_> {
    fn drop(&mut self) {
        self.0.fetch_add(1, Ordering::Relaxed);
    }
}

impl Activity {
    /// Runs one step. Steps must not overlap.
    pub fn step<T>(&self, work: impl FnOnce() -> T) -> T {
        self.0.fetch_add(1, Ordering::Relaxed);
        let _running = RunningStep(&self.0);
        work()
    }

    /// Returns a number that identifies the running step, if there is one.
    pub fn current(&self) -> Option<u64> {
        Some(self.0.load(Ordering::Relaxed)).filter(|count| count % 2 == 1)
    }
}
