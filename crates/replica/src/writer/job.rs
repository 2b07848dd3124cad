//! What sessions hand to the writer, and what they get back.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::{Duration, Instant};

use samyama_base::panics::{self, PanicId};
use samyama_exec::{Authorization, ExecError, ReadSet};
use samyama_graph::{Draft, Effect, View};
use samyama_raft::{Leadership, LogIndex};
use tokio::sync::oneshot;

use super::head::HeadError;
use crate::engine::{Statement, WriteResult};
use crate::history::record::Origin;
use crate::keys::{AppliedTransaction, ForwardKey};
use crate::limits::{LIGHT_EFFECTS_MAX, LIGHT_READS_BYTES_MAX, LIGHT_RUN_TIME_MAX};

/// An open explicit transaction. Between statements its session keeps it; during a statement the writer has it.
pub struct Transaction {
    pub(super) id: u64,
    /// The number of the epoch to which it belongs. When that epoch ends, the transaction cannot go on.
    pub(super) generation: u64,
    /// The head on which its draft rests, without any change of this transaction.
    pub(super) before: Draft,
    /// The graph with the changes of this transaction.
    pub(super) draft: Draft,
    /// The changes of its statements so far.
    pub(super) effects: Vec<Effect>,
    /// Everything that its statements have read so far.
    pub(super) reads: ReadSet,
    /// The number of its statements that have been answered. Their results are known outside the writer.
    pub(super) answered: u32,
    /// The draft contains changes of a statement that was taken back, so it has to be built again.
    pub(super) needs_rebuild: bool,
    /// How long its statements have run.
    pub(super) run_time: Duration,
    /// The client's idempotency key.
    pub(super) client_key: Option<Arc<str>>,
    /// What its statements were answered so far (`crate::answer`). It is kept only with an idempotency key.
    pub(super) answers: Vec<u8>,
    /// The decisions that have admitted its statements. All of them must still hold at COMMIT.
    pub(super) authorizations: Vec<Arc<dyn Authorization>>,
    /// An estimate of the memory that its changes take.
    pub(super) changes_bytes: usize,
    /// The measured memory of the pages that `draft` does not share with `before`. A change of one value copies a whole page.
    pub(super) draft_bytes: isize,
    /// The view for the rows of the last statement. The next one copies pages from it, and dropping it then shows what that has freed.
    pub(super) last_view: Option<View>,
    /// Whether its idempotency key is recorded even if it changes nothing.
    pub(super) takes_key: bool,
    /// Who runs it, as its first write has said, with the metadata that its statements have added.
    pub(super) origin: Origin,
}

impl Transaction {
    /// Returns whether its draft needs no rebase on the graph after transaction `number`.
    pub(super) fn is_based_on(&self, number: u64) -> bool {
        !self.needs_rebuild && self.base() == number
    }

    /// Returns whether validating it and applying its effects again may take too long for a serving thread.
    pub(super) fn is_heavy(&self) -> bool {
        self.run_time > LIGHT_RUN_TIME_MAX
            || self.effects.len() > LIGHT_EFFECTS_MAX
            || self.reads.memory_bytes() > LIGHT_READS_BYTES_MAX
    }

    /// Estimates the memory that it keeps between two statements. A lock has a second copy of the reads.
    pub fn memory_bytes(&self) -> usize {
        let growth = self.draft.size_bytes().saturating_sub(self.before.size_bytes()) as usize;
        self.changes_bytes.max(growth).max(self.draft_bytes.try_into().unwrap_or(0))
            + 2 * self.reads.memory_bytes()
            + self.answers.capacity()
    }

    pub fn id(&self) -> u64 {
        self.id
    }

    /// Returns the number of the last transaction on which its draft rests.
    pub(super) fn base(&self) -> u64 {
        self.before.transaction_number()
    }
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
    /// How often it has run on the pool and met a conflict.
    pub(super) conflicts: u32,
    /// Since when it has been waiting for this node to lead.
    pub(super) waits_since: Option<Instant>,
    /// Since when it has been waiting for its turn. It is set by the first tick that finds the job in the
    /// queue.
    pub(super) queued_since: Option<Instant>,
    /// The numbers of node and relationship ids that its last run on the pool has used. The next run reserves
    /// as many.
    pub(super) used: (u64, u64),
    /// Jobs that run right after it, in the same entry, if it runs to its end. Otherwise they are refused.
    pub(super) behind: VecDeque<Job>,
    /// Whether it stood behind another job. The writer never runs such a job again by itself, because the job
    /// before it may not run again.
    pub(super) is_behind: bool,
}

impl Job {
    pub fn new(kind: JobKind) -> (Self, oneshot::Receiver<Reply>) {
        let (reply, receiver) = oneshot::channel();
        (Self::with_reply(kind, Requester::new(reply)), receiver)
    }

    fn with_reply(kind: JobKind, reply: Requester) -> Self {
        let behind = VecDeque::new();
        Self {
            kind,
            reply,
            is_suspect: false,
            conflicts: 0,
            waits_since: None,
            queued_since: None,
            used: (0, 0),
            behind,
            is_behind: false,
        }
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

    /// Puts the job of a COMMIT together again from its parts.
    pub(super) fn committing(
        transaction: Box<Transaction>,
        forward: Option<ForwardKey>,
        reply: Requester,
    ) -> Self {
        Self::with_reply(JobKind::Commit { transaction, forward }, reply)
    }

    pub(super) fn statement(&self) -> Option<&Arc<Statement>> {
        match &self.kind {
            JobKind::Write { statement } | JobKind::Step { statement, .. } => Some(statement),
            JobKind::Commit { .. } | JobKind::Resolve { .. } => None,
        }
    }

    pub(super) fn transaction(&self) -> Option<&Transaction> {
        match &self.kind {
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
    /// The user no longer has the rights with which the transaction has run.
    Unauthorized(ExecError),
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
            HeadError::Apply(_) => Refusal::Outdated(format!("what it did no longer fits: {error}")),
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
