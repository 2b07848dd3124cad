//! Returns the nodes in a range of an index in the order of their keys, and reads only as many as are asked for.

use samyama_graph::compare::order;
use samyama_graph::{EntityKind, NodeId, Value};

use super::seek::{IndexSeek, ordered_index};
use crate::ExecError;
use crate::expression::Context;
use crate::operators::RowOperator;

/// The index is asked for this many nodes at first, and each further time for eight times as many.
const FIRST_NODES: usize = 64;

/// Runs a [`crate::plan::NodeIndexSeek`] that has an order. The range does not change while it runs, because a
/// clause that writes to it has an Eager below it.
pub(crate) struct OrderedSeek {
    pub(crate) seek: IndexSeek,
    pub(crate) descending: bool,
    /// The index may have more nodes than those that were found.
    pub(crate) has_more: bool,
}

impl OrderedSeek {
    /// Finds the first `count` nodes.
    fn find(&mut self, count: usize, row: &mut [Value], context: &mut Context<'_>) -> Result<(), ExecError> {
        let (seek, graph) = (&mut self.seek, context.graph());
        let names = graph.label(&seek.label).zip(graph.property_key(&seek.keys[0]));
        if let Some(index) =
            names.and_then(|(label, key)| ordered_index(graph, EntityKind::Node(label), &[key]))
        {
            seek.found.clear();
            if let [range] = &seek.predicates.ranges(row, context)?[..] {
                seek.note(range, context);
                seek.found = context.graph().first_in_index(index, range, self.descending, count);
            }
            self.has_more = seek.found.len() == count;
            return Ok(());
        }
        // The index was dropped after the plan was made.
        seek.open(row, context)?;
        let value =
            |id: &u64| names.map_or(Value::Null, |(_, key)| context.graph().node_property(NodeId(*id), key));
        seek.found.sort_by(|a, b| order(&value(a), &value(b)));
        if self.descending {
            seek.found.reverse();
        }
        Ok(())
    }
}

impl RowOperator for OrderedSeek {
    fn restart(&mut self, context: &mut Context<'_>) {
        self.seek.restart(context);
        self.has_more = false;
    }

    fn next(&mut self, row: &mut [Value], context: &mut Context<'_>) -> Result<bool, ExecError> {
        while self.seek.at >= self.seek.found.len() {
            if !self.has_more {
                if !self.seek.input.next(row, context)? {
                    return Ok(false);
                }
                self.seek.at = 0;
            }
            self.find(FIRST_NODES.max(8 * self.seek.at), row, context)?;
        }
        self.seek.next(row, context)
    }
}
