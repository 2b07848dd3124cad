//! Precision locking: what a statement has read, and whether another transaction changes it (decision 0913).
//!
//! Operators pass each [`Read`] to a recorder, which builds a [`ReadSet`]. The writer tests the [`ChangeSet`]
//! of other transactions against it, both to validate a transaction and to decide which one must wait. The
//! store keeps no versions or locks.
//!
//! Source: Neumann, Mühlbauer and Kemper, "Fast Serializable Multi-Version Concurrency Control", SIGMOD 2015.

mod change;
mod change_set;
pub(crate) mod conditions;
mod conflict;
mod ids;
mod predicates;
pub(crate) mod promotion;
mod read;
mod recorder;
mod set;
#[cfg(test)]
mod tests;

pub use self::change::GraphChange;
pub use self::change_set::{ChangeSet, Footprint};
pub use self::conflict::{Conflict, Validator};
pub use self::ids::IdBitmap;
pub use self::read::{AdjList, Entity, Lookup, Read, ReadKind};
pub use self::recorder::IsolationLevel;
pub(crate) use self::recorder::ReadRecorder;
pub use self::set::ReadSet;
