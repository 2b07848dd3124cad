//! Operators on rows: argument, filter, projection, distinct, skip, limit, unwind, union and eager. Each runs
//! the operator of the same name in `crate::plan`.

use std::collections::VecDeque;

use rustc_hash::FxHashSet;
use samyama_graph::{Equivalent, Value};

use super::scans::lookahead::{Lookahead, WINDOW};
use super::{RowOperator, Source};
use crate::ExecError;
use crate::expression::{Context, Elements, Expression};
use crate::interface::run_state::Barrier;

/// Emits the argument row once.
pub(super) struct Argument {
    pub(super) is_emitted: bool,
}

impl RowOperator for Argument {
    fn restart(&mut self, _: &mut Context<'_>) {
        self.is_emitted = false;
    }

    fn next(&mut self, _: &mut [Value], _: &mut Context<'_>) -> Result<bool, ExecError> {
        Ok(!std::mem::replace(&mut self.is_emitted, true))
    }
}

pub(super) struct Filter {
    pub(super) input: Source,
    pub(super) predicate: Expression,
}

impl RowOperator for Filter {
    fn restart(&mut self, context: &mut Context<'_>) {
        self.input.restart(context);
    }

    fn next(&mut self, row: &mut [Value], context: &mut Context<'_>) -> Result<bool, ExecError> {
        while self.input.next(row, context)? {
            context.step()?;
            if self.predicate.holds(row, context)? {
                return Ok(true);
            }
        }
        Ok(false)
    }
}

pub(super) struct Projection {
    pub(super) input: Source,
    pub(super) slots: Vec<usize>,
    pub(super) expressions: Vec<Expression>,
    pub(super) values: Vec<Value>,
}

impl RowOperator for Projection {
    fn restart(&mut self, context: &mut Context<'_>) {
        self.input.restart(context);
    }

    fn next(&mut self, row: &mut [Value], context: &mut Context<'_>) -> Result<bool, ExecError> {
        if !self.input.next(row, context)? {
            return Ok(false);
        }
        // All expressions must see the input row, so the slots are written afterwards.
        self.values.clear();
        for expression in &self.expressions {
            self.values.push(expression.evaluate(row, context)?);
        }
        for (slot, value) in self.slots.iter().zip(self.values.drain(..)) {
            row[*slot] = value;
        }
        Ok(true)
    }
}

pub(super) struct Distinct {
    pub(super) input: Source,
    pub(super) slots: Vec<usize>,
    pub(super) seen: FxHashSet<Vec<Equivalent>>,
}

impl RowOperator for Distinct {
    fn restart(&mut self, context: &mut Context<'_>) {
        self.input.restart(context);
        self.seen.clear();
    }

    fn next(&mut self, row: &mut [Value], context: &mut Context<'_>) -> Result<bool, ExecError> {
        while self.input.next(row, context)? {
            context.step()?;
            self.slots.iter().try_for_each(|slot| context.check_if_long(&row[*slot]))?;
            let key: Vec<_> = self.slots.iter().map(|slot| Equivalent(row[*slot].clone())).collect();
            if !self.seen.contains(&key) {
                context.memory.track()?;
                self.seen.insert(key);
                return Ok(true);
            }
        }
        Ok(false)
    }
}

/// Evaluates the SKIP, LIMIT or SHORTEST count and checks that it is a non-negative integer.
pub(crate) fn row_count(
    expression: &Expression,
    clause: &str,
    row: &mut [Value],
    context: &mut Context<'_>,
) -> Result<u64, ExecError> {
    match expression.evaluate(row, context)? {
        Value::Integer(count) if count >= 0 => Ok(count as u64),
        Value::Integer(count) => Err(ExecError::syntax_error(
            "NegativeIntegerArgument",
            format!("{clause}: {count} is not a valid value, must be a non-negative integer"),
        )),
        other => Err(ExecError::syntax_error(
            "InvalidArgumentType",
            format!("{clause}: a {} is not a valid value, must be a non-negative integer", other.type_name()),
        )),
    }
}

pub(super) struct Skip {
    pub(super) input: Source,
    pub(super) count: Expression,
    pub(super) is_skipped: bool,
}

impl RowOperator for Skip {
    fn restart(&mut self, context: &mut Context<'_>) {
        self.input.restart(context);
        self.is_skipped = false;
    }

    fn next(&mut self, row: &mut [Value], context: &mut Context<'_>) -> Result<bool, ExecError> {
        if !std::mem::replace(&mut self.is_skipped, true) {
            for _ in 0..row_count(&self.count, "SKIP", row, context)? {
                context.step()?;
                if !self.input.next(row, context)? {
                    return Ok(false);
                }
            }
        }
        self.input.next(row, context)
    }
}

pub(super) struct Limit {
    pub(super) input: Source,
    pub(super) count: Expression,
    /// The input contains a write, so it runs to completion even when the limit is reached.
    pub(super) exhaust: bool,
    /// How many rows may still be returned. None before the first row.
    pub(super) remaining: Option<u64>,
    /// Buffered rows, if the input has been drained.
    pub(super) buffered: VecDeque<Vec<Value>>,
}

impl Limit {
    /// Drains the input and keeps the first `count` rows.
    fn run_to_completion(
        &mut self,
        count: u64,
        row: &mut [Value],
        context: &mut Context<'_>,
    ) -> Result<(), ExecError> {
        let mut barrier = Barrier::default();
        while self.input.next(row, context)? {
            context.step()?;
            if (self.buffered.len() as u64) < count {
                barrier.hold_row(&context.caller.waits.run);
                context.memory.track()?;
                self.buffered.push_back(row.to_vec());
            }
        }
        barrier.release(&context.caller.waits.run);
        Ok(())
    }
}

impl RowOperator for Limit {
    fn restart(&mut self, context: &mut Context<'_>) {
        self.input.restart(context);
        self.remaining = None;
        self.buffered.clear();
    }

    fn next(&mut self, row: &mut [Value], context: &mut Context<'_>) -> Result<bool, ExecError> {
        let remaining = match self.remaining {
            Some(remaining) => remaining,
            None => {
                let count = row_count(&self.count, "LIMIT", row, context)?;
                if self.exhaust {
                    self.run_to_completion(count, row, context)?;
                }
                count
            }
        };
        self.remaining = Some(remaining.saturating_sub(1));
        if self.exhaust {
            return Ok(self.buffered.pop_front().map(|buffered| row.clone_from_slice(&buffered)).is_some());
        }
        Ok(remaining > 0 && self.input.next(row, context)?)
    }
}

pub(super) struct Unwind {
    pub(super) input: Source,
    pub(super) slot: usize,
    pub(super) list: Expression,
    /// The remaining elements for the current input row.
    pub(super) items: Option<Elements>,
    /// None until a list is long enough for it.
    pub(super) lookahead: Option<Lookahead>,
}

impl Unwind {
    /// Prefetches what the next elements need, once for each window of them.
    fn look_ahead(&mut self, context: &Context<'_>) {
        let rest = self.items.as_ref().map_or(&[][..], Elements::rest);
        if rest.len().is_multiple_of(WINDOW)
            && let (Some(window), Some(plan)) = (rest.first_chunk(), context.statement.plan)
        {
            let new = || Lookahead::new(&plan.root().input, self.slot, context.graph());
            self.lookahead.get_or_insert_with(new).prefetch(window, context.graph());
        }
    }
}

impl RowOperator for Unwind {
    fn restart(&mut self, context: &mut Context<'_>) {
        self.input.restart(context);
        self.items = None;
    }

    fn next(&mut self, row: &mut [Value], context: &mut Context<'_>) -> Result<bool, ExecError> {
        loop {
            context.step()?;
            self.look_ahead(context);
            if let Some(item) = self.items.as_mut().and_then(Iterator::next) {
                row[self.slot] = item;
                return Ok(true);
            }
            if !self.input.next(row, context)? {
                return Ok(false);
            }
            self.items = self.list.elements(row, context)?;
        }
    }

    fn count(&mut self, row: &mut [Value], context: &mut Context<'_>) -> Result<u64, ExecError> {
        let mut rows = 0_u64;
        loop {
            rows = rows.saturating_add(self.items.take().map_or(0, |items| items.remaining()));
            context.step()?;
            if !self.input.next(row, context)? {
                return Ok(rows);
            }
            self.items = self.list.elements(row, context)?;
        }
    }
}

pub(super) struct Union {
    pub(super) inputs: Vec<Source>,
    pub(super) mappings: Vec<Vec<usize>>,
    pub(super) slots: Vec<usize>,
    /// The input that is being read.
    pub(super) at: usize,
}

impl RowOperator for Union {
    fn restart(&mut self, context: &mut Context<'_>) {
        self.inputs.iter_mut().for_each(|input| input.restart(context));
        self.at = 0;
    }

    fn next(&mut self, row: &mut [Value], context: &mut Context<'_>) -> Result<bool, ExecError> {
        while let Some(input) = self.inputs.get_mut(self.at) {
            if input.next(row, context)? {
                let values: Vec<_> = self.mappings[self.at].iter().map(|slot| row[*slot].clone()).collect();
                for (slot, value) in self.slots.iter().zip(values) {
                    row[*slot] = value;
                }
                return Ok(true);
            }
            self.at += 1;
        }
        Ok(false)
    }
}

/// A FIFO buffer of copies of the shared row.
#[derive(Default)]
pub(crate) struct Buffer {
    pub(super) rows: VecDeque<Vec<Value>>,
    /// The slots that are not kept.
    dead: Vec<usize>,
}

impl Buffer {
    pub(super) fn new(dead: Vec<usize>) -> Self {
        Self { rows: VecDeque::new(), dead }
    }

    pub(super) fn push(&mut self, row: &[Value], context: &mut Context<'_>) -> Result<(), ExecError> {
        context.memory.track()?;
        let mut buffered = row.to_vec();
        self.dead.iter().for_each(|slot| buffered[*slot] = Value::Null);
        self.rows.push_back(buffered);
        Ok(())
    }

    pub(super) fn pop(&mut self, row: &mut [Value]) -> bool {
        self.rows.pop_front().map(|mut buffered| row.swap_with_slice(&mut buffered)).is_some()
    }

    pub(super) fn clear(&mut self) {
        self.rows.clear();
    }
}

pub(super) struct Eager {
    pub(super) input: Source,
    pub(super) buffer: Buffer,
    pub(super) is_full: bool,
}

impl RowOperator for Eager {
    fn restart(&mut self, context: &mut Context<'_>) {
        self.input.restart(context);
        self.buffer.clear();
        self.is_full = false;
    }

    fn next(&mut self, row: &mut [Value], context: &mut Context<'_>) -> Result<bool, ExecError> {
        if !std::mem::replace(&mut self.is_full, true) {
            let mut barrier = Barrier::default();
            while self.input.next(row, context)? {
                context.step()?;
                barrier.hold_row(&context.caller.waits.run);
                self.buffer.push(row, context)?;
            }
            barrier.release(&context.caller.waits.run);
        }
        Ok(self.buffer.pop(row))
    }
}
