//! Uses idle cores to parallelize large reads.
//!
//! A helper thread works only while the long reads of the process and their helpers leave a core free. It has
//! a lower priority than the threads for writes, heartbeats and small reads.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, LazyLock};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use rayon_core::{ThreadPool, ThreadPoolBuilder};
use samyama_base::panics;
use samyama_exec::SpareCores;

pub struct Cores {
    count: usize,
    /// The number of threads working on long reads.
    busy: AtomicUsize,
    /// The lazily started helper threads and the id of the process that started them.
    helpers: Mutex<Option<(u32, Arc<ThreadPool>)>>,
}

pub static CORES: LazyLock<Cores> = LazyLock::new(|| Cores {
    count: std::thread::available_parallelism().map_or(1, usize::from),
    busy: AtomicUsize::new(0),
    helpers: Mutex::new(None),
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

    /// Returns None if the threads cannot be started. The pool has one spare thread so that statements never
    /// wait for each other's helpers.
    fn helpers(&self) -> Option<Arc<ThreadPool>> {
        let (mut helpers, process) = (self.helpers.lock(), std::process::id());
        if helpers.as_ref().is_none_or(|(pid, _)| *pid != process) {
            let builder =
                ThreadPoolBuilder::new().num_threads(self.count).thread_name(|_| "samyama-helper".into());
            let prepare = |_| {
                samyama_base::fatal_signals::prepare_thread();
                lower_priority();
            };
            let pool = builder.start_handler(prepare).build().ok()?;
            // The process may have forked, in which case the parent's threads do not exist here and cannot be
            // stopped.
            std::mem::forget(helpers.replace((process, Arc::new(pool))));
        }
        helpers.as_ref().map(|(_, pool)| Arc::clone(pool))
    }

    /// Runs `work` if a core is still free, and returns how long it took.
    fn help(&self, work: impl FnOnce()) -> Option<Duration> {
        let _busy = (self.free() > 0).then(|| self.occupy())?;
        let started = Instant::now();
        // Reads have no side effects, and the statement redoes the work of a helper that panicked.
        panics::contained(work).ok().map(|()| started.elapsed())
    }
}

impl SpareCores for Cores {
    fn free(&self) -> usize {
        self.count.saturating_sub(self.busy.load(Ordering::Relaxed).max(1))
    }

    fn share(&self, helpers: usize, help: &(dyn Fn(usize) + Sync), local: &mut dyn FnMut()) -> Vec<Duration> {
        let mut times = vec![None; helpers];
        match self.helpers() {
            Some(pool) => pool.in_place_scope(|scope| {
                for (number, time) in times.iter_mut().enumerate() {
                    scope.spawn(move |_| *time = self.help(|| help(number)));
                }
                local();
            }),
            None => local(),
        }
        times.into_iter().flatten().collect()
    }
}

/// Best effort: only Linux has per-thread priorities.
fn lower_priority() {
    #[cfg(target_os = "linux")]
    let _ = rustix::process::nice(5);
}
