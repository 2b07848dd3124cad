//! The data from which one index is derived, or on which one constraint holds.

use crate::store::id_set::IdSet;
use crate::store::properties::PropertyStore;
use crate::store::record::PropertyList;
use crate::store::slots::ids_in;
use crate::{KeyId, ValueRef};

/// A scan reports progress once per this many entities.
pub(super) const REPORT_INTERVAL: usize = 64;

/// Receives the completed fraction of some work, and returns whether to continue. After one false, it always returns false.
pub(crate) type Report<'a> = &'a dyn Fn(f64) -> bool;

/// An unrestricted version of that data, sharing all memory with the graph.
#[derive(Clone)]
pub(crate) struct IndexSource {
    /// The entities of each label or type.
    pub(crate) members: Vec<IdSet>,
    pub(crate) properties: PropertyStore,
    pub(crate) keys: Vec<KeyId>,
}

impl IndexSource {
    /// Counts an entity once for each of its labels.
    pub(crate) fn len(&self) -> usize {
        self.members.iter().map(|set| set.len() as usize).sum()
    }

    pub(crate) fn contains(&self, id: u64) -> bool {
        self.members.iter().any(|set| set.contains(id))
    }

    /// Yields the ids in ascending order, until `report` returns false.
    pub(crate) fn scan(&self, report: Report<'_>) -> impl Iterator<Item = u64> {
        let (mut pages, len) = (Vec::new(), self.len() as f64);
        self.members.iter().for_each(|set| set.for_each_word(|page, _| pages.push(page)));
        let ids = ids_in(pages, |page| self.word(page)).enumerate();
        ids.take_while(move |(done, _)| done % REPORT_INTERVAL != 0 || report(*done as f64 / len))
            .map(|(_, id)| id)
    }

    /// Returns the entities that may differ in another version. The time depends on the pages that the two do not share.
    pub(crate) fn changed_in(&self, other: &Self) -> Vec<u64> {
        let mut pages = Vec::new();
        self.properties.diff(&other.properties, &mut pages);
        self.members.iter().zip(&other.members).for_each(|(old, new)| old.diff(new, &mut pages));
        let changed = |page| {
            let (old, new) = (self.word(page), other.word(page));
            let for_key = |key| self.properties.changed_slots(&other.properties, page, key, old & new);
            self.keys.iter().fold(old ^ new, |slots, key| slots | for_key(*key))
        };
        ids_in(pages, changed).collect()
    }

    pub(crate) fn values(&self, id: u64) -> impl Iterator<Item = ValueRef<'_>> {
        self.keys.iter().map(move |key| self.properties.get(id, *key))
    }

    pub(crate) fn properties_of(&self, id: u64) -> PropertyList {
        self.properties.select_keys(id, &self.keys)
    }

    fn word(&self, page: u64) -> u64 {
        self.members.iter().fold(0, |word, set| word | set.word(page))
    }
}
