//! The memory that all statements of a process share, as one statement sees it.
//!
//! A statement has a limit of its own. Many statements that keep to theirs can still need more than the
//! process may have, so whoever needs more than a little also takes it from the shared memory. If too little
//! is left, the statement waits a moment for others to end, and fails if they do not.

use std::cell::Cell;
use std::time::{Duration, Instant};

use samyama_graph::{Effect, Graph, Value};

use super::value_bytes;
use crate::interface::memory_waiters::MemoryWaiter;
use crate::interface::resources::{Growth, SharedMemory};
use crate::{ExecError, WaitLimits};

/// Nothing is taken for the first bytes of a statement, so that short statements do not all write one counter.
pub(crate) const BYTES_FREE: usize = 256 << 10;
/// More is taken in steps of this size.
const STEP_BYTES: usize = 1 << 20;
/// The server is asked again each time that the statement's changes have doubled, or grown by half of this.
const GROWTH_STEP_BYTES: usize = 4 << 20;
/// How long the first statement that waits does so. Later ones wait shorter, because one of them has to give
/// up first, so that the others can go on.
const TIMEOUT: Duration = Duration::from_secs(2);
/// The largest waiter outlasts the others, but new ones may keep arriving.
const WAIT_MAX: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The part of one statement in the shared memory. Dropping it gives back what was taken.
pub struct Share<'a> {
    memory: &'a dyn SharedMemory,
    wait_limits: WaitLimits,
    /// Whether the statement can run again on a thread that may wait.
    may_move: bool,
    taken: Cell<usize>,
    /// An estimate of what the statement has added to the graph.
    growth: Cell<usize>,
    /// How much more it may add before the server is asked again.
    growth_allowed: Cell<usize>,
    /// What was taken for that. Otherwise, statements that run together would all be promised the same memory.
    growth_taken: Cell<usize>,
    /// Tells other waiters that this memory is about to be freed.
    timed_out: Cell<Option<MemoryWaiter>>,
}

impl<'a> Share<'a> {
    pub(crate) fn new(memory: &'a dyn SharedMemory, wait_limits: WaitLimits, may_move: bool) -> Self {
        let (taken, growth, growth_allowed, growth_taken, timed_out) = Default::default();
        Self { memory, wait_limits, may_move, taken, growth, growth_allowed, growth_taken, timed_out }
    }

    /// Makes sure that `bytes` in all are taken, apart from those that are free. Returns how much the
    /// statement may now use before it has to ask again.
    pub(crate) fn cover(&self, bytes: usize) -> Result<usize, ExecError> {
        let taken = self.taken.get();
        let missing = bytes.saturating_sub(BYTES_FREE + taken).next_multiple_of(STEP_BYTES);
        if !self.memory.take(missing) {
            self.wait_for(missing)?;
        }
        self.taken.set(taken + missing);
        Ok(BYTES_FREE + taken + missing)
    }

    fn wait_for(&self, bytes: usize) -> Result<(), ExecError> {
        if !self.wait_limits.may_wait {
            return Err(if self.may_move { ExecError::budget_spent() } else { self.memory.refusal() });
        }
        self.timed_out.set(None);
        let (waiters, began) = (self.memory.waiters(), Instant::now());
        let mut waiter = waiters.join(self.taken.get());
        let mut until = began + TIMEOUT / waiters.count() as u32;
        loop {
            self.wait_limits.wait(POLL_INTERVAL)?;
            let now = Instant::now();
            if waiter.should_outlast_others() {
                until = (now + TIMEOUT).min(began + WAIT_MAX);
            }
            if self.memory.take(bytes) {
                return Ok(());
            }
            if now >= until {
                waiter.time_out();
                self.timed_out.set(Some(waiter));
                return Err(self.memory.refusal());
            }
        }
    }

    /// Asks whether an effect may add `bytes` to the graph and `index_bytes` to its indexes. The latter do not add up, because they
    /// are not written to the log, and the server measures them once they are in use.
    pub(crate) fn grow(&self, graph: &Graph, bytes: usize, index_bytes: usize) -> Result<(), ExecError> {
        let growth = self.growth.get() + bytes;
        let counted = bytes + index_bytes;
        let allowed = match self.growth_allowed.get().checked_sub(counted) {
            Some(left @ 1..) => left,
            _ => {
                let step = (2 * growth).clamp(BYTES_FREE, GROWTH_STEP_BYTES);
                let next = index_bytes.max(step - BYTES_FREE);
                self.memory.check_growth(Growth {
                    graph,
                    statement_bytes: growth + next,
                    next_bytes: counted,
                })?;
                if next > self.growth_taken.get().max(BYTES_FREE) {
                    if !self.memory.take(next - self.growth_taken.get()) {
                        return Err(self.memory.refusal());
                    }
                    self.growth_taken.set(next);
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
        let bytes = self.growth_taken.take();
        self.growth_allowed.set(0);
        self.memory.give_back(bytes);
        bytes
    }

    pub(crate) fn shrink(&self, bytes: usize) {
        self.growth.set(self.growth.get().saturating_sub(bytes));
    }
}

impl Drop for Share<'_> {
    fn drop(&mut self) {
        let taken = self.taken.get() + self.growth_taken.get();
        if taken > 0 {
            self.memory.give_back(taken);
        }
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
