//! Database lookup and per-session database state.

use std::ops::Deref;
use std::sync::Arc;

use parking_lot::Mutex;
use samyama_api::{Failure, codes, gql};
use samyama_exec::{IsolationLevel, Resources};
use samyama_memory::{Consumer, Reservation};
use samyama_replica::catalog::{DEFAULT_DATABASE, DatabaseRecord};

use crate::database::Database;
use crate::failures;
use crate::node::NodeContext;
use crate::node::databases::DatabaseLookup;
use crate::node::resources::{SessionClient, SessionState};
use crate::node::sessions::CurrentTransaction;
use crate::shares::cpu::TenantScheduler;
use crate::shares::memory::TenantMemory;
use crate::shares::tenant::Tenant;
use crate::spill::SpillDirectory;

/// Looks up a database by its client-supplied name.
///
/// # Errors
/// The database does not exist or is currently unavailable on this node.
pub fn find(node_context: &NodeContext, name: &str) -> Result<Arc<Database>, Failure> {
    let message = match node_context.database(name) {
        DatabaseLookup::Open(database) => return Ok(database),
        DatabaseLookup::Quarantined(_, reason) => format!(
            "This node's replica of the database `{name}` is quarantined, because {reason}. Use another node."
        ),
        DatabaseLookup::Opening(_) => {
            format!("The database `{name}` is not open on this node yet. Try again in a moment.")
        }
        DatabaseLookup::Unknown => return Err(failures::not_initialized()),
        DatabaseLookup::Stopped => {
            format!("The database `{name}` is stopped. Run START DATABASE in a session on `system`.")
        }
        DatabaseLookup::Remote(_) => {
            let message = format!(
                "This node does not host the database `{name}`. Connect with neo4j:// to be routed to the \
                 nodes that do. SHOW DATABASES on `system` lists them."
            );
            return Err(Failure::new(codes::NOT_A_LEADER, gql::NOT_THE_LEADER, message));
        }
        DatabaseLookup::Missing => {
            // Only list databases that the user may access.
            let message = format!(
                "There is no database `{name}`. SHOW DATABASES on `system` lists those that you may use."
            );
            return Err(Failure::new(codes::DATABASE_NOT_FOUND, gql::DATABASE_NOT_FOUND, message));
        }
    };
    Err(Failure::new(codes::DATABASE_UNAVAILABLE, gql::DATABASE_UNAVAILABLE, message))
}

/// Returns the failure for a transaction whose database was stopped, dropped or moved after it began.
pub fn closed(name: &str) -> Failure {
    Failure::new(
        codes::DATABASE_UNAVAILABLE,
        gql::DATABASE_UNAVAILABLE,
        format!("The database `{name}` was closed on this node: it was stopped, dropped or moved."),
    )
}

/// Returns whether a database was stopped, dropped, replaced or moved since a session looked it up.
pub fn is_closed(node_context: &NodeContext, database: &Database) -> bool {
    !matches!(node_context.database(&database.name), DatabaseLookup::Open(current) if std::ptr::eq(&*current, database))
}

/// Corrects the message of a failure that blames the cluster, although the database was closed or has failed.
pub fn explain_if_closed(node_context: &NodeContext, database: &Database, failure: Failure) -> Failure {
    // Other failures with that code say more about what was committed.
    let is_unknown = failure.message == failures::unknown().message;
    if !is_unknown && !failure.is_transient() {
        return failure;
    }
    let cause = if is_closed(node_context, database) {
        closed(&database.name).message
    } else if is_unknown && let Some(reason) = database.raft.status().fatal {
        format!("The database has failed: {reason}.")
    } else {
        return failure;
    };
    let outcome =
        if is_unknown { " The outcome is unknown: the transaction may have been committed." } else { "" };
    Failure { message: cause + outcome, ..failure }
}

/// A session's handle to a database.
///
/// Statements clone this value and its fields. The reference counts are per session to avoid cache-line
/// contention.
pub struct SessionDatabase {
    database: Arc<Database>,
    pub name: Arc<str>,
    pub resources: Arc<Resources>,
    pub session: Arc<SessionState>,
    /// The tenant charged for its statements.
    pub tenant: Arc<Tenant>,
    pub memory: Arc<TenantMemory>,
    pub scheduler: Arc<TenantScheduler>,
    pub default_isolation: IsolationLevel,
    /// The version of the catalog from which `tenant` and the default were derived.
    catalog_version: u128,
}

impl Deref for SessionDatabase {
    type Target = Database;

    fn deref(&self) -> &Database {
        &self.database
    }
}

impl SessionDatabase {
    fn new(
        node_context: &Arc<NodeContext>,
        database: &Arc<Database>,
        current: CurrentTransaction,
        client: &SessionClient,
    ) -> Arc<Self> {
        let (shares, catalog) = (&node_context.shares, node_context.catalog());
        let tenant =
            shares.tenant(&catalog, client.principal.system_rights(&catalog).as_ref(), &database.name);
        let (memory, scheduler) = (TenantMemory::new(shares, &tenant), TenantScheduler::new(shares, &tenant));
        let directory =
            node_context.settings.data_directory.clone().filter(|_| shares.spill_bytes.capacity > 0);
        let spill = directory.map(|directory| SpillDirectory {
            directory,
            quota: Arc::clone(&shares.spill_bytes),
            tenant: Arc::clone(&tenant),
        });
        let session = Arc::new(SessionState {
            node_context: Arc::clone(node_context),
            database: Arc::clone(database),
            transaction: current,
            memory: Some(Arc::clone(&memory)),
            client: Some(client.clone()),
        });
        Arc::new(Self {
            database: Arc::clone(database),
            name: Arc::from(&*database.name),
            resources: Arc::new(Resources {
                scheduler: Some(Arc::<TenantScheduler>::clone(&scheduler)),
                spill: spill.map(|space| Arc::new(space) as _),
                ..session.resources()
            }),
            session,
            tenant,
            memory,
            scheduler,
            default_isolation: catalog
                .databases
                .get(&database.name)
                .map(|record| record.default_isolation)
                .unwrap_or_default(),
            catalog_version: catalog.version,
        })
    }

    /// Charges memory that the session keeps to its user and this database.
    pub fn charge(&self, bytes: usize) -> Result<Reservation, Failure> {
        self.memory
            .reserve(Consumer::Transaction, bytes)
            .map_err(|error| failures::from_exec_error(&error, false))
    }

    pub fn is(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.database, &other.database)
    }
}

/// The databases that one session can use.
pub struct Databases {
    node_context: Arc<NodeContext>,
    current: CurrentTransaction,
    pub(crate) client: SessionClient,
    /// The database of the last transaction. Most sessions use only one.
    last: Mutex<Option<Arc<SessionDatabase>>>,
}

impl Databases {
    /// `current` is the open transaction of the session.
    pub fn new(node_context: Arc<NodeContext>, current: CurrentTransaction, client: SessionClient) -> Self {
        Self { node_context, current, client, last: Mutex::default() }
    }

    /// Looks up a database. None selects the default database.
    pub fn find(&self, name: Option<&str>) -> Result<Arc<SessionDatabase>, Failure> {
        let database = find(&self.node_context, name.unwrap_or(DEFAULT_DATABASE))?;
        let mut last = self.last.lock();
        last.take_if(|last| {
            !Arc::ptr_eq(&last.database, &database)
                || last.catalog_version != self.node_context.catalog().version
        });
        let new = || SessionDatabase::new(&self.node_context, &database, self.current.clone(), &self.client);
        Ok(Arc::clone(last.get_or_insert_with(new)))
    }
}

/// Returns the record of a running database whose clients must be routed to other nodes.
pub(crate) fn remote_record(node_context: &NodeContext, name: &str) -> Option<Arc<DatabaseRecord>> {
    match node_context.database(name) {
        DatabaseLookup::Remote(record) | DatabaseLookup::Quarantined(record, _) => Some(record),
        // Building a new replica of a large database takes minutes.
        DatabaseLookup::Opening(record) => {
            node_context.reports().leader(record.group).is_some().then_some(record)
        }
        DatabaseLookup::Open(_)
        | DatabaseLookup::Stopped
        | DatabaseLookup::Missing
        | DatabaseLookup::Unknown => None,
    }
}
