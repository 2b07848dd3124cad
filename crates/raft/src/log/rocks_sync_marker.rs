//! A sidecar file that records how far the RocksDB log was synced.
//!
//! RocksDB mistakes some corruption of its write-ahead log, such as a wrong length in the last block, for an
//! interrupted write, and silently drops everything after it. A voter that drops entries can lose
//! acknowledged writes. This file lets the node notice that. It is written after each sync and is not synced
//! itself: after a power failure it may lag behind the log, but is never ahead of it.
//!
//! `magic "SAMYSYNC" | version u8 | sequence number of the batch u64 | crc32c u32`, little endian.

use std::fs::File;
use std::io::{self, Read};
use std::os::unix::fs::FileExt;

use samyama_base::directory::Directory;
use samyama_bytes::{ReadBytes, WriteBytes};

pub(super) const NAME: &str = "SYNCED";
const FORMAT: &[u8] = b"SAMYSYNC\x01";

pub(super) struct SyncMarker(File);

impl SyncMarker {
    /// Opens or creates the file. Also returns the sequence number in it, or 0 if it was never written completely.
    pub(super) fn open(directory: &Directory) -> io::Result<(SyncMarker, u64)> {
        let mut file = directory.open_or_create(NAME)?;
        let mut bytes = Vec::new();
        file.read_to_end(&mut bytes)?;
        let sequence = bytes.strip_prefix(FORMAT).and_then(|mut rest| rest.take_u64().ok());
        Ok((SyncMarker(file), sequence.filter(|sequence| encode(*sequence) == bytes).unwrap_or(0)))
    }

    /// Records that everything up to this sequence number is synced.
    pub(super) fn track(&self, sequence: u64) -> io::Result<()> {
        self.0.write_all_at(&encode(sequence), 0)
    }
}

fn encode(sequence: u64) -> Vec<u8> {
    let mut bytes = FORMAT.to_vec();
    bytes.put_u64(sequence);
    let checksum = crc32c::crc32c(&bytes);
    bytes.put_u32(checksum);
    bytes
}
