//! The operators that find paths of variable length.

pub(crate) mod bound;
pub(crate) mod enumerator;
pub(crate) mod reachability;
pub(crate) mod repeat;
pub(crate) mod select;
pub(crate) mod shortest;
pub(crate) mod stateful;
mod trail;
pub(crate) mod var_length;
