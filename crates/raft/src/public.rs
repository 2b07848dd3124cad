//! The public types of this crate: addresses, configuration, status, errors.

use std::collections::BTreeMap;
use std::fmt;
use std::io;
use std::path::{Path, PathBuf};
use std::str::FromStr;
use std::sync::Arc;

use crate::network::{PeerStream, PeerTls};
use crate::panics::PanicId;

pub type MemberId = u64;
pub type LogIndex = u64;
pub type Term = u64;
pub type ClusterId = [u8; 16];

/// The number of a Raft group. Each group has its own log, leader and state machine. All groups of a process
/// share its data directory and its connections.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct GroupId(pub u32);

impl GroupId {
    /// The group that every node has. Its members are the members of the cluster.
    pub const FIRST: GroupId = GroupId(0);
}

impl fmt::Display for GroupId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// One period of leadership: the term and the node that leads in it. Leaderships are ordered by term, then by
/// node. Along the committed log they never decrease.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Leadership {
    pub term: Term,
    pub node: MemberId,
}

/// The addresses of a node. The membership in the log holds those of every member.
#[derive(Clone, Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct NodeAddress {
    /// `host:port` where other nodes connect.
    pub peer: String,
    /// `host:port` where Bolt clients connect.
    pub bolt: String,
    /// `host:port` where HTTP clients connect.
    pub http: String,
}

/// Where a node keeps its log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LogStore {
    /// In segment files of its own format.
    Files,
    /// In RocksDB. Only programs with the cargo feature `rocksdb` can do that.
    RocksDb,
}

impl LogStore {
    /// Returns the kind of log that a directory contains, if any.
    pub(crate) fn in_directory(path: &Path) -> io::Result<Option<LogStore>> {
        if !path.exists() {
            return Ok(None);
        }
        let names: io::Result<Vec<_>> = std::fs::read_dir(path)?.map(|file| Ok(file?.file_name())).collect();
        let names = names?;
        let has = |wanted: fn(&str) -> bool| names.iter().any(|name| name.to_str().is_some_and(wanted));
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
            .find(|one| one.to_string() == name)
            .ok_or_else(|| format!("`{name}` is no kind of log"))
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

/// The settings of a node. This crate has no default values; they are in `python/samyama/config`.
#[derive(Clone, Debug)]
pub struct NodeConfig {
    pub node_id: MemberId,
    /// The address where this node listens for peers. It may differ from the address in `members`, which the
    /// other nodes use.
    pub listen: String,
    /// The initial members, including this node. A node that already has a log uses the membership in its log
    /// instead.
    pub members: BTreeMap<MemberId, NodeAddress>,
    /// The id of the cluster that this node joins. The node then waits to be added, and `members` contains
    /// only the node itself. None if the node is one of the first members; the cluster's id is then computed
    /// from `members`. Once the node has a log, this field is only compared with the cluster to which the
    /// directory belongs.
    pub joins: Option<ClusterId>,
    /// Addresses to dial instead of the members' own `peer` addresses, for tunnels and tests. They are never
    /// replicated.
    pub dial: BTreeMap<MemberId, String>,
    /// The file with the secrets of the cluster, by which its nodes recognise each other. None if there is none.
    pub secret_file: Option<PathBuf>,
    /// Whether this node speaks with nodes that cannot prove themselves, although it has a secret itself.
    pub unproven_peers_allowed: bool,
    /// None if the connections between the nodes are not encrypted.
    pub tls: Option<PeerTls>,
    /// The data directory. None for a database in memory, which must be a single node.
    pub directory: Option<PathBuf>,
    pub election_timeout_ms_min: u64,
    pub election_timeout_ms_max: u64,
    pub heartbeat_interval_ms: u64,
    /// Whether this node answers reads on a lease as a leader, and gives other leaders the promises for it.
    pub leases_allowed: bool,
    /// Where the log is kept.
    pub log_store: LogStore,
    /// The size of one file of the log.
    pub segment_bytes: u64,
    /// Maximum size of the newest log entries of a group that stay in memory, in bytes of payload. Older ones are
    /// read from disk.
    pub log_memory_bytes_max: usize,
    /// A new snapshot is built when the log since the last one has reached this many bytes or
    /// `snapshot_log_entries` entries. It must also have reached `snapshot_log_percent`.
    pub snapshot_log_bytes: u64,
    /// See `snapshot_log_bytes`.
    pub snapshot_log_entries: u64,
    /// The size that the log since the last snapshot must have reached, in percent of that snapshot's size.
    pub snapshot_log_percent: u64,
    /// Whether a write is acknowledged only after it was flushed to disk. If false, a power cut can lose
    /// acknowledged writes.
    pub sync: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    Leader,
    Follower,
    Candidate,
    Learner,
}

/// Whether a node belongs to its cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Standing {
    Member,
    /// The node has never been a member and waits to be added.
    Waiting,
    /// The node was removed, which is final. The text gives the reason, for people.
    Removed(String),
}

/// What this node knows about one member.
#[derive(Clone, Debug)]
pub struct MemberStatus {
    pub id: MemberId,
    pub address: NodeAddress,
    pub voter: bool,
    /// The last log index that this follower is known to have. Only the leader knows it.
    pub matched: Option<LogIndex>,
    /// The number of entries that this follower lacks. Only the leader knows it.
    pub lag_entries: Option<u64>,
    /// How long ago this follower was last known to have every entry, in milliseconds.
    pub lag_ms: Option<u64>,
    /// How long ago this member last answered, in milliseconds.
    pub answered_ms_ago: Option<u64>,
    /// While the leader sends a snapshot to this member: the bytes that have arrived, and the size of the
    /// snapshot.
    pub snapshot_bytes: Option<(u64, u64)>,
}

/// The status of a node, for operators and metrics.
#[derive(Clone, Debug)]
pub struct RaftStatus {
    pub id: MemberId,
    pub cluster_id: String,
    pub role: Role,
    pub term: Term,
    pub leader: Option<MemberId>,
    pub last_log_index: LogIndex,
    pub flushed_index: LogIndex,
    pub committed_index: LogIndex,
    pub applied_index: LogIndex,
    pub snapshot_index: LogIndex,
    /// The size of the newest snapshot's file, or 0 if there is none.
    pub snapshot_bytes: u64,
    pub purged_index: LogIndex,
    pub members: Vec<MemberStatus>,
    pub standing: Standing,
    /// The address that this node has as a member, or will have once it is added.
    pub address: NodeAddress,
    /// The lowest id that a new node may have.
    pub next_id: MemberId,
    /// A description of the membership change in progress, for people.
    pub change: Option<String>,
    pub elections_started: u64,
    pub elections_won: u64,
    pub heartbeat_timeouts: u64,
    /// Whether the timers of this member are stopped, because nothing is written to its group.
    pub is_idle: bool,
    pub fsyncs: u64,
    /// Payload bytes of the log entries that are not purged.
    pub log_bytes: u64,
    /// How long the log of the node has been waiting for its disk to make a batch durable, or 0.
    pub sync_pending_ms: u64,
    /// Milliseconds since a quorum last acknowledged this leader.
    pub quorum_acked_ms_ago: Option<u64>,
    /// The reason why this node accepts no new writes at present: its disk is full.
    pub shortage: Option<String>,
    /// Set when the node has met a fatal error and must be stopped.
    pub fatal: Option<String>,
}

/// The reason why a node must be stopped.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Fatal {
    /// The disk has failed, or its content cannot be used.
    #[error("{0}")]
    Disk(String),
    /// Any other reason. It is a bug in the program.
    #[error("{0}")]
    Broken(String),
}

/// Why [`Member::propose`](crate::Member::propose) failed, and whether the proposal may still take effect.
#[derive(Clone, Debug, thiserror::Error)]
pub enum ProposeError {
    /// The proposal was refused before it was appended, so it is certainly not committed.
    #[error("this node is not the leader")]
    NotLeader { leader: Option<MemberId> },
    /// The proposal was refused before it was appended. The same node may accept it a few milliseconds later.
    #[error("the leader has not heard from a quorum")]
    NoQuorum,
    /// The proposal was refused before it was appended, because the log has no room. The text gives the
    /// reason and what to do.
    #[error("{0}")]
    NoRoom(Arc<str>),
    /// The proposal was discarded after a panic, so it is certainly not applied. Only a database in memory
    /// does this, because it has no other copy of its graph.
    #[error("{0}")]
    Panicked(PanicId),
    /// The proposal was appended on this node, and this node does not know whether it was committed.
    #[error("leadership was lost before the outcome was known")]
    Unknown,
    #[error("the node has stopped: {0}")]
    Fatal(String),
}

/// Why there is no read point, or why leadership was not handed over.
#[derive(Clone, Debug, thiserror::Error)]
pub enum ReadError {
    #[error("no leader is known")]
    NoLeader,
    #[error("the leader could not reach a quorum")]
    NoQuorum,
    #[error("not applied in time")]
    Timeout,
    #[error("the node has stopped: {0}")]
    Fatal(String),
}

/// Receives the byte streams that other nodes open to this one. The server uses them to relay writes to the
/// leader.
pub trait StreamHandler: Send + Sync + 'static {
    fn accept(&self, from: MemberId, stream: PeerStream);
}

impl fmt::Display for NodeAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.peer)
    }
}
