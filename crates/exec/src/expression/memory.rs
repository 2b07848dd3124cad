//! Accounts for the memory of one execution and enforces its limit.
//!
//! Memory that an operator keeps (sort buffers, hash tables, lists under construction) is charged and later
//! released. Memory that an expression is about to allocate is checked first with `ensure`: its size is
//! computed beforehand, so a single function call cannot exhaust the memory of the process. For PROFILE, the
//! charges are also counted per operator; `run_as` sets the operator that runs.
//!
//! What goes beyond a small amount is also taken from the memory that all statements share
//! ([`crate::expression::shared_memory`]). It is given back when the execution ends, because a value that was only checked
//! with `ensure` may live as long.

use std::cell::Cell;
use std::sync::Arc;

use samyama_graph::{Copied, Graph, Map, Value};

use super::shared_memory::{BYTES_FREE, Share};
use crate::ExecError;
use crate::limits::{LIST_LENGTH_MAX, STRING_BYTES_MAX, VALUE_DEPTH_MAX};

/// The memory of one execution.
pub struct Memory<'a> {
    used_bytes: usize,
    peak_bytes: usize,
    max_bytes: usize,
    /// The charges by operator number. Empty unless operators are profiled.
    operators: Vec<Held>,
    /// The number of the operator that runs, if operators are profiled.
    running: Option<usize>,
    share: Option<Share<'a>>,
    /// How much may be used before more has to be taken from the shared memory.
    covered_bytes: Cell<usize>,
    /// Rows that the caller of the execution keeps. They need shared memory as well, but have a limit of their
    /// own.
    kept_bytes: usize,
}

/// The memory that one operator keeps now, and its maximum so far.
#[derive(Clone, Copy, Debug, Default)]
struct Held {
    bytes: usize,
    peak_bytes: usize,
}

impl<'a> Memory<'a> {
    pub fn new(max_bytes: usize) -> Self {
        Memory {
            used_bytes: 0,
            peak_bytes: 0,
            max_bytes,
            operators: Vec::new(),
            running: None,
            share: None,
            covered_bytes: Cell::new(usize::MAX),
            kept_bytes: 0,
        }
    }

    /// Counts the memory of this execution in the memory that all statements share.
    pub(crate) fn join(&mut self, share: Share<'a>) {
        self.share = Some(share);
        self.covered_bytes.set(BYTES_FREE);
    }

    /// Takes shared memory, so that this execution may use `bytes` beside the rows that are kept.
    fn cover(&self, bytes: usize) -> Result<(), ExecError> {
        if let Some(share) = &self.share {
            let covered = share.cover(bytes + self.kept_bytes)?;
            self.covered_bytes.set(covered - self.kept_bytes);
        }
        Ok(())
    }

    /// Takes shared memory for rows that the caller keeps.
    pub(crate) fn keep(&mut self, bytes: usize) -> Result<(), ExecError> {
        self.kept_bytes += bytes;
        self.covered_bytes.set(self.covered_bytes.get().saturating_sub(bytes));
        if self.covered_bytes.get() < self.used_bytes { self.cover(self.used_bytes) } else { Ok(()) }
    }

    /// Returns an error if the graph may not grow by `bytes`, and its indexes by `index_bytes`.
    pub(crate) fn ensure_growth(
        &self,
        graph: &Graph,
        bytes: usize,
        index_bytes: usize,
    ) -> Result<(), ExecError> {
        self.share.as_ref().map_or(Ok(()), |share| share.grow(graph, bytes, index_bytes))
    }

    /// Counts the next charges for `operator`. Returns the operator that was set before, so that
    /// the caller can restore it.
    pub fn run_as(&mut self, operator: Option<usize>) -> Option<usize> {
        std::mem::replace(&mut self.running, operator)
    }

    /// Returns the maximum memory that an operator kept at one time.
    pub fn operator_peak_bytes(&self, operator: usize) -> usize {
        self.operators.get(operator).map_or(0, |held| held.peak_bytes)
    }

    fn running(&mut self) -> Option<&mut Held> {
        let operator = self.running?;
        if self.operators.len() <= operator {
            self.operators.resize(operator + 1, Held::default());
        }
        self.operators.get_mut(operator)
    }

    pub fn used_bytes(&self) -> usize {
        self.used_bytes
    }

    pub fn peak_bytes(&self) -> usize {
        self.peak_bytes
    }

    /// Returns an error if `bytes` more would exceed the limit, or are not left for all statements together.
    /// Charges nothing to this one.
    #[inline]
    pub fn ensure(&self, bytes: usize) -> Result<(), ExecError> {
        match self.used_bytes.checked_add(bytes) {
            Some(total) if total <= self.max_bytes.min(self.covered_bytes.get()) => Ok(()),
            Some(total) if total <= self.max_bytes => self.cover(total),
            _ => Err(self.exceeded()),
        }
    }

    #[cold]
    pub(crate) fn exceeded(&self) -> ExecError {
        ExecError::memory_limit(format!(
            "The query needs more than the {} bytes of memory it is allowed. Raise the limit of memory per query, or \
             return less at a time.",
            self.max_bytes
        ))
    }

    pub(crate) fn release_all(&mut self) {
        self.used_bytes = 0;
        self.operators.clear();
    }

    /// Charges `bytes`, until they are released.
    pub fn charge(&mut self, bytes: usize) -> Result<(), ExecError> {
        self.ensure(bytes)?;
        self.used_bytes += bytes;
        self.peak_bytes = self.peak_bytes.max(self.used_bytes);
        if let Some(held) = self.running() {
            held.bytes += bytes;
            held.peak_bytes = held.peak_bytes.max(held.bytes);
        }
        Ok(())
    }

    pub fn release(&mut self, bytes: usize) {
        debug_assert!(bytes <= self.used_bytes, "more memory is released than was charged");
        self.used_bytes = self.used_bytes.saturating_sub(bytes);
        if let Some(held) = self.running() {
            held.bytes = held.bytes.saturating_sub(bytes);
        }
    }

    /// Returns an error if a list of `length` elements is too long or does not fit into the memory limit.
    pub fn ensure_list(&self, length: usize) -> Result<(), ExecError> {
        if length > LIST_LENGTH_MAX {
            return Err(ExecError::memory_limit(format!(
                "A list of {length} elements is longer than the limit of {LIST_LENGTH_MAX}."
            )));
        }
        self.ensure(length * size_of::<Value>())
    }

    /// Returns an error if a string of `bytes` bytes is too long or does not fit into the memory limit.
    pub fn ensure_string(&self, bytes: usize) -> Result<(), ExecError> {
        if bytes > STRING_BYTES_MAX {
            return Err(ExecError::memory_limit(format!(
                "A string of {bytes} bytes is longer than the limit of {STRING_BYTES_MAX}."
            )));
        }
        self.ensure(bytes)
    }
}

/// Estimates the memory of a value with everything it contains. Shared parts are counted each time.
pub fn value_bytes(value: &Value) -> usize {
    let heap = match value {
        Value::String(s) => s.len() + 16,
        Value::Bytes(b) => b.len() + 16,
        Value::List(items) => 40 + items.iter().map(value_bytes).sum::<usize>(),
        Value::Map(map) => 40 + map_bytes(map),
        Value::Path(path) => 48 + path.steps.len() * size_of::<samyama_graph::PathStep>(),
        Value::VirtualRelationship(one) => 120 + map_bytes(&one.properties),
        Value::Copied(copied) => copied_bytes(copied),
        Value::DateTime(_) | Value::Duration(_) | Value::Point(_) => 56,
        _ => 0,
    };
    size_of::<Value>() + heap
}

/// Estimates the memory of the entries of a map.
pub fn map_bytes(map: &Map) -> usize {
    map.iter().map(|(key, value)| key.len() + 32 + value_bytes(value)).sum()
}

/// Estimates the memory of a copy. The names of labels and types are shared by all rows.
fn copied_bytes(copied: &Copied) -> usize {
    match copied {
        Copied::Path(parts) => 40 + parts.iter().map(|part| copied_bytes(part)).sum::<usize>(),
        one => 160 + one.properties().map_or(0, |map| map_bytes(map)),
    }
}

/// Returns an error if a list or map that contains `item` would nest too deeply, or if `item` has too many parts.
/// Everything that puts a value into a new list or map has to call this, or [`check_new`] on the result.
pub(crate) fn check_depth(item: &Value) -> Result<(), ExecError> {
    visit(item, VALUE_DEPTH_MAX - 1, &mut { LIST_LENGTH_MAX })
}

/// Does the same as [`check_depth`] for the parts of a value that was just made. A value that something else refers
/// to was checked when it was made.
pub(crate) fn check_new(value: &Value) -> Result<(), ExecError> {
    let is_new = match value {
        Value::List(items) => Arc::strong_count(items) == 1,
        Value::Map(map) => Arc::strong_count(map) == 1,
        Value::VirtualRelationship(_) => true,
        _ => false,
    };
    if is_new { visit(value, VALUE_DEPTH_MAX, &mut { LIST_LENGTH_MAX }) } else { Ok(()) }
}

/// Goes through a value, at most `levels` deep. A part that is contained twice counts twice: a map that contains
/// another one twice, a hundred times over, needs little memory, but nothing could ever compare or send it.
fn visit(value: &Value, levels: usize, parts_left: &mut usize) -> Result<(), ExecError> {
    let mut enter = |parts: usize| {
        if levels == 0 {
            let what = format!("A list or map nests more than {VALUE_DEPTH_MAX} levels deep.");
            return Err(ExecError::too_deep(what));
        }
        *parts_left = parts_left.checked_sub(parts).ok_or_else(|| {
            ExecError::memory_limit(format!("A list or map has more than {LIST_LENGTH_MAX} parts in all."))
        })?;
        Ok(())
    };
    let map = match value {
        Value::List(items) => {
            enter(items.len())?;
            return items.iter().try_for_each(|item| visit(item, levels - 1, parts_left));
        }
        Value::Map(map) => map,
        Value::VirtualRelationship(one) => &one.properties,
        _ => return Ok(()),
    };
    enter(map.len())?;
    map.iter().try_for_each(|(_, item)| visit(item, levels - 1, parts_left))
}
