//! Generates the setup of a run: the size of the cluster, timeouts, rates, and the faults that can occur.
//!
//! This is swarm testing: enabling every fault in every run would let faults mask each other. Many runs with
//! a few faults each, at different rates, reach more states.

use std::time::Duration;

use samyama_raft::{GroupId, MemberId};
use samyama_replica::writer::{LockSettings, WriterLimits};

use crate::platform::disk::{DiskDefect, MetadataOrder};
use crate::world::World;

/// A bug that is injected to verify that the checks detect it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Defect {
    /// One in this many syncs does nothing.
    DroppedSyncs(u64),
    /// Votes are written but not synced.
    UnsyncedVotes,
    /// Each node fails to apply one in this many entries.
    LostEntry(u64),
    /// Writes are acknowledged before they are synced.
    NoSync,
    /// Linearizable reads skip ReadIndex and use the local view.
    LocalReads,
    /// A proposal that has no outcome after this time counts as rejected, so its statements run again.
    TimeoutAsRejection(Duration),
    /// A member allocates a new key each time it retries a write.
    NewKeyOnRetry,
    /// A member that loses the leader assumes that the write failed, and may report that to its client.
    UnknownAsFailure,
    /// A member that cannot reach the leader assumes that a forwarded write did not commit.
    ResolvedTooEarly,
    /// Voters promise ten times as long as they actually wait.
    OverstatedLeases,
}

/// The parameters of a run.
#[derive(Clone, Debug)]
pub struct Setup {
    pub nodes: u64,
    /// The number of nodes that start outside the cluster. They have the highest ids.
    pub spares: u64,
    /// Whether the nodes host replicas of databases that move ([`crate::run::moves`]).
    pub has_moves: bool,
    /// The Raft group of the database under test. Unless it is the system group, each node has two groups.
    pub group: GroupId,
    /// The number of groups besides these two ([`crate::background`]).
    pub extra_groups: u32,
    /// Whether all clients pause for a few seconds periodically, so that the group can become idle.
    pub has_pauses: bool,
    pub election_timeout_ms: (u64, u64),
    pub heartbeat_interval_ms: u64,
    /// Clock rates, ordered by node id. The default is 1. Leases tolerate 10% drift.
    pub clock_rates: Vec<f64>,
    /// The probability that a read uses the leader lease, if there is one.
    pub lease_probability: f64,
    pub segment_bytes: u64,
    /// The size of the in-memory log tail.
    pub log_memory_bytes: usize,
    pub snapshot_entries: u64,
    pub snapshot_chunk_bytes: usize,
    pub disk_latency: Duration,
    pub metadata_order: MetadataOrder,
    /// How links behave without a fault.
    pub link_quality: LinkQuality,
    /// Whether the requests of one connection are handled in order.
    pub is_ordered: bool,
    /// The probability that a runnable task yields.
    pub yield_probability: f64,
    /// The probability that a statement takes too long for the writer.
    pub overrun_probability: f64,
    /// Whether the leader also applies its own entries, and compares the result with the view that the writer
    /// has built.
    pub verify: bool,
    pub limits: WriterLimits,
    pub clients: u64,
    /// The mean delay between a client's operations.
    pub think_time: Duration,
    /// The time for which a client waits for a response.
    pub timeout: Duration,
    /// The probability that the response to a client is lost.
    pub client_loss: f64,
    /// The probability that a client lets any member forward a write, instead of looking for the leader itself.
    pub forward_probability: f64,
    /// The faults that can occur.
    pub faults: Vec<Fault>,
    /// The mean time between two faults.
    pub fault_interval: Duration,
    /// The duration of the fault phase.
    pub fault_duration: Duration,
    pub defect: Option<Defect>,
}

impl Setup {
    /// The history is unlimited, unless sending it would take too many chunks.
    pub fn history_bytes_max(&self) -> u64 {
        if self.snapshot_chunk_bytes >= 256 << 10 { u64::MAX } else { 64 * self.snapshot_chunk_bytes as u64 }
    }

    /// Generates a setup from the seed.
    pub fn random(world: &World, defect: Option<Defect>) -> Setup {
        let nodes = [1, 3, 3, 3, 3, 3, 3, 5, 5, 5][world.random_range(0, 9) as usize];
        let election_min = [60, 100, 150, 150, 300][world.random_range(0, 4) as usize];
        let election_max =
            election_min + [election_min / 5, election_min, election_min][world.random_range(0, 2) as usize];
        let enabled = |fault: &&Fault| world.chance(fault.probability(nodes));
        let mut faults: Vec<Fault> = FAULTS.iter().filter(enabled).copied().collect();
        if faults.is_empty() {
            faults.push(Fault::PowerLoss);
        }
        let (loss, duplication) = if world.chance(0.5) {
            (world.random_range(0, 50) as f64 / 1000.0, world.random_range(0, 100) as f64 / 1000.0)
        } else {
            (0.0, 0.0)
        };
        Setup {
            nodes,
            spares: 0,
            has_moves: false,
            group: GroupId(world.random_range(0, 1) as u32 * 5),
            extra_groups: 0,
            has_pauses: world.chance(0.5),
            election_timeout_ms: (election_min, election_max),
            heartbeat_interval_ms: election_min / 3,
            clock_rates: (0..nodes).map(|_| world.random_range(1_000, 1_100) as f64 / 1_000.0).collect(),
            lease_probability: [0.0, 0.5, 0.9][world.random_range(0, 2) as usize],
            segment_bytes: 1 << world.random_range(12, 20),
            log_memory_bytes: 1 << world.random_range(8, 24),
            snapshot_entries: [5, 20, 50, 100, 200, 500][world.random_range(0, 5) as usize],
            snapshot_chunk_bytes: [512, 4096, 1 << 20][world.random_range(0, 2) as usize],
            disk_latency: Duration::from_micros([50, 200, 1_000, 5_000][world.random_range(0, 3) as usize]),
            metadata_order: if world.chance(0.3) { MetadataOrder::Any } else { MetadataOrder::Journal },
            link_quality: LinkQuality {
                delay: Duration::from_micros([100, 500, 2_000][world.random_range(0, 2) as usize]),
                loss,
                duplication,
            },
            is_ordered: world.chance(0.5),
            yield_probability: [0.0, 0.0, 0.05, 0.3][world.random_range(0, 3) as usize],
            overrun_probability: [0.0, 0.02, 0.2][world.random_range(0, 2) as usize],
            verify: world.chance(0.5),
            limits: WriterLimits {
                uncommitted_bytes_max: [4 << 10, 1 << 26][usize::from(world.chance(0.8))],
                entity_id_min: (1 << 32) - 20,
                retained_bytes_max: 64 << 20,
                commit_timeout: Duration::from_millis([200, 1_000, 5_000][world.random_range(0, 2) as usize]),
                locks: LockSettings {
                    lock_timeout: world.chance(0.5).then_some(Duration::from_millis(300)),
                    idle_in_transaction_timeout: Some(Duration::from_millis(
                        [50, 2_000][usize::from(world.chance(0.7))],
                    )),
                    update_lock_window: Duration::from_secs(world.random_range(0, 2)),
                    read_set_entries_max: [1, 2, 1_000][world.random_range(0, 2) as usize],
                    validation_log_bytes_max: [0, 2 << 10, 128 << 20][world.random_range(0, 2) as usize],
                },
            },
            clients: world.random_range(2, 8),
            think_time: Duration::from_millis([2, 10, 40][world.random_range(0, 2) as usize]),
            timeout: Duration::from_millis([500, 3_000, 15_000][world.random_range(0, 2) as usize]),
            client_loss: [0.0, 0.01, 0.1][world.random_range(0, 2) as usize],
            forward_probability: [0.0, 0.5, 0.9][world.random_range(0, 2) as usize],
            faults,
            fault_interval: Duration::from_millis([200, 600, 2_000][world.random_range(0, 2) as usize]),
            fault_duration: Duration::from_secs(world.random_range(8, 16)),
            defect,
        }
    }

    /// Generates a setup for a run that moves databases.
    pub fn random_with_moves(world: &World) -> Setup {
        let base = std::iter::repeat_with(|| Setup::random(world, None)).find(|setup| setup.nodes > 1);
        let (base, spares) = (base.unwrap_or_else(|| Setup::fixed(3)), world.random_range(0, 2));
        Setup { nodes: base.nodes + spares, spares, has_moves: true, group: GroupId::SYSTEM, ..base }
    }

    /// Returns a fixed setup without faults, for scripted scenarios.
    pub fn fixed(nodes: u64) -> Setup {
        Setup {
            nodes,
            spares: 0,
            has_moves: false,
            group: GroupId::SYSTEM,
            extra_groups: 0,
            has_pauses: false,
            election_timeout_ms: (150, 300),
            heartbeat_interval_ms: 50,
            clock_rates: Vec::new(),
            lease_probability: 0.0,
            segment_bytes: 1 << 16,
            log_memory_bytes: 16 << 20,
            snapshot_entries: 1_000,
            snapshot_chunk_bytes: 1 << 20,
            disk_latency: Duration::from_micros(200),
            metadata_order: MetadataOrder::Journal,
            link_quality: LinkQuality { delay: Duration::from_micros(300), loss: 0.0, duplication: 0.0 },
            is_ordered: true,
            yield_probability: 0.0,
            overrun_probability: 0.0,
            verify: true,
            limits: WriterLimits {
                uncommitted_bytes_max: 1 << 26,
                entity_id_min: 0,
                retained_bytes_max: 64 << 20,
                commit_timeout: Duration::from_secs(5),
                locks: LockSettings::default(),
            },
            clients: 0,
            think_time: Duration::from_millis(10),
            timeout: Duration::from_secs(3),
            client_loss: 0.0,
            forward_probability: 0.0,
            faults: Vec::new(),
            fault_interval: Duration::from_secs(1),
            fault_duration: Duration::from_secs(10),
            defect: None,
        }
    }

    pub fn clock_rate(&self, node: MemberId) -> f64 {
        self.clock_rates.get(node as usize - 1).copied().unwrap_or(1.0)
    }

    pub fn disk_defect(&self) -> DiskDefect {
        match self.defect {
            Some(Defect::DroppedSyncs(one_in)) => DiskDefect::Syncs(one_in),
            Some(Defect::UnsyncedVotes) => DiskDefect::Votes,
            _ => DiskDefect::None,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// A node is killed, as with `kill -9`.
    Kill,
    /// One machine loses power.
    PowerLoss,
    /// All machines lose power simultaneously.
    ClusterPowerLoss,
    /// A node crashes during a disk operation, with or without a power failure.
    CrashDuringIo,
    /// A node shuts down gracefully. It may transfer leadership first.
    Stop,
    /// A node pauses for a while, as after SIGSTOP.
    Pause,
    /// One node is partitioned from all others.
    Isolate,
    /// The leader is isolated, and the others believe that its process has exited.
    FalseLeaderExit,
    /// The cluster is partitioned in two.
    Partition,
    /// One direction of one link is blocked.
    OneWay,
    /// A node can send but not receive, or receive but not send.
    OneWayIsolation,
    /// The cluster is partitioned in two, but one node can reach both sides.
    Bridge,
    /// Some links become slow and drop or duplicate many messages.
    DegradedLinks,
    /// A disk hangs for a while.
    SlowDisk,
    /// A disk operation fails.
    DiskError,
    /// A disk has no space for a while.
    DiskFull,
    /// The leader is asked to transfer leadership.
    Transfer,
    /// A snapshot is triggered on a node.
    Snapshot,
}

impl Fault {
    /// Returns the probability that the fault can occur in a run.
    pub fn probability(self, nodes: u64) -> f64 {
        use Fault::*;
        match self {
            Isolate | FalseLeaderExit | Partition | OneWay | OneWayIsolation | DegradedLinks | Transfer
                if nodes == 1 =>
            {
                0.0
            }
            Bridge if nodes < 5 => 0.0,
            Kill | PowerLoss | CrashDuringIo => 0.5,
            Isolate | Pause | Partition => 0.4,
            _ => 0.25,
        }
    }

    pub(crate) fn name(self) -> &'static str {
        use Fault::*;
        match self {
            Kill => "fault: kill",
            PowerLoss => "fault: power loss",
            ClusterPowerLoss => "fault: cluster power loss",
            CrashDuringIo => "fault: crash during a disk operation",
            Stop => "fault: stop",
            Pause => "fault: pause",
            Isolate => "fault: isolated node",
            FalseLeaderExit => "fault: false leader exit",
            Partition => "fault: partition",
            OneWay => "fault: one-way partition",
            OneWayIsolation => "fault: one-way isolation",
            Bridge => "fault: bridge",
            DegradedLinks => "fault: degraded links",
            SlowDisk => "fault: slow disk",
            DiskError => "fault: disk error",
            DiskFull => "fault: full disk",
            Transfer => "fault: leadership transfer",
            Snapshot => "fault: snapshot requested",
        }
    }
}

pub const FAULTS: &[Fault] = &[
    Fault::Kill,
    Fault::PowerLoss,
    Fault::ClusterPowerLoss,
    Fault::CrashDuringIo,
    Fault::Stop,
    Fault::Pause,
    Fault::Isolate,
    Fault::FalseLeaderExit,
    Fault::Partition,
    Fault::OneWay,
    Fault::OneWayIsolation,
    Fault::Bridge,
    Fault::DegradedLinks,
    Fault::SlowDisk,
    Fault::DiskError,
    Fault::DiskFull,
    Fault::Transfer,
    Fault::Snapshot,
];

/// How one direction of a link behaves.
#[derive(Clone, Copy, Debug)]
pub struct LinkQuality {
    /// The mean delay of a message.
    pub delay: Duration,
    /// The probability that a message is lost.
    pub loss: f64,
    /// The probability that a request arrives twice.
    pub duplication: f64,
}
