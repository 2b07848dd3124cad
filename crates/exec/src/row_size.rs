//! Estimates the encoded size of the entities in a result row. The row holds only ids, but is encoded all at
//! once, and a list can reference one large node a thousand times.

use std::ops::ControlFlow;

use samyama_graph::{Graph, Value};

use crate::ExecError;
use crate::expression::{Context, value_bytes};
use crate::limits::INLINE_OPERAND_PARTS_MAX;

/// A row of at most this size has too few entities to be worth the lookups, unless they have to be unpacked.
const SMALL_ROW_BYTES: usize = 4 * size_of::<Value>();
/// Below this size, a row's entities fit in the connection's existing buffer.
const UNTRACKED_ENTITY_BYTES: usize = 64 << 10;

/// Estimates the memory a row needs until it is sent.
///
/// # Errors
/// The statement's memory limit would be exceeded.
pub(crate) fn row_bytes<'v>(
    row: impl Iterator<Item = &'v Value> + Clone,
    context: &Context<'_>,
) -> Result<usize, ExecError> {
    let mut bytes = 0;
    for value in row.clone() {
        bytes += value_bytes(value);
        if bytes > context.limits.memory_bytes_max {
            return Err(context.memory.exceeded());
        }
    }
    let is_cheap = |value: &Value| match value {
        Value::List(_) | Value::Path(_) => false,
        other => context.graph().unpacked_bytes(other) <= UNTRACKED_ENTITY_BYTES,
    };
    if bytes <= SMALL_ROW_BYTES && row.clone().all(is_cheap) {
        return Ok(bytes);
    }
    context.move_to_pool_if(|| bytes > INLINE_OPERAND_PARTS_MAX * size_of::<Value>())?;
    match entity_bytes(row, context.graph(), context.limits.memory_bytes_max) {
        ..=UNTRACKED_ENTITY_BYTES => Ok(bytes),
        entities => context.memory.ensure(entities).map(|()| bytes + entities),
    }
}

/// Returns the size of the entities to which values refer, once for each reference. Stops counting above `bytes_max`.
pub fn entity_bytes<'v>(
    values: impl IntoIterator<Item = &'v Value>,
    graph: &Graph,
    bytes_max: usize,
) -> usize {
    let mut sum = 0;
    let _ = values.into_iter().try_for_each(|value| add_entities(value, graph, &mut sum, bytes_max));
    sum
}

fn add_entities(value: &Value, graph: &Graph, sum: &mut usize, bytes_max: usize) -> ControlFlow<()> {
    let mut add = |part: &Value| add_entities(part, graph, sum, bytes_max);
    let property = |(key, value)| graph.property_key_name(key).len() + value_bytes(&value);
    let bytes: usize = match value {
        Value::Node(id) if graph.node_exists(*id) => {
            let labels = graph.labels(*id).map(|label| graph.label_name(label).len());
            labels.chain(graph.node_properties(*id).map(property)).sum()
        }
        Value::Relationship(id) if let Some(ends) = graph.relationship(*id) => {
            graph.relationship_type_name(ends.type_id).len()
                + graph.relationship_properties(*id).map(property).sum::<usize>()
        }
        Value::List(items) => return items.iter().try_for_each(add),
        Value::Map(map) => return map.iter().try_for_each(|(_, item)| add(item)),
        Value::VirtualRelationship(relationship) => {
            [relationship.start, relationship.end]
                .into_iter()
                .try_for_each(|node| add(&Value::Node(node)))?;
            return relationship.properties.iter().try_for_each(|(_, item)| add(item));
        }
        Value::Path(path) => {
            let steps = path
                .steps
                .iter()
                .flat_map(|step| [Value::Relationship(step.relationship), Value::Node(step.node)]);
            return steps.chain([Value::Node(path.start)]).try_for_each(|part| add(&part));
        }
        _ => 0,
    };
    // The memory limit is also what bounds the time of encoding a row.
    *sum += bytes + graph.excess_columns(value);
    if *sum > bytes_max { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
}
