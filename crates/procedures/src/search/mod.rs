//! Ranked search: full-text search and nearest vectors, for the procedures `db.index.fulltext.*`
//! and `db.index.vector.*`.

pub(crate) mod fulltext;
pub(crate) mod vector;
mod vector_options;

use std::borrow::Cow;
use std::sync::Arc;

use samyama_api::{codes, gql};
use samyama_exec::procedure::ProcedureContext;
use samyama_exec::{ExecError, Lookup, Read};
use samyama_graph::{EntityKind, Graph, IndexDefinition, IndexKind, NodeId, RelationshipId, Value};

use crate::native::{OpenResult, rows};

/// Entity ids with their scores, the best score first. Equal scores are ordered by id.
type Ranked = Vec<(u64, f64)>;

fn invalid(message: impl Into<String>) -> ExecError {
    ExecError::argument_error("InvalidArgumentValue", message)
}

fn failed(reason: String) -> ExecError {
    ExecError {
        code: codes::PROCEDURE_CALL_FAILED,
        gql_status: gql::PROCEDURE_EXECUTION_ERROR,
        ..invalid(reason)
    }
}

/// Returns the index with this name. Fails if there is none, or if it is not of the kind
/// that the procedure searches.
fn find<'g>(
    graph: &'g Graph,
    name: &Value,
    nodes: bool,
    is_kind: fn(&IndexKind) -> bool,
    kind: &str,
) -> Result<&'g IndexDefinition, ExecError> {
    let Value::String(name) = name else {
        let actual = name.type_name();
        return Err(ExecError::type_error(
            "InvalidArgumentType",
            format!("The name of an index must be a String, got {actual}"),
        ));
    };
    let is_node = |index: &IndexDefinition| matches!(index.entity, EntityKind::Node(_));
    let entities = if nodes { "nodes" } else { "relationships" };
    match graph.index_named(name) {
        None => Err(failed(format!("There is no such {kind} index: {name}"))),
        Some(index) if !is_kind(&index.kind) => Err(failed(format!("`{name}` is not a {kind} index"))),
        Some(index) if is_node(index) != nodes => {
            Err(failed(format!("`{name}` is not an index on {entities}")))
        }
        Some(index) => Ok(index),
    }
}

/// Returns the graph for reading every entity that the index covers, and the properties `extra_keys` of these entities.
fn graph_for_index<'c>(
    index: &IndexDefinition,
    extra_keys: &[Arc<str>],
    context: &'c dyn ProcedureContext,
) -> Result<Cow<'c, Graph>, ExecError> {
    let graph = context.graph_for(Read::Index(Arc::clone(&index.name)));
    for entity in index.entities() {
        for key in index.keys.iter().map(|key| graph.property_key_name(*key)).chain(extra_keys) {
            let lookup = Lookup::for_key(Arc::clone(key));
            context.graph_for(match entity {
                EntityKind::Node(label) => {
                    Read::NodesMatching(Some(Arc::clone(graph.label_name(label))), lookup)
                }
                EntityKind::Relationship(type_id) => {
                    let type_name = Arc::clone(graph.relationship_type_name(type_id));
                    Read::RelationshipsMatching(type_name, lookup)
                }
            });
        }
    }
    context.graph_with_index(index.id)
}

fn ranked_rows(found: Ranked, nodes: bool) -> OpenResult {
    rows(found.into_iter().map(|(id, score)| ranked_row(id, score, nodes)).collect())
}

fn ranked_row(id: u64, score: f64, nodes: bool) -> Vec<Value> {
    vec![
        if nodes { Value::Node(NodeId(id)) } else { Value::Relationship(RelationshipId(id)) },
        Value::Float(score),
    ]
}
