//! The RocksDB log backend, for operators who standardize on one storage engine. The segment files are faster
//! (`docs/performance.md`).
//!
//! Each Raft group has a column family, named after its number. All of them share RocksDB's own write-ahead
//! log, so one synchronous batch makes the records of all groups durable. A key that begins with `e` is an
//! entry, followed by its index as a big-endian u64. The keys `vote`, `purged` and `committed` hold the rest.
//! The default column family has the key `format`, with a magic, a version and the owner of the log. It also
//! has `batches`, the number of batches so far, and `group/N` for each group that has voted, so that their
//! loss is noticed.
//!
//! RocksDB checks its checksums. An interrupted write at the end of its write-ahead log is truncated; any
//! other corruption is an error, and so is a log that ends before what was synced (`rocks_sync_marker.rs`).

use std::io;
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use rocksdb::{
    BoundColumnFamily, DBRecoveryMode, DBWithThreadMode, Direction, IteratorMode, MultiThreaded, Options,
    WriteBatch, WriteOptions,
};
use samyama_base::directory::Directory;
use samyama_bytes::{FormatError, ReadBytes, WriteBytes, to_borsh};

use super::backend::{EntryReader, LogMetrics, RaftLogBackend, Recovered, RecoveredGroup, WriteError};
use super::format::LogRecord;
use super::rocks_files::LiveFiles;
use super::rocks_space::FreeSpace;
use super::rocks_sync_marker::SyncMarker;
use super::types::{LogEntry, LogId, Vote};
use crate::{GroupId, LogIndex};

pub(super) type Db = DBWithThreadMode<MultiThreaded>;

const FORMAT: &[u8] = b"SAMYROCK\x01";
const GROUP_KEY: &str = "group/";
const DEFAULT: &str = "default";

/// The log of a node in a RocksDB database.
pub(crate) struct RocksLog {
    db: Arc<Db>,
    /// RocksDB reaches its files through this descriptor, so it is dropped after `db`.
    directory: Arc<Directory>,
    metrics: Arc<LogMetrics>,
    sync: bool,
    sync_marker: SyncMarker,
    files: LiveFiles,
    space: FreeSpace,
    /// The number of batches so far. RocksDB's own sequence number can decrease after a column family was
    /// dropped.
    batches: u64,
}

fn options() -> Options {
    let mut options = Options::default();
    options.create_if_missing(true);
    options.create_missing_column_families(true);
    options.set_wal_recovery_mode(DBRecoveryMode::TolerateCorruptedTailRecords);
    // Hundreds of mostly idle groups must not pin old write-ahead log files.
    options.set_max_total_wal_size(256 << 20);
    options.set_write_buffer_size(16 << 20);
    options.set_keep_log_file_num(2);
    options
}

pub(super) fn rocks_error(error: impl std::fmt::Display) -> io::Error {
    io::Error::other(format!("RocksDB: {error}"))
}

fn entry_key(index: LogIndex) -> [u8; 9] {
    let mut key = [b'e'; 9];
    key[1..].copy_from_slice(&index.to_be_bytes());
    key
}

fn encode_entry(entry: &LogEntry) -> Vec<u8> {
    let mut out = Vec::with_capacity(entry.payload.len() + 17);
    out.put_borsh(&(entry.id.leader, entry.kind));
    out.put_slice(&entry.payload);
    out
}

fn decode_entry(key: &[u8], mut value: &[u8]) -> Result<LogEntry, FormatError> {
    let mut index = [0; 8];
    index.copy_from_slice(key.get(1..9).unwrap_or(&[0; 8]));
    let (leader, kind) = value.take_borsh()?;
    let id = LogId { leader, index: u64::from_be_bytes(index) };
    Ok(LogEntry { id, kind, payload: Bytes::copy_from_slice(value) })
}

/// Returns whether a group that has voted has no column family. RocksDB loses families if its manifest is
/// corrupt.
fn is_missing_group(db: &Db) -> io::Result<bool> {
    for item in db.iterator(IteratorMode::Start) {
        let (key, _) = item.map_err(rocks_error)?;
        if String::from_utf8_lossy(&key)
            .strip_prefix(GROUP_KEY)
            .is_some_and(|name| db.cf_handle(name).is_none())
        {
            return Ok(true);
        }
    }
    Ok(false)
}

impl RocksLog {
    /// Opens the log in a directory, or creates it. Recovers what it contains.
    ///
    /// # Errors
    /// When the directory belongs to another node, the disk is full, or RocksDB cannot open it.
    pub(crate) fn open(path: &Path, owner: &[u8; 24], sync: bool) -> io::Result<(Recovered, RocksLog)> {
        // RocksDB chooses the permissions of its files, so only the directory restricts access.
        let directory = Arc::new(Directory::create(path)?);
        let path = &directory.pinned_path();
        // RocksDB writes files when it opens a database.
        let (space, metrics) = (FreeSpace(Arc::clone(&directory)), Arc::<LogMetrics>::default());
        if let Err(WriteError::NoSpace(reason) | WriteError::Failed(reason)) = space.check(0, &metrics) {
            return Err(io::Error::new(
                io::ErrorKind::StorageFull,
                format!("{reason}; then restart the node"),
            ));
        }
        let families = Db::list_cf(&options(), path).unwrap_or_else(|_| vec![DEFAULT.to_owned()]);
        let db = Db::open_cf(&options(), path, &families).map_err(rocks_error)?;
        let (sync_marker, synced) = SyncMarker::open(&directory)?;
        let batches = db.get("batches").map_err(rocks_error)?;
        let batches = batches.map_or(Ok(0), |bytes| (&bytes[..]).take_u64()).map_err(rocks_error)?;
        if batches < synced || is_missing_group(&db)? {
            return Err(rocks_error(format!(
                "the log in {} is corrupt: acknowledged writes are missing. Remove this node from the \
                 cluster and add a new one, or restore a backup",
                directory.path().display()
            )));
        }
        let expected = [FORMAT, owner].concat();
        match db.get("format").map_err(rocks_error)? {
            None => db.put("format", &expected).map_err(rocks_error)?,
            Some(found) if found == expected => {}
            Some(_) => return Err(rocks_error("the log belongs to another node, or has a different format")),
        }
        let files = LiveFiles::new(&directory)?;
        let log = RocksLog { db: Arc::new(db), directory, metrics, sync, sync_marker, files, space, batches };
        let mut recovered = Recovered::default();
        for family in families.iter().filter(|family| *family != DEFAULT) {
            let group = family.parse().map_err(rocks_error)?;
            let found = log.recover(family)?;
            if found.vote.is_some() || found.entry_index.last().is_some() {
                recovered.groups.insert(GroupId(group), found);
            }
        }
        Ok((recovered, log))
    }

    fn recover(&self, family: &str) -> io::Result<RecoveredGroup> {
        let family = self.db.cf_handle(family).ok_or_else(|| rocks_error("a column family is missing"))?;
        let state = |key: &str| self.db.get_cf(&family, key).map_err(rocks_error);
        let id = |bytes: Vec<u8>| borsh::from_slice::<LogId>(&bytes).map_err(rocks_error);
        let mut group = RecoveredGroup {
            vote: state("vote")?
                .map(|bytes| borsh::from_slice::<Vote>(&bytes).map_err(rocks_error))
                .transpose()?,
            committed: state("committed")?.map(id).transpose()?,
            ..RecoveredGroup::default()
        };
        if let Some(purged) = state("purged")?.map(id).transpose()? {
            group.entry_index.purge(purged);
        }
        for entry in entries(&self.db, &family, group.entry_index.first_index()) {
            let entry = entry?;
            if !group.entry_index.is_empty()
                && entry.id.index != group.entry_index.last().map_or(0, |id| id.index + 1)
            {
                return Err(rocks_error(format!(
                    "entry {} does not follow the one before it",
                    entry.id.index
                )));
            }
            group.entry_index.push(entry.id, entry.payload.len());
        }
        Ok(group)
    }

    /// Returns the column family of a group, which is created if it is new.
    fn family(&self, group: GroupId) -> io::Result<Arc<BoundColumnFamily<'_>>> {
        let name = group.to_string();
        if let Some(family) = self.db.cf_handle(&name) {
            return Ok(family);
        }
        self.db.create_cf(&name, &options()).map_err(rocks_error)?;
        self.db.cf_handle(&name).ok_or_else(|| rocks_error("a new column family is missing"))
    }

    fn put(&self, batch: &mut WriteBatch, group: GroupId, record: &LogRecord) -> io::Result<()> {
        let family = self.family(group)?;
        let put_id = |batch: &mut WriteBatch, key: &str, id: &LogId| batch.put_cf(&family, key, to_borsh(id));
        match record {
            LogRecord::Entry(entry) => {
                batch.put_cf(&family, entry_key(entry.id.index), encode_entry(entry));
            }
            LogRecord::Vote(vote) => {
                batch.put_cf(&family, "vote", to_borsh(vote));
                batch.put(format!("{GROUP_KEY}{group}"), b"");
            }
            LogRecord::TruncateAfter(keep) => {
                let from = keep.map_or(0, |keep| keep.index + 1);
                batch.delete_range_cf(&family, entry_key(from), entry_key(u64::MAX));
            }
            LogRecord::PurgeUpTo(id) => {
                put_id(batch, "purged", id);
                batch.delete_range_cf(&family, entry_key(0), entry_key(id.index + 1));
            }
            LogRecord::Committed(id) => put_id(batch, "committed", id),
            // These apply only to segment files. A group is deleted after the batch.
            LogRecord::Seal | LogRecord::State { .. } | LogRecord::DropGroup => {}
        }
        Ok(())
    }

    /// Writes one batch. Only its last record may be a `DropGroup`.
    fn write_batch(&mut self, records: &[(GroupId, LogRecord)]) -> io::Result<()> {
        let mut batch = WriteBatch::default();
        for (group, record) in records {
            if *record == LogRecord::DropGroup {
                batch.delete(format!("{GROUP_KEY}{group}"));
                // The column family is dropped after the batch, and a crash may come between the two.
                batch.delete_range_cf(&self.family(*group)?, [0], [u8::MAX]);
            } else {
                self.put(&mut batch, *group, record)?;
            }
        }
        self.batches += 1;
        let mut count = Vec::new();
        count.put_u64(self.batches);
        batch.put("batches", count);
        let mut options = WriteOptions::default();
        let needs_sync = records.iter().any(|(_, record)| !matches!(record, LogRecord::Committed(_)));
        options.set_sync(self.sync && needs_sync);
        self.metrics.record_write(batch.size_in_bytes());
        self.db.write_opt(batch, &options).map_err(rocks_error)?;
        self.files.check(&self.db, &self.directory)?;
        if self.sync && needs_sync {
            self.sync_marker.track(self.batches)?;
        }
        self.metrics.record_fsync();
        for (group, _) in records.iter().filter(|(_, record)| *record == LogRecord::DropGroup) {
            if self.db.cf_handle(&group.to_string()).is_some() {
                self.db.drop_cf(&group.to_string()).map_err(rocks_error)?;
            }
        }
        Ok(())
    }
}

/// Yields the entries of a group starting at an index.
fn entries<'a>(
    db: &'a Db,
    family: &Arc<BoundColumnFamily<'a>>,
    from: LogIndex,
) -> impl Iterator<Item = io::Result<LogEntry>> + use<'a> {
    let start = entry_key(from);
    let found = db.iterator_cf(family, IteratorMode::From(&start, Direction::Forward));
    found.map_while(|item| match item {
        Ok((key, value)) if key.len() == 9 && key[0] == b'e' => {
            Some(decode_entry(&key, &value).map_err(rocks_error))
        }
        Ok(_) => None,
        Err(error) => Some(Err(rocks_error(error))),
    })
}

impl RaftLogBackend for RocksLog {
    fn write(&mut self, records: &[(GroupId, LogRecord)]) -> Result<(), WriteError> {
        let payload_bytes = |(_, record): &(GroupId, LogRecord)| match record {
            LogRecord::Entry(entry) => entry.payload.len() as u64,
            _ => 0,
        };
        self.space.check(records.iter().map(payload_bytes).sum(), &self.metrics)?;
        // Records after a `DropGroup` may belong to the same group, if it was reopened.
        let mut batches = records.split_inclusive(|(_, record)| *record == LogRecord::DropGroup);
        batches.try_for_each(|batch| self.write_batch(batch)).map_err(|error| {
            WriteError::Failed(format!(
                "{error}: the node must stop. If the disk is full, free some space and restart it"
            ))
        })
    }

    fn reader(&self) -> Arc<dyn EntryReader> {
        Arc::new(RocksReader { db: Arc::clone(&self.db), _directory: Arc::clone(&self.directory) })
    }

    fn metrics(&self) -> Arc<LogMetrics> {
        Arc::clone(&self.metrics)
    }

    fn idle(&mut self) -> Result<(), WriteError> {
        self.space.check(0, &self.metrics)
    }
}

struct RocksReader {
    db: Arc<Db>,
    _directory: Arc<Directory>,
}

impl EntryReader for RocksReader {
    fn scrub(&self, groups: &[GroupId], pace: &mut dyn FnMut()) -> io::Result<()> {
        for family in groups.iter().filter_map(|group| self.db.cf_handle(&group.to_string())) {
            for entry in entries(&self.db, &family, 0) {
                pace();
                entry?;
            }
        }
        Ok(())
    }

    fn read(&self, group: GroupId, range: Range<LogIndex>) -> io::Result<Vec<LogEntry>> {
        let Some(family) = self.db.cf_handle(&group.to_string()) else { return Ok(Vec::new()) };
        let mut found = Vec::new();
        for (expected, entry) in range.clone().zip(entries(&self.db, &family, range.start)) {
            let entry = entry?;
            if entry.id.index != expected {
                break;
            }
            found.push(entry);
        }
        Ok(found)
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::super::{NodeLog, WriteProgress};
    use super::*;
    use crate::Leadership;
    use crate::log::EntryKind;

    const OWNER: [u8; 24] = [7; 24];

    fn entry(index: LogIndex, len: usize) -> LogEntry {
        let id = LogId { leader: Leadership { term: 1, node: 1 }, index };
        LogEntry { id, kind: EntryKind::Normal, payload: Bytes::from(vec![index as u8; len]) }
    }

    #[test]
    fn writes_survive_reopening() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("log");
        let vote = Vote { leader: Leadership { term: 1, node: 1 }, committed: true };
        let records = [
            vec![LogRecord::Vote(vote), LogRecord::Entry(entry(0, 10)), LogRecord::Entry(entry(1, 20))],
            vec![
                LogRecord::Entry(entry(2, 30)),
                LogRecord::Entry(entry(3, 40)),
                LogRecord::Committed(entry(1, 0).id),
            ],
            vec![LogRecord::TruncateAfter(Some(entry(2, 0).id)), LogRecord::Entry(entry(3, 5))],
            vec![LogRecord::PurgeUpTo(entry(0, 0).id)],
        ];
        let (_, mut log) = RocksLog::open(&path, &OWNER, true).unwrap();
        for batch in records {
            let both = [GroupId(0), GroupId(9)];
            let batch: Vec<_> =
                both.iter().flat_map(|group| batch.iter().map(|record| (*group, record.clone()))).collect();
            log.write(&batch).unwrap();
        }
        log.write(&[(GroupId(9), LogRecord::DropGroup)]).unwrap();
        drop(log);
        assert!(RocksLog::open(&path, &[8; 24], true).is_err(), "it belongs to another node");
        let (mut recovered, log) = RocksLog::open(&path, &OWNER, true).unwrap();
        assert_eq!(recovered.groups.len(), 1, "a deleted group still exists");
        let group = recovered.groups.remove(&GroupId(0)).unwrap();
        assert_eq!((group.vote, group.committed), (Some(vote), Some(entry(1, 0).id)));
        assert_eq!(group.entry_index.purged(), Some(entry(0, 0).id));
        assert_eq!((group.entry_index.first_index(), group.entry_index.last()), (1, Some(entry(3, 0).id)));
        let all = log.reader().read(GroupId(0), 0..9).unwrap();
        assert!(all.is_empty(), "entry 0 is purged, so nothing follows without a gap");
        assert_eq!(log.reader().read(GroupId(0), 1..9).unwrap(), [entry(1, 20), entry(2, 30), entry(3, 5)]);
    }

    #[cfg(target_os = "linux")]
    #[test]
    fn the_log_follows_its_renamed_directory() {
        let directory = tempfile::tempdir().unwrap();
        let [old, new] = ["old", "new"].map(|name| directory.path().join(name));
        let (_, mut log) = RocksLog::open(&old, &OWNER, true).unwrap();
        std::fs::rename(&old, &new).unwrap();
        log.write(&[(GroupId(1), LogRecord::Entry(entry(0, 10)))]).unwrap();
        log.db.flush().unwrap();
        drop(log);
        let (_, log) = RocksLog::open(&new, &OWNER, true).unwrap();
        assert_eq!(log.reader().read(GroupId(1), 0..1).unwrap(), [entry(0, 10)]);
    }

    #[test]
    fn only_a_deletion_by_another_program_fails_a_write() {
        for pattern in [".log", ".sst", "MANIFEST", "CURRENT"] {
            let directory = tempfile::tempdir().unwrap();
            let (_, mut log) = RocksLog::open(directory.path(), &OWNER, true).unwrap();
            let batch = |index| [(GroupId(1), LogRecord::Entry(entry(index, 10)))];
            for index in 0..8 {
                log.write(&batch(index)).unwrap();
                // These replace the write-ahead log and the tables.
                for family in [DEFAULT, "1"].map(|name| log.db.cf_handle(name).unwrap()) {
                    log.db.flush_cf(&family).unwrap();
                    log.db.compact_range_cf(&family, None::<&[u8]>, None::<&[u8]>);
                }
            }
            log.files = LiveFiles::new(&log.directory).unwrap();
            let names = log.directory.list().unwrap();
            let name = names.iter().rfind(|name| name.to_str().unwrap().contains(pattern)).unwrap();
            log.directory.remove(name).unwrap();
            let Err(WriteError::Failed(reason)) = log.write(&batch(8)) else {
                panic!("{name:?} is not missed")
            };
            assert!(reason.contains(&format!("{} was deleted", name.display())), "{reason}");
        }
    }

    #[test]
    fn a_dropped_group_reopens_empty() {
        let directory = tempfile::tempdir().unwrap();
        let open = || {
            let (recovered, backend) = RocksLog::open(directory.path(), &OWNER, true).unwrap();
            NodeLog::with_backend(recovered, Box::new(backend), 0)
        };
        super::super::close_tests::assert_dropped_group_reopens_empty(open);
    }

    #[test]
    fn a_group_reads_old_entries_back() {
        let directory = tempfile::tempdir().unwrap();
        let (recovered, backend) = RocksLog::open(directory.path(), &OWNER, true).unwrap();
        let (node, mut writer) = NodeLog::with_backend(recovered, Box::new(backend), 100);
        let log = node.group(GroupId(3)).unwrap();
        let entries: Vec<_> = (0..50).map(|index| entry(index, 50)).collect();
        log.append(entries.clone(), super::super::FlushCallback::new(|_| {})).unwrap();
        while writer.step() == WriteProgress::Wrote {}
        assert_eq!(log.read(0..u64::MAX, usize::MAX).unwrap(), entries);
    }
}
