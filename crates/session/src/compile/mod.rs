//! Gets the plan of a query: from the plan cache, or from the front end, which runs on the threads of the planner.

pub(crate) mod catalog;
pub mod frontend;
pub mod memory;
pub mod plan_cache;
pub mod planner;
