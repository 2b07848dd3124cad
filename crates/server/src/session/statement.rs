//! Keeps a statement of a session: pending between RUN and its first PULL, then running on this node or on
//! another one.

use std::sync::Arc;
use std::time::{Duration, Instant};

use samyama_bolt::{Failure, TransactionOptions};
use samyama_exec::{CancelFlag, Counters, ExecError, Parameters};
use samyama_graph::{Digest, Map, Value};
use samyama_raft::{Leadership, LogIndex};
use tokio::sync::oneshot;

use super::BoltSession;
use super::admit::{Admitted, is_from_session};
use super::batches::after_some;
use super::composite::CompositeTransaction;
use super::options::Terms;
use super::relayed::Relayed;
use super::result::Rows;
use super::summary::Summary;
use crate::answer::Answered;
use crate::engine::{Program, Ran, Statement};
use crate::failures::of_execution;
use crate::forward::Seen;
use crate::keys::Keys;
use crate::lane::Reply;
use crate::naps::Naps;
use crate::plan_cache::Prepared;
use crate::security::Authority;
use crate::shared::Basis;
use crate::sources::Fetched;
use crate::submit::Submission;

/// A statement between RUN and its first PULL.
pub struct Pending {
    pub admitted: Admitted,
    /// The options that the client has sent, if the statement is a transaction of its own. They are needed to
    /// relay it.
    pub options: Option<TransactionOptions>,
    pub started: Instant,
    /// Receives the reply of the lane, if the statement was handed in together with the one before it.
    pub submitted: Option<oneshot::Receiver<Reply>>,
    /// What is known of the attempts to get it done, if it is an auto-commit write.
    pub submission: Submission,
    /// The rows that the client has received from a leader that is lost.
    pub seen: Seen,
}

/// A statement that runs or has run.
pub struct Running {
    pub prepared: Arc<Prepared>,
    pub terms: Arc<Terms>,
    pub rows: Rows,
    pub counters: Counters,
    pub profile: Option<Value>,
    /// The log index at which the statement took effect, or on which its result rests.
    pub index: LogIndex,
    /// The leader of that entry, if it is known.
    pub leader: Option<Leadership>,
    /// See [`Basis::staleness`].
    pub staleness: Option<Duration>,
    /// See [`Basis::is_confirmed`].
    pub is_confirmed: bool,
    /// Whether the statement is a read.
    pub read: bool,
    /// The user on whose behalf it runs.
    pub authority: Authority,
    /// Whether it was done before under the same key, and this is the first answer again.
    pub repeated: bool,
    /// The bookmark, if it covers other databases than the statement's own.
    pub bookmark: Option<Arc<str>>,
    /// The transaction on a composite database that ends with the last row.
    pub composite: Option<Arc<CompositeTransaction>>,
    pub started: Instant,
}

/// An open result.
pub enum ResultState {
    Pending(Box<Pending>),
    Running(Box<Running>),
    /// An auto-commit statement that another member runs.
    Relayed(Box<Relayed>),
    /// A statement of an explicit transaction on another member, by its number there.
    Remote {
        statement: usize,
    },
}

impl Pending {
    pub fn new(admitted: Admitted, options: Option<TransactionOptions>, started: Instant) -> Self {
        let submission = Submission::once(admitted.terms.deadline);
        Self { admitted, options, started, submitted: None, submission, seen: Seen::default() }
    }

    /// Returns whether the statement is many transactions (`CALL { } IN TRANSACTIONS`).
    pub fn is_many(&self) -> bool {
        self.admitted.prepared.plan.batched().is_some()
    }

    /// Makes the result of a read that rests on `basis`.
    pub fn running(self: Box<Self>, rows: Rows, basis: Basis) -> Box<Running> {
        let Pending { admitted: Admitted { prepared, terms, authority, .. }, started, .. } = *self;
        Box::new(Running {
            profile: rows.profile.clone(),
            rows,
            prepared,
            terms,
            counters: Counters::default(),
            index: basis.index,
            leader: basis.leader,
            staleness: basis.staleness,
            is_confirmed: basis.is_confirmed,
            read: true,
            authority,
            repeated: false,
            bookmark: None,
            composite: None,
            started,
        })
    }

    /// Makes the result of a statement that has run in the lane of this node.
    pub fn written(&self, ran: Ran, index: LogIndex, leader: Leadership) -> Running {
        let view = ran.entities.unwrap_or_default();
        let rows = Rows::buffered(ran.rows, view, Arc::clone(&self.admitted.terms.database.uuid));
        let done = self.done(rows, ran.counters, index);
        Running { profile: ran.profile, leader: Some(leader), ..done }
    }

    /// Makes a result of the first answer that was given under the same key.
    pub fn told_again(&self, answered: Answered, index: LogIndex) -> Running {
        let recalled = answered.recalled.with_uuid(Arc::clone(&self.admitted.terms.database.uuid));
        let rows = Rows::recalled(answered.rows, recalled);
        Running { repeated: true, ..self.done(rows, answered.counters, index) }
    }

    /// Makes the result of a write that took effect at `index`.
    pub fn done(&self, rows: Rows, counters: Counters, index: LogIndex) -> Running {
        Running {
            rows,
            profile: None,
            prepared: Arc::clone(&self.admitted.prepared),
            terms: Arc::clone(&self.admitted.terms),
            counters,
            index,
            leader: None,
            staleness: None,
            is_confirmed: false,
            read: false,
            authority: self.admitted.authority.clone(),
            repeated: false,
            bookmark: None,
            composite: None,
            started: self.started,
        }
    }
}

impl Running {
    /// Returns the failure for an error that comes while the rows are made.
    pub fn failure(&self, error: &ExecError) -> Failure {
        let failure = of_execution(error, self.terms.client_timeout);
        let follows_batches = self.prepared.plan.batched().is_some() && self.counters != Counters::default();
        if follows_batches { after_some(failure) } else { failure }
    }

    pub fn summary(&self, auto_commit: bool) -> Map {
        let profile = self.rows.profile.clone().or_else(|| self.profile.clone());
        let summary = Summary {
            plan: &self.prepared.plan,
            notifications: &self.prepared.notifications,
            terms: &self.terms,
            counters: self.counters,
            profile,
            any_row: self.rows.any,
            columns: self.prepared.fields.len(),
            index: self.index,
            leader: self.leader,
            staleness: self.staleness,
            is_confirmed: self.is_confirmed,
            read: self.read,
            authority: &self.authority,
            repeated: self.repeated,
            bookmark: self.bookmark.as_ref(),
            auto_commit,
            started: self.started,
        };
        summary.into_map()
    }
}

impl BoltSession {
    pub(super) fn statement(&self, pending: &Pending, transaction_ns: i128) -> Statement {
        self.statement_with(pending, self.new_cancel_flag(), transaction_ns)
    }

    pub(super) fn statement_with(
        &self,
        pending: &Pending,
        cancel: CancelFlag,
        transaction_ns: i128,
    ) -> Statement {
        let mut statement = self.statement_of(&pending.admitted, cancel, transaction_ns);
        // The statement was relayed to another member before this node came to lead.
        if let Some(note) = pending.submission.earlier_note() {
            statement.keys.relay = Some(note.key);
            statement.takes_key |= note.is_again;
        }
        statement
    }

    /// Makes the value that the engine runs.
    pub(super) fn statement_of(
        &self,
        admitted: &Admitted,
        cancel: CancelFlag,
        transaction_ns: i128,
    ) -> Statement {
        let Admitted { prepared, parameters, terms, authority, .. } = admitted;
        let client = admitted.owned_key();
        let digest = if client.is_some() { digest(admitted) } else { 0 };
        Statement {
            takes_key: client.is_some() || terms.relay.is_some_and(|note| note.is_again),
            keys: Keys { relay: terms.relay.map(|note| note.key), client },
            digest,
            program: Program::Prepared(Arc::clone(prepared)),
            parameters: Parameters { named: Arc::clone(parameters), literals: prepared.literals.to_vec() },
            memory_bytes_max: self.process.settings.query_memory_bytes_max,
            deadline: terms.deadline,
            exclusive_timeout: self.process.settings.exclusive_write_timeout,
            cancel,
            transaction_ns,
            services: Arc::clone(&terms.database.services),
            authority: authority.clone(),
            fetched: Fetched::default(),
            naps: Naps::default(),
        }
    }

    /// Returns the flag with which other tasks can end the statement that runs next.
    pub(super) fn new_cancel_flag(&self) -> CancelFlag {
        let cancel = CancelFlag::default();
        *self.interrupt.cancel.lock() = cancel.clone();
        if self.interrupt.is_raised() {
            cancel.raise();
        }
        cancel
    }
}

/// Returns a hash of a statement's text, parameters and user, to recognise the statement when it comes again. With
/// the user among them, nobody gets an answer that was given to somebody else.
pub(super) fn digest(admitted: &Admitted) -> u128 {
    let mut digest = Digest::default();
    digest.bytes(admitted.query.as_bytes());
    // What the session has added are hashes of passwords, which differ each time.
    for (key, value) in admitted.parameters.iter().filter(|(key, _)| !is_from_session(key)) {
        digest.bytes(key.as_bytes()).value(value);
    }
    if let Some(user) = &admitted.authority.user {
        digest.bytes(user.as_bytes());
    }
    digest.finish()
}
