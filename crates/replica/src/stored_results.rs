//! The results of a keyed transaction, stored so that they can be replayed on a retry
//! (`docs/format/stored_results.md`).
//!
//! Rows refer to nodes and relationships by id, so those entities are stored too. If a result exceeds the
//! transaction's remaining space, only its counters are stored and its rows cannot be replayed.

use std::sync::Arc;

use samyama_bytes::{FormatError, ReadBytes, WriteBytes, malformed};
use samyama_exec::expression::value_bytes;
use samyama_exec::{Batch, Counters, entity_bytes};
use samyama_graph::entity_records::{Entities, EntityRecords, NodeRecord, RelationshipRecord};
use samyama_graph::{Graph, NodeId, ReadScope, RelationshipId, Value, View, decode_value, encode_value};

use crate::engine::WriteResult;
use crate::entities::GraphEntities;
use crate::limits::{STORED_RESULTS_BYTES_MAX, STORED_ROWS_BYTES_MAX};

/// The maximum nesting depth that the codec can read back. Deeper values are not stored.
const DEPTH_MAX: usize = samyama_graph::limits::VALUE_DEPTH_MAX - 2;

/// Rows that take more memory than this are not even encoded. They would not fit, and the writer has no memory reserved for them.
const ROWS_MEMORY_BYTES_MAX: usize = 128 * STORED_ROWS_BYTES_MAX;

/// One statement and its result.
#[derive(Debug, Default)]
pub struct StoredResult {
    /// A hash of the statement's text and parameters.
    pub digest: u128,
    pub counters: Counters,
    /// None if the rows were too large to be kept.
    pub rows: Option<Batch>,
    /// The privileges with which the rows were read.
    pub scope: ReadScope,
    /// The nodes and relationships to which the rows refer.
    pub stored_entities: StoredEntities,
}

/// Nodes and relationships as they were when the statement completed.
#[derive(Clone, Debug, Default)]
pub struct StoredEntities {
    records: EntityRecords,
    uuid: Arc<str>,
}

impl Entities for StoredEntities {
    fn node(&self, id: NodeId) -> NodeRecord {
        let empty = NodeRecord { labels: Vec::new(), properties: Vec::new() };
        self.records.nodes.get(&id).cloned().unwrap_or(empty)
    }

    fn relationship(&self, id: RelationshipId) -> Option<RelationshipRecord> {
        self.records.relationships.get(&id).cloned()
    }

    fn database_uuid(&self) -> &str {
        &self.uuid
    }
}

impl StoredEntities {
    /// Sets the id of the database, which is part of every element id.
    pub fn with_uuid(self, uuid: Arc<str>) -> Self {
        Self { uuid, ..self }
    }
}

/// Appends a statement's result to the stored results of its transaction.
pub fn record(digest: u128, scope: ReadScope, result: &WriteResult, stored_results: &mut Vec<u8>) {
    stored_results.put_borsh(&digest);
    let mut counters = result.counters;
    counters.by_name().into_iter().for_each(|(_, count)| stored_results.put_uint(*count));
    let start = stored_results.len();
    if !record_rows(scope, result, stored_results) {
        stored_results.truncate(start);
        stored_results.push(0);
    }
}

/// Appends the rows and the entities to which they refer. Returns false if they do not fit.
fn record_rows(scope: ReadScope, result: &WriteResult, stored_results: &mut Vec<u8>) -> bool {
    let width = result.rows.first().map_or(0, |batch| batch.width);
    match scope {
        ReadScope::Everything => stored_results.push(1),
        ReadScope::Restricted(hash) => stored_results.put_borsh(&(2_u8, hash)),
        ReadScope::Exact(hash) => stored_results.put_borsh(&(3_u8, hash)),
    }
    stored_results.put_u32(width as u32);
    stored_results.put_u32(result.rows.iter().map(|batch| batch.rows as u32).sum());
    let empty = View::default();
    let graph: &Graph = result.entities.as_ref().unwrap_or(&empty);
    let entities = GraphEntities { graph, uuid: "" };
    let (mut records, mut bytes) = (EntityRecords::default(), 0);
    for value in result.rows.iter().flat_map(|batch| &batch.values) {
        bytes += value_bytes(value) + entity_bytes([value], graph, ROWS_MEMORY_BYTES_MAX);
        if bytes > ROWS_MEMORY_BYTES_MAX || is_deeper_than(value, DEPTH_MAX) {
            return false;
        }
        encode_value(value, stored_results);
        records.capture(value, &entities);
        if stored_results.len() > STORED_ROWS_BYTES_MAX {
            return false;
        }
    }
    stored_results.put_borsh(&records);
    stored_results.len() <= STORED_ROWS_BYTES_MAX
}

/// The maximum size of a result without rows: the digest, twelve counters and the no-rows marker.
const BYTES_WITHOUT_ROWS_MAX: usize = 16 + 12 * 10 + 1;

/// Returns whether another result fits.
pub fn has_capacity(stored_results: &[u8]) -> bool {
    stored_results.len() + BYTES_WITHOUT_ROWS_MAX <= STORED_RESULTS_BYTES_MAX
}

/// Decodes the output of [`record`]. Returns None if it is corrupt.
pub fn read(mut stored_results: &[u8]) -> Option<Vec<StoredResult>> {
    let mut all = Vec::new();
    while !stored_results.is_empty() {
        all.push(take_result(&mut stored_results).ok()?);
    }
    Some(all)
}

fn take_result(bytes: &mut &[u8]) -> Result<StoredResult, FormatError> {
    let (digest, mut counters) = (bytes.take_borsh()?, Counters::default());
    for (_, count) in counters.by_name() {
        *count = bytes.take_uint()?;
    }
    let tag = bytes.take_u8()?;
    let scope = match tag {
        2 => ReadScope::Restricted(bytes.take_borsh()?),
        3 => ReadScope::Exact(bytes.take_borsh()?),
        _ => ReadScope::Everything,
    };
    let (rows, records) = match tag {
        0 => (None, EntityRecords::default()),
        1..=3 => {
            let (width, rows) = (bytes.take_u32()? as usize, bytes.take_u32()? as usize);
            // Every value takes at least one byte, so a larger count means corruption. Reject it before
            // allocating.
            let Some(count) = width.checked_mul(rows).filter(|count| *count <= bytes.len()) else {
                return malformed(format!("{rows} rows of {width} columns declared"));
            };
            let values = (0..count).map(|_| decode_value(bytes)).collect::<Result<Vec<_>, _>>()?;
            (Some(Batch { width, values, rows, ..Batch::default() }), bytes.take_borsh()?)
        }
        tag => return malformed(format!("unknown row tag {tag}")),
    };
    Ok(StoredResult {
        digest,
        counters,
        rows,
        scope,
        stored_entities: StoredEntities { records, uuid: Arc::default() },
    })
}

fn is_deeper_than(value: &Value, depth_max: usize) -> bool {
    match value {
        Value::List(items) => depth_max == 0 || items.iter().any(|item| is_deeper_than(item, depth_max - 1)),
        Value::Map(map) => depth_max == 0 || map.iter().any(|(_, item)| is_deeper_than(item, depth_max - 1)),
        Value::VirtualRelationship(relationship) => {
            depth_max == 0 || is_deeper_than(&Value::Map(Arc::clone(&relationship.properties)), depth_max - 1)
        }
        Value::Copied(copied) if let Some(properties) = copied.properties() => {
            depth_max == 0 || is_deeper_than(&Value::Map(Arc::clone(properties)), depth_max - 1)
        }
        // The entities of a path have only storable properties.
        Value::Copied(_) => depth_max < 3,
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use samyama_graph::{Draft, Effect, KeyId, LabelId, TokenKind};

    fn graph() -> View {
        let mut draft = Draft::default();
        for effect in [
            Effect::CreateToken { kind: TokenKind::Label, id: 0, name: Arc::from("L") },
            Effect::CreateToken { kind: TokenKind::PropertyKey, id: 0, name: Arc::from("k") },
            Effect::CreateNode {
                id: NodeId(3),
                labels: vec![LabelId(0)],
                properties: vec![(KeyId(0), Value::Integer(7))],
            },
        ] {
            draft.apply(&effect).expect("within the size limit");
        }
        draft.freeze()
    }

    fn result(values: Vec<Value>) -> WriteResult {
        let rows = values.len();
        WriteResult {
            rows: vec![Batch { width: 1, values, rows, ..Batch::default() }],
            entities: Some(graph()),
            counters: Counters { nodes_created: 1, properties_set: 300, ..Counters::default() },
            ..WriteResult::default()
        }
    }

    #[test]
    fn results_round_trip_with_their_entities() {
        let mut bytes = Vec::new();
        record(5, ReadScope::Restricted(9), &result(vec![Value::Node(NodeId(3)), "text".into()]), &mut bytes);
        record(u128::MAX - 1, ReadScope::Everything, &WriteResult::default(), &mut bytes);
        let all = read(&bytes).expect("valid encoding");
        assert_eq!(all.iter().map(|stored| stored.digest).collect::<Vec<_>>(), [5, u128::MAX - 1]);
        assert_eq!(all[0].counters.properties_set, 300);
        assert_eq!(all[0].rows.as_ref().map(|rows| rows.rows), Some(2));
        assert_eq!([all[0].scope, all[1].scope], [ReadScope::Restricted(9), ReadScope::Everything]);
        let node = all[0].stored_entities.node(NodeId(3));
        assert_eq!(node.labels, [Arc::from("L")]);
        assert!(matches!(node.properties.as_slice(), [(key, Value::Integer(7))] if key.as_ref() == "k"));
        assert_eq!(all[1].rows.as_ref().map(|rows| rows.rows), Some(0));
        for length in 1..bytes.len() {
            let decoded = read(&bytes[..length]).map_or(0, |all| all.len());
            assert!(decoded < 2, "truncation to {length} bytes went undetected");
        }
    }

    #[test]
    fn oversized_results_keep_only_their_counters() {
        let large = Value::from("x".repeat(STORED_ROWS_BYTES_MAX));
        let deep = (0..100).fold(Value::Null, |inner, _| Value::from(vec![inner]));
        for value in [large, deep] {
            let mut bytes = Vec::new();
            record(1, ReadScope::Restricted(9), &result(vec![value]), &mut bytes);
            assert!(bytes.len() <= BYTES_WITHOUT_ROWS_MAX);
            let all = read(&bytes).expect("valid encoding");
            assert_eq!((all[0].counters.nodes_created, all[0].rows.is_none()), (1, true));
        }
    }
}
