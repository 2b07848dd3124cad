//! Reads memory usage, limits and availability from the operating system.
//!
//! Container limits come from cgroups. Versions 1 and 2 use different files and can both be mounted. The
//! limits of all ancestor groups also apply.

use std::fmt;
use std::fs;
use std::path::{Path, PathBuf};

use parking_lot::RwLock;
use samyama_base::os_memory::{ProcessMemory, machine_memory};

/// The names of the files of one version of cgroups.
struct CgroupVersion {
    /// The names of the controllers in `/proc/self/cgroup`; empty for version 2.
    controllers: &'static str,
    /// Where the groups are mounted. Some systems mount version 2 alongside version 1.
    mounts: &'static [&'static str],
    limit: &'static str,
    usage: &'static str,
    /// The `memory.stat` field for reclaimable page cache.
    cached: &'static str,
}

const VERSIONS: [CgroupVersion; 2] = [
    CgroupVersion {
        controllers: "",
        mounts: &["/sys/fs/cgroup", "/sys/fs/cgroup/unified"],
        limit: "memory.max",
        usage: "memory.current",
        cached: "file",
    },
    CgroupVersion {
        controllers: "memory",
        mounts: &["/sys/fs/cgroup/memory"],
        limit: "memory.limit_in_bytes",
        usage: "memory.usage_in_bytes",
        cached: "total_cache",
    },
];

/// The memory limit of the machine or a cgroup, shared with other processes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MemoryLimit {
    /// A human-readable name for the source of the limit.
    pub name: String,
    pub bytes: u64,
    pub available_bytes: u64,
}

impl fmt::Display for MemoryLimit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{} has {} MiB, of which {} MiB are left",
            self.name,
            self.bytes >> 20,
            self.available_bytes >> 20
        )
    }
}

/// Returns a limit under which the system would be close to killing this process after another `bytes`.
pub(crate) fn exceeded_limit(bytes: u64) -> Option<MemoryLimit> {
    // A tenth must stay free. The cap lets a small graph load on a busy machine.
    let spare_bytes = |limit: &MemoryLimit| (limit.bytes / 10).min(256 << 20);
    memory_limits().into_iter().find(|limit| limit.available_bytes < spare_bytes(limit).saturating_add(bytes))
}

/// Returns the limits of the machine and of every cgroup containing this process.
pub fn memory_limits() -> Vec<MemoryLimit> {
    let groups = fs::read_to_string("/proc/self/cgroup").unwrap_or_default();
    let machine = machine_memory().map(|machine| MemoryLimit {
        name: "this machine".into(),
        bytes: machine.total_bytes,
        available_bytes: machine.available_bytes,
    });
    machine.into_iter().chain(limited_groups(&groups)).collect()
}

/// Returns the number after a name in lines such as `file 24576`.
fn field(text: &str, name: &str) -> Option<u64> {
    text.lines().find_map(|line| {
        let mut words = line.split_whitespace();
        (words.next() == Some(name)).then(|| words.next()?.parse().ok())?
    })
}

fn limited_groups(groups: &str) -> Vec<MemoryLimit> {
    let mut limits = Vec::new();
    for version in &VERSIONS {
        let cgroup = groups.lines().find_map(|line| {
            let (_, rest) = line.split_once(':')?;
            let (controllers, path) = rest.split_once(':')?;
            controllers.split(',').any(|name| name == version.controllers).then_some(path)
        });
        let Some(cgroup) = cgroup else { continue };
        for mount in version.mounts {
            let cgroup = cgroup.trim_start_matches('/');
            // Inside a container the path may be the host's, in which case only the mount root exists.
            limits.extend(
                Path::new(cgroup).ancestors().filter_map(|path| limit(version, Path::new(mount).join(path))),
            );
        }
    }
    limits
}

fn limit(version: &CgroupVersion, directory: PathBuf) -> Option<MemoryLimit> {
    let number = |name| fs::read_to_string(directory.join(name)).ok()?.trim().parse::<u64>().ok();
    // Without a limit, version 2 reports `max` and version 1 a number near 2^63.
    let bytes = number(version.limit).filter(|bytes| *bytes < 1 << 60)?;
    let cached = fs::read_to_string(directory.join("memory.stat")).ok();
    let cached = cached.and_then(|text| field(&text, version.cached)).unwrap_or(0);
    let used = number(version.usage)?.saturating_sub(cached);
    let name = format!("the cgroup {}", directory.display());
    Some(MemoryLimit { name, bytes, available_bytes: bytes.saturating_sub(used) })
}

/// The worker processes whose memory counts toward this process.
static WORKERS: RwLock<Vec<ProcessMemory>> = RwLock::new(Vec::new());

/// Adds the memory of a child process to all measurements, until it ends.
pub fn include_process(pid: u32) {
    let mut workers = WORKERS.write();
    workers.retain(|worker| worker.read().is_some());
    workers.push(ProcessMemory::open(Some(pid)));
}

/// Returns the unreclaimable memory of a process, excluding file-backed pages, or 0 if unknown.
pub(crate) fn anonymous_bytes(process: &ProcessMemory) -> u64 {
    process.read().unwrap_or_default().anonymous_bytes
}

pub(crate) fn worker_bytes() -> u64 {
    WORKERS.read().iter().map(anonymous_bytes).sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn machine_memory_exceeds_process_usage() {
        let used = anonymous_bytes(&ProcessMemory::open(None));
        let memory_limits = memory_limits();
        assert!(
            used > 100_000 && memory_limits[0].bytes > used && memory_limits[0].available_bytes > 0,
            "{used} {memory_limits:?}"
        );
    }

    #[test]
    fn ancestor_cgroups_are_found() {
        let groups = tempfile::tempdir().expect("a directory");
        let inner = groups.path().join("pod/container");
        fs::create_dir_all(&inner).expect("a group");
        for (directory, limit) in [(groups.path().join("pod"), "4000"), (inner.clone(), "max")] {
            fs::write(directory.join("memory.max"), limit).expect("a limit");
            fs::write(directory.join("memory.current"), "1500\n").expect("a usage");
            fs::write(directory.join("memory.stat"), "anon 1000\nfile 500\n").expect("memory statistics");
        }
        assert_eq!(limit(&VERSIONS[0], inner), None, "it has no limit of its own");
        let pod = limit(&VERSIONS[0], groups.path().join("pod")).expect("it has a limit");
        assert_eq!((pod.bytes, pod.available_bytes), (4_000, 3_000));
    }
}
