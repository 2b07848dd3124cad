//! Enforces read privileges by hiding entities and properties.
//!
//! A restricted graph has an [`AccessFilter`], which every public read method of [`Graph`] consults, so
//! hidden nodes appear not to exist. Without a filter, the check costs one branch.
//!
//! Stored counts include hidden entities, so they are recomputed by scanning for restricted users.

use std::sync::Arc;

use crate::index::Index;
use crate::security::resolved::ResolvedPrivileges;
use crate::security::rights::Rights;
use crate::store::record::{NodeRecord, RelationshipEnds};
use crate::{Adjacent, Direction, EntityKind, Graph, KeyId, LabelId, NodeId, RelationshipId, TypeId};

/// A reader's visibility rules.
#[derive(Clone)]
pub(crate) struct AccessFilter {
    resolved: Arc<ResolvedPrivileges>,
    /// Nodes from this id up were created by the current statement and are always visible to it.
    first_new_node: u64,
    /// The same for relationships.
    first_new_relationship: u64,
}

impl AccessFilter {
    pub(super) fn new(
        resolved: Arc<ResolvedPrivileges>,
        first_new_node: u64,
        first_new_relationship: u64,
    ) -> Self {
        Self { resolved, first_new_node, first_new_relationship }
    }

    /// Returns the access filter for a graph that does not change. None if the user may see everything.
    pub(crate) fn for_view(resolved: Arc<ResolvedPrivileges>) -> Option<Self> {
        resolved.hides().then(|| Self::new(resolved, u64::MAX, u64::MAX))
    }

    fn can_see_node(&self, id: u64, node: &NodeRecord) -> bool {
        self.resolved.nodes.allows_any(node.labels.as_slice()) || id >= self.first_new_node
    }

    fn can_see_relationship(&self, graph: &Graph, id: u64, record: RelationshipEnds) -> bool {
        let can_see_endpoint = |NodeId(id)| {
            self.resolved.nodes.is_unlimited()
                || graph.nodes.get(id).is_some_and(|node| self.can_see_node(id, node))
        };
        let can_see_type =
            self.resolved.relationships.allows_any(&[record.type_id]) || id >= self.first_new_relationship;
        can_see_type && can_see_endpoint(record.start) && can_see_endpoint(record.end)
    }

    /// Returns whether all existing relationships of a type are visible if their nodes are.
    fn can_see_type(&self, type_id: TypeId) -> bool {
        self.resolved.relationships.allows_any(&[type_id])
    }
}

impl Graph {
    /// Returns the access filter if it hides any node.
    pub(crate) fn node_filter(&self) -> Option<&AccessFilter> {
        self.filter.as_ref().filter(|filter| !filter.resolved.nodes.is_unlimited())
    }

    /// Returns the access filter if it hides any relationship.
    #[inline]
    pub(crate) fn relationship_filter(&self) -> Option<&AccessFilter> {
        let hides = |filter: &&AccessFilter| {
            !(filter.resolved.nodes.is_unlimited() && filter.resolved.relationships.is_unlimited())
        };
        self.filter.as_ref().filter(hides)
    }

    #[inline]
    pub(crate) fn visible_node(&self, id: NodeId) -> Option<&NodeRecord> {
        self.node(id).filter(|node| self.filter.as_ref().is_none_or(|filter| filter.can_see_node(id.0, node)))
    }

    #[inline]
    pub(crate) fn visible_relationship(&self, id: RelationshipId) -> Option<RelationshipEnds> {
        let record = self.relationships.get(id.0)?;
        let is_visible =
            self.filter.as_ref().is_none_or(|filter| filter.can_see_relationship(self, id.0, record));
        is_visible.then_some(record)
    }

    /// Returns false if the node or its property is hidden.
    pub(crate) fn can_read_node_key(&self, id: NodeId, key: KeyId) -> bool {
        let Some(filter) = &self.filter else { return true };
        self.visible_node(id).is_some_and(|node| {
            id.0 >= filter.first_new_node
                || filter.resolved.node_properties.allows(node.labels.as_slice(), key)
        })
    }

    /// Returns whether the relationship is visible and its property may be read.
    pub(crate) fn can_read_relationship_key(&self, id: RelationshipId, key: KeyId) -> bool {
        let Some(filter) = &self.filter else { return true };
        self.visible_relationship(id).is_some_and(|record| {
            id.0 >= filter.first_new_relationship
                || filter.resolved.relationship_properties.allows(&[record.type_id], key)
        })
    }

    /// Returns whether the user may read properties with this name anywhere. The names of other properties are
    /// not shown to the user.
    pub fn is_key_visible(&self, key: KeyId) -> bool {
        self.filter.as_ref().is_none_or(|filter| {
            filter.resolved.node_properties.allows_for_any(key)
                || filter.resolved.relationship_properties.allows_for_any(key)
        })
    }

    /// Returns whether the graph hides anything. If so, changing a node's labels can affect any result.
    pub fn is_restricted(&self) -> bool {
        self.filter.is_some()
    }

    /// Returns the same graph without its access filter.
    pub fn unrestricted(&self) -> Graph {
        Graph { filter: None, ..self.clone() }
    }

    /// Returns the position of the first entry whose relationship is not hidden.
    pub(crate) fn first_visible(&self, entries: &[Adjacent]) -> Option<usize> {
        entries.iter().position(|entry| self.visible_relationship(entry.relationship()).is_some())
    }

    pub(crate) fn visible_degree(&self, id: NodeId, direction: Direction, type_id: Option<TypeId>) -> u64 {
        self.adjacency(id, direction, type_id).map(|entries| entries.len() as u64).sum()
    }

    pub(crate) fn count_visible_type(&self, filter: &AccessFilter, type_id: TypeId) -> u64 {
        let Some(set) = self.by_type.get(usize::from(type_id.0)) else { return 0 };
        let can_see_type = filter.can_see_type(type_id);
        if can_see_type && filter.resolved.nodes.is_unlimited() {
            return set.len();
        }
        // For a hidden type, only relationships created by this statement are visible.
        let from = if can_see_type { 0 } else { filter.first_new_relationship };
        set.count_from(from, |id| self.visible_relationship(RelationshipId(id)).is_some())
    }

    pub(crate) fn count_visible_pattern(
        &self,
        filter: &AccessFilter,
        label: LabelId,
        direction: Direction,
        type_id: Option<TypeId>,
    ) -> u64 {
        let is_simple = |type_id| {
            filter.resolved.nodes.is_unlimited()
                && (filter.can_see_type(type_id) || filter.first_new_relationship >= self.next_relationship)
        };
        match type_id {
            Some(type_id) if is_simple(type_id) => {
                let key = (label, direction, Some(type_id));
                let count = self.pattern_counts.get(key);
                if filter.can_see_type(type_id) { count } else { 0 }
            }
            None if filter.resolved.nodes.is_unlimited() => {
                let types = (0..self.by_type.len()).map(|id| TypeId(id as u16));
                types.map(|type_id| self.count_visible_pattern(filter, label, direction, Some(type_id))).sum()
            }
            _ => {
                let Some(set) = self.by_label.get(usize::from(label.0)) else { return 0 };
                // Scan the smaller of the label and the type.
                if let Some(members) = type_id.and_then(|type_id| self.by_type.get(usize::from(type_id.0)))
                    && members.len() < set.len()
                {
                    let has_label = |ends: RelationshipEnds| {
                        self.has_label(
                            if direction == Direction::Outgoing { ends.start } else { ends.end },
                            label,
                        )
                    };
                    return members.count_from(0, |id| {
                        self.visible_relationship(RelationshipId(id)).is_some_and(has_label)
                    });
                }
                let mut count = 0;
                set.scan(0, usize::MAX, |id| count += self.degree(NodeId(id), direction, type_id));
                count
            }
        }
    }

    // Indexes

    /// Returns whether the reader may know that this entity has values for these keys.
    pub(crate) fn can_read_values(&self, entity: EntityKind, id: u64, keys: &[KeyId]) -> bool {
        match entity {
            EntityKind::Node(_) => keys.iter().all(|key| self.can_read_node_key(NodeId(id), *key)),
            EntityKind::Relationship(_) => {
                keys.iter().all(|key| self.can_read_relationship_key(RelationshipId(id), *key))
            }
        }
    }

    /// Returns the number of entries that are not hidden, and of distinct keys among them.
    pub(crate) fn visible_statistics(&self, index: &Index) -> (u64, u64) {
        let definition = &index.definition;
        let (mut count, mut distinct, mut last) = (0, 0, Vec::new());
        index.for_each(|key, id| {
            if self.can_read_values(definition.entity, id, &definition.keys) {
                count += 1;
                distinct += u64::from(last != key);
                key.clone_into(&mut last);
            }
        });
        (count, distinct)
    }
}

impl Rights {
    pub fn can_read_all(&self, graph: &Graph) -> bool {
        !self.resolved(&graph.tokens).hides()
    }
}
