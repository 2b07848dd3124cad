//! Detaches the nodes, relationships and paths in a subtransaction's rows, because the calling statement runs on a
//! different graph.

use std::sync::Arc;

use samyama_api::{OutOfMemory, OutputMemory};
use samyama_base::allocator::balance_bytes;
use samyama_graph::entity_records::Entities;
use samyama_graph::{Copied, CopiedNode, CopiedRelationship, Map, NodeId, RelationshipId, Value};
use samyama_replica::engine::has_entities;

/// The memory of a list or map without its elements.
const CONTAINER_BYTES: usize = 48;

/// Returns a row with copies in place of references to the graph of `entities`.
///
/// # Errors
/// `memory` cannot be charged for the copies.
pub fn copy_row(
    row: &[Value],
    entities: &dyn Entities,
    memory: &mut OutputMemory,
) -> Result<Vec<Value>, OutOfMemory> {
    row.iter()
        .map(|value| if has_entities(value) { copy(value, entities, memory) } else { Ok(value.clone()) })
        .collect()
}

fn copy(value: &Value, entities: &dyn Entities, memory: &mut OutputMemory) -> Result<Value, OutOfMemory> {
    Ok(match value {
        Value::Node(id) => Value::Copied(copy_and_charge(memory, || node(*id, entities))?),
        Value::Relationship(id) => Value::Copied(copy_and_charge(memory, || relationship(*id, entities))?),
        Value::VirtualRelationship(relationship) => {
            let properties = copy_map(&relationship.properties, entities, memory)?;
            Value::Copied(copy_and_charge(memory, || {
                Copied::Relationship(CopiedRelationship {
                    graph: entities.database_uuid().into(),
                    id: relationship.id,
                    start: relationship.start.0.cast_signed(),
                    end: relationship.end.0.cast_signed(),
                    type_name: Arc::clone(&relationship.type_name),
                    properties,
                })
            })?)
        }
        Value::Path(path) => {
            let mut parts = vec![copy_and_charge(memory, || node(path.start, entities))?];
            for step in &path.steps {
                parts.push(copy_and_charge(memory, || relationship(step.relationship, entities))?);
                parts.push(copy_and_charge(memory, || node(step.node, entities))?);
            }
            Value::Copied(copy_and_charge(memory, || Copied::Path(parts))?)
        }
        Value::List(items) => {
            memory.charge(CONTAINER_BYTES + size_of_val(&items[..]))?;
            let mut copies = Vec::with_capacity(items.len());
            for item in items.iter() {
                copies.push(copy(item, entities, memory)?);
            }
            copies.into()
        }
        Value::Map(map) => Value::Map(copy_map(map, entities, memory)?),
        other => other.clone(),
    })
}

fn copy_map(map: &Map, entities: &dyn Entities, memory: &mut OutputMemory) -> Result<Arc<Map>, OutOfMemory> {
    memory.charge(CONTAINER_BYTES + map.len() * size_of::<(Arc<str>, Value)>())?;
    let mut copies = Vec::with_capacity(map.len());
    for (key, item) in map.iter() {
        copies.push((Arc::clone(key), copy(item, entities, memory)?));
    }
    Ok(Arc::new(Map::from_pairs(copies)))
}

/// Copies one entity and charges for the allocation.
fn copy_and_charge(
    memory: &mut OutputMemory,
    copy: impl FnOnce() -> Copied,
) -> Result<Arc<Copied>, OutOfMemory> {
    let before = balance_bytes();
    let copy = Arc::new(copy());
    memory.charge(balance_bytes().wrapping_sub(before).max(0).cast_unsigned()).map(|()| copy)
}

fn node(id: NodeId, entities: &dyn Entities) -> Copied {
    let record = entities.node(id);
    Copied::Node(CopiedNode {
        graph: entities.database_uuid().into(),
        id: id.0.cast_signed(),
        labels: record.labels,
        properties: Arc::new(Map::from_pairs(record.properties)),
    })
}

/// A relationship that its own statement has deleted has neither nodes nor a type.
fn relationship(id: RelationshipId, entities: &dyn Entities) -> Copied {
    let record = entities.relationship(id);
    let ends = record.as_ref().map_or((-1, -1), |relationship| {
        (relationship.start.0.cast_signed(), relationship.end.0.cast_signed())
    });
    let (type_name, properties) = record.map_or_else(
        || (Arc::from(""), Map::new()),
        |relationship| (relationship.type_name, Map::from_pairs(relationship.properties)),
    );
    Copied::Relationship(CopiedRelationship {
        graph: entities.database_uuid().into(),
        id: id.0.cast_signed(),
        start: ends.0,
        end: ends.1,
        type_name,
        properties: Arc::new(properties),
    })
}
