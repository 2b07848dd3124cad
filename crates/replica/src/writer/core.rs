//! The core of the writer: jobs go in, entries and answers come out, one after the other.
//!
//! It starts no tasks and never waits; `run.rs` gives it a clock, a log and threads. This file has the queue
//! and the auto-commit writes.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::{Duration, Instant};

use samyama_base::ticks::TimeSlice;
use samyama_exec::{ErrorKind, ExecError};
use samyama_graph::{Draft, Effect, NodeId, RelationshipId, Value};

use super::Bounds;
use super::epoch::{OpenEpoch, PendingActions, Waiter, keyed};
use super::head::Head;
use super::history::added_bytes;
use super::job::{Job, JobKind, Refusal, Transaction, refuse};
use crate::engine::{self, Failed, RunOn, Statement, WriteResult};
use crate::entry::WriterEpoch;
use crate::history::record::Origin;
use crate::host::{Host, in_place};
use crate::keys::{ForwardKey, Keyed, TransactionKeys};
use crate::limits::{
    ENTRY_BYTES_TARGET, POOL_CONFLICTS_MAX, WRITER_QUEUE_MAX, WRITER_ROWS_MAX, WRITER_WAIT_MAX,
};
use crate::state::{Published, ReplicaState};

/// The writer's state.
pub struct Core {
    pub(super) host: Arc<dyn Host>,
    pub(super) replica: Arc<ReplicaState>,
    /// None while this node does not lead or is not ready.
    pub open: Option<OpenEpoch>,
    /// Jobs that have not run yet, or have to run again.
    pub queue: VecDeque<Job>,
    /// Statements that waited behind a lock which has ended, in one group for each lock. They run before
    /// the queue.
    woken: VecDeque<VecDeque<Job>>,
    /// The transaction whose lock the last statement has extended, or behind which it was parked.
    pub(super) blocker: Option<u64>,
    /// The number of the next epoch.
    next_generation: u64,
    /// The id of the next open transaction.
    pub(super) next_transaction: u64,
    /// The ids below these were given out in earlier epochs. They are not given again even if their transaction was lost,
    /// because a projection may still have them.
    given_ids: (NodeId, RelationshipId),
}

impl Core {
    pub fn new(replica: Arc<ReplicaState>) -> Self {
        Self {
            host: Arc::clone(replica.host()),
            replica,
            open: None,
            queue: VecDeque::new(),
            woken: VecDeque::new(),
            blocker: None,
            next_generation: 1,
            next_transaction: 1,
            given_ids: (NodeId(0), RelationshipId(0)),
        }
    }

    /// Opens the writer on the published graph.
    pub fn open(&mut self, epoch: WriterEpoch, published: &Published, bounds: Bounds) {
        assert!(self.open.is_none(), "the writer opens once at a time");
        let mut head = Head::new(epoch, &published.view, Arc::clone(&self.replica));
        head.reserve(NodeId(bounds.entity_id_min), RelationshipId(bounds.entity_id_min));
        head.reserve(self.given_ids.0, self.given_ids.1);
        self.open = Some(OpenEpoch::new(head, self.next_generation, bounds.retained_bytes_max));
        self.next_generation += 1;
    }

    /// Closes the writer: drops the head and everything that rests on it. Jobs that were not proposed go to the
    /// front of the queue.
    pub fn close(&mut self) {
        let Some(mut open) = self.open.take() else { return };
        self.replica.clear_prepared();
        self.given_ids = open.head.reserved();
        let parked: Vec<Job> = std::mem::take(&mut self.woken)
            .into_iter()
            .flatten()
            .chain(open.locks.drain_parked(|_| true))
            .collect();
        let waiting = open.waiters.into_iter().chain(open.dependents);
        let again: Vec<Job> = waiting.filter_map(Waiter::into_job).chain(parked).collect();
        for job in again.into_iter().rev() {
            self.requeue(job);
        }
    }

    /// Forgets the keys of a job that is applied. They are in the table of applied keys now.
    pub fn applied(&mut self, waiter: &Waiter) {
        if let Some(open) = &mut self.open {
            open.keys.remove(&waiter.keys);
        }
    }

    /// Puts a job back into the queue when the entry for which it has waited is applied.
    pub fn again(&mut self, waiter: Waiter) {
        if let Some(job) = waiter.into_job() {
            self.queue.push_front(job);
        }
    }

    /// Puts a job at the front of the queue, to run again. A job that stood behind another one is refused
    /// instead, because the other one may not run again; its session hands it in again.
    pub(super) fn requeue(&mut self, job: Job) {
        if job.is_behind {
            refuse(job, Refusal::Behind);
        } else {
            self.queue.push_front(job);
        }
    }

    /// Adds a job to the queue, or refuses it if the queue is full.
    pub fn push(&mut self, job: Job) {
        if self.queue.len() >= WRITER_QUEUE_MAX {
            return refuse(job, Refusal::Overloaded);
        }
        self.queue.push_back(job);
    }

    /// Returns true if there is a job that could run.
    pub fn has_work(&self) -> bool {
        !self.queue.is_empty() || !self.woken.is_empty()
    }

    /// Runs the next job. Returns false if there is none, or if the writer is closed.
    pub fn run_next(&mut self, todo: &mut PendingActions) -> bool {
        if self.open.is_none() {
            return false;
        }
        let Some(mut group) = self.woken.pop_front() else {
            let Some(job) = self.queue.pop_front() else { return false };
            self.run(job, todo);
            return true;
        };
        let Some(job) = group.pop_front() else { return true };
        self.blocker = None;
        self.run(job, todo);
        self.wake_rest(group);
        true
    }

    /// Handles the other statements that have waited for a lock, after the first one has run.
    ///
    /// If the first one holds a lock now or waits for one, the others would most likely meet the same lock.
    /// They go on waiting without being run. Those whose transactions hold locks themselves do run, so that
    /// the record of who waits for whom stays exact.
    fn wake_rest(&mut self, mut group: VecDeque<Job>) {
        if let (Some(open), Some(holder)) = (&mut self.open, self.blocker.take())
            && open.locks.holds(holder)
        {
            let mut rest = VecDeque::new();
            for job in group {
                if job.transaction().is_some_and(|t| open.locks.holds(t.id)) {
                    rest.push_back(job);
                } else {
                    open.locks.park(holder, None, job);
                }
            }
            group = rest;
        }
        if !group.is_empty() {
            self.woken.push_front(group);
        }
    }

    /// Runs a job and the jobs behind it, each only if the one before it has run to its end here.
    ///
    /// They share an entry, so that all of them take effect or none. When the entry is full or the time slice over, the rest is
    /// refused and has to be handed in again.
    fn run(&mut self, mut job: Job, todo: &mut PendingActions) {
        let mut behind = std::mem::take(&mut job.behind);
        let before = self.open.as_ref().filter(|_| !behind.is_empty()).map(OpenEpoch::waiting);
        let slice = TimeSlice::start();
        let mut result = self.run_one(job, todo);
        while let Some(next) = behind.pop_front() {
            let has_room = |open: &OpenEpoch| open.head.batch_bytes() < ENTRY_BYTES_TARGET;
            if result && !slice.is_over() && self.open.as_ref().is_some_and(has_room) {
                result = self.run_one(next, todo);
            } else {
                result = false;
                refuse(next, Refusal::Behind);
            }
        }
        if let (Some(open), Some(before)) = (&mut self.open, before) {
            open.tie_to_last_transaction(before);
        }
    }

    /// Runs one job. Returns true if it has run to its end on the head, so that it waits only for the log.
    fn run_one(&mut self, job: Job, todo: &mut PendingActions) -> bool {
        let refusal = if job.reply.is_closed() {
            Some(Refusal::Cancelled)
        } else {
            job.statement().and_then(|s| over(s, &*self.host))
        };
        if let Some(refusal) = refusal {
            self.give_up(job, refusal);
            return false;
        }
        // A statement on the current head needs no rebase, and moving tasks would cost more than running it.
        let head = self.open.as_ref().map(|open| open.head.number());
        let is_heavy = job.transaction().is_some_and(|transaction| {
            let is_current = head.is_some_and(|head| transaction.is_based_on(head));
            (!is_current || matches!(job.kind, JobKind::Commit { .. })) && transaction.is_heavy()
        });
        match job.kind {
            JobKind::Write { .. } => return self.write(job, todo),
            JobKind::Step { .. } => self.handle(is_heavy, |core| core.step(job, todo)),
            JobKind::Commit { .. } => self.handle(is_heavy, |core| core.commit(job)),
            JobKind::Resolve { key } => self.resolve(job, key),
        }
        false
    }

    /// Does work for a transaction. If that is heavy, the connections that share this thread do not wait for it.
    pub(super) fn handle(&mut self, is_heavy: bool, work: impl FnOnce(&mut Self)) {
        if !is_heavy {
            return work(self);
        }
        in_place(&*Arc::clone(&self.host), || work(self));
        if let Some(open) = &mut self.open {
            open.head.avoid_rebuild();
        }
    }

    /// Runs an auto-commit write on the head itself. Returns true if it is done and waits only for the log.
    pub(super) fn write(&mut self, job: Job, todo: &mut PendingActions) -> bool {
        let Some(open) = &mut self.open else {
            self.requeue(job);
            return false;
        };
        let Some(statement) = job.statement().cloned() else { return false };
        // The session may still fail a write that is repeated, for example because its key was used for another statement. So
        // the jobs behind it do not run yet.
        let Some(job) = open.admit(job, &statement.keys, &self.replica) else { return false };
        if self.replica.is_read_only() {
            refuse(job, Refusal::ReadOnly);
            return false;
        }
        let last_resort = job.conflicts >= POOL_CONFLICTS_MAX;
        let mark = open.head.mark(!open.locks.is_empty());
        let result = run_here(&*self.host, &statement, open.head.draft_mut(), last_resort);
        match result {
            Ok(result) if result.effects.is_empty() && !statement.takes_key => {
                open.answer(Waiter::new(job, Ok(result)));
                true
            }
            Ok(mut result) => {
                if let Some(holder) = open.locks.met_by(None, &result.effects, None, open.head.draft()) {
                    open.head.rollback(mark);
                    self.blocker = Some(holder);
                    open.keys.note_running(&statement);
                    open.locks.park(holder, None, job);
                    return false;
                }
                self.replica.note_allocated(added_bytes(result.draft_bytes, &result.effects));
                let effects: Arc<[Effect]> = std::mem::take(&mut result.effects).into();
                let keyed = keyed(&open.keys, &statement, &result, &*self.host);
                let origin = statement.origin_with(&result.metadata);
                open.commit_on_head(job, mark, result, effects, keyed, &origin)
            }
            Err(failed) => {
                if failed.dirty {
                    open.head.rollback(mark);
                }
                if engine::is_budget_spent(&failed.error) {
                    open.keys.note_running(&statement);
                    let transaction = self.new_transaction(None);
                    self.move_to_pool(job, statement, transaction, todo);
                } else {
                    open.answer(Waiter::new(job, Err(failed.error)));
                }
                false
            }
        }
    }

    /// Puts a key into the log alone, so that a transaction that arrives with it later finds it taken. If
    /// there is a transaction with the key already, the job gets the answer of that one.
    fn resolve(&mut self, job: Job, key: ForwardKey) {
        let Some(open) = &mut self.open else { return self.requeue(job) };
        let keys = TransactionKeys { forward: Some(key), client: None };
        let Some(job) = open.admit(job, &keys, &self.replica) else { return };
        let keyed = Keyed { is_abandoned: true, ..open.keys.keyed(keys, Arc::from([]), &*self.host) };
        let effects: Arc<[Effect]> = Arc::from([]);
        match open.head.apply(Arc::clone(&effects), Some(&keyed), &Origin::default()) {
            Ok(number) => open.committed(job, WriteResult::default(), number, &effects, Some(keyed)),
            Err(error) => refuse(job, Refusal::from_head(&error)),
        }
    }

    /// Ends a transaction, whether it was committed or not. Its lock ends, and the statements that waited
    /// behind it run again.
    pub fn end(&mut self, transaction: u64) {
        let Some(open) = &mut self.open else { return };
        open.history.forget(transaction);
        let woken = open.locks.release(transaction);
        if !woken.is_empty() {
            self.woken.push_back(woken);
        }
    }

    /// Refuses queued jobs whose time is up, for which nobody waits, or that have waited too long for their
    /// turn.
    fn drop_overdue(&mut self, now: Instant) {
        let mut refused = Vec::new();
        for mut job in std::mem::take(&mut self.queue) {
            let since = *job.queued_since.get_or_insert(now);
            let refusal = if job.reply.is_closed() {
                Some(Refusal::Cancelled)
            } else {
                job.statement().and_then(|statement| over(statement, &*self.host))
            };
            let has_turn_left = now.saturating_duration_since(since) < WRITER_WAIT_MAX;
            match refusal.or((!has_turn_left).then_some(Refusal::NoTurn)) {
                None => self.queue.push_back(job),
                Some(refusal) => refused.push((job, refusal)),
            }
        }
        for (job, refusal) in refused {
            self.give_up(job, refusal);
        }
    }

    /// Refuses a job and ends its transaction, if it has one.
    fn give_up(&mut self, job: Job, refusal: Refusal) {
        let transaction = job.transaction().map(Transaction::id);
        refuse(job, refusal);
        if let Some(transaction) = transaction {
            self.end(transaction);
        }
    }

    /// Ends overdue locks, and drops jobs that have waited too long or for which nobody waits.
    pub fn tick(&mut self, now: Instant) {
        self.drop_overdue(now);
        let Some(open) = &mut self.open else { return };
        let woken = open.locks.expire(now);
        if !woken.is_empty() {
            self.woken.push_back(woken);
        }
        let gone = open.locks.drain_parked(|job| {
            job.reply.is_closed() || job.statement().is_some_and(|s| over(s, &*self.host).is_some())
        });
        for job in gone {
            self.queue.push_back(job);
        }
    }
}

/// Runs a statement on this thread. With `long` it has its `exclusive_timeout` instead of the writer's budget, and
/// the other tasks of this thread are moved away first.
pub(super) fn run_here(
    host: &dyn Host,
    statement: &Statement,
    draft: &mut Draft,
    long: bool,
) -> Result<WriteResult, Failed> {
    if !long {
        if statement.parameters.named.iter().any(|(_, value)| has_many_rows(value)) {
            return Err(Failed { error: ExecError::budget_spent(), dirty: false });
        }
        return engine::run_write(host, statement, draft, RunOn::SharedThreadUntil(host.budget()));
    }
    // The executor compares this with the real clock, whatever the host is.
    let end = Instant::now() + statement.exclusive_timeout;
    let is_limit = statement.deadline.is_none_or(|own| end < own);
    match in_place(host, || engine::run_write(host, statement, draft, RunOn::ExclusiveUntil(end))) {
        Err(failed) if is_limit && failed.error.kind == ErrorKind::TimedOut => {
            Err(Failed { error: kept_others_waiting(statement.exclusive_timeout), ..failed })
        }
        result => result,
    }
}

/// Returns the error of a statement that has used up its `exclusive_timeout`. Drivers do not retry it, because the
/// next attempt would most likely keep all writes waiting again.
fn kept_others_waiting(timeout: Duration) -> ExecError {
    let message = format!(
        "Other transactions changed what the statement had read {POOL_CONFLICTS_MAX} times. Then it ran while all other writes \
         waited, and did not end within limits.exclusive_write_timeout_ms ({}). Nothing of it was done. Split it with CALL {{ }} IN \
         TRANSACTIONS, run it when fewer others write, or raise that limit.",
        timeout.as_millis()
    );
    ExecError { kind: ErrorKind::Query, message, ..ExecError::timed_out() }
}

/// Returns whether a parameter is a list of more rows than a statement can write within the writer's budget.
fn has_many_rows(parameter: &Value) -> bool {
    matches!(parameter, Value::List(rows) if matches!(rows.get(WRITER_ROWS_MAX), Some(Value::Map(_) | Value::List(_))))
}

/// Returns why a statement must not run any more, or None if it may run.
fn over(statement: &Statement, host: &dyn Host) -> Option<Refusal> {
    if statement.cancel.is_raised() {
        return Some(Refusal::Cancelled);
    }
    statement.deadline.is_some_and(|deadline| deadline <= host.now()).then_some(Refusal::TimedOut)
}
