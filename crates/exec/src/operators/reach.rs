//! Finds the nodes that can be reached from a node, each one once, by a breadth-first search. It is used
//! for queries that cannot see the paths: a graph with a million paths between a thousand nodes takes
//! only about a thousand steps.
//!
//! A path must not use a relationship twice. For every node except the start this makes no difference,
//! because the shortest path to a node never does. The start needs more care:
//!
//! With `min` 0 the start is always a result. With `min` 1 a path must lead back to it. If
//! relationships are followed in both directions, the path must not return over the relationship on
//! which it left. To decide this, the search remembers for each node the first relationship of its
//! path; all nodes with the same first relationship form a branch. A path back to the start exists if a
//! relationship connects two different branches.

use rustc_hash::FxHashMap;
use samyama_graph::{NodeId, RelationshipId, Value};

use super::walk::{Hop, Walk, is_used};
use crate::ExecError;
use crate::expression::Context;
use crate::plan::PatternDirection;

/// Memory of a visited node in the map and the lists.
const VISITED_BYTES: usize = 72;

/// The parameters of the search; see [`crate::plan::VarLengthExpand`].
pub(super) struct Reach<'a> {
    pub(super) walk: &'a Walk,
    /// 0 or 1.
    pub(super) min: u64,
    pub(super) max: u64,
    pub(super) exclude: &'a [usize],
    pub(super) hop: &'a Option<Hop>,
    /// If set, the search ends when it has found this node.
    pub(super) goal: Option<NodeId>,
}

/// How the search first reached a node.
#[derive(Clone, Copy)]
struct Way {
    depth: u64,
    /// The first and the last relationship of the path to the node. None for the start.
    branch: Option<RelationshipId>,
    last: Option<RelationshipId>,
}

impl Reach<'_> {
    /// Returns the reachable nodes, the nearest first.
    pub(super) fn ends(
        &self,
        from: NodeId,
        row: &mut [Value],
        context: &mut Context<'_>,
    ) -> Result<Vec<NodeId>, ExecError> {
        let mut charged = 0;
        let ends = self.search(from, row, context, &mut charged);
        context.memory.release(charged);
        ends
    }

    fn search(
        &self,
        from: NodeId,
        row: &mut [Value],
        context: &mut Context<'_>,
        charged: &mut usize,
    ) -> Result<Vec<NodeId>, ExecError> {
        let mut ends = Vec::new();
        let mut back = self.min > 0;
        if !back {
            ends.push(from);
            if self.goal == Some(from) {
                return Ok(ends);
            }
        }
        let mut ways = FxHashMap::default();
        ways.insert(from, Way { depth: 0, branch: None, last: None });
        let (mut layer, mut next, mut steps) = (vec![from], Vec::new(), Vec::new());
        let mut earlier = Vec::new();
        for depth in 1..=self.max {
            // In a large search most steps lead to known nodes, and a bitmap tells that faster than the map.
            let words = context.graph().next_node_id().0.div_ceil(64) as usize;
            if earlier.is_empty() && layer.len() > 16 + words / 64 && context.memory.charge(8 * words).is_ok()
            {
                *charged += 8 * words;
                earlier.resize(words, 0_u64);
            }
            for node in layer.drain(..) {
                let way = ways[&node];
                steps.clear();
                self.walk.steps_from(node, context, &mut steps);
                context.steps(steps.len())?;
                for step in &steps {
                    let (word, bit) =
                        (earlier.get_mut(step.neighbour.0 as usize / 64), 1 << (step.neighbour.0 % 64));
                    if !back && word.as_ref().is_some_and(|word| **word & bit != 0) {
                        continue;
                    }
                    let is_used = !self.exclude.is_empty() && is_used(step.relationship, self.exclude, row);
                    if is_used || !Hop::allows(self.hop, step.relationship, row, context)? {
                        continue;
                    }
                    word.into_iter().for_each(|word| *word |= bit);
                    let branch = way.branch.or(Some(step.relationship));
                    let known = ways.get(&step.neighbour).copied();
                    if known.is_none() {
                        context.memory.charge(VISITED_BYTES)?;
                        *charged += VISITED_BYTES;
                        let last = Some(step.relationship);
                        ways.insert(step.neighbour, Way { depth, branch, last });
                        next.push(step.neighbour);
                    }
                    let closes = back
                        && known.is_some_and(|known| {
                            self.closes(way, branch, step.relationship, step.neighbour == from, known)
                        });
                    if closes {
                        back = false;
                        ends.push(from);
                    } else if known.is_none() {
                        ends.push(step.neighbour);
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

    /// Returns whether a relationship to a node that was already visited completes a path back to the start
    /// that is not longer than `max`.
    fn closes(
        &self,
        way: Way,
        branch: Option<RelationshipId>,
        relationship: RelationshipId,
        is_start: bool,
        known: Way,
    ) -> bool {
        if self.walk.direction != PatternDirection::Both {
            return is_start;
        }
        let is_other = if is_start {
            // The path returns to the start. It must not do so over the relationship on
            // which it reached this node.
            way.last != Some(relationship)
        } else {
            known.branch != branch
        };
        is_other && way.depth + known.depth < self.max
    }
}
