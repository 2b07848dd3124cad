//! Allocates the ids of new entities to statements that run concurrently (`docs/architecture/transactions.md`).

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use samyama_graph::{Graph, NodeId, RelationshipId};

/// The next free node id and relationship id of a leader.
#[derive(Clone, Default)]
pub struct IdAllocator(Arc<[AtomicU64; 2]>);

impl IdAllocator {
    pub fn after(graph: &Graph) -> Self {
        Self(Arc::new([graph.next_node_id().0, graph.next_relationship_id().0].map(AtomicU64::new)))
    }

    pub fn lease(&self) -> IdLease {
        IdLease { allocator: self.clone(), newest: [(0, 0); 2] }
    }
}

/// The ids of one run of a statement.
pub struct IdLease {
    allocator: IdAllocator,
    /// The latest contiguous id range of each kind.
    newest: [(u64, u64); 2],
}

impl IdLease {
    pub(crate) fn node(&mut self) -> NodeId {
        NodeId(self.take(0))
    }

    pub(crate) fn relationship(&mut self) -> RelationshipId {
        RelationshipId(self.take(1))
    }

    fn take(&mut self, kind: usize) -> u64 {
        let id = self.allocator.0[kind].fetch_add(1, Ordering::Relaxed);
        let (start, end) = self.newest[kind];
        self.newest[kind] = (if id == end { start } else { id }, id + 1);
        id
    }

    /// Releases the ids of a discarded run unless higher ones are in use, so a single client sees no gaps.
    pub fn release(self) {
        for (next, (start, end)) in self.allocator.0.iter().zip(self.newest) {
            let _ = next.compare_exchange(end, start, Ordering::Relaxed, Ordering::Relaxed);
        }
    }
}
