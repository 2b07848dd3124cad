//! Loads into the processor's cache what a statement is about to read.

use crate::{Direction, Graph, IndexId, TypeId, Value};

impl Graph {
    /// Brings the relationships of these nodes into the processor's cache.
    pub fn prefetch_adjacency(&self, ids: &[u64], direction: Direction, type_id: Option<TypeId>) {
        self.sides[direction as usize].prefetch(ids, type_id);
    }

    /// Brings into the processor's cache what is needed to find nodes by these keys in an index on one property, and
    /// to give each of them a relationship for each of the `links`.
    pub fn prefetch_nodes_by_key(&self, index: IndexId, keys: &[&Value], links: &[(Direction, TypeId)]) {
        let Some(index) = self.index(index) else { return };
        let nodes = index.entries.prefetch(keys);
        nodes.iter().for_each(|node| self.nodes.prefetch(node.0));
        for (direction, type_id) in links {
            self.sides[*direction as usize].prefetch_for_insert(&nodes, *type_id);
        }
    }
}
