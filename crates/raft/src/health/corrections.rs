//! The file `CLOCK`, which lists the periods after which the cluster's time stepped.
//!
//! A step may have corrected a clock that was wrong since boot, so it casts doubt on earlier commit times. It is
//! not recorded in `system`, because that transaction could itself get a wrong time.

use std::io;
use std::ops::RangeInclusive;
use std::sync::Arc;

use borsh::{BorshDeserialize, BorshSerialize};
use samyama_base::clock::CLOCK_SKEW_US_MAX;
use samyama_bytes::{envelope, to_borsh};
use tokio::sync::Notify;

use crate::disk::{Disk, read_value, write_atomically};

const NAME: &str = "CLOCK";
const MAGIC: &[u8; 8] = b"SAMYCLCK";
const VERSION: u16 = 1;
const CORRECTIONS_MAX: usize = 256;

/// By the later clock, the times from `from_us` to `until_us` were really `offset_us` later.
#[derive(Clone, Copy, Debug, PartialEq, BorshSerialize, BorshDeserialize)]
pub struct ClockCorrection {
    pub from_us: u64,
    pub until_us: u64,
    /// 0 if the step was undone.
    pub offset_us: i64,
}

impl ClockCorrection {
    /// Returns the commit times that the correction moves to the other side of `time_us`.
    pub fn crossing(&self, time_us: u64) -> Option<RangeInclusive<u64>> {
        let uncorrected_us = time_us.saturating_sub_signed(self.offset_us);
        let low_us = time_us.min(uncorrected_us).max(self.from_us);
        let high_us = time_us.max(uncorrected_us).min(self.until_us);
        (low_us < high_us).then_some(low_us..=high_us)
    }
}

#[derive(Default)]
pub(super) struct Corrections {
    pub all: Vec<ClockCorrection>,
    pub changed: Arc<Notify>,
    /// How many of the newest ones were observed without interruption, so that the next step adds to them.
    continuous: usize,
    current: Option<Period>,
}

/// The time since the last step, on the monotonic clock.
#[derive(Clone, Copy)]
struct Period {
    epoch_us: i64,
    from_us: u64,
    until_us: u64,
}

impl Corrections {
    pub fn load(disk: &dyn Disk) -> io::Result<Self> {
        read_value(disk, NAME, MAGIC, VERSION)?.map(|all| Self { all, ..Self::default() }).ok_or_else(|| {
            let reason = format!("{}: corrupt. Delete it to forget past clock steps", disk.describe(NAME));
            io::Error::new(io::ErrorKind::InvalidData, reason)
        })
    }

    /// Makes the next epoch count as the first one.
    pub fn restart(&mut self) {
        (self.continuous, self.current) = (0, None);
    }

    /// Records the cluster's epoch at `now_us` on the monotonic clock.
    pub fn observe(&mut self, epoch_us: i64, now_us: u64) {
        let previous = self.current.unwrap_or(Period { epoch_us, from_us: 0, until_us: now_us });
        let step_us = ignore_skew(epoch_us.saturating_sub(previous.epoch_us));
        // The step happened between two observations, so both periods include that interval.
        let from_us = if step_us == 0 { previous.from_us } else { previous.until_us };
        self.current = Some(Period { epoch_us, from_us, until_us: now_us });
        if step_us == 0 {
            return;
        }
        for earlier in self.all.iter_mut().rev().take(self.continuous) {
            earlier.offset_us = ignore_skew(earlier.offset_us.saturating_add(step_us));
        }
        let [from_us, until_us] =
            [previous.from_us, now_us].map(|us| us.saturating_add_signed(previous.epoch_us));
        self.all.push(ClockCorrection { from_us, until_us, offset_us: step_us });
        self.all.drain(..self.all.len().saturating_sub(CORRECTIONS_MAX));
        self.continuous += 1;
        self.changed.notify_one();
    }
}

fn ignore_skew(offset_us: i64) -> i64 {
    if offset_us.unsigned_abs() > CLOCK_SKEW_US_MAX { offset_us } else { 0 }
}

pub(super) fn store(disk: &dyn Disk, corrections: &[ClockCorrection]) -> io::Result<()> {
    write_atomically(disk, NAME, &envelope(MAGIC, VERSION, &to_borsh(&corrections)))
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND_US: u64 = 1_000_000;

    #[test]
    fn a_step_casts_doubt_on_the_time_since_boot_until_it_is_undone() {
        let mut corrections = Corrections::default();
        let mut crossing_after = |epoch_s: i64, now_s: u64| {
            corrections.observe(epoch_s * SECOND_US.cast_signed(), now_s * SECOND_US);
            corrections.all.iter().find_map(|correction| correction.crossing(1_100 * SECOND_US))
        };
        assert_eq!(crossing_after(1_000, 500), None);
        assert_eq!(crossing_after(980, 9_000), Some(1_100 * SECOND_US..=1_120 * SECOND_US));
        assert_eq!(crossing_after(1_030, 9_001), Some(1_070 * SECOND_US..=1_100 * SECOND_US));
        assert_eq!(crossing_after(1_000, 9_002), None);
    }
}
