//! The tasks that exchange health reports ([`crate::health`]), and act on a stall or a rollback.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use openraft::AsyncRuntime;
use samyama_base::log_throttle::LogThrottle;
use samyama_base::panics::Fatal;

use super::state::{MemberState, metrics};
use crate::consensus::convert::vote;
use crate::disk::is_no_space;
use crate::health::NodeHealth;
use crate::identity::mark_rejected;
use crate::messages::reports::HealthReport;
use crate::messages::{Request, Response};
use crate::network::Channel;
use crate::runtime::{Runtime, offloaded};
use crate::{MemberId, MembershipState};

const INTERVAL: Duration = Duration::from_millis(250);
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(1);
const GENERATION_INTERVAL: Duration = Duration::from_secs(1);

/// Checks all peers periodically. `system` is the member of the system group.
pub(super) async fn check_peers<T: Runtime>(system: Arc<MemberState<T>>) {
    let (health, mut leader, mut was_stalled) = (&system.health, system.watched.leader.subscribe(), false);
    let reason = loop {
        if let Some(reason) = health.refusal() {
            break reason;
        }
        let others = system.cluster_membership.others();
        // The clock of a node that waits to be added is not that of its cluster.
        if !matches!(system.cluster_membership.membership_state(), MembershipState::Waiting) {
            health.compare_clocks::<T>(&others);
        }
        for node in others {
            drop(T::Rt::spawn(Arc::clone(&system).check_peer(node)));
        }
        // Waiting one round shows whether the peers have stalled too, as on shared storage.
        if std::mem::replace(&mut was_stalled, health.must_resign()) && was_stalled {
            system.heartbeats.members().into_iter().for_each(|member| member.resign(INTERVAL));
        }
        leader.mark_seen();
        drop(T::Rt::timeout(INTERVAL, leader.changed()).await);
    };
    let message = health.disk.as_ref().map_or(reason.clone(), |disk| mark_rejected(&**disk, &reason));
    Arc::clone(&system).announce_health().await;
    system.fail(Fatal::Disk(message));
}

/// Advances this node's generation while its log is written, and stores those of its peers.
pub(super) async fn store_generations<T: Runtime>(system: Arc<MemberState<T>>) {
    let (mut stored, mut stored_bytes) = (system.health.generations(), 0);
    loop {
        T::Rt::sleep(GENERATION_INTERVAL).await;
        let (health, bytes) = (Arc::clone(&system.health), system.log.status().bytes_written);
        let mut advanced = system.cluster_membership.others();
        advanced
            .retain(|node| bytes != stored_bytes && health.has_reported(*node) && health.refusal().is_none());
        if !advanced.is_empty() || health.generations() != stored {
            match offloaded::<T, _>(move || health.store_generations(&advanced)).await.flatten() {
                Ok(generations) => (stored, stored_bytes) = (generations, bytes),
                // The log reports a full disk.
                Err(error) if is_no_space(&error) => {}
                Err(error) => tracing::warn!("could not store the generations: {error}"),
            }
        }
    }
}

/// Stores the clock corrections when they change.
pub(super) async fn store_corrections<T: Runtime>(health: Arc<NodeHealth>) {
    let warnings = LogThrottle::default();
    let store = || {
        let health = Arc::clone(&health);
        offloaded::<T, _>(move || health.store_corrections())
    };
    loop {
        health.corrections_changed().await;
        while let Err(error) = store().await.flatten() {
            if warnings.due().is_some() {
                tracing::warn!("could not record a clock step yet: {error}");
            }
            T::Rt::sleep(INTERVAL).await;
        }
    }
}

/// Asks the leader once how much this replica has acknowledged. This finds a rollback within one generation,
/// or of the log alone. openraft would never send the lost entries again.
pub(super) async fn check_log<T: Runtime>(inner: Arc<MemberState<T>>) {
    let mut leaders = inner.watched.leader.subscribe();
    while let Ok(Some(node)) = leaders.wait_for(Option::is_some).await
        && node != inner.id
    {
        let reply = inner.call(node, Channel::Read, &Request::Matched, RESPONSE_TIMEOUT).await;
        // A later leader may have truncated the log.
        if let Ok(Ok(Response::Matched { leader, index })) = reply.map(Response::decode)
            && inner.log.vote().is_some_and(|vote| vote.leader == leader)
        {
            let last = inner.log.bounds().1.map_or(0, |id| id.index).max(*inner.watched.applied.borrow());
            if last < index {
                inner.health.rollback.get_or_init(|| {
                    format!(
                        "it acknowledged entry {index} of group {}, but its log ends at {last}",
                        inner.group
                    )
                });
            }
            return;
        }
        T::Rt::sleep(RESPONSE_TIMEOUT).await;
    }
}

impl<T: Runtime> MemberState<T> {
    /// Sends this node's report to all peers now, and waits until they have responded or timed out.
    pub(crate) async fn announce_health(self: Arc<Self>) {
        let others = self.cluster_membership.others();
        join_all(others.into_iter().map(|node| Arc::clone(&self).check_peer(node))).await;
    }

    async fn check_peer(self: Arc<Self>, node: MemberId) {
        let (request, requested_at) = (Request::Health(self.health.report::<T>(node)), T::lease_clock());
        match self.call(node, Channel::Read, &request, RESPONSE_TIMEOUT).await.map(Response::decode) {
            Ok(Ok(Response::Health(report))) => {
                self.health.record::<T>(node, &report, Some(requested_at));
                self.health.compare_clocks::<T>(&self.cluster_membership.others());
            }
            Err(error) => self.health.record_failure(node, &error),
            Ok(_) => {}
        }
    }

    /// Handles [`Request::Health`]. A node whose addition is not known here yet needs a response before it votes.
    pub(super) fn handle_health(&self, from: MemberId, report: &HealthReport) -> Response {
        // A node that has seen a generation was a member, even if this disk has forgotten that.
        if self.cluster_membership.is_member(from) || report.receiver_generation > 0 {
            self.health.record::<T>(from, report, None);
            self.health.compare_clocks::<T>(&self.cluster_membership.others());
        }
        Response::Health(self.health.report::<T>(from))
    }

    /// Handles [`Request::Matched`].
    pub(super) fn handle_matched(&self, from: MemberId) -> Response {
        let current = metrics(self);
        let leader = vote::<T>(&current.vote).leader;
        match current.replication.as_ref().and_then(|all| all.get(&from)).filter(|_| leader.node == self.id) {
            Some(matched) => Response::Matched { leader, index: matched.map_or(0, |id| id.index()) },
            None => Response::Rejected("this node is not the leader".into()),
        }
    }
}
