//! Loads a member's initial state from its newest snapshot or from a seed.
//!
//! A seed is the initial state of a new group. The only initial member of the group writes it as a snapshot
//! that covers the start of the log. Every later member therefore gets it as a snapshot.

use std::collections::{BTreeMap, BTreeSet};
use std::future::ready;
use std::io;
use std::pin::pin;
use std::sync::Arc;

use futures_util::TryStreamExt;
use openraft::storage::{RaftStateMachine, StorageHelper};
use openraft::{LogIdOptionExt, Membership, RaftLogReader};

use super::apply::Machine;
use super::convert::encode_membership;
use super::snapshot_header::SnapshotHeader;
use super::snapshots::SnapshotStore;
use super::store::LogStore;
use crate::disk::Disk;
use crate::log::{Log, LogId};
use crate::runtime::{Runtime, offloaded};
use crate::types::MemberRecord;
use crate::{GroupId, HistoryFiles, Leadership, MemberId, NodeConfig, StateMachine};

/// Returns the machine in the state of the newest snapshot, if there is one.
///
/// # Errors
/// When that snapshot is corrupt, or the group cannot be seeded.
pub(crate) async fn initial_state<T: Runtime>(
    mut machine: Box<dyn StateMachine>,
    store: Option<&SnapshotStore>,
    log: &Log,
    config: &NodeConfig,
    group: GroupId,
) -> io::Result<Box<dyn StateMachine>> {
    let Some(store) = store.cloned() else { return Ok(machine) };
    let newest = store.newest()?;
    if group != GroupId::SYSTEM {
        check_no_gap(newest.as_ref().and_then(|(_, header)| header.last), log)?;
    }
    if machine.is_seeded() {
        if newest.is_some() || log.bounds() != (None, None) {
            return Err(io::Error::other("cannot seed a database that is already initialized"));
        }
        let (header, source, check) =
            (seed_header(config)?, machine.snapshot_source(), machine.check_snapshot());
        offloaded::<T, _>(move || store.write(&header, check, |out| source.write(out))).await??;
    } else if let Some((file, header)) = newest {
        let decode = machine.decode_snapshot();
        let staged = match group {
            GroupId::SYSTEM => file.decode(decode)?,
            // This thread already sends the heartbeats of other groups, and a large snapshot takes seconds.
            _ => offloaded::<T, _>(move || file.decode(decode)).await??,
        };
        machine.install(staged, header.last.map(|id| id.index));
        header.last.map_or(Ok(()), |last| remove_conflicting_entries(log, last))?;
    }
    Ok(machine)
}

/// Calls [`StateMachine::open_history`] on another thread.
pub(crate) async fn open_history<T: Runtime>(
    mut machine: Box<dyn StateMachine>,
    disk: Option<Arc<dyn Disk>>,
) -> io::Result<(Box<dyn StateMachine>, Option<Arc<dyn HistoryFiles>>)> {
    let Some(disk) = disk else { return Ok((machine, None)) };
    offloaded::<T, _>(move || machine.open_history(disk).map(|files| (machine, files))).await?
}

/// Applies the committed entries and ends the recovery, which builds indexes. openraft must not run yet, because
/// it would wait for the machine on the consensus thread.
pub(crate) async fn replay_log<T: Runtime>(
    mut store: LogStore<T>,
    machine: &mut Machine<T>,
    node: MemberId,
) -> io::Result<()> {
    machine.is_recovering = true;
    let replayed = async {
        apply_committed(store.clone(), machine).await?;
        // This fails if the log lacks a committed entry.
        StorageHelper::new(&mut store, machine)
            .with_id(node)
            .get_initial_state()
            .await
            .map_err(io::Error::other)
    }
    .await;
    machine.is_recovering = false;
    replayed.map_err(|error| match (store.corruption.get(), machine.corruption.get()) {
        (Some(reason), _) => io::Error::new(io::ErrorKind::InvalidData, reason.clone()),
        (None, Some(reason)) => io::Error::other(reason.clone()),
        (None, None) => error,
    })?;
    machine.inner.with_pooled::<T, _>(|machine| machine.finish_recovery()).await?
}

/// Streams the committed entries into the machine. openraft would read 64 at once, however large they are.
async fn apply_committed<T: Runtime>(mut store: LogStore<T>, machine: &mut Machine<T>) -> io::Result<()> {
    let first = machine.applied_state().await?.0.next_index();
    let mut indexes = first..store.log.committed().map_or(0, |id| id.index + 1);
    let entries = store.entries_stream(indexes.clone()).await;
    let contiguous = entries.try_take_while(|entry| ready(Ok(indexes.next() == Some(entry.log_id.index()))));
    machine.apply(pin!(contiguous.map_ok(|entry| (entry, None)))).await
}

/// Checks that a snapshot up to `covered` contains every entry that the log has purged.
pub(crate) fn check_no_gap(covered: Option<LogId>, log: &Log) -> io::Result<()> {
    let gap = log.bounds().0.filter(|purged| covered.is_none_or(|id| id.index < purged.index));
    let Some(LogId { index, .. }) = gap else { return Ok(()) };
    let reason = format!("its log begins after entry {index}, and no snapshot covers the earlier entries");
    Err(io::Error::new(io::ErrorKind::InvalidData, reason))
}

/// Removes the uncommitted entries of a log that does not contain `last`, the last entry of the newest snapshot.
///
/// A snapshot from the leader is durable before the log is truncated for it, so a crash can leave both. Those entries are
/// then covered by the snapshot, or conflict with it and can never be committed. openraft purges the rest of the log.
fn remove_conflicting_entries(log: &Log, last: LogId) -> io::Result<()> {
    let committed = [log.bounds().0, log.committed()].into_iter().flatten().max_by_key(|id| id.index);
    if log.id_at(last.index) == Some(last) || committed.is_some_and(|id| id.index >= last.index) {
        return Ok(());
    }
    log.truncate_after(committed)
}

fn seed_header(config: &NodeConfig) -> io::Result<SnapshotHeader> {
    let node = config.node_id;
    let is_standalone = config.members.len() == 1 && config.joins.is_none();
    let Some(address) = config.members.get(&node).filter(|_| is_standalone) else {
        return Err(io::Error::other("only the sole initial member of a database can seed it"));
    };
    let members = BTreeMap::from([(node, MemberRecord { address: address.clone(), incarnation: 0 })]);
    let membership = Membership::new(vec![BTreeSet::from([node])], members).map_err(io::Error::other)?;
    // No leader has the term 0. In a status, the index 0 means that there is no snapshot.
    let last = Some(LogId { leader: Leadership { term: 0, node }, index: 1 });
    Ok(SnapshotHeader {
        last,
        membership_id: last,
        membership: encode_membership(&membership),
        ids_max: node,
    })
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;
    use crate::log::{EntryKind, FlushCallback, LogEntry};

    fn id(term: u64, index: u64) -> LogId {
        LogId { leader: Leadership { term, node: 1 }, index }
    }

    /// Returns the last remaining index of a log with these terms, in which entry 1 is committed.
    fn last_remaining(terms: &[u64], snapshot: LogId) -> Option<u64> {
        let log = Log::in_memory();
        let entry = |(index, term): (u64, &u64)| LogEntry {
            id: id(*term, index),
            kind: EntryKind::Blank,
            payload: Bytes::new(),
        };
        log.append((0..).zip(terms).map(entry).collect(), FlushCallback::new(drop)).unwrap();
        log.save_committed(id(1, 1));
        remove_conflicting_entries(&log, snapshot).unwrap();
        log.bounds().1.map(|last| last.index)
    }

    #[test]
    fn only_entries_that_conflict_with_the_snapshot_are_removed() {
        assert_eq!(
            last_remaining(&[1, 1, 2, 2, 2], id(2, 3)),
            Some(4),
            "the last entry may have been acknowledged"
        );
        assert_eq!(last_remaining(&[1, 1, 2, 2, 2], id(3, 3)), Some(1), "entries of an earlier term");
        assert_eq!(last_remaining(&[1, 1, 4, 4, 4], id(3, 3)), Some(1), "entries of a later term");
        assert_eq!(last_remaining(&[1, 1, 4], id(3, 3)), Some(1), "a shorter log of a later term");
    }
}
