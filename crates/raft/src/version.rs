//! The cluster version, which decides the formats and features that a node may write
//! (`docs/architecture/versions.md`).
//!
//! A node stores a version in the file `VERSION` before it writes or receives anything of that version. So a build
//! that is too old rejects the directory before it reads anything else.

use std::io;
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering};

use parking_lot::Mutex;
use samyama_bytes::envelope;

use crate::MemberId;
use crate::disk::{Disk, is_no_space, read_value, replace_small_file};

pub type ClusterVersion = u8;

/// The version of Samyama 0.1.0, and of a directory without the file.
pub const FIRST_VERSION: ClusterVersion = 1;
/// The newest version that this build supports.
pub const NEWEST_VERSION: ClusterVersion = 1;

pub(crate) const FILE: &str = "VERSION";
const MAGIC: &[u8; 8] = b"SAMYVERS";
const FILE_FORMAT: u16 = 1;

/// The revisions of an encoding, oldest first: the cluster version that introduced each, and its number.
pub struct Revisions(pub &'static [(ClusterVersion, u8)]);

impl Revisions {
    /// Returns the revision to write.
    pub fn at(&self, version: ClusterVersion) -> u8 {
        self.0.iter().rfind(|(since, _)| *since <= version).unwrap_or(&self.0[0]).1
    }

    pub fn contains(&self, revision: u8) -> bool {
        self.0.iter().any(|(_, known)| *known == revision)
    }

    pub fn newest(&self) -> u8 {
        self.at(ClusterVersion::MAX)
    }
}

/// The cluster version of one node. It never decreases.
pub struct NodeVersion {
    active: AtomicU8,
    newest: ClusterVersion,
    /// The data directory, if any. Locked while the version is raised.
    disk: Mutex<Option<Arc<dyn Disk>>>,
}

impl Default for NodeVersion {
    fn default() -> Self {
        Self::supporting(FIRST_VERSION..=NEWEST_VERSION)
    }
}

impl std::fmt::Debug for NodeVersion {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.range().fmt(f)
    }
}

impl NodeVersion {
    pub(crate) fn supporting(range: RangeInclusive<ClusterVersion>) -> Self {
        Self { active: (*range.start()).into(), newest: *range.end(), disk: Mutex::default() }
    }

    /// Returns the version that this node writes.
    pub fn active(&self) -> ClusterVersion {
        self.active.load(Ordering::Acquire)
    }

    /// Returns the versions that this node can agree on with a peer.
    pub fn range(&self) -> RangeInclusive<ClusterVersion> {
        self.active()..=self.newest
    }

    /// Reads the version of a data directory, and stores later ones there.
    ///
    /// # Errors
    /// The file is corrupt, or its version is too new.
    pub(crate) fn open(&self, disk: &Arc<dyn Disk>) -> io::Result<()> {
        let invalid =
            |reason| io::Error::new(io::ErrorKind::InvalidData, format!("{}: {reason}", disk.describe(FILE)));
        let stored = read_value(&**disk, FILE, MAGIC, FILE_FORMAT)?.ok_or_else(|| {
            invalid("corrupt: delete the file, and start the release that last ran here".into())
        })?;
        self.check(stored).map_err(invalid)?;
        self.active.fetch_max(stored, Ordering::AcqRel);
        *self.disk.lock() = Some(Arc::clone(disk));
        Ok(())
    }

    /// Creates the file if it is missing, so that it can be overwritten once the disk is full.
    ///
    /// # Errors
    /// Any I/O error, except that the disk is full already.
    pub(crate) fn preallocate(&self) -> io::Result<()> {
        let guard = self.disk.lock();
        let Some(disk) = guard.as_deref() else { return Ok(()) };
        if disk.list()?.iter().any(|name| name == FILE) {
            return Ok(());
        }
        match write(disk, self.active()) {
            Err(error) if is_no_space(&error) => Ok(()),
            written => written,
        }
    }

    /// # Errors
    /// This build is too old for that version.
    pub fn check(&self, version: ClusterVersion) -> Result<(), String> {
        if version <= self.newest {
            return Ok(());
        }
        Err(format!(
            "the data was upgraded to cluster version {version}, but Samyama {} supports at most {}: install a \
             newer release. A finalized upgrade cannot be rolled back",
            env!("CARGO_PKG_VERSION"),
            self.newest
        ))
    }

    /// # Errors
    /// This node and a peer have no version in common.
    pub(crate) fn negotiate(
        &self,
        me: MemberId,
        (peer, offered): (MemberId, RangeInclusive<ClusterVersion>),
    ) -> Result<(), String> {
        let own = self.range();
        let required = *own.start().max(offered.start());
        match [(me, own), (peer, offered)].into_iter().find(|(_, range)| *range.end() < required) {
            None => Ok(()),
            Some((old, range)) => Err(format!(
                "the cluster has version {required}, but node {old} supports at most {}: upgrade that node",
                range.end()
            )),
        }
    }

    /// Makes a version durable and then active, unless it already is.
    ///
    /// # Errors
    /// This build is too old for it, or the file could not be written.
    pub async fn raise(self: &Arc<Self>, version: ClusterVersion) -> io::Result<()> {
        if version <= self.active() {
            return Ok(());
        }
        let this = Arc::clone(self);
        tokio::task::spawn_blocking(move || this.store(version)).await?
    }

    fn store(&self, version: ClusterVersion) -> io::Result<()> {
        self.check(version).map_err(io::Error::other)?;
        let disk = self.disk.lock();
        if version > self.active() {
            disk.iter().try_for_each(|disk| write(&**disk, version))?;
            self.active.store(version, Ordering::Release);
            tracing::info!(version, "the cluster version is now active on this node");
        }
        Ok(())
    }
}

fn write(disk: &dyn Disk, version: ClusterVersion) -> io::Result<()> {
    replace_small_file(disk, FILE, &envelope(MAGIC, FILE_FORMAT, &[version]))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::RealDisk;
    use crate::disk::memory_fs::MemoryFs;

    #[tokio::test]
    async fn a_raised_version_survives_a_restart_and_locks_out_older_builds() {
        let directory = tempfile::tempdir().expect("a directory");
        let disk: Arc<dyn Disk> = Arc::new(RealDisk::new(directory.path()).expect("it exists"));
        let open = |newest| {
            let version = Arc::new(NodeVersion::supporting(1..=newest));
            version.open(&disk).map(|()| version)
        };
        let version = open(3).expect("it is empty");
        assert!(version.raise(4).await.is_err());
        assert_eq!((version.active(), open(1).expect("nothing was stored").active()), (1, 1));
        for raised in [2, 1] {
            version.raise(raised).await.expect("it is supported");
        }
        assert_eq!(open(3).expect("it is supported").range(), 2..=3);
        assert!(open(1).expect_err("it is too old").to_string().contains("cannot be rolled back"));
    }

    #[test]
    fn the_version_can_be_raised_on_a_full_disk() -> io::Result<()> {
        let memory_fs = MemoryFs::default();
        let disk: Arc<dyn Disk> = memory_fs.disk("data");
        let [version, restarted] = [(); 2].map(|()| NodeVersion::supporting(1..=2));
        version.open(&disk)?;
        version.preallocate()?;
        memory_fs.set_capacity(Some(memory_fs.used()));
        version.store(2)?;
        restarted.open(&disk)?;
        assert_eq!(restarted.active(), 2);
        Ok(())
    }

    #[test]
    fn an_encoding_changes_only_at_the_versions_that_introduce_a_revision() {
        assert_eq!([1, 2, 3, 4].map(|version| Revisions(&[(1, 5), (3, 6)]).at(version)), [5, 5, 6, 6]);
    }
}
