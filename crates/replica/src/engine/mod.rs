//! Runs statements with the executor (`samyama_exec`). [`run_write`] runs a statement to completion on a
//! draft; [`run_read`] streams the rows of a read.

pub mod contained;
pub mod cores;

use std::borrow::Cow;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use samyama_api::{codes, gql};
use samyama_base::failpoints::{self, Failpoint};
use samyama_base::panics;
use samyama_exec::expression::growth_of;
use samyama_exec::{
    Access, Batch, Caller, CancelFlag, ChangeSet, ClockAndSeed, CompletedWaits, Concurrency, Counters,
    ErrorKind, ExecError, Execution, IdAllocator, IdLease, IsolationLevel, Limits, Parameters, Plan,
    PlanKind, PlanMode, ReadSet, Resources, SecurityContext,
};
use samyama_graph::{Draft, Effect, Graph, Map, ReadScope, SchemaBuild, Value, View};
use samyama_memory::{Consumer, Reservation};

use self::contained::panic_error;
use self::cores::CORES;
use crate::commit_memory::reserve_commit;
use crate::history::record::Origin;
use crate::host::{self, Host};
use crate::keys::TransactionKeys;
use crate::limits::{INLINE_READ_BUDGET, UNRESERVED_ROWS_BYTES, WRITER_BUDGET};

pub enum Program {
    Plan(Arc<Plan>),
    /// A plan from the plan cache.
    Cached(Arc<dyn CachedPlan>),
    /// A function that stands in for a plan in writer tests.
    #[cfg(test)]
    Script(Script),
}

/// A plan that is reused across executions.
pub trait CachedPlan: Send + Sync {
    fn plan(&self) -> &Plan;

    /// Returns the flag that indicates whether the last run took too long for a serving thread.
    fn was_long(&self) -> &AtomicBool;
}

impl Program {
    fn plan(&self) -> Option<&Plan> {
        match self {
            Program::Plan(plan) => Some(plan),
            Program::Cached(cached) => Some(cached.plan()),
            #[cfg(test)]
            Program::Script(_) => None,
        }
    }
}

#[cfg(test)]
pub type Script = Box<dyn Fn(&mut Draft, Option<Instant>) -> Result<WriteResult, Failed> + Send + Sync>;

/// A statement that is ready to run. It may run more than once before it is committed.
pub struct Statement {
    pub program: Program,
    pub parameters: Parameters,
    pub memory_bytes_max: usize,
    pub deadline: Option<Instant>,
    pub isolation: IsolationLevel,
    pub listing: TransactionListing,
    pub cancel: CancelFlag,
    /// The time at which the transaction began.
    pub transaction_ns: i128,
    /// The statement clock, if this is one stage of a longer statement. Otherwise it is read at each run.
    pub statement_ns: Option<i128>,
    pub resources: Arc<Resources>,
    /// The user on whose behalf it runs.
    pub security: SecurityContext,
    /// The keys under which the statement takes effect at most once.
    pub keys: TransactionKeys,
    /// Whether to log the keys even if the statement changes nothing. Required if it may be retried or an
    /// earlier attempt may still arrive.
    pub claims_key: bool,
    /// A hash of the text and the parameters. It is only set with an idempotency key.
    pub digest: u128,
    pub waits: CompletedWaits,
    /// The attribution recorded in the history. None for reads and internal statements.
    pub origin: Option<Box<Origin>>,
}

/// How SHOW TRANSACTIONS lists a transaction. The default is for one that is not listed.
#[derive(Clone, Default)]
pub struct TransactionListing {
    pub number: u64,
    /// The number of the blocking transaction, or 0.
    pub blocked_by: Option<Arc<AtomicU64>>,
}

impl TransactionListing {
    pub(crate) fn set_blocker(&self, number: u64) {
        self.blocked_by.iter().for_each(|shown| shown.store(number, Ordering::Relaxed));
    }
}

/// State shared by all writes in a writer epoch.
#[derive(Clone)]
pub struct WriteContext {
    pub ids: IdAllocator,
    pub read_set_entries_max: usize,
}

impl Statement {
    pub(crate) fn plan(&self) -> Option<&Plan> {
        self.program.plan()
    }

    /// Identifies the plan for update locks. What conflicts at one isolation level need not conflict at the other.
    pub(crate) fn plan_hash(&self) -> u64 {
        self.plan().map_or(0, |plan| plan.document_hash) ^ self.isolation as u64
    }

    /// Returns whether a read must run to completion even if its rows are discarded, because it is profiled
    /// or is the last stage of a write.
    pub fn must_finish(&self) -> bool {
        self.program.plan().is_some_and(|plan| plan.mode() == PlanMode::Profile || plan.is_batched())
    }

    /// Returns whether it may take locks, which requires a write privilege. Other statements are only
    /// validated.
    pub(crate) fn may_lock(&self) -> bool {
        match self.plan().filter(|plan| plan.administration().is_some()) {
            Some(command) => !command.requirements().is_empty(),
            None => self.security.may_change_graph(),
        }
    }

    /// Returns the read scope required to replay its rows under the same key.
    pub(crate) fn replay_scope(&self) -> ReadScope {
        if self.waits.has_plans() { self.security.exact_scope() } else { self.security.read_scope() }
    }

    /// Returns its origin, including metadata added during execution.
    pub(crate) fn origin_with(&self, metadata: &Map) -> Cow<'_, Origin> {
        let mut origin = self.origin.as_deref().map(Cow::Borrowed).unwrap_or_default();
        if !metadata.is_empty() {
            origin.to_mut().add_metadata(metadata);
        }
        origin
    }

    /// Returns the flag that records a slow last execution, for plans that may write or read a lot of data.
    fn was_long(&self) -> Option<&AtomicBool> {
        let Program::Cached(cached) = &self.program else { return None };
        (cached.plan().kind() != PlanKind::Read || cached.plan().chunks().is_some())
            .then(|| cached.was_long())
    }

    /// Runs `work` and records whether a pool execution exceeded `long_after`. If the previous one did,
    /// returns None on a shared thread, where the work would be wasted.
    fn run_unless_slow<T>(&self, run_on: RunOn, long_after: Duration, work: impl FnOnce() -> T) -> Option<T> {
        match (self.was_long(), run_on) {
            (Some(was_long), RunOn::SharedThreadUntil(_)) if was_long.load(Ordering::Relaxed) => None,
            (Some(was_long), RunOn::Pool) => {
                let (started, result) = (Instant::now(), work());
                was_long.store(started.elapsed() > long_after, Ordering::Relaxed);
                Some(result)
            }
            _ => Some(work()),
        }
    }

    fn caller(&self) -> Caller<'_> {
        Caller { resources: &self.resources, security: &self.security, waits: &self.waits }
    }

    /// Runs `work` with enough stack for the plan, and charges its CPU time to the statement's user.
    fn metered<T>(&self, work: impl FnOnce() -> T) -> T {
        let work = || match self.program.plan() {
            Some(plan) => plan.with_stack(work),
            None => work(),
        };
        let Some(scheduler) = &self.resources.scheduler else { return work() };
        scheduler.begin_run();
        let result = work();
        scheduler.end_run();
        result
    }

    fn limits(&self, run_on: RunOn) -> Limits {
        let budget = if let RunOn::SharedThreadUntil(budget) = run_on { Some(budget) } else { None };
        Limits { memory_bytes_max: self.memory_bytes_max, deadline: self.deadline, budget }
    }

    fn begin_run(&self, host: &dyn Host) -> ClockAndSeed {
        self.waits.begin_run();
        ClockAndSeed {
            random_seed: host.random(),
            statement_ns: self.statement_ns.unwrap_or_else(|| host.now_ns() - self.waits.sleep_credit_ns()),
            transaction_ns: self.transaction_ns,
        }
    }
}

/// Where a statement runs, and how long it may run there.
#[derive(Clone, Copy, Debug)]
pub enum RunOn {
    /// On the writer or a serving thread, up to a deadline, because other work needs the thread.
    SharedThreadUntil(Instant),
    /// On a pool thread, where it may block.
    Pool,
}

#[derive(Default)]
pub struct WriteResult {
    pub rows: Vec<Batch>,
    /// Memory for sending large rows. Reserved before the commit, because the statement cannot fail
    /// afterward.
    pub rows_memory: Option<Reservation>,
    /// The same for encoding large effects.
    pub entry_memory: Option<Reservation>,
    /// The graph in which the nodes and relationships among the rows are looked up. Set only if there are
    /// any.
    pub entities: Option<View>,
    pub effects: Vec<Effect>,
    /// Measured where the statement runs, so that the writer need not read the effects for it.
    pub effects_bytes: usize,
    /// The cost of applying the effects again, in typical effects.
    pub weight: usize,
    /// Computed lazily from the effects.
    pub changes: Option<ChangeSet>,
    /// See [`samyama_exec::Finished::builds`].
    pub builds: Vec<Arc<SchemaBuild>>,
    /// The net allocation of the effects in the draft.
    pub draft_bytes: isize,
    pub reads: ReadSet,
    /// See [`samyama_exec::Finished::snapshot_reads`].
    pub snapshot_reads: ReadSet,
    pub ids: Option<IdLease>,
    pub counters: Counters,
    pub profile: Option<Value>,
    /// The transaction metadata that it added.
    pub metadata: Map,
}

/// Estimates the memory of effects with their values.
pub(crate) fn effects_bytes(effects: &[Effect]) -> usize {
    effects.iter().map(|effect| size_of::<Effect>() + growth_of(effect)).sum()
}

impl WriteResult {
    /// Estimates the added memory: allocations from applying the effects, plus their previously allocated
    /// values.
    pub(crate) fn added_bytes(&self) -> isize {
        self.draft_bytes.max(0).saturating_add_unsigned(self.effects_bytes)
    }

    /// Frees the ids of a result that is discarded.
    pub(crate) fn release_ids(&mut self) {
        self.ids.take().into_iter().for_each(IdLease::release);
    }
}

pub struct Failed {
    pub error: ExecError,
    /// Whether the draft may have been changed.
    pub dirty: bool,
}

/// Runs a statement to completion on a draft, as its user. On failure the draft may be partially modified and
/// the caller must roll it back.
///
/// A panic is caught and returned as a failure. This is unwind-safe because partial state lives only in the
/// draft and the execution, both of which are dropped. Drafts never modify memory shared with other drafts or
/// views.
pub fn run_write(
    host: &dyn Host,
    statement: &Statement,
    draft: &mut Draft,
    run_on: RunOn,
    context: &WriteContext,
) -> Result<WriteResult, Failed> {
    let check = |dirty| statement.security.check_current().map_err(|error| Failed { error, dirty });
    check(false)?;
    let mut ids = context.ids.lease();
    let concurrency = Concurrency {
        isolation: statement.isolation,
        read_set_entries_max: context.read_set_entries_max,
        ids: &mut ids,
    };
    draft.set_actor(statement.security.rights.as_ref());
    let result = panics::contained(|| {
        failpoints::hit(if matches!(run_on, RunOn::Pool) {
            Failpoint::WriteOnPool
        } else {
            Failpoint::Write
        });
        failpoints::hit(Failpoint::StackOverflow);
        let run = || statement.metered(|| execute_write(host, statement, draft, run_on, concurrency));
        let skipped = || Err(Failed { error: ExecError::budget_exceeded(), dirty: false });
        let result = statement.run_unless_slow(run_on, WRITER_BUDGET, run).unwrap_or_else(skipped)?;
        check(true).map(|()| result)
    });
    // Always reset, because the next statement on this draft may belong to another user.
    draft.set_actor(None);
    match result.unwrap_or_else(|id| Err(Failed { error: panic_error(id), dirty: true })) {
        Ok(result) => {
            Ok(WriteResult { ids: Some(ids), effects_bytes: effects_bytes(&result.effects), ..result })
        }
        Err(failed) => {
            ids.release();
            Err(failed)
        }
    }
}

fn execute_write(
    host: &dyn Host,
    statement: &Statement,
    draft: &mut Draft,
    run_on: RunOn,
    concurrency: Concurrency<'_>,
) -> Result<WriteResult, Failed> {
    let mut result = WriteResult::default();
    statement.waits.run.begin_write_run();
    let clock_and_seed = statement.begin_run(host);
    let limits = statement.limits(run_on);
    #[cfg(test)]
    if let Program::Script(script) = &statement.program {
        return script(draft, limits.budget);
    }
    let plan = statement.program.plan().ok_or_else(|| Failed { error: no_plan(), dirty: false })?;
    {
        let mut execution = Execution::open(
            plan,
            (Access::Write(draft), Some(concurrency)),
            &statement.parameters,
            clock_and_seed,
            limits,
            statement.cancel.clone(),
            statement.caller(),
        )
        .map_err(|error| Failed { error, dirty: false })?;
        let mut bytes = 0;
        loop {
            match execution.next() {
                Ok(Some(batch)) => {
                    // Rows are sent only after the commit, so all of them are buffered.
                    bytes += batch.bytes;
                    if bytes > statement.memory_bytes_max {
                        return Err(Failed { error: too_many_rows(statement.memory_bytes_max), dirty: true });
                    }
                    execution.reserve_retained(&batch).map_err(|error| Failed { error, dirty: true })?;
                    result.rows.push(batch);
                }
                Ok(None) => break,
                Err(error) => return Err(Failed { error, dirty: true }),
            }
        }
        let finished = execution.finish();
        if let Some(memory) = &statement.resources.memory {
            let failed = |error| Failed { error, dirty: true };
            let rows_memory = (bytes > UNRESERVED_ROWS_BYTES).then(|| memory.reserve(Consumer::Query, bytes));
            result.rows_memory = rows_memory.transpose().map_err(failed)?;
            result.entry_memory =
                reserve_commit(&finished.effects, finished.draft_bytes, memory).map_err(failed)?;
        }
        (result.effects, result.builds) = (finished.effects, finished.builds);
        (result.draft_bytes, result.weight) = (finished.draft_bytes, finished.weight);
        (result.reads, result.snapshot_reads) = (finished.reads, finished.snapshot_reads);
        result.metadata = finished.metadata;
        result.counters = finished.counters;
        result.profile = finished.profile;
    }
    if result.rows.iter().any(|batch| batch.values.iter().any(has_entities)) {
        result.entities = Some(draft.view_for_rows());
    }
    Ok(result)
}

fn no_plan() -> ExecError {
    ExecError::internal("the statement has no plan")
}

pub fn too_many_rows(bytes_max: usize) -> ExecError {
    ExecError::memory_limit(format!(
        "The result needs more than limits.query_memory_bytes_max ({bytes_max} bytes). Results are fully \
         buffered in a transaction that may write: return less data, or use access mode READ."
    ))
}

/// The metadata of a read result.
#[derive(Default)]
pub struct ReadDone {
    pub profile: Option<Value>,
}

/// Runs a read on the subgraph visible to its user, passing batches to `sink` until it returns false. A panic
/// is caught and returned as an error, which is safe because reads have no side effects.
pub fn run_read(
    statement: &Statement,
    view: &View,
    run_on: RunOn,
    sink: impl FnMut(Batch) -> bool,
) -> Result<ReadDone, ExecError> {
    require_loaded(view)?;
    statement.security.check_current()?;
    let result = panics::contained(|| {
        failpoints::hit(if matches!(run_on, RunOn::Pool) { Failpoint::ReadOnPool } else { Failpoint::Read });
        let run = || {
            statement
                .metered(|| execute_read(statement, &statement.security.visible_view(view), run_on, sink))
        };
        statement
            .run_unless_slow(run_on, INLINE_READ_BUDGET / 2, run)
            .unwrap_or_else(|| Err(ExecError::budget_exceeded()))
    });
    result.unwrap_or_else(|id| Err(panic_error(id)))
}

fn execute_read(
    statement: &Statement,
    graph: &Graph,
    run_on: RunOn,
    mut sink: impl FnMut(Batch) -> bool,
) -> Result<ReadDone, ExecError> {
    let mut execution = Execution::open(
        statement.program.plan().ok_or_else(no_plan)?,
        (Access::Read(graph), None),
        &statement.parameters,
        statement.begin_run(&host::Tokio),
        statement.limits(run_on),
        statement.cancel.clone(),
        statement.caller(),
    )?;
    let mut next = || {
        let _busy = matches!(run_on, RunOn::Pool).then(|| CORES.occupy());
        execution.next()
    };
    while let Some(batch) = next()? {
        if !sink(batch) {
            break;
        }
    }
    Ok(ReadDone { profile: execution.finish().profile })
}

pub fn is_budget_exceeded(error: &ExecError) -> bool {
    error.kind == ErrorKind::BudgetExceeded
}

/// Returns true if the value contains a node or relationship at any depth.
pub fn has_entities(value: &Value) -> bool {
    match value {
        Value::Node(_) | Value::Relationship(_) | Value::VirtualRelationship(_) | Value::Path(_) => true,
        Value::List(items) => items.iter().any(has_entities),
        Value::Map(map) => map.iter().any(|(_, value)| has_entities(value)),
        _ => false,
    }
}

/// # Errors
/// The graph is a placeholder for one that is still loading.
pub fn require_loaded(graph: &Graph) -> Result<(), ExecError> {
    if !graph.is_schema_only() {
        return Ok(());
    }
    let reason =
        "This node is loading a snapshot of the database, or has closed it. Try again, or use another node.";
    Err(ExecError::database_error(codes::UNAVAILABLE, gql::DATABASE_UNAVAILABLE, reason))
}
