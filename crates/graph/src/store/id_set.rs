//! A persistent set of ids, stored as a sparse bitmap: for example the nodes that have a label, or the
//! relationships of a type.

use super::heap_size::{HeapSize, SeenPages};
use super::pages::Pages;
use super::relocate::{Relocate, Relocator};
use super::slots::slots_of;

#[derive(Clone, Default)]
pub(crate) struct IdSet {
    words: Pages<u64>,
    len: u64,
}

impl IdSet {
    pub(crate) fn len(&self) -> u64 {
        self.len
    }

    /// Returns the bits for the 64 ids starting at `64 * number`.
    #[inline]
    pub(crate) fn word(&self, number: u64) -> u64 {
        self.words.get(number).copied().unwrap_or(0)
    }

    /// Visits each [`IdSet::word`] that is not 0, with its number.
    pub(crate) fn for_each_word(&self, visit: impl FnMut(u64, &u64)) {
        self.words.for_each(visit);
    }

    /// Appends the numbers of the words in which two versions may differ.
    pub(crate) fn diff(&self, other: &Self, out: &mut Vec<u64>) {
        self.words.diff(&other.words, out);
    }

    pub(crate) fn contains(&self, id: u64) -> bool {
        self.word(id / 64) >> (id % 64) & 1 == 1
    }

    /// A faster `scan` that appends to a vector.
    pub(crate) fn append<T>(
        &self,
        from: u64,
        limit: usize,
        out: &mut Vec<T>,
        wrap: impl Fn(u64) -> T,
    ) -> Option<u64> {
        let mut remaining = limit;
        self.words.find_from(from / 64, &mut |number, &word| {
            let word = if number == from / 64 { word & (u64::MAX << (from % 64)) } else { word };
            let (first, count) = (number * 64, word.count_ones() as usize);
            let mut ids = slots_of(word).map(|slot| first + slot as u64);
            if count > remaining {
                out.extend(ids.by_ref().take(remaining).map(&wrap));
                return ids.next();
            }
            if count == 64 {
                out.extend((0..64).map(|slot| wrap(first + slot)));
            } else {
                out.extend(ids.map(&wrap));
            }
            remaining -= count;
            None
        })
    }

    /// Adds an id. Returns true if it was not in the set.
    pub(crate) fn insert(&mut self, id: u64) -> bool {
        let before = self.len;
        self.insert_word(id / 64, 1 << (id % 64));
        self.len > before
    }

    /// Adds the ids whose bits are set in a [`IdSet::word`], which must not be 0.
    #[inline]
    pub(crate) fn insert_word(&mut self, number: u64, bits: u64) {
        let word = self.words.get_mut(number);
        self.len += u64::from((bits & !*word).count_ones());
        *word |= bits;
    }

    /// Removes an id. Returns true if it was in the set.
    pub(crate) fn remove(&mut self, id: u64) -> bool {
        if !self.contains(id) {
            return false;
        }
        let word = self.words.get_mut(id / 64);
        *word &= !(1 << (id % 64));
        if *word == 0 {
            self.words.remove(id / 64);
        }
        self.len -= 1;
        true
    }

    /// Calls `take` with at most `limit` ids, in ascending order and starting at `from`. Returns the id at
    /// which to continue, or None at the end.
    pub(crate) fn scan(&self, from: u64, limit: usize, take: impl FnMut(u64)) -> Option<u64> {
        self.scan_where(from, limit, |_| true, take)
    }

    /// Counts the ids at or above `from` that satisfy a predicate.
    pub(crate) fn count_from(&self, from: u64, filter: impl Fn(u64) -> bool) -> u64 {
        let mut count = 0;
        self.scan_where(from, usize::MAX, filter, |_| count += 1);
        count
    }

    /// Like `scan`, filtered by a predicate.
    pub(crate) fn scan_where(
        &self,
        from: u64,
        limit: usize,
        filter: impl Fn(u64) -> bool,
        mut take: impl FnMut(u64),
    ) -> Option<u64> {
        let mut count = 0;
        self.words.find_from(from / 64, &mut |number, &word| {
            let mut rest = if number == from / 64 { word & (u64::MAX << (from % 64)) } else { word };
            while rest != 0 {
                let id = number * 64 + u64::from(rest.trailing_zeros());
                rest &= rest - 1;
                if !filter(id) {
                    continue;
                }
                if count == limit {
                    return Some(id);
                }
                take(id);
                count += 1;
            }
            None
        })
    }
}

impl HeapSize for IdSet {
    fn heap_bytes(&self, seen: &mut SeenPages) -> u64 {
        self.words.heap_bytes(seen)
    }
}

impl Relocate for IdSet {
    fn relocated(&self, relocator: &mut Relocator) -> Option<Self> {
        Some(Self { words: self.words.relocated(relocator)?, ..*self })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scans_resume_where_they_stopped() {
        let mut set = IdSet::default();
        let ids = [0, 1, 63, 64, 100, 9_999, 1_000_000];
        for id in ids {
            assert!(set.insert(id));
            assert!(!set.insert(id));
        }
        assert!(set.remove(100) && !set.remove(100));
        for limit in 1..8 {
            let (mut seen, mut next) = (Vec::new(), Some(0));
            while let Some(from) = next {
                next = set.scan(from, limit, |id| seen.push(id));
            }
            assert_eq!(seen, [0, 1, 63, 64, 9_999, 1_000_000]);
        }
        assert_eq!(set.len(), 6);
        (120..300).for_each(|id| assert!(set.insert(id)));
        for (from, limit) in (0..200).flat_map(|from| [0, 1, 64, 70, 500].map(|limit| (from, limit))) {
            let (mut scanned, mut appended) = (Vec::new(), Vec::new());
            let next = set.scan(from, limit, |id| scanned.push(id));
            assert_eq!((set.append(from, limit, &mut appended, |id| id), appended), (next, scanned));
        }
    }
}
