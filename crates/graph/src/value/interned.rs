//! Interning of short, repeated strings.
//!
//! The process has one fixed-size table. The first occurrence of a string records only part of its hash, so
//! unique strings evict nothing. The second occurrence interns it. Interning affects memory usage, never
//! content.

use std::hash::BuildHasher;
use std::sync::{Arc, LazyLock, Mutex};

use rustc_hash::{FxBuildHasher, FxHashMap, FxHashSet};

use crate::Value;

/// Longer strings rarely repeat. This limit also bounds what the table keeps alive, to about 2.5 MB.
const LENGTH_BYTES_MAX: usize = 128;
const SETS: usize = 4096;
/// The set associativity of the table.
const WAYS: usize = 4;
/// A load remembers this many repeated strings, and one more for every [`STRINGS_PER_REPEATED`] that it reads. An
/// entry takes up to 85 bytes while the table grows, and saves nothing if its string occurs only twice.
const REPEATED_MIN: usize = 1 << 17;
const STRINGS_PER_REPEATED: usize = 16;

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

/// Interns the strings of a snapshot. Repeats that were written together may be far apart in it, so this grows with
/// the snapshot, but only by a few bytes for each string.
#[derive(Default)]
pub(crate) struct BulkInterner {
    hasher: foldhash::quality::RandomState,
    /// Partial hashes. They are sharded, because a load checks its memory only between sections.
    seen: [FxHashSet<u32>; 32],
    repeated: FxHashMap<u64, Arc<str>>,
    count: usize,
}

impl BulkInterner {
    #[inline]
    pub(crate) fn intern(&mut self, value: &Value) -> Value {
        let Value::String(text) = value else { return value.clone() };
        let hash = self.hasher.hash_one(text);
        let is_full = self.repeated.len() >= REPEATED_MIN + self.count / STRINGS_PER_REPEATED;
        self.count += 1;
        if !self.seen[(hash >> 32) as usize % self.seen.len()].insert(hash as u32) {
            match self.repeated.get(&hash) {
                Some(known) if known == text => return Value::String(Arc::clone(known)),
                _ if is_full => {}
                _ => drop(self.repeated.insert(hash, Arc::clone(text))),
            }
        }
        if is_full { intern(value) } else { value.clone() }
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
    fn strings_that_occur_twice_cost_a_load_few_bytes() {
        let (mut strings, count) = (BulkInterner::default(), 3_000_000);
        (0..count).for_each(|at| drop(strings.intern(&Value::from((at / 2).to_string()))));
        let seen_bytes: usize = strings.seen.iter().map(|shard| 5 * shard.capacity()).sum();
        assert!(seen_bytes + 25 * strings.repeated.capacity() < 10 * count);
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
