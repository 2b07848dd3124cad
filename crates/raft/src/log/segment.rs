//! Segment files. A file is named `<first sequence number, 16 hex digits>.wal` and contains a header, then
//! records, then zeros.
//!
//! A segment begins as `spare.tmp`, a file with space reserved for the whole segment and zeros in its first
//! part. It becomes a segment when the previous segment is sealed and durable: the header and the records
//! that checkpoint the state of the log are written and synced, the file is renamed, and the directory is
//! synced. So only the newest segment can have a torn tail, and only creating a spare file needs disk space.
//!
//! Zeros are written ahead of the records, because a sync that does not have to grow the file is nearly twice
//! as fast.

use std::io;
use std::sync::Arc;

use samyama_bytes::{
    ENVELOPE_BYTES, EnvelopeError, FormatError, ReadBytes, WriteBytes, envelope, open_envelope,
};

use super::checkpoint::Checkpoint;
use crate::disk::{Disk, DiskFile};

const MAGIC: &[u8; 8] = b"SAMYAWAL";
const VERSION: u16 = 1;
pub(super) const SPARE: &str = "spare.tmp";
/// The size of the header. Records begin after it.
pub(super) const HEADER_BYTES: u64 = 512;
/// The number of zero bytes with which a spare file begins. More are written later, ahead of the records.
const ZEROS_FIRST_BYTES: u64 = 128 * 1024;
/// The number of zero bytes that are written with one call.
const ZEROS_CHUNK_BYTES: u64 = 1 << 20;

pub(super) fn name(first_sequence: u64) -> String {
    format!("{first_sequence:016x}.wal")
}

/// Parses the first sequence number from a segment's file name. Returns None for other files.
pub(super) fn parse_name(name: &str) -> Option<u64> {
    let digits = name.strip_suffix(".wal")?;
    (digits.len() == 16).then(|| u64::from_str_radix(digits, 16).ok()).flatten()
}

/// Returns the file for the next segment. Uses the existing spare file if there is one, because its space is
/// reserved.
///
/// # Errors
/// Any I/O error. A file that was created by this call is then removed, so that it does not use up disk
/// space.
pub(super) fn create_spare(disk: &dyn Disk, segment_bytes: u64) -> io::Result<Arc<dyn DiskFile>> {
    let exists = disk.list()?.iter().any(|name| name == SPARE);
    let file = disk.open(SPARE)?;
    // The process may have exited while turning this file into a segment. Then there are records in it.
    let zeros = segment_bytes.clamp(HEADER_BYTES, ZEROS_FIRST_BYTES).max(file.len()?);
    let prepare = || {
        file.reserve(segment_bytes)?;
        fill_with_zeros(&*file, zeros)?;
        file.sync_data()?;
        disk.sync_directory()
    };
    match prepare() {
        Ok(()) => Ok(file),
        Err(error) => {
            if !exists {
                // Report the original error, not a cleanup error.
                let _ = disk.remove(SPARE);
            }
            Err(error)
        }
    }
}

/// Overwrites the beginning of a file with zeros.
fn fill_with_zeros(file: &dyn DiskFile, until: u64) -> io::Result<()> {
    let zeros = vec![0; until.min(ZEROS_CHUNK_BYTES) as usize];
    let mut at = 0;
    while at < until {
        let len = (until - at).min(ZEROS_CHUNK_BYTES);
        file.write_all_at(&zeros[..len as usize], at)?;
        at += len;
    }
    Ok(())
}

/// Turns the spare file into a segment. `records` are the encoded records with which it begins.
///
/// # Errors
/// Any I/O error. If the disk is full, the file is again a spare file.
pub(super) fn begin(
    disk: &dyn Disk,
    spare: &dyn DiskFile,
    first_sequence: u64,
    owner: &[u8; 24],
    checkpoint: &Checkpoint,
    records: &[u8],
) -> io::Result<()> {
    let mut bytes = encode_header(first_sequence, owner, checkpoint);
    bytes.extend(records);
    let write = || {
        spare.write_all_at(&bytes, 0)?;
        spare.sync_data()?;
        disk.rename(SPARE, &name(first_sequence))
    };
    if let Err(error) = write() {
        // The next attempt may write fewer records, and zeros must follow them.
        fill_with_zeros(spare, bytes.len() as u64).map_err(io::Error::other)?;
        return Err(error);
    }
    // The file is a segment now. A second attempt would overwrite it, so no error counts as a lack of space.
    disk.sync_directory().map_err(io::Error::other)
}

fn encode_header(first_sequence: u64, owner: &[u8; 24], checkpoint: &Checkpoint) -> Vec<u8> {
    let mut content = Vec::with_capacity(HEADER_BYTES as usize);
    content.put_u64(first_sequence);
    content.put_slice(owner);
    content.put_borsh(checkpoint);
    let length = HEADER_BYTES as usize - ENVELOPE_BYTES;
    assert!(content.len() <= length, "{} bytes do not fit in a segment header", content.len());
    content.resize(length, 0);
    envelope(MAGIC, VERSION, &content)
}

pub(super) fn has_intact_header(header: &[u8]) -> bool {
    open_envelope(MAGIC, VERSION, header).is_ok()
}

/// Returns the checkpoint in a segment's header, or a description of what is wrong with the header.
pub(super) fn decode_header(
    bytes: &[u8],
    first_sequence: u64,
    owner: &[u8; 24],
) -> Result<Checkpoint, String> {
    let header = bytes.get(..HEADER_BYTES as usize).ok_or("the file is shorter than a header")?;
    let mut content = open_envelope(MAGIC, VERSION, header).map_err(|error| match error {
        EnvelopeError::Magic => "bad magic number for a log segment".into(),
        EnvelopeError::Checksum => "header checksum mismatch".into(),
        EnvelopeError::Version(version) => format!("format version {version}; this program reads {VERSION}"),
    })?;
    let inconsistent = |error: FormatError| format!("the header is inconsistent: {error}");
    let number = content.take_u64().map_err(inconsistent)?;
    if number != first_sequence {
        return Err(format!(
            "it was renamed: its first sequence number is {number}, the name says {first_sequence}"
        ));
    }
    if content.take_slice(owner.len()).map_err(inconsistent)? != owner {
        return Err("it belongs to another cluster or node".into());
    }
    content.take_borsh().map_err(inconsistent)
}
