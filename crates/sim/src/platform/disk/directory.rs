//! A simulated directory, with its visible and its durable entries.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use parking_lot::Mutex;

use super::image::Image;

/// The content of a file.
#[derive(Default)]
pub struct Inode {
    /// The content that a program reads.
    pub visible: Image,
    /// The content that is guaranteed to survive a power failure.
    pub durable: Image,
    /// The size up to which space is reserved for the file.
    pub reserved: u64,
    /// The blocks that were written since the last sync.
    pub pending: BTreeSet<u64>,
    /// Whether the last write began with a vote. It is used by a disk that does not sync votes
    /// ([`super::DiskDefect::Votes`]).
    pub ends_with_vote: bool,
}

pub type File = Arc<Mutex<Inode>>;

/// A directory operation that is not yet durable.
pub enum Change {
    Created(String, File),
    Renamed(String, String),
    Removed(String),
}

#[derive(Default)]
pub struct Directory {
    /// The files that a program sees.
    pub visible: BTreeMap<String, File>,
    /// The files whose names are durable.
    pub durable: BTreeMap<String, File>,
    /// The directory operations since the last sync, in order.
    pub pending: Vec<Change>,
}

impl Directory {
    pub fn apply(names: &mut BTreeMap<String, File>, change: &Change) {
        match change {
            Change::Created(name, file) => drop(names.insert(name.clone(), Arc::clone(file))),
            Change::Renamed(from, to) => {
                if let Some(file) = names.remove(from) {
                    names.insert(to.clone(), file);
                }
            }
            Change::Removed(name) => drop(names.remove(name)),
        }
    }

    /// Applies a change without making it durable.
    pub fn record(&mut self, change: Change) {
        Self::apply(&mut self.visible, &change);
        self.pending.push(change);
    }
}
