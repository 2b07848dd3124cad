//! What WAIT waits for, after a command about a database.

use std::time::{Duration, Instant};

use samyama_graph::DatabaseRecord;
use samyama_raft::GroupId;
use samyama_raft::replicas::{ReplicaState, Reports};

use super::{Named, placement};
use crate::consensus::Consensus;
use crate::process::Process;

const POLL_INTERVAL_MIN: Duration = Duration::from_millis(2);
const POLL_INTERVAL_MAX: Duration = Duration::from_millis(100);
/// A node that answers and still does not close a database is cut off from the list. It is not waited for any longer.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(5);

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
/// What is missing after `limit`.
pub async fn until_done(process: &Process, name: &str, limit: Duration) -> Result<(), String> {
    let (began, mut pause) = (Instant::now(), POLL_INTERVAL_MIN);
    // The statement may have run on another member. This node follows a moment later.
    drop(process.home().read_point_within(limit).await);
    loop {
        match progress(process, name).await {
            Progress::Done => return Ok(()),
            Progress::Closing if began.elapsed() >= limit.min(CLOSE_TIMEOUT) => return Ok(()),
            Progress::Missing(what) if began.elapsed() >= limit => return Err(what),
            Progress::Impossible(why) => return Err(why),
            Progress::Closing | Progress::Missing(_) => tokio::time::sleep(pause).await,
        }
        pause = POLL_INTERVAL_MAX.min(2 * pause);
    }
}

async fn progress(process: &Process, name: &str) -> Progress {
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
    match list.get(name) {
        Some(record) if record.is_composite => Progress::Done,
        Some(record) if !record.is_stopped => running(process, record, &reports),
        _ => {
            let runs = |group: &GroupId| {
                *group == GroupId::FIRST
                    || list.iter().any(|(_, one)| one.group == group.0 && !one.is_stopped)
            };
            let mut replicas = reports.0.values().flat_map(|report| &report.replicas);
            let is_closing = replicas.any(|(group, one)| one.state == ReplicaState::Online && !runs(group));
            if is_closing { Progress::Closing } else { Progress::Done }
        }
    }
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
