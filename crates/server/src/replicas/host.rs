//! Connects the local replicas ([`samyama_raft::replicas`]) to the node's databases. Supplies the catalog's
//! desired state and exposes replicas to clients once they join their groups.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use samyama_base::watch;
use samyama_config::Config;
use samyama_memory::{Load, MemoryPool};
use samyama_raft::replicas::{DesiredGroup, DesiredState, ReplicaHost, SeedReport};
use samyama_raft::version::NodeVersion;
use samyama_raft::{GroupId, Member, RaftStatus, StateMachine, Tokio};
use samyama_replica::catalog::{DatabaseRecord, SharedCatalog};
use samyama_replica::consensus::Consensus;
use samyama_replica::state::ReplicaState;
use samyama_replica::state::index_admission::claim_of;
use samyama_session::history::retention;
use samyama_session::node::NodeContext;
use tokio::runtime::Handle;

use super::reconciler;

/// Smaller indexes are not worth reopening their database.
const POSTPONED_BYTES_MIN: u64 = 1 << 20;

/// Its methods are called on the Raft thread.
pub struct DatabaseHost {
    /// The process owns the replicas, which own this value.
    node_context: Weak<NodeContext>,
    catalog: Arc<SharedCatalog>,
    config: Arc<Config>,
    memory: Arc<MemoryPool>,
    version: Arc<NodeVersion>,
    serving: Handle,
    /// The last attempt to load each replica.
    loads: Mutex<BTreeMap<GroupId, Arc<Load>>>,
    /// The state of each open replica, whether clients can use it or not.
    states: Mutex<BTreeMap<GroupId, Arc<ReplicaState>>>,
}

impl DatabaseHost {
    fn record(&self, group: GroupId) -> Option<Arc<DatabaseRecord>> {
        self.catalog.load().standard_databases().find(|record| record.group == group).cloned()
    }

    /// Must be called on the serving runtime.
    pub fn new(node_context: &Arc<NodeContext>, config: Arc<Config>) -> Self {
        Self {
            node_context: Arc::downgrade(node_context),
            catalog: Arc::clone(node_context.shared_catalog()),
            config,
            memory: Arc::clone(&node_context.memory),
            version: Arc::clone(node_context.version()),
            serving: Handle::current(),
            states: Mutex::default(),
            loads: Mutex::default(),
        }
    }
}

impl ReplicaHost<Tokio> for DatabaseHost {
    fn desired(&self, _: &RaftStatus) -> DesiredState {
        let (catalog, node_context) = (self.catalog.load(), self.node_context.upgrade());
        let desired = |record: &Arc<DatabaseRecord>| {
            let has_seed = node_context.as_ref().is_some_and(|node| node.seeds.contains(&record.seed));
            (record.group, DesiredGroup { has_seed, ..record.desired.clone() })
        };
        DesiredState {
            groups: catalog.standard_databases().map(desired).collect(),
            last_group: catalog.last_group,
            abandoned: catalog.abandoned.iter().copied().collect(),
        }
    }

    fn changes(&self) -> watch::Receiver<u128> {
        self.catalog.changes()
    }

    fn create(&self, group: GroupId, was_serving: bool) -> Box<dyn StateMachine> {
        let _serving = self.serving.enter();
        let replica = reconciler::replica(&self.config, &self.memory, &self.version);
        // Retention only sees a replica once it has caught up, which may evict history before.
        retention::hold_for_archive(&replica.history, &self.catalog.load());
        if let Some(data) = self.node_context.upgrade().and_then(|node| node.settings.data_directory.clone())
        {
            replica.set_vector_directory(data, ["groups", &group.to_string(), "vectors"].iter().collect());
        }
        self.states.lock().insert(group, Arc::clone(&replica));
        let found = self.node_context.upgrade().zip(self.record(group));
        let seed = found.and_then(|(node_context, record)| node_context.seeds.take(&record.seed));
        let load = Arc::new(Load::begin(&self.memory, self.config.raft.snapshot_log_bytes, was_serving));
        self.loads.lock().insert(group, Arc::clone(&load)).inspect(|previous| load.succeed(previous));
        Box::new(reconciler::machine(replica).with_load(load).with_seed(seed))
    }

    fn cancel_load(&self, group: GroupId) {
        self.loads.lock().get(&group).inspect(|load| load.cancel());
    }

    fn memory_error(&self, group: GroupId) -> Option<String> {
        self.loads.lock().get(&group)?.rejection().map(str::to_owned)
    }

    fn may_fit_now(&self, group: GroupId) -> bool {
        self.loads.lock().get(&group).is_none_or(|load| load.may_fit_now())
    }

    fn is_above_limit(&self) -> bool {
        self.memory.is_above_limit()
    }

    fn postpone_indexes(&self) -> Vec<GroupId> {
        let mut states = self.states.lock().clone();
        states.retain(|_, replica| replica.published().view.index_bytes() >= POSTPONED_BYTES_MIN);
        if !states.is_empty() && self.memory.postpone_indexes() {
            states.into_keys().collect()
        } else {
            Vec::new()
        }
    }

    fn serve(&self, group: GroupId, member: Member<Tokio>) {
        let _serving = self.serving.enter();
        let replica = self.states.lock().get(&group).cloned();
        if let (Some(node_context), Some(record), Some(replica)) =
            (self.node_context.upgrade(), self.record(group), replica)
        {
            reconciler::open(&node_context, &self.config, &record, Consensus::Raft(member), replica);
        }
    }

    fn is_frozen(&self, group: GroupId) -> bool {
        self.states.lock().get(&group).is_some_and(|replica| replica.is_frozen())
    }

    fn seeds(&self) -> SeedReport {
        SeedReport {
            unclaimed: self.node_context.upgrade().map(|node| node.seeds.ids()).unwrap_or_default(),
            bytes_max: self.memory.seed_headroom(),
        }
    }

    fn withdraw(&self, group: GroupId) {
        if let Some(node_context) = self.node_context.upgrade() {
            node_context
                .databases()
                .iter()
                .filter(|open| open.group == group)
                .for_each(|open| node_context.remove(open));
        }
    }

    fn free(&self, group: GroupId) {
        if let Some(replica) = self.states.lock().remove(&group) {
            self.loads.lock().get(&group).inspect(|load| load.claim(claim_of(&replica.published().view)));
            // Freeing a large graph is slow.
            self.serving.spawn_blocking(move || replica.close());
        }
    }

    fn forget(&self, group: GroupId) {
        self.loads.lock().remove(&group);
    }
}
