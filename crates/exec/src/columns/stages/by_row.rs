//! Runs an operator of the row runtime once for each row of a chunk, and collects its rows in columns.

use samyama_graph::Value;

use super::StageResult;
use crate::columns::chunk::Chunk;
use crate::columns::column::{NEW_BYTES_MAX, new_bytes};
use crate::columns::pipeline::Stage;
use crate::columns::steps::{PlanStep, StepRole};
use crate::columns::{Result, RuntimeConfig};
use crate::expression::Context;
use crate::operators::{OperatorBuilder, Source};
use crate::plan::{Operator, SlotSet};

struct ByRow<'a> {
    source: Source,
    row: Vec<Value>,
    /// The operator's input slots, output slots and pass-through slots.
    used: SlotSet,
    written: SlotSet,
    passed: SlotSet,
    input: Chunk<'a>,
    at: usize,
    /// The operator may have more rows for the input row `at`.
    is_open: bool,
}

pub(super) fn build<'a>(
    step: &PlanStep<'a>,
    config: RuntimeConfig<'a>,
    context: &mut Context<'a>,
) -> StageResult<'a> {
    let (operator, needed) = (step.operator, step.required.slots);
    let input = operator.input().filter(|_| step.role() != StepRole::Source);
    let collect_slots = if input.is_some() { Operator::slots_above_input } else { Operator::subtree_slots };
    let written = collect_slots(operator, Operator::slots_written) & needed;
    Ok(Box::new(ByRow {
        source: OperatorBuilder::with_context(context, step.number_of(0), |builder| {
            builder.build_stage(operator, input, needed)
        })?,
        row: vec![Value::Null; config.slots],
        used: collect_slots(operator, Operator::slots_used),
        written,
        passed: needed - written,
        input: Chunk::default(),
        at: 0,
        is_open: false,
    }))
}

impl<'a> Stage<'a> for ByRow<'a> {
    fn feed(&mut self, input: Chunk<'a>, _: &mut Context<'a>) -> Result<()> {
        (self.input, self.at) = (input, 0);
        Ok(())
    }

    fn next(&mut self, target_rows: usize, context: &mut Context<'a>) -> Result<Option<Chunk<'a>>> {
        if self.at == self.input.rows {
            return Ok(None);
        }
        let (mut columns, mut parents, mut bytes) = (Chunk::empty(self.written).columns, Vec::new(), 0);
        while self.at < self.input.rows && parents.len() < target_rows && bytes < NEW_BYTES_MAX {
            if !self.is_open {
                self.input.load(self.at, self.used, &mut self.row);
                self.source.restart(context);
            }
            self.is_open = self.source.next(&mut self.row, context)?;
            if !self.is_open {
                self.at += 1;
                continue;
            }
            parents.push(self.at as u32);
            for (slot, column) in &mut columns {
                let value = &self.row[*slot as usize];
                bytes += new_bytes(value, column);
                column.push(value.clone());
            }
        }
        context.memory.check()?;
        let mut chunk = self.input.repeat(&parents, self.passed);
        chunk.columns.append(&mut columns);
        Ok((chunk.rows > 0).then_some(chunk))
    }
}
