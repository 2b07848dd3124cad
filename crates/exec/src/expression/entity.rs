//! Properties and labels of entities, including deleted ones; index access and slices.

use std::sync::Arc;

use samyama_graph::{Map, NodeId, RelationshipId, Value};

use super::functions::temporal;
use super::{Context, KeyRef, Labels};
use crate::{Entity, ExecError, Read};

pub(crate) fn deleted_node(id: NodeId) -> ExecError {
    if id.as_label().is_some() {
        ExecError::virtual_entity()
    } else {
        ExecError::deleted_entity("Node", id.0)
    }
}

pub(crate) fn deleted_relationship(id: RelationshipId) -> ExecError {
    if id.as_pattern().is_some() {
        ExecError::virtual_entity()
    } else {
        ExecError::deleted_entity("Relationship", id.0)
    }
}

/// Names the type of a rejected value. "Expected a Node, got Node" would not help.
pub(crate) fn rejected_type(value: &Value) -> &'static str {
    match value {
        Value::Copied(_) => "an entity that is virtual or belongs to another database",
        other => other.type_name(),
    }
}

/// Returns the node that a variable of a pattern is bound to, or None for null.
#[inline]
pub(crate) fn node_of(value: &Value) -> Result<Option<NodeId>, ExecError> {
    match value {
        Value::Node(id) => Ok(Some(*id)),
        Value::Null => Ok(None),
        Value::Copied(copy) if matches!(**copy, samyama_graph::Copied::Node(_)) => {
            Err(ExecError::type_error(
                "InvalidArgumentType",
                "A node in a pattern is not in this graph: it is virtual, was deleted after being \
                 projected, or belongs to another database",
            ))
        }
        other => Err(ExecError::type_error(
            "InvalidArgumentType",
            format!("Expected a Node in a pattern, but got {}", other.type_name()),
        )),
    }
}

/// Returns `value.key`.
pub(super) fn property(value: &Value, key: KeyRef, context: &mut Context<'_>) -> Result<Value, ExecError> {
    let graph = context.access.graph();
    if let Some(entity) = Entity::from_value(value) {
        context.statement.hits += 1;
        context.depend_on(|| Read::Property(entity, Arc::clone(context.tokens.key_name(key))));
    }
    match value {
        Value::Node(id) => {
            let found =
                context.tokens.key(key, graph).map_or(Value::Null, |key| graph.node_property(*id, key));
            // A deleted node has no properties, so its existence only matters if nothing was found.
            if found.is_null() && !graph.node_exists(*id) { Err(deleted_node(*id)) } else { Ok(found) }
        }
        Value::Relationship(id) => {
            let key = context.tokens.key(key, graph);
            let found = key.map_or(Value::Null, |key| graph.relationship_property(*id, key));
            if !found.is_null() || graph.relationship(*id).is_some() {
                return Ok(found);
            }
            let dangling = context.statement.dangling.get(id).ok_or_else(|| deleted_relationship(*id))?;
            let entry = dangling.properties.iter().find(|(stored_key, _)| Some(*stored_key) == key);
            Ok(entry.map_or(Value::Null, |(_, value)| value.clone()))
        }
        other => property_of_value(other, context.tokens.key_name(key)),
    }
}

/// Returns `value[name]`, or `value.name` if the name is only known at run time.
pub(crate) fn property_by_name(value: &Value, name: &str, context: &Context<'_>) -> Result<Value, ExecError> {
    if let Some(entity) = Entity::from_value(value) {
        context.depend_on(|| Read::Property(entity, name.into()));
    }
    let graph = context.graph();
    match value {
        Value::Node(id) if !graph.node_exists(*id) => Err(deleted_node(*id)),
        Value::Node(id) => {
            Ok(graph.property_key(name).map_or(Value::Null, |key| graph.node_property(*id, key)))
        }
        Value::Relationship(id) if graph.relationship(*id).is_none() => Err(deleted_relationship(*id)),
        Value::Relationship(id) => {
            Ok(graph.property_key(name).map_or(Value::Null, |key| graph.relationship_property(*id, key)))
        }
        other => property_of_value(other, name),
    }
}

fn property_of_value(value: &Value, name: &str) -> Result<Value, ExecError> {
    match value {
        Value::Null => Ok(Value::Null),
        Value::Map(map) => Ok(map.get(name).cloned().unwrap_or_default()),
        Value::VirtualRelationship(relationship) => {
            Ok(relationship.properties.get(name).cloned().unwrap_or_default())
        }
        Value::Copied(copied) if let Some(properties) = copied.properties() => {
            Ok(properties.get(name).cloned().unwrap_or_default())
        }
        Value::Point(point) => crate::expression::functions::point_component(point, name),
        other => match temporal::component(other, name) {
            Some(found) => found,
            None => Err(ExecError::type_error(
                "InvalidArgumentType",
                format!("Type mismatch: expected a map, node or relationship but was {}", other.type_name()),
            )),
        },
    }
}

/// Returns all properties of a node, relationship or map as a map. Returns None for any other value.
pub(crate) fn entity_properties(value: &Value, context: &Context<'_>) -> Result<Option<Arc<Map>>, ExecError> {
    let graph = context.graph();
    if let Some(entity) = Entity::from_value(value) {
        context.depend_on(|| Read::Content(entity));
    }
    // A packed list takes several times its stored size once it is read.
    let named = |(key, value)| context.memory.check().map(|()| (graph.property_key_name(key).clone(), value));
    let pairs: Result<Vec<(Arc<str>, Value)>, _> = match value {
        Value::Map(map) => return Ok(Some(map.clone())),
        Value::VirtualRelationship(relationship) => return Ok(Some(Arc::clone(&relationship.properties))),
        Value::Copied(copied) => return Ok(copied.properties().cloned()),
        Value::Node(id) if !graph.node_exists(*id) => return Err(deleted_node(*id)),
        Value::Node(id) => graph.node_properties(*id).map(named).collect(),
        Value::Relationship(id) if graph.relationship(*id).is_none() => {
            return Err(deleted_relationship(*id));
        }
        Value::Relationship(id) => graph.relationship_properties(*id).map(named).collect(),
        _ => return Ok(None),
    };
    Ok(Some(Arc::new(Map::from_pairs(pairs?))))
}

/// Evaluates a label expression such as `value:A|B`. The result is null if the value is null.
pub(super) fn has_labels(
    value: &Value,
    labels: &Labels,
    context: &mut Context<'_>,
) -> Result<Value, ExecError> {
    let exists = match value {
        Value::Null => return Ok(Value::Null),
        Value::Node(id) if !context.graph().node_exists(*id) => return Err(deleted_node(*id)),
        Value::Relationship(id) => relationship_type(*id, context).is_some(),
        Value::Node(_) | Value::VirtualRelationship(_) => true,
        Value::Copied(copied) if copied.id().is_some() => true,
        other => {
            return Err(ExecError::type_error(
                "InvalidArgumentType",
                format!("Type mismatch: expected Node or Relationship but was {}", other.type_name()),
            ));
        }
    };
    if !exists {
        return Ok(Value::Boolean(false));
    }
    Ok(Value::Boolean(test_labels(value, labels, context)))
}

/// Returns the type of a relationship, even if this statement deleted it.
fn relationship_type(id: RelationshipId, context: &Context<'_>) -> Option<samyama_graph::TypeId> {
    let ends = context.graph().relationship(id);
    ends.or_else(|| context.statement.deleted_relationships.get(&id).copied()).map(|ends| ends.type_id)
}

fn test_labels(value: &Value, labels: &Labels, context: &mut Context<'_>) -> bool {
    match labels {
        Labels::Name(label, type_ref) => match value {
            Value::Node(id) => {
                let graph = context.access.graph();
                context.tokens.label(*label, graph).is_some_and(|label| graph.has_label(*id, label))
            }
            Value::Relationship(id) => {
                let expected = context.tokens.relationship_type(*type_ref, context.access.graph());
                expected.is_some() && expected == relationship_type(*id, context)
            }
            Value::VirtualRelationship(relationship) => {
                relationship.type_name == *context.tokens.type_name(*type_ref)
            }
            Value::Copied(copied) => copied.has_label(context.tokens.type_name(*type_ref)),
            _ => false,
        },
        Labels::Any => match value {
            Value::Node(id) => context.graph().labels(*id).next().is_some(),
            Value::Copied(copied) => copied.names().next().is_some(),
            _ => true,
        },
        Labels::Not(operand) => !test_labels(value, operand, context),
        Labels::And(operands) => operands.iter().all(|operand| test_labels(value, operand, context)),
        Labels::Or(operands) => operands.iter().any(|operand| test_labels(value, operand, context)),
    }
}

/// Returns `container[index]`.
pub(super) fn index(container: &Value, index: &Value, context: &Context<'_>) -> Result<Value, ExecError> {
    match (container, index) {
        (Value::Null, _) | (_, Value::Null) => Ok(Value::Null),
        (Value::List(items), Value::Integer(i)) => {
            Ok(position(*i, items.len()).and_then(|i| items.get(i)).cloned().unwrap_or_default())
        }
        (Value::List(_), other) => Err(ExecError::type_error(
            "InvalidArgumentType",
            format!("Expected an integer as the index of a list, but got {}", other.type_name()),
        )),
        (_, Value::String(name)) => property_by_name(container, name, context),
        (Value::Map(_) | Value::Node(_) | Value::Relationship(_) | Value::VirtualRelationship(_), other) => {
            Err(ExecError::type_error(
                "MapElementAccessByNonString",
                format!("Expected a string as the key of a map, but got {}", other.type_name()),
            ))
        }
        (other, _) => Err(ExecError::type_error(
            "InvalidArgumentType",
            format!("Cannot index `{}`: expected a list, map, node or relationship", other.type_name()),
        )),
    }
}

/// Returns the elements of a list. Any other value is treated as a singleton list: in `'a' IN n.tags`, a node
/// may have a single tag instead of a list.
pub(crate) fn as_list(value: &Value) -> &[Value] {
    if let Value::List(items) = value { items } else { std::slice::from_ref(value) }
}

/// Converts a position in a list, which counts from the end if it is negative, to an index. Returns None for
/// a position before the start.
fn position(index: i64, length: usize) -> Option<usize> {
    let index = if index < 0 { index.checked_add(length as i64)? } else { index };
    usize::try_from(index).ok()
}

/// Returns `list[start..end]`. Out-of-range bounds are clamped. The result is null if a bound is null.
pub(super) fn slice(
    list: &Value,
    start: Option<Value>,
    end: Option<Value>,
    context: &Context<'_>,
) -> Result<Value, ExecError> {
    if list.is_null() || [&start, &end].into_iter().flatten().any(Value::is_null) {
        return Ok(Value::Null);
    }
    let items = as_list(list);
    let at = |i: i64| Ok(position(i, items.len()).unwrap_or(0).min(items.len()));
    let bound = |value: Option<Value>, missing: usize| match value {
        None => Ok(missing),
        Some(Value::Integer(i)) => at(i),
        // Some drivers send every plain number as a float.
        Some(Value::Float(x)) => at(x as i64),
        Some(other) => Err(ExecError::type_error(
            "InvalidArgumentType",
            format!("Expected an integer as the bound of a slice, but got {}", other.type_name()),
        )),
    };
    let (start, end) = (bound(start, 0)?, bound(end, items.len())?);
    context.memory.ensure_list(end.saturating_sub(start))?;
    Ok(Value::from(items.get(start..end).unwrap_or_default().to_vec()))
}
