//! Blocking operators of the column runtime, which consume all input before returning a row.

mod aggregate;
mod grouping;
mod parallel;
mod sorting;

pub(super) use self::grouping::Grouping;
pub(super) use self::sorting::Sorting;
use super::chunk::{Chunk, positions};
use super::pipeline::{Pipeline, Stage};
use super::stages::StageResult;
use super::steps::{PlanStep, Requirements};
use super::{Result, RuntimeConfig};
use crate::expression::Context;
use crate::plan::{Operator, SlotSet};

/// Collects chunks. Several threads can each fill a sink from one range of the input.
pub(super) trait Sink<'a>: Sized {
    /// A sink's partial result, without its compiled expressions.
    type Part: Send;

    /// `is_first` is true for the sink that receives the start of the input.
    fn new(
        step: &PlanStep<'a>,
        is_first: bool,
        config: RuntimeConfig<'a>,
        context: &mut Context<'a>,
    ) -> Result<Self>;

    fn requirements(step: &PlanStep<'a>) -> Requirements;

    fn add(&mut self, chunk: &Chunk<'a>, context: &mut Context<'a>) -> Result<()>;

    fn into_part(self) -> Self::Part;

    /// Equivalent to adding the rows that produced the partial result.
    fn merge(&mut self, part: Self::Part, context: &mut Context<'a>) -> Result<()>;

    fn finish(self, context: &Context<'a>) -> Result<Chunk<'a>>;
}

/// The stage that fills a sink, and then returns its result in chunks.
struct SinkStage<'a, S> {
    step: PlanStep<'a>,
    /// The input and the sink, until they have run.
    work: Option<(Pipeline<'a>, S)>,
    result: Chunk<'a>,
    at: usize,
}

pub(super) fn stage<'a, S: Sink<'a> + 'a>(
    step: &PlanStep<'a>,
    input: &'a Operator,
    config: RuntimeConfig<'a>,
    context: &mut Context<'a>,
) -> StageResult<'a> {
    let input = Pipeline::build(input, step.number_of(0), S::requirements(step), config, context)?;
    let work = Some((input, S::new(step, true, config, context)?));
    Ok(Box::new(SinkStage { step: step.clone(), work, result: Chunk::default(), at: 0 }))
}

impl<'a, S: Sink<'a>> Stage<'a> for SinkStage<'a, S> {
    fn feed(&mut self, input: Chunk<'a>, context: &mut Context<'a>) -> Result<()> {
        let Some((mut pipeline, mut sink)) = self.work.take() else {
            unreachable!("a sink is never inside a vectorized subquery, so it is fed once");
        };
        pipeline.feed(input);
        parallel::fill(&mut sink, &self.step, &mut pipeline, context)?;
        self.result = sink.finish(context)?;
        Ok(())
    }

    fn next(&mut self, target_rows: usize, _: &mut Context<'a>) -> Result<Option<Chunk<'a>>> {
        if self.at >= self.result.rows {
            self.result = Chunk::default();
            return Ok(None);
        }
        if self.at == 0 && self.result.rows <= target_rows {
            return Ok(Some(std::mem::take(&mut self.result)));
        }
        let rows = positions(self.at..self.result.rows.min(self.at + target_rows));
        self.at += rows.len();
        Ok(Some(self.result.gather(&rows, SlotSet::ALL)))
    }
}
