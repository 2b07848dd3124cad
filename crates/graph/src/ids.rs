//! Identifiers. Node and relationship ids count up from 0 and are never reused. They may have gaps, because a
//! transaction that is rolled back does not use the ids it has reserved.

use borsh::{BorshDeserialize, BorshSerialize};

/// Identifies a node. A database can create at most [`IDS_MAX`](crate::limits::IDS_MAX) nodes over its
/// lifetime, because ids are not reused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, BorshSerialize, BorshDeserialize)]
pub struct NodeId(pub u64);

/// Identifies a relationship. The limit is the same as for nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, BorshSerialize, BorshDeserialize)]
pub struct RelationshipId(pub u64);

/// Identifies a label. Labels are numbered from 0 in the order in which they were created.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, BorshSerialize, BorshDeserialize)]
pub struct LabelId(pub u16);

/// Identifies a relationship type. Types are numbered like labels.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, BorshSerialize, BorshDeserialize)]
pub struct TypeId(pub u16);

/// Identifies a property key. Keys are numbered like labels.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, BorshSerialize, BorshDeserialize)]
pub struct KeyId(pub u32);

/// Identifies an index. Later indexes have higher ids, and ids are never reused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, BorshSerialize, BorshDeserialize)]
pub struct IndexId(pub u32);

/// The kind of a token. A token is the name of a label, a relationship type or a property key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, BorshSerialize, BorshDeserialize)]
pub enum TokenKind {
    Label,
    RelationshipType,
    PropertyKey,
}

/// The direction of a relationship, seen from one of its nodes: it is `Outgoing` for the node at which it
/// starts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Direction {
    Outgoing,
    Incoming,
}

/// This bit marks the ids of virtual nodes and relationships, which represent the schema as a graph and are
/// stored in no graph.
const SCHEMA_BIT: u64 = 1 << 63;

impl NodeId {
    /// Returns the id of the virtual node that represents a label.
    pub fn for_label(label: LabelId) -> Self {
        NodeId(SCHEMA_BIT | u64::from(label.0))
    }

    /// Returns the label that this node represents, or None if it is not a virtual node.
    pub fn as_label(self) -> Option<LabelId> {
        (self.0 & SCHEMA_BIT != 0).then_some(LabelId(self.0 as u16))
    }
}

impl RelationshipId {
    /// Returns the id of the virtual relationship that represents a relationship type between two labels.
    pub fn for_pattern(start: LabelId, type_id: TypeId, end: LabelId) -> Self {
        let word = |id: u16, position: u32| u64::from(id) << (16 * position);
        RelationshipId(SCHEMA_BIT | word(start.0, 2) | word(type_id.0, 1) | word(end.0, 0))
    }

    /// Returns the start label, type and end label that this relationship represents, or None if it is not a
    /// virtual relationship.
    pub fn as_pattern(self) -> Option<(LabelId, TypeId, LabelId)> {
        let word = |position: u32| (self.0 >> (16 * position)) as u16;
        (self.0 & SCHEMA_BIT != 0).then(|| (LabelId(word(2)), TypeId(word(1)), LabelId(word(0))))
    }
}
