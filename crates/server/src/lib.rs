//! A cluster node: its threads, listeners and lifecycle.
//!
//! `node` starts and stops everything. `listen` accepts Bolt connections, with TLS from `encryption`, and
//! gives each a session of `samyama-session`, whose `statements` are counted and timed. `http` serves
//! metrics, health, the console and administration requests. `replicas` opens and closes databases.
//!
//! This crate has no binary. `crates/py` starts a [`Node`] for the command `samyama server` and for the
//! embedded API.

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
