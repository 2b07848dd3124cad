//! Estimates index memory, so that a statement can be rejected before it allocates entries that do not fit.

use std::collections::HashSet;
use std::hash::BuildHasher;

use super::vector::point_bytes;
use crate::fulltext::{Analyzer, texts};
use crate::index::Index;
use crate::index::schema_catalog::Numbers;
use crate::index::trigrams::split_bytes;
use crate::{Effect, EntityKind, FloatList, Graph, IndexDefinition, IndexId, IndexKind, KeyId, Value};

/// Memory per indexed value, doubled because entries are collected and sorted before moving into the tree.
const ENTRY_BYTES: usize = 2 * 40;
const INTEGER_ENTRY_BYTES: usize = 2 * 16;
const TRIGRAM_BYTES: usize = 2 * 12;
/// Peak memory per new full-text term, and memory per occurrence.
const TERM_BYTES: usize = 260;
const OCCURRENCE_BYTES: usize = 12;
/// Terms are counted only in values longer than this. Shorter ones are assumed to have a new term every
/// `TERM_LENGTH` bytes.
const UNCOUNTED_BYTES_MAX: usize = 1_024;
const TERM_LENGTH: usize = 7;
/// Maximum distinct terms tracked while counting. Beyond that, counting starts over, so a term may count as new again.
const COUNTED_TERMS_MAX: usize = 400_000;

impl Graph {
    /// Estimates total index memory, in time linear in the number of indexes.
    pub fn index_bytes(&self) -> u64 {
        let bytes =
            |index: &Index| self.estimate_bytes(index.definition.id) + index.definition.name.len() as u64;
        self.indexes.iter().map(bytes).sum()
    }

    /// Estimates the size of the graph with its indexes.
    pub fn total_bytes(&self) -> u64 {
        self.size_bytes() + self.index_bytes()
    }

    /// Estimates the peak index growth while an effect is applied.
    pub fn index_growth_bytes(&self, effect: &Effect) -> usize {
        match effect {
            Effect::CreateIndex(index) | Effect::CreateConstraint { index: Some(index), .. } => {
                self.build_bytes(index)
            }
            Effect::CreateNode { properties, .. } | Effect::CreateRelationship { properties, .. } => {
                let indexes = self.indexes_covering(effect);
                properties.iter().map(|(key, value)| self.bytes_in(&indexes, *key, value)).sum()
            }
            // Other values take about as much in an index as in the graph, and are not worth the lookup.
            Effect::SetNodeProperty { key, value, .. }
            | Effect::SetRelationshipProperty { key, value, .. }
                if matches!(value, Value::String(_) | Value::List(_)) =>
            {
                self.bytes_in(&self.indexes_covering(effect), *key, value)
            }
            Effect::AddLabel { id, .. } => self
                .definitions(&self.indexes_covering(effect))
                .map(|index| self.entity_bytes(index, id.0))
                .sum(),
            _ => 0,
        }
    }

    /// Returns the indexes whose entries an effect may change, by labels and types alone.
    pub(super) fn indexes_covering(&self, effect: &Effect) -> Numbers {
        let of_entity = |entity| self.indexes.covering(std::iter::once(entity));
        match effect {
            Effect::CreateNode { labels, .. } => {
                self.indexes.covering(labels.iter().map(|label| EntityKind::Node(*label)))
            }
            Effect::CreateRelationship { type_id, .. } => of_entity(EntityKind::Relationship(*type_id)),
            Effect::AddLabel { label, .. } | Effect::RemoveLabel { label, .. } => {
                of_entity(EntityKind::Node(*label))
            }
            Effect::SetNodeProperty { id, .. } | Effect::DeleteNode { id } => {
                self.node(*id).map(|node| self.indexes_of(&node.labels)).unwrap_or_default()
            }
            Effect::SetRelationshipProperty { id, .. } | Effect::DeleteRelationship { id } => self
                .relationship(*id)
                .map(|ends| of_entity(EntityKind::Relationship(ends.type_id)))
                .unwrap_or_default(),
            _ => Numbers::new(),
        }
    }

    /// Estimates the size of an index without visiting its entries.
    pub(super) fn estimate_bytes(&self, id: IndexId) -> u64 {
        let Some(index) = self.indexes.get(id.0) else { return 0 };
        let vectors_bytes = self.vectors.get(id).map_or(0, |vectors| vectors.estimate_bytes());
        (vectors_bytes + index.trigrams.len() * TRIGRAM_BYTES / 2) as u64
            + index.fields.iter().map(|field| field.memory_bytes).sum::<u64>()
            + index.statistics().0 * entry_bytes(&index.definition)
    }

    pub(super) fn definitions<'a>(
        &'a self,
        indexes: &'a Numbers,
    ) -> impl Iterator<Item = &'a IndexDefinition> {
        indexes.iter().filter_map(|number| Some(&self.indexes.get(*number)?.definition))
    }

    fn bytes_in(&self, indexes: &Numbers, key: KeyId, value: &Value) -> usize {
        let with_key = self.definitions(indexes).filter(|index| index.keys.contains(&key));
        with_key.map(|index| value_bytes(&index.kind, value)).sum()
    }

    pub(super) fn build_bytes(&self, index: &IndexDefinition) -> usize {
        let source = self.source_of(index.entities(), &index.keys);
        let ids = || source.scan(&|_| true);
        let IndexKind::Fulltext { analyzer, .. } = &index.kind else {
            return ids().map(|id| self.entity_bytes(index, id)).sum();
        };
        index.keys.iter().map(|key| field_bytes(analyzer, ids().map(|id| self.stored(index, id, *key)))).sum()
    }

    fn entity_bytes(&self, index: &IndexDefinition, id: u64) -> usize {
        index.keys.iter().map(|key| value_bytes(&index.kind, &self.stored(index, id, *key))).sum()
    }

    pub(super) fn stored(&self, index: &IndexDefinition, id: u64, key: KeyId) -> Value {
        let store = match index.entity {
            EntityKind::Node(_) => &self.node_properties,
            EntityKind::Relationship(_) => &self.relationship_properties,
        };
        store.get(id, key).to_value()
    }
}

/// Estimates the memory of an entry, without its trigrams and terms.
pub(super) fn entry_bytes(index: &IndexDefinition) -> u64 {
    (index.keys.len() * ENTRY_BYTES / 2) as u64
}

/// Estimates a value's index memory. Strings are shared with the graph, but their trigrams and words are not.
pub(crate) fn value_bytes(kind: &IndexKind, value: &Value) -> usize {
    match (kind, value) {
        (_, Value::Null) => 0,
        (IndexKind::Fulltext { analyzer, .. }, _) => {
            match texts(value).map(|text| text.len() + 1).sum::<usize>() {
                bytes @ ..=UNCOUNTED_BYTES_MAX => TERM_BYTES * bytes.div_ceil(TERM_LENGTH),
                _ => field_bytes(analyzer, std::iter::once(value.clone())),
            }
        }
        (IndexKind::Text, Value::String(text)) => ENTRY_BYTES + TRIGRAM_BYTES * split_bytes(text),
        (IndexKind::Vector { options, .. }, Value::List(numbers)) => point_bytes(*options, numbers.len()),
        (IndexKind::Vector { options, .. }, Value::Vector(vector)) => {
            point_bytes(*options, vector.dimension()) + 4 * vector.dimension()
        }
        // The index keeps an unpacked copy.
        (_, Value::List(items)) if FloatList::can_pack(items) => ENTRY_BYTES + size_of_val(&items[..]),
        (_, Value::Integer(_)) => INTEGER_ENTRY_BYTES,
        (_, Value::Point(_)) => 2 * ENTRY_BYTES,
        _ => ENTRY_BYTES,
    }
}

/// Estimates the memory needed to add values to a full-text field.
fn field_bytes(analyzer: &str, values: impl Iterator<Item = Value>) -> usize {
    let (analyzer, mut seen, mut bytes) = (Analyzer::by_name_or_default(analyzer), HashSet::new(), 0);
    for value in values {
        bytes += 2 * ENTRY_BYTES;
        for text in texts(&value) {
            analyzer.analyze(text, &mut |term, _| {
                if seen.len() == COUNTED_TERMS_MAX {
                    seen.clear();
                }
                let is_new = seen.insert(seen.hasher().hash_one(term));
                bytes += OCCURRENCE_BYTES + usize::from(is_new) * (TERM_BYTES + 3 * term.len());
            });
        }
    }
    bytes
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_common_word_after_many_rare_ones_counts_once() {
        let rare =
            || (0..COUNTED_TERMS_MAX + 1).map(|number| number.to_string()).collect::<Vec<_>>().join(" ");
        let bytes = |common: usize| {
            field_bytes("whitespace", [rare(), "word ".repeat(common)].map(Value::from).into_iter())
        };
        assert_eq!(bytes(1_001) - bytes(1), 1_000 * OCCURRENCE_BYTES);
    }
}
