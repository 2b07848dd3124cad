//! The simple conditions in the filters above a node scan. With them, a scan records the same predicate as an index seek.

use std::cmp::Ordering;
use std::sync::Arc;

use samyama_graph::compare::{Comparison, compare, equals};
use samyama_graph::{Bound, IndexRange, Value};

use super::read::Lookup;
use crate::limits::{READ_BOUND_BYTES_MAX, READ_LIST_MAX};
use crate::plan::{BinaryOperator, ComparisonOperator, Expression, Operator};
use crate::value_size::value_bytes;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum ConditionKind {
    Equal,
    In,
    Lower { is_included: bool },
    Upper { is_included: bool },
    Prefix,
}

/// Compares a property of the scanned node with a value that is the same for all nodes.
pub(crate) struct ScanCondition<V> {
    pub(crate) key: Arc<str>,
    pub(crate) kind: ConditionKind,
    pub(crate) value: V,
}

/// Returns the leading simple conditions of the filters above a node scan. They cannot raise errors, so
/// skipping nonmatching nodes has no visible effect.
pub(crate) fn scan_conditions(mut operator: &Operator) -> Vec<ScanCondition<&Expression>> {
    let mut predicates = Vec::new();
    let slot = loop {
        match operator {
            Operator::Filter(filter) if predicates.len() < READ_LIST_MAX => {
                predicates.push(&filter.predicate);
                operator = &filter.input;
            }
            Operator::AllNodesScan(scan) => break scan.slot,
            Operator::NodeByLabelScan(scan) => break scan.slot,
            _ => return Vec::new(),
        }
    };
    let mut found = Vec::new();
    predicates.into_iter().rev().try_for_each(|predicate| collect(predicate, slot, &mut found));
    found.truncate(READ_LIST_MAX);
    found
}

/// Returns None at the first part that is not simple.
fn collect<'p>(
    predicate: &'p Expression,
    node: u32,
    found: &mut Vec<ScanCondition<&'p Expression>>,
) -> Option<()> {
    let is_node = |entity: &Expression| matches!(entity, Expression::Slot { slot } if *slot == node);
    let condition = |property: &Expression, kind, value: &'p Expression| match property {
        Expression::Property { entity, key } if is_node(entity) && is_invariant(value, node) => {
            Some(ScanCondition { key: Arc::clone(key), kind, value })
        }
        _ => None,
    };
    match predicate {
        Expression::HasLabels { entity, .. } if is_node(entity) => {}
        Expression::And { operands } => {
            operands.iter().try_for_each(|operand| collect(operand, node, found))?
        }
        Expression::Binary { operator: BinaryOperator::StartsWith, left, right } => {
            found.push(condition(left, ConditionKind::Prefix, right)?)
        }
        Expression::Binary { operator: BinaryOperator::In, left, right } => {
            found.push(condition(left, ConditionKind::In, right)?)
        }
        Expression::Comparison { operands, operators } => {
            for (pair, operator) in operands.windows(2).zip(operators) {
                let (forward, mirrored) = kinds_of(*operator)?;
                found.push(
                    condition(&pair[0], forward, &pair[1])
                        .or_else(|| condition(&pair[1], mirrored, &pair[0]))?,
                );
            }
        }
        _ => return None,
    }
    Some(())
}

/// Returns the condition kinds for a property as the left operand and as the right operand.
fn kinds_of(operator: ComparisonOperator) -> Option<(ConditionKind, ConditionKind)> {
    use ComparisonOperator::*;
    let is_included = matches!(operator, LessOrEqual | GreaterOrEqual);
    let (lower, upper) = (ConditionKind::Lower { is_included }, ConditionKind::Upper { is_included });
    match operator {
        Equal => Some((ConditionKind::Equal, ConditionKind::Equal)),
        Less | LessOrEqual => Some((upper, lower)),
        Greater | GreaterOrEqual => Some((lower, upper)),
        NotEqual => None,
    }
}

fn is_invariant(value: &Expression, node: u32) -> bool {
    match value {
        Expression::Literal { .. } | Expression::Parameter { .. } | Expression::AutoParameter { .. } => true,
        Expression::Slot { slot } => *slot != node,
        Expression::ListLiteral { items } => items.iter().all(|item| is_invariant(item, node)),
        Expression::Property { entity: inner, .. } | Expression::Once { value: inner, .. } => {
            is_invariant(inner, node)
        }
        _ => false,
    }
}

/// Combines the equalities, and the bounds on one more key. `evaluate` returns None for an unknown value, which ends the list.
/// Returns one lookup for each value of the first IN. All have the same keys.
pub(crate) fn lookups_of<V>(
    conditions: &[ScanCondition<V>],
    mut evaluate: impl FnMut(&V) -> Option<Value>,
) -> Vec<Lookup> {
    let mut choices = None;
    let (mut keys, mut bounded, mut range) = (Vec::new(), None, IndexRange::default());
    for ScanCondition { key, kind, value } in conditions {
        let bytes_max = READ_BOUND_BYTES_MAX * if *kind == ConditionKind::In { READ_LIST_MAX } else { 1 };
        let Some(value) = evaluate(value).filter(|value| value_bytes(value) <= bytes_max) else {
            break;
        };
        let bound =
            |is_included, value| if is_included { Bound::Included(value) } else { Bound::Excluded(value) };
        if !matches!(kind, ConditionKind::Equal | ConditionKind::In) && *bounded.get_or_insert(key) != key {
            continue;
        }
        match (*kind, value) {
            (ConditionKind::Equal, value) => {
                keys.push(Arc::clone(key));
                range.equal.push(value);
            }
            (ConditionKind::In, Value::List(items)) if choices.is_none() && items.len() <= READ_LIST_MAX => {
                choices = Some((key, items))
            }
            // The filter may fail here, also for nodes that later conditions would skip.
            (ConditionKind::In, _) => break,
            (ConditionKind::Lower { is_included }, value) => range.lower = bound(is_included, value),
            (ConditionKind::Upper { is_included }, value) => range.upper = bound(is_included, value),
            (ConditionKind::Prefix, Value::String(prefix)) => range.prefix = Some(prefix),
            (ConditionKind::Prefix, _) => {}
        }
    }
    keys.extend(choices.iter().map(|(key, _)| *key).chain(bounded).cloned());
    let lookup = Lookup { keys: keys.into(), range };
    let Some((_, items)) = choices else { return vec![lookup] };
    let with_item = |item: &Value| {
        let mut lookup = lookup.clone();
        lookup.range.equal.push(item.clone());
        lookup
    };
    items.iter().map(with_item).collect()
}

/// Returns whether the values of an index's keys are in the range under Cypher's comparisons.
pub(crate) fn satisfies(values: &[Value], range: &IndexRange) -> bool {
    !values.iter().any(Value::is_null)
        && range.equal.iter().zip(values).all(|(expected, value)| equals(expected, value) == Some(true))
        && values.get(range.equal.len()).is_none_or(|value| is_within_bounds(value, range))
}

pub(super) fn is_within_bounds(value: &Value, range: &IndexRange) -> bool {
    if let Some(prefix) = &range.prefix {
        return matches!(value, Value::String(text) if text.starts_with(prefix.as_ref()));
    }
    let side = |bound: &Bound, expected: Ordering| match bound {
        Bound::Unbounded => true,
        Bound::Included(limit) => match compare(value, limit) {
            Comparison::Ordered(ordering) => ordering != expected.reverse(),
            _ => equals(value, limit) == Some(true),
        },
        Bound::Excluded(limit) => compare(value, limit) == Comparison::Ordered(expected),
    };
    side(&range.lower, Ordering::Greater) && side(&range.upper, Ordering::Less)
}
