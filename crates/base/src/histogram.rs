//! Latency histograms: a cumulative one for `/metrics`, and one over a sliding window.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use parking_lot::Mutex;

/// The upper bounds of the buckets in microseconds, inclusive. The last bucket has no upper bound and is not
/// listed.
pub const BOUNDS_US: [u64; 15] = [
    50, 100, 250, 500, 1_000, 2_500, 5_000, 10_000, 25_000, 50_000, 100_000, 250_000, 500_000, 1_000_000,
    5_000_000,
];

/// A cumulative latency histogram.
#[derive(Debug, Default)]
pub struct Histogram {
    buckets: [AtomicU64; BOUNDS_US.len() + 1],
    sum_us: AtomicU64,
}

impl Histogram {
    pub fn observe(&self, elapsed: Duration) {
        let us = elapsed.as_micros().min(u128::from(u64::MAX)) as u64;
        self.buckets[bucket(elapsed)].fetch_add(1, Ordering::Relaxed);
        self.sum_us.fetch_add(us, Ordering::Relaxed);
    }

    /// Returns the count of each bucket. This is not an atomic snapshot.
    pub fn counts(&self) -> [u64; BOUNDS_US.len() + 1] {
        std::array::from_fn(|i| self.buckets[i].load(Ordering::Relaxed))
    }

    pub fn sum_us(&self) -> u64 {
        self.sum_us.load(Ordering::Relaxed)
    }
}

/// The length of one slot of a [`RecentHistogram`].
const SLOT_DURATION: Duration = Duration::from_secs(60);
const SLOTS: u64 = 5;

/// A latency histogram of the last five minutes. It takes a lock, so use it for at most a few thousand events
/// per second.
#[derive(Debug)]
pub struct RecentHistogram {
    started: Instant,
    slots: Mutex<[MinuteCounts; SLOTS as usize]>,
}

/// The bucket counts of one minute.
#[derive(Clone, Copy, Debug, Default)]
struct MinuteCounts {
    /// Minutes since the histogram was created.
    number: u64,
    counts: [u64; BOUNDS_US.len() + 1],
}

impl Default for RecentHistogram {
    fn default() -> Self {
        Self { started: Instant::now(), slots: Mutex::default() }
    }
}

impl RecentHistogram {
    pub fn observe(&self, elapsed: Duration) {
        self.observe_at(self.started.elapsed(), elapsed);
    }

    fn observe_at(&self, now: Duration, elapsed: Duration) {
        let number = now.as_secs() / SLOT_DURATION.as_secs();
        let mut slots = self.slots.lock();
        let slot = &mut slots[(number % SLOTS) as usize];
        if slot.number != number {
            *slot = MinuteCounts { number, ..MinuteCounts::default() };
        }
        slot.counts[bucket(elapsed)] += 1;
    }

    /// Returns how many durations fell into each bucket.
    pub fn counts(&self) -> [u64; BOUNDS_US.len() + 1] {
        self.counts_at(self.started.elapsed())
    }

    fn counts_at(&self, now: Duration) -> [u64; BOUNDS_US.len() + 1] {
        let number = now.as_secs() / SLOT_DURATION.as_secs();
        let slots = *self.slots.lock();
        let recent = || slots.iter().filter(|slot| slot.number + SLOTS > number);
        std::array::from_fn(|i| recent().map(|slot| slot.counts[i]).sum())
    }
}

fn bucket(elapsed: Duration) -> usize {
    let us = elapsed.as_micros().min(u128::from(u64::MAX)) as u64;
    BOUNDS_US.partition_point(|bound| *bound < us)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn old_durations_expire() {
        let (histogram, minute) = (RecentHistogram::default(), SLOT_DURATION);
        let count = |now| histogram.counts_at(now).iter().sum::<u64>();
        histogram.observe_at(Duration::ZERO, Duration::from_micros(50));
        histogram.observe_at(3 * minute, Duration::from_secs(9));
        assert_eq!(histogram.counts_at(4 * minute)[0], 1);
        assert_eq!(histogram.counts_at(4 * minute)[BOUNDS_US.len()], 1);
        assert_eq!((count(5 * minute), count(8 * minute)), (1, 0));
        histogram.observe_at(100 * minute, Duration::ZERO);
        assert_eq!(count(100 * minute), 1);
    }

    #[test]
    fn bucket_bounds_are_inclusive() {
        let histogram = Histogram::default();
        for us in [0, 50, 51, 5_000_000, 5_000_001] {
            histogram.observe(Duration::from_micros(us));
        }
        let counts = histogram.counts();
        assert_eq!((counts[0], counts[1]), (2, 1), "bounds are inclusive");
        assert_eq!((counts[BOUNDS_US.len() - 1], counts[BOUNDS_US.len()]), (1, 1));
        assert_eq!(histogram.sum_us(), 10_000_102);
    }
}
