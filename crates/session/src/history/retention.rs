//! Evicts expired history and keeps all histories within their shared memory budget.

use std::sync::Arc;
use std::time::Duration;

use samyama_base::clock::{microseconds, now_ns};
use samyama_config::Config;

use crate::limits::{HISTORY_DIVISOR, HISTORY_DIVISOR_WHEN_FULL};
use crate::memory::MemoryManager;
use crate::node::NodeContext;

const INTERVAL: Duration = Duration::from_millis(250);
/// Memory counts as full when the headroom for graph growth is below this percentage of the limit.
const FULL_BELOW_PERCENT: u64 = 2;

/// Returns the limit of one history.
pub fn bytes_max(config: &Config, memory: &MemoryManager) -> usize {
    config.history.bytes_max.min(memory.bytes_max / HISTORY_DIVISOR) as usize
}

/// Runs until the node stops.
pub async fn limit_histories(node_context: Arc<NodeContext>, retention: Duration) {
    let memory = &node_context.memory;
    loop {
        tokio::time::sleep(INTERVAL).await;
        let oldest_us = microseconds(now_ns() - retention.as_nanos().cast_signed());
        let mut histories: Vec<_> = node_context
            .closed_histories
            .archive_sources()
            .into_iter()
            .map(|source| source.history)
            .collect();
        for database in node_context.databases() {
            database.replica.history.lock().drop_before(oldest_us);
            database.historical_graphs.drop_unused();
            histories.push(Arc::clone(&database.replica.history));
        }
        let is_full = memory.headroom() < (memory.bytes_max / 100 * FULL_BELOW_PERCENT).cast_signed();
        let mut budget =
            (memory.bytes_max / if is_full { HISTORY_DIVISOR_WHEN_FULL } else { HISTORY_DIVISOR }) as usize;
        // Divide the budget by max-min fairness, shortest history first.
        histories.sort_by_cached_key(|history| history.lock().bytes());
        for (done, history) in histories.iter().enumerate() {
            let mut history = history.lock();
            history.shrink_to(budget / (histories.len() - done));
            budget -= history.bytes();
        }
    }
}
