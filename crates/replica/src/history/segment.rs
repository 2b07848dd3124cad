//! Consecutive records of the history in one buffer (`docs/format/history.md`).

use std::io::{self, Write};

use borsh::{BorshDeserialize, BorshSerialize};
use bytes::Bytes;
use samyama_bytes::{FormatError, ReadBytes, to_borsh};
use samyama_graph::Graph;

use super::anomalies::Anomalies;
use super::record::Record;

/// The length and checksum of a block.
pub(super) const BLOCK_HEADER_BYTES: usize = 8;
/// Two positions and the length of the records.
const SEGMENT_HEADER_BYTES: usize = 68;

/// The state of a database after a transaction.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub struct Position {
    pub number: u64,
    /// Microseconds since the Unix epoch, strictly increasing across transactions. 0 for the initial state.
    pub commit_us: u64,
    pub fingerprint: u128,
}

impl Position {
    /// Returns the position of a database that begins with this graph.
    pub fn initial(graph: &Graph) -> Self {
        Self { number: graph.transaction_number(), commit_us: 0, fingerprint: graph.fingerprint() }
    }

    /// Returns whether a graph is in this state.
    pub fn matches_graph(&self, graph: &Graph) -> bool {
        (self.number, self.fingerprint) == (graph.transaction_number(), graph.fingerprint())
    }
}

/// The records of the transactions after `base`, up to `last`. All of them can be read.
#[derive(Clone, Debug)]
pub struct HistorySegment {
    pub base: Position,
    pub last: Position,
    pub(super) bytes: Bytes,
    /// The buffer that contains `bytes`, and its checksum. A record can stay in memory for hours.
    checked: (Bytes, u32),
}

/// The transactions of one entry, as the history keeps them.
pub struct EntryRecords {
    pub bytes: Vec<u8>,
    pub last: Position,
    pub anomalies: Anomalies,
}

/// Reads the record of transaction `number`, and moves `bytes` past it.
fn take_record<'a>(bytes: &mut &'a [u8], number: u64) -> Result<Record<'a>, FormatError> {
    let effects = bytes.take_bytes()?;
    Record::parse(number, effects, bytes.take_bytes()?)
}

impl HistorySegment {
    pub(super) fn new(base: Position, last: Position, bytes: Bytes, crc: u32) -> Self {
        Self { base, last, checked: (bytes.clone(), crc), bytes }
    }

    pub(super) fn verify(&self) -> io::Result<()> {
        let is_intact = crc32c::crc32c(&self.checked.0) == self.checked.1;
        if is_intact { Ok(()) } else { Err(FormatError("its history is corrupt in memory".into()).into()) }
    }

    pub fn bytes(&self) -> usize {
        self.bytes.len()
    }

    /// Yields the records, oldest first.
    pub fn records(&self) -> impl Iterator<Item = Record<'_>> {
        let mut rest = &self.bytes[..];
        (self.base.number..self.last.number).map_while(move |before| take_record(&mut rest, before + 1).ok())
    }

    /// Returns the segment without the leading records that match `is_skipped`.
    #[must_use]
    pub fn skip_while(&self, is_skipped: impl Fn(&Record<'_>) -> bool) -> Self {
        let (mut base, mut rest) = (self.base, &self.bytes[..]);
        let mut after = rest;
        while let Some(record) = take_record(&mut after, base.number + 1).ok().filter(&is_skipped) {
            (base, rest) = (record.position, after);
        }
        Self { base, last: self.last, bytes: self.bytes.slice_ref(rest), checked: self.checked.clone() }
    }

    /// Returns the records after a transaction.
    #[must_use]
    pub fn after(&self, number: u64) -> Self {
        self.skip_while(|record| record.position.number <= number)
    }

    /// Returns a part of one of its records without copying it.
    pub fn share(&self, part: &[u8]) -> Bytes {
        self.bytes.slice_ref(part)
    }

    pub(super) fn block_bytes(&self) -> u64 {
        (BLOCK_HEADER_BYTES + SEGMENT_HEADER_BYTES + self.bytes.len()) as u64
    }

    /// Writes a block. `write_block` would copy the records, which can take hundreds of megabytes.
    pub(super) fn write(&self, out: &mut dyn Write) -> io::Result<()> {
        self.verify()?;
        let header = to_borsh(&(self.base, self.last, self.bytes.len() as u32));
        let crc = crc32c::crc32c_append(crc32c::crc32c(&header), &self.bytes);
        out.write_all(&to_borsh(&((header.len() + self.bytes.len()) as u32, crc)))?;
        out.write_all(&header)?;
        out.write_all(&self.bytes)
    }

    /// Takes a block without copying it, and checks that its records span from its base to its last position.
    pub(super) fn take(input: &mut Bytes) -> io::Result<Self> {
        let mut rest = &input[..];
        let (length, crc) = (rest.take_u32()?, rest.take_u32()?);
        let mut content = rest.take_slice(length as usize)?;
        if crc32c::crc32c(content) != crc {
            return Err(FormatError("a history segment has the wrong checksum".into()).into());
        }
        let checked = (input.slice_ref(content), crc);
        let (base, last, length): (_, _, u32) = content.take_borsh()?;
        let segment =
            Self { base, last, checked, bytes: input.slice_ref(content.take_slice(length as usize)?) };
        *input = input.slice_ref(rest);
        let is_complete = segment.base.number < segment.last.number
            && segment.last.number < i64::MAX.cast_unsigned()
            && Some(segment.skip_while(|_| true))
                .is_some_and(|end| end.base == segment.last && end.bytes.is_empty());
        if is_complete {
            Ok(segment)
        } else {
            Err(FormatError("a history segment is missing records".into()).into())
        }
    }
}
