//! Reads a count from the count store, without a scan.

use std::sync::Arc;

use samyama_graph::{Direction, Value};

use crate::expression::Context;
use crate::operators::walk::Types;
use crate::operators::{RowOperator, Source};
use crate::plan::CountKind;
use crate::{ExecError, Read};

/// Runs [`crate::plan::CountStore`].
pub(crate) struct CountStore {
    pub(crate) input: Source,
    pub(crate) slot: usize,
    pub(crate) kind: CountKind,
    pub(crate) label: Option<Arc<str>>,
    pub(crate) types: Types,
    /// The label of one end node, and the direction of the relationships at that node.
    pub(crate) end: Option<(Arc<str>, Direction)>,
}

impl CountStore {
    fn stored(&self, context: &mut Context<'_>) -> Result<u64, ExecError> {
        if self.kind == CountKind::Nodes {
            return Ok(match &self.label {
                None => {
                    context.record_read(|| Read::AllNodes);
                    context.graph().node_count()
                }
                Some(name) => {
                    context.record_read(|| Read::Label(Arc::clone(name)));
                    let graph = context.graph();
                    graph.label(name).map_or(0, |label| graph.label_count(label))
                }
            });
        }
        self.types.record_type_read(context);
        if let Some((name, _)) = &self.end {
            context.record_read(|| Read::Label(Arc::clone(name)));
        }
        let types = self.types.resolve(context);
        let graph = context.graph();
        let count_type = |type_id| match &self.end {
            Some((name, side)) => {
                graph.label(name).map_or(0, |label| graph.pattern_count(label, *side, type_id))
            }
            None => type_id.map_or_else(|| graph.relationship_count(), |type_id| graph.type_count(type_id)),
        };
        types.into_iter().map(|type_id| context.check_if_ticked().map(|()| count_type(type_id))).sum()
    }
}

impl RowOperator for CountStore {
    fn restart(&mut self, context: &mut Context<'_>) {
        self.input.restart(context);
    }

    fn next(&mut self, row: &mut [Value], context: &mut Context<'_>) -> Result<bool, ExecError> {
        if !self.input.next(row, context)? {
            return Ok(false);
        }
        context.step()?;
        context.check_before_count()?;
        row[self.slot] = Value::Integer(self.stored(context)? as i64);
        Ok(true)
    }
}
