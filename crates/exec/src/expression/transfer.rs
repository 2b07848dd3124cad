//! Moves values into and out of the measured memory of an execution.
//!
//! Values are reference-counted. If a connection or another thread drops the last reference, the execution
//! never sees the deallocation, and a long result would appear to leak. Values are therefore copied across
//! that boundary.

use std::sync::Arc;

use samyama_base::allocator::untracked;
use samyama_graph::{
    Copied, CopiedNode, CopiedRelationship, DateTime, Map, Value, VirtualRelationship, Zone,
};

/// Returns a copy that does not belong to the execution on this thread.
pub fn export(value: &Value) -> Value {
    untracked(|| deep_copy(value))
}

/// Like [`export`], for parameters.
pub fn export_map(map: &Map) -> Arc<Map> {
    untracked(|| copy_map(map))
}

/// Replaces a row that another thread has allocated by one that belongs to the execution on this thread.
pub(crate) fn import(row: Vec<Value>) -> Vec<Value> {
    let copy = row.iter().map(deep_copy).collect();
    untracked(|| drop(row));
    copy
}

fn deep_copy(value: &Value) -> Value {
    match value {
        Value::String(text) => Value::String(copy_string(text)),
        Value::Bytes(bytes) => Value::Bytes(Arc::from(&**bytes)),
        Value::List(items) => Value::List(Arc::new(items.iter().map(deep_copy).collect())),
        Value::Map(map) => Value::Map(copy_map(map)),
        Value::Path(path) => Value::Path(Arc::new((**path).clone())),
        Value::Copied(entity) => Value::Copied(copy_entity(entity)),
        Value::VirtualRelationship(relationship) => {
            let (type_name, properties) =
                (copy_string(&relationship.type_name), copy_map(&relationship.properties));
            Value::VirtualRelationship(Arc::new(VirtualRelationship {
                type_name,
                properties,
                ..**relationship
            }))
        }
        Value::DateTime(time) => {
            let mut zone = time.zone.clone();
            if let Zone::Named { name, .. } = &mut zone {
                *name = copy_string(name);
            }
            Value::DateTime(Arc::new(DateTime { zone, ..**time }))
        }
        Value::Duration(duration) => Value::Duration(Arc::new(**duration)),
        Value::Point(point) => Value::Point(Arc::new(**point)),
        Value::Vector(vector) => Value::Vector(Arc::new((**vector).clone())),
        Value::Null
        | Value::Uuid(_)
        | Value::Boolean(_)
        | Value::Integer(_)
        | Value::Float(_)
        | Value::Node(_)
        | Value::Relationship(_)
        | Value::Date(_)
        | Value::LocalTime(_)
        | Value::Time(_)
        | Value::LocalDateTime(_) => value.clone(),
    }
}

fn copy_string(text: &Arc<str>) -> Arc<str> {
    Arc::from(&**text)
}

fn copy_map(map: &Map) -> Arc<Map> {
    Arc::new(Map::from_pairs(map.iter().map(|(key, value)| (copy_string(key), deep_copy(value)))))
}

/// The names stay shared, because they belong to the other graph and not to an execution.
fn copy_entity(entity: &Arc<Copied>) -> Arc<Copied> {
    Arc::new(match &**entity {
        Copied::Node(node) => {
            Copied::Node(CopiedNode { properties: copy_map(&node.properties), ..node.clone() })
        }
        Copied::Relationship(relationship) => Copied::Relationship(CopiedRelationship {
            properties: copy_map(&relationship.properties),
            ..relationship.clone()
        }),
        Copied::Path(parts) => Copied::Path(parts.iter().map(copy_entity).collect()),
    })
}
