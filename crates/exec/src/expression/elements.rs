//! Iterates over the elements of a list, for UNWIND, FOREACH, comprehensions, quantifiers and `reduce`.
//!
//! The numbers of `range()` are computed one at a time, and the list is never created. So
//! `UNWIND range(1, 1000000000000) AS i RETURN i LIMIT 3` costs three rows.
//!
//! As in Neo4j, a value that is not a list is treated as a singleton list, so `[x IN n.tag | x]` works for
//! nodes with one tag and for nodes with a list of tags.

use std::sync::Arc;

use samyama_graph::Value;
use smallvec::SmallVec;

use super::functions::{Range, SplitIter, range_of};
use super::{Context, Expression, ExpressionNode};
use crate::ExecError;

pub(crate) enum Elements {
    List {
        items: Arc<Vec<Value>>,
        at: usize,
    },
    /// The elements of a uniquely owned list, which need no cloning.
    Owned(std::vec::IntoIter<Value>),
    Range(Range),
    /// The lazily computed result of `split`.
    Parts(SplitIter),
    Single(Option<Value>),
}

impl Elements {
    /// Returns None if the value is null.
    pub(crate) fn from_value(value: Value) -> Option<Self> {
        Some(match value {
            Value::Null => return None,
            Value::List(items) => match Arc::try_unwrap(items) {
                Ok(items) => Elements::Owned(items.into_iter()),
                Err(items) => Elements::List { items, at: 0 },
            },
            single => Elements::Single(Some(single)),
        })
    }

    /// Returns the remaining elements, unless they are computed lazily.
    #[inline]
    pub(crate) fn rest(&self) -> &[Value] {
        match self {
            Elements::List { items, at } => &items[*at..],
            Elements::Owned(items) => items.as_slice(),
            Elements::Range(_) | Elements::Parts(_) => &[],
            Elements::Single(value) => value.as_slice(),
        }
    }

    pub(crate) fn remaining(&self) -> u64 {
        match self {
            Elements::Range(range) => range.remaining(),
            Elements::Parts(parts) => parts.remaining() as u64,
            _ => self.rest().len() as u64,
        }
    }
}

impl Iterator for Elements {
    type Item = Value;

    #[inline]
    fn next(&mut self) -> Option<Value> {
        match self {
            Elements::List { items, at } => {
                let item = items.get(*at)?.clone();
                *at += 1;
                Some(item)
            }
            Elements::Owned(items) => items.next(),
            Elements::Range(range) => range.next().map(Value::Integer),
            Elements::Parts(parts) => parts.next(),
            Elements::Single(value) => value.take(),
        }
    }
}

impl ExpressionNode {
    /// Evaluates the expression and returns its elements. Returns None if the value is null.
    pub(super) fn elements(
        &self,
        row: &mut [Value],
        context: &mut Context<'_>,
    ) -> Result<Option<Elements>, ExecError> {
        if let ExpressionNode::Function(function, arguments) = self
            && function.is_range()
        {
            let mut bounds: SmallVec<Value, 3> = SmallVec::new();
            for argument in arguments {
                bounds.push(argument.evaluate(row, context)?);
            }
            return Ok(Some(Elements::Range(range_of(&bounds, true)?)));
        }
        self.evaluate(row, context).map(Elements::from_value)
    }
}

impl Expression {
    pub(crate) fn elements(
        &self,
        row: &mut [Value],
        context: &mut Context<'_>,
    ) -> Result<Option<Elements>, ExecError> {
        self.0.elements(row, context)
    }
}
