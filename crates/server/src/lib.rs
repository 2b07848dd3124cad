//! One node of a cluster: its threads and its listeners, from start to stop.
//!
//! `node` starts and stops everything. `listen` accepts Bolt connections, inside TLS if `encryption` says so, and gives each a
//! session of `samyama-session`, whose `statements` are counted and timed. `http` serves metrics, health, the console and the
//! requests of operators. `replicas` opens and closes databases.
//!
//! This crate is not a program. `crates/py` starts a [`Node`] for the command `samyama server` and for the embedded API.

mod encryption;
mod files;
mod first_user;
mod http;
mod keepalive;
mod limits;
mod listen;
mod logging;
mod node;
mod replicas;
mod starting;
mod statements;
mod web_pages;

pub use node::{Addresses, Node};
