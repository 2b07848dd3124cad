//! Runs a right side once for each input row: Apply, SemiApply and OptionalApply.

use samyama_graph::Value;

use super::{RowOperator, Source};
use crate::ExecError;
use crate::expression::Context;

pub(super) enum ApplyMode {
    /// Every row of the right side.
    Rows,
    /// The input row if the right side has a row; with false, if it has none.
    Semi(bool),
    /// Every row of the right side. If it has none, the input row once, with these slots set to null.
    Optional(Vec<usize>),
}

/// Runs [`crate::plan::Apply`] and the operators like it.
pub(super) struct Apply {
    pub(super) input: Source,
    pub(super) right: Source,
    pub(super) mode: ApplyMode,
    /// The right side may have more rows for the current input row.
    pub(super) is_open: bool,
}

impl RowOperator for Apply {
    fn restart(&mut self, context: &mut Context<'_>) {
        self.input.restart(context);
        self.is_open = false;
    }

    fn next(&mut self, row: &mut [Value], context: &mut Context<'_>) -> Result<bool, ExecError> {
        loop {
            if self.is_open {
                if self.right.next(row, context)? {
                    return Ok(true);
                }
                self.is_open = false;
            }
            context.step()?;
            if !self.input.next(row, context)? {
                return Ok(false);
            }
            self.right.restart(context);
            match &self.mode {
                ApplyMode::Rows => self.is_open = true,
                ApplyMode::Semi(expected) => {
                    if self.right.next(row, context)? == *expected {
                        return Ok(true);
                    }
                }
                ApplyMode::Optional(slots) => {
                    self.is_open = self.right.next(row, context)?;
                    if !self.is_open {
                        slots.iter().for_each(|slot| row[*slot] = Value::Null);
                    }
                    return Ok(true);
                }
            }
        }
    }
}
