//! The operators that find the nodes and relationships at which a query starts.

pub(crate) mod count_store;
pub(crate) mod dynamic;
pub(crate) mod id_range;
pub(crate) mod index_cursor;
pub(crate) mod lookahead;
pub(crate) mod relationship_seek;
pub(crate) mod scan;
pub(crate) mod seek;
