//! The inverse of the mean distance from the nodes that can reach a node.
//!
//! One breadth-first search serves 64 sources (Then et al., "The more the merrier: efficient multi-source graph traversal", 2014).

use samyama_exec::ExecError;

use crate::adjacency::{Adjacency, Topology};
use crate::computation::Computation;
use crate::operands::input;

const SOURCES: usize = u64::BITS as usize;

input! {
    pub struct Closeness<'a> {
        graph: Topology<'a>,
        /// Scales a score by the fraction of the graph that reaches the node.
        is_wasserman_faust: bool,
    }
}

pub fn closeness(input: Closeness<'_>, job: &Computation<'_>) -> Result<Vec<f64>, ExecError> {
    let (adjacency, is_scaled) = (input.graph.adjacency, input.is_wasserman_faust);
    let count = adjacency.node_count();
    let search =
        |sums: &mut DistanceSums, first: usize, sources: &mut [()]| sums.add(adjacency, first, sources.len());
    let sums = job.in_parallel(&mut vec![(); count], SOURCES, || DistanceSums::new(count), search)?;
    let score = |node: usize| {
        let [sources, distance] =
            [0, 1].map(|part| sums.iter().map(|partial| partial.sums[node][part]).sum::<u64>() as f64);
        let scale = if is_scaled { sources / (count - 1) as f64 } else { 1.0 };
        if distance > 0.0 { sources / distance * scale } else { 0.0 }
    };
    Ok((0..count).map(score).collect())
}

struct DistanceSums {
    /// For each node, the number of sources that reach it, and the sum of their distances.
    sums: Vec<[u64; 2]>,
    /// For each node, a bit for each source that has reached it, and for each that reaches it in the current step.
    reached: Vec<[u64; 2]>,
}

impl DistanceSums {
    fn new(count: usize) -> Self {
        Self { sums: vec![[0; 2]; count], reached: vec![[0; 2]; count] }
    }

    fn add(&mut self, adjacency: &Adjacency, first: usize, sources: usize) {
        let mut frontier: Vec<(u32, u64)> =
            (0..sources).map(|bit| ((first + bit) as u32, 1 << bit)).collect();
        frontier.iter().for_each(|(node, bit)| self.reached[*node as usize][0] = *bit);
        let (mut next, mut distance) = (Vec::new(), 0);
        let mut touched: Vec<u32> = frontier.iter().map(|(node, _)| *node).collect();
        while !frontier.is_empty() {
            distance += 1;
            for (node, bits) in frontier.drain(..) {
                for &target in adjacency.neighbors(node as usize) {
                    let [before, now] = &mut self.reached[target as usize];
                    if bits & !*before != 0 && *now == 0 {
                        next.push(target);
                    }
                    *now |= bits & !*before;
                }
            }
            for node in next.drain(..) {
                let ([before, now], [count, sum]) =
                    (&mut self.reached[node as usize], &mut self.sums[node as usize]);
                touched.extend((*before == 0).then_some(node));
                *before |= *now;
                *count += u64::from(now.count_ones());
                *sum += u64::from(now.count_ones()) * distance;
                frontier.push((node, std::mem::take(now)));
            }
        }
        touched.into_iter().for_each(|node| self.reached[node as usize][0] = 0);
    }
}
