//! Turns transparent huge pages off where they would waste memory. That affects the whole process, so only a server
//! does it (decision 0918).

use std::sync::Arc;
use std::time::Duration;

use samyama_base::allocator::disable_huge_pages;
use samyama_memory::MemoryPool;
use samyama_session::node::NodeContext;

/// With huge pages, a few dozen statements would fill a node that has a lower limit.
const LIMIT_BYTES_MIN: u64 = 4 << 30;
const INTERVAL: Duration = Duration::from_millis(200);
/// The graphs have shrunk once they are this much, and a tenth, below their peak.
const SHRINK_BYTES_MIN: u64 = 16 << 20;

fn is_small(memory: &MemoryPool) -> bool {
    memory.thresholds.limit < LIMIT_BYTES_MIN
}

pub(super) fn disable_if_small(memory: &MemoryPool) {
    if is_small(memory) {
        disable_huge_pages();
    }
}

/// The kernel would refill the memory that a deletion has freed, in order to form huge pages.
pub(super) async fn disable_after_shrinking(node_context: Arc<NodeContext>) {
    if is_small(&node_context.memory) {
        return;
    }
    let mut peak_bytes = 0;
    loop {
        let graph_bytes = node_context.graph_bytes();
        peak_bytes = graph_bytes.max(peak_bytes);
        if peak_bytes - graph_bytes > SHRINK_BYTES_MIN.max(peak_bytes / 10) {
            return disable_huge_pages();
        }
        tokio::time::sleep(INTERVAL).await;
    }
}
