//! Extracts operator chains from a plan and computes each operator's required output, top down.

use std::sync::Arc;

use samyama_graph::{Direction, Graph};

use crate::plan::{Expand, Expression, LabelExpression, Operator, PatternDirection, SlotSet};

/// What downstream operators require of an operator's output.
#[derive(Clone, Copy)]
pub(super) struct Requirements {
    pub(super) slots: SlotSet,
    /// Equal rows may come as one row with a weight.
    pub(super) accepts_weights: bool,
    /// All rows will be consumed, so time to first row does not matter.
    pub(super) consumes_all: bool,
}

/// An operator with everything that is needed to build its stage. Each thread builds its own stage from it.
#[derive(Clone)]
pub(super) struct PlanStep<'a> {
    pub(super) operator: &'a Operator,
    /// The number of the operator, if the plan is profiled.
    pub(super) number: Option<usize>,
    pub(super) required: Requirements,
    /// The conditions that a filter has to test.
    pub(super) conditions: Vec<&'a Expression>,
    /// The child expansion, fused into this step if both are only counted.
    pub(super) fused_expand: Option<&'a Expand>,
}

/// How the stage of an operator depends on its input.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum StepRole {
    /// The stage runs its entire subtree, so it starts a pipeline.
    Source,
    /// The stage processes rows independently and can be parallelized.
    EachRow,
    /// The stage keeps state across input rows.
    Stateful,
}

fn role(operator: &Operator) -> StepRole {
    use Operator as O;
    match operator {
        O::Argument(_)
        | O::Aggregation(_)
        | O::Sort(_)
        | O::Union(_)
        | O::SelectPaths(_)
        | O::RunOnGraph(_)
        | O::LoadCsv(_) => StepRole::Source,
        O::Distinct(_) | O::Skip(_) | O::Limit(_) | O::HashJoin(_) | O::CartesianProduct(_) => {
            StepRole::Stateful
        }
        _ => StepRole::EachRow,
    }
}

/// Returns whether a subquery processes rows independently and so can run on a whole chunk.
pub(super) fn is_vectorizable(operator: &Operator) -> bool {
    matches!(operator, Operator::Argument(_))
        || (role(operator) == StepRole::EachRow && operator.input().is_some_and(is_vectorizable))
}

impl PlanStep<'_> {
    pub(super) fn role(&self) -> StepRole {
        match self.operator {
            // This DISTINCT runs as a parallel grouping without aggregates.
            Operator::Distinct(o) if self.required.consumes_all => {
                let others = self.slots_from(&o.input) - SlotSet::new(&o.slots);
                if others == SlotSet::NONE && !o.slots.is_empty() {
                    StepRole::Source
                } else {
                    StepRole::Stateful
                }
            }
            operator => role(operator),
        }
    }

    /// Returns the needed slots that a child writes, or an operator below it.
    pub(super) fn slots_from(&self, child: &Operator) -> SlotSet {
        self.required.slots & child.subtree_slots(Operator::slots_written)
    }

    /// Returns the number of a child, if the plan is profiled. The input is child 0.
    pub(super) fn number_of(&self, child: usize) -> Option<usize> {
        Some(
            self.number?
                + 1
                + self.operator.children()[..child].iter().map(|sibling| sibling.size()).sum::<usize>(),
        )
    }

    /// Returns this operator's input requirements.
    fn input_requirements(&self) -> Requirements {
        let used = match self.operator {
            Operator::Filter(_) => used_by(self.conditions.iter().copied()),
            Operator::Projection(o) => {
                used_by(needed_items(o, self.required.slots).map(|(_, expression)| expression))
            }
            operator => operator.slots_above_input(Operator::slots_used),
        };
        let required = Requirements { slots: self.required.slots | used, ..self.required };
        match self.operator {
            Operator::Distinct(_) => Requirements { accepts_weights: true, ..required },
            Operator::Skip(_) => Requirements { accepts_weights: false, ..required },
            Operator::Limit(_) => Requirements { accepts_weights: false, consumes_all: false, ..required },
            _ => required,
        }
    }
}

pub(super) fn used_by<'e>(expressions: impl IntoIterator<Item = &'e Expression>) -> SlotSet {
    expressions.into_iter().fold(SlotSet::NONE, |set, expression| set | expression.slots_used())
}

/// Yields a projection's items, skipping those that are unused and infallible.
pub(super) fn needed_items(
    projection: &crate::plan::Projection,
    needed: SlotSet,
) -> impl Iterator<Item = (u32, &Expression)> {
    projection.slots.iter().copied().zip(&projection.expressions).filter(move |(slot, expression)| {
        needed.has(*slot) || !matches!(expression, Expression::Slot { .. } | Expression::PathBuild { .. })
    })
}

/// Returns the steps from the nearest source up to `operator`.
pub(super) fn chain<'a>(
    operator: &'a Operator,
    number: Option<usize>,
    required: Requirements,
    graph: &Graph,
) -> Vec<PlanStep<'a>> {
    let mut conditions = Vec::new();
    if let Operator::Filter(filter) = operator {
        add_conjuncts(&filter.predicate, &mut conditions);
        conditions.retain(|condition| !is_redundant(condition, &filter.input, graph));
    }
    let mut step = PlanStep { operator, number, required, conditions, fused_expand: None };
    let mut steps = match operator.input() {
        Some(input) if step.role() != StepRole::Source => {
            chain(input, step.number_of(0), step.input_requirements(), graph)
        }
        _ => Vec::with_capacity(8),
    };
    if let Some((at, first)) = fusable_expand(&steps, &step) {
        steps.truncate(at);
        step.fused_expand = Some(first);
    }
    steps.push(step);
    steps
}

/// Returns the last nontrivial step and its position, if it and `step` are consecutive expansions whose rows
/// are only counted.
fn fusable_expand<'a>(steps: &[PlanStep<'a>], step: &PlanStep<'a>) -> Option<(usize, &'a Expand)> {
    let Operator::Expand(second) = step.operator else { return None };
    let at = steps.iter().rposition(|candidate| {
        !(matches!(candidate.operator, Operator::Filter(_)) && candidate.conditions.is_empty())
    })?;
    let Operator::Expand(first) = steps[at].operator else { return None };
    let written = SlotSet::new(&[first.relationship, first.to, second.relationship, second.to]);
    let is_counted = step.required.accepts_weights && step.required.slots & written == SlotSet::NONE;
    (is_counted && second.from == first.to && !first.into && !second.into).then_some((at, first))
}

fn add_conjuncts<'a>(predicate: &'a Expression, conjuncts: &mut Vec<&'a Expression>) {
    match predicate {
        Expression::And { operands } => operands.iter().for_each(|operand| add_conjuncts(operand, conjuncts)),
        other => conjuncts.push(other),
    }
}

/// Returns whether the count store proves a label test redundant.
///
/// For example, if all `KNOWS` relationships end at a `Person`, then `-[:KNOWS]->(b:Person)` needs no test. The
/// planner cannot decide this, because its plan is also used after the graph has changed.
fn is_redundant(condition: &Expression, input: &Operator, graph: &Graph) -> bool {
    let Expression::HasLabels { entity, labels: LabelExpression::LabelName { name } } = condition else {
        return false;
    };
    let Expression::Slot { slot } = **entity else { return false };
    let (types, direction) = match input {
        Operator::Filter(o) => return is_redundant(condition, &o.input, graph),
        Operator::Expand(o) if o.to == slot => (&o.types, o.direction),
        Operator::VarLengthExpand(o) if o.to == slot && o.min > 0 => (&o.types, o.direction),
        Operator::RelationshipScan(o) if o.end == slot => (&o.types, o.direction),
        Operator::RelationshipScan(o) if o.start == slot => (&o.types, o.direction.reversed()),
        _ => return false,
    };
    // A restricted graph has no precomputed counts.
    !graph.is_restricted()
        && !types.is_empty()
        && types.iter().all(|type_name| all_end_at_label(type_name, direction, name, graph))
}

fn all_end_at_label(type_name: &Arc<str>, direction: PatternDirection, label: &str, graph: &Graph) -> bool {
    let (Some(type_id), Some(label)) = (graph.relationship_type(type_name), graph.label(label)) else {
        return false;
    };
    let all_have_label =
        |dir: &Direction| graph.pattern_count(label, *dir, Some(type_id)) == graph.type_count(type_id);
    direction.reversed().directions().iter().all(all_have_label)
}
