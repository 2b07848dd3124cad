//! The order in which a breadth-first or depth-first search visits nodes.

use std::collections::VecDeque;

use rustc_hash::FxHashSet;

use super::PathForest;
use crate::Outputs;
use crate::computation::Computation;
use crate::operands::{Operand, Operands};

/// Takes whether it `is_depth_first`, a `depth_max` or null, and `targets`. It ends at the first target. Returns a forest with one
/// path through all visited nodes, in which the cost of a step is its depth.
pub fn traverse(given: &Operands, job: &Computation<'_>) -> Outputs {
    let (adjacency, source) = (given["graph"].topology()?.adjacency, given["source"].count()?);
    let (is_depth_first, depth_max) =
        (given["is_depth_first"].flag()?, given["depth_max"].optional(Operand::count)?);
    let targets = FxHashSet::from_iter(given["targets"].each(Operand::count)?);
    let (mut is_seen, mut pending) =
        (vec![false; adjacency.node_count()], VecDeque::from([(source as u32, 0u32)]));
    let (mut forest, mut last) = (PathForest::default(), -1);
    is_seen[source] = true;
    while let Some((node, depth)) = if is_depth_first { pending.pop_back() } else { pending.pop_front() } {
        job.step(adjacency.degree(node as usize))?;
        last = forest.add_step(node as usize, last, depth.into());
        if targets.contains(&(node as usize)) {
            break;
        }
        if depth_max.is_none_or(|most| (depth as usize) < most) {
            let new = adjacency
                .neighbors(node as usize)
                .iter()
                .filter(|target| !std::mem::replace(&mut is_seen[**target as usize], true));
            pending.extend(new.map(|target| (*target, depth + 1)));
        }
    }
    forest.ends.push(last);
    forest.into_outputs()
}
