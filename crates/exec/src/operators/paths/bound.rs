//! Matches a relationship pattern against a relationship or a list of relationships that is already bound.

use rustc_hash::FxHashSet;
use samyama_graph::{NodeId, RelationshipId, Value};

use crate::expression::Context;
use crate::operators::walk::{Walk, is_used, node_at};
use crate::operators::{RowOperator, Source};
use crate::plan::PatternDirection;
use crate::{ExecError, Read};

/// Runs [`crate::plan::BoundRelationships`].
pub(crate) struct Bound {
    pub(crate) input: Source,
    pub(crate) relationship: usize,
    pub(crate) is_list: bool,
    pub(crate) start: usize,
    pub(crate) start_bound: bool,
    pub(crate) end: usize,
    pub(crate) end_bound: bool,
    pub(crate) walk: Walk,
    pub(crate) min: u64,
    pub(crate) max: u64,
    pub(crate) exclude: Vec<usize>,
    /// The start and end nodes that match the current input row and are still to be
    /// returned. The next pair is last.
    pub(crate) pairs: Vec<(NodeId, NodeId)>,
}

impl Bound {
    fn ids(&self, row: &[Value]) -> Option<Vec<RelationshipId>> {
        match &row[self.relationship] {
            Value::Relationship(id) if !self.is_list => Some(vec![*id]),
            Value::List(items) if self.is_list => items
                .iter()
                .map(|item| if let Value::Relationship(id) = item { Some(*id) } else { None })
                .collect(),
            _ => None,
        }
    }

    fn open(&mut self, row: &[Value], context: &mut Context<'_>) -> Result<(), ExecError> {
        self.pairs.clear();
        let Some(ids) = self.ids(row) else { return Ok(()) };
        let length = ids.len() as u64;
        if self.is_list && !(self.min..=self.max).contains(&length) {
            return Ok(());
        }
        let mut seen = FxHashSet::default();
        for id in &ids {
            context.step()?;
            if is_used(*id, &self.exclude, row) || (self.is_list && !seen.insert(*id)) {
                return Ok(());
            }
        }
        for start in self.candidates(&ids, row, context)? {
            if let Some(end) = self.walk_along(start, &ids, context)
                && (!self.end_bound || node_at(self.end, row)? == Some(end))
            {
                self.pairs.push((start, end));
            }
        }
        self.pairs.reverse();
        Ok(())
    }

    /// Returns the nodes at which the relationships may start.
    fn candidates(
        &self,
        ids: &[RelationshipId],
        row: &[Value],
        context: &mut Context<'_>,
    ) -> Result<Vec<NodeId>, ExecError> {
        if self.start_bound {
            return Ok(node_at(self.start, row)?.into_iter().collect());
        }
        let Some(ends) = ids.first().and_then(|id| context.graph().relationship(*id)) else {
            return Ok(Vec::new());
        };
        Ok(match self.walk.direction {
            PatternDirection::Out => vec![ends.start],
            PatternDirection::In => vec![ends.end],
            PatternDirection::Both if ends.start == ends.end => vec![ends.start],
            PatternDirection::Both => vec![ends.start, ends.end],
        })
    }

    /// Follows the relationships from `start` and returns the last node. Returns None if one of them
    /// does not fit the pattern.
    fn walk_along(&self, start: NodeId, ids: &[RelationshipId], context: &mut Context<'_>) -> Option<NodeId> {
        let mut at = start;
        for id in ids {
            context.record_read(|| Read::Relationship(*id));
            let ends = context.graph().relationship(*id)?;
            at = self.walk.filter(context).other_end(at, ends)?;
        }
        Some(at)
    }
}

impl RowOperator for Bound {
    fn restart(&mut self, context: &mut Context<'_>) {
        self.input.restart(context);
        self.pairs.clear();
    }

    fn next(&mut self, row: &mut [Value], context: &mut Context<'_>) -> Result<bool, ExecError> {
        loop {
            if let Some((start, end)) = self.pairs.pop() {
                context.record_read(|| Read::Node(start));
                context.record_read(|| Read::Node(end));
                row[self.start] = Value::Node(start);
                row[self.end] = Value::Node(end);
                return Ok(true);
            }
            context.step()?;
            if !self.input.next(row, context)? {
                return Ok(false);
            }
            self.open(row, context)?;
        }
    }
}
