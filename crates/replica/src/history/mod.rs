//! The history of a database: its newest committed transactions, addressed by their numbers (decision 0718).
//!
//! The leader describes each transaction in its log entry and the state machine copies those bytes here, so
//! records are identical on all members. They are buffered in memory and then written to immutable files. The
//! Raft log protects the buffer: it is flushed before a snapshot is written, and rebuilt by replay.
//!
//! - [`record`], [`segment`] and `file`: one transaction, consecutive records, and consecutive segments.
//! - `buffer`, `directory` and `index`: the records in memory, the files, and what is retained where.
//! - `read`, `flush`, [`retention`] and `transfer`: the operations of a [`History`].
//! - [`memory`]: the memory for large records.
//! - [`changes`]: the net change of each node and relationship, for the change feed.
//! - [`time_travel`]: reconstructs earlier graphs.
//! - [`log_file`]: the archive format and its replay during a restore.

pub mod anomalies;
mod buffer;
pub mod changes;
mod directory;
mod file;
mod flush;
mod index;
pub mod log_file;
pub mod memory;
mod read;
pub mod record;
pub mod retention;
pub mod segment;
#[cfg(test)]
mod tests;
pub mod time_travel;
mod transfer;

use std::sync::{Arc, OnceLock};

use borsh::{BorshDeserialize, BorshSerialize};
use parking_lot::Mutex;
use samyama_base::activity::Activity;

use self::anomalies::Anomalies;
use self::buffer::Buffer;
use self::directory::HistoryDirectory;
use self::index::HistoryIndex;
use self::memory::RecordMemory;
pub use self::read::Io;
use self::retention::HistoryLimits;
use self::segment::{EntryRecords, Position};
use crate::host::Host;

/// The retained transactions of one replica. It retains nothing until it is configured.
pub struct History {
    /// Never held during I/O, because the consensus thread takes it.
    index: Mutex<HistoryIndex>,
    /// Unset for an in-memory database.
    directory: OnceLock<HistoryDirectory>,
    /// Held while the buffer is written to a file.
    flushing: Mutex<()>,
    /// Its steps are the waits of the apply loop for the disk.
    pub throttling: Activity,
    incoming: Mutex<Option<transfer::IncomingFile>>,
    host: Arc<dyn Host>,
}

/// What a snapshot stores about the history.
#[derive(Clone, Copy, Debug, Default, BorshSerialize, BorshDeserialize)]
pub struct HistoryCheckpoint {
    pub last: Position,
    pub anomalies: Anomalies,
    pub archived: Option<u64>,
}

impl History {
    pub(crate) fn new(host: Arc<dyn Host>) -> Arc<Self> {
        let (index, directory, flushing, throttling, incoming) = Default::default();
        Arc::new(Self { index, directory, flushing, throttling, incoming, host })
    }

    pub fn configure(&self, limits: HistoryLimits) {
        self.index.lock().limits = limits;
    }

    pub fn is_enabled(&self) -> bool {
        self.index.lock().limits.bytes_max > 0
    }

    /// Returns None if the history is disabled.
    pub fn record_memory(&self) -> Option<RecordMemory> {
        self.is_enabled().then(|| self.index.lock().limits.records.clone())
    }

    /// Returns the position before the oldest retained transaction.
    pub fn base(&self) -> Position {
        self.index.lock().base()
    }

    pub fn last(&self) -> Position {
        self.index.lock().buffer.last()
    }

    /// Returns the number after which every transaction is retained with its changes.
    pub fn feed_base(&self) -> u64 {
        let index = self.index.lock();
        index.base().number.max(index.anomalies.last_uncaptured)
    }

    pub fn anomalies(&self) -> Anomalies {
        self.index.lock().anomalies
    }

    /// Adds the next transactions. Does no I/O.
    pub(crate) fn append(self: &Arc<Self>, EntryRecords { bytes, last, anomalies }: EntryRecords) {
        let crc = crc32c::crc32c(&bytes);
        let mut index = self.index.lock();
        let oldest_us = index.base().commit_us;
        index.anomalies.clock_step.take_if(|step| step.until_us < oldest_us);
        index.anomalies = index.anomalies.merge(anomalies);
        index.unflushed_bytes += bytes.len();
        index.buffer.append(bytes, crc, last);
        if index.is_persistent {
            self.schedule_flush(index);
        } else {
            index.shrink_buffer(usize::MAX);
        }
    }

    pub(crate) fn checkpoint(&self) -> HistoryCheckpoint {
        let mut index = self.index.lock();
        // No segment spans a snapshot, so replay continues at a segment boundary.
        index.buffer.seal();
        let last = index.buffer.last();
        index.checkpointed = last.number;
        HistoryCheckpoint { last, anomalies: index.anomalies, archived: index.held_after() }
    }

    /// Continues after a snapshot. Earlier transactions stay readable as far as the files have no gap.
    pub(crate) fn install(&self, HistoryCheckpoint { last, anomalies, archived }: HistoryCheckpoint) {
        let mut index = self.index.lock();
        index.buffer = Buffer::starting_at(last);
        (index.flushed, index.checkpointed, index.unflushed_bytes) = (last.number, last.number, 0);
        // The archiver may have told this member to keep transactions that the leader lacks.
        (index.anomalies, index.archived) = (anomalies, index.archived.or(archived));
        index.next_expiry_us = 0;
        index.relink();
    }
}
