//! File access relative to an open directory.
//!
//! A path can later resolve to a different directory: the process changes its working directory, the
//! directory is renamed, or a symbolic link gets a new target. A descriptor cannot, so a node resolves the
//! path of its data directory only once.

use std::ffi::OsStr;
use std::fs::{File, Permissions};
use std::io;
use std::os::fd::{AsFd, AsRawFd, BorrowedFd};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};

use rustix::fs::{self, AtFlags, CWD, FileType, Mode, OFlags};
use rustix::io::{Errno, retry_on_intr};

/// Opens `/dev/null` in place of each closed standard stream. Otherwise the next file would get that
/// descriptor, and whatever the process prints would overwrite its content.
pub fn reserve_standard_streams() {
    while let Ok(null) = fs::open("/dev/null", OFlags::RDWR, Mode::empty())
        && null.as_raw_fd() <= 2
    {
        std::mem::forget(null);
    }
}

/// An open directory. Names are relative paths. New files and directories are private to their owner under any umask.
#[derive(Debug)]
pub struct Directory {
    file: File,
    path: PathBuf,
}

impl Directory {
    /// Opens a directory. Creates it and its parents if they are missing, and makes its name durable.
    pub fn create(path: &Path) -> io::Result<Self> {
        if let Some(parent) = parent_of(path).filter(|parent| !parent.exists()) {
            Self::create(parent)?;
        }
        Ok(Self { file: create_directory_at(CWD, path)?, path: path.to_owned() })
    }

    /// Like [`Self::create`] for a subdirectory, whose parent must exist.
    pub fn create_directory(&self, name: impl AsRef<Path>) -> io::Result<Self> {
        Ok(Self { file: create_directory_at(self.as_fd(), name.as_ref())?, path: self.path.join(name) })
    }

    pub fn open_directory(&self, name: impl AsRef<Path>) -> io::Result<Self> {
        Ok(Self {
            file: open_at(self.as_fd(), name.as_ref(), OFlags::DIRECTORY)?,
            path: self.path.join(name),
        })
    }

    /// Returns the path at the time of opening, for messages.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Returns a path for libraries that open files by name. With `/proc`, it follows the directory while this value exists.
    pub fn pinned_path(&self) -> PathBuf {
        let pinned = PathBuf::from(format!("/proc/self/fd/{}", self.file.as_raw_fd()));
        if pinned.exists() { pinned } else { self.path.clone() }
    }

    /// Opens an existing file for reading.
    pub fn open(&self, name: impl AsRef<Path>) -> io::Result<File> {
        open_at(self.as_fd(), name.as_ref(), OFlags::RDONLY)
    }

    /// Opens a file for reading and writing, and creates it if it is missing.
    pub fn open_or_create(&self, name: impl AsRef<Path>) -> io::Result<File> {
        let file = open_at(self.as_fd(), name.as_ref(), OFlags::RDWR | OFlags::CREATE)?;
        let mode = file.metadata()?.mode();
        if mode & 0o600 != 0o600 {
            file.set_permissions(Permissions::from_mode(mode | 0o600))?;
        }
        Ok(file)
    }

    /// Creates a file without a name, which disappears when it is closed.
    pub fn temporary_file(&self) -> io::Result<File> {
        static COUNT: AtomicU64 = AtomicU64::new(0);
        #[cfg(target_os = "linux")]
        if let Ok(file) = open_at(self.as_fd(), Path::new("."), OFlags::RDWR | OFlags::TMPFILE) {
            return Ok(file);
        }
        let name = format!(".temporary-{}", COUNT.fetch_add(1, Ordering::Relaxed));
        let file = self.open_or_create(&name)?;
        self.remove(name)?;
        Ok(file)
    }

    pub fn rename(&self, from: impl AsRef<Path>, to: impl AsRef<Path>) -> io::Result<()> {
        Ok(fs::renameat(self, from.as_ref(), self, to.as_ref())?)
    }

    pub fn remove(&self, name: impl AsRef<Path>) -> io::Result<()> {
        Ok(fs::unlinkat(self, name.as_ref(), AtFlags::empty())?)
    }

    /// Removes a file, or a directory with its content, if it exists. Does not follow symbolic links.
    pub fn remove_all(&self, name: &Path) -> io::Result<()> {
        let remove = || {
            let mode = fs::statat(self, name, AtFlags::SYMLINK_NOFOLLOW)?.st_mode;
            if FileType::from_raw_mode(mode) != FileType::Directory {
                return self.remove(name);
            }
            let inner = self.open_directory(name)?;
            inner.list()?.iter().try_for_each(|entry| inner.remove_all(entry))?;
            Ok(fs::unlinkat(self, name, AtFlags::REMOVEDIR)?)
        };
        remove().or_else(|error| if error.kind() == io::ErrorKind::NotFound { Ok(()) } else { Err(error) })
    }

    /// Returns the names of the entries, sorted.
    pub fn list(&self) -> io::Result<Vec<PathBuf>> {
        let mut names = Vec::new();
        for entry in fs::Dir::read_from(self)? {
            match entry?.file_name().to_bytes() {
                b"." | b".." => {}
                name => names.push(PathBuf::from(OsStr::from_bytes(name))),
            }
        }
        names.sort();
        Ok(names)
    }

    /// Makes the names of the entries durable.
    pub fn sync(&self) -> io::Result<()> {
        self.file.sync_all()
    }
}

impl AsFd for Directory {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.file.as_fd()
    }
}

fn parent_of(path: &Path) -> Option<&Path> {
    path.parent().filter(|parent| !parent.as_os_str().is_empty())
}

fn open_at(base: BorrowedFd<'_>, name: &Path, flags: OFlags) -> io::Result<File> {
    reserve_standard_streams();
    Ok(retry_on_intr(|| fs::openat(base, name, flags | OFlags::CLOEXEC, Mode::RUSR | Mode::WUSR))?.into())
}

fn create_directory_at(base: BorrowedFd<'_>, name: &Path) -> io::Result<File> {
    match fs::mkdirat(base, name, Mode::RWXU) {
        Ok(()) => {
            let mode = Mode::from_raw_mode(fs::statat(base, name, AtFlags::empty())?.st_mode);
            if !mode.contains(Mode::RWXU) {
                fs::chmodat(base, name, mode | Mode::RWXU, AtFlags::empty())?;
            }
        }
        Err(Errno::EXIST) => {}
        Err(error) => return Err(error.into()),
    }
    open_at(base, parent_of(name).unwrap_or(Path::new(".")), OFlags::DIRECTORY)?.sync_all()?;
    open_at(base, name, OFlags::DIRECTORY)
}
