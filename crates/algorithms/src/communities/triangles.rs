//! Per-node triangle counts, ignoring self-loops and parallel relationships.

use samyama_exec::ExecError;

use crate::adjacency::{Adjacency, Topology};
use crate::computation::Computation;
use crate::operands::input;

/// The work per node can be quadratic in its degree.
const CHUNK_NODES: usize = 128;

input! {
    pub struct Triangles<'a> {
        graph: Topology<'a>,
        /// Nodes with a higher degree are excluded and get a count of -1.
        degree_max: usize,
    }
}

/// Returns the triangle counts, the local clustering coefficients and the total.
pub fn triangles(
    input: Triangles<'_>,
    job: &Computation<'_>,
) -> Result<(Vec<i64>, Vec<f64>, usize), ExecError> {
    let (adjacency, degree_max) = (input.graph.adjacency, input.degree_max);
    let count = adjacency.node_count();
    let distinct = |node: usize| adjacency.neighbors(node).chunk_by(u32::eq).map(|run| run[0]);
    // Store each relationship at its lower-degree endpoint, which bounds every list to O(sqrt(m)).
    let degrees: Vec<u32> =
        (0..count).map(|node| adjacency.degree(node).min(u32::MAX as usize) as u32).collect();
    let mut upward = Adjacency::new(false);
    for node in 0..count {
        job.step(adjacency.degree(node))?;
        let is_above = |target: &u32| {
            let degree = degrees[*target as usize];
            degree as usize <= degree_max && (degree, *target as usize) > (degrees[node], node)
        };
        upward.targets.extend(distinct(node).filter(is_above));
        upward.finish_node();
    }
    let new_state = || (vec![false; count], vec![0i64; count]);
    let states = job.in_parallel(
        &mut vec![(); count],
        CHUNK_NODES,
        new_state,
        |(is_neighbor, counts), first, chunk| {
            for node in first..first + chunk.len() {
                let neighbors = upward.neighbors(node);
                neighbors.iter().for_each(|second| is_neighbor[*second as usize] = true);
                for &second in neighbors {
                    for &third in
                        upward.neighbors(second as usize).iter().filter(|third| is_neighbor[**third as usize])
                    {
                        [node, second as usize, third as usize]
                            .into_iter()
                            .for_each(|corner| counts[corner] += 1);
                    }
                }
                neighbors.iter().for_each(|second| is_neighbor[*second as usize] = false);
            }
        },
    )?;
    let sum = |node: usize| states.iter().map(|(_, counts)| counts[node]).sum();
    let counts: Vec<i64> =
        (0..count).map(|node| if adjacency.degree(node) > degree_max { -1 } else { sum(node) }).collect();
    let mut coefficients = vec![0.0; count];
    job.fill(&mut coefficients, |node| {
        // As in GDS, a node with a loop is one of its own neighbors.
        let degree = distinct(node).count() as f64;
        if counts[node] > 0 { 2.0 * counts[node] as f64 / (degree * (degree - 1.0)) } else { 0.0 }
    })?;
    let total = counts.iter().map(|count| (*count).max(0) as usize).sum::<usize>() / 3;
    Ok((counts, coefficients, total))
}
