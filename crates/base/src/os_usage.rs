//! Process and disk usage.

use rustix::fs::{AtFlags, statat};
use rustix::time::{ClockId, clock_gettime};

use crate::directory::Directory;
use crate::os_memory::ProcessMemory;

#[derive(Clone, Copy, Debug, Default)]
pub struct Usage {
    pub resident_bytes: u64,
    pub open_fds: u64,
    /// The CPU time of the process, in microseconds.
    pub cpu_us: u64,
}

pub fn measure() -> Usage {
    let resident_bytes = ProcessMemory::open(None).read().unwrap_or_default().total_bytes;
    let cpu = clock_gettime(ClockId::ProcessCPUTime);
    // Reading the directory uses one descriptor itself.
    let open_fds = std::fs::read_dir("/dev/fd").map_or(0, |files| files.count().saturating_sub(1));
    Usage {
        resident_bytes,
        open_fds: open_fds as u64,
        cpu_us: (cpu.tv_sec * 1_000_000 + cpu.tv_nsec / 1_000).cast_unsigned(),
    }
}

/// The size of a file system, in bytes.
#[derive(Clone, Copy, Debug)]
pub struct FileSystem {
    pub total_bytes: u64,
    /// Space available to this process, excluding blocks reserved for root.
    pub free_bytes: u64,
}

/// Returns the size of the file system that contains this directory. Returns None if it is unavailable.
pub fn file_system(directory: &Directory) -> Option<FileSystem> {
    let found = rustix::fs::fstatvfs(directory).ok()?;
    let bytes = |blocks: u64| blocks.saturating_mul(found.f_frsize);
    Some(FileSystem { total_bytes: bytes(found.f_blocks), free_bytes: bytes(found.f_bavail) })
}

/// Returns the disk usage of a directory's files, including preallocated space.
pub fn directory_bytes(directory: &Directory) -> Option<u64> {
    // A file may be removed in the meantime.
    let files =
        directory.list().ok()?.into_iter().filter_map(|name| statat(directory, name, AtFlags::empty()).ok());
    Some(files.map(|file| file.st_blocks.cast_unsigned() * 512).sum())
}

#[cfg(test)]
mod tests {
    #[test]
    fn reports_memory_files_and_cpu_time() {
        let mut sum = 0_u64;
        let before = super::measure();
        while super::measure().cpu_us <= before.cpu_us {
            sum = sum.wrapping_mul(31).wrapping_add(7);
        }
        assert!(before.resident_bytes > 1 << 20 && before.open_fds > 2, "{before:?} {sum}");
    }
}
