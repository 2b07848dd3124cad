//! A database replica: everything between an admitted statement and the committed graph.
//!
//! 1. On the leader, [`writer`] executes writes serially on the head using [`engine`], packs their effects
//!    into an `entry`, and proposes it through [`consensus`].
//! 2. When a majority has the entry on disk, [`state_machine`] applies it on every node, and publishes the next view in [`state`].
//! 3. [`submit`] handles leader failover. [`keys`] deduplicates retried writes, and [`stored_results`] stores their
//!    results.
//! 4. A linearizable read gets a [`read_index`], waits until that is applied, and runs with [`engine`] on the published view.
//! 5. Recent transactions are retained in the [`history`] for archiving, the change feed and time travel.
//!
//! Only the writer computes changes, so execution order matches log order. The state machine depends on
//! nothing but the log, so all nodes reach the same state. Time, tasks and random numbers come from a
//! [`host`], so that `crates/sim` can run whole clusters in virtual time. `docs/architecture/glossary.md`
//! explains *view*, *draft* and *head*.

pub mod catalog;
mod commit_memory;
pub mod consensus;
pub mod defragment;
#[cfg(test)]
mod encoding_tests;
pub mod engine;
pub mod entities;
mod entry;
#[doc(hidden)]
pub mod fuzz;
pub mod history;
pub mod host;
pub mod keys;
pub mod limits;
pub mod read_index;
pub mod salvage;
pub mod state;
pub mod state_machine;
pub mod stored_results;
pub mod submit;
pub mod writer;
