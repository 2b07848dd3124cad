//! Sorts rows by orderability. The sort is stable. With a limit, only the first rows are kept.

use samyama_graph::Value;

use super::rows::row_count;
use super::sorter::Sorter;
use super::{RowOperator, Source};
use crate::ExecError;
use crate::expression::{Context, Expression};
use crate::interface::run_state::Barrier;

/// Runs [`crate::plan::Sort`].
pub(super) struct Sort {
    pub(super) input: Source,
    pub(super) keys: Vec<Expression>,
    pub(super) descending: Vec<bool>,
    pub(super) limit: Option<Expression>,
    pub(super) presorted: bool,
    pub(super) dead: Vec<usize>,
    /// Each record has the sort keys, and then the whole row.
    pub(super) sorted: Option<Sorter>,
}

impl Sort {
    fn run(&mut self, row: &mut [Value], context: &mut Context<'_>) -> Result<(), ExecError> {
        let limit = match &self.limit {
            None => usize::MAX,
            Some(limit) => match row_count(limit, "LIMIT", row, context) {
                // SKIP + LIMIT overflowed, which is effectively no limit.
                Err(error) if error.detail == "IntegerOverflow" => usize::MAX,
                count => usize::try_from(count?).unwrap_or(usize::MAX),
            },
        };
        let sorter = self.sorted.insert(Sorter::new(self.descending.clone(), limit));
        let (mut rows, mut last_key) = (0, Value::Null);
        let mut barrier = Barrier::default();
        while self.input.next(row, context)? {
            context.step()?;
            barrier.hold_row(&context.caller.waits.run);
            let mut record = Vec::with_capacity(self.keys.len() + row.len());
            for key in &self.keys {
                record.push(key.evaluate(row, context)?);
            }
            if let Some(key) = record.first().filter(|_| self.presorted) {
                if rows >= limit && *key != last_key {
                    break;
                }
                (rows, last_key) = (rows + 1, key.clone());
            }
            record.extend_from_slice(row);
            self.dead.iter().for_each(|slot| record[self.keys.len() + slot] = Value::Null);
            sorter.push(record, context)?;
        }
        barrier.release(&context.caller.waits.run);
        sorter.finish(context)
    }
}

impl RowOperator for Sort {
    fn restart(&mut self, context: &mut Context<'_>) {
        self.input.restart(context);
        self.sorted = None;
    }

    fn next(&mut self, row: &mut [Value], context: &mut Context<'_>) -> Result<bool, ExecError> {
        if self.sorted.is_none() {
            self.run(row, context)?;
        }
        let Some(mut record) = self.sorted.as_mut().map_or(Ok(None), Sorter::pop)? else { return Ok(false) };
        // Merging the runs of a file compares keys, too.
        record[..self.keys.len()].iter().try_for_each(|key| context.check_if_long(key))?;
        row.swap_with_slice(&mut record[self.keys.len()..]);
        Ok(true)
    }
}
