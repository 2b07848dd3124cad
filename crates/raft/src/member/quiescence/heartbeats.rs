//! Node-level heartbeats that replace the heartbeats of all idle groups.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use openraft::AsyncRuntime;
use parking_lot::Mutex;
use rand::RngExt;
use tokio::sync::Notify;

use super::QuiescentMember;
use crate::election::event_loop_lag::EventLoopLag;
use crate::election::stalls::Stalls;
use crate::member::failure_detector::FailureDetector;
use crate::member::state::MemberState;
use crate::messages::{LedGroup, Request, Response};
use crate::network::Channel;
use crate::runtime::Runtime;
use crate::{GroupId, Leadership, MemberId};

/// Heartbeat state of all idle groups, shared by all members on a node.
#[derive(Default)]
pub(crate) struct CoalescedHeartbeats {
    state: Mutex<HeartbeatState>,
    /// Notified when there are heartbeats to send or monitor again.
    wakeup: Notify,
    pub(crate) lag: EventLoopLag,
    pub(crate) failure_detector: FailureDetector,
    pub(crate) stalls: Arc<Stalls>,
}

#[derive(Default)]
struct HeartbeatState {
    /// The members on this node, by group.
    members: BTreeMap<GroupId, Weak<dyn QuiescentMember>>,
    /// The groups that this node leads and is quiescing.
    led: BTreeMap<GroupId, LedGroupState>,
    /// Changes with `led`. It is never 0, which denotes an unknown list. Each process of a node begins with a
    /// random version, so that another node does not mistake a new list for an old one.
    version: u64,
    /// The nodes that this node sends heartbeats to.
    followers: BTreeMap<MemberId, Follower>,
    /// The nodes that this node receives heartbeats from.
    leaders: BTreeMap<MemberId, RemoteLeader>,
}

struct LedGroupState {
    group: LedGroup,
    /// The other members of the group, with their voting status.
    others: Vec<(MemberId, bool)>,
    /// The list version in which this entry last changed.
    since: u64,
    /// A follower lacks entries or knows another leader.
    is_rejected: bool,
    /// Whether all followers have agreed.
    is_accepted: bool,
}

#[derive(Default)]
struct Follower {
    /// The version of the idle group list that the peer has.
    version: u64,
    responded: Option<Instant>,
    /// When the first heartbeat was sent to it.
    first_sent: Option<Instant>,
    is_in_flight: bool,
}

struct RemoteLeader {
    version: u64,
    last_contact: Instant,
    /// The timeout after which its groups wake on this node.
    timeout: Duration,
}

/// The followers' response to a leader's request to quiesce.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum QuiesceStatus {
    Pending,
    Accepted,
    Rejected,
}

impl HeartbeatState {
    fn bump_version(&mut self) {
        self.version += 1;
    }

    /// Returns how many of the group's voters have responded recently, and how many there are, both including
    /// this node.
    fn count_responses(&self, led: &LedGroupState, is_recent: impl Fn(Instant) -> bool) -> (usize, usize) {
        let voters = led.others.iter().filter(|(_, is_voter)| *is_voter);
        let has_responded = |(id, _): &&(MemberId, bool)| {
            self.followers.get(id).is_some_and(|follower| follower.responded.is_some_and(&is_recent))
        };
        (1 + voters.clone().filter(has_responded).count(), 1 + voters.count())
    }
}

impl CoalescedHeartbeats {
    /// Adds the member of a group, and makes the other nodes resend their lists. A list that arrived before
    /// the member was not compared with its log, so its leader may be idle although this member is behind.
    pub(crate) fn add(&self, group: GroupId, member: Weak<dyn QuiescentMember>) {
        let mut state = self.state.lock();
        state.members.insert(group, member);
        state.leaders.values_mut().for_each(|leader| leader.version = 0);
    }

    /// Returns the members of all groups on this node.
    pub(crate) fn members(&self) -> Vec<Arc<dyn QuiescentMember>> {
        self.state.lock().members.values().filter_map(Weak::upgrade).collect()
    }

    /// Removes the member of a group. Its followers learn that this node no longer leads it.
    pub(crate) fn remove(&self, group: GroupId) {
        self.state.lock().members.remove(&group);
        self.withdraw(group);
    }

    /// Asks the followers of a group that this node leads to quiesce. Call this until the response is known.
    pub(crate) fn request_quiescence(
        &self,
        group: LedGroup,
        others: Vec<(MemberId, bool)>,
        now: Instant,
        timeout: Duration,
    ) -> QuiesceStatus {
        let mut state = self.state.lock();
        if let Some(led) = state.led.get(&group.group)
            && led.group == group
            && led.others == others
            && !led.is_rejected
        {
            let (since, is_recent) = (led.since, |at| self.stalls.elapsed(at, now) <= timeout);
            let is_pending = |id: &MemberId| {
                state.followers.get(id).is_none_or(|follower| {
                    let last = follower.responded.max(follower.first_sent);
                    follower.version < since && last.is_none_or(is_recent)
                })
            };
            if led.others.iter().any(|(id, _)| is_pending(id)) {
                return QuiesceStatus::Pending;
            }
            // Unresponsive nodes request votes when they return, which wakes the leader.
            let (responded, voters) = state.count_responses(led, is_recent);
            if responded <= voters / 2 {
                return QuiesceStatus::Rejected;
            }
            state.led.entry(group.group).and_modify(|led| led.is_accepted = true);
            return QuiesceStatus::Accepted;
        }
        let was_rejected = state.led.get(&group.group).is_some_and(|led| led.is_rejected);
        state.bump_version();
        let since = state.version;
        let led = LedGroupState { group, others, since, is_rejected: false, is_accepted: false };
        state.led.insert(group.group, led);
        drop(state);
        self.wakeup.notify_one();
        if was_rejected { QuiesceStatus::Rejected } else { QuiesceStatus::Pending }
    }

    /// Records that this node no longer leads a group.
    pub(crate) fn withdraw(&self, group: GroupId) {
        let mut state = self.state.lock();
        if state.led.remove(&group).is_some() {
            state.bump_version();
        }
    }

    /// Returns whether a node has sent a heartbeat recently.
    pub(crate) fn is_alive(&self, node: MemberId, now: Instant) -> bool {
        let state = self.state.lock();
        state
            .leaders
            .get(&node)
            .is_some_and(|leader| self.stalls.elapsed(leader.last_contact, now) <= leader.timeout)
    }

    /// Returns when a node last acknowledged a heartbeat.
    pub(crate) fn last_response(&self, node: MemberId) -> Option<Instant> {
        self.state.lock().followers.get(&node)?.responded
    }

    /// Handles the heartbeat of another node. `led` is None if its list has not changed since the last
    /// response.
    pub(crate) fn handle_heartbeat(
        &self,
        from: MemberId,
        version: u64,
        led: Option<Vec<LedGroup>>,
        now: Instant,
        timeout: Duration,
    ) -> Response {
        let mut state = self.state.lock();
        let known = state.leaders.get(&from).map_or(0, |leader| leader.version);
        let version = if led.is_some() || known == version { version } else { 0 };
        state.leaders.insert(from, RemoteLeader { version, last_contact: now, timeout });
        let Some(led) = led else { return Response::Heartbeat { version, busy: Vec::new() } };
        let members = state.members.clone();
        drop(state);
        self.wakeup.notify_one();
        let mut busy = Vec::new();
        for LedGroup { group, term, last } in &led {
            let member = members.get(group).and_then(Weak::upgrade);
            if member.is_some_and(|member| !member.try_quiesce(Leadership { term: *term, node: from }, *last))
            {
                busy.push(*group);
            }
        }
        let listed: BTreeSet<_> = led.iter().map(|led| (led.group, led.term)).collect();
        for (group, member) in members {
            let Some(member) = member.upgrade() else { continue };
            let idle_leadership =
                member.idle_leadership().filter(|idle_leadership| idle_leadership.node == from);
            if idle_leadership.is_some_and(|idle_leadership| !listed.contains(&(group, idle_leadership.term)))
            {
                member.wake();
            }
        }
        Response::Heartbeat { version, busy }
    }

    /// Handles a heartbeat response, or its absence (None). Wakes the leaders of groups that do not follow
    /// them, because another node may lead there by now.
    fn record_response(&self, from: MemberId, reply: Option<(u64, Vec<GroupId>)>, now: Instant) {
        let mut state = self.state.lock();
        let HeartbeatState { followers, led, members, .. } = &mut *state;
        let Some(follower) = followers.get_mut(&from) else { return };
        follower.is_in_flight = false;
        let Some((version, busy)) = reply else { return };
        follower.responded = Some(now);
        follower.version = version;
        let mut diverged = Vec::new();
        for group in busy {
            if let Some(led) = led.get_mut(&group).filter(|led| led.since <= version) {
                led.is_rejected = true;
                diverged.extend(members.get(&group).and_then(Weak::upgrade));
            }
        }
        drop(state);
        diverged.iter().for_each(|member| member.wake());
    }

    /// Wakes members whose leader, or whose majority, does not respond. Returns the heartbeats that are due.
    fn next_round(&self, now: Instant, timeout: Duration) -> Vec<(MemberId, Request)> {
        let mut state = self.state.lock();
        let is_isolated = |(group, led): (&GroupId, &LedGroupState)| {
            let (responded, voters) =
                state.count_responses(led, |at| self.stalls.elapsed(at, now) <= timeout);
            (led.is_accepted && responded <= voters / 2).then_some(*group)
        };
        let isolated: Vec<GroupId> = state.led.iter().filter_map(is_isolated).collect();
        for group in &isolated {
            state.led.remove(group);
            state.bump_version();
        }
        let is_silent = |(id, leader): (&MemberId, &RemoteLeader)| {
            (self.stalls.elapsed(leader.last_contact, now) > leader.timeout).then_some(*id)
        };
        let silent: Vec<MemberId> = state.leaders.iter().filter_map(is_silent).collect();
        state.leaders.retain(|id, _| !silent.contains(id));
        let heartbeats = state.due_heartbeats(now, timeout);
        if silent.is_empty() && isolated.is_empty() {
            return heartbeats;
        }
        let members = state.members.clone();
        drop(state);
        for (group, member) in members {
            let Some(member) = member.upgrade() else { continue };
            let is_due = |idle_leadership: Leadership| {
                silent.contains(&idle_leadership.node) || isolated.contains(&group)
            };
            if member.idle_leadership().is_some_and(is_due) {
                member.wake();
            }
        }
        heartbeats
    }

    fn has_no_peers(&self) -> bool {
        let state = self.state.lock();
        state.followers.is_empty() && state.leaders.is_empty()
    }
}

impl HeartbeatState {
    fn due_heartbeats(&mut self, now: Instant, timeout: Duration) -> Vec<(MemberId, Request)> {
        let targets: BTreeSet<MemberId> =
            self.led.values().flat_map(|led| led.others.iter().map(|(id, _)| *id)).collect();
        for id in &targets {
            self.followers.entry(*id).or_default().first_sent.get_or_insert(now);
        }
        let version = self.version;
        // A node that no longer follows any group still needs the updated list.
        self.followers.retain(|id, follower| {
            let exists = follower.responded.is_some_and(|at| now - at <= timeout);
            targets.contains(id) || (exists && follower.version != version)
        });
        let list = || self.led.values().map(|led| led.group).collect();
        let due = self.followers.iter_mut().filter(|(_, follower)| !follower.is_in_flight);
        due.map(|(id, follower)| {
            follower.is_in_flight = true;
            (*id, Request::Heartbeat { version, led: (follower.version != version).then(list) })
        })
        .collect()
    }
}

/// The task that sends and watches the heartbeats. `inner` is the member of the system group.
pub(crate) async fn watch_nodes<T: Runtime>(inner: Arc<MemberState<T>>) {
    let interval = Duration::from_millis(inner.config.heartbeat_interval_ms);
    let timeout = Duration::from_millis(inner.config.election_timeout_ms_max);
    inner.heartbeats.state.lock().version = T::Rt::thread_rng().random_range(1..u64::MAX / 2);
    loop {
        if inner.heartbeats.has_no_peers() {
            inner.heartbeats.wakeup.notified().await;
        }
        for (to, heartbeat) in inner.heartbeats.next_round(T::now(), timeout) {
            let inner = Arc::clone(&inner);
            drop(T::Rt::spawn(async move {
                let reply = inner.call(to, Channel::Heartbeat, &heartbeat, timeout).await;
                let reply = match reply.map(Response::decode) {
                    Ok(Ok(Response::Heartbeat { version, busy })) => Some((version, busy)),
                    _ => None,
                };
                inner.heartbeats.record_response(to, reply, T::now());
            }));
        }
        T::Rt::sleep(interval).await;
    }
}
