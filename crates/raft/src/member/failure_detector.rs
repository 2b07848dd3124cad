//! Starts an election when the node of a leader has been silent for an election timeout.
//!
//! openraft begins to count its election timeout only after the leader's lease, so at 150 to 300 ms it starts
//! an election after 450 to 600 ms. This module implements the timeout of the Raft paper instead. Each node
//! records when another one last sent it entries or a heartbeat, for any group. After a random time between
//! the minimum and maximum election timeout, it asks the other voters of each group that the silent node
//! leads. If a majority has heard nothing for the minimum timeout either, and their logs are not ahead of its
//! own, it campaigns as after a process exit ([`crate::member::failover`]).
//!
//! Time in which this node did not run does not count ([`crate::election::stalls`]), and repeated elections
//! wait longer ([`crate::election::timer`]).
//!
//! The query has no side effects, so an isolated node cannot depose the leader. openraft's own timer keeps
//! running, and covers all other cases: for example a node that is alive, but no longer leads one of its
//! groups.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use openraft::AsyncRuntime;
use parking_lot::Mutex;
use tokio::sync::Notify;

use super::state::{MemberState, metrics};
use crate::messages::{Request, Response};
use crate::network::Channel;
use crate::runtime::Runtime;
use crate::{MemberId, Reason};

/// When this node last heard from each current or former leader. Shared by all members on the node.
#[derive(Default)]
pub(crate) struct FailureDetector {
    nodes: Mutex<BTreeMap<MemberId, LastContact>>,
    /// Notified on first contact with a node, or on renewed contact after a timeout.
    wakeup: Notify,
    /// When each node last announced a crash ([`crate::member::crash_notice`]).
    pub(super) crashed_at: Mutex<BTreeMap<MemberId, Instant>>,
}

struct LastContact {
    at: Instant,
    /// Whether the timeout has expired since then. Each timeout triggers one campaign.
    has_timed_out: bool,
}

impl FailureDetector {
    /// Records that a node has sent entries or a heartbeat.
    pub(crate) fn record_contact(&self, node: MemberId, now: Instant) {
        let before = self.nodes.lock().insert(node, LastContact { at: now, has_timed_out: false });
        if before.is_none_or(|before| before.has_timed_out) {
            self.wakeup.notify_one();
        }
    }

    /// Returns the time of the last contact with a node, if any.
    fn last_contact(&self, node: MemberId) -> Option<Instant> {
        self.nodes.lock().get(&node).map(|contact| contact.at)
    }

    /// Returns the oldest contact time that has not timed out yet.
    fn oldest(&self) -> Option<Instant> {
        self.nodes.lock().values().filter(|contact| !contact.has_timed_out).map(|contact| contact.at).min()
    }

    /// Returns the nodes whose timeout has passed since the last call. `is_due` gets the time of last
    /// contact.
    fn take_timed_out(&self, is_due: impl Fn(Instant) -> bool) -> Vec<MemberId> {
        let mut nodes = self.nodes.lock();
        let due = nodes.iter_mut().filter(|(_, contact)| !contact.has_timed_out && is_due(contact.at));
        due.map(|(node, contact)| {
            contact.has_timed_out = true;
            *node
        })
        .collect()
    }
}

/// The task that waits for the timeouts. `inner` is the member of the system group.
pub(crate) async fn watch_leaders<T: Runtime>(inner: Arc<MemberState<T>>) {
    let (detector, stalls) = (&inner.heartbeats.failure_detector, &inner.heartbeats.stalls);
    let mut timeout = inner.random_election_timeout();
    loop {
        let Some(oldest) = detector.oldest() else {
            detector.wakeup.notified().await;
            continue;
        };
        T::Rt::sleep(timeout.saturating_sub(stalls.elapsed(oldest, T::now()))).await;
        let now = T::now();
        for node in detector.take_timed_out(|contact| stalls.elapsed(contact, now) >= timeout) {
            inner.heartbeats.members().into_iter().for_each(|member| member.on_leader_timeout(node));
            timeout = inner.random_election_timeout();
        }
    }
}

impl<T: Runtime> MemberState<T> {
    pub(crate) fn handle_leader_timeout(&self, leader: MemberId) -> Response {
        Response::LeaderTimeout { is_silent: self.is_silent(leader), last: self.log.bounds().1 }
    }

    /// Returns whether `leader` leads this group as far as this node knows, and has been silent for the minimum timeout.
    fn is_silent(&self, leader: MemberId) -> bool {
        let shortest = Duration::from_millis(self.config.election_timeout_ms_min);
        // A node without any contact has not timed out, because this node may have just started.
        let contact = self.heartbeats.failure_detector.last_contact(leader);
        *self.watched.leader.borrow() == Some(leader)
            && contact.is_some_and(|contact| self.heartbeats.stalls.elapsed(contact, T::now()) >= shortest)
    }

    /// Campaigns if a majority of the voters has also lost contact with the leader.
    pub(crate) async fn campaign_after_timeout(&self, leader: MemberId) {
        let backoff = self.timer.backoff(T::now());
        if backoff > 1 {
            let contact = self.heartbeats.failure_detector.last_contact(leader);
            T::Rt::sleep(self.random_election_timeout() * (backoff - 1)).await;
            if self.heartbeats.failure_detector.last_contact(leader) != contact {
                return;
            }
        }
        let Some(flushed) = self.raft.watch_log_progress().get() else { return };
        if self.would_be_elected(leader).await && self.is_silent(leader) {
            tracing::info!("leader {leader} is not responding: starting an election");
            self.campaign(flushed, Reason::LeaderTimeout).await;
        }
    }

    /// Returns as soon as a majority has agreed, because further nodes may be silent too.
    async fn would_be_elected(&self, leader: MemberId) -> bool {
        // A joint configuration needs a majority in both voter sets.
        let members = metrics(self).membership_config;
        let sets = members.get_joint_config();
        let voters: BTreeSet<MemberId> = members.voter_ids().collect();
        if !voters.contains(&self.id) {
            return false;
        }
        let (local_last, ttl) =
            (self.log.bounds().1, Duration::from_millis(self.config.election_timeout_ms_min));
        let others = voters.into_iter().filter(|voter| ![self.id, leader].contains(voter));
        let mut responses: FuturesUnordered<_> = others
            .map(|voter| {
                let call = self.call(voter, Channel::Heartbeat, &Request::LeaderTimeout { leader }, ttl);
                async move { (voter, call.await.map(Response::decode)) }
            })
            .collect();
        let mut agreed = BTreeSet::from([self.id]);
        while let Some((voter, reply)) = responses.next().await {
            if matches!(reply, Ok(Ok(Response::LeaderTimeout { is_silent: true, last })) if last <= local_last)
            {
                agreed.insert(voter);
            }
            if sets.iter().all(|set| set.intersection(&agreed).count() > set.len() / 2) {
                return true;
            }
        }
        false
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_silent_node_times_out_once() {
        let (detector, start) = (FailureDetector::default(), Instant::now());
        let at = |ms| start + Duration::from_millis(ms);
        detector.record_contact(1, at(0));
        detector.record_contact(2, at(100));
        assert_eq!(detector.take_timed_out(|contact| contact <= at(0)), [1]);
        assert_eq!(detector.oldest(), Some(at(100)));
        assert_eq!(detector.take_timed_out(|contact| contact <= at(100)), [2]);
        assert_eq!((detector.last_contact(1), detector.last_contact(3)), (Some(at(0)), None));
    }
}
