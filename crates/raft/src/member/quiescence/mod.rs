//! Quiescence: idle groups use no CPU, so a node can host hundreds of databases.
//!
//! The members of a busy group need timers: the leader sends heartbeats, and its followers start an election
//! when there are none. If nothing was written to a group for a second and all members have every entry, the
//! timers of the group are stopped on all of them, and the group is idle. From then on the *nodes* watch each
//! other, with one heartbeat for all idle groups together ([`heartbeats`]). It contains the groups that the
//! sender leads whenever that list has changed.
//!
//! A member wakes, which means that its timers run again:
//!
//! - a follower, when the leader's node stops responding or no longer lists the group, when another node
//!   leads, or when a voter campaigns;
//! - the leader, before a write, when no majority of the nodes responds, when a member reports that it is
//!   behind, or when a node requests votes. That node does not know the leader, and the next heartbeat
//!   informs it.
//!
//! A write wakes only the leader. Its followers keep relying on the heartbeats of its node. A leader that has
//! started a transfer no longer lists the group, so that its followers elect another one if the transfer
//! fails.
//!
//! Quiescence affects only timers. Elections, writes and read indexes need a majority as always, so a bug
//! here could affect liveness, but not safety. The system group is never idle.

mod heartbeats;
mod member;

pub(crate) use self::heartbeats::{CoalescedHeartbeats, watch_nodes};
pub(crate) use self::member::{IdleDetector, Quiescence, QuiescentMember};
