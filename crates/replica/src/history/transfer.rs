//! Copies history files to a member, so that cursors are valid there too: before it installs a snapshot, and
//! whenever its history begins later than retention requires.

use std::io::{self, Write};
use std::sync::Arc;
use std::time::{Duration, Instant};

use samyama_raft::HistoryFiles;
use samyama_raft::disk::{DiskFile, FileWriter, is_corruption};

use super::History;
use super::directory::HistoryDirectory;
use super::file::{HistoryFile, file_name, parse_name};
use super::index::HistoryIndex;

const RECEIVING: &str = "receive.tmp";
/// A transfer without a chunk for this long was abandoned.
const CHUNK_TIMEOUT: Duration = Duration::from_secs(10);

pub(super) struct IncomingFile {
    name: String,
    received_bytes: u64,
    out: FileWriter,
    last_chunk_at: Instant,
}

impl HistoryFiles for History {
    fn list(&self) -> Vec<String> {
        let index = self.index.lock();
        let needed = index
            .files
            .iter()
            .filter(|file| file.last.number > index.base().number && file.base.number < index.checkpointed);
        needed.map(HistoryFile::name).collect()
    }

    fn lost(&self) -> Option<String> {
        // A second sender would abort the transfer in progress.
        let last_chunk_at = self.incoming.try_lock()?.as_ref().map(|file| file.last_chunk_at);
        if last_chunk_at.is_some_and(|at| self.host.now() < at + CHUNK_TIMEOUT) {
            return None;
        }
        let index = self.index.lock();
        let range = (index.expired.number, index.base().number);
        (index.lacks(range) && !index.is_full()).then(|| file_name(range))
    }

    fn offer(&self, name: &str) -> Vec<String> {
        let ((base, last), mut index) = (parse_name(name).unwrap_or_default(), self.index.lock());
        index.is_flush_requested |= last > index.flushed;
        index
            .files
            .iter()
            .rev()
            .filter(|file| file.last.number > base && file.base.number < last)
            .map(HistoryFile::name)
            .collect()
    }

    fn open(&self, name: &str) -> io::Result<Option<Arc<dyn DiskFile>>> {
        self.open_file(name)
    }

    fn receive(&self, name: &str, offset: u64, total: u64, data: &[u8]) -> io::Result<u64> {
        let range = parse_name(name).ok_or_else(|| io::Error::other("invalid history file name"))?;
        let Some(directory) = self.directory.get().filter(|_| self.index.lock().lacks(range)) else {
            return Ok(total);
        };
        let mut incoming = self.incoming.lock();
        let continued = incoming.take_if(|file| file.name == name && file.received_bytes == offset);
        if continued.is_none() && offset > 0 {
            return Err(io::Error::other("history chunk out of order: restart the transfer"));
        }
        *incoming = None;
        let append = || {
            let last_chunk_at = self.host.now();
            let mut file = match continued {
                Some(file) => IncomingFile { last_chunk_at, ..file },
                None => {
                    let out = directory.create(RECEIVING)?;
                    IncomingFile { name: name.into(), received_bytes: 0, out, last_chunk_at }
                }
            };
            file.out.write_all(data)?;
            file.received_bytes += data.len() as u64;
            if file.received_bytes < total {
                return Ok(incoming.insert(file).received_bytes);
            }
            self.adopt(directory, file).map(|()| total)
        };
        // Report the original error, not a cleanup error.
        append().inspect_err(|_| drop(directory.remove(RECEIVING)))
    }

    fn close(&self) {
        History::close(self);
    }
}

impl HistoryIndex {
    /// The buffer does not count, because it is lost if the node crashes once it has the snapshot.
    pub(super) fn lacks(&self, (base, last): (u64, u64)) -> bool {
        let start = self.contiguous_from(last).map_or(last, |start| start.number);
        self.is_persistent && start > base.max(self.expired.number)
    }
}

impl History {
    fn adopt(
        &self,
        directory: &HistoryDirectory,
        IncomingFile { name, out, .. }: IncomingFile,
    ) -> io::Result<()> {
        match HistoryFile::read_header(&*out.finish()?, &name) {
            Ok(file) => {
                directory.publish(RECEIVING, &name)?;
                let mut index = self.index.lock();
                index.insert(file);
                index.next_expiry_us = 0;
                drop(index);
                self.evict_files(directory)
            }
            // A shorter history is better than a member that can never catch up.
            Err(error) if is_corruption(&error) => {
                tracing::error!("the received history file {name} is corrupt: {error}");
                directory.remove(RECEIVING)
            }
            Err(error) => Err(error),
        }
    }
}
