//! Estimates how long an effect takes to apply. A single long text can take minutes to index.

use crate::fulltext::texts;
use crate::index::trigrams::split_bytes;
use crate::{Effect, Graph, IndexDefinition, IndexKind, KeyId, NodeId, RelationshipId, Value};

/// Copying and hashing this much of a value takes about as long as a typical effect.
const BYTES_PER_WEIGHT: usize = 1 << 10;
/// So does analyzing this much text.
const ANALYZED_BYTES_PER_WEIGHT: usize = 16;

/// Returns how much of a value an index splits into terms or trigrams.
fn text_bytes(kind: &IndexKind, value: &Value) -> usize {
    match (kind, value) {
        (IndexKind::Fulltext { .. }, _) => texts(value).map(|text| text.len()).sum(),
        (IndexKind::Text, Value::String(text)) => split_bytes(text),
        _ => 0,
    }
}

impl Graph {
    /// Returns the cost of an effect, in typical effects. `new_bytes` is the size of the values that it adds.
    pub fn weight_of(&self, effect: &Effect, new_bytes: usize) -> usize {
        if effect.changes_schema() {
            return 1;
        }
        let analyzed_bytes = if self.indexes.has_terms() { self.analyzed_bytes(effect) } else { 0 };
        1 + (new_bytes + self.touched_bytes(effect) as usize) / BYTES_PER_WEIGHT
            + analyzed_bytes / ANALYZED_BYTES_PER_WEIGHT
    }

    /// Returns the size of the text that an effect adds to text and full-text indexes, or removes from them.
    fn analyzed_bytes(&self, effect: &Effect) -> usize {
        let in_field = |index: &IndexDefinition, field: KeyId| {
            let analyzed = |value: &Value| text_bytes(&index.kind, value);
            let stored = |id: u64| analyzed(&self.stored(index, id, field));
            match effect {
                Effect::CreateNode { properties, .. } | Effect::CreateRelationship { properties, .. } => {
                    properties.iter().find(|(key, _)| *key == field).map_or(0, |(_, value)| analyzed(value))
                }
                Effect::SetNodeProperty { id: NodeId(id), key, value }
                | Effect::SetRelationshipProperty { id: RelationshipId(id), key, value }
                    if *key == field =>
                {
                    stored(*id) + analyzed(value)
                }
                Effect::AddLabel { id: NodeId(id), .. }
                | Effect::RemoveLabel { id: NodeId(id), .. }
                | Effect::DeleteNode { id: NodeId(id) }
                | Effect::DeleteRelationship { id: RelationshipId(id) } => stored(*id),
                _ => 0,
            }
        };
        self.definitions(&self.indexes_covering(effect))
            .filter(|index| index.kind.has_terms())
            .flat_map(|index| index.keys.iter().map(move |field| in_field(index, *field)))
            .sum()
    }
}
