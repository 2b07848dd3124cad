//! Keeps the shortest of the paths that satisfy the conditions of an `allShortestPaths`. The input has the
//! shortest paths first.

use samyama_graph::Value;

use crate::ExecError;
use crate::expression::{Context, Expression};
use crate::operators::{RowOperator, Source};

/// Runs [`crate::plan::SelectPaths`].
pub(crate) struct SelectPaths {
    pub(crate) input: Source,
    pub(crate) length: Expression,
    pub(crate) slot: usize,
    pub(crate) shortest: Option<Value>,
}

impl RowOperator for SelectPaths {
    fn restart(&mut self, context: &mut Context<'_>) {
        self.input.restart(context);
        self.shortest = None;
    }

    fn next(&mut self, row: &mut [Value], context: &mut Context<'_>) -> Result<bool, ExecError> {
        row[self.slot] = self.shortest.clone().unwrap_or_default();
        if !self.input.next(row, context)? {
            return Ok(false);
        }
        let length = self.length.evaluate(row, context)?;
        Ok(*self.shortest.get_or_insert_with(|| length.clone()) == length)
    }
}
