//! Functions on nodes, relationships, paths and maps: ids, labels, types, keys and end nodes.

use std::collections::HashSet;
use std::sync::Arc;

use samyama_graph::{Copied, CopiedNode, NodeId, Path, RelationshipEnds, RelationshipId, Value};

use super::{Function, lenient, strict, string_argument, wrong_type};
use crate::expression::{Context, deleted_node, deleted_relationship, entity_properties, property_by_name};
use crate::{ExecError, Read, schema_graph};

pub(super) static FUNCTIONS: &[Function] = &[
    strict("id", 1..=1, |a, _| match &a[0] {
        Value::Node(id) => Ok(Value::Integer(id.0 as i64)),
        Value::Relationship(id) => Ok(Value::Integer(id.0 as i64)),
        Value::VirtualRelationship(relationship) => Ok(Value::Integer(relationship.id)),
        Value::Copied(copied) if let Some(id) = copied.id() => Ok(Value::Integer(id)),
        other => Err(wrong_type("id", "a Node or Relationship", other)),
    }),
    strict("elementid", 1..=1, |a, c| {
        element_id(&a[0], &c.database_uuid())
            .ok_or_else(|| wrong_type("elementId", "a Node or Relationship", &a[0]))
    }),
    strict("labels", 1..=1, labels),
    strict("relationships by id", 1..=1, |a, c| {
        let mut ids: Vec<_> = ids_in(&a[0]).map(RelationshipId).collect();
        ids.iter().for_each(|id| c.record_read(|| Read::Relationship(*id)));
        ids.retain(|id| c.graph().relationship(*id).is_some());
        Ok(ids.into_iter().map(Value::Relationship).collect::<Vec<_>>().into())
    }),
    strict("gds.util.asnode", 1..=1, |a, c| {
        let Some(id) = ids_in(&a[0]).map(NodeId).next() else { return Ok(Value::Null) };
        c.record_read(|| Read::Node(id));
        Ok(if c.graph().node_exists(id) { Value::Node(id) } else { Value::Null })
    }),
    // `n:$all(names)` and `n:$any(names)` test a node's labels or a relationship's type.
    lenient("has all labels", 2..=2, |a, c| has_labels(a, c, |mut names, matches| names.all(matches))),
    lenient("has any label", 2..=2, |a, c| has_labels(a, c, |mut names, matches| names.any(matches))),
    strict("apoc.any.property", 2..=2, |a, c| {
        let key = string_argument("apoc.any.property", &a[1])?;
        match schema_graph::property(&a[0], key, || c.check_before_count().map(|()| c.graph()))? {
            Some(value) => Ok(value),
            None => match &a[0] {
                Value::Map(_)
                | Value::Node(_)
                | Value::Relationship(_)
                | Value::VirtualRelationship(_)
                | Value::Copied(_) => property_by_name(&a[0], key, c),
                _ => Ok(Value::Null),
            },
        }
    })
    .without_copies(),
    strict("type", 1..=1, |a, c| match &a[0] {
        Value::Relationship(id) => {
            let type_id = ends(*id, c)?.type_id;
            Ok(Value::String(c.graph().relationship_type_name(type_id).clone()))
        }
        Value::VirtualRelationship(relationship) => Ok(Value::String(Arc::clone(&relationship.type_name))),
        Value::Copied(copied) if let Copied::Relationship(relationship) = &**copied => {
            Ok(Value::String(Arc::clone(&relationship.type_name)))
        }
        other => Err(wrong_type("type", "a Relationship", other)),
    }),
    strict("startnode", 1..=1, |a, c| match &a[0] {
        Value::Relationship(id) => ends(*id, c).map(|ends| read_endpoint(ends.start, c)),
        Value::VirtualRelationship(relationship) => Ok(Value::Node(relationship.start)),
        Value::Copied(copied) if let Copied::Relationship(relationship) = &**copied => {
            copied_endpoint(&relationship.graph, relationship.start, c)
        }
        other => Err(wrong_type("startNode", "a Relationship", other)),
    }),
    strict("endnode", 1..=1, |a, c| match &a[0] {
        Value::Relationship(id) => ends(*id, c).map(|ends| read_endpoint(ends.end, c)),
        Value::VirtualRelationship(relationship) => Ok(Value::Node(relationship.end)),
        Value::Copied(copied) if let Copied::Relationship(relationship) = &**copied => {
            copied_endpoint(&relationship.graph, relationship.end, c)
        }
        other => Err(wrong_type("endNode", "a Relationship", other)),
    }),
    strict("keys", 1..=1, |a, c| match entity_properties(&a[0], c)? {
        Some(map) => {
            Ok(Value::from(map.iter().map(|(key, _)| Value::String(key.clone())).collect::<Vec<_>>()))
        }
        None => Err(wrong_type("keys", "a Node, Relationship or Map", &a[0])),
    }),
    strict("properties", 1..=1, |a, c| match entity_properties(&a[0], c)? {
        Some(map) => Ok(Value::Map(map)),
        None => Err(wrong_type("properties", "a Node, Relationship or Map", &a[0])),
    }),
    strict("nodes", 1..=1, |a, c| {
        if let Some(parts) = copied_path(&a[0]) {
            return Ok(parts
                .iter()
                .step_by(2)
                .map(|part| stored_or_copied(part, c))
                .collect::<Vec<_>>()
                .into());
        }
        let path = path("nodes", &a[0])?;
        let nodes = std::iter::once(path.start).chain(path.steps.iter().map(|step| step.node));
        Ok(Value::from(nodes.map(Value::Node).collect::<Vec<_>>()))
    }),
    strict("relationships", 1..=1, |a, _| {
        if let Some(parts) = copied_path(&a[0]) {
            return Ok(every_other(&parts[1..]));
        }
        let steps = path("relationships", &a[0])?.steps.iter();
        Ok(Value::from(steps.map(|step| Value::Relationship(step.relationship)).collect::<Vec<_>>()))
    }),
    strict("length", 1..=1, |a, _| {
        let steps = match copied_path(&a[0]) {
            Some(parts) => parts.len() / 2,
            None => path("length", &a[0])?.steps.len(),
        };
        Ok(Value::Integer(steps as i64))
    }),
];

/// Returns the alternating nodes and relationships of a path from another graph.
fn copied_path(value: &Value) -> Option<&[Arc<Copied>]> {
    match value {
        Value::Copied(copied) if let Copied::Path(parts) = &**copied => {
            (!parts.is_empty()).then_some(&parts[..])
        }
        _ => None,
    }
}

/// Paths from graph algorithms contain copies of this graph's nodes, which must compare equal to the
/// originals and support matching and updates.
fn stored_or_copied(copy: &Arc<Copied>, context: &mut Context<'_>) -> Value {
    if let Copied::Node(node) = &**copy
        && node.graph == context.caller.resources.database_uuid
        && node.id >= 0
    {
        let id = NodeId(node.id.cast_unsigned());
        context.record_read(|| Read::Node(id));
        if context.graph().node_exists(id) {
            return Value::Node(id);
        }
    }
    Value::Copied(Arc::clone(copy))
}

fn every_other(parts: &[Arc<Copied>]) -> Value {
    parts.iter().step_by(2).map(|part| Value::Copied(Arc::clone(part))).collect::<Vec<_>>().into()
}

/// A copied relationship has only its endpoint ids. They can be resolved if it came from a graph algorithm.
fn copied_endpoint(graph: &Arc<str>, id: i64, context: &mut Context<'_>) -> Result<Value, ExecError> {
    if *graph != context.caller.resources.database_uuid {
        return Err(ExecError::no_graph_selected());
    }
    if let Some(node) = context.statement.virtual_endpoints.get(&id) {
        return Ok(node.clone());
    }
    let node = CopiedNode { graph: Arc::clone(graph), id, labels: Vec::new(), properties: Arc::default() };
    Ok(stored_or_copied(&Arc::new(Copied::Node(node)), context))
}

fn path<'v>(function: &str, value: &'v Value) -> Result<&'v Arc<Path>, ExecError> {
    if let Value::Path(path) = value { Ok(path) } else { Err(wrong_type(function, "a Path", value)) }
}

/// Returns a relationship's type and endpoints, even if this statement deleted it.
fn ends(id: RelationshipId, context: &Context<'_>) -> Result<RelationshipEnds, ExecError> {
    if let Some((start, type_id, end)) = id.as_pattern() {
        return Ok(RelationshipEnds {
            start: NodeId::for_label(start),
            end: NodeId::for_label(end),
            type_id,
        });
    }
    let deleted = || context.statement.deleted_relationships.get(&id).copied();
    context.graph().relationship(id).or_else(deleted).ok_or_else(|| deleted_relationship(id))
}

/// Returns an end node and records it in the read set. The query may not have read the node before, for
/// example if the relationship is in the middle of a path.
fn read_endpoint(id: NodeId, context: &mut Context<'_>) -> Value {
    context.depend_on(|| Read::Node(id));
    Value::Node(id)
}

fn labels(arguments: &[Value], context: &mut Context<'_>) -> Result<Value, ExecError> {
    if let Value::Copied(copied) = &arguments[0]
        && let Copied::Node(node) = &**copied
    {
        return Ok(node.labels.iter().cloned().map(Value::String).collect::<Vec<_>>().into());
    }
    let Value::Node(id) = &arguments[0] else { return Err(wrong_type("labels", "a Node", &arguments[0])) };
    let graph = context.graph();
    if let Some(label) = id.as_label() {
        return Ok(vec![Value::String(graph.label_name(label).clone())].into());
    }
    if !graph.node_exists(*id) {
        return Err(deleted_node(*id));
    }
    let names = graph.labels(*id).map(|label| Value::String(graph.label_name(label).clone()));
    Ok(Value::from(names.collect::<Vec<_>>()))
}

/// Combines the comparisons of several names: `all` or `any`.
type NameQuantifier = fn(std::slice::Iter<'_, Arc<str>>, &dyn Fn(&Arc<str>) -> bool) -> bool;

fn has_labels(
    arguments: &[Value],
    context: &mut Context<'_>,
    quantifier: NameQuantifier,
) -> Result<Value, ExecError> {
    let names = names_in(&arguments[1])?;
    let graph = context.graph();
    let found = match &arguments[0] {
        Value::Null => return Ok(Value::Null),
        Value::Node(id) if !graph.node_exists(*id) => return Err(deleted_node(*id)),
        Value::Node(id) => quantifier(names.iter(), &|name| {
            graph.label(name).is_some_and(|label| graph.has_label(*id, label))
        }),
        Value::Relationship(id) => {
            let type_name = graph.relationship_type_name(ends(*id, context)?.type_id);
            quantifier(names.iter(), &|name| name == type_name)
        }
        Value::VirtualRelationship(relationship) => {
            quantifier(names.iter(), &|name| *name == relationship.type_name)
        }
        Value::Copied(copied) if copied.id().is_some() => {
            let mut actual = HashSet::new();
            for name in &names {
                context.check_if_ticked()?;
                actual.extend(copied.has_label(name).then_some(name));
            }
            quantifier(names.iter(), &|name| actual.contains(name))
        }
        other => return Err(wrong_type("label test", "a Node or Relationship", other)),
    };
    Ok(Value::Boolean(found))
}

/// Returns the labels or types that a value names. The value is a name or a list of names; null and the
/// empty string are errors.
pub fn names_in(value: &Value) -> Result<Vec<Arc<str>>, ExecError> {
    let name = |value: &Value| match value {
        Value::String(name) if !name.is_empty() => Ok(Arc::clone(name)),
        Value::String(_) => Err(ExecError::type_error(
            "InvalidArgumentValue",
            "A label or relationship type cannot be an empty string",
        )),
        other => Err(ExecError::type_error(
            "InvalidArgumentType",
            format!("Expected a label or type, a String or a list of them, but got {}", other.type_name()),
        )),
    };
    match value {
        Value::List(items) => items.iter().map(name).collect(),
        single => name(single).map(|name| vec![name]),
    }
}

/// Yields the distinct ids denoted by a number, an element id, or a list of them.
pub(crate) fn ids_in(value: &Value) -> impl Iterator<Item = u64> {
    let ids = crate::expression::as_list(value).iter().filter_map(|item| match item {
        Value::Integer(id) => u64::try_from(*id).ok(),
        Value::Float(id) => Some(*id as u64),
        Value::String(text) => text.rsplit(':').next()?.parse().ok(),
        _ => None,
    });
    // The client chooses the ids, so the hash must resist collisions.
    let mut seen = HashSet::new();
    ids.filter(move |id| seen.insert(*id))
}

/// Returns the element id that Bolt uses: `4:<database uuid>:<id>` for a node, `5:<database uuid>:<id>` for a
/// relationship. Returns None for any other value.
pub fn element_id(value: &Value, database_uuid: &str) -> Option<Value> {
    match value {
        Value::Node(id) => Some(Value::from(format!("4:{database_uuid}:{}", id.0))),
        Value::Relationship(id) => Some(Value::from(format!("5:{database_uuid}:{}", id.0))),
        Value::VirtualRelationship(relationship) => {
            Some(Value::from(format!("5:{database_uuid}:{}", relationship.id)))
        }
        Value::Copied(copied) => copied.element_id().map(Value::from),
        _ => None,
    }
}
