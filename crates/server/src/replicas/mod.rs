//! Opens and closes the databases of this node, as the list of databases says.

pub(crate) mod host;
pub(crate) mod load;
pub(crate) mod reconciler;
