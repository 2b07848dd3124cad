//! Single-source shortest paths: Dijkstra's algorithm, and A* with a great-circle heuristic.

use std::collections::BinaryHeap;

use rustc_hash::FxHashSet;
use samyama_exec::ExecError;

use super::{ForestOutput, HeapEntry, PathForest};
use crate::adjacency::Topology;
use crate::array::Array;
use crate::computation::Computation;
use crate::operands::input;

#[derive(Clone, Copy)]
pub struct NodeState {
    pub cost: f64,
    pub from: u32,
    /// The index of the relationship from the predecessor.
    pub edge: usize,
    is_final: bool,
}

const UNREACHED: NodeState = NodeState { cost: f64::INFINITY, from: u32::MAX, edge: 0, is_final: false };

/// A reusable search. Each run costs time proportional to what it visits.
pub struct DijkstraSearch<'a> {
    graph: Topology<'a>,
    pub states: Vec<NodeState>,
    touched: Vec<u32>,
    heap: BinaryHeap<HeapEntry>,
}

impl<'a> DijkstraSearch<'a> {
    pub fn new(graph: Topology<'a>) -> Self {
        Self {
            graph,
            states: vec![UNREACHED; graph.node_count()],
            touched: Vec::new(),
            heap: BinaryHeap::new(),
        }
    }

    pub fn start(&mut self, source: usize, cost: f64) {
        self.touched.drain(..).for_each(|node| self.states[node as usize] = UNREACHED);
        self.heap.clear();
        self.states[source].cost = cost;
        self.touched.push(source as u32);
        self.heap.push(HeapEntry(cost, source));
    }

    /// Returns the next node whose cheapest path is known. `is_allowed` receives a relationship's index and
    /// target.
    #[inline]
    pub fn settle(
        &mut self,
        is_allowed: impl Fn(usize, usize) -> bool,
        estimate: impl Fn(usize) -> f64,
        job: &Computation<'_>,
    ) -> Result<Option<usize>, ExecError> {
        let nearest =
            std::iter::from_fn(|| self.heap.pop()).find(|HeapEntry(_, node)| !self.states[*node].is_final);
        let Some(HeapEntry(_, node)) = nearest else { return Ok(None) };
        job.step(self.graph.adjacency.degree(node))?;
        self.states[node].is_final = true;
        let base_cost = self.states[node].cost;
        for ((target, weight), edge) in self.graph.edges(node).zip(self.graph.adjacency.range(node)) {
            let (state, cost) = (&mut self.states[target], base_cost + weight);
            if cost < state.cost && !state.is_final && is_allowed(edge, target) {
                self.touched.extend(state.cost.is_infinite().then_some(target as u32));
                *state = NodeState { cost, from: node as u32, edge, is_final: false };
                self.heap.push(HeapEntry(cost + estimate(target), target));
            }
        }
        Ok(Some(node))
    }
}

/// Returns the great-circle distance in nautical miles, as in GDS.
fn haversine([latitude, longitude]: [f64; 2], [other_latitude, other_longitude]: [f64; 2]) -> f64 {
    const EARTH_RADIUS_NAUTICAL_MILES: f64 = 6371.0 * 0.539957;
    let half_sine = |degrees: f64| (degrees.to_radians() / 2.0).sin().powi(2);
    let widths = latitude.to_radians().cos() * other_latitude.to_radians().cos();
    let chord = half_sine(other_latitude - latitude) + widths * half_sine(other_longitude - longitude);
    2.0 * EARTH_RADIUS_NAUTICAL_MILES * chord.sqrt().min(1.0).asin()
}

input! {
    pub struct Dijkstra<'a> {
        graph: Topology<'a>,
        source: usize,
        /// None means all nodes.
        targets: Option<Vec<usize>>,
        /// Latitudes and longitudes, for A* with one target.
        coordinates: Option<Vec<&'a Array>>,
    }
}

/// Returns the paths in order of cost.
pub fn dijkstra(input: Dijkstra<'_>, job: &Computation<'_>) -> Result<ForestOutput, ExecError> {
    let graph = input.graph.validate_weights(job)?;
    let Dijkstra { targets, coordinates, .. } = input;
    let goal = coordinates.as_ref().zip(targets.as_ref().and_then(|targets| targets.first().copied()));
    // A node without coordinates gets an estimate of 0, which is always admissible.
    let estimate = |node: usize| {
        goal.map_or(0.0, |(axes, goal)| {
            let position = |node| [axes[0].number(node), axes[1].number(node)];
            if position(node).into_iter().chain(position(goal)).all(f64::is_finite) {
                haversine(position(node), position(goal))
            } else {
                0.0
            }
        })
    };
    let mut remaining: Option<FxHashSet<usize>> = targets.map(FxHashSet::from_iter);
    let (mut search, mut forest) = (DijkstraSearch::new(graph), PathForest::default());
    let mut steps = vec![0; graph.node_count()];
    search.start(input.source, 0.0);
    while remaining.as_ref().is_none_or(|remaining| !remaining.is_empty())
        && let Some(node) = search.settle(|_, _| true, estimate, job)?
    {
        let NodeState { cost, from, .. } = search.states[node];
        steps[node] = forest.add_step(node, steps.get(from as usize).copied().unwrap_or(-1), cost);
        if remaining.as_mut().is_none_or(|remaining| remaining.remove(&node)) {
            forest.ends.push(steps[node]);
        }
    }
    Ok(forest.into_output())
}
