//! Opens and closes local databases to match the catalog.

pub(crate) mod host;
pub(crate) mod load;
pub(crate) mod reconciler;
