//! Verifies and measures a snapshot without building its graph.

use std::collections::BTreeMap;
use std::hash::BuildHasher;
use std::io::{self, Read};
use std::num::Wrapping;

use rustc_hash::FxHashMap;

use super::section::{Records, Section, read_sections};
use super::snapshot::{Header, read_header};
use crate::graph::draft::{constraint_fact, index_fact, token_fact};
use crate::graph::index_size::value_bytes;
use crate::graph::size::{ENTITY_BYTES, VALUE_BYTES, property_bytes};
use crate::store::record::Properties;
use crate::store::slots::locate;
use crate::{Effect, EntityKind, FloatList, IndexDefinition, IndexKind, KeyId, Value};

/// A node's share of the label records and bitmaps.
const NODE_BYTES: u64 = 10;
/// Its record, and its entries in two adjacency lists.
const RELATIONSHIP_BYTES: u64 = 52;
/// A page of ids, or one property of that page, without the values.
const PAGE_BYTES: u64 = 96;
/// The header and rounding of a heap-allocated value.
const ALLOCATION_BYTES: u64 = 24;
/// The fixed cost of a property of a label or type, which matters if there are thousands.
const COLUMN_BYTES: u64 = 2_048;
/// Each label after the first, in its node and its bitmap.
const LABEL_BYTES: u64 = 10;
/// Size classes and partly filled pages waste about this fraction.
const WASTE_DIVISOR: u64 = 5;
/// Bounds the table of an estimate to 9 MB. A string that it has forgotten counts in full.
const STRINGS_MAX: usize = 450_000;

/// Verifies all checksums, and recomputes the fingerprint from the records.
///
/// # Errors
/// If `input` fails, or the snapshot is corrupt.
pub fn check_snapshot(input: &mut dyn Read) -> io::Result<()> {
    let (mut fingerprint, mut tokens) = (Wrapping(0), BTreeMap::new());
    // The count and the next id.
    let (mut nodes, mut relationships) = ((0, 0), (0, 0));
    let add = |(count, next_id): &mut (u64, u64), records: &Records| {
        *count += records.ids.len() as u64;
        *next_id = records.ids.last().map_or(*next_id, |last| last.saturating_add(1));
        records.fingerprint
    };
    let header = scan(input, |section| match section {
        Section::Tokens(names) => {
            for (kind, name) in names {
                let id = *tokens.entry(kind as u8).and_modify(|id| *id += 1).or_insert(0);
                fingerprint += token_fact(kind, id, &name);
            }
        }
        Section::Nodes(records, _) => fingerprint += add(&mut nodes, &records),
        Section::Relationships(records, _) => fingerprint += add(&mut relationships, &records),
        Section::Schema(effects) => {
            for effect in &effects {
                if let Effect::CreateConstraint { constraint, .. } = effect {
                    fingerprint += constraint_fact(constraint);
                }
                fingerprint += index_of(effect).map_or(0, index_fact);
            }
        }
    })?;
    header.check((nodes.0, relationships.0), (nodes.1, relationships.1), fingerprint.0)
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
    let mut estimate = Estimate::default();
    scan(input, |section| match section {
        Section::Tokens(tokens) => estimate.bytes += ENTITY_BYTES * tokens.len() as u64,
        Section::Nodes(records, labels) => {
            for record in 0..records.ids.len() {
                let labels = labels.get(record);
                estimate.bytes += NODE_BYTES + LABEL_BYTES * labels.len().saturating_sub(1) as u64;
                estimate
                    .add_properties(labels.iter().copied().map(EntityKind::Node), records.properties(record));
            }
            estimate.add_pages(&records);
        }
        Section::Relationships(records, ends) => {
            for (record, ends) in ends.iter().enumerate() {
                estimate.bytes += RELATIONSHIP_BYTES;
                estimate.add_properties([EntityKind::Relationship(ends.type_id)], records.properties(record));
            }
            estimate.add_pages(&records);
        }
        Section::Schema(effects) => {
            effects.iter().filter_map(index_of).for_each(|index| estimate.add_index(index))
        }
    })?;
    let bytes = estimate.bytes + COLUMN_BYTES * estimate.columns.len() as u64;
    Ok(bytes + bytes / WASTE_DIVISOR)
}

#[derive(Default)]
struct Estimate {
    bytes: u64,
    columns: BTreeMap<(EntityKind, KeyId), ColumnSize>,
    /// How often each recent string has occurred, by its hash.
    strings: FxHashMap<u64, u8>,
    hasher: foldhash::quality::RandomState,
}

impl Estimate {
    fn add_pages(&mut self, records: &Records) {
        let mut last_pages = FxHashMap::default();
        for (record, id) in records.ids.iter().enumerate() {
            let page = locate(*id).0;
            for key in records.properties(record).iter().map(|(key, _)| Some(*key)).chain([None]) {
                self.bytes += if last_pages.insert(key, page) == Some(page) { 0 } else { PAGE_BYTES };
            }
        }
    }

    fn add_properties(&mut self, kinds: impl IntoIterator<Item = EntityKind>, properties: &Properties) {
        for (_, value) in properties {
            self.bytes += match value {
                Value::Boolean(_) => 0,
                Value::Integer(_) | Value::Float(_) => size_of::<i64>() as u64,
                _ if self.is_shared(value) => VALUE_BYTES,
                _ => stored_bytes(value),
            };
        }
        for kind in kinds {
            for (key, value) in properties {
                let new = || ColumnSize { count: 0, bytes: 0, first: value.clone() };
                let column = self.columns.entry((kind, *key)).or_insert_with(new);
                column.count += 1;
                column.bytes += stored_bytes(value);
            }
        }
    }

    /// The loader shares a string from its third occurrence.
    fn is_shared(&mut self, value: &Value) -> bool {
        let Value::String(text) = value else { return false };
        if self.strings.len() >= STRINGS_MAX {
            self.strings.clear();
        }
        let count = self.strings.entry(self.hasher.hash_one(text)).or_default();
        *count = count.saturating_add(1);
        *count > 2
    }

    fn add_index(&mut self, index: &IndexDefinition) {
        let indexed = index.entities().flat_map(|entity| index.keys.iter().map(move |key| (entity, *key)));
        let sizes = indexed.filter_map(|key| Some(self.columns.get(&key)?.index_bytes(&index.kind)));
        self.bytes += ENTITY_BYTES + sizes.sum::<u64>();
    }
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

/// Uses only the calling thread, which may be paced.
fn scan(input: &mut dyn Read, mut visit: impl FnMut(Section)) -> io::Result<Header> {
    let header = read_header(input)?;
    std::thread::scope(|scope| {
        read_sections(scope, 1, input).try_for_each(|section| section.map(&mut visit))
    })?;
    Ok(header)
}
