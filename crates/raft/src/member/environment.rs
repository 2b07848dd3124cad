//! A member's environment: the log of the node, the disk for its snapshots, its identity, and the transport
//! to its peers.
//!
//! In production the process creates the environment of each group ([`RaftProcess`](crate::RaftProcess)). A
//! simulation provides its own.

use std::io;
use std::path::Path;
use std::sync::Arc;

use samyama_base::watch;

use super::quiescence::CoalescedHeartbeats;
use crate::disk::instrumented::DiskMetrics;
use crate::disk::{Disk, Disks, RealDisk};
use crate::health::NodeHealth;
use crate::identity::{Identity, KnownPeers};
use crate::lease::PromiseRecord;
use crate::limits::SNAPSHOT_CHUNK_BYTES;
use crate::log::{LogId, LogOptions, NodeLog, RaftLogBackend, Recovered, open_segments};
use crate::membership::ClusterMembership;
use crate::messages::reports::Reporter;
use crate::network::Transport;
use crate::replica_records::RecordFile;
use crate::runtime::Runtime;
use crate::startup::StartupProgress;
use crate::types::InitialMembers;
use crate::{LogStore, NodeConfig};

/// The log, the disk, the identity and the transport of one member.
#[derive(Clone)]
pub struct MemberEnvironment {
    /// The log that all groups of the node share.
    pub(crate) log: NodeLog,
    /// None for an in-memory database.
    pub(crate) snapshots: Option<Arc<dyn Disk>>,
    pub(crate) history: Option<Arc<dyn Disk>>,
    pub(crate) cluster_membership: Arc<ClusterMembership>,
    pub(crate) transport: Arc<dyn Transport>,
    pub(crate) snapshot_chunk_bytes: usize,
    /// Node-wide heartbeat state for idle groups.
    pub(crate) heartbeats: Arc<CoalescedHeartbeats>,
    pub(crate) promises: Arc<PromiseRecord>,
    pub(crate) health: Arc<NodeHealth>,
    /// Tracks the member's startup progress.
    pub(crate) startup: Arc<StartupProgress>,
    /// The durable state of the node's replicas.
    pub(crate) records: RecordFile,
    pub(crate) reporter: Reporter,
    /// The initial members of the group, if they differ from those in the configuration.
    pub(crate) initial_members: Option<InitialMembers>,
    /// The entry by which this node's last replica of the group was removed, if it had one.
    pub(crate) removed_by: Option<LogId>,
    /// Whether the node has opened its stored replicas. None for `system`.
    pub(crate) is_node_loaded: Option<watch::Receiver<bool>>,
}

impl MemberEnvironment {
    pub(crate) fn new(
        log: NodeLog,
        snapshots: Option<Arc<dyn Disk>>,
        cluster_membership: Arc<ClusterMembership>,
        transport: Arc<dyn Transport>,
    ) -> Self {
        MemberEnvironment {
            log,
            snapshots,
            history: None,
            cluster_membership,
            transport,
            snapshot_chunk_bytes: SNAPSHOT_CHUNK_BYTES,
            heartbeats: Arc::default(),
            promises: Arc::default(),
            health: Arc::default(),
            startup: Arc::default(),
            records: RecordFile::in_memory(),
            reporter: Arc::default(),
            initial_members: None,
            removed_by: None,
            is_node_loaded: None,
        }
    }

    /// Creates the environment of the system group, on disks and a transport that the caller supplies. If the
    /// disks are new, `incarnation` is stored on them as part of the node's identity.
    ///
    /// # Errors
    /// When the disks belong to another node, or are corrupt.
    pub fn open<T: Runtime>(
        disks: Disks,
        transport: Arc<dyn Transport>,
        config: &NodeConfig,
        incarnation: u64,
    ) -> io::Result<Self> {
        let identity = Identity::load_or_create(&disks, config, incarnation)?;
        let known_peers = KnownPeers::load(Some(Arc::clone(&disks.root)))?;
        let cluster_membership = Arc::new(ClusterMembership::new(identity, Arc::new(known_peers)));
        let records = RecordFile::load(&disks)?;
        let log = open_log::<T>(&disks, &cluster_membership, config, &DiskMetrics::default())?;
        let health = Arc::new(NodeHealth::load(Arc::clone(&disks.root))?);
        let promises = Arc::new(PromiseRecord::load(disks.root)?);
        Ok(MemberEnvironment {
            health,
            promises,
            records,
            ..Self::new(log, Some(disks.snapshots), cluster_membership, transport)
        })
    }

    /// Creates the environment of another group on the same node. `is_initial_member` indicates whether this
    /// node is one of its initial members.
    #[must_use]
    pub fn for_group(&self, snapshots: Option<Arc<dyn Disk>>, is_initial_member: bool) -> Self {
        let cluster_membership = Arc::new(self.cluster_membership.for_group(is_initial_member));
        let transport = Arc::clone(&self.transport);
        MemberEnvironment {
            heartbeats: Arc::clone(&self.heartbeats),
            promises: Arc::clone(&self.promises),
            health: Arc::clone(&self.health),
            startup: Arc::clone(&self.startup),
            snapshot_chunk_bytes: self.snapshot_chunk_bytes,
            ..Self::new(self.log.clone(), snapshots, cluster_membership, transport)
        }
    }

    /// Returns the cluster id and node id as stored in segment headers.
    ///
    /// # Errors
    /// When the disks belong to another node, or are corrupt.
    pub fn log_owner(disks: &Disks, config: &NodeConfig) -> io::Result<[u8; 24]> {
        Ok(Identity::load_or_create(disks, config, 1)?.owner())
    }

    /// Sets the directory for the state machine's history.
    #[must_use]
    pub fn with_history(self, history: Option<Arc<dyn Disk>>) -> Self {
        Self { history, ..self }
    }

    /// Sets the size of the chunks in which snapshots are sent.
    #[must_use]
    pub fn with_snapshot_chunk_bytes(mut self, bytes: usize) -> Self {
        self.snapshot_chunk_bytes = bytes.max(1);
        self
    }
}

/// Recovers the log of the node and starts its writer.
///
/// # Errors
/// When the log is corrupt, or its backend differs from the configured one.
pub(crate) fn open_log<T: Runtime>(
    disks: &Disks,
    cluster_membership: &Arc<ClusterMembership>,
    config: &NodeConfig,
    metrics: &DiskMetrics,
) -> io::Result<NodeLog> {
    let (owner, cluster_membership) = (cluster_membership.identity().owner(), Arc::clone(cluster_membership));
    let is_standalone = move || cluster_membership.others().is_empty();
    let options = LogOptions {
        segment_bytes: config.segment_bytes,
        is_elastic: config.is_log_elastic,
        sync: config.sync,
        memory_bytes_max: config.log_memory_bytes_max,
    };
    if let Some(data) = &config.directory {
        let path = data.join("log");
        if let Some(found) = LogStore::in_directory(&path)?.filter(|found| *found != config.log_store) {
            return Err(io::Error::other(format!(
                "the log in {} uses the {found} backend, but storage.log is {}: change the setting, or run \
                 `samyama log move {} --to {}`",
                path.display(),
                config.log_store,
                data.display(),
                config.log_store
            )));
        }
        if config.log_store == LogStore::RocksDb {
            let (recovered, backend) = open_rocks(&path, owner, options, metrics)?;
            let (log, writer) = NodeLog::with_backend(recovered, backend, options.memory_bytes_max);
            T::run_writer(writer, is_standalone);
            return Ok(log);
        }
    }
    let (log, writer, repair) = NodeLog::open(Arc::clone(&disks.log), owner, options)?;
    if let Some(repair) = repair {
        tracing::warn!(
            "{}: truncated a torn tail of {} bytes at offset {}: the write was incomplete when the node \
             last stopped, and was never acknowledged",
            repair.file,
            repair.bytes,
            repair.offset
        );
    }
    T::run_writer(writer, is_standalone);
    Ok(log)
}

type OpenedBackend = (Recovered, Box<dyn RaftLogBackend>);

/// Opens a log of either kind.
///
/// # Errors
/// When it is corrupt.
pub(crate) fn open_backend(
    store: LogStore,
    path: &Path,
    owner: [u8; 24],
    options: LogOptions,
) -> io::Result<OpenedBackend> {
    match store {
        LogStore::Files => Ok(open_segments(Arc::new(RealDisk::new(path)?), owner, options)?),
        LogStore::RocksDb => open_rocks(path, owner, options, &DiskMetrics::default()),
    }
}

#[cfg(feature = "rocksdb")]
fn open_rocks(
    path: &Path,
    owner: [u8; 24],
    options: LogOptions,
    metrics: &DiskMetrics,
) -> io::Result<OpenedBackend> {
    let (recovered, log) = crate::log::rocks::RocksLog::open(path, &owner, options.sync)?;
    Ok((recovered, Box::new(log.instrumented(metrics.clone()))))
}

#[cfg(not(feature = "rocksdb"))]
fn open_rocks(_: &Path, _: [u8; 24], _: LogOptions, _: &DiskMetrics) -> io::Result<OpenedBackend> {
    Err(io::Error::other(
        "this program was built without RocksDB: install a build that includes it, or set storage.log to \
         files",
    ))
}
