//! Node-wide state shared by all databases: settings, sessions, threads and limits.

pub(crate) mod advertised_address;
pub mod archive_sources;
pub mod databases;
pub mod defragmenter;
pub(crate) mod interrupt;
pub mod lifecycle;
pub mod memory_report;
pub mod old_views;
pub mod peer_memory;
pub mod procedures;
pub mod resources;
pub(crate) mod sessions;
pub mod slow_statements;

use std::io;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use arc_swap::Guard;
use parking_lot::Mutex;
use samyama_base::directory::Directory;
use samyama_base::histogram::{BOUNDS_US, Histogram};
use samyama_config::{Config, ReadLevel};
use samyama_exec::{ExecError, Resources};
use samyama_graph::Value;
use samyama_memory::MemoryPool;
use samyama_raft::replicas::{ReplicaHost, Replicas, Reports};
use samyama_raft::version::NodeVersion;
use samyama_raft::{
    ClockCorrection, GroupId, LogIndex, MemberId, MembershipState, NodeAddress, NodeHealth, RaftProcess,
    RaftStatus, Tokio,
};
use samyama_replica::catalog::{DatabaseRecord, SharedCatalog, SystemCatalog};
use samyama_replica::engine::cores::CORES;
use tokio::sync::futures::Notified;

use self::advertised_address::AdvertisedAddress;
use self::archive_sources::ClosedHistories;
use self::databases::seeds::Seeds;
use self::databases::{DatabaseLookup, OpenDatabases, placement};
use self::lifecycle::Lifecycle;
use self::procedures::{ProcedureRegistry, SessionProcedure};
use self::sessions::SessionRegistry;
use self::slow_statements::SlowStatements;
use crate::compile::planner::Planner;
use crate::database::Database;
use crate::limits::CATALOG_LEASE;
use crate::security::Security;
use crate::shares::Shares;
use crate::shares::connections::ConnectionMetrics;
use crate::sources::Sources;

/// A procedure result row, as (column, value) pairs.
pub type Row = Vec<(&'static str, Value)>;

/// The node state available to databases and sessions.
pub struct NodeContext {
    pub settings: Settings,
    pub lifecycle: Arc<Lifecycle>,
    /// This node's sessions and their activity.
    pub registry: Arc<SessionRegistry>,
    /// The resources that the statements of all sessions share.
    pub resources: Resources,
    pub connections: Arc<ConnectionMetrics>,
    pub seeds: Seeds,
    pub closed_histories: ClosedHistories,
    pub slow: SlowStatements,
    /// The threads that compile queries.
    pub planner: Planner,
    pub security: Security,
    /// Divides the resources among users and databases.
    pub shares: Arc<Shares>,
    /// Keeps the memory of the process below its limit.
    pub memory: Arc<MemoryPool>,
    /// The passes that have ended, each over one graph.
    pub defragmentation_passes: AtomicU64,
    /// Serializes administration commands, because any two conflict.
    pub(crate) command_lock: Arc<tokio::sync::Mutex<()>>,
    /// Whether the node is stopping, in which case local clients cannot start new work.
    stopping: AtomicBool,
    /// The database logs and peer connections. None for an in-memory node.
    raft: Option<RaftProcess>,
    /// The replicas of all databases except `system`. None for an in-memory node.
    replicas: OnceLock<Replicas<Tokio>>,
    databases: OpenDatabases,
    /// The declarations of all procedures, encoded for the front end.
    declarations: Mutex<Arc<[u8]>>,
    procedures: Arc<ProcedureRegistry>,
}

/// The part of the configuration that sessions need.
#[derive(Clone, Debug)]
pub struct Settings {
    pub node: MemberId,
    /// The default read consistency level.
    pub level: ReadLevel,
    /// The maximum time that a read waits for this node to catch up.
    pub read_timeout: Duration,
    /// The transaction timeout, if any. Clients can only lower it.
    pub query_timeout: Option<Duration>,
    pub query_memory_bytes_max: usize,
    pub message_bytes_max: usize,
    /// The address at which clients reach this node.
    pub advertised_address: AdvertisedAddress,
    /// Where an embedded database is served. Its membership does not record that.
    pub served_address: OnceLock<NodeAddress>,
    /// Whether an embedded database was opened with `read_only`.
    pub is_read_only: bool,
    /// Every setting with its value as a string, for SHOW SETTINGS.
    pub flat: Vec<(String, String)>,
    /// The edition of Neo4j that `dbms.components()` reports.
    pub edition: String,
    /// None for an in-memory node.
    pub data_directory: Option<Arc<Directory>>,
}

impl NodeContext {
    pub fn new(
        config: &Config,
        lifecycle: Arc<Lifecycle>,
        procedures: Arc<ProcedureRegistry>,
        planner: Planner,
        shares: Arc<Shares>,
        raft: Option<RaftProcess>,
        databases: OpenDatabases,
    ) -> io::Result<Arc<Self>> {
        let memory = Arc::clone(&shares.memory);
        let declarations = procedures.encode();
        databases.system.plans.define_procedures(Arc::clone(&declarations));
        let resources = Resources {
            cores: Some(&*CORES),
            files: Some(Arc::new(Sources::new(&config.load).map_err(io::Error::other)?)),
            ..Resources::default()
        };
        let timeout_ms = config.limits.query_timeout_ms;
        Ok(Arc::new(Self {
            settings: Settings {
                node: config.node.id,
                level: config.reads.level,
                read_timeout: Duration::from_millis(config.reads.timeout_ms),
                query_timeout: (timeout_ms > 0).then(|| Duration::from_millis(timeout_ms)),
                query_memory_bytes_max: config.limits.query_memory_bytes_max,
                message_bytes_max: config.limits.message_bytes_max,
                advertised_address: AdvertisedAddress::new(config),
                served_address: OnceLock::new(),
                is_read_only: config.is_read_only,
                flat: config.flat_settings.clone(),
                edition: config.procedures.edition.clone(),
                data_directory: raft.as_ref().and_then(RaftProcess::directory),
            },
            lifecycle,
            registry: Arc::default(),
            resources,
            connections: Arc::default(),
            seeds: Seeds::default(),
            closed_histories: ClosedHistories::default(),
            slow: SlowStatements::default(),
            planner,
            security: Security::start(config, Arc::clone(&databases.system), Arc::clone(&databases.catalog))?,
            shares,
            memory,
            stopping: AtomicBool::new(false),
            raft,
            replicas: OnceLock::new(),
            defragmentation_passes: AtomicU64::new(0),
            command_lock: Arc::default(),
            databases,
            declarations: Mutex::new(declarations),
            procedures,
        }))
    }

    /// Returns the `system` database, whose membership defines the cluster.
    pub fn system(&self) -> &Arc<Database> {
        &self.databases.system
    }

    /// Returns the status of a database's group, with the address at which this node is served.
    pub fn status_of(&self, database: &Database) -> RaftStatus {
        let mut status = database.raft.status();
        if let Some(served) = self.settings.served_address.get() {
            status.address = served.clone();
            status.members.iter_mut().for_each(|member| member.address = served.clone());
        }
        status
    }

    pub fn cluster_status(&self) -> RaftStatus {
        self.status_of(self.system())
    }

    /// Returns the locally applied catalog of users, privileges, databases and aliases.
    pub fn catalog(&self) -> Guard<Arc<SystemCatalog>> {
        self.databases.catalog.load()
    }

    /// Waits until this node has applied the first transaction of the cluster. Returns false if that takes too long.
    pub async fn wait_until_initialized(&self, timeout: Duration) -> bool {
        tokio::time::timeout(timeout, self.shared_catalog().wait_until_initialized()).await.is_ok()
    }

    pub fn shared_catalog(&self) -> &Arc<SharedCatalog> {
        &self.databases.catalog
    }

    /// Looks up a name or alias, ignoring case.
    pub fn database(&self, name: &str) -> DatabaseLookup {
        self.databases.find(name, self.settings.node, self.replicas())
    }

    /// Starts managing this node's replicas.
    pub fn manage_replicas(&self, host: Arc<dyn ReplicaHost<Tokio>>) {
        if let Some(replicas) = self.raft.as_ref().and_then(|raft| raft.manage_replicas(host)) {
            self.replicas.get_or_init(|| replicas);
        }
    }

    /// Returns None for an in-memory node.
    pub fn replicas(&self) -> Option<&Replicas<Tokio>> {
        self.replicas.get()
    }

    /// Waits until all members have applied `system` up to `index`. Returns those that have not confirmed that in time.
    /// With `changes_databases`, also waits until their catalog leases have expired.
    pub async fn announce_catalog(&self, index: LogIndex, changes_databases: bool) -> Vec<MemberId> {
        // The margin allows for clock drift.
        let leases_end = tokio::time::Instant::now() + CATALOG_LEASE + CATALOG_LEASE / 16;
        let Some(replicas) = self.replicas() else { return Vec::new() };
        let is_applied = self.system().wait_for_bookmark(index, self.settings.read_timeout).await;
        let mut members = replicas.announce(index).await;
        members.extend((!is_applied).then_some(self.settings.node));
        if !members.is_empty() {
            tracing::warn!(
                ?members,
                index,
                "some members have not confirmed a change to users, privileges or databases"
            );
            if changes_databases {
                tokio::time::sleep_until(leases_end).await;
            }
        }
        members
    }

    pub fn version(&self) -> &Arc<NodeVersion> {
        &self.system().replica.version
    }

    /// Returns None for an in-memory node.
    pub fn health(&self) -> Option<&NodeHealth> {
        self.raft.as_ref().map(RaftProcess::health)
    }

    pub fn clock_corrections(&self) -> Vec<ClockCorrection> {
        self.health().map(NodeHealth::clock_corrections).unwrap_or_default()
    }

    /// Returns the latest replica reports from all nodes.
    pub fn reports(&self) -> Arc<Reports> {
        self.replicas().map(Replicas::reports).unwrap_or_default()
    }

    /// Returns why the local replica is quarantined, if it is.
    pub fn quarantined(&self, group: GroupId) -> Option<Arc<str>> {
        self.replicas()?.quarantined(group)
    }

    /// Returns the members and the leader of a database that this node does not serve.
    pub fn locate(&self, record: &DatabaseRecord) -> RaftStatus {
        placement::locate(record, &self.system().raft.status(), &self.reports())
    }

    /// Returns all open databases, by name.
    pub fn databases(&self) -> Vec<Arc<Database>> {
        self.databases.all()
    }

    /// Returns the open databases without `system`.
    fn user_databases(&self) -> Vec<Arc<Database>> {
        self.databases().into_iter().filter(|open| open.group != GroupId::SYSTEM).collect()
    }

    /// Returns the number of nodes and relationships in all open databases.
    pub fn entity_count(&self) -> u64 {
        let views = self.databases().into_iter().map(|database| database.published());
        views.map(|published| published.view.node_count() + published.view.relationship_count()).sum()
    }

    /// Estimates the size of the users' graphs, with their indexes and the deleted vectors that those still keep.
    pub fn graph_bytes(&self) -> u64 {
        let views = self.user_databases().into_iter().map(|database| database.replica.published());
        views.map(|published| published.view.total_bytes() + published.view.tombstone_bytes()).sum()
    }

    /// Resolves when a database is opened or closed after this call.
    pub fn databases_changed(&self) -> Notified<'_> {
        self.databases.changed()
    }

    pub fn add(&self, database: &Arc<Database>) {
        let procedures = self.declarations.lock();
        database.plans.define_procedures(Arc::clone(&procedures));
        self.databases.add(database);
    }

    /// Returns whether a database is open and is not about to be closed.
    pub fn is_open(&self, database: &Database) -> bool {
        self.databases().iter().any(|open| std::ptr::eq(&**open, database))
    }

    /// Removes a database that is about to be closed.
    pub fn remove(&self, database: &Arc<Database>) {
        // An archiver reports on `system` even before it has seen this database.
        let is_archived =
            [database, self.system()].iter().any(|any| any.replica.history.archived().is_some());
        if !database.is_composite() && is_archived {
            self.closed_histories.insert(database);
        }
        database.historical_graphs.close();
        old_views::evict_later(self, database);
        self.databases.remove(database);
    }

    /// Replaces the procedures that are not built in.
    ///
    /// # Errors
    /// Two procedures have the same name.
    pub fn define_procedures(&self, defined: Vec<Arc<dyn SessionProcedure>>) -> Result<(), String> {
        let mut declarations = self.declarations.lock();
        self.procedures.define(defined)?;
        *declarations = self.procedures.encode();
        for database in self.databases() {
            database.plans.define_procedures(Arc::clone(&declarations));
        }
        Ok(())
    }

    /// Returns why this node is not a member of a cluster and serves no clients. Returns None if it is a
    /// member.
    pub fn not_a_member(&self) -> Option<String> {
        match self.raft.as_ref()?.membership_state() {
            MembershipState::Member => None,
            MembershipState::Waiting => Some(
                "this node is waiting to be added to its cluster: `samyama cluster add` or `replace`".into(),
            ),
            MembershipState::Removed(reason) => Some(reason),
        }
    }

    /// Returns whether a node with a different disk has responded at the address of a member.
    pub fn has_other_disk(&self, member: MemberId) -> bool {
        self.raft.as_ref().is_some_and(|raft| raft.is_rejected(member))
    }

    /// Returns whether another member is stalled, or has a different or rolled-back disk.
    pub fn is_unfit(&self, member: MemberId) -> bool {
        self.has_other_disk(member) || self.raft.as_ref().is_some_and(|raft| raft.health().is_unfit(member))
    }

    /// Returns the log fsync latencies, or None for an in-memory node.
    pub fn sync_times(&self) -> Option<&Histogram> {
        self.raft.as_ref().map(RaftProcess::sync_times)
    }

    /// Returns the fsync counts for the last five minutes, bucketed by [`BOUNDS_US`].
    pub fn recent_sync_times(&self) -> [u64; BOUNDS_US.len() + 1] {
        self.raft.as_ref().map_or([0; _], RaftProcess::recent_sync_times)
    }

    /// Renews the lease on `system`, ends the sessions of removed users, and maintains the audit log, until
    /// the runtime ends.
    pub async fn maintain_security(self: Arc<Self>) {
        let Security { lease, audit, .. } = &self.security;
        tokio::join!(
            lease.maintain_lease(),
            self.registry.watch_users(self.shared_catalog()),
            audit.maintain()
        );
    }

    /// Logs a fatal signal with the running statements, and warns the other members.
    pub fn report_crash(&self, signal: &str) {
        tracing::error!("the node received {signal} and is terminating; this is a bug, please report it");
        self.registry.log_running();
        self.raft.iter().for_each(RaftProcess::announce_crash);
    }

    /// See [`RaftProcess::announce_stop`].
    pub async fn announce_stop(&self) {
        if let Some(raft) = &self.raft {
            raft.announce_stop().await;
        }
    }

    pub fn mark_stopping(&self) {
        self.stopping.store(true, Ordering::Release);
    }

    pub fn is_stopping(&self) -> bool {
        self.stopping.load(Ordering::Acquire)
    }

    /// Closes the logs of all databases.
    pub async fn shutdown(&self) {
        if let Some(raft) = &self.raft {
            raft.shutdown().await;
        }
    }

    /// Blocks the thread of a statement until `work` is done.
    ///
    /// # Errors
    /// The node has stopped first.
    pub(crate) fn block_on<T>(&self, work: impl Future<Output = T>) -> Result<T, ExecError> {
        let done = tokio::runtime::Handle::current().block_on(self.lifecycle.unless_stopped(work));
        done.ok_or_else(ExecError::cancelled)
    }
}
