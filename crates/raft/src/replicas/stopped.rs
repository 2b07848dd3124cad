//! Copies the snapshot and the log of a stopped replica for a backup, without loading its state.
//!
//! A stopped group has no leader, so no member knows which of its entries are committed. But the log with the
//! highest last entry among a quorum contains every committed one. The backup takes that copy, and replays
//! it outside of the node. `docs/format/cluster_backup.md` describes the stream.

use std::collections::BTreeSet;
use std::io::{self, Read, Write};
use std::sync::Arc;

use bytes::Bytes;
use samyama_bytes::{FormatError, read_block, write_block};
use tokio::sync::oneshot;

use super::{ReplicaManager, Replicas};
use crate::consensus::convert::decode_membership;
use crate::consensus::initial_state::check_no_gap;
use crate::consensus::snapshot_header::read_header;
use crate::consensus::snapshots::{SnapshotFile, SnapshotStore};
use crate::log::{EntryKind, Log, LogEntry, LogId};
use crate::replica_records::Tombstone;
use crate::runtime::Runtime;
use crate::{CommittedEntry, GroupId, MemberId, StateMachine};

const MAGIC: [u8; 8] = *b"SAMYCOPY";
const VERSION: u8 = 1;
const BLOCK_BYTES_MAX: usize = 1 << 30;
/// This many entries are applied at a time.
const BATCH_ENTRIES: usize = 1_024;

/// The newest snapshot of a stopped replica, and the entries after it. It stays readable if the replica is started or dropped.
pub struct StoppedCopy {
    /// The last entry that the copy covers, or None if the replica is empty.
    pub last: Option<LogId>,
    /// The voters as of `last`: two sets during a change, and none if this replica must not count toward a quorum.
    pub voters: Vec<BTreeSet<MemberId>>,
    snapshot: Option<SnapshotFile>,
    entries: Vec<LogEntry>,
}

/// A request for a copy. The reconciler handles it, because no other task may open the log of a group.
pub(super) struct CopyRequest {
    pub group: GroupId,
    pub bytes_max: u64,
    pub reply: oneshot::Sender<io::Result<Option<StoppedCopy>>>,
}

impl<T: Runtime> Replicas<T> {
    /// Returns the copy of a stopped group, or None if this node has not received it.
    ///
    /// # Errors
    /// When the replica is not stopped, is quarantined or cannot be read, or if its entries have more than `bytes_max` bytes.
    pub async fn stopped_copy(&self, group: GroupId, bytes_max: u64) -> io::Result<Option<StoppedCopy>> {
        let (reply, receiver) = oneshot::channel();
        self.0.requests.lock().copies.push(CopyRequest { group, bytes_max, reply });
        self.0.requested.send_replace(());
        receiver.await.map_err(io::Error::other)?
    }
}

impl<T: Runtime> ReplicaManager<T> {
    /// Reads the copy of a replica that is closed.
    pub(super) async fn read_copy(
        &self,
        group: GroupId,
        tombstone: Option<Tombstone>,
        bytes_max: u64,
    ) -> io::Result<StoppedCopy> {
        let (disks, cluster) =
            (Arc::clone(&self.disks), self.environment.cluster_membership.identity().cluster);
        let log = self.environment.log.group(group)?;
        let reading = log.clone();
        let read = move || {
            StoppedCopy::read(
                &SnapshotStore::open(disks.open(group)?, (cluster, group))?,
                &reading,
                bytes_max,
            )
        };
        let copy = self.run_disk_io(read).await;
        log.close().await;
        let mut copy = copy?;
        // A recreated replica has forgotten what it acknowledged before its removal.
        if copy.last < tombstone.map(|tombstone| tombstone.removed_by) {
            copy.voters.clear();
        }
        Ok(copy)
    }
}

fn voters(membership: Option<&Bytes>) -> io::Result<Vec<BTreeSet<MemberId>>> {
    membership.map_or(Ok(Vec::new()), |bytes| Ok(decode_membership(bytes)?.get_joint_config().clone()))
}

impl StoppedCopy {
    fn read(store: &SnapshotStore, log: &Log, bytes_max: u64) -> io::Result<Self> {
        let (snapshot, header) = store.newest()?.unzip();
        let covered = header.as_ref().and_then(|header| header.last);
        let membership = header.as_ref().map(|header| &header.membership);
        check_no_gap(covered, log)?;
        let (_, last) = log.bounds();
        // A log that does not contain the snapshot's last entry is older, or conflicts with it and can never be committed.
        let Some(last) = last.filter(|_| covered.is_none_or(|id| log.id_at(id.index) == Some(id))) else {
            return Ok(Self { last: covered, voters: voters(membership)?, snapshot, entries: Vec::new() });
        };
        if log.bytes_up_to(last.index) - covered.map_or(0, |id| log.bytes_up_to(id.index)) > bytes_max {
            return Err(io::Error::other("its log does not fit in the free memory of this node"));
        }
        let entries = log.read(covered.map_or(0, |id| id.index + 1)..last.index + 1, usize::MAX)?;
        if entries.last().map(|entry| entry.id).or(covered) != Some(last) {
            return Err(io::Error::other("its log was not read to the end"));
        }
        let change = entries.iter().rfind(|entry| entry.kind == EntryKind::Membership);
        let voters = voters(change.map(|entry| &entry.payload).or(membership))?;
        Ok(Self { last: Some(last), voters, snapshot, entries })
    }

    /// Writes the stream that [`replay`] reads.
    pub fn write(&self, out: &mut dyn Write) -> io::Result<()> {
        write_block(&(MAGIC, VERSION, self.snapshot.is_some(), self.entries.len() as u64), out)?;
        self.entries.iter().try_for_each(|entry| write_block(entry, out))?;
        self.snapshot.iter().try_for_each(|snapshot| snapshot.copy_to(out))
    }
}

/// Brings an empty state machine to the state at the end of a [`StoppedCopy`], and leaves it recovering.
///
/// # Errors
/// When the stream is corrupt or truncated.
pub fn replay(input: &mut dyn Read, machine: &mut dyn StateMachine) -> io::Result<()> {
    let (MAGIC, VERSION, has_snapshot, count) =
        read_block::<([u8; 8], u8, bool, u64)>(input, "its header", 64)?
    else {
        return Err(FormatError("not a replica backup in a supported format".into()).into());
    };
    let entries = (0..count).map(|_| read_block(input, "an entry", BLOCK_BYTES_MAX));
    let entries: Vec<LogEntry> = entries.collect::<io::Result<_>>()?;
    replay_entries(has_snapshot.then_some(input), &entries, machine)
}

/// Like [`replay`], from a snapshot file and the entries after it.
pub fn replay_entries(
    snapshot: Option<&mut dyn Read>,
    entries: &[LogEntry],
    machine: &mut dyn StateMachine,
) -> io::Result<()> {
    machine.begin_recovery();
    if let Some(input) = snapshot {
        let (_, header) = read_header(input)?;
        machine.install(machine.decode_snapshot()(input)?, header.last.map(|id| id.index));
    }
    let committed = |LogEntry { id, kind, payload }: &LogEntry| {
        let payload = if *kind == EntryKind::Normal { payload.clone() } else { Bytes::new() };
        CommittedEntry { index: id.index, leader: id.leader, payload }
    };
    for batch in entries.chunks(BATCH_ENTRIES) {
        machine.apply(batch.iter().map(committed).collect());
    }
    Ok(())
}
