//! The format of a record: a header of 32 bytes, a payload, and 1 to 8 padding bytes 0xA5, so that the size
//! is a multiple of 8.
//!
//! ```text
//!  0 u32 header crc CRC32C of bytes 4..32, seeded with owner and segment
//!  4 u32 body crc   CRC32C of the payload as it is stored, seeded likewise
//!  8 u32 length     of the payload
//! 12 u8  kind
//! 13 u8  version
//! 14 u8  mask       every byte of the payload is stored XOR this
//! 15 u8  zero
//! 16 u32 group      the Raft group
//! 20 u32 back       number of records before this one in the same batch; one fdatasync covers one batch
//! 24 u64 sequence   number of the record: one more than the record before, never reset
//! ```
//!
//! Both checksums start from a seed, the CRC32C of the owner and the segment's first sequence number. The
//! seed makes a record of another node or segment invalid in this file. A header of zeros marks the clean end
//! of the log.
//!
//! Recovery must distinguish a block that was never written from a block that was corrupted. The file
//! contains zeros where nothing was written, and a disk writes blocks of 512 bytes atomically. So no block of
//! a complete record may consist of zeros only. The last byte of a record is padding, which is not zero. A
//! payload that contains an all-zero block is stored with a mask that leaves no such block.

use bytes::Bytes;
use samyama_bytes::{FormatError, ReadBytes, WriteBytes};

use super::checkpoint::Checkpoint;
use super::types::{LogEntry, LogId, Vote};
use crate::GroupId;

pub(super) const RECORD_HEADER_BYTES: usize = 32;
/// The header begins with its own checksum.
const CRC_BYTES: usize = 4;
pub(super) const ALIGN_BYTES: usize = 8;
/// The number of bytes that a disk writes atomically.
pub(super) const BLOCK_BYTES: usize = 512;
const PADDING: u8 = 0xA5;
const VERSION: u8 = 1;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RecordKind {
    Entry = 1,
    Vote = 2,
    /// Removes all entries after the given log id, or all entries if none is given.
    TruncateAfter = 3,
    /// A snapshot covers all entries up to and including the given log id.
    PurgeUpTo = 4,
    /// A commit mark: all entries up to and including the given log id are committed.
    Committed = 5,
    /// The last record of a segment that has a successor.
    Seal = 6,
    /// The state of a group at the beginning of a segment.
    State = 7,
    /// The group was deleted, with all its entries.
    DropGroup = 8,
}

impl RecordKind {
    fn from_byte(byte: u8) -> Option<Self> {
        use RecordKind::*;
        [Entry, Vote, TruncateAfter, PurgeUpTo, Committed, Seal, State, DropGroup]
            .into_iter()
            .find(|kind| *kind as u8 == byte)
    }
}

/// A decoded record. [`RecordKind`] explains the variants.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LogRecord {
    Entry(LogEntry),
    Vote(Vote),
    TruncateAfter(Option<LogId>),
    PurgeUpTo(LogId),
    Committed(LogId),
    Seal,
    State {
        state: Checkpoint,
        /// Whether all entries of the group that are still needed are rewritten in this segment.
        is_rewrite: bool,
    },
    DropGroup,
}

impl LogRecord {
    pub fn kind(&self) -> RecordKind {
        match self {
            LogRecord::Entry(_) => RecordKind::Entry,
            LogRecord::Vote(_) => RecordKind::Vote,
            LogRecord::TruncateAfter(_) => RecordKind::TruncateAfter,
            LogRecord::PurgeUpTo(_) => RecordKind::PurgeUpTo,
            LogRecord::Committed(_) => RecordKind::Committed,
            LogRecord::Seal => RecordKind::Seal,
            LogRecord::State { .. } => RecordKind::State,
            LogRecord::DropGroup => RecordKind::DropGroup,
        }
    }

    /// Returns an upper bound for the size of a record on disk, unless it is a state.
    pub(super) fn bytes_max(&self) -> u64 {
        let payload = match self {
            LogRecord::Entry(entry) => entry.payload.len() + RECORD_HEADER_BYTES,
            _ => RECORD_HEADER_BYTES,
        };
        record_len(payload) as u64
    }

    fn write_payload(&self, out: &mut Vec<u8>) {
        match self {
            LogRecord::Entry(entry) => {
                out.put_borsh(&(entry.id, entry.kind));
                out.put_slice(&entry.payload);
            }
            LogRecord::Vote(vote) => out.put_borsh(vote),
            LogRecord::TruncateAfter(Some(id)) | LogRecord::PurgeUpTo(id) | LogRecord::Committed(id) => {
                out.put_borsh(id)
            }
            LogRecord::State { state, is_rewrite } => out.put_borsh(&(is_rewrite, state)),
            LogRecord::TruncateAfter(None) | LogRecord::Seal | LogRecord::DropGroup => {}
        }
    }

    fn read_payload(kind: RecordKind, mut bytes: &[u8]) -> Result<LogRecord, FormatError> {
        Ok(match kind {
            RecordKind::Entry => {
                let (id, kind) = bytes.take_borsh()?;
                LogRecord::Entry(LogEntry { id, kind, payload: Bytes::copy_from_slice(bytes) })
            }
            RecordKind::Vote => LogRecord::Vote(bytes.take_borsh()?),
            RecordKind::TruncateAfter if bytes.is_empty() => LogRecord::TruncateAfter(None),
            RecordKind::TruncateAfter => LogRecord::TruncateAfter(Some(bytes.take_borsh()?)),
            RecordKind::PurgeUpTo => LogRecord::PurgeUpTo(bytes.take_borsh()?),
            RecordKind::Committed => LogRecord::Committed(bytes.take_borsh()?),
            RecordKind::Seal => LogRecord::Seal,
            RecordKind::State => {
                let (is_rewrite, state) = bytes.take_borsh()?;
                LogRecord::State { state, is_rewrite }
            }
            RecordKind::DropGroup => LogRecord::DropGroup,
        })
    }
}

#[derive(Clone, Copy, Debug)]
pub(super) struct RecordPosition {
    /// The [`seed`] of the segment.
    pub(super) seed: u32,
    /// The offset in the file. It decides which bytes share a block.
    pub(super) offset: u64,
    /// Sequence number of the first record of its batch.
    pub(super) batch_first: u64,
    pub(super) sequence: u64,
}

/// Appends one record to `out`, whose length must be a multiple of 8.
pub(super) fn write_record(record: &LogRecord, group: GroupId, position: RecordPosition, out: &mut Vec<u8>) {
    let start = out.len();
    assert!(
        start.is_multiple_of(ALIGN_BYTES) && position.offset.is_multiple_of(ALIGN_BYTES as u64),
        "a record begins at {start} for {}, which is not a multiple of {ALIGN_BYTES}",
        position.offset
    );
    assert!(
        position.batch_first <= position.sequence,
        "record {} belongs to a batch that starts after it, at {}",
        position.sequence,
        position.batch_first
    );
    out.resize(start + RECORD_HEADER_BYTES, 0);
    record.write_payload(out);
    let length = out.len() - start - RECORD_HEADER_BYTES;
    let payload = &mut out[start + RECORD_HEADER_BYTES..];
    let mask = mask_for(payload, position.offset as usize + RECORD_HEADER_BYTES);
    unmask(payload, mask);
    let body_crc = checksum(position.seed, payload);
    let header = &mut out[start..start + RECORD_HEADER_BYTES];
    let mut fields = &mut header[CRC_BYTES..];
    fields.put_u32(body_crc);
    fields.put_u32(length as u32);
    fields.put_slice(&[record.kind() as u8, VERSION, mask, 0]);
    fields.put_u32(group.0);
    fields.put_u32(u32::try_from(position.sequence - position.batch_first).unwrap_or(u32::MAX));
    fields.put_u64(position.sequence);
    let header_crc = checksum(position.seed, &header[CRC_BYTES..]);
    (&mut header[..]).put_u32(header_crc);
    out.resize(start + record_len(length), PADDING);
}

/// Returns the size of a record whose payload has `length` bytes: header, payload and padding.
pub(super) fn record_len(length: usize) -> usize {
    (RECORD_HEADER_BYTES + length) / ALIGN_BYTES * ALIGN_BYTES + ALIGN_BYTES
}

/// Returns a mask under which no whole block of the payload consists of zeros only, or 0 if no block does
/// without a mask. `at` is the offset of the payload in the file.
///
/// If the payload has uniform blocks of all 256 byte values, there is no such mask, and the result is 0.
/// Recovery may then mistake changed bytes in this record for a torn write.
fn mask_for(payload: &[u8], at: usize) -> u8 {
    let skip = at.next_multiple_of(BLOCK_BYTES) - at;
    let blocks = || payload.get(skip..).unwrap_or_default().as_chunks::<BLOCK_BYTES>().0.iter();
    let is_uniform = |block: &&[u8; BLOCK_BYTES]| block.iter().all(|byte| *byte == block[0]);
    if !blocks().any(|block| block[0] == 0 && is_uniform(&block)) {
        return 0;
    }
    let mut leaves_zeros = [false; 256];
    blocks().filter(is_uniform).for_each(|block| leaves_zeros[usize::from(block[0])] = true);
    (1..=255).find(|mask| !leaves_zeros[usize::from(*mask)]).unwrap_or(0)
}

/// Applies the mask. The same call removes it again.
fn unmask(payload: &mut [u8], mask: u8) {
    if mask != 0 {
        payload.iter_mut().for_each(|byte| *byte ^= mask);
    }
}

/// Returns the value from which the checksums of a segment's records start.
pub(super) fn seed(owner: &[u8; 24], segment: u64) -> u32 {
    checksum(crc32c::crc32c(owner), &segment.to_le_bytes())
}

pub(super) fn checksum(seed: u32, bytes: &[u8]) -> u32 {
    crc32c::crc32c_append(seed, bytes)
}

/// A record header with a verified checksum.
#[derive(Clone, Copy, Debug)]
pub(super) struct RecordHeader {
    pub(super) body_crc: u32,
    pub(super) length: usize,
    pub(super) kind: u8,
    pub(super) version: u8,
    mask: u8,
    pub(super) group: GroupId,
    /// Sequence number of the first record of its batch.
    pub(super) batch_first: u64,
    pub(super) sequence: u64,
}

impl RecordHeader {
    /// Returns None if the checksum is wrong.
    pub(super) fn read(bytes: &[u8], seed: u32) -> Option<RecordHeader> {
        let mut fields = bytes.get(..RECORD_HEADER_BYTES)?;
        let crc = fields.take_u32().ok()?;
        if crc == checksum(seed, fields) { Self::take(&mut fields).ok() } else { None }
    }

    fn take(fields: &mut &[u8]) -> Result<RecordHeader, FormatError> {
        let (body_crc, length) = (fields.take_u32()?, fields.take_u32()? as usize);
        let [kind, version, mask, _] = fields.take_array()?;
        let (group, batch_index, sequence) =
            (GroupId(fields.take_u32()?), fields.take_u32()?, fields.take_u64()?);
        let batch_first = sequence.saturating_sub(batch_index.into());
        Ok(RecordHeader { body_crc, length, kind, version, mask, group, batch_first, sequence })
    }

    /// Returns the size of the whole record.
    pub(super) fn extent(&self) -> usize {
        record_len(self.length)
    }

    pub(super) fn has_known_version(&self) -> bool {
        self.version == VERSION
    }

    /// Returns the record if its payload, padding, kind and version are valid.
    pub(super) fn read_body(&self, bytes: &[u8], seed: u32) -> Option<LogRecord> {
        let payload = bytes.get(RECORD_HEADER_BYTES..RECORD_HEADER_BYTES + self.length)?;
        let padding = bytes.get(RECORD_HEADER_BYTES + self.length..self.extent())?;
        if checksum(seed, payload) != self.body_crc || padding.iter().any(|byte| *byte != PADDING) {
            return None;
        }
        if !self.has_known_version() {
            return None;
        }
        let kind = RecordKind::from_byte(self.kind)?;
        if self.mask == 0 {
            return LogRecord::read_payload(kind, payload).ok();
        }
        let mut plain = payload.to_vec();
        unmask(&mut plain, self.mask);
        LogRecord::read_payload(kind, &plain).ok()
    }
}
