//! The writer: the task on the leader that runs all writes, one after the other, on the head.
//!
//! - `run.rs` is the task. It takes the jobs that have queued, lets the core run them, seals one entry,
//!   proposes it and goes on. It never waits for disk or network.
//! - `outcomes.rs` answers the jobs of an entry when its outcome is known.
//! - `core.rs` is the writer without its surroundings: jobs go in, entries and answers come out.
//! - `steps.rs` runs the statements of explicit transactions, and `commit.rs` puts a draft on the head, as `merge.rs` chooses.
//! - `pool.rs` moves statements that take too long for the writer to other threads.
//! - `job.rs` defines what sessions hand in and what they get back.
//! - `epoch.rs` is one epoch of the writer, with everything that is dropped when it ends.
//! - `head.rs` is the newest graph, ahead of the committed log.
//! - `held.rs` keeps an open transaction between two statements, and gives it up when its session ends.
//! - `in_flight.rs` keeps the entries that are proposed and not resolved yet.
//! - `validation.rs` tests the reads of a transaction (`transaction.rs`) against later commits (`history.rs`). It alone makes
//!   transactions serializable. `checkpoint.rs` does that on the pool if there are too many.
//! - `locks.rs` and `waits.rs` make statements wait, so that validation rarely fails. `contention.rs` chooses the reads that lock.
//! - `keys.rs` lets no transaction with a key take effect twice.
//! - `panicked.rs` opens the writer again after a panic of its own code.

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
mod locks;
mod merge;
mod metrics;
mod outcomes;
mod panicked;
mod pool;
mod run;
mod steps;
#[cfg(test)]
mod tests;
mod transaction;
mod validation;
mod waits;

pub use self::held::HeldTransaction;
pub use self::job::{Answer, JobKind, Refusal, Reply};
pub use self::locks::LockSettings;
pub use self::metrics::WriterMetrics;
pub use self::run::{Bounds, ProposalLog, ReadyReceiver, WriterHandle};
pub use self::transaction::Transaction;
