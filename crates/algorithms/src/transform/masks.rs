//! Evaluates filters. A mask has 1 or 0 for each node or relationship. An array of length 1 is a constant.

use std::cmp::Ordering;

use samyama_exec::ExecError;
use samyama_graph::Value;
use samyama_graph::compare::{Comparison, compare};

use crate::adjacency::Adjacency;
use crate::array::Array;
use crate::computation::Computation;
use crate::operands::input;

input! {
    pub struct FromNumbers<'a> {
        numbers: Vec<&'a Value>,
    }
}

pub fn from_numbers(input: FromNumbers<'_>, job: &Computation<'_>) -> Result<Array, ExecError> {
    Array::from_property(input.numbers.into_iter().cloned().collect())
        .map_err(|_| job.failed("expected numbers"))
}

input! {
    pub struct Combine<'a> {
        count: usize,
        left: &'a Array,
        /// A comparison, which is false for NaN, or AND or OR of two masks.
        operator: &'a str,
        right: &'a Array,
    }
}

pub fn combine(input: Combine<'_>, job: &Computation<'_>) -> Result<Vec<i64>, ExecError> {
    let Combine { count, left, operator, right } = input;
    let [if_less, if_equal, if_greater] = ['<', '=', '>'].map(|sign| i64::from(operator.contains(sign)));
    let mut mask = vec![0; count];
    job.fill(&mut mask, |index| {
        match (operator, [left, right].map(|side| side.value(index.min(side.len() - 1)))) {
            ("AND", [Value::Integer(left), Value::Integer(right)]) => left & right,
            ("OR", [Value::Integer(left), Value::Integer(right)]) => left | right,
            (_, [left, right]) => match compare(&left, &right) {
                Comparison::Ordered(Ordering::Less) => if_less,
                Comparison::Ordered(Ordering::Equal) => if_equal,
                Comparison::Ordered(Ordering::Greater) => if_greater,
                _ => 0,
            },
        }
    })?;
    Ok(mask)
}

input! {
    pub struct MaskPositions<'a> {
        mask: &'a [i64],
    }
}

pub fn positions(input: MaskPositions<'_>) -> Vec<i64> {
    (0..).zip(input.mask).filter(|(_, flag)| **flag != 0).map(|(position, _)| position).collect()
}

input! {
    pub struct FilterRelationships<'a> {
        adjacency: &'a Adjacency,
        /// The sorted positions of the nodes that remain.
        positions: &'a [i64],
        mask: &'a [i64],
    }
}

/// Returns the remaining relationships between the renumbered nodes, and their former indexes.
pub fn relationships(
    input: FilterRelationships<'_>,
    job: &Computation<'_>,
) -> Result<(Adjacency, Vec<i64>), ExecError> {
    let FilterRelationships { adjacency, positions, mask } = input;
    let (mut filtered, mut indexes) = (Adjacency::new(adjacency.is_undirected), Vec::new());
    for &node in positions {
        job.step(adjacency.degree(node as usize))?;
        for index in adjacency.range(node as usize).filter(|index| mask[*index] != 0) {
            if let Ok(target) = positions.binary_search(&adjacency.targets[index].into()) {
                filtered.targets.push(target as u32);
                indexes.push(index as i64);
            }
        }
        filtered.finish_node();
    }
    filtered.targets.shrink_to_fit();
    Ok((filtered, indexes))
}
