//! Statements that run on the draft of their transaction. Each result is validated, checked against the locks, and accepted.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use samyama_base::allocator::measured;
use samyama_exec::{ExecError, IdBitmap};
use samyama_graph::{Draft, Effect};

use super::commit::key_taken;
use super::core::{Core, has_many_rows};
use super::epoch::{OpenEpoch, PendingActions, Waiter};
use super::job::{Job, JobKind, Rejection};
use super::keys::KeyStatus;
use super::locks::{HeldChanges, LockRequest, LockWait};
use super::transaction::Transaction;
use super::validation::SnapshotState;
use crate::engine::{self, RunOn, Statement, WriteResult};
use crate::keys::TransactionKeys;
use crate::limits::SMALL_EFFECTS_MAX;
use crate::stored_results;

impl OpenEpoch {
    /// Begins a transaction on the current head.
    pub(super) fn begin(&self, id: u64, client_key: Option<Arc<str>>) -> Box<Transaction> {
        Box::new(Transaction::new(id, self.generation, self.head.draft(), client_key))
    }

    /// Checks that a transaction has neither outlived its epoch nor lost its locks.
    pub(super) fn check_open(&self, transaction: &Transaction) -> Result<(), Rejection> {
        if transaction.generation != self.generation {
            return Err(Rejection::SnapshotLost);
        }
        if transaction.is_expired.load(Ordering::Relaxed) { Err(Rejection::IdleTimeout) } else { Ok(()) }
    }

    /// Returns the lock that conflicts with a statement's result, and the statement's changes. `request`
    /// supplies the remaining inputs.
    pub(super) fn blocker(
        &self,
        job: &Job,
        [before, after]: [&Draft; 2],
        result: &mut WriteResult,
        request: LockRequest<'_>,
    ) -> Option<(LockWait, HeldChanges)> {
        if !self.locks.has_others(job.id) {
            return None;
        }
        let changes = self.held_changes(&mut result.changes, &result.effects, before, after);
        // An auto-commit write commits before every open transaction, so their changes cannot invalidate it.
        let reads = matches!(job.kind, JobKind::Run { .. }).then_some(&result.reads);
        let (for_update, LockRequest { update_locks, earlier_reads, .. }) =
            (result.reads.for_update(), request);
        let request = LockRequest { for_update, changes: Some(&changes), update_locks, reads, earlier_reads };
        Some((self.locks.blocker(job.id, &request)?, changes))
    }

    /// Adds a statement's reads and effects to its explicit transaction and the transaction's lock.
    fn extend(
        &mut self,
        job: &mut Job,
        transaction: &mut Transaction,
        result: &mut WriteResult,
        update_locks: Option<&IdBitmap>,
    ) {
        let may_lock = job.statement().is_some_and(|statement| statement.may_lock());
        let is_locking = transaction.is_writing && may_lock || self.locks.is_granted(job.id);
        let entries_max = self.locks.settings.read_set_entries_max;
        transaction.changes_bytes += result.effects_bytes + update_locks.map_or(0, IdBitmap::memory_bytes);
        transaction.weight = transaction.weight_with(result);
        transaction.effects.extend(std::mem::take(&mut result.effects));
        transaction.builds.append(&mut result.builds);
        result.changes = None;
        // Every statement would have to test the changes of a large transaction. Its COMMIT waits for readers
        // instead, and so does a schema change, which would block whole labels.
        let has_few_effects = transaction.effects.len() <= SMALL_EFFECTS_MAX;
        let changes = (is_locking && has_few_effects && !transaction.changes_schema()).then(|| {
            self.held_changes(&mut None, &transaction.effects, &transaction.before, &transaction.draft)
        });
        let mut lock = is_locking.then(|| self.locks.grant(job, transaction));
        // A clone would make extending the read set copy it.
        lock.iter_mut().for_each(|lock| lock.reads = Default::default());
        transaction.checkpoints = Default::default();
        transaction.reads.extend(&std::mem::take(&mut result.reads));
        transaction.snapshot_reads.extend(&std::mem::take(&mut result.snapshot_reads));
        let mut view = result.entities.clone();
        if let Some(lock) = lock {
            lock.reads = transaction.reads.clone();
            if let Some(keys) = update_locks {
                lock.update_locks.extend(keys, entries_max);
            }
            lock.changes = changes;
            view = view.or_else(|| lock.changes.as_ref().map(|changes| changes.after.clone()));
        }
        let ((), dropped_bytes) = measured(|| transaction.last_view = view);
        transaction.draft_bytes += result.draft_bytes + dropped_bytes;
    }
}

impl Core {
    /// Runs a statement of an explicit transaction.
    pub(super) fn run_statement(&mut self, mut job: Job, actions: &mut PendingActions) {
        let Some(open) = &mut self.open else { return self.requeue(job) };
        let JobKind::Run { statement, transaction } = &mut job.kind else { return };
        let statement = Arc::clone(statement);
        // Until it returns its first result, a transaction can restart in any epoch.
        let started = transaction.take().filter(|transaction| transaction.results_returned > 0);
        let client = started.as_ref().map_or(&statement.keys.client, |started| &started.client_key).clone();
        let keys = TransactionKeys { forward: None, client };
        let mut transaction = match started {
            // A later snapshot would contain the effects of the transaction that this one repeats.
            Some(_)
                if matches!(
                    open.keys.status(&keys, &self.replica),
                    KeyStatus::OnHead | KeyStatus::Applied(_)
                ) =>
            {
                return self.abort_job(job, key_taken());
            }
            Some(transaction) => transaction,
            None => {
                let id = job.id;
                let Some(admitted) = open.admit(job, &keys, &self.replica) else { return self.end(id) };
                job = admitted;
                open.begin(job.id, keys.client)
            }
        };
        if let Err(rejection) = open.check_open(&transaction) {
            return self.abort_job(job, rejection);
        }
        if transaction.client_key.is_some() && !stored_results::has_capacity(&transaction.stored_results) {
            let message = "it has more statements than can be recorded under an idempotency key".to_owned();
            return self.abort_job(job, Rejection::TooLarge { message });
        }
        (transaction.security, transaction.listing) = (statement.security.clone(), statement.listing.clone());
        transaction.is_explicit = true;
        match open.choose_snapshot(&mut transaction, &statement, job.attempts.reruns > 0) {
            SnapshotState::Ready => {}
            SnapshotState::NeedsCheckpoint => {
                job.set_transaction(transaction);
                return self.preparing.push(job);
            }
            SnapshotState::Invalid(cause) => return self.abort(job, &transaction, &cause),
        }
        if job.attempts.is_long || transaction.needs_pool() || has_many_rows(&statement) {
            return self.move_to_pool(job, statement, transaction, actions);
        }
        let run_on = RunOn::SharedThreadUntil(self.host.budget());
        match transaction.run(&*self.host, &statement, run_on, &open.context) {
            Err(failed) if engine::is_budget_exceeded(&failed.error) => {
                transaction.discard_draft();
                self.move_to_pool(job, statement, transaction, actions);
            }
            result => self.finish(job, transaction, result.map_err(|failed| failed.error)),
        }
    }

    /// Puts a job back into the queue, because the writer has closed.
    pub(super) fn restore(&mut self, mut job: Job, transaction: Box<Transaction>) {
        job.return_transaction(transaction);
        self.requeue(job);
    }

    /// Handles the result of a statement that has run on its transaction's draft.
    pub(super) fn finish(
        &mut self,
        mut job: Job,
        mut transaction: Box<Transaction>,
        result: Result<WriteResult, ExecError>,
    ) {
        let open = self.open.as_mut().filter(|open| open.check_open(&transaction).is_ok());
        let (Some(open), Some(statement)) = (open, job.statement().cloned()) else {
            return self.restore(job, transaction);
        };
        if transaction.rebuild_error.is_some() {
            // Its draft is incomplete. The next run reports the cause.
            return self.rerun(job, transaction);
        }
        let authorized = statement
            .security
            .authorization
            .as_ref()
            .map_or(Ok(()), |authorization| authorization.check(Some(open.head.draft())));
        let mut result = match authorized.and(result) {
            Ok(result) => result,
            Err(error) => {
                open.respond(Waiter::new(job, Err(error)));
                return self.end(transaction.id);
            }
        };
        job.attempts.validations = result
            .builds
            .iter()
            .chain(&transaction.builds)
            .filter(|build| build.is_validation())
            .cloned()
            .collect();
        let (plan, now) = (statement.plan_hash(), self.host.now());
        let may_queue = matches!(job.kind, JobKind::Run { .. })
            && transaction.pinned_by.is_none()
            && statement.may_lock();
        let update_locks = if may_queue { open.contention.update_locks(plan, &result, now) } else { None };
        let update_locks = update_locks.as_ref();
        if update_locks.is_some() {
            result.reads.extend(&std::mem::take(&mut result.snapshot_reads));
        }
        let locks = update_locks.is_some() || result.reads.for_update().is_some() && statement.may_lock();
        if !transaction.is_writing && result.effects.is_empty() && !locks {
            return self.accept(job, &statement, transaction, result, update_locks);
        }
        if open.needs_checkpoint(&mut transaction, &result.reads) {
            job.attempts.suspended = Some((transaction, Box::new(result)));
            return self.preparing.push(job);
        }
        if let Err(cause) = open.validate_unlocked(&transaction) {
            return self.abort(job, &transaction, &cause);
        }
        if let Err(cause) = open.validate(&transaction, &result.reads, &result.effects) {
            return self.rerun_on_conflict(&cause, job, transaction, &result);
        }
        if open.has_token_collision(&transaction) {
            open.commit_renumbered_tokens(&result.effects, &statement.origin_with(&result.metadata));
            return self.rerun(job, transaction);
        }
        let earlier_reads = (!transaction.is_writing).then_some(&transaction.reads);
        let request = LockRequest { update_locks, earlier_reads, ..LockRequest::default() };
        let Some((wait, changes)) =
            open.blocker(&job, [&transaction.before, &transaction.draft], &mut result, request)
        else {
            transaction.is_writing = true;
            return self.accept(job, &statement, transaction, result, update_locks);
        };
        if self.reserve_queue_position(&mut job, &mut result, changes, &wait) && job.attempts.is_long {
            job.attempts.suspended = Some((transaction, Box::new(result)));
        } else {
            job.return_transaction(transaction);
        }
        self.wait(job, wait);
    }

    /// Makes a valid result part of its transaction.
    fn accept(
        &mut self,
        mut job: Job,
        statement: &Statement,
        mut transaction: Box<Transaction>,
        mut result: WriteResult,
        update_locks: Option<&IdBitmap>,
    ) {
        let Some(open) = &mut self.open else { return self.restore(job, transaction) };
        if let Err(message) = transaction.check_size(&result, open.head.draft()) {
            return self.abort_job(job, Rejection::TooLarge { message });
        }
        job.attempts.memory = None;
        if transaction.effects.is_empty() {
            let added = transaction.origin.metadata.take().unwrap_or_default();
            transaction.origin = statement.origin_with(&added).into_owned();
        }
        transaction.origin.add_metadata(&result.metadata);
        open.head.reserve(transaction.draft.next_node_id(), transaction.draft.next_relationship_id());
        if matches!(job.kind, JobKind::Write { .. }) {
            return self.commit_pooled(job, statement, transaction, result);
        }
        self.replica.record_allocation(result.added_bytes());
        // The transaction stays open, so its new tokens are committed now. Otherwise another one could take their ids.
        let tokens =
            result.effects.extract_if(.., |effect| matches!(effect, Effect::CreateToken { .. })).collect();
        if let Err(error) = open.commit_tokens(tokens, &transaction.origin) {
            return self.abort_job(job, Rejection::from_head(&error));
        }
        if statement.may_lock() {
            transaction.record_plan(statement.plan_hash(), update_locks.map(|_| &result.reads));
        }
        open.extend(&mut job, &mut transaction, &mut result, update_locks);
        self.woken.extend(open.locks.dequeue(job.id));
        transaction.authorizations.extend(statement.security.authorization.clone());
        transaction.authorizations.dedup_by(|a, b| Arc::ptr_eq(a, b));
        transaction.results_returned += 1;
        if transaction.client_key.is_some() {
            transaction.claims_key |= statement.claims_key;
            stored_results::record(
                statement.digest,
                statement.replay_scope(),
                &result,
                &mut transaction.stored_results,
            );
        }
        open.respond(Waiter { transaction: Some(transaction), ..Waiter::new(job, Ok(result)) });
    }
}
