//! One replica of one database: everything between a statement that may run and the committed graph.
//!
//! 1. On the leader, [`writer`] runs all writes one after the other, with [`engine`] on the head. It packs their effects into an
//!    `entry`, and proposes that through [`consensus`].
//! 2. When a majority has the entry on disk, [`state_machine`] applies it on every node, and publishes the next view in [`state`].
//! 3. [`submit`] decides what follows if a leader is lost. [`keys`] lets a write that is sent again take effect only once, and
//!    [`answer`] keeps its result.
//! 4. A linearizable read gets a [`read_index`], waits until that is applied, and runs with [`engine`] on the published view.
//! 5. The newest transactions stay in the [`history`], for the archive, the change feed and reads of the past.
//!
//! Only the writer computes changes, so their order is that of the log. The state machine depends on nothing but the log, so all
//! nodes reach the same state. Time, tasks and random numbers come from a [`host`], so that `crates/sim` can run whole clusters in
//! virtual time. `docs/architecture/glossary.md` explains *view*, *draft* and *head*.

pub mod answer;
pub mod catalog;
pub mod consensus;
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
pub mod submit;
pub mod writer;
