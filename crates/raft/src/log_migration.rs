//! Migrates a stopped node's log between the segment file and RocksDB backends.

use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use rustix::fs::{CWD, RenameFlags, renameat_with};

use crate::disk::{Disk, RealDisk};
use crate::identity::{DirectoryLock, Identity};
use crate::log::{EntryReader, LogOptions, LogRecord, RaftLogBackend, Recovered, WriteError};
use crate::member::environment::open_backend;
use crate::{GroupId, LogStore};

/// How many bytes of entries are written at a time.
const BATCH_BYTES: u64 = 8 << 20;
pub(crate) const OFFLINE_OPTIONS: LogOptions =
    LogOptions { segment_bytes: 64 << 20, is_elastic: false, sync: true, memory_bytes_max: 0 };

/// Migrates the log in a data directory to this backend. The new log is written next to the old one and
/// swapped in atomically. Returns the number of entries, or None if the log already uses this backend.
///
/// # Errors
/// When the directory is in use, its log is corrupt, or the disk fails. The old log is then left intact.
pub fn move_log(data: &Path, to: LogStore) -> io::Result<Option<u64>> {
    let _lock = DirectoryLock::acquire(data)?;
    let owner = Identity::read(&RealDisk::new(data)?.read("IDENTITY")?)?.owner();
    let old = data.join("log");
    let Some(from) = LogStore::in_directory(&old)? else {
        return Err(io::Error::new(io::ErrorKind::NotFound, format!("{}: there is no log", old.display())));
    };
    if from == to {
        return Ok(None);
    }
    let (metadata, new) = (old.symlink_metadata()?, data.join("log.part"));
    if metadata.is_symlink() || metadata.dev() != data.metadata()?.dev() {
        return Err(io::Error::other(format!(
            "{} is a link or a mount point, so it cannot be replaced atomically: convert a copy of the data directory",
            old.display()
        )));
    }
    if new.exists() {
        // It is left over from a move that was interrupted.
        std::fs::remove_dir_all(&new)?;
    }
    let (recovered, source) = open_backend(from, &old, owner, OFFLINE_OPTIONS)?;
    let entries = copy_to(to, &new, owner, &recovered, &*source.reader())?;
    drop(source);
    let disk = RealDisk::new(&new)?;
    disk.sync_directory()?;
    renameat_with(CWD, &new, CWD, &old, RenameFlags::EXCHANGE)?;
    RealDisk::new(data)?.sync_directory()?;
    std::fs::remove_dir_all(&new)?;
    Ok(Some(entries))
}

/// Copies what can be read of a log in RocksDB to segment files in `target`. Returns why it is corrupt, if it is.
///
/// # Errors
/// When the log cannot be opened for another reason, or the copy cannot be written.
#[cfg(feature = "rocksdb")]
pub fn export_rocksdb_log(log: &Path, target: &Path) -> io::Result<Option<String>> {
    use crate::log::rocks_recovery::{read_only, read_remains};
    let directory = std::sync::Arc::new(samyama_base::directory::Directory::create(log)?);
    let (opened, corruption) = match read_only(&directory, &mut || ()) {
        Ok(opened) => (Some(opened), None),
        Err(error) if error.kind() == io::ErrorKind::Other => {
            (read_remains(&directory), Some(error.to_string()))
        }
        Err(error) => return Err(error),
    };
    if let Some((contents, reader)) = opened
        && let Some(owner) = contents.owner
    {
        copy_to(LogStore::Files, target, owner, &contents.recovered, &reader)?;
    }
    Ok(corruption)
}

/// Creates a log with these groups. Returns the number of entries.
fn copy_to(
    store: LogStore,
    path: &Path,
    owner: [u8; 24],
    recovered: &Recovered,
    reader: &dyn EntryReader,
) -> io::Result<u64> {
    let (_, mut target) = open_backend(store, path, owner, OFFLINE_OPTIONS)?;
    target.begin();
    let copied = copy(recovered, reader, &mut *target);
    target.end();
    copied
}

/// Writes records of one group, in batches of about [`BATCH_BYTES`].
pub(crate) fn write_group(
    log: &mut dyn RaftLogBackend,
    group: GroupId,
    records: impl Iterator<Item = LogRecord>,
) -> io::Result<()> {
    let mut records = records.peekable();
    while records.peek().is_some() {
        let (mut batch, mut batch_bytes) = (Vec::new(), 0);
        while let Some(record) = records.next_if(|_| batch_bytes < BATCH_BYTES) {
            if let LogRecord::Entry(entry) = &record {
                batch_bytes += entry.payload.len() as u64;
            }
            batch.push((group, record));
        }
        log.write(&batch)
            .map_err(|(WriteError::NoSpace(reason) | WriteError::Failed(reason))| io::Error::other(reason))?;
    }
    Ok(())
}

fn copy(recovered: &Recovered, reader: &dyn EntryReader, target: &mut dyn RaftLogBackend) -> io::Result<u64> {
    let mut entries = 0;
    for (group, found) in &recovered.groups {
        let state = found.vote.map(LogRecord::Vote).into_iter();
        let state = state.chain(found.entry_index.purged().map(LogRecord::PurgeUpTo));
        write_group(target, *group, state)?;
        let (mut next, end) =
            (found.entry_index.first_index(), found.entry_index.last().map_or(0, |id| id.index + 1));
        while next < end {
            let part = reader.read(*group, found.entry_index.find(&(next..end), BATCH_BYTES as usize))?;
            let Some(last) = part.last() else {
                return Err(io::Error::other(format!("entry {next} of Raft group {group} is missing")));
            };
            next = last.id.index + 1;
            entries += part.len() as u64;
            write_group(target, *group, part.into_iter().map(LogRecord::Entry))?;
        }
        // The last record is synced with those before it.
        let mark = found.committed.map(LogRecord::Committed).into_iter();
        write_group(target, *group, mark.chain(found.vote.map(LogRecord::Vote)))?;
    }
    Ok(entries)
}
