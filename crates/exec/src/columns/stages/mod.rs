//! Streaming operators of the column runtime, and stage selection.

mod apply;
mod by_row;
mod count_pairs;
mod expand;
mod join;
mod scan;
mod simple;
mod union;
mod unwind;

pub(super) use self::simple::count;

use super::pipeline::Stage;
use super::steps::{PlanStep, StepRole, is_vectorizable};
use super::{Result, RuntimeConfig, sinks};
use crate::expression::Context;
use crate::expression::functions::{Function, lookup};
use crate::plan::{Expression, Operator};

pub(super) type StageResult<'a> = Result<Box<dyn Stage<'a> + 'a>>;

/// Builds the stage for a step. Operators without a vectorized implementation run row by row.
pub(super) fn build<'a>(
    step: &PlanStep<'a>,
    config: RuntimeConfig<'a>,
    context: &mut Context<'a>,
) -> StageResult<'a> {
    use Operator as O;
    let needed = step.required.slots;
    match step.operator {
        // This runtime is read-only, so Eager is a no-op.
        O::Argument(_) | O::Eager(_) => Ok(simple::argument()),
        O::AllNodesScan(o) => {
            Ok(scan::nodes(o.slot, None, scan::id_range(o.ids.as_ref(), context)?, needed, config.graph))
        }
        O::NodeByLabelScan(o) => Ok(scan::nodes(
            o.slot,
            Some(&o.label),
            scan::id_range(o.ids.as_ref(), context)?,
            needed,
            config.graph,
        )),
        O::RelationshipScan(o) => {
            Ok(scan::relationships(o, scan::id_range(o.ids.as_ref(), context)?, needed, config.graph))
        }
        O::Expand(o) if let Some(first) = step.fused_expand => {
            Ok(count_pairs::build([first, o], needed, config.graph))
        }
        O::Expand(o) => Ok(Box::new(expand::ExpandStage::new(o, step.required, config.graph))),
        O::Filter(_) => simple::filter(step, config, context),
        O::Projection(o) => simple::projection(o, needed, config, context),
        O::Unwind(o) if !is_range(&o.list) => unwind::build(o, needed, config, context),
        O::Distinct(o) if step.role() == StepRole::Source => {
            sinks::stage::<sinks::Grouping>(step, &o.input, config, context)
        }
        O::Distinct(o) => Ok(simple::distinct(o, needed)),
        O::Skip(o) => simple::skip(o, config, context),
        O::Limit(o) => simple::limit(o, config, context),
        O::Aggregation(o) => sinks::stage::<sinks::Grouping>(step, &o.input, config, context),
        O::Sort(o) => sinks::stage::<sinks::Sorting>(step, &o.input, config, context),
        O::Union(o) => union::build(o, step, config, context),
        O::Apply(o) if is_vectorizable(&o.right) => apply::build(&o.right, None, step, config, context),
        O::OptionalApply(o) if is_vectorizable(&o.right) => {
            apply::build(&o.right, Some(&o.slots), step, config, context)
        }
        O::HashJoin(o) => {
            join::build(&o.right, &o.right_slots, [&o.left_keys, &o.right_keys], step, config, context)
        }
        O::CartesianProduct(o) => join::build(&o.right, &o.right_slots, [&[], &[]], step, config, context),
        _ => by_row::build(step, config, context),
    }
}

/// Returns whether a list is a call of `range()`, whose numbers the row runtime computes one at a time.
fn is_range(list: &Expression) -> bool {
    matches!(list, Expression::Function { name, .. } if lookup(name).is_some_and(Function::is_range))
}
