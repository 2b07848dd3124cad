//! Virtual nodes and relationships, which appear in results but are not stored.

use std::sync::Arc;

use samyama_graph::limits::IDS_MAX;
use samyama_graph::{Copied, CopiedNode, CopiedRelationship, Map, Value, VirtualRelationship};

use super::apoc::{distinct, or_empty};
use super::{Function, lenient, strict, string_argument, wrong_type};
use crate::ExecError;
use crate::expression::Context;

const NODE: &str = "apoc.create.vNode";
const RELATIONSHIP: &str = "apoc.create.vRelationship";

pub(super) static FUNCTIONS: &[Function] =
    &[lenient("apoc.create.vnode", 1..=2, node), strict("apoc.create.vrelationship", 4..=4, relationship)];

fn next_id(context: &mut Context<'_>) -> i64 {
    context.statement.virtual_entities += 1;
    // Batches and the subqueries of a composite query are separate runs, whose ids must not collide.
    let number = context.clock_and_seed.random_seed.wrapping_add(context.statement.virtual_entities);
    -1 - (number % IDS_MAX).cast_signed()
}

fn node(arguments: &[Value], context: &mut Context<'_>) -> Result<Value, ExecError> {
    let labels = distinct(or_empty(NODE, &arguments[0])?).into_iter();
    let labels = labels.map(|label| string_argument(NODE, label).map(Arc::from)).collect::<Result<_, _>>()?;
    let properties = arguments.get(1).map_or(Ok(Arc::default()), |map| self_contained(NODE, map))?;
    Ok(Copied::Node(CopiedNode { graph: context.database_uuid(), id: next_id(context), labels, properties })
        .into())
}

fn relationship(arguments: &[Value], context: &mut Context<'_>) -> Result<Value, ExecError> {
    let (id, graph) = (next_id(context), context.database_uuid());
    let type_name = string_argument(RELATIONSHIP, &arguments[1])?.into();
    if let [Value::Node(start), _, Value::Map(properties), Value::Node(end)] = arguments {
        let (start, end, properties) = (*start, *end, Arc::clone(properties));
        return Ok(Value::VirtualRelationship(Arc::new(VirtualRelationship {
            id,
            start,
            end,
            type_name,
            properties,
        })));
    }
    let mut endpoint = |value: &Value| match value {
        Value::Node(id) => Ok(id.0.cast_signed()),
        Value::Copied(copied)
            if let Copied::Node(node) = &**copied
                && node.graph == graph =>
        {
            if node.id < 0 {
                context.statement.virtual_endpoints.insert(node.id, value.clone());
            }
            Ok(node.id)
        }
        other => Err(wrong_type(RELATIONSHIP, "a Node of this database", other)),
    };
    let (start, end) = (endpoint(&arguments[0])?, endpoint(&arguments[3])?);
    let properties = self_contained(RELATIONSHIP, &arguments[2])?;
    Ok(Copied::Relationship(CopiedRelationship { graph, id, start, end, type_name, properties }).into())
}

/// A [`Copied`] value is sent without its graph, so it cannot refer to other entities.
fn self_contained(function: &str, properties: &Value) -> Result<Arc<Map>, ExecError> {
    match (properties, first_entity(properties)) {
        (Value::Map(map), None) => Ok(Arc::clone(map)),
        (other, entity) => Err(wrong_type(function, "a Map without entities", entity.unwrap_or(other))),
    }
}

fn first_entity(value: &Value) -> Option<&Value> {
    match value {
        Value::List(items) => items.iter().find_map(first_entity),
        Value::Map(map) => map.iter().find_map(|(_, item)| first_entity(item)),
        Value::Node(_)
        | Value::Relationship(_)
        | Value::VirtualRelationship(_)
        | Value::Path(_)
        | Value::Copied(_) => Some(value),
        _ => None,
    }
}
