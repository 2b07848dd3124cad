//! Functions on lists. Some of them also work on strings: `size`, `reverse`, `isEmpty`.

use samyama_graph::Value;

use super::{Function, lenient, strict, wrong_type};
use crate::ExecError;
use crate::expression::arithmetic::add;
use crate::expression::{Context, as_list};

pub(super) const CONCATENATE: &str = "operator ||";

pub(super) static FUNCTIONS: &[Function] = &[
    strict("size", 1..=1, |a, _| match &a[0] {
        Value::List(items) => Ok(Value::Integer(items.len() as i64)),
        Value::String(text) => Ok(Value::Integer(text.chars().count() as i64)),
        Value::Vector(vector) => Ok(Value::Integer(vector.dimension() as i64)),
        other => Err(wrong_type("size", "a List or String", other)),
    })
    .without_copies(),
    strict("isempty", 1..=1, |a, _| match &a[0] {
        Value::List(items) => Ok(Value::Boolean(items.is_empty())),
        Value::Map(map) => Ok(Value::Boolean(map.is_empty())),
        Value::String(text) => Ok(Value::Boolean(text.is_empty())),
        other => Err(wrong_type("isEmpty", "a List, Map or String", other)),
    })
    .without_copies(),
    strict("head", 1..=1, |a, _| Ok(list("head", &a[0])?.first().cloned().unwrap_or_default()))
        .without_copies(),
    strict("last", 1..=1, |a, _| Ok(list("last", &a[0])?.last().cloned().unwrap_or_default()))
        .without_copies(),
    strict("tail", 1..=1, |a, c| {
        let items = as_list(&a[0]);
        c.memory.ensure_list(items.len())?;
        Ok(Value::from(items.get(1..).unwrap_or_default().to_vec()))
    }),
    strict("reverse", 1..=1, |a, c| match &a[0] {
        Value::List(items) => {
            c.memory.ensure_list(items.len())?;
            Ok(Value::from(items.iter().rev().cloned().collect::<Vec<_>>()))
        }
        Value::String(text) => {
            c.memory.ensure_string(text.len())?;
            Ok(Value::from(text.chars().rev().collect::<String>()))
        }
        other => Err(wrong_type("reverse", "a List or String", other)),
    }),
    lenient(CONCATENATE, 2..=usize::MAX, |a, c| {
        a[1..].iter().try_fold(a[0].clone(), |left, right| concatenate(left, right.clone(), c))
    }),
    lenient("range", 2..=3, |a, c| range(a, true, c)),
    // The front end substitutes this for `range` when an argument is statically a float, so that the call
    // fails.
    lenient("range of integers", 2..=3, |a, c| range(a, false, c)),
    strict("apoc.coll.flatten", 1..=2, |a, _| {
        let is_deep = match a.get(1) {
            None => false,
            Some(Value::Boolean(is_deep)) => *is_deep,
            Some(other) => return Err(wrong_type("apoc.coll.flatten", "a Boolean", other)),
        };
        let mut flat = Vec::new();
        for item in list("apoc.coll.flatten", &a[0])? {
            flatten(item, if is_deep { usize::MAX } else { 1 }, &mut flat);
        }
        Ok(Value::from(flat))
    }),
];

/// Computes `left || right`. Unlike `+`, it converts no operand.
pub(crate) fn concatenate(left: Value, right: Value, context: &mut Context<'_>) -> Result<Value, ExecError> {
    context.check_if_long(&left)?;
    context.check_if_long(&right)?;
    match (&left, &right) {
        (Value::String(_) | Value::Null, Value::String(_) | Value::Null)
        | (Value::List(_) | Value::Null, Value::List(_) | Value::Null) => add(left, right, context),
        _ => Err(ExecError::type_error(
            "InvalidArgumentType",
            format!(
                "`||` takes two strings or two lists, got {} and {}",
                left.type_name(),
                right.type_name()
            ),
        )),
    }
}

fn flatten(item: &Value, levels: usize, flat: &mut Vec<Value>) {
    match item {
        Value::List(items) if levels > 0 => {
            items.iter().for_each(|item| flatten(item, levels - 1, flat));
        }
        other => flat.push(other.clone()),
    }
}

pub(super) fn list<'v>(function: &str, value: &'v Value) -> Result<&'v [Value], ExecError> {
    if let Value::List(items) = value { Ok(items) } else { Err(wrong_type(function, "a List", value)) }
}

/// The lazily computed values of `range()`.
pub(crate) struct Range {
    next: i64,
    step: i64,
    /// The remaining count, saturated at `u64::MAX`.
    remaining: u64,
}

impl Range {
    pub(crate) fn remaining(&self) -> u64 {
        self.remaining
    }
}

impl Iterator for Range {
    type Item = i64;

    fn next(&mut self) -> Option<i64> {
        self.remaining = self.remaining.checked_sub(1)?;
        let found = self.next;
        // This can only overflow after the last number, where the result is not used.
        self.next = found.wrapping_add(self.step);
        Some(found)
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        let remaining = usize::try_from(self.remaining).ok();
        (remaining.unwrap_or(usize::MAX), remaining)
    }
}

/// Returns the numbers of `range()` for these arguments.
pub(crate) fn range_of(arguments: &[Value], accepts_floats: bool) -> Result<Range, ExecError> {
    let mut bounds = [0, 0, 1];
    for (bound, argument) in bounds.iter_mut().zip(arguments) {
        *bound = match argument {
            Value::Integer(integer) => *integer,
            Value::Float(float) if accepts_floats => *float as i64,
            other => {
                return Err(ExecError::argument_error(
                    "InvalidArgumentType",
                    format!("range() takes integers, got {}", other.type_name()),
                ));
            }
        };
    }
    let [next, _, step] = bounds;
    let [start, end, wide_step] = bounds.map(i128::from);
    if step == 0 {
        return Err(ExecError::argument_error("NumberOutOfRange", "the step of range() must not be 0"));
    }
    // With 128 bits, the following cannot overflow.
    let is_empty = (end - start).signum() * wide_step.signum() < 0;
    let length = if is_empty { 0 } else { (end - start) / wide_step + 1 };
    Ok(Range { next, step, remaining: u64::try_from(length).unwrap_or(u64::MAX) })
}

/// Returns the numbers as a list. Checks the length before it allocates memory.
fn range(arguments: &[Value], accepts_floats: bool, context: &mut Context<'_>) -> Result<Value, ExecError> {
    let range = range_of(arguments, accepts_floats)?;
    context.memory.ensure_list(usize::try_from(range.remaining()).unwrap_or(usize::MAX))?;
    Ok(Value::from(range.map(Value::Integer).collect::<Vec<_>>()))
}
