//! Reconciles databases without a log (composite and in-memory ones) with the catalog. The others follow
//! their replicas ([`super::host`]).

use std::sync::Arc;

use samyama_config::Config;
use samyama_memory::MemoryPool;
use samyama_raft::GroupId;
use samyama_raft::version::NodeVersion;
use samyama_replica::catalog::{DatabaseRecord, SystemCatalog};
use samyama_replica::consensus::{Consensus, InMemoryLog};
use samyama_replica::state::{ReplicaState, WriteOptions};
use samyama_replica::state_machine::Machine;
use samyama_session::database::{Database, DatabaseId};
use samyama_session::history::retention;
use samyama_session::node::NodeContext;

/// Makes a database available to clients.
pub(super) fn open(
    node_context: &Arc<NodeContext>,
    config: &Config,
    record: &DatabaseRecord,
    consensus: Consensus,
    replica: Arc<ReplicaState>,
) {
    let (catalog, name) = (Arc::clone(node_context.shared_catalog()), Arc::clone(&record.desired.name));
    let (lease, group, is_read_only) =
        (Arc::clone(&node_context.security.lease), record.group, config.is_read_only);
    replica.set_write_options_source(move || {
        // Read before the catalog, because the lease may be renewed in between.
        let is_current = lease.is_catalog_current();
        match catalog.load().databases.get(&name).filter(|current| current.group == group) {
            Some(current) => WriteOptions {
                is_read_only: is_read_only || current.is_read_only,
                may_be_closed: current.desired.is_stopped || !is_current,
                capture_mode: current.capture_mode,
            },
            None => WriteOptions { may_be_closed: true, ..WriteOptions::default() },
        }
    });
    let id = DatabaseId { name: &record.desired.name, group: record.group, uuid: Arc::clone(&record.uuid) };
    let database =
        Database::new(id, consensus, replica, node_context.planner.clone(), config, &node_context.memory);
    node_context.add(&database);
    tokio::spawn(stop_on_failure(database, Arc::clone(node_context)));
}

/// Watches the catalog until the runtime shuts down.
pub async fn watch_catalog(node_context: Arc<NodeContext>, config: Arc<Config>) {
    let mut changed = node_context.shared_catalog().changes();
    loop {
        changed.mark_seen();
        reconcile(&node_context, &config);
        if changed.changed().await.is_err() {
            return;
        }
    }
}

pub fn reconcile(node_context: &Arc<NodeContext>, config: &Config) {
    let catalog = node_context.catalog();
    close_dropped(node_context, &catalog);
    open_new(node_context, config, &catalog);
}

/// Returns the empty state of a replica, with the limit of its history.
pub fn replica(config: &Config, memory: &Arc<MemoryPool>, version: &Arc<NodeVersion>) -> Arc<ReplicaState> {
    let replica = ReplicaState::with_version(Arc::clone(version));
    replica.set_memory(memory);
    replica.history.configure(retention::limits(config, memory));
    replica
}

/// Returns an empty state machine. If `SAMYAMA_VERIFY` is set, it checks the views that the writer has built.
pub fn machine(replica: Arc<ReplicaState>) -> Machine {
    Machine::new(replica, std::env::var_os("SAMYAMA_VERIFY").is_some())
}

/// An in-memory database stays open while stopped.
fn close_dropped(node_context: &NodeContext, catalog: &SystemCatalog) {
    for database in node_context.databases() {
        let is_listed = catalog.databases.get(&database.name).is_some_and(|record| database.is(record));
        if matches!(database.raft, Consensus::InMemory(_)) && database.group != GroupId::SYSTEM && !is_listed
        {
            node_context.remove(&database);
            database.replica.close();
            tracing::info!(database = %database.name, "the database is closed");
        }
    }
}

fn open_new(node_context: &Arc<NodeContext>, config: &Config, catalog: &SystemCatalog) {
    let databases = node_context.databases();
    let has_logs = matches!(node_context.system().raft, Consensus::Raft(_));
    for (name, record) in catalog.databases.iter().filter(|(_, record)| record.is_composite() || !has_logs) {
        if record.desired.is_stopped || databases.iter().any(|database| database.is(record)) {
            continue;
        }
        let replica = replica(config, &node_context.memory, node_context.version());
        let machine = machine(Arc::clone(&replica)).with_seed(node_context.seeds.take(&record.seed));
        let (catalog, key, group) =
            (Arc::clone(node_context.shared_catalog()), Arc::clone(name), record.group);
        let is_online = move || {
            catalog
                .load()
                .databases
                .get(&key)
                .is_some_and(|current| current.group == group && !current.desired.is_stopped)
        };
        let in_memory = InMemoryLog::new(
            config.node.id,
            config.advertised(),
            record.uuid.to_string(),
            machine,
            is_online,
        );
        open(node_context, config, record, Consensus::InMemory(in_memory), replica);
        tracing::info!(database = %name, "the database is open");
    }
}

/// Stops the node if a database's log fails.
pub(crate) async fn stop_on_failure(database: Arc<Database>, node_context: Arc<NodeContext>) {
    let reason = database.raft.fatal().await;
    if node_context.lifecycle.is_draining() || !node_context.is_open(&database) {
        // A requested shutdown is not a failure.
        return;
    }
    tracing::error!(database = %database.name, %reason, "the node has failed and must be stopped");
    node_context.lifecycle.end(Err(reason));
}
