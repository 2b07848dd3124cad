//! Starts an election when the node of a leader has been silent for an election timeout.
//!
//! openraft begins to count its election timeout only after the leader's lease, so at 150 to 300 ms it starts
//! an election after 450 to 600 ms. This module has the timeout of the Raft paper instead. Each node records
//! when another one last sent it entries or a heartbeat, for any group. After a random time between the
//! shortest and the longest election timeout, it asks the other voters of each group that the silent node
//! leads. If a majority has heard nothing for the shortest timeout either, and their logs are not ahead of
//! its own, it takes over as after a process exit ([`crate::member::failover`]).
//!
//! Time in which this node did not run does not count ([`crate::election::stalls`]), and repeated elections wait longer
//! ([`crate::election::timer`]).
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
    /// Notified when a node is heard for the first time, or again after its timeout.
    begun: Notify,
    /// When each node last announced a crash ([`crate::member::crash_notice`]).
    pub(super) crashed_at: Mutex<BTreeMap<MemberId, Instant>>,
}

struct LastContact {
    at: Instant,
    /// Whether the timeout has passed since then. One silence starts one attempt to take over.
    has_timed_out: bool,
}

impl FailureDetector {
    /// Records that a node has sent entries or a heartbeat.
    pub(crate) fn hear(&self, node: MemberId, now: Instant) {
        let before = self.nodes.lock().insert(node, LastContact { at: now, has_timed_out: false });
        if before.is_none_or(|before| before.has_timed_out) {
            self.begun.notify_one();
        }
    }

    /// Returns when a node was last heard, or None if it never was.
    fn heard_at(&self, node: MemberId) -> Option<Instant> {
        self.nodes.lock().get(&node).map(|heard| heard.at)
    }

    /// Returns the beginning of the longest silence that has not timed out yet.
    fn oldest(&self) -> Option<Instant> {
        self.nodes.lock().values().filter(|heard| !heard.has_timed_out).map(|heard| heard.at).min()
    }

    /// Returns the nodes whose timeout has passed since the last call. `is_due` gets the time of last
    /// contact.
    fn take_timed_out(&self, is_due: impl Fn(Instant) -> bool) -> Vec<MemberId> {
        let mut nodes = self.nodes.lock();
        let due = nodes.iter_mut().filter(|(_, heard)| !heard.has_timed_out && is_due(heard.at));
        due.map(|(node, heard)| {
            heard.has_timed_out = true;
            *node
        })
        .collect()
    }
}

/// The task that waits for the timeouts. `inner` is the member of the system group.
pub(crate) async fn watch_leaders<T: Runtime>(inner: Arc<MemberState<T>>) {
    let (silence, stalls) = (&inner.heartbeats.silence, &inner.heartbeats.stalls);
    let mut timeout = inner.timeout_with_leader();
    loop {
        let Some(oldest) = silence.oldest() else {
            silence.begun.notified().await;
            continue;
        };
        T::Rt::sleep(timeout.saturating_sub(stalls.silence(oldest, T::now()))).await;
        let now = T::now();
        for node in silence.take_timed_out(|heard| stalls.silence(heard, now) >= timeout) {
            inner.heartbeats.members().into_iter().for_each(|member| member.replace_if_led_by(node));
            timeout = inner.timeout_with_leader();
        }
    }
}

impl<T: Runtime> MemberState<T> {
    /// Handles [`Request::Silence`].
    pub(crate) fn report_silence(&self, leader: MemberId) -> Response {
        Response::Silence { is_silent: self.is_silent(leader), last: self.log.ends().1 }
    }

    /// Returns whether `leader` leads this group as far as this node knows, and has been silent for the shortest timeout.
    fn is_silent(&self, leader: MemberId) -> bool {
        let shortest = Duration::from_millis(self.config.election_timeout_ms_min);
        // A node that was never heard is not silent, because this node may have started just now.
        let heard = self.heartbeats.silence.heard_at(leader);
        *self.watched.leader.borrow() == Some(leader)
            && heard.is_some_and(|heard| self.heartbeats.stalls.silence(heard, T::now()) >= shortest)
    }

    /// Takes over from a silent leader if a majority of the voters agrees.
    pub(crate) async fn replace_silent(&self, leader: MemberId) {
        let backoff = self.timer.backoff(T::now());
        if backoff > 1 {
            let heard = self.heartbeats.silence.heard_at(leader);
            T::Rt::sleep(self.timeout_with_leader() * (backoff - 1)).await;
            if self.heartbeats.silence.heard_at(leader) != heard {
                return;
            }
        }
        let Some(flushed) = self.raft.watch_log_progress().get() else { return };
        if self.would_be_elected(leader).await && self.is_silent(leader) {
            tracing::info!("leader {leader} is not responding: starting an election");
            self.take_over(flushed, Reason::Silence).await;
        }
    }

    /// Returns as soon as a majority has agreed, because further nodes may be silent too.
    async fn would_be_elected(&self, leader: MemberId) -> bool {
        // While the members change there are two sets of voters, and each needs its majority.
        let members = metrics(self).membership_config;
        let sets = members.get_joint_config();
        let voters: BTreeSet<MemberId> = members.voter_ids().collect();
        if !voters.contains(&self.id) {
            return false;
        }
        let (own_last, ttl) = (self.log.ends().1, Duration::from_millis(self.config.election_timeout_ms_min));
        let others = voters.into_iter().filter(|voter| ![self.id, leader].contains(voter));
        let mut responses: FuturesUnordered<_> = others
            .map(|voter| {
                let call = self.call(voter, Channel::Heartbeat, &Request::Silence { leader }, ttl);
                async move { (voter, call.await.map(Response::decode)) }
            })
            .collect();
        let mut agreed = BTreeSet::from([self.id]);
        while let Some((voter, reply)) = responses.next().await {
            if matches!(reply, Ok(Ok(Response::Silence { is_silent: true, last })) if last <= own_last) {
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
    fn a_silence_times_out_once() {
        let (silence, start) = (FailureDetector::default(), Instant::now());
        let at = |ms| start + Duration::from_millis(ms);
        silence.hear(1, at(0));
        silence.hear(2, at(100));
        assert_eq!(silence.take_timed_out(|heard| heard <= at(0)), [1]);
        assert_eq!(silence.oldest(), Some(at(100)));
        assert_eq!(silence.take_timed_out(|heard| heard <= at(100)), [2]);
        assert_eq!((silence.heard_at(1), silence.heard_at(3)), (Some(at(0)), None));
    }
}
