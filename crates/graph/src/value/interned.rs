//! Interning of short, repeated strings.
//!
//! The process has one fixed-size table. The first occurrence of a string records only part of its hash, so
//! unique strings evict nothing. The second occurrence interns it. Interning affects memory usage, never
//! content.

use std::collections::hash_map::Entry;
use std::hash::BuildHasher;
use std::sync::{Arc, LazyLock, Mutex};

use rustc_hash::{FxBuildHasher, FxHashMap, FxHashSet};

use crate::Value;

/// Longer strings rarely repeat. This limit also bounds what the table keeps alive, to about 2.5 MB.
const LENGTH_BYTES_MAX: usize = 128;
const SETS: usize = 4096;
/// The set associativity of the table.
const WAYS: usize = 4;
/// The tables of a load are sharded, so that resizing one cannot take it far beyond its memory limit.
const SHARDS: usize = 32;
/// A load keeps tables of this size in any case, because strings repeat only after a few sections.
const SMALL_TABLES_BYTES: u64 = 4 << 20;

static TABLE: LazyLock<Mutex<Table>> = LazyLock::new(|| Mutex::new(Table::new()));

/// Returns an equal value for storage, interned if possible.
#[inline]
pub(crate) fn intern(value: &Value) -> Value {
    // A thread never waits for the table: it stores its own copy instead.
    if let Value::String(text) = value
        && text.len() <= LENGTH_BYTES_MAX
        && let Ok(mut table) = TABLE.try_lock()
    {
        return Value::String(table.intern(text));
    }
    value.clone()
}

/// Frees the interned strings that no graph uses. Each would keep a whole page of the allocator resident.
pub fn release_unused_strings() {
    if let Ok(mut table) = TABLE.try_lock() {
        table.release_unused();
    }
}

/// Interns the strings of a snapshot. It has no fixed size: repeats that were written together may be far apart in a
/// snapshot, and the loaded graph must not be larger than the one that was saved.
#[derive(Default)]
pub(crate) struct BulkInterner {
    hasher: foldhash::quality::RandomState,
    /// Partial hashes, so that a unique string costs few bytes.
    seen: [FxHashSet<u32>; SHARDS],
    repeated: [FxHashMap<u64, Arc<str>>; SHARDS],
    saved_bytes: u64,
}

impl BulkInterner {
    #[inline]
    pub(crate) fn intern(&mut self, value: &Value) -> Value {
        let Value::String(text) = value else { return value.clone() };
        let hash = self.hasher.hash_one(text);
        let shard = (hash >> 32) as usize % SHARDS;
        if !self.seen[shard].insert(hash as u32) {
            match self.repeated[shard].entry(hash) {
                Entry::Occupied(known) if known.get() == text => {
                    self.saved_bytes += text.len() as u64;
                    return Value::String(Arc::clone(known.get()));
                }
                entry => drop(entry.insert_entry(Arc::clone(text))),
            }
        }
        value.clone()
    }

    /// Starts again if the tables could outgrow the free memory, unless they are small or have saved more than they take.
    pub(crate) fn yield_memory(&mut self, free_bytes: u64) {
        let bytes = self.bytes();
        if free_bytes < bytes / 8 && bytes > self.saved_bytes.max(SMALL_TABLES_BYTES) {
            *self = Self::default();
        }
    }

    fn bytes(&self) -> u64 {
        let seen = self.seen.iter().map(|shard| shard.capacity() * size_of::<u32>());
        let repeated = self.repeated.iter().map(|shard| shard.capacity() * size_of::<(u64, Arc<str>)>());
        seen.chain(repeated).sum::<usize>() as u64
    }
}

struct Table {
    /// Partial hashes of each set's recently seen strings.
    seen: Vec<[u16; 16]>,
    /// For each set, the strings that have repeated. The newest comes first.
    interned: Vec<[Option<Arc<str>>; WAYS]>,
    /// Partial hashes of the strings in `interned`.
    tags: Vec<[u16; WAYS]>,
}

impl Table {
    fn new() -> Self {
        Table {
            seen: vec![[0; 16]; SETS],
            interned: vec![Default::default(); SETS],
            tags: vec![[0; WAYS]; SETS],
        }
    }

    fn release_unused(&mut self) {
        for entry in self.interned.iter_mut().flatten() {
            entry.take_if(|text| Arc::strong_count(text) == 1);
        }
    }

    fn intern(&mut self, text: &Arc<str>) -> Arc<str> {
        let hash = FxBuildHasher.hash_one(text);
        let (set, tag) = (hash as usize % SETS, (hash >> 16) as u16);
        let (seen, interned, tags) = (&mut self.seen[set], &mut self.interned[set], &mut self.tags[set]);
        let mut candidates =
            (0..WAYS).filter(|way| tags[*way] == tag).filter_map(|way| interned[way].as_ref());
        if let Some(existing) = candidates.find(|candidate| *candidate == text) {
            return Arc::clone(existing);
        }
        if seen.contains(&tag) {
            interned.rotate_right(1);
            tags.rotate_right(1);
            (interned[0], tags[0]) = (Some(Arc::clone(text)), tag);
        } else {
            seen.copy_within(..15, 1);
            seen[0] = tag;
        }
        Arc::clone(text)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn a_load_shares_repeats_however_far_apart_they_are() {
        let (mut strings, distinct) = (BulkInterner::default(), 4 * SETS * WAYS);
        let texts = || (0..5 * distinct).map(|at| Value::from((at % distinct).to_string()));
        let loaded: Vec<_> = texts().map(|text| strings.intern(&text)).collect();
        assert!(texts().eq(loaded.iter().cloned()));
        let address =
            |value: &Value| if let Value::String(text) = value { Some(text.as_ptr()) } else { None };
        assert!(loaded.iter().map(address).collect::<BTreeSet<_>>().len() <= 2 * distinct);
    }

    #[test]
    fn a_load_frees_its_tables_only_if_memory_is_short_and_they_do_not_pay_off() {
        for (distinct, uses, free_bytes, is_kept) in
            [(200_000, 2, 1 << 30, true), (200_000, 2, 0, false), (200_000, 4, 0, true), (5_000, 2, 0, true)]
        {
            let mut strings = BulkInterner::default();
            for at in 0..distinct * uses {
                drop(strings.intern(&Value::from(format!("{:040}", at % distinct))));
            }
            strings.yield_memory(free_bytes);
            assert_eq!(strings.bytes() > 0, is_kept, "{distinct} strings, {uses} uses");
        }
    }

    #[test]
    fn repeated_strings_are_interned_among_unique_ones() {
        let (mut table, mut cities) = (Table::new(), Vec::new());
        for number in 0..200_000 {
            let [city, name] = [format!("city {}", number % 1_000), format!("name {number}")].map(Arc::from);
            assert_eq!(table.intern(&name), name);
            cities.push(table.intern(&city));
            assert_eq!(cities[number], city);
        }
        let allocations: BTreeSet<_> = cities.iter().map(|city| city.as_ptr()).collect();
        assert!(allocations.len() < 3_000, "{} allocations", allocations.len());

        let kept = cities.pop();
        drop(cities);
        table.release_unused();
        assert!(table.interned.iter().flatten().flatten().eq(&kept));
    }
}
