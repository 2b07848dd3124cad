//! What sessions hand to the writer, and what they get back.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Instant;

use samyama_base::panics::{self, PanicId};
use samyama_exec::{ChangeSet, ExecError, Reservation};
use samyama_graph::{SchemaBuild, View};
use samyama_raft::{Leadership, LogIndex};
use tokio::sync::oneshot;

use super::head::HeadError;
use super::transaction::{Transaction, why_inapplicable};
use crate::engine::{Statement, TransactionListing, WriteResult};
use crate::keys::{AppliedTransaction, ForwardKey};

/// What only one transaction can hold at a time.
#[derive(Clone, Copy, Debug)]
pub(super) enum LockKey {
    Entity(u64),
    UpdateLock(u64),
}

/// What a job remembers from one attempt to the next.
#[derive(Default)]
pub(super) struct AttemptState {
    /// Whether it runs on the pool.
    pub is_long: bool,
    /// How often its result has met a lock.
    pub waits: u32,
    /// How often its result has failed validation.
    pub reruns: u32,
    pub blocked_since: Option<Instant>,
    /// The key for which it has waited last.
    pub wanted: Option<LockKey>,
    /// A result from the pool that waits for a lock or for its rebase.
    pub suspended: Option<(Box<Transaction>, Box<WriteResult>)>,
    /// The memory of that result and of its pending lock.
    pub memory: Option<Reservation>,
    /// The validations of constraints that its last run has done, so that the next one only has to catch up.
    pub validations: Vec<Arc<SchemaBuild>>,
    /// See [`MergeQueue`](super::merge::MergeQueue).
    pub has_asked_to_merge: bool,
    pub merge_turn: Option<Arc<()>>,
    /// See [`ReplicaState::announce`](crate::state::ReplicaState::announce).
    pub upcoming: Option<Arc<View>>,
    /// Set when it has lost its locks. The lock table also sees from its weak reference whether the job still exists.
    pub is_expired: Option<Arc<AtomicBool>>,
}

/// What a job asks the writer to do.
pub enum JobKind {
    /// An auto-commit write.
    Write { statement: Arc<Statement> },
    /// A statement of an explicit transaction. The first one opens the transaction.
    Step { statement: Arc<Statement>, transaction: Option<Box<Transaction>> },
    /// The COMMIT of an explicit transaction.
    Commit {
        transaction: Box<Transaction>,
        /// The key that the forwarding member has drawn, if the COMMIT was forwarded.
        forward: Option<ForwardKey>,
    },
    /// Makes sure that no transaction with this key takes effect from now on. If one was applied before, the
    /// reply is [`Reply::Repeated`].
    Resolve { key: ForwardKey },
}

/// Sends the reply of a job to its session. If it is dropped without a reply during a panic, it tells the
/// session about the panic.
pub struct Requester {
    sender: Option<oneshot::Sender<Reply>>,
    /// Whether the job's transaction was handed to the log. Then only the log can say what becomes of it.
    pub(super) is_proposed: bool,
}

impl Requester {
    fn new(sender: oneshot::Sender<Reply>) -> Self {
        Self { sender: Some(sender), is_proposed: false }
    }

    /// Returns true if nobody waits for the reply.
    pub fn is_closed(&self) -> bool {
        self.sender.as_ref().is_none_or(oneshot::Sender::is_closed)
    }

    /// # Errors
    /// Returns the reply if nobody waits for it.
    pub fn send(mut self, reply: Reply) -> Result<(), Reply> {
        match self.sender.take() {
            Some(sender) => sender.send(reply),
            None => Err(reply),
        }
    }
}

impl Drop for Requester {
    fn drop(&mut self) {
        if let Some(sender) = self.sender.take()
            && std::thread::panicking()
        {
            let refusal = if self.is_proposed { Refusal::Unknown } else { Refusal::Panicked(panics::last()) };
            drop(sender.send(Reply::Refused(refusal)));
        }
    }
}

/// The channels on which the replies come, in the order of the statements.
pub type Receivers = VecDeque<oneshot::Receiver<Reply>>;

/// One request to the writer.
pub struct Job {
    pub kind: JobKind,
    pub reply: Requester,
    /// Whether it was part of the entry being filled when the writer panicked. It may have caused the panic.
    pub(super) is_suspect: bool,
    /// The id of its transaction. An auto-commit write or a first statement gets one when it first runs; until then it is 0.
    pub(super) id: u64,
    pub(super) attempts: AttemptState,
    /// Since when it has been waiting for this node to lead.
    pub(super) waits_since: Option<Instant>,
    /// Since when it has been waiting for its turn. It is set by the first tick that finds the job in the
    /// queue.
    pub(super) queued_since: Option<Instant>,
    /// Jobs that run right after it, in the same entry, if it runs to its end. Otherwise they are refused.
    pub(super) behind: VecDeque<Job>,
    /// Whether it stood behind another job. The writer never runs such a job again by itself, because the job
    /// before it may not run again.
    pub(super) is_behind: bool,
}

impl Job {
    pub fn new(kind: JobKind) -> (Self, oneshot::Receiver<Reply>) {
        let (reply, receiver) = oneshot::channel();
        let (id, reply, behind) =
            (kind.transaction().map_or(0, Transaction::id), Requester::new(reply), VecDeque::new());
        let job = Self {
            kind,
            reply,
            is_suspect: false,
            id,
            attempts: AttemptState::default(),
            waits_since: None,
            queued_since: None,
            behind,
            is_behind: false,
        };
        (job, receiver)
    }

    /// Makes one job of the auto-commit writes of a session, of which each takes effect only if those before
    /// it have. Returns None if there are none.
    pub fn in_order(statements: impl IntoIterator<Item = Arc<Statement>>) -> Option<(Self, Receivers)> {
        let mut jobs = statements.into_iter().map(|statement| Self::new(JobKind::Write { statement }));
        let (mut first, receiver) = jobs.next()?;
        let mut receivers = VecDeque::from([receiver]);
        for (mut job, receiver) in jobs {
            job.is_behind = true;
            first.behind.push_back(job);
            receivers.push_back(receiver);
        }
        Some((first, receivers))
    }

    pub(super) fn statement(&self) -> Option<&Arc<Statement>> {
        match &self.kind {
            JobKind::Write { statement } | JobKind::Step { statement, .. } => Some(statement),
            JobKind::Commit { .. } | JobKind::Resolve { .. } => None,
        }
    }

    pub(super) fn transaction(&self) -> Option<&Transaction> {
        self.kind.transaction().or(self.attempts.suspended.as_ref().map(|(transaction, _)| &**transaction))
    }

    /// Keeps an explicit transaction until its statement runs again. An auto-commit write gets a new one.
    pub(super) fn put_back(&mut self, mut transaction: Box<Transaction>) {
        transaction.discard_draft();
        self.keep(transaction);
    }

    /// Like [`Job::put_back`], if the statement has not changed the draft.
    pub(super) fn keep(&mut self, transaction: Box<Transaction>) {
        if let JobKind::Step { transaction: slot, .. } = &mut self.kind {
            *slot = Some(transaction);
        }
    }

    /// Returns whether it has to wait again, for a younger transaction. There are only finitely many older ones.
    pub(super) fn is_overtaken_by(&self, holder: u64) -> bool {
        self.attempts.waits > 0 && holder > self.id
    }

    /// Does the part of its validation and its commit that belongs on the pool.
    pub(super) fn prepare(&mut self, entries_max: usize) {
        match (&mut self.kind, &mut self.attempts.suspended) {
            (JobKind::Commit { transaction, .. }, _) => {
                transaction.checkpoints.advance();
                transaction.finish_rebase(&[]);
                let Transaction { changes, effects, before, draft, .. } = &mut **transaction;
                changes.get_or_insert_with(|| ChangeSet::new(effects, before, draft, entries_max));
            }
            (_, Some((transaction, result))) => {
                transaction.checkpoints.advance();
                transaction.finish_rebase(&result.effects);
            }
            (JobKind::Step { transaction: Some(transaction), .. }, None) => transaction.checkpoints.advance(),
            _ => {}
        }
    }

    /// Returns how its session lists it.
    pub(super) fn listing(&self) -> Option<&TransactionListing> {
        self.statement().map(|statement| &statement.listing).or(self.transaction().map(|open| &open.listing))
    }
}

impl JobKind {
    fn transaction(&self) -> Option<&Transaction> {
        match self {
            JobKind::Step { transaction, .. } => transaction.as_deref(),
            JobKind::Commit { transaction, .. } => Some(transaction),
            JobKind::Write { .. } | JobKind::Resolve { .. } => None,
        }
    }
}

/// The result of a statement. Everything on which it rests is applied.
pub struct Answer {
    pub outcome: Result<WriteResult, ExecError>,
    /// The log index at which its effects were applied, or on which its result rests.
    pub index: LogIndex,
    /// The leadership under which it has run.
    pub leader: Leadership,
    /// Whether it is certain that this node led when the statement ran. That is so if its own entry, or one
    /// for which it waited, was committed afterwards. If not, nothing was pending, and a session that has to
    /// be sure asks for a read index.
    pub proven: bool,
    /// The open transaction, which goes back to its session. None if it has failed or ended.
    pub transaction: Option<Box<Transaction>>,
}

/// Why a job has no answer. With every reason except `Unknown` it is certain that nothing was committed and
/// nothing will be.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Refusal {
    /// This node does not lead. Another one may.
    NotLeader,
    /// Leadership has changed since the transaction began, so the graph on which it rests may be gone.
    LostBase,
    /// The transaction rests on something that has changed. The text says more.
    Outdated(String),
    /// The transaction would wait for itself, by way of other transactions.
    Deadlock,
    /// The statement has waited too long for a lock.
    LockTimeout,
    /// The transaction was idle for too long while another one waited for its locks.
    IdleTimeout,
    /// The deadline of the statement has passed.
    TimedOut,
    /// The client has cancelled the statement or has gone away.
    Cancelled,
    /// Too many jobs wait in the queue.
    Overloaded,
    /// The job has waited too long for its turn.
    NoTurn,
    /// The forwarding key belongs to a process that no longer runs, or was resolved or dropped. Nothing may take
    /// effect under such a key.
    KeyStale,
    /// The table of idempotency keys is full, and all of them are too young to be forgotten.
    KeysFull,
    TooLarge {
        what: String,
    },
    /// The disk is full. The text says what to do.
    NoRoom(Arc<str>),
    /// The user no longer has the rights with which the transaction has run, or its draft could not be rebuilt.
    Failed(ExecError),
    /// An administrator has made the database read-only.
    ReadOnly,
    /// The job before it did not run to its end, or has to run again. Nothing of this one takes effect.
    Behind,
    /// A bug of Samyama made the writer or the statement panic. The node's log describes it under this id.
    Panicked(PanicId),
    /// It was proposed, and its outcome could not be found out in time.
    Unknown,
}

impl Refusal {
    pub(super) fn from_head(error: &HeadError) -> Self {
        match error {
            HeadError::TooLarge(_) => Refusal::TooLarge { what: error.to_string() },
            HeadError::Apply(error) => Refusal::Outdated(why_inapplicable(error)),
        }
    }
}

/// What a session gets back for a job.
pub enum Reply {
    Answer(Box<Answer>),
    /// A transaction with one of the job's keys was applied before. This job changed nothing.
    Repeated(AppliedTransaction),
    Refused(Refusal),
}

/// Refuses a job and all jobs behind it.
pub fn refuse(job: Job, refusal: Refusal) {
    send(job.reply, Reply::Refused(refusal));
    for behind in job.behind {
        refuse(behind, Refusal::Behind);
    }
}

pub fn send(reply: Requester, message: Reply) {
    // A session that has gone away needs no answer.
    drop(reply.send(message));
}
