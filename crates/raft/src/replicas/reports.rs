//! Replica status reports exchanged between nodes. They are used for display, routing and rebalancing. They
//! may be stale, so data safety never depends on them, except for `incarnations`, which are never forgotten.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures_util::future::join_all;

use super::{RESPONSE_TIMEOUT, ReplicaManager, Replicas};
use crate::member::Member;
use crate::member::quiescence::QuiescentMember;
use crate::messages::reports::{NodeReport, ReplicaReport, ReplicaStatus};
use crate::messages::{Request, Response};
use crate::network::Channel;
use crate::runtime::Runtime;
use crate::{GroupId, MemberId};

/// The reports of the nodes that have responded.
#[derive(Clone, Debug, Default)]
pub struct Reports(pub BTreeMap<MemberId, NodeReport>);

impl Reports {
    /// Returns the state of a node's replica. Returns None if the node has none, or has not responded.
    pub fn state(&self, node: MemberId, group: GroupId) -> Option<&ReplicaStatus> {
        Some(&self.0.get(&node)?.replicas.get(&group)?.state)
    }

    /// Returns whether a majority of these voters are online, or are starting and can copy one that is.
    pub fn has_quorum(&self, group: GroupId, voters: &[MemberId]) -> bool {
        let mut states = voters.iter().map(|node| self.state(*node, group));
        let is_up =
            |state: &Option<&_>| matches!(state, Some(ReplicaStatus::Online | ReplicaStatus::Starting));
        2 * states.clone().filter(is_up).count() > voters.len()
            && states.any(|state| state == Some(&ReplicaStatus::Online))
    }

    /// Returns whether a node has recorded the incarnation that each of these members reports for itself.
    pub fn knows_all(&self, node: MemberId, members: &[MemberId]) -> bool {
        let recorded = |by: MemberId, id: MemberId| self.0.get(&by)?.incarnations.get(&id);
        members.iter().all(|&id| recorded(node, id).is_some_and(|known| recorded(id, id) == Some(known)))
    }

    /// Returns a node that leads a group and may still commit writes.
    pub fn writing_leader(&self, group: GroupId) -> Option<MemberId> {
        let is_writing = |replica: &ReplicaReport| replica.led.is_some() && !replica.is_frozen;
        self.0
            .iter()
            .find(|(_, report)| report.replicas.get(&group).is_some_and(is_writing))
            .map(|(node, _)| *node)
    }

    /// Returns the node that leads a group, and the group's members, with their voting status.
    pub fn leader(&self, group: GroupId) -> Option<(MemberId, &[(MemberId, bool)])> {
        self.0.iter().find_map(|(node, report)| Some((*node, report.replicas.get(&group)?.led.as_deref()?)))
    }
}

impl<T: Runtime> ReplicaManager<T> {
    pub(super) fn local_report(&self) -> NodeReport {
        // Read first, so that a seed which is being claimed appears either here or in `states`.
        let seeds = self.host.seeds();
        let mut states = self.states.lock().clone();
        states.extend(self.state(GroupId::SYSTEM).map(|state| (GroupId::SYSTEM, state)));
        let open = self.open.lock().clone();
        let is_empty = |member: &Member<T>| {
            *member.inner.watched.applied.borrow() == 0 && member.log().bounds() == (None, None)
        };
        let report = |(group, state)| {
            let member = if group == GroupId::SYSTEM { Some(&self.system) } else { open.get(&group) };
            let serving = member.filter(|_| state == ReplicaStatus::Online);
            (
                group,
                ReplicaReport {
                    led: serving.and_then(|member| member.inner.led_members()),
                    is_empty: state == ReplicaStatus::Starting && member.is_some_and(is_empty),
                    state,
                    is_frozen: self.host.is_frozen(group),
                },
            )
        };
        let replicas = states.into_iter().map(report).collect();
        let members = &self.environment.cluster_membership;
        let ids = members.others().into_iter().chain([self.id()]);
        NodeReport {
            lag_us: self.environment.heartbeats.lag.mean_us(),
            replicas,
            incarnations: ids.filter_map(|id| Some((id, members.incarnation(id)?))).collect(),
            seeds,
            is_loaded: *self.is_loaded.borrow(),
            newest_version: crate::version::NEWEST_VERSION,
        }
    }

    pub(super) async fn fetch_reports(&self) -> Arc<Reports> {
        let fetch = |node| {
            let call = self.system.inner.call(node, Channel::Read, &Request::Report, RESPONSE_TIMEOUT);
            async move {
                match call.await.map(Response::decode) {
                    Ok(Ok(Response::Report(report))) => Some((node, report)),
                    _ => None,
                }
            }
        };
        let responses = join_all(self.environment.cluster_membership.others().into_iter().map(fetch)).await;
        let all = responses.into_iter().flatten().chain([(self.id(), self.local_report())]);
        let reports = Arc::new(Reports(all.collect()));
        *self.reports.lock() = Arc::clone(&reports);
        reports
    }
}

impl<T: Runtime> Replicas<T> {
    /// Asks all members of the cluster about their replicas. A node that does not respond within a second is
    /// omitted.
    pub fn fetch_reports(&self) -> futures_util::future::BoxFuture<'static, Arc<Reports>> {
        let node = Arc::clone(&self.0);
        Box::pin(async move { node.fetch_reports().await })
    }
}

#[cfg(test)]
mod tests {
    use super::ReplicaStatus::{Online, Starting};
    use super::*;

    #[test]
    fn a_quorum_needs_an_online_replica_but_no_leader() {
        let has_quorum = |states: Vec<ReplicaStatus>| {
            let replicas = states.into_iter().map(|state| {
                [(GroupId(2), ReplicaReport { state, led: None, is_frozen: false, is_empty: false })]
            });
            let nodes = replicas.map(|all| NodeReport { replicas: all.into(), ..NodeReport::default() });
            Reports((1..).zip(nodes).collect()).has_quorum(GroupId(2), &[1, 2, 3])
        };
        assert!(has_quorum(vec![Online, Online]), "during an election");
        assert!(has_quorum(vec![Online, Starting]), "during a snapshot transfer");
        assert!(!has_quorum(vec![Online]));
        assert!(!has_quorum(vec![Starting, Starting, Starting]), "after the seed was lost");
    }

    #[test]
    fn a_node_knows_a_member_only_by_its_current_disk() {
        let knows_all = |recorded: &[(MemberId, u64)]| {
            let nodes = [recorded, &[(2, 20)]].map(|known| NodeReport {
                incarnations: known.iter().copied().collect(),
                ..NodeReport::default()
            });
            Reports((1..).zip(nodes).collect()).knows_all(1, &[1, 2])
        };
        assert!(knows_all(&[(1, 10), (2, 20)]));
        assert!(!knows_all(&[(1, 10)]), "before they have connected");
        assert!(!knows_all(&[(1, 10), (2, 19)]), "after node 2 was wiped");
    }
}
