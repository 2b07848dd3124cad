//! The explored part of the product of a graph and an automaton. A vertex is a node in a state. An edge follows a relationship, or
//! ends a segment and has the length 0.
//!
//! If the end node is bound, the search runs from both ends. Layers up to the depths f and b contain all paths up to the length f + b.

use std::collections::VecDeque;

use rustc_hash::{FxHashMap, FxHashSet};
use samyama_graph::{NodeId, RelationshipId, Value};

use super::automaton::{Automaton, AutomatonState, PathMove};
use crate::ExecError;
use crate::expression::Context;
use crate::plan::PathMode;

const FORWARD: usize = 0;
const BACKWARD: usize = 1;
/// The vertex at which all paths begin.
pub(super) const SOURCE: usize = 0;
/// Terminates an edge list. The memory limit keeps edge indexes below this.
const NONE: u32 = u32::MAX;

struct Vertex {
    node: NodeId,
    state: AutomatonState,
    /// For each side, whether it has added the edges of length 0, and whether it has added the others.
    is_reached: [bool; 2],
    is_expanded: [bool; 2],
    /// The length of the shortest walk from the source.
    distance: u32,
    /// That walk is known to repeat no relationship.
    is_trail: bool,
    first_out: u32,
    first_in: u32,
}

struct Edge {
    from: u32,
    to: u32,
    relationship: Option<RelationshipId>,
    next_out: u32,
    next_in: u32,
}

/// The last relationship of the walks to a vertex. If they all have the same one, no path leaves the vertex over it.
#[derive(Clone, Copy, PartialEq)]
enum IncomingEdge {
    Missing,
    Only(RelationshipId),
    Any,
}

#[derive(Default)]
pub(super) struct ProductGraph {
    vertices: Vec<Vertex>,
    edges: Vec<Edge>,
    numbers: FxHashMap<(NodeId, AutomatonState), u32>,
    to: Option<NodeId>,
    /// The last layer of each side.
    layers: [Vec<usize>; 2],
    /// The sum of the depths of both sides.
    depth: u64,
    have_met: bool,
    /// Accepting vertices that `grow` has not returned yet.
    accepting: Vec<usize>,
    /// All paths up to this length are known. None before the first `grow`.
    pub(super) horizon: Option<u64>,
    pub(super) length_max: u64,
    pub(super) mode: PathMode,
}

fn linked(edge: u32) -> Option<usize> {
    (edge != NONE).then_some(edge as usize)
}

impl ProductGraph {
    pub(super) fn new(
        from: NodeId,
        to: Option<NodeId>,
        length_max: u64,
        mode: PathMode,
        automaton: &Automaton,
        row: &mut [Value],
        context: &mut Context<'_>,
    ) -> Result<Self, ExecError> {
        let mut graph = Self { to, length_max, mode, ..Self::default() };
        for (side, (node, segment)) in
            std::iter::once(from).chain(to).zip([0, automaton.segments.len()]).enumerate()
        {
            graph.reach(side, node, AutomatonState { segment, offset: 0 }, automaton);
            graph.add_epsilon_closure(side, automaton, row, context)?;
        }
        Ok(graph)
    }

    /// Explores at least twice as much as before, and until a path exists. Returns the new accepting vertices.
    pub(super) fn grow(
        &mut self,
        automaton: &Automaton,
        row: &mut [Value],
        context: &mut Context<'_>,
    ) -> Result<Vec<usize>, ExecError> {
        let (edges_min, is_bound) = (2 * self.edges.len(), self.to.is_some());
        while self.depth < self.length_max && (self.edges.len() <= edges_min || (is_bound && !self.have_met))
        {
            let side = if is_bound && self.layers[BACKWARD].len() < self.layers[FORWARD].len() {
                BACKWARD
            } else {
                FORWARD
            };
            self.expand(side, automaton, row, context)?;
            self.add_epsilon_closure(side, automaton, row, context)?;
            self.depth = if self.layers[side].is_empty() { self.length_max } else { self.depth + 1 };
        }
        self.horizon = Some(self.depth);
        self.compute_distances(context)?;
        Ok(std::mem::take(&mut self.accepting))
    }

    /// Returns the number of a vertex, and adds it to the layer of a side that has not reached it before.
    fn reach(&mut self, side: usize, node: NodeId, state: AutomatonState, automaton: &Automaton) -> usize {
        let number = *self.numbers.entry((node, state)).or_insert(self.vertices.len() as u32) as usize;
        if number == self.vertices.len() {
            self.vertices.push(Vertex {
                node,
                state,
                is_reached: [false; 2],
                is_expanded: [false; 2],
                distance: NONE,
                is_trail: false,
                first_out: NONE,
                first_in: NONE,
            });
            self.accepting.extend((state.segment == automaton.segments.len()).then_some(number));
        }
        let is_reached = &mut self.vertices[number].is_reached;
        if !std::mem::replace(&mut is_reached[side], true) {
            self.layers[side].push(number);
            self.have_met |= is_reached[1 - side];
        }
        number
    }

    /// Adds an edge that a side has followed from `near` to `far`, unless the other side has added it.
    fn link(&mut self, side: usize, near: usize, relationship: Option<RelationshipId>, far: usize) {
        let is_added = if relationship.is_some() {
            self.vertices[far].is_expanded
        } else {
            self.vertices[far].is_reached
        };
        if !is_added[1 - side] {
            let (from, to) = if side == FORWARD { (near, far) } else { (far, near) };
            let next_out = std::mem::replace(&mut self.vertices[from].first_out, self.edges.len() as u32);
            self.edges.push(Edge { from: from as u32, to: to as u32, relationship, next_out, next_in: NONE });
        }
    }

    /// Replaces the layer of a side by the vertices that are one relationship further.
    fn expand(
        &mut self,
        side: usize,
        automaton: &Automaton,
        row: &mut [Value],
        context: &mut Context<'_>,
    ) -> Result<(), ExecError> {
        let mut steps = Vec::new();
        for near in std::mem::take(&mut self.layers[side]) {
            self.vertices[near].is_expanded[side] = true;
            let Vertex { node, state, .. } = self.vertices[near];
            let Some(segment) = automaton.segments.get(state.segment) else { continue };
            let offsets = if side == FORWARD {
                segment.offset_after(state.offset).into_iter().collect()
            } else {
                segment.offsets_before(state.offset)
            };
            for offset in offsets {
                let (next, transition) = (
                    AutomatonState { offset, ..state },
                    segment.step_at(if side == FORWARD { state.offset } else { offset }),
                );
                steps.clear();
                transition.walks[side].steps_from(node, context, &mut steps);
                for step in &steps {
                    context.step()?;
                    let (start, end) =
                        if side == FORWARD { (node, step.neighbor) } else { (step.neighbor, node) };
                    let is_other_start =
                        next == self.vertices[SOURCE].state && start != self.vertices[SOURCE].node;
                    if !is_other_start && transition.allows(start, step.relationship, end, row, context)? {
                        let far = self.reach(side, step.neighbor, next, automaton);
                        self.link(side, near, Some(step.relationship), far);
                    }
                }
            }
        }
        context.memory.track()
    }

    /// Adds all vertices to the layer of a side that edges of length 0 lead to.
    fn add_epsilon_closure(
        &mut self,
        side: usize,
        automaton: &Automaton,
        row: &mut [Value],
        context: &mut Context<'_>,
    ) -> Result<(), ExecError> {
        let mut at = 0;
        while let Some(&near) = self.layers[side].get(at) {
            at += 1;
            context.step()?;
            let Vertex { node, state: AutomatonState { segment: number, offset }, .. } = self.vertices[near];
            if side == FORWARD {
                let is_other_end =
                    number + 1 == automaton.segments.len() && self.to.is_some_and(|to| to != node);
                if let Some(segment) = automaton
                    .segments
                    .get(number)
                    .filter(|segment| segment.may_end_after(offset) && !is_other_end)
                    && segment.may_end_at(node, row, context)?
                {
                    let far =
                        self.reach(side, node, AutomatonState { segment: number + 1, offset: 0 }, automaton);
                    self.link(side, near, None, far);
                }
            } else if offset == 0
                && number > 0
                && automaton.segments[number - 1].may_end_at(node, row, context)?
            {
                for offset in automaton.segments[number - 1].final_offsets() {
                    context.step()?;
                    let far =
                        self.reach(side, node, AutomatonState { segment: number - 1, offset }, automaton);
                    self.link(side, near, None, far);
                }
            }
        }
        Ok(())
    }

    fn incoming_edges(&self, context: &mut Context<'_>) -> Result<Vec<IncomingEdge>, ExecError> {
        context.steps(self.edges.len())?;
        let mut incoming = vec![IncomingEdge::Missing; self.vertices.len()];
        let mut segment_ends: Vec<_> = self.edges.iter().filter(|edge| edge.relationship.is_none()).collect();
        segment_ends.sort_unstable_by_key(|edge| self.vertices[edge.from as usize].state.segment);
        incoming[SOURCE] = IncomingEdge::Any;
        for edge in self.edges.iter().filter(|edge| edge.relationship.is_some()).chain(segment_ends) {
            let new = edge.relationship.map_or(incoming[edge.from as usize], IncomingEdge::Only);
            let existing = &mut incoming[edge.to as usize];
            *existing = if [IncomingEdge::Missing, new].contains(existing) { new } else { IncomingEdge::Any };
        }
        Ok(incoming)
    }

    /// Computes the distances, and lists the edges into each vertex by the distance of their other ends. The edges into one vertex all
    /// have the same length, so the first one lies on a shortest walk.
    fn compute_distances(&mut self, context: &mut Context<'_>) -> Result<(), ExecError> {
        let (mut last_in, mut queue) = (vec![NONE; self.vertices.len()], VecDeque::from([SOURCE]));
        let incoming = self.incoming_edges(context)?;
        self.vertices[SOURCE].distance = 0;
        while let Some(from) = queue.pop_front() {
            let mut next = self.vertices[from].first_out;
            while let Some(edge) = linked(next) {
                context.step()?;
                let current = std::mem::replace(&mut next, self.edges[edge].next_out);
                // At a hub, each leaf would otherwise offer a detour to the search for every other leaf.
                if self.unique_relationship(edge).is_some_and(|id| incoming[from] == IncomingEdge::Only(id)) {
                    continue;
                }
                let (to, has_length) =
                    (self.edges[edge].to as usize, self.edges[edge].relationship.is_some());
                if let Some(before) = linked(std::mem::replace(&mut last_in[to], current)) {
                    self.edges[before].next_in = current;
                } else {
                    self.vertices[to].first_in = current;
                    self.vertices[to].distance = self.vertices[from].distance + u32::from(has_length);
                    if has_length { queue.push_back(to) } else { queue.push_front(to) }
                }
                self.edges[edge].next_in = NONE;
            }
        }
        Ok(())
    }

    /// Finds the vertices whose shortest walks repeat no relationship. A walk has to be followed only if another one has its last relationship too.
    pub(super) fn mark_trails(&mut self, context: &mut Context<'_>) -> Result<(), ExecError> {
        let mut seen = FxHashSet::default();
        self.vertices.iter_mut().enumerate().for_each(|(number, vertex)| vertex.is_trail = number == SOURCE);
        for vertex in 0..self.vertices.len() {
            let Some(edge) = self.first_into(vertex).filter(|edge| self.vertices[self.tail(*edge)].is_trail)
            else {
                continue;
            };
            let repeated = self.relationship(edge).filter(|id| !seen.insert(*id));
            context.steps(repeated.map_or(1, |_| self.vertices[vertex].distance as usize))?;
            self.vertices[vertex].is_trail = repeated.is_none()
                || self.shortest_walk(edge).skip(1).all(|earlier| self.relationship(earlier) != repeated);
        }
        Ok(())
    }

    /// Returns the node of a vertex and the length of its shortest path, if `mark_trails` has found that.
    pub(super) fn shortest_trail(&self, vertex: usize) -> Option<(NodeId, u64)> {
        let Vertex { node, distance, is_trail, .. } = self.vertices[vertex];
        (is_trail && Some(distance.into()) <= self.horizon).then_some((node, distance.into()))
    }

    /// Yields an edge, followed by the shortest walk from it back to the source.
    pub(super) fn shortest_walk(&self, last: usize) -> impl Iterator<Item = usize> {
        std::iter::successors(Some(last), |edge| self.first_into(self.tail(*edge)))
    }

    pub(super) fn first_into(&self, vertex: usize) -> Option<usize> {
        linked(self.vertices[vertex].first_in)
    }

    /// Returns the next edge into the same vertex.
    pub(super) fn sibling(&self, edge: usize) -> Option<usize> {
        linked(self.edges[edge].next_in)
    }

    pub(super) fn tail(&self, edge: usize) -> usize {
        self.edges[edge].from as usize
    }

    pub(super) fn relationship(&self, edge: usize) -> Option<RelationshipId> {
        self.edges[edge].relationship
    }

    /// Returns the relationship of an edge, unless a path may repeat it.
    pub(super) fn unique_relationship(&self, edge: usize) -> Option<RelationshipId> {
        self.relationship(edge).filter(|_| self.mode != PathMode::Walk)
    }

    /// Returns the position of the first edge with which a path repeats a node, or can no longer avoid that. The edges are listed
    /// from the end of the path.
    pub(super) fn first_cycle(&self, edges: &[usize]) -> Option<usize> {
        let (source, end) = (self.vertices[SOURCE].node, self.edges[*edges.first()?].to);
        let mut seen = FxHashSet::from_iter([self.vertices[end as usize].node]);
        edges.iter().position(|edge| {
            self.relationship(*edge).is_some()
                && (seen.contains(&source) || !seen.insert(self.vertices[self.tail(*edge)].node))
        })
    }

    pub(super) fn length(&self, edge: usize) -> u64 {
        self.relationship(edge).is_some().into()
    }

    /// Returns the length of the shortest walk from the source that ends with this edge.
    pub(super) fn distance_via(&self, edge: usize) -> u64 {
        u64::from(self.vertices[self.tail(edge)].distance) + self.length(edge)
    }

    /// Yields the moves of a path whose edges are listed from its end to the source.
    pub(super) fn walk(&self, edges: &[usize]) -> impl Iterator<Item = PathMove> {
        let node = |vertex: u32| self.vertices[vertex as usize].node;
        edges
            .iter()
            .rev()
            .map(|edge| &self.edges[*edge])
            .map(move |edge| (node(edge.from), edge.relationship, node(edge.to)))
    }
}
