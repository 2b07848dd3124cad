//! Archive progress, as reported by `samyama archive` since the database was opened.

use parking_lot::Mutex;
use samyama_base::clock::{microseconds, now_ns};
use samyama_replica::state::ReplicaState;

/// The last archived transaction and when it was first reported.
#[derive(Default)]
pub struct ArchiveProgress(Mutex<Option<(u64, u64)>>);

impl ArchiveProgress {
    pub fn record(&self, number: u64) {
        let mut last = self.0.lock();
        if last.is_none_or(|(before, _)| before != number) {
            *last = Some((number, microseconds(now_ns())));
        }
    }

    pub fn has_reported(&self) -> bool {
        self.0.lock().is_some()
    }

    /// Returns the last archived transaction, and the age in milliseconds of the one after it, which is 0 if
    /// there is none. The age keeps growing if the archiver stops.
    pub fn lag(&self, replica: &ReplicaState) -> Option<(u64, u64)> {
        let (number, reported_us) = (*self.0.lock())?;
        let history = replica.history.lock();
        if history.last().number <= number {
            return Some((number, 0));
        }
        let dropped_us = || reported_us.min(history.base().commit_us);
        let next_us = history.position(number + 1).map_or_else(dropped_us, |next| next.commit_us);
        // A database's initial graph has no commit time.
        let since_us = if next_us == 0 { reported_us } else { next_us };
        Some((number, microseconds(now_ns()).saturating_sub(since_us) / 1_000))
    }
}
