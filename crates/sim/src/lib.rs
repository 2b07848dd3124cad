//! Simulates whole clusters in one thread. The real code for Raft, log, state machine and writes runs on a
//! simulated network and simulated disks, in virtual time.
//!
//! The seed determines everything: the size of the cluster, the faults and their timing, and how long each
//! message and each flush takes. The same seed gives the same run, byte for byte, so every failure can be
//! replayed. `docs/architecture/simulation.md` describes what is real and what is simulated, and how to
//! replay a seed.
//!
//! # A run
//!
//! 1. [`run`] runs a seed. [`setup`] generates the settings of the run, and [`cluster`] starts the nodes.
//! 2. Each start of a node creates a [`process`]. Its tasks run on the simulated [`runtime`] and [`host`], and
//!    use the simulated [`disk`] and [`network`]. A crash drops all tasks of the process together.
//!    In half of the runs a node has two Raft groups ([`background`]).
//! 3. [`clients`] send statements, whose plans come from [`plans`]. [`sessions`] stands in for the server's
//!    sessions and submits the statements to the writer of a node. [`forwarding`] sends them from the other
//!    nodes to the leader.
//! 4. Meanwhile, [`faults`] injects partitions, crashes and disk errors.
//! 5. [`machine`] wraps the real state machine and reports what it applies. The [`oracle`] passes these
//!    reports and others to the [`invariants`], which check them. A node panic is also a violation
//!    ([`panics`]).
//! 6. At the end everything is healed. [`history`] compares the content of the graph with what the clients
//!    observed, and uses [`linearizability`] for some of it. [`report`] summarizes the run.
//!
//! Every third seed runs a different scenario, which adds, moves and removes databases and nodes under faults
//! ([`moves`]).
//!
//! # Design
//!
//! - All random numbers, the trace and the violations go through one [`world`]. So a run depends on its seed
//!   alone.
//! - Invariants see only events, not the cluster's internals, so each is a small separate file.
//! - [`run`] separates setup and verification from the scenario, so a test can script its own faults
//!   (`tests/schedules.rs`).
//!
//! # Limitations
//!
//! It contains no sessions and no Bolt, no TCP connections and no handshake between nodes, and no threads
//! that race inside one node. Tests with real processes cover those.

pub mod background;
pub mod clients;
pub mod cluster;
pub mod executor;
pub mod faults;
pub mod forwarding;
pub mod history;
pub mod invariants;
pub mod linearizability;
pub mod machine;
pub mod network;
pub mod oracle;
pub mod panics;
pub mod plans;
pub mod platform;
pub mod replicas;
pub mod report;
pub mod run;
pub mod sessions;
pub mod setup;
pub mod world;
