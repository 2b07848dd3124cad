//! Finds the database that a client means, and keeps what a session needs for it.

use std::ops::Deref;
use std::sync::Arc;

use parking_lot::Mutex;
use samyama_bolt::Failure;
use samyama_exec::ServerServices;
use samyama_raft::GroupId;

use crate::database::Database;
use crate::databases::{Named, is_system};
use crate::failures::{self, failure};
use crate::procedures::SessionProcedures;
use crate::process::Process;
use crate::registry::OwnTransaction;

/// Returns the database that a client means. None stands for the home database.
///
/// # Errors
/// There is no such database, or it cannot be used on this node at present.
pub fn find(process: &Process, name: Option<&str>) -> Result<Arc<Database>, Failure> {
    let Some(name) = name else { return usable(process, Arc::clone(process.home())) };
    match process.database(name) {
        // Operators need `system` most when something is wrong.
        Named::Open(database) if is_system(name) => Ok(database),
        Named::Open(database) => usable(process, database),
        Named::Quarantined(_, why) => Err(quarantined(name, &why)),
        Named::Opening(_) => {
            let message =
                format!("The database `{name}` is not open on this node yet. Try again in a moment.");
            Err(failure(failures::DATABASE_UNAVAILABLE, "08N09", message))
        }
        Named::Stopped => {
            let message = format!("The database `{name}` is stopped. START DATABASE starts it.");
            Err(failure(failures::DATABASE_UNAVAILABLE, "08N09", message))
        }
        Named::Elsewhere(_) => {
            let message = format!(
                "This node does not keep the database `{name}`. Connect with neo4j:// to be sent to the nodes that do."
            );
            Err(failure("Neo.ClientError.Cluster.NotALeader", "08N07", message))
        }
        Named::Missing => {
            // Names of other databases are shown only to those who may use them.
            let message =
                format!("There is no database `{name}`. SHOW DATABASES lists those that you may use.");
            Err(failure(failures::DATABASE_NOT_FOUND, "22N51", message))
        }
    }
}

/// Refuses the home database if its copy here is quarantined. Unlike the others, it stays open then.
fn usable(process: &Process, database: Arc<Database>) -> Result<Arc<Database>, Failure> {
    match (database.group == GroupId::FIRST).then(|| process.quarantined(GroupId::FIRST)).flatten() {
        Some(why) => Err(quarantined(&database.name, &why)),
        None => Ok(database),
    }
}

fn quarantined(name: &str, why: &str) -> Failure {
    let message =
        format!("This node's copy of the database `{name}` is quarantined, because {why}. Use another node.");
    failure(failures::DATABASE_UNAVAILABLE, "08N09", message)
}

/// Returns the failure for a transaction whose database was stopped, dropped or moved after it began.
pub fn closed(name: &str) -> Failure {
    failure(
        failures::DATABASE_UNAVAILABLE,
        "08N09",
        format!("The database `{name}` was closed on this node."),
    )
}

/// A database as one session uses it.
///
/// Each statement holds references to this value and to what is in it. They are counted for this session
/// alone: cores that count references to the same value wait for each other.
pub struct SessionDatabase {
    database: Arc<Database>,
    /// The name of the database.
    pub name: Arc<str>,
    /// The procedures of the database, and those about the session's own transaction.
    pub services: Arc<dyn ServerServices>,
}

impl Deref for SessionDatabase {
    type Target = Database;

    fn deref(&self) -> &Database {
        &self.database
    }
}

impl SessionDatabase {
    fn new(process: &Arc<Process>, database: &Arc<Database>, own: OwnTransaction) -> Arc<Self> {
        let services = SessionProcedures {
            process: Arc::clone(process),
            node: Arc::clone(&database.services),
            own,
            database: Arc::clone(database),
        };
        Arc::new(Self {
            database: Arc::clone(database),
            name: Arc::from(&*database.name),
            services: Arc::new(services),
        })
    }

    /// Returns whether both are the same database.
    pub fn is(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.database, &other.database)
    }
}

/// The databases that one session can use.
pub struct Databases {
    process: Arc<Process>,
    own: OwnTransaction,
    /// The database of the last transaction. Most sessions use only one.
    last: Mutex<Arc<SessionDatabase>>,
}

impl Databases {
    /// `own` is the open transaction of the session.
    pub fn new(process: Arc<Process>, own: OwnTransaction) -> Self {
        let last = Mutex::new(SessionDatabase::new(&process, process.home(), own.clone()));
        Self { process, own, last }
    }

    /// Returns the database that the client means. None stands for the home database.
    pub fn find(&self, name: Option<&str>) -> Result<Arc<SessionDatabase>, Failure> {
        let database = find(&self.process, name)?;
        let mut last = self.last.lock();
        if !Arc::ptr_eq(&last.database, &database) {
            *last = SessionDatabase::new(&self.process, &database, self.own.clone());
        }
        Ok(Arc::clone(&last))
    }
}
