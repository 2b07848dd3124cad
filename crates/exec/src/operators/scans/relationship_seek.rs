//! Finds relationships of one type with an index, like `seek.rs` finds nodes, and returns
//! them with their end nodes.

use std::sync::Arc;

use samyama_graph::{EntityKind, RelationshipId, Value};

use super::index_cursor::IndexCursor;
use super::seek::{Predicates, key_ids};
use crate::expression::Context;
use crate::operators::walk::write_relationship;
use crate::operators::{RowOperator, Source};
use crate::plan::PatternDirection;
use crate::{ExecError, Lookup, Read};

/// Runs [`crate::plan::RelationshipIndexSeek`].
pub(crate) struct RelationshipIndexSeek {
    pub(crate) input: Source,
    pub(crate) relationship: usize,
    pub(crate) start: usize,
    pub(crate) end: usize,
    pub(crate) type_name: Arc<str>,
    pub(crate) direction: PatternDirection,
    pub(crate) keys: Arc<[Arc<str>]>,
    pub(crate) predicates: Predicates,
    pub(crate) descending: Option<bool>,
    pub(crate) cursor: IndexCursor,
    /// The last relationship, if it has yet to be returned with its endpoints swapped.
    pub(crate) reversed: Option<RelationshipId>,
}

impl RelationshipIndexSeek {
    fn open(&mut self, row: &mut [Value], context: &mut Context<'_>) -> Result<(), ExecError> {
        let ranges = self.predicates.ranges(row, context)?;
        for range in &ranges {
            context.record_read(|| {
                Read::RelationshipsMatching(
                    Arc::clone(&self.type_name),
                    Lookup { keys: Arc::clone(&self.keys), range: range.clone() },
                )
            });
        }
        let graph = context.graph();
        self.cursor.open(ranges, self.descending, context, || {
            let type_id = graph.relationship_type(&self.type_name)?;
            Some((EntityKind::Relationship(type_id), key_ids(&self.keys, graph)?))
        })
    }

    /// Returns the next relationship, and whether to swap its endpoints.
    fn next_found(&mut self, context: &mut Context<'_>) -> Option<(RelationshipId, bool)> {
        if let Some(id) = self.reversed.take() {
            return Some((id, true));
        }
        let id = RelationshipId(self.cursor.next(context)?);
        if self.direction == PatternDirection::Both {
            self.reversed =
                context.graph().relationship(id).filter(|ends| ends.start != ends.end).map(|_| id);
        }
        Some((id, self.direction == PatternDirection::In))
    }
}

impl RowOperator for RelationshipIndexSeek {
    fn restart(&mut self, context: &mut Context<'_>) {
        self.input.restart(context);
        self.cursor.close();
        self.reversed = None;
    }

    fn next(&mut self, row: &mut [Value], context: &mut Context<'_>) -> Result<bool, ExecError> {
        loop {
            while let Some((id, reversed)) = self.next_found(context) {
                let slots = [self.relationship, self.start, self.end];
                if write_relationship(id, reversed, slots, row, context) {
                    return Ok(true);
                }
            }
            context.step()?;
            if !self.input.next(row, context)? {
                return Ok(false);
            }
            self.open(row, context)?;
        }
    }
}
