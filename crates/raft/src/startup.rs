//! Startup progress. Reading the log and the snapshot of a large graph takes minutes, and operators and
//! probes need to see progress.

use std::sync::atomic::{AtomicU8, AtomicU64, Ordering};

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

/// Tracks startup progress. Other threads read it concurrently.
#[derive(Debug, Default)]
pub struct StartupProgress {
    step: AtomicU8,
    done: AtomicU64,
    total: AtomicU64,
}

impl StartupProgress {
    pub(crate) fn begin(&self, step: StartupStep, total: u64) {
        self.done.store(0, Ordering::Relaxed);
        self.total.store(total, Ordering::Relaxed);
        self.step.store(step as u8, Ordering::Release);
    }

    /// Advances the progress by `count` units of the current step.
    pub(crate) fn advance(&self, count: u64) {
        self.done.fetch_add(count, Ordering::Relaxed);
    }

    /// Like [`Self::advance`], for a read from disk. A replay reads too, but is counted in entries.
    pub(crate) fn record_read(&self, bytes: u64) {
        if self.state().step != StartupStep::ReplayLog {
            self.advance(bytes);
        }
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
    fn progress_is_capped_and_a_replay_counts_only_entries() {
        let progress = StartupProgress::default();
        assert_eq!(progress.state().step, StartupStep::Open);
        progress.begin(StartupStep::ReadSnapshot, 10);
        progress.record_read(7);
        assert_eq!(progress.state().done, 7);
        progress.record_read(7);
        assert_eq!(progress.state().done, 10, "files may be read twice");
        progress.begin(StartupStep::ReplayLog, 10);
        progress.record_read(7);
        progress.advance(1);
        assert_eq!(progress.state().done, 1);
    }
}
