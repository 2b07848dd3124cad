//! Estimates how long the values of an effect take to apply. A single long text can take minutes to index.

use crate::fulltext::texts;
use crate::{Effect, Graph, IndexDefinition, IndexKind, KeyId, NodeId, RelationshipId, Value};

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
        let in_field = |index: &IndexDefinition, field: KeyId| {
            let stored = |id: u64| text_bytes(&self.stored(index, id, field));
            match effect {
                Effect::CreateNode { properties, .. } | Effect::CreateRelationship { properties, .. } => {
                    properties.iter().find(|(key, _)| *key == field).map_or(0, |(_, value)| text_bytes(value))
                }
                Effect::SetNodeProperty { id: NodeId(id), key, value }
                | Effect::SetRelationshipProperty { id: RelationshipId(id), key, value }
                    if *key == field =>
                {
                    stored(*id) + text_bytes(value)
                }
                Effect::AddLabel { id: NodeId(id), .. }
                | Effect::RemoveLabel { id: NodeId(id), .. }
                | Effect::DeleteNode { id: NodeId(id) }
                | Effect::DeleteRelationship { id: RelationshipId(id) } => stored(*id),
                _ => 0,
            }
        };
        self.definitions(&self.indexes_covering(effect))
            .filter(|index| matches!(index.kind, IndexKind::Fulltext { .. }))
            .flat_map(|index| index.keys.iter().map(move |field| in_field(index, *field)))
            .sum()
    }
}
