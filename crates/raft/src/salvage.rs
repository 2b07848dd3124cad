//! Writes a new data directory from the snapshots and log entries that `samyama log salvage` has recovered.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{self, BufReader};
use std::path::Path;

use bytes::Bytes;
use openraft::Membership;

use crate::consensus::convert::encode_membership;
use crate::consensus::snapshot_header::{read_header, write_header};
use crate::disk::RealDisk;
use crate::identity::Identity;
use crate::log::{LogEntry, LogId, LogRecord, Vote};
use crate::log_migration::{OFFLINE_OPTIONS, write_group};
use crate::member::environment::open_backend;
use crate::replica_records::{ReplicaRecord, ReplicaRecords};
use crate::types::MemberRecord;
use crate::{ClusterId, GroupId, Leadership, LogStore, MemberId, NodeAddress};

/// The log of a group whose entries all count as committed.
pub struct SalvagedLog {
    pub vote: Leadership,
    /// The last entry of the group's snapshot.
    pub purged: Option<LogId>,
    pub entries: Vec<LogEntry>,
}

/// The only initial member of a cluster.
pub struct SalvagedNode {
    pub cluster: ClusterId,
    pub node: MemberId,
    pub incarnation: u64,
    /// The highest group id that was ever used.
    pub last_group: u32,
    pub logs: BTreeMap<GroupId, SalvagedLog>,
}

impl SalvagedNode {
    /// Writes and syncs all files of a data directory except its snapshots.
    pub fn write(self, directory: &Path) -> io::Result<()> {
        let Self { cluster, node, incarnation, last_group, logs } = self;
        let (disk, identity) =
            (RealDisk::new(directory)?, Identity { cluster, node, incarnation, initial_member: true });
        identity.write(&disk)?;
        let databases = logs.keys().filter(|group| **group != GroupId::SYSTEM);
        let groups = databases.map(|group| (*group, ReplicaRecord::default())).collect();
        ReplicaRecords { last_group, groups }.write(&disk)?;
        let (_, mut log) =
            open_backend(LogStore::Files, &directory.join("log"), identity.owner(), OFFLINE_OPTIONS)?;
        log.begin();
        let written = logs.into_iter().try_for_each(|(group, SalvagedLog { vote, purged, entries })| {
            let vote = LogRecord::Vote(Vote { leader: vote, committed: false });
            let committed = entries.last().map(|entry| LogRecord::Committed(entry.id));
            let state = [vote.clone()].into_iter().chain(purged.map(LogRecord::PurgeUpTo));
            write_group(&mut *log, group, state.chain(entries.into_iter().map(LogRecord::Entry)))?;
            // A commit mark alone would not be synced.
            write_group(&mut *log, group, committed.into_iter().chain([vote]))
        });
        log.end();
        written
    }
}

/// Returns the payload of a membership entry with one member.
pub fn sole_voter(node: MemberId, address: NodeAddress) -> io::Result<Bytes> {
    let members = BTreeMap::from([(node, MemberRecord { incarnation: 0, address })]);
    let membership = Membership::new(vec![BTreeSet::from([node])], members).map_err(io::Error::other)?;
    Ok(encode_membership(&membership))
}

/// Copies a snapshot into an existing empty file with another cluster id, and syncs it.
pub fn copy_snapshot(source: &Path, target: &Path, cluster: ClusterId) -> io::Result<()> {
    let (mut input, mut output) =
        (BufReader::new(File::open(source)?), File::options().write(true).open(target)?);
    let ((_, group), header) = read_header(&mut input)?;
    write_header(&header, &(cluster, group), &mut output)?;
    io::copy(&mut input, &mut output)?;
    output.sync_all()
}
