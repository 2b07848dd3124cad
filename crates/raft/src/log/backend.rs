//! The interface between the log and its storage backends.
//!
//! One thread calls [`RaftLogBackend::write`] with all records that have queued since its last call, from all
//! groups. So one flush serves them all. Entries that are no longer in memory are read back with an
//! [`EntryReader`], on other threads. Each backend has its own constructor, and passes the recovered state to
//! [`NodeLog::over`](super::NodeLog::over). The default backend is the segment files of [`super::segments`].
//! With the feature `rocksdb` there is a second one, in `super::rocks`.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::io;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use parking_lot::Mutex;

use super::format::LogRecord;
use super::ledger::Ledger;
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
    fn gauges(&self) -> Arc<Gauges>;

    /// Called before anything is written, except in a simulation. The backend may start helper threads here.
    fn begin(&mut self) {}

    /// Called when nothing more will be written. When it returns, no write is in progress, so another process
    /// may open the files immediately.
    fn end(&mut self) {}

    /// Called periodically while there is nothing to write, so that the backend can check whether a shortage
    /// of disk space has ended.
    ///
    /// # Errors
    /// As [`RaftLogBackend::write`].
    fn idle(&mut self) -> Result<(), WriteError> {
        Ok(())
    }
}

/// Reads entries that were written before.
pub trait EntryReader: Send + Sync {
    /// Returns the entries of a group with these indexes, in order. Stops before an entry that is not there,
    /// because it was truncated or purged meanwhile.
    ///
    /// # Errors
    /// When the disk fails, or what it holds has changed since it was written.
    fn read(&self, group: GroupId, range: Range<LogIndex>) -> io::Result<Vec<LogEntry>>;
}

/// Why records were not written.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum WriteError {
    /// The disk is full. The message says what to do.
    NoSpace(String),
    /// A write or sync has failed. The message names the file and says what to do.
    Failed(String),
}

/// The state that a backend recovered on opening.
#[derive(Debug, Default)]
pub struct Recovered {
    pub groups: BTreeMap<GroupId, RecoveredGroup>,
    pub repair: Option<Repair>,
}

/// The recovered log of one group.
#[derive(Debug, Default)]
pub struct RecoveredGroup {
    /// All entries after the last purged one, without a gap.
    pub ledger: Ledger,
    /// The newest entries. The others can be read from the disk.
    pub tail: VecDeque<LogEntry>,
    /// Bytes of the payloads in `tail`.
    pub tail_bytes: usize,
    pub vote: Option<Vote>,
    pub committed: Option<LogId>,
}

impl RecoveredGroup {
    /// Adds the next entry. Old entries leave `tail` if its payloads have more than `memory_bytes_max` bytes.
    pub(super) fn push(&mut self, entry: LogEntry, memory_bytes_max: usize) {
        self.ledger.push(entry.id, entry.payload.len());
        self.tail_bytes += entry.payload.len();
        self.tail.push_back(entry);
        while self.tail_bytes > memory_bytes_max
            && let Some(oldest) = self.tail.pop_front()
        {
            self.tail_bytes -= oldest.payload.len();
        }
    }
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
pub struct Gauges {
    fsyncs: AtomicU64,
    bytes: AtomicU64,
    is_short: AtomicBool,
    /// Whether the log has failed permanently.
    has_failed: AtomicBool,
    shortage: Mutex<Option<Arc<str>>>,
    /// How much can still be written during a shortage.
    space_bytes: AtomicU64,
    /// When the current write and sync started. It is only displayed, so using the real clock does not affect
    /// simulations.
    writing_since: Mutex<Option<Instant>>,
    /// The groups whose old entries prevent compaction.
    holding: Mutex<BTreeSet<GroupId>>,
}

impl Gauges {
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

    /// Runs `write`, and lets [`Gauges::sync_pending`] see it.
    pub(super) fn while_writing<R>(&self, write: impl FnOnce() -> R) -> R {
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

    /// Returns the value set by [`Gauges::set_space`].
    pub fn space_bytes(&self) -> u64 {
        self.space_bytes.load(Ordering::Relaxed)
    }

    /// Records the mostly idle groups whose old entries prevent compaction. They should take a snapshot and
    /// purge their entries.
    pub fn set_holding(&self, groups: BTreeSet<GroupId>) {
        *self.holding.lock() = groups;
    }

    /// Returns whether the old entries of a group prevent compaction.
    pub fn is_holding(&self, group: GroupId) -> bool {
        self.holding.lock().contains(&group)
    }

    /// Sets the reason why there will soon be no space for the log, or clears it with None. Writes that were
    /// already accepted usually still fit.
    pub fn set_shortage(&self, why: Option<String>) {
        let mut shortage = self.shortage.lock();
        if shortage.is_some() == why.is_some() {
            return;
        }
        match &why {
            Some(why) => tracing::error!("{why}"),
            None => tracing::info!("log space is available again: accepting writes"),
        }
        self.is_short.store(why.is_some(), Ordering::Release);
        *shortage = why.map(Arc::from);
    }

    /// Records that the log has failed permanently. A shortage then ends, so that the next write hits the
    /// failure and stops the node. Otherwise a failure for which no write was waiting would look like a full
    /// disk forever.
    pub(super) fn record_failure(&self) {
        self.has_failed.store(true, Ordering::Release);
    }

    /// Returns the reason why no new writes should be accepted, or None if they may be accepted.
    pub fn shortage(&self) -> Option<Arc<str>> {
        let is_short = self.is_short.load(Ordering::Acquire) && !self.has_failed.load(Ordering::Acquire);
        if is_short { self.shortage.lock().clone() } else { None }
    }
}
