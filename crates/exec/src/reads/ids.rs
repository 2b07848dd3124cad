//! A sparse bitmap of bounded size, for ids and hashes.

use std::hash::{BuildHasher, Hash};

use foldhash::HashMap;
use foldhash::quality::FixedState;

/// A collision only causes a false conflict, so the seed can be fixed, as the simulator requires.
pub(super) const HASHER: FixedState = FixedState::with_seed(0);
/// With this shift, one word covers all numbers.
const SHIFT_MAX: u32 = u64::BITS - u64::BITS.ilog2();

pub(super) fn hash_of(value: impl Hash) -> u64 {
    HASHER.hash_one(value)
}

/// The nonzero words of a bitmap, by position. Most statements need only one, which allocates nothing.
#[derive(Clone, Debug, Default)]
struct SparseWords {
    first_position: u64,
    first: u64,
    /// Clients choose the ids, so the table has a random seed. No result depends on its order.
    rest: Option<Box<HashMap<u64, u64>>>,
}

impl SparseWords {
    #[inline]
    fn add(&mut self, at: u64, bits: u64) {
        if self.first == 0 || self.first_position == at {
            (self.first_position, self.first) = (at, self.first | bits);
        } else {
            *self.rest.get_or_insert_default().entry(at).or_default() |= bits;
        }
    }

    #[inline]
    fn get(&self, at: u64) -> Option<&u64> {
        if self.first_position == at { Some(&self.first) } else { self.rest.as_ref()?.get(&at) }
    }

    #[inline]
    fn len(&self) -> usize {
        usize::from(self.first != 0) + self.rest.as_ref().map_or(0, |rest| rest.len())
    }

    fn iter(&self) -> impl Iterator<Item = (&u64, &u64)> {
        let first = (self.first != 0).then_some((&self.first_position, &self.first));
        first.into_iter().chain(self.rest.as_deref().into_iter().flatten())
    }
}

/// A superset of the numbers that were inserted. It is exact up to `words_max` words; then each bit covers a range of numbers.
#[derive(Clone, Debug, Default)]
pub struct IdBitmap {
    words: SparseWords,
    /// Each bit covers `1 << shift` numbers.
    shift: u32,
}

impl IdBitmap {
    #[inline]
    pub(super) fn insert(&mut self, id: u64, words_max: usize) {
        self.set(id);
        self.limit(words_max);
    }

    #[inline]
    fn set(&mut self, id: u64) {
        let bit = id >> self.shift;
        self.words.add(bit / 64, 1 << (bit % 64));
    }

    #[inline]
    pub fn contains(&self, id: u64) -> bool {
        let bit = id >> self.shift;
        self.words.get(bit / 64).is_some_and(|word| word >> (bit % 64) & 1 == 1)
    }

    pub fn is_empty(&self) -> bool {
        self.words.first == 0
    }

    pub fn memory_bytes(&self) -> usize {
        // An entry, a control byte and the spare eighth of the table.
        self.words.rest.as_ref().map_or(0, |rest| size_of_val(&**rest) + rest.capacity() * 20)
    }

    pub fn extend(&mut self, other: &Self, words_max: usize) {
        self.coarsen(other.shift);
        if self.shift == other.shift {
            other.words.iter().for_each(|(at, word)| self.words.add(*at, *word));
        } else {
            other.ids().for_each(|id| self.set(id));
        }
        self.limit(words_max);
    }

    /// Returns the lowest number that both contain.
    pub fn first_common(&self, other: &Self) -> Option<u64> {
        if self.is_empty() || other.is_empty() {
            return None;
        }
        let is_simpler = (self.shift, self.words.len()) <= (other.shift, other.words.len());
        let (iterated, probed) = if is_simpler { (self, other) } else { (other, self) };
        iterated.ids().filter(|id| probed.contains(*id)).min()
    }

    /// Returns whether it contains any of these numbers, which are in ascending order.
    pub(super) fn contains_any(&self, sorted: &[u64]) -> bool {
        if sorted.len() <= self.words.len() {
            return sorted.iter().any(|id| self.contains(*id));
        }
        let is_listed = |first: u64| {
            let next = sorted.get(sorted.partition_point(|id| *id < first));
            next.is_some_and(|id| id >> self.shift == first >> self.shift)
        };
        self.ids().any(is_listed)
    }

    /// Yields the first number of each range, in any order.
    fn ids(&self) -> impl Iterator<Item = u64> {
        self.words.iter().flat_map(move |(at, word)| {
            std::iter::successors(Some(*word), |rest| Some(rest & (rest - 1)).filter(|rest| *rest != 0))
                .map(move |rest| (at * 64 + u64::from(rest.trailing_zeros())) << self.shift)
        })
    }

    #[inline]
    fn limit(&mut self, words_max: usize) {
        if self.words.len() > words_max {
            self.coarsen(self.shift_for(words_max / 2));
        }
    }

    #[cold]
    fn shift_for(&self, words_max: usize) -> u32 {
        let mut positions: Vec<u64> = self.words.iter().map(|(at, _)| *at).collect();
        positions.sort_unstable();
        let words = |bits: u32| positions.chunk_by(|a, b| a >> bits == b >> bits).count();
        (self.shift..SHIFT_MAX).find(|shift| words(shift - self.shift) <= words_max).unwrap_or(SHIFT_MAX)
    }

    fn coarsen(&mut self, shift: u32) {
        if shift > self.shift {
            let finer = std::mem::replace(self, Self { shift, ..Self::default() });
            finer.ids().for_each(|id| self.set(id));
        }
    }
}
