//! Paths of variable length. Usually this returns every path of `min` to `max` relationships in which no
//! relationship occurs twice, by a depth-first search. If the query uses only the last nodes of the paths, a
//! breadth-first search returns each reachable node once (see `reachability.rs`).

use samyama_graph::{NodeId, Value};

use super::reachability::ReachabilitySearch;
use super::trail::{Trail, length_max};
use crate::expression::{Context, Expression};
use crate::operators::walk::{Hop, TraversalStep, Walk, is_used, node_at};
use crate::operators::{RowOperator, Source};
use crate::{ExecError, Read};

/// Runs [`crate::plan::VarLengthExpand`].
pub(crate) struct VarLength {
    pub(crate) input: Source,
    pub(crate) from: usize,
    /// The slot for the list of relationships. None if unused.
    pub(crate) relationships: Option<usize>,
    pub(crate) to: usize,
    pub(crate) walk: Walk,
    pub(crate) min: u64,
    pub(crate) max: u64,
    pub(crate) longest: Vec<Expression>,
    pub(crate) into: bool,
    pub(crate) exclude: Vec<usize>,
    pub(crate) hop: Option<Hop>,
    pub(crate) distinct_ends: bool,
    pub(crate) search: VarLengthSearch,
}

/// The state of the search for one input row.
#[derive(Default)]
pub(crate) struct VarLengthSearch {
    /// The stack of pending steps.
    steps: Vec<TraversalStep>,
    /// For each depth, where its steps begin in `steps`.
    frames: Vec<usize>,
    /// The relationships of the current path.
    trail: Trail,
    /// The maximum length, from `max` and `longest`.
    max: u64,
    /// The start node, if it still has to be returned as a path without relationships (`min` is 0).
    start: Option<NodeId>,
    /// The reachable nodes, if only they are needed. They are found all at once.
    ends: Vec<NodeId>,
    ends_at: usize,
}

impl VarLengthSearch {
    fn clear(&mut self) {
        self.steps.clear();
        self.frames.clear();
        self.trail.truncate(0);
        self.ends.clear();
        (self.start, self.ends_at) = (None, 0);
    }
}

impl VarLength {
    fn open(&mut self, from: NodeId, row: &mut [Value], context: &mut Context<'_>) -> Result<(), ExecError> {
        self.search.clear();
        self.search.max = length_max(self.max, &self.longest, row, context)?;
        if self.distinct_ends && self.min <= 1 {
            let reach = ReachabilitySearch {
                walk: &self.walk,
                min: self.min,
                max: self.search.max,
                exclude: &self.exclude,
                hop: &self.hop,
                goal: if self.into { node_at(self.to, row)? } else { None },
            };
            self.search.ends = reach.ends(from, row, context)?;
            return Ok(());
        }
        self.search.start = (self.min == 0).then_some(from);
        if self.search.max > 0 && self.min <= self.search.max {
            self.push_frame(from, context);
        }
        Ok(())
    }

    fn push_frame(&mut self, from: NodeId, context: &mut Context<'_>) {
        let begin = self.search.steps.len();
        self.walk.steps_from(from, context, &mut self.search.steps);
        self.search.steps[begin..].reverse();
        self.search.frames.push(begin);
    }

    /// Searches for the next path that is long enough, and returns its last node.
    fn next_trail(
        &mut self,
        row: &mut [Value],
        context: &mut Context<'_>,
    ) -> Result<Option<NodeId>, ExecError> {
        if let Some(start) = self.search.start.take() {
            return Ok(Some(start));
        }
        loop {
            context.step()?;
            let depth = self.search.frames.len();
            let Some(begin) = self.search.frames.last() else { return Ok(None) };
            // `trail` must hold only the relationships that lead to the node of the last frame.
            self.search.trail.truncate(depth - 1);
            let Some(step) = self.search.steps[*begin..].last().copied() else {
                self.search.frames.pop();
                continue;
            };
            self.search.steps.pop();
            let repeated = self.search.trail.contains(step.relationship)
                || (!self.exclude.is_empty() && is_used(step.relationship, &self.exclude, row));
            if repeated || !Hop::allows(&self.hop, step.relationship, row, context)? {
                continue;
            }
            self.search.trail.push(step.relationship);
            let length = self.search.trail.len() as u64;
            if length < self.search.max {
                context.memory.track()?;
                self.push_frame(step.neighbor, context);
            }
            if length >= self.min {
                return Ok(Some(step.neighbor));
            }
        }
    }

    fn next_end(
        &mut self,
        row: &mut [Value],
        context: &mut Context<'_>,
    ) -> Result<Option<NodeId>, ExecError> {
        if let Some(end) = self.search.ends.get(self.search.ends_at) {
            self.search.ends_at += 1;
            return Ok(Some(*end));
        }
        self.next_trail(row, context)
    }
}

impl RowOperator for VarLength {
    fn restart(&mut self, context: &mut Context<'_>) {
        self.input.restart(context);
        self.search.clear();
    }

    fn next(&mut self, row: &mut [Value], context: &mut Context<'_>) -> Result<bool, ExecError> {
        loop {
            while let Some(end) = self.next_end(row, context)? {
                if self.into {
                    if node_at(self.to, row)? != Some(end) {
                        continue;
                    }
                } else {
                    context.record_read(|| Read::Node(end));
                    row[self.to] = Value::Node(end);
                }
                if let Some(slot) = self.relationships {
                    self.search.trail.write(&mut row[slot], context);
                }
                return Ok(true);
            }
            if !self.input.next(row, context)? {
                return Ok(false);
            }
            match node_at(self.from, row)? {
                None => self.search.clear(),
                Some(from) => self.open(from, row, context)?,
            }
        }
    }
}
