//! Node state for the procedures in `python/samyama/_engine/admin`: the `system` graph, the caller, members
//! and replicas.

use std::sync::Arc;

use samyama_exec::ExecError;
use samyama_exec::procedure::ProcedureContext;
use samyama_graph::{Action, Value};
use samyama_procedures::native::{OpenResult, rows};
use samyama_raft::replicas::{ReplicaStatus, Reports};
use samyama_raft::{MemberStatus, RaftStatus};
use samyama_replica::catalog::{self, DatabaseRecord, SYSTEM, SystemCatalog, SystemNode};
use samyama_replica::engine::require_loaded;

use super::number;
use super::privileges::CallerPrivileges;
use crate::node::NodeContext;
use crate::node::databases::{DatabaseLookup, placement};
use crate::node::procedures::SessionNative;
use crate::node::resources::SessionState;
use crate::security::may_access;

pub const PROCEDURES: &[SessionNative] = &[
    SessionNative {
        signature: "engine.systemNodes(label :: STRING) :: (properties :: MAP, roles :: LIST<STRING>)",
        ..SessionNative::internal(system_nodes)
    },
    SessionNative { signature: "engine.require(action :: STRING)", ..SessionNative::internal(require) },
    SessionNative {
        signature: "engine.recordChange(json :: STRING, isPermanent :: BOOLEAN)",
        ..SessionNative::internal(record_change)
    },
    SessionNative {
        signature: "engine.hasManager() :: (value :: BOOLEAN)",
        ..SessionNative::internal(has_manager)
    },
    SessionNative {
        signature: "engine.currentUser() :: (name :: STRING, roles :: LIST<STRING>, passwordChangeRequired :: BOOLEAN, home :: STRING, \
                    hasToken :: BOOLEAN)",
        ..SessionNative::internal(current_user)
    },
    SessionNative {
        signature: "engine.accessibleDatabases() :: (name :: STRING)",
        ..SessionNative::internal(accessible_databases)
    },
    SessionNative {
        signature: "engine.members() :: (id :: INTEGER, voter :: BOOLEAN, leader :: BOOLEAN, peer :: STRING, bolt :: STRING, \
                    http :: STRING, lag :: INTEGER, isDown :: BOOLEAN)",
        ..SessionNative::internal(members)
    },
    SessionNative {
        signature: "engine.replicas() :: (id :: INTEGER, voter :: BOOLEAN, leader :: BOOLEAN, peer :: STRING, bolt :: STRING, \
                    http :: STRING, lag :: INTEGER, database :: STRING, uuid :: STRING, state :: STRING, problem :: STRING, \
                    lastTransaction :: INTEGER)",
        ..SessionNative::internal(replicas)
    },
];

fn strings(names: Vec<Arc<str>>) -> Value {
    names.into_iter().map(Value::String).collect::<Vec<_>>().into()
}

/// A transaction on `system` sees its own changes. Any other sees what this node has applied.
fn system_nodes(
    arguments: &[Value],
    session: &Arc<SessionState>,
    context: &mut dyn ProcedureContext,
) -> OpenResult {
    let SessionState { node_context, database, .. } = &**session;
    let published = node_context.system().published();
    let graph = if Arc::ptr_eq(database, node_context.system()) { context.graph() } else { &published.view };
    require_loaded(graph)?;
    let [Value::String(label)] = arguments else { return rows(Vec::new()) };
    let row = |node: SystemNode| vec![node.properties.into(), strings(node.roles)];
    rows(catalog::nodes(&graph.unrestricted(), label).map(row).collect())
}

/// Records a change to be audited when the transaction commits.
fn record_change(
    arguments: &[Value],
    session: &Arc<SessionState>,
    _: &mut dyn ProcedureContext,
) -> OpenResult {
    let [Value::String(json), Value::Boolean(is_permanent)] = arguments else {
        return Err(ExecError::internal("a change has no description"));
    };
    let fields = serde_json::from_str(json).map_err(|error| ExecError::internal(error.to_string()))?;
    session.transaction.record_change(fields, *is_permanent);
    rows(Vec::new())
}

/// Fails unless the caller has the privilege for an action on the DBMS.
fn require(
    arguments: &[Value],
    session: &Arc<SessionState>,
    context: &mut dyn ProcedureContext,
) -> OpenResult {
    let action = if let [Value::String(name)] = arguments { Action::from_name(name) } else { None };
    let action = action.ok_or_else(|| ExecError::internal("there is no such action"))?;
    CallerPrivileges::new(session, context)?.for_database(SYSTEM).require(&action.into())?;
    rows(Vec::new())
}

/// Returns whether an active user may create users and assign roles, including this transaction's changes.
fn has_manager(_: &[Value], _: &Arc<SessionState>, context: &mut dyn ProcedureContext) -> OpenResult {
    let catalog = SystemCatalog::of(context.graph());
    rows(vec![vec![catalog.allows_any_user(&[Action::CreateUser, Action::AssignRole]).into()]])
}

/// Returns no row if authentication is disabled.
fn current_user(_: &[Value], session: &Arc<SessionState>, context: &mut dyn ProcedureContext) -> OpenResult {
    let (catalog, security) = (session.node_context.catalog(), context.caller().security);
    let Some(name) = &security.user else { return rows(Vec::new()) };
    let user = catalog.users.get(name);
    rows(vec![vec![
        Value::String(Arc::clone(name)),
        strings(catalog.roles_of(name, security.external.as_deref()).unwrap_or_default()),
        user.map_or(Value::Null, |user| user.must_change_password.into()),
        user.and_then(|user| user.home_database.clone()).map_or(Value::Null, Value::String),
        security.external.is_some().into(),
    ]])
}

fn accessible_databases(
    _: &[Value],
    session: &Arc<SessionState>,
    context: &mut dyn ProcedureContext,
) -> OpenResult {
    let catalog = session.node_context.catalog();
    let names = catalog.databases.keys().filter(|name| may_access(&catalog, context.caller().security, name));
    rows(names.map(|name| vec![Value::String(Arc::clone(name))]).collect())
}

fn member_row(member: &MemberStatus, status: &RaftStatus) -> Vec<Value> {
    let mut row = vec![number(member.id), member.voter.into(), (status.leader == Some(member.id)).into()];
    row.extend(
        [&member.address.peer, &member.address.bolt, &member.address.http]
            .map(|address| address.as_str().into()),
    );
    row.push(number(member.lag_entries));
    row
}

fn members(_: &[Value], session: &Arc<SessionState>, _: &mut dyn ProcedureContext) -> OpenResult {
    let status = session.node_context.cluster_status();
    let is_down = |id| session.node_context.health().is_some_and(|health| health.is_down(id));
    rows(
        status
            .members
            .iter()
            .map(|member| [member_row(member, &status), vec![is_down(member.id).into()]].concat())
            .collect(),
    )
}

/// Collects replica reports from all nodes, waiting up to a second. Only Python calls this, so the thread may
/// wait.
fn replicas(_: &[Value], session: &Arc<SessionState>, _: &mut dyn ProcedureContext) -> OpenResult {
    let node_context = &session.node_context;
    let reports =
        node_context.replicas().map(|all| node_context.block_on(all.fetch_reports())).transpose()?;
    let (system, catalog, mut found) = (node_context.system(), node_context.catalog(), Vec::new());
    let cluster = node_context.cluster_status();
    let others = catalog.standard_databases().map(|record| {
        (&record.desired.name, &record.uuid, record.group, locate(node_context, record, reports.as_deref()))
    });
    for (name, uuid, group, status) in
        others.chain([(&system.name, &system.uuid, system.group, cluster.clone())])
    {
        let local = node_context.databases().into_iter().find(|open| open.group == group);
        let last = local.map(|open| open.published().view.transaction_number());
        let record = catalog.databases.get(name).zip(reports.as_deref());
        let lost = record.and_then(|(record, reports)| placement::lost_seed(record, &cluster, reports));
        for member in &status.members {
            let last = number(last.filter(|_| member.id == node_context.settings.node));
            let state = reports.as_ref().and_then(|reports| reports.state(member.id, group));
            let state_name = match &reports {
                Some(reports) if reports.0.contains_key(&member.id) => {
                    state.map_or("absent", ReplicaStatus::name)
                }
                Some(_) => "unknown",
                None => "in memory",
            };
            let problem = if let Some(ReplicaStatus::Quarantined(reason)) = state {
                reason
            } else {
                lost.unwrap_or_default()
            };
            found.push(
                [
                    member_row(member, &status),
                    [name, uuid, state_name, problem].map(Value::from).into(),
                    vec![last],
                ]
                .concat(),
            );
        }
    }
    rows(found)
}

/// Returns the members and the leader of a database. There are no reports on an in-memory node.
fn locate(node_context: &NodeContext, record: &DatabaseRecord, reports: Option<&Reports>) -> RaftStatus {
    let cluster = node_context.cluster_status();
    let leader = reports.map_or(Some(cluster.id), |reports| Some(reports.leader(record.group)?.0));
    match node_context.database(&record.desired.name) {
        // The leader knows the followers' lag. Without a leader, a replica is more informative than the
        // desired placement.
        DatabaseLookup::Open(database) if leader.is_none_or(|leader| leader == cluster.id) => {
            RaftStatus { leader, ..node_context.status_of(&database) }
        }
        _ => placement::locate(record, &cluster, reports.unwrap_or(&Reports::default())),
    }
}
