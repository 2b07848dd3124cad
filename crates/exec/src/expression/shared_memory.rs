//! A statement's reservation in the process-wide memory budget.
//!
//! Statements that each stay within their own limit can still exhaust the process, so usage beyond a small
//! allowance is also reserved from a shared budget. If that is exhausted, the statement waits briefly for
//! others to finish, then fails.

use std::cell::{Cell, RefCell};
use std::sync::Arc;
use std::time::{Duration, Instant};

use samyama_graph::{Effect, Graph, Value};
use samyama_memory::{Consumer, MemoryWaiter, Reservation};

use super::value_bytes;
use crate::interface::resources::{Growth, SharedMemory};
use crate::{ExecError, WaitLimits};

/// Untracked allowance per statement, so short statements do not contend on one counter.
pub(crate) const UNTRACKED_BYTES: usize = 256 << 10;
/// The reservation granularity beyond the allowance.
const STEP_BYTES: usize = 1 << 20;
/// Growth is rechecked whenever the statement's changes double or grow by half of this.
const GROWTH_STEP_BYTES: usize = 4 << 20;
/// The first waiter's timeout. Later waiters time out sooner, because one must abort for the others to
/// proceed.
const TIMEOUT: Duration = Duration::from_secs(2);
/// The largest waiter outlasts the others, but new ones may keep arriving.
const WAIT_MAX: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The reservations of one statement.
pub struct StatementBudget<'a> {
    memory: &'a dyn SharedMemory,
    wait_limits: WaitLimits,
    /// Whether the statement can restart on a thread that may block.
    can_offload: bool,
    reserved: RefCell<Reservation>,
    /// An estimate of what the statement has added to the graph.
    growth: Cell<usize>,
    /// Further growth allowed before the next check.
    growth_allowed: Cell<usize>,
    /// Memory reserved for that growth, so concurrent statements cannot overcommit.
    growth_reserved: RefCell<Reservation>,
    /// Signals to other waiters that this memory is about to be freed.
    timed_out: Cell<Option<MemoryWaiter>>,
}

impl<'a> StatementBudget<'a> {
    pub(crate) fn new(memory: &'a Arc<dyn SharedMemory>, wait_limits: WaitLimits, can_offload: bool) -> Self {
        let empty = || RefCell::new(Reservation::empty(Arc::clone(memory) as _, Consumer::Query));
        let (growth, growth_allowed, timed_out) = Default::default();
        let (memory, reserved, growth_reserved) = (&**memory, empty(), empty());
        Self {
            memory,
            wait_limits,
            can_offload,
            reserved,
            growth,
            growth_allowed,
            growth_reserved,
            timed_out,
        }
    }

    /// Grows the reservation to cover `bytes`, less the free allowance. Returns the usage now covered.
    pub(crate) fn cover(&self, bytes: usize) -> Result<usize, ExecError> {
        let mut reserved = self.reserved.borrow_mut();
        let needed = bytes.saturating_sub(UNTRACKED_BYTES).next_multiple_of(STEP_BYTES).max(reserved.bytes());
        if !reserved.try_resize(needed) {
            self.wait_for(&mut reserved, needed)?;
        }
        Ok(UNTRACKED_BYTES + needed)
    }

    fn wait_for(&self, reserved: &mut Reservation, bytes: usize) -> Result<(), ExecError> {
        if !self.wait_limits.may_wait {
            return Err(if self.can_offload {
                ExecError::budget_exceeded()
            } else {
                self.memory.rejection()
            });
        }
        self.timed_out.set(None);
        let (waiters, started) = (self.memory.waiters(), Instant::now());
        let mut waiter = waiters.join(reserved.bytes());
        let mut until = started + TIMEOUT / waiters.count() as u32;
        loop {
            self.wait_limits.wait(POLL_INTERVAL)?;
            let now = Instant::now();
            if waiter.should_keep_waiting() {
                until = (now + TIMEOUT).min(started + WAIT_MAX);
            }
            if reserved.try_resize(bytes) {
                return Ok(());
            }
            if now >= until {
                waiter.time_out();
                self.timed_out.set(Some(waiter));
                return Err(self.memory.rejection());
            }
        }
    }

    /// Checks whether an effect may add `bytes` to the graph and `index_bytes` to its indexes. Index bytes
    /// are not accumulated: they are not logged, and the server measures them once allocated.
    pub(crate) fn grow(&self, graph: &Graph, bytes: usize, index_bytes: usize) -> Result<(), ExecError> {
        let growth = self.growth.get() + bytes;
        let counted = bytes + index_bytes;
        let allowed = match self.growth_allowed.get().checked_sub(counted) {
            Some(remaining @ 1..) => remaining,
            _ => {
                let step = (2 * growth).clamp(UNTRACKED_BYTES, GROWTH_STEP_BYTES);
                let next = index_bytes.max(step - UNTRACKED_BYTES);
                self.memory.check_growth(Growth {
                    graph,
                    statement_bytes: growth + next,
                    next_bytes: counted,
                })?;
                let mut reserved = self.growth_reserved.borrow_mut();
                if next > reserved.bytes().max(UNTRACKED_BYTES) && !reserved.try_resize(next) {
                    return Err(self.memory.rejection());
                }
                step / 2
            }
        };
        self.growth_allowed.set(allowed);
        self.growth.set(growth);
        Ok(())
    }

    pub(crate) fn may_overwrite(&self, graph: &Graph) -> bool {
        self.memory.may_overwrite(graph)
    }

    pub(crate) fn release_growth(&self) -> usize {
        let bytes = self.growth_reserved.borrow().bytes();
        self.growth_allowed.set(0);
        self.growth_reserved.borrow_mut().resize(0);
        bytes
    }

    pub(crate) fn shrink(&self, bytes: usize) {
        self.growth.set(self.growth.get().saturating_sub(bytes));
    }
}

/// Estimates what an effect adds to the memory of the graph, without its indexes. It is 0 for effects that only remove something.
/// `docs/operations/memory.md` has the measured figures.
pub fn growth_of(effect: &Effect) -> usize {
    let property = |value: &Value| 16 + value_bytes(value);
    match effect {
        Effect::CreateNode { properties, .. } => {
            350 + properties.iter().map(|(_, value)| property(value)).sum::<usize>()
        }
        Effect::CreateRelationship { properties, .. } => {
            100 + properties.iter().map(|(_, value)| property(value)).sum::<usize>()
        }
        Effect::SetNodeProperty { value, .. } | Effect::SetRelationshipProperty { value, .. } => {
            if value.is_null() { 0 } else { property(value) }
        }
        Effect::AddLabel { .. } => 16,
        Effect::CreateToken { name, .. } => 64 + name.len(),
        Effect::CreateIndex(_) | Effect::CreateConstraint { index: Some(_), .. } => GROWTH_STEP_BYTES,
        _ => 0,
    }
}

/// If an effect sets a property, returns one that sets its current value.
pub(crate) fn overwritten_by(effect: &Effect, graph: &Graph) -> Option<Effect> {
    match *effect {
        Effect::SetNodeProperty { id, key, .. } => {
            Some(Effect::SetNodeProperty { id, key, value: graph.node_property(id, key) })
        }
        Effect::SetRelationshipProperty { id, key, .. } => {
            Some(Effect::SetRelationshipProperty { id, key, value: graph.relationship_property(id, key) })
        }
        _ => None,
    }
}
