//! Puts the effects of a transaction that has run on its own draft on the head.

use std::sync::Arc;

use samyama_graph::Effect;

use super::core::Core;
use super::epoch::{OpenEpoch, Waiter, keyed};
use super::head::HeadError;
use super::job::{Job, JobKind, Refusal, refuse};
use super::keys::KeyStatus;
use super::locks::{HeldChanges, LockRequest, LockWait};
use super::transaction::Transaction;
use crate::engine::{Statement, WriteResult};
use crate::keys::TransactionKeys;
use crate::state::ReplicaState;

impl OpenEpoch {
    fn check_commit(
        &mut self,
        transaction: &Transaction,
        keys: &TransactionKeys,
        replica: &ReplicaState,
    ) -> Result<(), Refusal> {
        self.check_open(transaction)?;
        match self.keys.status(keys, replica) {
            KeyStatus::New if replica.is_read_only() && !transaction.effects.is_empty() => {
                Err(Refusal::ReadOnly)
            }
            KeyStatus::New => {
                let mut all = transaction.authorizations.iter();
                all.try_for_each(|one| one.check(Some(self.head.draft()))).map_err(Refusal::Unauthorized)
            }
            // If the client runs the transaction again, it gets the answer of the one that has the key.
            KeyStatus::OnHead | KeyStatus::Applied(_) => Err(Refusal::Outdated(
                "one with the same key was committed meanwhile; nothing of this one was".into(),
            )),
            KeyStatus::Refused(refusal) => Err(refusal),
        }
    }

    /// Returns a transaction that has to commit first, because it has read the old state of what this one changes.
    fn earlier_reader(&self, transaction: &Transaction) -> Option<(LockWait, HeldChanges)> {
        if !self.locks.has_others(transaction.id) {
            return None;
        }
        let changes = HeldChanges::new(&transaction.effects, &transaction.before, &transaction.draft);
        let request = LockRequest { changes: Some(changes.borrowed()), ..LockRequest::default() };
        Some((self.locks.required_wait(transaction.id, &request)?, changes))
    }
}

impl Core {
    /// Commits an explicit transaction.
    pub(super) fn commit(&mut self, mut job: Job) {
        let Some(open) = &mut self.open else { return refuse(job, Refusal::LostBase) };
        let JobKind::Commit { transaction, forward } = &mut job.kind else { return };
        let (id, keys) =
            (job.id, TransactionKeys { forward: *forward, client: transaction.client_key.clone() });
        if let Err(refusal) = open.check_commit(transaction, &keys, &self.replica) {
            return self.give_up(job, refusal);
        }
        if !transaction.effects.is_empty() {
            if let Err(cause) = open.validate(&transaction.before, &transaction.reads, &transaction.effects) {
                let refusal = self.record_abort(transaction, &cause);
                return self.give_up(job, refusal);
            }
            if let Some((wait, changes)) = open.earlier_reader(transaction) {
                if job.attempts.waits > 0 && open.locks.is_granted(id) {
                    open.locks.enqueue(&mut job).changes = Some(changes);
                }
                return self.wait(job, wait);
            }
        }
        open.contention.review(transaction, self.host.now());
        if transaction.effects.is_empty() && !transaction.takes_key {
            open.answer(Waiter::new(job, Ok(WriteResult::default())));
            return self.end(id);
        }
        let effects: Arc<[Effect]> = std::mem::take(&mut transaction.effects).into();
        let answers = transaction.answers.as_slice().into();
        let keyed = (!keys.is_empty()).then(|| open.keys.keyed(keys, answers, &*self.host));
        match open.head.adopt(
            transaction.draft.clone(),
            Arc::clone(&effects),
            keyed.as_ref(),
            &transaction.origin,
        ) {
            Ok(number) => open.committed(job, WriteResult::default(), number, &effects, keyed),
            Err(error) => refuse(job, Refusal::from_head(&error)),
        }
        self.end(id);
    }

    /// Commits an auto-commit write that has run on the pool.
    pub(super) fn commit_pooled(
        &mut self,
        job: Job,
        statement: &Statement,
        mut transaction: Box<Transaction>,
        mut result: WriteResult,
    ) {
        let Some(open) = &mut self.open else { return self.requeue(job) };
        if !matches!(open.keys.status(&statement.keys, &self.replica), KeyStatus::New) {
            // Another transaction has taken its key meanwhile. The job runs again and gets the answer of that one.
            self.requeue(job);
        } else if result.effects.is_empty() && !statement.takes_key {
            open.answer(Waiter::new(job, Ok(result)));
        } else if self.replica.is_read_only() {
            refuse(job, Refusal::ReadOnly);
        } else {
            let effects: Arc<[Effect]> = std::mem::take(&mut result.effects).into();
            let keyed = keyed(&open.keys, statement, &result, &*self.host);
            let draft = std::mem::take(&mut transaction.draft);
            match open.head.adopt(draft, Arc::clone(&effects), keyed.as_ref(), &transaction.origin) {
                Ok(number) => open.committed(job, result, number, &effects, keyed),
                Err(error @ HeadError::TooLarge(_)) => refuse(job, Refusal::from_head(&error)),
                // A unique key was taken meanwhile, which the next run reports.
                Err(HeadError::Apply(_)) => return self.rerun(job, transaction),
            }
        }
        self.end(transaction.id);
    }
}
