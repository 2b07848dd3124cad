//! Operators that change indexes and constraints.

use std::sync::Arc;

use serde::Deserialize;

use super::{Expression, Info};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum IndexType {
    Range,
    Text,
    Point,
    Lookup,
    Fulltext,
    Vector,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ConstraintType {
    Unique,
    Exists,
    Key,
    Type,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum EntityType {
    Node,
    Relationship,
}

/// Creates an index on nodes with a label, or on relationships with a type. `label` is the name of either.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CreateIndex {
    pub info: Info,
    pub name: Option<Arc<str>>,
    pub kind: IndexType,
    pub entity: EntityType,
    pub label: Arc<str>,
    pub keys: Vec<Arc<str>>,
    pub if_not_exists: bool,
    /// Additional labels or types, for a full-text index.
    pub others: Vec<Arc<str>>,
    pub options: Option<Expression>,
    /// Computes the name at run time, overriding `name`.
    pub name_from: Option<Expression>,
}

/// Identifies an index or constraint by what it covers, as commands from before Neo4j 5 do.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SchemaDescriptor {
    pub entity: EntityType,
    pub label: Arc<str>,
    pub keys: Vec<Arc<str>>,
    /// The kind of the constraint. None for an index.
    pub kind: Option<ConstraintType>,
}

/// Drops an index or constraint identified by `name`, `name_from` or `described`.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DropSchema {
    pub info: Info,
    pub name: Arc<str>,
    pub if_exists: bool,
    pub name_from: Option<Expression>,
    pub described: Option<SchemaDescriptor>,
}

/// Creates a constraint on nodes with a label, or on relationships with a type.
/// `label` is the name of either.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CreateConstraint {
    pub info: Info,
    pub name: Option<Arc<str>>,
    pub kind: ConstraintType,
    pub entity: EntityType,
    pub label: Arc<str>,
    pub keys: Vec<Arc<str>>,
    pub if_not_exists: bool,
    /// The required type of the property, for a type constraint.
    pub value_type: Option<Arc<str>>,
    /// Computes the name at run time, overriding `name`.
    pub name_from: Option<Expression>,
}

pub type DropIndex = DropSchema;
pub type DropConstraint = DropSchema;
