//! The desired and actual placement of databases.

use samyama_raft::replicas::{DesiredGroup, ReplicaStatus, Reports};
use samyama_raft::{MemberId, RaftStatus};
use samyama_replica::catalog::DatabaseRecord;

/// Returns the members and leader of a database hosted elsewhere, from its leader's last report. Without a
/// report, returns the nodes that have or should have a replica.
pub fn locate(record: &DatabaseRecord, cluster: &RaftStatus, reports: &Reports) -> RaftStatus {
    let group = record.group;
    let DesiredGroup { primaries, secondaries, .. } = &record.desired;
    let leader_report = reports.leader(group);
    let is_voter = |node: MemberId| match leader_report {
        Some((_, members)) => {
            members.iter().find(|(member, _)| *member == node).map(|(_, is_voter)| *is_voter)
        }
        None if secondaries.contains(&node) => Some(false),
        None => (primaries.contains(&node) || reports.state(node, group).is_some()).then_some(true),
    };
    let mut status = cluster.clone();
    status.members.retain_mut(|member| {
        // Lag is only known for `system`.
        member.lag_entries = None;
        is_voter(member.id).map(|is_voter| member.voter = is_voter).is_some()
    });
    RaftStatus { leader: leader_report.map(|(leader, _)| leader), ..status }
}

/// Returns whether a majority of the desired primaries are voters among the `members` that the leader reports.
pub fn has_voting_quorum(record: &DatabaseRecord, members: &[(MemberId, bool)]) -> bool {
    let primaries = &record.desired.primaries;
    2 * primaries.iter().filter(|node| members.contains(&(**node, true))).count() > primaries.len()
}

/// Returns an error message if neither the member that had a database's seed nor any reachable one has its data.
pub fn lost_seed(record: &DatabaseRecord, cluster: &RaftStatus, reports: &Reports) -> Option<&'static str> {
    let lacks_data = |node| {
        let Some(report) = reports.0.get(&node) else { return record.seed_node != Some(node) };
        let has_seed = report.seeds.unclaimed.iter().any(|id| **id == *record.seed);
        match report.replicas.get(&record.group) {
            Some(replica) => replica.is_empty,
            None => report.is_loaded && !has_seed && !record.desired.includes(node),
        }
    };
    (record.is_unreplicated && cluster.members.iter().all(|member| lacks_data(member.id))).then_some(
        "its initial data was lost before it was persisted: repeat the restore, or drop it and repeat the copy or \
         import",
    )
}

/// Describes how a running database falls short of its desired placement, if it does. An unreachable or
/// quarantined node only counts if it is needed as a new voter.
pub fn pending_reason(record: &DatabaseRecord, reports: &Reports, sets_topology: bool) -> Option<String> {
    let group = record.group;
    let DesiredGroup { primaries, secondaries, .. } = &record.desired;
    let Some((_, members)) = reports.leader(group) else { return Some("it has no leader".into()) };
    let is_voter = |node: &&MemberId| members.contains(&(**node, true));
    // Like any new database, a copy is complete without a minority that is down.
    let is_replicated_copy = !sets_topology && !record.seed.is_empty() && has_voting_quorum(record, members);
    let is_needed = |node: &&MemberId| !is_replicated_copy || reports.0.contains_key(node);
    if let Some(node) = primaries.iter().filter(is_needed).find(|node| !is_voter(node)) {
        return Some(format!("node {node} is not a primary yet"));
    }
    if let Some((node, _)) = members.iter().find(|(node, is_voter)| *is_voter && !primaries.contains(node)) {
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
