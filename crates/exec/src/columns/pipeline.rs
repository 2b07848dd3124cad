//! A chain of stages, each consuming the chunks of the previous one.

use std::collections::VecDeque;
use std::ops::Range;

use super::chunk::Chunk;
use super::steps::{PlanStep, Requirements, StepRole, chain};
use super::{Result, RuntimeConfig, stages};
use crate::expression::Context;
use crate::plan::Operator;

/// An operator of the column runtime.
pub(super) trait Stage<'a> {
    /// Takes the next input. It is called only after `next` has returned None.
    fn feed(&mut self, input: Chunk<'a>, context: &mut Context<'a>) -> Result<()>;

    /// Returns about `target_rows` rows, or None if the stage needs more input.
    fn next(&mut self, target_rows: usize, context: &mut Context<'a>) -> Result<Option<Chunk<'a>>>;

    /// Returns an upper bound on the input rows still needed.
    fn input_rows_max(&self) -> usize {
        usize::MAX
    }
}

pub(super) struct Pipeline<'a> {
    pub(super) steps: Vec<PlanStep<'a>>,
    pub(super) config: RuntimeConfig<'a>,
    stages: Vec<Box<dyn Stage<'a> + 'a>>,
    /// Chunks queued for the first stage.
    pub(super) input: VecDeque<Chunk<'a>>,
}

impl<'a> Pipeline<'a> {
    /// Builds the pipeline that ends with `operator`.
    pub(super) fn build(
        operator: &'a Operator,
        number: Option<usize>,
        required: Requirements,
        config: RuntimeConfig<'a>,
        context: &mut Context<'a>,
    ) -> Result<Self> {
        Self::new(chain(operator, number, required, config.graph), config, context)
    }

    pub(super) fn new(
        steps: Vec<PlanStep<'a>>,
        config: RuntimeConfig<'a>,
        context: &mut Context<'a>,
    ) -> Result<Self> {
        let stages = steps.iter().map(|step| stages::build(step, config, context)).collect::<Result<_>>()?;
        Ok(Pipeline { steps, config, stages, input: VecDeque::new() })
    }

    pub(super) fn feed(&mut self, input: Chunk<'a>) {
        self.input.push_back(input);
    }

    /// Returns about `target_rows` rows, or None if the input is exhausted.
    pub(super) fn next(
        &mut self,
        target_rows: usize,
        context: &mut Context<'a>,
    ) -> Result<Option<Chunk<'a>>> {
        let mut input = std::mem::take(&mut self.input);
        let chunk = self.next_in_range(0..self.stages.len(), &mut input, target_rows, context);
        self.input = input;
        chunk
    }

    /// Returns a chunk of full size, for a caller that reads all rows.
    pub(super) fn next_full(&mut self, context: &mut Context<'a>) -> Result<Option<Chunk<'a>>> {
        self.next(self.config.chunks.rows.get(), context)
    }

    /// Like `next`, for a range of stages. The first one reads `input`.
    pub(super) fn next_in_range(
        &mut self,
        stages: Range<usize>,
        input: &mut VecDeque<Chunk<'a>>,
        target_rows: usize,
        context: &mut Context<'a>,
    ) -> Result<Option<Chunk<'a>>> {
        let Some(last) = stages.clone().next_back() else { return Ok(input.pop_front()) };
        let mut requested = target_rows;
        loop {
            if let Some(chunk) = self.run(last, context, |stage, context| stage.next(target_rows, context))? {
                context.steps(chunk.rows)?;
                return Ok(Some(chunk));
            }
            requested = requested.min(self.stages[last].input_rows_max());
            if requested == 0 {
                return Ok(None);
            }
            let Some(chunk) = self.next_in_range(stages.start..last, input, requested, context)? else {
                return Ok(None);
            };
            self.run(last, context, |stage, context| stage.feed(chunk, context).map(|()| None))?;
            // Request more input next time, in case this yields no rows.
            requested = (requested * 2).min(self.config.chunks.rows.get());
        }
    }

    /// Calls a stage, and measures the call if the plan is profiled.
    fn run(
        &mut self,
        at: usize,
        context: &mut Context<'a>,
        work: impl FnOnce(&mut dyn Stage<'a>, &mut Context<'a>) -> Result<Option<Chunk<'a>>>,
    ) -> Result<Option<Chunk<'a>>> {
        let (step, stage) = (&self.steps[at], &mut *self.stages[at]);
        let Some(number) = step.number else { return work(stage, context) };
        context.profile_of(number).excludes_input = step.role() != StepRole::Source;
        context.measure(
            number,
            |context| work(stage, context),
            |chunk| chunk.as_ref().map_or(0, Chunk::total_weight),
        )
    }
}
