//! Calls a user-defined function on batches of rows.

use std::sync::Arc;

use samyama_graph::Value;

use super::procedure::{CallContext, all_rows};
use super::{RowOperator, Source};
use crate::expression::{Context, Expression};
use crate::interface::run_state::Barrier;
use crate::row_size::row_bytes;
use crate::{ExecError, Read};

/// Batch limits: the row count, and the memory of rows and arguments.
const BATCH_ROWS: usize = 512;
const BATCH_BYTES: usize = 256 << 10;

/// Runs a [`crate::plan::ProcedureCall`] with `is_function`.
pub(super) struct FunctionCall {
    pub(super) input: Source,
    pub(super) name: Arc<str>,
    pub(super) arguments: Vec<Expression>,
    pub(super) slot: usize,
    /// The rest of the batch, with the results.
    pub(super) rows: std::vec::IntoIter<Vec<Value>>,
    pub(super) has_input_ended: bool,
}

impl FunctionCall {
    /// `row` holds the last row of the previous batch, where the input left off.
    fn next_batch(&mut self, row: &mut [Value], context: &mut Context<'_>) -> Result<(), ExecError> {
        let (mut rows, mut calls, mut bytes) = (Vec::new(), Vec::new(), 0);
        let mut barrier = Barrier::default();
        while rows.len() < BATCH_ROWS && bytes < BATCH_BYTES && !self.has_input_ended {
            self.has_input_ended = !self.input.next(row, context)?;
            if !self.has_input_ended {
                let arguments = self.arguments.iter().map(|argument| argument.evaluate(row, context));
                let arguments = arguments.collect::<Result<Vec<_>, _>>()?;
                bytes += row_bytes(arguments.iter().chain(&*row), context)?;
                calls.push(Value::from(arguments));
                rows.push(row.to_vec());
                barrier.hold_row(&context.caller.waits.run);
            }
        }
        barrier.release(&context.caller.waits.run);
        if !rows.is_empty() {
            let function = context.caller.resources.procedure(&self.name);
            let function = function.filter(|found| found.declaration().is_function);
            let function = function.ok_or_else(|| ExecError::procedure_not_found(&self.name))?;
            let mut call = CallContext::new(context, function.declaration());
            let results = all_rows(function.open(&calls, &mut call)?, &mut call)?;
            drop(call);
            if results.len() != rows.len() {
                return Err(ExecError::internal("a function did not return one value for each row"));
            }
            for (row, mut result) in rows.iter_mut().zip(results) {
                row[self.slot] = result.pop().unwrap_or_default();
                context.depend_on_entities(&row[self.slot], Read::existence)?;
            }
        }
        self.rows = rows.into_iter();
        Ok(())
    }
}

impl RowOperator for FunctionCall {
    fn restart(&mut self, context: &mut Context<'_>) {
        self.input.restart(context);
        (self.rows, self.has_input_ended) = Default::default();
    }

    fn next(&mut self, row: &mut [Value], context: &mut Context<'_>) -> Result<bool, ExecError> {
        context.step()?;
        if self.rows.len() == 0 {
            self.next_batch(row, context)?;
        }
        Ok(self.rows.next().map(|mut next| row.swap_with_slice(&mut next)).is_some())
    }
}
