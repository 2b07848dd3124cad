//! A statement's reservation in the process-wide memory budget.
//!
//! Statements that each stay within their own limit can still exhaust the process, so usage beyond a small
//! allowance is also reserved from a shared budget. If that is exhausted, the statement waits briefly for
//! others to finish, then fails.

use std::cell::RefCell;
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
    memory: &'a Arc<dyn SharedMemory>,
    wait_limits: WaitLimits,
    /// Whether the statement can restart on a thread that may block.
    can_offload: bool,
    holdings: RefCell<Holdings>,
}

#[derive(Default)]
struct Holdings {
    reserved: Reservation,
    /// An estimate of what the statement has added to the graph.
    growth: usize,
    /// Further growth allowed before the next check.
    growth_allowed: usize,
    /// Memory reserved for that growth, so concurrent statements cannot overcommit.
    growth_reserved: Reservation,
    /// Signals to other waiters that this memory is about to be freed.
    timed_out: Option<MemoryWaiter>,
}

impl<'a> StatementBudget<'a> {
    pub(crate) fn new(memory: &'a Arc<dyn SharedMemory>, wait_limits: WaitLimits, can_offload: bool) -> Self {
        let budget = || Arc::clone(memory) as _;
        let holdings = Holdings {
            reserved: Reservation::in_steps(Some(budget()), Consumer::Query, UNTRACKED_BYTES, STEP_BYTES),
            growth_reserved: Reservation::empty(budget(), Consumer::Query),
            ..Holdings::default()
        };
        Self { memory, wait_limits, can_offload, holdings: RefCell::new(holdings) }
    }

    /// Grows the reservation to cover `bytes`. Returns the usage now covered.
    pub(crate) fn cover(&self, bytes: usize) -> Result<usize, ExecError> {
        let held = &mut *self.holdings.borrow_mut();
        if !held.reserved.try_cover(bytes) {
            self.wait_for(held, bytes)?;
        }
        Ok(UNTRACKED_BYTES + held.reserved.charged_bytes())
    }

    fn wait_for(&self, held: &mut Holdings, bytes: usize) -> Result<(), ExecError> {
        if !self.wait_limits.may_wait {
            return Err(if self.can_offload {
                ExecError::budget_exceeded()
            } else {
                self.memory.rejection()
            });
        }
        held.timed_out = None;
        let (waiters, started) = (self.memory.waiters(), Instant::now());
        let mut waiter = waiters.join(held.reserved.charged_bytes());
        let mut until = started + TIMEOUT / waiters.count() as u32;
        loop {
            self.wait_limits.wait(POLL_INTERVAL)?;
            let now = Instant::now();
            if waiter.should_keep_waiting() {
                until = (now + TIMEOUT).min(started + WAIT_MAX);
            }
            if held.reserved.try_cover(bytes) {
                return Ok(());
            }
            if now >= until {
                waiter.time_out();
                held.timed_out = Some(waiter);
                return Err(self.memory.rejection());
            }
        }
    }

    /// Checks whether an effect may add `bytes` to the graph and `index_bytes` to its indexes. Index bytes
    /// are not accumulated: they are not logged, and the server measures them once allocated.
    pub(crate) fn grow(&self, graph: &Graph, bytes: usize, index_bytes: usize) -> Result<(), ExecError> {
        let held = &mut *self.holdings.borrow_mut();
        let (growth, next_bytes) = (held.growth + bytes, bytes + index_bytes);
        held.growth_allowed = match held.growth_allowed.checked_sub(next_bytes) {
            Some(remaining @ 1..) => remaining,
            _ => {
                let step = (2 * growth).clamp(UNTRACKED_BYTES, GROWTH_STEP_BYTES);
                let next = index_bytes.max(step - UNTRACKED_BYTES);
                self.memory.check_growth(Growth { graph, statement_bytes: growth + next, next_bytes })?;
                if next > UNTRACKED_BYTES && !held.growth_reserved.try_cover(next) {
                    return Err(self.memory.rejection());
                }
                step / 2
            }
        };
        held.growth = growth;
        Ok(())
    }

    /// Releases the reservation made by [`StatementBudget::grow`] and returns its size.
    pub(crate) fn release_growth(&mut self) -> usize {
        let held = self.holdings.get_mut();
        held.growth_allowed = 0;
        let bytes = held.growth_reserved.bytes();
        held.growth_reserved.resize(0);
        bytes
    }

    /// Subtracts `bytes` from the growth counted by [`StatementBudget::grow`].
    pub(crate) fn shrink(&mut self, bytes: usize) {
        let held = self.holdings.get_mut();
        held.growth = held.growth.saturating_sub(bytes);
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
