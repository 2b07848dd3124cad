//! Stages that return at most one chunk for each chunk of their input.

use samyama_graph::Value;

use super::StageResult;
use crate::columns::chunk::{Chunk, positions, select};
use crate::columns::keys::KeyTable;
use crate::columns::pipeline::Stage;
use crate::columns::steps::{PlanStep, needed_items};
use crate::columns::vectorized::VectorizedExpression;
use crate::columns::{Result, RuntimeConfig};
use crate::expression::Context;
use crate::operators::{OperatorBuilder, row_count};
use crate::plan::{self, SlotSet};

/// A stage that applies a function to each chunk.
struct MapStage<'a, F> {
    function: F,
    output: Option<Chunk<'a>>,
}

impl<'a, F> Stage<'a> for MapStage<'a, F>
where
    F: FnMut(Chunk<'a>, &mut Context<'a>) -> Result<Option<Chunk<'a>>>,
{
    fn feed(&mut self, input: Chunk<'a>, context: &mut Context<'a>) -> Result<()> {
        self.output = (self.function)(input, context)?;
        Ok(())
    }

    fn next(&mut self, _: usize, _: &mut Context<'a>) -> Result<Option<Chunk<'a>>> {
        Ok(self.output.take())
    }
}

pub(super) fn mapped<'a>(
    function: impl FnMut(Chunk<'a>, &mut Context<'a>) -> Result<Option<Chunk<'a>>> + 'a,
) -> Box<dyn Stage<'a> + 'a> {
    Box::new(MapStage { function, output: None })
}

pub(super) fn argument<'a>() -> Box<dyn Stage<'a> + 'a> {
    mapped(|chunk, _| Ok(Some(chunk)))
}

/// Each condition is evaluated only on rows that passed the previous ones.
pub(super) fn filter<'a>(
    step: &PlanStep<'a>,
    config: RuntimeConfig<'a>,
    context: &mut Context<'a>,
) -> StageResult<'a> {
    let (mut conditions, mut needed) = (Vec::new(), step.required.slots);
    for condition in step.conditions.iter().rev() {
        conditions.push((VectorizedExpression::compile(condition, config, context)?, needed));
        needed |= condition.slots_used();
    }
    Ok(mapped(move |mut chunk, context| {
        for (condition, needed) in conditions.iter_mut().rev() {
            let booleans = condition.booleans(&chunk, context)?;
            let selection = select(booleans.len(), |row| booleans[row] == Some(true));
            let Some(rest) = chunk.filter(&selection, *needed) else { return Ok(None) };
            chunk = rest;
        }
        Ok(Some(chunk))
    }))
}

pub(super) fn projection<'a>(
    plan: &'a plan::Projection,
    needed: SlotSet,
    config: RuntimeConfig<'a>,
    context: &mut Context<'a>,
) -> StageResult<'a> {
    let (slots, expressions): (Vec<_>, Vec<_>) = needed_items(plan, needed).unzip();
    let mut compiled = VectorizedExpression::compile_all(expressions, config, context)?;
    Ok(mapped(move |mut chunk, context| {
        // All expressions must see the input, so the slots are written afterwards.
        let columns = VectorizedExpression::evaluate_all(&mut compiled, &chunk, context)?;
        slots.iter().zip(columns).for_each(|(slot, column)| chunk.set(*slot, column));
        Ok(Some(chunk.project(needed)))
    }))
}

pub(super) fn distinct<'a>(plan: &'a plan::Distinct, needed: SlotSet) -> Box<dyn Stage<'a> + 'a> {
    let mut seen = KeyTable::default();
    mapped(move |mut chunk, context| {
        let columns: Vec<_> = plan.slots.iter().map(|slot| chunk.column(*slot)).collect();
        columns.iter().try_for_each(|column| column.check_short())?;
        let inserted = seen.insert(&columns, chunk.rows)?;
        context.memory.track()?;
        chunk.weights = None;
        Ok(chunk.filter(&inserted.new, needed))
    })
}

/// Evaluates the SKIP or LIMIT count.
pub(in crate::columns) fn count(
    expression: &plan::Expression,
    clause: &str,
    config: RuntimeConfig<'_>,
    context: &mut Context<'_>,
) -> Result<usize> {
    let expression = OperatorBuilder::with_context(context, None, |builder| builder.compile(expression))?;
    let count = row_count(&expression, clause, &mut vec![Value::Null; config.slots], context)?;
    Ok(usize::try_from(count).unwrap_or(usize::MAX))
}

pub(super) fn skip<'a>(
    plan: &plan::Skip,
    config: RuntimeConfig<'a>,
    context: &mut Context<'a>,
) -> StageResult<'a> {
    let mut remaining = count(&plan.count, "SKIP", config, context)?;
    Ok(mapped(move |chunk, _| {
        let skipped = remaining.min(chunk.rows);
        remaining -= skipped;
        let rest = positions(skipped..chunk.rows);
        Ok(chunk.filter(&rest, SlotSet::ALL))
    }))
}

struct LimitStage<'a> {
    remaining: usize,
    output: Option<Chunk<'a>>,
}

pub(super) fn limit<'a>(
    plan: &plan::Limit,
    config: RuntimeConfig<'a>,
    context: &mut Context<'a>,
) -> StageResult<'a> {
    Ok(Box::new(LimitStage { remaining: count(&plan.count, "LIMIT", config, context)?, output: None }))
}

impl<'a> Stage<'a> for LimitStage<'a> {
    fn feed(&mut self, input: Chunk<'a>, _: &mut Context<'a>) -> Result<()> {
        let rows = self.remaining.min(input.rows);
        self.remaining -= rows;
        self.output = input.filter(&positions(0..rows), SlotSet::ALL);
        Ok(())
    }

    fn next(&mut self, _: usize, _: &mut Context<'a>) -> Result<Option<Chunk<'a>>> {
        Ok(self.output.take())
    }

    fn input_rows_max(&self) -> usize {
        self.remaining
    }
}
