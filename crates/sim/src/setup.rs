//! Draws the setup of a run: the size of the cluster, timeouts, rates, and the faults that can occur.
//!
//! If everything could happen in every run, the faults would hide each other. Many runs with a few faults
//! each, at different rates, reach more situations.

use std::time::Duration;

use samyama_raft::{GroupId, MemberId};
use samyama_replica::writer::{Bounds, LockSettings};

use crate::platform::disk::{DiskDefect, NameOrder};
use crate::world::World;

/// A bug that is injected to prove that the checks find it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Defect {
    /// One in this many syncs does nothing.
    LyingDisk(u64),
    /// Votes are written but not synced.
    UnsyncedVotes,
    /// Each node fails to apply one in this many entries.
    LostEntry(u64),
    /// Writes are acknowledged before they are synced.
    NoSync,
    /// Linearizable reads do not ask the leader for a read index. They use the view that is published on
    /// their node.
    LocalReads,
    /// A proposal that has no outcome after this time counts as rejected, so its statements run again.
    LateIsRejected(Duration),
    /// A member that sends a client's write again draws another key for it.
    AnotherKeyEachTime,
    /// A member that has lost the leader assumes that the write was not done, and may tell its client so.
    UnknownIsNotDone,
    /// A member that cannot ask the leader about a key assumes that nothing with the key takes effect.
    ResolvedTooEarly,
    /// Voters promise ten times as long as they actually wait.
    UnkeptPromises,
}

/// Everything that is decided before a run begins.
#[derive(Clone, Debug)]
pub struct Setup {
    pub nodes: u64,
    /// How many of these nodes, the last ones, are not initial members and wait to be added.
    pub spares: u64,
    /// Whether the nodes host replicas of databases that move ([`crate::run::moves`]).
    pub has_moves: bool,
    /// The Raft group of the database that is checked. If it is not the first one, each node has two groups.
    pub group: GroupId,
    /// The number of groups besides these two ([`crate::background`]).
    pub further_groups: u32,
    /// Whether all clients pause for a few seconds periodically, so that the group can become idle.
    pub has_pauses: bool,
    pub election_timeout_ms: (u64, u64),
    pub heartbeat_interval_ms: u64,
    /// How fast the clocks of the nodes run, in the order of their ids. Missing ones run at the rate of 1.
    /// Leases tolerate 10% drift.
    pub clock_rates: Vec<f64>,
    /// The probability that a read relies on a lease of the leader, if there is one.
    pub leases: f64,
    pub segment_bytes: u64,
    /// The newest log entries that stay in memory.
    pub log_memory_bytes: usize,
    pub snapshot_entries: u64,
    pub snapshot_chunk_bytes: usize,
    pub disk_latency: Duration,
    pub name_order: NameOrder,
    /// How links behave without a fault.
    pub link_quality: LinkQuality,
    /// Whether the requests of one connection are handled in order.
    pub is_ordered: bool,
    /// The probability that a task which could run lets the others run first.
    pub yield_probability: f64,
    /// The probability that a statement takes too long for the writer.
    pub overruns: f64,
    /// Whether the leader also applies its own entries, and compares the result with the view that the writer
    /// has built.
    pub verifies: bool,
    pub bounds: Bounds,
    pub clients: u64,
    /// The mean pause of a client between two operations.
    pub think: Duration,
    /// The time for which a client waits for a response.
    pub timeout: Duration,
    /// The probability that the response to a client is lost.
    pub client_loss: f64,
    /// The probability that a client lets any member forward a write, instead of looking for the leader itself.
    pub forwards: f64,
    /// The faults that can occur.
    pub faults: Vec<Fault>,
    /// The mean time between two faults.
    pub between_faults: Duration,
    /// The length of the phase with faults.
    pub safety: Duration,
    pub defect: Option<Defect>,
}

impl Setup {
    /// Draws a setup from the random numbers of the seed.
    pub fn draw(world: &World, defect: Option<Defect>) -> Setup {
        let nodes = [1, 3, 3, 3, 3, 3, 3, 5, 5, 5][world.between(0, 9) as usize];
        let election_min = [60, 100, 150, 150, 300][world.between(0, 4) as usize];
        let election_max =
            election_min + [election_min / 5, election_min, election_min][world.between(0, 2) as usize];
        let enabled = |fault: &&Fault| world.chance(fault.likelihood(nodes));
        let mut faults: Vec<Fault> = FAULTS.iter().filter(enabled).copied().collect();
        if faults.is_empty() {
            faults.push(Fault::PowerLoss);
        }
        let (loss, duplication) = if world.chance(0.5) {
            (world.between(0, 50) as f64 / 1000.0, world.between(0, 100) as f64 / 1000.0)
        } else {
            (0.0, 0.0)
        };
        Setup {
            nodes,
            spares: 0,
            has_moves: false,
            group: GroupId(world.between(0, 1) as u32 * 5),
            further_groups: 0,
            has_pauses: world.chance(0.5),
            election_timeout_ms: (election_min, election_max),
            heartbeat_interval_ms: election_min / 3,
            clock_rates: (0..nodes).map(|_| world.between(1_000, 1_100) as f64 / 1_000.0).collect(),
            leases: [0.0, 0.5, 0.9][world.between(0, 2) as usize],
            segment_bytes: 1 << world.between(12, 20),
            log_memory_bytes: 1 << world.between(8, 24),
            snapshot_entries: [5, 20, 50, 100, 200, 500][world.between(0, 5) as usize],
            snapshot_chunk_bytes: [512, 4096, 1 << 20][world.between(0, 2) as usize],
            disk_latency: Duration::from_micros([50, 200, 1_000, 5_000][world.between(0, 3) as usize]),
            name_order: if world.chance(0.3) { NameOrder::Any } else { NameOrder::Journal },
            link_quality: LinkQuality {
                delay: Duration::from_micros([100, 500, 2_000][world.between(0, 2) as usize]),
                loss,
                duplication,
            },
            is_ordered: world.chance(0.5),
            yield_probability: [0.0, 0.0, 0.05, 0.3][world.between(0, 3) as usize],
            overruns: [0.0, 0.02, 0.2][world.between(0, 2) as usize],
            verifies: world.chance(0.5),
            bounds: Bounds {
                uncommitted_bytes_max: [4 << 10, 1 << 26][usize::from(world.chance(0.8))],
                entity_id_min: (1 << 32) - 20,
                retained_bytes_max: 64 << 20,
                commit_timeout: Duration::from_millis([200, 1_000, 5_000][world.between(0, 2) as usize]),
                locks: LockSettings {
                    lock_timeout: world.chance(0.5).then_some(Duration::from_millis(300)),
                    idle_in_transaction_timeout: Some(Duration::from_millis(
                        [50, 2_000][usize::from(world.chance(0.7))],
                    )),
                    update_lock_window: Duration::from_secs(world.between(0, 2)),
                    read_set_entries_max: [1, 2, 1_000][world.between(0, 2) as usize],
                    validation_log_bytes_max: [0, 2 << 10, 128 << 20][world.between(0, 2) as usize],
                },
            },
            clients: world.between(2, 8),
            think: Duration::from_millis([2, 10, 40][world.between(0, 2) as usize]),
            timeout: Duration::from_millis([500, 3_000, 15_000][world.between(0, 2) as usize]),
            client_loss: [0.0, 0.01, 0.1][world.between(0, 2) as usize],
            forwards: [0.0, 0.5, 0.9][world.between(0, 2) as usize],
            faults,
            between_faults: Duration::from_millis([200, 600, 2_000][world.between(0, 2) as usize]),
            safety: Duration::from_secs(world.between(8, 16)),
            defect,
        }
    }

    /// Draws the setup of a run in which databases move.
    pub fn draw_moves(world: &World) -> Setup {
        let drawn = std::iter::repeat_with(|| Setup::draw(world, None)).find(|setup| setup.nodes > 1);
        let (drawn, spares) = (drawn.unwrap_or_else(|| Setup::plain(3)), world.between(0, 2));
        Setup { nodes: drawn.nodes + spares, spares, has_moves: true, group: GroupId::SYSTEM, ..drawn }
    }

    /// Returns a setup without random choices and without faults, for schedules that are written by hand.
    pub fn plain(nodes: u64) -> Setup {
        Setup {
            nodes,
            spares: 0,
            has_moves: false,
            group: GroupId::SYSTEM,
            further_groups: 0,
            has_pauses: false,
            election_timeout_ms: (150, 300),
            heartbeat_interval_ms: 50,
            clock_rates: Vec::new(),
            leases: 0.0,
            segment_bytes: 1 << 16,
            log_memory_bytes: 16 << 20,
            snapshot_entries: 1_000,
            snapshot_chunk_bytes: 1 << 20,
            disk_latency: Duration::from_micros(200),
            name_order: NameOrder::Journal,
            link_quality: LinkQuality { delay: Duration::from_micros(300), loss: 0.0, duplication: 0.0 },
            is_ordered: true,
            yield_probability: 0.0,
            overruns: 0.0,
            verifies: true,
            bounds: Bounds {
                uncommitted_bytes_max: 1 << 26,
                entity_id_min: 0,
                retained_bytes_max: 64 << 20,
                commit_timeout: Duration::from_secs(5),
                locks: LockSettings::default(),
            },
            clients: 0,
            think: Duration::from_millis(10),
            timeout: Duration::from_secs(3),
            client_loss: 0.0,
            forwards: 0.0,
            faults: Vec::new(),
            between_faults: Duration::from_secs(1),
            safety: Duration::from_secs(10),
            defect: None,
        }
    }

    pub fn clock_rate(&self, node: MemberId) -> f64 {
        self.clock_rates.get(node as usize - 1).copied().unwrap_or(1.0)
    }

    pub fn lie(&self) -> DiskDefect {
        match self.defect {
            Some(Defect::LyingDisk(one_in)) => DiskDefect::Syncs(one_in),
            Some(Defect::UnsyncedVotes) => DiskDefect::Votes,
            _ => DiskDefect::None,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// The process of a node is killed, as with `kill -9`.
    Kill,
    /// One machine loses its power.
    PowerLoss,
    /// All machines lose their power immediately.
    PowerLossEverywhere,
    /// A node crashes during a disk operation, with or without a power failure.
    CrashInsideCall,
    /// A node shuts down gracefully. It may transfer leadership first.
    Stop,
    /// A node pauses for a while, as after SIGSTOP.
    Pause,
    /// The links between one node and all others are cut.
    Isolate,
    /// The leader is isolated, and the others believe that its process has exited.
    PresumedDead,
    /// The links between two halves of the cluster are cut.
    Halves,
    /// One direction of one link is cut.
    OneWay,
    /// A node can send but not receive, or receive but not send.
    DeafOrMute,
    /// The links between two groups of nodes are cut. One more node can reach both groups.
    Bridge,
    /// Some links become slow and drop or duplicate many messages.
    BadLinks,
    /// A disk hangs for a while.
    SlowDisk,
    /// A disk operation fails.
    DiskError,
    /// A disk has no space for a while.
    DiskFull,
    /// The leader is asked to transfer leadership.
    Transfer,
    /// A node is asked for a snapshot.
    Snapshot,
}

impl Fault {
    /// Returns the probability that the fault can occur in a run.
    pub fn likelihood(self, nodes: u64) -> f64 {
        use Fault::*;
        match self {
            Isolate | PresumedDead | Halves | OneWay | DeafOrMute | BadLinks | Transfer if nodes == 1 => 0.0,
            Bridge if nodes < 5 => 0.0,
            Kill | PowerLoss | CrashInsideCall => 0.5,
            Isolate | Pause | Halves => 0.4,
            _ => 0.25,
        }
    }

    pub(crate) fn name(self) -> &'static str {
        use Fault::*;
        match self {
            Kill => "fault: kill",
            PowerLoss => "fault: power loss",
            PowerLossEverywhere => "fault: power loss everywhere",
            CrashInsideCall => "fault: crash during a disk operation",
            Stop => "fault: stop",
            Pause => "fault: pause",
            Isolate => "fault: isolated node",
            PresumedDead => "fault: leader presumed dead",
            Halves => "fault: two halves",
            OneWay => "fault: one-way cut",
            DeafOrMute => "fault: deaf or mute leader",
            Bridge => "fault: bridge",
            BadLinks => "fault: bad links",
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
    Fault::PowerLossEverywhere,
    Fault::CrashInsideCall,
    Fault::Stop,
    Fault::Pause,
    Fault::Isolate,
    Fault::PresumedDead,
    Fault::Halves,
    Fault::OneWay,
    Fault::DeafOrMute,
    Fault::Bridge,
    Fault::BadLinks,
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
