//! Estimates the memory that it takes to build an index, so that one that does not fit is refused before it is built.

use crate::compare::Equivalent;
use crate::index::IndexKey;
use crate::indexing::index_keys;
use crate::{EntityKind, Graph, IndexDefinition, IndexKind, Value, trigrams};

/// The estimate looks at this many entities at most.
const SAMPLE_MAX: usize = 2_048;
/// What a vector takes in an index apart from its numbers, which are mostly the links to its neighbours.
const VECTOR_BYTES: usize = 300;
/// What an allocation takes apart from its content.
const ALLOCATION_BYTES: usize = 24;

impl Graph {
    /// Returns about how many bytes the graph grows at most while this index is built.
    pub fn index_build_bytes(&self, definition: &IndexDefinition) -> usize {
        let store = match definition.entity {
            EntityKind::Node(_) => &self.node_properties,
            EntityKind::Relationship(_) => &self.relationship_properties,
        };
        let ids = self.covered_by(definition).unwrap_or_default();
        // An odd step does not follow data in which two kinds of entity alternate.
        let step = (ids.len() / SAMPLE_MAX) | 1;
        let bytes_of = |id: &u64| {
            let properties = store.list_of_keys(*id, &definition.keys);
            match definition.kind {
                IndexKind::Vector { .. } => properties.iter().map(|(_, value)| vector_bytes(value)).sum(),
                _ => index_keys(definition, &properties).iter().map(|key| key_bytes(definition, key)).sum(),
            }
        };
        let sample: Vec<usize> = ids.iter().step_by(step).map(bytes_of).collect();
        sample.iter().sum::<usize>().div_ceil(sample.len().max(1)).saturating_mul(ids.len())
    }
}

/// An index has one byte for each number of a vector.
fn vector_bytes(value: &Value) -> usize {
    if let Value::List(numbers) = value { VECTOR_BYTES + numbers.len() } else { 0 }
}

/// Entries count twice, because they are collected and sorted before they are moved into their tree.
fn key_bytes(definition: &IndexDefinition, key: &IndexKey) -> usize {
    let values = ALLOCATION_BYTES + size_of_val(&key[..]);
    match (&definition.kind, &key[..]) {
        (IndexKind::Text, [Equivalent(Value::String(text))]) => {
            2 * (32 + 8 * trigrams::entries_of(text, 0).count())
        }
        // A word is a string of its own. Other indexes share their strings with the graph.
        (IndexKind::Fulltext { .. }, [Equivalent(Value::String(word)), ..]) => {
            2 * 32 + values + ALLOCATION_BYTES + word.len()
        }
        (_, [Equivalent(Value::Integer(_))]) => 2 * 12,
        (_, [_]) => 2 * 32,
        _ => 2 * 32 + values,
    }
}
