//! The open databases of this node, by name. The catalog lists the cluster's databases.
//! `crates/server/src/replicas` follows the catalog, and opens and closes them.

pub mod placement;
pub mod seeds;
pub(crate) mod waiting;

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::Arc;

use arc_swap::ArcSwap;
use samyama_raft::replicas::{ReplicaStatus, Replicas};
use samyama_raft::{MemberId, Tokio};
use samyama_replica::catalog::{DatabaseRecord, SYSTEM, SharedCatalog};
use tokio::sync::Notify;
use tokio::sync::futures::Notified;

use crate::database::Database;

/// The result of looking up a database name.
pub enum DatabaseLookup {
    Open(Arc<Database>),
    /// The database is in the catalog but not yet open on this node.
    Opening(Arc<DatabaseRecord>),
    /// Hosted on other members. See [`placement::locate`].
    Remote(Arc<DatabaseRecord>),
    /// The local replica is quarantined for this reason.
    Quarantined(Arc<DatabaseRecord>, Arc<str>),
    Stopped,
    Missing,
    /// This node has not applied the first transaction of the cluster yet.
    Unknown,
}

pub struct OpenDatabases {
    pub(super) system: Arc<Database>,
    pub(super) catalog: Arc<SharedCatalog>,
    /// Keyed by lowercase name.
    open: ArcSwap<BTreeMap<Arc<str>, Arc<Database>>>,
    changed: Notify,
}

impl OpenDatabases {
    pub fn new(system: Arc<Database>, catalog: Arc<SharedCatalog>) -> Self {
        let open = ArcSwap::from_pointee(BTreeMap::from([(SYSTEM.into(), Arc::clone(&system))]));
        Self { system, catalog, open, changed: Notify::new() }
    }

    /// Looks up a name or alias, ignoring case.
    pub fn find(&self, name: &str, node: MemberId, replicas: Option<&Replicas<Tokio>>) -> DatabaseLookup {
        let name =
            if name.chars().any(char::is_uppercase) { name.to_lowercase().into() } else { Cow::from(name) };
        let catalog = self.catalog.load();
        let name = catalog.resolve(&name);
        let record = match catalog.databases.get(name) {
            Some(record) if record.desired.is_stopped => return DatabaseLookup::Stopped,
            Some(record) => record,
            None if name == SYSTEM => return DatabaseLookup::Open(Arc::clone(&self.system)),
            None if catalog.is_initialized() => return DatabaseLookup::Missing,
            None => return DatabaseLookup::Unknown,
        };
        if let Some(database) = self.open.load().get(name).filter(|database| database.is(record)) {
            return DatabaseLookup::Open(Arc::clone(database));
        }
        match replicas.and_then(|all| all.state(record.group)) {
            Some(ReplicaStatus::Quarantined(reason)) => {
                DatabaseLookup::Quarantined(Arc::clone(record), reason)
            }
            _ if record.is_composite() || record.desired.includes(node) => {
                DatabaseLookup::Opening(Arc::clone(record))
            }
            _ => DatabaseLookup::Remote(Arc::clone(record)),
        }
    }

    /// Returns all open databases, by name.
    pub fn all(&self) -> Vec<Arc<Database>> {
        self.open.load().values().cloned().collect()
    }

    /// Resolves when a database is opened or closed after this call.
    pub fn changed(&self) -> Notified<'_> {
        self.changed.notified()
    }

    /// Adds a database, unless it was replaced under its name in the meantime.
    pub fn add(&self, database: &Arc<Database>) {
        self.update(|open| {
            if self.catalog.load().databases.get(&database.name).is_some_and(|record| database.is(record)) {
                open.insert(Arc::clone(&database.name), Arc::clone(database));
            }
        });
    }

    /// Removes a database, unless a newer one has taken its name.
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
