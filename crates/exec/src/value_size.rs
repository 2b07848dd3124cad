//! The size and the depth of values.

use std::sync::Arc;

use samyama_graph::{Copied, Map, Value};

use crate::ExecError;
use crate::limits::{LIST_LENGTH_MAX, VALUE_DEPTH_MAX};

/// Estimates the memory of a value with everything it contains. Shared parts are counted each time.
pub fn value_bytes(value: &Value) -> usize {
    let heap = match value {
        Value::String(s) => s.len() + 16,
        Value::Bytes(b) => b.len() + 16,
        Value::Vector(vector) => vector.bytes().len() + 40,
        Value::List(items) => 40 + items.iter().map(value_bytes).sum::<usize>(),
        Value::Map(map) => 40 + map_bytes(map),
        Value::Path(path) => 48 + path.steps.len() * size_of::<samyama_graph::PathStep>(),
        Value::VirtualRelationship(relationship) => {
            120 + relationship.type_name.len() + map_bytes(&relationship.properties)
        }
        Value::Copied(copied) => copied_bytes(copied),
        Value::DateTime(_) | Value::Duration(_) | Value::Point(_) => 56,
        _ => 0,
    };
    size_of::<Value>() + heap
}

/// Estimates the memory of the entries of a map.
pub fn map_bytes(map: &Map) -> usize {
    map.iter().map(|(key, value)| key.len() + 32 + value_bytes(value)).sum()
}

/// Estimates the memory of a copied entity.
fn copied_bytes(copied: &Copied) -> usize {
    match copied {
        Copied::Path(parts) => 40 + parts.iter().map(|part| copied_bytes(part)).sum::<usize>(),
        Copied::Node(node) => {
            160 + node.labels.iter().map(|label| 16 + label.len()).sum::<usize>()
                + map_bytes(&node.properties)
        }
        Copied::Relationship(relationship) => {
            160 + relationship.type_name.len() + map_bytes(&relationship.properties)
        }
    }
}

/// Returns a new list or map, or an error if it nests too deeply or has too many parts. The latter bounds the time of operations
/// that cannot be interrupted, such as hashing. Everything that builds a container has to call one of these checks.
pub(crate) fn checked(container: impl Into<Value>) -> Result<Value, ExecError> {
    let container = container.into();
    check_new(&container).map(|()| container)
}

/// Like [`checked`], for items appended to a list. Returns their part count.
pub(crate) fn check_items(items: &[Value]) -> Result<usize, ExecError> {
    let mut parts_left = LIST_LENGTH_MAX;
    items.iter().try_for_each(|item| visit(item, VALUE_DEPTH_MAX - 1, &mut parts_left))?;
    Ok(LIST_LENGTH_MAX - parts_left)
}

/// Like [`checked`], but skips shared values, which were checked when they were created.
pub(crate) fn check_new(value: &Value) -> Result<(), ExecError> {
    let is_new = match value {
        Value::List(items) => Arc::strong_count(items) == 1,
        Value::Map(map) => Arc::strong_count(map) == 1,
        Value::VirtualRelationship(_) => true,
        _ => false,
    };
    if is_new { visit(value, VALUE_DEPTH_MAX, &mut { LIST_LENGTH_MAX }) } else { Ok(()) }
}

/// Returns whether a value has more than `parts_max` nested parts, in O(`parts_max`) time.
pub(crate) fn has_more_parts(value: &Value, mut parts_max: usize) -> bool {
    visit(value, usize::MAX, &mut parts_max).is_err()
}

/// Traverses a value up to `levels` deep, counting shared parts once per reference. Repeated sharing can make
/// a value small in memory but exponentially expensive to compare or send.
fn visit(value: &Value, levels: usize, parts_left: &mut usize) -> Result<(), ExecError> {
    let mut enter = |parts: usize| {
        if levels == 0 {
            let message = format!("A list or map nests more than {VALUE_DEPTH_MAX} levels deep.");
            return Err(ExecError::too_deep(message));
        }
        count(parts, parts_left)
    };
    let map = match value {
        Value::List(items) => {
            enter(items.len())?;
            return items.iter().try_for_each(|item| visit(item, levels - 1, parts_left));
        }
        Value::String(text) => return count(text.len() / size_of::<Value>(), parts_left),
        Value::Bytes(bytes) => return count(bytes.len() / size_of::<Value>(), parts_left),
        Value::Vector(vector) => return count(vector.bytes().len() / size_of::<Value>(), parts_left),
        Value::Path(path) => return count(path.steps.len(), parts_left),
        Value::Map(map) => map,
        Value::VirtualRelationship(relationship) => &relationship.properties,
        Value::Copied(copied) => return visit_copied(copied, levels, parts_left),
        _ => return Ok(()),
    };
    enter(map.iter().map(|(key, _)| 1 + key.len() / size_of::<Value>()).sum())?;
    map.iter().try_for_each(|(_, item)| visit(item, levels - 1, parts_left))
}

fn visit_copied(copied: &Copied, levels: usize, parts_left: &mut usize) -> Result<(), ExecError> {
    let (names, properties) = match copied {
        Copied::Path(parts) => {
            return parts.iter().try_for_each(|part| visit_copied(part, levels, parts_left));
        }
        Copied::Node(node) => (node.labels.len(), &node.properties),
        Copied::Relationship(relationship) => (1, &relationship.properties),
    };
    count(names, parts_left)?;
    visit(&Value::Map(Arc::clone(properties)), levels, parts_left)
}

fn count(parts: usize, parts_left: &mut usize) -> Result<(), ExecError> {
    *parts_left = parts_left.checked_sub(parts).ok_or_else(|| {
        ExecError::memory_limit(format!("A list or map has more than {LIST_LENGTH_MAX} elements in total."))
    })?;
    Ok(())
}
