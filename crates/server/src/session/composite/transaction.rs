//! A transaction on a composite database. It has an open transaction in each graph that it has used.
//!
//! Each graph that it only reads shows one state until the end. It can write to one graph. If it has read that one
//! before, it reads the same there again, on the leader and together with the write, and fails if something has
//! changed.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Instant;

use futures_util::future::try_join_all;
use parking_lot::Mutex;
use samyama_bolt::{ConnectionInfo, Failure, TransactionOptions};
use samyama_exec::{Counters, ExecError, GraphQuery, GraphRows, ServerRows, ServerServices, WaitLimits};
use samyama_graph::Value;
use samyama_raft::GroupId;

use super::graphs;
use super::part::{Asked, Part};
use super::place::{Place, Remote};
use crate::bookmark::merge_bookmarks;
use crate::database::mark;
use crate::databases::Named;
use crate::failures;
use crate::forward::Relays;
use crate::procedures::chosen;
use crate::process::Process;
use crate::security::{Asker, LoggedOn};
use crate::session::{BoltBackend, ContainedSession};

/// What the sessions for the parts need.
pub(super) struct Client {
    pub process: Arc<Process>,
    pub relays: Arc<Relays>,
    pub info: Arc<ConnectionInfo>,
    pub logged_on: LoggedOn,
}

/// The parts of a transaction, by the names of their databases.
#[derive(Default)]
struct Parts {
    reading: BTreeMap<Arc<str>, Part>,
    writing: Option<Writing>,
    /// The group for which each name of a graph or a database stood when it was first used. ALTER ALIAS and CREATE OR
    /// REPLACE DATABASE can change that at any time.
    groups: BTreeMap<Arc<str>, GroupId>,
}

/// The part to which the transaction writes.
struct Writing {
    /// The name of its database, and that of the graph.
    database: Arc<str>,
    graph: Arc<str>,
    part: Part,
}

/// An open transaction on a composite database. Dropping it rolls back.
pub struct CompositeTransaction {
    /// The name of the composite database.
    name: Arc<str>,
    client: Client,
    /// The options as the client has sent them.
    options: TransactionOptions,
    deadline: Option<Instant>,
    parts: Mutex<Parts>,
    counters: Arc<Mutex<Counters>>,
}

impl CompositeTransaction {
    pub(super) fn new(
        name: &Arc<str>,
        client: Client,
        options: TransactionOptions,
        deadline: Option<Instant>,
    ) -> Arc<Self> {
        let (name, parts, counters) = (Arc::clone(name), Mutex::default(), Arc::default());
        Arc::new(Self { name, client, options, deadline, parts, counters })
    }

    /// Returns whether no graph has been used yet.
    pub fn is_untouched(&self) -> bool {
        let parts = self.parts.lock();
        parts.reading.is_empty() && parts.writing.is_none()
    }

    /// Returns what the statements since the last call have changed.
    pub(super) fn take_counters(&self) -> Counters {
        std::mem::take(&mut *self.counters.lock())
    }

    fn open(&self, database: &Arc<str>, read_only: bool, earlier: Option<Part>) -> Part {
        let Client { process, relays, info, logged_on } = &self.client;
        let (process, relays, info) = (Arc::clone(process), Arc::clone(relays), Arc::clone(info));
        let place = match process.database(database) {
            Named::Elsewhere(record) | Named::Quarantined(record, _) => {
                let principal = logged_on.principal.clone();
                let mark = mark(database, GroupId(record.group));
                Place::There(Box::new(Remote { process, relays, info, principal, record, mark, open: None }))
            }
            _ => {
                let backend = BoltBackend { process, relays };
                let session = backend.connect_as(info, logged_on.clone());
                Place::Here(Box::new(ContainedSession::new(session)))
            }
        };
        let left = |deadline: Instant| deadline.saturating_duration_since(Instant::now()).as_millis() as u64;
        let options = TransactionOptions {
            database: Some(Arc::clone(database)),
            read_only,
            // 0 means that this sets no limit.
            timeout_ms: Some(self.deadline.map_or(0, |deadline| left(deadline).max(1))),
            ..self.options.clone()
        };
        let counters = Arc::clone(&self.counters);
        Part::open(&self.client.process, place, options, earlier, counters)
    }

    fn ask(&self, query: GraphQuery) -> Result<Box<dyn GraphRows>, ExecError> {
        let graph = graphs::find(&self.client.process, &self.name, &query)?;
        let asked = Asked { text: query.text, parameters: query.parameters, writes: query.writes };
        let mut parts = self.parts.lock();
        let Parts { reading, writing, groups } = &mut *parts;
        for name in [&graph.name, &graph.database] {
            if *groups.entry(Arc::clone(name)).or_insert(graph.group) != graph.group {
                return Err(failures::as_error(failures::graph_changed(name)));
            }
        }
        match writing {
            Some(one) if one.database == graph.database => return Ok(one.part.ask(asked)),
            Some(one) if query.writes => return Err(ExecError::second_write(&graph.name, &one.graph)),
            _ => {}
        }
        if !query.writes {
            let open = || self.open(&graph.database, true, None);
            return Ok(reading.entry(Arc::clone(&graph.database)).or_insert_with(open).ask(asked));
        }
        let earlier = reading.remove(&graph.database);
        if earlier.as_ref().is_some_and(Part::has_read_too_much) {
            return Err(ExecError::too_much_read(&graph.name));
        }
        let mut part = self.open(&graph.database, false, earlier);
        let rows = part.ask(asked);
        *writing = Some(Writing { database: graph.database, graph: graph.name, part });
        Ok(rows)
    }

    /// Commits. Returns a bookmark that covers all databases that the transaction has used, or None if it has used
    /// none.
    pub async fn commit(&self) -> Result<Option<Arc<str>>, Failure> {
        let Parts { reading, writing, .. } = std::mem::take(&mut *self.parts.lock());
        let mut bookmarks = Vec::new();
        if let Some(one) = &writing {
            bookmarks.push(one.part.commit().await?);
        }
        match try_join_all(reading.values().map(Part::commit)).await {
            Ok(read) => bookmarks.extend(read),
            // The write is committed, and nobody may run it again.
            Err(failure) if writing.is_some() => tracing::debug!("a part that was read: {}", failure.message),
            Err(failure) => return Err(failure),
        }
        Ok(merge_bookmarks(&bookmarks, None))
    }
}

/// The services for a statement on a composite database.
pub(super) struct CompositeServices {
    pub inner: Arc<dyn ServerServices>,
    pub transaction: Arc<CompositeTransaction>,
}

impl ServerServices for CompositeServices {
    fn inner(&self) -> Option<&dyn ServerServices> {
        Some(&*self.inner)
    }

    fn run_on_graph(
        &self,
        query: GraphQuery,
        wait_limits: &WaitLimits,
    ) -> Result<Box<dyn GraphRows>, ExecError> {
        if wait_limits.may_wait { self.transaction.ask(query) } else { Err(ExecError::budget_spent()) }
    }

    fn call(&self, name: &str, arguments: &[Value], columns: &[Arc<str>]) -> Option<ServerRows> {
        if name != "samyama.graphs" {
            return self.inner.call(name, arguments, columns);
        }
        let CompositeTransaction { name, client, .. } = &*self.transaction;
        let rows = graphs::listed(&client.process, name, &Asker::from_arguments(arguments));
        Some(Ok(chosen(&rows, columns)))
    }
}
