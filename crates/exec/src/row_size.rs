//! Counts the properties of the nodes and relationships in a result row. The row has only their ids, but it is encoded as a whole,
//! and a list can name one large node a thousand times.

use samyama_graph::Value;

use crate::ExecError;
use crate::expression::{Context, value_bytes};

/// A row of at most this size has too few entities to be worth the look-ups.
const SMALL_ROW_BYTES: usize = 4 * size_of::<Value>();
/// Fewer bytes of properties in one row fit into the buffer that a connection has anyway.
const PROPERTY_BYTES_FREE: usize = 64 << 10;

/// Returns about how much memory a row needs until it is sent.
///
/// # Errors
/// The statement does not have that much.
pub(crate) fn row_bytes<'v>(
    mut row: impl Iterator<Item = &'v Value> + Clone,
    context: &Context<'_>,
) -> Result<usize, ExecError> {
    let (mut bytes, mut properties) = (0, 0);
    for value in row.clone() {
        bytes += value_bytes(value);
        if bytes > context.limits.memory_bytes_max {
            return Err(context.memory.exceeded());
        }
    }
    if bytes > SMALL_ROW_BYTES {
        row.try_for_each(|value| add_properties(value, &mut properties, context))?;
    }
    Ok(if properties > PROPERTY_BYTES_FREE { bytes + properties } else { bytes })
}

fn add_properties(value: &Value, sum: &mut usize, context: &Context<'_>) -> Result<(), ExecError> {
    let (graph, mut add) = (context.graph(), |part: &Value| add_properties(part, sum, context));
    let property = |(key, value)| graph.property_key_name(key).len() + value_bytes(&value);
    let bytes: usize = match value {
        Value::Node(id) if graph.node_exists(*id) => graph.node_properties(*id).map(property).sum(),
        Value::Relationship(id) if graph.relationship(*id).is_some() => {
            graph.relationship_properties(*id).map(property).sum()
        }
        Value::List(items) => return items.iter().try_for_each(add),
        Value::Map(map) => return map.iter().try_for_each(|(_, item)| add(item)),
        Value::VirtualRelationship(one) => return one.properties.iter().try_for_each(|(_, item)| add(item)),
        Value::Path(path) => {
            let steps = path
                .steps
                .iter()
                .flat_map(|step| [Value::Relationship(step.relationship), Value::Node(step.node)]);
            return steps.chain([Value::Node(path.start)]).try_for_each(|part| add(&part));
        }
        _ => return Ok(()),
    };
    *sum += bytes;
    if *sum > PROPERTY_BYTES_FREE { context.memory.ensure(*sum) } else { Ok(()) }
}
