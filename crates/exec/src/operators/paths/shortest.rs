//! Shortest paths between two bound nodes, by bidirectional breadth-first search.
//!
//! The search expands the side whose frontier has fewer relationships, recording all predecessors of each
//! node. When the sides meet, paths are reconstructed from the meeting nodes.
//!
//! With a predicate on the whole path, longer paths follow on demand in order of length (see
//! `enumerator.rs`).

use rustc_hash::FxHashMap;
use samyama_graph::{NodeId, RelationshipId, Value};
use smallvec::SmallVec;

use super::enumerator::{HopConditions, PathEnumerator};
use super::trail::length_max;
use crate::expression::{Context, Expression};
use crate::operators::walk::{Hop, Walk, node_at, relationship_list};
use crate::operators::{RowOperator, Source};
use crate::{ExecError, Read};

/// Larger frontiers are compared by node count.
const MEASURED_NODES_MAX: usize = 32;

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
    pub(crate) hop: Option<Hop>,
    /// Return the longer paths too, after the shortest ones.
    pub(crate) longer: bool,
    /// Conditions for the whole path: each one must be satisfied by at least one relationship. They and
    /// `longest` only make the search faster, because the query checks both again on the path.
    pub(crate) some: Vec<Expression>,
    /// Upper bounds for the length of a path, in addition to `max`.
    pub(crate) longest: Vec<Expression>,
    /// Shortest paths that are still to be returned.
    pub(crate) paths: Option<MeetingPaths>,
    /// The search for the longer paths.
    pub(crate) others: Option<PathEnumerator>,
}

/// Each visited node's depth and its predecessors, as (relationship, node) pairs.
type Reached = FxHashMap<NodeId, (u64, SmallVec<(RelationshipId, NodeId), 1>)>;

impl Shortest {
    /// Finds the shortest paths for one input row.
    fn search(
        &mut self,
        from: NodeId,
        to: NodeId,
        row: &mut [Value],
        context: &mut Context<'_>,
    ) -> Result<(), ExecError> {
        let mut forward = SearchFrontier::new(from, self.walk.clone());
        let mut backward = SearchFrontier::new(to, self.walk.reversed());
        let search = ShortestSearch {
            all: self.all,
            bound: length_max(self.max, &self.longest, row, context)?,
            hop: &self.hop,
        };
        let mut meeting = if from == to { vec![from] } else { Vec::new() };
        while meeting.is_empty()
            && forward.depth + backward.depth < search.bound
            && !forward.layer.is_empty()
            && !backward.layer.is_empty()
        {
            let (near, far) = if forward.is_cheaper_than(&backward, context) {
                (&mut forward, &backward)
            } else {
                (&mut backward, &forward)
            };
            meeting = search.grow(near, far, row, context)?;
        }
        let length = forward.depth + backward.depth;
        if !meeting.is_empty() && length >= self.min {
            // Unless all shortest paths were requested, there may be more paths of the same length.
            let others = || {
                PathEnumerator::new(from, to, self.walk.clone(), length + u64::from(self.all), search.bound)
            };
            self.others = (self.longer && from != to).then(others);
            self.paths = Some(MeetingPaths { sides: [forward, backward], meeting, choices: Vec::new() });
        }
        Ok(())
    }

    fn next_longer(
        &mut self,
        row: &mut [Value],
        context: &mut Context<'_>,
    ) -> Result<Option<Vec<RelationshipId>>, ExecError> {
        let Some(others) = &mut self.others else { return Ok(None) };
        // The bounds tighten once a path satisfies the query's conditions.
        others.max = length_max(others.max, &self.longest, row, context)?;
        let found = others.next(&HopConditions { hop: &self.hop, some: &self.some }, row, context)?;
        if found.is_none() {
            self.others = None;
        }
        Ok(found)
    }
}

/// Enumerates the shortest paths one at a time, because there can be exponentially many.
pub(crate) struct MeetingPaths {
    sides: [SearchFrontier; 2],
    /// The nodes at which the sides meet. The next path goes through the last one.
    meeting: Vec<NodeId>,
    /// The predecessor chosen at each step, from the meeting node to the start and then to the end. Missing
    /// entries mean the first.
    choices: Vec<usize>,
}

impl MeetingPaths {
    fn next(&mut self) -> Option<Vec<RelationshipId>> {
        let (middle, mut path, mut last_fork) = (*self.meeting.last()?, Vec::new(), None);
        for side in &self.sides {
            path.reverse();
            let mut node = middle;
            while node != side.root {
                let (predecessors, choice) =
                    (&side.reached[&node].1, self.choices.get(path.len()).copied().unwrap_or(0));
                if choice + 1 < predecessors.len() {
                    last_fork = Some(path.len());
                }
                path.push(predecessors[choice].0);
                node = predecessors[choice].1;
            }
        }
        self.choices.resize(last_fork.map_or(0, |at| at + 1), 0);
        match self.choices.last_mut() {
            Some(choice) => *choice += 1,
            None => drop(self.meeting.pop()),
        }
        Some(path)
    }
}

/// Search parameters shared by both frontiers.
struct ShortestSearch<'a> {
    /// The maximum path length.
    bound: u64,
    all: bool,
    hop: &'a Option<Hop>,
}

impl ShortestSearch<'_> {
    /// Extends one side by a layer. Returns the nodes of the new layer that the other side has reached too.
    ///
    /// If there were a shorter path, the sides would have met earlier, so these nodes are in the last layer
    /// of the other side, and every shortest path goes through exactly one of them.
    fn grow(
        &self,
        near: &mut SearchFrontier,
        far: &SearchFrontier,
        row: &mut [Value],
        context: &mut Context<'_>,
    ) -> Result<Vec<NodeId>, ExecError> {
        near.depth += 1;
        // The final layer only needs to record meeting nodes.
        let is_last = near.depth + far.depth == self.bound;
        let (mut next, mut meeting, mut steps) = (Vec::new(), Vec::new(), Vec::new());
        for node in std::mem::take(&mut near.layer) {
            steps.clear();
            near.walk.steps_from(node, context, &mut steps);
            context.steps(steps.len())?;
            for step in &steps {
                if (is_last && !far.reached.contains_key(&step.neighbor))
                    || !Hop::allows(self.hop, step.relationship, row, context)?
                {
                    continue;
                }
                let depth = near.depth;
                let entry = near.reached.entry(step.neighbor).or_insert_with(|| {
                    next.push(step.neighbor);
                    if far.reached.contains_key(&step.neighbor) {
                        meeting.push(step.neighbor);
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

    /// Returns whether this side has no more relationships to follow than the other. Only short layers are measured: it matters
    /// most if one of their nodes is a hub.
    fn is_cheaper_than(&self, other: &Self, context: &mut Context<'_>) -> bool {
        if self.layer.len().max(other.layer.len()) > MEASURED_NODES_MAX {
            return self.layer.len() <= other.layer.len();
        }
        let [own_cost, other_cost] = [self, other].map(|side| {
            let filter = side.walk.filter(context);
            side.layer.iter().map(|node| filter.entries(context.graph(), *node)).sum::<u64>()
        });
        own_cost <= other_cost
    }
}

impl RowOperator for Shortest {
    fn restart(&mut self, context: &mut Context<'_>) {
        self.input.restart(context);
        self.paths = None;
        self.others = None;
    }

    fn next(&mut self, row: &mut [Value], context: &mut Context<'_>) -> Result<bool, ExecError> {
        loop {
            context.step()?;
            let path = match self.paths.as_mut().and_then(MeetingPaths::next) {
                Some(path) => Some(path),
                None => self.next_longer(row, context)?,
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
                self.paths = None;
                self.search(from, to, row, context)?;
            }
        }
    }
}
