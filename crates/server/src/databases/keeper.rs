//! Opens, closes and deletes the databases of this node, as the list in the home database says.

use std::collections::BTreeSet;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use samyama_graph::{DatabaseRecord, View};
use samyama_raft::{GroupId, NodeAddress, RaftProcess};

use super::members;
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

/// How often the keeper looks whether members have come or gone.
const LOOK_EVERY: Duration = Duration::from_secs(1);
/// How long a leader may take to say who the members of its databases are.
const LEADER_TIMEOUT: Duration = Duration::from_secs(1);
/// The pause before the next step, while databases move to other members.
const STEP_PAUSE: Duration = Duration::from_millis(50);

/// What every database of a node is made of.
#[derive(Clone)]
pub struct Parts {
    pub config: Arc<Config>,
    pub planner: Planner,
    pub registry: Arc<Registry>,
    pub sources: Arc<Sources>,
    pub memory: Arc<MemoryKeeper>,
    pub spill: Option<Space>,
    /// None if nothing is kept on disk.
    pub raft: Option<RaftProcess>,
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
}

/// Returns whether this node should keep a database, or is still a member of its group.
pub(super) fn belongs_here(record: &DatabaseRecord, home: &Database, node: u64) -> bool {
    let placement = members::placement(record, &home.raft.status());
    placement.primaries.contains(&node) || placement.secondaries.contains(&node)
}

/// Keeps the databases of a node.
pub struct Keeper {
    process: Arc<Process>,
    parts: Parts,
}

impl Keeper {
    pub fn new(process: Arc<Process>, parts: Parts) -> Self {
        Self { process, parts }
    }

    /// Follows the list of databases until the node stops.
    pub async fn run(self) {
        let mut changed = self.process.home().shared.databases_changed();
        loop {
            changed.mark_seen();
            let view = self.process.home().published().view.clone();
            self.follow(&view).await;
            let look_again_after =
                if members::look_after(&self.process).await { STEP_PAUSE } else { LOOK_EVERY };
            // It does not matter how the wait ends.
            drop(tokio::time::timeout(look_again_after, changed.changed()).await);
            if self.process.is_stopping() {
                return;
            }
        }
    }

    async fn follow(&self, view: &View) {
        let list = view.databases();
        // What is only in memory must stay there while the database is stopped.
        let may_close = self.parts.raft.is_some();
        let is_wanted = |database: &Database| {
            let record = list.get(&database.name);
            record.is_some_and(|record| database.is(record) && !(record.is_stopped && may_close))
        };
        for database in self.process.databases() {
            if database.group != GroupId::FIRST && !is_wanted(&database) {
                self.close(&database).await;
            }
        }
        self.leave_moved(view).await;
        self.delete_dropped(view).await;
        let open: BTreeSet<Arc<str>> =
            self.process.databases().iter().map(|one| Arc::clone(&one.name)).collect();
        let (home, node) = (self.process.home(), self.process.settings.node);
        for (name, record) in list.iter() {
            let is_due = !record.is_stopped && !open.contains(name);
            if is_due && (record.is_composite || belongs_here(record, home, node)) {
                match self.open(name, record).await {
                    Ok(()) => tracing::info!(database = %name, "the database is open"),
                    Err(error) => tracing::error!(database = %name, "the database cannot be opened: {error}"),
                }
            }
        }
        for database in self.process.databases() {
            let is_read_only = list.get(&database.name).is_some_and(|record| record.is_read_only);
            database.set_read_only(is_read_only);
        }
    }

    async fn open(&self, name: &Arc<str>, record: &DatabaseRecord) -> io::Result<()> {
        let shared = Shared::new();
        let seed = self.process.seeds.take(&record.uuid);
        let own =
            seed.as_ref().map(|_| (self.process.settings.node, self.process.home().raft.status().address));
        let machine = Machine::new(Arc::clone(&shared), false).with_seed(seed);
        let group = if record.is_composite { NO_GROUP } else { GroupId(record.group) };
        let consensus = match &self.parts.raft {
            Some(raft) if !record.is_composite => {
                let address = |founder: &samyama_graph::Founder| NodeAddress {
                    peer: founder.peer.to_string(),
                    bolt: founder.bolt.to_string(),
                    http: founder.http.to_string(),
                };
                let founders = record.founders.iter().map(|founder| (founder.node, address(founder)));
                let founders = Some(founders.chain(own).collect());
                Consensus::Raft(raft.open_group(group, founders, Box::new(machine)).await?)
            }
            _ => {
                let config = &self.parts.config;
                let id = record.uuid.to_string();
                Consensus::Alone(Alone::new(config.node.id, config.advertised(), id, machine))
            }
        };
        let database = self.parts.database((name, group, Arc::clone(&record.uuid)), consensus, shared);
        database.set_read_only(record.is_read_only);
        self.process.add(&database);
        tokio::spawn(end_with(database, Arc::clone(&self.process)));
        Ok(())
    }

    /// Closes a database that was stopped or dropped. Sessions that still use it are told so with their next
    /// statement.
    async fn close(&self, database: &Arc<Database>) {
        self.process.remove(database);
        if let Some(raft) = &self.parts.raft
            && !database.is_composite()
            && let Err(error) = raft.close_group(database.group).await
        {
            tracing::warn!(database = %database.name, "the database was not closed in an orderly way: {error}");
        }
        // Idle sessions may keep the database for long. Its graph must not stay in memory with them.
        database.shared.release();
        tracing::info!(database = %database.name, "the database is closed");
    }

    /// Deletes the copies of databases that have moved to other nodes, once their leaders no longer count this node as
    /// a member.
    async fn leave_moved(&self, view: &View) {
        let (Some(raft), node) = (&self.parts.raft, self.process.settings.node) else { return };
        for database in self.process.databases() {
            let Some(record) = view.databases().get(&database.name) else { continue };
            if record.is_composite {
                continue;
            }
            let leader = database.raft.status().leader.filter(|leader| *leader != node);
            let (Some(leader), false) = (leader, belongs_here(record, self.process.home(), node)) else {
                continue;
            };
            let led = self.process.led_databases([leader].into_iter(), LEADER_TIMEOUT).await;
            let is_gone = led
                .get(&database.group)
                .is_some_and(|members| members.iter().all(|(member, _)| *member != node));
            if is_gone {
                self.close(&database).await;
                if let Err(error) = raft.delete_group(database.group).await {
                    tracing::warn!(database = %database.name, "the copy here is not deleted yet: {error}");
                }
            }
        }
    }

    /// Deletes what this node has of databases that no longer exist.
    async fn delete_dropped(&self, view: &View) {
        let Some(raft) = &self.parts.raft else { return };
        let listed: BTreeSet<u32> = view.databases().iter().map(|(_, record)| record.group).collect();
        // A group that is newer than the list was created a moment ago by a leader that is ahead of this node.
        let is_dropped =
            |group: &GroupId| *group != GroupId::FIRST && group.0 < view.databases().next_group();
        for group in raft.known_groups().into_iter().filter(is_dropped) {
            if !listed.contains(&group.0) {
                match raft.delete_group(group).await {
                    Ok(()) => tracing::info!(%group, "the data of a dropped database are deleted"),
                    Err(error) => tracing::warn!(%group, "a dropped database is not deleted yet: {error}"),
                }
            }
        }
    }
}
