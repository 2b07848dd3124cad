//! The writer core: processes jobs serially and produces entries and responses.
//!
//! It starts no tasks and never waits; `run.rs` gives it a clock, a log and threads. This file has the queue
//! and the auto-commit writes.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Instant;

use samyama_base::ticks::TimeSlice;
use samyama_graph::{NodeId, RelationshipId, Value};

use super::WriterLimits;
use super::commit::catalog_rejection;
use super::epoch::{OpenEpoch, PendingActions, Waiter, key_record};
use super::head::Head;
use super::history::Effects;
use super::job::{Job, JobKind, Rejection, reject};
use super::locks::LockRequest;
use super::metrics::WriterMetrics;
use crate::engine::{self, RunOn, Statement, WriteResult};
use crate::entry::WriterEpoch;
use crate::history::record::Origin;
use crate::host::{Host, in_place};
use crate::keys::{ForwardKey, KeyRecord, TransactionKeys};
use crate::limits::{ENTRY_BYTES_TARGET, WRITER_QUEUE_MAX, WRITER_ROWS_MAX, WRITER_WAIT_MAX};
use crate::state::{Published, ReplicaState};

pub struct Core {
    pub(super) host: Arc<dyn Host>,
    pub(super) replica: Arc<ReplicaState>,
    /// None unless this node is the leader and ready.
    pub open: Option<OpenEpoch>,
    /// Jobs that have not run yet, or have to run again.
    pub queue: VecDeque<Job>,
    /// Jobs that have waited for a lock or have to run again. They run before the queue.
    pub(super) woken: VecDeque<Job>,
    /// Jobs that have to prepare their validation or their commit on the pool.
    pub(super) preparing: Vec<Job>,
    pub(super) metrics: Arc<WriterMetrics>,
    /// Whether the task has left its worker thread, and so would not notice a shutdown of the runtime until it yields.
    pub(super) must_yield: bool,
    next_generation: u64,
    next_transaction: u64,
    /// Ids below these were allocated in earlier epochs. They are not reused even if their transaction was
    /// lost, because a projection may still refer to them.
    allocated_ids: (NodeId, RelationshipId),
}

impl Core {
    pub fn new(replica: Arc<ReplicaState>, metrics: Arc<WriterMetrics>) -> Self {
        Self {
            host: Arc::clone(replica.host()),
            replica,
            open: None,
            queue: VecDeque::new(),
            woken: VecDeque::new(),
            preparing: Vec::new(),
            metrics,
            must_yield: false,
            next_generation: 1,
            next_transaction: 1,
            allocated_ids: (NodeId(0), RelationshipId(0)),
        }
    }

    /// Opens the writer on the published graph.
    pub fn open(&mut self, epoch: WriterEpoch, published: &Published, limits: WriterLimits) {
        assert!(self.open.is_none(), "the writer is already opening");
        let mut head = Head::new(epoch, &published.view, Arc::clone(&self.replica));
        head.reserve(NodeId(limits.entity_id_min), RelationshipId(limits.entity_id_min));
        head.reserve(self.allocated_ids.0, self.allocated_ids.1);
        self.open = Some(OpenEpoch::new(head, self.next_generation, limits.retained_bytes_max, limits.locks));
        self.next_generation += 1;
    }

    /// Closes the writer: drops the head and everything that depends on it. Jobs that were not proposed go to
    /// the front of the queue.
    pub fn close(&mut self) {
        let Some(mut open) = self.open.take() else { return };
        self.replica.clear_prepared();
        self.allocated_ids = open.head.reserved();
        let woken = std::mem::take(&mut self.woken).into_iter();
        let parked: Vec<Job> =
            woken.chain(open.merges.waiting).chain(open.locks.unpark(|_, _| true)).collect();
        let waiting = open.waiters.into_iter().chain(open.dependents);
        let retries: Vec<Job> = waiting.filter_map(Waiter::into_job).chain(parked).collect();
        for job in retries.into_iter().rev() {
            self.requeue(job);
        }
    }

    /// Removes an applied job's keys, which are now in the key table.
    pub fn applied(&mut self, waiter: &Waiter) {
        if let Some(open) = &mut self.open {
            open.keys.remove(&waiter.keys);
        }
    }

    /// Requeues a job once the entry it was waiting for is applied.
    pub fn retry(&mut self, waiter: Waiter) {
        if let Some(job) = waiter.into_job() {
            self.queue.push_front(job);
        }
    }

    /// Requeues a job at the front. A pipelined job is rejected instead, because its predecessor might not be
    /// rerun; its session resubmits it.
    pub(super) fn requeue(&mut self, job: Job) {
        if job.is_pipelined {
            reject(job, Rejection::Skipped);
        } else {
            self.queue.push_front(job);
        }
    }

    /// Adds a job to the queue, or rejects it if the queue is full.
    pub fn push(&mut self, mut job: Job) {
        self.open.iter_mut().for_each(|open| open.head.update_undo_limit());
        if self.queue.len() >= WRITER_QUEUE_MAX {
            return self.abort_job(job, Rejection::Overloaded);
        }
        if let Some(open) = &mut self.open {
            open.locks.mark_active(&mut job);
        }
        self.queue.push_back(job);
    }

    /// Resumes a job returning from the pool. It skips the queue, where it would only fall behind again.
    pub(super) fn resume(&mut self, job: Job) {
        if self.open.is_some() { self.woken.push_back(job) } else { self.requeue(job) }
    }

    /// Returns true if there is a job that could run.
    pub fn has_work(&self) -> bool {
        !self.queue.is_empty()
            || !self.woken.is_empty()
            || self.open.as_ref().is_some_and(|open| open.merges.is_due())
    }

    /// Runs the next job. Returns false if there is none, or if the writer is closed.
    pub fn run_next(&mut self, actions: &mut PendingActions) -> bool {
        self.install_ready_indexes();
        let Some(open) = &mut self.open else { return false };
        let next =
            self.woken.pop_front().or_else(|| open.merges.pop_due()).or_else(|| self.queue.pop_front());
        let Some(mut job) = next else { return false };
        (job.attempts.merge_turn, job.attempts.upcoming) = (None, None);
        match open.locks.expected_wait(&job) {
            Some(wait) => self.park(job, wait),
            None => self.run(job, actions),
        }
        true
    }

    pub(super) fn install_ready_indexes(&mut self) {
        if self.open.as_ref().is_some_and(|open| open.head.draft().ready_indexes().next().is_some()) {
            self.handle(true, |core| {
                core.open.iter_mut().for_each(|open| open.head.draft_mut().install_ready_indexes())
            });
        }
    }

    /// Runs a job and its pipelined successors, stopping at the first that does not complete here.
    ///
    /// They share an entry, so they take effect atomically. Once the entry is full or the time slice expires,
    /// the rest are rejected and must be resubmitted.
    fn run(&mut self, mut job: Job, actions: &mut PendingActions) {
        let mut successors = std::mem::take(&mut job.successors);
        let before = self.open.as_ref().filter(|_| !successors.is_empty()).map(OpenEpoch::waiting);
        let slice = TimeSlice::start();
        let mut result = self.run_one(job, actions);
        while let Some(next) = successors.pop_front() {
            let has_capacity = |open: &OpenEpoch| open.head.batch_bytes() < ENTRY_BYTES_TARGET;
            if result && !slice.is_over() && self.open.as_ref().is_some_and(has_capacity) {
                result = self.run_one(next, actions);
            } else {
                result = false;
                reject(next, Rejection::Skipped);
            }
        }
        if let (Some(open), Some(before)) = (&mut self.open, before) {
            open.tie_to_last_transaction(before);
        }
    }

    /// Runs one job. Returns true if it completed on the head and only awaits replication.
    fn run_one(&mut self, mut job: Job, actions: &mut PendingActions) -> bool {
        if let Some(rejection) = abort_reason(&job, &*self.host) {
            self.abort_job(job, rejection);
            return false;
        }
        if job.id == 0 {
            job.id = self.next_transaction;
            self.next_transaction += 1;
        }
        job.attempts.awaited_key = None;
        if let Some((transaction, result)) = job.attempts.suspended.take() {
            self.handle(true, |core| core.finish(job, transaction, Ok(*result)));
            return false;
        }
        // A statement on the current head needs no rebuild, and moving tasks would cost more than running it.
        let head = self.open.as_ref().map(|open| open.head.number());
        let is_heavy = job.transaction().is_some_and(|transaction| {
            let is_current = !transaction.needs_rebuild && head == Some(transaction.base());
            (!is_current || matches!(job.kind, JobKind::Commit { .. })) && transaction.is_heavy()
        });
        match job.kind {
            JobKind::Write { .. } => return self.write(job, actions),
            JobKind::Run { .. } => self.handle(is_heavy, |core| core.run_statement(job, actions)),
            JobKind::Commit { .. } => self.handle(is_heavy, |core| core.commit(job)),
            JobKind::Resolve { key } => self.resolve(job, key),
        }
        false
    }

    /// Runs work for a transaction. Heavy work does not block the connections sharing this thread.
    pub(super) fn handle(&mut self, is_heavy: bool, work: impl FnOnce(&mut Self)) {
        if !is_heavy {
            return work(self);
        }
        self.must_yield = true;
        in_place(&*Arc::clone(&self.host), || work(self));
        if let Some(open) = &mut self.open {
            open.head.avoid_rebuild();
        }
    }

    /// Runs an auto-commit write on the head itself. Returns true if it is done and waits only for the log.
    pub(super) fn write(&mut self, job: Job, actions: &mut PendingActions) -> bool {
        let Some(open) = &mut self.open else {
            self.requeue(job);
            return false;
        };
        let Some(statement) = job.statement().cloned() else { return false };
        let id = job.id;
        // The session may still fail a duplicate, for example if its key was used for a different statement,
        // so its successors must not run yet.
        let Some(mut job) = open.admit(job, &statement.keys, &self.replica) else {
            self.end(id);
            return false;
        };
        let permit = self.replica.write_permit();
        if let Some(rejection) = catalog_rejection(&permit.options) {
            self.abort_job(job, rejection);
            return false;
        }
        if job.attempts.is_long || has_many_rows(&statement) {
            open.keys.track_running(statement.keys.forward, &statement);
            let transaction = open.begin(job.id, None);
            open.history.set_base(transaction.id, transaction.base());
            self.move_to_pool(job, statement, transaction, actions);
            return false;
        }
        let savepoint = open.head.savepoint(!open.locks.is_empty());
        let run_on = RunOn::SharedThreadUntil(self.host.budget());
        let mut outcome =
            engine::run_write(&*self.host, &statement, open.head.draft_mut(), run_on, &open.context);
        let blocker = outcome.as_mut().ok().zip(savepoint.0.as_ref()).and_then(|(result, before)| {
            open.blocker(&job, [before, open.head.draft()], result, LockRequest::default())
        });
        let is_done = match outcome {
            Ok(mut result) if let Some((wait, changes)) = blocker => {
                open.head.rollback(savepoint);
                open.keys.track_running(statement.keys.forward, &statement);
                self.reserve_queue_position(&mut job, &mut result, changes, &wait);
                self.wait(job, wait);
                return false;
            }
            Ok(result) if result.effects.is_empty() && !statement.claims_key => {
                open.respond(Waiter::new(job, Ok(result)));
                true
            }
            Ok(mut result) => {
                self.replica.record_allocation(result.added_bytes());
                let effects: Effects = std::mem::take(&mut result.effects).into();
                let key_record = key_record(&open.keys, &statement, &result, &*self.host);
                let origin = statement.origin_with(&result.metadata);
                open.commit_on_head(job, savepoint, result, effects, key_record, &origin)
            }
            Err(failed) => {
                if failed.dirty {
                    open.head.rollback(savepoint);
                }
                if engine::is_budget_exceeded(&failed.error) {
                    job.attempts.is_long = true;
                    return self.write(job, actions);
                }
                open.respond(Waiter::new(job, Err(failed.error)));
                false
            }
        };
        self.end(id);
        is_done
    }

    /// Logs a key without effects to fence off late transactions that use it. If the key is already taken,
    /// the job receives the existing result.
    fn resolve(&mut self, job: Job, key: ForwardKey) {
        let Some(open) = &mut self.open else { return self.requeue(job) };
        let keys = TransactionKeys { forward: Some(key), client: None };
        let Some(job) = open.admit(job, &keys, &self.replica) else { return };
        let key_record =
            KeyRecord { is_abandoned: true, ..open.keys.key_record(keys, Arc::from([]), &*self.host) };
        let effects = Effects::default();
        match open.head.apply(Arc::clone(&effects), Some(&key_record), &Origin::default()) {
            Ok(number) => open.committed(job, WriteResult::default(), number, &effects, Some(key_record)),
            Err(error) => reject(job, Rejection::from_head(&error)),
        }
    }

    /// Ends a committed or aborted transaction, releasing its locks and waking their waiters.
    pub fn end(&mut self, transaction: u64) {
        let Some(open) = &mut self.open else { return };
        open.history.unregister(transaction);
        self.woken.extend(open.locks.release(transaction));
    }

    /// Rejects queued jobs that timed out, were abandoned or waited too long.
    fn drop_overdue(&mut self, now: Instant) {
        let mut rejected = Vec::new();
        for mut job in std::mem::take(&mut self.queue) {
            let since = *job.queued_since.get_or_insert(now);
            let rejection = abort_reason(&job, &*self.host);
            let is_within_limit = now.saturating_duration_since(since) < WRITER_WAIT_MAX;
            match rejection.or((!is_within_limit).then_some(Rejection::QueueTimeout)) {
                None => self.queue.push_back(job),
                Some(rejection) => rejected.push((job, rejection)),
            }
        }
        for (job, rejection) in rejected {
            self.abort_job(job, rejection);
        }
    }

    /// Rejects a job and ends its transaction, if it has one.
    pub(super) fn abort_job(&mut self, job: Job, rejection: Rejection) {
        self.end(job.id);
        reject(job, rejection);
    }

    /// Expires locks and drops overdue or abandoned jobs.
    pub fn tick(&mut self, now: Instant) {
        self.drop_overdue(now);
        self.expire_locks(now);
        let Some(open) = &mut self.open else { return };
        let should_abort = |job: &Job| abort_reason(job, &*self.host).is_some();
        let (aborted, waiting) = open.merges.waiting.drain(..).partition(should_abort);
        open.merges.waiting = waiting;
        for job in open.locks.unpark(|_, job| should_abort(job)).into_iter().chain(aborted) {
            let rejection = abort_reason(&job, &*self.host).unwrap_or(Rejection::Cancelled);
            self.abort_job(job, rejection);
        }
    }
}

/// Returns whether a parameter is a list of more rows than a statement can write within the writer's budget.
pub(super) fn has_many_rows(statement: &Statement) -> bool {
    let is_row = |item: &Value| matches!(item, Value::Map(_) | Value::List(_));
    let mut parameters = statement.parameters.named.iter();
    parameters
        .any(|(_, value)| matches!(value, Value::List(rows) if rows.get(WRITER_ROWS_MAX).is_some_and(is_row)))
}

/// Returns the reason to abort a job, if any.
pub(super) fn abort_reason(job: &Job, host: &dyn Host) -> Option<Rejection> {
    if job.reply.is_closed() {
        return Some(Rejection::Cancelled);
    }
    if job.attempts.is_expired.as_ref().is_some_and(|flag| flag.load(Ordering::Relaxed)) {
        return Some(Rejection::IdleTimeout);
    }
    let (cancel, deadline) = match job.statement() {
        Some(statement) => (&statement.cancel, statement.deadline),
        None => job.transaction()?.interrupts.as_ref().map(|(cancel, deadline)| (cancel, *deadline))?,
    };
    if cancel.is_raised() {
        return Some(Rejection::Cancelled);
    }
    let is_blocked = job.attempts.blocked_since.is_some() || job.attempts.is_merge_queued;
    let rejection = if is_blocked { Rejection::TimedOutWaiting } else { Rejection::TimedOut };
    deadline.is_some_and(|deadline| deadline <= host.now()).then_some(rejection)
}
