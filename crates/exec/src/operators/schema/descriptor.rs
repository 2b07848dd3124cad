//! Resolves indexes and constraints for pre-Neo4j 5 commands such as `DROP INDEX ON :Person(name)`, which
//! identify them by label and keys.

use std::sync::Arc;

use samyama_graph::{ConstraintKind, EntityKind, Graph, IndexKind, KeyId};

use super::errors;
use crate::ExecError;
use crate::plan::{ConstraintType, EntityType, SchemaDescriptor};

/// Returns the ids of the label or type and of the keys. Returns None if the graph lacks one of the names,
/// because then no index or constraint can match.
fn target(descriptor: &SchemaDescriptor, graph: &Graph) -> Option<(EntityKind, Vec<KeyId>)> {
    let entity = match descriptor.entity {
        EntityType::Node => EntityKind::Node(graph.label(&descriptor.label)?),
        EntityType::Relationship => EntityKind::Relationship(graph.relationship_type(&descriptor.label)?),
    };
    let keys = descriptor.keys.iter().map(|key| graph.property_key(key)).collect::<Option<_>>()?;
    Some((entity, keys))
}

fn format_pattern(descriptor: &SchemaDescriptor) -> String {
    format!(":{}({})", descriptor.label, descriptor.keys.join(", "))
}

/// Returns the name of the range index on these keys. Ignores indexes that belong to a constraint.
pub(crate) fn index(descriptor: &SchemaDescriptor, graph: &Graph) -> Result<Arc<str>, ExecError> {
    let found = target(descriptor, graph).and_then(|(entity, keys)| {
        graph.indexes().find(|index| {
            index.entity == entity
                && index.keys == keys
                && index.kind == IndexKind::Range
                && index.owner.is_none()
        })
    });
    found
        .map(|index| Arc::clone(&index.name))
        .ok_or_else(|| errors::index_not_found_on(&format_pattern(descriptor)))
}

/// Returns the name of the constraint of this kind on these keys.
pub(crate) fn constraint(descriptor: &SchemaDescriptor, graph: &Graph) -> Result<Arc<str>, ExecError> {
    let is_target = |kind: &ConstraintKind| match descriptor.kind {
        Some(ConstraintType::Unique) => *kind == ConstraintKind::Unique,
        Some(ConstraintType::Exists) => *kind == ConstraintKind::Exists,
        Some(ConstraintType::Key) => *kind == ConstraintKind::Key,
        Some(ConstraintType::Type) => matches!(kind, ConstraintKind::Type(_)),
        None => true,
    };
    let found = target(descriptor, graph).and_then(|(entity, keys)| {
        graph.constraints().find(|constraint| {
            constraint.entity == entity && constraint.keys == keys && is_target(&constraint.kind)
        })
    });
    found
        .map(|constraint| Arc::clone(&constraint.name))
        .ok_or_else(|| errors::constraint_not_found_on(&format_pattern(descriptor)))
}
