//! Users, roles and privileges. They are part of a graph like its indexes: effects change them, snapshots contain them, and every
//! member of the cluster has the same ones.
//!
//! `accounts` holds what is stored, `rights` works out what one user may do, and `resolved` looks up the names in these privileges
//! for one graph. With that, `graph/access_filter.rs` hides what the user may not see, and `graph/write_guard.rs` refuses changes.

pub(crate) mod accounts;
mod actions;
mod first_roles;
mod privilege;
pub(crate) mod resolved;
pub(crate) mod rights;
mod scope;

pub use accounts::{Accounts, Role, User};
pub use privilege::{Privilege, Requirement};
pub use rights::Rights;
