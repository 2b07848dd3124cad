//! What WAIT waits for, after a command about a database.

use std::sync::Arc;
use std::time::{Duration, Instant};

use samyama_graph::DatabaseRecord;
use samyama_raft::replicas::{ReplicaState, Reports};
use samyama_raft::{GroupId, MemberId};

use super::{Named, placement};
use crate::consensus::Consensus;
use crate::process::Process;

const POLL_INTERVAL_MIN: Duration = Duration::from_millis(2);
const POLL_INTERVAL_MAX: Duration = Duration::from_millis(100);
/// A node that answers and still does not close a database is cut off from the list. If the database cannot commit anything
/// any more, that node is not waited for any longer.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(5);

/// What a command with WAIT waits for.
pub struct Awaited {
    pub name: Arc<str>,
    limit: Duration,
    /// The group that had this name before the command, and its voters.
    before: Option<(GroupId, Vec<MemberId>)>,
}

impl Awaited {
    /// This must be called before the command takes effect, because nobody knows the voters of a dropped database.
    pub fn new(process: &Process, name: Arc<str>, limit: Duration) -> Self {
        Awaited { before: voters(process, &name), name, limit }
    }
}

/// Returns the Raft group of a database and its voters, as far as this node knows them.
fn voters(process: &Process, name: &str) -> Option<(GroupId, Vec<MemberId>)> {
    let published = process.home().published();
    let list = published.view.databases();
    let record = list.get(list.target(name).map_or(name, |target| &**target))?;
    if record.is_composite {
        return None;
    }
    let (group, reports) = (GroupId(record.group), process.reports());
    let mut members = match process.database(name) {
        Named::Open(database) => database.raft.status().members,
        _ => process.located(record).members,
    };
    // A node that should become a primary has no vote while it waits for its copy.
    members.retain(|one| one.voter && reports.state(one.id, group) != Some(&ReplicaState::Starting));
    Some((group, members.iter().map(|member| member.id).collect()))
}

enum Progress {
    Done,
    /// Other nodes still have a stopped or dropped database open.
    Closing,
    Missing(String),
    /// Waiting does not help.
    Impossible(String),
}

/// Waits until a database has a leader and is on the nodes that should have it, or until it is closed if it was stopped or
/// dropped.
///
/// # Errors
/// What is missing when the time is over.
pub async fn until_done(process: &Process, awaited: &Awaited) -> Result<(), String> {
    let (began, limit, mut pause) = (Instant::now(), awaited.limit, POLL_INTERVAL_MIN);
    // The statement may have run on another member. This node follows a moment later.
    drop(process.home().read_point_within(limit).await);
    loop {
        match progress(process, awaited).await {
            Progress::Done => return Ok(()),
            Progress::Closing if began.elapsed() >= limit.min(CLOSE_TIMEOUT) => return Ok(()),
            Progress::Missing(what) if began.elapsed() >= limit => return Err(what),
            Progress::Impossible(why) => return Err(why),
            Progress::Closing | Progress::Missing(_) => tokio::time::sleep(pause).await,
        }
        pause = POLL_INTERVAL_MAX.min(2 * pause);
    }
}

async fn progress(process: &Process, awaited: &Awaited) -> Progress {
    let name = &*awaited.name;
    let named = process.database(name);
    let is_open = process.databases().iter().any(|open| *open.name == *name);
    let has_logs = matches!(process.home().raft, Consensus::Raft(_));
    let published = process.home().published();
    let list = published.view.databases();
    let reports = match (process.replicas(), &named) {
        (_, Named::Missing) if is_open => return Progress::Missing("this node has not closed it yet".into()),
        (_, Named::Opening(record)) if record.is_composite || !has_logs => {
            return Progress::Missing("this node has not opened it yet".into());
        }
        (Some(replicas), _) => replicas.ask_for_reports().await,
        (None, _) => return Progress::Done,
    };
    let runs = |group: &GroupId| {
        *group == GroupId::FIRST || list.iter().any(|(_, one)| one.group == group.0 && !one.is_stopped)
    };
    if let Some((group, voters)) = awaited.before.as_ref().filter(|(group, _)| !runs(group))
        && let Some(why) = may_still_commit(process, *group, voters, &reports)
    {
        return Progress::Missing(why);
    }
    match list.get(name) {
        Some(record) if record.is_composite => Progress::Done,
        Some(record) if !record.is_stopped => running(process, record, &reports),
        _ => {
            let mut replicas = reports.0.values().flat_map(|report| &report.replicas);
            let is_closing = replicas.any(|(group, one)| one.state == ReplicaState::Online && !runs(group));
            if is_closing { Progress::Closing } else { Progress::Done }
        }
    }
}

/// Returns why a group that was stopped, dropped or replaced may still commit writes, or None if it cannot. Nodes that are cut
/// off do not know of the command, so a majority of the voters among them would go on.
fn may_still_commit(
    process: &Process,
    group: GroupId,
    voters: &[MemberId],
    reports: &Reports,
) -> Option<String> {
    let cluster = process.home().raft.status();
    let may_serve = |node: &&MemberId| match reports.0.contains_key(node) {
        true => reports.state(**node, group) == Some(&ReplicaState::Online),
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

fn running(process: &Process, record: &DatabaseRecord, reports: &Reports) -> Progress {
    let (cluster, group) = (process.home().raft.status(), GroupId(record.group));
    let Some(missing) = placement::missing(record, &cluster, reports) else { return Progress::Done };
    let primaries = placement::wanted(record, &cluster).primaries;
    let quarantined = primaries.iter().filter_map(|node| match reports.state(*node, group) {
        Some(ReplicaState::Quarantined(why)) => {
            Some(format!("the copy on node {node} is quarantined, because {why}"))
        }
        _ => None,
    });
    let quarantined: Vec<_> = quarantined.collect();
    match !quarantined.is_empty() && 2 * quarantined.len() >= primaries.len() {
        true => Progress::Impossible(quarantined.join("; ")),
        false => Progress::Missing(missing),
    }
}
