//! The histories that this node exposes to `samyama archive`.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use samyama_base::clock::{microseconds, now_ns};
use samyama_raft::GroupId;
use samyama_replica::history::History;

use crate::database::Database;

/// How long the history of a stopped or dropped database is kept for an archiver.
const CLOSED_HISTORY_TTL: Duration = Duration::from_secs(60);

/// A database history available for archiving.
#[derive(Clone)]
pub struct ArchiveSource {
    /// `NAME/GROUP`.
    pub name: Arc<str>,
    pub group: GroupId,
    pub history: Arc<History>,
    /// The history has every transaction with an earlier commit time. Only a leader can provide it.
    pub complete_us: Option<u64>,
    /// Whether the replica was closed, so that `complete_us` is the end of its history.
    pub is_closed: bool,
}

impl ArchiveSource {
    pub fn new(database: &Database) -> Self {
        let now_us = microseconds(now_ns());
        // A transaction gets its commit time before it is replicated.
        let is_writing = database.writer.metrics.activity.current().is_some()
            || database.commits.entries_in_flight.load(Ordering::Relaxed) > 0;
        let complete_us =
            if is_writing { now_us.min(database.replica.history.last().commit_us) } else { now_us };
        Self {
            name: Arc::clone(&database.bookmark_prefix),
            group: database.group,
            history: Arc::clone(&database.replica.history),
            complete_us: database.has_applied_all_as_leader().then_some(complete_us),
            is_closed: false,
        }
    }
}

/// The histories of databases that were closed recently. Without them, an archive would lack the last writes before a `DROP`.
#[derive(Default)]
pub struct ClosedHistories(Mutex<Vec<(ArchiveSource, Instant)>>);

impl ClosedHistories {
    pub(super) fn insert(&self, database: &Database) {
        self.0
            .lock()
            .push((ArchiveSource { is_closed: true, ..ArchiveSource::new(database) }, Instant::now()));
    }

    /// Returns the histories in the order in which they were closed.
    pub fn archive_sources(&self) -> Vec<ArchiveSource> {
        self.0.lock().iter().map(|(source, _)| source.clone()).collect()
    }

    /// Frees the expired and superseded histories, and returns the rest. Blocks.
    pub(crate) fn evict_expired(&self) -> Vec<Arc<History>> {
        let mut closed = self.0.lock();
        let newest: BTreeMap<_, _> = closed.iter().map(|(source, since)| (source.group, *since)).collect();
        let expired: Vec<_> = closed
            .extract_if(.., |(source, since)| {
                *since < newest[&source.group] || since.elapsed() > CLOSED_HISTORY_TTL
            })
            .collect();
        drop(closed);
        expired.iter().for_each(|(source, _)| source.history.release());
        self.archive_sources().into_iter().map(|source| source.history).collect()
    }
}
