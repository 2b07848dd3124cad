//! The ids to which a scan is restricted.

use samyama_graph::Value;
use samyama_graph::limits::IDS_MAX;

use crate::ExecError;
use crate::expression::{Context, Expression};

/// The compiled form of [`crate::plan::IdBounds`].
#[derive(Default)]
pub(crate) struct IdBounds {
    pub(crate) lower: Option<Expression>,
    pub(crate) upper: Option<Expression>,
}

/// An inclusive range.
#[derive(Clone, Copy)]
pub(crate) struct IdRange {
    pub(crate) first: u64,
    last: u64,
}

impl IdBounds {
    /// Returns a superset of the ids within the bounds.
    pub(crate) fn range(&self, row: &mut [Value], context: &mut Context<'_>) -> Result<IdRange, ExecError> {
        let mut end = |bound: &Option<Expression>, open: u64| -> Result<u64, ExecError> {
            Ok(match bound.as_ref().map(|bound| bound.evaluate(row, context)).transpose()? {
                Some(Value::Integer(id)) => id.try_into().unwrap_or(0),
                // The cast rounds towards 0, and saturates.
                Some(Value::Float(id)) => id as u64,
                _ => open,
            })
        };
        Ok(IdRange { first: end(&self.lower, 0)?.min(IDS_MAX), last: end(&self.upper, u64::MAX)? })
    }
}

impl IdRange {
    pub(crate) const ALL: Self = Self { first: 0, last: u64::MAX };

    /// Truncates an ascending id list to the range. Returns `next`, the scan's resume position, if it is in
    /// range.
    pub(crate) fn clip<T: Copy>(self, ids: &mut Vec<T>, next: Option<T>, number: fn(T) -> u64) -> Option<T> {
        ids.truncate(ids.partition_point(|id| number(*id) <= self.last));
        next.filter(|id| number(*id) <= self.last)
    }
}
