//! The entries of an index: pairs of a key and an entity id, ordered by key, then by id.
//!
//! Most keys are one integer or one string. Each of these two kinds has its own set, with entries that are
//! small and quick to compare. A third set has all other keys. Equivalent keys are always in the same set: a
//! float that equals an integer is stored as that integer. A scan merges the three sets.

use std::cmp::Ordering;
use std::ops::{Deref, RangeInclusive};
use std::sync::Arc;

use itertools::Itertools;

use super::sorter::Sorter;
use crate::compare::{Equivalent, order};
use crate::store::heap_size::{HeapSize, SeenPages};
use crate::store::relocate::{Relocate, Relocator};
use crate::store::sorted_set::SortedSet;
use crate::{NodeId, Value};

/// Leaves are sized to fill 1,024-byte allocations.
#[derive(Clone, Default)]
pub(crate) struct Entries {
    integers: SortedSet<IntegerEntry, 63>,
    strings: SortedSet<StringEntry, 25>,
    others: SortedSet<OtherEntry, 31>,
}

#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
struct IntegerEntry {
    key: i64,
    id: u64,
}

#[derive(Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
struct StringEntry {
    prefix: KeyPrefix,
    /// None only in unused tree node slots.
    key: Option<Arc<str>>,
    id: u64,
}

/// The first sixteen bytes of a string, zero-padded. They decide most comparisons without a cache miss.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
struct KeyPrefix(u64, u64);

impl KeyPrefix {
    fn new(text: &str) -> Self {
        let (mut bytes, len) = ([0; 16], text.len().min(16));
        bytes[..len].copy_from_slice(&text.as_bytes()[..len]);
        let number = u128::from_be_bytes(bytes);
        KeyPrefix((number >> 64) as u64, number as u64)
    }
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct OtherEntry {
    key: EntryKey,
    id: u64,
}

impl Default for OtherEntry {
    fn default() -> Self {
        OtherEntry { key: EntryKey::One(Equivalent(Value::Null)), id: 0 }
    }
}

/// The values of a key. An index has only keys of one value or only keys of several values.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum EntryKey {
    One(Equivalent),
    Composite(Arc<[Equivalent]>),
}

impl Deref for EntryKey {
    type Target = [Equivalent];
    fn deref(&self) -> &[Equivalent] {
        match self {
            EntryKey::One(value) => std::slice::from_ref(value),
            EntryKey::Composite(values) => values,
        }
    }
}

enum IndexEntry {
    Integer(IntegerEntry),
    String(StringEntry),
    Other(OtherEntry),
}

impl IndexEntry {
    fn new(key: &[Equivalent], id: u64) -> Self {
        match key {
            [Equivalent(value)] if let Some(key) = as_integer(value) => {
                IndexEntry::Integer(IntegerEntry { key, id })
            }
            [Equivalent(Value::String(text))] => IndexEntry::String(StringEntry {
                prefix: KeyPrefix::new(text),
                key: Some(Arc::clone(text)),
                id,
            }),
            [value] => IndexEntry::Other(OtherEntry { key: EntryKey::One(value.clone()), id }),
            values => IndexEntry::Other(OtherEntry { key: EntryKey::Composite(values.into()), id }),
        }
    }
}

/// Returns the integer to which a value is equivalent.
fn as_integer(value: &Value) -> Option<i64> {
    match value {
        Value::Integer(number) => Some(*number),
        Value::Float(number) => {
            Some(*number as i64).filter(|truncated| order(&Value::Integer(*truncated), value).is_eq())
        }
        _ => None,
    }
}

fn string(entry: &StringEntry) -> ([Equivalent; 1], u64) {
    ([Equivalent(entry.key.clone().map_or(Value::Null, Value::String))], entry.id)
}

fn integer(entry: &IntegerEntry) -> ([Equivalent; 1], u64) {
    ([Equivalent(Value::Integer(entry.key))], entry.id)
}

impl Entries {
    pub(crate) fn insert(&mut self, key: &[Equivalent], id: u64) {
        match IndexEntry::new(key, id) {
            IndexEntry::Integer(entry) => self.integers.insert(entry),
            IndexEntry::String(entry) => self.strings.insert(entry),
            IndexEntry::Other(entry) => self.others.insert(entry),
        }
    }

    /// Removes an entry. Returns false if it was not present.
    pub(crate) fn remove(&mut self, key: &[Equivalent], id: u64) -> bool {
        match IndexEntry::new(key, id) {
            IndexEntry::Integer(entry) => self.integers.remove(&entry),
            IndexEntry::String(entry) => self.strings.remove(&entry),
            IndexEntry::Other(entry) => self.others.remove(&entry),
        }
    }

    /// Returns the first entity with this key.
    pub(crate) fn find(&self, key: &[Equivalent]) -> Option<u64> {
        match key {
            [Equivalent(value)] if let Some(key) = as_integer(value) => {
                // Each new key is looked up first, and new keys often ascend.
                self.integers.last().filter(|last| last.key >= key)?;
                self.with_integers(key..=key).next()
            }
            [Equivalent(Value::String(text))] => self.with_string(text).next(),
            _ => self.others_from(key).next().filter(|(existing, _)| ***existing == *key).map(|(_, id)| id),
        }
    }

    /// Yields the entities whose key is an integer in this range.
    #[inline]
    pub(crate) fn with_integers(&self, range: RangeInclusive<i64>) -> impl Iterator<Item = u64> {
        let (first, last) = range.into_inner();
        let from = self.integers.after(|entry| entry.key < first);
        from.take_while(move |entry| entry.key <= last).map(|entry| entry.id)
    }

    /// Yields the entities whose key is this string.
    pub(crate) fn with_string(&self, text: &str) -> impl Iterator<Item = u64> {
        let target = (KeyPrefix::new(text), Some(text));
        let from = self.strings.after(|entry| (entry.prefix, entry.key.as_deref()) < target);
        from.take_while(move |entry| (entry.prefix, entry.key.as_deref()) == target).map(|entry| entry.id)
    }

    /// Prefetches the entries for these keys. Returns entities that probably have the keys.
    pub(crate) fn prefetch(&self, keys: &[&Value]) -> Vec<NodeId> {
        let (mut integers, mut strings) = (Vec::with_capacity(keys.len()), Vec::new());
        for key in keys {
            match key {
                Value::Integer(number) => integers.push(*number),
                Value::String(text) => strings.push((KeyPrefix::new(text), Some(&**text))),
                _ => {}
            }
        }
        let by_integer =
            self.integers.prefetch(&integers, |entry, key| entry.key < *key).map(|entry| entry.id);
        let by_string =
            self.strings.prefetch(&strings, |entry, key| (entry.prefix, entry.key.as_deref()) < *key);
        by_integer.chain(by_string.map(|entry| entry.id)).map(NodeId).collect()
    }

    /// Yields the entities whose key is a string that begins with `prefix`.
    pub(crate) fn with_prefix(&self, prefix: &str) -> impl Iterator<Item = u64> {
        let first = (KeyPrefix::new(prefix), Some(prefix));
        let from = self.strings.after(|entry| (entry.prefix, entry.key.as_deref()) < first);
        let found =
            from.take_while(move |entry| entry.key.as_ref().is_some_and(|key| key.starts_with(prefix)));
        found.map(|entry| entry.id)
    }

    /// Yields the entities whose key is a string that contains `fragment`. Scans all strings.
    pub(crate) fn with_fragment(&self, fragment: &str) -> impl Iterator<Item = u64> {
        let is_match =
            move |entry: &&StringEntry| entry.key.as_ref().is_some_and(|key| key.contains(fragment));
        self.strings.after(|_| false).filter(is_match).map(|entry| entry.id)
    }

    /// Yields entries starting at `start`, except those with a single integer or string key.
    pub(crate) fn others_from<'a>(
        &'a self,
        start: &[Equivalent],
    ) -> impl Iterator<Item = (&'a EntryKey, u64)> + use<'a> {
        self.others.after(|entry| *entry.key < *start).map(|entry| (&entry.key, entry.id))
    }

    /// Visits entries in order from `start` until `visit` returns false.
    pub(crate) fn scan(&self, start: &[Equivalent], visit: impl FnMut(&[Equivalent], u64) -> bool) {
        let strings = self.strings.after(|entry| string(entry).0[..] < *start).map(string);
        let integers = self.integers.after(|entry| integer(entry).0[..] < *start).map(integer);
        // All strings sort before all numbers.
        Self::merge(strings.chain(integers), self.others_from(start), Ordering::Less, visit);
    }

    /// Like `scan`, in descending order.
    pub(crate) fn scan_back(&self, start: &[Equivalent], visit: impl FnMut(&[Equivalent], u64) -> bool) {
        Self::merge(
            (self.integers.before(&|entry| integer(entry).0[..] <= *start).map(integer))
                .chain(self.strings.before(&|entry| string(entry).0[..] <= *start).map(string)),
            self.others.before(&|entry| *entry.key <= *start).map(|entry| (&entry.key, entry.id)),
            Ordering::Greater,
            visit,
        );
    }

    /// Visits the entries of two sorted sequences. `first` is how a key compares with one that is visited later.
    fn merge<'a>(
        mut plain: impl Iterator<Item = ([Equivalent; 1], u64)>,
        others: impl Iterator<Item = (&'a EntryKey, u64)>,
        first: Ordering,
        mut visit: impl FnMut(&[Equivalent], u64) -> bool,
    ) {
        let mut others = others.peekable();
        let is_unfinished = plain.all(|(key, id)| {
            let mut earlier =
                std::iter::from_fn(|| others.next_if(|(other, _)| other[..].cmp(&key[..]) == first));
            earlier.all(|(key, id)| visit(key, id)) && visit(&key, id)
        });
        if is_unfinished {
            others.all(|(key, id)| visit(key, id));
        }
    }
}

/// Collects unsorted entries for bulk loading.
#[derive(Default)]
pub(crate) struct BulkLoader {
    integers: Sorter<IntegerEntry>,
    strings: Sorter<StringEntry>,
    others: Sorter<OtherEntry>,
}

/// Duplicate keys found while sorting.
#[derive(Default)]
pub(crate) struct Duplicates {
    pub(crate) count: u64,
    /// The lowest id with a duplicate key, and its predecessor's id.
    pub(crate) first: Option<(u64, u64)>,
}

impl Duplicates {
    /// Sorts entries and records duplicates.
    fn sort<T: Ord + Clone + Default, const N: usize>(
        &mut self,
        entries: Sorter<T>,
        same_key: impl Fn(&T, &T) -> bool,
        id: impl Fn(&T) -> u64,
    ) -> SortedSet<T, N> {
        let sorted = entries.into_set(&|_| true);
        for (before, entry) in sorted.after(|_| false).tuple_windows().filter(|(a, b)| same_key(a, b)) {
            let ids = (id(entry), id(before));
            self.count += 1;
            self.first = Some(self.first.map_or(ids, |first| first.min(ids)));
        }
        sorted
    }
}

impl BulkLoader {
    pub(crate) fn push(&mut self, key: &[Equivalent], id: u64) {
        match IndexEntry::new(key, id) {
            IndexEntry::Integer(entry) => self.integers.push(entry),
            IndexEntry::String(entry) => self.strings.push(entry),
            IndexEntry::Other(entry) => self.others.push(entry),
        }
    }

    pub(crate) fn sort(self) -> (Entries, Duplicates) {
        let mut duplicates = Duplicates::default();
        let entries = Entries {
            integers: duplicates.sort(self.integers, |a, b| a.key == b.key, |entry| entry.id),
            strings: duplicates.sort(
                self.strings,
                |a, b| a.prefix == b.prefix && a.key == b.key,
                |entry| entry.id,
            ),
            others: duplicates.sort(self.others, |a, b| a.key == b.key, |entry| entry.id),
        };
        (entries, duplicates)
    }
}

impl HeapSize for Entries {
    fn heap_bytes(&self, seen: &mut SeenPages) -> u64 {
        self.integers.heap_bytes(seen) + self.strings.heap_bytes(seen) + self.others.heap_bytes(seen)
    }
}

impl HeapSize for IntegerEntry {}

impl HeapSize for StringEntry {
    fn heap_bytes(&self, seen: &mut SeenPages) -> u64 {
        self.key.heap_bytes(seen)
    }
}

impl HeapSize for OtherEntry {
    fn heap_bytes(&self, seen: &mut SeenPages) -> u64 {
        match &self.key {
            EntryKey::One(value) => value.heap_bytes(seen),
            EntryKey::Composite(values) => values.heap_bytes(seen),
        }
    }
}

impl HeapSize for Equivalent {
    fn heap_bytes(&self, seen: &mut SeenPages) -> u64 {
        self.0.heap_bytes(seen)
    }
}

impl Relocate for Entries {
    fn relocated(&self, relocator: &mut Relocator) -> Option<Self> {
        let mut copy = self.clone();
        relocator.fields(&mut [&mut copy.integers, &mut copy.strings, &mut copy.others]).then_some(copy)
    }
}

impl Relocate for IntegerEntry {}

impl Relocate for StringEntry {
    fn relocated(&self, relocator: &mut Relocator) -> Option<Self> {
        Some(Self { key: self.key.relocated(relocator)?, ..*self })
    }
}

impl Relocate for OtherEntry {
    fn relocated(&self, relocator: &mut Relocator) -> Option<Self> {
        Some(Self { key: self.key.relocated(relocator)?, ..*self })
    }
}

impl Relocate for EntryKey {
    fn relocated(&self, relocator: &mut Relocator) -> Option<Self> {
        match self {
            Self::One(value) => value.relocated(relocator).map(Self::One),
            Self::Composite(values) => values.relocated(relocator).map(Self::Composite),
        }
    }
}

impl Relocate for Equivalent {
    fn relocated(&self, relocator: &mut Relocator) -> Option<Self> {
        self.0.relocated(relocator).map(Equivalent)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_of_all_types_are_found_and_scanned_in_cypher_order() {
        let floats =
            [-0.0, 0.5, 1.0, -1.5, 2f64.powi(63), -(2f64.powi(63)), f64::INFINITY, f64::NAN].map(Value::from);
        let integers = [0, 1, -2, i64::MAX, i64::MIN].map(Value::from);
        let strings = ["", "a", "a\0", "sixteen bytes...", "sixteen bytes... b", "sixteen bytes... a", "é"]
            .map(Value::from);
        let values = [&floats[..], &integers, &strings, &[true.into(), vec![Value::from(1)].into()]].concat();
        let keys = || values.iter().map(|value| vec![Equivalent(value.clone())]);
        let mut model: Vec<_> = keys().cycle().zip(0..500_u64).collect();
        let (mut inserted, mut unsorted) = (Entries::default(), BulkLoader::default());
        for (key, id) in &model {
            inserted.insert(key, *id);
            unsorted.push(key, *id);
        }
        model.sort();
        let (built, duplicates) = unsorted.sort();
        // Three floats equal an integer. The first such pair is -0.0 and 0.
        assert_eq!((500 - duplicates.count, duplicates.first), (values.len() as u64 - 3, Some((8, 0))));
        for (entries, start) in
            [&inserted, &built].into_iter().flat_map(|source| keys().map(move |key| (source, key)))
        {
            let (expected, mut found) =
                (&model[model.partition_point(|(key, _)| *key < start)..], Vec::new());
            entries.scan(&start, |key, id| {
                found.push((key.to_vec(), id));
                true
            });
            assert_eq!((&found[..], entries.find(&start)), (expected, Some(expected[0].1)));
        }
    }
}
