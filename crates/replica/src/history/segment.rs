//! Consecutive records of the history in one buffer (`docs/format/history.md`).

use std::io::{self, Read};

use borsh::{BorshDeserialize, BorshSerialize};
use bytes::Bytes;
use samyama_bytes::{FormatError, ReadBytes, read_block};
use samyama_graph::Graph;

use super::record::{Record, take_optional};

/// One transaction has three parts of at most 256 MiB.
const SEGMENT_BYTES_MAX: usize = 1 << 30;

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
#[derive(Clone, Debug, BorshSerialize, BorshDeserialize)]
pub struct HistorySegment {
    pub base: Position,
    pub last: Position,
    pub(super) bytes: Bytes,
}

/// Reads the record of transaction `number`, and moves `bytes` past it.
pub(super) fn take_record<'a>(bytes: &mut &'a [u8], number: u64) -> Result<Record<'a>, FormatError> {
    let effects = take_optional(bytes)?;
    Record::parse(number, effects, bytes.take_bytes()?)
}

impl HistorySegment {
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
        Self { base, last: self.last, bytes: self.bytes.slice_ref(rest) }
    }

    /// Reads a block, and checks that its records span from its base to its last position.
    pub(super) fn read(input: &mut dyn Read) -> io::Result<Self> {
        let segment: Self = read_block(input, "a history segment", SEGMENT_BYTES_MAX)?;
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
