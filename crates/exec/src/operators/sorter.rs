//! Stable external merge sort.
//!
//! A record is a list of values that starts with its keys. When the records exceed their memory budget, they
//! are sorted and spilled as a *run*. The runs are merged at the end.

use std::cmp::Ordering;
use std::ops::Range;

use samyama_base::allocator::untracked;
use samyama_graph::Value;
use samyama_graph::compare::order;

use super::spill::{self, RecordCodec, SpillTrigger};
use crate::expression::Context;
use crate::interruptible::sort_interruptibly;
use crate::{ExecError, SpillFile};

/// With a limit, the buffer is truncated when it reaches twice the limit or this size, whichever is larger.
const TRUNCATE_LEN_MIN: usize = 64;
/// Runs are written and read in blocks of at most about this size.
const BLOCK_BYTES_MAX: usize = 64 << 10;

pub(super) type SortRecord = Vec<Value>;

pub(super) struct Sorter {
    /// The direction of each key.
    descending: Vec<bool>,
    /// How many records are still to be returned, at most.
    limit: usize,
    /// In-memory records, in reverse order after `finish`.
    records: Vec<SortRecord>,
    trigger: SpillTrigger,
    file: Option<Box<dyn SpillFile>>,
    codec: RecordCodec,
    /// After `finish`, sorted in reverse order of their heads.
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

impl Sorter {
    pub(super) fn new(descending: Vec<bool>, limit: usize) -> Self {
        Sorter {
            descending,
            limit,
            records: Vec::new(),
            trigger: SpillTrigger::default(),
            file: None,
            codec: RecordCodec::default(),
            runs: Vec::new(),
        }
    }

    pub(super) fn push(&mut self, record: SortRecord, context: &mut Context<'_>) -> Result<(), ExecError> {
        self.records.push(record);
        context.memory.track()?;
        if self.records.len() >= self.limit.saturating_mul(2).max(TRUNCATE_LEN_MIN) {
            self.sort_and_truncate(context)?;
        }
        // Records that cannot be written stay in memory as long as they fit.
        if self.trigger.should_spill(context)?
            && self.records.first().is_none_or(|record| RecordCodec::can_encode(record))
        {
            self.write_run(context)?;
        }
        Ok(())
    }

    /// Sorts the records in memory, and drops those beyond the limit.
    fn sort_and_truncate(&mut self, context: &Context<'_>) -> Result<(), ExecError> {
        sort_interruptibly(&mut self.records, context, |a, b| compare(&self.descending, a, b))?;
        self.records.truncate(self.limit);
        Ok(())
    }

    fn write_run(&mut self, context: &mut Context<'_>) -> Result<(), ExecError> {
        self.sort_and_truncate(context)?;
        let file = match &mut self.file {
            Some(file) => file,
            none => none.insert(spill::create_file(context)?),
        };
        let block_bytes = BLOCK_BYTES_MAX.min(context.limits.memory_bytes_max / 1_024);
        let (first, mut block) = (self.runs.last().map_or(0, |run| run.blocks.end), Vec::new());
        let mut run = Run { blocks: first..first, bytes: Vec::new(), at: 0, head: Vec::new() };
        for (at, record) in self.records.iter().enumerate() {
            self.codec.encode(record, &mut block, context)?;
            if block.len() >= block_bytes || at + 1 == self.records.len() {
                // The list of blocks grows with the file, which has its own limit.
                untracked(|| file.write(&block))?;
                block.clear();
                run.blocks.end += 1;
                run.head.resize(record.len(), Value::Null);
            }
        }
        self.runs.push(run);
        self.records = Vec::new();
        self.trigger = SpillTrigger::default();
        Ok(())
    }

    /// Ends the input. After this, `pop` returns the records in order.
    pub(super) fn finish(&mut self, context: &mut Context<'_>) -> Result<(), ExecError> {
        if self.runs.is_empty() {
            self.sort_and_truncate(context)?;
            self.records.reverse();
            return Ok(());
        }
        self.write_run(context)?;
        for run in std::mem::take(&mut self.runs) {
            self.advance(run)?;
            context.memory.track()?;
        }
        Ok(())
    }

    /// Reads a run's next record and reinserts the run in order.
    fn advance(&mut self, mut run: Run) -> Result<(), ExecError> {
        if run.at == run.bytes.len() {
            let (Some(block), Some(file)) = (run.blocks.next(), &self.file) else { return Ok(()) };
            (run.bytes, run.at) = (file.read(block)?, 0);
        }
        let (mut rest, bytes) = (&run.bytes[run.at..], run.bytes.len());
        self.codec.decode(&mut run.head, &mut rest)?;
        run.at = bytes - rest.len();
        // On equal keys, the earlier run wins.
        let is_later = |other: &Run| {
            compare(&self.descending, &other.head, &run.head)
                .then(other.blocks.end.cmp(&run.blocks.end))
                .is_gt()
        };
        self.runs.insert(self.runs.partition_point(is_later), run);
        Ok(())
    }

    pub(super) fn pop(&mut self) -> Result<Option<SortRecord>, ExecError> {
        let Some(remaining) = self.limit.checked_sub(1) else { return Ok(None) };
        self.limit = remaining;
        let Some(run) = self.runs.pop() else { return Ok(self.records.pop()) };
        let record = run.head.clone();
        self.advance(run)?;
        Ok(Some(record))
    }
}
