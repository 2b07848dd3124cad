//! Opens and closes the files of a history, and writes its buffer to them.

use std::io;
use std::sync::Arc;

use parking_lot::MutexGuard;
use samyama_raft::disk::{Disk, DiskFile, is_corruption};

use super::History;
use super::directory::{CORRUPT_SUFFIX, HistoryDirectory, TEMPORARY_SUFFIX};
use super::file::{HistoryFile, parse_name};
use super::index::HistoryIndex;
use super::retention::{ARCHIVED, read_archived};
use super::segment::HistorySegment;
use crate::limits::{
    HISTORY_BACKLOG_FILES_MAX, HISTORY_FILE_BYTES, HISTORY_PINNED_FILES_MAX, HISTORY_RETRY_DELAY,
};

const FLUSHING: &str = "flush.tmp";

impl HistoryIndex {
    /// Retention deletes whole files, so a small history has smaller ones.
    fn file_bytes_target(&self) -> usize {
        ((self.limits.bytes_max / 8) as usize).clamp(*HISTORY_FILE_BYTES.start(), *HISTORY_FILE_BYTES.end())
    }
}

impl History {
    /// Finds the files. Must be called after the snapshot is installed and before the log is replayed.
    pub(crate) fn open_directory(&self, disk: Arc<dyn Disk>) -> io::Result<()> {
        self.directory.get_or_init(|| HistoryDirectory::new(Arc::clone(&disk)));
        let (names, last, is_enabled) = (disk.list()?, self.last().number, self.is_enabled());
        for name in &names {
            match parse_name(name) {
                // Only the log determines what follows the snapshot.
                Some((base, _)) if base >= last || !is_enabled => disk.remove(name)?,
                Some(_) => match HistoryFile::read_header(&*disk.open(name)?, name) {
                    Ok(file) => self.index.lock().insert(file),
                    Err(error) if is_corruption(&error) => self.discard_corrupt(name, &error),
                    Err(error) => return Err(error),
                },
                None if name.ends_with(TEMPORARY_SUFFIX) => disk.remove(name)?,
                None => self.index.lock().corrupt.extend(name.strip_suffix(CORRUPT_SUFFIX).map(String::from)),
            }
        }
        if !names.is_empty() {
            disk.sync_directory()?;
        }
        let stored = names.iter().any(|name| name == ARCHIVED).then(|| read_archived(&*disk)).transpose()?;
        let mut index = self.index.lock();
        index.archived = stored.unwrap_or(index.archived);
        (index.stored_archived, index.is_persistent) = (stored.flatten(), is_enabled);
        index.relink();
        Ok(())
    }

    pub(super) fn open_file(&self, name: &str) -> io::Result<Option<Arc<dyn DiskFile>>> {
        let exists = || parse_name(name).is_some_and(|range| self.index.lock().has_file(range));
        self.directory.get().map_or(Ok(None), |directory| directory.open(name, exists))
    }

    pub(super) fn discard_corrupt(&self, name: &str, error: &io::Error) {
        let Some(directory) = self.directory.get() else { return };
        tracing::error!(
            "{}{name} is corrupt: {error}. It will be fetched from another member, if there is one. Check the disk",
            directory.path
        );
        // If this fails, the file is found to be corrupt again after a restart.
        drop(directory.publish(name, &format!("{name}{CORRUPT_SUFFIX}")));
        self.index.lock().corrupt.push(name.into());
    }

    /// Releases the directory. The newest unarchived files stay readable, even if the database is dropped.
    pub(crate) fn close(&self) {
        let pinned = || {
            let mut index = self.index.lock();
            let archived = index.archived.unwrap_or(u64::MAX);
            index.files.retain(|file| file.last.number > archived);
            let excess = index.files.len().saturating_sub(HISTORY_PINNED_FILES_MAX);
            index.files.drain(..excess);
            (index.is_persistent, index.loaded) = (false, None);
            index.relink();
            index.files.iter().map(HistoryFile::name).collect()
        };
        self.directory.get().inspect(|directory| directory.close(pinned));
        *self.incoming.lock() = None;
    }

    /// Frees what a closed history has kept for the archiver.
    pub fn release(&self) {
        self.index.lock().archived = None;
        self.close();
        self.index.lock().shrink_buffer(0);
    }

    pub(super) fn schedule_flush(self: &Arc<Self>, mut index: MutexGuard<'_, HistoryIndex>) {
        if index.unflushed_bytes < index.file_bytes_target()
            || index.scheduled_flush.strong_count() > 0
            || self.is_backing_off(&index)
        {
            return;
        }
        let scheduled = Arc::new(());
        index.scheduled_flush = Arc::downgrade(&scheduled);
        drop(index);
        let history = Arc::clone(self);
        self.host.spawn_background(Box::new(move || {
            history.with_backoff(|| history.flush());
            let index = history.index.lock();
            drop(scheduled);
            if index.is_persistent {
                history.schedule_flush(index);
            }
        }));
    }

    /// Returns whether the files have fallen so far behind that [`History::throttle`] would block.
    pub(crate) fn is_backlogged(&self) -> bool {
        let index = self.index.lock();
        let limit = (HISTORY_BACKLOG_FILES_MAX * HISTORY_FILE_BYTES.end())
            .min(index.limits.memory_bytes_max as usize);
        index.is_persistent && index.unflushed_bytes > limit
    }

    /// Bounds the buffer by making the apply loop wait for the disk.
    pub(crate) fn throttle(&self) {
        if self.is_backlogged() {
            self.throttling.step(|| self.with_backoff(|| self.flush()));
        }
    }

    fn is_backing_off(&self, index: &HistoryIndex) -> bool {
        index.retry_at.is_some_and(|at| self.host.now() < at)
    }

    /// Runs a write unless one has just failed. A failure loses nothing, because the log has the records.
    pub(super) fn with_backoff(&self, write: impl FnOnce() -> io::Result<()>) {
        if self.is_backing_off(&self.index.lock()) {
            return;
        }
        if let Err(error) = write()
            && self.index.lock().is_persistent
        {
            tracing::error!(
                "could not update the history files; retrying in {HISTORY_RETRY_DELAY:?}: {error}"
            );
            self.index.lock().retry_at = Some(self.host.now() + HISTORY_RETRY_DELAY);
        }
    }

    /// Makes all records durable. Blocks.
    pub(crate) fn flush(&self) -> io::Result<()> {
        let Some(directory) = self.directory.get() else { return Ok(()) };
        let _flushing = self.flushing.lock();
        let mut index = self.index.lock();
        let after = index.flushed.max(index.expired.number);
        let (segments, bytes) = (index.buffer.seal_after(after), std::mem::take(&mut index.unflushed_bytes));
        drop(index);
        if segments.is_empty() {
            return Ok(());
        }
        let file = write_file(directory, &segments).map_err(|error| {
            self.index.lock().unflushed_bytes += bytes;
            self.index.lock().is_suspect = is_corruption(&error);
            // Report the original error, not a cleanup error.
            drop(directory.remove(FLUSHING));
            io::Error::new(error.kind(), format!("{}{FLUSHING}: {error}", directory.path))
        })?;
        let mut index = self.index.lock();
        index.insert(file);
        index.flushed = index.flushed.max(file.last.number);
        drop(index);
        self.evict_files(directory)
    }
}

fn write_file(directory: &HistoryDirectory, segments: &[HistorySegment]) -> io::Result<HistoryFile> {
    let mut out = directory.create(FLUSHING)?;
    let file = HistoryFile::write(segments, &mut out)?;
    out.finish()?;
    directory.publish(FLUSHING, &file.name())?;
    Ok(file)
}
