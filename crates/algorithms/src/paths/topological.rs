//! Kahn's topological sort.

use samyama_exec::ExecError;

use crate::adjacency::Adjacency;
use crate::computation::Computation;
use crate::operands::input;

input! {
    pub struct TopologicalSort<'a> {
        adjacency: &'a Adjacency,
    }
}

/// Returns the nodes that no cycle reaches, and the length of the longest path to each.
pub fn sort(input: TopologicalSort<'_>, job: &Computation<'_>) -> Result<(Vec<u32>, Vec<f64>), ExecError> {
    let adjacency = input.adjacency;
    let mut incoming = vec![0_usize; adjacency.node_count()];
    adjacency.targets.iter().for_each(|target| incoming[*target as usize] += 1);
    let mut order: Vec<u32> =
        (0..incoming.len() as u32).filter(|node| incoming[*node as usize] == 0).collect();
    let (mut depths, mut next) = (vec![0.0; order.len()], 0);
    // The queue is ordered by depth, so a node's last predecessor is its deepest.
    while let Some(&node) = order.get(next) {
        job.step(adjacency.degree(node as usize))?;
        for &target in adjacency.neighbors(node as usize) {
            incoming[target as usize] -= 1;
            if incoming[target as usize] == 0 {
                order.push(target);
                depths.push(depths[next] + 1.0);
            }
        }
        next += 1;
    }
    Ok((order, depths))
}
