//! The list of databases. Each version belongs to an entry of the system group, and a node sees the one up to which it has
//! applied that log. So nodes can be behind, and go back to an older list when they restart, as real ones do.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;
use samyama_raft::replicas::{Wanted, WantedGroup};
use samyama_raft::types::InitialMembers;
use samyama_raft::{GroupId, LogIndex, MemberId, RaftStatus};

#[derive(Clone, Debug, Default)]
pub struct List {
    pub databases: BTreeMap<GroupId, Database>,
    pub last_group: u32,
}

#[derive(Clone, Debug, Default)]
pub struct Database {
    pub initial_members: InitialMembers,
    pub is_stopped: bool,
    /// All nodes, in the order in which they should get a replica if they are members of the cluster.
    pub preferred: Vec<MemberId>,
    pub primaries: usize,
    pub secondaries: usize,
}

impl Database {
    pub fn wanted(&self, group: GroupId, cluster: &RaftStatus) -> WantedGroup {
        let member = |id: &MemberId| cluster.members.iter().find(|member| member.id == *id);
        let members = self.preferred.iter().filter_map(member);
        let primaries: Vec<_> = members
            .clone()
            .filter(|member| member.voter)
            .map(|member| member.id)
            .take(self.primaries)
            .collect();
        let secondaries = members
            .map(|member| member.id)
            .filter(|id| !primaries.contains(id))
            .take(self.secondaries)
            .collect();
        let (name, initial_members) = (format!("db{group}").into(), self.initial_members.clone());
        WantedGroup {
            name,
            initial_members,
            has_seed: false,
            is_stopped: self.is_stopped,
            leader: primaries.first().copied().filter(|_| group.0 > 1),
            primaries,
            secondaries,
        }
    }
}

impl List {
    pub fn wanted(&self, cluster: &RaftStatus) -> Wanted {
        let groups =
            self.databases.iter().map(|(group, database)| (*group, database.wanted(*group, cluster)));
        Wanted { groups: groups.collect(), last_group: self.last_group }
    }
}

/// All versions of the list, by the index from which each holds.
#[derive(Default)]
pub struct Lists(Mutex<BTreeMap<LogIndex, Arc<List>>>);

impl Lists {
    /// Returns the version seen by a node that has applied the system group up to `applied`, with its own
    /// index.
    pub fn at(&self, applied: LogIndex) -> (LogIndex, Arc<List>) {
        let versions = self.0.lock();
        versions
            .range(..=applied)
            .next_back()
            .map(|(index, list)| (*index, Arc::clone(list)))
            .unwrap_or_default()
    }

    pub fn newest(&self) -> Arc<List> {
        self.at(LogIndex::MAX).1
    }

    pub fn add(&self, index: LogIndex, list: List) {
        self.0.lock().insert(index, Arc::new(list));
    }
}
