//! Irregularities among the records, which readers must know of without scanning the history.

use borsh::{BorshDeserialize, BorshSerialize};

use super::record::Record;

#[derive(Clone, Copy, Debug, Default, BorshSerialize, BorshDeserialize)]
pub struct Anomalies {
    /// The latest transaction whose changes were not captured for the feed.
    pub last_uncaptured: u64,
    /// The latest transaction whose recorded fingerprint differed from this replica's. Its leader's graph or
    /// this one was corrupt, so a restore cannot be verified across it.
    pub last_diverged: u64,
    /// Commit times after the first of these, up to the second, are unreliable: the clock went back over them.
    pub clock_step_us: Option<(u64, u64)>,
}

impl Anomalies {
    pub fn of(record: &Record<'_>) -> Self {
        Self {
            last_uncaptured: if record.changes.is_none() { record.position.number } else { 0 },
            last_diverged: 0,
            clock_step_us: record.clock_us.map(|clock_us| (clock_us, record.position.commit_us)),
        }
    }

    #[must_use]
    pub fn merge(self, other: Self) -> Self {
        let steps = self.clock_step_us.into_iter().chain(other.clock_step_us);
        Self {
            last_uncaptured: self.last_uncaptured.max(other.last_uncaptured),
            last_diverged: self.last_diverged.max(other.last_diverged),
            clock_step_us: steps.reduce(|first, second| (first.0.min(second.0), first.1.max(second.1))),
        }
    }
}
