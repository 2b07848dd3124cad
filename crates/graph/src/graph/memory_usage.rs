//! The memory that a graph occupies. Unlike [`Graph::size_bytes`], it depends on the layout, and differs between members.

use std::sync::Arc;

use crate::Graph;
use crate::store::heap_size::HeapSize;

/// All sizes are in bytes.
#[derive(Clone, Debug, Default)]
pub struct MemoryUsage {
    pub nodes: u64,
    pub relationships: u64,
    pub properties: u64,
    /// By name.
    pub indexes: Vec<(Arc<str>, u64)>,
}

impl Graph {
    /// Measures the graph, in time linear in its size.
    pub fn memory_usage(&self) -> MemoryUsage {
        let sum = |sets: &imbl::Vector<_>| sets.iter().map(HeapSize::heap_bytes).sum::<u64>();
        let indexes = self.indexes.iter().map(|index| {
            let vectors = self.vectors.get(index.definition.id).map_or(0, HeapSize::heap_bytes);
            (Arc::clone(&index.definition.name), index.heap_bytes() + vectors)
        });
        MemoryUsage {
            nodes: self.nodes.heap_bytes() + self.all_nodes.heap_bytes() + sum(&self.by_label),
            relationships: self.relationships.heap_bytes()
                + self.adjacency.heap_bytes()
                + self.all_relationships.heap_bytes()
                + sum(&self.by_type)
                + self.pattern_counts.heap_bytes(),
            properties: self.node_properties.heap_bytes() + self.relationship_properties.heap_bytes(),
            indexes: indexes.collect(),
        }
    }
}
