//! Quantified path patterns: repeats a pattern, by a depth-first search.

use rustc_hash::FxHashSet;
use samyama_graph::{NodeId, RelationshipId, Value};

use super::trail::{ListStack, Trail};
use crate::expression::Context;
use crate::operators::walk::{add_relationships, node_at};
use crate::operators::{RowOperator, Source};
use crate::plan::PathMode;
use crate::{ExecError, Read};

/// Runs [`crate::plan::Repeat`].
pub(crate) struct Repeat {
    pub(crate) input: Source,
    pub(crate) body: Source,
    pub(crate) from: usize,
    pub(crate) to: usize,
    pub(crate) into: bool,
    pub(crate) inner_start: usize,
    pub(crate) inner_end: usize,
    pub(crate) inner_relationships: Vec<usize>,
    pub(crate) relationships: usize,
    pub(crate) inner: Vec<usize>,
    pub(crate) groups: Vec<usize>,
    pub(crate) min: u64,
    pub(crate) max: u64,
    pub(crate) mode: PathMode,
    pub(crate) search: RepeatSearch,
}

#[derive(Default)]
pub(crate) struct RepeatSearch {
    /// The stack of pending repetitions.
    pending: Vec<Repetition>,
    trail: Trail,
    /// The values of the pattern's variables along the current path.
    groups: Vec<ListStack<Value>>,
    /// For an acyclic path, its start and the ends of its repetitions: in order, and as a set.
    nodes: Vec<NodeId>,
    visited: FxHashSet<NodeId>,
}

struct Repetition {
    /// The node at which it ends.
    node: NodeId,
    /// The repetition count including this one, or 0 for the start node.
    rounds: u64,
    /// The length of the path before it.
    prefix_length: usize,
    relationships: Vec<RelationshipId>,
    values: Vec<Value>,
}

impl RepeatSearch {
    /// Extends the current path with the next repetition. Returns its node and number.
    fn advance(&mut self, mode: PathMode) -> Option<(NodeId, u64)> {
        let next = self.pending.pop()?;
        if mode == PathMode::Acyclic {
            self.nodes.drain(next.rounds as usize..).for_each(|node| _ = self.visited.remove(&node));
            self.nodes.push(next.node);
            self.visited.insert(next.node);
        }
        self.trail.truncate(next.prefix_length);
        next.relationships.into_iter().for_each(|id| self.trail.push(id));
        self.groups.iter_mut().for_each(|group| group.truncate(next.rounds.saturating_sub(1) as usize));
        self.groups.iter_mut().zip(next.values).for_each(|(group, value)| group.push(value));
        Some((next.node, next.rounds))
    }
}

impl Repeat {
    /// Adds an entry to `pending` for each way to repeat the pattern once more.
    fn extend(
        &mut self,
        node: NodeId,
        rounds: u64,
        row: &mut [Value],
        context: &mut Context<'_>,
    ) -> Result<(), ExecError> {
        row[self.inner_start] = Value::Node(node);
        self.body.restart(context);
        let first = self.search.pending.len();
        while self.body.next(row, context)? {
            context.step()?;
            let Some(node) = node_at(self.inner_end, row)? else { continue };
            let mut relationships = Vec::new();
            self.inner_relationships
                .iter()
                .for_each(|slot| add_relationships(&row[*slot], &mut relationships));
            let repeats = self.search.visited.contains(&node)
                || relationships.iter().any(|id| self.search.trail.contains(*id));
            if self.mode == PathMode::Walk || !repeats {
                let (values, prefix_length) =
                    (self.inner.iter().map(|slot| row[*slot].clone()).collect(), self.search.trail.len());
                self.search.pending.push(Repetition {
                    node,
                    rounds: rounds + 1,
                    prefix_length,
                    relationships,
                    values,
                });
                context.memory.track()?;
            }
        }
        // The last path in `pending` is taken first, so reversing keeps the order in which they were found.
        self.search.pending[first..].reverse();
        Ok(())
    }
}

impl RowOperator for Repeat {
    fn restart(&mut self, context: &mut Context<'_>) {
        self.input.restart(context);
        self.search.pending.clear();
    }

    fn next(&mut self, row: &mut [Value], context: &mut Context<'_>) -> Result<bool, ExecError> {
        loop {
            while let Some((node, rounds)) = self.search.advance(self.mode) {
                context.step()?;
                // `extend` runs the body, which writes to the shared row. So `to` is read before that, and
                // the results are written afterwards.
                let target = if self.into { node_at(self.to, row)? } else { None };
                if rounds < self.max {
                    self.extend(node, rounds, row, context)?;
                }
                if rounds < self.min || (self.into && target != Some(node)) {
                    continue;
                }
                context.record_read(|| Read::Node(node));
                if !self.into {
                    row[self.to] = Value::Node(node);
                }
                self.search.trail.write(&mut row[self.relationships], context);
                for (slot, group) in self.groups.iter().zip(&mut self.search.groups) {
                    group.write(&mut row[*slot], Value::clone);
                }
                return Ok(true);
            }
            context.step()?;
            if !self.input.next(row, context)? {
                return Ok(false);
            }
            if let Some(node) = node_at(self.from, row)? {
                self.search.groups.resize_with(self.groups.len(), ListStack::default);
                self.search.pending.push(Repetition {
                    node,
                    rounds: 0,
                    prefix_length: 0,
                    relationships: Vec::new(),
                    values: Vec::new(),
                });
            }
        }
    }
}
