//! Maps import keys to node ids.

use std::fmt;

use rustc_hash::FxHashMap;

use crate::text::digits;

/// Sentinels for a key that matches no node or several nodes.
pub const MISSING: u32 = u32::MAX;
pub const AMBIGUOUS: u32 = u32::MAX - 1;

/// Maximum dense array slots per key, so that it is no larger than a hash table.
const DENSE_SLOTS_PER_KEY: usize = 4;
/// An extra allowance, because keys often start at an offset such as 10,000.
const DENSE_LEN_SLACK: usize = 1 << 16;

/// The string `7` and the integer 7 are the same key, so CSV can reference Parquet. The string `07` is a
/// different key.
#[derive(Clone, Copy)]
pub enum ImportKey<'a> {
    Integer(i64),
    Text(&'a [u8]),
}

impl<'a> ImportKey<'a> {
    #[inline]
    pub fn parse_text(text: &'a [u8]) -> Self {
        let number = match text {
            [b'0'] => Some(0),
            [b'1'..=b'9', ..] | [b'-', b'1'..=b'9', ..] => {
                digits(text).or_else(|| str::from_utf8(text).ok()?.parse().ok())
            }
            _ => None,
        };
        number.map_or(ImportKey::Text(text), ImportKey::Integer)
    }
}

impl fmt::Display for ImportKey<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ImportKey::Integer(number) => write!(f, "{number}"),
            ImportKey::Text(text) => write!(f, "'{}'", String::from_utf8_lossy(text)),
        }
    }
}

/// The nodes of one ID space.
#[derive(Default)]
pub struct KeyIndex {
    /// The node of each small integer, or [`MISSING`]. Keys are often consecutive numbers, and for these an
    /// array is several times smaller and faster than a hash table.
    dense: Vec<u32>,
    /// Negative keys, and those too large for `dense` when inserted. No key is in both.
    sparse: FxHashMap<i64, u32>,
    texts: FxHashMap<Box<[u8]>, u32>,
    /// The number of integers that were inserted.
    integers: usize,
}

impl KeyIndex {
    /// Returns the id of the node with this key, [`MISSING`] or [`AMBIGUOUS`].
    #[inline(always)]
    pub fn get(&self, key: ImportKey<'_>) -> u32 {
        let found = match key {
            ImportKey::Integer(number) => {
                let dense = usize::try_from(number).ok().and_then(|slot| self.dense.get(slot));
                dense.filter(|node| **node != MISSING).or_else(|| self.sparse.get(&number))
            }
            ImportKey::Text(text) => self.texts.get(text),
        };
        found.copied().unwrap_or(MISSING)
    }

    pub fn insert(&mut self, key: ImportKey<'_>, node: u32) {
        let slot = match key {
            ImportKey::Integer(number) => self.slot_of(number),
            ImportKey::Text(text) => self.texts.entry(text.into()).or_insert(MISSING),
        };
        *slot = if *slot == MISSING || *slot == node { node } else { AMBIGUOUS };
    }

    fn slot_of(&mut self, number: i64) -> &mut u32 {
        self.integers += 1;
        let dense_len_max = DENSE_LEN_SLACK + DENSE_SLOTS_PER_KEY * self.integers;
        match usize::try_from(number) {
            Ok(slot) if slot < dense_len_max && !self.sparse.contains_key(&number) => {
                self.dense.resize(self.dense.len().max(slot + 1), MISSING);
                &mut self.dense[slot]
            }
            _ => self.sparse.entry(number).or_insert(MISSING),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn integer_keys_and_duplicates_are_found_in_dense_and_sparse_storage() {
        let (mut keys, late) = (KeyIndex::default(), DENSE_LEN_SLACK as i64 + 100);
        let first = [3, -3, i64::MAX, late];
        (0..).zip(first).for_each(|(node, key)| keys.insert(ImportKey::Integer(key), node));
        // The array grows beyond `late`, which stays in the hash table.
        (1..200).for_each(|step| keys.insert(ImportKey::Integer(late + step), 9));
        assert!(keys.dense.len() > late as usize && keys.sparse.contains_key(&late));
        assert_eq!(first.map(|key| keys.get(ImportKey::Integer(key))), [0, 1, 2, 3]);
        assert_eq!([4, -4, late + 200].map(|key| keys.get(ImportKey::Integer(key))), [MISSING; 3]);
        first.iter().for_each(|key| keys.insert(ImportKey::Integer(*key), 7));
        assert_eq!(first.map(|key| keys.get(ImportKey::Integer(key))), [AMBIGUOUS; 4]);
    }
}
