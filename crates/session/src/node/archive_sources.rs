//! The histories that this node exposes to `samyama archive`.

use std::sync::Arc;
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
    pub history: Arc<Mutex<History>>,
    /// The history has every write that was acknowledged before this time. Only a leader can provide it.
    pub complete_us: Option<u64>,
}

impl ArchiveSource {
    pub fn new(database: &Database) -> Self {
        let now_us = microseconds(now_ns());
        Self {
            name: Arc::clone(&database.bookmark_prefix),
            group: database.group,
            history: Arc::clone(&database.replica.history),
            complete_us: database.has_applied_all_as_leader().then_some(now_us),
        }
    }
}

/// The histories of databases that were closed recently. Without them, an archive would lack the last writes before a `DROP`.
#[derive(Default)]
pub struct ClosedHistories(Mutex<Vec<(ArchiveSource, Instant)>>);

impl ClosedHistories {
    pub(super) fn insert(&self, database: &Database) {
        let mut closed = self.0.lock();
        closed.retain(|(source, _)| source.group != database.group);
        closed.push((ArchiveSource::new(database), Instant::now()));
    }

    /// Evicts expired histories and returns the rest.
    pub fn archive_sources(&self) -> Vec<ArchiveSource> {
        let mut closed = self.0.lock();
        closed.retain(|(_, since)| since.elapsed() < CLOSED_HISTORY_TTL);
        closed.iter().map(|(source, _)| source.clone()).collect()
    }
}
