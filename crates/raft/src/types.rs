//! The plain types of this crate: ids, addresses, status and errors.

use std::collections::BTreeMap;
use std::fmt::{self, Display};
use std::sync::Arc;

use borsh::{BorshDeserialize, BorshSerialize};
use samyama_base::panics::PanicId;
use serde::{Deserialize, Serialize};

pub type MemberId = u64;
pub type LogIndex = u64;
pub type Term = u64;
pub type ClusterId = [u8; 16];

/// The number of a Raft group. Each group has its own log, leader and state machine. All groups of a process
/// share its data directory and its connections.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, BorshSerialize, BorshDeserialize)]
pub struct GroupId(pub u32);

impl GroupId {
    /// The group that every node has. Its members are the members of the cluster.
    pub const SYSTEM: GroupId = GroupId(0);
}

impl fmt::Display for GroupId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// One period of leadership: the term and the node that leads in it. Leaderships are ordered by term, then by
/// node. Along the committed log they never decrease.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, BorshSerialize, BorshDeserialize)]
pub struct Leadership {
    pub term: Term,
    pub node: MemberId,
}

/// The addresses of a node. The membership in the log holds those of every member.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, BorshSerialize, BorshDeserialize)]
pub struct NodeAddress {
    /// `host:port` where other nodes connect.
    pub peer: String,
    /// `host:port` where Bolt clients connect.
    pub bolt: String,
    /// `host:port` where HTTP clients connect.
    pub http: String,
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
pub enum MembershipState {
    Member,
    /// The node has never been a member and waits to be added.
    Waiting,
    /// The node was permanently removed, for the given reason.
    Removed(String),
}

/// A member's status, as seen by this node.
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
    /// How long ago this member last responded, in milliseconds.
    pub last_contact_ms: Option<u64>,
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
    pub membership_state: MembershipState,
    /// The address that this node has as a member, or will have once it is added.
    pub address: NodeAddress,
    /// The lowest id that a new node may have.
    pub next_id: MemberId,
    /// A description of the membership change in progress.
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
    /// The reason why this node currently rejects writes: its disk is full.
    pub disk_full_reason: Option<String>,
    /// Set when the node has hit a fatal error and must be stopped.
    pub fatal: Option<String>,
}

/// Why [`Member::propose`](crate::Member::propose) failed, and whether the proposal may still take effect.
#[derive(Clone, Debug, thiserror::Error)]
pub enum ProposeError {
    /// The proposal was rejected before it was appended, so it is definitely not committed.
    #[error("this node is not the leader")]
    NotLeader { leader: Option<MemberId> },
    /// The proposal was rejected before it was appended. The same node may accept it a few milliseconds
    /// later.
    #[error("the leader has not heard from a quorum")]
    NoQuorum,
    /// The proposal was rejected before it was appended, because the log has no space. The message gives the
    /// reason and the remedy.
    #[error("{0}")]
    NoSpace(Arc<str>),
    /// The proposal was discarded after a panic, so it is definitely not applied. Only an in-memory database
    /// does this, because it has no other copy of its graph.
    #[error("{0}")]
    Panicked(PanicId),
    /// The proposal was appended on this node, and this node does not know whether it was committed.
    #[error("leadership was lost before the outcome was known")]
    Unknown,
    #[error("the node has stopped: {0}")]
    Fatal(String),
}

/// Why a read index request or a leadership transfer failed.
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

impl fmt::Display for NodeAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.peer)
    }
}

/// A member as it is stored in the membership in the log.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, BorshSerialize, BorshDeserialize)]
pub struct MemberRecord {
    /// The incarnation of the member's data directory. It is 0 for an initial member until another node is
    /// added.
    pub incarnation: u64,
    pub address: NodeAddress,
}

impl Display for MemberRecord {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.address)
    }
}

/// The initial members of a group, with their addresses. All of them must be given the same ones.
pub type InitialMembers = BTreeMap<MemberId, NodeAddress>;
