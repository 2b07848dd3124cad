//! Deep-copies written values.
//!
//! A statement can store one list in a million nodes without copying it, but a follower or a restarted node
//! decodes a million lists. Only the leader rejects writes, based on its measured memory, so its usage must
//! match theirs.

use std::sync::Arc;

use samyama_graph::{Effect, Value, Zone};

/// Copies what the values of an effect share with other values.
pub(super) fn unshare_values(effect: &mut Effect) {
    match effect {
        Effect::CreateNode { properties, .. } | Effect::CreateRelationship { properties, .. } => {
            properties.iter_mut().for_each(|(_, value)| unshare(value));
        }
        Effect::SetNodeProperty { value, .. } | Effect::SetRelationshipProperty { value, .. } => {
            unshare(value)
        }
        _ => {}
    }
}

fn unshare(value: &mut Value) {
    match value {
        Value::String(text) => _ = Arc::make_mut(text),
        Value::Bytes(bytes) => _ = Arc::make_mut(bytes),
        Value::Duration(duration) => _ = Arc::make_mut(duration),
        Value::Point(point) => _ = Arc::make_mut(point),
        Value::Vector(vector) => _ = Arc::make_mut(vector),
        Value::List(items) => Arc::make_mut(items).iter_mut().for_each(unshare),
        Value::DateTime(time) => {
            if let Zone::Named { name, .. } = &mut Arc::make_mut(time).zone {
                Arc::make_mut(name);
            }
        }
        _ => {}
    }
}
