//! Password and token authentication.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use samyama_api::{Auth, Failure};
use samyama_config::{Authentication, Config};
use samyama_replica::catalog::{SharedCatalog, SystemCatalog};

use super::attempts::Attempts;
use super::oidc::{TokenError, TokenVerifier, VerifiedToken};
use super::principal::{Login, Principal, TokenClaims};
use super::{Actor, Audit, ConnectionThrottle, Event, HashingFailed, Passwords, SecurityLease};
use crate::database::Database;
use crate::failures;

/// The scheme that a member uses to forward for an authenticated client. Restricted to members. The
/// credentials are the [`Login`] as JSON.
pub const FORWARDED: &str = "samyama-forwarded";

/// How long to try catching up with `system` after a password mismatch.
pub const CATCH_UP_TIMEOUT: Duration = Duration::from_millis(500);

/// How long a login waits for the initial user to be created.
const INITIAL_USER_TIMEOUT: Duration = Duration::from_secs(5);

/// The source of a login attempt.
#[derive(Clone, Copy, Debug, Default)]
pub struct LoginOrigin {
    pub address: Option<SocketAddr>,
    /// Whether the session was forwarded by another member.
    pub is_forwarded: bool,
}

/// Authentication state shared by a node's sessions and HTTP requests.
pub struct Security {
    pub lease: Arc<SecurityLease>,
    pub passwords: Arc<Passwords>,
    /// None if no identity provider is configured.
    pub tokens: Option<Arc<TokenVerifier>>,
    pub audit: Audit,
    attempts: Attempts,
    pub throttle: ConnectionThrottle,
}

impl Security {
    /// # Errors
    /// A thread cannot be started, the audit log cannot be opened, or the keys for tokens cannot be read.
    pub fn start(config: &Config, system: Arc<Database>, catalog: Arc<SharedCatalog>) -> io::Result<Self> {
        Ok(Self {
            lease: Arc::new(SecurityLease::new(config, system, catalog)),
            passwords: Passwords::start()?,
            tokens: TokenVerifier::new(&config.oidc).map_err(io::Error::other)?.map(Arc::new),
            audit: Audit::open(
                &config.security.audit_file,
                config.security.audit_file_bytes_max,
                config.node.id,
            )?,
            attempts: Attempts::default(),
            throttle: ConnectionThrottle::default(),
        })
    }

    pub fn requires_login(&self) -> bool {
        self.lease.requires_login(&self.lease.catalog.load())
    }

    /// Waits for the leader to create the initial user.
    async fn wait_for_users(&self) {
        let mut changes = self.lease.catalog.changes();
        drop(
            tokio::time::timeout(
                INITIAL_USER_TIMEOUT,
                changes.wait_for(|_| !self.lease.catalog.load().users.is_empty()),
            )
            .await,
        );
    }

    /// Returns whether an initial user must be created before anyone can log in.
    pub fn needs_initial_user(&self) -> bool {
        self.lease.authentication == Authentication::On
    }

    /// Authenticates a client. The caller checks the lease.
    ///
    /// # Errors
    /// The credentials are invalid or there were too many attempts. The error does not reveal whether the
    /// user exists.
    pub async fn log_in(&self, auth: &Auth, client: LoginOrigin) -> Result<Principal, Failure> {
        let name = auth.principal.clone().unwrap_or_default();
        let requires_login = self.requires_login();
        match auth.scheme.as_ref() {
            FORWARDED if client.is_forwarded => return forwarded_user(auth),
            "none" | "" if client.is_forwarded => return Ok(Principal::Claimed(name)),
            // Credentials are accepted even if authentication is disabled, because some tools always send
            // them.
            "none" | "basic" | "bearer" | "" if !requires_login => return Ok(Principal::Claimed(name)),
            "basic" => self.wait_for_users().await,
            "bearer" if let Some(tokens) = &self.tokens => {
                return self.log_in_with_token(tokens, auth, client).await;
            }
            "none" | "" => return Err(self.reject(&name, client, failures::not_logged_in())),
            other => return Err(self.reject(&name, client, failures::unknown_scheme(other))),
        }
        if !self.lease.catalog.load().is_initialized() {
            return Err(failures::not_initialized());
        }
        let password = auth.credentials.clone().unwrap_or_default();
        let checked = self.check_password(&name, &password, client).await;
        let (stored, catalog) =
            (checked.map_err(|failure| self.reject(&name, client, failure))?, self.lease.catalog.load());
        // The user may have been replaced while the hash was computed.
        if stored_hash(&catalog, &name) != Some(stored) {
            return Err(self.reject(&name, client, failures::invalid_credentials()));
        }
        self.audit.record(Event::LoggedIn, Actor::new(&name, client.address), "");
        Ok(Principal::User(Arc::new(Login::new(&catalog, name, None))))
    }

    async fn log_in_with_token(
        &self,
        tokens: &TokenVerifier,
        auth: &Auth,
        client: LoginOrigin,
    ) -> Result<Principal, Failure> {
        let checked = tokens.check(auth.credentials.as_deref().unwrap_or_default()).await;
        let VerifiedToken { user, until_ns } = checked.map_err(|rejected| {
            let TokenError { failure, reason } = rejected;
            self.throttle.record(client.address);
            self.audit.record(Event::LoginFailed, Actor::new("", client.address), &reason);
            failure
        })?;
        let may_log_in = || self.lease.catalog.load().roles_of(&user.name, Some(&user)).is_some();
        // A role may have just been granted on another node.
        let is_allowed = may_log_in() || (self.lease.catch_up(CATCH_UP_TIMEOUT).await && may_log_in());
        if !is_allowed {
            let reason = "the user is suspended, or has no role in the database or through oidc.group_roles";
            self.audit.record(Event::LoginFailed, Actor::new(&user.name, client.address), reason);
            return Err(failures::invalid_token());
        }
        self.audit.record(Event::LoggedIn, Actor::new(&user.name, client.address), "with a token");
        let name = Arc::clone(&user.name);
        let token = TokenClaims { user, until_ns };
        Ok(Principal::User(Arc::new(Login::new(&self.lease.catalog.load(), name, Some(token)))))
    }

    /// Audits a failed login and returns its failure.
    pub fn reject(&self, name: &str, client: LoginOrigin, failure: Failure) -> Failure {
        self.audit.record(Event::LoginFailed, Actor::new(name, client.address), &failure.message);
        failure
    }

    /// Verifies a user's password and returns the matching stored hash.
    ///
    /// # Errors
    /// The password is wrong, there is no such user, or there were too many attempts.
    pub async fn check_password(
        &self,
        name: &Arc<str>,
        password: &Arc<str>,
        client: LoginOrigin,
    ) -> Result<Arc<str>, Failure> {
        let failures = self.attempts.failures(name, client.address);
        let mut failures = failures.lock().await;
        // Check the rate limit first. Otherwise an attacker could test unlimited guesses against the password
        // cache.
        if !failures.allows_attempt(Instant::now()) {
            return Err(failures::too_many_attempts());
        }
        let mut stored = stored_hash(&self.lease.catalog.load(), name);
        // Do not reset the failure count, or a busy client would grant new attempts to an attacker at the
        // same address.
        if let Some(stored) = stored.clone().filter(|stored| self.passwords.is_cached(password, stored)) {
            return Ok(stored);
        }
        // Count the attempt first. Otherwise an attacker could disconnect whenever the response is not
        // immediate.
        failures.begin(self.attempts.digest(password), Instant::now());
        let mut matches = self.verify(password, stored.as_ref(), client).await;
        if !matches && self.lease.catch_up(CATCH_UP_TIMEOUT).await {
            let newer = stored_hash(&self.lease.catalog.load(), name);
            if newer != stored {
                matches = self.verify(password, newer.as_ref(), client).await;
                stored = newer;
            }
        }
        if matches {
            failures.record(true, Instant::now());
        } else {
            failures.restart_lockout(Instant::now());
            self.throttle.record(client.address);
        }
        stored.filter(|_| matches).ok_or_else(failures::invalid_credentials)
    }

    async fn verify(&self, password: &Arc<str>, stored: Option<&Arc<str>>, client: LoginOrigin) -> bool {
        self.attempts
            .run_queued(client.address, self.passwords.verify(password, stored), |matches| *matches)
            .await
    }

    /// Hashes a new password in the queue slot of the client's address.
    ///
    /// # Errors
    /// The hash could not be computed.
    pub async fn hash(&self, password: &Arc<str>, client: LoginOrigin) -> Result<Arc<str>, HashingFailed> {
        self.attempts.run_queued(client.address, self.passwords.hash(password), |_| true).await
    }
}

/// Returns the user asserted by a forwarding member.
fn forwarded_user(auth: &Auth) -> Result<Principal, Failure> {
    let login = serde_json::from_str(auth.credentials.as_deref().unwrap_or_default());
    login
        .map(Principal::User)
        .map_err(|error| failures::invalid(format!("The forwarded user cannot be read: {error}.")))
}

/// Returns the stored hash of a user who may log in with a password.
fn stored_hash(catalog: &SystemCatalog, name: &str) -> Option<Arc<str>> {
    catalog.users.get(name).filter(|user| !user.is_suspended)?.password.clone()
}
