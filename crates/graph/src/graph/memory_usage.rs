//! The memory that a graph occupies. Unlike [`Graph::size_bytes`], it depends on the layout, and differs between members.

use std::sync::Arc;

use crate::store::heap_size::{HeapSize, SeenPages};
use crate::{Graph, View};

/// All sizes are in bytes.
#[derive(Clone, Debug, Default)]
pub struct MemoryUsage {
    pub nodes: u64,
    pub relationships: u64,
    pub properties: u64,
    /// What only older versions hold.
    pub old_views: u64,
    /// By name.
    pub indexes: Vec<(Arc<str>, u64)>,
}

impl Graph {
    /// Measures the graph in time linear in its size, and older versions in time linear in their differences.
    pub fn memory_usage(&self, old_views: &[View]) -> MemoryUsage {
        let seen = &mut SeenPages::default();
        let mut usage = self.unseen_usage(seen);
        for ((_, bytes), index) in usage.indexes.iter_mut().zip(self.indexes()) {
            *bytes += self.vectors.get(index.id).map_or(0, |vectors| vectors.heap_bytes(seen));
        }
        for view in old_views.iter().filter(|view| !std::ptr::eq(&***view, self)) {
            let MemoryUsage { nodes, relationships, properties, indexes, .. } = view.unseen_usage(seen);
            usage.old_views +=
                nodes + relationships + properties + indexes.iter().map(|(_, bytes)| bytes).sum::<u64>();
        }
        usage
    }

    fn unseen_usage(&self, seen: &mut SeenPages) -> MemoryUsage {
        let [labels, types] = [&self.by_label, &self.by_type]
            .map(|sets| sets.iter().map(|set| set.heap_bytes(seen)).sum::<u64>());
        MemoryUsage {
            nodes: self.nodes.heap_bytes(seen) + self.all_nodes.heap_bytes(seen) + labels,
            relationships: self.relationships.heap_bytes(seen)
                + self.adjacency.heap_bytes(seen)
                + self.all_relationships.heap_bytes(seen)
                + self.pattern_counts.heap_bytes(seen)
                + types,
            properties: self.node_properties.heap_bytes(seen) + self.relationship_properties.heap_bytes(seen),
            old_views: 0,
            indexes: self
                .indexes
                .iter()
                .map(|index| (Arc::clone(&index.definition.name), index.heap_bytes(seen)))
                .collect(),
        }
    }
}
