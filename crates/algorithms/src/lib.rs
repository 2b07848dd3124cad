//! Graph algorithm kernels (`gds.*`). `python/samyama/_engine/gds` has the catalog, the configurations and
//! the modes.
//!
//! A projection consists of immutable arrays: an [`Adjacency`] for each type of relationship, and an [`Array`] for the ids of the
//! nodes, for each label and for each property. Nodes are numbered from 0 in the order of their ids; that number is a node's
//! *position*. An *operation* takes an input struct and returns new arrays. It runs on the thread of the statement, and
//! borrows free cores through its [`Computation`].
//!
//! Results are bit-identical for any thread count: one thread computes each float, or the sums are integers.
//! The caller reserves the memory beforehand.

mod adjacency;
mod array;
mod centrality;
mod communities;
mod computation;
mod embedding;
mod operands;
mod operations;
mod paths;
mod projection;
pub mod rows;
mod similarity;
mod transform;

pub use adjacency::Adjacency;
pub use array::Array;
pub use computation::{Computation, TaskProgress};
pub use operands::Operand;
pub use operations::{AlgorithmOperation, OPERATIONS};
pub use projection::from_rows::NAMES_MAX;
