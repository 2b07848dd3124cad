//! Who a session is, and what its user may do at present.

use std::fmt;
use std::sync::Arc;

use parking_lot::Mutex;
use samyama_api::Failure;
use samyama_base::clock::now_ns;
use samyama_exec::{Authorization, ExecError, ExternalUser, SecurityContext};
use samyama_graph::{Action, Graph, Privilege, Requirement, Resource, Rights, Segment};
use samyama_replica::catalog::{SYSTEM, SystemCatalog};

use super::Authority;
use super::principal::Principal;
use crate::failures;

/// Who a session is.
pub struct Identity {
    subject: Subject,
    /// The last decision. Each session has its own, with its own [`Rights`]: cores that count references to the
    /// same value wait for each other.
    last: Mutex<Option<Arc<Decision>>>,
}

#[derive(Clone)]
struct Subject {
    authority: Arc<Authority>,
    principal: Principal,
    /// Whether a member forwards for the client.
    is_forwarded: bool,
}

/// A security context with everything on which it depends.
struct Decision {
    subject: Subject,
    catalog_version: u128,
    /// The database whose privileges apply.
    database: Arc<str>,
    impersonated: Option<Arc<str>>,
    /// The session epoch of the impersonated user.
    impersonated_epoch: Option<u64>,
    context: SecurityContext,
}

impl Identity {
    pub fn new(authority: &Arc<Authority>, principal: Principal, is_forwarded: bool) -> Self {
        Self {
            subject: Subject { authority: Arc::clone(authority), principal, is_forwarded },
            last: Mutex::default(),
        }
    }

    pub fn principal(&self) -> &Principal {
        &self.subject.principal
    }

    /// Whether a member forwards for the client. What it sends was checked there before.
    pub fn is_forwarded(&self) -> bool {
        self.subject.is_forwarded
    }

    /// Checks that the client need not log on again. A member that forwards passes, because it must be able to ask what became
    /// of a commit. Its statements are checked like all others.
    ///
    /// # Errors
    /// The token has expired, or the user is gone.
    pub fn check_logon(&self) -> Result<(), Failure> {
        let Some(user) = self.principal().user().filter(|_| !self.is_forwarded()) else { return Ok(()) };
        self.subject.check_token()?;
        if user.is_current(&self.subject.authority.catalog.load()) {
            Ok(())
        } else {
            Err(failures::user_gone(&user.name))
        }
    }

    /// Returns what the session may do in a database. Every user may use `system`.
    ///
    /// # Errors
    /// The client has to log on, its user is gone or may not use the database, or this node cannot tell.
    pub fn security_context(
        &self,
        database: &Arc<str>,
        impersonated: Option<&Arc<str>>,
    ) -> Result<SecurityContext, Failure> {
        self.subject.check_times()?;
        let mut last = self.last.lock();
        if let Some(known) = &*last
            && known.catalog_version == self.subject.authority.catalog.load().version
            && known.database == *database
            && known.impersonated.as_ref() == impersonated
        {
            return Ok(known.security_context());
        }
        let decision = self.subject.decide(database, impersonated)?;
        if !decision.context.is_on_system {
            decision
                .context
                .demand(&Action::Access.into())
                .map_err(|error| failures::of_execution(&error, false))?;
        }
        Ok(last.insert(Arc::new(decision)).security_context())
    }

    /// Returns what the session may do to a database from `system`, such as to stop it. The caller checks the lease.
    ///
    /// # Errors
    /// The client has to log on, or its user is gone.
    pub fn administration_context(&self, database: &Arc<str>) -> Result<SecurityContext, Failure> {
        let mut decision = self.subject.decide(database, None)?;
        decision.context.is_on_system = true;
        Ok(Arc::new(decision).security_context())
    }
}

impl Subject {
    fn check_token(&self) -> Result<(), Failure> {
        let token = self.principal.user().and_then(|user| user.token.as_ref());
        if token.is_some_and(|token| now_ns() >= token.until_ns) {
            Err(failures::token_expired())
        } else {
            Ok(())
        }
    }

    /// Checks what can end while the catalog stays the same.
    fn check_times(&self) -> Result<(), Failure> {
        self.check_token()?;
        self.principal.user().map_or(Ok(()), |_| self.authority.check_lease())
    }

    fn decide(&self, database: &Arc<str>, impersonated: Option<&Arc<str>>) -> Result<Decision, Failure> {
        let catalog = self.authority.catalog.load();
        Ok(Decision {
            context: self.context(&catalog, database, impersonated)?,
            subject: self.clone(),
            catalog_version: catalog.version,
            database: Arc::clone(database),
            impersonated: impersonated.cloned(),
            impersonated_epoch: session_epoch(&catalog, impersonated),
        })
    }

    fn context(
        &self,
        catalog: &SystemCatalog,
        database: &str,
        impersonated: Option<&Arc<str>>,
    ) -> Result<SecurityContext, Failure> {
        let own = match &self.principal {
            Principal::Program => without_user(database),
            // A member that forwards without a name has decided that its clients need none.
            Principal::Claimed(_) if self.is_forwarded || !self.authority.requires_logon(catalog) => {
                without_user(database)
            }
            Principal::Claimed(_) | Principal::Nobody => return Err(failures::not_logged_on()),
            Principal::User(user) => of_user(catalog, &user.name, user.external(), database)
                .filter(|_| user.is_current(catalog))
                .ok_or_else(|| failures::user_gone(&user.name))?,
        };
        let Some(other) = impersonated else { return Ok(own) };
        let requirement = Requirement { action: Action::Impersonate, name: Arc::clone(other) };
        let is_allowed = !own.must_change_password && own.demand(&requirement).is_ok();
        let of_other = is_allowed.then(|| of_user(catalog, other, None, database)).flatten();
        // The answer is the same if there is no such user, so that nobody can find out who exists.
        let of_other = of_other.ok_or_else(|| failures::cannot_impersonate(other))?;
        Ok(SecurityContext { must_change_password: false, ..of_other })
    }
}

impl Decision {
    fn security_context(self: &Arc<Self>) -> SecurityContext {
        SecurityContext { authorization: Some(Arc::<Self>::clone(self)), ..self.context.clone() }
    }

    /// Checks that a catalog gives the same user at least the same rights.
    fn check_against(&self, catalog: &SystemCatalog) -> Result<(), Failure> {
        if catalog.version == self.catalog_version {
            return Ok(());
        }
        let (before, now) = match self.subject.context(catalog, &self.database, self.impersonated.as_ref()) {
            // Authentication was switched on. The next attempt logs on with what the client has sent.
            Err(_) if self.subject.principal.user().is_none() => return Err(failures::rights_changed()),
            now => (&self.context, now?),
        };
        let has_all = now.rights.zip(before.rights.as_ref()).is_none_or(|(now, before)| now.include(before));
        let holds = has_all
            && now.user_id == before.user_id
            && session_epoch(catalog, self.impersonated.as_ref()) == self.impersonated_epoch
            && (before.must_change_password || !now.must_change_password);
        if holds { Ok(()) } else { Err(failures::rights_changed()) }
    }
}

impl Authorization for Decision {
    fn check(&self, head: Option<&Graph>) -> Result<(), ExecError> {
        self.subject.check_times().map_err(failures::as_error)?;
        let applied = self.subject.authority.catalog.load();
        let checked =
            match head.filter(|head| self.context.is_on_system && head.fingerprint() != applied.version) {
                // A command must not follow the one that drops its user in the log.
                Some(head) => self.check_against(&SystemCatalog::of(head)),
                None => self.check_against(&applied),
            };
        checked.map_err(failures::as_error)
    }
}

impl fmt::Debug for Decision {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.context.fmt(f)
    }
}

fn session_epoch(catalog: &SystemCatalog, user: Option<&Arc<str>>) -> Option<u64> {
    Some(catalog.users.get(user?)?.session_epoch)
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
        user_id: Some(catalog.users.get(name).map_or(&**name, |user| &user.id).into()),
        authorization: None,
        rights: Some(Arc::new(catalog.rights(name, token.map(Arc::as_ref), database)?)),
        external: token.cloned(),
        // Nobody needs a password who has a token.
        must_change_password: token.is_none() && catalog.users.get(name)?.must_change_password,
        is_on_system: database == SYSTEM,
        was_restricted: false,
        has_scope_changed: false,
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
