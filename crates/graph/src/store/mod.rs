//! Copy-on-write storage for nodes, relationships and properties, independent of indexes, constraints and
//! privileges.

pub(crate) mod adjacency;
pub(crate) mod column;
pub(crate) mod heap_size;
pub(crate) mod id_set;
pub(crate) mod nodes;
pub(crate) mod occupancy;
pub(crate) mod pages;
pub(crate) mod pattern_counts;
pub(crate) mod prefetch;
pub(crate) mod properties;
pub(crate) mod reclaim;
pub(crate) mod record;
pub(crate) mod relationships;
pub(crate) mod relocate;
pub(crate) mod slots;
pub(crate) mod sorted_set;
mod wide_page;
