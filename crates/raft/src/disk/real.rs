//! A disk in the operating system's file system.

use std::fs::{self, File, Permissions};
use std::io::{self, Read};
use std::os::fd::AsFd;
use std::os::unix::fs::{FileExt, MetadataExt, PermissionsExt};
use std::path::Path;
use std::sync::Arc;

use samyama_base::directory::Directory;
use samyama_base::os_usage::file_system;

use super::{Disk, DiskFile};

const PRIVATE_DIRECTORY: u32 = 0o700;

/// Restricts an existing directory to its owner. A shared directory, which has the sticky bit, is left as it is.
pub(crate) fn make_private(directory: &Path) -> io::Result<()> {
    let is_shared = directory.metadata()?.mode() & 0o1000 != 0;
    if is_shared { Ok(()) } else { fs::set_permissions(directory, Permissions::from_mode(PRIVATE_DIRECTORY)) }
}

/// Returns the inode number of a file in a directory, or of `file` itself if the name is empty.
fn inode(file: impl AsFd, name: &str) -> io::Result<u64> {
    use rustix::fs::{AtFlags, fstat, statat};
    // After its timestamps are queried, Linux updates the inode with the next write, which made each fsync 20
    // µs slower.
    #[cfg(target_os = "linux")]
    if let Ok(status) = rustix::fs::statx(&file, name, AtFlags::EMPTY_PATH, rustix::fs::StatxFlags::INO) {
        return Ok(status.stx_ino);
    }
    Ok(if name.is_empty() { fstat(file) } else { statat(file, name, AtFlags::empty()) }?.st_ino)
}

/// A directory in the operating system's file system.
pub struct RealDisk {
    pub(crate) directory: Arc<Directory>,
    /// A write fails if it would leave less free space.
    headroom_bytes: u64,
}

/// The process or system is out of file descriptors. The error kind is `QuotaExceeded`, so that callers retry
/// as they would for a full disk.
#[derive(Debug, thiserror::Error)]
#[error("too many files and sockets are open (process limit: {limit})")]
pub struct OutOfFiles {
    limit: u64,
}

impl OutOfFiles {
    /// Returns whether an error indicates file descriptor exhaustion.
    pub fn is(error: &io::Error) -> bool {
        error.get_ref().is_some_and(|inner| inner.is::<OutOfFiles>())
    }

    /// Converts a file descriptor exhaustion error to this type. Other errors pass through.
    pub(crate) fn classify(error: io::Error) -> io::Error {
        use rustix::io::Errno;
        match Errno::from_io_error(&error) {
            Some(Errno::MFILE | Errno::NFILE) => {
                let limit = rustix::process::getrlimit(rustix::process::Resource::Nofile).current;
                io::Error::new(io::ErrorKind::QuotaExceeded, OutOfFiles { limit: limit.unwrap_or(u64::MAX) })
            }
            _ => error,
        }
    }
}

impl RealDisk {
    /// Opens the directory and creates it if it does not exist.
    ///
    /// # Errors
    /// When the directory cannot be created.
    pub fn new(directory: &Path) -> io::Result<Self> {
        Ok(Self::of(Arc::new(Directory::create(directory)?)))
    }

    pub(crate) fn of(directory: Arc<Directory>) -> Self {
        Self { directory, headroom_bytes: 0 }
    }

    /// Treats the disk as full while it has less free space than this.
    pub(crate) fn with_headroom(self, headroom_bytes: u64) -> Self {
        Self { headroom_bytes, ..self }
    }
}

impl Disk for RealDisk {
    fn open(&self, name: &str) -> io::Result<Arc<dyn DiskFile>> {
        let file = self.directory.open_or_create(name).map_err(OutOfFiles::classify)?;
        let (inode, directory) = (inode(&file, "")?, Arc::clone(&self.directory));
        Ok(Arc::new(RealFile { file, inode, directory, headroom_bytes: self.headroom_bytes }))
    }

    /// Needs no write permission.
    fn read(&self, name: &str) -> io::Result<Vec<u8>> {
        let mut bytes = Vec::new();
        self.directory.open(name).map_err(OutOfFiles::classify)?.read_to_end(&mut bytes)?;
        Ok(bytes)
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        self.directory.rename(from, to)
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        self.directory.remove(name)
    }

    fn sync_directory(&self) -> io::Result<()> {
        self.directory.sync()
    }

    fn list(&self) -> io::Result<Vec<String>> {
        let names = self.directory.list().map_err(OutOfFiles::classify)?;
        Ok(names.into_iter().filter_map(|name| name.into_os_string().into_string().ok()).collect())
    }

    fn describe(&self, name: &str) -> String {
        self.directory.path().join(name).display().to_string()
    }
}

struct RealFile {
    file: File,
    inode: u64,
    directory: Arc<Directory>,
    headroom_bytes: u64,
}

impl RealFile {
    /// Appends zeros up to offset `until`, for file systems that cannot reserve space: overwriting zeros that
    /// are on disk needs no new space either.
    fn append_zeros(&self, until: u64) -> io::Result<()> {
        let mut at = self.len()?;
        while at < until {
            let chunk = vec![0; (until - at).min(1 << 20) as usize];
            self.write_all_at(&chunk, at)?;
            at += chunk.len() as u64;
        }
        self.sync_data()
    }
}

impl DiskFile for RealFile {
    fn read_exact_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<()> {
        self.file.read_exact_at(buffer, offset)
    }

    fn write_all_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        if self.headroom_bytes > 0
            && let Some(disk) = file_system(&self.directory)
            && disk.free_bytes < self.headroom_bytes + bytes.len() as u64
        {
            return Err(io::Error::new(
                io::ErrorKind::StorageFull,
                "the remaining space is reserved for the log",
            ));
        }
        self.file.write_all_at(bytes, offset)
    }

    fn sync_data(&self) -> io::Result<()> {
        self.file.sync_data()
    }

    #[cfg(not(target_os = "linux"))]
    fn reserve(&self, bytes: u64) -> io::Result<()> {
        self.append_zeros(bytes)
    }

    #[cfg(target_os = "linux")]
    fn reserve(&self, bytes: u64) -> io::Result<()> {
        let keep = rustix::fs::FallocateFlags::KEEP_SIZE;
        match rustix::io::retry_on_intr(|| rustix::fs::fallocate(&self.file, keep, 0, bytes)) {
            Ok(()) => Ok(()),
            Err(rustix::io::Errno::OPNOTSUPP | rustix::io::Errno::NOSYS) => self.append_zeros(bytes),
            Err(error) => Err(error.into()),
        }
    }

    fn check_name(&self, name: &str) -> io::Result<()> {
        match inode(&*self.directory, name) {
            Ok(found) if found == self.inode => Ok(()),
            Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
            _ => Err(io::Error::new(
                io::ErrorKind::NotFound,
                "a log file was deleted while the node was running, or renamed",
            )),
        }
    }

    fn len(&self) -> io::Result<u64> {
        Ok(self.file.metadata()?.len())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::is_no_space;

    #[test]
    fn a_write_must_leave_the_headroom_free() -> io::Result<()> {
        let directory = tempfile::tempdir()?;
        let write = |headroom_bytes| {
            RealDisk::new(directory.path())?.with_headroom(headroom_bytes).open("file")?.write_all_at(b"x", 0)
        };
        assert!(write(u64::MAX / 2).is_err_and(|error| is_no_space(&error)));
        write(1)
    }
}
