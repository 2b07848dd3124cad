//! The values that one slot or expression has in the rows of a chunk.

use std::borrow::Cow;
use std::sync::Arc;

use samyama_graph::{FloatList, Value};

use super::Result;
use super::cell::{Cell, NONE, NULL_ID};
use crate::ExecError;
use crate::expression::{node_of, truth, value_bytes};
use crate::value_size::has_more_parts;

/// A column uses the narrowest representation that fits its values. [`ChunkColumn::cell`] reads any of them.
#[derive(Clone, Debug)]
pub(super) enum ChunkColumn<'a> {
    /// All rows have this value.
    Constant(Value),
    /// The ids of nodes, with [`NULL_ID`] for null. `Relationships` is the same for relationships.
    Nodes(Vec<u64>),
    Relationships(Vec<u64>),
    Integers(Vec<i64>),
    Floats(Vec<f64>),
    Booleans(Vec<Option<bool>>),
    /// Values of any type, borrowed from the graph.
    Cells(Vec<Cell<'a>>),
    Values(Vec<Value>),
}

pub(super) static NULLS: ChunkColumn<'static> = ChunkColumn::Constant(Value::Null);

/// Returns the items at the positions `rows`.
#[inline]
pub(super) fn gather<T: Clone>(items: &[T], rows: &[u32]) -> Vec<T> {
    rows.iter().map(|row| items[*row as usize].clone()).collect()
}

impl Default for ChunkColumn<'_> {
    /// Returns an empty column. The first pushed value determines its representation.
    fn default() -> Self {
        ChunkColumn::Values(Vec::new())
    }
}

impl<'a> ChunkColumn<'a> {
    #[inline(always)]
    pub(super) fn cell(&self, row: usize) -> Cell<'_> {
        match self {
            ChunkColumn::Constant(value) => value.into(),
            ChunkColumn::Nodes(ids) | ChunkColumn::Relationships(ids) if ids[row] == NULL_ID => Cell::Null,
            ChunkColumn::Nodes(ids) => Cell::Node(ids[row]),
            ChunkColumn::Relationships(ids) => Cell::Relationship(ids[row]),
            ChunkColumn::Integers(numbers) => Cell::Integer(numbers[row]),
            ChunkColumn::Floats(numbers) => Cell::Float(numbers[row]),
            ChunkColumn::Booleans(booleans) => booleans[row].map_or(Cell::Null, Cell::Boolean),
            ChunkColumn::Cells(cells) => cells[row],
            ChunkColumn::Values(values) => (&values[row]).into(),
        }
    }

    #[inline]
    pub(super) fn value(&self, row: usize) -> Value {
        self.cell(row).to_value()
    }

    pub(super) fn into_values(self, rows: usize) -> Vec<Value> {
        match self {
            ChunkColumn::Values(values) => values,
            other => (0..rows).map(|row| other.value(row)).collect(),
        }
    }

    /// Returns a column with the values at the positions `rows`.
    pub(super) fn gather(&self, rows: &[u32]) -> Self {
        match self {
            ChunkColumn::Constant(value) => ChunkColumn::Constant(value.clone()),
            ChunkColumn::Nodes(ids) => ChunkColumn::Nodes(gather(ids, rows)),
            ChunkColumn::Relationships(ids) => ChunkColumn::Relationships(gather(ids, rows)),
            ChunkColumn::Integers(numbers) => ChunkColumn::Integers(gather(numbers, rows)),
            ChunkColumn::Floats(numbers) => ChunkColumn::Floats(gather(numbers, rows)),
            ChunkColumn::Booleans(booleans) => ChunkColumn::Booleans(gather(booleans, rows)),
            ChunkColumn::Cells(cells) => ChunkColumn::Cells(gather(cells, rows)),
            ChunkColumn::Values(values) => ChunkColumn::Values(gather(values, rows)),
        }
    }

    /// Like `gather`, but [`NONE`] yields null.
    pub(super) fn gather_or_null(&self, rows: &[u32]) -> Self {
        let convert =
            |ids: &[u64]| rows.iter().map(|row| ids.get(*row as usize).copied().unwrap_or(NULL_ID)).collect();
        match self {
            ChunkColumn::Nodes(ids) => ChunkColumn::Nodes(convert(ids)),
            ChunkColumn::Relationships(ids) => ChunkColumn::Relationships(convert(ids)),
            _ => rows
                .iter()
                .map(|row| if *row == NONE { Value::Null } else { self.value(*row as usize) })
                .collect(),
        }
    }

    /// Appends a value to a column that began as `ChunkColumn::default()`.
    #[inline]
    pub(super) fn push(&mut self, value: Value) {
        match (&mut *self, Cell::from(&value)) {
            (ChunkColumn::Nodes(ids), Cell::Node(id))
            | (ChunkColumn::Relationships(ids), Cell::Relationship(id)) => ids.push(id),
            (ChunkColumn::Nodes(ids) | ChunkColumn::Relationships(ids), Cell::Null) => ids.push(NULL_ID),
            (ChunkColumn::Integers(numbers), Cell::Integer(number)) => numbers.push(number),
            (ChunkColumn::Floats(numbers), Cell::Float(number)) => numbers.push(number),
            (ChunkColumn::Booleans(booleans), Cell::Boolean(truth)) => booleans.push(Some(truth)),
            (ChunkColumn::Booleans(booleans), Cell::Null) => booleans.push(None),
            (ChunkColumn::Values(values), _) if !values.is_empty() => values.push(value),
            _ => self.widen_and_push(value),
        }
    }

    fn widen_and_push(&mut self, value: Value) {
        let rows = self.pushed_rows();
        *self = match Cell::from(&value) {
            Cell::Node(id) if rows == 0 => ChunkColumn::Nodes(vec![id]),
            Cell::Null if rows == 0 => ChunkColumn::Nodes(vec![NULL_ID]),
            Cell::Relationship(id) if rows == 0 => ChunkColumn::Relationships(vec![id]),
            Cell::Integer(number) if rows == 0 => ChunkColumn::Integers(vec![number]),
            Cell::Float(number) if rows == 0 => ChunkColumn::Floats(vec![number]),
            Cell::Boolean(truth) if rows == 0 => ChunkColumn::Booleans(vec![Some(truth)]),
            _ => ChunkColumn::Values((0..rows).map(|row| self.value(row)).chain([value]).collect()),
        };
    }

    fn pushed_rows(&self) -> usize {
        match self {
            ChunkColumn::Constant(_) => {
                unreachable!("cannot push to a constant column")
            }
            ChunkColumn::Nodes(ids) | ChunkColumn::Relationships(ids) => ids.len(),
            ChunkColumn::Integers(numbers) => numbers.len(),
            ChunkColumn::Floats(numbers) => numbers.len(),
            ChunkColumn::Booleans(booleans) => booleans.len(),
            ChunkColumn::Cells(cells) => cells.len(),
            ChunkColumn::Values(values) => values.len(),
        }
    }

    /// Appends a value of another column. A borrowed value stays borrowed if all values before it are.
    #[inline]
    pub(super) fn push_from(&mut self, other: &ChunkColumn<'a>, row: usize) {
        match (&mut *self, other) {
            (ChunkColumn::Nodes(target), ChunkColumn::Nodes(ids)) => target.push(ids[row]),
            (ChunkColumn::Integers(target), ChunkColumn::Integers(numbers)) => target.push(numbers[row]),
            (ChunkColumn::Cells(target), ChunkColumn::Cells(cells)) => target.push(cells[row]),
            (ChunkColumn::Values(target), ChunkColumn::Cells(cells)) if target.is_empty() => {
                *self = ChunkColumn::Cells(vec![cells[row]])
            }
            _ => self.push(other.value(row)),
        }
    }

    /// Estimates the memory that an operator needs to keep a value.
    #[inline]
    pub(super) fn bytes(&self, row: usize) -> usize {
        match self {
            ChunkColumn::Constant(_) | ChunkColumn::Values(_) => self.cell(row).bytes(),
            // A packed list is unpacked if it joins values that are not borrowed.
            ChunkColumn::Cells(cells) if matches!(cells[row], Cell::FloatList(_)) => cells[row].bytes(),
            _ => size_of::<Value>(),
        }
    }

    /// Must be called before a loop that compares, hashes or searches the values, because such loops do not
    /// check statement limits.
    ///
    /// # Errors
    /// A value is too large, so the statement must fall back to the row runtime.
    pub(super) fn check_short(&self) -> Result<()> {
        let is_long = |cell: Cell<'_>| match cell {
            Cell::String(text) => text.len() > SHORT_STRING_BYTES_MAX,
            Cell::FloatList(FloatList::Single(numbers)) => numbers.len() > SHORT_PARTS_MAX,
            Cell::FloatList(FloatList::Double(numbers)) => numbers.len() > SHORT_PARTS_MAX,
            Cell::Other(value) => has_more_parts(value, SHORT_PARTS_MAX),
            _ => false,
        };
        let has_long = match self {
            ChunkColumn::Constant(value) => is_long(value.into()),
            ChunkColumn::Cells(cells) => cells.iter().copied().any(is_long),
            ChunkColumn::Values(values) => values.iter().map(Cell::from).any(is_long),
            _ => false,
        };
        if has_long { Err(too_large()) } else { Ok(()) }
    }

    /// Returns the ids of the nodes in the column.
    ///
    /// # Errors
    /// A value is neither a node nor null.
    pub(super) fn nodes(&self, rows: usize) -> Result<Vec<u64>> {
        let id = |value: &Value| Ok(node_of(value)?.map_or(NULL_ID, |id| id.0.min(NULL_ID)));
        match self {
            ChunkColumn::Nodes(ids) => Ok(ids.clone()),
            ChunkColumn::Constant(value) => id(value).map(|id| vec![id; rows]),
            _ => (0..rows).map(|row| id(&self.cell(row).as_value())).collect(),
        }
    }

    /// Returns the values as conditions.
    ///
    /// # Errors
    /// A value is not allowed as a condition.
    pub(super) fn booleans(&self, rows: usize) -> Result<Cow<'_, [Option<bool>]>> {
        match self {
            ChunkColumn::Booleans(booleans) => Ok(Cow::Borrowed(booleans)),
            ChunkColumn::Constant(value) => Ok(vec![truth(value)?; rows].into()),
            _ => (0..rows).map(|row| truth(&self.cell(row).as_value())).collect(),
        }
    }
}

impl FromIterator<Value> for ChunkColumn<'_> {
    fn from_iter<I: IntoIterator<Item = Value>>(values: I) -> Self {
        let mut column = ChunkColumn::default();
        values.into_iter().for_each(|value| column.push(value));
        column
    }
}

/// See [`ChunkColumn::check_short`].
const SHORT_STRING_BYTES_MAX: usize = 16 << 10;
const SHORT_PARTS_MAX: usize = 128;

/// Returns the error that triggers a fallback to the row runtime.
pub(super) fn too_large() -> ExecError {
    ExecError::memory_limit("The values are too large for the column runtime.")
}

/// Maximum total memory of the computed values in one column.
pub(super) const NEW_BYTES_MAX: usize = 4 << 20;

/// Estimates the memory of a newly computed value. A list shared with the previous row is free.
#[inline]
pub(super) fn new_bytes(value: &Value, before: &ChunkColumn<'_>) -> usize {
    match value {
        Value::String(text) => text.len(),
        Value::List(items) => match before {
            ChunkColumn::Values(values) if matches!(values.last(), Some(Value::List(last)) if Arc::ptr_eq(last, items)) => {
                0
            }
            _ => value_bytes(value),
        },
        Value::Bytes(_) | Value::Map(_) | Value::Path(_) => value_bytes(value),
        _ => 0,
    }
}
