//! The desired and actual placement of databases.

use samyama_raft::replicas::{DesiredGroup, ReplicaStatus, Reports};
use samyama_raft::{GroupId, MemberId, RaftStatus};
use samyama_replica::catalog::DatabaseRecord;

/// Returns the members and leader of a database hosted elsewhere, from its leader's last report. Without a
/// report, returns the nodes that have or should have a replica.
pub fn locate(record: &DatabaseRecord, cluster: &RaftStatus, reports: &Reports) -> RaftStatus {
    let group = record.group;
    let DesiredGroup { primaries, secondaries, .. } = &record.desired;
    let leader_report = reports.leader(group);
    let votes = |node: MemberId| match leader_report {
        Some((_, members)) => members.iter().find(|(member, _)| *member == node).map(|(_, votes)| *votes),
        None if secondaries.contains(&node) => Some(false),
        None => (primaries.contains(&node) || reports.state(node, group).is_some()).then_some(true),
    };
    let mut status = cluster.clone();
    status.members.retain_mut(|member| {
        // Lag is only known for `system`.
        member.lag_entries = None;
        votes(member.id).map(|votes| member.voter = votes).is_some()
    });
    RaftStatus { leader: leader_report.map(|(leader, _)| leader), ..status }
}

/// Describes how a running database falls short of its desired placement, if it does. An unreachable or
/// quarantined node only counts if it is needed as a new voter.
pub fn pending_reason(record: &DatabaseRecord, reports: &Reports) -> Option<String> {
    let group = record.group;
    let DesiredGroup { primaries, secondaries, .. } = &record.desired;
    let Some((_, members)) = reports.leader(group) else { return Some("it has no leader".into()) };
    if let Some(node) = primaries.iter().find(|node| !members.contains(&(**node, true))) {
        return Some(format!("node {node} is not a primary yet"));
    }
    if let Some((node, _)) = members.iter().find(|(node, votes)| *votes && !primaries.contains(node)) {
        return Some(format!("node {node} is still a primary"));
    }
    let is_starting = |node: &&MemberId| {
        let state = reports.state(**node, group);
        reports.0.contains_key(node)
            && !matches!(state, Some(ReplicaStatus::Online | ReplicaStatus::Quarantined(_)))
    };
    primaries
        .iter()
        .chain(secondaries)
        .find(is_starting)
        .map(|node| format!("node {node} has not opened it yet"))
}

/// Returns whether the preferred leader is serving its replica but is not yet the leader.
pub fn is_transfer_due(group: GroupId, wanted: &DesiredGroup, reports: &Reports) -> bool {
    wanted.leader.is_some_and(|preferred| {
        reports.state(preferred, group) == Some(&ReplicaStatus::Online)
            && reports.leader(group).is_none_or(|(leader, _)| leader != preferred)
    })
}

#[cfg(test)]
mod tests {
    use samyama_raft::replicas::{NodeReport, ReplicaReport};

    use super::*;

    #[test]
    fn a_transfer_is_due_while_the_preferred_leader_is_a_reachable_follower() {
        let group = GroupId(2);
        let is_due = |preferred, leader: MemberId| {
            let report = |node| {
                let replica =
                    ReplicaReport { state: ReplicaStatus::Online, led: (node == leader).then(Vec::new) };
                (node, NodeReport { replicas: [(group, replica)].into(), ..NodeReport::default() })
            };
            let wanted = DesiredGroup { leader: preferred, ..DesiredGroup::default() };
            is_transfer_due(group, &wanted, &Reports([1, 2].map(report).into()))
        };
        assert!(is_due(Some(2), 1));
        assert!(!is_due(Some(2), 2));
        assert!(!is_due(Some(3), 1), "node 3 has not responded");
        assert!(!is_due(None, 1));
    }
}
