//! Sorts records stably, and uses the disk if they do not fit into memory.
//!
//! A record is a list of values whose first ones are its keys. When the records outgrow their share of the
//! memory, they are sorted and written to a file as a *run*. At the end, the runs are merged.

use std::cmp::Ordering;
use std::ops::Range;

use samyama_graph::compare::order;
use samyama_graph::limits::VALUE_DEPTH_MAX;
use samyama_graph::{Value, decode_value, encode_value};

use crate::expression::{Context, value_bytes};
use crate::{ExecError, SpillFile};

/// With a limit, surplus records are removed when there are twice as many as the limit, but not before there
/// are this many.
const CUT_AT_LEAST: usize = 64;
/// Runs are written and read in blocks of at most about this size.
const BLOCK_BYTES_MAX: usize = 64 << 10;

pub(super) type SortRecord = Vec<Value>;

pub(super) struct Sorter {
    /// The direction of each key.
    descending: Vec<bool>,
    /// How many records are still to be returned, at most.
    limit: usize,
    /// The records in memory, each with its size in bytes. After `finish`, the next one is the last.
    records: Vec<(SortRecord, usize)>,
    charged_bytes: usize,
    file: Option<Box<dyn SpillFile>>,
    /// After `finish`, the runs are ordered by their heads, and the next one is the last.
    runs: Vec<Run>,
}

struct Run {
    /// The blocks that have not been read.
    blocks: Range<usize>,
    /// The block that is being read, and the position in it.
    bytes: Vec<u8>,
    at: usize,
    /// The next record.
    head: SortRecord,
}

fn compare(descending: &[bool], a: &[Value], b: &[Value]) -> Ordering {
    let pairs = a.iter().zip(b).zip(descending);
    pairs
        .map(|((a, b), descending)| if *descending { order(b, a) } else { order(a, b) })
        .find(|ordering| ordering.is_ne())
        .unwrap_or(Ordering::Equal)
}

/// Returns whether a value is the same after it was written and read.
fn can_be_written(value: &Value, depth: usize) -> bool {
    match value {
        _ if depth >= VALUE_DEPTH_MAX => false,
        Value::Copied(_) | Value::VirtualRelationship(_) => false,
        Value::List(items) => items.iter().all(|item| can_be_written(item, depth + 1)),
        Value::Map(map) => map.iter().all(|(_, item)| can_be_written(item, depth + 1)),
        _ => true,
    }
}

/// Returns whether an operator that keeps `own_bytes` should use the disk for more.
///
/// # Errors
/// Of kind `BudgetSpent`: the statement has to move to a thread that may wait for the disk.
pub(super) fn should_spill(own_bytes: usize, context: &Context<'_>) -> Result<bool, ExecError> {
    let bytes_max = context.limits.memory_bytes_max;
    let is_over = context.memory.used_bytes() > bytes_max / 2 && own_bytes > bytes_max / 16;
    if !is_over || context.caller.resources.spill.as_ref().is_none() {
        return Ok(false);
    }
    if context.limits.budget.is_some() { Err(ExecError::budget_spent()) } else { Ok(context.limits.may_wait) }
}

impl Sorter {
    pub(super) fn new(descending: Vec<bool>, limit: usize) -> Self {
        Sorter { descending, limit, records: Vec::new(), charged_bytes: 0, file: None, runs: Vec::new() }
    }

    pub(super) fn push(&mut self, record: SortRecord, context: &mut Context<'_>) -> Result<(), ExecError> {
        let bytes = 72 + record.iter().map(value_bytes).sum::<usize>();
        context.memory.charge(bytes)?;
        self.charged_bytes += bytes;
        self.records.push((record, bytes));
        if self.records.len() >= self.limit.saturating_mul(2).max(CUT_AT_LEAST) {
            self.cut(context);
        }
        // Records that cannot be written stay in memory as long as they fit.
        if should_spill(self.charged_bytes, context)?
            && self.records.iter().take(1).flat_map(|(first, _)| first).all(|value| can_be_written(value, 0))
        {
            self.write_run(context)?;
        }
        Ok(())
    }

    /// Sorts the records in memory, and drops those behind the limit.
    fn cut(&mut self, context: &mut Context<'_>) {
        self.records.sort_by(|a, b| compare(&self.descending, &a.0, &b.0));
        let bytes: usize = self.records.iter().skip(self.limit).map(|(_, bytes)| bytes).sum();
        self.records.truncate(self.limit);
        context.memory.release(bytes);
        self.charged_bytes -= bytes;
    }

    fn write_run(&mut self, context: &mut Context<'_>) -> Result<(), ExecError> {
        self.cut(context);
        let Some(space) = context.caller.resources.spill.as_ref() else {
            return Err(ExecError::internal("records are written although there is no space for them"));
        };
        let file = match &mut self.file {
            Some(file) => file,
            none => none.insert(space.create()?),
        };
        let block_bytes = BLOCK_BYTES_MAX.min(context.limits.memory_bytes_max / 1_024);
        let (first, mut block) = (self.runs.last().map_or(0, |run| run.blocks.end), Vec::new());
        let mut run = Run { blocks: first..first, bytes: Vec::new(), at: 0, head: Vec::new() };
        for (at, (record, _)) in self.records.iter().enumerate() {
            context.step()?;
            if !record.iter().all(|value| can_be_written(value, 0)) {
                return Err(context.memory.exceeded());
            }
            record.iter().for_each(|value| encode_value(value, &mut block));
            if block.len() >= block_bytes || at + 1 == self.records.len() {
                file.write(&block)?;
                context.statement.spilled_bytes += block.len() as u64;
                block.clear();
                run.blocks.end += 1;
                run.head.resize(record.len(), Value::Null);
            }
        }
        self.runs.push(run);
        self.records = Vec::new();
        self.release(context);
        Ok(())
    }

    /// Ends the input. After this, `pop` returns the records in order.
    pub(super) fn finish(&mut self, context: &mut Context<'_>) -> Result<(), ExecError> {
        if self.runs.is_empty() {
            self.cut(context);
            self.records.reverse();
            return Ok(());
        }
        self.write_run(context)?;
        for run in std::mem::take(&mut self.runs) {
            let bytes = self.advance(run)?;
            context.memory.charge(bytes)?;
            self.charged_bytes += bytes;
        }
        Ok(())
    }

    /// Reads the next record of a run, and puts the run at its place among the others. Returns its memory.
    fn advance(&mut self, mut run: Run) -> Result<usize, ExecError> {
        if run.at == run.bytes.len() {
            let (Some(block), Some(file)) = (run.blocks.next(), &self.file) else { return Ok(0) };
            (run.bytes, run.at) = (file.read(block)?, 0);
        }
        let (mut rest, bytes) = (&run.bytes[run.at..], run.bytes.len());
        for value in &mut run.head {
            *value = decode_value(&mut rest).map_err(|error| ExecError::internal(error.to_string()))?;
        }
        run.at = bytes - rest.len();
        // Of two records with equal keys, the one from the earlier run comes first.
        let is_later = |other: &Run| {
            compare(&self.descending, &other.head, &run.head)
                .then(other.blocks.end.cmp(&run.blocks.end))
                .is_gt()
        };
        self.runs.insert(self.runs.partition_point(is_later), run);
        Ok(bytes)
    }

    pub(super) fn pop(&mut self) -> Result<Option<SortRecord>, ExecError> {
        let Some(left) = self.limit.checked_sub(1) else { return Ok(None) };
        self.limit = left;
        let Some(run) = self.runs.pop() else { return Ok(self.records.pop().map(|(record, _)| record)) };
        let record = run.head.clone();
        self.advance(run)?;
        Ok(Some(record))
    }

    /// Releases the memory that was charged.
    pub(super) fn release(&mut self, context: &mut Context<'_>) {
        context.memory.release(std::mem::take(&mut self.charged_bytes));
    }
}
