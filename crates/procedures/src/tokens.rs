//! Procedures that list the labels, relationship types and property keys of a graph.

use std::sync::Arc;

use samyama_exec::procedure::ProcedureContext;
use samyama_exec::{Read, schema_graph};
use samyama_graph::{Direction, KeyId, LabelId, TypeId, Value};

use crate::native::{Native, OpenResult, rows};

pub const PROCEDURES: &[Native] = &[
    Native {
        signature: "db.labels() :: (label :: STRING)",
        description: "List all labels in the database.",
        ..Native::read(labels)
    },
    Native {
        signature: "db.relationshipTypes() :: (relationshipType :: STRING)",
        description: "List all relationship types in the database.",
        ..Native::read(relationship_types)
    },
    Native {
        signature: "db.propertyKeys() :: (propertyKey :: STRING)",
        description: "List all property keys in the database.",
        ..Native::read(property_keys)
    },
    Native {
        signature: "db.schema.visualization() :: (nodes :: LIST<NODE>, relationships :: LIST<RELATIONSHIP>)",
        description: "Return the schema as a graph of labels and the relationship types that connect them.",
        ..Native::read(visualization)
    },
    Native {
        signature: "engine.counts() :: (label :: STRING, type :: STRING, count :: INTEGER, incoming :: INTEGER)",
        ..Native::internal(counts)
    },
];

fn names<'a>(names: impl Iterator<Item = &'a Arc<str>>) -> OpenResult {
    rows(names.map(|name| vec![Value::String(Arc::clone(name))]).collect())
}

fn labels(_: &[Value], context: &mut dyn ProcedureContext) -> OpenResult {
    context.check_before_count()?;
    context.graph_for(Read::LabelChanges(None));
    let graph = context.graph_for(Read::AllNodes);
    let ids = (0..graph.token_counts().0).map(|id| LabelId(id as u16));
    names(ids.filter(|id| graph.label_count(*id) > 0).map(|id| graph.label_name(id)))
}

fn relationship_types(_: &[Value], context: &mut dyn ProcedureContext) -> OpenResult {
    context.check_before_count()?;
    let graph = context.graph_for(Read::RelationshipType(None));
    let ids = (0..graph.token_counts().1).map(|id| TypeId(id as u16));
    names(ids.filter(|id| graph.type_count(*id) > 0).map(|id| graph.relationship_type_name(id)))
}

fn property_keys(_: &[Value], context: &mut dyn ProcedureContext) -> OpenResult {
    let graph = context.graph_for(Read::Names);
    let ids = (0..graph.token_counts().2).map(KeyId).filter(|key| graph.is_key_visible(*key));
    names(ids.map(|id| graph.property_key_name(id)))
}

fn visualization(_: &[Value], context: &mut dyn ProcedureContext) -> OpenResult {
    let (nodes, relationships) = schema_graph::parts(context)?;
    rows(vec![vec![nodes, relationships]])
}

/// Returns a row for each label and each type that is in use, with null for the other. A row with both has the numbers of the
/// relationships that start and that end at nodes with the label.
fn counts(_: &[Value], context: &mut dyn ProcedureContext) -> OpenResult {
    context.check_before_count()?;
    let graph = context.graph();
    let (labels, types, _) = graph.token_counts();
    let number = |count: u64| Value::Integer(count as i64);
    let type_name = |id| Value::String(Arc::clone(graph.relationship_type_name(id)));
    let types: Vec<_> =
        (0..types).map(|id| TypeId(id as u16)).filter(|id| graph.type_count(*id) > 0).collect();
    let type_row =
        |id: &TypeId| vec![Value::Null, type_name(*id), number(graph.type_count(*id)), Value::Null];
    let mut found: Vec<_> = types.iter().map(type_row).collect();
    for label in (0..labels).map(|id| LabelId(id as u16)).filter(|id| graph.label_count(*id) > 0) {
        context.check()?;
        let name = Value::String(Arc::clone(graph.label_name(label)));
        found.push(vec![name.clone(), Value::Null, number(graph.label_count(label)), Value::Null]);
        for id in &types {
            context.check_before_count()?;
            let totals = [Direction::Outgoing, Direction::Incoming]
                .map(|direction| graph.pattern_count(label, direction, Some(*id)));
            if totals != [0, 0] {
                found.push(vec![name.clone(), type_name(*id), number(totals[0]), number(totals[1])]);
            }
        }
    }
    rows(found)
}
