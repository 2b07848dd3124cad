//! The payload of a proposal: an entry with the effects of one or many transactions (`docs/format/entry.md`).
//!
//! The writer appends each transaction to an [`EntryBuilder`] as it completes, so that effects are encoded
//! only once. The same bytes go to the log, to the other members and to the state machine. An entry that is
//! too large for one record of the log is proposed in numbered parts, and takes effect with the last part
//! (`state_machine/mod.rs`). The parts may be split at any byte; a [`BodyReader`] reassembles them.

use borsh::{BorshDeserialize, BorshSerialize};
use bytes::Bytes;
use samyama_bytes::{FormatError, ReadBytes, WriteBytes, put_checksum, verify_checksum};
use samyama_graph::Effect;
use samyama_raft::version::{ClusterVersion, Revisions};
use samyama_raft::{Leadership, LogIndex};

use crate::history::anomalies::Anomalies;
use crate::history::record::{Description, Record};
use crate::history::segment::{EntryRecords, Position};
use crate::keys::KeyRecord;
use crate::limits::{PART_BYTES_MAX, TRANSACTION_BYTES_MAX};

const MAGIC: &[u8; 4] = b"SMYE";
const REVISIONS: Revisions = Revisions(&[(1, 5)]);
const HEADER_BYTES: usize = 56;
const CRC_BYTES: usize = 4;
/// The number of effects, and the lengths of the effects, the keys and the description.
const TRANSACTION_HEADER_BYTES: usize = 16;
const HAS_KEYS: u8 = 1;

/// Identifies a writer epoch. Together with a transaction number, it uniquely identifies a transaction in the
/// log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub struct WriterEpoch {
    pub leader: Leadership,
    /// The index of the published view on which the writer opened.
    pub opened_at: LogIndex,
}

/// The entry header, repeated in every part.
#[derive(Clone, Copy, Debug, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub struct EntryHeader {
    pub epoch: WriterEpoch,
    /// The number of the entry's first transaction.
    pub first: u64,
    pub count: u32,
    /// Whether any of its transactions has keys.
    pub has_keys: bool,
    /// The number of log records that carry the entry.
    pub parts: u32,
}

impl EntryHeader {
    pub fn last(&self) -> u64 {
        self.first + u64::from(self.count) - 1
    }
}

#[derive(Debug, thiserror::Error)]
pub enum EntryError {
    #[error("it is corrupt: {0}")]
    Corrupt(String),
    #[error(
        "it has version {0}, this program reads {newest}: it was written by a newer release, or before the \
         first release",
        newest = REVISIONS.newest()
    )]
    Version(u8),
}

impl From<FormatError> for EntryError {
    fn from(error: FormatError) -> Self {
        Self::Corrupt(error.0)
    }
}

fn corrupt(message: &str) -> EntryError {
    EntryError::Corrupt(message.to_owned())
}

/// Returns the CRC32C at the end of a payload.
pub fn payload_checksum(payload: &[u8]) -> u32 {
    payload.last_chunk::<CRC_BYTES>().and_then(|crc| (&crc[..]).take_u32().ok()).unwrap_or(0)
}

/// An entry under construction.
#[derive(Debug)]
pub struct EntryBuilder {
    header: EntryHeader,
    revision: u8,
    bytes: Vec<u8>,
}

impl EntryBuilder {
    pub fn new(epoch: WriterEpoch, first: u64, version: ClusterVersion) -> Self {
        let header = EntryHeader { epoch, first, count: 0, has_keys: false, parts: 1 };
        Self { header, revision: REVISIONS.at(version), bytes: vec![0; HEADER_BYTES] }
    }

    pub fn is_empty(&self) -> bool {
        self.header.count == 0
    }

    pub fn first(&self) -> u64 {
        self.header.first
    }

    /// Returns the length in bytes that the entry would have if it were finished now.
    pub fn len(&self) -> usize {
        self.bytes.len() + CRC_BYTES
    }

    /// Appends the next transaction. If its effects are larger than `TRANSACTION_BYTES_MAX`, the entry stays
    /// unchanged and the error is their size.
    pub fn push(
        &mut self,
        effects: &[Effect],
        key_record: Option<&KeyRecord>,
        description: &Description<'_>,
    ) -> Result<(), usize> {
        let frame = self.bytes.len();
        self.bytes.resize(frame + TRANSACTION_HEADER_BYTES, 0);
        if let Some(key_record) = key_record {
            self.bytes.put_borsh(key_record);
        }
        let keys = self.bytes.len() - frame - TRANSACTION_HEADER_BYTES;
        for effect in effects {
            samyama_graph::encode_effect(effect, &mut self.bytes);
        }
        let length = self.bytes.len() - frame - TRANSACTION_HEADER_BYTES - keys;
        if length > TRANSACTION_BYTES_MAX {
            self.bytes.truncate(frame);
            return Err(length);
        }
        let end = self.bytes.len();
        description.write(effects, &mut self.bytes);
        let numbers = [effects.len(), length, keys, self.bytes.len() - end];
        let mut frame = &mut self.bytes[frame..];
        for number in numbers {
            frame.put_u32(number as u32);
        }
        self.header.count += 1;
        self.header.has_keys |= key_record.is_some();
        Ok(())
    }

    /// Finishes the entry. Returns its header and the payloads to propose, in order: one payload, or one for
    /// each part of a large entry.
    pub fn finish(mut self) -> (EntryHeader, Vec<Bytes>) {
        assert!(self.header.count > 0, "an entry carries at least one transaction");
        let body = self.bytes.len() - HEADER_BYTES;
        self.header.parts = body.div_ceil(PART_BYTES_MAX) as u32;
        let header = self.header;
        if header.parts == 1 {
            return (header, vec![seal(self.bytes, self.revision, &header, 0)]);
        }
        let chunks = self.bytes[HEADER_BYTES..].chunks(PART_BYTES_MAX).zip(0..);
        let part = |(chunk, part): (&[u8], u32)| {
            let mut bytes = Vec::with_capacity(HEADER_BYTES + chunk.len() + CRC_BYTES);
            bytes.resize(HEADER_BYTES, 0);
            bytes.extend_from_slice(chunk);
            seal(bytes, self.revision, &header, part)
        };
        (header, chunks.map(part).collect())
    }
}

/// Returns a part that is never the next one of an entry, and so makes all members drop the parts that they hold.
pub(crate) fn stray_part(epoch: WriterEpoch, first: u64, version: ClusterVersion) -> Bytes {
    let header = EntryHeader { epoch, first, count: u32::MAX, has_keys: false, parts: 2 };
    seal(vec![0; HEADER_BYTES + 1], REVISIONS.at(version), &header, 1)
}

/// Fills in the header reserved at the start of `bytes` and appends the CRC.
fn seal(mut bytes: Vec<u8>, revision: u8, entry: &EntryHeader, part: u32) -> Bytes {
    let body = (bytes.len() - HEADER_BYTES) as u32;
    let mut header = &mut bytes[..HEADER_BYTES];
    header.put_slice(MAGIC);
    header.put_slice(&[revision, if entry.has_keys { HAS_KEYS } else { 0 }, 0, 0]);
    header.put_borsh(&(entry.epoch, entry.first, entry.count, body, part, entry.parts));
    put_checksum(&mut bytes);
    Bytes::from(bytes)
}

/// A payload whose CRC has been checked: a whole entry, or one part of it.
pub struct Entry {
    pub header: EntryHeader,
    /// The number of this part, counted from 0.
    pub part: u32,
    pub body: Bytes,
}

impl Entry {
    /// Checks the magic number, version, lengths and CRC of a payload.
    pub fn parse(payload: &Bytes) -> Result<Self, EntryError> {
        if payload.len() < HEADER_BYTES + CRC_BYTES {
            return Err(corrupt("it is too short"));
        }
        if &payload[..4] != MAGIC {
            return Err(corrupt("it does not begin with SMYE"));
        }
        if !REVISIONS.contains(payload[4]) {
            return Err(EntryError::Version(payload[4]));
        }
        let content = verify_checksum(payload).ok_or_else(|| corrupt("CRC mismatch"))?;
        let mut fields = &content[MAGIC.len() + 1..];
        let [flags, _, _] = fields.take_array()?;
        let (epoch, first, [count, length, part, parts]): (_, u64, [u32; 4]) = fields.take_borsh()?;
        if length as usize != fields.len() {
            return Err(corrupt("length mismatch"));
        }
        let body = payload.slice_ref(fields);
        let header = EntryHeader { epoch, first, count, has_keys: flags & HAS_KEYS != 0, parts };
        if header.count == 0 {
            return Err(corrupt("it holds no transaction"));
        }
        if first.checked_add(u64::from(count)).is_none() {
            return Err(corrupt("its transaction numbers are out of range"));
        }
        if part >= header.parts {
            return Err(corrupt("its part number exceeds the part count"));
        }
        Ok(Self { header, part, body })
    }
}

/// An item decoded by a [`BodyReader`].
pub enum EntryItem {
    /// One effect of the transaction with this number.
    Effect(u64, Effect),
    /// The end of the transaction with this number, with its keys if it has any.
    End(u64, Option<KeyRecord>),
}

/// Incrementally decodes an entry body that may be split at any byte.
pub struct BodyReader {
    /// The number of the transaction that is being read or comes next.
    next: u64,
    last: u64,
    /// Whether to emit only transaction ends and their keys.
    skips_effects: bool,
    /// The transaction whose header has been read but whose effects are incomplete.
    open: Option<TransactionFrame>,
    /// Trailing bytes that do not yet form a complete effect or header.
    rest: Vec<u8>,
    /// The length that `rest` must reach before an incomplete effect is decoded again. Trying after each part
    /// would take quadratic time.
    retry_bytes: usize,
}

/// A partially read transaction.
struct TransactionFrame {
    effects_left: usize,
    bytes_left: usize,
    /// The bytes of the description, which follows the effects and is skipped.
    description_left: usize,
    key_record: Option<KeyRecord>,
}

impl BodyReader {
    /// With `skips_effects` the reader emits only [`EntryItem::End`].
    pub fn new(header: &EntryHeader, skips_effects: bool) -> Self {
        Self {
            next: header.first,
            last: header.last(),
            skips_effects,
            open: None,
            rest: Vec::new(),
            retry_bytes: 0,
        }
    }

    /// Consumes the next bytes of the body and calls `visit` for every completed item.
    pub fn feed(&mut self, bytes: &[u8], visit: &mut impl FnMut(EntryItem)) -> Result<(), EntryError> {
        if self.rest.len() + bytes.len() < self.retry_bytes {
            self.rest.extend_from_slice(bytes);
            return Ok(());
        }
        let mut joined = std::mem::take(&mut self.rest);
        let mut rest = if joined.is_empty() {
            bytes
        } else {
            joined.extend_from_slice(bytes);
            joined.as_slice()
        };
        while self.step(&mut rest, visit)? {}
        self.retry_bytes = self.open.as_ref().map_or(0, |open| open.bytes_left.min(2 * rest.len()));
        self.rest = if rest.len() == joined.len() { joined } else { rest.to_vec() };
        Ok(())
    }

    /// Checks that the bytes fed so far are exactly the whole body.
    pub fn finish(self) -> Result<(), EntryError> {
        if !self.rest.is_empty() {
            return Err(corrupt("trailing bytes after the last transaction"));
        }
        if self.next != self.last + 1 {
            return Err(corrupt("a transaction is truncated"));
        }
        Ok(())
    }

    /// Reads one effect, header or end marker. Returns false if more input is needed or the body is complete.
    fn step(&mut self, bytes: &mut &[u8], visit: &mut impl FnMut(EntryItem)) -> Result<bool, EntryError> {
        let Some(open) = &mut self.open else { return self.begin(bytes) };
        if open.bytes_left == 0 {
            if open.effects_left != 0 && !self.skips_effects {
                return Err(corrupt("a transaction has fewer effects than declared"));
            }
            let skipped = open.description_left.min(bytes.len());
            *bytes = &bytes[skipped..];
            open.description_left -= skipped;
            if open.description_left > 0 {
                return Ok(false);
            }
            let key_record = open.key_record.take();
            self.open = None;
            visit(EntryItem::End(self.next, key_record));
            self.next += 1;
            return Ok(true);
        }
        if self.skips_effects {
            let skipped = open.bytes_left.min(bytes.len());
            *bytes = &bytes[skipped..];
            open.bytes_left -= skipped;
            return Ok(skipped > 0);
        }
        if open.effects_left == 0 {
            return Err(corrupt("trailing bytes after a transaction's effects"));
        }
        let (mut encoded, is_complete) = match bytes.split_at_checked(open.bytes_left) {
            Some((encoded, _)) => (encoded, true),
            None => (*bytes, false),
        };
        let before = encoded.len();
        match samyama_graph::decode_effect(&mut encoded) {
            Ok(effect) => {
                let used = before - encoded.len();
                *bytes = &bytes[used..];
                open.bytes_left -= used;
                open.effects_left -= 1;
                visit(EntryItem::Effect(self.next, effect));
                Ok(true)
            }
            Err(error) if is_complete => Err(error.into()),
            // The rest of this effect is in a later part.
            Err(_) => Ok(false),
        }
    }

    /// Reads the header and the keys of the next transaction. Returns false like `step`.
    fn begin(&mut self, bytes: &mut &[u8]) -> Result<bool, EntryError> {
        if self.next > self.last {
            return Ok(false);
        }
        let Some((frame, rest)) = bytes.split_first_chunk::<TRANSACTION_HEADER_BYTES>() else {
            return Ok(false);
        };
        let [effects_left, bytes_left, keys, description_left] = parse_frame_header(frame)?;
        if effects_left > bytes_left || bytes_left > TRANSACTION_BYTES_MAX {
            return Err(corrupt("transaction length mismatch"));
        }
        let Some((keys, rest)) = rest.split_at_checked(keys) else { return Ok(false) };
        let key_record = if keys.is_empty() {
            None
        } else {
            let unreadable = |error| corrupt(&format!("a transaction's keys cannot be read: {error}"));
            Some(KeyRecord::decode(keys).map_err(unreadable)?)
        };
        *bytes = rest;
        self.open = Some(TransactionFrame { effects_left, bytes_left, description_left, key_record });
        Ok(true)
    }
}

fn parse_frame_header(mut frame: &[u8]) -> Result<[usize; 4], FormatError> {
    Ok(frame.take_borsh::<[u32; 4]>()?.map(|number| number as usize))
}

impl EntryRecords {
    /// Copies the transactions from the bodies of all parts, and frees each body as soon as it is copied.
    pub fn from_parts(header: &EntryHeader, bodies: Vec<Bytes>) -> Result<Self, EntryError> {
        let bytes = Vec::with_capacity(bodies.iter().map(Bytes::len).sum());
        let mut body = JoinedBodies { current: Bytes::new(), others: bodies.into_iter() };
        let mut records = Self { bytes, last: Position::default(), anomalies: Anomalies::default() };
        let (out, mut frame) = (&mut records.bytes, Vec::with_capacity(TRANSACTION_HEADER_BYTES));
        for number in header.first..=header.last() {
            frame.clear();
            body.take(TRANSACTION_HEADER_BYTES, Some(&mut frame))?;
            let [_, effects, keys, description] = parse_frame_header(&frame)?;
            body.take(keys, None)?;
            out.put_uint(effects as u64);
            body.take(effects, Some(out))?;
            out.put_uint(description as u64);
            body.take(description, Some(out))?;
            let record = Record::parse(number, &[], &out[out.len() - description..])?;
            records.last = record.position;
            records.anomalies = records.anomalies.merge(Anomalies::of(&record));
        }
        Ok(records)
    }
}

struct JoinedBodies {
    current: Bytes,
    others: std::vec::IntoIter<Bytes>,
}

impl JoinedBodies {
    /// Appends the next bytes to `out`, or skips them.
    fn take(&mut self, mut count: usize, mut out: Option<&mut Vec<u8>>) -> Result<(), EntryError> {
        while count > 0 {
            if self.current.is_empty() {
                self.current = self.others.next().ok_or_else(|| corrupt("a transaction is truncated"))?;
            }
            let length = count.min(self.current.len());
            out.iter_mut().for_each(|out| out.extend_from_slice(&self.current[..length]));
            bytes::Buf::advance(&mut self.current, length);
            count -= length;
        }
        Ok(())
    }
}
