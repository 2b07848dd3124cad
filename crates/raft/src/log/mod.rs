//! The write-ahead log of a node. All groups of the node share it, and so share its flushes. Entries, votes,
//! truncations, purges and commit marks are records of one stream, so their order on disk is the order in
//! which they happened.
//!
//! [`NodeLog`] is the log of the node, and [`Log`] the part of one group. A `Log` keeps the newest entries in
//! memory, and reads older ones from disk. Writes go through a [`WriterLoop`] to a [`RaftLogBackend`], as a
//! group commit: one call writes all queued records, one sync makes it durable, and only then are the
//! callbacks called, in order. A failed write or sync is fatal: every later callback gets the error, and the
//! node must stop. A full disk is recoverable; see [`Log::disk_full_reason`].
//!
//! The default backend is a set of segment files (`segments`). `recovery` reads them back. It distinguishes a
//! torn tail, which is a write interrupted by a crash, from corruption. The format is described in
//! `docs/format/wal.md`.
//!
//! Not implemented: compression, encryption.

mod backend;
mod checkpoint;
#[cfg(test)]
mod close_tests;
mod contents;
#[cfg(test)]
mod corruption_tests;
#[cfg(test)]
mod crash_tests;
mod entry_index;
mod errors;
mod format;
mod frontier;
mod group;
mod helper;
#[cfg(test)]
mod interleaving_tests;
mod locations;
mod node;
mod queue;
mod reclaim;
mod recovery;
mod replay;
#[cfg(feature = "rocksdb")]
pub(crate) mod rocks;
#[cfg(all(test, feature = "rocksdb"))]
mod rocks_corruption_tests;
#[cfg(feature = "rocksdb")]
mod rocks_digest;
#[cfg(feature = "rocksdb")]
mod rocks_files;
#[cfg(feature = "rocksdb")]
pub(crate) mod rocks_recovery;
#[cfg(feature = "rocksdb")]
mod rocks_space;
mod segment;
mod segments;
#[cfg(test)]
mod shared_tests;
#[cfg(test)]
mod space_tests;
mod tail;
mod types;

pub use backend::{EntryReader, LogMetrics, RaftLogBackend, Recovered, RecoveredGroup, Repair, WriteError};
pub use checkpoint::Checkpoint;
pub use entry_index::EntryIndex;
pub use format::{LogRecord, RecordKind};
pub use group::{DiskRead, EntryRead, Log, LogStatus};
pub use node::NodeLog;
pub use queue::{FlushCallback, LogError, WriteProgress, WriterLoop};
pub use recovery::CorruptionError;
pub use segments::LogOptions;
pub use types::{EntryKind, LogEntry, LogId, Vote};

/// Opens a log in segment files, and returns what it contains and its backend.
///
/// # Errors
/// [`CorruptionError`] if acknowledged data is missing or corrupt.
pub(crate) fn open_segments(
    disk: std::sync::Arc<dyn crate::disk::Disk>,
    owner: [u8; 24],
    options: LogOptions,
) -> Result<(Recovered, Box<dyn RaftLogBackend>), CorruptionError> {
    let (recovered, segments) = recovery::open(disk, owner, options)?;
    Ok((recovered, Box::new(segments)))
}
