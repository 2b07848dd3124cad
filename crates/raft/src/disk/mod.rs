//! The disk abstraction: a flat directory of files. It is a trait, so that a simulation can run the real log
//! on a disk that loses unsynced writes.

#[cfg(test)]
pub(crate) mod crash_model;
pub(crate) mod instrumented;
#[cfg(test)]
pub(crate) mod memory_fs;
mod reader;
pub(crate) mod real;
pub(crate) mod sync_marker;
mod writer;

use std::io;
use std::sync::Arc;

use borsh::BorshDeserialize;
pub(crate) use reader::{FileReader, PacedReader};
pub use real::{OutOfFiles, RealDisk};
use samyama_bytes::open_envelope;
pub use writer::FileWriter;

/// A directory. File names are plain, without separators.
pub trait Disk: Send + Sync + 'static {
    /// Opens a file for reading and writing. Creates it if it does not exist.
    fn open(&self, name: &str) -> io::Result<Arc<dyn DiskFile>>;
    /// Returns the whole content of an existing file.
    fn read(&self, name: &str) -> io::Result<Vec<u8>> {
        let file = self.open(name)?;
        let mut bytes = vec![0; file.len()? as usize];
        file.read_exact_at(&mut bytes, 0)?;
        Ok(bytes)
    }
    /// Renames a file atomically. The new name is durable only after [`Disk::sync_directory`].
    fn rename(&self, from: &str, to: &str) -> io::Result<()>;
    fn remove(&self, name: &str) -> io::Result<()>;
    /// Makes creations, renames and removals durable.
    fn sync_directory(&self) -> io::Result<()>;
    /// Returns the names of all files, in ascending order.
    fn list(&self) -> io::Result<Vec<String>>;
    /// Returns the file name to show in messages.
    fn describe(&self, name: &str) -> String;
}

/// The directories that a group uses.
#[derive(Clone)]
pub struct Disks {
    /// The data directory itself, which all groups share. It holds the node's identity and its known peers.
    pub root: Arc<dyn Disk>,
    /// The log of the group.
    pub log: Arc<dyn Disk>,
    /// The snapshots of the group.
    pub snapshots: Arc<dyn Disk>,
}

/// An open file. It keeps no position, because all offsets are absolute, so it can be shared.
pub trait DiskFile: Send + Sync + 'static {
    /// Fills `buffer`. Reading past the end of the file fails with `UnexpectedEof`.
    fn read_exact_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<()>;
    fn write_all_at(&self, bytes: &[u8], offset: u64) -> io::Result<()>;
    /// Makes the written bytes durable (`fdatasync`). A failure is fatal: the file's content is then unknown.
    fn sync_data(&self) -> io::Result<()>;
    /// Reserves space, so that writes below offset `bytes` cannot fail because the disk is full. The content
    /// and the length of the file stay the same, or zeros are appended.
    fn reserve(&self, bytes: u64) -> io::Result<()>;
    fn len(&self) -> io::Result<u64>;
    fn is_empty(&self) -> io::Result<bool> {
        Ok(self.len()? == 0)
    }
    /// Fails if the file no longer has this name. Writes to such a file succeed, but a restart does not find them.
    /// No other program can delete or rename the files of a simulated disk.
    fn check_name(&self, _name: &str) -> io::Result<()> {
        Ok(())
    }
}

/// Writes a small file atomically: writes it under a temporary name, syncs it, renames it, and syncs the
/// directory.
///
/// # Errors
/// Any I/O error. The old content, if any, is preserved.
pub fn write_atomically(disk: &dyn Disk, name: &str, bytes: &[u8]) -> io::Result<()> {
    let temporary = format!("{name}.tmp");
    if disk.list()?.contains(&temporary) {
        disk.remove(&temporary)?;
    }
    let file = disk.open(&temporary)?;
    file.write_all_at(bytes, 0)?;
    file.sync_data()?;
    disk.rename(&temporary, name)?;
    disk.sync_directory()
}

/// A write of this size is atomic.
pub(crate) const SECTOR_BYTES: usize = 512;

/// Like [`write_atomically`]. On a full disk, where a node still appends to its preallocated log, it overwrites a file of
/// the same size in place, if that fits into a sector.
pub(crate) fn replace_small_file(disk: &dyn Disk, name: &str, bytes: &[u8]) -> io::Result<()> {
    let can_overwrite = || -> io::Result<bool> {
        let exists = disk.list()?.iter().any(|listed| listed == name);
        Ok(exists && bytes.len() <= SECTOR_BYTES && disk.open(name)?.len()? == bytes.len() as u64)
    };
    match write_atomically(disk, name, bytes) {
        Err(error) if is_no_space(&error) && can_overwrite()? => {
            let file = disk.open(name)?;
            file.write_all_at(bytes, 0)?;
            file.sync_data()?;
            // An interrupted write may have renamed it.
            disk.sync_directory()
        }
        written => written,
    }
}

/// Returns the size of all files of a directory.
pub(crate) fn directory_bytes(disk: &dyn Disk) -> io::Result<u64> {
    // A volume of its own has `lost+found`.
    let bytes = |name: &String| match disk.open(name) {
        Err(error) if error.kind() == io::ErrorKind::IsADirectory => Ok(0),
        file => file?.len(),
    };
    disk.list()?.iter().map(bytes).sum()
}

/// Reads a small file with one value in an envelope. Returns the default if it is missing, and None if it is corrupt.
pub(crate) fn read_value<T: BorshDeserialize + Default>(
    disk: &dyn Disk,
    name: &str,
    magic: &[u8; 8],
    version: u16,
) -> io::Result<Option<T>> {
    if !disk.list()?.iter().any(|listed| listed == name) {
        return Ok(Some(T::default()));
    }
    let bytes = disk.read(name)?;
    Ok(open_envelope(magic, version, &bytes).ok().and_then(|content| borsh::from_slice(content).ok()))
}

/// Returns whether a call failed for lack of space or file descriptors ([`OutOfFiles`]), and so is retryable.
pub fn is_no_space(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded)
}

/// Returns whether an error is about a file's content, so that a retry cannot help.
pub fn is_corruption(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::InvalidData | io::ErrorKind::UnexpectedEof)
}
