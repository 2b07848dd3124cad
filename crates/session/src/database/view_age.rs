//! Tells how much memory an old view may pin.

use samyama_memory::MemoryPool;
use samyama_replica::state::ReplicaState;

/// When a view that no transaction holds was taken from its replica.
#[derive(Clone, Copy)]
pub struct ViewAge {
    pub(crate) generation: u64,
    allocated_bytes: u64,
}

impl ViewAge {
    pub fn now(replica: &ReplicaState) -> Self {
        Self { generation: replica.generation(), allocated_bytes: replica.allocated_bytes() }
    }

    /// Returns whether the view pins a whole graph.
    pub(crate) fn is_retired(self, replica: &ReplicaState) -> bool {
        replica.generation() > self.generation || replica.published().is_closed
    }

    /// Returns whether it may pin many pages.
    pub(crate) fn is_old(self, replica: &ReplicaState, memory: &MemoryPool) -> bool {
        replica.allocated_bytes() - self.allocated_bytes >= memory.thresholds.old_views_min
    }
}
