//! Typed privileges. `samyama_replica::catalog` derives them from the `system` database.
//!
//! `rights` decides what one user may do, and `resolved` looks up the names in these privileges for one
//! graph. With that, `graph/access_filter.rs` hides what the user may not see, and `graph/write_guard.rs`
//! rejects forbidden changes.

mod actions;
mod privilege;
mod read_scope;
pub(crate) mod resolved;
pub(crate) mod rights;
mod scope;

pub use actions::Action;
pub use privilege::{Privilege, Requirement, Resource, Segment};
pub use read_scope::ReadScope;
pub use rights::Rights;
