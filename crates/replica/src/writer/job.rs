//! Writer requests and replies.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Instant;

use samyama_base::panics::{self, PanicId};
use samyama_exec::{ChangeSet, ExecError};
use samyama_graph::{SchemaBuild, View};
use samyama_memory::Reservation;
use samyama_raft::{Leadership, LogIndex};
use tokio::sync::oneshot;

use super::head::HeadError;
use super::transaction::{Transaction, describe_apply_error};
use crate::engine::{Statement, TransactionListing, WriteResult};
use crate::keys::{AppliedTransaction, ForwardKey};

/// The key of an exclusive lock.
#[derive(Clone, Copy, Debug)]
pub(super) enum LockKey {
    Entity(u64),
    UpdateLock(u64),
}

/// Job state that persists across attempts.
#[derive(Default)]
pub(super) struct AttemptState {
    /// Whether it runs on the pool.
    pub is_long: bool,
    /// The number of lock conflicts so far.
    pub waits: u32,
    /// The number of validation failures so far.
    pub reruns: u32,
    pub blocked_since: Option<Instant>,
    /// The key it last waited for.
    pub awaited_key: Option<LockKey>,
    /// A result from the pool that waits for a lock or for its rebase.
    pub suspended: Option<(Box<Transaction>, Box<WriteResult>)>,
    /// The memory of that result and of its pending lock.
    pub memory: Option<Reservation>,
    /// Constraint validations from the last run, which the next run continues incrementally.
    pub validations: Vec<Arc<SchemaBuild>>,
    /// See [`MergeQueue`](super::merge::MergeQueue).
    pub is_merge_queued: bool,
    pub merge_turn: Option<Arc<()>>,
    /// See [`ReplicaState::announce`](crate::state::ReplicaState::announce).
    pub upcoming: Option<Arc<View>>,
    /// Set when its locks expire. The lock table also uses a weak reference to it to detect dropped jobs.
    pub is_expired: Option<Arc<AtomicBool>>,
}

pub enum JobKind {
    /// An auto-commit write.
    Write { statement: Arc<Statement> },
    /// The RUN of a statement in an explicit transaction. The first one opens the transaction.
    Run { statement: Arc<Statement>, transaction: Option<Box<Transaction>> },
    /// The COMMIT of an explicit transaction.
    Commit {
        transaction: Box<Transaction>,
        /// The forwarding key, if the COMMIT was forwarded.
        forward: Option<ForwardKey>,
    },
    /// Ensures that no transaction with this key takes effect from now on. If one was applied before, the
    /// reply is [`Reply::Duplicate`].
    Resolve { key: ForwardKey },
}

/// Sends a job's reply to its session. Reports the panic if dropped during unwinding.
pub struct ReplySender {
    sender: Option<oneshot::Sender<Reply>>,
    /// Whether the transaction was proposed, after which only the log determines its outcome.
    pub(super) is_proposed: bool,
}

impl ReplySender {
    fn new(sender: oneshot::Sender<Reply>) -> Self {
        Self { sender: Some(sender), is_proposed: false }
    }

    /// Returns whether the receiver was dropped.
    pub fn is_closed(&self) -> bool {
        self.sender.as_ref().is_none_or(oneshot::Sender::is_closed)
    }

    /// # Errors
    /// Returns the reply if the receiver was dropped.
    pub fn send(mut self, reply: Reply) -> Result<(), Reply> {
        match self.sender.take() {
            Some(sender) => sender.send(reply),
            None => Err(reply),
        }
    }
}

impl Drop for ReplySender {
    fn drop(&mut self) {
        if let Some(sender) = self.sender.take()
            && std::thread::panicking()
        {
            let rejection =
                if self.is_proposed { Rejection::Unknown } else { Rejection::Panicked(panics::last()) };
            drop(sender.send(Reply::Rejected(rejection)));
        }
    }
}

/// The reply channels, in statement order.
pub type Receivers = VecDeque<oneshot::Receiver<Reply>>;

/// One request to the writer.
pub struct Job {
    pub kind: JobKind,
    pub reply: ReplySender,
    /// Whether it was part of the entry being filled when the writer panicked. It may have caused the panic.
    pub(super) is_suspect: bool,
    /// The id of its transaction. An auto-commit write or a first statement gets one when it first runs; until then it is 0.
    pub(super) id: u64,
    pub(super) attempts: AttemptState,
    /// When it started waiting for this node to become leader.
    pub(super) waiting_since: Option<Instant>,
    /// When a tick first saw it in the queue.
    pub(super) queued_since: Option<Instant>,
    /// Pipelined jobs that follow it in the same entry. They are rejected unless it completes.
    pub(super) successors: VecDeque<Job>,
    /// Whether it was pipelined after another job. The writer never reruns such a job, because its
    /// predecessor might not be rerun.
    pub(super) is_pipelined: bool,
}

impl Job {
    pub fn new(kind: JobKind) -> (Self, oneshot::Receiver<Reply>) {
        let (reply, receiver) = oneshot::channel();
        let (id, reply, successors) =
            (kind.transaction().map_or(0, Transaction::id), ReplySender::new(reply), VecDeque::new());
        let job = Self {
            kind,
            reply,
            is_suspect: false,
            id,
            attempts: AttemptState::default(),
            waiting_since: None,
            queued_since: None,
            successors,
            is_pipelined: false,
        };
        (job, receiver)
    }

    /// Chains a session's auto-commit writes so that each takes effect only if its predecessors do. Returns
    /// None if there are none.
    pub fn pipeline(statements: impl IntoIterator<Item = Arc<Statement>>) -> Option<(Self, Receivers)> {
        let mut jobs = statements.into_iter().map(|statement| Self::new(JobKind::Write { statement }));
        let (mut first, receiver) = jobs.next()?;
        let mut receivers = VecDeque::from([receiver]);
        for (mut job, receiver) in jobs {
            job.is_pipelined = true;
            first.successors.push_back(job);
            receivers.push_back(receiver);
        }
        Some((first, receivers))
    }

    pub(super) fn statement(&self) -> Option<&Arc<Statement>> {
        match &self.kind {
            JobKind::Write { statement } | JobKind::Run { statement, .. } => Some(statement),
            JobKind::Commit { .. } | JobKind::Resolve { .. } => None,
        }
    }

    pub(super) fn transaction(&self) -> Option<&Transaction> {
        self.kind.transaction().or(self.attempts.suspended.as_ref().map(|(transaction, _)| &**transaction))
    }

    /// Keeps an explicit transaction until its statement runs again. An auto-commit write gets a new one.
    pub(super) fn return_transaction(&mut self, mut transaction: Box<Transaction>) {
        transaction.discard_draft();
        self.set_transaction(transaction);
    }

    /// Like [`Job::return_transaction`], if the statement has not changed the draft.
    pub(super) fn set_transaction(&mut self, transaction: Box<Transaction>) {
        if let JobKind::Run { transaction: slot, .. } = &mut self.kind {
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
            (JobKind::Run { transaction: Some(transaction), .. }, None) => transaction.checkpoints.advance(),
            _ => {}
        }
    }

    /// Returns its SHOW TRANSACTIONS entry.
    pub(super) fn listing(&self) -> Option<&TransactionListing> {
        self.statement().map(|statement| &statement.listing).or(self.transaction().map(|open| &open.listing))
    }
}

impl JobKind {
    fn transaction(&self) -> Option<&Transaction> {
        match self {
            JobKind::Run { transaction, .. } => transaction.as_deref(),
            JobKind::Commit { transaction, .. } => Some(transaction),
            JobKind::Write { .. } | JobKind::Resolve { .. } => None,
        }
    }
}

/// A statement result whose dependencies are all applied.
pub struct JobResponse {
    pub outcome: Result<WriteResult, ExecError>,
    /// The log index at which its effects were applied, or that its result is based on.
    pub index: LogIndex,
    /// The leadership under which it ran.
    pub leader: Leadership,
    /// Whether this node provably was the leader when the statement ran, because an entry that was proposed
    /// afterward has committed. Otherwise the statement changed nothing, and the session confirms with a read index.
    pub is_leader_confirmed: bool,
    /// The open transaction, which goes back to its session. None if it has failed or ended.
    pub transaction: Option<Box<Transaction>>,
}

/// Why a job was rejected. Every variant except `Unknown` guarantees that it did not and will not commit.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Rejection {
    /// This node is not the leader.
    NotLeader,
    /// Leadership changed after the transaction began, so its base snapshot may be invalid.
    SnapshotLost,
    /// Data that the transaction depends on has changed. The string gives details.
    Outdated(String),
    /// Waiting would create a cycle in the wait-for graph.
    Deadlock,
    LockTimeout,
    /// The transaction was idle for too long while another one waited for its locks.
    IdleTimeout,
    /// The deadline of the statement has passed.
    TimedOut,
    /// It has passed during a wait for another transaction.
    TimedOutWaiting,
    /// The client cancelled the statement or disconnected.
    Cancelled,
    /// The queue is full.
    Overloaded,
    /// The job waited too long in the queue.
    QueueTimeout,
    /// The commit timeout expired before the last part of the entry was proposed.
    ReplicationTimeout,
    /// The forwarding key belongs to a process that no longer runs, or was resolved or dropped. Nothing may
    /// take effect under such a key.
    StaleKey,
    /// The idempotency key table is full and no key is old enough to evict.
    KeysFull,
    TooLarge {
        message: String,
    },
    /// The disk is full. The string describes the remedy.
    NoSpace(Arc<str>),
    /// The user lost privileges that the transaction ran with, or its draft could not be rebuilt.
    Failed(ExecError),
    /// An administrator has made the database read-only.
    ReadOnly,
    /// The preceding pipelined job did not complete or must be rerun. This job has no effect.
    Skipped,
    /// The writer or the statement panicked. The server log has details under this id.
    Panicked(PanicId),
    /// It was proposed, and its outcome could not be determined in time.
    Unknown,
}

impl Rejection {
    pub(super) fn from_head(error: &HeadError) -> Self {
        match error {
            HeadError::TooLarge(_) | HeadError::ChangesTooLarge => {
                Rejection::TooLarge { message: error.to_string() }
            }
            HeadError::NoMemory(error) => Rejection::Failed(error.clone()),
            HeadError::Apply(error) => Rejection::Outdated(describe_apply_error(error)),
        }
    }
}

pub enum Reply {
    Response(Box<JobResponse>),
    /// A transaction with one of the job's keys was applied before. This job changed nothing.
    Duplicate(AppliedTransaction),
    Rejected(Rejection),
}

/// Rejects a job and its pipelined successors.
pub fn reject(job: Job, rejection: Rejection) {
    send(job.reply, Reply::Rejected(rejection));
    for successor in job.successors {
        reject(successor, Rejection::Skipped);
    }
}

pub fn send(reply: ReplySender, message: Reply) {
    // The session may have closed.
    drop(reply.send(message));
}
