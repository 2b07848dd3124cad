use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

use borsh::{BorshDeserialize, BorshSerialize};

use crate::log::LogId;
use crate::version::ClusterVersion;
use crate::{GroupId, MemberId};

/// The state of a replica.
#[derive(Clone, Debug, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub enum ReplicaStatus {
    /// The replica is being opened, or waits until its leader has added it.
    Starting,
    Online,
    /// The database is stopped.
    Stopped,
    /// The replica has diverged, or cannot be opened or applied, as the message explains. Its files are kept.
    Quarantined(Arc<str>),
}

#[derive(Clone, Debug, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub struct ReplicaReport {
    /// Whether the replica is read-only and has no write in progress.
    pub is_frozen: bool,
    /// Whether the replica is open, and has received no entry or snapshot.
    pub is_empty: bool,
    pub state: ReplicaStatus,
    /// If the node leads the group: its members, with their voting status.
    pub led: Option<Vec<(MemberId, bool)>>,
}

/// A node's status report.
#[derive(Clone, Debug, Default, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub struct NodeReport {
    /// The average event loop lag over the last few seconds.
    pub lag_us: u32,
    pub replicas: BTreeMap<GroupId, ReplicaReport>,
    /// The incarnations of the members that it has recorded, and its own. It rejects a member with any other.
    pub incarnations: BTreeMap<MemberId, u64>,
    /// Whether it has opened all of its replicas once. It serves no client before.
    pub is_loaded: bool,
    pub seeds: SeedReport,
    /// The newest cluster version that its build supports.
    pub newest_version: ClusterVersion,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub struct SeedReport {
    /// The ids of the seeds for which the node has not opened a replica yet.
    pub unclaimed: Vec<String>,
    /// The memory that it can spare for another database.
    pub bytes_max: u64,
}

/// Builds this node's report once the replica manager is running. The system group's member serves it.
pub(crate) type Reporter = Arc<OnceLock<Box<dyn Fn() -> Option<NodeReport> + Send + Sync>>>;

/// The membership of a group, confirmed by its leader with a quorum while no change was in progress.
#[derive(Clone, Debug, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub struct ConfirmedMembers {
    /// The last committed entry, which is one of that leader's own.
    pub committed: LogId,
    /// The members and their voting status.
    pub members: Vec<(MemberId, bool)>,
}

impl ReplicaStatus {
    pub fn name(&self) -> &'static str {
        match self {
            Self::Starting => "starting",
            Self::Online => "online",
            Self::Stopped => "stopped",
            Self::Quarantined(_) => "quarantined",
        }
    }
}

/// The request and the response of a health check.
#[derive(Clone, Debug, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub struct HealthReport {
    pub generation: u64,
    /// The highest generation that the receiver has ever reported to the sender.
    pub receiver_generation: u64,
    /// Its monotonic clock.
    pub uptime_us: i64,
    pub system_time_us: i64,
    /// None if the sender has not seen a majority of the clocks agree.
    pub cluster_time_us: Option<i64>,
    pub is_stalled: bool,
    pub is_rolled_back: bool,
    /// Whether it cannot serve, because it has no contact with the leader of the system group.
    pub is_cut_off: bool,
    /// Whether it is above its memory limit.
    pub is_out_of_memory: bool,
    /// Whether it is shutting down gracefully.
    pub is_stopping: bool,
}
