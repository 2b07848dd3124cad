//! Connects openraft to the log, the transport and the state machine of this crate. Most code that uses
//! openraft is here.
//!
//! Everything is generic over the runtime ([`Runtime`](crate::Runtime)): tokio in production, a simulated one
//! in `crates/sim`. Time, tasks and random numbers come from the runtime, the disk from [`crate::disk`], and
//! the network from [`crate::network::Transport`].

pub(crate) mod apply;
mod catch_up;
pub(crate) mod config;
pub(crate) mod convert;
mod history_transfer;
pub(crate) mod initial_state;
pub(crate) mod network;
mod replicate;
pub(crate) mod serve;
pub(crate) mod snapshot_header;
#[cfg(test)]
mod snapshot_interleaving_tests;
pub(crate) mod snapshots;
pub(crate) mod store;
#[cfg(test)]
mod suite_tests;
pub(crate) mod types;
