//! Verifies and measures a snapshot without building its graph.

use std::collections::BTreeMap;
use std::io::{self, Read};
use std::num::Wrapping;

use super::id_codec::LoadedIds;
use super::loader::LoadedRecord;
use super::snapshot::{Header, read_header, read_records};
use crate::fingerprint::Fact;
use crate::graph::draft::{constraint_fact, index_fact, property_fact, relationship_fact, token_fact};
use crate::graph::index_size::value_bytes;
use crate::graph::scrub::node_facts;
use crate::graph::size::{ENTITY_BYTES, VALUE_BYTES, property_bytes};
use crate::{Effect, EntityKind, FloatList, IndexDefinition, IndexKind, KeyId, LabelId, Value};

/// The header and rounding of a heap-allocated value.
const ALLOCATION_BYTES: u64 = 24;
/// The fixed cost of a property of a label or type, which matters if there are thousands.
const COLUMN_BYTES: u64 = 2_048;
/// Each label after the first, in its node and its bitmap.
const LABEL_BYTES: u64 = 10;
/// Size classes and partly filled pages waste about this fraction.
const WASTE_DIVISOR: u64 = 5;

/// Verifies all checksums, and recomputes the fingerprint from the records.
///
/// # Errors
/// If `input` fails, or the snapshot is corrupt.
pub fn check_snapshot(input: &mut dyn Read) -> io::Result<()> {
    let (mut fingerprint, mut tokens, mut nodes, mut relationships) = (Wrapping(0), BTreeMap::new(), 0, 0);
    let mut next_ids = (0, 0);
    let header = scan(input, |record, labels, properties| {
        let with_properties = |own, fact, id| {
            properties
                .iter()
                .map(|(key, value)| property_fact(fact, id, *key, value))
                .fold(own, u128::wrapping_add)
        };
        fingerprint += match record {
            LoadedRecord::Token(kind, name) => {
                token_fact(*kind, *tokens.entry(*kind as u8).and_modify(|id| *id += 1).or_insert(0), name)
            }
            LoadedRecord::Node { id, .. } => {
                nodes += 1;
                next_ids.0 = id.0.saturating_add(1).max(next_ids.0);
                with_properties(node_facts(*id, labels), Fact::NodeProperty, id.0)
            }
            LoadedRecord::Relationship { id, ends, .. } => {
                relationships += 1;
                next_ids.1 = id.0.saturating_add(1).max(next_ids.1);
                with_properties(relationship_fact(*id, *ends), Fact::RelationshipProperty, id.0)
            }
            LoadedRecord::Schema(effect) => {
                let own = if let Effect::CreateConstraint { constraint, .. } = &**effect {
                    constraint_fact(constraint)
                } else {
                    0
                };
                own.wrapping_add(index_of(effect).map_or(0, index_fact))
            }
        };
    })?;
    header.check((nodes, relationships), next_ids, fingerprint.0)
}

/// The values of one property of one label or type.
struct ColumnSize {
    count: u64,
    bytes: u64,
    first: Value,
}

impl ColumnSize {
    fn index_bytes(&self, kind: &IndexKind) -> u64 {
        match kind {
            // Postings grow with the text. An estimate from one value would take every term to be new.
            IndexKind::Fulltext { .. } => 5 * self.bytes,
            IndexKind::Text => 6 * self.bytes,
            _ => self.count * value_bytes(kind, &self.first) as u64,
        }
    }
}

/// Estimates the memory for loading a snapshot and building its indexes, in bytes.
///
/// # Errors
/// If `input` fails, or a checksum is wrong.
pub fn estimate_memory(input: &mut dyn Read) -> io::Result<u64> {
    let (mut bytes, mut columns) = (0, BTreeMap::<(EntityKind, KeyId), ColumnSize>::new());
    scan(input, |record, labels, properties| {
        bytes += ENTITY_BYTES + properties.iter().map(|(_, value)| stored_bytes(value)).sum::<u64>();
        bytes += LABEL_BYTES * labels.len().saturating_sub(1) as u64;
        let type_id =
            if let LoadedRecord::Relationship { ends, .. } = record { Some(ends.type_id) } else { None };
        for entity in
            labels.iter().copied().map(EntityKind::Node).chain(type_id.map(EntityKind::Relationship))
        {
            for (key, value) in properties {
                let new = || ColumnSize { count: 0, bytes: 0, first: value.clone() };
                let column = columns.entry((entity, *key)).or_insert_with(new);
                column.count += 1;
                column.bytes += stored_bytes(value);
            }
        }
        if let LoadedRecord::Schema(effect) = record
            && let Some(index) = index_of(effect)
        {
            let indexed =
                index.entities().flat_map(|entity| index.keys.iter().map(move |key| (entity, *key)));
            bytes += indexed.filter_map(|key| Some(columns.get(&key)?.index_bytes(&index.kind))).sum::<u64>();
        }
    })?;
    bytes += COLUMN_BYTES * columns.len() as u64;
    Ok(bytes + bytes / WASTE_DIVISOR)
}

fn stored_bytes(value: &Value) -> u64 {
    match value {
        Value::List(items) if FloatList::can_pack(items) => {
            ALLOCATION_BYTES + (size_of::<f64>() * items.len()) as u64
        }
        Value::List(items) => {
            ALLOCATION_BYTES
                + items
                    .iter()
                    .map(|item| size_of::<Value>() as u64 - VALUE_BYTES + stored_bytes(item))
                    .sum::<u64>()
        }
        Value::Boolean(_) | Value::Integer(_) | Value::Float(_) => VALUE_BYTES,
        _ => ALLOCATION_BYTES + property_bytes(value),
    }
}

fn index_of(effect: &Effect) -> Option<&IndexDefinition> {
    match effect {
        Effect::CreateIndex(index) | Effect::CreateConstraint { index: Some(index), .. } => Some(index),
        _ => None,
    }
}

fn scan(
    input: &mut dyn Read,
    mut visit: impl FnMut(&LoadedRecord, &[LabelId], &[(KeyId, Value)]),
) -> io::Result<Header> {
    let (header, mut ids) = (read_header(input)?, LoadedIds::default());
    while let Some(section) = read_records(input, &mut ids)? {
        section.iter().for_each(|(record, labels, properties)| visit(record, labels, properties));
    }
    Ok(header)
}
