//! Caches the measured size of a graph, because measuring visits all of it.

use std::time::Instant;

use parking_lot::Mutex;
use samyama_graph::{Graph, MemoryUsage};

/// A measurement is reused for this many times as long as it took, which limits the cost of polling to 2 % of a core.
const REUSE_FACTOR: u32 = 50;

/// The last measurement of a graph, and when it expires.
#[derive(Default)]
pub(crate) struct MemoryUsageCache(Mutex<Option<(MemoryUsage, Instant)>>);

impl MemoryUsageCache {
    pub(crate) fn get(&self, graph: &Graph) -> MemoryUsage {
        let mut last = self.0.lock();
        last.take_if(|(_, expires)| *expires <= Instant::now());
        let measure = || {
            let (began, memory_usage) = (Instant::now(), graph.memory_usage());
            (memory_usage, Instant::now() + began.elapsed() * REUSE_FACTOR)
        };
        last.get_or_insert_with(measure).0.clone()
    }
}
