//! Caches the measured size of a graph, because measuring visits all of it.

use std::time::Instant;

use parking_lot::Mutex;
use samyama_graph::MemoryUsage;
use samyama_replica::state::ReplicaState;

/// A measurement is reused for this many times as long as it took, which limits the cost of polling to 2 % of a core.
const REUSE_FACTOR: u32 = 50;
/// It expires early if the estimated size changes by this fraction.
const CHANGE_DIVISOR: u64 = 16;

/// The last measurement of a graph, when it expires, and the estimated size at the time.
#[derive(Default)]
pub(crate) struct MemoryUsageCache(Mutex<Option<(MemoryUsage, Instant, u64)>>);

impl MemoryUsageCache {
    pub(crate) fn get(&self, replica: &ReplicaState) -> MemoryUsage {
        let mut last = self.0.lock();
        let size_bytes = replica.published().view.total_bytes();
        last.take_if(|(_, expires, before)| {
            *expires <= Instant::now() || before.abs_diff(size_bytes) > size_bytes / CHANGE_DIVISOR
        });
        let measure = || {
            let (began, usage) = (Instant::now(), replica.memory_usage());
            (usage, Instant::now() + began.elapsed() * REUSE_FACTOR, size_bytes)
        };
        last.get_or_insert_with(measure).0.clone()
    }
}
