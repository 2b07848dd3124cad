//! The open databases of this node, by name. The list of the cluster's databases is in the log of the first database.
//! `crates/server/src/replicas` follows that list, and opens and closes them.

pub mod placement;
pub mod seeds;
pub(crate) mod waiting;

use std::collections::BTreeMap;
use std::sync::Arc;

use arc_swap::ArcSwap;
use samyama_graph::{DatabaseRecord, Placement};
use samyama_raft::replicas::{ReplicaStatus, Replicas};
use samyama_raft::{GroupId, Tokio};
use tokio::sync::Notify;
use tokio::sync::futures::Notified;

use crate::database::Database;

/// The database that a name stands for.
pub enum DatabaseLookup {
    Open(Arc<Database>),
    /// The database is in the list, and this node has not opened it yet.
    Opening(Arc<DatabaseRecord>),
    /// Other members keep the database. [`placement::located`] tells which.
    Elsewhere(Arc<DatabaseRecord>),
    /// The copy on this node must not be used, for this reason.
    Quarantined(Arc<DatabaseRecord>, Arc<str>),
    Stopped,
    Missing,
}

/// The open databases of this node.
pub struct OpenDatabases {
    home: Arc<Database>,
    /// All open databases, by their names in lower case. The first database is the first member's.
    open: ArcSwap<BTreeMap<Arc<str>, Arc<Database>>>,
    changed: Notify,
}

/// The name under which tools ask about the server. There is no such database: the first database answers.
pub const SYSTEM: &str = "system";

/// Returns whether a client that names this database means the server.
pub fn is_system(name: &str) -> bool {
    name.eq_ignore_ascii_case(SYSTEM)
}

/// Returns whether an alias names a part of a composite database, as `shop.europe` does for `shop`.
pub fn is_part_of(alias: &str, composite: &str) -> bool {
    alias.strip_prefix(composite).is_some_and(|rest| rest.starts_with('.'))
}

impl OpenDatabases {
    pub fn new(home: Arc<Database>) -> Self {
        let open = BTreeMap::from([(home.name.to_lowercase().into(), Arc::clone(&home))]);
        Self { home, open: ArcSwap::from_pointee(open), changed: Notify::new() }
    }

    pub fn home(&self) -> &Arc<Database> {
        &self.home
    }

    /// Returns all open databases, by name.
    pub fn all(&self) -> Vec<Arc<Database>> {
        self.open.load().values().cloned().collect()
    }

    /// Returns the database that a name or alias stands for, in upper or lower case.
    pub fn find(&self, name: &str, replicas: Option<&Replicas<Tokio>>) -> DatabaseLookup {
        if name.eq_ignore_ascii_case(&self.home.name) || is_system(name) {
            return DatabaseLookup::Open(Arc::clone(&self.home));
        }
        let name = name.to_lowercase();
        self.home.replica.with_published(|published| {
            let list = published.view.databases();
            let name = list.target(&name).map_or(&*name, |target| &**target);
            if name == &*self.home.name {
                return DatabaseLookup::Open(Arc::clone(&self.home));
            }
            let Some(record) = list.get(name) else { return DatabaseLookup::Missing };
            match self.open.load().get(name) {
                _ if record.is_stopped => DatabaseLookup::Stopped,
                Some(database) if database.is(record) => DatabaseLookup::Open(Arc::clone(database)),
                _ if record.is_composite => DatabaseLookup::Opening(Arc::clone(record)),
                _ => self.not_served(record, replicas.and_then(|all| all.state(GroupId(record.group)))),
            }
        })
    }

    fn not_served(&self, record: &Arc<DatabaseRecord>, state: Option<ReplicaStatus>) -> DatabaseLookup {
        let cluster = self.home.raft.status();
        let Placement { primaries, secondaries } = placement::wanted(record, &cluster);
        match state {
            Some(ReplicaStatus::Quarantined(why)) => DatabaseLookup::Quarantined(Arc::clone(record), why),
            _ if primaries.contains(&cluster.id) || secondaries.contains(&cluster.id) => {
                DatabaseLookup::Opening(Arc::clone(record))
            }
            _ => DatabaseLookup::Elsewhere(Arc::clone(record)),
        }
    }

    /// Resolves when a database is opened or closed after this call.
    pub fn changed(&self) -> Notified<'_> {
        self.changed.notified()
    }

    /// Adds a database, unless it was replaced under its name in the meantime.
    pub fn add(&self, database: &Arc<Database>) {
        self.update(|open| {
            let published = self.home.published();
            if published.view.databases().get(&database.name).is_some_and(|record| database.is(record)) {
                open.insert(Arc::clone(&database.name), Arc::clone(database));
            }
        });
    }

    /// Removes a database, and not a later one with its name.
    pub fn remove(&self, database: &Arc<Database>) {
        self.update(|open| open.retain(|_, other| !Arc::ptr_eq(other, database)));
    }

    fn update(&self, change: impl Fn(&mut BTreeMap<Arc<str>, Arc<Database>>)) {
        self.open.rcu(|open| {
            let mut open = (**open).clone();
            change(&mut open);
            open
        });
        self.changed.notify_waiters();
    }
}
