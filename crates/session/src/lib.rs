//! Turns client requests into results. Implements [`samyama_api::Session`].
//!
//! 1. [`admit`] resolves a statement's database, gets its plan from [`compile`], and authorizes it with
//!    [`security`]. All statements go through one function.
//! 2. [`run`] runs reads on a view and submits writes to the [`database`]'s writer. On a follower,
//!    [`forward`] sends writes to the leader, so any member accepts any statement.
//!
//! [`node`] holds the shared state: the open databases, the limits and the list of sessions.
//! `node::resources` gives statements their [`memory`], the `sources` of LOAD CSV and the files to `spill`
//! to. [`procedures`] has the procedures that describe the node. [`history`] provides time travel and the
//! change feed.

pub mod admit;
pub mod compile;
pub mod controller;
pub mod database;
pub mod failures;
pub mod forward;
pub mod history;
pub mod limits;
pub mod node;
pub mod procedures;
pub mod run;
pub mod security;
pub mod shares;
mod sources;
mod spill;
pub mod upgrade;
