//! Startup progress. Reading the log and the snapshot of a large graph takes minutes, and operators and
//! probes need to see progress.

use std::fmt;
use std::io;
use std::sync::atomic::{AtomicU8, AtomicU64, Ordering};

use parking_lot::Mutex;

/// The startup steps, in order. The last two run for each replica.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StartStep {
    /// Locks and inspects the data directory.
    Opens,
    /// Reads the files of the log. Counted in bytes.
    ReadsLog,
    /// Reads the newest snapshot. Counted in bytes.
    ReadsSnapshot,
    /// Applies the committed entries that the snapshot does not contain. Counted in entries.
    AppliesLog,
}

const STEPS: [StartStep; 4] =
    [StartStep::Opens, StartStep::ReadsLog, StartStep::ReadsSnapshot, StartStep::AppliesLog];

/// The current startup step and its progress.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StartState {
    pub step: StartStep,
    pub done: u64,
    /// The total amount of work, in the step's unit.
    pub all: u64,
    /// The size of the snapshot that is still to be read.
    pub snapshot_bytes_left: u64,
}

/// Decides whether startup may continue, given its progress and the size in bytes of the next read.
pub type StartGuard = Box<dyn Fn(StartState, u64) -> bool + Send + Sync>;

/// The guard is consulted each time this many bytes have been read.
const GUARDED_BYTES: u64 = 1 << 20;

/// Tracks startup progress. Other threads read it concurrently.
#[derive(Default)]
pub struct StartProgress {
    step: AtomicU8,
    done: AtomicU64,
    all: AtomicU64,

    /// Bytes read since the guard was last consulted.
    unguarded_bytes: AtomicU64,
    /// None after startup, or if there is no guard.
    guard: Mutex<Option<StartGuard>>,
}

impl fmt::Debug for StartProgress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("StartProgress").field(&self.state()).finish()
    }
}

impl StartProgress {
    pub(crate) fn begin(&self, step: StartStep, all: u64) {
        self.done.store(0, Ordering::Relaxed);
        self.all.store(all, Ordering::Relaxed);
        self.step.store(step as u8, Ordering::Release);
    }

    /// Advances the progress by `count` units, which take `bytes` on disk. May be called just before the
    /// work.
    ///
    /// # Errors
    /// The guard aborted startup.
    pub(crate) fn advance(&self, count: u64, bytes: u64) -> io::Result<()> {
        self.done.fetch_add(count, Ordering::Relaxed);
        if self.unguarded_bytes.fetch_add(bytes, Ordering::Relaxed) + bytes < GUARDED_BYTES {
            return Ok(());
        }
        self.unguarded_bytes.store(0, Ordering::Relaxed);
        match &*self.guard.lock() {
            Some(may_go_on) if !may_go_on(self.state(), bytes) => {
                Err(io::Error::new(io::ErrorKind::OutOfMemory, "startup was aborted"))
            }
            _ => Ok(()),
        }
    }

    /// Installs a guard that can abort startup. Pass None when startup is complete.
    pub fn guard(&self, guard: Option<StartGuard>) {
        *self.guard.lock() = guard;
    }

    pub fn state(&self) -> StartState {
        let step = STEPS[usize::from(self.step.load(Ordering::Acquire)).min(STEPS.len() - 1)];
        let all = self.all.load(Ordering::Relaxed);
        let done = self.done.load(Ordering::Relaxed).min(all);
        let snapshot_bytes_left = if step == StartStep::ReadsSnapshot { all - done } else { 0 };
        StartState { step, done, all, snapshot_bytes_left }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn progress_is_capped_and_startup_can_be_aborted() {
        let progress = StartProgress::default();
        assert_eq!((progress.state().step, progress.state().snapshot_bytes_left), (StartStep::Opens, 0));
        progress.begin(StartStep::ReadsSnapshot, 10);
        assert!(progress.advance(7, 7).is_ok());
        assert_eq!(progress.state().snapshot_bytes_left, 3);
        assert!(progress.advance(7, 7).is_ok(), "files may be read twice");
        assert_eq!((progress.state().done, progress.state().snapshot_bytes_left), (10, 0));
        progress.guard(Some(Box::new(|_, next_bytes| next_bytes < 2 * GUARDED_BYTES)));
        assert!(progress.advance(1, GUARDED_BYTES).is_ok());
        assert!(progress.advance(1, 2 * GUARDED_BYTES).is_err());
        progress.guard(None);
        assert!(progress.advance(1, 2 * GUARDED_BYTES).is_ok(), "startup is complete");
    }
}
