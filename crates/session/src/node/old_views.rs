//! Terminates transactions whose old views pin too much memory.
//!
//! An open transaction pins the pages that later writes replace. A tenant that repeatedly rewrites a small
//! graph and opens a transaction each time can therefore use unbounded memory that no statement is charged
//! for. Nothing is terminated while memory is plentiful, and a single old view per database is allowed until
//! the node is nearly full.
//!
//! A view of a graph that was closed, or replaced by a snapshot, pins all of it. Its transaction is evicted,
//! whoever the user is.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use samyama_memory::MemoryPool;
use samyama_replica::state::ReplicaState;

use super::NodeContext;
use super::sessions::{SessionRegistry, ViewHolder};
use crate::database::Database;
use crate::database::view_age::ViewAge;

const INTERVAL: Duration = Duration::from_millis(100);
/// Work on a closed replica may continue for this long, so that a move does not abort short transactions.
const CLOSED_GRACE: Duration = Duration::from_secs(1);

/// The database's cumulative allocation when each transaction was first seen, by transaction number.
type FirstSeen = HashMap<u64, u64>;

/// Watches the transactions until the node stops. Those of administrators are spared while it is within its limit.
pub async fn limit_old_views(node_context: Arc<NodeContext>) {
    let (memory, mut first_seen) = (&node_context.memory, FirstSeen::new());
    loop {
        tokio::time::sleep(INTERVAL).await;
        if is_short_of_memory(memory, memory.headroom()) {
            let databases = node_context.databases();
            let generations = databases.iter().map(|open| (&*open.name, open.replica.generation()));
            evict_before(&node_context.registry, &generations.collect());
            for Database { historical_graphs, replica, .. } in databases.iter().map(|open| &**open) {
                historical_graphs.forget(|age| age.is_retired(replica) || age.is_old(replica, memory));
            }
        }
        if memory.headroom() >= memory.thresholds.old_view_tracking.cast_signed() {
            first_seen.clear();
        } else if let Some((bytes, oldest_first)) = largest_holders(&node_context, &mut first_seen)
            && bytes >= memory.thresholds.old_views_min
            && is_short_of_memory(memory, memory.measure_headroom())
        {
            let victims = &oldest_first[..oldest_first.len().div_ceil(2)];
            tracing::warn!(
                database = &*victims[0].database,
                transactions = victims.len(),
                "low memory: terminating transactions that hold old snapshots"
            );
            victims.iter().for_each(ViewHolder::terminate);
        }
    }
}

fn is_short_of_memory(memory: &MemoryPool, headroom: i64) -> bool {
    headroom < memory.thresholds.old_view_termination.cast_signed()
}

/// Waits until a reader outside any transaction, such as a backup, must drop its view.
pub async fn evicted(node_context: Arc<NodeContext>, replica: Arc<ReplicaState>, age: ViewAge) {
    let memory = &node_context.memory;
    while !(is_short_of_memory(memory, memory.headroom()) && age.is_retired(&replica)
        || age.is_old(&replica, memory) && memory.is_above_limit())
    {
        tokio::time::sleep(INTERVAL).await;
    }
}

/// Evicts the transactions that keep a view older than the given generation of their database.
fn evict_before(registry: &SessionRegistry, generations: &HashMap<&str, u64>) {
    let is_old = |holder: &&ViewHolder| {
        generations.get(&*holder.database).is_some_and(|generation| holder.generation < *generation)
    };
    registry.view_holders().iter().filter(is_old).for_each(ViewHolder::evict);
}

/// Evicts the transactions that still use a database [`CLOSED_GRACE`] after it was closed.
pub(super) fn evict_later(node_context: &NodeContext, database: &Database) {
    let (registry, name, replica) =
        (Arc::clone(&node_context.registry), Arc::clone(&database.name), Arc::clone(&database.replica));
    tokio::spawn(async move {
        tokio::time::sleep(CLOSED_GRACE).await;
        evict_before(&registry, &HashMap::from([(&*name, replica.generation() + 1)]));
    });
}

/// Finds the database whose old views may take the most memory. Returns that upper bound, and the transactions that hold them.
fn largest_holders(node_context: &NodeContext, first_seen: &mut FirstSeen) -> Option<(u64, Vec<ViewHolder>)> {
    let (catalog, earlier) = (node_context.catalog(), std::mem::take(first_seen));
    let mut by_database = HashMap::<_, Vec<_>>::new();
    let mut spared = HashSet::new();
    for holder in node_context.registry.view_holders() {
        let rights = holder.principal.system_rights(&catalog);
        let tenant = node_context.shares.tenant(&catalog, rights.as_ref(), &holder.database);
        spared.extend((rights.is_none() || tenant.is_administrator).then_some(holder.number));
        by_database.entry(Arc::clone(&holder.database)).or_default().push(holder);
    }
    let memory = &node_context.memory;
    let views_allowed = u64::from(memory.headroom() >= memory.thresholds.old_views_min.cast_signed());
    let is_above_limit = memory.is_above_limit();
    let estimates = node_context.databases().into_iter().filter_map(|database| {
        let (mut holders, allocated) =
            (by_database.remove(&database.name)?, database.replica.allocated_bytes());
        first_seen.extend(
            holders.iter().map(|holder| (holder.number, *earlier.get(&holder.number).unwrap_or(&allocated))),
        );
        holders.retain(|holder| is_above_limit || !spared.contains(&holder.number));
        holders.retain(|holder| earlier.get(&holder.number).is_some_and(|then| *then < allocated));
        holders.sort_by_key(|holder| earlier[&holder.number]);
        let replaced_bytes = allocated - earlier[&holders.first()?.number];
        let view = &database.published().view;
        let views = holders.iter().map(|holder| holder.views).sum::<u64>() - views_allowed;
        Some((replaced_bytes.min(views * 2 * view.total_bytes()), holders))
    });
    estimates.max_by_key(|(bytes, _)| *bytes)
}
