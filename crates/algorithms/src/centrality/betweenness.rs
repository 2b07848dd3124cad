//! The number of shortest paths that pass through a node (Brandes, "A faster algorithm for betweenness
//! centrality", 2001).

use std::collections::BinaryHeap;

use rand::rngs::Xoshiro256PlusPlus;
use rand::{RngExt, SeedableRng};
use samyama_exec::ExecError;

use crate::adjacency::Topology;
use crate::computation::Computation;
use crate::operands::input;
use crate::paths::HeapEntry;

/// Scores are summed in fixed point, so the result is independent of source order.
const UNITS_PER_PATH: f64 = (1u64 << 31) as f64;

input! {
    pub struct Betweenness<'a> {
        graph: Topology<'a>,
        /// Sampling prefers sources with a high degree, and does not scale the scores.
        samples: Option<usize>,
        seed: i64,
    }
}

pub fn betweenness(input: Betweenness<'_>, job: &Computation<'_>) -> Result<Vec<f64>, ExecError> {
    let graph = input.graph.validate_weights(job)?;
    if graph.weights.is_some_and(|weights| weights.contains(&0.0)) {
        return Err(job.failed("cannot count shortest paths through a relationship with weight 0"));
    }
    let mut sources: Vec<_> =
        (0..graph.node_count()).filter(|node| graph.adjacency.degree(*node) > 0).collect();
    if let Some(samples) = input.samples.filter(|samples| *samples < sources.len()) {
        // Efraimidis and Spirakis, "Weighted random sampling with a reservoir", 2006.
        let mut random = Xoshiro256PlusPlus::seed_from_u64(input.seed as u64);
        let key = |node: &usize| (random.random::<f64>().ln() / graph.adjacency.degree(*node) as f64, *node);
        let mut keyed: Vec<_> = sources.iter().map(key).collect();
        keyed.sort_unstable_by(|a, b| b.0.total_cmp(&a.0));
        sources = keyed[..samples].iter().map(|(_, node)| *node).collect();
    }
    let new_search = || BrandesSearch::new(graph.node_count());
    let searches =
        job.in_parallel(&mut sources, 1, new_search, |search, _, source| search.add(graph, source[0]))?;
    if searches.iter().any(|search| search.has_overflowed) {
        return Err(job.failed("the number of shortest paths between two nodes overflows a float"));
    }
    let unit = UNITS_PER_PATH * if graph.adjacency.is_undirected { 2.0 } else { 1.0 };
    let score = |node: usize| searches.iter().map(|search| search.sums[node]).sum::<u128>() as f64 / unit;
    Ok((0..graph.node_count()).map(score).collect())
}

#[derive(Clone, Copy)]
struct Reached {
    distance: f64,
    /// Forward pass: the number of shortest paths. Backward pass: each path's contribution to a predecessor's
    /// dependency.
    paths: f64,
}

const UNREACHED: Reached = Reached { distance: f64::INFINITY, paths: 0.0 };

struct BrandesSearch {
    nodes: Vec<Reached>,
    /// Visited nodes, ordered by distance.
    order: Vec<u32>,
    sums: Vec<u128>,
    has_overflowed: bool,
}

impl BrandesSearch {
    fn new(count: usize) -> Self {
        Self { nodes: vec![UNREACHED; count], order: Vec::new(), sums: vec![0; count], has_overflowed: false }
    }

    fn add(&mut self, graph: Topology<'_>, source: usize) {
        self.count_paths(graph, source);
        for &node in self.order[1..].iter().rev() {
            let Reached { distance, paths } = self.nodes[node as usize];
            self.has_overflowed |= paths.is_infinite();
            let successors = graph.edges(node as usize).map(|(target, weight)| (self.nodes[target], weight));
            let successors = successors
                .filter(|(next, weight)| next.distance == distance + weight && next.distance > distance);
            let dependency = paths * successors.fold(0.0, |sum, (next, _)| sum + next.paths);
            self.nodes[node as usize].paths = (1.0 + dependency) / paths;
            self.sums[node as usize] += u128::from((dependency * UNITS_PER_PATH + 0.5) as u64);
        }
        self.order.drain(..).for_each(|node| self.nodes[node as usize] = UNREACHED);
    }

    fn count_paths(&mut self, graph: Topology<'_>, source: usize) {
        self.nodes[source] = Reached { distance: 0.0, paths: 1.0 };
        self.order.push(source as u32);
        // Without weights, `order` is the queue.
        let (mut heap, mut visited) = (BinaryHeap::new(), 0);
        while let Some(&node) = self.order.get(visited) {
            visited += 1;
            let current = self.nodes[node as usize];
            for (target, weight) in graph.edges(node as usize) {
                let (next, distance) = (&mut self.nodes[target], current.distance + weight);
                if distance < next.distance {
                    *next = Reached { distance, paths: current.paths };
                    match graph.weights {
                        None => self.order.push(target as u32),
                        Some(_) => heap.push(HeapEntry(distance, target)),
                    }
                } else if distance == next.distance && distance > current.distance {
                    next.paths += current.paths;
                }
            }
            let nearest = std::iter::from_fn(|| heap.pop())
                .find(|HeapEntry(cost, node)| *cost == self.nodes[*node].distance);
            self.order.extend(nearest.map(|HeapEntry(_, node)| node as u32));
        }
    }
}
