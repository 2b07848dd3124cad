//! Handles blocked jobs, which wait, rerun or abort.

use std::cmp::Reverse;
use std::sync::atomic::Ordering;
use std::time::Instant;

use samyama_exec::Validator;
use samyama_memory::Consumer;

use super::core::Core;
use super::job::{Job, JobKind, Rejection};
use super::locks::{HeldChanges, Lock, LockWait, WaitCause};
use super::transaction::{Invalidation, Transaction};
use crate::engine::WriteResult;
use crate::limits::RERUNS_MAX;

impl Core {
    /// Parks a job whose result conflicts with a lock.
    pub(super) fn wait(&mut self, mut job: Job, wait: LockWait) {
        self.metrics.lock_waits.fetch_add(u64::from(job.attempts.waits == 0), Ordering::Relaxed);
        job.attempts.waits += 1;
        self.park(job, wait);
    }

    /// Parks a job, and resolves the deadlock if that closes a cycle.
    pub(super) fn park(&mut self, mut job: Job, wait: LockWait) {
        let Some(open) = &mut self.open else { return self.requeue(job) };
        let (id, now) = (job.id, self.host.now());
        job.attempts.blocked_since.get_or_insert(now);
        job.attempts.awaited_key = if let WaitCause::Key(key) = wait.cause { Some(key) } else { None };
        open.locks.park(wait, job);
        let cycle = open.locks.cycle(id);
        // Prefer cancelling an optional wait. Otherwise the victim is the transaction with the least work to
        // lose, then the youngest.
        let loss = |job: &Job| {
            (
                matches!(job.kind, JobKind::Commit { .. }),
                job.transaction().map_or(0, |open| open.effects.len()),
            )
        };
        let Some((wait, chosen)) =
            cycle.iter().min_by_key(|(wait, job)| (!wait.is_optional, loss(job), Reverse(job.id)))
        else {
            return;
        };
        let (is_deadlock, chosen_id) = (!wait.is_optional, chosen.id);
        for (wait, _) in cycle.iter().filter(|_| is_deadlock) {
            if let (WaitCause::Read(kind), Some(victim)) = (&wait.cause, chosen.transaction()) {
                open.contention.record(&victim.plans, kind, now);
            }
        }
        for job in open.locks.unpark(|_, job| job.id == chosen_id) {
            if is_deadlock {
                self.metrics.deadlocks.fetch_add(1, Ordering::Relaxed);
                self.abort_job(job, Rejection::Deadlock);
            } else {
                self.woken.push_back(job);
            }
        }
    }

    /// Gives a job a pending lock on what it has read, so that younger transactions cannot starve it. Returns None if it may not
    /// lock, or if there is no memory for the lock and, with `keeps_draft`, for the changes.
    pub(super) fn enqueue(
        &mut self,
        job: &mut Job,
        result: &WriteResult,
        keeps_draft: bool,
    ) -> Option<&mut Lock> {
        let (open, statement) =
            (self.open.as_mut()?, job.statement().filter(|statement| statement.may_lock())?);
        let draft_bytes = if keeps_draft { result.added_bytes() } else { 0 };
        let bytes = draft_bytes.unsigned_abs()
            + result.reads.memory_bytes()
            + result.snapshot_reads.memory_bytes()
            + open.locks.pending_bytes(job.id);
        let memory = statement.resources.memory.as_ref();
        job.attempts.memory = memory.map(|memory| memory.reserve(Consumer::Query, bytes)).transpose().ok()?;
        let lock = open.locks.enqueue(job);
        // A long statement keeps the reads of its earlier runs, so that it cannot conflict on the same data twice.
        if !job.attempts.is_long {
            lock.reads = Default::default();
        }
        lock.reads.extend(&result.reads);
        // Otherwise each run under snapshot isolation could write new entities that are not locked yet.
        if job.attempts.reruns > 0 {
            lock.reads.extend(&result.snapshot_reads);
        }
        lock.changes = None;
        Some(lock)
    }

    /// Reserves the queue position of a job that is about to wait. The first wait of a short statement needs
    /// none, because woken jobs run before new ones. Returns whether the job has a pending lock for this
    /// result.
    pub(super) fn reserve_queue_position(
        &mut self,
        job: &mut Job,
        result: &mut WriteResult,
        changes: HeldChanges,
        wait: &LockWait,
    ) -> bool {
        let is_overtaken = job.is_overtaken_by(wait.holder);
        if (job.attempts.waits > 0 || job.attempts.is_long)
            && let Some(lock) = self.enqueue(job, result, true)
        {
            lock.changes = is_overtaken.then_some(changes);
            return true;
        }
        result.release_ids();
        false
    }

    /// Reruns a statement whose own reads failed validation.
    pub(super) fn rerun_on_conflict(
        &mut self,
        cause: &Invalidation,
        mut job: Job,
        transaction: Box<Transaction>,
        result: &WriteResult,
    ) {
        if transaction.pinned_by.is_some() {
            return self.abort(job, &transaction, cause);
        }
        if let Invalidation::Conflict(conflict) = cause
            && let Some(lock) = self.enqueue(&mut job, result, false)
        {
            result.reads.add_keys_to(&mut lock.update_locks, &conflict.read);
        }
        self.rerun(job, transaction);
    }

    pub(super) fn rerun(&mut self, mut job: Job, transaction: Box<Transaction>) {
        job.attempts.reruns += 1;
        if job.attempts.reruns > RERUNS_MAX {
            self.metrics.conflicts.fetch_add(1, Ordering::Relaxed);
            let reason = format!(
                "its statement conflicted with other transactions {RERUNS_MAX} times; split it with CALL {{ }} IN TRANSACTIONS"
            );
            return self.abort_job(job, Rejection::Outdated(reason));
        }
        self.metrics.reruns.fetch_add(1, Ordering::Relaxed);
        job.return_transaction(transaction);
        self.woken.push_back(job);
    }

    /// Aborts a transaction whose client has seen results that are no longer valid.
    pub(super) fn abort(&mut self, job: Job, transaction: &Transaction, cause: &Invalidation) {
        let rejection = self.record_abort(transaction, cause);
        self.abort_job(job, rejection);
    }

    /// Records an abort for contention tracking and returns its error.
    pub(super) fn record_abort(&mut self, transaction: &Transaction, cause: &Invalidation) -> Rejection {
        let Some(open) = &mut self.open else { return Rejection::SnapshotLost };
        self.metrics.conflicts.fetch_add(1, Ordering::Relaxed);
        // Under snapshot isolation, lock the read of the conflicting data, or else the read that pinned the
        // snapshot.
        let unvalidated = Validator::new(&transaction.snapshot_reads, &transaction.before, open.head.draft());
        let same_data =
            cause.conflict().zip(unvalidated).and_then(|(conflict, reads)| reads.test(conflict.change));
        if let Some(conflict) =
            same_data.as_ref().or(transaction.pinned_by.as_ref().unwrap_or(cause).conflict())
        {
            open.contention.record(&transaction.plans, &conflict.read, self.host.now());
        }
        Rejection::Outdated(transaction.explain(cause, open.head.draft()) + "; nothing was committed")
    }

    /// Applies the idle timeout to lock holders, then the lock timeout to the remaining waiters.
    pub(super) fn expire_locks(&mut self, now: Instant) {
        for id in self.open.as_mut().map(|open| open.locks.expire(now)).unwrap_or_default() {
            self.end(id);
        }
        let Some(open) = &mut self.open else { return };
        let Some(timeout) = open.locks.settings.lock_timeout else { return };
        let is_overdue = |since| now.saturating_duration_since(since) >= timeout;
        for job in open.locks.unpark(|_, job| job.attempts.blocked_since.is_some_and(is_overdue)) {
            self.metrics.lock_timeouts.fetch_add(1, Ordering::Relaxed);
            self.abort_job(job, Rejection::LockTimeout);
        }
    }
}
