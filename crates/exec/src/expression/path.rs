//! Builds paths from the slots of their parts.

use std::sync::Arc;

use samyama_graph::{NodeId, Path, PathStep, RelationshipEnds, RelationshipId, Value};

use super::{Context, deleted_relationship};
use crate::{ExecError, Read};

/// Builds a path from the slots of a node, a relationship (or list of relationships), a node, and so on. The
/// result is null if a part is null.
///
/// The direction of each step, and the nodes within a list of relationships, follow from the end
/// nodes of the relationships. All nodes and relationships of the path go into the read set, because
/// the query can now use them.
pub(super) fn build(slots: &[usize], row: &[Value], context: &mut Context<'_>) -> Result<Value, ExecError> {
    let Some(start) = slots.first().map(|slot| &row[*slot]) else {
        return Err(ExecError::internal("a path without parts"));
    };
    let start = match start {
        Value::Null => return Ok(Value::Null),
        other => node(other)?,
    };
    let mut steps = Vec::with_capacity(slots.len() / 2);
    let mut current = start;
    for pair in slots[1..].chunks(2) {
        let [relationship, end] = pair else {
            return Err(ExecError::internal("a path that ends with a relationship"));
        };
        let (relationship, end) = (&row[*relationship], &row[*end]);
        match (relationship, end) {
            (Value::Null, _) | (_, Value::Null) => return Ok(Value::Null),
            (Value::Relationship(id), _) => current = step(&mut steps, current, *id, context)?,
            (Value::List(ids), _) => {
                for id in ids.iter() {
                    let Value::Relationship(id) = id else { return Err(invalid_part(id)) };
                    current = step(&mut steps, current, *id, context)?;
                }
            }
            (other, _) => return Err(invalid_part(other)),
        }
        if current != node(end)? {
            return Err(ExecError::internal("the parts of a path are not connected"));
        }
    }
    context.depend_on(|| Read::Node(start));
    for step in &steps {
        context.depend_on(|| Read::Relationship(step.relationship));
        context.depend_on(|| Read::Node(step.node));
    }
    Ok(Value::Path(Arc::new(Path { start, steps })))
}

fn step(
    steps: &mut Vec<PathStep>,
    current: NodeId,
    id: RelationshipId,
    context: &Context<'_>,
) -> Result<NodeId, ExecError> {
    let ends: Option<RelationshipEnds> = context
        .graph()
        .relationship(id)
        .or_else(|| context.statement.deleted_relationships.get(&id).copied());
    let ends = ends.ok_or_else(|| deleted_relationship(id))?;
    let forward = ends.start == current;
    if !forward && ends.end != current {
        return Err(ExecError::internal("the parts of a path are not connected"));
    }
    let next = if forward { ends.end } else { ends.start };
    steps.push(PathStep { relationship: id, forward, node: next });
    Ok(next)
}

fn node(value: &Value) -> Result<NodeId, ExecError> {
    if let Value::Node(id) = value { Ok(*id) } else { Err(invalid_part(value)) }
}

fn invalid_part(value: &Value) -> ExecError {
    ExecError::internal(format!("{} as a part of a path", value.type_name()))
}
