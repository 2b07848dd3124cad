//! Prevents RocksDB from running out of disk space.
//!
//! After a failed write, RocksDB accepts no more writes, and some builds abort the process. It also cannot
//! preallocate space as the segment files do, so free space is checked before each write.

use std::sync::Arc;

use samyama_base::directory::Directory;

use super::backend::{LogMetrics, WriteError};

/// With less free space, new writes are rejected. The rest is for votes, for already accepted writes, and for
/// the tables that RocksDB writes in the background.
const FREE_BYTES_MIN: u64 = 64 << 20;
/// A batch is written only if this much space remains afterwards.
const MARGIN_BYTES: u64 = 4 << 20;

/// The free space of the directory of the log.
pub(super) struct FreeSpace(pub(super) Arc<Directory>);

impl FreeSpace {
    /// Updates the disk-full state in `metrics`.
    ///
    /// # Errors
    /// [`WriteError::NoSpace`] if a batch of this size must wait.
    pub(super) fn check(&self, batch_bytes: u64, metrics: &LogMetrics) -> Result<(), WriteError> {
        // If the space cannot be measured, the write itself will report the error.
        let Ok(disk) = rustix::fs::fstatvfs(&self.0) else { return Ok(()) };
        let left_bytes = disk.f_bavail.saturating_mul(disk.f_frsize).saturating_sub(batch_bytes);
        let reason = || {
            format!(
                "{}: no space for the log (RocksDB needs {} MiB of free space). Writes are rejected until \
                 space is freed or the volume is enlarged",
                self.0.path().display(),
                FREE_BYTES_MIN >> 20
            )
        };
        metrics.set_space(left_bytes.saturating_sub(MARGIN_BYTES));
        metrics.set_disk_full((left_bytes < FREE_BYTES_MIN).then(reason));
        if left_bytes < MARGIN_BYTES { Err(WriteError::NoSpace(reason())) } else { Ok(()) }
    }
}
