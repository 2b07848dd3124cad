//! Keeps a node within its memory limit when other nodes lead its databases (decision 0917).
//!
//! A follower must apply what its leader accepts, but the leader's own memory says nothing about the follower's
//! other databases, projections and old views. So a database stops growing while any of its nodes is above its limit.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use samyama_memory::Consumer;
use samyama_replica::catalog::SystemCatalog;

use super::NodeContext;
use crate::shares::PeerMemory;

const INTERVAL: Duration = Duration::from_millis(100);
/// Projections are evicted after this many rounds above the limit. Old views go first, and cost less to lose.
const ROUNDS_BEFORE_EVICTION: u32 = 30;

/// Reports this node's memory to its peers and acts on their reports, until the node stops.
pub async fn watch_peer_memory(node_context: Arc<NodeContext>) {
    let mut overloaded_rounds = 0_u32;
    while let Some(health) = node_context.health() {
        let is_overloaded = node_context.memory.is_overloaded();
        health.set_out_of_memory(is_overloaded);
        overloaded_rounds = if is_overloaded { overloaded_rounds % ROUNDS_BEFORE_EVICTION + 1 } else { 0 };
        if overloaded_rounds == ROUNDS_BEFORE_EVICTION {
            evict_largest_projections(&node_context);
        }
        let mut full_members = BTreeMap::new();
        for peer in health.peers_out_of_memory() {
            for database in node_context.databases() {
                if database.raft.status().members.iter().any(|member| member.id == peer) {
                    full_members.insert(Arc::clone(&database.name), peer);
                }
            }
        }
        let other_leaders = leaders_max(&node_context.catalog()).saturating_sub(1);
        *node_context.shares.peers.write() = PeerMemory { full_members, other_leaders };
        tokio::time::sleep(INTERVAL).await;
    }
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
