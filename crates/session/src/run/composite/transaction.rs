//! A transaction on a composite database. It has an open transaction in each graph that it has used.
//!
//! It reads each graph from a fixed snapshot and can write to one graph. Earlier reads of that graph are
//! replayed on the leader in the write transaction, which fails if their results changed.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Instant;

use futures_util::future::try_join_all;
use parking_lot::Mutex;
use samyama_api::{Failure, TransactionOptions};
use samyama_exec::{Constituents, Counters, ExecError, GraphQuery, GraphRows, SecurityContext, WaitLimits};
use samyama_graph::Map;
use samyama_memory::Consumer;
use samyama_raft::GroupId;

use super::graphs;
use super::location::{Remote, SubtxLocation};
use super::subtransaction::{Subtx, SubtxQuery};
use crate::admit::options::remaining_ms;
use crate::database::bookmark::merge_bookmarks;
use crate::failures;
use crate::limits::GRAPH_IMPORT_BYTES_FREE;
use crate::node::NodeContext;
use crate::node::databases::DatabaseLookup;
use crate::node::resources::SessionClient;
use crate::run::{ContainedSession, SessionFactory};
use crate::shares::memory::TenantMemory;

/// The client state needed to open a session for each subtransaction.
pub(super) struct SubtxClient {
    pub node_context: Arc<NodeContext>,
    pub caller: SessionClient,
    pub memory: Arc<TenantMemory>,
}

/// The subtransactions of a transaction, by the names of their databases.
#[derive(Default)]
struct OpenSubtxs {
    reading: BTreeMap<Arc<str>, Subtx>,
    /// The databases whose subtransactions are open in write mode, even if they have only read.
    writable: BTreeSet<Arc<str>>,
    writing: Option<Writing>,
    /// The group that each graph or database name resolved to on first use. ALTER ALIAS and CREATE OR REPLACE
    /// DATABASE can change that at any time.
    groups: BTreeMap<Arc<str>, GroupId>,
}

/// The subtransaction that writes.
struct Writing {
    /// The database name and the graph name.
    database: Arc<str>,
    graph: Arc<str>,
    subtx: Subtx,
}

/// An open transaction on a composite database. Dropping it rolls back.
pub struct CompositeTransaction {
    name: Arc<str>,
    client: SubtxClient,
    /// The client's options, plus its session id.
    options: TransactionOptions,
    deadline: Option<Instant>,
    subtxs: Mutex<OpenSubtxs>,
    counters: Arc<Mutex<Counters>>,
}

impl CompositeTransaction {
    pub(super) fn new(
        name: &Arc<str>,
        client: SubtxClient,
        options: TransactionOptions,
        deadline: Option<Instant>,
    ) -> Arc<Self> {
        let (name, subtxs, counters) = (Arc::clone(name), Mutex::default(), Arc::default());
        Arc::new(Self { name, client, options, deadline, subtxs, counters })
    }

    /// Returns whether no graph has been used yet.
    pub fn is_unused(&self) -> bool {
        let subtxs = self.subtxs.lock();
        subtxs.reading.is_empty() && subtxs.writing.is_none()
    }

    pub fn has_writes(&self) -> bool {
        self.subtxs.lock().writing.is_some()
    }

    /// Returns the update counters since the last call.
    pub(super) fn take_counters(&self) -> Counters {
        std::mem::take(&mut *self.counters.lock())
    }

    fn open(&self, database: &Arc<str>, read_only: bool, earlier: Option<Subtx>) -> Subtx {
        let SubtxClient { node_context, caller: SessionClient { forwarder, info, principal }, memory } =
            &self.client;
        let (node_context, forwarder, info) =
            (Arc::clone(node_context), Arc::clone(forwarder), Arc::clone(info));
        let location = match node_context.database(database) {
            DatabaseLookup::Remote(record) | DatabaseLookup::Quarantined(record, _) => {
                let remote =
                    Remote::new(&node_context, &record, self.client.caller.clone(), Arc::clone(memory));
                SubtxLocation::Remote(Box::new(remote))
            }
            _ => {
                let backend = SessionFactory { node_context, forwarder };
                let session = backend.connect_as(info, principal.clone());
                SubtxLocation::Local(Box::new(ContainedSession::new(session)))
            }
        };
        let options = TransactionOptions {
            database: Some(Arc::clone(database)),
            read_only,
            // 0 means no limit.
            timeout_ms: Some(self.deadline.map_or(0, remaining_ms)),
            ..self.options.clone()
        };
        let counters = Arc::clone(&self.counters);
        Subtx::open(memory, location, options, earlier, counters)
    }

    fn submit(&self, query: GraphQuery) -> Result<Box<dyn GraphRows>, ExecError> {
        let graph = graphs::find(&self.client.node_context, &self.name, &query)?;
        let is_large = query.copied_bytes > GRAPH_IMPORT_BYTES_FREE;
        let reserved = is_large
            .then(|| self.client.memory.reserve(Consumer::Request, query.copied_bytes))
            .transpose()?;
        let request =
            SubtxQuery { reserved, text: query.text, parameters: query.parameters, writes: query.writes };
        let mut subtxs = self.subtxs.lock();
        let OpenSubtxs { reading, writable, writing, groups } = &mut *subtxs;
        for name in [&graph.name, &graph.database] {
            if *groups.entry(Arc::clone(name)).or_insert(graph.group) != graph.group {
                return Err(failures::as_error(failures::graph_changed(name)));
            }
        }
        match writing {
            Some(writer) if writer.database == graph.database => return Ok(writer.subtx.submit(request)),
            Some(writer) if query.writes => {
                return Err(ExecError::multi_graph_write(&graph.name, &writer.graph));
            }
            _ => {}
        }
        // A later write would replay a read-only subtransaction, and repeat its changes to projections.
        let may_write = !self.options.read_only && writing.is_none();
        let needs_write_mode = query.writes || (query.uses_projections && may_write);
        let mut subtx = match reading.remove(&graph.database) {
            earlier if needs_write_mode && writable.insert(Arc::clone(&graph.database)) => {
                if earlier.as_ref().is_some_and(Subtx::exceeds_replay_limit) {
                    return Err(ExecError::replay_too_large(&graph.name));
                }
                self.open(&graph.database, false, earlier)
            }
            earlier => earlier.unwrap_or_else(|| self.open(&graph.database, true, None)),
        };
        let rows = subtx.submit(request);
        if query.writes {
            *writing = Some(Writing { database: graph.database, graph: graph.name, subtx });
        } else {
            reading.insert(graph.database, subtx);
        }
        Ok(rows)
    }

    /// Commits. Returns a bookmark that covers all databases that the transaction has used, or None if it has used
    /// none.
    pub async fn commit(&self) -> Result<Option<Arc<str>>, Failure> {
        let OpenSubtxs { reading, writing, .. } = std::mem::take(&mut *self.subtxs.lock());
        // The write comes last, so that it does not take effect if a read subtransaction has been terminated.
        let mut bookmarks = try_join_all(reading.values().map(Subtx::commit)).await?;
        if let Some(writer) = &writing {
            bookmarks.insert(0, writer.subtx.commit().await?);
        }
        Ok(merge_bookmarks(&bookmarks, None))
    }
}

impl Constituents for CompositeTransaction {
    fn list(&self, security: &SecurityContext) -> Vec<(Arc<str>, Arc<Map>)> {
        graphs::list(&self.client.node_context, &self.name, security)
    }

    fn run(&self, query: GraphQuery, wait_limits: &WaitLimits) -> Result<Box<dyn GraphRows>, ExecError> {
        if wait_limits.may_wait { self.submit(query) } else { Err(ExecError::budget_exceeded()) }
    }
}
