//! Replica hosting for runs in which databases move.

pub mod checksum;
pub mod host;
pub mod list;

use std::collections::BTreeMap;

use parking_lot::Mutex;
use samyama_raft::{GroupId, LogIndex};

use self::list::Lists;

/// The desired and the observed state of the databases.
#[derive(Default)]
pub struct Moves {
    pub lists: Lists,
    /// The checksum of each group after each entry, as the first node has computed it.
    pub checksums: Mutex<BTreeMap<(GroupId, LogIndex), u32>>,
    /// The highest index of each group at which a write was acknowledged.
    pub(crate) acknowledged: Mutex<BTreeMap<GroupId, LogIndex>>,
}
