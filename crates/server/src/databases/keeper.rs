//! Opens and closes the databases that have no log, as the list in the home database says: composite ones, and all of a node
//! that keeps nothing on disk. The others follow their replicas ([`super::host`]).

use std::sync::Arc;

use samyama_graph::{DatabaseRecord, Databases};
use samyama_raft::GroupId;

use crate::config::Config;
use crate::consensus::{Alone, Consensus};
use crate::database::{Database, NO_GROUP};
use crate::machine::Machine;
use crate::memory::MemoryKeeper;
use crate::node::end_with;
use crate::planner::Planner;
use crate::procedures::ServerProcedures;
use crate::process::Process;
use crate::registry::Registry;
use crate::shared::Shared;
use crate::sources::Sources;
use crate::spill::Space;

/// What every database of a node is made of.
#[derive(Clone)]
pub struct Parts {
    pub config: Arc<Config>,
    pub planner: Planner,
    pub registry: Arc<Registry>,
    pub sources: Arc<Sources>,
    pub memory: Arc<MemoryKeeper>,
    pub spill: Option<Space>,
}

impl Parts {
    /// Puts a database together on the current runtime, which is the serving runtime.
    pub fn database(
        &self,
        (name, group, uuid): (&str, GroupId, Arc<str>),
        consensus: Consensus,
        shared: Arc<Shared>,
    ) -> Arc<Database> {
        let procedures = ServerProcedures::new(
            (name, Arc::clone(&uuid)),
            consensus.clone(),
            self.config.listed.clone(),
            Arc::clone(&self.registry),
            Arc::clone(&self.sources),
            Arc::clone(&self.memory),
            self.spill.clone(),
        );
        let planner = self.planner.clone();
        Database::new((name, group, uuid), consensus, shared, planner, &self.config, Arc::new(procedures))
    }

    /// Lets clients use a database of the list.
    pub(super) fn open(
        &self,
        process: &Arc<Process>,
        (name, record): (&str, &DatabaseRecord),
        consensus: Consensus,
        shared: Arc<Shared>,
    ) {
        let group = if record.is_composite { NO_GROUP } else { GroupId(record.group) };
        let database = self.database((name, group, Arc::clone(&record.uuid)), consensus, shared);
        database.shared.set_read_only(record.is_read_only);
        process.add(&database);
        // The list may have changed since the caller has read it, and before the keeper could see this database.
        note_access(process, process.home().published().view.databases());
        tokio::spawn(end_with(database, Arc::clone(process)));
    }
}

/// Follows the list of databases until the runtime ends.
pub async fn follow_list(process: Arc<Process>, parts: Parts) {
    let mut changed = process.home().shared.databases_changed();
    loop {
        changed.mark_seen();
        let view = process.home().published().view.clone();
        close_dropped(&process, view.databases());
        open_new(&process, &parts, view.databases());
        note_access(&process, view.databases());
        drop(view);
        if changed.changed().await.is_err() {
            return;
        }
    }
}

/// What is only in memory stays open while its database is stopped.
fn close_dropped(process: &Process, list: &Databases) {
    for database in process.databases() {
        let is_listed = list.get(&database.name).is_some_and(|record| database.is(record));
        if matches!(database.raft, Consensus::Alone(_)) && database.group != GroupId::FIRST && !is_listed {
            process.remove(&database);
            database.shared.close();
            tracing::info!(database = %database.name, "the database is closed");
        }
    }
}

fn open_new(process: &Arc<Process>, parts: &Parts, list: &Databases) {
    let (open, config) = (process.databases(), &parts.config);
    let has_logs = matches!(process.home().raft, Consensus::Raft(_));
    for (name, record) in list.iter().filter(|(_, record)| record.is_composite || !has_logs) {
        if record.is_stopped || open.iter().any(|database| database.is(record)) {
            continue;
        }
        let shared = Shared::new();
        let machine = Machine::new(Arc::clone(&shared), false).with_seed(process.seeds.take(&record.uuid));
        let alone = Alone::new(config.node.id, config.advertised(), record.uuid.to_string(), machine);
        parts.open(process, (name, record), Consensus::Alone(alone), shared);
        tracing::info!(database = %name, "the database is open");
    }
}

fn note_access(process: &Process, list: &Databases) {
    for database in process.databases() {
        database.shared.set_read_only(list.get(&database.name).is_some_and(|record| record.is_read_only));
    }
}
