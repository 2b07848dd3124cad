//! One value of a column, borrowed. Common types are compared here, and all others by `samyama_graph::compare`.

use std::borrow::Cow;
use std::cmp::Ordering;
use std::hash::Hasher;
use std::sync::Arc;

use rustc_hash::FxHasher;
use samyama_graph::compare::{compare_integer_float, hash_equivalent, order};
use samyama_graph::limits::IDS_MAX;
use samyama_graph::{FloatList, NodeId, RelationshipId, Value, ValueRef};

use crate::expression::value_bytes;

/// The sentinel for a missing row.
pub(super) const NONE: u32 = u32::MAX;
pub(super) const NULL_ID: u64 = IDS_MAX;

/// A value of one of the first seven types is never `Other`.
#[derive(Clone, Copy, Debug)]
#[repr(u64)] // For the same reason as in `Value`.
pub(super) enum Cell<'c> {
    Null,
    Boolean(bool),
    Integer(i64),
    Float(f64),
    Node(u64),
    Relationship(u64),
    String(&'c Arc<str>),
    /// A list in the store's packed form. An equal list may also appear as `Other`.
    FloatList(&'c FloatList),
    Other(&'c Value),
}

impl<'c> From<&'c Value> for Cell<'c> {
    #[inline]
    fn from(value: &'c Value) -> Self {
        match value {
            Value::Null => Cell::Null,
            Value::Boolean(truth) => Cell::Boolean(*truth),
            Value::Integer(number) => Cell::Integer(*number),
            Value::Float(number) => Cell::Float(*number),
            Value::Node(id) if id.0 < NULL_ID => Cell::Node(id.0),
            Value::Relationship(id) if id.0 < NULL_ID => Cell::Relationship(id.0),
            Value::String(text) => Cell::String(text),
            other => Cell::Other(other),
        }
    }
}

impl<'c> From<ValueRef<'c>> for Cell<'c> {
    #[inline]
    fn from(value: ValueRef<'c>) -> Self {
        match value {
            ValueRef::Null => Cell::Null,
            ValueRef::Integer(number) => Cell::Integer(number),
            ValueRef::Float(number) => Cell::Float(number),
            ValueRef::String(text) => Cell::String(text),
            ValueRef::FloatList(list) => Cell::FloatList(list),
            ValueRef::Other(value) => value.into(),
        }
    }
}

impl<'c> Cell<'c> {
    #[inline]
    pub(super) fn is_null(self) -> bool {
        matches!(self, Cell::Null)
    }

    #[inline]
    pub(super) fn to_value(self) -> Value {
        match self {
            Cell::Null => Value::Null,
            Cell::Boolean(truth) => Value::Boolean(truth),
            Cell::Integer(number) => Value::Integer(number),
            Cell::Float(number) => Value::Float(number),
            Cell::Node(id) => Value::Node(NodeId(id)),
            Cell::Relationship(id) => Value::Relationship(RelationshipId(id)),
            Cell::String(text) => Value::String(Arc::clone(text)),
            Cell::FloatList(list) => list.to_value(),
            Cell::Other(value) => value.clone(),
        }
    }

    #[inline]
    pub(super) fn as_value(self) -> Cow<'c, Value> {
        if let Cell::Other(value) = self { Cow::Borrowed(value) } else { Cow::Owned(self.to_value()) }
    }

    /// Compares by Cypher's orderability.
    #[inline(always)]
    pub(super) fn order(self, other: Cell<'_>) -> Ordering {
        match (self, other) {
            (Cell::Integer(a), Cell::Integer(b)) => a.cmp(&b),
            (Cell::Float(a), Cell::Float(b)) if let Some(ordering) = a.partial_cmp(&b) => ordering,
            (Cell::Node(a), Cell::Node(b)) => a.cmp(&b),
            (Cell::String(a), Cell::String(b)) if Arc::ptr_eq(a, b) => Ordering::Equal,
            (Cell::String(a), Cell::String(b)) => a.cmp(b),
            _ => self.order_as_values(other),
        }
    }

    fn order_as_values(self, other: Cell<'_>) -> Ordering {
        order(&self.as_value(), &other.as_value())
    }

    /// Returns a number that is the same for equivalent values. For an integer or an id it is the value itself.
    #[inline(always)]
    pub(super) fn hash(self) -> u64 {
        let mut hasher = FxHasher::default();
        match self {
            Cell::Null => return NULL_ID,
            Cell::Boolean(truth) => return truth.into(),
            Cell::Integer(number) => return number as u64,
            Cell::Node(id) | Cell::Relationship(id) => return id,
            Cell::Float(x) if compare_integer_float(x as i64, x) == Some(Ordering::Equal) => {
                return x as i64 as u64;
            }
            Cell::Float(x) => hash_equivalent(&Value::Float(x), &mut hasher),
            Cell::String(text) => hasher.write(text.as_bytes()),
            Cell::Other(_) | Cell::FloatList(_) => hash_equivalent(&self.as_value(), &mut hasher),
        }
        hasher.finish()
    }

    /// Estimates the memory of the value, as [`value_bytes`] does.
    #[inline]
    pub(super) fn bytes(self) -> usize {
        match self {
            Cell::String(text) => size_of::<Value>() + 16 + text.len(),
            Cell::Other(_) | Cell::FloatList(_) => value_bytes(&self.as_value()),
            _ => size_of::<Value>(),
        }
    }
}
