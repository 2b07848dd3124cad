//! Opens the remaining databases at startup, after `system`.

use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant};

use samyama_config::Config;
use samyama_graph::View;
use samyama_raft::version::NEWEST_VERSION;
use samyama_replica::catalog::{DEFAULT_DATABASE, SYSTEM};
use samyama_session::controller::maintain_placement;
use samyama_session::node::NodeContext;
use samyama_session::node::databases::DatabaseLookup;
use samyama_session::upgrade::{FinalizeError, finalize, follow_cluster_version};
use tokio::time::{sleep, timeout};

use super::host::DatabaseHost;
use super::reconciler::{reconcile, stop_on_failure, watch_catalog};
use crate::limits::{BOOTSTRAP_TIMEOUT, START_POLL_INTERVAL};
use crate::startup::Startup;

/// Clients of a node that loads within this time find all its databases open.
const EARLY_SERVICE_DELAY: Duration = Duration::from_secs(1);

/// Waits until the databases that are open should be served, although others are still loading.
pub async fn early_service(node_context: &NodeContext) {
    sleep(EARLY_SERVICE_DELAY).await;
    while node_context.databases().iter().all(|database| database.is_composite() || &*database.name == SYSTEM)
    {
        sleep(START_POLL_INTERVAL).await;
    }
}

/// Rejects a quarantined database, and finalizes an upgrade. An embedded database has no other node to fall back on,
/// and no operator.
async fn finish_embedded(node_context: &Arc<NodeContext>) -> io::Result<()> {
    if let DatabaseLookup::Quarantined(_, reason) = node_context.database(DEFAULT_DATABASE) {
        return Err(io::Error::other(format!(
            "the database {DEFAULT_DATABASE} is quarantined, because {reason}"
        )));
    }
    // The old release may open a database that this one cannot.
    let has_loaded_all = node_context
        .catalog()
        .standard_databases()
        .all(|record| node_context.quarantined(record.group).is_none());
    let is_due = node_context.version().active() < NEWEST_VERSION
        && has_loaded_all
        && node_context.system().raft.status().members.len() == 1
        && !node_context.settings.is_read_only;
    if !is_due {
        return Ok(());
    }
    let deadline = Instant::now() + BOOTSTRAP_TIMEOUT;
    loop {
        match finalize(node_context, false).await {
            Ok(_) => return Ok(()),
            Err(FinalizeError::Retryable(_)) if Instant::now() < deadline => sleep(START_POLL_INTERVAL).await,
            Err(FinalizeError::Retryable(reason) | FinalizeError::Refused(reason)) => {
                return Err(io::Error::other(format!("could not upgrade the directory: {reason}")));
            }
        }
    }
}

/// Starts the tasks that watch the catalog, and waits until the replicas on the disk are loaded. The only
/// voter of a new cluster creates the default database first, from `seed` if there is one.
pub async fn load_databases(
    node_context: &Arc<NodeContext>,
    config: Arc<Config>,
    seed: Option<View>,
    startup: &Startup,
) -> io::Result<()> {
    tokio::spawn(stop_on_failure(Arc::clone(node_context.system()), Arc::clone(node_context)));

    node_context.version().check(node_context.catalog().cluster_version).map_err(io::Error::other)?;
    tokio::spawn(follow_cluster_version(Arc::clone(node_context)));
    let cluster = node_context.system().raft.status();
    let is_only_voter =
        cluster.members.iter().filter(|member| member.voter).map(|member| member.id).eq([cluster.id]);
    if seed.is_some() && (!is_only_voter || node_context.catalog().is_initialized()) {
        return Err(io::Error::other("only a new standalone node can start from a SEED file: remove it"));
    }
    tokio::spawn(maintain_placement(
        Arc::clone(node_context),
        seed.map(|seed| node_context.seeds.insert(seed)),
    ));
    if is_only_voter && !node_context.wait_until_initialized(BOOTSTRAP_TIMEOUT).await {
        return Err(io::Error::other(
            "could not initialize the database `system`; set log.level to info for details",
        ));
    }
    reconcile(node_context, &config);
    tokio::spawn(watch_catalog(Arc::clone(node_context), Arc::clone(&config)));
    node_context.manage_replicas(Arc::new(DatabaseHost::new(node_context, Arc::clone(&config))));
    while let Some(replicas) = node_context.replicas()
        && timeout(START_POLL_INTERVAL, replicas.loaded()).await.is_err()
    {
        startup.log_progress();
        if let Some(reason) = node_context.lifecycle.failure() {
            return Err(io::Error::other(reason.to_string()));
        }
    }
    node_context.memory.finish_startup();
    if config.is_embedded() { finish_embedded(node_context).await } else { Ok(()) }
}
