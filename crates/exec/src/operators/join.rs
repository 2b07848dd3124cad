//! Joins two independent sides: all pairs of rows, or the pairs with equal keys. The right side is read
//! once and kept in memory.
//!
//! It is read when the input has returned its first row. By then, everything that earlier clauses write has
//! been written, or the planner has proved that it does not matter. Without an input row, the right side is
//! not read at all. If the memory is too small for it, it is read again for each input row. That gives the
//! same rows, but takes longer.

use std::hash::{Hash, Hasher};

use rustc_hash::{FxHashMap, FxHasher};
use samyama_graph::compare::equals;
use samyama_graph::{Equivalent, Value};

use super::{RowOperator, Source};
use crate::expression::{Context, Expression, value_bytes};
use crate::{ErrorKind, ExecError};

/// The join keys of both sides.
pub(super) struct JoinKeys {
    pub(super) left: Vec<Expression>,
    pub(super) right: Vec<Expression>,
}

/// Runs [`crate::plan::HashJoin`], or without keys [`crate::plan::CartesianProduct`].
pub(super) struct Join {
    input: Source,
    right: Source,
    right_slots: Vec<usize>,
    keys: Option<JoinKeys>,
    /// The rows of the right side. None before they are read.
    table: Option<Table>,
    /// The key of the current input row.
    key: Vec<Equivalent>,
    /// The next right row that may match the current input row.
    next: Option<u32>,
    /// The right side does not fit into memory.
    is_large: bool,
    /// The right side is being read for the current input row, because it is large.
    is_open: bool,
    charged_bytes: usize,
}

/// The rows of the right side, one after the other in `values`, and their keys in `keys`.
#[derive(Default)]
struct Table {
    rows: u32,
    values: Vec<Value>,
    keys: Vec<Equivalent>,
    /// The first row for each hash of a key.
    first: FxHashMap<u64, u32>,
    /// For each row, the next one whose key has the same hash.
    after: Vec<Option<u32>>,
}

/// The memory of a row in the table beside its values, and that of a key.
const ROW_BYTES: usize = 8;
const KEY_BYTES: usize = 24;

fn hash_of(key: &[Equivalent]) -> u64 {
    let mut hasher = FxHasher::default();
    key.hash(&mut hasher);
    hasher.finish()
}

fn are_equal(one: &[Equivalent], other: &[Equivalent]) -> bool {
    one.iter().zip(other).all(|(a, b)| equals(&a.0, &b.0) == Some(true))
}

/// Replaces `key` by the values of the expressions. Returns false if one is null, because a null equals nothing.
fn compute(
    key: &mut Vec<Equivalent>,
    expressions: &[Expression],
    row: &mut [Value],
    context: &mut Context<'_>,
) -> Result<bool, ExecError> {
    key.clear();
    for expression in expressions {
        let value = expression.evaluate(row, context)?;
        if value.is_null() {
            return Ok(false);
        }
        key.push(Equivalent(value));
    }
    Ok(true)
}

impl Table {
    /// Finds the rows by their keys from now on. Rows with equal keys keep their order.
    fn index(&mut self, width: usize) {
        self.after = vec![None; self.rows as usize];
        for (row, key) in self.keys.chunks_exact(width).enumerate().rev() {
            self.after[row] = self.first.insert(hash_of(key), row as u32);
        }
    }

    /// Returns whether the row has this key. The hashes of different keys can be equal. The hash also
    /// matches NaN and nulls inside lists, which are not equal under Cypher's `=`.
    fn has_key(&self, row: u32, key: &[Equivalent]) -> bool {
        let begin = row as usize * key.len();
        are_equal(&self.keys[begin..begin + key.len()], key)
    }
}

impl Join {
    pub(super) fn new(input: Source, right: Source, right_slots: Vec<usize>, keys: Option<JoinKeys>) -> Self {
        let (table, key, next, charged_bytes) = (None, Vec::new(), None, 0);
        let (is_large, is_open) = (false, false);
        Join { input, right, right_slots, keys, table, key, next, is_large, is_open, charged_bytes }
    }

    fn read_right(&mut self, row: &mut [Value], context: &mut Context<'_>) -> Result<Table, ExecError> {
        let mut table = Table::default();
        let mut key = Vec::new();
        self.right.restart(context);
        while self.right.next(row, context)? {
            context.step()?;
            let mut bytes = ROW_BYTES;
            if let Some(keys) = &self.keys {
                if !compute(&mut key, &keys.right, row, context)? {
                    continue;
                }
                bytes += KEY_BYTES + key.iter().map(|value| value_bytes(&value.0)).sum::<usize>();
            }
            let values = self.right_slots.iter().map(|slot| &row[*slot]);
            bytes += values.clone().map(value_bytes).sum::<usize>();
            match context.memory.charge(bytes) {
                Err(error) if error.kind == ErrorKind::MemoryLimit => {
                    context.memory.release(std::mem::take(&mut self.charged_bytes));
                    self.is_large = true;
                    return Ok(Table::default());
                }
                charged => charged?,
            }
            self.charged_bytes += bytes;
            table.keys.append(&mut key);
            table.values.extend(values.cloned());
            table.rows = table.rows.checked_add(1).ok_or_else(|| {
                ExecError::memory_limit("A join cannot keep more than 4,294,967,295 rows.".to_owned())
            })?;
        }
        if let Some(keys) = &self.keys {
            table.index(keys.right.len());
        }
        Ok(table)
    }

    /// Reads the right side up to the next row that matches the current input row.
    fn next_of_large(&mut self, row: &mut [Value], context: &mut Context<'_>) -> Result<bool, ExecError> {
        let mut own = Vec::new();
        while self.right.next(row, context)? {
            context.step()?;
            let Some(keys) = &self.keys else { return Ok(true) };
            let has_key = compute(&mut own, &keys.right, row, context)?;
            if has_key && are_equal(&own, &self.key) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Starts to read the right side for the current input row, if that can match a row.
    fn open_large(&mut self, row: &mut [Value], context: &mut Context<'_>) -> Result<(), ExecError> {
        self.is_open = match &self.keys {
            Some(keys) => compute(&mut self.key, &keys.left, row, context)?,
            None => true,
        };
        self.right.restart(context);
        Ok(())
    }

    /// Returns the first right row that may match the current input row.
    fn find(
        &mut self,
        table: &Table,
        row: &mut [Value],
        context: &mut Context<'_>,
    ) -> Result<Option<u32>, ExecError> {
        let Some(keys) = &self.keys else { return Ok((table.rows > 0).then_some(0)) };
        // Without a right row, the predicate is never tested, so its expressions must not fail either.
        if table.rows == 0 || !compute(&mut self.key, &keys.left, row, context)? {
            return Ok(None);
        }
        Ok(table.first.get(&hash_of(&self.key)).copied())
    }
}

impl RowOperator for Join {
    fn restart(&mut self, context: &mut Context<'_>) {
        self.input.restart(context);
        self.table = None;
        self.next = None;
        self.is_open = false;
        context.memory.release(std::mem::take(&mut self.charged_bytes));
    }

    fn next(&mut self, row: &mut [Value], context: &mut Context<'_>) -> Result<bool, ExecError> {
        loop {
            context.step()?;
            if let (Some(place), Some(table)) = (self.next, &self.table) {
                let is_match = if self.keys.is_some() {
                    self.next = table.after[place as usize];
                    table.has_key(place, &self.key)
                } else {
                    self.next = Some(place + 1).filter(|next| *next < table.rows);
                    true
                };
                if is_match {
                    let begin = place as usize * self.right_slots.len();
                    for (slot, value) in self.right_slots.iter().zip(&table.values[begin..]) {
                        row[*slot] = value.clone();
                    }
                    return Ok(true);
                }
                continue;
            }
            if self.is_open {
                self.is_open = self.next_of_large(row, context)?;
                if self.is_open {
                    return Ok(true);
                }
            }
            if !self.input.next(row, context)? {
                return Ok(false);
            }
            let table = match self.table.take() {
                Some(table) => table,
                None => self.read_right(row, context)?,
            };
            if self.is_large {
                self.table = Some(table);
                self.open_large(row, context)?;
                continue;
            }
            self.next = self.find(&table, row, context)?;
            self.table = Some(table);
        }
    }
}
