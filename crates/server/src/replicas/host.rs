//! Joins the replicas of this node ([`samyama_raft::replicas`]) with its databases. It tells them what the list in the home
//! database wants, and lets clients use those that have become members of their groups.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use samyama_base::watch;
use samyama_config::Config;
use samyama_graph::{DatabaseRecord, InitialMember, Placement};
use samyama_raft::replicas::{ReplicaHost, Wanted, WantedGroup};
use samyama_raft::{GroupId, Member, NodeAddress, RaftStatus, StateMachine, Tokio};
use samyama_replica::consensus::Consensus;
use samyama_replica::state::ReplicaState;
use samyama_replica::state_machine::Machine;
use samyama_session::node::NodeContext;
use samyama_session::node::databases::placement;
use tokio::runtime::Handle;

use super::reconciler;

/// Its functions are called on the thread of consensus.
pub struct DatabaseHost {
    /// The process owns the replicas, which own this value.
    node_context: Weak<NodeContext>,
    /// The state of the first database, which has the list.
    list: Arc<ReplicaState>,
    config: Arc<Config>,
    serving: Handle,
    /// The state of each open replica, whether clients can use it or not.
    states: Mutex<BTreeMap<GroupId, Arc<ReplicaState>>>,
}

impl DatabaseHost {
    /// Has to be called on the serving runtime.
    pub fn new(node_context: &Arc<NodeContext>, config: Arc<Config>) -> Self {
        let list = Arc::clone(&node_context.home().replica);
        Self {
            node_context: Arc::downgrade(node_context),
            list,
            config,
            serving: Handle::current(),
            states: Mutex::default(),
        }
    }

    fn record(&self, group: GroupId) -> Option<(Arc<str>, Arc<DatabaseRecord>)> {
        self.list.with_published(|published| {
            let (name, record) =
                published.view.databases().iter().find(|(_, record)| record.group == group.0)?;
            Some((Arc::clone(name), Arc::clone(record)))
        })
    }
}

fn initial_member(initial_member: &InitialMember) -> (u64, NodeAddress) {
    let InitialMember { node, peer, bolt, http } = initial_member;
    (*node, NodeAddress { peer: peer.to_string(), bolt: bolt.to_string(), http: http.to_string() })
}

impl ReplicaHost<Tokio> for DatabaseHost {
    fn wanted(&self, cluster: &RaftStatus) -> Wanted {
        let (published, node_context) = (self.list.published(), self.node_context.upgrade());
        let list = published.view.databases();
        let wanted = |(name, record): (&Arc<str>, &Arc<DatabaseRecord>)| {
            let Placement { primaries, secondaries } = placement::wanted(record, cluster);
            let group = WantedGroup {
                name: Arc::clone(name),
                initial_members: record.initial_members.iter().map(initial_member).collect(),
                has_seed: node_context
                    .as_ref()
                    .is_some_and(|node_context| node_context.seeds.contains(&record.uuid)),
                is_stopped: record.is_stopped,
                primaries,
                secondaries,
            };
            (GroupId(record.group), group)
        };
        let groups = list.iter().filter(|(_, record)| !record.is_composite).map(wanted).collect();
        Wanted { groups, last_group: list.next_group() - 1 }
    }

    fn changes(&self) -> watch::Receiver<u128> {
        self.list.databases_changed()
    }

    fn create(&self, group: GroupId) -> Box<dyn StateMachine> {
        let _serving = self.serving.enter();
        let replica = ReplicaState::new();
        self.states.lock().insert(group, Arc::clone(&replica));
        let known = self.node_context.upgrade().zip(self.record(group));
        let seed = known.and_then(|(node_context, (_, record))| node_context.seeds.take(&record.uuid));
        Box::new(Machine::new(replica, false).with_seed(seed))
    }

    fn serve(&self, group: GroupId, member: Member<Tokio>) {
        let _serving = self.serving.enter();
        let replica = self.states.lock().get(&group).cloned();
        if let (Some(node_context), Some((name, record)), Some(replica)) =
            (self.node_context.upgrade(), self.record(group), replica)
        {
            reconciler::open(&node_context, &self.config, &name, &record, Consensus::Raft(member), replica);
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
            // Freeing a large graph takes long.
            self.serving.spawn_blocking(move || replica.close());
        }
    }
}
