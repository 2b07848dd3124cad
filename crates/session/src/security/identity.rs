//! A session's identity and current privileges.

use std::fmt;
use std::sync::Arc;

use parking_lot::Mutex;
use samyama_api::Failure;
use samyama_base::clock::now_ns;
use samyama_exec::{Authorization, ExecError, ExternalUser, SecurityContext};
use samyama_graph::{Action, Graph, Privilege, Requirement, Resource, Rights, Segment};
use samyama_replica::catalog::{SYSTEM, SystemCatalog};

use super::SecurityLease;
use super::principal::Principal;
use crate::failures;

pub struct Identity {
    subject: Subject,
    /// The cached decision. Each session has its own [`Rights`] to avoid contention on reference counts.
    last: Mutex<Option<Arc<Decision>>>,
}

#[derive(Clone)]
struct Subject {
    lease: Arc<SecurityLease>,
    principal: Principal,
    /// Whether the session was forwarded by another member.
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
    pub fn new(lease: &Arc<SecurityLease>, principal: Principal, is_forwarded: bool) -> Self {
        Self {
            subject: Subject { lease: Arc::clone(lease), principal, is_forwarded },
            last: Mutex::default(),
        }
    }

    pub fn principal(&self) -> &Principal {
        &self.subject.principal
    }

    /// Returns whether the session was forwarded by another member, which already checked its requests.
    pub fn is_forwarded(&self) -> bool {
        self.subject.is_forwarded
    }

    /// Checks that the login is still valid. A forwarding member always passes, because it must be able to
    /// resolve commits; its statements are still authorized as usual.
    ///
    /// # Errors
    /// The token expired or the user was removed.
    pub fn check_login(&self) -> Result<(), Failure> {
        let Some(user) = self.principal().user().filter(|_| !self.is_forwarded()) else { return Ok(()) };
        self.subject.check_token()?;
        if user.is_current(&self.subject.lease.catalog.load()) {
            Ok(())
        } else {
            Err(failures::user_removed(&user.name))
        }
    }

    /// Returns the session's privileges in a database. Every user may use `system`.
    ///
    /// # Errors
    /// The client must log in, its user was removed or lacks access, or the lease has expired.
    pub fn security_context(
        &self,
        database: &Arc<str>,
        impersonated: Option<&Arc<str>>,
    ) -> Result<SecurityContext, Failure> {
        self.subject.check_expiry()?;
        let mut last = self.last.lock();
        if let Some(cached) = &*last
            && cached.catalog_version == self.subject.lease.catalog.load().version
            && cached.database == *database
            && cached.impersonated.as_ref() == impersonated
        {
            return Ok(cached.security_context());
        }
        let decision = self.subject.decide(database, impersonated)?;
        if !decision.context.is_on_system {
            decision
                .context
                .require(&Action::Access.into())
                .map_err(|error| failures::from_exec_error(&error, false))?;
        }
        Ok(last.insert(Arc::new(decision)).security_context())
    }

    /// Returns the session's privileges for administering a database from `system`, such as STOP. The caller
    /// checks the lease.
    ///
    /// # Errors
    /// The client must log in, or its user was removed.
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

    /// Checks time-based expiry, which is independent of catalog changes.
    fn check_expiry(&self) -> Result<(), Failure> {
        self.check_token()?;
        self.principal.user().map_or(Ok(()), |_| self.lease.check_lease())
    }

    fn decide(&self, database: &Arc<str>, impersonated: Option<&Arc<str>>) -> Result<Decision, Failure> {
        let catalog = self.lease.catalog.load();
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
        let base = match &self.principal {
            Principal::Embedded => without_user(database),
            // A member that forwards anonymously has determined that authentication is not required.
            Principal::Claimed(_) if self.is_forwarded || !self.lease.requires_login(catalog) => {
                without_user(database)
            }
            Principal::Claimed(_) | Principal::Unauthenticated => return Err(failures::not_logged_in()),
            Principal::User(user) => user_context(catalog, &user.name, user.external(), database)
                .filter(|_| user.is_current(catalog))
                .ok_or_else(|| failures::user_removed(&user.name))?,
        };
        let Some(other) = impersonated else { return Ok(base) };
        let requirement = Requirement { action: Action::Impersonate, name: Arc::clone(other) };
        let is_allowed = !base.must_change_password && base.require(&requirement).is_ok();
        let impersonated_context = is_allowed.then(|| user_context(catalog, other, None, database)).flatten();
        // An unknown user gets the same error, which prevents user enumeration.
        let impersonated_context = impersonated_context.ok_or_else(|| failures::cannot_impersonate(other))?;
        Ok(SecurityContext { must_change_password: false, ..impersonated_context })
    }
}

impl Decision {
    fn security_context(self: &Arc<Self>) -> SecurityContext {
        SecurityContext { authorization: Some(Arc::<Self>::clone(self)), ..self.context.clone() }
    }

    /// Checks that a catalog gives the same user at least the same privileges.
    fn check_against(&self, catalog: &SystemCatalog) -> Result<(), Failure> {
        if catalog.version == self.catalog_version {
            return Ok(());
        }
        let (before, now) = match self.subject.context(catalog, &self.database, self.impersonated.as_ref()) {
            // Authentication was enabled. The retry logs in with the client's original credentials.
            Err(_) if self.subject.principal.user().is_none() => return Err(failures::privileges_changed()),
            now => (&self.context, now?),
        };
        let has_all = now.rights.zip(before.rights.as_ref()).is_none_or(|(now, before)| now.includes(before));
        let is_valid = has_all
            && now.user_id == before.user_id
            && session_epoch(catalog, self.impersonated.as_ref()) == self.impersonated_epoch
            && (before.must_change_password || !now.must_change_password);
        if is_valid { Ok(()) } else { Err(failures::privileges_changed()) }
    }
}

impl Authorization for Decision {
    fn check(&self, head: Option<&Graph>) -> Result<(), ExecError> {
        self.subject.check_expiry().map_err(failures::as_error)?;
        let applied = self.subject.lease.catalog.load();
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
        .is_some_and(|rights| rights.allows(&Action::Access.into()))
}

/// Returns a user's security context for a database, or None if the user can no longer log in.
fn user_context(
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
        // Token users do not need a password.
        must_change_password: token.is_none() && catalog.users.get(name)?.must_change_password,
        is_on_system: database == SYSTEM,
        was_restricted: false,
        has_scope_changed: false,
    })
}

/// Returns the context used without authentication. It allows everything except reading the `system` graph.
fn without_user(database: &str) -> SecurityContext {
    use Action::{DatabaseActions, DbmsActions, StartDatabase, StopDatabase, TransactionManagement};
    let granted =
        |action| Privilege { is_denied: false, action, segment: Segment::All, resource: Resource::All };
    let all = [DatabaseActions, DbmsActions, StartDatabase, StopDatabase, TransactionManagement].map(granted);
    let is_on_system = database == SYSTEM;
    let rights = is_on_system.then(|| Arc::new(Rights::new("", SYSTEM, Vec::new(), all.into())));
    SecurityContext { rights, is_on_system, ..SecurityContext::default() }
}
