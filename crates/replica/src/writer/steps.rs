//! Explicit transactions in the writer. Each statement runs on its transaction's draft and locks what it
//! changes. COMMIT puts the effects on the head, if nothing that the transaction has read has changed.

use std::sync::Arc;
use std::time::Duration;

use samyama_base::allocator::measured;
use samyama_exec::{ExecError, ReadSet};
use samyama_graph::{Draft, Effect};

use super::core::{Core, run_here};
use super::epoch::{PendingActions, Start, Waiter, outdated};
use super::history::{added_bytes, effects_bytes};
use super::job::{Job, JobKind, Refusal, Reply, Transaction, refuse, send};
use super::keys::KeyStatus;
use crate::answer;
use crate::engine::{self, WriteResult};
use crate::history::record::Origin;
use crate::keys::TransactionKeys;
use crate::limits::{POOL_CONFLICTS_MAX, TRANSACTION_EFFECTS_MAX};

impl Core {
    /// Begins a transaction on the current head.
    pub(super) fn new_transaction(&mut self, client_key: Option<Arc<str>>) -> Box<Transaction> {
        let id = self.next_transaction;
        self.next_transaction += 1;
        let (generation, draft) = match &self.open {
            Some(open) => (open.generation, open.head.draft().clone()),
            None => (0, Draft::default()),
        };
        Box::new(Transaction {
            id,
            generation,
            before: draft.clone(),
            draft,
            effects: Vec::new(),
            reads: ReadSet::default(),
            answered: 0,
            needs_rebuild: false,
            run_time: Duration::ZERO,
            client_key,
            takes_key: false,
            answers: Vec::new(),
            authorizations: Vec::new(),
            changes_bytes: 0,
            draft_bytes: 0,
            last_view: None,
            origin: Origin::default(),
        })
    }

    /// Runs a statement of an explicit transaction, on the transaction's own draft.
    pub(super) fn step(&mut self, mut job: Job, todo: &mut PendingActions) {
        let JobKind::Step { statement, transaction } = &mut job.kind else { return };
        let (statement, transaction) = (Arc::clone(statement), transaction.take());
        let client = statement.keys.client.clone();
        let mut transaction = match (transaction, &client) {
            (Some(transaction), _) => transaction,
            (None, None) => self.new_transaction(None),
            (None, Some(_)) => {
                let Some(open) = &mut self.open else { return self.requeue(job) };
                let keys = TransactionKeys { forward: None, client: client.clone() };
                let Some(admitted) = open.admit(job, &keys, &self.replica) else { return };
                job = admitted;
                self.new_transaction(client)
            }
        };
        let Some(open) = &mut self.open else { return self.restore(job, transaction) };
        if transaction.client_key.is_some() && !answer::has_room(&transaction.answers) {
            self.end(transaction.id);
            let what = "it has more statements than are remembered with an idempotency key".to_owned();
            return refuse(job, Refusal::TooLarge { what });
        }
        if let Err(refusal) = open.rebase(&mut transaction) {
            self.end(transaction.id);
            return refuse(job, refusal);
        }
        let last_resort = job.conflicts >= POOL_CONFLICTS_MAX;
        let start = Start::now(&open.head, (0, 0));
        transaction.draft.reserve_ids(start.node, start.relationship);
        let began = self.host.now();
        let result = run_here(&*self.host, &statement, &mut transaction.draft, last_resort);
        transaction.run_time += self.host.now() - began;
        match result {
            Err(failed) if engine::is_budget_spent(&failed.error) => self
                .handle(transaction.is_heavy(), |core| core.move_to_pool(job, statement, transaction, todo)),
            result => self.finish(job, transaction, start, result.map_err(|failed| failed.error), todo),
        }
    }

    /// Gives a transaction back to its job and runs the job.
    pub(super) fn restore_and_run(
        &mut self,
        mut job: Job,
        transaction: Box<Transaction>,
        todo: &mut PendingActions,
    ) {
        if let JobKind::Step { transaction: slot, .. } = &mut job.kind {
            *slot = Some(transaction);
        }
        self.step(job, todo);
    }

    /// Puts a job back into the queue, because the writer has closed. The job keeps its transaction only if one
    /// of its statements was answered; otherwise the transaction begins again.
    pub(super) fn restore(&mut self, mut job: Job, transaction: Box<Transaction>) {
        if let JobKind::Step { transaction: slot, .. } = &mut job.kind
            && transaction.answered > 0
        {
            *slot = Some(transaction);
        }
        self.requeue(job);
    }

    /// Handles the result of a statement that has run on its transaction's draft. Everything that it has read
    /// is unchanged on the head.
    pub(super) fn finish(
        &mut self,
        job: Job,
        mut transaction: Box<Transaction>,
        start: Start,
        result: Result<WriteResult, ExecError>,
        todo: &mut PendingActions,
    ) {
        let Some(open) = &mut self.open else { return self.restore(job, transaction) };
        let authorization = job.statement().and_then(|statement| statement.security.authorization.clone());
        let authorized = authorization.as_ref().map_or(Ok(()), |one| one.check(Some(open.head.draft())));
        transaction.authorizations.extend(authorization);
        transaction.authorizations.dedup_by(|one, other| Arc::ptr_eq(one, other));
        let mut result = match authorized.and(result) {
            Ok(result) => result,
            Err(error) => {
                // A failed statement ends its transaction.
                open.answer(Waiter::new(job, Err(error)));
                return self.end(transaction.id);
            }
        };
        let mut effects = std::mem::take(&mut result.effects);
        if !effects.is_empty()
            && let Some(holder) = open.locks.met_by(
                Some(transaction.id),
                &effects,
                Some((&[&transaction.reads, &result.reads], &transaction.before)),
                open.head.draft(),
            )
        {
            return self.park_behind(holder, job, transaction);
        }
        if transaction.effects.len() + effects.len() > TRANSACTION_EFFECTS_MAX {
            self.end(transaction.id);
            return refuse(
                job,
                Refusal::TooLarge { what: format!("it has more than {TRANSACTION_EFFECTS_MAX} changes") },
            );
        }
        self.replica.note_allocated(added_bytes(result.draft_bytes, &effects));
        // From here on the history keeps all later effects for this transaction, including those of its own
        // new tokens.
        open.history.set_base(transaction.id, transaction.base());
        if let Some(statement) = job.statement().filter(|_| transaction.effects.is_empty()) {
            let added = transaction.origin.metadata.take().unwrap_or_default();
            transaction.origin = statement.origin_with(&added).into_owned();
        }
        transaction.origin.add_metadata(&result.metadata);
        let (node, relationship) =
            (transaction.draft.next_node_id(), transaction.draft.next_relationship_id());
        open.head.reserve(node.max(start.node), relationship.max(start.relationship));
        if matches!(job.kind, JobKind::Write { .. }) {
            transaction.effects = effects;
            return self.commit_pooled(job, transaction, result, todo);
        }
        // The transaction stays open, so its new tokens are committed now. Otherwise another one could take their ids.
        let tokens: Vec<_> =
            effects.extract_if(.., |effect| matches!(effect, Effect::CreateToken { .. })).collect();
        if !tokens.is_empty()
            && let Err(error) = open.commit_tokens(tokens, &transaction.origin)
        {
            self.end(transaction.id);
            return refuse(job, Refusal::Outdated(format!("its new names could not be given: {error}")));
        }
        transaction.reads.extend(&result.reads);
        transaction.effects.extend(effects.iter().cloned());
        transaction.changes_bytes += effects_bytes(&effects);
        let ((), dropped_bytes) = measured(|| transaction.last_view.clone_from(&result.entities));
        transaction.draft_bytes += result.draft_bytes + dropped_bytes;
        if !effects.is_empty() && job.statement().is_none_or(|statement| statement.may_lock()) {
            let seen = (&transaction.reads, &transaction.before);
            open.locks.add(transaction.id, seen, effects.into(), self.host.now());
            self.blocker = Some(transaction.id);
        }
        transaction.answered += 1;
        if transaction.client_key.is_some()
            && let Some(statement) = job.statement()
        {
            transaction.takes_key |= statement.takes_key;
            answer::record(statement.digest, statement.answer_scope(), &result, &mut transaction.answers);
        }
        open.answer(Waiter { transaction: Some(transaction), ..Waiter::new(job, Ok(result)) });
    }

    /// Makes a statement wait for the transaction whose lock it meets. It runs again when that lock ends.
    fn park_behind(&mut self, holder: u64, mut job: Job, mut transaction: Box<Transaction>) {
        let Some(open) = &mut self.open else { return self.restore(job, transaction) };
        let waiter = open.locks.holds(transaction.id).then_some(transaction.id);
        if waiter.is_some_and(|waiter| open.locks.closes_cycle(waiter, holder)) {
            self.end(transaction.id);
            return refuse(job, Refusal::Deadlock);
        }
        // Nobody is charged for the changes of a statement while it waits.
        (transaction.needs_rebuild, transaction.draft) = (true, transaction.before.clone());
        if let JobKind::Step { transaction: slot, .. } = &mut job.kind {
            *slot = Some(transaction);
        }
        self.blocker = Some(holder);
        open.locks.park(holder, waiter, job);
    }

    /// Commits an explicit transaction.
    pub(super) fn commit(&mut self, job: Job) {
        let Job { kind: JobKind::Commit { transaction, forward }, reply, .. } = job else { return };
        let (id, generation) = (transaction.id, transaction.generation);
        let Some(open) = self.open.as_mut().filter(|open| open.generation == generation) else {
            return send(reply, Reply::Refused(Refusal::LostBase));
        };
        let keys = TransactionKeys { forward, client: transaction.client_key.clone() };
        let refusal = match open.keys.status(&keys, &self.replica) {
            KeyStatus::New if self.replica.is_read_only() && !transaction.effects.is_empty() => {
                Some(Refusal::ReadOnly)
            }
            KeyStatus::New => {
                let mut checks =
                    transaction.authorizations.iter().map(|one| one.check(Some(open.head.draft())));
                checks.find_map(Result::err).map(Refusal::Unauthorized)
            }
            // If the client runs the transaction again, it gets the answer of the one that has the key.
            KeyStatus::OnHead | KeyStatus::Applied(_) => Some(taken_key()),
            KeyStatus::Refused(refusal) => Some(refusal),
        };
        if let Some(refusal) = refusal {
            self.end(id);
            return send(reply, Reply::Refused(refusal));
        }
        if !transaction.effects.is_empty() && open.is_outdated(&transaction) {
            self.end(id);
            return send(reply, Reply::Refused(outdated()));
        }
        let effects: Arc<[Effect]> = transaction.effects.clone().into();
        let answers = transaction.answers.as_slice().into();
        let draft = (!transaction.needs_rebuild).then(|| transaction.draft.clone());
        let (takes_key, origin) = (transaction.takes_key, transaction.origin.clone());
        let job = Job::committing(transaction, forward, reply);
        if effects.is_empty() && !takes_key {
            open.answer(Waiter::new(job, Ok(WriteResult::default())));
            return self.end(id);
        }
        let keyed = (!keys.is_empty()).then(|| open.keys.keyed(keys, answers, &*self.host));
        let applied = match draft {
            Some(draft) => open.head.adopt(draft, Arc::clone(&effects), keyed.as_ref(), &origin),
            None => open.head.apply(Arc::clone(&effects), keyed.as_ref(), &origin),
        };
        match applied {
            Ok(number) => open.committed(job, WriteResult::default(), number, &effects, keyed),
            Err(error) => refuse(job, Refusal::from_head(&error)),
        }
        self.end(id);
    }
}

/// The refusal of a transaction whose key was taken by another one before its COMMIT.
fn taken_key() -> Refusal {
    Refusal::Outdated("one with the same key was committed meanwhile; nothing of this one was".into())
}
