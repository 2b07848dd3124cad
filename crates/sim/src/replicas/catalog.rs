//! The database catalog. Each version belongs to an entry of the system group, and a node sees the latest
//! version that it has applied. Like real nodes, simulated ones can lag, or revert to an older version on
//! restart.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;
use samyama_raft::replicas::{DesiredGroup, DesiredState};
use samyama_raft::types::InitialMembers;
use samyama_raft::{GroupId, LogIndex, MemberId, RaftStatus};

#[derive(Clone, Debug, Default)]
pub struct Catalog {
    pub databases: BTreeMap<GroupId, Database>,
    pub last_group: u32,
}

#[derive(Clone, Debug, Default)]
pub struct Database {
    pub initial_members: InitialMembers,
    pub is_stopped: bool,
    /// All nodes, in order of placement preference. Only cluster members are eligible.
    pub preferred: Vec<MemberId>,
    pub primaries: usize,
    pub secondaries: usize,
}

impl Database {
    pub fn desired(&self, group: GroupId, cluster: &RaftStatus) -> DesiredGroup {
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
        DesiredGroup {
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

impl Catalog {
    pub fn desired(&self, cluster: &RaftStatus) -> DesiredState {
        let groups =
            self.databases.iter().map(|(group, database)| (*group, database.desired(*group, cluster)));
        DesiredState { groups: groups.collect(), last_group: self.last_group, ..DesiredState::default() }
    }
}

/// All catalog versions, by the log index at which they take effect.
#[derive(Default)]
pub struct CatalogVersions(Mutex<BTreeMap<LogIndex, Arc<Catalog>>>);

impl CatalogVersions {
    /// Returns the version seen by a node that has applied the system group up to `applied`, with its own
    /// index.
    pub fn at(&self, applied: LogIndex) -> (LogIndex, Arc<Catalog>) {
        let versions = self.0.lock();
        versions
            .range(..=applied)
            .next_back()
            .map(|(index, catalog)| (*index, Arc::clone(catalog)))
            .unwrap_or_default()
    }

    pub fn newest(&self) -> Arc<Catalog> {
        self.at(LogIndex::MAX).1
    }

    pub fn add(&self, index: LogIndex, catalog: Catalog) {
        self.0.lock().insert(index, Arc::new(catalog));
    }
}
