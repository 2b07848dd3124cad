//! A disk in the operating system's file system.

use std::fs::{self, DirBuilder, File, Permissions};
use std::io;
use std::os::unix::fs::{DirBuilderExt, FileExt, MetadataExt, OpenOptionsExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::{Disk, DiskFile};

const PRIVATE_DIRECTORY: u32 = 0o700;
const PRIVATE_FILE: u32 = 0o600;

/// Creates a directory and its missing parents, for their owner alone.
pub(crate) fn create_private_directory(path: &Path) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(PRIVATE_DIRECTORY).create(path)
}

/// Restricts an existing directory to its owner. A shared directory, which has the sticky bit, is left as it is.
pub(crate) fn make_private(directory: &Path) -> io::Result<()> {
    let is_shared = directory.metadata()?.mode() & 0o1000 != 0;
    if is_shared { Ok(()) } else { fs::set_permissions(directory, Permissions::from_mode(PRIVATE_DIRECTORY)) }
}

/// Opens a file for reading and writing. Creates it for its owner alone if it does not exist.
pub(crate) fn open_private(path: &Path) -> io::Result<File> {
    File::options().read(true).write(true).create(true).truncate(false).mode(PRIVATE_FILE).open(path)
}

fn link_count(file: &File) -> io::Result<u64> {
    // After a query of its times, Linux updates the inode with the next write, which made each fsync 20 µs slower.
    #[cfg(target_os = "linux")]
    if let Ok(status) =
        rustix::fs::statx(file, "", rustix::fs::AtFlags::EMPTY_PATH, rustix::fs::StatxFlags::NLINK)
    {
        return Ok(status.stx_nlink.into());
    }
    Ok(file.metadata()?.nlink())
}

/// See [`DiskFile::check_not_deleted`].
pub(crate) fn check_not_deleted(file: &File) -> io::Result<()> {
    match link_count(file)? {
        0 => Err(io::Error::new(
            io::ErrorKind::NotFound,
            "a file of the log was deleted while the node was running",
        )),
        _ => Ok(()),
    }
}

/// A directory in the operating system's file system.
pub struct RealDisk {
    path: PathBuf,
    /// The directory itself. It stays open, so that it can be synced when no further file can be opened.
    directory: File,
}

/// The error when the process, or the machine, has as many files and sockets open as it may. Its kind is
/// `QuotaExceeded`, so that whoever can wait until a disk has room also waits until a file can be opened.
#[derive(Debug, thiserror::Error)]
#[error("too many files and sockets are open (limit of the process: {limit})")]
pub struct OutOfFiles {
    limit: u64,
}

impl OutOfFiles {
    /// Returns whether an error says that no file could be opened for lack of a free descriptor.
    pub fn is(error: &io::Error) -> bool {
        error.get_ref().is_some_and(|inner| inner.is::<OutOfFiles>())
    }

    /// Returns the error of the system, or this one in its place.
    fn recognise(error: io::Error) -> io::Error {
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
        create_private_directory(directory)?;
        if let Some(parent) = directory.parent().filter(|parent| !parent.as_os_str().is_empty()) {
            File::open(parent)?.sync_all()?;
        }
        Ok(RealDisk { path: directory.to_owned(), directory: File::open(directory)? })
    }
}

impl Disk for RealDisk {
    fn open(&self, name: &str) -> io::Result<Arc<dyn DiskFile>> {
        let file = open_private(&self.path.join(name)).map_err(OutOfFiles::recognise)?;
        Ok(Arc::new(RealFile(file)))
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        fs::rename(self.path.join(from), self.path.join(to))
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        fs::remove_file(self.path.join(name))
    }

    fn sync_directory(&self) -> io::Result<()> {
        self.directory.sync_all()
    }

    fn list(&self) -> io::Result<Vec<String>> {
        let mut names = Vec::new();
        for entry in fs::read_dir(&self.path).map_err(OutOfFiles::recognise)? {
            names.extend(entry?.file_name().into_string());
        }
        names.sort();
        Ok(names)
    }

    fn describe(&self, name: &str) -> String {
        self.path.join(name).display().to_string()
    }
}

struct RealFile(File);

impl RealFile {
    /// Appends zeros up to offset `until`, for file systems that cannot reserve space: overwriting zeros that
    /// are on disk needs no new space either.
    fn append_zeros(&self, until: u64) -> io::Result<()> {
        let mut at = self.len()?;
        while at < until {
            let piece = vec![0; (until - at).min(1 << 20) as usize];
            self.write_all_at(&piece, at)?;
            at += piece.len() as u64;
        }
        self.sync_data()
    }
}

impl DiskFile for RealFile {
    fn read_exact_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<()> {
        self.0.read_exact_at(buffer, offset)
    }

    fn write_all_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        self.0.write_all_at(bytes, offset)
    }

    fn sync_data(&self) -> io::Result<()> {
        self.0.sync_data()
    }

    #[cfg(not(target_os = "linux"))]
    fn reserve(&self, bytes: u64) -> io::Result<()> {
        self.append_zeros(bytes)
    }

    #[cfg(target_os = "linux")]
    fn reserve(&self, bytes: u64) -> io::Result<()> {
        let keep = rustix::fs::FallocateFlags::KEEP_SIZE;
        match rustix::io::retry_on_intr(|| rustix::fs::fallocate(&self.0, keep, 0, bytes)) {
            Ok(()) => Ok(()),
            Err(rustix::io::Errno::OPNOTSUPP | rustix::io::Errno::NOSYS) => self.append_zeros(bytes),
            Err(error) => Err(error.into()),
        }
    }

    fn check_not_deleted(&self) -> io::Result<()> {
        check_not_deleted(&self.0)
    }

    fn len(&self) -> io::Result<u64> {
        Ok(self.0.metadata()?.len())
    }
}
