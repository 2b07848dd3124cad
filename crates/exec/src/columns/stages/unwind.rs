//! Vectorized UNWIND: evaluates the lists of several rows and flattens them into a column.

use std::collections::VecDeque;

use samyama_graph::Value;

use super::StageResult;
use crate::columns::chunk::{Chunk, positions};
use crate::columns::column::{ChunkColumn, NEW_BYTES_MAX, new_bytes};
use crate::columns::pipeline::Stage;
use crate::columns::vectorized::VectorizedExpression;
use crate::columns::{Result, RuntimeConfig};
use crate::expression::functions::SplitIter;
use crate::expression::{Context, Elements};
use crate::plan::{self, Expression, SlotSet};
use crate::{ExecError, Parameters};

/// Lists are evaluated for this many rows at a time. A whole chunk could need too much memory.
const LISTS_MAX: usize = 32;

struct UnwindStage<'a> {
    /// The list, or the string to split if `delimiter` is set.
    source: VectorizedExpression<'a>,
    delimiter: Option<u8>,
    slot: u32,
    needed: SlotSet,
    input: Chunk<'a>,
    /// The first row of `input` whose list was not computed yet.
    at: usize,
    /// Pending elements and their input rows.
    lists: VecDeque<(u32, Elements)>,
}

pub(super) fn build<'a>(
    plan: &'a plan::Unwind,
    needed: SlotSet,
    config: RuntimeConfig<'a>,
    context: &mut Context<'a>,
) -> StageResult<'a> {
    let (source, delimiter) = match as_split(&plan.list, context.parameters) {
        Some((text, delimiter)) => (text, Some(delimiter)),
        None => (&plan.list, None),
    };
    let (source, input, lists) =
        (VectorizedExpression::compile(source, config, context)?, Chunk::default(), VecDeque::new());
    Ok(Box::new(UnwindStage { source, delimiter, slot: plan.slot, needed, input, at: 0, lists }))
}

/// Recognizes `split(text, ',')` with one ASCII character, whose parts need no list.
fn as_split<'a>(list: &'a Expression, parameters: &Parameters) -> Option<(&'a Expression, u8)> {
    let Expression::Function { name, arguments } = list else { return None };
    let ("split", [text, delimiter]) = (&**name, &arguments[..]) else { return None };
    let Value::String(delimiter) = delimiter.constant_value(parameters)? else { return None };
    let [byte] = delimiter.as_bytes() else { return None };
    Some((text, *byte))
}

impl<'a> UnwindStage<'a> {
    fn compute_lists(&mut self, context: &mut Context<'a>) -> Result<()> {
        let rows = positions(self.at..self.input.rows.min(self.at + LISTS_MAX));
        self.at += rows.len();
        context.steps(rows.len())?;
        let values = self.source.evaluate_for(&self.input, &rows, context)?.into_values(rows.len());
        for (row, value) in rows.into_iter().zip(values) {
            let elements = match (value, self.delimiter) {
                (Value::Null, _) => None,
                (list, None) => Elements::from_value(list),
                (Value::String(text), Some(delimiter)) => {
                    Some(Elements::Parts(SplitIter::new(text, delimiter)))
                }
                // This falls back to the row runtime, which reports the error.
                (_, Some(_)) => {
                    return Err(ExecError::type_error("InvalidArgumentType", "split() takes a String"));
                }
            };
            self.lists.extend(elements.map(|elements| (row, elements)));
        }
        Ok(())
    }
}

impl<'a> Stage<'a> for UnwindStage<'a> {
    fn feed(&mut self, input: Chunk<'a>, _: &mut Context<'a>) -> Result<()> {
        (self.input, self.at) = (input, 0);
        self.lists.clear();
        Ok(())
    }

    fn next(&mut self, target_rows: usize, context: &mut Context<'a>) -> Result<Option<Chunk<'a>>> {
        let (mut column, mut parents, mut bytes) = (ChunkColumn::default(), Vec::new(), 0);
        while parents.len() < target_rows && bytes < NEW_BYTES_MAX {
            let Some((row, elements)) = self.lists.front_mut() else {
                if self.at == self.input.rows {
                    break;
                }
                self.compute_lists(context)?;
                continue;
            };
            match elements.next() {
                Some(element) => {
                    parents.push(*row);
                    bytes += new_bytes(&element, &column);
                    column.push(element);
                }
                None => drop(self.lists.pop_front()),
            }
        }
        if parents.is_empty() {
            return Ok(None);
        }
        context.steps(parents.len())?;
        context.memory.check()?;
        let mut chunk = self.input.repeat(&parents, self.needed);
        chunk.set(self.slot, column);
        Ok(Some(chunk.project(self.needed)))
    }
}
