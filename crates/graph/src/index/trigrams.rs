//! The part of a text index that serves `CONTAINS` and `ENDS WITH`.
//!
//! A trigram is a sequence of three bytes. For each trigram, the index has the entities whose text contains
//! it. A string that contains "graph" contains "gra", "rap" and "aph", so only the entities in all three
//! lists can match. The query rechecks each candidate.

use super::sorter::Sorter;
use super::source::Report;
use crate::store::heap_size::{HeapSize, SeenPages};
use crate::store::relocate::{Relocate, Relocator};
use crate::store::sorted_set::SortedSet;

/// Each distinct trigram costs 12 bytes. Longer strings are listed only under `LONG` and are candidates in
/// every search.
const TEXT_BYTES_MAX: usize = 1_024;
/// No trigram has this number.
const LONG: u32 = 1 << 24;
/// A search uses at most this many lists. More would exclude few further candidates.
const LISTS_MAX: usize = 8;
/// Skipping this many entries costs about as much as a search from the root of the set.
const LINEAR_SKIP_MAX: usize = 32;

#[derive(Clone, Default)]
pub(crate) struct Trigrams {
    entries: SortedSet<TrigramEntry, 84>,
    len: usize,
}

#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
#[repr(C, packed(4))]
pub(crate) struct TrigramEntry {
    trigram: u32,
    id: u64,
}

fn entry(trigram: u32, id: u64) -> TrigramEntry {
    TrigramEntry { trigram, id }
}

/// Returns the distinct trigrams of a string.
fn trigrams_of(text: &[u8]) -> Vec<u32> {
    let mut all: Vec<_> = text.windows(3).map(|at| u32::from_be_bytes([0, at[0], at[1], at[2]])).collect();
    all.sort_unstable();
    all.dedup();
    all
}

fn is_long(text: &str) -> bool {
    text.len() > TEXT_BYTES_MAX
}

/// Returns how much of a string the index splits into trigrams.
pub(crate) fn split_bytes(text: &str) -> usize {
    if is_long(text) { 0 } else { text.len() }
}

/// Yields the entries for the text of one entity.
pub(crate) fn entries_of(text: &str, id: u64) -> impl Iterator<Item = TrigramEntry> + use<> {
    let trigrams = if is_long(text) { vec![LONG] } else { trigrams_of(text.as_bytes()) };
    trigrams.into_iter().map(move |trigram| entry(trigram, id))
}

impl Trigrams {
    pub(crate) fn len(&self) -> usize {
        self.len
    }

    /// Builds the lists from the results of [`entries_of`].
    pub(crate) fn from_entries(entries: Sorter<TrigramEntry>, report: Report<'_>) -> Self {
        let entries = entries.into_set(report);
        Trigrams { len: entries.after(|_| false).count(), entries }
    }

    pub(crate) fn insert(&mut self, text: &str, id: u64) {
        for entry in entries_of(text, id) {
            self.entries.insert(entry);
            self.len += 1;
        }
    }

    pub(crate) fn remove(&mut self, text: &str, id: u64) {
        for entry in entries_of(text, id) {
            assert!(self.entries.remove(&entry), "a text index lacks a trigram of entity {id}");
            self.len -= 1;
        }
    }

    /// Returns the entities whose text may contain `fragment`, or None if the fragment has no trigram.
    pub(crate) fn candidates(&self, fragment: &str) -> Option<Vec<u64>> {
        let trigrams = trigrams_of(&fragment.as_bytes()[..fragment.len().min(TEXT_BYTES_MAX)]);
        let mut chosen = trigrams.iter().step_by(trigrams.len().div_ceil(LISTS_MAX).max(1));
        let mut ids: Vec<_> = self.list(*chosen.next()?).collect();
        chosen.for_each(|trigram| self.intersect(*trigram, &mut ids));
        ids.extend(self.list(LONG));
        Some(ids)
    }

    fn entries_from(&self, first: TrigramEntry) -> impl Iterator<Item = TrigramEntry> {
        self.entries.after(|entry| *entry < first).copied()
    }

    fn list(&self, trigram: u32) -> impl Iterator<Item = u64> {
        self.entries_from(entry(trigram, 0))
            .take_while(move |entry| entry.trigram == trigram)
            .map(|entry| entry.id)
    }

    /// Intersects the sorted ids with a trigram's posting list.
    fn intersect(&self, trigram: u32, ids: &mut Vec<u64>) {
        let mut rest = self.entries_from(entry(trigram, 0));
        let mut next = rest.next();
        ids.retain(|id| {
            let target = entry(trigram, *id);
            if next.is_some_and(|next| next < target) {
                next = rest.by_ref().take(LINEAR_SKIP_MAX).find(|entry| *entry >= target).or_else(|| {
                    rest = self.entries_from(target);
                    rest.next()
                });
            }
            next == Some(target)
        });
    }
}

impl PartialEq for Trigrams {
    fn eq(&self, other: &Self) -> bool {
        self.len == other.len && self.entries.after(|_| false).eq(other.entries.after(|_| false))
    }
}

impl HeapSize for Trigrams {
    fn heap_bytes(&self, seen: &mut SeenPages) -> u64 {
        self.entries.heap_bytes(seen)
    }
}

impl HeapSize for TrigramEntry {}

impl Relocate for Trigrams {
    fn relocated(&self, relocator: &mut Relocator) -> Option<Self> {
        Some(Self { entries: self.entries.relocated(relocator)?, ..*self })
    }
}

impl Relocate for TrigramEntry {}
