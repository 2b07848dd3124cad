//! The core of the lane: jobs go in, entries and answers come out, one after the other.
//!
//! It starts no tasks and never waits; `run.rs` gives it a clock, a log and threads. This file has the queue
//! and the auto-commit writes.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::{Duration, Instant};

use samyama_exec::{ErrorKind, ExecError};
use samyama_graph::{Draft, Effect, Value};

use super::head::Head;
use super::job::{Job, Kind, Refusal, Transaction, refuse};
use super::open::{Open, Todo, Waiter, keyed};
use crate::engine::{self, Failed, Ran, RunOn, Statement};
use crate::entry::Opening;
use crate::host::Host;
use crate::keys::{Keyed, Keys, RelayKey};
use crate::limits::{ENTRY_BYTES_TARGET, LANE_QUEUE_MAX, LANE_ROWS_MAX, LANE_WAIT_MAX, POOL_CONFLICTS_MAX};
use crate::shared::{Published, Shared};

/// The lane's state.
pub struct Core {
    pub(super) host: Arc<dyn Host>,
    pub(super) shared: Arc<Shared>,
    /// None while this node does not lead or is not ready.
    pub open: Option<Open>,
    /// Jobs that have not run yet, or have to run again.
    pub queue: VecDeque<Job>,
    /// Statements that waited behind a claim which has ended, in one group for each claim. They run before
    /// the queue.
    woken: VecDeque<VecDeque<Job>>,
    /// The transaction whose claim the last statement has extended, or behind which it was parked.
    pub(super) blocker: Option<u64>,
    /// The number of the next opening.
    next_generation: u64,
    /// The id of the next open transaction.
    pub(super) next_transaction: u64,
}

impl Core {
    pub fn new(shared: Arc<Shared>) -> Self {
        Self {
            host: Arc::clone(shared.host()),
            shared,
            open: None,
            queue: VecDeque::new(),
            woken: VecDeque::new(),
            blocker: None,
            next_generation: 1,
            next_transaction: 1,
        }
    }

    /// Opens the lane on the published graph.
    pub fn open(&mut self, opening: Opening, published: &Published) {
        assert!(self.open.is_none(), "the lane opens once at a time");
        let head = Head::new(opening, &published.view);
        self.open = Some(Open::new(head, self.next_generation));
        self.next_generation += 1;
    }

    /// Closes the lane: drops the head and everything that rests on it. Jobs that were not proposed go to the
    /// front of the queue.
    pub fn close(&mut self) {
        let Some(mut open) = self.open.take() else { return };
        self.shared.clear_prepared();
        let parked: Vec<Job> = std::mem::take(&mut self.woken)
            .into_iter()
            .flatten()
            .chain(open.claims.drain_parked(|_| true))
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
        if self.queue.len() >= LANE_QUEUE_MAX {
            return refuse(job, Refusal::Overloaded);
        }
        self.queue.push_back(job);
    }

    /// Returns true if there is a job that could run.
    pub fn has_work(&self) -> bool {
        !self.queue.is_empty() || !self.woken.is_empty()
    }

    /// Runs the next job. Returns false if there is none, or if the lane is closed.
    pub fn run_next(&mut self, todo: &mut Todo) -> bool {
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

    /// Handles the other statements that have waited for a claim, after the first one has run.
    ///
    /// If the first one holds a claim now or waits for one, the others would most likely meet the same claim.
    /// They go on waiting without being run. Those whose transactions hold claims themselves do run, so that
    /// the record of who waits for whom stays exact.
    fn wake_rest(&mut self, mut group: VecDeque<Job>) {
        if let (Some(open), Some(holder)) = (&mut self.open, self.blocker.take())
            && open.claims.holds(holder)
        {
            let mut rest = VecDeque::new();
            for job in group {
                if job.transaction().is_some_and(|t| open.claims.holds(t.id)) {
                    rest.push_back(job);
                } else {
                    open.claims.park(holder, None, job);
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
    /// They share an entry, so that all of them take effect or none. When the entry is full, the rest is
    /// refused and has to be handed in again.
    fn run(&mut self, mut job: Job, todo: &mut Todo) {
        let mut behind = std::mem::take(&mut job.behind);
        let before = self.open.as_ref().filter(|_| !behind.is_empty()).map(Open::waiting);
        let mut ran = self.run_one(job, todo);
        while let Some(next) = behind.pop_front() {
            let has_room = |open: &Open| open.head.batch_bytes() < ENTRY_BYTES_TARGET;
            if ran && self.open.as_ref().is_some_and(has_room) {
                ran = self.run_one(next, todo);
            } else {
                ran = false;
                refuse(next, Refusal::Behind);
            }
        }
        if let (Some(open), Some(before)) = (&mut self.open, before) {
            open.tie_to_last_transaction(before);
        }
    }

    /// Runs one job. Returns true if it has run to its end on the head, so that it waits only for the log.
    fn run_one(&mut self, job: Job, todo: &mut Todo) -> bool {
        let refusal = if job.reply.is_closed() {
            Some(Refusal::Cancelled)
        } else {
            job.statement().and_then(|s| over(s, &*self.host))
        };
        if let Some(refusal) = refusal {
            self.give_up(job, refusal);
            return false;
        }
        match job.kind {
            Kind::Write { .. } => return self.write(job, todo),
            Kind::Step { .. } => self.step(job, todo),
            Kind::Commit { .. } => self.commit(job),
            Kind::Settle { key } => self.settle(job, key),
        }
        false
    }

    /// Runs an auto-commit write on the head itself. Returns true if it is done and waits only for the log.
    pub(super) fn write(&mut self, job: Job, todo: &mut Todo) -> bool {
        let Some(open) = &mut self.open else {
            self.requeue(job);
            return false;
        };
        let Some(statement) = job.statement().cloned() else { return false };
        // The session may still fail a write that is repeated, for example because its key was used for another statement. So
        // the jobs behind it do not run yet.
        let Some(job) = open.admit(job, &statement.keys, &self.shared) else { return false };
        if self.shared.is_read_only() {
            refuse(job, Refusal::ReadOnly);
            return false;
        }
        let last_resort = job.conflicts >= POOL_CONFLICTS_MAX;
        let mark = open.head.mark(!open.claims.is_empty());
        let ran = run_here(&*self.host, &statement, open.head.draft_mut(), last_resort);
        match ran {
            Ok(ran) if ran.effects.is_empty() && !statement.takes_key => {
                open.answer(Waiter::new(job, Ok(ran)));
                true
            }
            Ok(mut ran) => {
                if let Some(holder) = open.claims.met_by(None, &ran.effects, None, open.head.draft()) {
                    open.head.rollback(mark);
                    self.blocker = Some(holder);
                    open.keys.note_running(&statement);
                    open.claims.park(holder, None, job);
                    return false;
                }
                let effects: Arc<[Effect]> = std::mem::take(&mut ran.effects).into();
                let keyed = keyed(&statement, &ran, &*self.host);
                open.commit_on_head(job, mark, ran, effects, keyed)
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
    fn settle(&mut self, job: Job, key: RelayKey) {
        let Some(open) = &mut self.open else { return self.requeue(job) };
        let keys = Keys { relay: Some(key), client: None };
        let Some(job) = open.admit(job, &keys, &self.shared) else { return };
        let keyed = Keyed { keys, is_abandoned: true, stamp_ms: 0, answers: Arc::from([]) };
        let effects: Arc<[Effect]> = Arc::from([]);
        match open.head.apply(Arc::clone(&effects), Some(&keyed)) {
            Ok(number) => open.committed(job, Ran::default(), number, &effects, Some(keyed)),
            Err(error) => refuse(job, Refusal::from_head(&error)),
        }
    }

    /// Ends a transaction, whether it was committed or not. Its claim ends, and the statements that waited
    /// behind it run again.
    pub fn end(&mut self, transaction: u64) {
        let Some(open) = &mut self.open else { return };
        open.history.forget(transaction);
        let woken = open.claims.release(transaction);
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
            let has_turn_left = now.saturating_duration_since(since) < LANE_WAIT_MAX;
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

    /// Ends overdue claims, and drops jobs that have waited too long or for which nobody waits.
    pub fn tick(&mut self, now: Instant) {
        self.drop_overdue(now);
        let Some(open) = &mut self.open else { return };
        let woken = open.claims.expire(now);
        if !woken.is_empty() {
            self.woken.push_back(woken);
        }
        let gone = open.claims.drain_parked(|job| {
            job.reply.is_closed() || job.statement().is_some_and(|s| over(s, &*self.host).is_some())
        });
        for job in gone {
            self.queue.push_back(job);
        }
    }
}

/// Runs a statement on this thread. With `long` it has its `exclusive_timeout` instead of the lane's budget, and
/// the other tasks of this thread are moved away first.
pub(super) fn run_here(
    host: &dyn Host,
    statement: &Statement,
    draft: &mut Draft,
    long: bool,
) -> Result<Ran, Failed> {
    if !long {
        if statement.parameters.named.iter().any(|(_, value)| has_many_rows(value)) {
            return Err(Failed { error: ExecError::budget_spent(), dirty: false });
        }
        return engine::run_write(host, statement, draft, RunOn::SharedThreadUntil(host.budget()));
    }
    // The executor compares this with the real clock, whatever the host is.
    let end = Instant::now() + statement.exclusive_timeout;
    let is_limit = statement.deadline.is_none_or(|own| end < own);
    let mut ran = None;
    host.in_place(&mut || ran = Some(engine::run_write(host, statement, draft, RunOn::ExclusiveUntil(end))));
    match ran {
        Some(Err(failed)) if is_limit && failed.error.kind == ErrorKind::TimedOut => {
            Err(Failed { error: kept_others_waiting(statement.exclusive_timeout), ..failed })
        }
        Some(ran) => ran,
        None => panic!("a host did not run what it was given"),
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

/// Returns whether a parameter is a list of more rows than a statement can write within the lane's budget.
fn has_many_rows(parameter: &Value) -> bool {
    matches!(parameter, Value::List(rows) if matches!(rows.get(LANE_ROWS_MAX), Some(Value::Map(_) | Value::List(_))))
}

/// Returns why a statement must not run any more, or None if it may run.
fn over(statement: &Statement, host: &dyn Host) -> Option<Refusal> {
    if statement.cancel.is_raised() {
        return Some(Refusal::Cancelled);
    }
    statement.deadline.is_some_and(|deadline| deadline <= host.now()).then_some(Refusal::TimedOut)
}
