//! Joins the replicas of this node ([`samyama_raft::replicas`]) with its databases. It tells them what the list in the home
//! database wants, and lets clients use those that have become members of their groups.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use samyama_graph::{DatabaseRecord, Founder, Placement};
use samyama_raft::replicas::{ReplicaHost, Wanted, WantedGroup};
use samyama_raft::{GroupId, Member, NodeAddress, RaftStatus, StateMachine, Tokio, watch};
use tokio::runtime::Handle;

use super::{Parts, placement};
use crate::consensus::Consensus;
use crate::machine::Machine;
use crate::process::Process;
use crate::shared::Shared;

/// Its functions are called on the thread of consensus.
pub struct Host {
    /// The process owns the replicas, which own this value.
    process: Weak<Process>,
    /// The state of the home database, which has the list.
    list: Arc<Shared>,
    parts: Parts,
    serving: Handle,
    /// The state of each open replica, whether clients can use it or not.
    states: Mutex<BTreeMap<GroupId, Arc<Shared>>>,
}

impl Host {
    /// Has to be called on the serving runtime.
    pub fn new(process: &Arc<Process>, parts: Parts) -> Self {
        let list = Arc::clone(&process.home().shared);
        Self {
            process: Arc::downgrade(process),
            list,
            parts,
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

fn founder(founder: &Founder) -> (u64, NodeAddress) {
    let Founder { node, peer, bolt, http } = founder;
    (*node, NodeAddress { peer: peer.to_string(), bolt: bolt.to_string(), http: http.to_string() })
}

impl ReplicaHost<Tokio> for Host {
    fn wanted(&self, cluster: &RaftStatus) -> Wanted {
        let (published, process) = (self.list.published(), self.process.upgrade());
        let list = published.view.databases();
        let wanted = |(name, record): (&Arc<str>, &Arc<DatabaseRecord>)| {
            let Placement { primaries, secondaries } = placement::wanted(record, cluster);
            let group = WantedGroup {
                name: Arc::clone(name),
                founders: record.founders.iter().map(founder).collect(),
                has_seed: process.as_ref().is_some_and(|process| process.seeds.contains(&record.uuid)),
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
        let shared = Shared::new();
        self.states.lock().insert(group, Arc::clone(&shared));
        let known = self.process.upgrade().zip(self.record(group));
        let seed = known.and_then(|(process, (_, record))| process.seeds.take(&record.uuid));
        Box::new(Machine::new(shared, false).with_seed(seed))
    }

    fn serve(&self, group: GroupId, member: Member<Tokio>) {
        let _serving = self.serving.enter();
        let shared = self.states.lock().get(&group).cloned();
        if let (Some(process), Some((name, record)), Some(shared)) =
            (self.process.upgrade(), self.record(group), shared)
        {
            self.parts.open(&process, (&name, &record), Consensus::Raft(member), shared);
        }
    }

    fn withdraw(&self, group: GroupId) {
        if let Some(process) = self.process.upgrade() {
            process
                .databases()
                .iter()
                .filter(|open| open.group == group)
                .for_each(|open| process.remove(open));
        }
    }

    fn free(&self, group: GroupId) {
        if let Some(shared) = self.states.lock().remove(&group) {
            // Freeing a large graph takes long.
            self.serving.spawn_blocking(move || shared.close());
        }
    }
}
