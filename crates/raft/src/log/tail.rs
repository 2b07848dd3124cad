//! Reads the records of one segment in order, and classifies the bytes after the last valid record.

use super::format::{ALIGN_BYTES, BLOCK_BYTES, LogRecord, RECORD_HEADER_BYTES, RecordHeader};
use super::segment::HEADER_BYTES;

/// Reads records as long as they are valid.
pub(super) struct Scan<'a> {
    bytes: &'a [u8],
    seed: u32,
    offset: usize,
    sequence: u64,
}

impl<'a> Scan<'a> {
    /// `sequence` is the number that the first record must have.
    pub(super) fn new(bytes: &'a [u8], seed: u32, sequence: u64) -> Self {
        Scan { bytes, seed, offset: HEADER_BYTES as usize, sequence }
    }

    /// Returns the offset after the last valid record.
    pub(super) fn offset(&self) -> usize {
        self.offset
    }

    /// Returns the bytes of the records that were read, starting at `offset`.
    pub(super) fn bytes_from(&self, offset: usize) -> &[u8] {
        &self.bytes[offset..self.offset]
    }

    /// Returns the number that the next record must have.
    pub(super) fn sequence(&self) -> u64 {
        self.sequence
    }

    /// Returns the next record if it is valid and has the expected sequence number.
    pub(super) fn next_record(&mut self) -> Option<(RecordHeader, LogRecord)> {
        let rest = self.bytes.get(self.offset..)?;
        let header = RecordHeader::read(rest, self.seed).filter(|header| header.sequence == self.sequence)?;
        let record = header.read_body(rest, self.seed)?;
        self.offset += header.extent();
        self.sequence += 1;
        Some((header, record))
    }

    /// Decides what follows the last valid record. Returns 0 if there is nothing. Returns the number of bytes
    /// to clear if there is a torn tail. Returns a description as an error if the log is corrupt.
    pub(super) fn classify_tail(&self) -> Result<usize, String> {
        let rest = self.bytes.get(self.offset..).unwrap_or_default();
        let Some(last) = rest.iter().rposition(|byte| *byte != 0) else { return Ok(0) };
        let dirty = last + 1;
        let expected = self.sequence;
        if let Some((at, header)) = self.find_later_batch(&rest[..dirty]) {
            return Err(format!(
                "record {expected} cannot be read, but record {} of a later flush follows {at} bytes after it",
                header.sequence
            ));
        }
        let is_header_empty = rest.iter().take(RECORD_HEADER_BYTES).all(|byte| *byte == 0);
        let extent = match RecordHeader::read(rest, self.seed) {
            Some(header) if header.sequence != expected => {
                return Err(format!("found record {}, expected {expected}", header.sequence));
            }
            Some(header) if !header.has_known_version() => {
                return Err(format!(
                    "record {expected} has format version {}: a newer release wrote it",
                    header.version
                ));
            }
            Some(header) => header.extent(),
            None if is_header_empty => return Ok(dirty),
            // No record is shorter than a header and its padding.
            None => RECORD_HEADER_BYTES + ALIGN_BYTES,
        };
        let is_end_missing = dirty < extent || rest.len() < extent;
        if is_end_missing || self.has_empty_block(extent) {
            return Ok(dirty);
        }
        Err(format!("record {expected} has the wrong checksum and is not a torn write"))
    }

    /// Returns whether the next `extent` bytes contain a block of zeros. The first and the last block count
    /// only with their part of these bytes. No complete record has such a block.
    fn has_empty_block(&self, extent: usize) -> bool {
        let (mut at, end) = (self.offset, (self.offset + extent).min(self.bytes.len()));
        while at < end {
            let block_end = ((at / BLOCK_BYTES + 1) * BLOCK_BYTES).min(end);
            if self.bytes[at..block_end].iter().all(|byte| *byte == 0) {
                return true;
            }
            at = block_end;
        }
        false
    }

    /// Looks for a record whose batch begins after the record that cannot be read. If there is one, the
    /// unreadable record had already been flushed, because a batch begins only after the flush of the one
    /// before.
    fn find_later_batch(&self, rest: &[u8]) -> Option<(usize, RecordHeader)> {
        (ALIGN_BYTES..rest.len().saturating_sub(RECORD_HEADER_BYTES)).step_by(ALIGN_BYTES).find_map(|at| {
            let header = RecordHeader::read(&rest[at..], self.seed)?;
            (header.batch_first > self.sequence).then_some((at, header))
        })
    }
}
