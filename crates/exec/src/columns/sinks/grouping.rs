//! Groups rows by their keys, for an Aggregation or a Distinct.

use super::Sink;
use super::aggregate::{AggregateInput, ColumnAggregate};
use crate::columns::chunk::Chunk;
use crate::columns::column::ChunkColumn;
use crate::columns::keys::KeyTable;
use crate::columns::steps::{PlanStep, Requirements};
use crate::columns::vectorized::VectorizedExpression;
use crate::columns::{Result, RuntimeConfig};
use crate::expression::Context;
use crate::plan::{self, AggregateFunction, Operator};

pub(in crate::columns) struct Grouping<'a> {
    key_slots: &'a [u32],
    keys: Vec<VectorizedExpression<'a>>,
    /// The arguments of each aggregate.
    arguments: Vec<Vec<VectorizedExpression<'a>>>,
    groups: ColumnGroups<'a>,
}

pub(in crate::columns) struct ColumnGroups<'a> {
    keys: KeyTable<'a>,
    aggregates: Vec<ColumnAggregate<'a>>,
}

fn aggregates_of(operator: &Operator) -> &[plan::Aggregate] {
    if let Operator::Aggregation(o) = operator { &o.aggregates } else { &[] }
}

impl<'a> Grouping<'a> {
    /// Returns the group of each row, and creates the groups that are new.
    fn assign_groups(
        &mut self,
        keys: &[&ChunkColumn<'a>],
        rows: usize,
        context: &mut Context<'a>,
    ) -> Result<Vec<u32>> {
        if rows == 0 {
            return Ok(Vec::new());
        }
        let is_constant = keys.iter().all(|key| matches!(key, ChunkColumn::Constant(_)));
        let inserted = self.groups.keys.insert(keys, if is_constant { 1 } else { rows })?;
        context.memory.track()?;
        for aggregate in &mut self.groups.aggregates {
            aggregate.add_groups(inserted.new.len(), context)?;
        }
        Ok(if is_constant { vec![inserted.numbers[0]; rows] } else { inserted.numbers })
    }
}

impl<'a> Sink<'a> for Grouping<'a> {
    type Part = ColumnGroups<'a>;

    fn new(
        step: &PlanStep<'a>,
        is_first: bool,
        config: RuntimeConfig<'a>,
        context: &mut Context<'a>,
    ) -> Result<Self> {
        let (key_slots, keys) = match step.operator {
            Operator::Aggregation(o) => {
                (&o.key_slots, VectorizedExpression::compile_all(&o.keys, config, context)?)
            }
            Operator::Distinct(o) => {
                (&o.slots, o.slots.iter().map(|slot| VectorizedExpression::slot(*slot, config)).collect())
            }
            other => unreachable!("{} does not group rows", other.name()),
        };
        let plans = aggregates_of(step.operator).iter();
        let aggregates = plans.clone().map(|plan| ColumnAggregate::new(plan, is_first)).collect();
        let arguments = plans
            .map(|plan| VectorizedExpression::compile_all(&plan.arguments, config, context))
            .collect::<Result<_>>()?;
        let groups = ColumnGroups { keys: KeyTable::default(), aggregates };
        let mut grouping = Grouping { key_slots, keys, arguments, groups };
        if key_slots.is_empty() {
            // Without keys there is one group, even without rows.
            grouping.assign_groups(&[], 1, context)?;
        }
        Ok(grouping)
    }

    fn requirements(step: &PlanStep<'a>) -> Requirements {
        use AggregateFunction as F;
        // Weights lose the order of repeated rows. A list depends on it, and so does a sum of floats.
        let ignores_order = |aggregate: &plan::Aggregate| {
            aggregate.distinct || matches!(aggregate.function, F::CountStar | F::Count | F::Min | F::Max)
        };
        let accepts_weights = aggregates_of(step.operator).iter().all(ignores_order);
        Requirements { slots: step.operator.slots_used(), accepts_weights, consumes_all: true }
    }

    fn add(&mut self, chunk: &Chunk<'a>, context: &mut Context<'a>) -> Result<()> {
        let keys: Vec<_> =
            self.keys.iter_mut().map(|key| key.evaluate(chunk, context)).collect::<Result<_>>()?;
        keys.iter().try_for_each(|key| key.check_short())?;
        let groups =
            self.assign_groups(&Vec::from_iter(keys.iter().map(|key| &**key)), chunk.rows, context)?;
        for (aggregate, compiled_arguments) in self.groups.aggregates.iter_mut().zip(&mut self.arguments) {
            let arguments = VectorizedExpression::evaluate_all(compiled_arguments, chunk, context)?;
            let plan = aggregate.plan;
            if plan.distinct || matches!(plan.function, AggregateFunction::Min | AggregateFunction::Max) {
                arguments.iter().try_for_each(ChunkColumn::check_short)?;
            }
            aggregate.add(
                AggregateInput { groups: groups.clone(), arguments },
                chunk.weights.as_deref(),
                context,
            )?;
        }
        Ok(())
    }

    fn into_part(self) -> ColumnGroups<'a> {
        self.groups
    }

    fn merge(&mut self, part: ColumnGroups<'a>, context: &mut Context<'a>) -> Result<()> {
        let groups = self.assign_groups(&Vec::from_iter(&part.keys.columns), part.keys.len(), context)?;
        let mut pairs = self.groups.aggregates.iter_mut().zip(part.aggregates);
        pairs.try_for_each(|(aggregate, other)| aggregate.merge(other, &groups, context))
    }

    fn finish(self, _: &Context<'a>) -> Result<Chunk<'a>> {
        let mut result = Chunk::new(self.groups.keys.len());
        self.key_slots
            .iter()
            .zip(self.groups.keys.columns)
            .for_each(|(slot, column)| result.set(*slot, column));
        for aggregate in self.groups.aggregates {
            result.set(aggregate.plan.slot, aggregate.finish()?);
        }
        Ok(result)
    }
}
