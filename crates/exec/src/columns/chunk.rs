//! Rows that one operator of the column runtime passes to the next.

use std::ops::Range;

use samyama_graph::Value;

use super::column::{ChunkColumn, NULLS, gather};
use crate::plan::SlotSet;

/// A chunk that is passed on has at least one row. A slot without a column is null.
#[derive(Clone, Debug, Default)]
pub(super) struct Chunk<'a> {
    pub(super) rows: usize,
    pub(super) columns: Vec<(u32, ChunkColumn<'a>)>,
    /// The multiplicity of each row; None means 1. A count-only expansion returns weights instead of rows.
    pub(super) weights: Option<Vec<u64>>,
    /// In a subquery, the outer row that each row came from.
    pub(super) origins: Option<Vec<u32>>,
}

/// Returns the positions below `rows` for which a condition holds. It does not branch on the condition.
#[inline]
pub(super) fn select(rows: usize, mut predicate: impl FnMut(usize) -> bool) -> Vec<u32> {
    let (mut selected, mut count) = (vec![0; rows], 0);
    for row in 0..rows {
        selected[count] = row as u32;
        count += usize::from(predicate(row));
    }
    selected.truncate(count);
    selected
}

pub(super) fn positions(rows: Range<usize>) -> Vec<u32> {
    (rows.start as u32..rows.end as u32).collect()
}

impl<'a> Chunk<'a> {
    pub(super) fn new(rows: usize) -> Self {
        Chunk { rows, ..Chunk::default() }
    }

    pub(super) fn column(&self, slot: u32) -> &ChunkColumn<'a> {
        self.columns.iter().find(|(existing, _)| *existing == slot).map_or(&NULLS, |(_, column)| column)
    }

    /// Yields the columns that the chunk has for these slots.
    #[inline]
    pub(super) fn columns_of(&self, slots: SlotSet) -> impl Iterator<Item = &(u32, ChunkColumn<'a>)> {
        self.columns.iter().filter(move |(slot, _)| slots.has(*slot))
    }

    pub(super) fn set(&mut self, slot: u32, column: ChunkColumn<'a>) {
        self.columns.retain(|(existing, _)| *existing != slot);
        self.columns.push((slot, column));
    }

    /// Drops all other columns.
    pub(super) fn project(mut self, slots: SlotSet) -> Self {
        self.columns.retain(|(slot, _)| slots.has(*slot));
        self
    }

    #[inline]
    pub(super) fn weight(&self, row: usize) -> u64 {
        self.weights.as_ref().map_or(1, |weights| weights[row])
    }

    pub(super) fn total_weight(&self) -> u64 {
        self.weights
            .as_ref()
            .map_or(self.rows as u64, |weights| weights.iter().copied().fold(0, u64::saturating_add))
    }

    /// Multiplies the weight of each row by a factor.
    pub(super) fn scale_weights(&mut self, mut factors: Vec<u64>) {
        for (factor, weight) in factors.iter_mut().zip(self.weights.iter().flatten()) {
            *factor = factor.saturating_mul(*weight);
        }
        self.weights = Some(factors);
    }

    fn with_columns(
        &self,
        rows: &[u32],
        slots: SlotSet,
        make: impl Fn(&ChunkColumn<'a>) -> ChunkColumn<'a>,
    ) -> Self {
        Chunk {
            rows: rows.len(),
            columns: self.columns_of(slots).map(|(slot, column)| (*slot, make(column))).collect(),
            weights: self.weights.as_ref().map(|weights| gather(weights, rows)),
            origins: self.origins.as_ref().map(|origins| gather(origins, rows)),
        }
    }

    /// Returns the rows at the positions `rows`, with the columns of `slots`.
    pub(super) fn gather(&self, rows: &[u32], slots: SlotSet) -> Self {
        self.with_columns(rows, slots, |column| column.gather(rows))
    }

    /// Like `gather`, for ascending positions. If all are equal, each value is stored once.
    pub(super) fn repeat(&self, rows: &[u32], slots: SlotSet) -> Self {
        match rows {
            [first, .., last] if first == last => {
                self.with_columns(rows, slots, |column| ChunkColumn::Constant(column.value(*first as usize)))
            }
            _ => self.gather(rows, slots),
        }
    }

    /// Keeps the rows of a selection. Returns None if it is empty.
    pub(super) fn filter(self, selection: &[u32], slots: SlotSet) -> Option<Self> {
        match selection.len() {
            0 => None,
            rows if rows == self.rows => Some(self.project(slots)),
            _ => Some(self.gather(selection, slots)),
        }
    }

    /// Returns these rows as the input of a subquery.
    pub(super) fn as_arguments(&self, slots: SlotSet) -> Self {
        let columns = self.columns_of(slots).cloned().collect();
        Chunk { rows: self.rows, columns, weights: None, origins: Some(positions(0..self.rows)) }
    }

    /// Copies values into a row of the row runtime.
    #[inline]
    pub(super) fn load(&self, at: usize, slots: SlotSet, row: &mut [Value]) {
        for (slot, column) in self.columns_of(slots) {
            row[*slot as usize] = column.value(at);
        }
    }

    pub(super) fn empty(slots: SlotSet) -> Self {
        Chunk {
            columns: slots.iter().map(|slot| (slot, ChunkColumn::default())).collect(),
            ..Chunk::default()
        }
    }

    /// Appends some rows of another chunk.
    pub(super) fn append(&mut self, other: &Chunk<'a>, rows: &[u32]) {
        self.rows += rows.len();
        self.columns.iter_mut().for_each(|(slot, target)| append(target, other.column(*slot), rows));
    }
}

pub(super) fn append<'a>(target: &mut ChunkColumn<'a>, other: &ChunkColumn<'a>, rows: &[u32]) {
    rows.iter().for_each(|row| target.push_from(other, *row as usize));
}
