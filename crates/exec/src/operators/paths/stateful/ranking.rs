//! Enumerates the paths to one vertex of a product graph in order of length, with the algorithm of Yen (1971)
//! and Lawler (1972).
//!
//! A path is a list of edges from its end back to the source. Each later path shares a prefix with an earlier
//! one and then deviates. A deviation is completed by the shortest walk that repeats none of its
//! relationships, and is dropped if there is none. This prunes regions with no trail back to the source.

use std::cmp::Reverse;
use std::collections::hash_map::Entry;
use std::collections::{BTreeMap, BinaryHeap};
use std::iter::successors;
use std::rc::Rc;

use rustc_hash::FxHashMap;

use super::product::{ProductGraph, SOURCE};
use crate::ExecError;
use crate::expression::Context;
use crate::operators::paths::trail::Trail;
use crate::plan::PathMode;

type Edges = Rc<[usize]>;

enum PathCandidate {
    /// The paths that have the first `shared` edges of `base`, and then `edge` or one of its later siblings.
    Deviation { base: Edges, shared: usize, shared_length: u64, edge: usize },
    /// The shortest walk that begins with its first `fixed` edges.
    Walk { edges: Edges, fixed: usize },
    /// The deviations from a walk at these positions.
    Branches { edges: Edges, positions: std::ops::Range<usize> },
}

/// Candidates keyed by a lower bound on their length. Ties are popped LIFO, which keeps the queue small.
pub(super) struct RankedPaths(BTreeMap<u64, Vec<PathCandidate>>);

impl RankedPaths {
    pub(super) fn new(target: usize, graph: &ProductGraph) -> Self {
        let mut paths = Self(BTreeMap::new());
        paths.deviate(&Edges::default(), 0, 0, graph.first_into(target), graph);
        paths
    }

    /// Returns the next path with its length, unless it is longer than `longest`. That bound must not grow from call to call.
    pub(super) fn next(
        &mut self,
        longest: u64,
        graph: &ProductGraph,
        context: &mut Context<'_>,
    ) -> Result<Option<(u64, Edges)>, ExecError> {
        while self.0.last_key_value().is_some_and(|(length, _)| *length > longest) {
            self.0.pop_last();
        }
        while let Some(mut first) = self.0.first_entry().filter(|first| *first.key() <= longest) {
            let length = *first.key();
            context.steps(1 + length as usize)?;
            match first.get_mut().pop() {
                None => drop(first.remove()),
                Some(PathCandidate::Deviation { base, shared, shared_length, edge }) => {
                    self.deviate(&base, shared, shared_length, graph.sibling(edge), graph);
                    if let Some(edges) = complete(
                        [&base[..shared], &[edge]].concat(),
                        longest - shared_length,
                        graph,
                        context,
                    )? {
                        self.push(
                            length_of(&edges, graph),
                            PathCandidate::Walk { edges: edges.into(), fixed: shared + 1 },
                        );
                    }
                }
                Some(PathCandidate::Walk { edges, fixed }) => {
                    // A walk can use one relationship in two automaton states. It is not a result, but valid
                    // paths may deviate before the repeat.
                    let repeated = trail_of(&edges, graph).err();
                    let positions = fixed..repeated.map_or(edges.len(), |at| at + 1);
                    self.push(length, PathCandidate::Branches { edges: Rc::clone(&edges), positions });
                    if repeated.is_none() {
                        return Ok(Some((length, edges)));
                    }
                }
                Some(PathCandidate::Branches { edges, positions }) => {
                    let mut shared_length = length_of(&edges[..positions.start], graph);
                    for at in positions {
                        self.deviate(
                            &edges,
                            at,
                            shared_length,
                            graph.first_into(graph.tail(edges[at - 1])),
                            graph,
                        );
                        shared_length += graph.length(edges[at]);
                    }
                }
            }
        }
        Ok(None)
    }

    fn push(&mut self, length: u64, candidate: PathCandidate) {
        self.0.entry(length).or_default().push(candidate);
    }

    /// Adds the deviation via `first`, or via its sibling if `base` already uses that edge.
    fn deviate(
        &mut self,
        base: &Edges,
        shared: usize,
        shared_length: u64,
        first: Option<usize>,
        graph: &ProductGraph,
    ) {
        // Backtracking over the last relationship is the most common dead end.
        let last = base[..shared].last().and_then(|edge| graph.unique_relationship(*edge));
        let is_open = |edge: &usize| {
            base.get(shared) != Some(edge) && (last.is_none() || graph.relationship(*edge) != last)
        };
        if let Some(edge) = successors(first, |edge| graph.sibling(*edge)).find(is_open) {
            self.push(
                shared_length + graph.distance_via(edge),
                PathCandidate::Deviation { base: Rc::clone(base), shared, shared_length, edge },
            );
        }
    }
}

fn length_of(edges: &[usize], graph: &ProductGraph) -> u64 {
    edges.iter().map(|edge| graph.length(*edge)).sum()
}

/// Returns the relationships that the rest of a path may not use, or the position of the first edge that the path mode forbids.
fn trail_of(edges: &[usize], graph: &ProductGraph) -> Result<Trail, usize> {
    if let Some(at) = (graph.mode == PathMode::Acyclic).then(|| graph.first_cycle(edges)).flatten() {
        return Err(at);
    }
    let mut trail = Trail::default();
    for (at, id) in
        edges.iter().enumerate().filter_map(|(at, edge)| Some((at, graph.unique_relationship(*edge)?)))
    {
        if trail.contains(id) {
            return Err(at);
        }
        trail.push(id);
    }
    Ok(trail)
}

/// Appends the shortest walk to the source that has none of the relationships of `edges`, by an A* search. Together with the last of
/// `edges`, it is no longer than `longest`.
fn complete(
    mut edges: Vec<usize>,
    longest: u64,
    graph: &ProductGraph,
    context: &mut Context<'_>,
) -> Result<Option<Vec<usize>>, ExecError> {
    let (Ok(used), Some(first)) = (trail_of(&edges, graph), edges.pop()) else { return Ok(None) };
    let is_free = |edge: &usize| graph.relationship(*edge).is_none_or(|id| !used.contains(id));
    if graph.shortest_walk(first).skip(1).all(|edge| is_free(&edge)) {
        edges.extend(graph.shortest_walk(first));
        return Ok(Some(edges));
    }
    let free_from = |edge| successors(edge, |edge| graph.sibling(*edge)).find(is_free);
    // Each entry has the estimate of the whole length, the length before its edge, the edge, and the edge before that.
    let mut open = BinaryHeap::from([(Reverse(graph.distance_via(first)), 0, first, None)]);
    let mut reached = FxHashMap::default();
    while let Some((_, before, edge, previous)) = open.pop().filter(|(estimate, ..)| estimate.0 <= longest) {
        context.step()?;
        let entry = |before: u64, previous| {
            move |edge| (Reverse(before + graph.distance_via(edge)), before, edge, previous)
        };
        open.extend(previous.and_then(|_| free_from(graph.sibling(edge))).map(entry(before, previous)));
        let Entry::Vacant(vertex) = reached.entry(graph.tail(edge)) else { continue };
        vertex.insert(previous);
        if graph.tail(edge) == SOURCE {
            let shared = edges.len();
            edges.extend(successors(Some(edge), |edge| reached[&graph.tail(*edge)]));
            edges[shared..].reverse();
            return Ok(Some(edges));
        }
        open.extend(
            free_from(graph.first_into(graph.tail(edge))).map(entry(before + graph.length(edge), Some(edge))),
        );
    }
    Ok(None)
}
