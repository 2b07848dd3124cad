//! One epoch of the writer: the head, and everything else that is dropped when the epoch ends.

use std::sync::Arc;

use samyama_base::panics::PanicId;
use samyama_exec::{ChangeSet, ExecError, IdAllocator};
use samyama_graph::{Draft, Effect};

use super::contention::Contention;
use super::head::{Head, HeadError, Savepoint};
use super::history::{Effects, History, RetainedEffects};
use super::job::{Job, JobKind, Rejection, Reply, reject, send};
use super::keys::{KeyStatus, PendingKeys};
use super::locks::{HeldChanges, LockSettings, Locks};
use super::merge::MergeQueue;
use super::transaction::Transaction;
use crate::engine::{Statement, WriteContext, WriteResult, effects_bytes};
use crate::history::record::Origin;
use crate::host::Host;
use crate::keys::{KeyRecord, TransactionKeys};
use crate::state::ReplicaState;
use crate::stored_results;

/// An executed job awaiting replication. It gets its response once everything its result depends on is
/// applied.
pub struct Waiter {
    pub job: Job,
    /// The result of the job. None if another transaction with one of its keys is on the head. When that one
    /// is applied, the job runs again and finds the key taken.
    pub outcome: Option<Result<WriteResult, ExecError>>,
    /// The number of its transaction, if it has one in the log.
    pub number: Option<u64>,
    /// For a job without effects: the number of a later transaction of its session, in the same entry. If
    /// that one is applied, this job must not run again, because it would then run after it.
    pub followed_by: Option<u64>,
    /// Whether it ran before the entry that it waits for was proposed. Only then does the commit of that entry prove
    /// that no later leader had committed anything when the job ran.
    pub precedes_entry: bool,
    /// The keys of its transaction.
    pub keys: TransactionKeys,
    /// The open transaction that goes back to the session.
    pub transaction: Option<Box<Transaction>>,
}

/// The lengths of the two waiter lists for the pending entry.
#[derive(Clone, Copy)]
pub(super) struct Waiting {
    dependents: usize,
    waiters: usize,
}

impl Waiter {
    pub fn new(job: Job, outcome: Result<WriteResult, ExecError>) -> Self {
        Self { outcome: Some(outcome), ..Self::retry(job) }
    }

    /// Makes a job wait until another transaction with its key is applied.
    fn retry(job: Job) -> Self {
        Self {
            job,
            outcome: None,
            number: None,
            followed_by: None,
            precedes_entry: true,
            keys: TransactionKeys::default(),
            transaction: None,
        }
    }

    /// Recovers a job that had no effect. Returns it for a rerun if its transaction has not returned any
    /// results yet. Otherwise rejects it as not committed.
    pub fn into_job(self) -> Option<Job> {
        let Waiter { mut job, outcome, transaction, .. } = self;
        job.reply.is_proposed = false;
        if job.is_pipelined {
            // Its session resubmits it after its predecessors complete.
            reject(job, Rejection::Skipped);
            return None;
        }
        let has_returned_results = match &job.kind {
            JobKind::Write { .. } | JobKind::Resolve { .. } => false,
            JobKind::Run { .. } => outcome.is_some() && transaction.is_none_or(|t| t.results_returned > 1),
            JobKind::Commit { .. } => true,
        };
        if has_returned_results {
            reject(job, Rejection::SnapshotLost);
            return None;
        }
        Some(job)
    }
}

/// Returns the jobs that may be rerun after a writer panic.
///
/// Any job in the pending entry may have caused the panic. Each gets one retry and is rejected after a second
/// panic, so that no statement can stall the writer.
pub(super) fn retain_retryable(waiters: Vec<Waiter>, id: PanicId) -> Vec<Waiter> {
    let mut retries = Vec::with_capacity(waiters.len());
    for mut waiter in waiters {
        if std::mem::replace(&mut waiter.job.is_suspect, true) {
            reject(waiter.job, Rejection::Panicked(id));
        } else {
            retries.push(waiter);
        }
    }
    retries
}

/// A statement that has to run on the pool.
pub struct PoolRun {
    pub job: Job,
    pub statement: Arc<Statement>,
    pub transaction: Box<Transaction>,
    pub context: WriteContext,
}

/// Work that the core leaves to `run.rs`.
#[derive(Default)]
pub struct PendingActions {
    pub pool: Vec<PoolRun>,
}

pub struct OpenEpoch {
    pub head: Head,
    /// The local epoch counter, which open transactions use to detect that their epoch ended.
    pub generation: u64,
    pub(super) history: History,
    pub(super) locks: Locks,
    pub(super) contention: Contention,
    pub(super) merges: MergeQueue,
    pub(super) context: WriteContext,
    pub(super) keys: PendingKeys,
    /// Jobs waiting for the pending entry.
    pub waiters: Vec<Waiter>,
    /// Jobs that completed while the pending entry was empty. They wait for the latest in-flight entry.
    pub dependents: Vec<Waiter>,
}

impl OpenEpoch {
    pub(super) fn new(
        head: Head,
        generation: u64,
        retained_bytes_max: usize,
        settings: LockSettings,
    ) -> Self {
        Self {
            history: History::new(head.number(), settings.validation_log_bytes_max),
            context: WriteContext {
                ids: IdAllocator::after(head.draft()),
                read_set_entries_max: settings.read_set_entries_max,
            },
            contention: Contention::new(settings.update_lock_window),
            merges: MergeQueue::default(),
            head,
            generation,
            locks: Locks::new(settings),
            keys: PendingKeys::new(retained_bytes_max),
            waiters: Vec::new(),
            dependents: Vec::new(),
        }
    }

    /// Returns the changes of a statement or a transaction for the lock table. `known` caches their list.
    pub(super) fn held_changes(
        &self,
        known: &mut Option<ChangeSet>,
        effects: &[Effect],
        before: &Draft,
        after: &Draft,
    ) -> HeldChanges {
        let set = known
            .get_or_insert_with(|| ChangeSet::new(effects, before, after, self.context.read_set_entries_max));
        HeldChanges { set: set.clone(), before: before.view(), after: after.view() }
    }

    /// Defers a job's response until everything it may have read is applied.
    pub(super) fn respond(&mut self, waiter: Waiter) {
        if self.head.batch_is_empty() { self.dependents.push(waiter) } else { self.waiters.push(waiter) }
    }

    /// Returns how many jobs wait, for [`OpenEpoch::tie_to_last_transaction`].
    pub(super) fn waiting(&self) -> Waiting {
        Waiting { dependents: self.dependents.len(), waiters: self.waiters.len() }
    }

    /// The jobs run since `before` are one session's pipelined writes. Ties those without effects to the
    /// outcome of the last transaction that follows them.
    pub(super) fn tie_to_last_transaction(&mut self, before: Waiting) {
        let session_waiters = &self.waiters[before.waiters..];
        let Some(last) = session_waiters.iter().rposition(|waiter| waiter.number.is_some()) else { return };
        let (number, count) =
            (session_waiters[last].number, last + self.dependents.len() - before.dependents);
        self.waiters.splice(before.waiters..before.waiters, self.dependents.drain(before.dependents..));
        self.waiters[before.waiters..][..count].iter_mut().for_each(|waiter| waiter.followed_by = number);
    }

    /// Returns the job if it may take effect with these keys. Otherwise the job is completed, rejected or
    /// parked.
    pub(super) fn admit(&mut self, job: Job, keys: &TransactionKeys, replica: &ReplicaState) -> Option<Job> {
        match self.keys.status(keys, replica) {
            KeyStatus::New => return Some(job),
            KeyStatus::OnHead => self.respond(Waiter::retry(job)),
            KeyStatus::Applied(applied) => send(job.reply, Reply::Duplicate(applied)),
            KeyStatus::Rejected(rejection) => reject(job, rejection),
        }
        None
    }

    /// Commits the effects since `savepoint` to the head. If they are too large, rejects the job and returns
    /// false.
    pub(super) fn commit_on_head(
        &mut self,
        job: Job,
        savepoint: Savepoint,
        result: WriteResult,
        effects: Effects,
        key_record: Option<KeyRecord>,
        origin: &Origin,
    ) -> bool {
        match self.head.commit(savepoint, Arc::clone(&effects), key_record.as_ref(), origin) {
            Ok(number) => {
                self.committed(job, result, number, &effects, key_record);
                true
            }
            Err(error) => {
                reject(job, Rejection::from_head(&error));
                false
            }
        }
    }

    /// Records a transaction that was merged into the head. Its job waits for the entry.
    pub(super) fn committed(
        &mut self,
        job: Job,
        mut result: WriteResult,
        number: u64,
        effects: &Effects,
        key_record: Option<KeyRecord>,
    ) {
        self.history.unregister(job.id);
        let commit = RetainedEffects {
            effects: Arc::clone(effects),
            bytes: result.effects_bytes,
            weight: result.weight,
        };
        self.history.push(number, commit, result.changes.take());
        let mut keys = TransactionKeys::default();
        if let Some(key_record) = key_record {
            self.keys.add(&key_record.keys, key_record.stored_results.len());
            keys = key_record.keys;
        }
        self.waiters.push(Waiter { number: Some(number), keys, ..Waiter::new(job, Ok(result)) });
    }

    /// Commits new tokens to the head in a separate transaction.
    pub(super) fn commit_tokens(&mut self, tokens: Vec<Effect>, origin: &Origin) -> Result<(), HeadError> {
        if tokens.is_empty() {
            return Ok(());
        }
        let effects: Effects = tokens.into();
        let number = self.head.apply(Arc::clone(&effects), None, origin)?;
        let (bytes, weight) = (effects_bytes(&effects), effects.len());
        self.history.push(number, RetainedEffects { effects, bytes, weight }, None);
        Ok(())
    }
}

/// Returns the key metadata to log for an auto-commit statement, if it has keys.
pub(super) fn key_record(
    pending: &PendingKeys,
    statement: &Statement,
    result: &WriteResult,
    host: &dyn Host,
) -> Option<KeyRecord> {
    let keys = statement.keys.clone();
    if keys.is_empty() {
        return None;
    }
    let mut stored_results = Vec::new();
    stored_results::record(statement.digest, statement.replay_scope(), result, &mut stored_results);
    Some(pending.key_record(keys, stored_results.into(), host))
}
