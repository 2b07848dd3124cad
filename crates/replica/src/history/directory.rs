//! The directory of a history. Readers, the flush, retention and transfers use it concurrently.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;

use parking_lot::Mutex;
use samyama_raft::disk::{Disk, DiskFile, FileWriter};

pub(super) const TEMPORARY_SUFFIX: &str = ".tmp";
/// Marks a corrupt file until its transactions are fetched again or expire.
pub(super) const CORRUPT_SUFFIX: &str = ".corrupt";

enum State {
    Open(Arc<dyn Disk>),
    /// The directory may have been deleted or reopened. These files remain readable.
    Closed(BTreeMap<String, Arc<dyn DiskFile>>),
}

/// Names are opened and changed only under the lock, which is not held during a read, write or sync.
pub(super) struct HistoryDirectory {
    state: Mutex<State>,
    /// For messages.
    pub path: String,
}

impl HistoryDirectory {
    pub fn new(disk: Arc<dyn Disk>) -> Self {
        Self { path: disk.describe(""), state: Mutex::new(State::Open(disk)) }
    }

    fn with_disk<T>(&self, work: impl FnOnce(&Arc<dyn Disk>) -> io::Result<T>) -> io::Result<T> {
        match &*self.state.lock() {
            State::Open(disk) => work(disk),
            State::Closed(_) => Err(io::Error::other("the database was closed")),
        }
    }

    /// Opens a file if it still `exists`, because opening an evicted file would create it.
    pub fn open(&self, name: &str, exists: impl FnOnce() -> bool) -> io::Result<Option<Arc<dyn DiskFile>>> {
        match &*self.state.lock() {
            State::Open(disk) => exists().then(|| disk.open(name)).transpose(),
            State::Closed(pinned) => Ok(pinned.get(name).cloned()),
        }
    }

    /// Creates an empty file, replacing any existing one.
    pub fn create(&self, temporary: &str) -> io::Result<FileWriter> {
        self.remove(temporary)?;
        self.with_disk(|disk| disk.open(temporary)).map(FileWriter::new)
    }

    /// Durably renames a synced file.
    pub fn publish(&self, temporary: &str, name: &str) -> io::Result<()> {
        self.with_disk(|disk| disk.rename(temporary, name).map(|()| Arc::clone(disk)))?.sync_directory()
    }

    pub fn remove(&self, name: &str) -> io::Result<()> {
        match self.with_disk(|disk| disk.remove(name)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            removed => removed,
        }
    }

    /// Prevents further changes, and keeps only the `pinned` files readable.
    pub fn close(&self, pinned: impl FnOnce() -> Vec<String>) {
        let mut state = self.state.lock();
        let open = |name: String| match &*state {
            State::Open(disk) => Some((name.clone(), disk.open(&name).ok()?)),
            State::Closed(files) => Some((name.clone(), Arc::clone(files.get(&name)?))),
        };
        *state = State::Closed(pinned().into_iter().filter_map(open).collect());
    }
}
