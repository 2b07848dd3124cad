//! The sessions of this node and what they are doing, for SHOW TRANSACTIONS, TERMINATE TRANSACTIONS and
//! dbms.listConnections.
//!
//! Each session records its activity in a [`SessionRegistration`] with its own lock, so sessions do not
//! contend. The registry is local to this node. A forwarded statement is listed both here and on the leader.

mod listings;

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{BuildHasher, RandomState};
use std::ops::Range;
use std::sync::atomic::{AtomicI64, AtomicU64, Ordering};
use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use samyama_api::{ConnectionInfo, Failure, TransactionOptions};
use samyama_base::clock::now_ns;
use samyama_exec::expression::map_bytes;
use samyama_graph::Map;
use samyama_replica::catalog::SharedCatalog;
use samyama_replica::engine::TransactionListing;
use samyama_replica::state::ReplicaState;

use super::interrupt::Interrupt;
use super::resources::UndoLog;
use crate::failures::invalid;
use crate::limits::{CLOSE_GRACE, METADATA_BYTES_MAX};
use crate::security::principal::Principal;
use crate::security::{AuditedChange, redaction};
use crate::shares::connections::ClientConnection;

#[derive(Default)]
pub struct SessionRegistry {
    next_connection: AtomicU64,
    next_transaction: AtomicU64,
    open: Mutex<BTreeMap<u64, Arc<SessionActivity>>>,
}

/// A session's current activity.
struct SessionActivity {
    connection: u64,
    /// A random id that is unique across the cluster. [`SessionRegistration::abort`] changes it.
    id: Arc<AtomicI64>,
    info: Arc<ConnectionInfo>,
    connected_ns: i128,
    principal: Mutex<Principal>,
    /// None for an in-process session.
    socket: Option<Arc<ClientConnection>>,
    /// Interrupts the session from another task.
    interrupt: Arc<Interrupt>,
    /// The current statement or transaction.
    current: Arc<Mutex<Option<ActiveTransaction>>>,
    /// Ids that the registry has reserved for the next transactions of this session.
    numbers: Mutex<Range<u64>>,
    /// See [`TransactionListing::blocked_by`].
    blocked_by: Arc<AtomicU64>,
}

/// The number of ids that a session reserves at a time, to avoid contention on a shared counter.
const ID_BLOCK_SIZE: u64 = 64;

/// An open explicit transaction or auto-commit statement.
struct ActiveTransaction {
    /// The numeric part of its transaction id.
    number: u64,
    database: Arc<str>,
    /// The text of its last statement.
    query: Arc<str>,
    /// The number of its statements so far.
    queries: u64,
    /// How many results were open when the last one began. Each may keep a view.
    results_open: u64,
    started_ns: i128,
    metadata: Arc<Map>,
    parent_session: Option<i64>,
    is_explicit: bool,
    termination: Option<Termination>,
    /// The generation of the local graph of which it may keep a view. None while it runs on another member.
    generation: Option<u64>,
    /// Its commands' changes, for the audit log.
    changes: Vec<AuditedChange>,
    /// The arguments of the first call of [`CurrentTransaction::pin_history_end`].
    history_end: Option<(u64, u64)>,
    /// Whether an earlier statement has changed the graph on this node.
    has_written: bool,
    undo_log: Option<Arc<dyn UndoLog>>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Termination {
    /// By an operator, or because of its old views.
    Aborted,
    /// It kept a closed or replaced graph in memory, and may be retried.
    Evicted,
}

/// A transaction that may keep views of its database.
pub(crate) struct ViewHolder {
    pub(crate) number: u64,
    pub(crate) database: Arc<str>,
    pub(crate) principal: Principal,
    pub(crate) generation: u64,
    /// An upper bound on the number of its views.
    pub(crate) views: u64,
    session: Arc<SessionActivity>,
}

impl ViewHolder {
    pub(crate) fn terminate(&self) {
        self.session.terminate_if(Termination::Aborted, |current| current.number == self.number);
    }

    /// Terminates it with a retryable error, unless it has been forwarded since.
    pub(crate) fn evict(&self) {
        self.session.terminate_if(Termination::Evicted, |current| {
            current.number == self.number && current.generation == Some(self.generation)
        });
    }
}

impl SessionActivity {
    /// Terminates the session's transaction if it matches, and returns whether it did.
    fn terminate_if(&self, reason: Termination, is_target: impl Fn(&ActiveTransaction) -> bool) -> bool {
        let mut current = self.current.lock();
        let Some(current) = current.as_mut().filter(|current| is_target(current)) else { return false };
        current.termination.get_or_insert(reason);
        self.interrupt.raise();
        true
    }
}

/// A session's entry in the registry. Dropping it removes the session.
pub struct SessionRegistration {
    registry: Arc<SessionRegistry>,
    activity: Arc<SessionActivity>,
}

impl Drop for SessionRegistration {
    fn drop(&mut self) {
        self.registry.open.lock().remove(&self.activity.connection);
    }
}

/// A session's open transaction, as exposed to procedures.
#[derive(Clone, Default)]
pub struct CurrentTransaction {
    session_id: Arc<AtomicI64>,
    current: Arc<Mutex<Option<ActiveTransaction>>>,
}

impl CurrentTransaction {
    /// Returns the client's session id. Subqueries of a composite query run in separate sessions but report their
    /// parent's id.
    pub fn client_session(&self) -> i64 {
        let parent = self.current.lock().as_ref().and_then(|current| current.parent_session);
        parent.unwrap_or_else(|| self.session_id.load(Ordering::Relaxed))
    }

    /// Records what the running command changes. The command may run more than once.
    pub fn record_change(&self, fields: serde_json::Value, is_permanent: bool) {
        if let Some(current) = self.current.lock().as_mut() {
            let change = AuditedChange {
                statement: redaction::redact_admitted(&current.query).into(),
                fields,
                is_permanent,
            };
            if current.changes.last() != Some(&change) {
                current.changes.push(change);
            }
        }
    }

    pub fn mark_written(&self) {
        self.current.lock().iter_mut().for_each(|current| current.has_written = true);
    }

    pub fn has_written(&self) -> bool {
        self.current.lock().as_ref().is_some_and(|current| current.has_written)
    }

    /// Returns the transaction's undo log, which is `new` at the first call, and the number of its last query.
    pub fn undo_log(&self, new: Arc<dyn UndoLog>) -> (Arc<dyn UndoLog>, u64) {
        match self.current.lock().as_mut() {
            Some(current) => (Arc::clone(current.undo_log.get_or_insert(new)), current.queries),
            None => (new, 0),
        }
    }

    /// Undoes the effects of procedures outside the graph, which a retry of the transaction would repeat.
    pub async fn undo(&self) {
        let log = self.current.lock().as_mut().and_then(|current| current.undo_log.take());
        if let Some(log) = log {
            drop(tokio::task::spawn_blocking(move || log.undo()).await);
        }
    }

    pub fn take_changes(&self) -> Vec<AuditedChange> {
        self.current.lock().as_mut().map(|current| std::mem::take(&mut current.changes)).unwrap_or_default()
    }

    /// Returns `end` as it was at the first call of this transaction. `seen` is the transaction number of its
    /// graph. An auto-commit statement that runs again on another graph starts over.
    pub fn pin_history_end(&self, seen: u64, end: u64) -> u64 {
        let mut current = self.current.lock();
        let Some(ActiveTransaction { history_end, is_explicit, .. }) = current.as_mut() else { return end };
        history_end.take_if(|(before, _)| !*is_explicit && *before != seen);
        history_end.get_or_insert((seen, end)).1
    }

    pub fn metadata(&self) -> Arc<Map> {
        self.current.lock().as_ref().map(|current| Arc::clone(&current.metadata)).unwrap_or_default()
    }

    /// # Errors
    /// The metadata would be too large.
    pub fn add_metadata(&self, entries: &Map) -> Result<(), Failure> {
        if let Some(current) = self.current.lock().as_mut() {
            check_metadata(entries)?;
            let mut metadata = Map::clone(&current.metadata);
            entries.iter().for_each(|(key, value)| metadata.insert(Arc::clone(key), value.clone()));
            check_metadata(&metadata)?;
            current.metadata = Arc::new(metadata);
        }
        Ok(())
    }
}

/// # Errors
/// The transaction metadata is too large.
pub fn check_metadata(metadata: &Map) -> Result<(), Failure> {
    match map_bytes(metadata) {
        0..=METADATA_BYTES_MAX => Ok(()),
        bytes => Err(invalid(format!(
            "The metadata of the transaction would take {bytes} bytes; {METADATA_BYTES_MAX} are allowed."
        ))),
    }
}

impl SessionRegistration {
    /// Returns None for an in-process session.
    pub fn connection(&self) -> Option<&ClientConnection> {
        self.activity.socket.as_deref()
    }

    pub fn transaction_handle(&self) -> CurrentTransaction {
        CurrentTransaction {
            session_id: Arc::clone(&self.activity.id),
            current: Arc::clone(&self.activity.current),
        }
    }

    pub fn listing(&self, number: u64) -> TransactionListing {
        TransactionListing { number, blocked_by: Some(Arc::clone(&self.activity.blocked_by)) }
    }

    pub fn set_user(&self, principal: &Principal) {
        *self.activity.principal.lock() = principal.clone();
    }

    pub fn begin(&self, database: &Arc<str>, options: &TransactionOptions) {
        let current = self.registry.new_transaction(
            &self.activity,
            database,
            Arc::from(""),
            Some(&options.metadata),
            true,
        );
        *self.activity.current.lock() =
            Some(ActiveTransaction { parent_session: options.parent_session, ..current });
    }

    /// Records the start of a statement, either auto-commit or in the open transaction.
    pub fn run(
        &self,
        database: &Arc<str>,
        query: &Arc<str>,
        metadata: Option<&Arc<Map>>,
        results_open: usize,
    ) {
        let query = redaction::retained(query);
        let mut current = self.activity.current.lock();
        match &mut *current {
            Some(current) if current.is_explicit => {
                // The first statement can move its transaction to another database.
                current.database = Arc::clone(database);
                current.query = query;
                current.queries += 1;
                current.results_open = results_open as u64;
            }
            _ => {
                *current =
                    Some(self.registry.new_transaction(&self.activity, database, query, metadata, false));
            }
        }
    }

    /// Returns why the current transaction was terminated, if it was.
    pub fn termination(&self) -> Option<Termination> {
        self.activity.current.lock().as_ref()?.termination
    }

    /// Records that the current transaction may keep a view of a replica, and returns its number. Its first view
    /// is the oldest.
    pub fn set_local(&self, replica: &ReplicaState) -> u64 {
        self.activity.current.lock().as_mut().map_or(0, |current| {
            current.generation.get_or_insert_with(|| replica.generation());
            current.number
        })
    }

    /// Records that the current transaction continues on another member.
    pub fn set_forwarded(&self) {
        self.activity.current.lock().iter_mut().for_each(|current| current.generation = None);
    }

    /// Records the end of an auto-commit statement or, with `transaction`, of any transaction.
    pub fn end(&self, transaction: bool) {
        let mut current = self.activity.current.lock();
        if let Some(ended) = current.take_if(|current| transaction || !current.is_explicit)
            && ended.termination.is_some()
        {
            // The termination came too late and must not affect the next statement.
            self.activity.interrupt.clear();
        }
    }

    /// Records that the current work was aborted. The session gets a new id, because the subqueries of a composite
    /// query may still run under the old one, and their Python workers are about to be killed.
    pub fn abort(&self) {
        self.end(true);
        self.activity.id.fetch_add(1, Ordering::Relaxed);
    }
}

/// Returns the id under which a transaction is listed.
pub fn transaction_id(database: &str, number: u64) -> String {
    format!("{database}-transaction-{number}")
}

impl ActiveTransaction {
    fn id(&self) -> String {
        transaction_id(&self.database, self.number)
    }
}

impl SessionRegistry {
    /// Adds a session, which is listed until the returned value is dropped.
    pub fn register(
        self: &Arc<Self>,
        info: Arc<ConnectionInfo>,
        interrupt: Arc<Interrupt>,
        socket: Option<Arc<ClientConnection>>,
    ) -> SessionRegistration {
        let connection = self.next_connection.fetch_add(1, Ordering::Relaxed) + 1;
        let (current, numbers) = (Arc::default(), Mutex::default());
        let principal = Mutex::default();
        let activity = SessionActivity {
            connection,
            id: Arc::new(RandomState::new().hash_one(connection).cast_signed().into()),
            info,
            connected_ns: now_ns(),
            principal,
            socket,
            interrupt,
            current,
            numbers,
            blocked_by: Arc::default(),
        };
        let activity = Arc::new(activity);
        self.open.lock().insert(connection, Arc::clone(&activity));
        SessionRegistration { registry: Arc::clone(self), activity }
    }

    /// Returns the number for the id of a session's next transaction. It is unique on this node, and
    /// increases within a session.
    fn next_number(&self, numbers: &mut Range<u64>) -> u64 {
        numbers.next().unwrap_or_else(|| {
            let first = self.next_transaction.fetch_add(ID_BLOCK_SIZE, Ordering::Relaxed) + 1;
            *numbers = first + 1..first + ID_BLOCK_SIZE;
            first
        })
    }

    fn new_transaction(
        &self,
        activity: &SessionActivity,
        database: &Arc<str>,
        query: Arc<str>,
        metadata: Option<&Arc<Map>>,
        is_explicit: bool,
    ) -> ActiveTransaction {
        ActiveTransaction {
            number: self.next_number(&mut activity.numbers.lock()),
            database: Arc::clone(database),
            query,
            queries: 1,
            results_open: 0,
            started_ns: now_ns(),
            metadata: metadata.cloned().unwrap_or_default(),
            parent_session: None,
            is_explicit,
            termination: None,
            generation: None,
            changes: Vec::new(),
            history_end: None,
            has_written: false,
            undo_log: None,
        }
    }

    fn sessions(&self) -> Vec<Arc<SessionActivity>> {
        self.open.lock().values().cloned().collect()
    }

    /// Terminates the transactions and connections of dropped, suspended or renamed users. This only frees
    /// resources: their statements and commits are rejected regardless.
    pub async fn watch_users(&self, catalog: &SharedCatalog) {
        let (mut changes, mut before) = (catalog.changes(), Arc::clone(&catalog.load()));
        while changes.changed().await.is_ok() {
            let now = Arc::clone(&catalog.load());
            for session in self.sessions() {
                let Principal::User(user) = session.principal.lock().clone() else { continue };
                // A forwarding member may learn of a user before this node does.
                if user.is_current(&catalog.load())
                    || session.info.forwarded_by.is_some() && !user.is_current(&before)
                {
                    continue;
                }
                // The session may have renamed its own user and still be sending the response.
                if !user.is_renamed(&catalog.load()) {
                    session.interrupt.raise();
                }
                tokio::spawn(close_later(Arc::downgrade(&session), Principal::User(user)));
            }
            before = now;
        }
    }

    /// Returns the transactions that run on this node and have not been terminated.
    pub(crate) fn view_holders(&self) -> Vec<ViewHolder> {
        let holder = |session: Arc<SessionActivity>| {
            let principal = session.principal.lock().clone();
            let current = session.current.lock();
            let current = current.as_ref().filter(|current| current.termination.is_none())?;
            Some(ViewHolder {
                number: current.number,
                database: Arc::clone(&current.database),
                principal,
                generation: current.generation?,
                views: current.results_open + 1,
                session: Arc::clone(&session),
            })
        };
        self.sessions().into_iter().filter_map(holder).collect()
    }

    /// Returns the number of local clients with a request or transaction in progress. Forwarded clients are
    /// excluded because they can fail over.
    pub fn busy_clients(&self) -> usize {
        let is_busy = |activity: &Arc<SessionActivity>| {
            activity.info.forwarded_by.is_none() && activity.current.lock().is_some()
        };
        self.sessions().iter().filter(|activity| is_busy(activity)).count()
    }

    /// Returns the numbers of the forwarded auto-commit statements in progress. Unlike an explicit transaction, one
    /// that has committed cannot be replayed to get the rest of its rows.
    pub fn forwarded_statements(&self) -> BTreeSet<u64> {
        let number = |activity: &Arc<SessionActivity>| {
            let current = activity.current.lock();
            current.as_ref().filter(|current| !current.is_explicit).map(|current| current.number)
        };
        self.sessions()
            .iter()
            .filter(|activity| activity.info.forwarded_by.is_some())
            .filter_map(number)
            .collect()
    }
}

/// Closes the connection of a session after [`CLOSE_GRACE`], unless another user has since logged in on it.
async fn close_later(session: Weak<SessionActivity>, revoked: Principal) {
    tokio::time::sleep(CLOSE_GRACE).await;
    if let Some(session) = session.upgrade().filter(|session| *session.principal.lock() == revoked) {
        session.interrupt.raise();
        session.socket.iter().for_each(|socket| socket.slot.close());
    }
}
