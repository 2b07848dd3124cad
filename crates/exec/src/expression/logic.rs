//! Three-valued logic, comparisons, and the predicates on strings and lists.

use std::cmp::Ordering;

use samyama_graph::Value;
use samyama_graph::compare::{self, Comparison};

use super::as_list;
use crate::ExecError;
use crate::plan::ComparisonOperator;

/// Returns the truth value of a value; None means null.
///
/// As in Neo4j, an empty list is false, and any other list and every map is true. (The front end already
/// rejects lists and maps if it knows the type.) Any other value is a type error.
pub fn truth(value: &Value) -> Result<Option<bool>, ExecError> {
    match value {
        Value::Boolean(b) => Ok(Some(*b)),
        Value::Null => Ok(None),
        Value::List(items) => Ok(Some(!items.is_empty())),
        Value::Map(_) => Ok(Some(true)),
        other => Err(ExecError::type_error(
            "InvalidArgumentType",
            format!("Type mismatch: expected Boolean but was {}", other.type_name()),
        )),
    }
}

/// Returns whether this condition value passes a WHERE clause.
pub fn is_true(value: &Value) -> Result<bool, ExecError> {
    Ok(truth(value)? == Some(true))
}

pub(super) fn from_truth(truth: Option<bool>) -> Value {
    truth.map_or(Value::Null, Value::Boolean)
}

pub(super) fn xor(a: Option<bool>, b: Option<bool>) -> Option<bool> {
    Some(a? ^ b?)
}

/// Compares two values with an operator. None means null.
pub(crate) fn compare(operator: ComparisonOperator, a: &Value, b: &Value) -> Option<bool> {
    let compare_with = |test: fn(Ordering) -> bool| match compare::compare(a, b) {
        Comparison::Ordered(ordering) => Some(test(ordering)),
        Comparison::Unordered => Some(false),
        Comparison::Null => None,
    };
    // Durations and points are unordered, but `x <= x` still holds.
    let equal = || compare::equals(a, b).filter(|equal| *equal);
    match operator {
        ComparisonOperator::Equal => compare::equals(a, b),
        ComparisonOperator::NotEqual => compare::equals(a, b).map(|equal| !equal),
        ComparisonOperator::Less => compare_with(Ordering::is_lt),
        ComparisonOperator::LessOrEqual => compare_with(Ordering::is_le).or_else(equal),
        ComparisonOperator::Greater => compare_with(Ordering::is_gt),
        ComparisonOperator::GreaterOrEqual => compare_with(Ordering::is_ge).or_else(equal),
    }
}

/// Computes `a IN b`. It is false for an empty list, even if `a` is null. It is null if no element is equal
/// and a comparison gave null.
pub(super) fn list_contains(a: &Value, b: &Value) -> Option<bool> {
    if b.is_null() {
        return None;
    }
    let mut result = Some(false);
    for item in as_list(b) {
        match compare::equals(a, item) {
            Some(true) => return Some(true),
            Some(false) => {}
            None => result = None,
        }
    }
    result
}

/// Applies a predicate to two strings. The result is null if an operand is not a string.
pub(super) fn string_predicate(a: &Value, b: &Value, test: fn(&str, &str) -> bool) -> Value {
    match (a, b) {
        (Value::String(a), Value::String(b)) => Value::Boolean(test(a, b)),
        _ => Value::Null,
    }
}
