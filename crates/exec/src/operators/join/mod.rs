//! Cartesian product and hash join. The right side is materialized once.
//!
//! It is read when the input has returned its first row. By then, everything that earlier clauses write has
//! been written, or the planner has proved that it does not matter. Without an input row, the right side is
//! not read at all.
//!
//! A right side that exceeds its memory budget spills to disk. Without keys or spill space, it is reevaluated
//! for each input row. The rows and their order are the same in all cases.

mod disk_table;
mod memory_table;

use std::hash::Hasher;

use rustc_hash::FxHasher;
use samyama_graph::Value;
use samyama_graph::compare::{equals, hash_equivalent};

use self::disk_table::{DiskTable, DiskTableWriter};
use self::memory_table::MemoryTable;
use super::spill::{SpillTrigger, may_spill};
use super::{RowOperator, Source};
use crate::ExecError;
use crate::expression::{Context, Expression};

/// The join keys of both sides. A Cartesian product has none.
#[derive(Default)]
pub(super) struct JoinKeys {
    pub(super) left: Vec<Expression>,
    pub(super) right: Vec<Expression>,
}

/// Runs [`crate::plan::HashJoin`] and [`crate::plan::CartesianProduct`].
pub(super) struct Join {
    input: Source,
    right: RightSide,
    left_keys: Vec<Expression>,
    /// None before the right side is read.
    table: Option<Table>,
    /// The key of the current input row.
    key: Vec<Value>,
    /// The table may have more rows for the current input row.
    is_open: bool,
}

struct RightSide {
    source: Source,
    keys: Vec<Expression>,
    slots: Vec<usize>,
    record: Vec<Value>,
}

enum Table {
    /// The predicate is never tested, so its expressions must not fail either.
    Empty,
    Memory(MemoryTable),
    Disk(DiskTable),
    NestedLoop,
}

fn hash_of(key: &[Value]) -> u64 {
    let mut hasher = FxHasher::default();
    key.iter().for_each(|value| hash_equivalent(value, &mut hasher));
    hasher.finish()
}

/// Replaces `key` by the values of the expressions. Returns false if one equals nothing, as null and NaN do.
fn compute(
    key: &mut Vec<Value>,
    expressions: &[Expression],
    row: &mut [Value],
    context: &mut Context<'_>,
) -> Result<bool, ExecError> {
    key.clear();
    for expression in expressions {
        let value = expression.evaluate(row, context)?;
        if equals(&value, &value) != Some(true) {
            return Ok(false);
        }
        key.push(value);
    }
    Ok(true)
}

impl RightSide {
    /// Sets `record` to the key and then the values of the next row. Returns false at the end.
    fn advance(&mut self, row: &mut [Value], context: &mut Context<'_>) -> Result<bool, ExecError> {
        while self.source.next(row, context)? {
            context.step()?;
            if compute(&mut self.record, &self.keys, row, context)? {
                self.record.extend(self.slots.iter().map(|slot| row[*slot].clone()));
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn read(&mut self, row: &mut [Value], context: &mut Context<'_>) -> Result<Table, ExecError> {
        let (mut table, mut trigger) = (MemoryTable::default(), SpillTrigger::default());
        self.source.restart(context);
        while self.advance(row, context)? {
            table.push(hash_of(&self.record[..self.keys.len()]), &mut self.record);
            if trigger.is_full(context) {
                drop(table);
                let spills = !self.keys.is_empty() && may_spill(context)?;
                return if spills { self.spill(row, context) } else { Ok(Table::NestedLoop) };
            }
            context.memory.track()?;
        }
        Ok(if table.is_empty() { Table::Empty } else { Table::Memory(table) })
    }

    fn spill(&mut self, row: &mut [Value], context: &mut Context<'_>) -> Result<Table, ExecError> {
        let mut writer = DiskTableWriter::default();
        self.source.restart(context);
        while self.advance(row, context)? {
            writer.push(hash_of(&self.record[..self.keys.len()]), &self.record, context)?;
        }
        writer.finish(context).map(Table::Disk)
    }
}

impl Join {
    pub(super) fn new(input: Source, right: Source, slots: Vec<usize>, keys: JoinKeys) -> Self {
        let right = RightSide { source: right, keys: keys.right, slots, record: Vec::new() };
        Join { input, right, left_keys: keys.left, table: None, key: Vec::new(), is_open: false }
    }

    /// Starts probing for the current input row. Returns false if it cannot match.
    fn open(&mut self, row: &mut [Value], context: &mut Context<'_>) -> Result<bool, ExecError> {
        let table = match &mut self.table {
            Some(table) => table,
            none => none.insert(self.right.read(row, context)?),
        };
        match table {
            Table::Empty => return Ok(false),
            _ if !compute(&mut self.key, &self.left_keys, row, context)? => return Ok(false),
            Table::Memory(table) => table.seek(hash_of(&self.key)),
            Table::Disk(table) => table.seek(hash_of(&self.key)),
            Table::NestedLoop => self.right.source.restart(context),
        }
        Ok(true)
    }
}

impl RowOperator for Join {
    fn restart(&mut self, context: &mut Context<'_>) {
        self.input.restart(context);
        (self.table, self.is_open) = (None, false);
    }

    fn next(&mut self, row: &mut [Value], context: &mut Context<'_>) -> Result<bool, ExecError> {
        loop {
            context.step()?;
            let candidate = match self.table.as_mut().filter(|_| self.is_open) {
                None | Some(Table::Empty) => None,
                Some(Table::Memory(table)) => table.next(),
                Some(Table::Disk(table)) => table.next()?,
                Some(Table::NestedLoop) => {
                    self.right.advance(row, context)?.then_some(&self.right.record[..])
                }
            };
            let Some(record) = candidate else {
                self.is_open = false;
                if !self.input.next(row, context)? {
                    return Ok(false);
                }
                self.is_open = self.open(row, context)?;
                continue;
            };
            // Hashes can collide.
            if self.key.iter().zip(record).all(|(a, b)| equals(a, b) == Some(true)) {
                for (slot, value) in self.right.slots.iter().zip(&record[self.key.len()..]) {
                    row[*slot] = value.clone();
                }
                return Ok(true);
            }
        }
    }
}
