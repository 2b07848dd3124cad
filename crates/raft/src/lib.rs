//! Consensus: the on-disk log, the transport between nodes, membership, linearizable read indexes and
//! leadership.
//!
//! This is the only crate that uses openraft. Its public API exposes one openraft item: the runtime trait
//! inside [`Runtime`]. The crate knows nothing about graphs: a proposal is bytes, and the replicated state
//! machine is a boxed [`StateMachine`].
//!
//! The layers, from the lowest to the highest:
//!
//! - [`disk`]: a flat directory of files, behind a trait.
//! - [`log`]: the write-ahead log.
//! - [`network`]: requests and responses between nodes, behind a trait; frames over TCP in production.
//! - `consensus`: openraft on top of these three.
//! - [`Member`]: the handle of one member of a Raft group.
//! - [`replicas`]: opens, moves and deletes the members of all groups but the system group.
//! - [`RaftProcess`]: what all groups of a node share: the data directory and the sockets.
//!
//! Everything up to [`replicas`] is generic over the [`Runtime`]. A simulation can therefore run it in
//! virtual time, on its own disks and network (a [`MemberEnvironment`]).

mod config;
mod consensus;
pub mod disk;
mod election;
mod entry_trace;
#[doc(hidden)]
pub mod fuzz;
mod groups;
mod health;
mod identity;
mod lease;
mod limits;
pub mod log;
mod log_migration;
mod member;
mod membership;
pub mod messages;
pub mod network;
mod process;
mod replica_records;
pub mod replicas;
mod runtime;
pub mod salvage;
mod startup;
mod state_machine;
mod threads;
pub mod types;
pub mod version;

pub use config::{ID_STEP, LogStore, NodeConfig};
pub use consensus::snapshots::FAILED_VERIFICATION;
pub use disk::Disks;
pub use election::history::{Election, Reason};
pub use entry_trace::EntryTrace;
pub use groups::Groups;
pub use health::{ClockCorrection, NodeHealth};
pub use identity::parse_cluster_id;
#[cfg(feature = "rocksdb")]
pub use log_migration::export_rocksdb_log;
pub use log_migration::move_log;
pub use member::Member;
pub use member::change::{Change, ChangeError};
pub use member::environment::MemberEnvironment;
pub use network::stream::StreamHandler;
pub use process::RaftProcess;
pub use runtime::{Runtime, Tokio};
pub use startup::{StartupProgress, StartupState, StartupStep};
pub use state_machine::{
    Applied, CatchUpStage, CommittedEntry, Decode, Fingerprints, FreesSpace, HistoryFiles, LoadSnapshot,
    SnapshotSource, StagedState, StateMachine,
};
pub use types::{
    ClusterId, GroupId, Leadership, LogIndex, MemberId, MemberStatus, MembershipState, NodeAddress,
    ProposeError, RaftStatus, ReadError, Role, Term,
};
