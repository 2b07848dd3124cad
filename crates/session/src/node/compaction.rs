//! Reloads a replica when fragmentation keeps a node from accepting writes (decision 0918).
//!
//! Scattered deletions and copy-on-write leave pages partly filled. Loading the graph again packs them.

use std::sync::Arc;
use std::time::{Duration, Instant};

use samyama_raft::GroupId;
use tokio::time::sleep;

use super::NodeContext;

const INTERVAL: Duration = Duration::from_millis(200);
/// Writes must be rejected for this long, which gives snapshots and the allocator time to free memory.
const FULL_DURATION_MIN: Duration = Duration::from_secs(10);
/// The next compaction waits this many times as long as the last one took.
const PAUSE_PER_RELOAD: u32 = 20;
const PAUSE_MAX: Duration = Duration::from_secs(24 * 3_600);

/// Compacts replicas until the node stops.
pub async fn compact_when_full(node_context: Arc<NodeContext>) {
    let (memory, mut pause, mut due) = (&node_context.memory, Duration::ZERO, Instant::now());
    let (mut rejections, mut rejected_at) = (0, None);
    // A replica without files cannot be loaded again.
    while node_context.settings.data_directory.is_some() {
        sleep(INTERVAL).await;
        if std::mem::replace(&mut rejections, memory.growth_rejections()) != rejections {
            rejected_at = Some(Instant::now());
        }
        // Above its limit, a follower makes its leaders reject writes. A transaction that is too large for any node
        // must not cause a compaction.
        let is_short = memory.is_above_limit()
            || memory.idle_headroom() < memory.thresholds.compaction_slack
                && rejected_at.is_some_and(|at| at.elapsed() < FULL_DURATION_MIN / 2);
        if is_short && Instant::now() < due {
            continue;
        }
        let mut delay = FULL_DURATION_MIN;
        if is_short && let Some(duration) = compact(&node_context).await {
            let has_helped = memory.idle_headroom() >= memory.thresholds.compaction_slack;
            let backoff = if has_helped { Duration::ZERO } else { 2 * pause };
            pause = backoff.max(PAUSE_PER_RELOAD * duration).min(PAUSE_MAX);
            delay = pause;
        }
        due = due.max(Instant::now() + delay);
    }
}

/// Reloads the replica with the most holes, if that is worthwhile and safe. Returns how long it took.
async fn compact(node_context: &Arc<NodeContext>) -> Option<Duration> {
    let (replicas, memory, measured) =
        (node_context.replicas()?, &node_context.memory, Arc::clone(node_context));
    let slack_bytes = tokio::task::spawn_blocking(move || measured.slack_bytes()).await.ok()?;
    // An uploaded graph would pass for slack.
    if slack_bytes < memory.thresholds.compaction_slack || !node_context.seeds.ids().is_empty() {
        return None;
    }
    let databases = node_context.databases().into_iter().filter(|open| open.group != GroupId::SYSTEM);
    let (name, group) = databases
        .max_by_key(|open| open.replica.hole_bytes())
        .map(|open| (Arc::clone(&open.name), open.group))?;
    if !replicas.prepare_reload(group).await {
        return None;
    }
    tracing::warn!(database = &*name, slack_bytes, "memory is full and fragmented: compacting the replica");
    let began = Instant::now();
    // Otherwise other databases could take its memory while it is closed.
    memory.set_growth_paused(true);
    replicas.reload(group).await;
    memory.set_growth_paused(false);
    tracing::info!(database = &*name, "the compaction has ended");
    Some(began.elapsed())
}
