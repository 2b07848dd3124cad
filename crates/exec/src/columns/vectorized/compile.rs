//! Compiles plan expressions to vectorized form.

use super::{ByRow, ExpressionKind, VectorizedExpression};
use crate::columns::pipeline::Pipeline;
use crate::columns::steps::{Requirements, is_vectorizable};
use crate::columns::{Result, RuntimeConfig};
use crate::expression::{Context, functions};
use crate::operators::OperatorBuilder;
use crate::plan::{Expression, LabelExpression, Operator, SlotSet, SubplanKind, UnaryOperator};

impl<'a> VectorizedExpression<'a> {
    pub(in crate::columns) fn compile(
        expression: &'a Expression,
        config: RuntimeConfig<'a>,
        context: &mut Context<'a>,
    ) -> Result<Self> {
        Ok(VectorizedExpression {
            kind: kind(expression, config, context)?,
            used: expression.slots_used(),
            graph: config.graph,
        })
    }

    pub(in crate::columns) fn compile_all(
        expressions: impl IntoIterator<Item = &'a Expression>,
        config: RuntimeConfig<'a>,
        context: &mut Context<'a>,
    ) -> Result<Vec<Self>> {
        expressions.into_iter().map(|expression| Self::compile(expression, config, context)).collect()
    }

    pub(in crate::columns) fn slot(slot: u32, config: RuntimeConfig<'a>) -> Self {
        VectorizedExpression {
            kind: ExpressionKind::Slot(slot),
            used: SlotSet::new([&slot]),
            graph: config.graph,
        }
    }
}

fn kind<'a>(
    expression: &'a Expression,
    config: RuntimeConfig<'a>,
    context: &mut Context<'a>,
) -> Result<ExpressionKind<'a>> {
    use Expression as E;
    if let Some(value) = expression.constant_value(context.parameters) {
        return Ok(ExpressionKind::Constant(value.clone()));
    }
    let mut part = |inner| VectorizedExpression::compile(inner, config, context).map(Box::new);
    Ok(match expression {
        E::Slot { slot } => ExpressionKind::Slot(*slot),
        E::Property { entity, key } => {
            ExpressionKind::Property(part(entity)?, key, config.graph.property_key(key))
        }
        E::Binary { operator, left, right } => ExpressionKind::Binary(*operator, part(left)?, part(right)?),
        E::Unary { operator: UnaryOperator::Not, operand } => ExpressionKind::Not(part(operand)?),
        E::Unary { operator: UnaryOperator::IsNull, operand } => ExpressionKind::IsNull(part(operand)?, true),
        E::Unary { operator: UnaryOperator::IsNotNull, operand } => {
            ExpressionKind::IsNull(part(operand)?, false)
        }
        E::HasLabels { entity, labels: LabelExpression::LabelName { name } }
            if let (E::Slot { slot }, Some(label)) = (&**entity, config.graph.label(name)) =>
        {
            ExpressionKind::HasLabel(*slot, label, by_row(expression, config, context)?)
        }
        E::Comparison { operands, operators } => {
            ExpressionKind::Compare(VectorizedExpression::compile_all(operands, config, context)?, operators)
        }
        E::MapLiteral { keys, values } => {
            ExpressionKind::Map(keys, VectorizedExpression::compile_all(values, config, context)?)
        }
        E::And { operands } => {
            ExpressionKind::Connective(VectorizedExpression::compile_all(operands, config, context)?, false)
        }
        E::Or { operands } => {
            ExpressionKind::Connective(VectorizedExpression::compile_all(operands, config, context)?, true)
        }
        E::Case { subject: None, whens, thens, otherwise } => ExpressionKind::Case(
            VectorizedExpression::compile_all(whens, config, context)?,
            VectorizedExpression::compile_all(thens.iter().chain(otherwise.as_deref()), config, context)?,
        ),
        E::Function { name, arguments } if &**name == "coalesce" => {
            ExpressionKind::Coalesce(VectorizedExpression::compile_all(arguments, config, context)?)
        }
        // The row runtime compiles a type test to something faster than a call.
        E::Function { name, arguments }
            if &**name != "is ::"
                && let Some(function) = functions::lookup(name)
                && function.arity.contains(&arguments.len()) =>
        {
            ExpressionKind::Function(function, VectorizedExpression::compile_all(arguments, config, context)?)
        }
        E::Subplan { kind, input, .. } if is_vectorized_subplan(*kind, input) => {
            let required = Requirements { slots: SlotSet::NONE, accepts_weights: true, consumes_all: true };
            ExpressionKind::Subplan(
                *kind,
                expression,
                Pipeline::build(input, None, required, config, context)?,
            )
        }
        E::Once { value, .. } => ExpressionKind::Once(by_row(value, config, context)?, None),
        _ => ExpressionKind::ByRow(by_row(expression, config, context)?),
    })
}

pub(super) fn by_row(
    expression: &Expression,
    config: RuntimeConfig<'_>,
    context: &mut Context<'_>,
) -> Result<ByRow> {
    let expression = OperatorBuilder::with_context(context, None, |builder| builder.compile(expression))?;
    Ok(ByRow { expression, slots: config.slots, row: Vec::new() })
}

/// A pipeline computes all rows of a subplan, while EXISTS needs only the first. EXISTS is therefore
/// vectorized only for a single hop followed by label tests and expansions into bound nodes.
fn is_vectorized_subplan(kind: SubplanKind, input: &Operator) -> bool {
    match kind {
        SubplanKind::Count => is_vectorizable(input),
        SubplanKind::Exists => is_single_hop(input, true),
        SubplanKind::Collect => false,
    }
}

fn is_single_hop(operator: &Operator, may_expand: bool) -> bool {
    match operator {
        Operator::Argument(_) => true,
        Operator::Filter(o) => {
            let is_label = matches!(o.predicate, Expression::HasLabels { .. });
            !o.predicate.has_subplan() && is_single_hop(&o.input, may_expand && is_label)
        }
        Operator::Expand(o) if o.into => is_single_hop(&o.input, may_expand),
        Operator::Expand(o) => may_expand && is_single_hop(&o.input, false),
        _ => false,
    }
}
