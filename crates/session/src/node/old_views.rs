//! Ends transactions that fill the memory with old views of a graph.
//!
//! An open transaction keeps the pages that later writes have replaced. So a tenant who rewrites a small graph, and opens a
//! transaction after each round, needs memory without a bound, although no statement holds any. Nothing is done while memory is
//! plentiful, and a single old view of a database is allowed until the node is nearly full.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use super::NodeContext;
use super::sessions::ViewHolder;

const INTERVAL: Duration = Duration::from_millis(100);
/// Transactions are followed while less than this part of the limit is left before graphs may not grow.
const FOLLOWED_BELOW_PERCENT: u64 = 40;
/// They are ended while less than this part is left, if the old views of their database may take at least `KEPT_PERCENT_MIN`.
const ENDED_BELOW_PERCENT: u64 = 10;
const KEPT_PERCENT_MIN: u64 = 5;
/// Below this part, that also holds for a single view. Otherwise a reader could get the overwrites of its database refused.
const SINGLE_ENDED_BELOW_PERCENT: u64 = 5;

/// For each transaction by its number, what the writes of its database had allocated when it was first seen.
type FirstSeen = HashMap<u64, u64>;

/// Watches the transactions of all users but administrators, until the node stops.
pub async fn limit_old_views(node_context: Arc<NodeContext>) {
    let (memory, mut first_seen) = (&node_context.memory, FirstSeen::new());
    let part = |percent: u64| memory.bytes_max / 100 * percent;
    loop {
        tokio::time::sleep(INTERVAL).await;
        if memory.headroom() >= part(FOLLOWED_BELOW_PERCENT).cast_signed() {
            first_seen.clear();
        } else if let Some((bytes, oldest_first)) = largest_holders(&node_context, &mut first_seen)
            && bytes >= part(KEPT_PERCENT_MIN)
            && memory.measure_headroom() < part(ENDED_BELOW_PERCENT).cast_signed()
        {
            let ended = &oldest_first[..oldest_first.len().div_ceil(2)];
            tracing::warn!(
                database = &*ended[0].database,
                transactions = ended.len(),
                "low memory: terminating transactions that hold old snapshots"
            );
            ended.iter().for_each(ViewHolder::terminate);
        }
    }
}

/// Finds the database whose old views may take the most memory. Returns that upper bound, and the transactions that hold them.
fn largest_holders(node_context: &NodeContext, first_seen: &mut FirstSeen) -> Option<(u64, Vec<ViewHolder>)> {
    let (catalog, earlier) = (node_context.catalog(), std::mem::take(first_seen));
    let mut by_database = HashMap::<_, Vec<_>>::new();
    for holder in node_context.registry.view_holders() {
        let rights = holder.principal.system_rights(&catalog);
        if rights.is_some()
            && !node_context.shares.tenant(&catalog, rights.as_ref(), &holder.database).is_administrator
        {
            by_database.entry(Arc::clone(&holder.database)).or_default().push(holder);
        }
    }
    let memory = &node_context.memory;
    let views_allowed =
        u64::from(memory.headroom() >= (memory.bytes_max / 100 * SINGLE_ENDED_BELOW_PERCENT).cast_signed());
    let estimates = node_context.databases().into_iter().filter_map(|database| {
        let (mut holders, allocated) =
            (by_database.remove(&database.name)?, database.replica.allocated_bytes());
        first_seen
            .extend(holders.iter().map(|one| (one.number, *earlier.get(&one.number).unwrap_or(&allocated))));
        holders.retain(|one| earlier.get(&one.number).is_some_and(|then| *then < allocated));
        holders.sort_by_key(|one| earlier[&one.number]);
        let replaced_bytes = allocated - earlier[&holders.first()?.number];
        let view = &database.published().view;
        let views = holders.iter().map(|one| one.views).sum::<u64>() - views_allowed;
        Some((replaced_bytes.min(views * 2 * (view.size_bytes() + view.index_bytes())), holders))
    });
    estimates.max_by_key(|(bytes, _)| *bytes)
}
