//! The node lifecycle: running, draining, stopped or failed.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, SystemTime};

use arc_swap::ArcSwapOption;
use samyama_base::panics::{Fatal, FatalHandler};
use tokio::sync::watch;

/// A part of the node that makes no progress.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, thiserror::Error)]
pub enum Stall {
    #[error("a write to its log has not completed")]
    Disk,
    #[error("a write to its data directory has not completed")]
    FileSystem,
    #[error("a write to the history of {0} has not completed")]
    History(Arc<str>),
    #[error("its consensus thread is stuck")]
    Consensus,
    #[error("its serving threads are stuck")]
    Serving,
    #[error("its query planner is stuck")]
    Planner,
    #[error("applying an entry of {0} has not completed")]
    Apply(Arc<str>),
    #[error("the writer of {0} is stuck")]
    Writer(Arc<str>),
}

/// The lifecycle state, observed by `Node::wait`, HTTP handlers and sessions.
pub struct Lifecycle {
    /// The wall-clock start time, for display only.
    pub started_at: SystemTime,
    /// Set by the watchdog.
    pub stall: ArcSwapOption<Stall>,
    /// Whether shutdown was requested.
    draining: AtomicBool,
    /// Whether `exit_status` holds an error. Stored separately so that it can be read without the lock.
    has_failed: AtomicBool,
    /// The exit status, or None while running. Panicking threads take this lock, so do no work while holding
    /// it.
    exit_status: Mutex<Option<Result<(), Fatal>>>,
    /// A thread may wait here while the process forks, which `parking_lot` does not survive (`docs/dependencies.md`).
    changed: Condvar,
    /// Becomes true before the serving runtime ends. Each thread in [`Lifecycle::unless_stopped`] holds a receiver.
    shutdown: watch::Sender<bool>,
}

impl Default for Lifecycle {
    fn default() -> Self {
        Self {
            started_at: SystemTime::now(),
            stall: ArcSwapOption::empty(),
            draining: AtomicBool::default(),
            has_failed: AtomicBool::default(),
            exit_status: Mutex::default(),
            changed: Condvar::new(),
            shutdown: watch::Sender::new(false),
        }
    }
}

impl Lifecycle {
    fn lock(&self) -> MutexGuard<'_, Option<Result<(), Fatal>>> {
        self.exit_status.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns why the process should be restarted. That would not help with a stalled disk.
    pub fn liveness_failure(&self) -> Option<Arc<Stall>> {
        self.stall
            .load_full()
            .filter(|stall| !matches!(**stall, Stall::Disk | Stall::FileSystem | Stall::History(_)))
    }

    pub fn start_draining(&self) {
        self.draining.store(true, Ordering::Release);
    }

    pub fn is_draining(&self) -> bool {
        self.draining.load(Ordering::Acquire)
    }

    /// Records the exit status and wakes all waiters. Only the first call has an effect.
    pub fn end(&self, status: Result<(), Fatal>) {
        let mut exit_status = self.lock();
        if exit_status.is_none() {
            self.has_failed.store(status.is_err(), Ordering::Release);
            *exit_status = Some(status);
        }
        drop(exit_status);
        self.changed.notify_all();
    }

    /// Returns the callback that stops the node after an uncaught panic.
    pub fn fatal_handler(self: &Arc<Self>) -> FatalHandler {
        let lifecycle = Arc::clone(self);
        Arc::new(move |reason| lifecycle.end(Err(reason)))
    }

    /// Returns the node's fatal error, if any.
    pub fn failure(&self) -> Option<Fatal> {
        // Called for every statement, so the common case is lock-free.
        if !self.has_failed.load(Ordering::Acquire) {
            return None;
        }
        self.lock().as_ref().and_then(|status| status.as_ref().err().cloned())
    }

    /// Runs `work`, and returns None if the serving runtime is about to end. A future that a thread outside of that runtime
    /// blocks on needs this, because a timer panics if it is polled after its runtime has ended.
    pub async fn unless_stopped<T>(&self, work: impl Future<Output = T>) -> Option<T> {
        let mut shutdown = self.shutdown.subscribe();
        if *shutdown.borrow() {
            return None;
        }
        tokio::select! {
            biased;
            done = work => Some(done),
            _ = shutdown.wait_for(|is_shut_down| *is_shut_down) => None,
        }
    }

    /// Cancels every call of [`Lifecycle::unless_stopped`], and waits until they have returned.
    pub async fn stop_blocked_threads(&self) {
        self.shutdown.send_replace(true);
        self.shutdown.closed().await;
    }

    /// Waits up to `timeout` for the node to stop. Returns None if it is still running.
    pub fn wait(&self, timeout: Duration) -> Option<Result<(), Fatal>> {
        let waited =
            self.changed.wait_timeout_while(self.lock(), timeout, |exit_status| exit_status.is_none());
        let (exit_status, _) = waited.unwrap_or_else(PoisonError::into_inner);
        exit_status.clone()
    }
}
