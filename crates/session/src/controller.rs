//! Internal commands issued by the leader of `system`. Their procedures are in
//! `python/samyama/_engine/admin/bootstrap.py`.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use samyama_base::clock::now_ns;
use samyama_base::log_throttle::LogThrottle;
use samyama_exec::{CancelFlag, CompletedWaits, Parameters, Plan, SecurityContext};
use samyama_graph::Value;
use samyama_raft::MemberId;
use samyama_raft::version::{ClusterVersion, NEWEST_VERSION};
use samyama_replica::consensus::Consensus;
use samyama_replica::engine::{Program, Statement};
use samyama_replica::keys::TransactionKeys;
use samyama_replica::submit::{Completion, interpret};
use samyama_replica::writer::JobKind;

use crate::node::NodeContext;
use crate::node::databases::placement::has_voting_quorum;
use crate::node::resources::SessionState;

/// How often the leader checks the placement against the cluster membership.
const POLL_INTERVAL: Duration = Duration::from_millis(100);
const COMMAND_TIMEOUT: Duration = Duration::from_secs(30);

/// Initializes a new cluster, reruns the placement policy after every membership change, and records which
/// seeds are replicated. `seed` identifies the seed for a new cluster's default database.
pub async fn maintain_placement(node_context: Arc<NodeContext>, seed: Option<String>) {
    let (raft, warnings) = (&node_context.system().raft, LogThrottle::default());

    let mut leader = raft.leader();
    loop {
        leader.mark_seen();
        // Followers fetch the reports too, which is how they contact each other.
        if let Some(version) = initial_version(&node_context).await
            && raft.current_leader() == Some(node_context.settings.node)
            && let replicated = replicated_seeds(&node_context).await
            && !(replicated.is_empty() && node_context.catalog().is_placed_on(&raft.status().members))
        {
            let seed = seed.clone().map_or(Value::Null, Value::from);
            let arguments = vec![seed, replicated.into(), version];
            let done = run_command(&node_context, "admin.reconcile", arguments).await;
            if let Err(reason) = done
                && let Some(suppressed) = warnings.due()
            {
                tracing::info!(suppressed, "could not place databases on the current members yet: {reason}");
            }
        }
        if let Ok(Err(_)) = tokio::time::timeout(POLL_INTERVAL, leader.changed()).await {
            return;
        }
    }
}

/// What a member reports about itself.
pub(crate) struct MemberReport {
    pub newest_version: ClusterVersion,
    knows_all_peers: bool,
}

/// Returns the report of each member, or None for one that does not respond.
pub(crate) async fn member_reports(node_context: &NodeContext) -> BTreeMap<MemberId, Option<MemberReport>> {
    let members: Vec<_> =
        node_context.system().raft.status().members.iter().map(|member| member.id).collect();
    let Some(replicas) = node_context.replicas() else {
        let is_alone = members.len() == 1;
        let report = || MemberReport { newest_version: NEWEST_VERSION, knows_all_peers: true };
        return members.into_iter().map(|id| (id, is_alone.then(report))).collect();
    };
    let reports = replicas.fetch_reports().await;
    let report = |id| {
        let newest_version = reports.0.get(&id)?.newest_version;
        Some(MemberReport { newest_version, knows_all_peers: reports.knows_all(id, &members) })
    };
    members.iter().map(|&id| (id, report(id))).collect()
}

/// Returns the newest version that all members of a new cluster support, and null for an existing one.
///
/// Returns None until every member of a new cluster has recorded the current disk of every other, because a member
/// with a wiped disk could form a majority with one that has never seen it (decision 0354).
async fn initial_version(node_context: &NodeContext) -> Option<Value> {
    if node_context.catalog().is_initialized() {
        return Some(Value::Null);
    }
    let reports = member_reports(node_context).await.into_values();
    let versions = reports
        .map(|report| report.filter(|report| report.knows_all_peers).map(|report| report.newest_version));
    versions.min().flatten().map(|version| Value::Integer(version.into()))
}

/// Returns the groups whose seeds have reached a quorum of their primaries, unless the catalog already says so.
async fn replicated_seeds(node_context: &NodeContext) -> Vec<Value> {
    let catalog = node_context.catalog();
    let mut records: Vec<_> = catalog.standard_databases().filter(|record| record.is_unreplicated).collect();
    if matches!(node_context.system().raft, Consensus::Raft(_)) && !records.is_empty() {
        let Some(replicas) = node_context.replicas() else { return Vec::new() };
        let reports = replicas.fetch_reports().await;
        records.retain(|record| {
            reports.leader(record.group).is_some_and(|(_, members)| has_voting_quorum(record, members))
        });
    }
    records.iter().map(|record| Value::Integer(record.group.0.into())).collect()
}

/// Runs an internal procedure as a transaction of `system`, on the writer of this node.
///
/// # Errors
/// The command failed or its outcome is unknown.
pub async fn run_command(
    node_context: &Arc<NodeContext>,
    procedure: &str,
    arguments: Vec<Value>,
) -> Result<(), String> {
    let system = node_context.system();
    let state = SessionState {
        node_context: Arc::clone(node_context),
        database: Arc::clone(system),
        transaction: Default::default(),
        memory: None,
        client: None,
    };
    let statement = Arc::new(Statement {
        program: Program::Plan(Arc::new(Plan::for_command(procedure, arguments.len()))),
        parameters: Parameters { literals: arguments, ..Parameters::default() },
        memory_bytes_max: isize::MAX as usize,
        deadline: Some(Instant::now() + COMMAND_TIMEOUT),
        cancel: CancelFlag::default(),
        isolation: Default::default(),
        listing: Default::default(),
        transaction_ns: now_ns(),
        statement_ns: None,
        resources: Arc::new(Arc::new(state).resources()),
        security: SecurityContext::default(),
        keys: TransactionKeys::default(),
        claims_key: false,
        digest: 0,
        waits: CompletedWaits::default(),
        origin: None,
    });
    match interpret(system.writer.run(JobKind::Write { statement }).await, false) {
        Ok(Completion::Executed(response)) => response.outcome.map(drop).map_err(|error| error.message),
        Ok(Completion::Duplicate(_)) => Ok(()),
        Err(error) => Err(error.into_failure().message),
    }
}
