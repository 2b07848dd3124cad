//! The task that opens, closes and deletes the replicas of a node.
//!
//! A replica on disk is opened whenever its database runs, regardless of the desired placement. The catalog only
//! decides which nodes create an empty replica for the leader to add, and which ones check whether they are
//! still needed.

mod deletion;

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use openraft::AsyncRuntime;
use tokio::sync::oneshot;
use tracing::Instrument;

use super::loads::Loads;
use super::stopped::CopyRequest;
use super::{BUSY_INTERVAL, DesiredGroup, DesiredState, IDLE_INTERVAL, ReplicaManager, ReplicaStatus};
use crate::consensus::apply::apply_panic_message;
use crate::consensus::serve::LOST_WRITES;
use crate::disk::is_corruption;
use crate::log::{FlushCallback, Vote};
use crate::member::Member;
use crate::replica_records::{Phase, ReplicaRecord, ReplicaRecords, Tombstone};
use crate::runtime::Runtime;
use crate::{GroupId, Leadership};

/// Maximum backoff between attempts to open a replica.
const RETRY_INTERVAL_MAX: Duration = Duration::from_secs(300);
/// For this long after a replica was opened, the task frequently checks whether its leader has added it.
const FAST_POLL_WINDOW: Duration = Duration::from_secs(10);

struct Reconciler<T: Runtime> {
    node: Arc<ReplicaManager<T>>,
    /// The content of the `REPLICAS` file.
    records: ReplicaRecords,
    open: BTreeMap<GroupId, OpenReplica<T>>,
    /// Nothing else is done to these replicas until they have loaded.
    loads: Loads<T>,
    /// The size on disk of each replica that waits to be loaded.
    waiting: BTreeMap<GroupId, u64>,
    failures: BTreeMap<GroupId, Failure>,
    /// Removed replicas whose files are fully deleted.
    erased: BTreeSet<GroupId>,
    /// Set after the files of a dropped replica could not be set aside.
    preserve_retry_at: Option<Instant>,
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
            .map(|reason| format!("it failed: {reason}"));
        watched
            .panicked
            .get()
            .copied()
            .map(apply_panic_message)
            .or_else(|| watched.corruption.get().cloned())
            .or(fatal)
    }
}

/// Why a replica last failed, and when it is reopened. This is kept while it is open, so that the backoff
/// keeps growing.
struct Failure {
    reason: Arc<str>,
    /// Whether its files are corrupt, so that reopening it cannot help.
    is_corrupt: bool,
    is_out_of_memory: bool,
    delay: Duration,
    retry_at: Instant,
}

pub(super) async fn run<T: Runtime>(node: Arc<ReplicaManager<T>>) {
    let (mut changes, mut requests) = (node.host.changes(), node.requested.subscribe());
    let records = node.environment.records.at_start.clone();
    let (open, waiting, failures, erased, preserve_retry_at) = Default::default();
    let mut reconciler =
        Reconciler { node, records, open, loads: Loads::new(), waiting, failures, erased, preserve_retry_at };
    while !reconciler.node.is_stopping.load(Ordering::Acquire) {
        changes.mark_seen();
        requests.mark_seen();
        reconciler.reconcile().await;
        let is_joining = |open: &OpenReplica<T>| !open.is_served && T::now() - open.since < FAST_POLL_WINDOW;
        let delay = if reconciler.open.values().any(is_joining) { BUSY_INTERVAL } else { IDLE_INTERVAL };
        tokio::select! {
            biased;
            Ok(()) = changes.changed() => {}
            Ok(()) = requests.changed() => {}
            () = T::Rt::sleep(delay) => {}
        }
    }
}

/// Returns the span that names the database in every line of the log. The tasks of a member inherit it.
fn span(desired: &DesiredGroup) -> tracing::Span {
    tracing::error_span!("replica", database = %desired.name)
}

impl<T: Runtime> Reconciler<T> {
    /// Runs one reconciliation round. A step that fails is retried in the next round, and does not block
    /// other groups.
    async fn reconcile(&mut self) {
        if let Err(error) = self.record_divergence(GroupId::SYSTEM).await {
            tracing::warn!("could not record the quarantine of `system` yet: {error}");
        }
        let desired = self.node.desired();
        self.collect_loads(&desired).await;
        for group in self.dropped(&desired) {
            let is_abandoned = desired.abandoned.contains(&(group, self.node.id()));
            match self.drop_group(group, is_abandoned).await {
                Ok(true) => tracing::info!(%group, "deleted the data of a dropped database"),
                Ok(false) => {}
                Err(error) => tracing::warn!(%group, "could not delete a dropped database yet: {error}"),
            }
        }
        if let Err(error) = self.record_new_groups(&desired).await {
            tracing::warn!("could not open new databases yet: {error}");
        }
        for (group, database) in &desired.groups {
            self.update(*group, database).await;
        }
        self.open_due(&desired).await;
        if self.loads.is_empty() {
            if self.node.host.is_above_limit() && self.reclaim_indexes(&desired).await {
                self.node.requested.send_replace(());
            } else {
                self.node.is_loaded.send_replace(true);
            }
        }
        self.create_missing_replicas(&desired).await;
        self.delete_removed(&desired).await;
        self.copy_stopped(&desired).await;
    }

    /// Handles the requests for copies of stopped replicas.
    async fn copy_stopped(&self, desired: &DesiredState) {
        let requests = std::mem::take(&mut self.node.requests.lock().copies);
        for CopyRequest { group, bytes_max, reply } in requests {
            let copy = match self.node.state(group) {
                None => Ok(None),
                Some(ReplicaStatus::Stopped) => {
                    // Any other empty replica still awaits the data, and must not pass for an empty database.
                    let is_new = self.phase(group) == Some(&Phase::InitialMember)
                        && desired.groups.get(&group).is_some_and(|new| !new.initial_members.is_empty());
                    let copy = self.node.read_copy(group, self.tombstone(group), bytes_max).await;
                    copy.map(|copy| (is_new || copy.last.is_some()).then_some(copy))
                }
                Some(ReplicaStatus::Quarantined(reason)) => {
                    Err(io::Error::other(format!("its replica is quarantined, because {reason}")))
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
            self.records = self.node.run_disk_io(move || file.write(&records).map(|()| records)).await?;
        }
        Ok(())
    }

    async fn set_phase(&mut self, group: GroupId, phase: Phase) -> io::Result<()> {
        self.record(|records| records.groups.entry(group).or_default().phase = phase).await
    }

    /// Records the new groups that this node bootstraps, and those whose first entry is durable.
    async fn record_new_groups(&mut self, desired: &DesiredState) -> io::Result<()> {
        let (node, in_log) = (self.node.id(), self.node.environment.log.groups());
        let is_bootstrapped =
            |(_, open): &(&GroupId, &OpenReplica<T>)| open.member.log().status().flushed_index > 0;
        let bootstrapped: Vec<GroupId> =
            self.open.iter().filter(is_bootstrapped).map(|(group, _)| *group).collect();
        self.record(|records| {
            let decided = records.last_group;
            records.last_group = decided.max(desired.last_group);
            for (group, database) in &desired.groups {
                let is_initial_member =
                    group.0 > decided && (database.has_seed || database.initial_members.contains_key(&node));
                if is_initial_member || in_log.binary_search(group).is_ok() {
                    let phase = if is_initial_member { Phase::InitialMember } else { Phase::Member };
                    records.groups.entry(*group).or_insert(ReplicaRecord { phase, tombstone: None });
                }
            }
            for (group, record) in &mut records.groups {
                if record.phase == Phase::InitialMember && bootstrapped.binary_search(group).is_ok() {
                    record.phase = Phase::Member;
                }
            }
        })
        .await
    }

    async fn record_divergence(&mut self, group: GroupId) -> io::Result<()> {
        let divergence = self.node.requests.lock().quarantine.get(&group).cloned();
        if let Some(reason) = divergence {
            self.close(group).await;
            let phase = if reason == LOST_WRITES { Phase::SoleCopy } else { Phase::Quarantined(reason) };
            self.set_phase(group, phase).await?;
            self.node.requests.lock().quarantine.remove(&group);
        }
        Ok(())
    }

    /// Closes a replica that must not run, and records and publishes its state.
    async fn update(&mut self, group: GroupId, desired: &DesiredGroup) {
        if self.loads.contains(group) {
            return;
        }
        if let Err(error) = self.close_if_due(group, desired).instrument(span(desired)).await {
            tracing::warn!(database = %desired.name, "could not record the replica state yet: {error}");
        }
        self.publish(group, desired);
    }

    async fn close_if_due(&mut self, group: GroupId, desired: &DesiredGroup) -> io::Result<()> {
        // An index that is built in the background can run out of memory while the member keeps running.
        let mut failure = self
            .open
            .get(&group)
            .and_then(|open| open.failure().or_else(|| self.node.host.memory_error(group)));
        if let Some(reason) = failure.take_if(|reason| reason == LOST_WRITES) {
            self.node.quarantine(group, reason);
        }
        self.record_divergence(group).await?;
        match self.phase(group) {
            Some(Phase::InitialMember | Phase::Member | Phase::Closed) if desired.is_stopped => {
                self.failures.remove(&group);
                self.close(group).await;
            }
            Some(Phase::InitialMember | Phase::Member | Phase::Closed) => {
                if let Some(reason) = failure {
                    self.fail(group, reason, false).await;
                }
            }
            Some(Phase::Removed | Phase::Discarded(_)) => self.erase(group).await?,
            Some(Phase::Quarantined(_) | Phase::SoleCopy) | None => {}
        }
        let is_held_back = desired.is_stopped || self.failures.contains_key(&group);
        match (self.phase(group), self.open.contains_key(&group)) {
            (Some(Phase::Member), false) if is_held_back => self.set_phase(group, Phase::Closed).await,
            (Some(Phase::Closed), true) => self.set_phase(group, Phase::Member).await,
            _ => Ok(()),
        }
    }

    /// Returns whether a replica should be opened, which it is not if that failed recently.
    fn is_due(&self, group: GroupId, desired: &DesiredGroup) -> bool {
        matches!(self.phase(group), Some(Phase::InitialMember | Phase::Member | Phase::Closed))
            && !(desired.is_stopped || self.open.contains_key(&group) || self.loads.contains(group))
            && !self.node.requests.lock().quarantine.contains_key(&group)
            && self.failures.get(&group).is_none_or(|failure| {
                // The host only estimates the size of the replica, so it cannot rule out an attempt forever.
                let delay =
                    if self.node.host.may_fit_now(group) { Duration::ZERO } else { RETRY_INTERVAL_MAX };
                failure.retry_at + delay <= T::now()
            })
    }

    /// Opens replicas, the smallest first. At startup, those that were serving get their memory before the others.
    async fn open_due(&mut self, desired: &DesiredState) {
        let (mut due, waiting) = (Vec::new(), std::mem::take(&mut self.waiting));
        for (group, database) in
            desired.groups.iter().filter(|(group, database)| self.is_due(**group, database))
        {
            let was_closed = self.phase(*group) == Some(&Phase::Closed);
            let stored_bytes = match waiting.get(group) {
                Some(bytes) => *bytes,
                None => self.node.stored_bytes(*group).await,
            };
            due.push(((was_closed, stored_bytes), *group, database));
        }
        due.sort_by_key(|(rank, ..)| *rank);
        for ((_, stored_bytes), group, database) in due {
            if self.loads.is_empty() || *self.node.is_loaded.borrow() && self.loads.may_overtake(stored_bytes)
            {
                self.open(group, stored_bytes, database).instrument(span(database)).await;
                self.update(group, database).await;
            } else {
                self.waiting.insert(group, stored_bytes);
            }
        }
    }

    async fn open(&mut self, group: GroupId, stored_bytes: u64, desired: &DesiredGroup) {
        let record = self.records.groups.get(&group).cloned().unwrap_or_default();
        let open = Arc::clone(&self.node).open_member(group, record, desired.initial_members.clone());
        if let Some(opened) = self.loads.start(Arc::clone(&self.node), (group, stored_bytes), open).await {
            self.finish_opening(group, opened).await;
        }
    }

    /// Handles the loads that have ended in the background.
    async fn collect_loads(&mut self, desired: &DesiredState) {
        self.loads.cancel_unwanted(&*self.node.host, desired);
        for (group, opened, is_cancelled) in self.loads.take_finished() {
            let span = desired.groups.get(&group).map_or_else(tracing::Span::none, span);
            let is_retried =
                self.node.host.memory_error(group).is_some() && self.reclaim_indexes(desired).await;
            if !is_cancelled && !is_retried {
                self.finish_opening(group, opened).instrument(span).await;
                continue;
            }
            if let Ok(member) = opened {
                self.node.close_member(group, member).instrument(span).await;
            }
            self.node.host.free(group);
        }
    }

    /// At startup, closes the replicas with large indexes, so that they are opened again without those. Returns
    /// whether there were any.
    async fn reclaim_indexes(&mut self, desired: &DesiredState) -> bool {
        if *self.node.is_loaded.borrow() {
            return false;
        }
        let holders = self.node.host.postpone_indexes();
        for holder in &holders {
            let span = desired.groups.get(holder).map_or_else(tracing::Span::none, span);
            tracing::warn!(parent: &span, "memory is short, so the database is reopened without its indexes");
            self.close(*holder).instrument(span).await;
        }
        !holders.is_empty()
    }

    async fn finish_opening(&mut self, group: GroupId, opened: io::Result<Member<T>>) {
        let formed = async {
            let member = opened?;
            self.open
                .insert(group, OpenReplica { member: member.clone(), since: T::now(), is_served: false });
            member.form_cluster().await
        };
        if let Err(error) = formed.await {
            self.fail(group, format!("it cannot be opened: {error}"), is_corruption(&error)).await;
        }
    }

    /// Closes a replica, and schedules the next attempt to open it.
    async fn fail(&mut self, group: GroupId, reason: String, is_corrupt: bool) {
        self.node.quarantines.fetch_add(1, Ordering::Relaxed);
        if self.open.get(&group).is_some_and(|open| T::now() - open.since > RETRY_INTERVAL_MAX) {
            self.failures.remove(&group);
        }
        self.close(group).await;
        self.node.host.free(group);
        tracing::error!("this replica is quarantined, because {reason}");
        let delay =
            self.failures.get(&group).map_or(IDLE_INTERVAL, |last| RETRY_INTERVAL_MAX.min(2 * last.delay));
        let (is_out_of_memory, retry_at) = (self.node.host.memory_error(group).is_some(), T::now() + delay);
        self.failures
            .insert(group, Failure { reason: reason.into(), is_corrupt, is_out_of_memory, delay, retry_at });
    }

    async fn close(&mut self, group: GroupId) {
        let Some(OpenReplica { member, .. }) = self.open.remove(&group) else { return };
        self.node.host.withdraw(group);
        self.node.close_member(group, member).await;
        self.node.host.free(group);
        tracing::info!("the database is closed");
    }

    /// Starts serving a replica that has become a member, and publishes its state.
    fn publish(&mut self, group: GroupId, desired: &DesiredGroup) {
        let removed_at = self.tombstone(group).map_or(0, |tombstone| tombstone.removed_by.index);
        if let Some(open) = self.open.get_mut(&group).filter(|open| !open.is_served) {
            let inner = &open.member.inner;
            let is_added = inner.cluster_membership.is_committed_member()
                && *inner.watched.applied.borrow() >= removed_at;
            if is_added || inner.cluster_membership.identity().initial_member {
                open.is_served = true;
                self.node.host.serve(group, open.member.clone());
                tracing::info!(database = %desired.name, "the database is open");
            }
        }
        let state = match (self.phase(group), self.failures.get(&group)) {
            (None | Some(Phase::Removed), _) => None,
            (Some(Phase::SoleCopy), _) => Some(ReplicaStatus::Quarantined(LOST_WRITES.into())),
            (Some(Phase::Quarantined(reason) | Phase::Discarded(reason)), _) => {
                Some(ReplicaStatus::Quarantined(reason.as_str().into()))
            }
            (_, Some(failure)) if !self.open.contains_key(&group) => {
                Some(ReplicaStatus::Quarantined(Arc::clone(&failure.reason)))
            }
            _ if self.open.get(&group).is_some_and(|open| open.is_served) => Some(ReplicaStatus::Online),
            _ if desired.is_stopped => Some(ReplicaStatus::Stopped),
            _ => Some(ReplicaStatus::Starting),
        };
        let mut states = self.node.states.lock();
        match state {
            Some(state) => drop(states.insert(group, state)),
            None => drop(states.remove(&group)),
        }
    }

    /// Creates an empty replica of each group that should have one here. The next round opens it, and the group's leader
    /// adds it.
    async fn create_missing_replicas(&mut self, desired: &DesiredState) {
        if !desired.groups.iter().any(|(group, database)| self.is_missing(*group, database)) {
            return;
        }
        let Some(desired) = self.node.latest_desired().await else { return };
        for (group, database) in &desired.groups {
            if !self.is_missing(*group, database) {
                continue;
            }
            match self.create_empty(*group).await {
                Ok(()) => self.node.requested.send_replace(()),
                Err(error) => {
                    tracing::warn!(database = %database.name, "could not create the local replica yet: {error}")
                }
            }
            self.publish(*group, database);
        }
    }

    fn is_missing(&self, group: GroupId, desired: &DesiredGroup) -> bool {
        let is_decided = group.0 <= self.records.last_group;
        let is_absent = matches!(self.phase(group), None | Some(Phase::Removed));
        is_decided && is_absent && !desired.is_stopped && desired.includes(self.node.id())
    }

    async fn create_empty(&mut self, group: GroupId) -> io::Result<()> {
        if let Some(tombstone) = self.tombstone(group) {
            self.erase(group).await?;
            self.erased.remove(&group);
            // The log is written in order. So when this vote is durable, the old entries are gone
            // permanently.
            self.save_vote(group, tombstone.vote).await?;
        }
        self.set_phase(group, Phase::Member).await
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
}
