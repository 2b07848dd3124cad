//! Reads the whole RocksDB log and checks that nothing is missing: at startup, for a scrub, and for offline tools.

use std::io;
use std::sync::Arc;

use borsh::BorshDeserialize;
use rocksdb::DBRecoveryMode;
use samyama_base::directory::Directory;

use super::backend::{Recovered, RecoveredGroup};
use super::format::LogRecord;
use super::rocks::{
    BATCHES_KEY, DEFAULT, Db, FORMAT, FORMAT_KEY, RECOVERY_MODE, RocksReader, entries, options, rocks_error,
};
use super::rocks_digest::Digest;
use super::types::LogId;
use crate::GroupId;
use crate::disk::{Disk, RealDisk, sync_marker};

/// What could be read of a log. Each group has its entries up to the first unreadable one.
#[derive(Default)]
pub(crate) struct Contents {
    /// None if the log is new.
    pub(crate) owner: Option<[u8; 24]>,
    pub(crate) recovered: Recovered,
    pub(super) families: Vec<String>,
    pub(super) batches: u64,
    pub(super) digest: Digest,
}

impl Contents {
    /// Reads all groups, calling `pace` for each entry. `synced` is the sync marker from before the database was opened.
    fn read(&mut self, opened: &Opened, synced: u64, pace: &mut dyn FnMut()) -> io::Result<()> {
        let db = &opened.reader.db;
        self.families.clone_from(&opened.families);
        if let Some(format) = db.get(FORMAT_KEY).map_err(rocks_error)? {
            let owner = format.strip_prefix(FORMAT).and_then(|owner| owner.try_into().ok());
            self.owner = Some(owner.ok_or_else(|| rocks_error("the log has another format"))?);
        }
        let mut outcome = Ok(());
        for family in opened.families.iter().filter(|family| *family != DEFAULT) {
            let (group, mut found) =
                (GroupId(family.parse().map_err(rocks_error)?), RecoveredGroup::default());
            outcome = outcome.and(read_group(db, family, &mut found, &mut |record| {
                self.digest.apply(group, &record);
                pace();
            }));
            if found.vote.is_some() || found.entry_index.last().is_some() {
                self.recovered.groups.insert(group, found);
            }
        }
        outcome?;
        let (batches, digest) = decode(db.get(BATCHES_KEY))?.unwrap_or((0, 0));
        self.batches = batches;
        if batches < synced || self.digest.value() != digest || (batches > 0 && self.owner.is_none()) {
            return Err(rocks_error(format!(
                "the log in {} is corrupt: acknowledged writes are missing. Remove this node from the cluster and \
                 add a new one. Otherwise `samyama log salvage` recovers the remaining data",
                opened.reader.directory.path().display()
            )));
        }
        Ok(())
    }
}

fn decode<T: BorshDeserialize>(found: Result<Option<Vec<u8>>, rocksdb::Error>) -> io::Result<Option<T>> {
    found.map_err(rocks_error)?.map(|bytes| borsh::from_slice(&bytes).map_err(rocks_error)).transpose()
}

fn read_group(
    db: &Db,
    family: &str,
    group: &mut RecoveredGroup,
    on_record: &mut dyn FnMut(LogRecord),
) -> io::Result<()> {
    let family = db.cf_handle(family).ok_or_else(|| rocks_error("a column family is missing"))?;
    group.vote = decode(db.get_cf(&family, "vote"))?;
    group.committed = decode(db.get_cf(&family, "committed"))?;
    if let Some(vote) = group.vote {
        on_record(LogRecord::Vote(vote));
    }
    if let Some(purged) = decode::<LogId>(db.get_cf(&family, "purged"))? {
        group.entry_index.purge(purged);
        on_record(LogRecord::PurgeUpTo(purged));
    }
    for entry in entries(db, &family, group.entry_index.first_index()) {
        let (entry, index) = (entry?, &mut group.entry_index);
        if !index.is_empty() && index.last().is_some_and(|last| entry.id.index != last.index + 1) {
            return Err(rocks_error(format!("entry {} does not follow the one before it", entry.id.index)));
        }
        index.push(entry.id, entry.payload.len());
        on_record(LogRecord::Entry(entry));
    }
    Ok(())
}

/// Reads the files as a restart would, without changing them. Another instance may be writing to them.
///
/// # Errors
/// The log is corrupt, or cannot be read.
pub(crate) fn read_only(
    directory: &Arc<Directory>,
    pace: &mut dyn FnMut(),
) -> io::Result<(Contents, RocksReader)> {
    let disk = RealDisk::of(Arc::clone(directory));
    let mut has_failed = false;
    loop {
        let (before, synced) = (disk.list()?, sync_marker::read(&disk)?);
        let opened = Opened::new(directory, RECOVERY_MODE);
        // An open instance holds all its files. Until then, the writer may have replaced some.
        let is_unchanged = disk.list()? == before;
        let mut contents = Contents::default();
        match opened.and_then(|opened| contents.read(&opened, synced, pace).map(|()| opened.reader)) {
            Ok(reader) => return Ok((contents, reader)),
            // Dropping a column family changes no name at first, so the error must repeat.
            Err(error) if is_unchanged && has_failed => return Err(error),
            Err(_) => has_failed = is_unchanged,
        }
    }
}

/// Reads what is left of a corrupt log, if RocksDB opens it at all.
pub(crate) fn read_remains(directory: &Arc<Directory>) -> Option<(Contents, RocksReader)> {
    let (opened, mut contents) =
        (Opened::new(directory, DBRecoveryMode::PointInTime).ok()?, Contents::default());
    drop(contents.read(&opened, 0, &mut || ()));
    for group in contents.recovered.groups.values_mut() {
        group.committed = group.committed.min(group.entry_index.last());
    }
    Some((contents, opened.reader))
}

/// A read-only instance.
struct Opened {
    reader: RocksReader,
    families: Vec<String>,
}

impl Opened {
    fn new(directory: &Arc<Directory>, mode: DBRecoveryMode) -> io::Result<Self> {
        let (path, mut db_options) = (directory.pinned_path(), options());
        db_options.set_wal_recovery_mode(mode);
        let families = Db::list_cf(&db_options, &path).map_err(rocks_error)?;
        let described = families.iter().map(|family| (family, options()));
        let db =
            Db::open_cf_with_opts_for_read_only(&db_options, &path, described, false).map_err(rocks_error)?;
        Ok(Self { reader: RocksReader { db: Arc::new(db), directory: Arc::clone(directory) }, families })
    }
}
