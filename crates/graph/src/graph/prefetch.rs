//! CPU cache prefetching for upcoming reads.

use crate::{Direction, Graph, IndexId, TypeId, Value};

impl Graph {
    pub fn prefetch_adjacency(&self, ids: &[u64], direction: Direction, type_id: Option<TypeId>) {
        self.adjacency[direction as usize].prefetch(ids, type_id);
    }

    /// Prefetches what is needed to look up these keys in a single-property index and add the `links` to each
    /// node found.
    pub fn prefetch_nodes_by_key(&self, index: IndexId, keys: &[&Value], links: &[(Direction, TypeId)]) {
        let Some(index) = self.index(index) else { return };
        let nodes = index.entries.prefetch(keys);
        nodes.iter().for_each(|node| self.nodes.prefetch(node.0));
        for (direction, type_id) in links {
            self.adjacency[*direction as usize].prefetch_for_insert(&nodes, *type_id);
        }
    }
}
