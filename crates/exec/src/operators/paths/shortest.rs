//! Shortest paths between two bound nodes, by a breadth-first search from both.
//!
//! The search always continues on the side that has fewer nodes in its last layer. It remembers all
//! relationships that lead to a node from the layer before. When the two sides meet, the paths are put
//! together from the meeting nodes to both ends.
//!
//! If the query has a condition on the whole path, the longer paths follow in the order of their lengths,
//! until the query has enough (see `enumerator.rs`).

use rustc_hash::FxHashMap;
use samyama_graph::{NodeId, RelationshipId, Value};
use smallvec::SmallVec;

use super::enumerator::{HopConditions, PathEnumerator};
use crate::expression::{Context, Expression};
use crate::operators::walk::{Hop, Walk, node_at, relationship_list};
use crate::operators::{RowOperator, Source};
use crate::{ExecError, Read};

/// Runs [`crate::plan::ShortestPath`].
pub(crate) struct Shortest {
    pub(crate) input: Source,
    pub(crate) from: usize,
    pub(crate) relationships: usize,
    pub(crate) to: usize,
    pub(crate) walk: Walk,
    pub(crate) min: u64,
    pub(crate) max: u64,
    pub(crate) all: bool,
    /// A path may end at the node where it began.
    pub(crate) cycles: bool,
    pub(crate) hop: Option<Hop>,
    /// Return the longer paths too, after the shortest ones.
    pub(crate) longer: bool,
    /// Conditions for the whole path: each one must be fulfilled by at least one relationship. They and
    /// `longest` only make the search faster, because the query checks both again on the path.
    pub(crate) some: Vec<Expression>,
    /// Upper bounds for the length of a path, beside `max`.
    pub(crate) longest: Vec<Expression>,
    /// The greatest length for the current input row, from `max` and `longest`.
    pub(crate) bound: u64,
    /// Shortest paths that are still to be returned.
    pub(crate) paths: Vec<Vec<RelationshipId>>,
    /// The search for the longer paths.
    pub(crate) others: Option<PathEnumerator>,
}

/// For each reached node, the layer and the relationships that lead to it, each with the node before.
type Reached = FxHashMap<NodeId, (u64, SmallVec<[(RelationshipId, NodeId); 1]>)>;

impl Shortest {
    /// Finds the shortest paths for one input row.
    fn search(
        &mut self,
        from: NodeId,
        to: NodeId,
        row: &mut [Value],
        context: &mut Context<'_>,
    ) -> Result<(), ExecError> {
        self.paths.clear();
        if from != to {
            return self.between(from, to, None, row, context);
        }
        if self.min == 0 {
            self.paths.push(Vec::new());
        } else if self.cycles {
            self.around(from, row, context)?;
        }
        Ok(())
    }

    /// Creates the search for the paths that follow the shortest ones.
    fn others(&self, from: NodeId, to: NodeId) -> Option<PathEnumerator> {
        let shortest =
            self.paths.first().filter(|_| self.longer && (from != to || self.cycles))?.len() as u64;
        // Unless all shortest paths were requested, there may be more paths of the same length.
        let length = if self.all { shortest + 1 } else { shortest };
        Some(PathEnumerator::new(from, to, self.walk.clone(), length, self.bound))
    }

    /// Returns the greatest length that a path may have for this row.
    fn bound(&self, row: &mut [Value], context: &mut Context<'_>) -> Result<u64, ExecError> {
        let mut bound = self.max;
        for longest in &self.longest {
            match longest.evaluate(row, context)? {
                Value::Integer(length) => bound = bound.min(length.max(0) as u64),
                Value::Float(length) => bound = bound.min(length.max(0.0) as u64),
                _ => {}
            }
        }
        Ok(bound)
    }

    fn next_other(
        &mut self,
        row: &mut [Value],
        context: &mut Context<'_>,
    ) -> Result<Option<Vec<RelationshipId>>, ExecError> {
        let Some(others) = &mut self.others else { return Ok(None) };
        let found = others.next(&HopConditions { hop: &self.hop, some: &self.some }, row, context)?;
        if found.is_none() {
            self.others = None;
        }
        Ok(found)
    }

    /// Finds the shortest paths that lead from a node back to it. For each of its relationships, it searches
    /// the shortest way back that does not use this relationship again.
    fn around(
        &mut self,
        from: NodeId,
        row: &mut [Value],
        context: &mut Context<'_>,
    ) -> Result<(), ExecError> {
        let mut first = Vec::new();
        self.walk.steps_from(from, context, &mut first);
        let mut best: Vec<Vec<RelationshipId>> = Vec::new();
        for step in first {
            if !Hop::allows(&self.hop, step.relationship, row, context)? {
                continue;
            }
            self.paths.clear();
            if step.neighbour == from {
                self.paths.push(Vec::new());
            } else {
                self.between(step.neighbour, from, Some(step.relationship), row, context)?;
            }
            for rest in std::mem::take(&mut self.paths) {
                let path: Vec<_> = std::iter::once(step.relationship).chain(rest).collect();
                let known = best.first().map_or(usize::MAX, Vec::len);
                if path.len() as u64 > self.bound || path.len() > known {
                    continue;
                }
                if path.len() < known {
                    best.clear();
                }
                if self.all || best.is_empty() {
                    best.push(path);
                }
            }
        }
        self.paths = best;
        Ok(())
    }

    /// Searches from two different nodes until the two sides meet. `without` is a
    /// relationship that must not be used.
    fn between(
        &mut self,
        from: NodeId,
        to: NodeId,
        without: Option<RelationshipId>,
        row: &mut [Value],
        context: &mut Context<'_>,
    ) -> Result<(), ExecError> {
        let mut ahead = SearchFrontier::new(from, self.walk.clone());
        let reverse = Walk { types: self.walk.types.clone(), direction: self.walk.direction.reversed() };
        let mut behind = SearchFrontier::new(to, reverse);
        let mut found = Ok(Vec::new());
        while ahead.depth + behind.depth < self.bound && !ahead.layer.is_empty() && !behind.layer.is_empty() {
            let (near, far) = if ahead.layer.len() <= behind.layer.len() {
                (&mut ahead, &behind)
            } else {
                (&mut behind, &ahead)
            };
            let search = ShortestSearch { all: self.all, bound: self.bound, without, hop: &self.hop };
            found = search.grow(near, far, row, context);
            if found.as_ref().map_or(true, |meeting| !meeting.is_empty()) {
                break;
            }
        }
        // With `without`, the path has one more relationship before this part, so `min`
        // does not apply to this part.
        let min = if without.is_some() { 0 } else { self.min };
        found.and_then(|meeting| {
            if ahead.depth + behind.depth >= min {
                self.join(&meeting, &ahead, &behind, context)
            } else {
                Ok(())
            }
        })
    }

    /// Creates the paths: every way from the start to a meeting node, combined with every
    /// way from there to the end.
    fn join(
        &mut self,
        meeting: &[NodeId],
        ahead: &SearchFrontier,
        behind: &SearchFrontier,
        context: &mut Context<'_>,
    ) -> Result<(), ExecError> {
        // If only one path was requested, there is one way to each node, and one meeting node is enough.
        let meeting = if self.all { meeting } else { meeting.get(..1).unwrap_or_default() };
        for &node in meeting {
            let tails = behind.ways(node, context)?;
            for head in ahead.ways(node, context)? {
                for tail in &tails {
                    context.step()?;
                    let path: Vec<_> = head.iter().rev().chain(tail).copied().collect();
                    context.memory.track()?;
                    self.paths.push(path);
                }
            }
        }
        Ok(())
    }
}

/// What `grow` needs to know besides the two sides.
struct ShortestSearch<'a> {
    /// The greatest length of a path.
    bound: u64,
    all: bool,
    without: Option<RelationshipId>,
    hop: &'a Option<Hop>,
}

impl ShortestSearch<'_> {
    /// Extends one side by a layer. Returns the nodes of the new layer that the other side has reached too.
    ///
    /// If there were a shorter way, the sides would have met before. So these nodes are in the last layer of
    /// the other side, and every shortest path goes through exactly one of them.
    fn grow(
        &self,
        near: &mut SearchFrontier,
        far: &SearchFrontier,
        row: &mut [Value],
        context: &mut Context<'_>,
    ) -> Result<Vec<NodeId>, ExecError> {
        near.depth += 1;
        // No layer follows the last one, so only its meeting nodes have to be remembered.
        let is_last = near.depth + far.depth == self.bound;
        let (mut next, mut meeting, mut steps) = (Vec::new(), Vec::new(), Vec::new());
        for node in std::mem::take(&mut near.layer) {
            steps.clear();
            near.walk.steps_from(node, context, &mut steps);
            context.steps(steps.len())?;
            for step in &steps {
                if self.without == Some(step.relationship)
                    || (is_last && !far.reached.contains_key(&step.neighbour))
                    || !Hop::allows(self.hop, step.relationship, row, context)?
                {
                    continue;
                }
                let depth = near.depth;
                let entry = near.reached.entry(step.neighbour).or_insert_with(|| {
                    next.push(step.neighbour);
                    if far.reached.contains_key(&step.neighbour) {
                        meeting.push(step.neighbour);
                    }
                    (depth, SmallVec::new())
                });
                if entry.0 == depth && (self.all || entry.1.is_empty()) {
                    context.memory.track()?;
                    entry.1.push((step.relationship, node));
                }
                if !self.all && !meeting.is_empty() {
                    return Ok(meeting);
                }
            }
        }
        near.layer = next;
        Ok(meeting)
    }
}

/// The part of the search that starts at one of the two nodes.
struct SearchFrontier {
    root: NodeId,
    walk: Walk,
    reached: Reached,
    /// The nodes of the last layer. They are `depth` relationships away from `root`.
    layer: Vec<NodeId>,
    depth: u64,
}

impl SearchFrontier {
    fn new(root: NodeId, walk: Walk) -> Self {
        let mut reached = Reached::default();
        reached.insert(root, (0, SmallVec::new()));
        SearchFrontier { root, walk, reached, layer: vec![root], depth: 0 }
    }

    /// Returns every shortest way from a node back to the root, in the order in which it is followed.
    fn ways(&self, node: NodeId, context: &mut Context<'_>) -> Result<Vec<Vec<RelationshipId>>, ExecError> {
        let mut stack = vec![(node, Vec::new())];
        let mut ways = Vec::new();
        while let Some((node, way)) = stack.pop() {
            context.step()?;
            context.memory.track()?;
            if node == self.root {
                ways.push(way);
                continue;
            }
            for (relationship, before) in self.reached.get(&node).map_or(&[][..], |(_, ways)| &ways[..]) {
                let mut longer = way.clone();
                longer.push(*relationship);
                stack.push((*before, longer));
            }
        }
        Ok(ways)
    }
}

impl RowOperator for Shortest {
    fn restart(&mut self, context: &mut Context<'_>) {
        self.input.restart(context);
        self.paths.clear();
        self.others = None;
    }

    fn next(&mut self, row: &mut [Value], context: &mut Context<'_>) -> Result<bool, ExecError> {
        loop {
            let path = match self.paths.pop() {
                Some(path) => Some(path),
                None => self.next_other(row, context)?,
            };
            if let Some(path) = path {
                path.iter().for_each(|id| context.depend_on(|| Read::Relationship(*id)));
                row[self.relationships] = relationship_list(&path);
                return Ok(true);
            }
            if !self.input.next(row, context)? {
                return Ok(false);
            }
            if let (Some(from), Some(to)) = (node_at(self.from, row)?, node_at(self.to, row)?) {
                self.bound = self.bound(row, context)?;
                self.search(from, to, row, context)?;
                self.others = self.others(from, to);
            }
        }
    }
}
