//! Lists indexes and constraints. `python/samyama/_engine/admin/schema.py` builds the SHOW output from them.

use std::sync::Arc;

use samyama_exec::Read;
use samyama_exec::procedure::ProcedureContext;
use samyama_exec::schema_names::{constraint_kind, kind_name, provider};
use samyama_graph::{
    ConstraintDefinition, ConstraintKind, EntityKind, Graph, IndexDefinition, IndexKind, KeyId, Similarity,
    Value,
};

use crate::native::{Native, OpenResult, rows};

pub const PROCEDURES: &[Native] = &[
    Native {
        signature: "engine.indexes(withUncommitted :: BOOLEAN) :: (name :: STRING, type :: STRING, entityType :: STRING, labels :: LIST<STRING>, \
                    keys :: LIST<STRING>, id :: INTEGER, progress :: FLOAT, isPopulating :: BOOLEAN, \
                    provider :: STRING, owner :: STRING, \
                    analyzer :: STRING, dimensions :: INTEGER, isEuclidean :: BOOLEAN, tuning :: MAP, \
                    entries :: INTEGER, distinct :: INTEGER)",
        ..Native::internal(indexes)
    },
    Native {
        signature: "engine.constraints() :: (name :: STRING, type :: STRING, entityType :: STRING, labels :: LIST<STRING>, \
                    keys :: LIST<STRING>, hasIndex :: BOOLEAN, propertyType :: STRING)",
        ..Native::internal(constraints)
    },
];

/// Returns the columns that indexes and constraints have in common.
fn common_columns(
    graph: &Graph,
    name: &str,
    kind: &str,
    entities: &[EntityKind],
    keys: &[KeyId],
) -> Vec<Value> {
    let label = |entity: &EntityKind| match *entity {
        EntityKind::Node(label) => Value::String(Arc::clone(graph.label_name(label))),
        EntityKind::Relationship(type_id) => Value::String(Arc::clone(graph.relationship_type_name(type_id))),
    };
    let labels: Vec<_> = entities.iter().map(label).collect();
    let keys: Vec<_> =
        keys.iter().map(|key| Value::String(Arc::clone(graph.property_key_name(*key)))).collect();
    let entity_type = if matches!(entities, [EntityKind::Node(_), ..]) { "NODE" } else { "RELATIONSHIP" };
    vec![name.into(), kind.into(), entity_type.into(), labels.into(), keys.into()]
}

fn indexes(arguments: &[Value], context: &mut dyn ProcedureContext) -> OpenResult {
    let graph = context.graph_for(Read::Schema);
    let row = |index: &IndexDefinition, progress: f64, is_populating: bool| {
        let entities: Vec<_> = index.entities().collect();
        let mut row = common_columns(graph, &index.name, kind_name(&index.kind), &entities, &index.keys);
        row.extend([Value::Integer(index.id.0.into()), Value::Float(progress), is_populating.into()]);
        row.extend([provider(&index.kind).into(), index.owner.clone().map_or(Value::Null, Value::String)]);
        row.extend(match &index.kind {
            IndexKind::Fulltext { analyzer, .. } => {
                [Value::String(Arc::clone(analyzer)), Value::Null, Value::Null, Value::Null]
            }
            IndexKind::Vector { dimensions, options } => {
                let dimensions = dimensions.map_or(Value::Null, |count| Value::Integer(count.into()));
                [
                    Value::Null,
                    dimensions,
                    (options.similarity == Similarity::Euclidean).into(),
                    options.tuning.to_settings().into(),
                ]
            }
            _ => Default::default(),
        });
        // These statistics include hidden entities.
        let stats = <[u64; 2]>::from(if graph.is_restricted() || is_populating {
            (0, 0)
        } else {
            graph.index_statistics(index.id)
        });
        row.extend(stats.map(|count| Value::Integer(count as i64)));
        row
    };
    let committed = graph
        .indexes()
        .map(|index| row(index, graph.index_progress(index.id), graph.is_populating(index.id)));
    let validations =
        if matches!(arguments, [Value::Boolean(true)]) { graph.validations() } else { Vec::new() };
    let uncommitted =
        validations.iter().filter_map(|build| Some(row(build.index()?, build.progress(), true)));
    rows(committed.chain(uncommitted).collect())
}

fn constraints(_: &[Value], context: &mut dyn ProcedureContext) -> OpenResult {
    let graph = context.graph_for(Read::Schema);
    let row = |constraint: &ConstraintDefinition| {
        let mut row = common_columns(
            graph,
            &constraint.name,
            constraint_kind(constraint),
            &[constraint.entity],
            &constraint.keys,
        );
        row.push(constraint.kind.has_index().into());
        row.push(if let ConstraintKind::Type(text) = &constraint.kind {
            (**text).into()
        } else {
            Value::Null
        });
        row
    };
    rows(graph.constraints().map(row).collect())
}
