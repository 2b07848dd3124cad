//! The newest records, in memory.

use std::collections::VecDeque;

use bytes::Bytes;

use super::segment::{HistorySegment, Position};
use crate::limits::HISTORY_SEGMENT_BYTES_TARGET;

#[derive(Default)]
pub(super) struct Buffer {
    /// Oldest first, and without gaps.
    sealed: VecDeque<HistorySegment>,
    sealed_bytes: usize,
    /// The records after the sealed ones.
    tail: Vec<u8>,
    tail_crc: u32,
    /// The position before the first record of `tail`.
    tail_base: Position,
    last: Position,
}

impl Buffer {
    pub fn starting_at(position: Position) -> Self {
        Self { tail_base: position, last: position, ..Self::default() }
    }

    pub fn base(&self) -> Position {
        self.sealed.front().map_or(self.tail_base, |segment| segment.base)
    }

    pub fn last(&self) -> Position {
        self.last
    }

    pub fn bytes(&self) -> usize {
        self.sealed_bytes + self.tail.len()
    }

    pub fn append(&mut self, records: Vec<u8>, crc: u32, last: Position) {
        if records.len() >= HISTORY_SEGMENT_BYTES_TARGET {
            self.seal();
            (self.tail, self.tail_crc) = (records, crc);
        } else {
            self.tail_crc = crc32c::crc32c_append(self.tail_crc, &records);
            self.tail.extend(records);
        }
        self.last = last;
        if self.tail.len() >= HISTORY_SEGMENT_BYTES_TARGET {
            self.seal();
        }
    }

    pub fn seal(&mut self) {
        if !self.tail.is_empty() {
            // Shrinking copies, and a large record has little spare capacity.
            if self.tail.capacity() > self.tail.len() + self.tail.len() / 8 {
                self.tail.shrink_to_fit();
            }
            let bytes = Bytes::from(std::mem::take(&mut self.tail));
            self.sealed_bytes += bytes.len();
            self.sealed.push_back(HistorySegment::new(
                self.tail_base,
                self.last,
                bytes,
                std::mem::take(&mut self.tail_crc),
            ));
            self.tail_base = self.last;
        }
    }

    /// Drops the oldest segments up to transaction `through`, while more than `bytes_max` bytes are left.
    pub fn evict(&mut self, through: u64, bytes_max: usize) {
        while self.bytes() > bytes_max {
            if self.sealed.is_empty() && self.last.number <= through {
                self.seal();
            }
            let Some(oldest) = self.sealed.pop_front_if(|oldest| oldest.last.number <= through) else {
                break;
            };
            self.sealed_bytes -= oldest.bytes.len();
        }
    }

    /// Seals and returns the records after a transaction.
    pub fn seal_after(&mut self, number: u64) -> Vec<HistorySegment> {
        self.seal();
        let later = self.sealed.iter().filter(|segment| segment.last.number > number);
        later.map(|segment| segment.after(number)).collect()
    }

    /// Returns the oldest segment whose last position satisfies a monotonic predicate, or else the tail.
    pub fn find(&self, is_reached: impl Fn(&Position) -> bool) -> HistorySegment {
        let sealed = self.sealed.get(self.sealed.partition_point(|segment| !is_reached(&segment.last)));
        sealed.cloned().unwrap_or_else(|| self.copy_tail())
    }

    pub fn segments(&self) -> Vec<HistorySegment> {
        self.sealed.iter().cloned().chain([self.copy_tail()]).collect()
    }

    fn copy_tail(&self) -> HistorySegment {
        HistorySegment::new(self.tail_base, self.last, Bytes::copy_from_slice(&self.tail), self.tail_crc)
    }
}
