//! Operations that rearrange or summarize arrays, before and after an algorithm.

pub mod masks;
pub mod nodes;
pub mod relationships;
pub mod scaling;
pub mod statistics;
