//! Snapshot files. A snapshot is written from a point-in-time view while writes continue. A snapshot that is
//! read is verified before it replaces anything.
//!
//! A file is named `snap-<index, 16 hex>-<term, 16 hex>`. It contains magic bytes, a header with its own
//! checksum (version, owner, last log id, membership), and then the state machine's own stream, which
//! contains its own checksums. A snapshot is written under a temporary name, synced, verified and renamed, and the
//! directory is synced. Only then are older ones removed. The format is described in
//! `docs/format/snapshot_file.md`.
//!
//! Several threads use the directory: one builds a snapshot, one receives one, and others open the newest. Each unfinished
//! file belongs to one of them. Names are looked up and changed only under a lock, and not at all once the store is closed.

use std::io::{self, Read, Write};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use super::snapshot_header::{SnapshotHeader, SnapshotOwner, read_header, write_header};
use crate::disk::{Disk, DiskFile, FileReader, FileWriter, PacedReader, is_corruption};
use crate::threads::{Mutex, MutexGuard};
use crate::{Decode, LogIndex, StagedState};

/// The prefix of a peer's error when a fully received snapshot cannot be read.
pub(crate) const RECEIVED_CORRUPT: &str = "the received snapshot is corrupt";
/// The prefix of a peer's error when its disk is full.
pub(crate) const RECEIVER_FULL: &str = "no space to receive data";
/// The kind of error for a new snapshot whose source, or whose file when it is read back, is corrupt.
pub const FAILED_VERIFICATION: io::ErrorKind = io::ErrorKind::InvalidInput;
/// How soon a snapshot is retried after a disk was full.
pub(crate) const NO_SPACE_RETRY: Duration = Duration::from_secs(5);

/// The snapshot data passed through openraft.
#[derive(Clone)]
pub struct SnapshotData {
    /// None for a node without a disk.
    pub(crate) file: Option<SnapshotFile>,
    /// Whether the snapshot has just come from a peer.
    pub(crate) is_received: bool,
}

/// A finished snapshot with its file open. It can be read to its end even if newer snapshots replace it in
/// the meantime.
#[derive(Clone)]
pub(crate) struct SnapshotFile {
    pub(crate) name: String,
    pub(crate) content: Arc<dyn DiskFile>,
    store: SnapshotStore,
}

/// The snapshots of one node.
#[derive(Clone)]
pub(crate) struct SnapshotStore {
    disk: Arc<dyn Disk>,
    /// Snapshots of another owner are rejected.
    owner: SnapshotOwner,
    /// The size of the newest finished snapshot, or 0 if there is none.
    newest_bytes: Arc<AtomicU64>,
    /// Whether the last attempt to build a snapshot failed.
    pub(super) is_failing: Arc<AtomicBool>,
    /// Whether the store is closed. Also guards the directory entries. Not held during a sync.
    is_closed: Arc<Mutex<bool>>,
}

/// A snapshot that arrives in chunks, in order. It counts as a snapshot only after [`PartialSnapshot::finish`].
pub(crate) struct PartialSnapshot {
    store: SnapshotStore,
    name: String,
    content: Arc<dyn DiskFile>,
    received: u64,
    /// Bytes written since the last sync.
    unsynced: usize,
}

/// Returns the size of the newest finished snapshot in a directory, or 0 if there is none.
pub(crate) fn newest_bytes(disk: &dyn Disk) -> io::Result<u64> {
    first_bytes(disk, &finished_names(disk)?)
}

fn first_bytes(disk: &dyn Disk, names: &[String]) -> io::Result<u64> {
    names.first().map_or(Ok(0), |name| disk.open(name)?.len())
}

fn finished_names(disk: &dyn Disk) -> io::Result<Vec<String>> {
    let mut names = disk.list()?;
    names.retain(|name| name.starts_with("snap-") && !name.contains('.'));
    names.reverse();
    Ok(names)
}

impl SnapshotStore {
    /// Opens the store. Removes snapshots that were not finished before the last stop, and makes the others
    /// durable.
    ///
    /// # Errors
    /// Any I/O error.
    pub(crate) fn open(disk: Arc<dyn Disk>, owner: SnapshotOwner) -> io::Result<SnapshotStore> {
        for name in disk.list()?.iter().filter(|name| name.ends_with(".tmp") || name.ends_with(".recv")) {
            disk.remove(name)?;
        }
        disk.sync_directory()?;
        let store = SnapshotStore {
            disk,
            owner,
            newest_bytes: Arc::default(),
            is_failing: Arc::default(),
            is_closed: Arc::default(),
        };
        store.record_newest()?;
        Ok(store)
    }

    /// Releases the directory. A thread that is still building or receiving a snapshot then fails and changes
    /// no name, so the directory can be removed or reopened immediately.
    pub(crate) fn close(&self) {
        *self.is_closed.lock() = true;
    }

    /// Locks the names in the directory.
    fn lock(&self) -> io::Result<MutexGuard<'_, bool>> {
        let is_closed = self.is_closed.lock();
        if *is_closed { Err(io::Error::other("the database was closed")) } else { Ok(is_closed) }
    }

    /// Returns the size of the newest finished snapshot, or 0 if there is none.
    pub(crate) fn newest_bytes(&self) -> u64 {
        self.newest_bytes.load(Ordering::Relaxed)
    }

    pub(crate) fn is_failing(&self) -> bool {
        self.is_failing.load(Ordering::Relaxed)
    }

    /// Removes the snapshots before an index.
    pub(crate) fn remove_before(&self, index: LogIndex) -> io::Result<()> {
        let first = Self::name_at(index, 0);
        self.names()?.iter().filter(|name| **name < first).try_for_each(|old| self.remove_if_exists(old))
    }

    fn name(header: &SnapshotHeader) -> String {
        let (index, term) = header.last.map_or((0, 0), |id| (id.index, id.leader.term));
        Self::name_at(index, term)
    }

    fn name_at(index: LogIndex, term: u64) -> String {
        format!("snap-{index:016x}-{term:016x}")
    }

    /// Returns the names of the finished snapshots, newest first.
    fn names(&self) -> io::Result<Vec<String>> {
        finished_names(&*self.disk)
    }

    /// Writes a snapshot. When it is durable and has passed `check`, all older ones except its predecessor are
    /// removed. If writing fails, the unfinished file is removed, so that it does not use up disk space.
    pub(crate) fn write(
        &self,
        header: &SnapshotHeader,
        check: Decode,
        content: impl FnOnce(&mut dyn Write) -> io::Result<()>,
    ) -> io::Result<SnapshotFile> {
        let name = Self::name(header);
        let temporary = format!("{name}.tmp");
        let file = self.create(&temporary)?;
        let mut out = FileWriter::new(Arc::clone(&file));
        let written = write_header(header, &self.owner, &mut out)
            .and_then(|()| content(&mut out))
            .and_then(|()| out.finish())
            .and_then(|file| {
                self.verify(&name, &mut FileReader::new(&file)?, check).map_err(|error| {
                    match is_corruption(&error) {
                        true => io::Error::new(FAILED_VERIFICATION, error),
                        false => error,
                    }
                })
            })
            .and_then(|_| self.publish(&temporary, &name));
        match written {
            Ok(()) => Ok(SnapshotFile { name, content: file, store: self.clone() }),
            Err(error) => {
                // Report the original error, not a cleanup error.
                let _ = self.remove_if_exists(&temporary);
                Err(io::Error::new(error.kind(), format!("{}: {error}", self.disk.describe(&temporary))))
            }
        }
    }

    fn verify<S>(
        &self,
        name: &str,
        input: &mut dyn Read,
        check: impl FnOnce(&mut dyn Read) -> io::Result<S>,
    ) -> io::Result<SnapshotHeader> {
        let header = self.read_header(name, input)?;
        check(input).map(|_| header)
    }

    /// Verifies the newest snapshot, which must cover the index `expected`.
    pub(crate) fn scrub(
        &self,
        expected: Option<LogIndex>,
        check: Decode,
        pace: &mut dyn FnMut(),
    ) -> io::Result<()> {
        let (file, header) = self.newest()?.unzip();
        if header.and_then(|header| header.last).map(|id| id.index) < expected {
            return Err(io::Error::other(format!(
                "{}: the newest snapshot was deleted",
                self.disk.describe("")
            )));
        }
        let Some(SnapshotFile { name, content, .. }) = file else { return Ok(()) };
        let verified = self.verify(&name, &mut PacedReader(FileReader::new(&content)?, pace), check);
        verified
            .map(drop)
            .map_err(|error| io::Error::new(error.kind(), format!("{}: {error}", self.disk.describe(&name))))
    }

    /// Creates an empty file, replacing any existing one.
    fn create(&self, name: &str) -> io::Result<Arc<dyn DiskFile>> {
        self.remove_if_exists(name)?;
        let _names = self.lock()?;
        self.disk.open(name)
    }

    fn remove_if_exists(&self, name: &str) -> io::Result<()> {
        let names = self.lock()?;
        if self.disk.list()?.iter().any(|other| other == name) {
            // Freeing a large file is slow. That happens when the file is closed, without the lock.
            let file = self.disk.open(name);
            self.disk.remove(name)?;
            drop((names, file));
        }
        Ok(())
    }

    /// Gives a complete file its final name and removes all older snapshots except one.
    fn publish(&self, temporary: &str, name: &str) -> io::Result<()> {
        let finished = {
            let _names = self.lock()?;
            self.disk.rename(temporary, name)?;
            self.record_newest()?
        };
        self.disk.sync_directory()?;
        finished.iter().skip(2).try_for_each(|old| self.remove_if_exists(old))?;
        self.disk.sync_directory()
    }

    /// Records the size of the newest snapshot, and returns the names of all, newest first.
    fn record_newest(&self) -> io::Result<Vec<String>> {
        let names = self.names()?;
        self.newest_bytes.store(first_bytes(&*self.disk, &names)?, Ordering::Relaxed);
        Ok(names)
    }

    /// Returns the newest snapshot and its header.
    pub(crate) fn newest(&self) -> io::Result<Option<(SnapshotFile, SnapshotHeader)>> {
        let file = {
            // Opening would create a file that another thread has just removed.
            let _names = self.lock()?;
            let Some(name) = self.names()?.into_iter().next() else { return Ok(None) };
            SnapshotFile { content: self.disk.open(&name)?, name, store: self.clone() }
        };
        let header = file.header()?;
        Ok(Some((file, header)))
    }

    /// Reads the header of the file `name`, and checks that it matches this store and the name.
    fn read_header(&self, name: &str, input: &mut dyn Read) -> io::Result<SnapshotHeader> {
        let ((cluster, group), header) = read_header(input)?;
        let corrupt = |message: String| Err(io::Error::new(io::ErrorKind::InvalidData, message));
        if cluster != self.owner.0 {
            return corrupt("it belongs to another cluster".into());
        }
        if group != self.owner.1 {
            return corrupt(format!("it belongs to another database, Raft group {group}"));
        }
        if Self::name(&header) != name {
            return corrupt(format!("it was renamed: its header identifies it as {}", Self::name(&header)));
        }
        Ok(header)
    }

    /// Returns whether the file belongs to this store.
    pub(crate) fn owns(&self, file: &SnapshotFile) -> bool {
        Arc::ptr_eq(&self.disk, &file.store.disk)
    }

    /// Starts to receive a snapshot from a peer.
    ///
    /// # Errors
    /// When the name is invalid, or the disk fails.
    pub(crate) fn receive(&self, name: &str) -> io::Result<PartialSnapshot> {
        if !name.starts_with("snap-") || name.contains(['/', '.']) {
            return Err(io::Error::new(io::ErrorKind::InvalidData, "invalid snapshot name"));
        }
        let receiving = format!("{name}.recv");
        let content = self.create(&receiving)?;
        Ok(PartialSnapshot { store: self.clone(), name: name.to_owned(), content, received: 0, unsynced: 0 })
    }

    /// Copies a snapshot from another store. The copy still has to be finished.
    ///
    /// # Errors
    /// Any I/O error.
    pub(crate) fn copy(&self, file: &SnapshotFile) -> io::Result<PartialSnapshot> {
        let (mut receiving, len) = (self.receive(&file.name)?, file.content.len()?);
        let mut chunk = vec![0; FileWriter::CHUNK_BYTES];
        while receiving.received < len {
            let count = chunk.len().min((len - receiving.received) as usize);
            file.content.read_exact_at(&mut chunk[..count], receiving.received)?;
            receiving.put(receiving.received, &chunk[..count])?;
        }
        Ok(receiving)
    }
}

impl SnapshotFile {
    /// Reads the header.
    ///
    /// # Errors
    /// When the snapshot is corrupt.
    pub(crate) fn header(&self) -> io::Result<SnapshotHeader> {
        let mut input = FileReader::new(&self.content)?;
        self.store.read_header(&self.name, &mut input).map_err(|error| self.reject(input.offset, error))
    }

    /// Reads and verifies the state in the snapshot.
    ///
    /// # Errors
    /// When the snapshot is corrupt.
    pub(crate) fn decode(
        &self,
        decode: impl FnOnce(&mut dyn Read) -> io::Result<StagedState>,
    ) -> io::Result<StagedState> {
        let mut input = FileReader::new(&self.content)?;
        let header = self.store.read_header(&self.name, &mut input);
        let decoded = header.and_then(|_| decode(&mut input));
        decoded.map_err(|error| self.reject(input.offset, error))
    }

    /// Writes the whole file, unchecked.
    pub(crate) fn copy_to(&self, out: &mut dyn Write) -> io::Result<()> {
        io::copy(&mut FileReader::new(&self.content)?, out).map(drop)
    }

    /// Removes the file.
    ///
    /// # Errors
    /// Any I/O error.
    pub(crate) fn remove(&self) -> io::Result<()> {
        self.store.remove_if_exists(&self.name)?;
        self.store.disk.sync_directory()
    }

    fn reject(&self, offset: u64, error: io::Error) -> io::Error {
        if !is_corruption(&error) {
            return io::Error::new(
                error.kind(),
                format!("{}: {error}", self.store.disk.describe(&self.name)),
            );
        }
        io::Error::new(
            io::ErrorKind::InvalidData,
            format!(
                "{}, before offset {offset}: the snapshot is corrupt: {error}. The log entries it covers \
                 may have been purged. Keep this directory for analysis. If the other nodes are healthy, \
                 a quarantined replica is rebuilt automatically; a node that does not start must \
                 be replaced by one with a new id and an empty directory. Otherwise `samyama log salvage` \
                 recovers the remaining data",
                self.store.disk.describe(&self.name)
            ),
        )
    }
}

impl PartialSnapshot {
    pub(crate) fn name(&self) -> &str {
        &self.name
    }

    pub(crate) fn received(&self) -> u64 {
        self.received
    }

    /// Adds the next chunk. If it does not follow the last one, or the disk fails, the whole snapshot is
    /// discarded.
    pub(crate) fn append(mut self, offset: u64, chunk: &[u8]) -> io::Result<Self> {
        match self.put(offset, chunk) {
            Ok(()) => Ok(self),
            Err(error) => {
                // Report the original error, not a cleanup error.
                let _ = self.discard();
                Err(error)
            }
        }
    }

    fn put(&mut self, offset: u64, chunk: &[u8]) -> io::Result<()> {
        if offset != self.received {
            return Err(io::Error::other("snapshot chunk out of order: restart the transfer"));
        }
        self.content.write_all_at(chunk, offset)?;
        self.received += chunk.len() as u64;
        self.unsynced += chunk.len();
        if self.unsynced >= FileWriter::SYNC_BYTES {
            self.content.sync_data()?;
            self.unsynced = 0;
        }
        Ok(())
    }

    /// Discards the unfinished snapshot, so that it does not use up disk space.
    ///
    /// # Errors
    /// Any I/O error.
    pub(crate) fn discard(self) -> io::Result<()> {
        self.store.remove_if_exists(&format!("{}.recv", self.name))
    }

    /// Reads and verifies the complete snapshot, makes it durable, and gives it its final name. If it is
    /// corrupt, it is discarded.
    ///
    /// # Errors
    /// When the snapshot is corrupt, or the disk fails.
    pub(crate) fn finish<S>(
        self,
        decode: impl FnOnce(&mut dyn Read) -> io::Result<S>,
    ) -> io::Result<(SnapshotFile, SnapshotHeader)> {
        let receiving = format!("{}.recv", self.name);
        let finished = self.read(decode).and_then(|decoded| {
            self.content.sync_data()?;
            self.store.publish(&receiving, &self.name)?;
            Ok(decoded)
        });
        match finished {
            Ok(header) => {
                let PartialSnapshot { store, name, content, .. } = self;
                Ok((SnapshotFile { name, content, store }, header))
            }
            Err(error) => {
                // Report the original error, not a cleanup error.
                let _ = self.discard();
                Err(error)
            }
        }
    }

    fn read<S>(&self, decode: impl FnOnce(&mut dyn Read) -> io::Result<S>) -> io::Result<SnapshotHeader> {
        let mut input = FileReader::new(&self.content)?;
        self.store.verify(&self.name, &mut input, decode).map_err(|error| {
            let (file, offset) = (self.store.disk.describe(&self.name), input.offset);
            let message =
                if is_corruption(&error) { RECEIVED_CORRUPT } else { "could not read the received snapshot" };
            io::Error::new(error.kind(), format!("{message}: {file}, before offset {offset}: {error}"))
        })
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use bytes::Bytes;

    use super::*;
    use crate::Leadership;
    use crate::disk::crash_model::crash_states;
    use crate::disk::memory_fs::{Image, MemoryFs, describe};
    use crate::log::LogId;

    const OWNER: SnapshotOwner = ([9; 16], crate::GroupId::SYSTEM);

    fn header(index: u64) -> SnapshotHeader {
        let id = LogId { leader: Leadership { term: 3, node: 1 }, index };
        let membership = Bytes::from_static(b"members");
        SnapshotHeader { last: Some(id), membership_id: Some(id), membership, ids_max: 3 }
    }

    /// Content with a checksum, like the state machine's: the bytes, then their CRC32C.
    fn write_content(out: &mut dyn Write) -> io::Result<()> {
        let content = vec![5; 3_000];
        out.write_all(&content)?;
        out.write_all(&crc32c::crc32c(&content).to_le_bytes())
    }

    fn decode(input: &mut dyn Read) -> io::Result<StagedState> {
        let mut content = vec![0; 3_004];
        input.read_exact(&mut content)?;
        let (content, crc) = content.split_at(3_000);
        if crc32c::crc32c(content).to_le_bytes() != crc {
            return Err(io::Error::new(io::ErrorKind::InvalidData, "the content has the wrong checksum"));
        }
        Ok(Box::new(content.to_vec()))
    }

    #[test]
    fn a_crash_leaves_the_old_or_the_new_snapshot_intact() {
        let (memory_fs, other) = (MemoryFs::default(), MemoryFs::default());
        let store = SnapshotStore::open(memory_fs.disk("snapshots"), OWNER).unwrap();
        store.write(&header(5), decode, write_content).unwrap();
        let before = memory_fs.live();
        let from_start = memory_fs.call_count();
        // One snapshot is written here, and one comes from a peer.
        store.write(&header(9), decode, write_content).unwrap();
        let foreign = SnapshotStore::open(other.disk("peer"), OWNER)
            .unwrap()
            .write(&header(12), decode, write_content)
            .unwrap();
        store.copy(&foreign).unwrap().finish(decode).unwrap();
        let (mut states, mut seen) = (0, std::collections::BTreeSet::new());
        crash_states(&before, &memory_fs.calls()[from_start..], |_, image| {
            let store =
                SnapshotStore::open(MemoryFs::from_image(image.clone()).disk("snapshots"), OWNER).unwrap();
            let (file, header) =
                store.newest().unwrap().unwrap_or_else(|| panic!("none: {}", describe(&image)));
            file.decode(decode).unwrap_or_else(|error| panic!("{}: {error}", describe(&image)));
            seen.insert(header.last.unwrap().index);
            let rest = store.disk.list().unwrap();
            assert!(rest.iter().all(|name| !name.contains('.')), "unfinished files remain: {rest:?}");
            states += 1;
        });
        assert_eq!(seen.into_iter().collect::<Vec<_>>(), [5, 9, 12], "in {states} states");
    }

    #[test]
    fn bit_flips_and_truncation_are_reported_with_file_and_offset() {
        let memory_fs = MemoryFs::default();
        let file = SnapshotStore::open(memory_fs.disk("s"), OWNER)
            .unwrap()
            .write(&header(7), decode, write_content)
            .unwrap();
        let image = memory_fs.live();
        let original = image.content("s", &file.name).unwrap().clone();
        let rejected = |content: Vec<u8>, message: &str| {
            let mut image = Image::default();
            image.put("s", &file.name, content);
            let store = SnapshotStore::open(MemoryFs::from_image(image).disk("s"), OWNER).unwrap();
            let newest = store.newest().map(Option::unwrap);
            let error =
                newest.and_then(|(file, _)| file.decode(decode)).err().unwrap_or_else(|| panic!("{message}"));
            let error = error.to_string();
            assert!(error.contains(&file.name) && error.contains("offset"), "{message}: {error}");
        };
        for bit in 0..original.len() * 8 {
            let mut content = original.clone();
            content[bit / 8] ^= 1 << (bit % 8);
            rejected(content, &format!("bit {bit} flipped"));
        }
        for len in 0..original.len() {
            rejected(original[..len].to_vec(), &format!("truncated at {len}"));
        }
    }

    #[test]
    fn another_clusters_snapshot_and_a_renamed_one_are_rejected() {
        let memory_fs = MemoryFs::default();
        let file = SnapshotStore::open(memory_fs.disk("s"), OWNER)
            .unwrap()
            .write(&header(7), decode, write_content)
            .unwrap();
        let error = SnapshotStore::open(memory_fs.disk("s"), ([8; 16], OWNER.1))
            .unwrap()
            .newest()
            .err()
            .unwrap()
            .to_string();
        assert!(error.contains("another cluster") && error.contains(&file.name), "{error}");
        memory_fs.disk("s").rename(&file.name, "snap-0000000000000008-0000000000000003").unwrap();
        let error =
            SnapshotStore::open(memory_fs.disk("s"), OWNER).unwrap().newest().err().unwrap().to_string();
        assert!(
            error.contains("it was renamed: its header identifies it as snap-0000000000000007-"),
            "{error}"
        );
    }

    #[test]
    fn a_full_disk_leaves_no_partial_snapshot() {
        let memory_fs = MemoryFs::default();
        let store = SnapshotStore::open(memory_fs.disk("s"), OWNER).unwrap();
        store.write(&header(5), decode, write_content).unwrap();
        memory_fs.set_capacity(Some(memory_fs.used() + 1_000));
        let error = store.write(&header(6), decode, write_content).err().unwrap();
        assert_eq!(error.kind(), io::ErrorKind::StorageFull);
        assert!(error.to_string().contains("s/snap-0000000000000006"), "{error}");
        assert_eq!(store.disk.list().unwrap().len(), 1, "a half-written snapshot takes space from the log");
        memory_fs.set_capacity(None);
        store.write(&header(6), decode, write_content).unwrap();
        assert_eq!(store.newest().unwrap().unwrap().1.last.unwrap().index, 6);
    }
}
