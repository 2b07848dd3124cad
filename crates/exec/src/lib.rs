//! The plan format and the executor: runs a plan on a graph and returns rows and, for a write, effects.
//!
//! A [`Plan`] is decoded from the planner's MessagePack document and validated once. An [`Execution`] runs it
//! on a view (reads) or on a draft (writes); the caller fetches the rows batch by batch. The executor does no
//! semantic analysis or optimization. For the same plan, graph, parameters and [`ClockAndSeed`] (clock and
//! random seed) the result is always the same.
//!
//! There are two runtimes. `operators` runs any plan row by row, and `columns` runs large reads in chunks.
//! `interface` has what the caller provides, including the interface of a [`procedure`].

mod batch;
mod columns;
mod error;
mod execution;
pub mod expression;
#[doc(hidden)]
pub mod fuzz;
pub mod interface;
mod interruptible;
pub mod limits;
mod operators;
mod parameters;
pub mod plan;
mod procedure_context;
mod profile;
mod reads;
mod row_size;
pub mod schema_graph;
mod stack;
mod value_size;

pub use batch::Batch;
pub use error::{ErrorKind, ExecError};
pub use execution::{Concurrency, Execution, Finished};
pub use interface::id_allocator::{IdAllocator, IdLease};
pub use interface::procedure;
pub use interface::resources::{
    CompiledText, Constituents, DatabaseNames, FileSource, GraphQuery, GraphRows, Growth, InnerOutcome,
    InnerTransactions, QueryCompiler, Resources, Scheduler, SharedMemory, SpareCores, SpillFile, SpillSpace,
};
pub use interface::run_state::{RunPosition, RunState};
pub use interface::security::{Authorization, ExternalUser, SecurityContext};
pub use interface::waits::{CompletedWaits, Downloads};
pub use interface::{Access, Caller, CancelFlag, ClockAndSeed, Counters, Limits, WaitLimits};
pub use operators::csv::Reader as CsvReader;
pub use operators::schema::{find_analyzer, names as schema_names};
pub use operators::writes::builds::recheck_index_memory;
pub use operators::writes::effects::make_storable;
pub use parameters::Parameters;
pub use plan::{Batched, NameKind, Notification, OnError, Plan, PlanKind, PlanMode, TextPart};
pub use reads::{
    AdjList, ChangeSet, Conflict, Entity, Footprint, GraphChange, IdBitmap, IsolationLevel, Lookup, Read,
    ReadKind, ReadSet, Validator,
};
pub use row_size::entity_bytes;
