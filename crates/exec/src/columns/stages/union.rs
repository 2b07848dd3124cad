//! Concatenates the output of several pipelines.

use super::Built;
use crate::columns::chunk::Chunk;
use crate::columns::pipeline::{Pipeline, Stage};
use crate::columns::steps::{Need, PlanStep};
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
) -> Built<'a> {
    let mut inputs = Vec::new();
    for (at, (input, mapping)) in plan.inputs.iter().zip(&plan.mappings).enumerate() {
        let need = Need { slots: SlotSet::of(mapping), ..step.need };
        inputs.push(Pipeline::of(input, step.number_of(at), need, config, context)?);
    }
    Ok(Box::new(UnionStage { plan, inputs }))
}

impl<'a> Stage<'a> for UnionStage<'a> {
    fn feed(&mut self, input: Chunk<'a>, _: &mut Context<'a>) -> Result<()> {
        self.inputs.iter_mut().for_each(|pipeline| pipeline.feed(input.clone()));
        Ok(())
    }

    fn next(&mut self, wanted: usize, context: &mut Context<'a>) -> Result<Option<Chunk<'a>>> {
        for (input, mapping) in self.inputs.iter_mut().zip(&self.plan.mappings) {
            if let Some(chunk) = input.next(wanted, context)? {
                let columns = mapping.iter().map(|slot| chunk.column(*slot).clone());
                let columns = self.plan.slots.iter().copied().zip(columns).collect();
                return Ok(Some(Chunk { columns, ..chunk }));
            }
        }
        Ok(None)
    }
}
