//! Weakly and strongly connected components.

use samyama_exec::ExecError;

use super::{Seeds, community_ids};
use crate::adjacency::Topology;
use crate::computation::Computation;
use crate::operands::input;

input! {
    pub struct WeakComponents<'a> {
        graph: Topology<'a>,
        seeds: Option<&'a [i64]>,
        /// Only relationships with a greater weight connect their nodes.
        threshold: Option<f64>,
    }
}

pub fn weak(input: WeakComponents<'_>, job: &Computation<'_>) -> Result<Vec<i64>, ExecError> {
    let (graph, seeds) = (input.graph, Seeds::new(input.seeds, job)?);
    let parents = seeds.map_or_else(|| (0..graph.node_count() as u32).collect(), Seeds::partition);
    let components =
        union_find(graph, parents, |_, _, weight| input.threshold.is_none_or(|min| weight > min), job)?;
    Ok(community_ids(&components, seeds))
}

/// Joins the trees of `parents`, in which no parent is greater than its child, along the relationships that `connects` accepts.
/// Returns the first node of the component of each node.
pub fn union_find(
    graph: Topology<'_>,
    mut parents: Vec<u32>,
    connects: impl Fn(usize, usize, f64) -> bool,
    job: &Computation<'_>,
) -> Result<Vec<u32>, ExecError> {
    let root = |parents: &mut [u32], mut node: usize| {
        while parents[node] as usize != node {
            parents[node] = parents[parents[node] as usize];
            node = parents[node] as usize;
        }
        node
    };
    for node in 0..graph.node_count() {
        job.step(graph.adjacency.degree(node))?;
        let mut current = root(&mut parents, node);
        for (target, weight) in graph.edges(node) {
            if parents[target] as usize != current && connects(node, target, weight) {
                let other = root(&mut parents, target);
                parents[current.max(other)] = current.min(other) as u32;
                current = current.min(other);
            }
        }
    }
    (0..parents.len()).for_each(|node| parents[node] = parents[parents[node] as usize]);
    Ok(parents)
}

input! {
    pub struct StrongComponents<'a> {
        graph: Topology<'a>,
    }
}

/// Gabow, "Path-based depth-first search for strong and biconnected components", 2000. Uses an explicit
/// stack, because a path can span the whole graph.
pub fn strong(input: StrongComponents<'_>, job: &Computation<'_>) -> Result<Vec<i64>, ExecError> {
    const NEW: u32 = u32::MAX;
    const DONE: u32 = u32::MAX - 1;
    let adjacency = input.graph.adjacency;
    // `positions` has the index of each node in `open`, and `starts` the indexes at which a component may begin.
    let (mut positions, mut components) =
        (vec![NEW; adjacency.node_count()], vec![0; adjacency.node_count()]);
    let (mut open, mut starts, mut path) = (Vec::<u32>::new(), Vec::new(), Vec::new());
    for root in 0..adjacency.node_count() as u32 {
        let mut entered = (positions[root as usize] == NEW).then_some(root);
        loop {
            job.step(0)?;
            if let Some(node) = entered.take() {
                positions[node as usize] = open.len() as u32;
                starts.push(open.len() as u32);
                open.push(node);
                path.push((node, adjacency.neighbors(node as usize).iter()));
            }
            let Some((node, targets)) = path.last_mut() else { break };
            if let Some(&target) = targets.next() {
                let position = positions[target as usize];
                entered = (position == NEW).then_some(target);
                while starts.pop_if(|start| *start > position).is_some() {}
                continue;
            }
            if let Some(start) = starts.pop_if(|start| *start == positions[*node as usize]) {
                for member in open.drain(start as usize..) {
                    (positions[member as usize], components[member as usize]) = (DONE, *node);
                }
            }
            path.pop();
        }
    }
    Ok(community_ids(&components, None))
}
