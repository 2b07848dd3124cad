//! Expressions that create a list or iterate over one: list literals, comprehensions,
//! quantifiers and `reduce`.
//!
//! The loop variable is a row slot.

use std::mem::take;

use samyama_graph::Value;

use super::functions::concatenate;
use super::{Context, ExpressionNode, apply_binary, logic};
use crate::ExecError;
use crate::limits::LIST_LENGTH_MAX;
use crate::plan::{BinaryOperator, QuantifierKind};
use crate::value_size::checked;

pub(super) fn list_literal(
    items: &[ExpressionNode],
    row: &mut [Value],
    context: &mut Context<'_>,
) -> Result<Value, ExecError> {
    let mut list = Vec::with_capacity(items.len());
    items.iter().try_for_each(|item| push(&mut list, item.evaluate(row, context)?, context))?;
    checked(list)
}

fn push(list: &mut Vec<Value>, item: Value, context: &Context<'_>) -> Result<(), ExecError> {
    context.check_if_long(&item)?;
    if list.len() >= LIST_LENGTH_MAX {
        context.memory.ensure_list(LIST_LENGTH_MAX + 1)?;
    }
    list.push(item);
    context.memory.check()
}

pub(super) fn comprehension(
    slot: usize,
    list: &ExpressionNode,
    predicate: Option<&ExpressionNode>,
    projection: Option<&ExpressionNode>,
    row: &mut [Value],
    context: &mut Context<'_>,
) -> Result<Value, ExecError> {
    let Some(items) = list.elements(row, context)? else { return Ok(Value::Null) };
    let mut list = Vec::new();
    for item in items {
        context.step()?;
        row[slot] = item;
        if let Some(predicate) = predicate
            && !logic::is_true(&predicate.evaluate(row, context)?)?
        {
            continue;
        }
        let value = match projection {
            Some(projection) => projection.evaluate(row, context)?,
            None => row[slot].clone(),
        };
        push(&mut list, value, context)?;
    }
    checked(list)
}

/// Evaluates `all`, `any`, `none` or `single`. It stops as soon as the result is certain: `all` at the
/// first false, `any` at the first true, and so on. The result is null if it is still uncertain at the end
/// because a predicate was null.
pub(super) fn quantifier(
    kind: QuantifierKind,
    slot: usize,
    list: &ExpressionNode,
    predicate: &ExpressionNode,
    row: &mut [Value],
    context: &mut Context<'_>,
) -> Result<Value, ExecError> {
    let Some(items) = list.elements(row, context)? else { return Ok(Value::Null) };
    let (mut hits, mut unknown) = (0_usize, false);
    for item in items {
        context.step()?;
        row[slot] = item;
        match (logic::truth(&predicate.evaluate(row, context)?)?, kind) {
            (Some(false), QuantifierKind::All) | (Some(true), QuantifierKind::None) => {
                return Ok(Value::Boolean(false));
            }
            (Some(true), QuantifierKind::Any) => return Ok(Value::Boolean(true)),
            (Some(true), QuantifierKind::Single) if hits == 1 => return Ok(Value::Boolean(false)),
            (Some(true), _) => hits += 1,
            (Some(false), _) => {}
            (None, _) => unknown = true,
        }
    }
    if unknown {
        return Ok(Value::Null);
    }
    Ok(Value::Boolean(match kind {
        QuantifierKind::All | QuantifierKind::None => true,
        QuantifierKind::Any => false,
        QuantifierKind::Single => hits == 1,
    }))
}

pub(super) fn reduce(
    (accumulator, slot): (usize, usize),
    initial: &ExpressionNode,
    list: &ExpressionNode,
    body: &ExpressionNode,
    row: &mut [Value],
    context: &mut Context<'_>,
) -> Result<Value, ExecError> {
    let initial = initial.evaluate(row, context)?;
    let Some(items) = list.elements(row, context)? else { return Ok(Value::Null) };
    row[accumulator] = initial;
    for item in items {
        context.step()?;
        row[slot] = item;
        let next = body.evaluate(row, context)?;
        row[accumulator] = next;
    }
    Ok(take(&mut row[accumulator]))
}

pub(super) type Append = fn(Value, Value, &mut Context<'_>) -> Result<Value, ExecError>;

/// Returns the body of a `reduce` with [`ExpressionNode::Accumulate`] wherever nothing reads the accumulator afterwards.
pub(super) fn rewrite_accumulator(mut body: ExpressionNode, slot: usize) -> ExpressionNode {
    match &mut body {
        ExpressionNode::Binary(BinaryOperator::Add, left, right) if matches!(**left, ExpressionNode::Slot(source) if source == slot) =>
        {
            let add: Append = |left, right, context| apply_binary(BinaryOperator::Add, left, right, context);
            return ExpressionNode::Accumulate(slot, add, right.clone());
        }
        ExpressionNode::Function(function, operands) if function.is_concatenation() => {
            if let [ExpressionNode::Slot(source), right] = &operands[..]
                && *source == slot
            {
                return ExpressionNode::Accumulate(slot, concatenate, Box::new(right.clone()));
            }
        }
        ExpressionNode::SearchedCase(branches, otherwise)
        | ExpressionNode::SimpleCase(_, branches, otherwise) => {
            for result in branches.iter_mut().map(|(_, then)| then).chain(otherwise.as_deref_mut()) {
                *result = rewrite_accumulator(std::mem::replace(result, ExpressionNode::Slot(slot)), slot);
            }
        }
        _ => {}
    }
    body
}

pub(super) fn accumulate(
    slot: usize,
    append: Append,
    value: &ExpressionNode,
    row: &mut [Value],
    context: &mut Context<'_>,
) -> Result<Value, ExecError> {
    let value = value.evaluate(row, context)?;
    append(take(&mut row[slot]), value, context)
}
