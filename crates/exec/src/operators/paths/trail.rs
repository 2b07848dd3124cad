//! The current path of a depth-first search. Each step takes constant time, however long the path is.

use std::sync::Arc;

use rustc_hash::FxHashSet;
use samyama_graph::{RelationshipId, Value};

use crate::expression::{Context, Expression};
use crate::{ExecError, Read};

/// Up to this many relationships, linear search beats hashing.
const UNHASHED: usize = 32;

/// A stack whose content can be written to a slot as a list. The list is changed in place unless an operator above has kept it.
pub(super) struct ListStack<T> {
    items: Vec<T>,
    list: Option<Arc<Vec<Value>>>,
    /// The length of the prefix already copied to `list`.
    written: usize,
}

/// A sequence of distinct relationships.
#[derive(Default)]
pub(super) struct Trail {
    stack: ListStack<RelationshipId>,
    /// All but the first `UNHASHED`.
    hashed: FxHashSet<RelationshipId>,
}

impl<T> Default for ListStack<T> {
    fn default() -> Self {
        Self { items: Vec::new(), list: None, written: 0 }
    }
}

impl<T> ListStack<T> {
    pub(super) fn push(&mut self, item: T) {
        self.items.push(item);
    }

    pub(super) fn truncate(&mut self, length: usize) {
        self.items.truncate(length);
        self.written = self.written.min(length);
    }

    pub(super) fn write(&mut self, slot: &mut Value, to_value: impl FnMut(&T) -> Value) {
        *slot = Value::Null;
        let shared = self.list.get_or_insert_default();
        if Arc::get_mut(shared).is_none() {
            (*shared, self.written) = (Arc::new(Vec::with_capacity(self.items.len())), 0);
        }
        let list = Arc::make_mut(shared);
        list.truncate(self.written);
        list.extend(self.items[self.written..].iter().map(to_value));
        self.written = self.items.len();
        *slot = Value::List(Arc::clone(shared));
    }
}

impl Trail {
    pub(super) fn len(&self) -> usize {
        self.stack.items.len()
    }

    #[inline]
    pub(super) fn contains(&self, id: RelationshipId) -> bool {
        self.stack.items[..self.len().min(UNHASHED)].contains(&id)
            || (self.len() > UNHASHED && self.hashed.contains(&id))
    }

    #[inline]
    pub(super) fn push(&mut self, id: RelationshipId) {
        if self.len() >= UNHASHED {
            self.hashed.insert(id);
        }
        self.stack.push(id);
    }

    #[inline]
    pub(super) fn truncate(&mut self, length: usize) {
        for id in self.stack.items.iter().skip(length.max(UNHASHED)) {
            self.hashed.remove(id);
        }
        self.stack.truncate(length);
    }

    /// Writes the list of the relationships, and records them as read.
    pub(super) fn write(&mut self, slot: &mut Value, context: &mut Context<'_>) {
        self.stack.write(slot, |id| {
            context.depend_on(|| Read::Relationship(*id));
            Value::Relationship(*id)
        });
    }
}

/// Returns the maximum path length for this row.
pub(super) fn length_max(
    mut max: u64,
    longest: &[Expression],
    row: &mut [Value],
    context: &mut Context<'_>,
) -> Result<u64, ExecError> {
    for bound in longest {
        match bound.evaluate(row, context)? {
            Value::Integer(length) => max = max.min(length.max(0) as u64),
            Value::Float(length) => max = max.min(length as u64),
            _ => {}
        }
    }
    Ok(max)
}
