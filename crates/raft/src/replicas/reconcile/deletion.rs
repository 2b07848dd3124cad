//! Deletes the replicas that were moved, dropped or damaged.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use tracing::Instrument;

use super::{Reconciler, span};
use crate::GroupId;
use crate::consensus::serve::LOST_WRITES;
use crate::disk::is_no_space;
use crate::replica_records::{Phase, ReplicaRecord, Tombstone};
use crate::replicas::{DesiredGroup, DesiredState, ReplicaStatus};
use crate::runtime::Runtime;

/// Each failed attempt to copy a log fills the disk for a moment.
const PRESERVE_RETRY_INTERVAL: Duration = Duration::from_secs(15);
const ABANDONED: &str = "another replica was promoted while this one was unavailable";

impl<T: Runtime> Reconciler<T> {
    /// Deletes the replicas that are not placed here, or that are to be rebuilt, if their groups
    /// do not need them.
    pub(super) async fn delete_removed(&mut self, desired: &DesiredState) {
        let node = Arc::clone(&self.node);
        let is_quarantined =
            |group: &GroupId| matches!(node.state(*group), Some(ReplicaStatus::Quarantined(_)));
        node.requests.lock().rebuild.retain(is_quarantined);
        let mut rebuilds = node.requests.lock().rebuild.clone();
        let is_damaged = |group: &GroupId| {
            matches!(self.phase(*group), Some(Phase::Quarantined(_)))
                || self.failures.get(group).is_some_and(|failure| failure.is_corrupt)
        };
        let damaged = desired.groups.keys().copied().filter(is_damaged).filter(is_quarantined);
        rebuilds.extend(damaged.filter(|group| node.may_rebuild_automatically(*group)));
        rebuilds.retain(|group| {
            !matches!(self.phase(*group), Some(Phase::Discarded(_))) && !self.loads.contains(*group)
        });
        let is_removable = |(group, database): &(&GroupId, &DesiredGroup)| {
            rebuilds.contains(group) || self.open.contains_key(group) && !database.includes(node.id())
        };
        let candidates: Vec<_> = desired.groups.iter().filter(is_removable).collect();
        let calls =
            candidates.iter().map(|(group, _)| node.confirmed_members(**group, rebuilds.contains(group)));
        let responses = join_all(calls).await;
        for ((group, database), reply) in candidates.into_iter().zip(responses) {
            if reply.is_none_or(|members| members.contains(node.id())) {
                continue;
            }
            if let Err(error) = self.delete(*group).instrument(span(database)).await {
                tracing::warn!(database = %database.name, "could not delete the local replica yet: {error}");
            }
            self.publish(*group, database);
        }
    }

    /// Deletes a replica by the rules in [`crate::replicas::tombstone`]. If it stays, the next round opens it again.
    async fn delete(&mut self, group: GroupId) -> io::Result<()> {
        // The leader may have added the replica again since its last response. Only a response after the
        // close counts.
        self.close(group).await;
        let confirmed = self.node.confirmed_members(group, false).await;
        let Some(confirmed) = confirmed.filter(|members| !members.contains(self.node.id())) else {
            return Ok(());
        };
        let log = self.node.environment.log.group(group)?;
        let local_vote = log.vote();
        log.close().await;
        let removed_by = confirmed.committed;
        let vote = local_vote.map_or(removed_by.leader, |local| local.leader.max(removed_by.leader));
        let phase = match self.node.state(group) {
            Some(ReplicaStatus::Quarantined(reason)) => Phase::Discarded(reason.to_string()),
            _ => Phase::Removed,
        };
        let record = ReplicaRecord { phase, tombstone: Some(Tombstone { vote, removed_by }) };
        self.record(|records| drop(records.groups.insert(group, record))).await?;
        self.failures.remove(&group);
        self.node.host.forget(group);
        self.node.requests.lock().quarantine.remove(&group);
        self.erase(group).await?;
        tracing::info!("deleted the local replica: this node was removed from the group");
        Ok(())
    }

    /// Deletes the log and the snapshots of a replica that is closed.
    pub(super) async fn erase(&mut self, group: GroupId) -> io::Result<()> {
        if self.erased.contains(&group) {
            return Ok(());
        }
        if let (Some(Phase::Discarded(reason)), Some(tombstone)) = (self.phase(group), self.tombstone(group))
        {
            self.node.preserve(group, tombstone.removed_by.index, reason.clone()).await?;
            self.set_phase(group, Phase::Removed).await?;
        }
        let (environment, disks) = (&self.node.environment, Arc::clone(&self.node.disks));
        // Snapshots are deleted first, because the log may need their space to record the deletion.
        self.node.run_disk_io(move || disks.remove(group)).await?;
        environment.log.drop_group(group)?.await;
        environment.transport.set_members(group, &BTreeMap::new());
        self.erased.insert(group);
        Ok(())
    }

    /// Returns the dropped groups that still have data on this node. A group id above the catalog's highest
    /// does not count as dropped: the local catalog is stale, for example after a restart.
    pub(super) fn dropped(&self, desired: &DesiredState) -> BTreeSet<GroupId> {
        let known = self.records.groups.keys().copied().chain(self.node.environment.log.groups());
        known
            .filter(|group| {
                (1..=desired.last_group).contains(&group.0) && !desired.groups.contains_key(group)
            })
            .collect()
    }

    /// Returns false if that has to wait.
    pub(super) async fn drop_group(&mut self, group: GroupId, is_abandoned: bool) -> io::Result<bool> {
        if self.loads.contains(group) {
            return Ok(false);
        }
        self.close(group).await;
        // What may be the only copy of acknowledged writes is never deleted.
        let reason_to_keep = match self.phase(group) {
            Some(Phase::SoleCopy) => Some(LOST_WRITES),
            Some(Phase::Removed) | None => None,
            Some(_) => is_abandoned.then_some(ABANDONED),
        };
        if let Some(reason) = reason_to_keep {
            if self.preserve_retry_at.is_some_and(|at| T::now() < at) {
                return Ok(false);
            }
            let preserved = self.node.preserve(group, 0, reason.into()).await;
            self.preserve_retry_at = preserved.is_err().then(|| T::now() + PRESERVE_RETRY_INTERVAL);
            preserved?;
        } else if let Some(ReplicaStatus::Quarantined(reason)) = self.node.state(group)
            && !self.failures.get(&group).is_some_and(|failure| failure.is_out_of_memory)
            && let Err(error) = self.node.preserve(group, 0, reason.to_string()).await
        {
            tracing::warn!(%group, "could not keep the files of a quarantined replica: {error}");
        }
        self.failures.remove(&group);
        self.node.host.forget(group);
        self.node.states.lock().remove(&group);
        self.node.preserve_errors.lock().remove(&group);
        self.node.requests.lock().quarantine.remove(&group);
        // After a restart a stale catalog may briefly contain the group again, and the tombstone keeps a
        // half-deleted replica closed. The tombstone is optional on a full disk, where dropping a database
        // must still free space.
        match self.set_phase(group, Phase::Removed).await {
            Err(error) if !is_no_space(&error) => return Err(error),
            _ => self.erase(group).await?,
        }
        self.record(|records| drop(records.groups.remove(&group))).await?;
        self.erased.remove(&group);
        Ok(true)
    }
}
