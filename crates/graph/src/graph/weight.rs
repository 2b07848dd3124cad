//! Estimates how long the values of an effect take to apply. A single long text can take minutes to index.

use std::iter::once;

use crate::fulltext::texts;
use crate::index::schema_catalog::Numbers;
use crate::{Effect, EntityKind, Graph, IndexKind, KeyId, NodeId, RelationshipId, Value};

/// Copying and hashing this much of a value takes about as long as a typical effect.
const BYTES_PER_WEIGHT: usize = 1 << 10;
/// So does analyzing this much text.
const ANALYZED_BYTES_PER_WEIGHT: usize = 16;

fn text_bytes(value: &Value) -> usize {
    texts(value).map(|text| text.len()).sum()
}

impl Graph {
    /// Returns the cost of an effect's values, in typical effects. `new_bytes` is the size of those that it adds.
    pub fn weight_of_values(&self, effect: &Effect, new_bytes: usize) -> usize {
        let analyzed_bytes = if self.indexes.has_fulltext() { self.analyzed_bytes(effect) } else { 0 };
        (new_bytes + self.touched_bytes(effect) as usize) / BYTES_PER_WEIGHT
            + analyzed_bytes / ANALYZED_BYTES_PER_WEIGHT
    }

    /// Returns the size of the text that an effect adds to full-text indexes, or removes from them.
    fn analyzed_bytes(&self, effect: &Effect) -> usize {
        let of_entity = |entity| self.indexes.covering(once(entity));
        let of_node =
            |id: NodeId| self.node(id).map(|node| self.indexes_of(&node.labels)).unwrap_or_default();
        let of_relationship = |id: RelationshipId| {
            self.relationship(id)
                .map(|ends| of_entity(EntityKind::Relationship(ends.type_id)))
                .unwrap_or_default()
        };
        let in_node = |id: NodeId, key| text_bytes(&self.node_properties.get(id.0, key).to_value());
        let in_relationship =
            |id: RelationshipId, key| text_bytes(&self.relationship_properties.get(id.0, key).to_value());
        let among = |properties: &[(KeyId, Value)], key| {
            properties.iter().find(|(other, _)| *other == key).map_or(0, |(_, value)| text_bytes(value))
        };
        match effect {
            Effect::CreateNode { labels, properties, .. } => {
                let indexes = self.indexes.covering(labels.iter().map(|label| EntityKind::Node(*label)));
                self.sum_over_fields(&indexes, |key| among(properties, key))
            }
            Effect::CreateRelationship { type_id, properties, .. } => self
                .sum_over_fields(&of_entity(EntityKind::Relationship(*type_id)), |key| {
                    among(properties, key)
                }),
            Effect::SetNodeProperty { id, key, value } => self.sum_over_fields(&of_node(*id), |field| {
                if field == *key { in_node(*id, field) + text_bytes(value) } else { 0 }
            }),
            Effect::SetRelationshipProperty { id, key, value } => {
                self.sum_over_fields(&of_relationship(*id), |field| {
                    if field == *key { in_relationship(*id, field) + text_bytes(value) } else { 0 }
                })
            }
            Effect::AddLabel { id, label } | Effect::RemoveLabel { id, label } => {
                self.sum_over_fields(&of_entity(EntityKind::Node(*label)), |key| in_node(*id, key))
            }
            Effect::DeleteNode { id } => self.sum_over_fields(&of_node(*id), |key| in_node(*id, key)),
            Effect::DeleteRelationship { id } => {
                self.sum_over_fields(&of_relationship(*id), |key| in_relationship(*id, key))
            }
            _ => 0,
        }
    }

    fn sum_over_fields(&self, indexes: &Numbers, bytes: impl Fn(KeyId) -> usize) -> usize {
        let fulltext =
            self.definitions(indexes).filter(|index| matches!(index.kind, IndexKind::Fulltext { .. }));
        fulltext.flat_map(|index| &index.keys).map(|key| bytes(*key)).sum()
    }
}
