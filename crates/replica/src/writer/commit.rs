//! Commits a transaction's draft to the head.

use samyama_exec::ReadSet;

use super::core::Core;
use super::epoch::{OpenEpoch, Waiter, key_record};
use super::head::HeadError;
use super::history::Effects;
use super::job::{Job, JobKind, Rejection, reject};
use super::keys::KeyStatus;
use super::locks::LockRequest;
use super::transaction::Transaction;
use crate::engine::{Statement, WriteResult};
use crate::keys::TransactionKeys;
use crate::limits::LIGHT_EFFECTS_MAX;
use crate::state::{ReplicaState, WriteOptions};

/// Repeats the session's check of the catalog, because a write may have run or waited for locks since then.
pub(super) fn catalog_rejection(options: &WriteOptions) -> Option<Rejection> {
    if options.may_be_closed {
        Some(Rejection::NotLeader)
    } else {
        options.is_read_only.then_some(Rejection::ReadOnly)
    }
}

/// A client retry receives the result of the transaction that holds the key.
pub(super) fn key_taken() -> Rejection {
    Rejection::Outdated(
        "a concurrent transaction committed with the same key; this one was not committed".into(),
    )
}

impl OpenEpoch {
    fn check_commit(
        &mut self,
        transaction: &Transaction,
        keys: &TransactionKeys,
        replica: &ReplicaState,
        options: &WriteOptions,
    ) -> Result<(), Rejection> {
        self.check_open(transaction)?;
        match self.keys.status(keys, replica) {
            KeyStatus::New
                if !transaction.effects.is_empty()
                    && let Some(rejection) = catalog_rejection(options) =>
            {
                Err(rejection)
            }
            KeyStatus::New => {
                let mut all = transaction.authorizations.iter();
                all.try_for_each(|authorization| authorization.check(Some(self.head.draft())))
                    .map_err(Rejection::Failed)
            }
            KeyStatus::OnHead | KeyStatus::Applied(_) => Err(key_taken()),
            KeyStatus::Rejected(rejection) => Err(rejection),
        }
    }
}

impl Core {
    /// Commits an explicit transaction.
    pub(super) fn commit(&mut self, mut job: Job) {
        let Some(open) = &mut self.open else { return reject(job, Rejection::SnapshotLost) };
        let JobKind::Commit { transaction, forward } = &mut job.kind else { return };
        let (id, keys) =
            (job.id, TransactionKeys { forward: *forward, client: transaction.client_key.clone() });
        let permit = self.replica.write_permit();
        if let Err(rejection) = open.check_commit(transaction, &keys, &self.replica, &permit.options) {
            return self.abort_job(job, rejection);
        }
        if let Some(error) = transaction.rebuild_error.take() {
            return self.abort_job(job, Rejection::Failed(error));
        }
        open.keys.track_running(keys.forward, &transaction.is_expired);
        if !transaction.effects.is_empty() {
            if open.needs_checkpoint(transaction, &ReadSet::default())
                || transaction.changes.is_none() && transaction.effects.len() > LIGHT_EFFECTS_MAX
            {
                return self.preparing.push(job);
            }
            if let Err(cause) = open.validate(transaction, &transaction.reads, &transaction.effects) {
                let rejection = self.record_abort(transaction, &cause);
                return self.abort_job(job, rejection);
            }
        }
        if !transaction.effects.is_empty() && open.locks.has_others(id) {
            let changes = open.held_changes(
                &mut transaction.changes,
                &transaction.effects,
                &transaction.before,
                &transaction.draft,
            );
            // A transaction that has read the old state of these changes has to commit first.
            let request = LockRequest { changes: Some(&changes), ..LockRequest::default() };
            if let Some(wait) = open.locks.required_wait(id, &request) {
                if job.is_overtaken_by(wait.holder) && open.locks.is_granted(id) {
                    open.locks.enqueue(&mut job).changes = Some(changes);
                }
                return self.wait(job, wait);
            }
        }
        if transaction.rebases == 0 && !job.attempts.is_merge_queued {
            open.contention.review(transaction, self.host.now());
        }
        if transaction.effects.is_empty() && !transaction.claims_key {
            let result = WriteResult { builds: transaction.builds.clone(), ..WriteResult::default() };
            open.respond(Waiter::new(job, Ok(result)));
            return self.end(id);
        }
        transaction.adopt_tokens(open.head.draft());
        let path = match open.plan_merge(&mut job.attempts, transaction) {
            Ok(path) => path,
            Err(deferral) => return self.defer(job, &deferral),
        };
        let result = WriteResult {
            builds: transaction.builds.clone(),
            changes: transaction.changes.take(),
            effects_bytes: transaction.changes_bytes,
            weight: transaction.weight,
            ..WriteResult::default()
        };
        let effects: Effects = std::mem::take(&mut transaction.effects).into();
        let stored_results = transaction.stored_results.as_slice().into();
        let key_record = (!keys.is_empty()).then(|| open.keys.key_record(keys, stored_results, &*self.host));
        match open.merge(&mut job.attempts, path, transaction, &effects, key_record.as_ref()) {
            Ok(number) => open.committed(job, result, number, &effects, key_record),
            Err(error) => reject(job, Rejection::from_head(&error)),
        }
        self.end(id);
    }

    /// Commits an auto-commit write that has run on the pool.
    pub(super) fn commit_pooled(
        &mut self,
        mut job: Job,
        statement: &Statement,
        mut transaction: Box<Transaction>,
        mut result: WriteResult,
    ) {
        let Some(open) = &mut self.open else { return self.requeue(job) };
        let permit = self.replica.write_permit();
        if !matches!(open.keys.status(&statement.keys, &self.replica), KeyStatus::New) {
            // Another transaction has claimed the key. The rerun receives that transaction's result.
            self.requeue(job);
        } else if result.effects.is_empty() && !statement.claims_key {
            open.respond(Waiter::new(job, Ok(result)));
        } else if let Some(rejection) = catalog_rejection(&permit.options) {
            reject(job, rejection);
        } else {
            transaction.changes_bytes = result.effects_bytes;
            transaction.weight = transaction.weight_with(&result);
            transaction.builds.append(&mut result.builds);
            let path = match open.plan_merge(&mut job.attempts, &mut transaction) {
                Ok(path) => path,
                Err(deferral) => {
                    job.attempts.suspended = Some((transaction, Box::new(result)));
                    return self.defer(job, &deferral);
                }
            };
            self.replica.record_allocation(result.added_bytes());
            result.builds.clone_from(&transaction.builds);
            let effects: Effects = std::mem::take(&mut result.effects).into();
            let key_record = key_record(&open.keys, statement, &result, &*self.host);
            match open.merge(&mut job.attempts, path, &transaction, &effects, key_record.as_ref()) {
                Ok(number) => open.committed(job, result, number, &effects, key_record),
                // A unique key was taken or a new constraint violated meanwhile, which the next run reports.
                Err(HeadError::Apply(_)) => return self.rerun(job, transaction),
                Err(error) => reject(job, Rejection::from_head(&error)),
            }
        }
        self.end(transaction.id);
    }
}
