//! Reads the whole RocksDB log and checks that nothing is missing: at startup, for a scrub, and for offline tools.

use std::collections::BTreeSet;
use std::io::{self, Read};
use std::sync::Arc;

use borsh::BorshDeserialize;
use samyama_base::directory::Directory;

use super::backend::{Recovered, RecoveredGroup};
use super::format::LogRecord;
use super::rocks::{
    BATCHES_KEY, DEFAULT, Db, FORMAT, FORMAT_KEY, RocksReader, entries, options, rocks_error,
};
use super::rocks_digest::Digest;
use super::types::{LogId, Vote};
use crate::GroupId;
use crate::disk::real::OutOfFiles;
use crate::disk::sync_marker;

/// A log that has passed all checks.
#[derive(Default)]
pub(crate) struct Checked {
    /// None if the log is new.
    pub(crate) owner: Option<[u8; 24]>,
    pub(crate) recovered: Recovered,
    pub(super) batches: u64,
    pub(super) digest: Digest,
}

/// Recovers the groups in these column families, calling `pace` for each entry. `synced` is [`read_synced`] from
/// before the database was opened.
fn recover(
    reader: &RocksReader,
    families: &[String],
    synced: u64,
    pace: &mut dyn FnMut(),
) -> io::Result<Checked> {
    let db = &reader.db;
    let format = db.get(FORMAT_KEY).map_err(rocks_error)?;
    let owner = format.map(|found| found.strip_prefix(FORMAT).and_then(|owner| owner.try_into().ok()));
    let owner =
        owner.map(|owner| owner.ok_or_else(|| rocks_error("the log has another format"))).transpose()?;
    let (batches, expected) = decode(db.get(BATCHES_KEY))?.unwrap_or((0, 0));
    let (mut recovered, mut digest) = (Recovered::default(), Digest::default());
    for family in families.iter().filter(|family| *family != DEFAULT) {
        let group = GroupId(family.parse().map_err(rocks_error)?);
        let found = recover_group(db, family, &mut |record| {
            digest.apply(group, &record);
            pace();
        })?;
        if found.vote.is_some() || found.entry_index.last().is_some() {
            recovered.groups.insert(group, found);
        }
    }
    if batches < synced || digest.value() != expected || (batches > 0 && owner.is_none()) {
        return Err(rocks_error(format!(
            "the log in {} is corrupt: acknowledged writes are missing. Remove this node from the cluster and add \
             a new one, or restore a backup",
            reader.directory.path().display()
        )));
    }
    Ok(Checked { owner, recovered, batches, digest })
}

/// Returns the number of synced batches. Needs no write permission.
fn read_synced(directory: &Directory) -> io::Result<u64> {
    let mut bytes = Vec::new();
    match directory.open(sync_marker::NAME) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(0),
        file => file?.read_to_end(&mut bytes).map(|_| sync_marker::decode(&bytes)),
    }
}

fn decode<T: BorshDeserialize>(found: Result<Option<Vec<u8>>, rocksdb::Error>) -> io::Result<Option<T>> {
    found.map_err(rocks_error)?.map(|bytes| borsh::from_slice(&bytes).map_err(rocks_error)).transpose()
}

fn recover_group(db: &Db, family: &str, on_record: &mut dyn FnMut(LogRecord)) -> io::Result<RecoveredGroup> {
    let family = db.cf_handle(family).ok_or_else(|| rocks_error("a column family is missing"))?;
    let mut group = RecoveredGroup {
        vote: decode::<Vote>(db.get_cf(&family, "vote"))?,
        committed: decode(db.get_cf(&family, "committed"))?,
        ..RecoveredGroup::default()
    };
    if let Some(vote) = group.vote {
        on_record(LogRecord::Vote(vote));
    }
    if let Some(purged) = decode::<LogId>(db.get_cf(&family, "purged"))? {
        group.entry_index.purge(purged);
        on_record(LogRecord::PurgeUpTo(purged));
    }
    for entry in entries(db, &family, group.entry_index.first_index()) {
        let (entry, index) = (entry?, &mut group.entry_index);
        if !index.is_empty() && entry.id.index != index.last().map_or(0, |id| id.index + 1) {
            return Err(rocks_error(format!("entry {} does not follow the one before it", entry.id.index)));
        }
        index.push(entry.id, entry.payload.len());
        on_record(LogRecord::Entry(entry));
    }
    Ok(group)
}

/// Reads the files as a restart would, without changing them. Another instance may be writing to them.
///
/// # Errors
/// The log is corrupt, or cannot be read.
pub(crate) fn read_only(
    directory: &Arc<Directory>,
    pace: &mut dyn FnMut(),
) -> io::Result<(Checked, RocksReader)> {
    let names = || directory.list().map(BTreeSet::from_iter).map_err(OutOfFiles::classify);
    loop {
        let (before, synced) = (names()?, read_synced(directory).map_err(OutOfFiles::classify)?);
        let opened = open_read_only(directory);
        // An open instance holds all its files. Until then, the writer may have replaced some.
        let is_conclusive = names()? == before;
        let checked =
            opened.and_then(|(reader, families)| Ok((recover(&reader, &families, synced, pace)?, reader)));
        if checked.is_ok() || is_conclusive {
            return checked;
        }
    }
}

fn open_read_only(directory: &Arc<Directory>) -> io::Result<(RocksReader, Vec<String>)> {
    let path = directory.pinned_path();
    let families = Db::list_cf(&options(), &path).map_err(rocks_error)?;
    let described = families.iter().map(|family| (family, options()));
    let db = Db::open_cf_with_opts_for_read_only(&options(), &path, described, false).map_err(rocks_error)?;
    Ok((RocksReader { db: Arc::new(db), directory: Arc::clone(directory) }, families))
}
