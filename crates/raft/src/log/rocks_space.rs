//! Prevents RocksDB from running out of disk space.
//!
//! After a failed write, RocksDB accepts no more writes, and some builds abort the process. It also cannot
//! preallocate space as the segment files do, so free space is checked before each write.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant};

use samyama_base::directory::Directory;
use samyama_base::os_usage::file_system;

use super::backend::{LogMetrics, WriteError};
use super::rocks::Db;
use super::rocks_files::{log_name, log_numbers};
use crate::GroupId;
use crate::config::LogStore;

/// The limit of the write-ahead logs, and of the memtables. A flush writes up to that much.
pub(super) const BUFFERED_BYTES_MAX: u64 = 32 << 20;
/// With less free space besides that for a compaction, new writes are rejected. It is for a flush, for votes and for
/// already accepted writes.
const FREE_BYTES_MIN: u64 = 2 * BUFFERED_BYTES_MAX;
/// A smaller log is not worth a snapshot.
const RECLAIMED_BYTES_MIN: u64 = 8 << 20;
const MEASURE_INTERVAL: Duration = Duration::from_secs(1);
/// A batch is written only if this much space remains afterwards.
const MARGIN_BYTES: u64 = 4 << 20;
const _: () = assert!(LogStore::RocksDb.headroom_bytes() >= BUFFERED_BYTES_MAX + MARGIN_BYTES);

/// The free space of the directory of the log.
pub(super) struct FreeSpace {
    directory: Arc<Directory>,
    /// What a compaction may write before it deletes anything: all data of the largest column family.
    compaction_bytes: u64,
    /// The size of each group's tables.
    tables: BTreeMap<GroupId, u64>,
    /// The groups that have purged nothing since [`FreeSpace::reclaim`] compacted them.
    compacted: BTreeSet<GroupId>,
    measure_at: Instant,
}

impl FreeSpace {
    pub(super) fn new(directory: Arc<Directory>) -> Self {
        Self {
            directory,
            compaction_bytes: 0,
            tables: BTreeMap::new(),
            compacted: BTreeSet::new(),
            measure_at: Instant::now(),
        }
    }

    /// Returns the size of the write-ahead logs.
    pub(super) fn unflushed_bytes(&self) -> io::Result<u64> {
        let bytes = |number| Ok(self.directory.open(log_name(number))?.metadata()?.len());
        log_numbers(&self.directory.list()?).into_iter().map(bytes).sum()
    }

    /// Accounts for a batch of this size.
    pub(super) fn track(&mut self, db: &Db, batch_bytes: u64) {
        if self.measure_at <= Instant::now()
            && let Ok(tables) = db.live_files()
        {
            self.tables.clear();
            for table in tables {
                if let Ok(group) = table.column_family_name.parse() {
                    *self.tables.entry(GroupId(group)).or_default() += table.size as u64;
                }
            }
            self.compaction_bytes = self.tables.values().copied().max().unwrap_or(0);
            self.measure_at = Instant::now() + MEASURE_INTERVAL;
        }
        self.compaction_bytes += batch_bytes;
    }

    pub(super) fn record_purge(&mut self, group: GroupId) {
        self.compacted.remove(&group);
    }

    /// While the disk is full, makes the large groups purge their logs, and compacts them. Otherwise only further
    /// writes would free their space.
    pub(super) fn reclaim(&mut self, db: &Db, metrics: &LogMetrics) {
        let is_full = metrics.disk_full_reason().is_some();
        let large = self.tables.iter().filter(|(_, bytes)| is_full && **bytes > RECLAIMED_BYTES_MIN);
        metrics.set_compaction_blockers(large.clone().map(|(group, _)| *group).collect());
        for (group, bytes) in large {
            if metrics.space_bytes() > bytes + BUFFERED_BYTES_MAX
                && self.compacted.insert(*group)
                && let Some(family) = db.cf_handle(&group.to_string())
            {
                db.compact_range_cf(&family, None::<&[u8]>, None::<&[u8]>);
                self.measure_at = Instant::now();
            }
        }
    }

    /// Updates the disk-full state in `metrics`.
    ///
    /// # Errors
    /// [`WriteError::NoSpace`] if a batch of this size must wait.
    pub(super) fn check(&self, batch_bytes: u64, metrics: &LogMetrics) -> Result<(), WriteError> {
        // If the space cannot be measured, the write itself will report the error.
        let Some(disk) = file_system(&self.directory) else { return Ok(()) };
        let left_bytes = disk.free_bytes.saturating_sub(batch_bytes);
        let needed_bytes = FREE_BYTES_MIN + self.compaction_bytes;
        let reason = || {
            format!(
                "{}: no space for the log (RocksDB needs {} MiB of free space). Writes are rejected until \
                 space is freed or the volume is enlarged",
                self.directory.path().display(),
                needed_bytes >> 20
            )
        };
        metrics.set_space(left_bytes.saturating_sub(MARGIN_BYTES));
        metrics.set_disk_full((left_bytes < needed_bytes).then(reason));
        if left_bytes < MARGIN_BYTES { Err(WriteError::NoSpace(reason())) } else { Ok(()) }
    }
}
