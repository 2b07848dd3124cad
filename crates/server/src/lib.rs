//! One node of a Samyama database: it serves clients over Bolt, runs their statements, and keeps its graph
//! equal to that of the other members.
//!
//! The words of this code (*view*, *lane*, *head*, *entry*, ...) are explained in
//! `docs/architecture/glossary.md`.
//!
//! # The path of a read
//!
//! 1. `listen` accepts the connection, and `samyama-bolt` turns its bytes into requests. `statements` counts
//!    and times them, and `session` does the work and contains its own panics.
//! 2. `session` gets the plan of the query from `plan_cache`. If no plan fits, `planner` calls the front end,
//!    which is written in Python ([`Frontend`]).
//! 3. `reads` asks the log (`consensus`) for a read point. When this node has applied the log up to that
//!    index, `session` takes the newest view from `shared`. Reads with a weaker guarantee skip the question.
//! 4. `engine` runs the plan on that view. The view never changes, so the read needs no locks and no write
//!    waits for it.
//!
//! # The path of a write
//!
//! 1. `session` gets the plan, as for a read. If this node does not lead, `forward` relays the statement to
//!    the leader, under a key (`keys`) that lets it take effect only once.
//! 2. On the leader, `lane` runs all writes, one after the other, with `engine` on the head. It packs their
//!    effects into an entry (`entry`).
//! 3. `consensus` proposes the entry to the log, and `commits` measures how long that takes.
//! 4. When a majority has the entry on disk, `machine` applies it on every node, and publishes the next view
//!    in `shared`.
//! 5. After that, `lane` answers, and `session` sends the result to the client.
//!
//! # Why it is divided like this
//!
//! - Only `lane` computes changes. So the graph needs no locks for writing, and the order of the writes is
//!   the order in the log.
//! - `machine` depends on nothing but the log. So all nodes reach the same state, whoever leads.
//! - `lane`, `machine`, `reads` and `keys` take time, tasks and random numbers only from a `host`. So
//!   `crates/sim` can run whole clusters in virtual time, and repeat a run exactly. It uses them through
//!   [`parts`].
//! - `session` hides from the client which node leads. So a client can send any statement to any member.
//!
//! Around these paths, `database` holds the parts of one database together, `databases` opens and closes them, and
//! `process` has what all databases of a node share. `security` knows who the clients are and what they may do. `node` starts and stops
//! everything, `config` has the settings and `limits` the fixed limits, `memory` and `files` keep the process
//! within what the system allows, `encryption` puts TLS below Bolt and HTTP, `snapshot` writes and reads whole
//! states, `registry` knows who is connected, `sources` reads files
//! for LOAD CSV, and `http` serves metrics, health and the requests of operators.
//!
//! # What it does not do
//!
//! - It does not parse or plan Cypher. That is done in Python (`samyama.cypher`).
//! - It does not execute operators (`samyama-exec`) or store the graph (`samyama-graph`).
//! - It does not write the log to disk, elect leaders or manage members (`samyama-raft`).
//! - It is not a program. `crates/py` starts a [`Node`] for the command `samyama server` and for the embedded
//!   API.

mod answer;
mod bookmark;
mod catalog;
mod clock;
mod commits;
mod config;
mod consensus;
mod contained;
mod cores;
mod database;
mod databases;
mod encryption;
mod engine;
mod entities;
mod entry;
mod entry_kinds;
mod failures;
mod files;
mod forward;
mod frontend;
#[doc(hidden)]
pub mod fuzz;
mod host;
mod http;
mod interrupt;
mod keys;
mod lane;
mod limits;
mod listen;
mod machine;
#[cfg(test)]
mod machine_tests;
mod memory;
mod naps;
mod node;
mod own_state;
mod plan_cache;
mod planner;
mod principal;
mod procedures;
mod process;
mod progress;
mod reads;
mod registry;
mod security;
mod session;
mod shards;
mod shared;
mod slow_statements;
mod snapshot;
mod sources;
mod spill;
mod starting;
mod statements;
mod submit;
mod vector_builds;
mod web_pages;
mod zones;

pub use clock::now_ns;
pub use config::{Config, ConfigError, ReadLevel};
pub use database::Database;
pub use entities::GraphEntities;
pub use frontend::{CompileError, CompileRequest, Frontend};
pub use node::{Addresses, Node};
pub use process::Process;
pub use samyama_exec::functions::all as functions;
pub use samyama_exec::procedures;
pub use samyama_raft::{Fatal, LogStore, move_log};
pub use session::{BoltBackend, ContainedSession};
pub use zones::BundledZones;

/// The parts of a node that work with the log. They need no sockets, sessions or threads of their own, and
/// run on any host. `crates/sim` simulates clusters with them.
pub mod parts {
    pub use crate::answer::{Answered, read as read_answers};
    pub use crate::engine::{Program, Ran, RunOn, Statement, run_read};
    pub use crate::forward::{DrawnKey, KeyRing, RelayNote};
    pub use crate::host::{Boxed, Host};
    pub use crate::keys::{AppliedTransaction, Keys, RelayKey, RelayStanding};
    pub use crate::lane::{
        Answer, Bounds, HeldTransaction, Kind, LaneHandle, LaneMetrics, Log, ReadyReceiver, Refusal, Reply,
        Transaction,
    };
    pub use crate::machine::Machine;
    pub use crate::reads::ReadGate;
    pub use crate::security::Authority;
    pub use crate::shared::{Published, Shared};

    /// The policy for lost leaders.
    pub mod submit {
        pub use crate::submit::*;
    }
}
