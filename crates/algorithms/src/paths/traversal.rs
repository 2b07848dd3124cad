//! The order in which a breadth-first or depth-first search visits nodes.

use std::collections::VecDeque;

use rustc_hash::FxHashSet;
use samyama_exec::ExecError;

use super::{ForestOutput, PathForest};
use crate::adjacency::Topology;
use crate::computation::Computation;
use crate::operands::input;

input! {
    pub struct Traverse<'a> {
        graph: Topology<'a>,
        source: usize,
        targets: Vec<usize>,
        depth_max: Option<usize>,
        is_depth_first: bool,
    }
}

/// Returns one path through all nodes visited up to the first target. The cost of a step is its depth.
pub fn traverse(input: Traverse<'_>, job: &Computation<'_>) -> Result<ForestOutput, ExecError> {
    let (adjacency, source) = (input.graph.adjacency, input.source);
    let (is_depth_first, depth_max) = (input.is_depth_first, input.depth_max);
    let targets = FxHashSet::from_iter(input.targets);
    let (mut visited, mut pending) =
        (vec![false; adjacency.node_count()], VecDeque::from([(source as u32, 0u32)]));
    let (mut forest, mut last) = (PathForest::default(), -1);
    visited[source] = true;
    while let Some((node, depth)) = if is_depth_first { pending.pop_back() } else { pending.pop_front() } {
        job.step(adjacency.degree(node as usize))?;
        last = forest.add_step(node as usize, last, depth.into());
        if targets.contains(&(node as usize)) {
            break;
        }
        if depth_max.is_none_or(|max| (depth as usize) < max) {
            let new = adjacency
                .neighbors(node as usize)
                .iter()
                .filter(|target| !std::mem::replace(&mut visited[**target as usize], true));
            pending.extend(new.map(|target| (*target, depth + 1)));
        }
    }
    forest.ends.push(last);
    Ok(forest.into_output())
}
