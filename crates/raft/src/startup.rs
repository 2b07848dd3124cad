//! Startup progress. Reading the log and the snapshot of a large graph takes minutes, and operators and
//! probes need to see progress.

use std::fmt;
use std::io;
use std::sync::atomic::{AtomicU8, AtomicU64, Ordering};

use parking_lot::Mutex;

/// The startup steps, in order. The last two run for each replica.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StartupStep {
    /// Locks and inspects the data directory.
    Open,
    /// Reads the files of the log. Counted in bytes.
    ReadLog,
    /// Reads the newest snapshot. Counted in bytes.
    ReadSnapshot,
    /// Applies the committed entries that the snapshot does not contain. Counted in entries.
    ReplayLog,
}

const STEPS: [StartupStep; 4] =
    [StartupStep::Open, StartupStep::ReadLog, StartupStep::ReadSnapshot, StartupStep::ReplayLog];

/// The current startup step and its progress.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StartupState {
    pub step: StartupStep,
    pub done: u64,
    /// The total amount of work, in the step's unit.
    pub total: u64,
}

/// Decides whether startup may continue, given its progress and the size in bytes of the next read.
pub type StartupGuard = Box<dyn Fn(StartupState, u64) -> bool + Send + Sync>;

/// The guard is consulted each time this many bytes have been read.
const GUARD_INTERVAL_BYTES: u64 = 1 << 20;

/// Tracks startup progress. Other threads read it concurrently.
#[derive(Default)]
pub struct StartupProgress {
    step: AtomicU8,
    done: AtomicU64,
    total: AtomicU64,

    /// Bytes read since the guard was last consulted.
    unchecked_bytes: AtomicU64,
    /// None after startup, or if there is no guard.
    guard: Mutex<Option<StartupGuard>>,
}

impl fmt::Debug for StartupProgress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("StartupProgress").field(&self.state()).finish()
    }
}

impl StartupProgress {
    pub(crate) fn begin(&self, step: StartupStep, total: u64) {
        self.done.store(0, Ordering::Relaxed);
        self.total.store(total, Ordering::Relaxed);
        self.step.store(step as u8, Ordering::Release);
    }

    /// Advances the progress by `count` units, which take `bytes` on disk. May be called just before the
    /// work.
    ///
    /// # Errors
    /// The guard aborted startup.
    pub(crate) fn advance(&self, count: u64, bytes: u64) -> io::Result<()> {
        self.done.fetch_add(count, Ordering::Relaxed);
        if self.unchecked_bytes.fetch_add(bytes, Ordering::Relaxed) + bytes < GUARD_INTERVAL_BYTES {
            return Ok(());
        }
        self.unchecked_bytes.store(0, Ordering::Relaxed);
        match &*self.guard.lock() {
            Some(may_continue) if !may_continue(self.state(), bytes) => {
                Err(io::Error::new(io::ErrorKind::OutOfMemory, "startup was aborted"))
            }
            _ => Ok(()),
        }
    }

    /// Like [`Self::advance`], for a read from disk. A replay reads too, but is counted in entries.
    pub(crate) fn record_read(&self, bytes: u64) -> io::Result<()> {
        self.advance(if self.state().step == StartupStep::ReplayLog { 0 } else { bytes }, bytes)
    }

    /// Installs a guard that can abort startup. Pass None when startup is complete.
    pub fn guard(&self, guard: Option<StartupGuard>) {
        *self.guard.lock() = guard;
    }

    pub fn state(&self) -> StartupState {
        let step = STEPS[usize::from(self.step.load(Ordering::Acquire)).min(STEPS.len() - 1)];
        let total = self.total.load(Ordering::Relaxed);
        let done = self.done.load(Ordering::Relaxed).min(total);
        StartupState { step, done, total }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn progress_is_capped_and_startup_can_be_aborted() {
        let progress = StartupProgress::default();
        assert_eq!(progress.state().step, StartupStep::Open);
        progress.begin(StartupStep::ReadSnapshot, 10);
        assert!(progress.advance(7, 7).is_ok());
        assert_eq!(progress.state().done, 7);
        assert!(progress.advance(7, 7).is_ok(), "files may be read twice");
        assert_eq!(progress.state().done, 10);
        progress.guard(Some(Box::new(|_, next_bytes| next_bytes < 2 * GUARD_INTERVAL_BYTES)));
        assert!(progress.advance(1, GUARD_INTERVAL_BYTES).is_ok());
        assert!(progress.advance(1, 2 * GUARD_INTERVAL_BYTES).is_err());
        progress.guard(None);
        progress.begin(StartupStep::ReplayLog, 10);
        assert!(progress.record_read(7).is_ok());
        assert_eq!(progress.state().done, 0);
        assert!(progress.advance(1, 2 * GUARD_INTERVAL_BYTES).is_ok(), "startup is complete");
    }
}
