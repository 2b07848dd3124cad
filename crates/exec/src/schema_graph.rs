//! Shows the schema as a graph: one node for each label that is in use, and one relationship for each
//! combination of start label, relationship type and end label.
//!
//! It is computed from the counts that the store keeps. These counts only show that some relationships of a
//! type start at a label and that some end at another; they do not prove that one relationship does both.
//! Neo4j's `db.schema.visualization` has the same limitation.
//!
//! The nodes and relationships are not stored in any graph. Their ids encode what they represent
//! ([`NodeId::for_label`], [`RelationshipId::for_pattern`]).

use std::sync::Arc;

use samyama_graph::{
    Direction, EntityKind, Graph, IndexDefinition, LabelId, NodeId, RelationshipId, TypeId, Value,
};

use crate::ExecError;
use crate::procedure::ProcedureContext;

type Properties = Vec<(Arc<str>, Value)>;

/// Returns the list of nodes and the list of relationships of the schema graph.
///
/// # Errors
/// The statement exceeds its memory or time limit. There can be a relationship for each pair of labels.
pub fn parts(context: &dyn ProcedureContext) -> Result<(Value, Value), ExecError> {
    context.check_before_count()?;
    let graph = context.graph();
    let (labels, types, _) = graph.token_counts();
    let labels: Vec<_> =
        (0..labels).map(|id| LabelId(id as u16)).filter(|id| graph.label_count(*id) > 0).collect();
    let mut relationships = Vec::new();
    for type_id in (0..types).map(|id| TypeId(id as u16)) {
        context.check()?;
        let labels_for = |direction| {
            let has_pattern =
                move |label: &&LabelId| graph.pattern_count(**label, direction, Some(type_id)) > 0;
            labels.iter().filter(has_pattern)
        };
        let ends: Vec<_> = labels_for(Direction::Incoming).copied().collect();
        for start in labels_for(Direction::Outgoing) {
            context.check()?;
            for end in &ends {
                relationships.push(Value::Relationship(RelationshipId::for_pattern(*start, type_id, *end)));
            }
        }
    }
    let nodes: Vec<_> = labels.iter().map(|label| Value::Node(NodeId::for_label(*label))).collect();
    Ok((nodes.into(), relationships.into()))
}

/// Returns the properties of the node that represents a label: its name, the number of nodes with it, its
/// indexes and its constraints.
pub fn node_properties(graph: &Graph, label: LabelId) -> Properties {
    let entity = EntityKind::Node(label);
    let keys = |index: &IndexDefinition| {
        let keys: Vec<_> = index.keys.iter().map(|key| graph.property_key_name(*key).as_ref()).collect();
        Value::from(keys.join(","))
    };
    let indexes: Vec<_> = graph.indexes_on(entity).filter(|index| index.entity == entity).map(keys).collect();
    let constraints: Vec<_> =
        graph.constraints_on(entity).map(|constraint| Value::String(Arc::clone(&constraint.name))).collect();
    let mut properties = vec![
        (Arc::from("name"), Value::String(Arc::clone(graph.label_name(label)))),
        (Arc::from("indexes"), indexes.into()),
        (Arc::from("constraints"), constraints.into()),
    ];
    properties.extend(count_property(graph, || graph.label_count(label)));
    properties
}

/// Returns the properties of the relationship that represents a type: the type's name, and the number of such
/// relationships that start at a node with the label `start`.
pub fn relationship_properties(graph: &Graph, start: LabelId, type_id: TypeId) -> Properties {
    let count = count_property(graph, || outgoing_count(graph, start, type_id));
    let name = || Value::String(Arc::clone(graph.relationship_type_name(type_id)));
    [(Arc::from("name"), name()), (Arc::from("type"), name())].into_iter().chain(count).collect()
}

fn outgoing_count(graph: &Graph, start: LabelId, type_id: TypeId) -> u64 {
    graph.pattern_count(start, Direction::Outgoing, Some(type_id))
}

/// Returns None for a restricted user. Their counts need a scan, and rows are encoded without a time limit.
fn count_property(graph: &Graph, count: impl FnOnce() -> u64) -> Option<(Arc<str>, Value)> {
    (!graph.is_restricted()).then(|| (Arc::from("count"), Value::Integer(count() as i64)))
}

/// Returns a property of an entity of the schema graph. Returns None if `value` is anything else.
/// `graph` checks the limits of the statement, so this returns the count for every user.
pub(crate) fn property<'g>(
    value: &Value,
    name: &str,
    graph: impl FnOnce() -> Result<&'g Graph, ExecError>,
) -> Result<Option<Value>, ExecError> {
    let find =
        |properties: Properties| properties.into_iter().find(|(key, _)| &**key == name).unwrap_or_default().1;
    Ok(Some(match value {
        Value::Node(id) if let Some(label) = id.as_label() => match name {
            "count" => Value::Integer(graph()?.label_count(label) as i64),
            _ => find(node_properties(graph()?, label)),
        },
        Value::Relationship(id) if let Some((start, type_id, _)) = id.as_pattern() => match name {
            "count" => Value::Integer(outgoing_count(graph()?, start, type_id) as i64),
            _ => find(relationship_properties(graph()?, start, type_id)),
        },
        _ => return Ok(None),
    }))
}
