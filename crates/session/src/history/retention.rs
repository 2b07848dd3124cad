//! Evicts expired history, and divides the node's memory and disk space among the histories.

use std::sync::Arc;
use std::time::Duration;

use samyama_base::clock::{microseconds, now_ns, since_boot};
use samyama_base::os_usage::file_system;
use samyama_base::panics;
use samyama_config::Config;
use samyama_memory::MemoryPool;
use samyama_replica::catalog::SystemCatalog;
use samyama_replica::history::History;
use samyama_replica::history::memory::RecordMemory;
use samyama_replica::history::retention::{DiskShare, HistoryLimits, HistoryUsage};

use crate::node::NodeContext;

const INTERVAL: Duration = Duration::from_millis(250);
/// For this long after a machine boots, its clock may not be synchronized yet.
const TIME_SYNC_DELAY: Duration = Duration::from_secs(600);
/// The histories may keep this much even on a full disk.
const DISK_BYTES_MIN: u64 = 64 << 20;
/// The limit for the history of an in-memory database.
const MEMORY_BYTES_MAX: u64 = 256 << 20;
/// An undo log may have a quarter of its query's memory, or this much.
const UNDO_BYTES: usize = 64 << 20;

/// Returns the limits of one history.
pub fn limits(config: &Config, memory: &Arc<MemoryPool>) -> HistoryLimits {
    HistoryLimits {
        bytes_max: config.history.bytes_max,
        unarchived_bytes_max: config.history.unarchived_bytes_max,
        memory_bytes_max: MEMORY_BYTES_MAX.min(memory.thresholds.histories),
        records: RecordMemory {
            node: Some(Arc::clone(memory)),
            unreserved_bytes: UNDO_BYTES.min(memory.thresholds.cache as usize),
            undo_bytes_max: UNDO_BYTES.max(config.limits.query_memory_bytes_max / 4),
        },
    }
}

/// Retains the whole history until an archiver reports on it, if the cluster has registered an archive.
pub fn hold_for_archive(history: &History, catalog: &SystemCatalog) {
    if catalog.archive.is_some() {
        history.await_archiver();
    }
}

/// The time from which retention counts. A clock that is wrongly ahead must not expire the history.
#[derive(Default)]
struct RetentionClock(Option<(i128, Duration)>);

impl RetentionClock {
    /// Returns the oldest commit time to retain. It follows a forward step at twice the normal speed.
    fn oldest_us(&mut self, now_ns: i128, uptime: Duration, retention: Duration) -> u64 {
        if uptime < TIME_SYNC_DELAY.min(retention) {
            return 0;
        }
        let (previous_ns, at) = self.0.unwrap_or((now_ns, uptime));
        let time_ns = now_ns.clamp(previous_ns, previous_ns + 2 * (uptime - at).as_nanos().cast_signed());
        self.0 = Some((time_ns, uptime));
        microseconds(time_ns.min(now_ns) - retention.as_nanos().cast_signed())
    }
}

/// Runs until the node stops.
pub async fn limit_histories(node_context: Arc<NodeContext>, retention: Duration) {
    let mut clock = RetentionClock::default();
    loop {
        let oldest_us = clock.oldest_us(now_ns(), since_boot(), retention);
        let node_context = Arc::clone(&node_context);
        let round = panics::with_current_handler(move || enforce(&node_context, oldest_us));
        drop(tokio::task::spawn_blocking(round).await);
        tokio::time::sleep(INTERVAL).await;
    }
}

fn enforce(node_context: &NodeContext, oldest_us: u64) {
    let mut histories = node_context.closed_histories.evict_expired();
    let catalog = node_context.catalog();
    for database in node_context.databases() {
        hold_for_archive(&database.replica.history, &catalog);
        database.historical_graphs.drop_unused();
        database.archived.update(&database.replica.history);
        histories.push(Arc::clone(&database.replica.history));
    }
    let usage: Vec<_> = histories.iter().map(|history| history.usage()).collect();
    let memory = &node_context.memory;
    let is_full = memory.headroom() < memory.thresholds.overwrite_allowance.cast_signed();
    let budget = if is_full { memory.thresholds.cache } else { memory.thresholds.histories };
    let memory_share = fair_share(budget, usage.iter().map(|usage| usage.memory_bytes));
    let space = node_context.settings.data_directory.as_deref().and_then(file_system);
    let free_bytes = space.map_or(u64::MAX, |space| space.free_bytes);
    for (history, disk_share) in histories.iter().zip(disk_shares(free_bytes, &usage)) {
        history.enforce_retention(oldest_us, memory_share, disk_share);
    }
}

/// The histories leave as much space free as they use, for the log and snapshots. Unarchived files come first.
fn disk_shares(free_bytes: u64, usage: &[HistoryUsage]) -> Vec<DiskShare> {
    let budget = DISK_BYTES_MIN.max(free_bytes.midpoint(usage.iter().map(|usage| usage.disk_bytes).sum()));
    let unarchived = usage.iter().map(|usage| usage.unarchived_bytes);
    let (rest, unarchived_max) =
        (budget.saturating_sub(unarchived.clone().sum()), fair_share(budget, unarchived.clone()));
    let archived_max = fair_share(rest, usage.iter().map(|usage| usage.disk_bytes - usage.unarchived_bytes));
    unarchived
        .map(|bytes| DiskShare {
            bytes: bytes.min(unarchived_max) + archived_max,
            unarchived_bytes: unarchived_max,
        })
        .collect()
}

/// Returns the max-min fair limit for each demand. If all of them fit, it is what the largest may grow to.
fn fair_share(mut budget: u64, demands: impl Iterator<Item = u64>) -> u64 {
    let mut demands: Vec<_> = demands.collect();
    demands.sort_unstable();
    for (demand, remaining) in demands.iter().zip((2..=demands.len() as u64).rev()) {
        if *demand >= budget / remaining {
            return budget / remaining;
        }
        budget -= demand;
    }
    budget
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_clock_that_boots_or_jumps_ahead_expires_nothing_early() {
        let mut clock = RetentionClock::default();
        let oldest_s = [(1 << 30, 5), (5_000, 600), (1 << 30, 610), (5_020, 620)].map(|(now_s, uptime_s)| {
            let [uptime, retention] = [uptime_s, 1_000].map(Duration::from_secs);
            clock.oldest_us(now_s * 1_000_000_000, uptime, retention) / 1_000_000
        });
        assert_eq!(oldest_s, [0, 4_000, 4_020, 4_020]);
    }

    #[test]
    fn archived_files_give_way_to_free_space_before_unarchived_ones() {
        let usage = [(10, 0), (30, 20), (2, 2)].map(|(all, unarchived): (u64, u64)| HistoryUsage {
            memory_bytes: 0,
            disk_bytes: all << 30,
            unarchived_bytes: unarchived << 30,
            unarchived_bytes_max: 0,
        });
        let shares_gib = |free: u64| -> Vec<_> {
            disk_shares(free << 30, &usage)
                .iter()
                .map(|share| (share.bytes >> 30, share.unarchived_bytes >> 30))
                .collect()
        };
        assert_eq!(shares_gib(58), [(18, 48), (38, 48), (20, 48)]);
        assert_eq!(shares_gib(10), [(2, 24), (22, 24), (4, 24)]);
        assert_eq!(shares_gib(0), [(0, 19), (19, 19), (2, 19)]);
    }
}
