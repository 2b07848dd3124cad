//! Implements the WAIT clause of database commands.

use std::sync::Arc;
use std::time::{Duration, Instant};

use samyama_exec::plan::Administration;
use samyama_raft::replicas::{ReplicaStatus, Reports};
use samyama_raft::{GroupId, MemberId};
use samyama_replica::catalog::DatabaseRecord;
use samyama_replica::consensus::Consensus;

use super::{DatabaseLookup, placement};
use crate::node::NodeContext;

const POLL_INTERVAL_MIN: Duration = Duration::from_millis(2);
const POLL_INTERVAL_MAX: Duration = Duration::from_millis(100);
/// A reachable node that fails to close a database is not receiving catalog updates. After this time it is
/// ignored, provided that the database can no longer commit.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(5);
/// A preferred leader that lags under load may not receive leadership, so the wait for it is bounded.
const TRANSFER_TIMEOUT: Duration = Duration::from_secs(3);

/// The target of a WAIT clause.
pub struct WaitTarget {
    pub name: Arc<str>,
    timeout: Duration,
    is_seeded: bool,
    sets_topology: bool,
    /// The group that had this name before the command, and its voters.
    before: Option<(GroupId, Vec<MemberId>)>,
}

impl WaitTarget {
    /// Must be called before the command takes effect, because the voters of a dropped database are no longer
    /// known.
    pub fn new(
        node_context: &NodeContext,
        command: &Administration,
        name: Arc<str>,
        timeout: Duration,
    ) -> Self {
        let Administration { is_seeded, sets_topology, .. } = *command;
        WaitTarget { before: voters(node_context, &name), name, timeout, is_seeded, sets_topology }
    }
}

/// Returns a database's Raft group and known voters.
fn voters(node_context: &NodeContext, name: &str) -> Option<(GroupId, Vec<MemberId>)> {
    let catalog = node_context.catalog();
    let record = catalog.databases.get(catalog.resolve(name))?;
    if record.is_composite() {
        return None;
    }
    let (group, reports) = (record.group, node_context.reports());
    let mut members = match node_context.database(name) {
        DatabaseLookup::Open(database) => database.raft.status().members,
        _ => node_context.locate(record).members,
    };
    // A future primary is not a voter until its replica is built.
    members
        .retain(|member| member.voter && reports.state(member.id, group) != Some(&ReplicaStatus::Starting));
    Some((group, members.iter().map(|member| member.id).collect()))
}

enum WaitState {
    Done,
    /// Other nodes still have a stopped or dropped database open, or a replica that was moved away.
    Closing,
    /// The leadership is about to be transferred, which would abort the client's next transactions.
    Transferring,
    Pending(String),
    /// The target state cannot be reached.
    Failed(String),
}

/// Waits until a database has a leader and its desired placement, or until it is closed if it was stopped or
/// dropped. A read-only database must also have finished the commits that were in progress.
///
/// # Errors
/// Describes what is still pending at the timeout.
pub async fn wait_for_completion(node_context: &NodeContext, target: &WaitTarget) -> Result<(), String> {
    let (started, timeout, mut interval) = (Instant::now(), target.timeout, POLL_INTERVAL_MIN);
    // The statement may have run on another member, so catch up first.
    drop(node_context.system().read_index_within(timeout).await);
    let (mut closing_since, mut transferring_since) = (None, None);
    let has_waited = |since: &mut Option<Instant>, limit| {
        since.get_or_insert_with(Instant::now).elapsed() >= limit || started.elapsed() >= timeout
    };
    loop {
        match progress(node_context, target).await {
            WaitState::Done => return Ok(()),
            WaitState::Closing if has_waited(&mut closing_since, CLOSE_TIMEOUT) => return Ok(()),
            WaitState::Transferring if has_waited(&mut transferring_since, TRANSFER_TIMEOUT) => return Ok(()),
            WaitState::Pending(pending) if started.elapsed() >= timeout => return Err(pending),
            WaitState::Failed(reason) => return Err(reason),
            WaitState::Closing | WaitState::Transferring | WaitState::Pending(_) => {}
        }
        tokio::time::sleep(interval).await;
        interval = POLL_INTERVAL_MAX.min(2 * interval);
    }
}

async fn progress(node_context: &NodeContext, target: &WaitTarget) -> WaitState {
    let name = &*target.name;
    let lookup = node_context.database(name);
    let is_open = node_context.databases().iter().any(|open| *open.name == *name);
    let has_logs = matches!(node_context.system().raft, Consensus::Raft(_));
    let catalog = node_context.catalog();
    let record = catalog.databases.get(name);
    if let Some(record) = record.filter(|record| record.is_unreplicated && !record.desired.is_stopped) {
        return seeding_state(node_context, record);
    }
    if target.is_seeded && record.is_none_or(|record| record.is_unreplicated || record.seed.is_empty()) {
        return WaitState::Failed("it was stopped or dropped before it was copied to its primaries".into());
    }
    let reports = match (node_context.replicas(), &lookup) {
        (_, DatabaseLookup::Missing) if is_open => {
            return WaitState::Pending("this node has not closed it yet".into());
        }
        (_, DatabaseLookup::Opening(record)) if record.is_composite() || !has_logs => {
            return WaitState::Pending("this node has not opened it yet".into());
        }
        (Some(replicas), _) => replicas.fetch_reports().await,
        (None, DatabaseLookup::Open(database))
            if database.replica.write_options().is_read_only && !database.replica.is_frozen() =>
        {
            return WaitState::Pending("a write is still committing".into());
        }
        (None, _) => return WaitState::Done,
    };
    let is_running = |group: &GroupId| {
        *group == GroupId::SYSTEM
            || catalog.databases.values().any(|record| record.group == *group && !record.desired.is_stopped)
    };
    if let Some((group, voters)) = target.before.as_ref().filter(|(group, _)| !is_running(group))
        && let Some(reason) = may_still_commit(node_context, *group, voters, &reports)
    {
        return WaitState::Pending(reason);
    }
    match record {
        Some(record) if record.is_composite() => WaitState::Done,
        Some(record) if !record.desired.is_stopped => running_state(record, &reports, target.sets_topology),
        _ => {
            let mut replicas = reports.0.values().flat_map(|report| &report.replicas);
            let is_closing = replicas.any(|(group, replica)| {
                matches!(replica.state, ReplicaStatus::Online | ReplicaStatus::Starting) && !is_running(group)
            });
            if is_closing { WaitState::Closing } else { WaitState::Done }
        }
    }
}

/// Returns why a group that was stopped, dropped or replaced may still commit writes, or None if it cannot.
/// Partitioned nodes have not seen the command and keep committing if they form a quorum.
fn may_still_commit(
    node_context: &NodeContext,
    group: GroupId,
    voters: &[MemberId],
    reports: &Reports,
) -> Option<String> {
    let cluster = node_context.system().raft.status();
    let may_serve = |node: &&MemberId| match reports.0.contains_key(node) {
        true => reports.state(**node, group) == Some(&ReplicaStatus::Online),
        false => cluster.members.iter().any(|member| member.id == **node),
    };
    let nodes: Vec<_> = voters.iter().filter(may_serve).map(|node| format!("node {node}")).collect();
    (2 * nodes.len() > voters.len()).then(|| {
        format!(
            "{} did not confirm the command, and may still accept writes for the old state",
            nodes.join(" and ")
        )
    })
}

fn seeding_state(node_context: &NodeContext, record: &DatabaseRecord) -> WaitState {
    let reports = node_context.reports();
    if let Some(reason) = placement::lost_seed(record, &node_context.cluster_status(), &reports) {
        return WaitState::Failed(reason.into());
    }
    match running_state(record, &reports, false) {
        failed @ WaitState::Failed(_) => failed,
        _ => WaitState::Pending("it is still being copied to its primaries".into()),
    }
}

fn running_state(record: &DatabaseRecord, reports: &Reports, sets_topology: bool) -> WaitState {
    let Some(pending) = placement::pending_reason(record, reports, sets_topology) else {
        if let Some(node) = reports.writing_leader(record.group).filter(|_| record.is_read_only) {
            return WaitState::Pending(format!("node {node} may still commit a write"));
        }
        let serves_removed_replica = |node: &MemberId| {
            !record.desired.includes(*node)
                && reports.state(*node, record.group) == Some(&ReplicaStatus::Online)
        };
        if reports.0.keys().any(serves_removed_replica) {
            return WaitState::Closing;
        }
        let is_due = reports.is_transfer_due(record.group, record.desired.leader);
        return if is_due { WaitState::Transferring } else { WaitState::Done };
    };
    let (group, primaries) = (record.group, &record.desired.primaries);
    let quarantined = primaries.iter().filter_map(|node| match reports.state(*node, group) {
        Some(ReplicaStatus::Quarantined(reason)) => {
            Some(format!("the replica on node {node} is quarantined, because {reason}"))
        }
        _ => None,
    });
    let quarantined: Vec<_> = quarantined.collect();
    match !quarantined.is_empty() && 2 * quarantined.len() >= primaries.len() {
        true => WaitState::Failed(quarantined.join("; ")),
        false => WaitState::Pending(pending),
    }
}
