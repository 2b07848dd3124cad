//! Who a session is, and what its user may do at present.

use std::sync::Arc;

use parking_lot::Mutex;
use samyama_api::Failure;
use samyama_base::clock::now_ns;
use samyama_exec::{ExternalUser, SecurityContext};
use samyama_graph::{Action, Privilege, Requirement, Resource, Rights, Segment};
use samyama_replica::catalog::{SYSTEM, SystemCatalog};

use super::principal::Principal;
use super::{LoggedOn, Security};
use crate::failures;

/// A security context with everything on which it depends.
struct Known {
    catalog_version: u128,
    database: Arc<str>,
    impersonated: Option<Arc<str>>,
    security_context: SecurityContext,
}

/// Who a session is.
pub struct Identity {
    principal: Principal,
    /// When the client has to log on again, in nanoseconds since the epoch. None if never.
    until_ns: Option<i128>,
    /// Whether a member forwards for the client.
    is_forwarded: bool,
    /// The last security context. Each session has its own, with its own [`Rights`]: cores that count references to the
    /// same value wait for each other.
    last: Mutex<Option<Known>>,
}

impl Identity {
    pub fn new(principal: Principal, is_forwarded: bool) -> Self {
        Self { principal, until_ns: None, is_forwarded, last: Mutex::default() }
    }

    pub fn principal(&self) -> &Principal {
        &self.principal
    }

    /// Returns who the client is, for another session.
    pub fn logged_on(&self) -> LoggedOn {
        LoggedOn { principal: self.principal.clone(), until_ns: self.until_ns }
    }

    /// Replaces the principal after LOGON or LOGOFF.
    pub fn replace(&mut self, LoggedOn { principal, until_ns }: LoggedOn) {
        (self.principal, self.until_ns) = (principal, until_ns);
        *self.last.get_mut() = None;
    }

    /// Returns whether the client's token has expired, so that it may begin nothing new.
    pub fn has_expired(&self) -> bool {
        self.until_ns.is_some_and(|until_ns| now_ns() >= until_ns)
    }

    /// Whether a member forwards for the client. What it sends was checked there before.
    pub fn is_forwarded(&self) -> bool {
        self.is_forwarded
    }

    /// Returns what the session may do in a database. Every user may use `system`.
    ///
    /// # Errors
    /// The client has to log on first, its user may not use the database, or there is no such user any more.
    pub fn security_context(
        &self,
        security: &Security,
        database: &Arc<str>,
        impersonated: Option<&Arc<str>>,
    ) -> Result<SecurityContext, Failure> {
        let (catalog, mut last) = (security.catalog.load(), self.last.lock());
        if let Some(known) = &*last
            && known.catalog_version == catalog.version
            && known.database == *database
            && known.impersonated.as_ref() == impersonated
        {
            return Ok(known.security_context.clone());
        }
        let own = match &self.principal {
            Principal::Program => without_user(database),
            // A member that forwards without a name has decided that its clients need none.
            Principal::Claimed(_) if self.is_forwarded || !security.requires_logon() => {
                without_user(database)
            }
            Principal::Claimed(_) | Principal::Nobody => return Err(failures::not_logged_on()),
            Principal::User(name) => {
                of_user(&catalog, name, None, database).ok_or_else(|| failures::user_gone(name))?
            }
            Principal::External(user) => of_user(&catalog, &user.name, Some(user), database)
                .ok_or_else(|| failures::user_gone(&user.name))?,
        };
        let security_context = match impersonated {
            None => own,
            Some(other) => {
                let requirement = Requirement { action: Action::Impersonate, name: Arc::clone(other) };
                let is_allowed = !own.must_change_password && own.demand(&requirement).is_ok();
                let of_other = is_allowed.then(|| of_user(&catalog, other, None, database)).flatten();
                // The answer is the same if there is no such user, so that nobody can find out who exists.
                let of_other = of_other.ok_or_else(|| failures::cannot_impersonate(other))?;
                SecurityContext { must_change_password: false, ..of_other }
            }
        };
        if !security_context.is_on_system {
            security_context
                .demand(&Action::Access.into())
                .map_err(|error| failures::of_execution(&error, false))?;
        }
        *last = Some(Known {
            catalog_version: catalog.version,
            database: Arc::clone(database),
            impersonated: impersonated.cloned(),
            security_context: security_context.clone(),
        });
        Ok(security_context)
    }
}

/// Returns whether the user of a statement may use a database.
pub fn may_access(catalog: &SystemCatalog, user: &SecurityContext, database: &str) -> bool {
    let Some(name) = &user.user else { return true };
    catalog
        .rights(name, user.external.as_deref(), database)
        .is_some_and(|rights| rights.allow(&Action::Access.into()))
}

/// Returns what a user may do in a database. Returns None if the user may not log on any more.
fn of_user(
    catalog: &SystemCatalog,
    name: &Arc<str>,
    token: Option<&Arc<ExternalUser>>,
    database: &str,
) -> Option<SecurityContext> {
    Some(SecurityContext {
        user: Some(Arc::clone(name)),
        rights: Some(Arc::new(catalog.rights(name, token.map(Arc::as_ref), database)?)),
        external: token.cloned(),
        // Nobody needs a password who has a token.
        must_change_password: token.is_none() && catalog.users.get(name)?.must_change_password,
        is_on_system: database == SYSTEM,
    })
}

/// Returns the context of a client who need not log on. It allows everything, except to see the graph of `system`.
fn without_user(database: &str) -> SecurityContext {
    use Action::{DatabaseActions, DbmsActions, StartDatabase, StopDatabase, TransactionManagement};
    let granted =
        |action| Privilege { is_denied: false, action, segment: Segment::All, resource: Resource::All };
    let all = [DatabaseActions, DbmsActions, StartDatabase, StopDatabase, TransactionManagement].map(granted);
    let is_on_system = database == SYSTEM;
    let rights = is_on_system.then(|| Arc::new(Rights::new("", SYSTEM, Vec::new(), all.into())));
    SecurityContext { rights, is_on_system, ..SecurityContext::default() }
}
