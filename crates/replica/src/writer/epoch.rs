//! One epoch of the writer: the head, and everything else that is dropped when the epoch ends.

use std::sync::Arc;

use samyama_base::allocator::measured;
use samyama_base::panics::PanicId;
use samyama_exec::{ExecError, ReadSet};
use samyama_graph::{Effect, Graph, NodeId, RelationshipId};

use super::head::{Head, HeadError, Mark};
use super::history::History;
use super::job::{Job, JobKind, Refusal, Reply, Transaction, refuse, send};
use super::keys::{KeyStatus, KeysOnHead};
use super::locks::Locks;
use crate::answer;
use crate::engine::{Statement, WriteResult};
use crate::history::record::Origin;
use crate::host::{Host, find_in_place};
use crate::keys::{Keyed, TransactionKeys};
use crate::state::ReplicaState;

/// A job that has run and waits for the log. It is answered when everything on which its result rests is
/// applied.
pub struct Waiter {
    pub job: Job,
    /// The result of the job. None if another transaction with one of its keys is on the head. When that one
    /// is applied, the job runs again and finds the key taken.
    pub outcome: Option<Result<WriteResult, ExecError>>,
    /// The number of its transaction, if it has one in the log.
    pub number: Option<u64>,
    /// For a job without effects: the number of a later transaction of its session, in the same entry. If that one is
    /// applied, this job must not run again, because it would then run after it.
    pub followed_by: Option<u64>,
    /// The keys of its transaction.
    pub keys: TransactionKeys,
    /// The open transaction that goes back to the session.
    pub transaction: Option<Box<Transaction>>,
}

/// The lengths of the two lists of jobs that wait for the entry that is being filled.
#[derive(Clone, Copy)]
pub(super) struct Waiting {
    dependents: usize,
    waiters: usize,
}

impl Waiter {
    pub fn new(job: Job, outcome: Result<WriteResult, ExecError>) -> Self {
        Self { outcome: Some(outcome), ..Self::again(job) }
    }

    /// Makes a job wait until another transaction with its key is applied.
    fn again(job: Job) -> Self {
        Self {
            job,
            outcome: None,
            number: None,
            followed_by: None,
            keys: TransactionKeys::default(),
            transaction: None,
        }
    }

    /// Takes back a job of which nothing has taken effect. Returns the job, to run it again, if no result of
    /// its transaction has been answered yet. Otherwise refuses it, and the client is told that nothing was
    /// committed.
    pub fn into_job(self) -> Option<Job> {
        let Waiter { mut job, outcome, transaction, .. } = self;
        job.reply.is_proposed = false;
        if job.is_behind {
            // Its session hands it in again when the jobs before it are done.
            refuse(job, Refusal::Behind);
            return None;
        }
        let seen = match &job.kind {
            JobKind::Write { .. } | JobKind::Resolve { .. } => false,
            JobKind::Step { .. } => outcome.is_some() && transaction.is_none_or(|t| t.answered > 1),
            JobKind::Commit { .. } => true,
        };
        if seen {
            refuse(job, Refusal::LostBase);
            return None;
        }
        Some(job)
    }
}

/// Returns those of the jobs that may run again after a panic of the writer.
///
/// The jobs were part of the entry that was being filled, and one of them may have caused the panic. Each may
/// run once more. A job that comes here for the second time is refused, so that no statement can keep the
/// writer from its work.
pub(super) fn after_panic(waiters: Vec<Waiter>, id: PanicId) -> Vec<Waiter> {
    let mut again = Vec::with_capacity(waiters.len());
    for mut waiter in waiters {
        if std::mem::replace(&mut waiter.job.is_suspect, true) {
            refuse(waiter.job, Refusal::Panicked(id));
        } else {
            again.push(waiter);
        }
    }
    again
}

/// The next free ids and the numbers of tokens when a statement began, and the end of the ids that are
/// reserved for it. Tokens are the names of labels, relationship types and property keys.
#[derive(Clone, Copy)]
pub(super) struct Start {
    pub node: NodeId,
    pub relationship: RelationshipId,
    pub node_end: NodeId,
    pub relationship_end: RelationshipId,
    tokens: (u32, u32, u32),
}

impl Start {
    /// `used`: the numbers of node and relationship ids to reserve for the statement. Somewhat more are
    /// reserved.
    pub fn now(head: &Head, used: (u64, u64)) -> Self {
        let slack = |used: u64| if used == 0 { 0 } else { used + used / 8 + 16 };
        let (node, relationship) = (head.draft().next_node_id(), head.draft().next_relationship_id());
        Self {
            node,
            relationship,
            node_end: NodeId(node.0 + slack(used.0)),
            relationship_end: RelationshipId(relationship.0 + slack(used.1)),
            tokens: head.draft().token_counts(),
        }
    }
}

/// A statement that has to run on the pool. `run.rs` calls `engine::run_write` on the transaction's draft,
/// and then `pool_done`.
pub struct PoolRun {
    pub job: Job,
    pub statement: Arc<Statement>,
    pub transaction: Box<Transaction>,
    pub(super) start: Start,
}

/// Work that the core leaves to `run.rs`.
#[derive(Default)]
pub struct PendingActions {
    /// Statements that have to run on the pool.
    pub pool: Vec<PoolRun>,
}

/// One epoch of the writer.
pub struct OpenEpoch {
    pub head: Head,
    /// The number of the epoch on this node. Open transactions carry it, to notice that theirs has ended.
    pub generation: u64,
    pub(super) history: History,
    pub(super) locks: Locks<Job>,
    pub(super) keys: KeysOnHead,
    /// Jobs that wait for the entry that is being filled.
    pub waiters: Vec<Waiter>,
    /// Jobs that were done while the entry being filled was empty. They wait for the newest entry in flight.
    pub dependents: Vec<Waiter>,
}

impl OpenEpoch {
    pub(super) fn new(head: Head, generation: u64, retained_bytes_max: usize) -> Self {
        Self {
            history: History::new(head.number(), 2 * retained_bytes_max),
            head,
            generation,
            locks: Locks::default(),
            keys: KeysOnHead::new(retained_bytes_max),
            waiters: Vec::new(),
            dependents: Vec::new(),
        }
    }

    /// Keeps a job until everything that it may have seen is applied, and answers it then.
    pub(super) fn answer(&mut self, waiter: Waiter) {
        if self.head.batch_is_empty() { self.dependents.push(waiter) } else { self.waiters.push(waiter) }
    }

    /// Returns how many jobs wait, for [`OpenEpoch::tie_to_last_transaction`].
    pub(super) fn waiting(&self) -> Waiting {
        Waiting { dependents: self.dependents.len(), waiters: self.waiters.len() }
    }

    /// The jobs that have run since `before` are writes of one session, in their order. Lets those without effects share the
    /// outcome of the last transaction behind them.
    pub(super) fn tie_to_last_transaction(&mut self, before: Waiting) {
        let own = &self.waiters[before.waiters..];
        let Some(last) = own.iter().rposition(|waiter| waiter.number.is_some()) else { return };
        let (number, count) = (own[last].number, last + self.dependents.len() - before.dependents);
        self.waiters.splice(before.waiters..before.waiters, self.dependents.drain(before.dependents..));
        self.waiters[before.waiters..][..count].iter_mut().for_each(|waiter| waiter.followed_by = number);
    }

    /// Returns the job if it may take effect with these keys. Otherwise the job is answered, is refused, or
    /// has to wait.
    pub(super) fn admit(&mut self, job: Job, keys: &TransactionKeys, replica: &ReplicaState) -> Option<Job> {
        match self.keys.status(keys, replica) {
            KeyStatus::New => return Some(job),
            KeyStatus::OnHead => self.answer(Waiter::again(job)),
            KeyStatus::Applied(applied) => send(job.reply, Reply::Repeated(applied)),
            KeyStatus::Refused(refusal) => refuse(job, refusal),
        }
        None
    }

    /// Makes the effects since `mark` a transaction. Returns false if they are too large, and refuses the
    /// job.
    pub(super) fn commit_on_head(
        &mut self,
        job: Job,
        mark: Mark,
        result: WriteResult,
        effects: Arc<[Effect]>,
        keyed: Option<Keyed>,
        origin: &Origin,
    ) -> bool {
        match self.head.commit(mark, Arc::clone(&effects), keyed.as_ref(), origin) {
            Ok(number) => {
                self.committed(job, result, number, &effects, keyed);
                true
            }
            Err(error) => {
                refuse(job, Refusal::from_head(&error));
                false
            }
        }
    }

    /// Notes a transaction that has been put on the head. Its job waits for the entry.
    pub(super) fn committed(
        &mut self,
        job: Job,
        result: WriteResult,
        number: u64,
        effects: &Arc<[Effect]>,
        keyed: Option<Keyed>,
    ) {
        self.history.push(number, effects);
        let mut keys = TransactionKeys::default();
        if let Some(keyed) = keyed {
            self.keys.add(&keyed.keys, keyed.answers.len());
            keys = keyed.keys;
        }
        let (outcome, number) = (Some(Ok(result)), Some(number));
        self.waiters.push(Waiter { job, outcome, number, followed_by: None, keys, transaction: None });
    }

    /// Puts new tokens on the head, as a transaction of their own.
    pub(super) fn commit_tokens(&mut self, tokens: Vec<Effect>, origin: &Origin) -> Result<(), HeadError> {
        let effects: Arc<[Effect]> = tokens.into();
        let number = self.head.apply(Arc::clone(&effects), None, origin)?;
        self.history.push(number, &effects);
        Ok(())
    }

    /// Puts the transaction's draft on top of the current head, if nothing that the transaction has read has
    /// changed.
    pub(super) fn rebase(&mut self, transaction: &mut Transaction) -> Result<(), Refusal> {
        if transaction.generation != self.generation {
            return Err(Refusal::LostBase);
        }
        if transaction.is_based_on(self.head.number()) {
            return Ok(());
        }
        if transaction.answered > 0 && self.is_outdated(transaction) {
            return Err(outdated());
        }
        let before = self.head.draft().clone();
        let mut draft = before.clone();
        let (applied, bytes) =
            measured(|| transaction.effects.iter().try_for_each(|effect| draft.apply_uncommitted(effect)));
        applied.map_err(|error| Refusal::Outdated(format!("what it did no longer fits: {error}")))?;
        (transaction.draft_bytes, transaction.last_view) = (bytes, None);
        transaction.before = before;
        transaction.draft = draft;
        transaction.needs_rebuild = false;
        self.history.set_base(transaction.id, transaction.base());
        Ok(())
    }

    /// Returns true if something that a statement on the pool has read or used has changed meanwhile: data,
    /// ids or tokens.
    pub(super) fn stale(&self, transaction: &Transaction, start: &Start, result: &WriteResult) -> bool {
        let draft = &transaction.draft;
        let now = self.head.draft();
        let ids_taken =
            |used: u64, start: u64, end: u64, next: u64| used > start && used > end && next > end.max(start);
        if ids_taken(draft.next_node_id().0, start.node.0, start.node_end.0, now.next_node_id().0)
            || ids_taken(
                draft.next_relationship_id().0,
                start.relationship.0,
                start.relationship_end.0,
                now.next_relationship_id().0,
            )
        {
            return true;
        }
        if draft.token_counts() != start.tokens && now.token_counts() != start.tokens {
            return true;
        }
        self.is_outdated(transaction) || self.conflicts(&transaction.before, &result.reads, &result.effects)
    }

    /// Returns true if the statements that a transaction has run so far conflict with a later transaction.
    pub(super) fn is_outdated(&self, transaction: &Transaction) -> bool {
        self.conflicts(&transaction.before, &transaction.reads, &transaction.effects)
    }

    /// Returns true if a transaction after `before` has changed what these reads have found, or what these effects cost.
    /// The writer applies effects without limits on time and memory, so such statements have to run again.
    fn conflicts(&self, before: &Graph, reads: &ReadSet, effects: &[Effect]) -> bool {
        let now = self.head.draft();
        self.history.changed_since(before, reads, now)
            || before.transaction_number() != now.transaction_number()
                && find_in_place(effects.iter(), |effect| now.costs_more_than_on(before, effect)).is_some()
    }
}

/// Returns what the log has to say about the keys of an auto-commit statement, or None if it has no keys.
pub(super) fn keyed(
    on_head: &KeysOnHead,
    statement: &Statement,
    result: &WriteResult,
    host: &dyn Host,
) -> Option<Keyed> {
    let keys = statement.keys.clone();
    if keys.is_empty() {
        return None;
    }
    let mut answers = Vec::new();
    answer::record(statement.digest, statement.answer_scope(), result, &mut answers);
    Some(on_head.keyed(keys, answers.into(), host))
}

/// The refusal of a transaction whose reads have changed.
pub(super) fn outdated() -> Refusal {
    Refusal::Outdated("another transaction has changed what it had read; nothing of it was committed".into())
}
