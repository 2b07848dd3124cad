//! Per-node Raft configuration.

pub(crate) mod tls;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::str::FromStr;
use std::sync::Arc;
use std::{fmt, io};

use self::tls::PeerTls;
use crate::types::{ClusterId, MemberId, NodeAddress};
use crate::version::NodeVersion;

/// A node that rejoins after losing its disk adds a multiple of this to its id, so that two nodes never pick the same.
pub const ID_STEP: MemberId = 100;

/// The log backend.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LogStore {
    /// Samyama's own segment files.
    Files,
    /// RocksDB. Requires the `rocksdb` cargo feature.
    RocksDb,
}

impl LogStore {
    /// The free space that snapshots and history files must leave. RocksDB cannot preallocate the space for a flush.
    pub(crate) const fn headroom_bytes(self) -> u64 {
        match self {
            LogStore::Files => 0,
            LogStore::RocksDb => 40 << 20,
        }
    }

    /// Detects the backend of the log in a directory, if any.
    pub(crate) fn in_directory(path: &Path) -> io::Result<Option<LogStore>> {
        if !path.exists() {
            return Ok(None);
        }
        let names: io::Result<Vec<_>> = std::fs::read_dir(path)?.map(|file| Ok(file?.file_name())).collect();
        let names = names?;
        let has = |predicate: fn(&str) -> bool| names.iter().any(|name| name.to_str().is_some_and(predicate));
        Ok(match (has(|name| name == ROCKSDB_FILE), has(|name| name.ends_with(".wal"))) {
            (true, _) => Some(LogStore::RocksDb),
            (_, true) => Some(LogStore::Files),
            _ => None,
        })
    }
}

impl FromStr for LogStore {
    type Err = String;

    fn from_str(name: &str) -> Result<Self, String> {
        let all = [LogStore::Files, LogStore::RocksDb];
        all.into_iter()
            .find(|store| store.to_string() == name)
            .ok_or_else(|| format!("unknown log backend `{name}`"))
    }
}

impl fmt::Display for LogStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            LogStore::Files => "files",
            LogStore::RocksDb => "rocksdb",
        })
    }
}

/// Every RocksDB database has this file.
pub(crate) const ROCKSDB_FILE: &str = "CURRENT";

/// The settings of a node. This crate has no default values; they are in `python/samyama/_engine/config`.
#[derive(Clone, Debug)]
pub struct NodeConfig {
    pub node_id: MemberId,
    /// Shared with the state machines. It is read from the data directory at startup.
    pub version: Arc<NodeVersion>,
    /// The address where this node listens for peers. It may differ from the address in `members`, which the
    /// other nodes use.
    pub listen: String,
    /// The initial members, including this node. A node that already has a log uses the membership in its log
    /// instead.
    pub members: BTreeMap<MemberId, NodeAddress>,
    /// The id of the cluster that this node joins. The node then waits to be added, and `members` contains
    /// only the node itself. None if the node is one of the initial members; the cluster's id is then
    /// computed from `members`. Once the node has a log, this is only checked against the stored cluster id.
    pub joins: Option<ClusterId>,
    /// Addresses to dial instead of the members' own `peer` addresses, for tunnels and tests. They are never
    /// replicated.
    pub dial: BTreeMap<MemberId, String>,
    /// Peer addresses to try if the recorded ones are unreachable. An entry also covers the successors of its node: see
    /// [`ID_STEP`].
    pub fallback: BTreeMap<MemberId, String>,
    /// Whether the node never contacts a peer, as when it runs on a copy of a member's directory.
    pub is_offline: bool,
    /// The file of shared secrets that authenticate peers, if any.
    pub secret_file: Option<PathBuf>,
    /// Whether to accept unauthenticated peers even though this node has a secret.
    pub allow_unauthenticated_peers: bool,
    /// None if the connections between the nodes are not encrypted.
    pub tls: Option<PeerTls>,
    /// The data directory. None for an in-memory database, which must be a single node.
    pub directory: Option<PathBuf>,
    pub election_timeout_ms_min: u64,
    pub election_timeout_ms_max: u64,
    pub heartbeat_interval_ms: u64,
    /// Whether this node serves lease reads as leader, and grants leases as a voter.
    pub leases_allowed: bool,
    pub log_store: LogStore,
    /// The size of a log segment.
    pub segment_bytes: u64,
    /// Whether segments start small, and the log releases its unused space when it closes.
    pub is_log_elastic: bool,
    /// The size limit of each group's in-memory log tail, in payload bytes. Older entries are read from disk.
    pub log_memory_bytes_max: usize,
    /// A new snapshot is built when the log since the last one has reached this many bytes or
    /// `snapshot_log_entries` entries. It must also have reached `snapshot_log_percent`.
    pub snapshot_log_bytes: u64,
    /// See `snapshot_log_bytes`.
    pub snapshot_log_entries: u64,
    /// The minimum log growth since the last snapshot, as a percentage of that snapshot's size.
    pub snapshot_log_percent: u64,
    /// Whether a write is acknowledged only after it was flushed to disk. If false, a power failure can lose
    /// acknowledged writes.
    pub sync: bool,
}
