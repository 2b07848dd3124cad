//! Breadth-first reachability, for queries that use only the distinct end nodes. A graph with a million paths
//! among a thousand nodes takes only about a thousand steps.
//!
//! A path must not use a relationship twice. For every node except the start this makes no difference,
//! because the shortest path to a node never does. The start needs more care:
//!
//! With `min` 0 the start is always a result. With `min` 1 a path must lead back to it. If relationships are
//! followed in both directions, the path must not return over the relationship on which it left. To decide
//! this, the search records for each node the first relationship of its path; all nodes with the same first
//! relationship form a branch. A path back to the start exists if a relationship connects two different
//! branches.

use rustc_hash::FxHashMap;
use samyama_graph::{NodeId, RelationshipId, Value};

use crate::ExecError;
use crate::expression::Context;
use crate::operators::walk::{Hop, Walk, is_used};
use crate::plan::PatternDirection;

/// The parameters of the search; see [`crate::plan::VarLengthExpand`].
pub(crate) struct ReachabilitySearch<'a> {
    pub(crate) walk: &'a Walk,
    /// 0 or 1.
    pub(crate) min: u64,
    pub(crate) max: u64,
    pub(crate) exclude: &'a [usize],
    pub(crate) hop: &'a Option<Hop>,
    /// If set, the search ends when it has found this node.
    pub(crate) goal: Option<NodeId>,
}

/// How the search first reached a node.
#[derive(Clone, Copy)]
struct FirstVisit {
    depth: u64,
    /// The first and the last relationship of the path to the node. None for the start.
    branch: Option<RelationshipId>,
    last: Option<RelationshipId>,
}

/// A sparse bitmap of nodes.
#[derive(Default)]
struct Visited(FxHashMap<u64, u64>);

impl Visited {
    #[inline]
    fn contains(&self, node: NodeId) -> bool {
        self.0.get(&(node.0 / 64)).is_some_and(|word| word >> (node.0 % 64) & 1 == 1)
    }

    #[inline]
    fn insert(&mut self, node: NodeId) {
        *self.0.entry(node.0 / 64).or_default() |= 1 << (node.0 % 64);
    }
}

/// The nodes to expand next. Their neighbors are at `depth`.
struct Frontier {
    visited: Visited,
    layer: Vec<NodeId>,
    depth: u64,
    ends: Vec<NodeId>,
}

impl ReachabilitySearch<'_> {
    /// Returns the reachable nodes, the nearest first.
    pub(crate) fn ends(
        &self,
        from: NodeId,
        row: &mut [Value],
        context: &mut Context<'_>,
    ) -> Result<Vec<NodeId>, ExecError> {
        let mut ends = Vec::new();
        let mut needs_cycle = self.min > 0;
        if !needs_cycle {
            ends.push(from);
            if self.goal == Some(from) {
                return Ok(ends);
            }
        }
        let mut visits = FxHashMap::default();
        visits.insert(from, FirstVisit { depth: 0, branch: None, last: None });
        let (mut layer, mut next, mut steps) = (vec![from], Vec::new(), Vec::new());
        for depth in 1..=self.max {
            // First visits are tracked only to find a cycle through the start. A large search is several
            // times faster without them.
            if !needs_cycle && layer.len() > 2 {
                let mut visited = Visited::default();
                visits.into_keys().for_each(|node| visited.insert(node));
                return self.finish(Frontier { visited, layer, depth, ends }, row, context);
            }
            for node in layer.drain(..) {
                let visit = visits[&node];
                steps.clear();
                self.walk.steps_from(node, context, &mut steps);
                context.steps(steps.len())?;
                for step in &steps {
                    if !self.allows(step.relationship, row, context)? {
                        continue;
                    }
                    let branch = visit.branch.or(Some(step.relationship));
                    let previous = visits.get(&step.neighbor).copied();
                    if previous.is_none() {
                        context.memory.track()?;
                        let last = Some(step.relationship);
                        visits.insert(step.neighbor, FirstVisit { depth, branch, last });
                        next.push(step.neighbor);
                    }
                    let is_cycle = needs_cycle
                        && previous.is_some_and(|previous| {
                            self.is_cycle(visit, branch, step.relationship, step.neighbor == from, previous)
                        });
                    if is_cycle {
                        needs_cycle = false;
                        ends.push(from);
                    } else if previous.is_none() {
                        ends.push(step.neighbor);
                    } else {
                        continue;
                    }
                    if self.goal.is_some() && self.goal == ends.last().copied() {
                        return Ok(ends);
                    }
                }
            }
            if next.is_empty() {
                break;
            }
            std::mem::swap(&mut layer, &mut next);
        }
        Ok(ends)
    }

    /// Searches the remaining layers once cycle detection is no longer needed.
    fn finish(
        &self,
        Frontier { mut visited, mut layer, depth, mut ends }: Frontier,
        row: &mut [Value],
        context: &mut Context<'_>,
    ) -> Result<Vec<NodeId>, ExecError> {
        let mut steps = Vec::new();
        for _ in depth..=self.max {
            let previous = ends.len();
            for node in layer.drain(..) {
                steps.clear();
                self.walk.steps_from(node, context, &mut steps);
                context.steps(steps.len())?;
                for step in &steps {
                    if !visited.contains(step.neighbor) && self.allows(step.relationship, row, context)? {
                        visited.insert(step.neighbor);
                        ends.push(step.neighbor);
                        if self.goal == Some(step.neighbor) {
                            return Ok(ends);
                        }
                    }
                }
                context.memory.track()?;
            }
            if ends.len() == previous {
                break;
            }
            layer.extend(&ends[previous..]);
        }
        Ok(ends)
    }

    #[inline]
    fn allows(
        &self,
        id: RelationshipId,
        row: &mut [Value],
        context: &mut Context<'_>,
    ) -> Result<bool, ExecError> {
        context.check_if_ticked()?;
        Ok((self.exclude.is_empty() || !is_used(id, self.exclude, row))
            && Hop::allows(self.hop, id, row, context)?)
    }

    /// Returns whether a relationship to a node that was already visited completes a path back to the start
    /// that is not longer than `max`.
    fn is_cycle(
        &self,
        visit: FirstVisit,
        branch: Option<RelationshipId>,
        relationship: RelationshipId,
        is_start: bool,
        previous: FirstVisit,
    ) -> bool {
        if self.walk.direction != PatternDirection::Both {
            return is_start;
        }
        let is_other = if is_start {
            // The path returns to the start. It must not do so over the relationship on
            // which it reached this node.
            visit.last != Some(relationship)
        } else {
            previous.branch != branch
        };
        is_other && visit.depth + previous.depth < self.max
    }
}
