//! Measures the memory of one execution and enforces its limit.
//!
//! The execution owns whatever its thread allocates while it runs ([`samyama_base::allocator`]). An operator
//! that keeps rows only calls [`Memory::track`] afterwards. An allocation cannot fail, so code that may
//! allocate much more than its input, such as `range()`, calls [`Memory::ensure`] first. [`super::transfer`]
//! handles ownership transfers.
//!
//! Usage beyond a small allowance is also reserved from the process-wide budget ([`super::shared_memory`])
//! until the execution ends.

use std::cell::Cell;

use samyama_base::allocator::balance_bytes;
use samyama_graph::Value;

use super::shared_memory::{StatementBudget, UNTRACKED_BYTES};
use crate::ExecError;
use crate::limits::{LIST_LENGTH_MAX, STRING_BYTES_MAX};

pub struct Memory<'a> {
    /// The thread's net allocation, excluding this execution.
    base_bytes: Cell<isize>,
    /// Usage at the last call to `track`.
    tracked_bytes: usize,
    peak_bytes: Cell<usize>,
    max_bytes: usize,
    /// The memory by operator number. Empty unless operators are profiled.
    operators: Vec<OperatorMemory>,
    /// The running operator, when profiling.
    running: Option<usize>,
    /// None if statements have no common memory limit.
    pub(crate) budget: Option<StatementBudget<'a>>,
    /// Usage covered by the current shared memory reservation.
    covered_bytes: Cell<usize>,
    /// Rows retained by the caller, and graph changes. They use shared memory but have separate limits.
    retained_bytes: usize,
    /// The part of `retained_bytes` freed by later changes.
    spare_bytes: usize,
}

#[derive(Clone, Copy, Debug, Default)]
struct OperatorMemory {
    bytes: usize,
    peak_bytes: usize,
}

impl<'a> Memory<'a> {
    pub fn new(max_bytes: usize) -> Self {
        Memory {
            base_bytes: Cell::new(balance_bytes()),
            tracked_bytes: 0,
            peak_bytes: Cell::new(0),
            max_bytes,
            operators: Vec::new(),
            running: None,
            budget: None,
            covered_bytes: Cell::new(usize::MAX),
            retained_bytes: 0,
            spare_bytes: 0,
        }
    }

    /// Attaches this execution to the shared memory budget.
    pub(crate) fn join(&mut self, budget: StatementBudget<'a>) {
        self.budget = Some(budget);
        self.covered_bytes.set(UNTRACKED_BYTES);
    }

    /// Reserves shared memory for `bytes` in addition to the retained rows.
    fn cover(&self, bytes: usize) -> Result<(), ExecError> {
        if let Some(budget) = &self.budget {
            let covered = budget.cover(bytes + self.retained_bytes)?;
            self.covered_bytes.set(covered - self.retained_bytes);
        }
        Ok(())
    }

    /// Reserves shared memory for rows retained by the caller.
    pub(crate) fn reserve_retained(&mut self, bytes: usize) -> Result<(), ExecError> {
        self.retained_bytes += bytes;
        self.covered_bytes.set(self.covered_bytes.get().saturating_sub(bytes));
        if self.covered_bytes.get() <= self.used_bytes() { self.cover(self.used_bytes()) } else { Ok(()) }
    }

    /// Reserves shared memory for a graph change. A negative size means that it freed memory.
    #[inline]
    pub(crate) fn reserve_changes(&mut self, bytes: isize) -> Result<(), ExecError> {
        let missing = bytes.saturating_sub_unsigned(self.spare_bytes);
        self.spare_bytes = missing.min(0).unsigned_abs().min(self.retained_bytes);
        if missing > 0 { self.reserve_retained(missing.unsigned_abs()) } else { Ok(()) }
    }

    /// Reserves shared memory for a temporary copy, which is exempt from the execution's limit.
    pub(crate) fn ensure_shared(&self, bytes: usize) -> Result<(), ExecError> {
        let total = self.used_bytes().saturating_add(bytes);
        if total > self.covered_bytes.get() { self.cover(total) } else { Ok(()) }
    }

    /// Reserves shared memory for a temporary set or vector with one entry per list element. A stored list
    /// has not been charged to the execution.
    pub(crate) fn ensure_scratch(&self, list: &Value) -> Result<(), ExecError> {
        const ENTRY_BYTES: usize = 40;
        self.ensure_shared(ENTRY_BYTES * super::as_list(list).len())
    }

    /// Attributes the next calls of `track` to `operator`. Returns the operator that was set before, so that
    /// the caller can restore it.
    pub fn run_as(&mut self, operator: Option<usize>) -> Option<usize> {
        std::mem::replace(&mut self.running, operator)
    }

    pub fn operator_peak_bytes(&self, operator: usize) -> usize {
        self.operators.get(operator).map_or(0, |usage| usage.peak_bytes)
    }

    fn running(&mut self) -> Option<&mut OperatorMemory> {
        let operator = self.running?;
        if self.operators.len() <= operator {
            self.operators.resize(operator + 1, OperatorMemory::default());
        }
        self.operators.get_mut(operator)
    }

    /// Returns the execution's memory usage. Freeing memory allocated elsewhere earns no credit.
    #[inline]
    pub fn used_bytes(&self) -> usize {
        let balance = balance_bytes();
        usize::try_from(balance.wrapping_sub(self.base_bytes.get())).unwrap_or_else(|_| {
            self.base_bytes.set(balance);
            0
        })
    }

    /// Resumes measuring from `used_bytes` after the thread has done other work.
    pub(crate) fn resume(&mut self, used_bytes: usize) {
        self.base_bytes.set(balance_bytes().wrapping_sub_unsigned(used_bytes));
    }

    pub(crate) fn max_bytes(&self) -> usize {
        self.max_bytes
    }

    pub fn peak_bytes(&self) -> usize {
        self.peak_bytes.get()
    }

    /// Fails if `bytes` more would exceed the execution's limit or the shared budget.
    #[inline]
    pub fn ensure(&self, bytes: usize) -> Result<(), ExecError> {
        let used = self.used_bytes();
        self.peak_bytes.set(self.peak_bytes.get().max(used));
        match used.checked_add(bytes) {
            Some(total) if total <= self.max_bytes.min(self.covered_bytes.get()) => Ok(()),
            Some(total) if total <= self.max_bytes => self.cover(total),
            _ => Err(self.exceeded()),
        }
    }

    #[cold]
    pub(crate) fn exceeded(&self) -> ExecError {
        ExecError::memory_limit(format!(
            "The query needs more than its memory limit of {} bytes (limits.query_memory_bytes_max). Raise \
             the limit, or return less data.",
            self.max_bytes
        ))
    }

    pub(crate) fn reset_operators(&mut self) {
        self.operators.clear();
    }

    /// Fails if the execution is over its memory limit.
    #[inline]
    pub fn check(&self) -> Result<(), ExecError> {
        self.ensure(0)
    }

    /// Like `check`, but also attributes growth since the last call to the running operator for PROFILE.
    #[inline]
    pub fn track(&mut self) -> Result<(), ExecError> {
        if self.running.is_some() {
            let used = self.used_bytes();
            let before = std::mem::replace(&mut self.tracked_bytes, used);
            if let Some(usage) = self.running() {
                usage.bytes = (usage.bytes + used).saturating_sub(before).min(used);
                usage.peak_bytes = usage.peak_bytes.max(usage.bytes);
            }
        }
        self.check()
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
