//! The plan format and the executor: runs a plan on a graph and returns rows and, for a write, effects.
//!
//! A [`Plan`] is decoded from the planner's MessagePack document and validated once. An [`Execution`] runs it
//! on a view (reads) or on a draft (writes); the caller fetches the rows batch by batch. The executor does
//! what the plan says: it never decides what a query means, and it does not optimise. For the same plan,
//! graph, parameters and [`ClockAndSeed`] (clock and random seed) the result is always the same.
//!
//! There are two runtimes. `operators` runs any plan row by row, and `columns` runs large reads in chunks.

mod batch;
mod columns;
mod context;
mod error;
mod execution;
pub mod expression;
pub mod functions;
#[doc(hidden)]
pub mod fuzz;
pub mod limits;
mod operators;
mod parameters;
pub mod plan;
mod profile;
mod reads;
mod runner;
pub mod schema_graph;
mod search;
mod shared_memory;
mod stack;

pub use batch::Batch;
pub use context::{
    Access, CancelFlag, ClockAndSeed, CompiledText, Counters, GraphQuery, GraphRows, Limits, ServerRows,
    ServerServices, SpareCores, SpillFile, SpillSpace, WaitLimits,
};
pub use error::{ErrorKind, ExecError};
pub use execution::{Execution, Finished};
pub use operators::{Statement, procedures};
pub use parameters::Parameters;
pub use plan::{Batched, NameKind, NamePiece, Notification, OnError, Plan, PlanKind, PlanMode};
pub use reads::{Lookup, Read, ReadSet, Side};
pub use shared_memory::SharedMemory;
