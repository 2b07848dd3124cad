//! Keeps a node within its memory limit when other nodes lead its databases (decision 0917).
//!
//! A follower must apply what its leader accepts, but the leader's own memory says nothing about the follower's
//! other databases, projections and old views. So a database stops growing while any of its nodes is above its limit.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use samyama_memory::Consumer;
use samyama_raft::MemberId;
use samyama_replica::catalog::SystemCatalog;

use super::NodeContext;

const INTERVAL: Duration = Duration::from_millis(100);
/// Projections are evicted after this many rounds above the limit. Old views go first, and cost less to lose.
const ROUNDS_BEFORE_EVICTION: u32 = 30;

/// Reports this node's memory to its peers and acts on their reports, until the node stops.
pub async fn watch_peer_memory(node_context: Arc<NodeContext>) {
    let (mut overloaded_rounds, mut catalog_version) = (0_u32, None);
    let changes = node_context.shared_catalog().changes();
    while let Some(health) = node_context.health() {
        let is_overloaded = node_context.memory.is_overloaded();
        health.set_out_of_memory(is_overloaded);
        overloaded_rounds = if is_overloaded { overloaded_rounds % ROUNDS_BEFORE_EVICTION + 1 } else { 0 };
        if overloaded_rounds == ROUNDS_BEFORE_EVICTION {
            evict_largest_projections(&node_context);
        }
        let full_members = full_members(&node_context, &health.peers_out_of_memory());
        node_context.shares.peers.write().full_members = full_members;
        let current = *changes.borrow();
        if catalog_version.replace(current) != Some(current) {
            let other_leaders = leaders_max(&node_context.catalog()).saturating_sub(1);
            node_context.shares.peers.write().other_leaders = other_leaders;
        }
        tokio::time::sleep(INTERVAL).await;
    }
}

/// Returns the databases that have a replica on one of these nodes, each with such a node.
fn full_members(node_context: &NodeContext, peers: &[MemberId]) -> BTreeMap<Arc<str>, MemberId> {
    let databases = if peers.is_empty() { Vec::new() } else { node_context.databases() };
    let found = databases.iter().filter_map(|database| {
        let mut members = database.raft.status().members.into_iter().map(|member| member.id);
        Some((Arc::clone(&database.name), members.find(|id| peers.contains(id))?))
    });
    found.collect()
}

/// One database's projections must not block the writes of others. A change of leader would lose them too.
fn evict_largest_projections(node_context: &NodeContext) {
    let memory = &node_context.memory;
    let projections =
        memory.holdings().into_iter().filter(|((_, consumer), _)| *consumer == Consumer::Projection);
    let largest =
        projections.max_by_key(|(_, bytes)| *bytes).filter(|(_, bytes)| *bytes >= memory.thresholds.cache);
    let Some(((Some(name), _), bytes)) = largest else { return };
    for database in node_context.databases().iter().filter(|database| database.name == name) {
        tracing::warn!(
            database = &*name,
            bytes,
            "this node is above its memory limit: dropping graph projections"
        );
        database.leader_state.lock().take();
        database.leader_state_evicted.notify_waiters();
    }
}

/// Returns how many nodes, including itself, can write to one node at the same time.
fn leaders_max(catalog: &SystemCatalog) -> usize {
    let (mut primaries, mut replicated, mut has_unreplicated) = (BTreeSet::new(), 0, false);
    for database in
        catalog.standard_databases().map(|record| &record.desired).filter(|desired| !desired.is_stopped)
    {
        primaries.extend(database.primaries.iter().copied());
        match database.primaries.len() + database.secondaries.len() {
            ..=1 => has_unreplicated = true,
            _ => replicated += 1,
        }
    }
    primaries.len().min(replicated + usize::from(has_unreplicated))
}
