//! Turns client requests into results. Implements [`samyama_api::Session`].
//!
//! 1. [`admit`] resolves the database of a statement, gets its plan from [`compile`], and asks [`security`] whether its user may run
//!    it. One function does that for all statements.
//! 2. [`run`] runs a read on a view, and submits a write to the writer of its [`database`]. If another member
//!    leads, [`forward`] sends    the write there, so a client can send any statement to any member.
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
pub mod memory;
pub mod node;
pub mod procedures;
pub mod run;
pub mod security;
pub mod shares;
mod sources;
mod spill;
