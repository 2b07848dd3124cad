//! Estimates the memory that index entries take, so that a statement whose entries do not fit is refused before they are made.
//! A text can take thirty times its own size in a full-text index.

use std::collections::HashSet;

use crate::fulltext::{texts, words};
use crate::index::Index;
use crate::index::schema_catalog::Numbers;
use crate::index::trigrams::TEXT_BYTES_MAX;
use crate::{Effect, EntityKind, Graph, IndexDefinition, IndexKind, KeyId, Value};

/// What an entry of an index takes for one value. Entries count twice, because they are collected and sorted before they are
/// moved into their tree.
const ENTRY_BYTES: usize = 2 * 32;
const INTEGER_ENTRY_BYTES: usize = 2 * 12;
const TRIGRAM_BYTES: usize = 2 * 8;
/// What a different word of a text takes in a full-text index, with its string and its counts.
const WORD_BYTES: usize = 220;
/// The words of a text are only counted if it is longer than this. A shorter one is taken to have a new word every
/// `WORD_LENGTH` bytes.
const UNCOUNTED_BYTES_MAX: usize = 1_024;
const WORD_LENGTH: usize = 7;
/// The words of a text are counted in pieces of this size.
const PIECE_BYTES: usize = 256 << 10;
/// While a text is indexed, all its words are in memory and take up to this many times its size. That matters for long texts.
const ANALYSIS_FACTOR: usize = 24;
/// What a vector takes in an index apart from one byte for each number: mostly the links to its neighbours.
const VECTOR_BYTES: usize = 300;

impl Graph {
    /// Returns about how much memory all indexes take. The time grows with their number.
    pub fn index_bytes(&self) -> u64 {
        let bytes = |index: &Index| {
            let has_words = matches!(index.definition.kind, IndexKind::Fulltext { .. } | IndexKind::Text);
            index.statistics().0 * (if has_words { WORD_BYTES } else { ENTRY_BYTES / 2 }) as u64
                + index.definition.name.len() as u64
        };
        self.indexes.iter().map(bytes).sum()
    }

    /// Returns about how many bytes the indexes grow at most while an effect is applied.
    pub fn index_growth_bytes(&self, effect: &Effect) -> usize {
        let of_type = |type_id| self.indexes.about(std::iter::once(EntityKind::Relationship(type_id)));
        match effect {
            Effect::CreateIndex(index) | Effect::CreateConstraint { index: Some(index), .. } => {
                self.build_bytes(index)
            }
            Effect::CreateNode { labels, properties, .. } => {
                let indexes = self.indexes.about(labels.iter().map(|label| EntityKind::Node(*label)));
                properties.iter().map(|(key, value)| self.bytes_in(&indexes, *key, value)).sum()
            }
            Effect::CreateRelationship { type_id, properties, .. } => {
                let indexes = of_type(*type_id);
                properties.iter().map(|(key, value)| self.bytes_in(&indexes, *key, value)).sum()
            }
            // Other values take about as much in an index as in the graph, and are not worth the lookup.
            Effect::SetNodeProperty { id, key, value: value @ (Value::String(_) | Value::List(_)) } => {
                self.node(*id).map_or(0, |node| self.bytes_in(&self.indexes_of(&node.labels), *key, value))
            }
            Effect::SetRelationshipProperty {
                id,
                key,
                value: value @ (Value::String(_) | Value::List(_)),
            } => self.relationship(*id).map_or(0, |ends| self.bytes_in(&of_type(ends.type_id), *key, value)),
            Effect::AddLabel { id, label } => {
                let indexes = self.indexes.about(std::iter::once(EntityKind::Node(*label)));
                self.definitions(&indexes).map(|index| self.entity_bytes(index, id.0)).sum()
            }
            _ => 0,
        }
    }

    fn definitions<'a>(&'a self, indexes: &'a Numbers) -> impl Iterator<Item = &'a IndexDefinition> {
        indexes.iter().filter_map(|number| Some(&self.indexes.get(*number)?.definition))
    }

    fn bytes_in(&self, indexes: &Numbers, key: KeyId, value: &Value) -> usize {
        let with_key = self.definitions(indexes).filter(|index| index.keys.contains(&key));
        with_key.map(|index| value_bytes(&index.kind, value)).sum()
    }

    fn build_bytes(&self, index: &IndexDefinition) -> usize {
        self.covered_by(index).unwrap_or_default().into_iter().map(|id| self.entity_bytes(index, id)).sum()
    }

    fn entity_bytes(&self, index: &IndexDefinition, id: u64) -> usize {
        let store = match index.entity {
            EntityKind::Node(_) => &self.node_properties,
            EntityKind::Relationship(_) => &self.relationship_properties,
        };
        index.keys.iter().map(|key| value_bytes(&index.kind, &store.get(id, *key).to_value())).sum()
    }
}

/// Returns what a value takes in an index. Strings are shared with the graph, but their trigrams and words are not.
fn value_bytes(kind: &IndexKind, value: &Value) -> usize {
    match (kind, value) {
        (_, Value::Null) => 0,
        (IndexKind::Fulltext { analyzer, .. }, _) => texts(value)
            .into_iter()
            .map(|text| {
                WORD_BYTES * (1 + different_words(analyzer, text))
                    + ANALYSIS_FACTOR * text.len().saturating_sub(PIECE_BYTES)
            })
            .sum(),
        (IndexKind::Text, Value::String(text)) if text.len() <= TEXT_BYTES_MAX => {
            ENTRY_BYTES + TRIGRAM_BYTES * text.len()
        }
        (IndexKind::Vector { .. }, Value::List(numbers)) => VECTOR_BYTES + numbers.len(),
        (_, Value::Integer(_)) => INTEGER_ENTRY_BYTES,
        _ => ENTRY_BYTES,
    }
}

/// Returns about how many different words a text has. It is cut into pieces first, so that counting takes little memory. A word
/// that occurs in several pieces counts several times.
fn different_words(analyzer: &str, mut text: &str) -> usize {
    if text.len() <= UNCOUNTED_BYTES_MAX {
        return text.len().div_ceil(WORD_LENGTH);
    }
    let mut count = 0;
    while !text.is_empty() {
        let (piece, rest) = text.split_at(text.floor_char_boundary(PIECE_BYTES));
        count += words(analyzer, piece).into_iter().collect::<HashSet<_>>().len();
        text = rest;
    }
    count
}
