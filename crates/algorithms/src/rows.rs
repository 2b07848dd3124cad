//! Turns arrays into the rows of a procedure, a batch at a time.

use std::ops::Range;
use std::sync::Arc;

use samyama_exec::ExecError;
use samyama_exec::procedure::{ProcedureContext, ProcedureRows, RowCursor, copy_of_node};
use samyama_graph::{Copied, CopiedRelationship, Digest, Map, Value};

use crate::array::Array;
use crate::operands::{FromOperand, Operand};
use crate::paths::{ForestView, as_lists};

/// Approximate number of values per batch.
const BATCH_VALUES: usize = 4096;

/// Each column is an array, or one value for all rows.
pub struct TableRows {
    columns: Vec<Operand>,
    remaining: Range<usize>,
}

impl TableRows {
    pub fn new(columns: Vec<Operand>, first: usize, end: Option<usize>) -> Self {
        let count = columns.iter().filter_map(<&Array>::from_operand).map(Array::len).min().unwrap_or(0);
        Self { columns, remaining: first..end.map_or(count, |end| end.min(count)) }
    }

    /// Returns the next rows, totaling about `values_max` numbers.
    pub fn take(&mut self, values_max: usize) -> ProcedureRows {
        let (mut rows, mut values) = (Vec::new(), 0);
        while values < values_max
            && let Some(index) = self.remaining.next()
        {
            let cell = |column: &Operand| match column {
                Operand::Array(array) => array.value(index),
                Operand::Value(value) => value.clone(),
                _ => Value::Null,
            };
            let row: Vec<_> = self.columns.iter().map(cell).collect();
            values += row
                .iter()
                .map(|value| if let Value::List(items) = value { 1 + items.len() } else { 1 })
                .sum::<usize>();
            rows.push(row);
        }
        rows
    }
}

impl RowCursor for TableRows {
    fn next(&mut self, _: &mut dyn ProcedureContext) -> Result<Option<ProcedureRows>, ExecError> {
        Ok(Some(self.take(BATCH_VALUES)).filter(|rows| !rows.is_empty()))
    }
}

/// The rows of GDS's shortest paths, or of its traversals.
pub struct PathRows {
    forest: Operand,
    is_traversal: bool,
    /// Whether the ids refer to stored nodes.
    are_stored: bool,
    next: usize,
}

impl PathRows {
    pub fn new(forest: Operand, is_traversal: bool, are_stored: bool) -> Self {
        Self { forest, is_traversal, are_stored, next: 0 }
    }
}

impl RowCursor for PathRows {
    fn next(&mut self, context: &mut dyn ProcedureContext) -> Result<Option<ProcedureRows>, ExecError> {
        let (forest, index) = (self.forest.read::<ForestView<'_>>("forest")?, self.next);
        if index == forest.ends.len() {
            return Ok(None);
        }
        self.next += 1;
        let (steps, is_traversal) = (forest.steps(index), self.is_traversal);
        context.ensure_memory(2 * steps.len() * size_of::<Value>())?;
        let ((source, _), (target, total), (nodes, costs)) =
            (steps[0], steps[steps.len() - 1], as_lists(&steps));
        let path = if context.is_yielded("path") && self.are_stored {
            virtual_path(&steps, (!is_traversal).then_some(index), context)?
        } else {
            Value::Null
        };
        let [index, source, target] = [index as i64, source, target].map(Value::Integer);
        Ok(Some(vec![if is_traversal {
            // A random walk has no column for its source.
            vec![source, nodes, path].split_off(3 - context.declaration().columns.len())
        } else {
            vec![index, source, target, Value::Float(total), nodes, costs, path]
        }]))
    }
}

/// Returns copies of the current nodes, joined by virtual relationships. A deleted node has only its id.
fn virtual_path(
    steps: &[(i64, f64)],
    index: Option<usize>,
    context: &mut dyn ProcedureContext,
) -> Result<Value, ExecError> {
    let uuid = Arc::clone(&context.caller().resources.database_uuid);
    let type_name: Arc<str> = index.map_or("NEXT".into(), |index| format!("PATH_{index}").into());
    let mut parts = Vec::new();
    for (at, &(id, cost)) in steps.iter().enumerate() {
        context.step()?;
        context.ensure_memory(0)?;
        if let Some(&(start, before)) = at.checked_sub(1).map(|previous| &steps[previous]) {
            let properties =
                Arc::new(Map::from_pairs(index.map(|_| ("cost".into(), Value::Float(cost - before)))));
            // Drivers and DISTINCT deduplicate relationships by id, even across calls. A counter would not
            // work, because each call forwarded by a follower is a separate statement.
            let mut content = Digest::default();
            content.bytes(type_name.as_bytes()).value(&Value::Map(Arc::clone(&properties)));
            content.value(&Value::Integer(start)).value(&Value::Integer(id));
            let virtual_id = content.finish() as i64 | i64::MIN;
            let (graph, type_name) = (Arc::clone(&uuid), Arc::clone(&type_name));
            parts.push(Arc::new(Copied::Relationship(CopiedRelationship {
                graph,
                id: virtual_id,
                start,
                end: id,
                type_name,
                properties,
            })));
        }
        parts.push(Arc::new(copy_of_node(id, context)));
    }
    Ok(Copied::Path(parts).into())
}
