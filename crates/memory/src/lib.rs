//! The memory ledger of a node, modeled on DataFusion's `MemoryPool`.
//!
//! A [`Consumer`] holds a [`Reservation`] from the [`MemoryPool`]. [`Thresholds`] derives every level at which the
//! node rejects or evicts something from the one limit. See `docs/architecture/resource_limits.md`.

mod consumer;
mod loading;
pub mod meter;
mod pool;
mod reservation;
mod thresholds;
mod waiters;

pub use consumer::{Allocation, Consumer};
pub use loading::{Claim, Demand, Load, SMALL_DATABASE_BYTES};
pub use pool::{MemoryPool, MemoryStats, run_measurements};
pub use reservation::{Budget, Reservation};
pub use thresholds::{Thresholds, limit_bytes};
pub use waiters::{MemoryWaiter, MemoryWaiters};
