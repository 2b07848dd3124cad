//! Lends cores to large reads.
//!
//! A helper thread starts only while the long reads of the process and their helpers leave a core free. It has a
//! lower priority than the threads for writes, heartbeats and small reads.

use std::sync::LazyLock;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use samyama_exec::SpareCores;
use samyama_raft::panics;

pub struct Cores {
    count: usize,
    /// The number of threads that compute for long reads.
    busy: AtomicUsize,
}

pub static CORES: LazyLock<Cores> = LazyLock::new(|| Cores {
    count: std::thread::available_parallelism().map_or(1, usize::from),
    busy: AtomicUsize::new(0),
});

/// Counts a thread as busy until it is dropped.
pub struct Busy<'c>(&'c Cores);

impl Drop for Busy<'_> {
    fn drop(&mut self) {
        self.0.busy.fetch_sub(1, Ordering::Relaxed);
    }
}

impl Cores {
    pub fn occupy(&self) -> Busy<'_> {
        self.busy.fetch_add(1, Ordering::Relaxed);
        Busy(self)
    }
}

impl SpareCores for Cores {
    fn free(&self) -> usize {
        self.count.saturating_sub(self.busy.load(Ordering::Relaxed).max(1))
    }

    fn run(&self, work: &dyn Fn()) -> Option<Duration> {
        let _busy = (self.free() > 0).then(|| self.occupy())?;
        // Only Linux has a priority for each thread. The helper also works if it cannot be changed.
        #[cfg(target_os = "linux")]
        let _ = rustix::process::nice(5);
        let began = Instant::now();
        // A read changes nothing, and the statement repeats the work of a helper that has panicked.
        panics::contained(work).ok().map(|()| began.elapsed())
    }
}
