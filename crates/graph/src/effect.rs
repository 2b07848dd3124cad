//! Effects: the changes that a transaction makes to a graph, as data. The log holds effects, never Cypher.

use std::sync::Arc;

use crate::limits::ENTITY_BYTES_MAX;
use crate::{
    ConstraintDefinition, IndexDefinition, KeyId, LabelId, NodeId, RelationshipId, TokenKind, TypeId, Value,
};

/// One change to a graph. Applying the same effects in the same order to equal graphs gives equal graphs.
#[derive(Clone, Debug)]
pub enum Effect {
    /// Creates the name of a label, relationship type or property key. `id` must be the next free number of
    /// its kind.
    CreateToken {
        kind: TokenKind,
        id: u32,
        name: Arc<str>,
    },
    /// `id` must never have been used, which the writer ensures: a graph knows only the ids that exist.
    /// It can be the next free node id, a higher one, or a lower one that was
    /// skipped: open transactions reserve ids and may use them late or never
    /// (`docs/architecture/transactions.md`). Afterwards the next free id is at least `id` + 1. The labels
    /// must be sorted and unique, and no property may be null.
    CreateNode {
        id: NodeId,
        labels: Vec<LabelId>,
        properties: Vec<(KeyId, Value)>,
    },
    /// The node must have no relationships left.
    DeleteNode {
        id: NodeId,
    },
    /// `id` must never have been used, as for `CreateNode`.
    CreateRelationship {
        id: RelationshipId,
        start: NodeId,
        end: NodeId,
        type_id: TypeId,
        properties: Vec<(KeyId, Value)>,
    },
    DeleteRelationship {
        id: RelationshipId,
    },
    /// Sets a property, or removes it if the value is null.
    SetNodeProperty {
        id: NodeId,
        key: KeyId,
        value: Value,
    },
    /// Sets a property, or removes it if the value is null.
    SetRelationshipProperty {
        id: RelationshipId,
        key: KeyId,
        value: Value,
    },
    AddLabel {
        id: NodeId,
        label: LabelId,
    },
    RemoveLabel {
        id: NodeId,
        label: LabelId,
    },
    /// Creates an index and fills it from the current graph.
    CreateIndex(IndexDefinition),
    DropIndex {
        name: Arc<str>,
    },
    /// Creates a constraint. Uniqueness and key constraints need an `index`, which is created with the
    /// constraint and belongs to it.
    CreateConstraint {
        constraint: ConstraintDefinition,
        index: Option<IndexDefinition>,
    },
    DropConstraint {
        name: Arc<str>,
    },
}

/// Why an effect was rejected. The draft is left unchanged.
#[derive(Clone, Debug, thiserror::Error)]
pub enum ApplyError {
    #[error("node {} does not exist", .0.0)]
    NodeMissing(NodeId),
    #[error("relationship {} does not exist", .0.0)]
    RelationshipMissing(RelationshipId),
    #[error("node {} still has relationships", .0.0)]
    NodeHasRelationships(NodeId),
    #[error("constraint `{constraint}` is violated: an entity with id {existing} already has these values")]
    /// `rejected` is the entity that would get the same values as `existing`.
    UniquenessViolated { constraint: Arc<str>, existing: u64, rejected: u64 },
    /// An entity violates a constraint that is being created. Other effects never cause this error: see
    /// `graph/constraints.rs`.
    #[error("constraint `{}` is violated by the entity with id {}", .0.constraint, .0.entity)]
    ConstraintViolated(crate::Violation),
    #[error("`{0}` already exists")]
    NameTaken(Arc<str>),
    #[error("no index or constraint named `{0}`")]
    NameUnknown(Arc<str>),
    #[error("index `{index}` belongs to constraint `{constraint}`: drop the constraint instead")]
    IndexOwned { index: Arc<str>, constraint: Arc<str> },
    /// The user lacks the required privilege. The message names the user.
    #[error("{0}")]
    Forbidden(String),
    #[error("the limit {limit} of {value} is reached")]
    LimitReached { limit: &'static str, value: u64 },
    #[error(
        "The properties of one node or relationship would take {bytes} bytes, and the limit is {ENTITY_BYTES_MAX}. Split the \
         data across several nodes."
    )]
    EntityTooLarge { bytes: u64 },
    /// The effect is inconsistent with this graph. This indicates a bug or corruption, never a user error.
    #[error("effect does not apply to the graph: {0}")]
    Inconsistent(String),
}
