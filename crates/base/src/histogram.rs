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
    pub fn observe(&self, took: Duration) {
        let us = took.as_micros().min(u128::from(u64::MAX)) as u64;
        self.buckets[bucket(took)].fetch_add(1, Ordering::Relaxed);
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
const PART: Duration = Duration::from_secs(60);
const PARTS: u64 = 5;

/// A latency histogram of the last five minutes. It takes a lock, so use it for at most a few thousand events
/// per second.
#[derive(Debug)]
pub struct RecentHistogram {
    began: Instant,
    parts: Mutex<[MinuteCounts; PARTS as usize]>,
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
        Self { began: Instant::now(), parts: Mutex::default() }
    }
}

impl RecentHistogram {
    pub fn observe(&self, took: Duration) {
        self.observe_at(self.began.elapsed(), took);
    }

    fn observe_at(&self, now: Duration, took: Duration) {
        let number = now.as_secs() / PART.as_secs();
        let mut parts = self.parts.lock();
        let part = &mut parts[(number % PARTS) as usize];
        if part.number != number {
            *part = MinuteCounts { number, ..MinuteCounts::default() };
        }
        part.counts[bucket(took)] += 1;
    }

    /// Returns how many durations fell into each bucket.
    pub fn counts(&self) -> [u64; BOUNDS_US.len() + 1] {
        self.counts_at(self.began.elapsed())
    }

    fn counts_at(&self, now: Duration) -> [u64; BOUNDS_US.len() + 1] {
        let number = now.as_secs() / PART.as_secs();
        let parts = *self.parts.lock();
        let recent = || parts.iter().filter(|part| part.number + PARTS > number);
        std::array::from_fn(|i| recent().map(|part| part.counts[i]).sum())
    }
}

fn bucket(took: Duration) -> usize {
    let us = took.as_micros().min(u128::from(u64::MAX)) as u64;
    BOUNDS_US.partition_point(|bound| *bound < us)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn old_durations_expire() {
        let (histogram, minute) = (RecentHistogram::default(), PART);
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
    fn a_duration_counts_in_every_bucket_that_holds_it() {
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
