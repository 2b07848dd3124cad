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
    pub clock_step: Option<ClockStep>,
}

/// The commit times after `from_us`, up to `until_us`, are unreliable.
#[derive(Clone, Copy, Debug, BorshSerialize, BorshDeserialize)]
pub struct ClockStep {
    pub from_us: u64,
    pub until_us: u64,
    /// How far off they can be. `u64::MAX` if only the neighboring commits bound that.
    pub error_us: u64,
}

impl ClockStep {
    /// Returns whether one of these commits may really be on the other side of a time.
    pub fn affects(&self, time_us: u64) -> bool {
        (self.from_us.saturating_sub(self.error_us)..=self.until_us.saturating_add(self.error_us))
            .contains(&time_us)
    }

    fn merge(self, other: Self) -> Self {
        Self {
            from_us: self.from_us.min(other.from_us),
            until_us: self.until_us.max(other.until_us),
            error_us: self.error_us.max(other.error_us),
        }
    }
}

impl Anomalies {
    pub fn of(record: &Record<'_>) -> Self {
        Self {
            last_uncaptured: if record.changes.is_none() { record.position.number } else { 0 },
            last_diverged: 0,
            clock_step: record.clock_step,
        }
    }

    #[must_use]
    pub fn merge(self, other: Self) -> Self {
        Self {
            last_uncaptured: self.last_uncaptured.max(other.last_uncaptured),
            last_diverged: self.last_diverged.max(other.last_diverged),
            clock_step: self.clock_step.into_iter().chain(other.clock_step).reduce(ClockStep::merge),
        }
    }
}
