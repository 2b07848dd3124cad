//! Follows one relationship from a bound node, to any node or to a node that is bound too.

use samyama_graph::{NodeId, Value};

use super::walk::{TraversalStep, Walk, add_relationships, is_used, node_at};
use super::{RowOperator, Source};
use crate::expression::Context;
use crate::{ExecError, Read};

const FIRST_STEPS: usize = 256;

/// Runs [`crate::plan::Expand`].
pub(super) struct Expand {
    pub(super) input: Source,
    pub(super) from: usize,
    pub(super) relationship: usize,
    pub(super) to: usize,
    pub(super) walk: Walk,
    pub(super) into: bool,
    pub(super) exclude: Vec<usize>,
    /// The relationships to return for the current input row. `at` is the next one.
    pub(super) steps: Vec<TraversalStep>,
    pub(super) at: usize,
    /// The current node, if `steps` holds only a prefix of its relationships.
    pub(super) unfinished: Option<NodeId>,
}

impl Expand {
    /// Reads the next input row and returns its node, which is None if the slot is null. Returns None
    /// if there are no more rows.
    fn pull(
        &mut self,
        row: &mut [Value],
        context: &mut Context<'_>,
    ) -> Result<Option<Option<NodeId>>, ExecError> {
        context.step()?;
        if !self.input.next(row, context)? {
            return Ok(None);
        }
        node_at(self.from, row).map(Some)
    }

    fn open(&mut self, from: NodeId, row: &[Value], context: &mut Context<'_>) -> Result<(), ExecError> {
        self.steps.clear();
        self.at = 0;
        if !self.into {
            // EXISTS and LIMIT often need only the first relationships of a dense node. A write must read all
            // of them first, because it may change them.
            let limit = if context.statement.writes { usize::MAX } else { FIRST_STEPS };
            self.walk.first_steps_from(from, limit, context, &mut self.steps);
            self.unfinished = (self.steps.len() >= limit).then_some(from);
            return Ok(());
        }
        let Some(to) = node_at(self.to, row)? else { return Ok(()) };
        self.steps_into(from, to, context);
        Ok(())
    }

    /// Finds the relationships between two bound nodes.
    fn steps_into(&mut self, from: NodeId, to: NodeId, context: &mut Context<'_>) {
        let filter = self.walk.filter(context);
        let graph = context.graph();
        filter.for_each_between(graph, from, to, |entries| {
            self.steps.extend(
                entries
                    .iter()
                    .map(|entry| TraversalStep { relationship: entry.relationship(), neighbor: to }),
            );
        });
        self.walk.record_read_towards(from, to, context);
    }
}

impl RowOperator for Expand {
    fn restart(&mut self, context: &mut Context<'_>) {
        self.input.restart(context);
        self.unfinished = None;
        self.steps.clear();
        self.at = 0;
    }

    fn next(&mut self, row: &mut [Value], context: &mut Context<'_>) -> Result<bool, ExecError> {
        loop {
            while let Some(step) = self.steps.get(self.at).copied() {
                self.at += 1;
                context.step()?;
                if !self.exclude.is_empty() && is_used(step.relationship, &self.exclude, row) {
                    continue;
                }
                context.depend_on(|| Read::Relationship(step.relationship));
                context.depend_on(|| Read::Node(step.neighbor));
                row[self.relationship] = Value::Relationship(step.relationship);
                if !self.into {
                    row[self.to] = Value::Node(step.neighbor);
                }
                return Ok(true);
            }
            if let Some(from) = self.unfinished.take() {
                self.steps.clear();
                self.walk.steps_from(from, context, &mut self.steps);
                continue;
            }
            match self.pull(row, context)? {
                None => return Ok(false),
                Some(None) => self.steps.clear(),
                Some(Some(from)) => self.open(from, row, context)?,
            }
        }
    }

    /// If possible, adds up the degrees of the nodes and subtracts the relationships
    /// that must not be used again.
    fn count(&mut self, row: &mut [Value], context: &mut Context<'_>) -> Result<u64, ExecError> {
        if self.into || self.unfinished.is_some() || self.at < self.steps.len() {
            let mut rows = 0;
            while self.next(row, context)? {
                rows += 1;
            }
            return Ok(rows);
        }
        let (mut rows, mut used) = (0, Vec::new());
        while let Some(from) = self.pull(row, context)? {
            let Some(from) = from else { continue };
            used.clear();
            self.exclude.iter().for_each(|slot| add_relationships(&row[*slot], &mut used));
            used.sort_unstable();
            self.walk.record_read(from, self.walk.direction.directions(), context);
            rows += self.walk.filter(context).count(context.graph(), from, &used);
        }
        Ok(rows)
    }
}
