//! The interface between the log and its storage backends.
//!
//! One thread calls [`RaftLogBackend::write`] with all records that have queued since its last call, from all
//! groups. So one flush serves them all. Entries that are no longer in memory are read back with an
//! [`EntryReader`], on other threads. Each backend has its own constructor, and passes the recovered state to
//! [`NodeLog::with_backend`](super::NodeLog::with_backend). The default backend is the segment files of
//! [`super::segments`]. With the feature `rocksdb` there is a second one, in `super::rocks`.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use parking_lot::Mutex;

use super::entry_index::EntryIndex;
use super::format::LogRecord;
use super::types::{LogEntry, LogId, Vote};
use crate::{GroupId, LogIndex};

/// Stores records durably and in order.
pub trait RaftLogBackend: Send {
    /// Writes the records in order. They are durable when it returns, with one exception: commit marks alone
    /// become durable with a later call. Purged data may be removed once the purge is durable.
    ///
    /// # Errors
    /// [`WriteError::NoSpace`]: nothing is written, and the same call may succeed later.
    /// [`WriteError::Failed`]: the disk state is unknown, and no further calls are made.
    fn write(&mut self, records: &[(GroupId, LogRecord)]) -> Result<(), WriteError>;

    /// Returns a reader, which may be used concurrently with `write`.
    fn reader(&self) -> Arc<dyn EntryReader>;

    /// Returns the metrics that this backend updates.
    fn metrics(&self) -> Arc<LogMetrics>;

    /// Called before anything is written, except in a simulation. The backend may start helper threads here.
    fn begin(&mut self) {}

    /// Releases unused disk space after the last write.
    ///
    /// # Errors
    /// As [`RaftLogBackend::write`]. No record is lost.
    fn shrink(&mut self) -> Result<(), WriteError> {
        Ok(())
    }

    /// Called when nothing more will be written. When it returns, no write is in progress, so another process
    /// may open the files immediately.
    fn end(&mut self) {}

    /// Called periodically while idle, so that the backend can check the free disk space.
    ///
    /// # Errors
    /// As [`RaftLogBackend::write`].
    fn idle(&mut self) -> Result<(), WriteError> {
        Ok(())
    }
}

/// Reads entries that were written before.
pub trait EntryReader: Send + Sync {
    /// Returns the entries of a group with these indexes, in order. Stops before an entry that was
    /// concurrently truncated or purged.
    ///
    /// # Errors
    /// On an I/O error or corruption.
    fn read(&self, group: GroupId, range: Range<LogIndex>) -> io::Result<Vec<LogEntry>>;

    /// Reads the log from disk and verifies it, calling `pace` for each record.
    fn scrub(&self, pace: &mut dyn FnMut()) -> io::Result<()>;
}

/// Why records were not written.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum WriteError {
    /// The disk is full. The message gives the remedy.
    NoSpace(String),
    /// A write or sync has failed. The message names the file and the remedy.
    Failed(String),
}

/// The state that a backend recovered on opening.
#[derive(Debug, Default)]
pub struct Recovered {
    pub groups: BTreeMap<GroupId, RecoveredGroup>,
    pub repair: Option<Repair>,
}

/// The recovered log of one group. Its entries stay on disk, because the group may never be opened.
#[derive(Debug, Default)]
pub struct RecoveredGroup {
    /// All entries after the last purged one, without a gap.
    pub entry_index: EntryIndex,
    pub vote: Option<Vote>,
    pub committed: Option<LogId>,
}

/// The location and size of a torn tail that was truncated.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Repair {
    pub file: String,
    pub offset: u64,
    pub bytes: u64,
}

/// Metrics and status that a backend reports to the node.
#[derive(Default)]
pub struct LogMetrics {
    /// The number of messages that the writer has taken from its queue.
    pub(super) received: AtomicU64,
    fsyncs: AtomicU64,
    bytes: AtomicU64,
    is_disk_full: AtomicBool,
    /// Whether the log has failed permanently.
    has_failed: AtomicBool,
    disk_full_reason: Mutex<Option<Arc<str>>>,
    /// The reserved space that remains when the disk is full.
    space_bytes: AtomicU64,
    /// When the current write and sync started. It is only displayed, so using the real clock does not affect
    /// simulations.
    writing_since: Mutex<Option<Instant>>,
    /// The groups whose old entries prevent compaction.
    compaction_blockers: Mutex<BTreeSet<GroupId>>,
}

impl LogMetrics {
    pub fn record_write(&self, bytes: usize) {
        self.bytes.fetch_add(bytes as u64, Ordering::Relaxed);
    }

    pub fn record_fsync(&self) {
        self.fsyncs.fetch_add(1, Ordering::Relaxed);
    }

    /// Returns the number of fsyncs and the number of bytes written, both since the start.
    pub fn written(&self) -> (u64, u64) {
        (self.fsyncs.load(Ordering::Relaxed), self.bytes.load(Ordering::Relaxed))
    }

    /// Runs `write`, timing it for [`LogMetrics::sync_pending`].
    pub(super) fn time_write<R>(&self, write: impl FnOnce() -> R) -> R {
        *self.writing_since.lock() = Some(Instant::now());
        let written = write();
        *self.writing_since.lock() = None;
        written
    }

    /// Returns how long the writer has been waiting for the disk to make a batch durable. Zero if it is not waiting.
    pub fn sync_pending(&self) -> Duration {
        self.writing_since.lock().map_or(Duration::ZERO, |since| since.elapsed())
    }

    /// Records how much can still be written if the disk is full.
    pub fn set_space(&self, bytes: u64) {
        self.space_bytes.store(bytes, Ordering::Relaxed);
    }

    /// Returns the value set by [`LogMetrics::set_space`].
    pub fn space_bytes(&self) -> u64 {
        self.space_bytes.load(Ordering::Relaxed)
    }

    /// Records the mostly idle groups whose old entries prevent compaction. They should take a snapshot and
    /// purge their entries.
    pub fn set_compaction_blockers(&self, groups: BTreeSet<GroupId>) {
        *self.compaction_blockers.lock() = groups;
    }

    /// Returns whether the old entries of a group prevent compaction.
    pub fn blocks_compaction(&self, group: GroupId) -> bool {
        self.compaction_blockers.lock().contains(&group)
    }

    /// Sets the reason why the log is running out of space, or clears it with None. Accepted writes usually
    /// still fit.
    pub fn set_disk_full(&self, reason: Option<String>) {
        let mut disk_full_reason = self.disk_full_reason.lock();
        if disk_full_reason.is_some() == reason.is_some() {
            return;
        }
        match &reason {
            Some(reason) => tracing::error!("{reason}"),
            None => tracing::info!("log space is available again: accepting writes"),
        }
        self.is_disk_full.store(reason.is_some(), Ordering::Release);
        *disk_full_reason = reason.map(Arc::from);
    }

    /// Records that the log has failed permanently. This clears the disk-full state, so that the next write
    /// hits the failure and stops the node. Otherwise a failure for which no write was waiting would look
    /// like a full disk forever.
    pub(super) fn record_failure(&self) {
        self.has_failed.store(true, Ordering::Release);
    }

    /// Returns the reason to reject new writes, if any.
    pub fn disk_full_reason(&self) -> Option<Arc<str>> {
        let is_disk_full =
            self.is_disk_full.load(Ordering::Acquire) && !self.has_failed.load(Ordering::Acquire);
        if is_disk_full { self.disk_full_reason.lock().clone() } else { None }
    }
}
