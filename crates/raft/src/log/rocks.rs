//! The RocksDB log backend, for operators who standardize on one storage engine. The segment files are faster
//! (`docs/performance.md`).
//!
//! Each Raft group has a column family, named after its number. All of them share RocksDB's own write-ahead
//! log, so one synchronous batch makes the records of all groups durable. A key that begins with `e` is an
//! entry, followed by its index as a big-endian u64. The keys `vote`, `purged` and `committed` hold the rest.
//! The default column family has the key `format`, with a magic, a version and the owner of the log. It also
//! has `batches`, with the number of batches so far and the digest of all groups (`rocks_digest.rs`).
//!
//! RocksDB checks its checksums. An interrupted write at the end of its write-ahead log is truncated; any
//! other corruption is an error, and so is a log that ends before what was synced (`disk/sync_marker.rs`).

use std::io;
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;
use std::time::Instant;

use bytes::Bytes;
use rocksdb::{
    BlockBasedOptions, BoundColumnFamily, DBRecoveryMode, DBWithThreadMode, Direction, IteratorMode,
    LogLevel, MultiThreaded, Options, WriteBatch, WriteOptions,
};
use samyama_base::directory::Directory;
use samyama_bytes::{FormatError, ReadBytes, WriteBytes, to_borsh};

use super::backend::{EntryReader, LogMetrics, RaftLogBackend, Recovered, WriteError};
use super::format::LogRecord;
use super::rocks_digest::Digest;
use super::rocks_files::LiveFiles;
use super::rocks_recovery::{Contents, read_only};
use super::rocks_space::{BUFFERED_BYTES_MAX, FreeSpace};
use super::types::{LogEntry, LogId};
use crate::config::LogStore;
use crate::disk::RealDisk;
use crate::disk::instrumented::DiskMetrics;
use crate::disk::sync_marker::SyncMarker;
use crate::{GroupId, LogIndex};

pub(super) type Db = DBWithThreadMode<MultiThreaded>;

pub(super) const FORMAT: &[u8; 9] = b"SAMYROCK\x02";
pub(super) const RECOVERY_MODE: DBRecoveryMode = DBRecoveryMode::TolerateCorruptedTailRecords;
pub(super) const FORMAT_KEY: &str = "format";
pub(super) const BATCHES_KEY: &str = "batches";
pub(super) const DEFAULT: &str = "default";

/// The log of a node in a RocksDB database.
pub(crate) struct RocksLog {
    db: Arc<Db>,
    /// RocksDB reaches its files through this descriptor, so it is dropped after `db`.
    directory: Arc<Directory>,
    metrics: Arc<LogMetrics>,
    disk_metrics: DiskMetrics,
    sync: bool,
    sync_marker: SyncMarker,
    files: LiveFiles,
    space: FreeSpace,
    /// The number of batches so far. RocksDB's own sequence number can decrease after a column family was
    /// dropped.
    batches: u64,
    digest: Digest,
}

pub(super) fn options() -> Options {
    let mut options = Options::default();
    options.create_if_missing(true);
    options.create_missing_column_families(true);
    options.set_wal_recovery_mode(RECOVERY_MODE);
    // Hundreds of mostly idle groups must pin neither memory nor old write-ahead log files.
    options.set_max_total_wal_size(BUFFERED_BYTES_MAX);
    options.set_db_write_buffer_size(BUFFERED_BYTES_MAX as usize);
    options.set_write_buffer_size(16 << 20);
    options.set_arena_block_size(32 << 10);
    // Entries are read once, in order.
    let mut tables = BlockBasedOptions::default();
    tables.disable_cache();
    options.set_block_based_table_factory(&tables);
    // Debian's build aborts if it logs anything after its diagnostic file has hit a full disk.
    options.set_log_level(LogLevel::Header);
    options.set_keep_log_file_num(2);
    options
}

pub(super) fn rocks_error(error: impl std::fmt::Display) -> io::Error {
    let message = format!("RocksDB: {error}");
    // RocksDB does not report the errno, and these two must not be taken for corruption.
    let kinds = [
        ("Too many open files", io::ErrorKind::QuotaExceeded),
        ("Permission denied", io::ErrorKind::PermissionDenied),
    ];
    let known = kinds.into_iter().find(|(text, _)| message.contains(text));
    io::Error::new(known.map_or(io::ErrorKind::Other, |(_, kind)| kind), message)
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

impl RocksLog {
    /// Opens the log in a directory, or creates it. Recovers what it contains.
    ///
    /// # Errors
    /// When the directory belongs to another node, the disk is full, or RocksDB cannot open it.
    pub(crate) fn open(path: &Path, owner: &[u8; 24], sync: bool) -> io::Result<(Recovered, RocksLog)> {
        // RocksDB chooses the permissions of its files, so only the directory restricts access.
        let directory = Arc::new(Directory::create(path)?);
        let path = &directory.pinned_path();
        // RocksDB flushes its write-ahead logs when it opens a database.
        let (space, metrics) = (FreeSpace::new(Arc::clone(&directory)), Arc::<LogMetrics>::default());
        if let Err(WriteError::NoSpace(reason) | WriteError::Failed(reason)) =
            space.check(space.unflushed_bytes()?, &metrics)
        {
            return Err(io::Error::new(
                io::ErrorKind::StorageFull,
                format!("{reason}; then restart the node"),
            ));
        }
        // Opening it for writing deletes the write-ahead logs, which a corrupt log must keep.
        let Contents { owner: found, recovered, families, batches, digest } =
            if LogStore::in_directory(path)? == Some(LogStore::RocksDb) {
                read_only(&directory, &mut || ())?.0
            } else {
                Contents { families: vec![DEFAULT.into()], ..Contents::default() }
            };
        if found.is_some_and(|found| found != *owner) {
            return Err(rocks_error("the log belongs to another node"));
        }
        let described = families.iter().map(|family| (family, options()));
        let db = Arc::new(Db::open_cf_with_opts(&options(), path, described).map_err(rocks_error)?);
        if found.is_none() {
            db.put(FORMAT_KEY, [&FORMAT[..], owner].concat()).map_err(rocks_error)?;
        }
        let (sync_marker, files) =
            (SyncMarker::open(&RealDisk::of(Arc::clone(&directory)))?, LiveFiles::new(&directory)?);
        let disk_metrics = DiskMetrics::default();
        let log = RocksLog {
            db,
            directory,
            metrics,
            disk_metrics,
            sync,
            sync_marker,
            files,
            space,
            batches,
            digest,
        };
        Ok((recovered, log))
    }

    /// Records the duration of each sync in these metrics.
    pub(crate) fn instrumented(self, disk_metrics: DiskMetrics) -> Self {
        Self { disk_metrics, ..self }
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
            LogRecord::Vote(vote) => batch.put_cf(&family, "vote", to_borsh(vote)),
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
            self.digest.apply(*group, record);
            if matches!(record, LogRecord::PurgeUpTo(_) | LogRecord::DropGroup) {
                self.space.record_purge(*group);
            }
            if *record == LogRecord::DropGroup {
                // The column family is dropped after the batch, and a crash may come between the two.
                batch.delete_range_cf(&self.family(*group)?, [0], [u8::MAX]);
            } else {
                self.put(&mut batch, *group, record)?;
            }
        }
        self.batches += 1;
        batch.put(BATCHES_KEY, to_borsh(&(self.batches, self.digest.value())));
        let mut options = WriteOptions::default();
        let needs_sync = records.iter().any(|(_, record)| !matches!(record, LogRecord::Committed(_)));
        options.set_sync(self.sync && needs_sync);
        self.metrics.record_write(batch.size_in_bytes());
        let started = Instant::now();
        self.db.write_opt(batch, &options).map_err(rocks_error)?;
        let elapsed = started.elapsed();
        self.files.check(&self.db, &self.directory)?;
        if self.sync && needs_sync {
            self.disk_metrics.record_sync(elapsed);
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
pub(super) fn entries<'a>(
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
        let batch_bytes = records.iter().map(payload_bytes).sum();
        self.space.check(batch_bytes, &self.metrics)?;
        self.space.track(&self.db, batch_bytes);
        self.space.reclaim(&self.db, &self.metrics);
        // Records after a `DropGroup` may belong to the same group, if it was reopened.
        let mut batches = records.split_inclusive(|(_, record)| *record == LogRecord::DropGroup);
        batches.try_for_each(|batch| self.write_batch(batch)).map_err(|error| {
            WriteError::Failed(format!(
                "{error}: the node must stop. If the disk is full, free some space and restart it"
            ))
        })
    }

    fn reader(&self) -> Arc<dyn EntryReader> {
        Arc::new(RocksReader { db: Arc::clone(&self.db), directory: Arc::clone(&self.directory) })
    }

    fn metrics(&self) -> Arc<LogMetrics> {
        Arc::clone(&self.metrics)
    }

    fn idle(&mut self) -> Result<(), WriteError> {
        self.space.track(&self.db, 0);
        self.space.check(0, &self.metrics)?;
        self.space.reclaim(&self.db, &self.metrics);
        Ok(())
    }
}

pub(crate) struct RocksReader {
    pub(super) db: Arc<Db>,
    pub(super) directory: Arc<Directory>,
}

impl EntryReader for RocksReader {
    /// This instance would answer from memory, so another one reads the files.
    fn scrub(&self, pace: &mut dyn FnMut()) -> io::Result<()> {
        read_only(&self.directory, pace).map(drop)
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
    use crate::log::types::Vote;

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

    #[test]
    fn the_loss_of_an_older_write_ahead_log_is_detected() {
        let directory = tempfile::tempdir().unwrap();
        let (_, mut log) = RocksLog::open(directory.path(), &OWNER, true).unwrap();
        let [quiet, busy] = [GroupId(1), GroupId(2)];
        log.write(&[quiet, busy].map(|group| (group, LogRecord::Entry(entry(0, 10))))).unwrap();
        // This starts another write-ahead log. Only the first has the entry of the quiet group.
        for family in [DEFAULT, "2"] {
            log.db.flush_cf(&log.db.cf_handle(family).unwrap()).unwrap();
        }
        log.write(&[(busy, LogRecord::Entry(entry(1, 10)))]).unwrap();
        log.reader().scrub(&mut || ()).unwrap();
        let names = log.directory.list().unwrap();
        let oldest = names.iter().filter(|name| name.extension().is_some_and(|end| end == "log")).min();
        let oldest = directory.path().join(oldest.unwrap());
        let content = std::fs::read(&oldest).unwrap();
        std::fs::remove_file(&oldest).unwrap();
        assert!(log.reader().scrub(&mut || ()).is_err());
        drop(log);
        let error = RocksLog::open(directory.path(), &OWNER, true).err().unwrap();
        assert!(error.to_string().contains("acknowledged writes are missing"), "{error}");
        std::fs::write(oldest, content).unwrap();
        let (recovered, _) = RocksLog::open(directory.path(), &OWNER, true).unwrap();
        assert_eq!(recovered.groups[&quiet].entry_index.last(), Some(entry(0, 0).id));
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
