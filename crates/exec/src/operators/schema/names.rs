//! Neo4j's display names for index and constraint kinds.

use samyama_graph::{ConstraintDefinition, ConstraintKind, EntityKind, IndexKind};

/// The names of the token lookup indexes: first the one for labels, then the one for relationship types.
pub const LOOKUP_NAMES: [&str; 2] = ["index_343aff4e", "index_f7700477"];

pub fn kind_name(kind: &IndexKind) -> &'static str {
    match kind {
        IndexKind::Range => "RANGE",
        IndexKind::Text => "TEXT",
        IndexKind::Point => "POINT",
        IndexKind::Fulltext { .. } => "FULLTEXT",
        IndexKind::Vector { .. } => "VECTOR",
    }
}

pub fn constraint_kind(constraint: &ConstraintDefinition) -> &'static str {
    match (&constraint.kind, constraint.entity) {
        (ConstraintKind::Unique, EntityKind::Node(_)) => "UNIQUENESS",
        (ConstraintKind::Unique, EntityKind::Relationship(_)) => "RELATIONSHIP_UNIQUENESS",
        (ConstraintKind::Exists, EntityKind::Node(_)) => "NODE_PROPERTY_EXISTENCE",
        (ConstraintKind::Exists, EntityKind::Relationship(_)) => "RELATIONSHIP_PROPERTY_EXISTENCE",
        (ConstraintKind::Key, EntityKind::Node(_)) => "NODE_KEY",
        (ConstraintKind::Key, EntityKind::Relationship(_)) => "RELATIONSHIP_KEY",
        (ConstraintKind::Type(_), EntityKind::Node(_)) => "NODE_PROPERTY_TYPE",
        (ConstraintKind::Type(_), EntityKind::Relationship(_)) => "RELATIONSHIP_PROPERTY_TYPE",
    }
}

pub fn provider(kind: &IndexKind) -> String {
    let version = if matches!(kind, IndexKind::Text | IndexKind::Vector { .. }) { 2 } else { 1 };
    format!("{}-{version}.0", kind_name(kind).to_lowercase())
}
