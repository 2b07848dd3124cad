//! What all databases of one node share: its settings, its sessions, its threads and its limits.

use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use parking_lot::Mutex;
use samyama_graph::DatabaseRecord;
use samyama_raft::replicas::{ReplicaHost, Replicas, Reports};
use samyama_raft::{BOUNDS_US, GroupId, Histogram, MemberId, RaftProcess, RaftStatus, Standing, Tokio};
use tokio::sync::Semaphore;
use tokio::sync::futures::Notified;

use crate::config::{Config, ReadLevel};
use crate::database::Database;
use crate::databases::seeds::Seeds;
use crate::databases::{Named, OpenDatabases, placement};
use crate::limits::{COMPOSITES_MAX, POOL_THREADS_MAX, STREAMS_WAITING_MAX};
use crate::listen::ConnectionMetrics;
use crate::memory::MemoryKeeper;
use crate::planner::Planner;
use crate::progress::Progress;
use crate::registry::Registry;
use crate::security::Security;
use crate::session::OwnAddress;
use crate::slow_statements::SlowStatements;

/// The name of the database that every node has. A client that names no database gets this one.
pub const HOME_DATABASE: &str = "neo4j";

/// A node as its databases and sessions see it.
pub struct Process {
    pub settings: Settings,
    /// Whether the node runs, is being stopped, or has failed.
    pub progress: Arc<Progress>,
    /// The sessions of this node and what they run.
    pub registry: Arc<Registry>,
    pub connections: Arc<ConnectionMetrics>,
    pub seeds: Seeds,
    pub slow: SlowStatements,
    /// The threads that compile queries.
    pub planner: Planner,
    /// Knows who the clients are.
    pub security: Security,
    /// Permits for long reads, which run on pool threads.
    pub pool: Arc<Semaphore>,
    /// Permits for statements on composite databases, which mostly wait for other statements.
    pub composites: Arc<Semaphore>,
    /// Permits for pool threads that wait until their clients read on. They are counted apart from those that
    /// compute.
    pub streams_waiting: Semaphore,
    /// Keeps the memory of the process below its limit.
    pub memory: Arc<MemoryKeeper>,
    /// The size of the rows that were made for clients and have not been sent yet.
    pub unsent_bytes: Arc<AtomicUsize>,
    /// The number of open explicit transactions.
    pub transactions_open: AtomicUsize,
    /// Whether the node is being stopped. Its own clients cannot begin anything new then.
    stopping: AtomicBool,
    /// The logs of the databases, and the connections to other members. None if nothing is kept on disk.
    raft: Option<RaftProcess>,
    /// The replicas of all databases but the home database. None if nothing is kept on disk.
    replicas: OnceLock<Replicas<Tokio>>,
    databases: OpenDatabases,
    /// The procedures that are defined on this node, in the encoding of the front end.
    procedures: Mutex<Arc<[u8]>>,
}

/// The part of the configuration that sessions need.
#[derive(Clone, Debug)]
pub struct Settings {
    pub node: MemberId,
    /// The consistency level of reads whose client names none.
    pub level: ReadLevel,
    /// The longest time that a read waits until this node has applied the log far enough.
    pub read_timeout: Duration,
    /// The longest time that a transaction may take; a client can only lower it. None if there is no limit.
    pub query_timeout: Option<Duration>,
    /// How long a statement may keep the other writes of its database waiting.
    pub exclusive_write_timeout: Duration,
    pub query_memory_bytes_max: usize,
    pub transactions_max: usize,
    /// The address at which clients reach this node.
    pub own_address: OwnAddress,
    /// None if nothing is kept on disk.
    pub data_directory: Option<PathBuf>,
}

impl Process {
    pub fn new(
        config: &Config,
        progress: Arc<Progress>,
        registry: Arc<Registry>,
        planner: Planner,
        (security, memory): (Security, Arc<MemoryKeeper>),
        raft: Option<RaftProcess>,
        home: Arc<Database>,
    ) -> Arc<Self> {
        let timeout_ms = config.limits.query_timeout_ms;
        let directory = &config.node.data_directory;
        Arc::new(Self {
            settings: Settings {
                node: config.node.id,
                level: config.reads.level,
                read_timeout: Duration::from_millis(config.reads.timeout_ms),
                query_timeout: (timeout_ms > 0).then(|| Duration::from_millis(timeout_ms)),
                exclusive_write_timeout: Duration::from_millis(config.limits.exclusive_write_timeout_ms),
                query_memory_bytes_max: config.limits.query_memory_bytes_max,
                transactions_max: config.limits.transactions_max,
                own_address: OwnAddress::new(config),
                data_directory: (!directory.is_empty()).then(|| directory.into()),
            },
            progress,
            registry,
            connections: Arc::default(),
            seeds: Seeds::default(),
            slow: SlowStatements::default(),
            planner,
            security,
            pool: Arc::new(Semaphore::new(POOL_THREADS_MAX)),
            composites: Arc::new(Semaphore::new(COMPOSITES_MAX)),
            streams_waiting: Semaphore::new(STREAMS_WAITING_MAX),
            memory,
            unsent_bytes: Arc::default(),
            transactions_open: AtomicUsize::new(0),
            stopping: AtomicBool::new(false),
            raft,
            replicas: OnceLock::new(),
            databases: OpenDatabases::new(home),
            procedures: Mutex::new(config.defined.as_slice().into()),
        })
    }

    /// Returns the database that every node has. Its log also contains the users and the list of databases.
    /// Clients whose users have no other home database and that name none get this one.
    pub fn home(&self) -> &Arc<Database> {
        self.databases.home()
    }

    /// Returns what a name stands for, in upper or lower case.
    pub fn database(&self, name: &str) -> Named {
        self.databases.find(name, self.replicas())
    }

    /// Begins to open, move and delete the replicas of this node.
    pub fn keep_replicas(&self, host: Arc<dyn ReplicaHost<Tokio>>) {
        if let Some(replicas) = self.raft.as_ref().and_then(|raft| raft.keep_replicas(host)) {
            self.replicas.get_or_init(|| replicas);
        }
    }

    /// Returns None if nothing is kept on disk.
    pub fn replicas(&self) -> Option<&Replicas<Tokio>> {
        self.replicas.get()
    }

    /// Returns a number that changes with the list of databases and aliases.
    pub fn list_version(&self) -> u128 {
        self.home().shared.with_published(|published| published.view.databases().fingerprint())
    }

    /// Waits until the other nodes know the list, if it has changed since it had the version `before`.
    pub async fn announce_list(&self, before: Option<u128>) {
        if let (Some(replicas), Some(before)) = (self.replicas(), before)
            && before != self.list_version()
        {
            replicas.announce(self.home().shared.with_published(|published| published.index)).await;
        }
    }

    /// Returns what the nodes have last reported about their replicas.
    pub fn reports(&self) -> Arc<Reports> {
        self.replicas().map(Replicas::reports).unwrap_or_default()
    }

    /// Returns why this node's copy of a database must not be used, if it is quarantined.
    pub fn quarantined(&self, group: GroupId) -> Option<Arc<str>> {
        self.replicas()?.quarantined(group)
    }

    /// Returns the members and the leader of a database that this node does not serve.
    pub fn located(&self, record: &DatabaseRecord) -> RaftStatus {
        placement::located(record, &self.home().raft.status(), &self.reports())
    }

    /// Returns all open databases, by name.
    pub fn databases(&self) -> Vec<Arc<Database>> {
        self.databases.all()
    }

    /// Returns the number of nodes and relationships in all open databases.
    pub fn entity_count(&self) -> u64 {
        let views = self.databases().into_iter().map(|database| database.published());
        views.map(|published| published.view.node_count() + published.view.relationship_count()).sum()
    }

    /// Resolves when a database is opened or closed after this call.
    pub fn databases_changed(&self) -> Notified<'_> {
        self.databases.changed()
    }

    /// Adds a database that was opened.
    pub fn add(&self, database: &Arc<Database>) {
        let procedures = self.procedures.lock();
        database.plans.define_procedures(Arc::clone(&procedures));
        self.databases.add(database);
    }

    /// Returns whether a database is open and is not about to be closed.
    pub fn is_open(&self, database: &Database) -> bool {
        self.databases().iter().any(|open| std::ptr::eq(&**open, database))
    }

    /// Removes a database that is about to be closed.
    pub fn remove(&self, database: &Arc<Database>) {
        self.databases.remove(database);
    }

    /// Replaces the procedures that are defined on this node, in the encoding of the front end.
    pub fn define_procedures(&self, document: &Arc<[u8]>) {
        let mut procedures = self.procedures.lock();
        *procedures = Arc::clone(document);
        for database in self.databases() {
            database.plans.define_procedures(Arc::clone(document));
        }
    }

    /// Returns why this node is not a member of a cluster and serves no clients. Returns None if it is a
    /// member.
    pub fn no_member(&self) -> Option<String> {
        match self.raft.as_ref()?.standing() {
            Standing::Member => None,
            Standing::Waiting => {
                Some("this node waits to be added to its cluster: `samyama cluster add`".into())
            }
            Standing::Removed(why) => Some(why),
        }
    }

    /// Returns how long the syncs of the logs' files took. Returns None if nothing is kept on disk.
    pub fn sync_times(&self) -> Option<&Histogram> {
        self.raft.as_ref().map(RaftProcess::sync_times)
    }

    /// Returns how many of these syncs there were in the last five minutes, by the bounds of [`BOUNDS_US`].
    pub fn recent_sync_times(&self) -> [u64; BOUNDS_US.len() + 1] {
        self.raft.as_ref().map_or([0; _], RaftProcess::recent_sync_times)
    }

    /// Notes that the node is being stopped.
    pub fn begin_to_stop(&self) {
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

    /// Counts rows that are on their way to a client, until the returned value is dropped. Returns None if
    /// the process has no memory left for them.
    pub fn unsent(&self, bytes: usize) -> Option<Unsent> {
        if !self.memory.take_or_refuse(bytes) {
            return None;
        }
        self.unsent_bytes.fetch_add(bytes, Ordering::Relaxed);
        Some(Unsent { sum: Arc::clone(&self.unsent_bytes), memory: Arc::clone(&self.memory), bytes })
    }

    /// Counts one more open transaction, until the returned value is dropped. Returns None if as many are
    /// open as allowed.
    pub fn admit_transaction(self: &Arc<Self>) -> Option<Admission> {
        if self.transactions_open.fetch_add(1, Ordering::Relaxed) >= self.settings.transactions_max {
            self.transactions_open.fetch_sub(1, Ordering::Relaxed);
            return None;
        }
        Some(Admission(Arc::clone(self)))
    }
}

/// A place among the open transactions. Dropping it gives the place back.
pub struct Admission(Arc<Process>);

impl Drop for Admission {
    fn drop(&mut self) {
        self.0.transactions_open.fetch_sub(1, Ordering::Relaxed);
    }
}

/// Counts rows on their way to a client until it is dropped.
pub struct Unsent {
    sum: Arc<AtomicUsize>,
    memory: Arc<MemoryKeeper>,
    bytes: usize,
}

impl Drop for Unsent {
    fn drop(&mut self) {
        self.sum.fetch_sub(self.bytes, Ordering::Relaxed);
        self.memory.give_back(self.bytes);
    }
}
