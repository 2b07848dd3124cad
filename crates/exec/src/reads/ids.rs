//! The nodes, or the relationships, that a statement has read.

use std::collections::HashSet;
use std::hash::Hash;
use std::sync::OnceLock;

/// A set of ids that is only a list until somebody looks into it. Most statements run without a concurrent
/// transaction, so nobody ever does. Clients can choose the ids, so the hash must resist collisions.
#[derive(Clone, Debug)]
pub(super) struct Ids<T> {
    /// The ids with repetitions. It is out of date once `hashed` is set.
    listed: Vec<T>,
    hashed: OnceLock<HashSet<T>>,
}

impl<T> Default for Ids<T> {
    fn default() -> Self {
        Ids { listed: Vec::new(), hashed: OnceLock::new() }
    }
}

impl<T: Copy + Eq + Hash> Ids<T> {
    #[inline]
    pub(super) fn insert(&mut self, id: T) {
        match self.hashed.get_mut() {
            Some(hashed) => drop(hashed.insert(id)),
            None => self.listed.push(id),
        }
    }

    /// Adds the ids of another set. Only open transactions do this, and their reads are looked into often.
    pub(super) fn extend(&mut self, other: &Self) {
        self.set();
        other.set().iter().for_each(|id| self.insert(*id));
    }

    pub(super) fn contains(&self, id: &T) -> bool {
        self.set().contains(id)
    }

    pub(super) fn len(&self) -> usize {
        self.set().len()
    }

    /// Returns a number that is at least `len`, and costs nothing to compute.
    #[inline]
    pub(super) fn len_max(&self) -> usize {
        self.hashed.get().map_or(self.listed.len(), HashSet::len)
    }

    fn set(&self) -> &HashSet<T> {
        self.hashed.get_or_init(|| self.listed.iter().copied().collect())
    }
}
