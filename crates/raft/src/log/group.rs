//! The log of one group. The newest entries are served from memory, and older ones are read from disk. Writes
//! go through a queue to the writer, which all groups of the node share.
//!
//! Memory and queue change under one lock, so both have the same order.

use std::collections::VecDeque;
use std::future::Future;
use std::io;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;

use super::backend::{EntryReader, RecoveredGroup, Repair};
use super::entry_index::EntryIndex;
use super::format::LogRecord;
use super::node::{NodeLog, NodeShared, flush_future};
use super::queue::{CommitMark, FlushCallback, LogError, Queued, WriterLoop};
use super::recovery::CorruptionError;
use super::segments::LogOptions;
use super::types::{LogEntry, LogId, Vote};
use crate::disk::Disk;
use crate::limits::{LOG_MEMORY_DIVISOR, LOG_MEMORY_FACTOR_MAX};
use crate::threads::Mutex;
use crate::{FreesSpace, GroupId, LogIndex};

/// Maximum attempts to read entries from disk while they are being replaced concurrently.
const READ_ATTEMPTS_MAX: usize = 5;

/// A handle to the log of one group. It is cheap to clone, and all clones belong to the same log.
#[derive(Clone)]
pub struct Log {
    shared: Arc<SharedLog>,
}

struct SharedLog {
    node: Arc<NodeShared>,
    group: GroupId,
    state: Mutex<GroupState>,
    /// This has its own lock, because a callback may be called while `state` is locked.
    flushed: Mutex<Flushed>,
}

/// Tracks which entries are durable on this node. Only those may be evicted from memory.
#[derive(Clone, Copy)]
struct Flushed {
    /// Entries below this index are durable.
    until: LogIndex,
    /// The number of truncations. A flush requested before a truncation does not cover entries appended after
    /// it.
    truncations: u64,
}

/// The in-memory state of a group's log.
#[derive(Clone, Default)]
pub(super) struct GroupState {
    entry_index: EntryIndex,
    /// The newest entries.
    tail: VecDeque<LogEntry>,
    /// Bytes of the payloads in `tail`.
    tail_bytes: usize,
    vote: Option<Vote>,
    committed: Option<LogId>,
    /// Whether the log was closed and rejects writes.
    is_closed: bool,
}

impl GroupState {
    pub(super) fn new(found: RecoveredGroup) -> Self {
        let RecoveredGroup { entry_index, vote, committed } = found;
        GroupState { entry_index, vote, committed, ..GroupState::default() }
    }

    pub(super) fn bytes(&self) -> u64 {
        self.entry_index.bytes()
    }

    /// Returns the index of the first entry in memory, or of the next one if there is none.
    fn tail_start(&self) -> LogIndex {
        self.tail
            .front()
            .map_or_else(|| self.entry_index.last().map_or(0, |last| last.index + 1), |entry| entry.id.index)
    }
}

/// Log statistics for status and metrics.
#[derive(Clone, Copy, Debug, Default)]
pub struct LogStatus {
    pub last: Option<LogId>,
    pub purged: Option<LogId>,
    pub committed: Option<LogId>,
    pub flushed_index: LogIndex,
    /// The fsyncs of all groups of the node.
    pub fsyncs: u64,
    /// The bytes written by all groups of the node.
    pub bytes_written: u64,
    /// The payload bytes of all entries that are not purged.
    pub bytes: u64,
    /// The payload bytes of the entries that are in memory.
    pub bytes_in_memory: u64,
    /// How long the log of the node has been waiting for its disk.
    pub sync_pending: Duration,
}

/// Entries that have to be read from disk.
pub struct DiskRead {
    reader: Arc<dyn EntryReader>,
    group: GroupId,
    range: Range<LogIndex>,
}

impl DiskRead {
    /// Reads the entries. This blocks the thread.
    ///
    /// # Errors
    /// On an I/O error or corruption.
    pub fn run(self) -> io::Result<Vec<LogEntry>> {
        self.reader.read(self.group, self.range)
    }
}

impl Log {
    pub(super) fn new(node: Arc<NodeShared>, group: GroupId, state: GroupState) -> Log {
        let flushed = Mutex::new(Flushed {
            until: state.entry_index.last().map_or(0, |id| id.index + 1),
            truncations: 0,
        });
        Log { shared: Arc::new(SharedLog { node, group, state: Mutex::new(state), flushed }) }
    }

    /// Creates a log that is kept in memory only. Nothing in it is durable.
    pub fn in_memory() -> Log {
        Log::new(NodeLog::in_memory().shared, GroupId::SYSTEM, GroupState::default())
    }

    /// Opens the log of the system group in a directory. See [`NodeLog::open`].
    ///
    /// # Errors
    /// [`CorruptionError`] if acknowledged data is missing or corrupt.
    pub fn open(
        disk: Arc<dyn Disk>,
        owner: [u8; 24],
        options: LogOptions,
    ) -> Result<(Log, WriterLoop, Option<Repair>), CorruptionError> {
        let file = disk.describe("");
        let (node, writer, repair) = NodeLog::open(disk, owner, options)?;
        let log = node.group(GroupId::SYSTEM).map_err(|source| CorruptionError::Io { file, source })?;
        Ok((log, writer, repair))
    }

    fn enqueue(
        &self,
        state: &GroupState,
        records: Vec<LogRecord>,
        callback: Option<FlushCallback>,
    ) -> io::Result<()> {
        if state.is_closed {
            return Err(io::Error::other("the log was closed"));
        }
        self.shared.node.send(Queued { group: self.shared.group, records, callback, is_last: false })
    }

    /// Writes everything that was accepted before this call, and nothing after it. When the future resolves,
    /// the group can be reopened, even if clones of this log still exist.
    pub fn close(&self) -> impl Future<Output = ()> + Send + 'static + use<> {
        let (callback, done) = flush_future();
        let is_first = {
            let mut state = self.shared.state.lock();
            // If the log was closed before, the callback is dropped, and the future resolves too.
            drop(self.enqueue(&state, Vec::new(), Some(callback)));
            !std::mem::replace(&mut state.is_closed, true)
        };
        let shared = Arc::clone(&self.shared);
        async move {
            // If the writer has failed, the state has entries that the disk lacks. A member that was opened
            // on it would acknowledge them, so the group stays closed until the node starts again.
            if done.await && is_first {
                let mut state = GroupState { is_closed: false, ..shared.state.lock().clone() };
                // A replica is reopened after memory corruption, which may be in the cached entries.
                if !shared.node.is_in_memory() {
                    state.tail = VecDeque::new();
                    shared
                        .node
                        .tail_bytes
                        .fetch_sub(std::mem::take(&mut state.tail_bytes), Ordering::Relaxed);
                }
                shared.node.store_closed(shared.group, state);
            }
        }
    }

    pub fn vote(&self) -> Option<Vote> {
        self.shared.state.lock().vote
    }

    /// Saves a vote. The vote is not durable before `callback` reports success.
    ///
    /// # Errors
    /// When the writer has stopped.
    pub fn save_vote(&self, vote: Vote, callback: FlushCallback) -> io::Result<()> {
        let mut state = self.shared.state.lock();
        state.vote = Some(vote);
        self.enqueue(&state, vec![LogRecord::Vote(vote)], Some(callback))
    }

    /// Appends entries. They can be read when this returns, and are durable when `callback` reports success.
    ///
    /// # Errors
    /// When the writer has stopped.
    ///
    /// # Panics
    /// If the entries do not follow the last one, which would leave a gap in the log.
    pub fn append(&self, entries: Vec<LogEntry>, callback: FlushCallback) -> io::Result<()> {
        let mut state = self.shared.state.lock();
        let mut bytes = 0;
        for entry in &entries {
            let (index, expected) = (entry.id.index, state.entry_index.last().map(|last| last.index + 1));
            assert!(
                expected.is_none_or(|expected| expected == index),
                "appended entry {index}, expected {expected:?}: the log would have a gap"
            );
            state.entry_index.push(entry.id, entry.payload.len());
            state.tail.push_back(entry.clone());
            bytes += entry.payload.len();
        }
        state.tail_bytes += bytes;
        self.shared.node.tail_bytes.fetch_add(bytes, Ordering::Relaxed);
        self.trim_tail(&mut state);
        let until = state.entry_index.last().map_or(0, |id| id.index + 1);
        let (shared, truncations) = (Arc::clone(&self.shared), self.shared.flushed.lock().truncations);
        let recording = FlushCallback::new(move |outcome: Result<(), LogError>| {
            let mut flushed = shared.flushed.lock();
            if outcome.is_ok() && flushed.truncations == truncations {
                flushed.until = flushed.until.max(until);
            }
            drop(flushed);
            callback.notify(outcome);
        });
        self.enqueue(&state, entries.into_iter().map(LogRecord::Entry).collect(), Some(recording))
    }

    /// Evicts old entries from memory if there are too many. They can then be read from disk.
    fn trim_tail(&self, state: &mut GroupState) {
        let node = &self.shared.node;
        if node.is_in_memory() {
            return;
        }
        let mut bytes_max = node.memory_bytes_max;
        if node.tail_bytes.load(Ordering::Relaxed) > bytes_max * LOG_MEMORY_FACTOR_MAX {
            bytes_max /= LOG_MEMORY_DIVISOR;
        }
        let flushed_until = self.shared.flushed.lock().until;
        let mut evicted = 0;
        while state.tail_bytes - evicted > bytes_max
            && let Some(entry) = state.tail.pop_front_if(|entry| entry.id.index < flushed_until)
        {
            evicted += entry.payload.len();
        }
        self.record_evicted(state, evicted);
    }

    /// Accounts for entries evicted from `tail`.
    fn record_evicted(&self, state: &mut GroupState, bytes: usize) {
        state.tail_bytes -= bytes;
        self.shared.node.tail_bytes.fetch_sub(bytes, Ordering::Relaxed);
    }

    /// Removes all entries after `last`, or all entries if `last` is None.
    ///
    /// # Errors
    /// When the writer has stopped.
    ///
    /// # Panics
    /// If `last` is not in the log, which is a bug of the caller.
    pub fn truncate_after(&self, last: Option<LogId>) -> io::Result<()> {
        let mut state = self.shared.state.lock();
        let keep = last.map_or(0, |id| id.index + 1);
        if state.entry_index.last().is_none_or(|last| last.index < keep) {
            return Ok(());
        }
        let retained = last.and_then(|last| state.entry_index.id_at(last.index));
        assert!(
            retained == last && (last.is_some() || state.entry_index.purged().is_none()),
            "cannot truncate the log after {last:?}: found {retained:?} at that index"
        );
        state.entry_index.truncate(keep);
        let mut evicted = 0;
        while let Some(entry) = state.tail.pop_back_if(|entry| entry.id.index >= keep) {
            evicted += entry.payload.len();
        }
        self.record_evicted(&mut state, evicted);
        let mut flushed = self.shared.flushed.lock();
        *flushed = Flushed { until: flushed.until.min(keep), truncations: flushed.truncations + 1 };
        drop(flushed);
        self.enqueue(&state, vec![LogRecord::TruncateAfter(last)], None)
    }

    /// Removes all entries up to and including `id`, which a snapshot covers. `id` may be later than the last
    /// entry. Returns the cached ones, because freeing a million of them would delay consensus.
    ///
    /// # Errors
    /// When the writer has stopped.
    pub fn purge(&self, id: LogId) -> io::Result<VecDeque<LogEntry>> {
        let mut state = self.shared.state.lock();
        if state.entry_index.purged().is_some_and(|purged| purged.index >= id.index) {
            return Ok(VecDeque::new());
        }
        state.entry_index.purge(id);
        let evicted = state.tail.partition_point(|entry| entry.id.index <= id.index);
        let retained = state.tail.split_off(evicted);
        let evicted = std::mem::replace(&mut state.tail, retained);
        let bytes = evicted.iter().map(|entry| entry.payload.len()).sum();
        self.record_evicted(&mut state, bytes);
        assert!(
            state.entry_index.first_index() == id.index + 1,
            "purged up to {}, but the log continues at {}",
            id.index,
            state.entry_index.first_index()
        );
        let mut flushed = self.shared.flushed.lock();
        flushed.until = flushed.until.max(id.index + 1);
        drop(flushed);
        self.enqueue(&state, vec![LogRecord::PurgeUpTo(id)], None).map(|()| evicted)
    }

    /// Records that the entries up to and including `id` are committed. The mark is written with the next
    /// batch, or shortly afterwards if there is none. It causes no flush.
    pub fn save_committed(&self, id: LogId) {
        let mut state = self.shared.state.lock();
        state.committed = Some(id);
        let SharedLog { node, group, .. } = &*self.shared;
        if !state.is_closed && !node.is_in_memory() {
            node.marks
                .lock()
                .insert(*group, CommitMark { id, sent_before: node.sent.load(Ordering::Acquire) });
        }
    }

    pub fn committed(&self) -> Option<LogId> {
        self.shared.state.lock().committed
    }

    /// Returns the ids of the last purged entry and the last entry.
    pub fn bounds(&self) -> (Option<LogId>, Option<LogId>) {
        let state = self.shared.state.lock();
        (state.entry_index.purged(), state.entry_index.last())
    }

    /// Begins to read the entries of the range that the log holds. The read stops after about `bytes_max`
    /// bytes of payload, but finds at least one entry if there is one.
    pub fn begin_read(&self, range: Range<LogIndex>, bytes_max: usize) -> EntryRead {
        EntryRead { log: self.clone(), range, bytes_left: bytes_max, entries: Vec::new(), failures: 0 }
    }

    /// Returns the entries that [`Log::begin_read`] finds. If some have to be read from disk, this blocks the
    /// thread.
    ///
    /// # Errors
    /// On an I/O error or corruption.
    pub fn read(&self, range: Range<LogIndex>, bytes_max: usize) -> io::Result<Vec<LogEntry>> {
        let mut read = self.begin_read(range, bytes_max);
        while let Some(part) = read.next_part() {
            read.add(part.run()?)?;
        }
        Ok(read.entries)
    }

    /// Returns the log id at an index if that entry is in the log or is the last purged one.
    pub fn id_at(&self, index: LogIndex) -> Option<LogId> {
        self.shared.state.lock().entry_index.id_at(index)
    }

    /// See [`EntryIndex::purge_index`].
    pub fn purge_index(&self, index: LogIndex, entries_max: u64, bytes_max: u64) -> Option<LogIndex> {
        self.shared.state.lock().entry_index.purge_index(index, entries_max, bytes_max)
    }

    /// Returns the payload bytes of the entries up to and including `index`.
    pub fn bytes_up_to(&self, index: LogIndex) -> u64 {
        self.shared.state.lock().entry_index.bytes_up_to(index)
    }

    /// Returns whether this group is mostly idle and its old entries prevent compaction.
    pub fn blocks_compaction(&self) -> bool {
        self.shared.node.metrics.blocks_compaction(self.shared.group)
    }

    /// Returns the reason to reject new writes (a full disk), if any. Writes that were already accepted
    /// usually still fit.
    pub fn disk_full_reason(&self) -> Option<Arc<str>> {
        self.shared.node.metrics.disk_full_reason()
    }

    /// Returns the reason to reject a proposal, if any. While the disk is full, a proposal is accepted only
    /// if it frees space and leaves most of the reserve for votes.
    pub fn disk_full_reason_for(&self, payload: &Bytes, frees_space: FreesSpace) -> Option<Arc<str>> {
        let fits = || payload.len() as u64 * 4 <= self.shared.node.metrics.space_bytes();
        self.disk_full_reason().filter(|_| !(fits() && frees_space(payload)))
    }

    /// Verifies the files that all groups of the node share. Blocks, and calls `pace` for each record.
    pub fn scrub_all(&self, pace: &mut dyn FnMut()) -> io::Result<()> {
        self.shared.node.reader.as_ref().map_or(Ok(()), |reader| reader.scrub(pace))
    }

    /// Requests a scrub of the log that all groups share.
    pub(crate) fn mark_suspect(&self) {
        self.shared.node.is_suspect.store(true, Ordering::Relaxed);
    }

    pub(crate) fn take_suspicion(&self) -> bool {
        self.shared.node.is_suspect.swap(false, Ordering::Relaxed)
    }

    /// While the node's writer has work and space, returns a number that changes with each batch.
    pub fn write_progress(&self) -> Option<u64> {
        let node = &self.shared.node;
        let received = node.metrics.received.load(Ordering::Relaxed);
        let has_work = received < node.sent.load(Ordering::Acquire) || !node.metrics.sync_pending().is_zero();
        (has_work && self.disk_full_reason().is_none()).then_some(received)
    }

    pub fn status(&self) -> LogStatus {
        let state = self.shared.state.lock();
        let (fsyncs, bytes_written) = self.shared.node.metrics.written();
        LogStatus {
            last: state.entry_index.last(),
            purged: state.entry_index.purged(),
            committed: state.committed,
            flushed_index: self.shared.flushed.lock().until.saturating_sub(1),
            fsyncs,
            bytes_written,
            bytes: state.entry_index.bytes(),
            bytes_in_memory: state.tail_bytes as u64,
            sync_pending: self.shared.node.metrics.sync_pending(),
        }
    }
}

/// A read that may need several parts, because old entries are on disk and new ones in memory. The caller
/// chooses the thread that reads from disk.
pub struct EntryRead {
    log: Log,
    /// The remaining range.
    range: Range<LogIndex>,
    bytes_left: usize,
    entries: Vec<LogEntry>,
    /// The number of parts in which no entry was found.
    failures: usize,
}

impl EntryRead {
    /// Returns the part that has to be read from disk next. Returns None if the read is complete.
    pub fn next_part(&mut self) -> Option<DiskRead> {
        let SharedLog { node, group, state, .. } = &*self.log.shared;
        let state = state.lock();
        if !self.entries.is_empty() && (self.bytes_left == 0 || self.range.is_empty()) {
            return None;
        }
        let mut range = state.entry_index.find(&self.range, self.bytes_left);
        let tail_start = state.tail_start();
        if range.start < tail_start && !range.is_empty() {
            range.end = range.end.min(tail_start);
            let reader = Arc::clone(node.reader.as_ref()?);
            return Some(DiskRead { reader, group: *group, range });
        }
        let from = range.start.saturating_sub(tail_start) as usize;
        let count = (range.end - range.start) as usize;
        self.entries.extend(state.tail.iter().skip(from).take(count).cloned());
        None
    }

    /// Adds the entries of a part. Those that the log has replaced meanwhile are skipped and read again.
    ///
    /// # Errors
    /// When entries that the log has are repeatedly not found.
    pub fn add(&mut self, found: Vec<LogEntry>) -> io::Result<()> {
        let state = self.log.shared.state.lock();
        let first = state.entry_index.first_index();
        let is_current = |entry: &LogEntry| {
            entry.id.index < first || state.entry_index.id_at(entry.id.index) == Some(entry.id)
        };
        let before = self.entries.len();
        self.entries.extend(found.into_iter().take_while(is_current));
        let Some(last) = self.entries[before..].last() else {
            self.failures += 1;
            if self.failures < READ_ATTEMPTS_MAX {
                return Ok(());
            }
            let message = format!("log entry {} is missing from disk", self.range.start);
            return Err(io::Error::new(io::ErrorKind::InvalidData, message));
        };
        self.range.start = last.id.index + 1;
        let bytes: usize = self.entries[before..].iter().map(|entry| entry.payload.len()).sum();
        self.bytes_left = self.bytes_left.saturating_sub(bytes);
        Ok(())
    }

    pub fn finish(self) -> Vec<LogEntry> {
        self.entries
    }
}
