//! Bounds a history by age and size. Transactions that an archiver has not confirmed have their own limit.

use std::io;

use samyama_bytes::{read_block, write_block};
use samyama_raft::disk::Disk;

use super::directory::{CORRUPT_SUFFIX, HistoryDirectory};
use super::file::{HistoryFile, parse_name};
use super::index::HistoryIndex;
use super::memory::RecordMemory;
use super::segment::Position;
use super::{History, Io};
use crate::limits::HISTORY_LOADED_TTL;

/// The file with the last archived transaction.
pub(super) const ARCHIVED: &str = "ARCHIVED";
const ARCHIVED_TEMPORARY: &str = "ARCHIVED.tmp";

#[derive(Clone, Default)]
pub struct HistoryLimits {
    /// 0 disables the history.
    pub bytes_max: u64,
    /// 0 makes retention ignore the archiver.
    pub unarchived_bytes_max: u64,
    pub memory_bytes_max: u64,
    pub records: RecordMemory,
}

impl HistoryLimits {
    /// Returns limits without a memory budget or an archiver.
    pub fn of_size(bytes_max: u64) -> Self {
        Self { bytes_max, memory_bytes_max: bytes_max, ..Self::default() }
    }
}

#[derive(Clone, Copy, Debug)]
pub struct HistoryUsage {
    pub memory_bytes: u64,
    pub disk_bytes: u64,
    /// The part of `disk_bytes` that is retained for an archiver, and the size at which it is evicted anyway.
    pub unarchived_bytes: u64,
    pub unarchived_bytes_max: u64,
}

/// A history's share of the node's disk: the sizes at which archived and unarchived files are evicted.
#[derive(Clone, Copy, Debug)]
pub struct DiskShare {
    pub bytes: u64,
    pub unarchived_bytes: u64,
}

impl Default for DiskShare {
    fn default() -> Self {
        Self { bytes: u64::MAX, unarchived_bytes: u64::MAX }
    }
}

/// A corrupt file means that nothing is known to be archived.
pub(super) fn read_archived(disk: &dyn Disk) -> io::Result<Option<u64>> {
    Ok(read_block(&mut &disk.read(ARCHIVED)?[..], ARCHIVED, 16).unwrap_or(Some(0)))
}

impl HistoryIndex {
    /// Returns the transaction after which everything is retained for an archiver.
    pub(super) fn held_after(&self) -> Option<u64> {
        self.archived.filter(|_| self.limits.unarchived_bytes_max > 0)
    }

    /// A received file counts as held, because only its snapshot tells whether there is an archiver.
    fn is_held(&self, file: &HistoryFile) -> bool {
        file.last.number > self.held_after().unwrap_or(self.buffer.last().number)
    }

    fn bytes_max(&self, is_held: bool) -> u64 {
        if is_held {
            self.limits.bytes_max.max(self.limits.unarchived_bytes_max).min(self.disk_share.unarchived_bytes)
        } else {
            self.limits.bytes_max.min(self.disk_share.bytes)
        }
    }

    /// Returns whether a file that precedes the retained transactions would be evicted at once.
    pub(super) fn is_full(&self) -> bool {
        let base = self.base().number;
        let retained = self.files.iter().filter(|file| file.last.number > base);
        let is_held = self.held_after().is_some_and(|archived| archived < base);
        retained.map(HistoryFile::disk_bytes).sum::<u64>() >= self.bytes_max(is_held)
    }

    /// A file is evicted once the later ones alone reach the limit, so a transaction of any size fits.
    fn take_evicted(&mut self) -> Vec<HistoryFile> {
        let (mut evicted, mut bytes) =
            (Vec::new(), self.files.iter().map(HistoryFile::disk_bytes).sum::<u64>());
        while let Some(&oldest) = self.files.front() {
            bytes -= oldest.disk_bytes();
            if oldest.last.number > self.expired.number
                && bytes < self.bytes_max(self.is_held(&oldest)).max(1)
            {
                break;
            }
            evicted.extend(self.files.pop_front());
            // The next file may overlap this one.
            let next = self.files.front().map_or(oldest.last, |next| next.base);
            self.expire_through(std::cmp::min_by_key(oldest.last, next, |position| position.number));
        }
        self.shrink_buffer(usize::MAX);
        evicted
    }

    /// Returns whether `ARCHIVED` would hold other files after a restart than are held now.
    fn is_archived_stale(&self) -> bool {
        let held_files =
            |after: u64| self.files.iter().rev().take_while(|file| file.last.number > after).count();
        self.held_after().map(held_files) != self.stored_archived.map(held_files)
    }
}

impl History {
    /// Returns the last transaction that an archiver has confirmed, if there has been an archiver.
    pub fn archived(&self) -> Option<u64> {
        self.index.lock().archived
    }

    pub fn set_archived(&self, number: u64) {
        self.index.lock().archived = Some(number);
    }

    /// Retains everything for an archiver that has not reported on this replica yet.
    pub fn await_archiver(&self) {
        let mut index = self.index.lock();
        if index.limits.unarchived_bytes_max > 0 {
            index.archived.get_or_insert(0);
        }
    }

    pub fn usage(&self) -> HistoryUsage {
        let index = self.index.lock();
        let held = index.files.iter().filter(|file| index.is_held(file));
        HistoryUsage {
            memory_bytes: index.buffer.bytes() as u64,
            disk_bytes: index.files.iter().map(HistoryFile::disk_bytes).sum(),
            unarchived_bytes: held.map(HistoryFile::disk_bytes).sum(),
            unarchived_bytes_max: index.bytes_max(true),
        }
    }

    /// Removes the transactions before a time, and enforces this history's shares of the node. Blocks.
    pub fn enforce_retention(&self, oldest_us: u64, memory_bytes_max: u64, disk_share: DiskShare) {
        self.expire_before(oldest_us);
        let mut index = self.index.lock();
        index.disk_share = disk_share;
        index.shrink_buffer(memory_bytes_max as usize);
        let unused = index.loaded.take_if(|(_, used_at)| self.host.now() > *used_at + HISTORY_LOADED_TTL);
        let needs_flush =
            std::mem::take(&mut index.is_flush_requested) || index.unflushed_bytes as u64 > memory_bytes_max;
        let is_persistent = index.is_persistent;
        drop((index, unused));
        let Some(directory) = self.directory.get().filter(|_| is_persistent) else { return };
        // Eviction does not back off, because it may be what lets writes succeed again.
        let evicted = self.evict_files(directory);
        self.with_backoff(|| {
            evicted?;
            self.store_archived(directory)?;
            if needs_flush { self.flush() } else { Ok(()) }
        });
    }

    fn expire_before(&self, time_us: u64) {
        let mut index = self.index.lock();
        let (held_after, base, last) =
            (index.held_after().unwrap_or(u64::MAX), index.base(), index.buffer.last());
        let is_retained = |position: &Position| position.commit_us >= time_us || position.number > held_after;
        // Whole files expire without being read, even those before a gap.
        let ends = index.files.iter().map(|file| file.last).take_while(|end| end.number <= last.number);
        if let Some(end) = ends.chain([last]).take_while(|end| !is_retained(end)).last() {
            index.expire_through(end);
        }
        if time_us <= index.next_expiry_us || held_after <= base.number {
            return;
        }
        drop(index);
        // After an error, the next call tries again.
        if let Ok(Some((expired, next))) = self.boundary(&is_retained, Io::Allowed) {
            let mut index = self.index.lock();
            // Otherwise this is the edge of a gap, which a peer can fill.
            if !is_retained(&expired) {
                index.expire_through(expired);
            }
            index.next_expiry_us = next.commit_us;
        }
    }

    pub(super) fn evict_files(&self, directory: &HistoryDirectory) -> io::Result<()> {
        let mut index = self.index.lock();
        let (held_after, evicted) = (index.held_after(), index.take_evicted());
        let (missing, settled): (Vec<_>, _) = std::mem::take(&mut index.corrupt)
            .into_iter()
            .partition(|name| parse_name(name).is_some_and(|range| index.lacks(range)));
        index.corrupt = missing;
        drop(index);
        // Only the file that opens the gap is reported.
        if let Some(archived) = held_after
            && evicted.iter().any(|file| (file.base.number..file.last.number).contains(&archived))
        {
            tracing::warn!(
                "{}: evicting the unarchived transactions after {archived}, because they exceed \
                 history.unarchived_bytes_max or the free disk space. The archive will have a gap",
                directory.path
            );
        }
        let corrupt = settled.iter().map(|name| format!("{name}{CORRUPT_SUFFIX}"));
        evicted.iter().map(HistoryFile::name).chain(corrupt).try_for_each(|name| directory.remove(&name))
    }

    fn store_archived(&self, directory: &HistoryDirectory) -> io::Result<()> {
        let index = self.index.lock();
        let Some(archived) = index.is_archived_stale().then(|| index.held_after()) else { return Ok(()) };
        drop(index);
        let mut out = directory.create(ARCHIVED_TEMPORARY)?;
        write_block(&archived, &mut out)?;
        out.finish()?;
        directory.publish(ARCHIVED_TEMPORARY, ARCHIVED)?;
        self.index.lock().stored_archived = archived;
        Ok(())
    }
}
