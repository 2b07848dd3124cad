//! The operators that change nodes and relationships.

pub(crate) mod builds;
pub(crate) mod create;
pub(crate) mod delete;
pub(crate) mod effects;
pub(crate) mod foreach;
pub(crate) mod merge;
pub(crate) mod names;
mod requirements;
pub(crate) mod set;
mod unshare;
