//! Diffs two graph versions in time proportional to their unshared pages.

use crate::store::id_set::IdSet;
use crate::store::properties::PropertyStore;
use crate::store::slots::{ids_in, ids_in_page, sorted_unique};
use crate::{Graph, KeyId, LabelId, NodeId, RelationshipId};

/// Where two versions differ. Labels and properties are only listed for entities that exist in both.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Difference {
    Node(NodeId),
    Relationship(RelationshipId),
    Label(NodeId, LabelId),
    NodeProperty(NodeId, KeyId),
    RelationshipProperty(RelationshipId, KeyId),
}

impl Graph {
    /// Yields the differences in the nodes and relationships of two versions, ignoring access filters.
    pub fn differences<'g>(&'g self, newer: &'g Graph) -> impl Iterator<Item = Difference> {
        let nodes = [&self.all_nodes, &newer.all_nodes];
        let relationships = [&self.all_relationships, &newer.all_relationships];
        let labels = newer.by_label.iter().enumerate().flat_map(move |(label, new)| {
            let old = self.by_label.get(label).cloned().unwrap_or_default();
            changed_members(old, new)
                .filter(move |id| nodes.iter().all(|set| set.contains(*id)))
                .map(move |id| Difference::Label(NodeId(id), LabelId(label as u16)))
        });
        let node_changes = changed_properties([&self.node_properties, &newer.node_properties], nodes);
        let relationship_changes = changed_properties(
            [&self.relationship_properties, &newer.relationship_properties],
            relationships,
        );
        changed_members(nodes[0].clone(), nodes[1])
            .map(|id| Difference::Node(NodeId(id)))
            .chain(
                changed_members(relationships[0].clone(), relationships[1])
                    .map(|id| Difference::Relationship(RelationshipId(id))),
            )
            .chain(labels)
            .chain(node_changes.map(|(id, key)| Difference::NodeProperty(NodeId(id), key)))
            .chain(
                relationship_changes
                    .map(|(id, key)| Difference::RelationshipProperty(RelationshipId(id), key)),
            )
    }
}

fn changed_members(old: IdSet, new: &IdSet) -> impl Iterator<Item = u64> {
    let mut pages = Vec::new();
    old.diff(new, &mut pages);
    ids_in(pages, move |page| old.word(page) ^ new.word(page))
}

fn changed_properties<'g>(
    [old, new]: [&'g PropertyStore; 2],
    members: [&'g IdSet; 2],
) -> impl Iterator<Item = (u64, KeyId)> {
    let mut pages = Vec::new();
    old.diff(new, &mut pages);
    sorted_unique(pages).flat_map(move |page| {
        let in_both = members[0].word(page) & members[1].word(page);
        let keys = old.columns(page).iter().chain(new.columns(page)).map(|column| column.key);
        sorted_unique(keys.collect()).flat_map(move |key| {
            ids_in_page(page, old.changed_slots(new, page, key, in_both)).map(move |id| (id, key))
        })
    })
}
