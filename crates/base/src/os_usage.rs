//! Process and disk usage. [`measure`] works on Linux only; elsewhere it returns 0 for everything.

use rustix::fs::{AtFlags, statat};

use crate::directory::Directory;

/// The number of ticks per second in `/proc/self/stat`. This is fixed by the Linux ABI.
const TICKS_PER_SECOND: u64 = 100;

#[derive(Clone, Copy, Debug, Default)]
pub struct Usage {
    pub resident_bytes: u64,
    pub open_fds: u64,
    /// The CPU time of the process, in microseconds.
    pub cpu_us: u64,
}

pub fn measure() -> Usage {
    let resident_kib = std::fs::read_to_string("/proc/self/status").ok().and_then(|text| {
        text.lines()
            .find_map(|line| line.strip_prefix("VmRSS:"))?
            .split_whitespace()
            .next()?
            .parse::<u64>()
            .ok()
    });
    // The name of the command, in parentheses, may contain anything, so the fields are counted after it.
    let ticks = std::fs::read_to_string("/proc/self/stat").ok().and_then(|text| {
        let mut fields = text.rsplit_once(')')?.1.split_whitespace().skip(11);
        let (user, system): (u64, u64) = (fields.next()?.parse().ok()?, fields.next()?.parse().ok()?);
        Some(user + system)
    });
    // Reading the directory uses one descriptor itself.
    let open_fds = std::fs::read_dir("/proc/self/fd").map_or(0, |files| files.count().saturating_sub(1));
    Usage {
        resident_bytes: resident_kib.unwrap_or_default() * 1024,
        open_fds: open_fds as u64,
        cpu_us: ticks.unwrap_or_default() * (1_000_000 / TICKS_PER_SECOND),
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

#[cfg(all(test, target_os = "linux"))]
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
