//! Archive progress, as reported by `samyama archive` since the database was opened.

use parking_lot::Mutex;
use samyama_base::clock::{microseconds, now_ns};
use samyama_replica::history::{History, Io};

#[derive(Clone, Copy)]
struct Report {
    /// The last archived transaction.
    number: u64,
    /// When the next one was committed, or else when `number` was first reported.
    since_us: u64,
    is_exact: bool,
}

#[derive(Default)]
pub struct ArchiveProgress(Mutex<Option<Report>>);

impl ArchiveProgress {
    pub fn record(&self, history: &History, number: u64) {
        history.set_archived(number);
        let mut last = self.0.lock();
        if last.is_none_or(|last| last.number != number) {
            *last = Some(Report { number, since_us: microseconds(now_ns()), is_exact: false });
        }
    }

    /// Returns the age of the first unarchived transaction, or 0 if there is none. The age keeps growing if the
    /// archiver stops.
    pub fn lag_ms(&self, history: &History, io: Io) -> Option<u64> {
        let Report { number, mut since_us, is_exact } = (*self.0.lock())?;
        if history.last().number <= number {
            return Some(0);
        }
        if !is_exact && let Ok(next) = history.position(number + 1, io) {
            // A database's initial graph has no commit time.
            let next_us = next.map_or_else(|| since_us.min(history.base().commit_us), |next| next.commit_us);
            since_us = if next_us == 0 { since_us } else { next_us };
            if let Some(report) = self.0.lock().as_mut().filter(|report| report.number == number) {
                *report = Report { number, since_us, is_exact: true };
            }
        }
        Some(microseconds(now_ns()).saturating_sub(since_us) / 1_000)
    }
}
