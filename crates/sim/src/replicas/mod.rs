//! Replica hosting for runs in which databases move.

pub mod catalog;
pub mod checksum;
pub mod host;

use std::collections::BTreeMap;

use parking_lot::Mutex;
use samyama_raft::{GroupId, LogIndex};

use self::catalog::CatalogVersions;

/// The desired and the observed state of the databases.
#[derive(Default)]
pub struct Moves {
    pub catalogs: CatalogVersions,
    /// The checksum of each group after each entry, as computed by the first node to apply it.
    pub checksums: Mutex<BTreeMap<(GroupId, LogIndex), u32>>,
    /// The highest index of each group at which a write was acknowledged.
    pub(crate) acknowledged: Mutex<BTreeMap<GroupId, LogIndex>>,
}
