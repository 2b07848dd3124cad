//! Tracks which transactions are retained, and where.

use std::collections::VecDeque;
use std::sync::Weak;
use std::time::Instant;

use super::anomalies::Anomalies;
use super::buffer::Buffer;
use super::file::HistoryFile;
use super::retention::{DiskShare, HistoryLimits};
use super::segment::{HistorySegment, Position};
use crate::limits::HISTORY_CACHE_BYTES_MAX;

#[derive(Default)]
pub(super) struct HistoryIndex {
    pub limits: HistoryLimits,
    pub disk_share: DiskShare,
    /// Whether the buffer is written to files.
    pub is_persistent: bool,
    pub buffer: Buffer,
    /// Sorted by base. They can overlap, because members and replays end their files at different
    /// transactions. Received files are ahead of the buffer until their snapshot is installed.
    pub files: VecDeque<HistoryFile>,
    /// The segment that was last read from a file, and when it was last used.
    pub loaded: Option<(HistorySegment, Instant)>,
    /// Where the files and the buffer begin to have no gap.
    start: Position,
    /// Retention has removed the transactions up to here, although a file may still contain some.
    pub expired: Position,
    /// No retained transaction is older, which saves reading a file to find out.
    pub next_expiry_us: u64,
    pub anomalies: Anomalies,
    /// The corrupt files that were set aside, until a peer has sent their transactions.
    pub corrupt: Vec<String>,
    /// The last transaction that an archiver has confirmed, and that number as stored on disk.
    pub archived: Option<u64>,
    pub stored_archived: Option<u64>,
    /// The last transaction of the newest snapshot.
    pub checkpointed: u64,
    /// The last buffered transaction that is durable in a file.
    pub flushed: u64,
    /// The size of the records that no flush has begun to write.
    pub unflushed_bytes: usize,
    /// Owned by the scheduled flush, so it also ends if no thread can be started.
    pub scheduled_flush: Weak<()>,
    /// Set if a peer lacks transactions that are only in the buffer here.
    pub is_flush_requested: bool,
    /// Set after a failed write.
    pub retry_at: Option<Instant>,
    /// Set if a flush or the archiver has met a corrupt record in memory.
    pub is_suspect: bool,
}

impl HistoryIndex {
    pub fn base(&self) -> Position {
        let base = std::cmp::max_by_key(self.start, self.expired, |position| position.number);
        std::cmp::min_by_key(self.buffer.last(), base, |position| position.number)
    }

    /// Returns the earliest position from which the files reach transaction `number` without a gap.
    pub fn contiguous_from(&self, number: u64) -> Option<Position> {
        self.files.iter().rev().fold(None, |start: Option<Position>, file| {
            let needed = start.map_or(number, |start| start.number);
            if file.base.number < needed && needed <= file.last.number { Some(file.base) } else { start }
        })
    }

    /// Must be called after the files or the base of the buffer have changed.
    pub fn relink(&mut self) {
        let base = self.buffer.base();
        self.start = self.contiguous_from(base.number).unwrap_or(base);
    }

    fn search(&self, range: (u64, u64)) -> Result<usize, usize> {
        self.files.binary_search_by_key(&range, |file| (file.base.number, file.last.number))
    }

    pub fn has_file(&self, range: (u64, u64)) -> bool {
        self.search(range).is_ok()
    }

    pub fn insert(&mut self, file: HistoryFile) {
        match self.search((file.base.number, file.last.number)) {
            Ok(at) => self.files[at] = file,
            Err(at) => self.files.insert(at, file),
        }
    }

    /// Returns the file with the first position that satisfies a monotonic predicate.
    pub fn find_file(&self, is_reached: impl Fn(&Position) -> bool) -> Option<HistoryFile> {
        let candidates = self.files.range(..self.files.partition_point(|file| !is_reached(&file.base)));
        candidates.rev().find(|file| is_reached(&file.last)).copied()
    }

    pub fn expire_through(&mut self, position: Position) {
        self.expired = std::cmp::max_by_key(self.expired, position, |position| position.number);
    }

    /// Evicts what the buffer no longer needs. Without files, that includes everything beyond `bytes_max`.
    pub fn shrink_buffer(&mut self, bytes_max: usize) {
        self.buffer.evict(self.expired.number, 0);
        if self.is_persistent {
            self.buffer.evict(self.flushed, bytes_max.min(HISTORY_CACHE_BYTES_MAX));
        } else {
            let limit = self.limits.bytes_max.min(self.limits.memory_bytes_max);
            self.buffer.evict(u64::MAX, bytes_max.min(limit as usize));
        }
        self.relink();
    }
}
