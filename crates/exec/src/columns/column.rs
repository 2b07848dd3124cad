//! The values that one slot or expression has in the rows of a chunk.

use std::borrow::Cow;
use std::sync::Arc;

use samyama_graph::Value;

use super::Result;
use super::cell::{Cell, NONE};
use crate::expression::{truth, value_bytes};
use crate::operators::node_of;

/// A column has the narrowest form that fits its values. Every form can be read with [`Column::cell`].
#[derive(Clone, Debug)]
pub(super) enum Column<'a> {
    /// All rows have this value.
    Same(Value),
    /// The ids of nodes, with [`NONE`] for null. `Relationships` is the same for relationships.
    Nodes(Vec<u32>),
    Relationships(Vec<u32>),
    Integers(Vec<i64>),
    Floats(Vec<f64>),
    Truths(Vec<Option<bool>>),
    /// Values of any types that are borrowed from the graph.
    Cells(Vec<Cell<'a>>),
    Values(Vec<Value>),
}

pub(super) static NULLS: Column<'static> = Column::Same(Value::Null);

/// Returns the items at the positions `rows`.
#[inline]
pub(super) fn pick<T: Clone>(items: &[T], rows: &[u32]) -> Vec<T> {
    rows.iter().map(|row| items[*row as usize].clone()).collect()
}

impl Default for Column<'_> {
    /// Returns a column without rows. It takes the form that fits the first value that is pushed.
    fn default() -> Self {
        Column::Values(Vec::new())
    }
}

impl<'a> Column<'a> {
    #[inline(always)]
    pub(super) fn cell(&self, row: usize) -> Cell<'_> {
        match self {
            Column::Same(value) => value.into(),
            Column::Nodes(ids) | Column::Relationships(ids) if ids[row] == NONE => Cell::Null,
            Column::Nodes(ids) => Cell::Node(ids[row]),
            Column::Relationships(ids) => Cell::Relationship(ids[row]),
            Column::Integers(numbers) => Cell::Integer(numbers[row]),
            Column::Floats(numbers) => Cell::Float(numbers[row]),
            Column::Truths(truths) => truths[row].map_or(Cell::Null, Cell::Boolean),
            Column::Cells(cells) => cells[row],
            Column::Values(values) => (&values[row]).into(),
        }
    }

    #[inline]
    pub(super) fn value(&self, row: usize) -> Value {
        self.cell(row).to_value()
    }

    /// Returns the values of a column that has this many rows.
    pub(super) fn into_values(self, rows: usize) -> Vec<Value> {
        match self {
            Column::Values(values) => values,
            other => (0..rows).map(|row| other.value(row)).collect(),
        }
    }

    /// Returns a column with the values at the positions `rows`.
    pub(super) fn pick(&self, rows: &[u32]) -> Self {
        match self {
            Column::Same(value) => Column::Same(value.clone()),
            Column::Nodes(ids) => Column::Nodes(pick(ids, rows)),
            Column::Relationships(ids) => Column::Relationships(pick(ids, rows)),
            Column::Integers(numbers) => Column::Integers(pick(numbers, rows)),
            Column::Floats(numbers) => Column::Floats(pick(numbers, rows)),
            Column::Truths(truths) => Column::Truths(pick(truths, rows)),
            Column::Cells(cells) => Column::Cells(pick(cells, rows)),
            Column::Values(values) => Column::Values(pick(values, rows)),
        }
    }

    /// Does the same as `pick`, but the position [`NONE`] gives null.
    pub(super) fn pick_or_null(&self, rows: &[u32]) -> Self {
        let of =
            |ids: &[u32]| rows.iter().map(|row| ids.get(*row as usize).copied().unwrap_or(NONE)).collect();
        match self {
            Column::Nodes(ids) => Column::Nodes(of(ids)),
            Column::Relationships(ids) => Column::Relationships(of(ids)),
            _ => rows
                .iter()
                .map(|row| if *row == NONE { Value::Null } else { self.value(*row as usize) })
                .collect(),
        }
    }

    /// Appends a value to a column that began as `Column::default()`.
    #[inline]
    pub(super) fn push(&mut self, value: Value) {
        match (&mut *self, Cell::from(&value)) {
            (Column::Nodes(ids), Cell::Node(id)) | (Column::Relationships(ids), Cell::Relationship(id)) => {
                ids.push(id)
            }
            (Column::Nodes(ids) | Column::Relationships(ids), Cell::Null) => ids.push(NONE),
            (Column::Integers(numbers), Cell::Integer(number)) => numbers.push(number),
            (Column::Floats(numbers), Cell::Float(number)) => numbers.push(number),
            (Column::Truths(truths), Cell::Boolean(truth)) => truths.push(Some(truth)),
            (Column::Truths(truths), Cell::Null) => truths.push(None),
            (Column::Values(values), _) if !values.is_empty() => values.push(value),
            _ => self.push_in_new_form(value),
        }
    }

    fn push_in_new_form(&mut self, value: Value) {
        let rows = self.pushed_rows();
        *self = match Cell::from(&value) {
            Cell::Node(id) if rows == 0 => Column::Nodes(vec![id]),
            Cell::Null if rows == 0 => Column::Nodes(vec![NONE]),
            Cell::Relationship(id) if rows == 0 => Column::Relationships(vec![id]),
            Cell::Integer(number) if rows == 0 => Column::Integers(vec![number]),
            Cell::Float(number) if rows == 0 => Column::Floats(vec![number]),
            Cell::Boolean(truth) if rows == 0 => Column::Truths(vec![Some(truth)]),
            _ => Column::Values((0..rows).map(|row| self.value(row)).chain([value]).collect()),
        };
    }

    fn pushed_rows(&self) -> usize {
        match self {
            Column::Same(_) => unreachable!("nothing is pushed to a column that has one value for all rows"),
            Column::Nodes(ids) | Column::Relationships(ids) => ids.len(),
            Column::Integers(numbers) => numbers.len(),
            Column::Floats(numbers) => numbers.len(),
            Column::Truths(truths) => truths.len(),
            Column::Cells(cells) => cells.len(),
            Column::Values(values) => values.len(),
        }
    }

    /// Appends a value of another column. A borrowed value stays borrowed if all values before it are.
    #[inline]
    pub(super) fn push_from(&mut self, other: &Column<'a>, row: usize) {
        match (&mut *self, other) {
            (Column::Nodes(own), Column::Nodes(ids)) => own.push(ids[row]),
            (Column::Integers(own), Column::Integers(numbers)) => own.push(numbers[row]),
            (Column::Cells(own), Column::Cells(cells)) => own.push(cells[row]),
            (Column::Values(own), Column::Cells(cells)) if own.is_empty() => {
                *self = Column::Cells(vec![cells[row]])
            }
            _ => self.push(other.value(row)),
        }
    }

    /// Estimates the memory that an operator needs to keep a value.
    #[inline]
    pub(super) fn bytes(&self, row: usize) -> usize {
        match self {
            Column::Same(_) | Column::Values(_) => self.cell(row).bytes(),
            // A packed list is unpacked if it joins values that are not borrowed.
            Column::Cells(cells) if matches!(cells[row], Cell::FloatList(_)) => cells[row].bytes(),
            _ => size_of::<Value>(),
        }
    }

    /// Returns the ids of the nodes in the column.
    ///
    /// # Errors
    /// A value is neither a node nor null.
    pub(super) fn nodes(&self, rows: usize) -> Result<Vec<u32>> {
        let id = |value: &Value| Ok(node_of(value)?.and_then(|id| id.0.try_into().ok()).unwrap_or(NONE));
        match self {
            Column::Nodes(ids) => Ok(ids.clone()),
            Column::Same(value) => id(value).map(|id| vec![id; rows]),
            _ => (0..rows).map(|row| id(&self.cell(row).as_value())).collect(),
        }
    }

    /// Returns the values as conditions.
    ///
    /// # Errors
    /// A value is not allowed as a condition.
    pub(super) fn truths(&self, rows: usize) -> Result<Cow<'_, [Option<bool>]>> {
        match self {
            Column::Truths(truths) => Ok(Cow::Borrowed(truths)),
            Column::Same(value) => Ok(vec![truth(value)?; rows].into()),
            _ => (0..rows).map(|row| truth(&self.cell(row).as_value())).collect(),
        }
    }
}

impl FromIterator<Value> for Column<'_> {
    fn from_iter<I: IntoIterator<Item = Value>>(values: I) -> Self {
        let mut column = Column::default();
        values.into_iter().for_each(|value| column.push(value));
        column
    }
}

/// The values that were computed for one column may have this much memory together.
pub(super) const NEW_BYTES_MAX: usize = 4 << 20;

/// Estimates the memory of a value that was just computed. A list that the row before has, too, counts nothing.
#[inline]
pub(super) fn new_bytes(value: &Value, before: &Column<'_>) -> usize {
    match value {
        Value::String(text) => text.len(),
        Value::List(items) => match before {
            Column::Values(values) if matches!(values.last(), Some(Value::List(last)) if Arc::ptr_eq(last, items)) => {
                0
            }
            _ => value_bytes(value),
        },
        Value::Bytes(_) | Value::Map(_) | Value::Path(_) => value_bytes(value),
        _ => 0,
    }
}
