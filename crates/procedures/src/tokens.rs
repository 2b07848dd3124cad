//! Procedures that list the labels, relationship types and property keys of a graph.

use std::sync::Arc;

use samyama_exec::procedure::ProcedureContext;
use samyama_exec::{Read, schema_graph};
use samyama_graph::{KeyId, LabelId, TypeId, Value};

use crate::native::{Native, Opened, rows};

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
        description: "A node for each label, and a relationship for each type between labels that have it.",
        ..Native::read(visualization)
    },
    Native {
        signature: "apoc.meta.graph(config = {} :: MAP) :: (nodes :: LIST<NODE>, \
            relationships :: LIST<RELATIONSHIP>)",
        description: "The schema as a graph, with counts from the store; samples are not taken.",
        ..Native::read(visualization)
    },
];

fn names<'a>(names: impl Iterator<Item = &'a Arc<str>>) -> Opened {
    rows(names.map(|name| vec![Value::String(Arc::clone(name))]).collect())
}

fn labels(_: &[Value], context: &mut dyn ProcedureContext) -> Opened {
    let graph = context.graph();
    let ids = (0..graph.token_counts().0).map(|id| LabelId(id as u16));
    names(ids.filter(|id| graph.label_count(*id) > 0).map(|id| graph.label_name(id)))
}

fn relationship_types(_: &[Value], context: &mut dyn ProcedureContext) -> Opened {
    let graph = context.graph();
    let ids = (0..graph.token_counts().1).map(|id| TypeId(id as u16));
    names(ids.filter(|id| graph.type_count(*id) > 0).map(|id| graph.relationship_type_name(id)))
}

fn property_keys(_: &[Value], context: &mut dyn ProcedureContext) -> Opened {
    let graph = context.graph_for(Read::PropertyKeys);
    let ids = (0..graph.token_counts().2).map(KeyId).filter(|key| graph.shows_property_key(*key));
    names(ids.map(|id| graph.property_key_name(id)))
}

fn visualization(_: &[Value], context: &mut dyn ProcedureContext) -> Opened {
    let (nodes, relationships) = schema_graph::parts(context)?;
    rows(vec![vec![nodes, relationships]])
}
