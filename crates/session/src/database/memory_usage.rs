//! Caches the measured size of a graph, because measuring visits all of it.

use std::time::Instant;

use parking_lot::Mutex;
use samyama_graph::MemoryUsage;
use samyama_replica::state::ReplicaState;

/// A measurement is reused for this many times as long as it took, which limits the cost of polling to 2 % of a core.
const REUSE_FACTOR: u32 = 50;

/// The last measurement of a graph, and when it expires.
#[derive(Default)]
pub(crate) struct MemoryUsageCache(Mutex<Option<(MemoryUsage, Instant)>>);

impl MemoryUsageCache {
    pub(crate) fn get(&self, replica: &ReplicaState) -> MemoryUsage {
        let mut last = self.0.lock();
        last.take_if(|(_, expires)| *expires <= Instant::now());
        let measure = || {
            let (began, usage) = (Instant::now(), replica.memory_usage());
            (usage, Instant::now() + began.elapsed() * REUSE_FACTOR)
        };
        last.get_or_insert_with(measure).0.clone()
    }
}
