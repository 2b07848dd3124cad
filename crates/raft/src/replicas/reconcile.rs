//! The task that opens, closes and deletes the replicas of a node.
//!
//! A replica that the disk holds is opened whenever its database runs, regardless of the desired placement.
//! The list only decides which nodes offer an empty replica to the leader, and which ones ask whether they
//! are still needed.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use futures_util::future::join_all;
use openraft::AsyncRuntime;
use tokio::sync::oneshot;
use tracing::Instrument;

use super::stopped::CopyRequest;
use super::{BUSY_INTERVAL, IDLE_INTERVAL, ReplicaManager, ReplicaStatus, Wanted, WantedGroup};
use crate::consensus::apply::not_applied;
use crate::disk::is_no_space;
use crate::log::{FlushCallback, Vote};
use crate::member::Member;
use crate::replica_records::{Phase, ReplicaRecord, ReplicaRecords, Tombstone};
use crate::runtime::Runtime;
use crate::{GroupId, Leadership};

/// Maximum backoff between attempts to open a replica.
const RETRY_INTERVAL_MAX: Duration = Duration::from_secs(300);
/// For this long after a replica was opened, the task frequently checks whether its leader has added it.
const JOINS_SOON: Duration = Duration::from_secs(10);

struct Reconciler<T: Runtime> {
    node: Arc<ReplicaManager<T>>,
    /// The content of the `REPLICAS` file.
    records: ReplicaRecords,
    open: BTreeMap<GroupId, OpenReplica<T>>,
    failures: BTreeMap<GroupId, Failure>,
    /// Removed replicas whose files are fully deleted.
    erased: BTreeSet<GroupId>,
}

struct OpenReplica<T: Runtime> {
    member: Member<T>,
    since: Instant,
    /// Whether clients may use it.
    is_served: bool,
}

impl<T: Runtime> OpenReplica<T> {
    /// Returns why the member has stopped. The host stops the node after a fatal error of a member that it
    /// serves.
    fn failure(&self) -> Option<String> {
        let watched = &self.member.inner.watched;
        let fatal = watched
            .fatal
            .borrow()
            .as_ref()
            .filter(|_| !self.is_served)
            .map(|why| format!("it failed: {why}"));
        watched.panicked.get().copied().map(not_applied).or(fatal)
    }
}

/// Why a replica last failed, and when it is reopened. This is kept while it is open, so that the backoff
/// keeps growing.
struct Failure {
    why: Arc<str>,
    pause: Duration,
    retry_at: Instant,
}

pub(super) async fn run<T: Runtime>(node: Arc<ReplicaManager<T>>) {
    let (mut changes, mut requests) = (node.host.changes(), node.requested.subscribe());
    let records = node.environment.records.at_start.clone();
    let (open, failures, erased) = Default::default();
    let mut reconciler = Reconciler { node, records, open, failures, erased };
    while !reconciler.node.is_stopping.load(Ordering::Acquire) {
        changes.mark_seen();
        requests.mark_seen();
        reconciler.round().await;
        let joins_soon = |open: &OpenReplica<T>| !open.is_served && T::now() - open.since < JOINS_SOON;
        let pause = if reconciler.open.values().any(joins_soon) { BUSY_INTERVAL } else { IDLE_INTERVAL };
        tokio::select! {
            biased;
            Ok(()) = changes.changed() => {}
            Ok(()) = requests.changed() => {}
            () = T::Rt::sleep(pause) => {}
        }
    }
}

/// Returns the span that names the database in every line of the log. The tasks of a member inherit it.
fn span(wanted: &WantedGroup) -> tracing::Span {
    tracing::error_span!("replica", database = %wanted.name)
}

impl<T: Runtime> Reconciler<T> {
    /// Runs one reconciliation round. A step that fails is repeated in the next round, and does not hold up
    /// other groups.
    async fn round(&mut self) {
        let wanted = self.node.wanted();
        for group in self.dropped(&wanted) {
            match self.drop_group(group).await {
                Ok(()) => tracing::info!(%group, "deleted the data of a dropped database"),
                Err(error) => tracing::warn!(%group, "could not delete a dropped database yet: {error}"),
            }
        }
        if let Err(error) = self.record_new_groups(&wanted).await {
            tracing::warn!("could not open new databases yet: {error}");
        }
        for (group, desired) in &wanted.groups {
            if let Err(error) = self.open_or_close(*group, desired).instrument(span(desired)).await {
                tracing::warn!(database = %desired.name, "could not record the replica state yet: {error}");
            }
            self.publish(*group, desired);
        }
        self.node.is_loaded.send_replace(true);
        self.offer_empty_replicas(&wanted).await;
        self.delete_removed(&wanted).await;
        self.copy_stopped().await;
    }

    /// Handles the requests for copies of stopped replicas.
    async fn copy_stopped(&self) {
        let requests = std::mem::take(&mut self.node.requests.lock().copies);
        for CopyRequest { group, bytes_max, reply } in requests {
            let copy = match self.node.state(group) {
                None => Ok(None),
                Some(ReplicaStatus::Stopped) => self.node.read_copy(group, bytes_max).await.map(Some),
                Some(ReplicaStatus::Quarantined(why)) => {
                    Err(io::Error::other(format!("its replica is quarantined, because {why}")))
                }
                Some(_) => Err(io::Error::other("its replica is being opened or closed")),
            };
            // The client may have disconnected.
            drop(reply.send(copy));
        }
    }

    fn phase(&self, group: GroupId) -> Option<&Phase> {
        self.records.groups.get(&group).map(|record| &record.phase)
    }

    fn tombstone(&self, group: GroupId) -> Option<Tombstone> {
        self.records.groups.get(&group)?.tombstone
    }

    /// Updates the records atomically and durably.
    async fn record(&mut self, change: impl FnOnce(&mut ReplicaRecords)) -> io::Result<()> {
        let mut records = self.records.clone();
        change(&mut records);
        if records != self.records {
            let file = self.node.environment.records.clone();
            self.records = self.node.on_disk(move || file.write(&records).map(|()| records)).await?;
        }
        Ok(())
    }

    async fn enter(&mut self, group: GroupId, phase: Phase) -> io::Result<()> {
        self.record(|records| records.groups.entry(group).or_default().phase = phase).await
    }

    /// Records of which new groups this node is an initial member, and which initial members have begun their log.
    async fn record_new_groups(&mut self, wanted: &Wanted) -> io::Result<()> {
        let (node, in_log) = (self.node.id(), self.node.environment.log.groups());
        let has_begun =
            |(_, open): &(&GroupId, &OpenReplica<T>)| open.member.log().status().flushed_index > 0;
        let begun: Vec<GroupId> = self.open.iter().filter(has_begun).map(|(group, _)| *group).collect();
        self.record(|records| {
            let decided = records.last_group;
            records.last_group = decided.max(wanted.last_group);
            for (group, desired) in &wanted.groups {
                let is_initial_member =
                    group.0 > decided && (desired.has_seed || desired.initial_members.contains_key(&node));
                if is_initial_member || in_log.binary_search(group).is_ok() {
                    let phase = if is_initial_member { Phase::InitialMember } else { Phase::Member };
                    records.groups.entry(*group).or_insert(ReplicaRecord { phase, tombstone: None });
                }
            }
            for (group, record) in &mut records.groups {
                if record.phase == Phase::InitialMember && begun.binary_search(group).is_ok() {
                    record.phase = Phase::Member;
                }
            }
        })
        .await
    }

    /// Opens the local replica if its database is running, and closes it otherwise.
    async fn open_or_close(&mut self, group: GroupId, wanted: &WantedGroup) -> io::Result<()> {
        let differs = self.node.requests.lock().quarantine.get(&group).cloned();
        if let Some(why) = differs {
            self.close(group).await;
            self.enter(group, Phase::Quarantined(why)).await?;
            self.node.requests.lock().quarantine.remove(&group);
        }
        match self.phase(group) {
            Some(Phase::InitialMember | Phase::Member) if wanted.is_stopped => {
                self.failures.remove(&group);
                self.close(group).await;
            }
            Some(Phase::InitialMember | Phase::Member) => self.open_unless_waiting(group, wanted).await,
            Some(Phase::Removed) => self.erase(group).await?,
            Some(Phase::Quarantined(_)) | None => {}
        }
        Ok(())
    }

    /// Opens a replica, unless that failed recently. Closes it if its member has stopped.
    async fn open_unless_waiting(&mut self, group: GroupId, wanted: &WantedGroup) {
        let is_waiting = self.failures.get(&group).is_some_and(|failure| failure.retry_at > T::now());
        let why = match self.open.get(&group) {
            Some(open) => open.failure(),
            None if is_waiting => return,
            None => {
                self.publish(group, wanted);
                self.open(group, wanted).await.err().map(|error| format!("it cannot be opened: {error}"))
            }
        };
        let Some(why) = why else { return };
        self.close(group).await;
        self.node.host.free(group);
        tracing::error!("this replica is quarantined, because {why}");
        let pause =
            self.failures.get(&group).map_or(IDLE_INTERVAL, |last| RETRY_INTERVAL_MAX.min(2 * last.pause));
        self.failures.insert(group, Failure { why: why.into(), pause, retry_at: T::now() + pause });
    }

    async fn open(&mut self, group: GroupId, wanted: &WantedGroup) -> io::Result<()> {
        let node = Arc::clone(&self.node);
        let disks = Arc::clone(&node.disks);
        let snapshots = self.node.on_disk(move || disks.open(group)).await?;
        let machine = node.host.create(group);
        let mut config = node.system.inner.config.clone();
        let is_listed = wanted.initial_members.contains_key(&config.node_id);
        let is_initial_member =
            self.phase(group) == Some(&Phase::InitialMember) && (is_listed || machine.is_seeded());
        // `members` also has this node's current address, which may differ from the one among the initial
        // members.
        let own = config.members.remove_entry(&config.node_id);
        config.members = own.into_iter().collect();
        config.joins = None;
        let mut environment = node.environment.of_group(Some(snapshots), is_initial_member);
        environment.initial_members =
            (is_initial_member && is_listed).then(|| wanted.initial_members.clone());
        environment.removed_by = self.tombstone(group).map(|tombstone| tombstone.removed_by);
        let member = Member::open(config, group, machine, environment).await?;
        node.open.lock().insert(group, member.clone());
        node.router.add(&member);
        self.open.insert(group, OpenReplica { member: member.clone(), since: T::now(), is_served: false });
        member.form_cluster().await
    }

    async fn close(&mut self, group: GroupId) {
        let Some(OpenReplica { member, .. }) = self.open.remove(&group) else { return };
        self.node.host.withdraw(group);
        self.node.router.remove(group);
        self.node.open.lock().remove(&group);
        member.shutdown().await;
        self.node.host.free(group);
        tracing::info!("the database is closed");
    }

    /// Lets clients use a replica that has become a member, and tells the other tasks about its state.
    fn publish(&mut self, group: GroupId, wanted: &WantedGroup) {
        let removed_at = self.tombstone(group).map_or(0, |tombstone| tombstone.removed_by.index);
        if let Some(open) = self.open.get_mut(&group).filter(|open| !open.is_served) {
            let inner = &open.member.inner;
            let is_added = inner.cluster_membership.is_committed_member()
                && *inner.watched.applied.borrow() >= removed_at;
            if is_added || inner.cluster_membership.identity().initial_member {
                open.is_served = true;
                self.node.host.serve(group, open.member.clone());
                tracing::info!(database = %wanted.name, "the database is open");
            }
        }
        let state = match (self.phase(group), self.failures.get(&group)) {
            (None | Some(Phase::Removed), _) => None,
            (Some(Phase::Quarantined(why)), _) => Some(ReplicaStatus::Quarantined(why.as_str().into())),
            (_, Some(failure)) if !self.open.contains_key(&group) => {
                Some(ReplicaStatus::Quarantined(Arc::clone(&failure.why)))
            }
            _ if self.open.get(&group).is_some_and(|open| open.is_served) => Some(ReplicaStatus::Online),
            _ if wanted.is_stopped => Some(ReplicaStatus::Stopped),
            _ => Some(ReplicaStatus::Starting),
        };
        let mut states = self.node.states.lock();
        match state {
            Some(state) => drop(states.insert(group, state)),
            None => drop(states.remove(&group)),
        }
    }

    /// Opens an empty replica of each group that should have one here. The group's leader adds it.
    async fn offer_empty_replicas(&mut self, wanted: &Wanted) {
        if !wanted.groups.iter().any(|(group, desired)| self.is_missing(*group, desired)) {
            return;
        }
        let Some(wanted) = self.node.wanted_now().await else { return };
        for (group, desired) in &wanted.groups {
            if !self.is_missing(*group, desired) {
                continue;
            }
            match self.begin_empty(*group).await {
                Ok(()) => self.open_unless_waiting(*group, desired).instrument(span(desired)).await,
                Err(error) => {
                    tracing::warn!(database = %desired.name, "could not create the local replica yet: {error}")
                }
            }
            self.publish(*group, desired);
        }
    }

    fn is_missing(&self, group: GroupId, wanted: &WantedGroup) -> bool {
        let is_decided = group.0 <= self.records.last_group;
        let is_absent = matches!(self.phase(group), None | Some(Phase::Removed));
        is_decided && is_absent && !wanted.is_stopped && wanted.includes(self.node.id())
    }

    async fn begin_empty(&mut self, group: GroupId) -> io::Result<()> {
        if let Some(tombstone) = self.tombstone(group) {
            self.erase(group).await?;
            self.erased.remove(&group);
            // The log is written in order. So when this vote is durable, the old entries are gone
            // permanently.
            self.save_vote(group, tombstone.vote).await?;
        }
        self.enter(group, Phase::Member).await
    }

    async fn save_vote(&self, group: GroupId, leader: Leadership) -> io::Result<()> {
        let log = self.node.environment.log.group(group)?;
        let (sender, saved) = oneshot::channel();
        let callback = FlushCallback::new(move |outcome| drop(sender.send(outcome)));
        let queued = log.save_vote(Vote { leader, committed: false }, callback);
        log.close().await;
        queued?;
        saved.await.map_err(io::Error::other)?.map_err(io::Error::other)
    }

    /// Deletes the replicas that are not wanted here, or that the operator asked to rebuild, if their groups
    /// do not need them.
    async fn delete_removed(&mut self, wanted: &Wanted) {
        let node = Arc::clone(&self.node);
        let is_quarantined =
            |group: &GroupId| matches!(node.state(*group), Some(ReplicaStatus::Quarantined(_)));
        node.requests.lock().rebuild.retain(is_quarantined);
        let relinquished = node.requests.lock().rebuild.clone();
        let is_removable = |(group, desired): &(&GroupId, &WantedGroup)| {
            relinquished.contains(group) || self.open.contains_key(group) && !desired.includes(node.id())
        };
        let candidates: Vec<_> = wanted.groups.iter().filter(is_removable).collect();
        let asked =
            candidates.iter().map(|(group, _)| node.confirmed_members(**group, relinquished.contains(group)));
        let responses = join_all(asked).await;
        for ((group, desired), reply) in candidates.into_iter().zip(responses) {
            if reply.is_none_or(|members| members.contains(node.id())) {
                continue;
            }
            if let Err(error) = self.delete(*group).instrument(span(desired)).await {
                tracing::warn!(database = %desired.name, "could not delete the local replica yet: {error}");
            }
            self.publish(*group, desired);
        }
    }

    /// Deletes a replica by the rules in [`super::tombstone`]. If it stays, the next round opens it again.
    async fn delete(&mut self, group: GroupId) -> io::Result<()> {
        // The leader may have added the replica again since its last response. Only a response after the
        // close counts.
        self.close(group).await;
        let confirmed = self.node.confirmed_members(group, false).await;
        let Some(confirmed) = confirmed.filter(|members| !members.contains(self.node.id())) else {
            return Ok(());
        };
        let log = self.node.environment.log.group(group)?;
        let own_vote = log.vote();
        log.close().await;
        let removed_by = confirmed.committed;
        let vote = own_vote.map_or(removed_by.leader, |own| own.leader.max(removed_by.leader));
        let record = ReplicaRecord { phase: Phase::Removed, tombstone: Some(Tombstone { vote, removed_by }) };
        self.record(|records| drop(records.groups.insert(group, record))).await?;
        self.failures.remove(&group);
        self.node.requests.lock().quarantine.remove(&group);
        self.erase(group).await?;
        tracing::info!("deleted the local replica: this node was removed from the group");
        Ok(())
    }

    /// Deletes the log and the snapshots of a replica that is closed.
    async fn erase(&mut self, group: GroupId) -> io::Result<()> {
        if self.erased.contains(&group) {
            return Ok(());
        }
        let (environment, disks) = (&self.node.environment, Arc::clone(&self.node.disks));
        // Snapshots are deleted first, because the log may need their space to record the deletion.
        self.node.on_disk(move || disks.remove(group)).await?;
        environment.log.forget(group)?.await;
        environment.transport.keep(group, &BTreeMap::new());
        self.erased.insert(group);
        Ok(())
    }

    /// Returns the dropped groups that still have data on this node. A group after the last one of the list
    /// is not dropped: the list here is behind, for example after a restart.
    fn dropped(&self, wanted: &Wanted) -> BTreeSet<GroupId> {
        let known = self.records.groups.keys().copied().chain(self.node.environment.log.groups());
        known
            .filter(|group| (1..=wanted.last_group).contains(&group.0) && !wanted.groups.contains_key(group))
            .collect()
    }

    async fn drop_group(&mut self, group: GroupId) -> io::Result<()> {
        self.close(group).await;
        self.failures.remove(&group);
        self.node.states.lock().remove(&group);
        self.node.requests.lock().quarantine.remove(&group);
        // After a restart the list may name the group again briefly, and the record keeps a half-deleted
        // replica closed. A full disk has no space for the record, and dropping a database is how it gets
        // space.
        match self.enter(group, Phase::Removed).await {
            Err(error) if !is_no_space(&error) => return Err(error),
            _ => self.erase(group).await?,
        }
        self.record(|records| drop(records.groups.remove(&group))).await?;
        self.erased.remove(&group);
        Ok(())
    }
}
