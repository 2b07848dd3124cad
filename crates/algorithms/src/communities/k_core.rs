//! The greatest k for which a node is in a subgraph whose nodes all have k relationships.
//!
//! Batagelj and Zaveršnik, "An O(m) algorithm for cores decomposition of networks", 2003.

use samyama_exec::ExecError;

use crate::adjacency::Topology;
use crate::computation::Computation;
use crate::operands::input;

input! {
    pub struct KCore<'a> {
        graph: Topology<'a>,
    }
}

pub fn k_core(input: KCore<'_>, job: &Computation<'_>) -> Result<Vec<i64>, ExecError> {
    let adjacency = input.graph.adjacency;
    let count = adjacency.node_count();
    let mut degrees: Vec<usize> = (0..count).map(|node| adjacency.degree(node)).collect();
    // `order` is sorted by remaining degree. `starts` holds the index of the first node of each degree.
    let mut starts = vec![0u32; degrees.iter().max().map_or(0, |degree_max| degree_max + 3)];
    degrees.iter().for_each(|degree| starts[degree + 2] += 1);
    (2..starts.len()).for_each(|degree| starts[degree] += starts[degree - 1]);
    let (mut order, mut positions) = (vec![0u32; count], vec![0u32; count]);
    for (node, degree) in degrees.iter().enumerate() {
        positions[node] = starts[degree + 1];
        order[positions[node] as usize] = node as u32;
        starts[degree + 1] += 1;
    }
    for index in 0..count {
        let node = order[index] as usize;
        job.step(adjacency.degree(node))?;
        let core = degrees[node];
        for &target in adjacency.neighbors(node) {
            let degree = degrees[target as usize];
            if degree > core {
                let (position, first) = (positions[target as usize] as usize, starts[degree] as usize);
                positions.swap(target as usize, order[first] as usize);
                order.swap(position, first);
                starts[degree] += 1;
                degrees[target as usize] -= 1;
            }
        }
    }
    Ok(degrees.into_iter().map(|core| core as i64).collect())
}
