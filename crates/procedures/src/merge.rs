//! Procedures that write. Graph libraries call `apoc.merge.*` and `apoc.create.addLabels`, because these take
//! labels and types as values.
//!
//! To find existing nodes, they use an index on one of the labels whose keys are all given. Without such an
//! index, they scan the label with the fewest nodes.

use std::collections::BTreeSet;
use std::sync::Arc;

use samyama_exec::expression::functions::names_in;
use samyama_exec::procedure::ProcedureContext;
use samyama_exec::{AdjList, Entity, ExecError, Lookup, Read};
use samyama_graph::compare::equals;
use samyama_graph::{Direction, EntityKind, IndexRange, KeyId, LabelId, Map, NodeId, RelationshipId, Value};

use crate::native::{Native, OpenResult, rows};

pub const PROCEDURES: &[Native] = &[
    Native {
        signature: "apoc.merge.node(labels :: LIST<STRING>, identProps :: MAP, onCreateProps = {} :: MAP, \
            onMatchProps = {} :: MAP) :: (node :: NODE)",
        description: "Merge a node with dynamic labels.",
        ..Native::write(merge_node)
    },
    Native {
        signature: "apoc.merge.relationship(startNode :: NODE, relType :: STRING, identProps :: MAP, \
            onCreateProps :: MAP, endNode :: NODE, onMatchProps = {} :: MAP) :: (rel :: RELATIONSHIP)",
        description: "Merge a relationship with a dynamic type.",
        ..Native::write(merge_relationship)
    },
    Native {
        signature: "apoc.create.addLabels(nodes :: ANY, labels :: LIST<STRING>) :: (node :: NODE)",
        description: "Add dynamic labels.",
        ..Native::write(add_labels)
    },
    Native {
        signature: "db.create.setNodeVectorProperty(node :: NODE, key :: STRING, vector :: LIST<FLOAT> | VECTOR)",
        description: "Set a vector property, rounded to 32-bit floats.",
        ..Native::write(set_vector)
    },
    Native {
        signature: "db.create.setRelationshipVectorProperty(relationship :: RELATIONSHIP, key :: STRING, \
            vector :: LIST<FLOAT> | VECTOR)",
        description: "Set a vector property, rounded to 32-bit floats.",
        ..Native::write(set_vector)
    },
];

fn type_error(expected: &str, value: &Value) -> ExecError {
    ExecError::type_error("InvalidArgumentValue", format!("expected {expected}, got {}", value.type_name()))
}

fn map(value: &Value) -> Result<Map, ExecError> {
    match value {
        Value::Null => Ok(Map::new()),
        Value::Map(map) => Ok((**map).clone()),
        other => Err(type_error("a Map of properties", other)),
    }
}

/// Returns the identifying properties. A null among them is an error.
fn identifying_properties(value: &Value) -> Result<Map, ExecError> {
    let map = map(value)?;
    if let Some((key, _)) = map.iter().find(|(_, value)| value.is_null()) {
        let message = format!("Cannot merge using null as the value of the identifying property `{key}`");
        return Err(ExecError::semantic_error("MergeReadOwnWrites", message));
    }
    Ok(map)
}

/// Returns the identifying properties together with those that are only set on a new entity.
fn merge_maps(ident: &Map, extra: &Map) -> Map {
    Map::from_pairs(ident.iter().chain(extra.iter()).map(|(key, value)| (Arc::clone(key), value.clone())))
}

fn wrong_argument_count() -> ExecError {
    ExecError::internal("a procedure was called with the wrong number of arguments")
}

/// `apoc.merge.node`: returns the nodes that match, or creates one.
fn merge_node(arguments: &[Value], context: &mut dyn ProcedureContext) -> OpenResult {
    let [labels, ident, on_create, on_match] = arguments else { return Err(wrong_argument_count()) };
    let (labels, ident) = (names_in(labels)?, identifying_properties(ident)?);
    let distinct = Vec::from_iter(BTreeSet::from_iter(labels.iter().cloned()));
    let mut found = find_nodes(&distinct, &ident, context)?;
    if found.is_empty() {
        found.push(context.create_node(&labels, &merge_maps(&ident, &map(on_create)?))?);
    } else {
        let on_match = map(on_match)?;
        for id in found.iter().filter(|_| !on_match.is_empty()) {
            context.set_properties(&Value::Node(*id), &on_match)?;
        }
    }
    rows(found.into_iter().map(|id| vec![Value::Node(id)]).collect())
}

/// Returns the nodes that have all the labels and properties.
fn find_nodes(
    labels: &[Arc<str>],
    ident: &Map,
    context: &mut dyn ProcedureContext,
) -> Result<Vec<NodeId>, ExecError> {
    let graph = context.graph_for(Read::Names);
    let ids: Option<Vec<LabelId>> = labels.iter().map(|name| graph.label(name)).collect();
    let keys: Option<Vec<(KeyId, &Value)>> =
        ident.iter().map(|(key, value)| Some((graph.property_key(key)?, value))).collect();
    let indexed =
        ids.as_ref().zip(keys.as_ref()).map_or(Ok(None), |(ids, keys)| find_by_index(context, ids, keys))?;
    let is_scan = indexed.is_none();
    let (candidates, read) = match indexed {
        Some(found) => found,
        None => {
            // For a restricted user, each count would be a scan.
            let count = |id| if graph.is_restricted() { 0 } else { graph.label_count(id) };
            let smallest = labels.iter().min_by_key(|name| graph.label(name).map_or(0, count));
            let mut found = Vec::new();
            match smallest.map(|name| graph.label(name)) {
                Some(Some(id)) => drop(graph.nodes_with_label_from(id, NodeId(0), usize::MAX, &mut found)),
                Some(None) => {}
                None => drop(graph.nodes_from(NodeId(0), usize::MAX, &mut found)),
            }
            let (names, equal): (Vec<_>, _) =
                ident.iter().map(|(key, value)| (Arc::clone(key), value.clone())).unzip();
            let lookup = Lookup { keys: names.into(), range: IndexRange { equal, ..IndexRange::default() } };
            (found, Read::NodesMatching(smallest.cloned(), lookup))
        }
    };
    context.graph_for(read);
    let mut found = Vec::new();
    for id in candidates {
        context.step()?;
        let graph = context.graph_for(Read::Names);
        let has_value =
            |(key, value): &(KeyId, &Value)| equals(&graph.node_property(id, *key), value) == Some(true);
        let has_values = keys.as_ref().is_some_and(|keys| keys.iter().all(has_value));
        // Nodes selected by the recorded lookup could start to match if a label or another property changes.
        if has_values || !is_scan {
            context.graph_for(Read::Content(Entity::Node(id)));
        }
        if has_values && ids.as_ref().is_some_and(|ids| ids.iter().all(|label| graph.has_label(id, *label))) {
            found.push(id);
        }
    }
    Ok(found)
}

/// Searches the first index whose keys are all given. Returns the nodes and the read for the read set, or
/// None if there is no such index.
fn find_by_index(
    context: &dyn ProcedureContext,
    labels: &[LabelId],
    keys: &[(KeyId, &Value)],
) -> Result<Option<(Vec<NodeId>, Read)>, ExecError> {
    let graph = context.graph_for(Read::Names);
    let on_labels = labels.iter().flat_map(|label| {
        graph.seekable_indexes_on(EntityKind::Node(*label)).map(move |index| (*label, index))
    });
    for (label, index) in on_labels {
        let value = |key: &KeyId| {
            keys.iter().find(|(candidate, _)| candidate == key).map(|(_, value)| (*value).clone())
        };
        let values: Option<Vec<Value>> = index.keys.iter().map(value).collect();
        let Some(equal) = values else { continue };
        let range = IndexRange { equal, ..IndexRange::default() };
        let mut found = Vec::new();
        context.graph_with_index(index.id)?.index_seek(index.id, &range, &mut found);
        let keys = index.keys.iter().map(|key| Arc::clone(graph.property_key_name(*key))).collect();
        let read = Read::NodesMatching(Some(Arc::clone(graph.label_name(label))), Lookup { keys, range });
        return Ok(Some((found.into_iter().map(NodeId).collect(), read)));
    }
    Ok(None)
}

fn node(value: &Value) -> Result<NodeId, ExecError> {
    if let Value::Node(id) = value { Ok(*id) } else { Err(type_error("a Node", value)) }
}

/// `apoc.merge.relationship`: returns the matching relationships between two nodes, or creates one.
fn merge_relationship(arguments: &[Value], context: &mut dyn ProcedureContext) -> OpenResult {
    let [start, kind, ident, on_create, end, on_match] = arguments else {
        return Err(wrong_argument_count());
    };
    let (start, end, ident) = (node(start)?, node(end)?, identifying_properties(ident)?);
    let kind = names_in(kind)?;
    let [kind] = &kind[..] else {
        return Err(ExecError::type_error(
            "InvalidArgumentValue",
            "a relationship must have exactly one type",
        ));
    };
    let mut found = find_relationships(start, end, kind, &ident, context)?;
    if found.is_empty() {
        found.push(context.create_relationship(start, kind, end, &merge_maps(&ident, &map(on_create)?))?);
    } else {
        let on_match = map(on_match)?;
        for id in found.iter().filter(|_| !on_match.is_empty()) {
            context.set_properties(&Value::Relationship(*id), &on_match)?;
        }
    }
    rows(found.into_iter().map(|id| vec![Value::Relationship(id)]).collect())
}

fn find_relationships(
    start: NodeId,
    end: NodeId,
    kind: &str,
    ident: &Map,
    context: &mut dyn ProcedureContext,
) -> Result<Vec<RelationshipId>, ExecError> {
    let types = Some(Arc::from([Arc::from(kind)]));
    let outgoing = AdjList { node: start, direction: Direction::Outgoing, types };
    let graph = context.graph_for(Read::AdjacencyTowards(outgoing, end));
    let Some(kind) = graph.relationship_type(kind) else { return Ok(Vec::new()) };
    let candidates: Vec<RelationshipId> = graph
        .adjacency(start, Direction::Outgoing, Some(kind))
        .flatten()
        .filter(|entry| entry.neighbor() == end)
        .map(|entry| entry.relationship())
        .collect();
    let mut found = Vec::new();
    for relationship in candidates {
        context.step()?;
        let graph = context.graph_for(Read::Content(Entity::Relationship(relationship)));
        let is_match = ident.iter().all(|(key, value)| {
            let stored = graph.property_key(key).map(|key| graph.relationship_property(relationship, key));
            stored.is_some_and(|stored| equals(&stored, value) == Some(true))
        });
        if is_match {
            found.push(relationship);
        }
    }
    Ok(found)
}

/// `apoc.create.addLabels`: adds labels to nodes and returns the nodes.
fn add_labels(arguments: &[Value], context: &mut dyn ProcedureContext) -> OpenResult {
    let [nodes, labels] = arguments else { return Err(wrong_argument_count()) };
    let labels = names_in(labels)?;
    let ids = crate::entities::nodes_in(nodes, context)?;
    for id in &ids {
        context.add_labels(*id, &labels)?;
    }
    rows(ids.into_iter().map(|id| vec![Value::Node(id)]).collect())
}

/// `db.create.setNodeVectorProperty` and `setRelationshipVectorProperty`, which round the numbers to 32 bits.
fn set_vector(arguments: &[Value], context: &mut dyn ProcedureContext) -> OpenResult {
    let [entity, key, vector] = arguments else { return Err(wrong_argument_count()) };
    let Value::String(key) = key else { return Err(type_error("a property name", key)) };
    if entity.is_null() {
        return rows(Vec::new());
    }
    let mut rounded = Value::Null;
    if !vector.is_null() {
        let vector = crate::search::vector::vector_of(vector)?;
        rounded = vector.numbers().iter().map(|x| Value::Float(f64::from(*x))).collect::<Vec<_>>().into();
    }
    context.set_properties(entity, &Map::from_pairs([(Arc::clone(key), rounded)]))?;
    rows(Vec::new())
}
