//! Runs an operation on idle cores, with progress reporting and statement cancellation.

use std::cell::{Cell, RefCell};
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicUsize, Ordering};

use parking_lot::Mutex;
use samyama_base::allocator::{add_to_balance, balance_bytes, untracked};
use samyama_exec::ExecError;
use samyama_exec::expression::value_bytes;
use samyama_exec::procedure::ProcedureContext;
use samyama_graph::Value;
use samyama_memory::{Consumer, Reservation};

/// Approximate number of nodes and relationships visited between cancellation checks.
const CHECK_STEPS: usize = 1 << 15;
const GROWTH_STEP_BYTES: usize = 256 << 10;
/// Nodes per parallel task when the work per node is linear in its degree.
pub const CHUNK_NODES: usize = 2048;

/// The completed fraction of an operation, readable from other threads.
#[derive(Default)]
pub struct TaskProgress(AtomicU32);

impl TaskProgress {
    /// Returns a number from 0 to 1.
    pub fn fraction(&self) -> f32 {
        f32::from_bits(self.0.load(Ordering::Relaxed))
    }
}

pub struct Computation<'a> {
    pub(crate) context: &'a mut dyn ProcedureContext,
    progress: &'a TaskProgress,
    threads_max: usize,
    steps: Cell<usize>,
    /// The current round and the maximum number of rounds.
    round: Cell<(usize, usize)>,
    reserved: RefCell<Reservation>,
    /// This thread's net allocation at the start of the operation.
    balance_before_bytes: isize,
}

impl<'a> Computation<'a> {
    pub fn new(
        context: &'a mut dyn ProcedureContext,
        progress: &'a TaskProgress,
        threads_max: usize,
    ) -> Self {
        progress.0.store(0, Ordering::Relaxed);
        let budget = context.caller().resources.memory.clone().map(|memory| memory as _);
        Self {
            context,
            progress,
            threads_max,
            steps: Cell::new(0),
            round: Cell::new((0, 1)),
            reserved: RefCell::new(Reservation::in_steps(budget, Consumer::Query, 0, GROWTH_STEP_BYTES)),
            balance_before_bytes: balance_bytes(),
        }
    }

    pub(crate) fn failed(&self, reason: &str) -> ExecError {
        ExecError::call_failed("procedure", &self.context.declaration().name, reason)
    }

    /// Fails if the statement must abort. The operation's memory is reserved separately and is excluded from
    /// the statement's limit.
    fn check(&self) -> Result<(), ExecError> {
        untracked(|| {
            add_to_balance(self.balance_before_bytes.wrapping_sub(balance_bytes()));
            self.context.check()
        })
    }

    /// Accounts for one node and its relationships. Fails if the statement must abort.
    #[inline]
    pub(crate) fn step(&self, relationships: usize) -> Result<(), ExecError> {
        let steps = self.steps.get() + 1 + relationships;
        self.steps.set(if steps < CHECK_STEPS { steps } else { 0 });
        if steps < CHECK_STEPS { Ok(()) } else { self.check() }
    }

    /// Reserves memory for a value whose size was not known in advance.
    pub(crate) fn grow(&self, value: &Value) -> Result<(), ExecError> {
        self.grow_by(value_bytes(value))
    }

    /// Reserves memory until the operation ends.
    ///
    /// # Errors
    /// The node or user memory budget is exhausted.
    pub fn grow_by(&self, bytes: usize) -> Result<(), ExecError> {
        let reserved = &mut *self.reserved.borrow_mut();
        match &self.context.caller().resources.memory {
            Some(memory) if !reserved.try_resize(reserved.bytes().saturating_add(bytes)) => {
                Err(memory.rejection())
            }
            _ => Ok(()),
        }
    }

    pub(crate) fn begin_round(&self, round: usize, rounds: usize) -> Result<(), ExecError> {
        self.round.set((round, rounds));
        self.report(0.0);
        self.check()
    }

    fn report(&self, round_fraction: f32) {
        let (round, rounds) = self.round.get();
        let fraction = (round as f32 + round_fraction) / rounds.max(1) as f32;
        // Positive floats sort in the same order as their bit patterns.
        self.progress.0.fetch_max(fraction.min(1.0).to_bits(), Ordering::Relaxed);
    }

    /// Sets each item to the value of its index.
    pub(crate) fn fill<T: Send>(
        &self,
        items: &mut [T],
        value: impl Fn(usize) -> T + Sync,
    ) -> Result<(), ExecError> {
        let fill = |(): &mut (), first: usize, chunk: &mut [T]| {
            chunk.iter_mut().zip(first..).for_each(|(item, index)| *item = value(index));
        };
        self.in_parallel(items, CHUNK_NODES, || (), fill).map(drop)
    }

    /// Calls `work` for each chunk of the items, with the state of its thread and the index of its first item. Returns the states.
    pub(crate) fn in_parallel<T: Send, S: Send>(
        &self,
        items: &mut [T],
        chunk_items: usize,
        new_state: impl Fn() -> S + Sync,
        work: impl Fn(&mut S, usize, &mut [T]) + Sync,
    ) -> Result<Vec<S>, ExecError> {
        let count = items.len().div_ceil(chunk_items);
        let chunks = Mutex::new(items.chunks_mut(chunk_items).enumerate());
        let (states, finished, is_stopped) =
            (Mutex::new(Vec::new()), AtomicUsize::new(0), AtomicBool::new(false));
        let run_worker = |before_chunk: &mut dyn FnMut(usize)| {
            let (mut state, mut done) = (None, 0);
            while !is_stopped.load(Ordering::Relaxed) {
                let Some((number, chunk)) = chunks.lock().next() else { break };
                before_chunk(number);
                work(state.get_or_insert_with(&new_state), number * chunk_items, chunk);
                done += 1;
            }
            states.lock().extend(state);
            finished.fetch_add(done, Ordering::Relaxed);
        };
        let mut outcome = Ok(());
        let mut main_task = || {
            run_worker(&mut |number| {
                self.report(number as f32 / count as f32);
                outcome = self.check();
                is_stopped.store(outcome.is_err(), Ordering::Relaxed);
            });
        };
        let cores = self.context.caller().resources.cores;
        match cores.map(|cores| (cores, cores.free().min(self.threads_max.min(count).saturating_sub(1)))) {
            Some((cores, helpers @ 1..)) => {
                drop(cores.share(helpers, &|_| run_worker(&mut |_| ()), &mut main_task))
            }
            _ => main_task(),
        }
        outcome?;
        if finished.into_inner() < count {
            return Err(ExecError::internal("a helper thread did not finish"));
        }
        Ok(states.into_inner())
    }
}
