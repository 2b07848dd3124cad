//! Runs queries with `CALL { } IN TRANSACTIONS`. Such a query has three parts:
//!
//! 1. The clauses before the CALL run as a read, on a thread of the pool. Their rows are split into batches.
//! 2. The subquery runs once per batch, sequentially, each time as a separate write transaction.
//! 3. The clauses after the CALL run as a read on all rows that the batches have returned.
//!
//! Parts 1 and 2 are a stage, and a query can have several. Clauses that write outside of such a CALL are a
//! stage, too, and one transaction. So is a procedure that commits its own transactions, such as
//! `apoc.periodic.iterate`. Consecutive stages that run per row form a pipeline: a row passes through all of
//! them before the next one starts.
//!
//! Only the leader does this. Other members forward the text of the query to it. The rows that the batches
//! return are kept until the end, and count towards the memory limit of the query.

mod committing_call;
mod output;

use std::mem::{replace, take};
use std::sync::Arc;
use std::time::Instant;

use futures_util::future::BoxFuture;
use samyama_api::{Failure, TransactionOptions};
use samyama_base::clock::now_ns;
use samyama_exec::plan::ROWS;
use samyama_exec::{Batch, Batched, CancelFlag, Counters, OnError, Parameters, Plan, PlanKind, RunState};
use samyama_graph::{Value, View};
use samyama_raft::{Leadership, LogIndex, Member, MemberId};
use samyama_replica::engine::{Program, Statement, WriteResult};
use samyama_replica::submit::{AttemptError, Completion, interpret};
use samyama_replica::writer::{JobKind, JobResponse};

use self::output::{StageOutput, added_bytes, status};
use super::ClientSession;
use super::forwarded::Forwarded;
use super::leader::WriteTarget;
use super::pull::with_deadline;
use super::statement::{Pending, ResultState, Running};
use super::stream::{Stream, StreamItem};
use crate::admit::Admitted;
use crate::admit::databases::explain_if_closed;
use crate::admit::options::{from_now, remaining_ms};
use crate::failures::{self, from_exec_error, from_read_error};
use crate::forward::ForwardConnection;
use crate::limits::BATCH_RETRY_BACKOFF;
use crate::node::sessions::transaction_id;

type BatchRows = Vec<Vec<Value>>;

/// The accumulated result of the batches.
struct BatchProgress {
    output: StageOutput,
    /// The view that the first stage reads. Later stages read the newest.
    first_view: Option<View>,
    /// See [`samyama_exec::RunPosition::pipeline`].
    pipeline: u64,
    /// See [`samyama_exec::RunPosition::pipeline_rows`].
    pipeline_rows: u64,
    counters: Counters,
    /// The log index of the last committed batch, initially the index of the view that part 1 reads.
    index: LogIndex,
    leader: Option<Leadership>,
    /// Cancels the running part of the query.
    cancel: CancelFlag,
    /// Whether a batch has changed anything, so that the query must not run again.
    has_committed: bool,
    started_ns: i128,
}

enum BatchOutcome {
    Committed(Box<WriteResult>, LogIndex, Leadership),
    Failed(Failure),
}

pub(super) fn after_committed_batches(failure: Failure) -> Failure {
    failures::after_partial_commit(
        failure,
        "This concerns only the current batch. Batches before this one are committed.",
    )
}

/// Returns the deadline of a part that starts now. With `IN TRANSACTIONS`, any timeout applies to each batch.
fn part_deadline(pending: &Pending) -> Option<Instant> {
    let Admitted { settings, prepared, .. } = &pending.admitted;
    if prepared.plan.stages().iter().any(|stage| stage.inner.is_some()) {
        from_now(settings.timeout)
    } else {
        settings.renewed_deadline()
    }
}

fn as_value(rows: BatchRows) -> Value {
    Value::from(rows.into_iter().map(Value::from).collect::<Vec<_>>())
}

impl ClientSession {
    /// Runs the batches in the writer of this node.
    async fn run_batches(&self, pending: &Pending) -> Result<Running, AttemptError<Failure>> {
        let _pin = pending.admitted.settings.database.raft.member().map(Member::pin_leadership);
        let (published, _) = self.read_view(&pending.admitted.settings, Instant::now()).await?;
        let mut progress = BatchProgress {
            output: StageOutput::default(),
            pipeline: 0,
            pipeline_rows: 0,
            first_view: Some(published.view.clone()),
            counters: Counters::default(),
            index: published.index,
            leader: published.leader,
            cancel: CancelFlag::default(),
            has_committed: false,
            started_ns: now_ns(),
        };
        let running = self.run_parts(pending, &mut progress).await;
        running.map_err(|attempt_error| match attempt_error {
            _ if !progress.has_committed => attempt_error,
            error => {
                let (node_context, database) =
                    (&self.client.node_context, &pending.admitted.settings.database);
                after_committed_batches(explain_if_closed(node_context, database, error.into_failure()))
                    .into()
            }
        })
    }

    async fn run_parts(
        &self,
        pending: &Pending,
        progress: &mut BatchProgress,
    ) -> Result<Running, AttemptError<Failure>> {
        let plan = &pending.admitted.prepared.plan;
        let pipelines: Vec<_> =
            plan.stages().chunk_by(|first, second| first.per_row && second.per_row).collect();
        for (at, stages) in pipelines.iter().enumerate() {
            let is_discarded = at + 1 == pipelines.len() && !plan.root().input.uses_batch_rows();
            let input = replace(&mut progress.output, StageOutput::new(is_discarded));
            self.run_pipeline(pending, stages, (at > 0).then_some(input), progress).await?;
            progress.pipeline += 1;
            progress.pipeline_rows = 0;
        }
        Ok(self.finish_batches(pending, progress).await?)
    }

    /// Runs stages depth-first, and appends the rows of the last one to the output.
    fn run_pipeline<'a>(
        &'a self,
        pending: &'a Pending,
        stages: &'a [Batched],
        input: Option<StageOutput>,
        progress: &'a mut BatchProgress,
    ) -> BoxFuture<'a, Result<(), AttemptError<Failure>>> {
        Box::pin(async move {
            let Some((stage, later)) = stages.split_first() else { return Ok(()) };
            // The input stays in memory while the stage produces its own rows.
            let (rows, _charge) = input.map(|input| (input.rows, input.charge)).unzip();
            let inputs = match rows {
                Some(rows) if stage.per_row => rows.into_iter().map(|row| Some(vec![row])).collect(),
                rows => vec![rows],
            };
            for rows in inputs {
                if later.is_empty() {
                    self.run_stage(pending, stage, rows, progress).await?;
                    progress.pipeline_rows = progress.output.rows.len() as u64;
                } else {
                    let output = take(&mut progress.output);
                    self.run_stage(pending, stage, rows, progress).await?;
                    let produced = replace(&mut progress.output, output);
                    self.run_pipeline(pending, later, Some(produced), progress).await?;
                }
            }
            Ok(())
        })
    }

    async fn run_stage(
        &self,
        pending: &Pending,
        stage: &Batched,
        rows: Option<BatchRows>,
        progress: &mut BatchProgress,
    ) -> Result<(), AttemptError<Failure>> {
        let newest = || pending.admitted.settings.database.published().view.clone();
        let view = progress.first_view.take().unwrap_or_else(newest);
        let outer = self.outer_part(pending, &stage.outer, rows, progress);
        match &stage.inner {
            Some(inner) => self.run_subquery(pending, (stage, inner), outer, view, progress).await,
            None if stage.outer.kind() == PlanKind::Read => {
                self.run_committing_call(pending, outer, view, progress).await
            }
            None => match self.commit_batch(pending, Arc::new(outer), progress).await? {
                BatchOutcome::Committed(result, ..) => Ok(self.append_rows(
                    pending,
                    result.rows.iter().flat_map(Batch::to_rows).collect(),
                    progress,
                )?),
                BatchOutcome::Failed(failure) => Err(failure.into()),
            },
        }
    }

    /// Splits the rows of `outer` into batches, and runs `inner` for each.
    async fn run_subquery(
        &self,
        pending: &Pending,
        (batched, inner): (&Batched, &Arc<Plan>),
        outer: Statement,
        view: View,
        progress: &mut BatchProgress,
    ) -> Result<(), AttemptError<Failure>> {
        let timeout = pending.admitted.settings.client_timeout;
        let size =
            batched.rows(&self.parameters(pending)).map_err(|error| from_exec_error(&error, timeout))?;
        // The outer part runs until the last batch, so it has no deadline. Instead, the transaction timeout
        // applies to each wait for its rows.
        let outer = Statement { deadline: None, ..outer };
        let opening = Stream::start(
            &self.client.node_context,
            &pending.admitted.settings.database,
            Arc::new(outer),
            view,
        );
        let mut outer =
            self.client.interrupt.guard(opening).await?.map_err(|error| from_exec_error(&error, timeout))?;
        let (mut buffered, mut is_aborted, mut is_done) = (BatchRows::new(), false, false);
        let (mut buffered_bytes, mut charge) = (0, None);
        while !is_done {
            let next = with_deadline(part_deadline(pending), outer.next());
            match self
                .client
                .interrupt
                .guard(next)
                .await?
                .map_err(|error| from_exec_error(&error, timeout))?
            {
                StreamItem::Rows(batch, _permit) => {
                    let previous_len = buffered.len();
                    buffered.extend(batch.to_rows());
                    buffered_bytes += added_bytes(&buffered, previous_len);
                    drop(charge.take());
                    charge = Some(pending.admitted.settings.database.charge(buffered_bytes)?);
                }
                StreamItem::End(_) => is_done = true,
            }
            if buffered.len() >= size {
                buffered_bytes = added_bytes(&buffered[buffered.len() / size * size..], 0);
            }
            while buffered.len() >= size || (is_done && !buffered.is_empty()) {
                let rows = buffered
                    .drain(..if is_aborted { buffered.len() } else { size.min(buffered.len()) })
                    .collect();
                self.run_batch(pending, batched, inner, rows, &mut is_aborted, progress).await?;
                if self.client.interrupt.is_raised() {
                    return Err(Failure::terminated().into());
                }
            }
        }
        Ok(())
    }

    fn parameters(&self, pending: &Pending) -> Parameters {
        pending.admitted.prepared.bind(&pending.admitted.parameters)
    }

    /// Builds the statement that runs one part of the query, with these rows as its input.
    fn part(
        &self,
        pending: &Pending,
        plan: Arc<Plan>,
        rows: Option<BatchRows>,
        progress: &BatchProgress,
    ) -> Statement {
        let mut statement = self.statement(pending, now_ns());
        statement.waits.run = RunState::in_pipeline(progress.pipeline, progress.pipeline_rows);
        // All parts share one flag, so that an interrupt cancels whichever is running.
        *self.client.interrupt.cancel.lock() = progress.cancel.clone();
        statement.cancel = progress.cancel.clone();
        statement.deadline = part_deadline(pending);
        statement.program = Program::Plan(plan);
        if let Some(rows) = rows {
            let mut named = (*statement.parameters.named).clone();
            named.insert(Arc::from(ROWS), as_value(rows));
            statement.parameters.named = Arc::new(named);
        }
        statement
    }

    /// The clauses outside the batches are one statement, so they share its clocks.
    fn outer_part(
        &self,
        pending: &Pending,
        plan: &Arc<Plan>,
        rows: Option<BatchRows>,
        progress: &BatchProgress,
    ) -> Statement {
        let part = self.part(pending, Arc::clone(plan), rows, progress);
        Statement { transaction_ns: progress.started_ns, statement_ns: Some(progress.started_ns), ..part }
    }

    /// Runs one batch as a transaction. `is_aborted` skips it after an earlier failure under ON ERROR BREAK.
    async fn run_batch(
        &self,
        pending: &Pending,
        batched: &Batched,
        inner: &Arc<Plan>,
        rows: BatchRows,
        is_aborted: &mut bool,
        progress: &mut BatchProgress,
    ) -> Result<(), AttemptError<Failure>> {
        if *is_aborted {
            return Ok(self.append_failed_rows(pending, batched, rows, None, progress)?);
        }
        let retry_time =
            batched.retry_time(&self.parameters(pending)).map_err(|error| from_exec_error(&error, false))?;
        let (started, mut backoff) = (Instant::now(), *BATCH_RETRY_BACKOFF.start());
        let outcome = loop {
            progress.pipeline += 1;
            let statement = self.part(pending, Arc::clone(inner), Some(rows.clone()), progress);
            let outcome = self.commit_batch(pending, Arc::new(statement), progress).await?;
            let is_transient = matches!(&outcome, BatchOutcome::Failed(failure) if failure.is_transient());
            if !is_transient || started.elapsed() + backoff > retry_time {
                break outcome;
            }
            self.client.interrupt.guard(Box::pin(tokio::time::sleep(backoff))).await?;
            backoff = (2 * backoff).min(*BATCH_RETRY_BACKOFF.end());
        };
        progress.pipeline_rows += rows.len() as u64;
        match (outcome, batched.on_error) {
            (BatchOutcome::Committed(result, index, _), _) => {
                let id = transaction_id(&pending.admitted.settings.database.name, index);
                let status = batched.status.then(|| status(true, true, Some(&id), None));
                let mut found: BatchRows = result.rows.iter().flat_map(Batch::to_rows).collect();
                found.iter_mut().for_each(|row| row.extend(status.clone()));

                self.append_rows(pending, found, progress)?;
            }
            (BatchOutcome::Failed(failure), OnError::Fail) => return Err(failure.into()),
            (BatchOutcome::Failed(failure), on_error) => {
                self.client.record_rejection(&failure);
                *is_aborted = on_error == OnError::Break;
                self.append_failed_rows(pending, batched, rows, Some(&failure.message), progress)?;
            }
        }
        Ok(())
    }

    /// Runs a statement as a separate transaction, and adds its changes to `progress`.
    async fn commit_batch(
        &self,
        pending: &Pending,
        statement: Arc<Statement>,
        progress: &mut BatchProgress,
    ) -> Result<BatchOutcome, AttemptError<Failure>> {
        // ON ERROR CONTINUE must stop if the user loses privileges.
        statement.security.check_current().map_err(|error| from_exec_error(&error, false))?;
        self.client.throttle(&pending.admitted.settings.database).await?;
        self.client.require_running(&pending.admitted.settings.database).await?;
        let reply = pending.admitted.settings.database.writer.run(JobKind::Write { statement }).await;
        let outcome = match interpret(reply, pending.admitted.settings.client_timeout) {
            Ok(Completion::Executed(response)) => {
                self.outcome(pending, *response).await?.ok_or(AttemptError::NoEffect)?
            }
            Ok(Completion::Duplicate(_)) => {
                return Err(failures::invalid("A batch has no key; this is a bug.").into());
            }
            Err(AttemptError::Failed(failure)) => BatchOutcome::Failed(failure),
            // This node would reject the later batches too.
            Err(AttemptError::NoEffect) => return Err(AttemptError::NoEffect),
            // REPORT STATUS cannot express an unknown outcome, and no later batch may depend on one.
            Err(error) => return Err(error.into_failure().into()),
        };
        if let BatchOutcome::Committed(result, index, leader) = &outcome {
            progress.has_committed |= result.counters != Counters::default();
            progress.counters += result.counters;
            progress.index = progress.index.max(*index);
            progress.leader = Some(*leader);
        } else if part_deadline(pending).is_some_and(|deadline| deadline <= Instant::now()) {
            return Err(failures::timed_out(pending.admitted.settings.client_timeout).into());
        }
        Ok(outcome)
    }

    /// Returns a batch's outcome, or None if it changed nothing and this node may have been deposed when it
    /// ran.
    async fn outcome(
        &self,
        pending: &Pending,
        response: JobResponse,
    ) -> Result<Option<BatchOutcome>, Failure> {
        let confirming = pending.admitted.settings.database.confirm(&response);
        // An interrupt must not hide a batch that has committed.
        let confirmed = if response.is_leader_confirmed {
            confirming.await
        } else {
            self.client.interrupt.guard(confirming).await?
        };
        let Some(index) = confirmed.map_err(|error| from_read_error(&error))? else { return Ok(None) };
        let JobResponse { outcome, leader, .. } = response;
        Ok(Some(match outcome {
            Ok(result) => BatchOutcome::Committed(Box::new(result), index, leader),
            Err(error) => {
                BatchOutcome::Failed(from_exec_error(&error, pending.admitted.settings.client_timeout))
            }
        }))
    }

    /// Runs the clauses after the CALL on all rows that the batches have returned.
    async fn finish_batches(
        &self,
        pending: &Pending,
        progress: &mut BatchProgress,
    ) -> Result<Running, Failure> {
        let database = &pending.admitted.settings.database;
        let published = database.published();
        let rows = Some(take(&mut progress.output.rows));
        let statement = self.outer_part(pending, &pending.admitted.prepared.plan, rows, progress);
        let rows = super::result::read(
            &self.client.node_context,
            database,
            Arc::new(statement),
            published.view.clone(),
        );
        let rows = self.client.interrupt.guard(rows).await?;
        let rows = rows.map_err(|error| from_exec_error(&error, pending.admitted.settings.client_timeout))?;
        Ok(Running { leader: progress.leader, ..pending.finish_at(rows, progress.counters, progress.index) })
    }

    /// Runs a query in several transactions, on this node or on the leader.
    pub(super) async fn write_in_batches(&self, mut pending: Pending) -> Result<ResultState, Failure> {
        if let Some(open) = &self.open {
            let timeout_ms = open.settings.client_deadline.map(remaining_ms);
            pending.options = Some(TransactionOptions { timeout_ms, ..open.options.clone() });
        }
        if pending.admitted.settings.client_key.is_some() {
            return Err(failures::key_on_batches());
        }
        loop {
            let attempted_leader = pending.admitted.settings.database.raft.current_leader();
            let attempt_error = match self.route_write(&mut pending.admitted).await {
                Ok(WriteTarget::Remote(node)) => match self.forward_batches(node, &pending).await {
                    Ok(forward) => {
                        return Ok(ResultState::Forwarded(Box::new(Forwarded::new(forward, pending))));
                    }
                    Err(attempt_error) => attempt_error,
                },
                Ok(WriteTarget::Local) => match self.run_batches(&pending).await {
                    Ok(running) => return Ok(ResultState::Running(Box::new(running))),
                    Err(attempt_error) => attempt_error,
                },
                Err(attempt_error) => attempt_error,
            };
            self.prepare_retry(&mut pending, attempted_leader, attempt_error).await?;
        }
    }

    async fn forward_batches(
        &self,
        node: MemberId,
        pending: &Pending,
    ) -> Result<ForwardConnection, AttemptError<Failure>> {
        let opened = self.open_forward(node, &pending.admitted.settings.database).await;
        let mut forward = opened.map_err(|error| Self::connect_error(node, error))?;
        // The statement cannot be retried once it is sent, and a pooled connection may be dead.
        if !forward.reset().await.unwrap_or(false) {
            self.forwarder.evict_idle(node);
            return Err(AttemptError::NoEffect);
        }
        let options = pending.options.clone().unwrap_or_default();
        let Admitted { query, parameters, .. } = &pending.admitted;
        let sent = forward.run(query, parameters, Some(&options));
        sent.map_err(|error| error.into_failure(node))?;
        Ok(forward)
    }
}
