//! The operators `+ - * / % ^` and unary minus. Integers have 64 bits and never wrap around: an overflow is
//! an error. Floats follow IEEE 754.

use std::sync::Arc;

use samyama_graph::Value;

use super::Context;
use super::functions::{temporal, text};
use super::statement::is_simple;
use crate::ExecError;
use crate::plan::BinaryOperator;

/// Computes `a operator b` for an arithmetic operator.
pub(super) fn arithmetic(
    operator: BinaryOperator,
    a: Value,
    b: Value,
    context: &mut Context<'_>,
) -> Result<Value, ExecError> {
    if operator == BinaryOperator::Add {
        return add(a, b, context);
    }
    let result = match (&a, &b) {
        (Value::Null, Value::Integer(0)) if operator == BinaryOperator::Div => {
            return Err(ExecError::division_by_zero());
        }
        (Value::Null, _) | (_, Value::Null) => return Ok(Value::Null),
        (Value::Integer(x), Value::Integer(y)) => return integers(operator, *x, *y),
        (Value::Integer(x), Value::Float(y)) => floats(operator, *x as f64, *y),
        (Value::Float(x), Value::Integer(y)) => floats(operator, *x, *y as f64),
        (Value::Float(x), Value::Float(y)) => floats(operator, *x, *y),
        _ => return temporal::arithmetic(operator, &a, &b),
    };
    Ok(Value::Float(result))
}

fn integers(operator: BinaryOperator, x: i64, y: i64) -> Result<Value, ExecError> {
    let (result, sign) = match operator {
        BinaryOperator::Sub => (x.checked_sub(y), "-"),
        BinaryOperator::Mul => (x.checked_mul(y), "*"),
        BinaryOperator::Div | BinaryOperator::Mod if y == 0 => return Err(ExecError::division_by_zero()),
        BinaryOperator::Div => (x.checked_div(y), "/"),
        BinaryOperator::Mod => (Some(x.wrapping_rem(y)), "%"), // i64::MIN % -1 is 0
        BinaryOperator::Pow => return Ok(Value::Float(power(x as f64, y as f64))),
        _ => (x.checked_add(y), "+"),
    };
    result.map(Value::Integer).ok_or_else(|| overflow(x, sign, y))
}

#[inline]
pub(crate) fn floats(operator: BinaryOperator, x: f64, y: f64) -> f64 {
    match operator {
        BinaryOperator::Sub => x - y,
        BinaryOperator::Mul => x * y,
        BinaryOperator::Div => x / y,
        BinaryOperator::Mod => x % y,
        BinaryOperator::Pow => power(x, y),
        _ => x + y,
    }
}

/// Computes a power as Java does: NaN if the exponent is NaN, or if it is infinite and the base is 1 or
/// -1. `powf` returns 1 there.
fn power(x: f64, y: f64) -> f64 {
    if y.is_nan() || (y.is_infinite() && x.abs() == 1.0) { f64::NAN } else { x.powf(y) }
}

fn overflow(x: i64, sign: &str, y: i64) -> ExecError {
    ExecError::integer_overflow(format!("Result of {x} {sign} {y} cannot be represented as an integer"))
}

/// Computes `+`. It adds numbers and temporal values, joins strings (also a string with a value that
/// `toString` accepts), joins lists, and adds an element at the start or end of a list.
pub(crate) fn add(a: Value, b: Value, context: &mut Context<'_>) -> Result<Value, ExecError> {
    match (a, b) {
        (Value::Null, _) | (_, Value::Null) => Ok(Value::Null),
        (Value::Integer(x), Value::Integer(y)) => integers(BinaryOperator::Add, x, y),
        (Value::Integer(x), Value::Float(y)) => Ok(Value::Float(x as f64 + y)),
        (Value::Float(x), Value::Integer(y)) => Ok(Value::Float(x + y as f64)),
        (Value::Float(x), Value::Float(y)) => Ok(Value::Float(x + y)),
        (Value::List(x), y) => {
            let tail = if let Value::List(y) = &y { y.as_slice() } else { std::slice::from_ref(&y) };
            context.check_addition(&x, tail)?;
            extend_list(x, tail, context)
        }
        (x, Value::List(y)) => {
            context.memory.ensure_list(y.len() + 1)?;
            context.check_addition(&y, std::slice::from_ref(&x))?;
            let mut items = Vec::with_capacity(y.len() + 1);
            items.push(x);
            items.extend_from_slice(&y);
            Ok(Value::from(items))
        }
        (Value::String(x), Value::String(y)) => concatenate(&x, &y, context),
        (Value::String(x), y) if has_text(&y) => concatenate(&x, &text::to_unquoted(&y), context),
        (x, Value::String(y)) if has_text(&x) => concatenate(&text::to_unquoted(&x), &y, context),
        (x, y) => temporal::arithmetic(BinaryOperator::Add, &x, &y),
    }
}

/// Returns whether `toString` accepts the value.
pub(super) fn has_text(value: &Value) -> bool {
    is_simple(value) && !matches!(value, Value::Bytes(_))
}

fn concatenate(x: &str, y: &str, context: &Context<'_>) -> Result<Value, ExecError> {
    context.memory.ensure_string(x.len() + y.len())?;
    Ok(Value::from([x, y].concat()))
}

/// Appends elements to a list. If nothing else refers to the list, for example because it is the result of
/// another `+`, it is extended in place.
fn extend_list(mut list: Arc<Vec<Value>>, tail: &[Value], context: &Context<'_>) -> Result<Value, ExecError> {
    let length = list.len() + tail.len();
    context.memory.ensure_list(length)?;
    if let Some(items) = Arc::get_mut(&mut list) {
        items.extend_from_slice(tail);
        return Ok(Value::List(list));
    }
    Ok(Value::from([&list[..], tail].concat()))
}

pub(super) fn negate(value: &Value) -> Result<Value, ExecError> {
    match value {
        Value::Null => Ok(Value::Null),
        Value::Float(x) => Ok(Value::Float(-x)),
        Value::Integer(x) => x.checked_neg().map(Value::Integer).ok_or_else(|| overflow(0, "-", *x)),
        Value::Duration(duration) => temporal::negate(duration),
        other => Err(not_a_number(other)),
    }
}

fn not_a_number(value: &Value) -> ExecError {
    ExecError::type_error(
        "InvalidArgumentType",
        format!("Type mismatch: expected Float, Integer or Duration but was {}", value.type_name()),
    )
}
