//! A sidecar file that records how far the log was synced.
//!
//! A log whose end was lost looks like one whose last write was interrupted, and a voter that drops entries can lose
//! acknowledged writes. This file tells the two apart. It is written after each sync and is not synced itself: after
//! a power failure it may lag behind the log, but is never ahead of it.

use std::io;
use std::sync::Arc;

use samyama_bytes::{envelope, to_borsh};

use super::{Disk, DiskFile, is_no_space, read_value};

pub(crate) const NAME: &str = "SYNCED";
const MAGIC: &[u8; 8] = b"SAMYSYNC";
const SYNC_MARKER_VERSION: u16 = 1;

/// A marker that lags is still correct, so a full disk does not fail the log. It has no file if that had no space.
pub(crate) struct SyncMarker(Option<Arc<dyn DiskFile>>);

impl SyncMarker {
    pub(crate) fn open(disk: &dyn Disk) -> io::Result<Self> {
        unless_full(disk.open(NAME)).map(Self)
    }

    /// Records that this many records, or batches of RocksDB, are synced.
    pub(crate) fn track(&self, count: u64) -> io::Result<()> {
        let Some(file) = &self.0 else { return Ok(()) };
        unless_full(file.write_all_at(&envelope(MAGIC, SYNC_MARKER_VERSION, &to_borsh(&count)), 0)).map(drop)
    }
}

fn unless_full<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if is_no_space(&error) => Ok(None),
        result => result.map(Some),
    }
}

/// Returns the count in the file, or 0 if it is missing or torn.
pub(crate) fn read(disk: &dyn Disk) -> io::Result<u64> {
    Ok(read_value(disk, NAME, MAGIC, SYNC_MARKER_VERSION)?.unwrap_or(0))
}
