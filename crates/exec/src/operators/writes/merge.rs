//! MERGE: for each row, returns all matches of the pattern or, if there are none, creates the whole pattern.
//! It also finds what it created for earlier rows, because the right side runs again for each row.

use samyama_graph::Value;

use super::create::Pattern;
use super::set::Item;
use crate::ExecError;
use crate::expression::{Context, Expression};
use crate::operators::{RowOperator, Source};

/// Runs [`crate::plan::Merge`].
pub(crate) struct Merge {
    pub(crate) input: Source,
    pub(crate) right: Source,
    pub(crate) pattern: Pattern,
    pub(crate) on_match: Vec<Item>,
    pub(crate) on_create: Vec<Item>,
    pub(crate) not_null: Vec<Expression>,
    /// The matches for the current input row that are still to be returned.
    pub(crate) matches: crate::operators::rows::Buffer,
}

impl Merge {
    /// Returns an error if a property value of the pattern is null.
    fn check(&self, row: &mut [Value], context: &mut Context<'_>) -> Result<(), ExecError> {
        for expression in &self.not_null {
            if expression.evaluate(row, context)?.is_null() {
                return Err(ExecError::semantic_error(
                    "MergeReadOwnWrites",
                    "Cannot merge using a null property value: it would never match and would create a new \
                     entity each time",
                ));
            }
        }
        Ok(())
    }
}

impl RowOperator for Merge {
    fn restart(&mut self, context: &mut Context<'_>) {
        self.input.restart(context);
        self.matches.clear();
    }

    fn next(&mut self, row: &mut [Value], context: &mut Context<'_>) -> Result<bool, ExecError> {
        loop {
            if self.matches.pop(row) {
                return Ok(true);
            }
            self.matches.clear();
            context.step()?;
            if !self.input.next(row, context)? {
                return Ok(false);
            }
            self.check(row, context)?;
            self.right.restart(context);
            // Find all matches before ON MATCH runs, because it could change what matches.
            while context.with_required_reads(|context| self.right.next(row, context))? {
                self.matches.push(row, context)?;
            }
            if self.matches.rows.is_empty() {
                self.pattern.create(row, context)?;
                for item in &self.on_create {
                    item.apply(row, context)?;
                }
                return Ok(true);
            }
            for at in 0..self.matches.rows.len() {
                if self.on_match.is_empty() {
                    break;
                }
                row.clone_from_slice(&self.matches.rows[at]);
                for item in &self.on_match {
                    item.apply(row, context)?;
                }
            }
        }
    }
}
