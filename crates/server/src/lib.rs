//! A cluster node: its threads, listeners and lifecycle.
//!
//! `node` starts and stops everything. `listen` accepts Bolt connections, with TLS from `encryption`, and
//! gives each a session of `samyama-session`, whose `statements` are counted and timed. `http` serves
//! metrics, health, the console and administration requests. `replicas` opens and closes databases.
//! `scrub` looks for corruption, and `watchdog` for stalls.
//!
//! This crate has no binary. `crates/py` starts a [`Node`] for the command `samyama server` and for the
//! embedded API.

mod encryption;
mod files;
mod http;
mod initial_user;
mod keepalive;
mod limits;
mod listen;
mod logging;
mod node;
mod origins;
mod replicas;
mod scrub;
mod startup;
mod statements;
mod watchdog;

pub use node::{Addresses, Node};
