//! The history of a database: its newest committed transactions, addressed by their numbers (decision 0718).
//!
//! The leader describes each transaction in its log entry ([`record`]) and the state machine copies those
//! bytes here, so records are identical on all members. The history is held in memory and included in
//! snapshots, so lagging members receive it too. Each member evicts old transactions independently,
//! regardless of readers.
//!
//! - [`record`]: the record of one transaction.
//! - [`segment`]: consecutive records in one buffer.
//! - [`changes`]: the net change of each node and relationship, for the change feed.
//! - [`time_travel`]: reconstructs earlier graphs.
//! - [`log_file`]: the archive format and its replay during a restore.

pub mod changes;
pub mod log_file;
pub mod record;
pub mod segment;
#[cfg(test)]
mod tests;
pub mod time_travel;

use std::collections::VecDeque;
use std::io::{self, Read, Write};

use bytes::Bytes;
use samyama_bytes::{FormatError, read_block, write_block};

use self::segment::{HistorySegment, Position};
use crate::limits::{HISTORY_SEGMENT_BYTES_TARGET, TRANSACTION_BYTES_MAX};

/// The retained transactions. A clone shares all but the newest few kilobytes.
#[derive(Clone, Default)]
pub struct History {
    /// Oldest first, and without gaps.
    sealed: VecDeque<HistorySegment>,
    sealed_bytes: usize,
    /// The records after the sealed ones.
    tail: Vec<u8>,
    /// The position before the first record of `tail`.
    tail_base: Position,
    last: Position,
    /// The latest transaction whose changes were not captured for the feed.
    last_uncaptured: u64,
    bytes_max: usize,
}

impl History {
    /// Returns an empty history starting at this position.
    pub fn starting_at(position: Position) -> Self {
        Self { tail_base: position, last: position, ..Self::default() }
    }

    /// Returns the position before the oldest retained transaction.
    pub fn base(&self) -> Position {
        self.sealed.front().map_or(self.tail_base, |segment| segment.base)
    }

    pub fn last(&self) -> Position {
        self.last
    }

    /// Returns the number after which every transaction is retained with its changes.
    pub fn feed_base(&self) -> u64 {
        self.base().number.max(self.last_uncaptured)
    }

    pub fn bytes(&self) -> usize {
        self.sealed_bytes + self.tail.len()
    }

    pub fn set_bytes_max(&mut self, bytes_max: usize) {
        self.bytes_max = bytes_max;
        self.shrink_to(bytes_max);
    }

    /// Returns the size limit for each of a transaction's effects, undo log and changes. Larger parts are
    /// omitted so that one transaction cannot evict the whole history.
    pub fn part_bytes_max(&self) -> usize {
        (self.bytes_max / 4).min(TRANSACTION_BYTES_MAX)
    }

    /// Replaces the contents with a snapshot's history, preserving the limit.
    pub(crate) fn replace(&mut self, other: History) -> History {
        let replaced = std::mem::replace(self, other);
        self.set_bytes_max(replaced.bytes_max);
        replaced
    }

    /// Adds the records of the transactions up to `last`.
    pub(crate) fn append(&mut self, records: Vec<u8>, last: Position, last_uncaptured: Option<u64>) {
        if records.len() >= HISTORY_SEGMENT_BYTES_TARGET {
            self.seal();
            self.tail = records;
        } else {
            self.tail.extend(records);
        }
        (self.last, self.last_uncaptured) = (last, last_uncaptured.unwrap_or(self.last_uncaptured));
        if self.tail.len() >= HISTORY_SEGMENT_BYTES_TARGET {
            self.seal();
        }
        self.shrink_to(self.bytes_max);
    }

    fn seal(&mut self) {
        if !self.tail.is_empty() {
            let bytes = Bytes::from(std::mem::take(&mut self.tail).into_boxed_slice());
            self.sealed_bytes += bytes.len();
            self.sealed.push_back(HistorySegment { base: self.tail_base, last: self.last, bytes });
            self.tail_base = self.last;
        }
    }

    fn pop(&mut self) -> Option<HistorySegment> {
        if self.sealed.is_empty() {
            self.seal();
        }
        self.sealed.pop_front().inspect(|oldest| self.sealed_bytes -= oldest.bytes.len())
    }

    /// Drops the oldest segments until at most `bytes_max` bytes are left.
    pub fn shrink_to(&mut self, bytes_max: usize) {
        while self.bytes() > bytes_max && self.pop().is_some() {}
    }

    /// Drops the transactions that were committed before this time, in microseconds since the epoch.
    pub fn drop_before(&mut self, time_us: u64) {
        let first_us = |history: &Self| {
            let mut bytes = history.sealed.front().map_or(&history.tail[..], |segment| &segment.bytes);
            segment::take_record(&mut bytes, 0).ok().map(|record| record.position.commit_us)
        };
        while first_us(self).is_some_and(|first_us| first_us < time_us)
            && let Some(oldest) = self.pop()
        {
            if oldest.last.commit_us >= time_us {
                let rest = oldest.skip_while(|record| record.position.commit_us < time_us);
                self.sealed_bytes += rest.bytes.len();
                self.sealed.push_front(rest);
            }
        }
    }

    /// Returns the segment containing a transaction, if it is retained.
    pub fn segment_with(&self, number: u64) -> Option<HistorySegment> {
        self.first_segment(|last| last.number >= number).filter(|segment| segment.base.number < number)
    }

    /// Returns the oldest segment whose last position satisfies a monotonic predicate.
    fn first_segment(&self, is_reached: impl Fn(&Position) -> bool) -> Option<HistorySegment> {
        let sealed = self.sealed.get(self.sealed.partition_point(|segment| !is_reached(&segment.last)));
        sealed.cloned().or_else(|| self.tail_segment().filter(|tail| is_reached(&tail.last)))
    }

    fn tail_segment(&self) -> Option<HistorySegment> {
        let copy = || HistorySegment {
            base: self.tail_base,
            last: self.last,
            bytes: Bytes::copy_from_slice(&self.tail),
        };
        (!self.tail.is_empty()).then(copy)
    }

    /// Returns the position after a transaction, or None if that is not known.
    pub fn position(&self, number: u64) -> Option<Position> {
        let boundary = [self.last, self.base()].into_iter().find(|position| position.number == number);
        boundary.or_else(|| {
            Some(self.segment_with(number)?.skip_while(|record| record.position.number <= number).base)
        })
    }

    /// Returns the position after the last transaction that was committed at or before a time. Returns None
    /// if the history begins later.
    pub fn position_at(&self, time_us: u64) -> Option<Position> {
        let Some(segment) = self.first_segment(|last| last.commit_us > time_us) else {
            return (self.last.commit_us <= time_us).then_some(self.last);
        };
        Some(segment.skip_while(|record| record.position.commit_us <= time_us).base)
            .filter(|found| found.commit_us <= time_us)
    }

    /// Returns the transactions after `number`, in whole segments, until `bytes_max` is reached. Returns None
    /// if the next transaction was evicted.
    pub fn segments_after(&self, number: u64, bytes_max: usize) -> Option<Vec<HistorySegment>> {
        let (mut found, mut bytes, mut last) = (Vec::new(), 0, number);
        while last < self.last.number && bytes < bytes_max {
            let segment = self.segment_with(last + 1)?.skip_while(|record| record.position.number <= last);
            (bytes, last) = (bytes + segment.bytes.len(), segment.last.number);
            found.push(segment);
        }
        Some(found)
    }

    /// Writes the history into a snapshot (`docs/format/snapshot_state.md`).
    pub(crate) fn write(&self, out: &mut dyn Write) -> io::Result<()> {
        let tail = self.tail_segment();
        write_block(
            &(self.base(), self.last_uncaptured, (self.sealed.len() + tail.iter().len()) as u64),
            out,
        )?;
        self.sealed.iter().chain(&tail).try_for_each(|segment| write_block(segment, out))
    }

    /// Reads and verifies the output of [`History::write`], retaining the newest `bytes_max` bytes.
    pub(crate) fn read(input: &mut dyn Read, bytes_max: usize) -> io::Result<Self> {
        let (base, last_uncaptured, count): (_, _, u64) = read_block(input, "the history header", 64)?;
        let mut history = Self { last_uncaptured, ..Self::starting_at(base) };
        for _ in 0..count {
            let segment = HistorySegment::read(input)?;
            if segment.base != history.last {
                return Err(FormatError("the history has a gap".into()).into());
            }
            (history.tail_base, history.last) = (segment.last, segment.last);
            history.sealed_bytes += segment.bytes.len();
            history.sealed.push_back(segment);
            history.shrink_to(bytes_max);
        }
        Ok(history)
    }
}
