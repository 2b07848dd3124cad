//! Translates the expressions of a plan to formulas.

use super::{ByRow, Formula, Kind};
use crate::columns::pipeline::Pipeline;
use crate::columns::steps::{Need, runs_for_chunks};
use crate::columns::{Result, Setting};
use crate::expression::Context;
use crate::functions;
use crate::operators::Builder;
use crate::plan::{Expression, LabelExpression, Operator, SlotSet, SubplanKind, UnaryOperator};

impl<'a> Formula<'a> {
    pub(in crate::columns) fn compile(
        expression: &'a Expression,
        setting: Setting<'a>,
        context: &mut Context<'a>,
    ) -> Result<Self> {
        Ok(Formula {
            kind: kind(expression, setting, context)?,
            used: expression.slots_used(),
            graph: setting.graph,
        })
    }

    pub(in crate::columns) fn compile_all(
        expressions: impl IntoIterator<Item = &'a Expression>,
        setting: Setting<'a>,
        context: &mut Context<'a>,
    ) -> Result<Vec<Self>> {
        expressions.into_iter().map(|expression| Self::compile(expression, setting, context)).collect()
    }

    pub(in crate::columns) fn slot(slot: u32, setting: Setting<'a>) -> Self {
        Formula { kind: Kind::Slot(slot), used: SlotSet::of([&slot]), graph: setting.graph }
    }
}

fn kind<'a>(expression: &'a Expression, setting: Setting<'a>, context: &mut Context<'a>) -> Result<Kind<'a>> {
    use Expression as E;
    if let Some(value) = expression.given(context.parameters) {
        return Ok(Kind::Constant(value.clone()));
    }
    let mut part = |inner| Formula::compile(inner, setting, context).map(Box::new);
    Ok(match expression {
        E::Slot { slot } => Kind::Slot(*slot),
        E::Property { entity, key } => Kind::Property(part(entity)?, key, setting.graph.property_key(key)),
        E::Binary { operator, left, right } => Kind::Binary(*operator, part(left)?, part(right)?),
        E::Unary { operator: UnaryOperator::Not, operand } => Kind::Not(part(operand)?),
        E::Unary { operator: UnaryOperator::IsNull, operand } => Kind::IsNull(part(operand)?, true),
        E::Unary { operator: UnaryOperator::IsNotNull, operand } => Kind::IsNull(part(operand)?, false),
        E::HasLabels { entity, labels: LabelExpression::LabelName { name } }
            if let (E::Slot { slot }, Some(label)) = (&**entity, setting.graph.label(name)) =>
        {
            Kind::HasLabel(*slot, label, by_row(expression, setting, context)?)
        }
        E::Comparison { operands, operators } => {
            Kind::Compare(Formula::compile_all(operands, setting, context)?, operators)
        }
        E::MapLiteral { keys, values } => Kind::Map(keys, Formula::compile_all(values, setting, context)?),
        E::And { operands } => Kind::Connective(Formula::compile_all(operands, setting, context)?, false),
        E::Or { operands } => Kind::Connective(Formula::compile_all(operands, setting, context)?, true),
        E::Case { subject: None, whens, thens, otherwise } => Kind::Case(
            Formula::compile_all(whens, setting, context)?,
            Formula::compile_all(thens.iter().chain(otherwise.as_deref()), setting, context)?,
        ),
        E::Function { name, arguments } if &**name == "coalesce" => {
            Kind::Coalesce(Formula::compile_all(arguments, setting, context)?)
        }
        // The row runtime compiles a test for a type to something faster than a call.
        E::Function { name, arguments }
            if &**name != "is ::"
                && let Some(function) = functions::lookup(name)
                && function.arity.contains(&arguments.len()) =>
        {
            Kind::Function(function, Formula::compile_all(arguments, setting, context)?)
        }
        E::Subplan { kind, input, .. } if is_counted_for_chunks(*kind, input) => {
            let need = Need { slots: SlotSet::NONE, takes_weights: true, takes_all: true };
            Kind::Subplan(*kind, Pipeline::of(input, None, need, setting, context)?)
        }
        E::Once { value, .. } => Kind::Once(by_row(value, setting, context)?, None),
        _ => Kind::ByRow(by_row(expression, setting, context)?),
    })
}

fn by_row(expression: &Expression, setting: Setting<'_>, context: &mut Context<'_>) -> Result<ByRow> {
    let expression = Builder::within(context, None, |builder| builder.compile(expression))?;
    Ok(ByRow { expression, slots: setting.slots, row: Vec::new() })
}

/// A pipeline finds all rows of a subplan, although EXISTS needs only the first. So EXISTS uses one only if it
/// follows a single relationship to new nodes, and tests only their labels and their relationships to known nodes.
fn is_counted_for_chunks(kind: SubplanKind, input: &Operator) -> bool {
    match kind {
        SubplanKind::Count => runs_for_chunks(input),
        SubplanKind::Exists => is_near(input, true),
        SubplanKind::Collect => false,
    }
}

fn is_near(operator: &Operator, may_expand: bool) -> bool {
    match operator {
        Operator::Argument(_) => true,
        Operator::Filter(o) => {
            let is_label = matches!(o.predicate, Expression::HasLabels { .. });
            !o.predicate.has_subplan() && is_near(&o.input, may_expand && is_label)
        }
        Operator::Expand(o) if o.into => is_near(&o.input, may_expand),
        Operator::Expand(o) => may_expand && is_near(&o.input, false),
        _ => false,
    }
}
