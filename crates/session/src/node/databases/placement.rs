//! Where a database should be, and where it is.

use samyama_raft::replicas::{ReplicaStatus, Reports, WantedGroup};
use samyama_raft::{MemberId, RaftStatus};
use samyama_replica::catalog::DatabaseRecord;

/// Returns the members and the leader of a database, for a node that does not serve it. They are what its leader has last
/// reported. Without such a report they are the nodes that have a copy, and those that should have one.
pub fn located(record: &DatabaseRecord, cluster: &RaftStatus, reports: &Reports) -> RaftStatus {
    let group = record.group;
    let WantedGroup { primaries, secondaries, .. } = &record.wanted;
    let led = reports.leader(group);
    let votes = |node: MemberId| match led {
        Some((_, members)) => members.iter().find(|(member, _)| *member == node).map(|(_, votes)| *votes),
        None if secondaries.contains(&node) => Some(false),
        None => (primaries.contains(&node) || reports.state(node, group).is_some()).then_some(true),
    };
    let mut status = cluster.clone();
    status.members.retain_mut(|member| {
        // This is known of `system` only.
        member.lag_entries = None;
        votes(member.id).map(|votes| member.voter = votes).is_some()
    });
    RaftStatus { leader: led.map(|(leader, _)| leader), ..status }
}

/// Returns what is still missing until a running database is where it should be, or None if nothing is. A node that does not
/// answer, or whose copy is quarantined, is only waited for if the database needs it as a new voter.
pub fn missing(record: &DatabaseRecord, reports: &Reports) -> Option<String> {
    let group = record.group;
    let WantedGroup { primaries, secondaries, .. } = &record.wanted;
    let Some((_, members)) = reports.leader(group) else { return Some("it has no leader".into()) };
    if let Some(node) = primaries.iter().find(|node| !members.contains(&(**node, true))) {
        return Some(format!("node {node} is no primary yet"));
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
