//! Finalizes an upgrade, and activates the resulting cluster version (`docs/architecture/versions.md`).

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use itertools::Itertools;
use samyama_base::log_throttle::LogThrottle;
use samyama_base::panics::Fatal;
use samyama_graph::Value;
use samyama_raft::MemberId;
use samyama_raft::version::{ClusterVersion, FIRST_VERSION, NEWEST_VERSION};

use crate::controller::{member_reports, run_command};
use crate::node::NodeContext;
use crate::security::CATCH_UP_TIMEOUT;

const RETRY_INTERVAL: Duration = Duration::from_millis(100);

pub enum FinalizeError {
    /// The operator has to act first. The upgrade is certainly not finalized.
    Refused(String),
    Retryable(String),
}

/// Raises the cluster version to that of this build, on the leader of `system`. Returns it.
///
/// # Errors
/// A member does not respond, it or the archiver runs an older build, or the transaction failed.
pub async fn finalize(
    node_context: &Arc<NodeContext>,
    has_old_archiver: bool,
) -> Result<ClusterVersion, FinalizeError> {
    let reports = member_reports(node_context).await.into_iter();
    let supported: BTreeMap<_, _> =
        reports.map(|(id, report)| (id, report.map(|report| report.newest_version))).collect();
    let target = supported.values().flatten().copied().max().unwrap_or(NEWEST_VERSION);
    let is_finalized =
        || node_context.version().active().max(node_context.catalog().cluster_version) >= target;
    if is_finalized() {
        return Ok(target);
    }
    let Some(refusal) = refusal(&supported, target, has_old_archiver) else {
        return raise(node_context, target).await.map(|()| target);
    };
    // A refusal implies that a rollback is still possible, so no earlier attempt may be pending. This write changes
    // nothing, but waits for all before it.
    raise(node_context, FIRST_VERSION).await?;
    if !node_context.system().catch_up(CATCH_UP_TIMEOUT).await {
        return Err(FinalizeError::Retryable("this node cannot confirm that it leads `system`".into()));
    }
    if is_finalized() { Ok(target) } else { Err(FinalizeError::Refused(refusal)) }
}

/// Returns why the cluster cannot move to `target`. `supported` has each member's newest version, if it responded.
fn refusal(
    supported: &BTreeMap<MemberId, Option<ClusterVersion>>,
    target: ClusterVersion,
    has_old_archiver: bool,
) -> Option<String> {
    let (silent, old): (Vec<_>, Vec<_>) = supported
        .iter()
        .filter(|(_, version)| **version < Some(target))
        .partition(|(_, version)| version.is_none());
    let names = |nodes: Vec<(&MemberId, _)>| nodes.iter().map(|(id, _)| format!("node {id}")).join(", ");
    if !silent.is_empty() {
        let nodes = names(silent);
        Some(format!(
            "no response from {nodes}: every member must be running, or be removed from the cluster"
        ))
    } else if !old.is_empty() {
        Some(format!("cluster version {target} is too new for {}: upgrade every node first", names(old)))
    } else if has_old_archiver {
        let advice = "upgrade it, or stop it and wait a minute";
        Some(format!("the archiver runs an older release, and could not continue: {advice}"))
    } else {
        None
    }
}

async fn raise(node_context: &Arc<NodeContext>, version: ClusterVersion) -> Result<(), FinalizeError> {
    let arguments = vec![Value::Integer(version.into())];
    run_command(node_context, "admin.raiseVersion", arguments).await.map_err(FinalizeError::Retryable)?;
    node_context.version().raise(version).await.map_err(|error| FinalizeError::Retryable(error.to_string()))
}

/// Activates the version in the catalog, until the node stops. Stops a node that is too old for it.
pub async fn follow_cluster_version(node_context: Arc<NodeContext>) {
    let (version, warnings) = (node_context.version(), LogThrottle::default());
    let mut changes = node_context.shared_catalog().changes();
    loop {
        changes.mark_seen();
        let committed = node_context.catalog().cluster_version;
        if let Err(reason) = version.check(committed) {
            return node_context.lifecycle.end(Err(Fatal::Outdated(reason)));
        }
        if let Err(error) = version.raise(committed).await {
            warnings.due().inspect(|_| tracing::warn!("could not store the cluster version yet: {error}"));
            tokio::time::sleep(RETRY_INTERVAL).await;
        } else if changes.changed().await.is_err() {
            return;
        }
    }
}
