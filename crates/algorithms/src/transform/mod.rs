//! Operations that rearrange or summarize arrays, before and after an algorithm.

pub mod nodes;
pub mod relationships;
pub mod statistics;
