//! Consensus: the log on disk, the transport between nodes, membership, linearizable read points and
//! leadership.
//!
//! This is the only crate that uses openraft. Its public API shows one item of openraft: the runtime trait
//! inside [`Runtime`]. The crate knows nothing about graphs: a proposal is bytes, and the replicated state
//! machine is a boxed [`StateMachine`].
//!
//! The layers, from the lowest to the highest:
//!
//! - [`disk`]: a flat directory of files, behind a trait.
//! - [`log`]: the write-ahead log.
//! - [`network`]: requests and answers between nodes, behind a trait; frames over TCP in production.
//! - `consensus`: openraft on top of these three.
//! - [`Member`]: the handle of one member of a Raft group.
//! - [`replicas`]: opens, moves and deletes the members of all groups but the first.
//! - [`RaftProcess`]: what all groups of a node share: the data directory and the sockets.
//!
//! Everything up to [`replicas`] is generic over the [`Runtime`]. A simulation can therefore run it in virtual
//! time, on disks and a network of its own (a [`MemberEnvironment`]).

mod admission;
mod change;
mod consensus;
pub mod disk;
mod election_timer;
mod elections;
mod environment;
mod failover;
pub mod failpoints;
#[doc(hidden)]
pub mod fuzz;
mod groups;
mod handover;
mod histogram;
mod identity;
mod idle;
mod inner;
mod journey;
mod lateness;
mod lease;
mod limits;
pub mod log;
mod machine;
mod member;
mod membership;
pub mod messages;
mod moved;
mod moving;
pub mod network;
mod news;
pub mod panics;
pub mod polling;
mod process;
mod public;
mod repeated;
pub mod replicas;
mod roster;
mod runtime;
mod secrets;
mod silence;
mod stalls;
mod starting;
mod status;
mod threads;
pub mod watch;
mod watcher;

pub use change::{Change, ChangeError};
pub use disk::Disks;
pub use elections::{Election, Reason};
pub use environment::MemberEnvironment;
pub use groups::Groups;
pub use histogram::{BOUNDS_US, Histogram};
pub use identity::parse_cluster_id;
pub use journey::Journey;
pub use machine::{
    Applied, CommittedEntry, Decode, Fingerprints, FreesSpace, SnapshotSource, StagedState, StateMachine,
};
pub use member::Member;
pub use moving::move_log;
pub use process::RaftProcess;
pub use public::{
    ClusterId, Fatal, GroupId, Leadership, LogIndex, LogStore, MemberId, MemberStatus, NodeAddress,
    NodeConfig, ProposeError, RaftStatus, ReadError, Role, Standing, StreamHandler, Term,
};
pub use repeated::Repeated;
pub use runtime::{Runtime, Tokio};
pub use starting::{StartGuard, StartProgress, StartState, StartStep};
