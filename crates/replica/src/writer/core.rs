//! The core of the writer: jobs go in, entries and answers come out, one after the other.
//!
//! It starts no tasks and never waits; `run.rs` gives it a clock, a log and threads. This file has the queue
//! and the auto-commit writes.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Instant;

use samyama_base::ticks::TimeSlice;
use samyama_graph::{NodeId, RelationshipId, Value};

use super::Bounds;
use super::epoch::{OpenEpoch, PendingActions, Waiter, keyed};
use super::head::Head;
use super::history::Effects;
use super::job::{Job, JobKind, Refusal, refuse};
use super::locks::LockRequest;
use super::metrics::WriterMetrics;
use crate::engine::{self, RunOn, Statement, WriteResult};
use crate::entry::WriterEpoch;
use crate::history::record::Origin;
use crate::host::{Host, in_place};
use crate::keys::{ForwardKey, Keyed, TransactionKeys};
use crate::limits::{ENTRY_BYTES_TARGET, WRITER_QUEUE_MAX, WRITER_ROWS_MAX, WRITER_WAIT_MAX};
use crate::state::{Published, ReplicaState};

/// The writer's state.
pub struct Core {
    pub(super) host: Arc<dyn Host>,
    pub(super) replica: Arc<ReplicaState>,
    /// None while this node does not lead or is not ready.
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
    /// The number of the next epoch.
    next_generation: u64,
    /// The id of the next open transaction.
    next_transaction: u64,
    /// The ids below these were given out in earlier epochs. They are not given again even if their transaction was lost,
    /// because a projection may still have them.
    given_ids: (NodeId, RelationshipId),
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
            given_ids: (NodeId(0), RelationshipId(0)),
        }
    }

    /// Opens the writer on the published graph.
    pub fn open(&mut self, epoch: WriterEpoch, published: &Published, bounds: Bounds) {
        assert!(self.open.is_none(), "the writer is already opening");
        let mut head = Head::new(epoch, &published.view, Arc::clone(&self.replica));
        head.reserve(NodeId(bounds.entity_id_min), RelationshipId(bounds.entity_id_min));
        head.reserve(self.given_ids.0, self.given_ids.1);
        self.open = Some(OpenEpoch::new(head, self.next_generation, bounds.retained_bytes_max, bounds.locks));
        self.next_generation += 1;
    }

    /// Closes the writer: drops the head and everything that rests on it. Jobs that were not proposed go to the
    /// front of the queue.
    pub fn close(&mut self) {
        let Some(mut open) = self.open.take() else { return };
        self.replica.clear_prepared();
        self.given_ids = open.head.reserved();
        let woken = std::mem::take(&mut self.woken).into_iter();
        let parked: Vec<Job> =
            woken.chain(open.merges.waiting).chain(open.locks.unpark(|_, _| true)).collect();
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
    pub fn push(&mut self, mut job: Job) {
        if self.queue.len() >= WRITER_QUEUE_MAX {
            return self.give_up(job, Refusal::Overloaded);
        }
        if let Some(open) = &mut self.open {
            open.locks.mark_active(&mut job);
        }
        self.queue.push_back(job);
    }

    /// Takes back a job from the pool. It has waited for its turn before, and would only fall behind again.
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
    pub fn run_next(&mut self, todo: &mut PendingActions) -> bool {
        self.install_ready_indexes();
        let Some(open) = &mut self.open else { return false };
        let next =
            self.woken.pop_front().or_else(|| open.merges.pop_due()).or_else(|| self.queue.pop_front());
        let Some(mut job) = next else { return false };
        (job.attempts.merge_turn, job.attempts.upcoming) = (None, None);
        match open.locks.expected_wait(&job) {
            Some(wait) => self.park(job, wait),
            None => self.run(job, todo),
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
    fn run_one(&mut self, mut job: Job, todo: &mut PendingActions) -> bool {
        if let Some(refusal) = over(&job, &*self.host) {
            self.give_up(job, refusal);
            return false;
        }
        if job.id == 0 {
            job.id = self.next_transaction;
            self.next_transaction += 1;
        }
        job.attempts.wanted = None;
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
        self.must_yield = true;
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
        let id = job.id;
        // The session may still fail a write that is repeated, for example because its key was used for another statement. So
        // the jobs behind it do not run yet.
        let Some(mut job) = open.admit(job, &statement.keys, &self.replica) else {
            self.end(id);
            return false;
        };
        if self.replica.is_read_only() {
            self.give_up(job, Refusal::ReadOnly);
            return false;
        }
        if job.attempts.is_long || has_many_rows(&statement) {
            open.keys.note_running(statement.keys.forward, &statement);
            let transaction = open.begin(job.id, None);
            open.history.set_base(transaction.id, transaction.base());
            self.move_to_pool(job, statement, transaction, todo);
            return false;
        }
        let mark = open.head.mark(!open.locks.is_empty());
        let run_on = RunOn::SharedThreadUntil(self.host.budget());
        let mut outcome =
            engine::run_write(&*self.host, &statement, open.head.draft_mut(), run_on, &open.context);
        let blocker = outcome.as_mut().ok().zip(mark.0.as_ref()).and_then(|(result, before)| {
            open.blocker(&job, [before, open.head.draft()], result, LockRequest::default())
        });
        let is_done = match outcome {
            Ok(mut result) if let Some((wait, changes)) = blocker => {
                open.head.rollback(mark);
                open.keys.note_running(statement.keys.forward, &statement);
                self.keep_place(&mut job, &mut result, changes, &wait);
                self.wait(job, wait);
                return false;
            }
            Ok(result) if result.effects.is_empty() && !statement.takes_key => {
                open.answer(Waiter::new(job, Ok(result)));
                true
            }
            Ok(mut result) => {
                self.replica.note_allocated(result.added_bytes());
                let effects: Effects = std::mem::take(&mut result.effects).into();
                let keyed = keyed(&open.keys, &statement, &result, &*self.host);
                let origin = statement.origin_with(&result.metadata);
                open.commit_on_head(job, mark, result, effects, keyed, &origin)
            }
            Err(failed) => {
                if failed.dirty {
                    open.head.rollback(mark);
                }
                if engine::is_budget_spent(&failed.error) {
                    job.attempts.is_long = true;
                    return self.write(job, todo);
                }
                open.answer(Waiter::new(job, Err(failed.error)));
                false
            }
        };
        self.end(id);
        is_done
    }

    /// Puts a key into the log alone, so that a transaction that arrives with it later finds it taken. If
    /// there is a transaction with the key already, the job gets the answer of that one.
    fn resolve(&mut self, job: Job, key: ForwardKey) {
        let Some(open) = &mut self.open else { return self.requeue(job) };
        let keys = TransactionKeys { forward: Some(key), client: None };
        let Some(job) = open.admit(job, &keys, &self.replica) else { return };
        let keyed = Keyed { is_abandoned: true, ..open.keys.keyed(keys, Arc::from([]), &*self.host) };
        let effects = Effects::default();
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
        self.woken.extend(open.locks.release(transaction));
    }

    /// Refuses queued jobs whose time is up, for which nobody waits, or that have waited too long for their
    /// turn.
    fn drop_overdue(&mut self, now: Instant) {
        let mut refused = Vec::new();
        for mut job in std::mem::take(&mut self.queue) {
            let since = *job.queued_since.get_or_insert(now);
            let refusal = over(&job, &*self.host);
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
    pub(super) fn give_up(&mut self, job: Job, refusal: Refusal) {
        self.end(job.id);
        refuse(job, refusal);
    }

    /// Ends overdue locks, and drops jobs that have waited too long or for which nobody waits.
    pub fn tick(&mut self, now: Instant) {
        self.drop_overdue(now);
        self.expire_locks(now);
        let Some(open) = &mut self.open else { return };
        let is_over = |job: &Job| over(job, &*self.host).is_some();
        let (ended, waiting) = open.merges.waiting.drain(..).partition(is_over);
        open.merges.waiting = waiting;
        for job in open.locks.unpark(|_, job| is_over(job)).into_iter().chain(ended) {
            let refusal = over(&job, &*self.host).unwrap_or(Refusal::Cancelled);
            self.give_up(job, refusal);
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

/// Returns why a job must not run any more, or None if it may run.
pub(super) fn over(job: &Job, host: &dyn Host) -> Option<Refusal> {
    if job.reply.is_closed() {
        return Some(Refusal::Cancelled);
    }
    if job.attempts.is_expired.as_ref().is_some_and(|flag| flag.load(Ordering::Relaxed)) {
        return Some(Refusal::IdleTimeout);
    }
    let (cancel, deadline) = match job.statement() {
        Some(statement) => (&statement.cancel, statement.deadline),
        None => job.transaction()?.interrupts.as_ref().map(|(cancel, deadline)| (cancel, *deadline))?,
    };
    if cancel.is_raised() {
        return Some(Refusal::Cancelled);
    }
    deadline.is_some_and(|deadline| deadline <= host.now()).then_some(Refusal::TimedOut)
}
