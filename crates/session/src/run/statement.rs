//! Statement states: pending between RUN and the first PULL, then running locally or remotely.

use std::sync::Arc;
use std::time::{Duration, Instant};

use samyama_api::{Failure, TransactionOptions};
use samyama_base::clock::microseconds;
use samyama_exec::expression::map_bytes;
use samyama_exec::{
    CancelFlag, CompletedWaits, Counters, ExecError, GraphQuery, Notification, PlanKind, Resources, RunState,
    SecurityContext,
};
use samyama_graph::{Digest, Map, Value};
use samyama_memory::{Consumer, Reservation};
use samyama_raft::{Leadership, LogIndex};
use samyama_replica::engine::{Program, Statement, WriteResult};
use samyama_replica::history::record::{Origin, OriginConnection};
use samyama_replica::keys::TransactionKeys;
use samyama_replica::state::ReadPosition;
use samyama_replica::stored_results::StoredResult;
use samyama_replica::submit::Submission;
use samyama_replica::writer::Reply;
use tokio::sync::oneshot;

use super::ClientSession;
use super::batches::after_committed_batches;
use super::composite::CompositeTransaction;
use super::composite::location::Remote;
use super::forwarded::Forwarded;
use super::result::Rows;
use super::summary::Summary;
use crate::admit::options::TransactionSettings;
use crate::admit::{Admitted, is_from_session};
use crate::compile::plan_cache::Prepared;
use crate::failures::from_exec_error;
use crate::forward::RecordDigest;
use crate::limits::{COMMAND_BYTES_FREE, READY_ROWS_BYTES_FREE};
use crate::security::principal::Principal;

/// A statement between RUN and its first PULL.
pub struct Pending {
    pub admitted: Admitted,
    /// The client's options for an auto-commit statement, needed for forwarding.
    pub options: Option<TransactionOptions>,
    pub started: Instant,
    /// Receives the writer's reply if the statement was submitted with its predecessor.
    pub submitted: Option<oneshot::Receiver<Reply>>,
    /// The retry state of an auto-commit write.
    pub submission: Submission,
    /// The rows that the client received from a previous leader.
    pub seen: RecordDigest,
}

/// A running or completed statement.
pub struct Running {
    pub prepared: Arc<Prepared>,
    pub settings: Arc<TransactionSettings>,
    pub rows: Rows,
    pub counters: Counters,
    pub profile: Option<Value>,
    /// The log index at which the statement took effect, or that its result is based on.
    pub index: LogIndex,
    /// The leader of that entry, if it is known.
    pub leader: Option<Leadership>,
    /// See [`ReadPosition::staleness`].
    pub staleness: Option<Duration>,
    /// See [`ReadPosition::is_confirmed`].
    pub is_confirmed: bool,
    pub read: bool,
    /// The user on whose behalf it runs.
    pub security: SecurityContext,
    /// Whether this is a replay of a stored result.
    pub is_replay: bool,
    /// The bookmark, if it covers databases other than the statement's own.
    pub bookmark: Option<Arc<str>>,
    /// The transaction on a composite database that ends with the last row.
    pub composite: Option<Arc<CompositeTransaction>>,
    pub started: Instant,
    /// An execution warning, in addition to the plan's warnings.
    pub warning: Option<Box<Notification>>,
    /// The memory of its request, and of the rows that were ready when it started.
    pub charges: (Arc<Reservation>, Option<Reservation>),
}

/// An open result.
pub(super) enum ResultState {
    Pending(Box<Pending>),
    Running(Box<Running>),
    /// An auto-commit statement that another member runs.
    Forwarded(Box<Forwarded>),
    /// A statement of a forwarded explicit transaction, by its position in the transcript.
    Remote {
        statement: usize,
    },
    /// A statement that `proxy.rs` has sent to another member, with its connection unless an explicit transaction has that.
    Proxied {
        qid: i64,
        auto_commit: Option<Box<Remote>>,
        settings: Arc<TransactionSettings>,
    },
}

impl Pending {
    pub fn new(admitted: Admitted, options: Option<TransactionOptions>, started: Instant) -> Self {
        let submission = Submission::auto_commit(admitted.settings.deadline);
        Self { admitted, options, started, submitted: None, submission, seen: RecordDigest::default() }
    }

    /// Returns whether the statement runs in several transactions (`CALL { } IN TRANSACTIONS`).
    pub fn is_batched(&self) -> bool {
        self.admitted.prepared.plan.is_batched()
    }

    /// Creates the result of a read at `position`.
    pub fn into_running(self: Box<Self>, rows: Rows, position: ReadPosition) -> Box<Running> {
        let Pending { admitted: Admitted { prepared, settings, security, charge, .. }, started, .. } = *self;
        Box::new(Running {
            profile: rows.profile.clone(),
            rows,
            prepared,
            settings,
            counters: Counters::default(),
            index: position.index,
            leader: position.leader,
            staleness: position.staleness,
            is_confirmed: position.is_confirmed,
            read: true,
            security,
            is_replay: false,
            bookmark: None,
            composite: None,
            started,
            warning: None,
            charges: (charge, None),
        })
    }

    /// Creates the result of a statement that ran on the local writer.
    pub fn finish_write(&self, result: WriteResult, index: LogIndex, leader: Leadership) -> Running {
        let view = result.entities.unwrap_or_default();
        let mut rows = Rows::buffered(result.rows, view, Arc::clone(&self.admitted.settings.database.uuid));
        rows.reserved = result.rows_memory;
        let done = self.finish_at(rows, result.counters, index);
        Running { profile: result.profile, leader: Some(leader), ..done }
    }

    /// Replays the result stored under the same key.
    pub fn replay(&self, stored: StoredResult, index: LogIndex) -> Running {
        let stored_entities =
            stored.stored_entities.with_uuid(Arc::clone(&self.admitted.settings.database.uuid));
        let Admitted { prepared, settings, security, .. } = &self.admitted;
        // Without an idempotency key this is still the first request, which a member has forwarded again.
        let is_visible = settings.client_key.is_none()
            || prepared.fields.is_empty()
            || security.read_scope().covers(stored.scope)
            || security.exact_scope() == stored.scope;
        let rows = Rows::from_stored(stored.rows.filter(|_| is_visible), stored_entities);
        Running { is_replay: true, ..self.finish_at(rows, stored.counters, index) }
    }

    /// Creates the result of a write that took effect at `index`.
    pub fn finish_at(&self, rows: Rows, counters: Counters, index: LogIndex) -> Running {
        Running {
            rows,
            profile: None,
            prepared: Arc::clone(&self.admitted.prepared),
            settings: Arc::clone(&self.admitted.settings),
            counters,
            index,
            leader: None,
            staleness: None,
            is_confirmed: false,
            read: false,
            security: self.admitted.security.clone(),
            is_replay: false,
            bookmark: None,
            composite: None,
            started: self.started,
            warning: None,
            charges: (Arc::clone(&self.admitted.charge), None),
        }
    }
}

impl Running {
    /// Charges for the buffered rows. This cannot fail for a committed write.
    pub fn charge_rows(&mut self, is_committed: bool) -> Result<(), Failure> {
        if self.rows.is_reserved() {
            return Ok(());
        }
        let (database, bytes) = (&self.settings.database, self.rows.ready_bytes());
        // Values that share their parts take their full size only when they are sent, so the node cannot measure them yet.
        if bytes > READY_ROWS_BYTES_FREE && (!is_committed || self.prepared.plan.is_batched()) {
            self.rows.reserved =
                Some(database.memory.reserve(Consumer::Result, bytes).map_err(|error| self.failure(&error))?);
            return Ok(());
        }
        self.charges.1 =
            Some(if is_committed { database.memory.force_reserve(bytes) } else { database.charge(bytes)? });
        Ok(())
    }

    /// Converts an error raised while producing rows.
    pub fn failure(&self, error: &ExecError) -> Failure {
        let failure = from_exec_error(error, self.settings.client_timeout);
        if self.follows_batches() { after_committed_batches(failure) } else { failure }
    }

    /// Returns whether the statement has committed changes in batches.
    pub fn follows_batches(&self) -> bool {
        self.prepared.plan.is_batched() && self.counters != Counters::default()
    }

    pub fn summary(&self, auto_commit: bool) -> Map {
        let profile = self.rows.profile.clone().or_else(|| self.profile.clone());
        let summary = Summary {
            plan: &self.prepared.plan,
            notifications: &self.prepared.notifications,
            warning: self.warning.as_deref(),
            settings: &self.settings,
            counters: self.counters,
            profile,
            has_rows: self.rows.has_rows,
            columns: self.prepared.fields.len(),
            index: self.index,
            leader: self.leader,
            staleness: self.staleness,
            is_confirmed: self.is_confirmed,
            read: self.read,
            security: &self.security,
            is_replay: self.is_replay,
            bookmark: self.bookmark.as_ref(),
            auto_commit,
            started: self.started,
        };
        summary.into_map()
    }
}

impl ClientSession {
    pub(super) fn statement(&self, pending: &Pending, transaction_ns: i128) -> Statement {
        self.statement_with(pending, self.new_cancel_flag(), transaction_ns)
    }

    pub(super) fn statement_with(
        &self,
        pending: &Pending,
        cancel: CancelFlag,
        transaction_ns: i128,
    ) -> Statement {
        let mut statement = self.build_statement(&pending.admitted, cancel, transaction_ns);
        // The statement was forwarded to another member before this node became leader.
        if let Some(forwarding) = pending.submission.retry_metadata() {
            statement.keys.forward = Some(forwarding.key);
            statement.claims_key |= forwarding.is_retry;
        }
        statement
    }

    pub(super) fn build_statement(
        &self,
        admitted: &Admitted,
        cancel: CancelFlag,
        transaction_ns: i128,
    ) -> Statement {
        let Admitted { prepared, parameters, settings, security, .. } = admitted;
        let registration = &self.client.registration;
        let number = registration.set_local(&settings.database.replica);
        let inherited_ns = settings.is_subquery.then(|| GraphQuery::clocks_ns(parameters)).flatten();
        let mut waits = CompletedWaits::default();
        if self.client.info.forwarded_by.is_some() {
            waits.run = RunState::forwarded(parameters);
        }
        let client = admitted.user_scoped_key();
        let digest = if client.is_some() { digest(admitted) } else { 0 };
        Statement {
            // A read-only user needs no key and must not be able to fill the key table.
            claims_key: (client.is_some() && security.may_change_graph())
                || settings.forward.is_some_and(|forwarding| forwarding.is_retry),
            keys: TransactionKeys { forward: settings.forward.map(|forwarding| forwarding.key), client },
            digest,
            program: Program::Cached(Arc::<Prepared>::clone(prepared)),
            parameters: prepared.bind(parameters),
            memory_bytes_max: self.client.node_context.settings.query_memory_bytes_max,
            deadline: settings.deadline,
            isolation: settings.isolation,
            listing: if settings.read_only { Default::default() } else { registration.listing(number) },
            cancel,
            transaction_ns: inherited_ns.map_or(transaction_ns, |(_, transaction_ns)| transaction_ns),
            statement_ns: inherited_ns.map(|(statement_ns, _)| statement_ns),
            resources: match prepared.plan.administration() {
                // An operator must be able to drop a database or lock out a user when the memory is full.
                Some(_) if prepared.memory_bytes + map_bytes(parameters) <= COMMAND_BYTES_FREE => {
                    Arc::new(Resources { memory: None, ..(*settings.database.resources).clone() })
                }
                _ => Arc::clone(&settings.database.resources),
            },
            security: security.clone(),
            waits,
            origin: (prepared.plan.kind() != PlanKind::Read)
                .then(|| Box::new(self.origin(admitted, transaction_ns))),
        }
    }

    fn origin(&self, Admitted { settings, security, .. }: &Admitted, transaction_ns: i128) -> Origin {
        let (client, logged_in) = (&self.client, self.client.identity.principal().user());
        Origin {
            user: security.user.clone(),
            impersonator: logged_in
                .filter(|_| settings.impersonated.is_some())
                .map(|user| Arc::clone(&user.name)),
            metadata: settings.metadata.clone(),
            connection: OriginConnection {
                node: client.node_context.settings.node,
                start_us: microseconds(transaction_ns),
                is_bolt: !matches!(client.identity.principal(), Principal::Embedded),
                client: client.info.peer.filter(|_| client.info.forwarded_by.is_none()),
            },
        }
    }

    pub(super) fn new_cancel_flag(&self) -> CancelFlag {
        let cancel = CancelFlag::default();
        *self.client.interrupt.cancel.lock() = cancel.clone();
        if self.client.interrupt.is_raised() {
            cancel.raise();
        }
        cancel
    }
}

/// Hashes a statement's text, parameters and user to recognize a retry. Including the user prevents replaying
/// another user's result.
pub(super) fn digest(admitted: &Admitted) -> u128 {
    let mut digest = Digest::default();
    digest.bytes(admitted.query.as_bytes());
    // Skip the password hashes added by the session, which differ on every attempt.
    for (key, value) in admitted.parameters.iter().filter(|(key, _)| !is_from_session(key)) {
        digest.bytes(key.as_bytes()).value(value);
    }
    if let Some(user) = &admitted.security.user_id {
        digest.bytes(user.as_bytes());
    }
    digest.finish()
}
