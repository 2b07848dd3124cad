//! The first part of a graceful shutdown: the node finishes or hands over its work.

use std::time::{Duration, Instant};

use futures_util::future::join_all;
use samyama_raft::{NodeHealth, Role};
use samyama_session::database::Database;
use samyama_session::node::NodeContext;
use tokio::time::{sleep, timeout};

use crate::limits::{DRAIN_POLL_INTERVAL, DRAIN_TIMEOUT, TRANSFER_TIMEOUT};

/// Gives in-progress work a grace period, then transfers leadership. Local clients cannot start new work.
/// Other members keep forwarding while this node is the leader, then replay their open transactions on the next one.
pub(super) async fn drain(node_context: &NodeContext) {
    // Otherwise the next leader may return leadership to this node, as its preferred leader. The timeout is for a
    // stalled consensus thread.
    let _ = timeout(TRANSFER_TIMEOUT, node_context.announce_stop()).await;
    node_context.mark_stopping();
    let registry = &node_context.registry;
    wait_until(DRAIN_TIMEOUT, || registry.busy_clients() == 0).await;
    // Transfer concurrently, because there may be hundreds.
    let databases = node_context.databases();
    join_all(databases.iter().map(|database| transfer_leadership(database, node_context.health()))).await;
    // A statement that begins later cannot commit here.
    let forwarded = registry.forwarded_statements();
    wait_until(DRAIN_TIMEOUT, || registry.forwarded_statements().is_disjoint(&forwarded)).await;
    // The last responses may not have been flushed yet.
    sleep(DRAIN_POLL_INTERVAL).await;
}

/// Transfers leadership of a database, if this node is the leader and another voter keeps running.
async fn transfer_leadership(database: &Database, health: Option<&NodeHealth>) {
    let (raft, database) = (&database.raft, &*database.name);
    // A peer may have begun a transfer to this node just before it was notified.
    sleep(DRAIN_POLL_INTERVAL).await;
    wait_until(TRANSFER_TIMEOUT, || raft.status().role != Role::Candidate).await;
    let status = raft.status();
    let is_leader = status.leader == Some(status.id);
    let keeps_running = |id| id != status.id && health.is_some_and(|health| !health.is_stopping(id));
    if is_leader && status.members.iter().any(|member| member.voter && keeps_running(member.id)) {
        raft.member().inspect(|member| member.unpin_leadership());
        match raft.transfer_leadership(None, TRANSFER_TIMEOUT).await {
            Ok(node) => tracing::info!(database, node, "leadership transferred"),
            Err(error) => tracing::warn!(database, %error, "leadership transfer failed"),
        }
    }
}

async fn wait_until(limit: Duration, is_done: impl Fn() -> bool) {
    let deadline = Instant::now() + limit;
    while !is_done() && Instant::now() < deadline {
        sleep(DRAIN_POLL_INTERVAL).await;
    }
}
