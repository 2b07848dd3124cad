//! Who a session is, and what its user may do at present.

use std::sync::Arc;

use parking_lot::Mutex;
use samyama_api::Failure;
use samyama_base::clock::now_ns;
use samyama_exec::{ExternalUser, SecurityContext};
use samyama_graph::{Accounts, Databases, Requirement, Rights, User, View};

use super::principal::Principal;
use super::{LoggedOn, Security};
use crate::failures;

/// A security context with everything on which it depends.
struct Known {
    /// The fingerprint of the users and roles.
    accounts: u128,
    /// The fingerprint of the list of databases.
    databases: u128,
    database: Arc<str>,
    impersonated: Option<Arc<str>>,
    security_context: SecurityContext,
}

/// The database in which somebody wants to do something.
#[derive(Clone, Copy)]
pub struct DatabaseScope<'a> {
    pub database: &'a Arc<str>,
    /// Whether it is the home database of users for whom none was set.
    pub is_first: bool,
    /// All databases with their aliases. The home database of a user may be an alias.
    pub all: &'a Databases,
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

    /// Returns what the session may do in a database. `accounts` are the present users and roles.
    ///
    /// # Errors
    /// The client has to log on first, its user may not use the database, or there is no such user any more.
    pub fn security_context(
        &self,
        security: &Security,
        accounts: &Accounts,
        place: DatabaseScope<'_>,
        impersonated: Option<&Arc<str>>,
    ) -> Result<SecurityContext, Failure> {
        let mut last = self.last.lock();
        if let Some(known) = &*last
            && known.accounts == accounts.fingerprint()
            && known.databases == place.all.fingerprint()
            && known.database == *place.database
            && known.impersonated.as_ref() == impersonated
        {
            return Ok(known.security_context.clone());
        }
        let own = match &self.principal {
            Principal::Program => SecurityContext::default(),
            // A member that forwards without a name has decided that its clients need none.
            Principal::Claimed(_) if self.is_forwarded || !security.requires_logon(accounts) => {
                SecurityContext::default()
            }
            Principal::Claimed(_) | Principal::Nobody => return Err(failures::not_logged_on()),
            Principal::User(name) => {
                of_user(accounts, name, place).ok_or_else(|| failures::user_gone(name))?
            }
            Principal::External(user) => {
                of_external(accounts, user, place).ok_or_else(|| failures::user_gone(&user.name))?
            }
        };
        let security_context = match impersonated {
            None => own,
            Some(other) => {
                let requirement = Requirement { action: "impersonate".into(), name: Arc::clone(other) };
                let is_allowed = !own.must_change_password && own.demand(&requirement).is_ok();
                let of_other = is_allowed.then(|| of_user(accounts, other, place)).flatten();
                // The answer is the same if there is no such user, so that nobody can find out who exists.
                let of_other = of_other.ok_or_else(|| failures::cannot_impersonate(other))?;
                SecurityContext { must_change_password: false, ..of_other }
            }
        };
        security_context
            .demand(&Requirement { action: "access".into(), name: "".into() })
            .map_err(failures::forbidden)?;
        *last = Some(Known {
            accounts: accounts.fingerprint(),
            databases: place.all.fingerprint(),
            database: Arc::clone(place.database),
            impersonated: impersonated.cloned(),
            security_context: security_context.clone(),
        });
        Ok(security_context)
    }
}

/// Returns whether the user of a statement may use a database. `view` is the graph with the users and the list of databases,
/// and `first` the name of the database that has it.
pub fn may_access(user: &SecurityContext, first: &str, view: &View, database: &Arc<str>) -> bool {
    let Some(name) = &user.user else { return true };
    let place = DatabaseScope { database, is_first: **database == *first, all: view.databases() };
    let there = match &user.external {
        Some(external) => of_external(view.accounts(), external, place),
        None => of_user(view.accounts(), name, place),
    };
    there.is_some_and(|there| there.demand(&Requirement { action: "access".into(), name: "".into() }).is_ok())
}

/// Returns what a user may do in a database. Returns None if there is no such user, or if the user is suspended.
fn of_user(accounts: &Accounts, name: &Arc<str>, place: DatabaseScope<'_>) -> Option<SecurityContext> {
    let user = accounts.user(name).filter(|user| !user.is_suspended)?;
    let rights = Arc::new(Rights::of(accounts, name, place.database, is_home(Some(user), place))?);
    Some(SecurityContext {
        user: Some(Arc::clone(name)),
        rights: Some(rights),
        external: None,
        must_change_password: user.must_change_password,
    })
}

/// Returns what somebody with a token may do in a database. Returns None if the user may not log on any more.
fn of_external(
    accounts: &Accounts,
    user: &Arc<ExternalUser>,
    place: DatabaseScope<'_>,
) -> Option<SecurityContext> {
    let (roles, account) = (user.all_roles(accounts)?, accounts.user(&user.name));
    let rights = Rights::with_roles(accounts, (&user.name, roles), place.database, is_home(account, place));
    Some(SecurityContext {
        user: Some(Arc::clone(&user.name)),
        rights: Some(Arc::new(rights)),
        external: Some(Arc::clone(user)),
        // Nobody needs a password who has a token.
        must_change_password: false,
    })
}

/// Returns whether a database is the home database of a user.
fn is_home(user: Option<&Arc<User>>, place: DatabaseScope<'_>) -> bool {
    let Some(home) = user.and_then(|user| user.home_database.as_deref()) else { return place.is_first };
    place.all.target(home).map_or(home, |target| target).eq_ignore_ascii_case(place.database)
}
