//! An immutable block of postings for one term, sorted by entity and stored in one allocation.
//!
//! Layout: the term, eight bytes per entity, then all positions as varint deltas.

use std::cmp::Ordering;
use std::sync::Arc;

use crate::store::heap_size::{HeapSize, SeenPages};
use crate::store::relocate::{Relocate, Relocator};

use samyama_bytes::{ReadBytes, WriteBytes};

/// A change copies one block, so these bound its cost. The last posting of a block may have any number of positions.
const POSTINGS_MAX: usize = 96;
const POSITION_BYTES_MAX: usize = 1_024;
/// Higher frequencies are computed by counting the positions.
const STORED_FREQUENCY_MAX: u8 = u8::MAX;
/// Norms represent lengths up to this exactly.
const EXACT_LENGTHS: u32 = 24;

/// The lower half of the id, the norm, the frequency, and the offset of the positions as a u16.
type PostingRecord = [u8; 8];

/// Blocks are ordered by their terms, and then by `id_max`.
#[derive(Clone, Default)]
pub(crate) struct PostingBlock {
    /// The first bytes of the term decide most comparisons without a cache miss.
    prefix: u64,
    /// Greater ids belong to a later block.
    pub(crate) id_max: u64,
    /// The upper half, which all ids of a block share.
    id_high: u32,
    term_bytes: u16,
    len: u16,
    data: Option<Arc<[u8]>>,
}

/// The occurrences of a term in one field of one entity.
#[derive(Clone, Copy)]
pub struct Posting<'a> {
    record: PostingRecord,
    block: &'a PostingBlock,
    at: usize,
}

#[derive(Default)]
pub(crate) struct BlockWriter {
    id_high: u32,
    records: Vec<PostingRecord>,
    positions: Vec<u8>,
}

/// Rounds the number of terms in a field down to four significant bits. Lucene does the same, and the scores should agree.
pub(crate) fn norm_of_length(length: u32) -> u8 {
    let rest = length.min(1 << 30).saturating_sub(EXACT_LENGTHS);
    let shift = (u32::BITS - rest.leading_zeros()).saturating_sub(4);
    (length.min(EXACT_LENGTHS) + 8 * shift + (rest >> shift)) as u8
}

pub const fn length_of_norm(norm: u8) -> u32 {
    match (norm as u32).checked_sub(EXACT_LENGTHS) {
        Some(rest @ 16..) => EXACT_LENGTHS + ((8 + rest % 8) << (rest / 8 - 1)),
        _ => norm as u32,
    }
}

pub(crate) fn term_prefix(term: &[u8]) -> u64 {
    u64::from_be_bytes(std::array::from_fn(|at| term.get(at).copied().unwrap_or(0)))
}

/// Encodes ascending positions.
pub(crate) fn encode_positions(positions: impl Iterator<Item = u32>, out: &mut Vec<u8>) {
    let mut last = 0;
    positions.for_each(|position| out.put_uint((position - std::mem::replace(&mut last, position)).into()));
}

fn count_positions(encoded: &[u8]) -> usize {
    encoded.iter().filter(|byte| **byte < 0x80).count()
}

impl PostingBlock {
    #[inline]
    fn data(&self) -> &[u8] {
        self.data.as_deref().unwrap_or_default()
    }

    #[inline]
    pub(crate) fn term(&self) -> &[u8] {
        &self.data()[..self.term_bytes.into()]
    }

    /// Compares this block's term with another term whose [`term_prefix`] is `prefix`.
    #[inline]
    pub(crate) fn compare_term(&self, prefix: u64, term: &[u8]) -> Ordering {
        let by_rest = || {
            if term.len() < size_of::<u64>() {
                usize::from(self.term_bytes).cmp(&term.len())
            } else {
                self.term().cmp(term)
            }
        };
        self.prefix.cmp(&prefix).then_with(by_rest)
    }

    pub(crate) fn len(&self) -> usize {
        self.len.into()
    }

    pub(crate) fn memory_bytes(&self) -> u64 {
        (2 * size_of::<Self>() + self.data().len()) as u64
    }

    #[inline]
    fn parts(&self) -> (&[PostingRecord], &[u8]) {
        let (records, positions) =
            self.data()[self.term_bytes.into()..].split_at(self.len() * size_of::<PostingRecord>());
        (records.as_chunks().0, positions)
    }

    #[inline]
    pub(crate) fn postings(&self) -> impl Iterator<Item = Posting<'_>> {
        self.parts().0.iter().enumerate().map(|(at, record)| Posting { record: *record, block: self, at })
    }

    #[inline]
    fn id_of(&self, record: PostingRecord) -> u64 {
        u64::from(self.id_high) << 32 | u64::from(u64::from_le_bytes(record) as u32)
    }

    /// Returns an entity's posting, searching from `at` and advancing it past all smaller ids.
    #[inline]
    pub(crate) fn seek(&self, id: u64, at: &mut usize) -> Option<Posting<'_>> {
        let records = self.parts().0;
        *at += records[*at..].iter().take_while(|record| self.id_of(**record) < id).count();
        Some(Posting { record: *records.get(*at)?, block: self, at: *at }).filter(|found| found.id() == id)
    }
}

impl Ord for PostingBlock {
    fn cmp(&self, other: &Self) -> Ordering {
        self.prefix
            .cmp(&other.prefix)
            .then_with(|| self.compare_term(other.prefix, other.term()))
            .then(self.id_max.cmp(&other.id_max))
    }
}

impl PartialOrd for PostingBlock {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for PostingBlock {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other).is_eq()
    }
}

impl Eq for PostingBlock {}

impl<'a> Posting<'a> {
    #[inline]
    pub fn id(self) -> u64 {
        self.block.id_of(self.record)
    }

    /// Returns the rounded length of the field; see [`length_of_norm`].
    #[inline]
    pub fn norm(self) -> u8 {
        self.record[4]
    }

    #[inline]
    pub fn frequency(self) -> u32 {
        match self.record[5] {
            STORED_FREQUENCY_MAX => count_positions(self.encoded_positions()) as u32,
            frequency => frequency.into(),
        }
    }

    #[inline]
    pub fn positions(self) -> impl Iterator<Item = u32> + 'a {
        let (mut rest, mut position) = (self.encoded_positions(), 0);
        std::iter::from_fn(move || {
            rest.first()?;
            position += rest.take_uint().ok()? as u32;
            Some(position)
        })
    }

    #[inline]
    pub(crate) fn encoded_positions(self) -> &'a [u8] {
        let ((records, positions), offset) =
            (self.block.parts(), |record: &PostingRecord| (u64::from_le_bytes(*record) >> 48) as usize);
        &positions[offset(&self.record)..records.get(self.at + 1).map_or(positions.len(), offset)]
    }
}

impl BlockWriter {
    pub(crate) fn accepts(&self, id: u64) -> bool {
        let has_capacity = self.records.len() < POSTINGS_MAX && self.positions.len() < POSITION_BYTES_MAX;
        self.records.is_empty() || (has_capacity && id >> 32 == u64::from(self.id_high))
    }

    /// Returns whether a block has to be split for one more posting.
    pub(crate) fn overflows(block: &PostingBlock) -> bool {
        block.len() >= POSTINGS_MAX || block.parts().1.len() >= POSITION_BYTES_MAX
    }

    /// The writer must accept the id.
    pub(crate) fn push(&mut self, id: u64, norm: u8, positions: &[u8]) {
        self.id_high = (id >> 32) as u32;
        let frequency = count_positions(positions).min(STORED_FREQUENCY_MAX.into()) as u64;
        self.records.push(
            (u64::from(id as u32)
                | u64::from(norm) << 32
                | frequency << 40
                | (self.positions.len() as u64) << 48)
                .to_le_bytes(),
        );
        self.positions.extend_from_slice(positions);
    }

    /// Returns the block, unless it would be empty, and begins a new one.
    pub(crate) fn finish(&mut self, term: &[u8], id_max: u64) -> Option<PostingBlock> {
        self.records.first()?;
        let data = Some([term, self.records.as_flattened(), &self.positions].concat().into());
        let block = PostingBlock {
            prefix: term_prefix(term),
            id_max,
            id_high: self.id_high,
            term_bytes: term.len() as u16,
            len: self.records.len() as u16,
            data,
        };
        self.records.clear();
        self.positions.clear();
        Some(block)
    }
}

impl HeapSize for PostingBlock {
    fn heap_bytes(&self, seen: &mut SeenPages) -> u64 {
        self.data.heap_bytes(seen)
    }
}

impl Relocate for PostingBlock {
    fn relocated(&self, relocator: &mut Relocator) -> Option<Self> {
        Some(Self { data: self.data.relocated(relocator)?, ..*self })
    }
}
