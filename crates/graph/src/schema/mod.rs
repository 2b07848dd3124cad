//! Definitions of indexes and constraints, and the range of an index lookup.

mod vector_options;

use std::sync::Arc;

use borsh::{BorshDeserialize, BorshSerialize};

pub use self::vector_options::{Tuning, VectorOptions};
use crate::{IndexId, KeyId, LabelId, TypeId, Value};

/// The entities that an index or constraint covers: the nodes with a label, or the relationships of a type.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, BorshSerialize, BorshDeserialize)]
pub enum EntityKind {
    Node(LabelId),
    Relationship(TypeId),
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, BorshSerialize, BorshDeserialize)]
pub enum IndexKind {
    Range,
    /// The same ordered index as `Range`. It also supports substring search: see [`IndexRange::fragment`].
    Text,
    /// The same ordered index as `Range`. The kind is kept only to show the index as the user created it.
    Point,
    /// A full-text index. It can cover several labels (or types): `others` holds those after the first. It
    /// contains every entity that has text in at least one of the keys.
    Fulltext {
        others: Vec<EntityKind>,
        analyzer: Arc<str>,
    },
    /// An index on lists of numbers of the same length. The module [`crate::graph::vector`] keeps its content.
    Vector {
        dimensions: Option<u32>,
        options: VectorOptions,
    },
}

impl IndexKind {
    /// Returns true if the index stores whole keys in order, and so supports lookups by equality, range and
    /// prefix.
    pub fn is_ordered(&self) -> bool {
        matches!(self, IndexKind::Range | IndexKind::Text | IndexKind::Point)
    }

    /// Returns true if the index has an entry for each word or trigram of a string.
    pub fn has_terms(&self) -> bool {
        matches!(self, IndexKind::Text | IndexKind::Fulltext { .. })
    }
}

/// An index. Names are unique among all indexes and constraints, except that an index may have the name of
/// the constraint that owns it.
#[derive(Clone, Debug, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub struct IndexDefinition {
    pub id: IndexId,
    pub name: Arc<str>,
    pub kind: IndexKind,
    pub entity: EntityKind,
    /// The property keys: one, or several for a composite index.
    pub keys: Vec<KeyId>,
    /// The name of the constraint that owns this index. Such an index can be dropped only together with its
    /// constraint.
    pub owner: Option<Arc<str>>,
}

impl IndexDefinition {
    /// Yields every label or type that the index covers.
    pub fn entities(&self) -> impl Iterator<Item = EntityKind> + '_ {
        let others = match &self.kind {
            IndexKind::Fulltext { others, .. } => &others[..],
            _ => &[],
        };
        std::iter::once(self.entity).chain(others.iter().copied())
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, BorshSerialize, BorshDeserialize)]
pub enum ConstraintKind {
    /// No two entities have equal values in all keys. Entities that lack a key are not compared.
    Unique,
    /// Every entity has all keys.
    Exists,
    /// `Unique` and `Exists` together.
    Key,
    /// The value, if there is one, has this type. The text is in the form that [`crate::ValueType`] parses.
    Type(Arc<str>),
}

impl ConstraintKind {
    /// Returns true if constraints of this kind own an index, which enforces uniqueness.
    pub fn has_index(&self) -> bool {
        matches!(self, ConstraintKind::Unique | ConstraintKind::Key)
    }
}

#[derive(Clone, Debug, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub struct ConstraintDefinition {
    pub name: Arc<str>,
    pub kind: ConstraintKind,
    pub entity: EntityKind,
    pub keys: Vec<KeyId>,
    /// The index that enforces uniqueness, or None if the constraint needs none.
    pub index: Option<IndexId>,
}

#[derive(Clone, Debug, Default)]
pub enum Bound {
    #[default]
    Unbounded,
    Included(Value),
    Excluded(Value),
}

/// The range of an index lookup: values for the first keys, then at most one range on the next key.
#[derive(Clone, Debug, Default)]
pub struct IndexRange {
    /// Values that the first keys must equal under Cypher's `=`. A null or NaN here finds nothing.
    pub equal: Vec<Value>,
    /// Bounds on the value of the next key. If both are `Unbounded`, it can be any value.
    pub lower: Bound,
    pub upper: Bound,
    /// A string with which the value of the next key must begin. If it is given, `lower` and `upper` are
    /// ignored.
    pub prefix: Option<Arc<str>>,
    /// A substring hint for a single-key lookup. A text index eliminates most nonmatches and other indexes
    /// ignore it, so the caller must recheck the results.
    pub fragment: Option<Arc<str>>,
    /// The lower and the upper corner of a box in which the value of the only key must lie. The height is not tested. If the
    /// lower corner has the greater x, the box crosses the 180th meridian.
    pub area: Option<Box<[crate::Point; 2]>>,
}

/// Describes an entity that violates a constraint.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Violation {
    pub constraint: Arc<str>,
    /// The id of the node or relationship.
    pub entity: u64,
    /// The property that is missing or has a value of the wrong type.
    pub key: KeyId,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Similarity {
    Cosine,
    Euclidean,
}
