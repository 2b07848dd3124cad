//! Checks the privileges whose objects are known only while a statement runs, such as the database and the
//! user of each listed transaction. The database of the caller's own session is irrelevant.

use std::collections::BTreeMap;
use std::sync::Arc;

use samyama_exec::procedure::ProcedureContext;
use samyama_exec::{ExecError, SecurityContext};
use samyama_graph::{Action, Requirement};
use samyama_replica::catalog::{SYSTEM, SystemCatalog};

use crate::node::resources::SessionState;

/// A procedure caller's privileges in each database.
pub(super) struct CallerPrivileges {
    catalog: Arc<SystemCatalog>,
    caller: SecurityContext,
    by_database: BTreeMap<String, SecurityContext>,
}

impl CallerPrivileges {
    pub fn new(session: &SessionState, context: &dyn ProcedureContext) -> Result<Self, ExecError> {
        let catalog = Arc::clone(&session.node_context.catalog());
        // The caller's name may now belong to a different user.
        context.caller().security.check_current()?;
        Ok(Self { catalog, caller: context.caller().security.clone(), by_database: BTreeMap::new() })
    }

    pub fn is_user(&self, name: &str) -> bool {
        self.caller.user.as_deref() == Some(name)
    }

    /// Returns the caller's privileges in a database. A dropped or suspended user has none.
    pub fn for_database(&mut self, database: &str) -> &SecurityContext {
        self.by_database.entry(database.into()).or_insert_with(|| {
            let rights = self.caller.user.as_ref().map(|user| {
                Arc::new(self.catalog.rights_or_empty(user, self.caller.external.as_deref(), database))
            });
            SecurityContext { rights, ..self.caller.clone() }
        })
    }

    /// Returns whether the caller may act on the user or setting `name`. If the database is unknown, the
    /// privilege is required on all databases.
    pub fn allows(&mut self, action: Action, database: Option<&str>, name: &str) -> bool {
        let (requirement, catalog) = (Requirement { action, name: name.into() }, Arc::clone(&self.catalog));
        let mut is_allowed = |database: &str| self.for_database(database).require(&requirement).is_ok();
        match database {
            Some(database) => is_allowed(database),
            None => catalog.databases.keys().map(|name| &**name).chain([SYSTEM, "*"]).all(is_allowed),
        }
    }
}
