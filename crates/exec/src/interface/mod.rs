//! The inputs of an execution: graph access, limits, cancellation, clock and random seed, user, and node
//! resources. Nothing here depends on how plans run.

pub(crate) mod id_allocator;
pub mod procedure;
pub(crate) mod resources;
pub(crate) mod run_state;
pub mod security;
pub(crate) mod waits;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use samyama_graph::{Draft, Graph};

use self::resources::Resources;
use self::security::SecurityContext;
use self::waits::CompletedWaits;
use crate::ExecError;

/// The graph that an execution works on: a view for reads, a draft for writes.
pub enum Access<'a> {
    Read(&'a Graph),
    Write(&'a mut Draft),
}

impl Access<'_> {
    pub fn graph(&self) -> &Graph {
        match self {
            Access::Read(graph) => graph,
            Access::Write(draft) => draft,
        }
    }
}

/// A flag that another task sets to cancel an execution. The execution checks it at every batch and during
/// long loops.
#[derive(Clone, Debug, Default)]
pub struct CancelFlag(Arc<AtomicBool>);

impl CancelFlag {
    pub fn raise(&self) {
        self.0.store(true, Ordering::Release);
    }
    pub fn is_raised(&self) -> bool {
        self.0.load(Ordering::Acquire)
    }
    pub fn clear(&self) {
        self.0.store(false, Ordering::Release);
    }
}

/// Clock and random seed of a statement. The caller (for a write: the leader) determines them once per
/// statement, so that the execution itself is deterministic.
#[derive(Clone, Debug)]
pub struct ClockAndSeed {
    pub random_seed: u64,
    /// When the statement began, in nanoseconds since the Unix epoch (UTC).
    pub statement_ns: i128,
    /// When the transaction began, in the same unit.
    pub transaction_ns: i128,
}

/// Limits of one execution. An execution that exceeds one fails with an error that names it.
#[derive(Clone, Debug)]
pub struct Limits {
    pub memory_bytes_max: usize,
    pub deadline: Option<Instant>,
    /// When set, `Execution::next` returns an error of kind `BudgetExceeded` at the first check after this
    /// deadline, and wherever the statement would have to wait.
    pub budget: Option<Instant>,
}

/// How long a statement may wait for something outside the executor, for example while
/// it opens or reads a file.
#[derive(Clone, Debug)]
pub struct WaitLimits {
    /// Whether it may wait at all. If false, an operation that would wait fails with an
    /// error of kind `BudgetExceeded`.
    pub may_wait: bool,
    /// The deadline of the statement.
    pub until: Option<Instant>,
    pub cancel: CancelFlag,
}

/// How long a waiting thread sleeps before it checks the cancel flag again.
const CANCEL_POLL_INTERVAL: Duration = Duration::from_millis(20);

impl WaitLimits {
    /// Blocks the thread for `time`.
    ///
    /// # Errors
    /// The statement was cancelled or has reached its deadline, or it may not wait here (kind `BudgetExceeded`).
    pub fn wait(&self, time: Duration) -> Result<(), ExecError> {
        self.check()?;
        if !self.may_wait {
            return if time.is_zero() { Ok(()) } else { Err(ExecError::budget_exceeded()) };
        }
        let Some(end) = Instant::now().checked_add(time) else { return Err(ExecError::timed_out()) };
        loop {
            self.check()?;
            match end.saturating_duration_since(Instant::now()) {
                remaining if remaining.is_zero() => return Ok(()),
                remaining => std::thread::sleep(remaining.min(CANCEL_POLL_INTERVAL)),
            }
        }
    }

    /// Checks whether the statement may continue. Call it between the steps of a long wait.
    ///
    /// # Errors
    /// The statement was cancelled or has reached its deadline.
    pub fn check(&self) -> Result<(), ExecError> {
        if self.cancel.is_raised() {
            return Err(ExecError::cancelled());
        }
        match self.until {
            Some(until) if Instant::now() >= until => Err(ExecError::timed_out()),
            _ => Ok(()),
        }
    }
}

/// The changes that a statement made, under the names that Bolt uses in result summaries.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counters {
    pub nodes_created: u64,
    pub nodes_deleted: u64,
    pub relationships_created: u64,
    pub relationships_deleted: u64,
    pub properties_set: u64,
    pub labels_added: u64,
    pub labels_removed: u64,
    pub indexes_added: u64,
    pub indexes_removed: u64,
    pub constraints_added: u64,
    pub constraints_removed: u64,
    /// Changes to users, roles and privileges.
    pub system_updates: u64,
}

impl Counters {
    /// Returns each counter with its name in Bolt. The order is part of `docs/format/stored_results.md`.
    pub fn by_name(&mut self) -> [(&'static str, &mut u64); 12] {
        [
            ("nodes-created", &mut self.nodes_created),
            ("nodes-deleted", &mut self.nodes_deleted),
            ("relationships-created", &mut self.relationships_created),
            ("relationships-deleted", &mut self.relationships_deleted),
            ("properties-set", &mut self.properties_set),
            ("labels-added", &mut self.labels_added),
            ("labels-removed", &mut self.labels_removed),
            ("indexes-added", &mut self.indexes_added),
            ("indexes-removed", &mut self.indexes_removed),
            ("constraints-added", &mut self.constraints_added),
            ("constraints-removed", &mut self.constraints_removed),
            ("system-updates", &mut self.system_updates),
        ]
    }
}

impl std::ops::AddAssign for Counters {
    fn add_assign(&mut self, mut other: Self) {
        self.by_name().into_iter().zip(other.by_name()).for_each(|((_, sum), (_, other))| *sum += *other);
    }
}

/// The user and resources of a statement.
#[derive(Clone, Copy)]
pub struct Caller<'a> {
    pub resources: &'a Resources,
    pub security: &'a SecurityContext,
    pub waits: &'a CompletedWaits,
}
