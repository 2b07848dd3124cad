//! Enumerates all trails between two nodes in order of length, for predicates on the whole path.
//!
//! A backward search first computes each node's distance to the end. Iterative deepening from the start then
//! prunes any path that cannot reach the end within the current length.
//!
//! Some conditions must hold for at least one relationship of the path. The distances account for them: a
//! node is pruned if no route from it to the end can satisfy the remaining conditions.

use std::collections::hash_map::Entry;

use rustc_hash::FxHashMap;
use samyama_graph::{NodeId, RelationshipId, Value};

use crate::ExecError;
use crate::expression::{Context, Expression};
use crate::operators::walk::{Hop, TraversalStep, Walk};

/// A bitmask of satisfied conditions.
type ConditionMask = u8;

/// Maximum number of conditions that the search considers. The filter above this operator checks
/// all of them in any case.
const CONDITIONS_MAX: usize = 3;

/// The conditions on the relationships, besides their types.
pub(crate) struct HopConditions<'a> {
    /// A condition that every relationship must satisfy.
    pub(crate) hop: &'a Option<Hop>,
    /// Conditions for the whole path: each one must be satisfied by at least one relationship. The
    /// relationship is in the slot of `hop`.
    pub(crate) some: &'a [Expression],
}

impl HopConditions<'_> {
    fn conditions(&self) -> &[Expression] {
        &self.some[..self.some.len().min(CONDITIONS_MAX)]
    }

    fn all(&self) -> ConditionMask {
        (1 << self.conditions().len()) - 1
    }
}

pub(crate) struct PathEnumerator {
    from: NodeId,
    to: NodeId,
    walk: Walk,
    /// The current and maximum path length.
    length: u64,
    pub(super) max: u64,
    /// Whether there may be paths that are longer than `length`.
    has_more: bool,
    /// The distance from a node to the end, for each set of conditions satisfied along the route.
    distances: FxHashMap<(NodeId, ConditionMask), u64>,
    /// The conditions that each relationship satisfies. None if the relationship is not allowed.
    cache: FxHashMap<RelationshipId, Option<ConditionMask>>,
    /// The relationships of the current path.
    trail: Vec<RelationshipId>,
    frames: Vec<Frame>,
}

/// The steps from one node of the current path. `satisfied` holds the conditions satisfied up to this node.
struct Frame {
    steps: Vec<TraversalStep>,
    at: usize,
    satisfied: ConditionMask,
}

impl PathEnumerator {
    /// Creates a search for paths of at least `length` relationships.
    pub(crate) fn new(from: NodeId, to: NodeId, walk: Walk, length: u64, max: u64) -> Self {
        Self {
            from,
            to,
            walk,
            length: length.max(1) - 1,
            max,
            has_more: true,
            distances: FxHashMap::default(),
            cache: FxHashMap::default(),
            trail: Vec::new(),
            frames: Vec::new(),
        }
    }

    /// Returns the next path, or None if there are no more.
    pub(crate) fn next(
        &mut self,
        filter: &HopConditions<'_>,
        row: &mut [Value],
        context: &mut Context<'_>,
    ) -> Result<Option<Vec<RelationshipId>>, ExecError> {
        if self.frames.is_empty() && self.length >= self.max {
            return Ok(None);
        }
        if self.distances.is_empty() {
            self.compute_distances(filter, row, context)?;
        }
        loop {
            let Some(frame) = self.frames.last_mut() else {
                if !self.begin_round(filter, context) {
                    return Ok(None);
                }
                continue;
            };
            let Some(step) = frame.steps.get(frame.at).copied() else {
                self.frames.pop();
                self.trail.pop();
                continue;
            };
            frame.at += 1;
            let before = frame.satisfied;
            context.step()?;
            if self.trail.contains(&step.relationship) {
                continue;
            }
            let Some(added) = self.satisfied_by(step.relationship, filter, row, context)? else {
                continue;
            };
            let satisfied = before | added;
            let Some(remaining) = self.distance(step.neighbor, satisfied, filter.all()) else { continue };
            let walked = self.trail.len() as u64 + 1;
            if walked + remaining > self.length {
                self.has_more = true;
            } else if walked == self.length {
                self.has_more = true;
                let mut path = self.trail.clone();
                path.push(step.relationship);
                return Ok(Some(path));
            } else {
                self.trail.push(step.relationship);
                self.push_frame(step.neighbor, satisfied, context);
            }
        }
    }

    /// Advances to the next length. Returns false if no longer paths exist.
    fn begin_round(&mut self, filter: &HopConditions<'_>, context: &mut Context<'_>) -> bool {
        let Some(nearest) = self.distance(self.from, 0, filter.all()) else { return false };
        self.length = (self.length + 1).max(nearest);
        if !self.has_more || self.length > self.max {
            return false;
        }
        self.has_more = false;
        self.push_frame(self.from, 0, context);
        true
    }

    fn push_frame(&mut self, from: NodeId, satisfied: ConditionMask, context: &mut Context<'_>) {
        let mut steps = Vec::new();
        self.walk.steps_from(from, context, &mut steps);
        self.frames.push(Frame { steps, at: 0, satisfied });
    }

    /// Returns the shortest distance from a node to the end that satisfies all remaining conditions.
    fn distance(&self, node: NodeId, satisfied: ConditionMask, all: ConditionMask) -> Option<u64> {
        (0..=all)
            .filter(|along_path| satisfied | along_path == all)
            .filter_map(|along_path| self.distances.get(&(node, along_path)).copied())
            .min()
    }

    /// Computes `distances` by a breadth-first search backwards from the end node.
    fn compute_distances(
        &mut self,
        filter: &HopConditions<'_>,
        row: &mut [Value],
        context: &mut Context<'_>,
    ) -> Result<(), ExecError> {
        let backward = self.walk.reversed();
        self.distances.insert((self.to, 0), 0);
        let (mut layer, mut next, mut steps) = (vec![(self.to, 0)], Vec::new(), Vec::new());
        for distance in 1..=self.max {
            for (node, satisfied) in layer.drain(..) {
                steps.clear();
                backward.steps_from(node, context, &mut steps);
                for step in &steps {
                    context.step()?;
                    let Some(added) = self.satisfied_by(step.relationship, filter, row, context)? else {
                        continue;
                    };
                    let reached = (step.neighbor, satisfied | added);
                    if let Entry::Vacant(entry) = self.distances.entry(reached) {
                        context.memory.track()?;
                        entry.insert(distance);
                        next.push(reached);
                    }
                }
            }
            std::mem::swap(&mut layer, &mut next);
            if layer.is_empty() {
                break;
            }
        }
        Ok(())
    }

    /// Returns the conditions that a relationship satisfies, or None if it is not allowed.
    fn satisfied_by(
        &mut self,
        relationship: RelationshipId,
        filter: &HopConditions<'_>,
        row: &mut [Value],
        context: &mut Context<'_>,
    ) -> Result<Option<ConditionMask>, ExecError> {
        if let Some(cached) = self.cache.get(&relationship) {
            return Ok(*cached);
        }
        let found = if Hop::allows(filter.hop, relationship, row, context)? {
            // `Hop::allows` has written the relationship to its slot.
            let mut satisfied = 0;
            for (position, condition) in filter.conditions().iter().enumerate() {
                satisfied |= u8::from(condition.holds(row, context)?) << position;
            }
            Some(satisfied)
        } else {
            None
        };
        context.memory.track()?;
        self.cache.insert(relationship, found);
        Ok(found)
    }
}
