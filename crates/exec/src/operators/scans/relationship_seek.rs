//! Finds relationships of one type with an index, like `seek.rs` finds nodes, and returns
//! them with their end nodes.

use std::sync::Arc;

use samyama_graph::{EntityKind, RelationshipId, Value};

use super::seek::{Predicates, find, ordered_index};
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
    /// The relationships to return, last one first. The flag says whether to exchange the end nodes.
    pub(crate) found: Vec<(RelationshipId, bool)>,
}

impl RelationshipIndexSeek {
    fn open(&mut self, row: &mut [Value], context: &mut Context<'_>) -> Result<(), ExecError> {
        self.found.clear();
        let ranges = self.predicates.ranges(row, context)?;
        for range in &ranges {
            context.note(|| {
                let lookup = Lookup { keys: Arc::clone(&self.keys), equal: range.equal.clone() };
                Read::RelationshipIndex { type_name: Arc::clone(&self.type_name), lookup }
            });
        }
        let graph = context.access.graph();
        let Some(type_id) = graph.relationship_type(&self.type_name) else { return Ok(()) };
        let keys: Option<Vec<_>> = self.keys.iter().map(|key| graph.property_key(key)).collect();
        let Some(keys) = keys else { return Ok(()) };
        let (entity, mut ids) = (EntityKind::Relationship(type_id), Vec::new());
        let index = ordered_index(graph, entity, &keys);
        for range in &ranges {
            find(graph, entity, index, &keys, range, &mut ids);
        }
        for id in ids.into_iter().map(RelationshipId).rev() {
            let is_loop = graph.relationship(id).is_some_and(|ends| ends.start == ends.end);
            match self.direction {
                PatternDirection::Out => self.found.push((id, false)),
                PatternDirection::In => self.found.push((id, true)),
                PatternDirection::Both if is_loop => self.found.push((id, false)),
                PatternDirection::Both => self.found.extend([(id, true), (id, false)]),
            }
        }
        Ok(())
    }
}

impl RowOperator for RelationshipIndexSeek {
    fn restart(&mut self, context: &mut Context<'_>) {
        self.input.restart(context);
        self.found.clear();
    }

    fn next(&mut self, row: &mut [Value], context: &mut Context<'_>) -> Result<bool, ExecError> {
        loop {
            while let Some((id, reversed)) = self.found.pop() {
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
