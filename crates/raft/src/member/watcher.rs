//! Watches openraft's metrics. The watcher publishes state to watch channels, counts elections, triggers
//! snapshots and purges, and notices when openraft has stopped.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use openraft::async_runtime::WatchReceiver;
use openraft::error::Fatal as Stopped;
use openraft::{AsyncRuntime, Instant as _, RaftTypeConfig, ServerState};
use samyama_base::failpoints::{self, Failpoint};
use samyama_base::panics::Fatal;

use super::event_log::EventLog;
use super::quiescence::IdleDetector;
use super::reconfiguration::member_addresses;
use super::state::{MemberState, Metrics, metrics};
use crate::consensus::convert::log_id;
use crate::limits::{CATCH_UP_ENTRIES_MAX, CATCH_UP_SNAPSHOT_INTERVALS, IDLE_POLL_INTERVAL};
use crate::log::LogId;
use crate::runtime::Runtime;
use crate::{Leadership, LogIndex, MemberId, MembershipState, Term};

/// The polling interval for conditions that have no wakeup event.
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// The pause after each round while the group has a working leader. openraft's metrics change several times
/// for each entry. A change of the vote, the role or the members ends the pause.
const STEADY_DELAY: Duration = Duration::from_millis(20);
/// How often a leader whose disk is full looks for a voter whose disk has space.
const SPACE_PROBE_INTERVAL: Duration = Duration::from_secs(2);

pub(crate) async fn watch<T: Runtime>(inner: Arc<MemberState<T>>) {
    let mut changes = inner.raft.metrics();
    let mut role_changes = inner.raft.server_metrics();
    let mut watcher = Watcher::default();
    loop {
        failpoints::hit(Failpoint::Watcher);
        let current = metrics(&inner);
        watcher.record_elections(&inner, &current);
        watcher.record_members(&inner, &current);
        let leader = publish(&inner, &current);
        watcher.event_log.log_leader(&inner, &current, leader);
        watcher.record_followers(&inner, &current);
        if let Err(error) = &current.running_state {
            inner.fail(to_fatal(error));
            return;
        }
        watcher.trigger_snapshot(&inner, &current).await;
        watcher.purge(&inner, &current).await;
        watcher.transfer_when_full(&inner, &current);
        // A leader that gets no responses must not prevent its followers from electing another one.
        let leads = writer_epoch(&inner, &current).filter(|_| !has_lost_quorum(&inner, &current));
        watcher.idle_detector.check_idle(
            &inner,
            &current,
            leads.map(|((leadership, _), is_applied)| (leadership, is_applied)),
        );
        pause_heartbeats(&inner, &current);
        let is_steady =
            leader.is_some_and(|id| id != inner.id || inner.watched.writer_ready.borrow().is_some());
        if is_steady {
            // Whatever ends the pause is also a change of the metrics, which is noticed below.
            drop(T::Rt::timeout(STEADY_DELAY, role_changes.changed()).await);
        }
        let poll_interval = if inner.idle.is_idle() { IDLE_POLL_INTERVAL } else { POLL_INTERVAL };
        tokio::select! {
            biased;
            changed = changes.changed() => if changed.is_err() {
                inner.fail(Fatal::Internal("consensus has stopped".into()));
                return;
            },
            () = inner.idle.woken.notified() => {}
            () = T::Rt::sleep(poll_interval) => {
                // After a panic in openraft's core the metrics still look healthy, so probe the core.
                if inner.probe_core().await.is_err() {
                    return;
                }
            }
        }
    }
}

impl<T: Runtime> MemberState<T> {
    /// Fails the member if openraft's core has stopped, and returns why it has.
    pub(super) async fn probe_core(&self) -> Result<(), String> {
        let probed = self.raft.with_raft_state(|_| ()).await;
        probed.inspect_err(|error| self.fail(to_fatal(error))).map_err(|error| error.to_string())
    }
}

fn to_fatal<C: RaftTypeConfig>(error: &Stopped<C>) -> Fatal {
    let reason = format!("consensus has stopped: {error}");
    match error {
        Stopped::StorageError(_) => Fatal::Disk(reason),
        Stopped::Panicked | Stopped::Stopped => Fatal::Internal(reason),
    }
}

/// Forgets the recovering followers that have reached the newest snapshot, at index `snapshot`.
fn prune_recovering<T: Runtime>(inner: &MemberState<T>, current: &Metrics<T>, snapshot: LogIndex) {
    let matched =
        |id: &MemberId| Some(current.replication.as_ref()?.get(id)?.as_ref().map_or(0, |id| id.index()));
    let recovering = &mut inner.watched.peers.lock().recovering;
    recovering.retain(|id, _| matched(id).is_some_and(|matched| matched < snapshot));
}

/// Publishes the leader and whether the writer may open. Returns the published leader.
fn publish<T: Runtime>(inner: &MemberState<T>, current: &Metrics<T>) -> Option<MemberId> {
    let is_sole_voter = inner.is_sole_voter(current);
    // A leader that was removed from its group keeps its own vote, and never learns of its successor.
    let is_deposed =
        !is_sole_voter && (current.state != ServerState::Leader || has_lost_quorum(inner, current));
    let leader = current.current_leader.filter(|leader| *leader != inner.id || !is_deposed);
    inner.watched.leader.send_if_modified(|before| std::mem::replace(before, leader) != leader);
    inner.cluster_membership.record_leader(leader, current.last_quorum_acked.is_some());
    let ready = writer_epoch(inner, current);
    if !is_sole_voter || ready.is_none() {
        inner.watched.can_read_locally.store(false, Ordering::Release);
    }
    inner.watched.writer_ready.send_if_modified(|before| match (*before, ready) {
        // The value stays the same while the leadership lasts. Its index is the one at which the writer
        // became ready.
        (Some((leadership, _)), Some(((now, _), _))) if leadership == now => false,
        (None, Some((_, false))) => false,
        (_, now) => {
            let now = now.filter(|(_, is_applied)| *is_applied).map(|(epoch, _)| epoch);
            std::mem::replace(before, now) != now
        }
    });
    let opened = *inner.watched.writer_ready.borrow();
    inner.watched.can_read_locally.store(
        is_sole_voter && opened.is_some() && !inner.watched.is_stopping.load(Ordering::Acquire),
        Ordering::Release,
    );
    if let Some((leadership, applied)) = opened {
        let members = &current.membership_config;
        let id = members.log_id().as_ref().map(log_id::<T>);
        inner.leases.lease.become_leader(leadership, applied, id, || members.get_joint_config().clone());
    }
    leader
}

/// Returns whether this leader has had no quorum contact for so long that another node may have replaced it.
/// It then no longer reports itself as the leader, and looks for one like any other node. Entries that it
/// proposed still belong to its leadership, which ends only when a later one begins.
fn has_lost_quorum<T: Runtime>(inner: &MemberState<T>, current: &Metrics<T>) -> bool {
    let timeout = Duration::from_millis(inner.config.election_timeout_ms_max);
    time_since_quorum(inner, current).is_some_and(|elapsed| elapsed > timeout)
}

/// Returns how long this leader has run since a quorum last responded. An idle group sends no requests, so
/// the time starts when it wakes. The only voter is its own quorum, although openraft's timestamp does not
/// advance while no learner responds.
fn time_since_quorum<T: Runtime>(inner: &MemberState<T>, current: &Metrics<T>) -> Option<Duration> {
    if inner.idle.is_idle() || current.state != ServerState::Leader || inner.is_sole_voter(current) {
        return None;
    }
    let now = T::now();
    let since = match current.last_quorum_acked {
        Some(acked) => now.checked_sub(acked.elapsed())?,
        None => inner.timer.term_started_at()?,
    };
    Some(inner.heartbeats.stalls.elapsed(inner.idle.woken_at().map_or(since, |woken| woken.max(since)), now))
}

/// Periodically pauses the heartbeats of a leader without a quorum. Otherwise a leader that can send but not
/// receive could block the election of another one forever (openraft#2080).
fn pause_heartbeats<T: Runtime>(inner: &MemberState<T>, current: &Metrics<T>) {
    let timeout = Duration::from_millis(inner.config.election_timeout_ms_max);
    // The followers have a margin and a backoff too, and the pause must be long enough for them.
    let pause = timeout * (1 + inner.timer.backoff(T::now())) + inner.heartbeats.stalls.margin();
    let overdue = time_since_quorum(inner, current).and_then(|elapsed| elapsed.checked_sub(timeout));
    let is_paused =
        overdue.is_some_and(|overdue| (overdue.as_millis() / pause.as_millis()).is_multiple_of(2));
    // Setting the switch wakes openraft's core.
    if inner.raft.runtime_config().is_heartbeat_enabled() == is_paused {
        inner.raft.runtime_config().heartbeat(!is_paused);
    }
}

/// If this node leads and a quorum has acknowledged it, returns its leadership, the applied index, and
/// whether the whole log is applied.
fn writer_epoch<T: Runtime>(
    inner: &MemberState<T>,
    current: &Metrics<T>,
) -> Option<((Leadership, LogIndex), bool)> {
    let leads = current.state == ServerState::Leader && current.current_leader == Some(inner.id);
    if !leads || current.last_quorum_acked.is_none() {
        return None;
    }
    let vote = &current.vote;
    let leadership = Leadership { term: vote.leader_id.term, node: vote.leader_id.node_id };
    let (applied, (_, last)) = (*inner.watched.applied.borrow(), inner.log.bounds());
    // The first entry of this leadership must be among the applied ones.
    let is_own = last.is_some_and(|last| last.leader == leadership);
    Some(((leadership, applied), is_own && last.map_or(0, |last| last.index) == applied))
}

/// State that the watcher carries between rounds.
struct Watcher {
    /// openraft's state in the last round.
    state: ServerState,
    /// The term in the last round. None in the first round.
    term: Option<Term>,
    /// Whether another node led in the last round.
    had_leader: bool,
    /// The applied index when a snapshot was last triggered.
    snapshot_requested_at: LogIndex,
    /// The index of the newest snapshot in the last round.
    snapshot_seen: LogIndex,
    /// The size of the log when a snapshot was last triggered, or its size after a later purge. None in the
    /// first round.
    bytes_at_snapshot: Option<u64>,
    /// The index of the snapshot for which the log was last purged.
    purged_for: LogIndex,
    /// The last requested purge index. openraft purges asynchronously.
    purge_requested: LogIndex,
    /// When this leader last looked for a voter whose disk has space.
    space_probed_at: Option<Instant>,
    /// The log id of the membership last passed to the transport.
    membership: Option<LogId>,
    /// Whether this node is known to be removed, so that its elections were disabled.
    is_removed: bool,
    /// Whether the log has passed the tombstone of an earlier replica, so that elections were enabled.
    has_passed_tombstone: bool,
    /// For each follower: a target index, and when it was the end of the log.
    targets: BTreeMap<MemberId, (LogIndex, Instant)>,
    event_log: EventLog,
    idle_detector: IdleDetector,
}

impl Default for Watcher {
    fn default() -> Self {
        Watcher {
            state: ServerState::Learner,
            term: None,
            had_leader: false,
            snapshot_requested_at: 0,
            snapshot_seen: 0,
            bytes_at_snapshot: None,
            purged_for: 0,
            purge_requested: 0,
            space_probed_at: None,
            membership: None,
            is_removed: false,
            has_passed_tombstone: false,
            targets: BTreeMap::new(),
            event_log: EventLog::default(),
            idle_detector: IdleDetector::default(),
        }
    }
}

impl Watcher {
    /// Updates the transport whenever the membership changes. The newest membership in the log counts even if
    /// it is not committed, because its members may have to be asked for votes. Also disables elections once
    /// this node was removed.
    fn record_members<T: Runtime>(&mut self, inner: &MemberState<T>, current: &Metrics<T>) {
        let membership_id = current.membership_config.log_id().as_ref().map(log_id::<T>);
        if membership_id.is_some() && membership_id != self.membership {
            self.membership = membership_id;
            inner.transport.set_members(inner.group, &member_addresses(current));
            self.event_log.log_members(current);
        }
        if inner.removed_by.is_some() && !self.has_passed_tombstone && !inner.is_behind_tombstone() {
            self.has_passed_tombstone = true;
            inner.set_may_campaign(true);
        }
        if !self.is_removed
            && matches!(inner.cluster_membership.membership_state(), MembershipState::Removed(_))
        {
            self.is_removed = true;
            inner.set_may_campaign(false);
        }
    }

    /// Records the latest time up to which each follower has every entry. Under load, a follower may never be
    /// seen with the whole log.
    fn record_followers<T: Runtime>(&mut self, inner: &MemberState<T>, current: &Metrics<T>) {
        let mut caught_up = inner.watched.caught_up.lock();
        let Some(replication) = &current.replication else {
            self.targets.clear();
            return caught_up.clear();
        };
        let (last, now) = (current.last_log_index.unwrap_or(0), T::now());
        for (id, matched) in replication {
            let matched = matched.as_ref().map_or(0, |id| id.index());
            let (target, since) = self.targets.get(id).copied().unwrap_or((0, now));
            if matched >= target {
                caught_up.insert(*id, if matched >= last { now } else { since });
                self.targets.insert(*id, (last, now));
            }
        }
    }

    fn record_elections<T: Runtime>(&mut self, inner: &MemberState<T>, current: &Metrics<T>) {
        if self.term.replace(current.current_term).is_some_and(|before| before != current.current_term) {
            inner.timer.record_election(T::now());
        }
        if current.state != self.state {
            match current.state {
                ServerState::Candidate => {
                    inner.count_election(false);
                    if self.had_leader {
                        inner.watched.heartbeat_timeouts.fetch_add(1, Ordering::Relaxed);
                    }
                }
                ServerState::Leader => {
                    // A short candidacy can begin and end between two rounds.
                    if self.state != ServerState::Candidate {
                        inner.count_election(false);
                    }
                    inner.count_election(true);
                }
                _ => {}
            }
            self.state = current.state;
        }
        self.had_leader = current.current_leader.is_some_and(|leader| leader != inner.id);
    }

    /// Purges the log after a new snapshot. Some entries stay for a follower that was briefly offline.
    async fn purge<T: Runtime>(&mut self, inner: &MemberState<T>, current: &Metrics<T>) {
        let snapshot = current.snapshot.as_ref().map_or(0, |id| id.index());
        // Not only after a new snapshot: at that moment, even a healthy follower may be slightly behind it.
        prune_recovering(inner, current, snapshot);
        let needs_full_purge = inner.needs_full_purge();
        if snapshot <= self.purged_for && !needs_full_purge {
            return;
        }
        self.purged_for = snapshot;
        let bytes = inner.config.snapshot_log_bytes.saturating_mul(CATCH_UP_SNAPSHOT_INTERVALS);
        let transfer_bytes = inner.watched.peers.lock().recovering.values().copied().max();
        let (entries, bytes) = if needs_full_purge {
            (0, 0)
        } else if let Some(transfer_bytes) = transfer_bytes {
            // Otherwise it could need another snapshot after each one, for as long as the writes continue.
            (CATCH_UP_ENTRIES_MAX, bytes.max(inner.snapshot_bytes()).max(transfer_bytes))
        } else {
            (CATCH_UP_ENTRIES_MAX.min(inner.config.snapshot_log_entries), bytes)
        };
        let up_to =
            inner.log.purge_index(snapshot, entries, bytes).filter(|up_to| *up_to > self.purge_requested);
        self.purge_requested = up_to.unwrap_or(self.purge_requested);
        if let Some(up_to) = up_to
            && let Err(error) = inner.raft.trigger().purge_log(up_to).await
        {
            tracing::warn!("could not purge the log: {error}");
        }
    }

    /// If the disk of this leader is full, transfers leadership to a voter whose disk has space. If there is
    /// none, this node continues to lead.
    fn transfer_when_full<T: Runtime>(&mut self, inner: &Arc<MemberState<T>>, current: &Metrics<T>) {
        let is_due = self.space_probed_at.is_none_or(|at| T::now() - at >= SPACE_PROBE_INTERVAL);
        if current.state != ServerState::Leader || inner.log.disk_full_reason().is_none() || !is_due {
            return;
        }
        self.space_probed_at = Some(T::now());
        let inner = Arc::clone(inner);
        // Use a separate task, because a peer may be slow to respond.
        drop(T::Rt::spawn(async move { inner.transfer_to_voter_with_space().await }));
    }

    /// Triggers a snapshot when the log since the last one is long enough, in entries or bytes, and is no
    /// longer small compared with that snapshot. So a large graph is not written again after every few
    /// changes. Also triggers one if the group is idle and its old entries prevent log compaction, or if the
    /// newest one or the log is corrupt.
    async fn trigger_snapshot<T: Runtime>(&mut self, inner: &MemberState<T>, current: &Metrics<T>) {
        let applied = *inner.watched.applied.borrow();
        let newest = current.snapshot.as_ref().map_or(0, |id| id.index());
        // openraft ignores a trigger while it builds a snapshot. That snapshot then ends before the trigger.
        let was_ignored = newest != self.snapshot_seen && newest < self.snapshot_requested_at;
        self.snapshot_seen = newest;
        let since = newest.max(self.snapshot_requested_at);
        let bytes = inner.log.status().bytes;
        let is_long = applied.saturating_sub(since) >= inner.config.snapshot_log_entries;
        // Only growth since the last snapshot counts, because a purge shrinks the log.
        let before = self.bytes_at_snapshot.unwrap_or_else(|| inner.log.bytes_up_to(since)).min(bytes);
        self.bytes_at_snapshot = Some(before);
        let new_bytes = (bytes - before).max(inner.watched.replay_cost.load(Ordering::Relaxed));
        let is_large = new_bytes >= inner.config.snapshot_log_bytes;
        let is_due = inner.watched.is_log_corrupt.swap(false, Ordering::Relaxed)
            || (is_long || is_large) && new_bytes >= inner.snapshot_threshold_bytes();
        let is_corrupt = inner.watched.is_snapshot_corrupt.swap(false, Ordering::Relaxed);
        if is_corrupt {
            tracing::error!("this node's snapshot is corrupt; writing a new one. Check the disk");
        }
        if is_corrupt || was_ignored || (applied > since && (is_due || inner.needs_full_purge())) {
            self.snapshot_requested_at = applied;
            self.bytes_at_snapshot = Some(bytes);
            inner.watched.replay_cost.store(0, Ordering::Relaxed);
            if let Err(error) = inner.raft.trigger().snapshot().await {
                tracing::warn!("a snapshot could not be started: {error}");
            }
        }
    }
}
