//! The writer: the leader task that executes all writes serially on the head.
//!
//! - `run.rs` is the task. It runs queued jobs through the core, then seals and proposes an entry. It never
//!   waits for disk or network.
//! - `outcomes.rs` responds to the jobs of an entry when its outcome is known.
//! - `core.rs` is the I/O-free core that turns jobs into entries and responses.
//! - `statements.rs` runs the statements of explicit transactions, and `commit.rs` merges a draft into the head,
//!   using the path that `merge.rs` selects.
//! - `pool.rs` moves statements that take too long for the writer to other threads.
//! - `job.rs` defines requests and replies.
//! - `epoch.rs` is one epoch of the writer, with everything that is dropped when it ends.
//! - `head.rs` is the newest graph, ahead of the committed log.
//! - `held.rs` owns an open transaction between statements and rolls it back when its session ends.
//! - `in_flight.rs` tracks unresolved proposals.
//! - `validation.rs` tests the reads of a transaction (`transaction.rs`) against later commits (`history.rs`). It alone makes
//!   transactions serializable. `checkpoint.rs` does that on the pool if there are too many.
//! - `locks.rs` and `waits.rs` make statements wait, so that validation rarely fails. `contention.rs` chooses the reads that lock.
//! - `keys.rs` deduplicates keyed transactions.
//! - `loan.rs` lends the head for a step of defragmentation.
//! - `panicked.rs` reopens the writer after an internal panic.

mod checkpoint;
mod commit;
mod contention;
mod core;
mod epoch;
pub mod failures;
mod head;
mod held;
mod history;
mod in_flight;
mod job;
mod keys;
mod loan;
mod locks;
mod merge;
mod metrics;
mod outcomes;
mod panicked;
mod pool;
mod run;
mod statements;
#[cfg(test)]
mod tests;
mod transaction;
mod validation;
mod waits;

pub use self::held::HeldTransaction;
pub use self::job::{JobKind, JobResponse, Rejection, Reply};
pub use self::locks::LockSettings;
pub use self::metrics::WriterMetrics;
pub use self::run::{ProposalLog, ReadyReceiver, WriterHandle, WriterLimits};
pub use self::transaction::Transaction;
