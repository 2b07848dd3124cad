//! Invariants, one per file. [`crate::history`] checks the responses to clients.

mod applied_order;
mod commit_durable;
mod committed_stable;
mod consistent_history;
mod equal_states;
mod leader_completeness;
mod log_matching;
mod log_positions;
mod monotonic_votes;

use samyama_graph::View;
use samyama_raft::log::{Log, LogId, Vote};
use samyama_raft::{Applied, Leadership, LogIndex, MemberId, RaftStatus};
use samyama_replica::history::History;

/// Returns all invariants, for a cluster with this number of voters.
pub fn all(nodes: usize) -> Vec<Box<dyn Invariant>> {
    vec![
        Box::new(applied_order::AppliedOrder::default()),
        Box::new(commit_durable::CommitDurable::new(nodes)),
        Box::new(committed_stable::CommittedStable::default()),
        Box::new(equal_states::EqualStates::default()),
        Box::new(leader_completeness::LeaderCompleteness::default()),
        Box::new(log_matching::LogMatching::default()),
        Box::new(consistent_history::ConsistentHistory::default()),
        Box::new(log_positions::LogPositions::default()),
        Box::new(monotonic_votes::MonotonicVotes::default()),
    ]
}

/// An event in a cluster, or a sample of its state.
pub enum Event<'a> {
    /// A process started with this recovered log.
    Started {
        node: MemberId,
        log: &'a Log,
    },
    /// A node has accepted the vote of a candidate or of a leader.
    VoteAccepted {
        node: MemberId,
        vote: Vote,
    },
    Applied {
        node: MemberId,
        entry: OracleEntry,
        outcome: Applied,
    },
    /// A snapshot has replaced the state of a node. `last` is None if the state is empty.
    Installed {
        node: MemberId,
        last: Option<LogIndex>,
    },
    /// The state of a node after it has applied this index or installed a snapshot.
    State {
        node: MemberId,
        index: LogIndex,
        fingerprint: u128,
        number: u64,
        /// CRC32C of the table of keys.
        keys: u32,
    },
    /// The graph and the history of a node after it has applied entries, or installed a snapshot.
    History {
        node: MemberId,
        view: &'a View,
        history: &'a History,
        is_installed: bool,
    },
    /// A sample of a running node's state.
    Sampled {
        node: MemberId,
        log: &'a Log,
        status: &'a RaftStatus,
        leads: Option<Leadership>,
    },
    /// The logs that would be left if the power failed on all nodes now.
    Durable {
        logs: &'a [(MemberId, DurableLog)],
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OracleEntry {
    pub index: LogIndex,
    pub leader: Leadership,
    /// CRC32C of the payload.
    pub crc: u32,
}

/// A log as it would be read from its disk.
#[derive(Clone, Debug, Default)]
pub struct DurableLog {
    pub vote: Option<Vote>,
    pub purged: Option<LogId>,
    /// All entries after `purged`, in order.
    pub entries: Vec<LogId>,
    /// The index that the newest snapshot covers.
    pub snapshot: Option<LogIndex>,
}

/// A property that must always hold.
pub trait Invariant: Send {
    /// Returns the name of the property for reports.
    fn name(&self) -> &'static str;
    /// Checks an event.
    ///
    /// # Errors
    /// When the property is violated. The message describes what was seen.
    fn observe(&mut self, event: &Event) -> Result<(), String>;
}
