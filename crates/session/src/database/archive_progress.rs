//! How far the archive of a database is behind.

use std::sync::atomic::AtomicU64;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use samyama_base::clock::{microseconds, now_ns};
use samyama_replica::history::{History, Io};

/// An age that grows with the monotonic clock, so that a step of the wall clock cannot hide it.
#[derive(Clone, Copy)]
struct Age(Instant, Duration);

impl Age {
    fn ms(self) -> u64 {
        self.0.elapsed().saturating_add(self.1).as_millis() as u64
    }
}

#[derive(Default)]
pub struct ArchiveProgress {
    /// The last archived transaction, and the age of the next one.
    pending: Mutex<Option<(u64, Age)>>,
    verified: Mutex<Option<Age>>,
    /// How often an archiver has found that the archive does not restore.
    pub failures: AtomicU64,
}

impl ArchiveProgress {
    pub fn record_verified(&self, age: Duration) {
        *self.verified.lock() = Some(Age(Instant::now(), age));
    }

    /// Returns the age of the last restore point that an archiver has verified.
    pub fn verified_age_ms(&self) -> Option<u64> {
        self.verified.lock().map(Age::ms)
    }

    /// Finds the first unarchived transaction. Blocks.
    pub(crate) fn update(&self, history: &History) {
        let archived = history.archived().filter(|number| *number < history.last().number);
        if archived == self.pending.lock().map(|(number, _)| number) {
            return;
        }
        let pending = archived.map(|number| {
            let next =
                history.position(number + 1, Io::Allowed).ok().flatten().unwrap_or_else(|| history.base());
            // A database's initial graph has no commit time.
            let age_us =
                if next.commit_us == 0 { 0 } else { microseconds(now_ns()).saturating_sub(next.commit_us) };
            (number, Age(Instant::now(), Duration::from_micros(age_us)))
        });
        *self.pending.lock() = pending;
    }

    /// Returns the age of the first unarchived transaction, 0 if there is none, or None without an archiver.
    pub fn lag_ms(&self, history: &History) -> Option<u64> {
        let is_behind = history.archived()? < history.last().number;
        Some(self.pending.lock().filter(|_| is_behind).map_or(0, |(_, age)| age.ms()))
    }
}
