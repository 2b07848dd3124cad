//! The identity of a data directory. It is written at the first start, checked at every later start, and sent
//! to every peer.
//!
//! The file `IDENTITY` contains magic bytes, a version, the cluster id, the node id, the incarnation, whether
//! the node is an initial member of its cluster, and a CRC32C. The incarnation is a unique number that is
//! generated at first startup and identifies the data directory. (The incarnation in forwarding keys is a
//! separate number, which increases with each start.) A node that lost its disk returns with a different
//! incarnation. Its peers have recorded the old one and reject the node, because it has lost its vote and
//! could help to elect a leader that lacks committed entries. The file `PEERS` contains the incarnations of
//! all known peers. The file `LOCK` prevents two processes from using one directory. The file `REFUSED` marks
//! a directory that has replaced a lost one, or was rolled back.

use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::os::fd::{AsFd, BorrowedFd};
use std::path::Path;
use std::time::{Duration, Instant};

use borsh::{BorshDeserialize, BorshSerialize};
use parking_lot::Mutex;
use rustix::fs::{FlockOperation, flock};
use samyama_base::directory::Directory;
use samyama_bytes::{EnvelopeError, WriteBytes, envelope, open_envelope, to_borsh, verify_checksum};
use uuid::Uuid;

use crate::config::ROCKSDB_FILE;
use crate::disk::{Disk, Disks, read_value, write_atomically};
use crate::{ClusterId, MemberId, NodeConfig};

const IDENTITY_MAGIC: &[u8; 8] = b"SAMYNODE";
const PEERS_MAGIC: &[u8; 8] = b"SAMYKNWN";
const VERSION: u16 = 8;
const REJECTED_MARKER: &str = "REFUSED";

#[derive(Clone, Copy, Debug, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub(crate) struct Identity {
    pub(crate) cluster: [u8; 16],
    pub(crate) node: MemberId,
    pub(crate) incarnation: u64,
    /// Whether the node is one of the initial members of its cluster. Only those may write the first entry of
    /// the log.
    pub(crate) initial_member: bool,
}

impl Identity {
    /// Returns the identity of a new directory. The cluster's id is computed from its initial members, so
    /// that all of them know it without coordination.
    pub(crate) fn new(config: &NodeConfig, incarnation: u64) -> Identity {
        let cluster = config.joins.unwrap_or_else(|| Self::derive_cluster_id(config));
        Identity { cluster, node: config.node_id, incarnation, initial_member: config.joins.is_none() }
    }

    /// Computes the id of a new cluster from its initial members.
    fn derive_cluster_id(config: &NodeConfig) -> ClusterId {
        let mut cluster = [0; 16];
        for (position, half) in cluster.chunks_mut(8).enumerate() {
            let mut hash = 0xCBF2_9CE4_8422_2325_u64 ^ position as u64;
            for (id, address) in &config.members {
                for byte in id.to_le_bytes().iter().chain(address.peer.as_bytes()).chain(&[0]) {
                    hash = (hash ^ u64::from(*byte)).wrapping_mul(0x0000_0100_0000_01B3);
                }
            }
            half.copy_from_slice(&hash.to_le_bytes());
        }
        cluster
    }

    /// Reads `IDENTITY`. If the directory is new, writes the file with this incarnation.
    ///
    /// # Errors
    /// When the directory belongs to another node, some of its files are missing, or the file is corrupt.
    pub(crate) fn load_or_create(
        disks: &Disks,
        config: &NodeConfig,
        incarnation: u64,
    ) -> io::Result<Identity> {
        let disk = &*disks.root;
        // The previous process may have died between a rename and its sync. This one relies on what it reads.
        disk.sync_directory()?;
        let names = disk.list()?;
        if names.iter().any(|name| name == REJECTED_MARKER) {
            return Err(reject(rejection_message(
                disk,
                &String::from_utf8_lossy(&disk.read(REJECTED_MARKER)?),
            )));
        }
        let has_log = has_log(disks)?;
        let has_snapshot = disks.snapshots.list()?.iter().any(|name| name.starts_with("snap-"));
        // Peers are recorded, snapshots are written and other groups are opened only when there is a log.
        let had_log = has_snapshot || names.iter().any(|name| name == "PEERS" || name == "groups");
        if names.iter().any(|name| name == "IDENTITY") {
            let identity = Self::decode(&disk.read("IDENTITY")?)
                .map_err(|message| reject(format!("{}: {message}", disk.describe("IDENTITY"))))?;
            if identity.node != config.node_id {
                return Err(reject(format!(
                    "{} belongs to node {}, but this is node {} (node.id): give the node its own directory",
                    disk.describe(""),
                    identity.node,
                    config.node_id
                )));
            }
            if !has_log && !had_log {
                // The configuration may have been corrected since the first attempt. The incarnation is new,
                // so that the peers reject this node if it did have a log.
                let is_configured = identity.initial_member || config.joins.is_some();
                let blank = if is_configured {
                    Identity::new(config, incarnation)
                } else {
                    Identity { incarnation, ..identity }
                };
                return blank.write(disk).map(|()| blank);
            }
            if config.joins.is_some_and(|joins| joins != identity.cluster) {
                return Err(reject(format!(
                    "{} belongs to cluster {}, but this node is configured to join another: give it an \
                     empty directory",
                    disk.describe(""),
                    identity.cluster_uuid()
                )));
            }
            if !has_log {
                return Err(lost_log_error(disks));
            }
            return Ok(identity);
        }
        if has_log || had_log {
            return Err(reject(format!(
                "{} is missing, but a log or snapshots exist: the directory was partially copied or \
                 removed. Restore the file, use an empty directory and a new id, or run `samyama log salvage`",
                disk.describe("IDENTITY")
            )));
        }
        let identity = Identity::new(config, incarnation);
        identity.write(disk)?;
        Ok(identity)
    }

    /// Reads the content of `IDENTITY`.
    ///
    /// # Errors
    /// When it is corrupt.
    pub(crate) fn read(content: &[u8]) -> io::Result<Identity> {
        Self::decode(content).map_err(|message| reject(format!("IDENTITY: {message}")))
    }

    pub(crate) fn write(&self, disk: &dyn Disk) -> io::Result<()> {
        write_atomically(disk, "IDENTITY", &self.encode())
    }

    fn encode(&self) -> Vec<u8> {
        envelope(IDENTITY_MAGIC, VERSION, &to_borsh(self))
    }

    fn decode(bytes: &[u8]) -> Result<Identity, String> {
        const ADVICE: &str =
            "restore it from a copy, use an empty directory and a new id, or run `samyama log salvage`";
        let invalid = || format!("invalid or corrupt identity file: {ADVICE}");
        let content = open_envelope(IDENTITY_MAGIC, VERSION, bytes).map_err(|error| match error {
            EnvelopeError::Magic => invalid(),
            EnvelopeError::Checksum => format!("checksum mismatch: {ADVICE}"),
            EnvelopeError::Version(version) => format!(
                "the directory has format version {version}, but this program reads {VERSION}: start the \
                 version of Samyama that wrote it, take a backup (samyama backup), and restore that into a \
                 new directory"
            ),
        })?;
        borsh::from_slice(content).map_err(|_| invalid())
    }

    /// Returns the cluster id and the node id, which every segment of the log contains.
    pub(crate) fn owner(&self) -> [u8; 24] {
        let mut owner = [0; 24];
        owner[..16].copy_from_slice(&self.cluster);
        (&mut owner[16..]).put_u64(self.node);
        owner
    }

    /// Formats the cluster id for display.
    pub(crate) fn cluster_uuid(&self) -> String {
        Uuid::from_bytes(self.cluster).to_string()
    }
}

/// Verifies the checksums of the small files that a node needs to start.
pub(crate) fn scrub_metadata(disk: &dyn Disk) -> io::Result<()> {
    let names = disk.list()?;
    for (name, is_required) in [
        ("IDENTITY", true),
        ("REPLICAS", true),
        ("PEERS", false),
        ("PROMISES", false),
        ("GENERATIONS", false),
        ("CLOCK", false),
        (crate::version::FILE, false),
    ] {
        let is_intact = match names.iter().any(|listed| listed == name) {
            true => verify_checksum(&disk.read(name)?).is_some(),
            false => !is_required,
        };
        if !is_intact {
            return Err(io::Error::other(format!("{}: corrupt or missing", disk.describe(name))));
        }
    }
    Ok(())
}

/// Marks a directory, so that its node does not start again. Returns the message for the operator.
pub(crate) fn mark_rejected(disk: &dyn Disk, reason: &str) -> String {
    let message = rejection_message(disk, reason);
    match write_atomically(disk, REJECTED_MARKER, reason.as_bytes()) {
        Ok(()) => message,
        Err(error) => format!("{message} (the file could not be written: {error})"),
    }
}

/// Returns the incarnation of a new data directory. It starts with the time, so a later directory has a higher one.
pub(crate) fn new_incarnation() -> u64 {
    const RANDOM_BITS: u32 = 22;
    let now = std::time::SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
    (now.as_millis() as u64) << RANDOM_BITS | rand::random::<u64>() >> (u64::BITS - RANDOM_BITS) | 1
}

fn rejection_message(disk: &dyn Disk, reason: &str) -> String {
    format!("{}: {reason}", disk.describe(REJECTED_MARKER))
}

/// Returns whether the node has a log of either kind.
pub(crate) fn has_log(disks: &Disks) -> io::Result<bool> {
    Ok(disks.log.list()?.iter().any(|name| name.ends_with(".wal") || name == ROCKSDB_FILE))
}

/// Returns the error for a node that has lost its log.
pub(crate) fn lost_log_error(disks: &Disks) -> io::Error {
    reject(format!(
        "{} no longer contains a log: the node has lost its vote and cannot continue under its id. Restore \
         the directory, or remove the node from the cluster and add a new one with a new id and an empty \
         directory",
        disks.log.describe("")
    ))
}

/// Parses a cluster id.
///
/// # Errors
/// When the string is not a valid cluster id.
pub fn parse_cluster_id(text: &str) -> Result<ClusterId, String> {
    match Uuid::try_parse(&text.replace('-', "")) {
        Ok(uuid) => Ok(uuid.into_bytes()),
        Err(_) => Err(format!("`{text}` is not a valid cluster id")),
    }
}

fn reject(message: String) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, message)
}

/// The lock on a data directory. A process holds it for as long as it uses the directory.
pub(crate) struct DirectoryLock {
    pub(crate) directory: std::sync::Arc<Directory>,
    file: File,
    /// The id of the process that took the lock.
    owner: u32,
}

impl Drop for DirectoryLock {
    /// A forked child shares the open file, so closing it would not release the lock. The child itself must not release it.
    fn drop(&mut self) {
        if std::process::id() == self.owner {
            let _ = flock(&self.file, FlockOperation::Unlock);
            let _ = flock(&self.directory, FlockOperation::Unlock);
        }
    }
}

impl DirectoryLock {
    /// Locks the directory and creates it if it does not exist.
    ///
    /// # Errors
    /// When another process holds the lock.
    pub(crate) fn acquire(directory: &Path) -> io::Result<DirectoryLock> {
        let path = directory.join("LOCK");
        let with_path =
            |error: io::Error| io::Error::new(error.kind(), format!("{}: {error}", path.display()));
        let opened = Directory::create(directory).map_err(|error| {
            let reason = if directory.symlink_metadata().is_ok() && !directory.is_dir() {
                "the path exists but is not a directory".to_owned()
            } else {
                format!("could not create the directory: {error}")
            };
            io::Error::new(error.kind(), format!("{}: {reason}", directory.display()))
        })?;
        let file = opened.open_or_create("LOCK").map_err(with_path)?;
        // The file can be deleted, and a lock on the directory does not reach other NFS clients.
        lock_after_readers(opened.as_fd()).and_then(|()| lock_after_readers(file.as_fd())).map_err(|_| {
            io::Error::new(
                io::ErrorKind::AlreadyExists,
                format!(
                    "{} is locked by another process, or by a database that is still open in this one: \
                     close that first",
                    directory.display()
                ),
            )
        })?;
        Ok(DirectoryLock { directory: opened.into(), file, owner: std::process::id() })
    }
}

/// Fails at once beside a writer, but waits for readers, which hold the lock only while they copy the directory.
fn lock_after_readers(file: BorrowedFd<'_>) -> rustix::io::Result<()> {
    const TIMEOUT: Duration = Duration::from_secs(60);
    const POLL_INTERVAL: Duration = Duration::from_millis(10);
    let started = Instant::now();
    loop {
        let locked = flock(file, FlockOperation::NonBlockingLockExclusive);
        if locked.is_ok() || started.elapsed() >= TIMEOUT {
            return locked;
        }
        flock(file, FlockOperation::NonBlockingLockShared)?;
        flock(file, FlockOperation::Unlock)?;
        std::thread::sleep(POLL_INTERVAL);
    }
}

/// The incarnations of all peers seen so far. They are stored on disk if there is one.
pub(crate) struct KnownPeers {
    disk: Option<std::sync::Arc<dyn Disk>>,
    known: Mutex<BTreeMap<MemberId, u64>>,
}

impl KnownPeers {
    /// Loads the incarnations from the file `PEERS`, if there is a disk and the file exists.
    ///
    /// # Errors
    /// When the file is corrupt.
    pub(crate) fn load(disk: Option<std::sync::Arc<dyn Disk>>) -> io::Result<KnownPeers> {
        let known = match disk.as_deref() {
            Some(disk) => read_value(disk, "PEERS", PEERS_MAGIC, VERSION)?
                .ok_or_else(|| Self::unusable(disk, "corrupt"))?,
            None => BTreeMap::new(),
        };
        Ok(KnownPeers { disk, known: Mutex::new(known) })
    }

    fn unusable(disk: &dyn Disk, message: &str) -> io::Error {
        reject(format!(
            "{}: {message}. Without it, this node would accept a member that has lost its disk. Restore the file from a copy of \
             this directory, or replace the node (samyama cluster replace)",
            disk.describe("PEERS")
        ))
    }

    /// Checks that the file exists, if there is a disk.
    pub(crate) fn require_file(&self) -> io::Result<()> {
        match &self.disk {
            Some(disk) if !disk.list()?.iter().any(|name| name == "PEERS") => {
                Err(Self::unusable(&**disk, "missing"))
            }
            _ => Ok(()),
        }
    }

    /// Writes the file again if it was deleted.
    pub(crate) fn restore_file(&self) -> io::Result<()> {
        if self.is_empty() || self.require_file().is_ok() {
            return Ok(());
        }
        tracing::warn!("the file PEERS was deleted: writing it again");
        self.create()
    }

    /// Writes the file, even if no peers are known.
    pub(crate) fn create(&self) -> io::Result<()> {
        self.write(&self.known.lock())
    }

    fn write(&self, known: &BTreeMap<MemberId, u64>) -> io::Result<()> {
        let Some(disk) = &self.disk else { return Ok(()) };
        write_atomically(&**disk, "PEERS", &envelope(PEERS_MAGIC, VERSION, &to_borsh(known)))
    }

    /// Returns whether no peers are known.
    pub(crate) fn is_empty(&self) -> bool {
        self.known.lock().is_empty()
    }

    /// Returns the message for a node that reconnects with a different incarnation.
    pub(crate) fn disk_changed_message(node: MemberId) -> String {
        format!(
            "node {node} previously connected with a different disk. A node that lost its disk has also \
             lost its vote and cannot rejoin under the same id: start it with an empty directory and a new \
             id, and replace the old member"
        )
    }

    /// Returns the incarnation with which the node was first seen.
    pub(crate) fn get(&self, node: MemberId) -> Option<u64> {
        self.known.lock().get(&node).copied()
    }

    /// Checks that the node's incarnation has not changed since first contact. Records it on first contact.
    ///
    /// # Errors
    /// The message for the peer, if its incarnation differs.
    pub(crate) fn check(&self, node: MemberId, incarnation: u64) -> Result<(), String> {
        let mut known = self.known.lock();
        match known.get(&node) {
            Some(before) if *before == incarnation => Ok(()),
            Some(_) => Err(Self::disk_changed_message(node)),
            None => {
                known.insert(node, incarnation);
                self.write(&known).map_err(|error| {
                    // A peer counts as known only once it is persisted.
                    known.remove(&node);
                    error.to_string()
                })
            }
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    const IDENTITY: Identity = Identity { cluster: [7; 16], node: 3, incarnation: 9, initial_member: true };

    fn with_checksum(mut body: Vec<u8>) -> Vec<u8> {
        samyama_bytes::put_checksum(&mut body);
        body
    }

    #[test]
    fn identity_round_trips_and_corruption_is_detected() {
        let encoded = IDENTITY.encode();
        assert_eq!(Identity::decode(&encoded).unwrap(), IDENTITY);
        for len in 0..encoded.len() {
            Identity::decode(&encoded[..len]).unwrap_err();
        }
        for at in 0..encoded.len() {
            let mut corrupted = encoded.clone();
            corrupted[at] ^= 0x10;
            Identity::decode(&corrupted).unwrap_err();
        }
        let longer = with_checksum([&encoded[..encoded.len() - 4], &[0]].concat());
        assert!(Identity::decode(&longer).unwrap_err().contains("corrupt identity file"));
    }

    #[test]
    fn a_directory_of_another_format_is_rejected_by_its_version() {
        // Version 1 did not contain whether the node is an initial member.
        let mut earlier = IDENTITY.encode()[..42].to_vec();
        earlier[8] = 1;
        let reason = Identity::decode(&with_checksum(earlier)).unwrap_err();
        assert!(reason.contains("has format version 1, but this program reads 8"), "{reason}");
        assert!(reason.contains("samyama backup"), "{reason}");
    }
}
