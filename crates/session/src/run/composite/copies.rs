//! Copies the nodes, relationships and paths among the rows of a part, because the statement that asks for them has
//! another graph.

use std::sync::Arc;

use samyama_graph::entity_records::Entities;
use samyama_graph::{Copied, CopiedNode, CopiedRelationship, Map, NodeId, RelationshipId, Value};

/// Returns a value with copies in the place of references to the graph of `entities`.
pub fn copied(value: &Value, entities: &dyn Entities) -> Value {
    match value {
        Value::Node(id) => node(*id, entities).into(),
        Value::Relationship(id) => relationship(*id, entities).into(),
        Value::VirtualRelationship(one) => Copied::Relationship(CopiedRelationship {
            graph: entities.database_uuid().into(),
            id: one.id,
            start: one.start.0.cast_signed(),
            end: one.end.0.cast_signed(),
            type_name: Arc::clone(&one.type_name),
            properties: Arc::clone(&one.properties),
        })
        .into(),
        Value::Path(path) => {
            let mut parts = vec![Arc::new(node(path.start, entities))];
            for step in &path.steps {
                parts.push(Arc::new(relationship(step.relationship, entities)));
                parts.push(Arc::new(node(step.node, entities)));
            }
            Copied::Path(parts).into()
        }
        Value::List(items) => items.iter().map(|item| copied(item, entities)).collect::<Vec<_>>().into(),
        Value::Map(map) => {
            Map::from_pairs(map.iter().map(|(key, item)| (Arc::clone(key), copied(item, entities)))).into()
        }
        other => other.clone(),
    }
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
    let ends = record.as_ref().map_or((-1, -1), |one| (one.start.0.cast_signed(), one.end.0.cast_signed()));
    let (type_name, properties) = record
        .map_or_else(|| (Arc::from(""), Map::new()), |one| (one.type_name, Map::from_pairs(one.properties)));
    Copied::Relationship(CopiedRelationship {
        graph: entities.database_uuid().into(),
        id: id.0.cast_signed(),
        start: ends.0,
        end: ends.1,
        type_name,
        properties: Arc::new(properties),
    })
}
