//! Concatenates the output of several pipelines.

use super::StageResult;
use crate::columns::chunk::Chunk;
use crate::columns::pipeline::{Pipeline, Stage};
use crate::columns::steps::{PlanStep, Requirements};
use crate::columns::{Result, RuntimeConfig};
use crate::expression::Context;
use crate::plan::{self, SlotSet};

struct UnionStage<'a> {
    plan: &'a plan::Union,
    inputs: Vec<Pipeline<'a>>,
}

pub(super) fn build<'a>(
    plan: &'a plan::Union,
    step: &PlanStep<'a>,
    config: RuntimeConfig<'a>,
    context: &mut Context<'a>,
) -> StageResult<'a> {
    let mut inputs = Vec::new();
    for (at, (input, mapping)) in plan.inputs.iter().zip(&plan.mappings).enumerate() {
        let required = Requirements { slots: SlotSet::new(mapping), ..step.required };
        inputs.push(Pipeline::build(input, step.number_of(at), required, config, context)?);
    }
    Ok(Box::new(UnionStage { plan, inputs }))
}

impl<'a> Stage<'a> for UnionStage<'a> {
    fn feed(&mut self, input: Chunk<'a>, _: &mut Context<'a>) -> Result<()> {
        self.inputs.iter_mut().for_each(|pipeline| pipeline.feed(input.clone()));
        Ok(())
    }

    fn next(&mut self, target_rows: usize, context: &mut Context<'a>) -> Result<Option<Chunk<'a>>> {
        for (input, mapping) in self.inputs.iter_mut().zip(&self.plan.mappings) {
            if let Some(chunk) = input.next(target_rows, context)? {
                let columns = mapping.iter().map(|slot| chunk.column(*slot).clone());
                let columns = self.plan.slots.iter().copied().zip(columns).collect();
                return Ok(Some(Chunk { columns, ..chunk }));
            }
        }
        Ok(None)
    }
}
