//! Counters that are sharded by thread to avoid cache line contention.

use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};

/// Threads share shards if there are more threads than this.
pub const SHARDS: usize = 16;

thread_local! {
    static CURRENT: usize = {
        static NEXT: AtomicUsize = AtomicUsize::new(0);
        NEXT.fetch_add(1, Ordering::Relaxed) % SHARDS
    };
}

/// Returns the shard index of this thread.
pub fn current_shard() -> usize {
    CURRENT.with(|shard| *shard)
}

/// A counter for frequent updates from many threads.
#[derive(Default)]
pub struct ShardedCounter([ShardCount; SHARDS]);

#[derive(Default)]
#[repr(align(128))]
struct ShardCount(AtomicU64);

impl ShardedCounter {
    pub fn add(&self, number: u64) {
        self.0[current_shard()].0.fetch_add(number, Ordering::Relaxed);
    }

    pub fn subtract(&self, number: u64) {
        self.add(number.wrapping_neg());
    }

    /// Returns the sum over all threads.
    pub fn sum(&self) -> u64 {
        self.0.iter().fold(0, |sum, shard| sum.wrapping_add(shard.0.load(Ordering::Relaxed)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sum_includes_all_threads() {
        let counter = ShardedCounter::default();
        std::thread::scope(|scope| {
            for _ in 0..2 * SHARDS {
                scope.spawn(|| (0..100).for_each(|_| counter.add(1)));
            }
        });
        assert_eq!(counter.sum(), 2 * SHARDS as u64 * 100);
    }
}
