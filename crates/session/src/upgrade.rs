//! Finalizes an upgrade, and activates the resulting cluster version (`docs/architecture/versions.md`).

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use itertools::Itertools;
use samyama_base::log_throttle::LogThrottle;
use samyama_base::panics::Fatal;
use samyama_graph::Value;
use samyama_raft::version::{ClusterVersion, NEWEST_VERSION};

use crate::controller::{member_reports, run_command};
use crate::node::NodeContext;

const RETRY_INTERVAL: Duration = Duration::from_millis(100);

pub enum FinalizeError {
    /// The operator has to act first.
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
    let nodes_with = |is_listed: &dyn Fn(Option<ClusterVersion>) -> bool| {
        supported
            .iter()
            .filter(|(_, version)| is_listed(**version))
            .map(|(id, _)| format!("node {id}"))
            .join(", ")
    };
    let committed = node_context.version().active().max(node_context.catalog().cluster_version);
    match (nodes_with(&|version| version.is_none()), nodes_with(&|version| version < Some(target))) {
        // A refusal would suggest that a rollback is still possible.
        _ if committed >= target => Ok(target),
        (silent, _) if !silent.is_empty() => Err(FinalizeError::Refused(format!(
            "no response from {silent}: every member must be running, or be removed from the cluster"
        ))),
        (_, old) if !old.is_empty() => Err(FinalizeError::Refused(format!(
            "cluster version {target} is too new for {old}: upgrade every node first"
        ))),
        _ if has_old_archiver => Err(FinalizeError::Refused(
            "the archiver runs an older release, and could not continue: upgrade it first".into(),
        )),
        _ => {
            let raising =
                run_command(node_context, "admin.raiseVersion", vec![Value::Integer(target.into())]);
            raising.await.map_err(FinalizeError::Retryable)?;
            let raised = node_context.version().raise(target).await;
            raised.map(|()| target).map_err(|error| FinalizeError::Retryable(error.to_string()))
        }
    }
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
