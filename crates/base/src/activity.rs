//! Lets a watchdog see that serial work is stuck in one step.

use std::cell::RefCell;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

/// Counts the starts and ends of steps, so it is odd during one.
#[derive(Debug, Default)]
pub struct Activity(Arc<AtomicU64>);

thread_local! {
    /// The counter of the innermost step that this thread runs.
    static RUNNING: RefCell<Option<Arc<AtomicU64>>> = const { RefCell::new(None) };
}

struct RunningStep {
    outer: Option<Arc<AtomicU64>>,
}

impl Drop for RunningStep {
    fn drop(&mut self) {
        if let Some(count) = RUNNING.replace(self.outer.take()) {
            count.fetch_add(1, Ordering::Relaxed);
        }
    }
}

impl Activity {
    /// Runs one step. Steps must not overlap.
    pub fn step<T>(&self, work: impl FnOnce() -> T) -> T {
        self.0.fetch_add(1, Ordering::Relaxed);
        let _running = RunningStep { outer: RUNNING.replace(Some(Arc::clone(&self.0))) };
        work()
    }

    /// Returns a number that identifies the running step, if there is one.
    pub fn current(&self) -> Option<u64> {
        Some(self.0.load(Ordering::Relaxed)).filter(|count| count % 2 == 1)
    }
}

/// Shows that the step of this thread, if any, is not stuck. A loop calls it with the number of each iteration.
pub fn report_progress(iteration: usize) {
    const ITERATIONS_PER_REPORT: usize = 16;
    if (iteration + 1).is_multiple_of(ITERATIONS_PER_REPORT) {
        RUNNING.with_borrow(|count| count.as_ref().map(|count| count.fetch_add(2, Ordering::Relaxed)));
    }
}
