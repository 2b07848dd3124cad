//! `/status` and readiness.

use std::sync::Arc;

use futures_util::future::join_all;
use parking_lot::Mutex;
use samyama_raft::replicas::{ReplicaStatus, Replicas};
use samyama_raft::version::NEWEST_VERSION;
use samyama_raft::{GroupId, MemberStatus, MembershipState, NodeHealth, RaftStatus};
use samyama_replica::catalog::DatabaseRecord;
use samyama_replica::consensus::role_name;
use samyama_session::database::Database;
use samyama_session::node::NodeContext;
use samyama_session::node::databases::DatabaseLookup;
use samyama_session::node::databases::placement::lost_seed;
use serde_json::{Value, json};

use super::Handlers;
use crate::limits::READY_TIMEOUT;

/// Returns the node's status as a JSON object. `python/samyama/_client/status.py` reads it.
pub fn page(handlers: &Handlers) -> String {
    let (database, lifecycle) = (handlers.node_context.system(), &handlers.node_context.lifecycle);
    let status = handlers.node_context.status_of(database);
    let mut others = handlers.node_context.databases();
    others.retain(|other| other.group != database.group && !other.is_composite());
    let health = handlers.node_context.health();
    let ids = || status.members.iter().map(|member| member.id);
    let members_with = |has: fn(&NodeHealth, u64) -> bool| -> Vec<_> {
        ids().filter(|id| health.is_some_and(|health| has(health, *id))).collect()
    };
    let mut page = json!({
        "id": status.id,
        "cluster_id": status.cluster_id,
        // Why this node is rejecting writes. It still serves reads.
        "disk_full_reason": status.disk_full_reason,
        "memory_is_full": handlers.node_context.memory.is_full(),
        "sync_pending_ms": status.sync_pending_ms,
        "unreplicated": unreplicated(&handlers.node_context),
        "seed_bytes_max": handlers.node_context.memory.seed_headroom(),
        "stall": lifecycle.stall.load_full().map(|stall| stall.to_string()),
        "is_cut_off": health.is_some_and(NodeHealth::is_cut_off),
        "clock_offset_ms": health.map_or(0, NodeHealth::clock_offset_ms),
        "rolled_back_members": members_with(NodeHealth::is_rolled_back),
        "members_with_another_disk": ids().filter(|id| handlers.node_context.has_other_disk(*id)).collect::<Vec<_>>(),
        "unreachable_members": members_with(NodeHealth::is_down),
        "log_corruption": *handlers.scrubber.log_corruption.lock(),
        "preserved_replicas": handlers.node_context.replicas().map(Replicas::preserved).unwrap_or_default(),
        "preserve_error": handlers.node_context.replicas().and_then(Replicas::preserve_error),
        "fatal": lifecycle.failure().map(|reason| reason.to_string()).or_else(|| status.fatal.clone()),
        "draining": lifecycle.is_draining(),
        "quarantined": handlers.node_context.quarantined(GroupId::SYSTEM).as_deref(),
        "databases": others.iter().map(|other| replica(other, &other.raft.status())).collect::<Vec<_>>(),
        "is_initialized": handlers.node_context.catalog().is_initialized(),
        "is_placement_pending": !handlers.node_context.catalog().is_placed_on(&status.members),
        "placements": placements(handlers),
        "membership_state": membership_state_name(&status.membership_state),
        "bolt": status.address.bolt,
        "peer": status.address.peer,
        "http": status.address.http,
        "next_id": status.next_id,
        "procedures_hash": handlers.procedures_hash,
        "version": env!("CARGO_PKG_VERSION"),
        "cluster_version": handlers.node_context.version().active(),
        "cluster_version_max": NEWEST_VERSION,
    });
    if let (Value::Object(page), Value::Object(system_status)) = (&mut page, replica(database, &status)) {
        page.extend(system_status);
    }
    page.to_string()
}

/// Describes this node's replica of a database.
fn replica(database: &Database, status: &RaftStatus) -> Value {
    let published = database.published();
    json!({
        "name": &*database.name,
        "group": database.group.0,
        "role": role_name(status.role),
        "term": status.term,
        "leader": status.leader,
        "last_log_index": status.last_log_index,
        "flushed_index": status.flushed_index,
        "committed_index": status.committed_index,
        "snapshot_index": status.snapshot_index,
        "purged_index": status.purged_index,
        "quorum_acked_ms_ago": status.quorum_acked_ms_ago,
        "change": status.change,
        "members": members(status),
        // Taken from the same view as the counts and fingerprint below, for consistency.
        "applied_index": published.index,
        "transaction_number": published.view.transaction_number(),
        "nodes": published.view.node_count(),
        "relationships": published.view.relationship_count(),
        "fingerprint": format!("{:032x}", published.view.fingerprint()),
    })
}

fn members(status: &RaftStatus) -> Vec<Value> {
    let describe = |member: &MemberStatus| {
        json!({
            "id": member.id,
            "bolt": member.address.bolt,
            "peer": member.address.peer,
            "http": member.address.http,
            "voter": member.voter,
            "matched": member.matched,
            "lag_entries": member.lag_entries,
            "lag_ms": member.lag_ms,
            "last_contact_ms": member.last_contact_ms,
            "snapshot_bytes": member.snapshot_bytes,
        })
    };
    status.members.iter().map(describe).collect()
}

/// Returns the names of the databases whose seeds have not reached a quorum.
fn unreplicated(node_context: &NodeContext) -> Vec<String> {
    let catalog = node_context.catalog();
    let records = catalog.standard_databases().filter(|record| record.is_unreplicated);
    records.map(|record| record.desired.name.to_string()).collect()
}

/// Describes the desired placement and local replica of every database that has a log.
fn placements(handlers: &Handlers) -> Vec<Value> {
    let Some(replicas) = handlers.node_context.replicas() else { return Vec::new() };
    let (cluster, reports) = (handlers.node_context.cluster_status(), replicas.reports());
    let describe = |record: &Arc<DatabaseRecord>| {
        let (group, desired) = (record.group, &record.desired);
        json!({
            "name": &*desired.name,
            "group": group.0,
            "is_stopped": record.desired.is_stopped,
            "primaries": desired.primaries,
            "secondaries": desired.secondaries,
            "preferred_leader": desired.leader,
            "state": replicas.state(group).as_ref().map(ReplicaStatus::name),
            "quarantined": replicas.quarantined(group).as_deref(),
            "is_seeding": record.is_seeding,
            "lost_seed": lost_seed(record, &cluster, &reports),
        })
    };
    handlers.node_context.catalog().standard_databases().map(describe).collect()
}

/// Renders `/fingerprints`: the fingerprint of a database's graph after each of the newest entries, oldest
/// first.
pub fn fingerprints(handlers: &Handlers, database: &Database) -> String {
    let entry = |(index, fingerprint): (u64, u128)| json!([index, format!("{fingerprint:032x}")]);
    let entries: Vec<Value> = database.replica.fingerprints().into_iter().map(entry).collect();
    json!({ "id": handlers.node_context.settings.node, "entries": entries }).to_string()
}

/// Renders `/log/INDEX`: when the entry was flushed, replicated, committed and applied, in microseconds since
/// it was proposed. Returns None if this node has no trace of it.
pub fn trace(database: &Database, index: &str) -> Option<String> {
    let trace = database.raft.trace(index.parse().ok()?)?;
    let followers: serde_json::Map<String, Value> =
        trace.followers_us.iter().map(|(id, us)| (id.to_string(), json!(us))).collect();
    let page = json!({
        "index": trace.index,
        "term": trace.term,
        "flushed_us": trace.flushed_us,
        "followers_us": followers,
        "committed_us": trace.committed_us,
        "applied_us": trace.applied_us,
    });
    Some(page.to_string())
}

fn membership_state_name(membership_state: &MembershipState) -> &'static str {
    match membership_state {
        MembershipState::Member => "member",
        MembershipState::Waiting => "waiting",
        MembershipState::Removed(_) => "removed",
    }
}

/// Returns why the node is not ready, if it is not. `only` selects a database instead, or `*` all that the
/// node hosts.
pub async fn not_ready_reason(handlers: &Handlers, only: Option<&str>) -> Option<String> {
    let (node_context, lifecycle) = (&handlers.node_context, &handlers.node_context.lifecycle);
    let failure = lifecycle.failure().map(|reason| format!("the node has failed: {reason}"));
    let failure = failure.or_else(|| Some(format!("the node is stalled: {}", lifecycle.liveness_failure()?)));
    let stopping = || lifecycle.is_draining().then(|| "the node is stopping".to_owned());
    if let Some(reason) = failure.or_else(|| node_context.not_a_member()).or_else(stopping) {
        return Some(reason);
    }
    if let Some(name) = only.filter(|name| *name != "*") {
        return match node_context.database(name) {
            DatabaseLookup::Missing => Some("there is no such database".into()),
            DatabaseLookup::Stopped => Some("the database is stopped".into()),
            DatabaseLookup::Remote(_) => Some("the database is hosted on other nodes".into()),
            DatabaseLookup::Open(database) if database.is_composite() => {
                constituent_error(node_context, &database.name).await
            }
            lookup => readiness_error(node_context, lookup).await,
        };
    }
    // After this, the catalog is up to date.
    if let Some(reason) =
        readiness_error(node_context, DatabaseLookup::Open(Arc::clone(node_context.system()))).await
    {
        return Some(reason);
    }
    let catalog = node_context.catalog();
    if !catalog.is_initialized() {
        return readiness_error(node_context, DatabaseLookup::Unknown).await;
    }
    let mut records: Vec<_> = catalog.databases.values().collect();
    if only.is_none() {
        retain_recovering(handlers, &mut records).await;
    }
    let check_database = async |record: &Arc<DatabaseRecord>| {
        let name = &record.desired.name;
        let reason = readiness_error(node_context, node_context.database(name)).await;
        if let (None, Some(recovering)) = (&reason, handlers.recovering.get()) {
            recovering.lock().remove(&record.group);
        }
        Some(format!("database {name}: {}", reason?))
    };
    let checks: Vec<_> = records.into_iter().map(check_database).collect();
    let mut reasons = join_all(checks).await.into_iter().flatten();
    let Some(first) = reasons.next() else {
        // The restart is over. A database that was stopped or had no quorum must not make the node unready later.
        handlers.recovering.get().inspect(|recovering| recovering.lock().clear());
        return None;
    };
    let others = reasons.count();
    Some(if others == 0 { first } else { format!("{first}; and {others} more") })
}

/// Retains the databases that a restarted node waits for, so that a rolling restart does not outrun
/// replication. Waiting for one without a quorum would take all nodes out of service.
async fn retain_recovering(handlers: &Handlers, records: &mut Vec<&Arc<DatabaseRecord>>) {
    let Some(replicas) = handlers.node_context.replicas() else { return records.clear() };
    let is_first_probe = handlers.recovering.get().is_none();
    let reports = if is_first_probe { replicas.fetch_reports().await } else { replicas.reports() };
    let all_groups = || Mutex::new(records.iter().map(|record| record.group).collect());
    let recovering = handlers.recovering.get_or_init(all_groups).lock();
    records.retain(|record| {
        recovering.contains(&record.group)
            && reports.has_quorum(record.group, &record.desired.primaries)
            && replicas.quarantined(record.group).is_none()
    });
}

/// Returns why a constituent of a composite database is unavailable. Constituents hosted only on other nodes
/// are checked there.
async fn constituent_error(node_context: &NodeContext, composite: &str) -> Option<String> {
    let constituents: Vec<_> =
        node_context.catalog().constituents(composite).map(|(alias, _)| Arc::clone(alias)).collect();
    for constituent in &constituents {
        let reason = match node_context.database(constituent) {
            DatabaseLookup::Stopped => Some("the database is stopped".into()),
            lookup => readiness_error(node_context, lookup).await,
        };
        if let Some(reason) = reason {
            return Some(format!("constituent {constituent}: {reason}"));
        }
    }
    None
}

/// Returns why this node cannot serve linearizable reads of a database that it hosts or should host.
async fn readiness_error(node_context: &NodeContext, lookup: DatabaseLookup) -> Option<String> {
    let quarantined = |reason| format!("the local replica is quarantined, because {reason}");
    let database = match lookup {
        DatabaseLookup::Open(database) => database,
        DatabaseLookup::Unknown => {
            return Some("the new cluster is waiting for all initial members to connect".into());
        }
        DatabaseLookup::Opening(_) => return Some("this node is opening or receiving it".into()),
        DatabaseLookup::Quarantined(_, reason) => return Some(quarantined(reason)),
        DatabaseLookup::Remote(_) | DatabaseLookup::Stopped | DatabaseLookup::Missing => return None,
    };
    let status = database.raft.status();
    if let Some(reason) = node_context.quarantined(database.group) {
        return Some(quarantined(reason));
    }
    if let Some(fatal) = &status.fatal {
        return Some(format!("the node has failed: {fatal}"));
    }
    if status.leader.is_none() {
        return Some("no leader is known".into());
    }

    // A partitioned node may still believe that it knows, or is, the leader.
    let reading = database.read_index_within(READY_TIMEOUT).await;
    if let Err(error) = reading {
        return Some(format!("linearizable reads are not possible: {error}"));
    }
    let lease = &node_context.security.lease;
    let has_lease = lease.is_catalog_current() || lease.catch_up(READY_TIMEOUT).await;
    (!has_lease).then(|| "this node cannot reach the leader of `system`".into())
}
