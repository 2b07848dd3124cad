//! The state of the aggregating function `gds.graph.project`.
//!
//! Each row is encoded as it arrives, in about as many bytes as it will take in the projection. The chunks are
//! ordinary values, because a follower sends them to the leader. Like the projection, they count toward the
//! memory of the node and the user, but not toward the query limit.

use std::sync::Arc;

use rustc_hash::FxHashMap;
use samyama_base::allocator::untracked;
use samyama_graph::{Copied, Map, Value, encode_value};

use super::excerpt;
use crate::ExecError;
use crate::expression::{Context, as_list, value_bytes};

/// A record is one of these tags followed by an encoded list. A node has its id, labels and properties.
pub const NODE_RECORD: u8 = 0;
/// The type of the following relationships, and a map with their property keys.
pub const SHAPE_RECORD: u8 = 1;
/// The source, the target, and a value for each key of the shape.
pub const RELATIONSHIP_RECORD: u8 = 2;

const CHUNK_BYTES: usize = 64 << 10;
const DATA_KEYS: [&str; 6] = [
    "sourceNodeLabels",
    "sourceNodeProperties",
    "targetNodeLabels",
    "targetNodeProperties",
    "relationshipType",
    "relationshipProperties",
];

#[derive(Debug, Default)]
pub(super) struct ProjectionRows {
    /// The graph name and the configuration of the first row.
    first: Option<(Value, Value)>,
    has_plain_ids: bool,
    /// Bitmaps of the nodes that have a record, by `id / 64` and whether it has labels or properties.
    recorded: FxHashMap<(i64, bool), u64>,
    shape: Option<(Value, Arc<Map>)>,
    chunks: Vec<Value>,
    buffer: Vec<u8>,
}

fn invalid(reason: &str) -> ExecError {
    ExecError::call_failed("function", "gds.graph.project", reason)
}

fn map_of(value: &Value) -> Result<Arc<Map>, ExecError> {
    match value {
        Value::Map(map) => Ok(Arc::clone(map)),
        Value::Null => Ok(Arc::default()),
        other => {
            Err(invalid(&format!("`dataConfig` and its properties must be maps, got {:.60}", excerpt(other))))
        }
    }
}

impl ProjectionRows {
    /// `row` is the list of the function's arguments.
    pub(super) fn add(&mut self, row: &Value, context: &mut Context<'_>) -> Result<(), ExecError> {
        let [name, source, target, data, configuration] = as_list(row) else {
            return Err(ExecError::internal("a row of a projection has five values"));
        };
        if self.first.get_or_insert_with(|| (name.clone(), configuration.clone())).0 != *name {
            return Err(invalid("all rows must have the same `graphName`"));
        }
        let data = map_of(data)?;
        if let Some((key, _)) = data.iter().find(|(key, _)| !DATA_KEYS.contains(&&***key)) {
            return Err(invalid(&format!(
                "`dataConfig` has no key `{key:.60}`. Valid keys are {}",
                DATA_KEYS.join(", ")
            )));
        }
        let [source_labels, source_properties, target_labels, target_properties, type_name, properties] =
            DATA_KEYS.map(|key| data.get(key).unwrap_or(&Value::Null));
        let source = self.add_node(source, source_labels, source_properties, context)?;
        if target.is_null() {
            return Ok(());
        }
        let target = self.add_node(target, target_labels, target_properties, context)?;
        let properties = map_of(properties)?;
        let has_keys = |last: &Map| last.iter().map(|(key, _)| key).eq(properties.iter().map(|(key, _)| key));
        if !self.shape.as_ref().is_some_and(|(last_type, last)| last_type == type_name && has_keys(last)) {
            self.shape = Some((type_name.clone(), Arc::clone(&properties)));
            self.append(SHAPE_RECORD, vec![type_name.clone(), Value::Map(Arc::clone(&properties))], context)?;
        }
        let values = properties.iter().map(|(_, value)| value.clone());
        self.append(RELATIONSHIP_RECORD, [source, target].into_iter().chain(values).collect(), context)
    }

    /// Returns the id of the node.
    fn add_node(
        &mut self,
        node: &Value,
        labels: &Value,
        properties: &Value,
        context: &mut Context<'_>,
    ) -> Result<Value, ExecError> {
        let id = match node {
            Value::Node(id) => id.0.cast_signed(),
            Value::Integer(id) => *id,
            Value::Copied(copied) if let Copied::Node(node) = &**copied => node.id,
            other => {
                return Err(invalid(&format!(
                    "an endpoint must be a node or an integer, got {:.60}",
                    excerpt(other)
                )));
            }
        };
        self.has_plain_ids |= !matches!(node, Value::Node(_));
        let is_described = !(labels.is_null() && properties.is_null());
        let (bitmap, bit) = (self.recorded.entry((id >> 6, is_described)).or_default(), 1 << (id & 63));
        if *bitmap & bit == 0 {
            *bitmap |= bit;
            self.append(NODE_RECORD, vec![Value::Integer(id), labels.clone(), properties.clone()], context)?;
        }
        Ok(Value::Integer(id))
    }

    fn append(&mut self, tag: u8, fields: Vec<Value>, context: &mut Context<'_>) -> Result<(), ExecError> {
        let record = Value::from(fields);
        context.memory.ensure(value_bytes(&record))?;
        self.buffer.push(tag);
        encode_value(&record, &mut self.buffer);
        if self.buffer.len() >= CHUNK_BYTES {
            context.memory.reserve_retained(self.buffer.len())?;
            self.chunks.push(untracked(|| Value::Bytes(self.buffer[..].into())));
            self.buffer.clear();
        }
        Ok(())
    }

    /// Returns the arguments of `gds.graph.project.rows` as a map, or null if there was no row.
    pub(super) fn finish(mut self) -> Value {
        let Some((name, configuration)) = self.first else { return Value::Null };
        self.chunks.push(Value::Bytes(self.buffer.into()));
        let are_stored = Value::Boolean(!self.has_plain_ids);
        Map::from([
            ("name", name),
            ("chunks", self.chunks.into()),
            ("areStored", are_stored),
            ("configuration", configuration),
        ])
        .into()
    }
}
