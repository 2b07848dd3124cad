//! Stops and restarts the timers of a member.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use openraft::async_runtime::WatchReceiver;
use openraft::{AsyncRuntime, Instant as _, ServerState};
use parking_lot::Mutex;
use rand::RngExt;
use tokio::sync::Notify;

use super::heartbeats::QuiesceStatus;
use crate::log::Vote;
use crate::member::reconfiguration::is_unfinished;
use crate::member::state::{MemberState, Metrics, metrics};
use crate::messages::{LedGroup, Request};
use crate::runtime::Runtime;
use crate::{GroupId, Leadership, LogIndex, MemberId};

/// A group is idle after nothing was written to it for this long.
const IDLE_TIMEOUT: Duration = Duration::from_secs(1);

/// Whether the timers of a member are stopped.
#[derive(Default)]
pub(crate) struct Quiescence {
    /// The leadership under which they were stopped, which may be this node's own.
    idle_leadership: Mutex<Option<Leadership>>,
    /// Whether `idle_leadership` is Some. Checked on every write.
    is_idle: AtomicBool,
    woken_at: Mutex<Option<Instant>>,
    /// Notified when the member wakes.
    pub(crate) woken: Notify,
    /// How many times the member was about to write.
    writes: AtomicU64,
    /// Whether a read has requested the lease since the watcher's last check.
    is_lease_requested: AtomicBool,
    /// The last leadership for which this node started a transfer.
    transferred: Mutex<Option<Leadership>>,
}

impl Quiescence {
    pub(crate) fn is_idle(&self) -> bool {
        self.is_idle.load(Ordering::SeqCst)
    }

    /// Returns when the member woke, if it was ever idle.
    pub(crate) fn woken_at(&self) -> Option<Instant> {
        *self.woken_at.lock()
    }
}

/// A member whose timers can be stopped.
pub(crate) trait QuiescentMember: Send + Sync {
    /// Stops the timers of a follower. Returns false if it knows another leader, or has not applied all
    /// entries up to `last`.
    fn try_quiesce(&self, leader: Leadership, last: LogIndex) -> bool;

    /// Returns the leadership under which the timers are stopped.
    fn idle_leadership(&self) -> Option<Leadership>;

    /// Starts the timers again.
    fn wake(&self);

    /// Returns all members, with their voting status, if this node leads. A change of that status counts once it is
    /// complete and committed.
    fn led_members(&self) -> Option<Vec<(MemberId, bool)>>;

    /// Campaigns if the node `silent` leads the group.
    fn on_leader_timeout(self: Arc<Self>, silent: MemberId);

    /// Tries for a limited time to transfer leadership, if this node leads.
    fn resign(self: Arc<Self>, timeout: Duration);
}

impl<T: Runtime> QuiescentMember for MemberState<T> {
    fn try_quiesce(&self, leader: Leadership, last: LogIndex) -> bool {
        let now = metrics(self);
        let is_follower = matches!(now.state, ServerState::Follower | ServerState::Learner);
        let follows = is_follower && leadership(&now) == Some(leader);
        let is_caught_up = *self.watched.applied.borrow() >= last;
        if !follows || !is_caught_up {
            return false;
        }
        if self.idle_leadership() != Some(leader) {
            self.stop_timers(leader);
        }
        true
    }

    fn idle_leadership(&self) -> Option<Leadership> {
        *self.idle.idle_leadership.lock()
    }

    fn wake(&self) {
        let was_idle = self.idle.idle_leadership.lock().take().is_some();
        if was_idle {
            self.idle.is_idle.store(false, Ordering::SeqCst);
            *self.idle.woken_at.lock() = Some(T::now());
            self.timer.restart(T::now());
            self.update_timers();
            self.idle.woken.notify_one();
        }
    }

    fn led_members(&self) -> Option<Vec<(MemberId, bool)>> {
        if *self.watched.leader.borrow() != Some(self.id) {
            return None;
        }
        let now = metrics(self);
        let mut members = members(&now);
        if let Some(voters) = now.committed_membership_config.membership().get_joint_config().first() {
            members.iter_mut().for_each(|(id, is_voter)| *is_voter = voters.contains(id));
        }
        Some(members)
    }

    fn resign(self: Arc<Self>, timeout: Duration) {
        if *self.watched.leader.borrow() == Some(self.id) {
            drop(T::Rt::spawn(async move { self.transfer_leadership(None, timeout).await }));
        }
    }

    fn on_leader_timeout(self: Arc<Self>, silent: MemberId) {
        if *self.watched.leader.borrow() == Some(silent) {
            drop(T::Rt::spawn(async move { self.campaign_after_timeout(silent).await }));
        }
    }
}

/// Returns all members, with their voting status.
fn members<T: Runtime>(now: &Metrics<T>) -> Vec<(MemberId, bool)> {
    let membership = now.membership_config.membership();
    let voters: Vec<MemberId> = membership.voter_ids().collect();
    membership.nodes().map(|(id, _)| (*id, voters.contains(id))).collect()
}

/// Returns the leadership that a node knows, if its leader has won the election.
fn leadership<T: Runtime>(now: &Metrics<T>) -> Option<Leadership> {
    let id = &now.vote.leader_id;
    let leader = Leadership { term: id.term, node: id.node_id };
    (now.vote.committed && now.current_leader == Some(leader.node)).then_some(leader)
}

impl<T: Runtime> MemberState<T> {
    /// Wakes this member if a peer request requires it.
    ///
    /// # Errors
    /// The request must be rejected: its sender asks for votes although the leader's node is alive.
    pub(crate) fn wake_for(&self, from: MemberId, request: &Request) -> Result<(), String> {
        let Some(idle_leadership) = self.idle_leadership() else { return Ok(()) };
        match request {
            Request::Vote { transfer: None, .. } | Request::PreVote { transfer: false, .. } => {
                let leads = idle_leadership.node == self.id;
                let is_alive = leads
                    || (idle_leadership.node != from
                        && self.heartbeats.is_alive(idle_leadership.node, T::now()));
                if leads || !is_alive {
                    self.wake();
                }
                if is_alive { Err(format!("leader {} is alive", idle_leadership.node)) } else { Ok(()) }
            }
            Request::Vote { .. } | Request::PreVote { .. } | Request::Transfer { .. } => {
                self.wake();
                Ok(())
            }
            Request::Append { vote: Vote { leader, .. }, .. } => {
                if *leader != idle_leadership {
                    self.wake();
                }
                Ok(())
            }
            _ => Ok(()),
        }
    }

    /// Returns a randomized election timeout, so that voters do not campaign simultaneously.
    pub(crate) fn random_election_timeout(&self) -> Duration {
        let (min, max) = (self.config.election_timeout_ms_min, self.config.election_timeout_ms_max);
        Duration::from_millis(T::Rt::thread_rng().random_range(min..=max))
    }

    /// Keeps a leader from being idle, because only the heartbeats of its own group renew its lease.
    pub(crate) fn request_lease(&self) {
        if !self.config.leases_allowed {
            return;
        }
        // All cores read the flag for each lease read, so it is written only when it changes.
        if !self.idle.is_lease_requested.load(Ordering::Relaxed) {
            self.idle.is_lease_requested.store(true, Ordering::Relaxed);
        }
        if self.idle.is_idle()
            && self.idle_leadership().is_some_and(|idle_leadership| idle_leadership.node == self.id)
        {
            self.wake();
        }
    }

    /// Keeps the group from being idle under the current leadership, which accepts no more writes. If the
    /// transfer fails, only the followers' timers trigger an election.
    pub(crate) fn stay_awake_for_transfer(&self) {
        *self.idle.transferred.lock() = leadership(&metrics(self));
        self.idle.writes.fetch_add(1, Ordering::SeqCst);
        self.wake();
    }

    /// Ensures that this leader can write. After it was idle, openraft accepts nothing before a majority has
    /// acknowledged a heartbeat.
    pub(crate) async fn prepare_to_write(&self) {
        self.idle.writes.fetch_add(1, Ordering::SeqCst);
        if !self.idle.is_idle() {
            return;
        }
        self.wake();
        if self.is_sole_voter(&metrics(self)) {
            return;
        }
        let lease = Duration::from_millis(self.config.election_timeout_ms_max);
        let mut changes = self.raft.metrics();
        // The watcher detects and reports the failure.
        drop(self.raft.trigger().heartbeat().await);
        let responded = async {
            while metrics(self).last_quorum_acked.is_none_or(|at| at.elapsed() >= lease) {
                if changes.changed().await.is_err() {
                    return;
                }
            }
        };
        drop(T::Rt::timeout(lease, responded).await);
    }
}

/// The watcher's state for detecting an idle group.
#[derive(Default)]
pub(crate) struct IdleDetector {
    /// The last applied entry and the number of writes, and since when they have not changed.
    since: Option<((LogIndex, u64), Instant)>,
}

impl IdleDetector {
    /// Stops the timers of a leader if its group is idle. `leads` is its leadership and whether all entries
    /// are applied.
    pub(crate) fn check_idle<T: Runtime>(
        &mut self,
        inner: &Arc<MemberState<T>>,
        current: &Metrics<T>,
        leads: Option<(Leadership, bool)>,
    ) {
        if inner.group == GroupId::SYSTEM {
            return;
        }
        if let Some(idle_leadership) = inner.idle_leadership() {
            let is_deposed =
                leadership(current) != Some(idle_leadership) || current.state == ServerState::Candidate;
            if is_deposed {
                inner.wake();
            }
            return;
        }
        let leads = leads.filter(|(leadership, _)| *inner.idle.transferred.lock() != Some(*leadership));
        let Some((leadership, has_applied_all)) = leads else {
            self.since = None;
            return inner.heartbeats.withdraw(inner.group);
        };
        let is_changing = is_unfinished::<T>(current) || inner.watched.change.lock().is_some();
        let (now, seen) =
            (T::now(), (*inner.watched.applied.borrow(), inner.idle.writes.load(Ordering::SeqCst)));
        let is_busy = inner.idle.is_lease_requested.swap(false, Ordering::Relaxed) || is_changing;
        match self.since {
            Some((before, since)) if before == seen && has_applied_all && !is_busy => {
                if now - since < IDLE_TIMEOUT {
                    return;
                }
            }
            _ => {
                self.since = Some((seen, now));
                return;
            }
        }
        let mut others = members(current);
        others.retain(|(id, _)| *id != inner.id);
        let led = LedGroup { group: inner.group, term: leadership.term, last: seen.0 };
        let timeout = Duration::from_millis(inner.config.election_timeout_ms_max);
        let status = match others.is_empty() {
            true => QuiesceStatus::Accepted,
            false => inner.heartbeats.request_quiescence(led, others, now, timeout),
        };
        match status {
            QuiesceStatus::Pending => {}
            QuiesceStatus::Rejected => self.since = None,
            QuiesceStatus::Accepted => inner.stop_unless_written(leadership, seen.1),
        }
    }
}

impl<T: Runtime> MemberState<T> {
    fn stop_timers(&self, idle_leadership: Leadership) {
        *self.idle.idle_leadership.lock() = Some(idle_leadership);
        self.idle.is_idle.store(true, Ordering::SeqCst);
        self.update_timers();
    }

    /// Allows or forbids automatic elections. They are also off while the member is idle.
    pub(crate) fn set_may_campaign(&self, may_campaign: bool) {
        self.watched.may_campaign.store(may_campaign, Ordering::SeqCst);
        self.update_timers();
    }

    fn update_timers(&self) {
        // The lock keeps a concurrent call from storing older values.
        let idle_leadership = self.idle.idle_leadership.lock();
        let (switches, is_awake) = (self.raft.runtime_config(), idle_leadership.is_none());
        switches.tick(is_awake);
        switches.elect(is_awake && self.watched.may_campaign.load(Ordering::SeqCst));
    }

    /// Stops this leader's timers, unless the write count has moved past `writes`.
    fn stop_unless_written(&self, leadership: Leadership, writes: u64) {
        self.stop_timers(leadership);
        if self.idle.writes.load(Ordering::SeqCst) != writes {
            self.wake();
        }
    }
}
