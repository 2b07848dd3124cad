//! Runs a plan: `Execution::open` binds it to a graph, `next` returns the rows batch by batch,
//! `finish` returns the effects.

pub(crate) mod runner;

use std::cell::RefCell;
use std::sync::Arc;

use samyama_base::allocator::untracked;
use samyama_graph::{Effect, Map, SchemaBuild, Value};

use self::runner::Runner;
use crate::expression::{Context, transfer};
use crate::interface::run_state::Barrier;
use crate::reads::ReadRecorder;
use crate::{
    Access, Batch, Caller, CancelFlag, ClockAndSeed, Counters, ExecError, IdLease, IsolationLevel, Limits,
    Parameters, Plan, PlanKind, PlanMode, Read, ReadSet, profile,
};

/// Rows of the first batch. Later batches grow up to `BATCH_ROWS_MAX`; a small first batch keeps the
/// memory of a point query small.
const BATCH_ROWS_FIRST: usize = 16;
const BATCH_ROWS_MAX: usize = 1_024;
/// A batch ends once it reaches this size, which bounds buffering for slow clients.
const BATCH_BYTES_MAX: usize = 256 * 1024;

/// Result rows share values with the execution only while it uses less than this fraction of its limit. If
/// the caller frees them, memory is overcounted by at most that much.
const SHARED_ROWS_DIVISOR: usize = 64;

/// Everything an execution produces besides rows. Available after the last row or an early stop.
pub struct Finished {
    /// The changes to the graph, in order.
    pub effects: Vec<Effect>,
    /// Builds for newly created indexes and constraints. Dropping them before the commit discards their
    /// progress.
    pub builds: Vec<Arc<SchemaBuild>>,
    /// Net memory allocated by applying the effects to the draft.
    pub draft_bytes: isize,
    /// The sum of [`samyama_graph::Graph::weight_of`] over the effects.
    pub weight: usize,
    /// The statement's read set. Empty if it ran on a view.
    pub reads: ReadSet,
    /// The reads that snapshot isolation does not validate.
    pub snapshot_reads: ReadSet,
    pub counters: Counters,
    /// The value of `Plan::describe` with `rows`, `dbHits` and other measurements per operator.
    /// Only for a PROFILE plan.
    pub profile: Option<Value>,
    /// See [`ProcedureContext::add_metadata`](crate::procedure::ProcedureContext::add_metadata).
    pub metadata: Map,
}

/// Settings for running concurrently with other write transactions.
pub struct Concurrency<'a> {
    pub isolation: IsolationLevel,
    /// The size of each part of the read set before it loses precision.
    pub read_set_entries_max: usize,
    pub ids: &'a mut IdLease,
}

/// One run of one plan.
pub struct Execution<'a> {
    plan: &'a Plan,
    context: Context<'a>,
    runner: Runner<'a>,
    /// The row that all operators share, one value per slot.
    row: Vec<Value>,
    /// The slots that hold the result columns.
    slots: Vec<usize>,
    /// Maximum number of rows in the next batch.
    batch_rows: usize,
    /// Rows returned so far.
    rows: u64,
    /// Never released: the result rows wait for the next part of the query, if there is one.
    output: Barrier,
    is_finished: bool,
    /// An error that occurred after the rows of the last batch. The next call of `next` returns it.
    failure: Option<ExecError>,
    /// Memory usage when the execution last returned to its caller.
    used_bytes: usize,
}

impl<'a> Execution<'a> {
    /// Binds the plan to a graph: compiles its expressions and builds its operators.
    ///
    /// # Errors
    /// A parameter is missing, or the plan is incompatible with this executor.
    pub fn open(
        plan: &'a Plan,
        (access, concurrency): (Access<'a>, Option<Concurrency<'a>>),
        parameters: &'a Parameters,
        clock_and_seed: ClockAndSeed,
        limits: Limits,
        cancel: CancelFlag,
        caller: Caller<'a>,
    ) -> Result<Self, ExecError> {
        plan.check_parameters(parameters)?;
        let access = match access {
            // Such a plan only reads, and the column runtime borrows values from the graph.
            Access::Write(draft) if plan.chunks().is_some() => Access::Read(draft),
            access => access,
        };
        let mut context = Context::new(access, parameters, clock_and_seed, limits, cancel, caller);
        context.statement.plan = Some(plan);
        // The stages of a batched plan do all its writes.
        context.statement.writes = plan.kind() != PlanKind::Read && !plan.is_batched();
        if let Some(Concurrency { isolation, read_set_entries_max, ids }) = concurrency {
            context.statement.ids = Some(ids);
            context.statement.reads =
                Some(Box::new(RefCell::new(ReadRecorder::new(isolation, read_set_entries_max))));
        }
        context.check_before_build(plan)?;
        let runner = plan.with_stack(|| Runner::open(plan, &mut context))?;
        Ok(Execution {
            plan,
            used_bytes: context.memory.used_bytes(),
            context,
            runner,
            row: vec![Value::Null; plan.slots()],
            slots: plan.root().slots.iter().map(|slot| *slot as usize).collect(),
            batch_rows: BATCH_ROWS_FIRST,
            rows: 0,
            output: Barrier::default(),
            is_finished: false,
            failure: None,
        })
    }

    /// Returns the next rows, or None at the end.
    ///
    /// Rows that were produced before an error are returned first, in a separate batch: `UNWIND [1, 2, 0] AS
    /// x RETURN 1 / x` returns two rows, and the next call returns the error. After an error the draft may
    /// contain some of the statement's changes.
    ///
    /// # Errors
    /// The query failed, exceeded a limit, or was cancelled.
    #[allow(clippy::should_implement_trait)]
    pub fn next(&mut self) -> Result<Option<Batch>, ExecError> {
        if let Some(error) = self.failure.take() {
            return Err(error);
        }
        if self.is_finished {
            return Ok(None);
        }
        self.context.memory.resume(self.used_bytes);
        self.context.check()?;
        let batch = self
            .plan
            .with_stack(|| if self.slots.is_empty() { self.run_to_completion() } else { self.batch() });
        self.used_bytes = self.context.memory.used_bytes();
        batch
    }

    fn batch(&mut self) -> Result<Option<Batch>, ExecError> {
        let mut batch = Batch { width: self.slots.len(), ..Batch::default() };
        while batch.rows < self.batch_rows && batch.bytes < BATCH_BYTES_MAX {
            match self.next_row() {
                Ok(true) => {}
                Ok(false) => break,
                Err(error) if batch.rows == 0 => return Err(error),
                Err(error) => {
                    self.failure = Some(error);
                    break;
                }
            }
            self.output.hold_row(&self.context.caller.waits.run);
            let row = self.slots.iter().map(|slot| &self.row[*slot]);
            batch.bytes += crate::row_size::row_bytes(row.clone(), &self.context)?;
            row.clone().try_for_each(|value| self.context.depend_on_entities(value, Read::Content))?;
            if self.context.memory.used_bytes() < self.context.limits.memory_bytes_max / SHARED_ROWS_DIVISOR {
                untracked(|| batch.values.extend(row.cloned()));
            } else {
                self.context.memory.ensure_shared(batch.bytes)?;
                untracked(|| batch.values.extend(row.map(transfer::export)));
            }
            batch.rows += 1;
        }
        self.batch_rows = (self.batch_rows * 2).min(BATCH_ROWS_MAX);
        self.rows += batch.rows as u64;
        Ok((batch.rows > 0).then_some(batch))
    }

    /// Writes the next row into the shared row. Returns false at the end, after the end-of-statement checks.
    fn next_row(&mut self) -> Result<bool, ExecError> {
        if self.runner.next(&mut self.row, &mut self.context)? {
            return Ok(true);
        }
        self.is_finished = true;
        self.context.finish_statement()?;
        Ok(false)
    }

    /// Runs a statement without result columns to completion.
    fn run_to_completion(&mut self) -> Result<Option<Batch>, ExecError> {
        while self.next_row()? {
            self.rows += 1;
        }
        Ok(None)
    }

    /// Reserves shared memory for rows retained by the caller, which enforces their separate limit.
    ///
    /// # Errors
    /// Shared memory is exhausted.
    pub fn reserve_retained(&mut self, batch: &Batch) -> Result<(), ExecError> {
        self.context.memory.resume(self.used_bytes);
        self.context.memory.reserve_retained(batch.bytes)
    }

    /// Returns the effects, the read set, the counters and the profile.
    pub fn finish(self) -> Finished {
        let profile = (self.plan.mode() == PlanMode::Profile)
            .then(|| profile::describe(self.plan, self.rows, self.runner.has_columns(), &self.context));
        let rights = self.context.caller.security.rights.as_ref();
        let mut statement = self.context.statement;
        if self.plan.administration().is_some() {
            statement.counters = Counters { system_updates: self.rows, ..Counters::default() };
        }
        let (reads, snapshot_reads) =
            statement.reads.map(|recorder| recorder.into_inner().finish(rights)).unwrap_or_default();
        Finished {
            effects: statement.effects,
            builds: statement.builds,
            draft_bytes: statement.draft_bytes,
            weight: statement.weight,
            reads,
            snapshot_reads,
            counters: statement.counters,
            metadata: statement.metadata,
            profile,
        }
    }
}
