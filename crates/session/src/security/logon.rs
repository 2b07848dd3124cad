//! Checks names and passwords, or tokens, and decides whether clients need them.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use samyama_api::{Auth, Failure};
use samyama_base::log_throttle::LogThrottle;
use samyama_config::{Authentication, Config};
use samyama_exec::ExternalUser;
use samyama_replica::catalog::SharedCatalog;

use super::attempts::Attempts;
use super::oidc::{Proven, Refused, TokenVerifier};
use super::principal::Principal;
use super::{Audit, ConnectionThrottle, Event, Passwords};
use crate::database::Database;
use crate::failures;

/// The authentication scheme of a member that forwards for a client whose name it has checked. Only members may use
/// it.
pub const FORWARDED: &str = "samyama-forwarded";
/// The same for a client who has logged on with a token. The credentials are the roles that the token gives, as a
/// list in JSON.
pub const FORWARDED_EXTERNAL: &str = "samyama-forwarded-external";

/// How long a node that does not know a password asks the other members whether the user was changed.
pub const CATCH_UP_TIMEOUT: Duration = Duration::from_millis(500);

/// How long a client that logs on waits for the first user to be created.
const FIRST_USER_TIMEOUT: Duration = Duration::from_secs(5);

/// Where an attempt to log on comes from.
#[derive(Clone, Copy, Debug, Default)]
pub struct LogonOrigin {
    pub address: Option<SocketAddr>,
    /// Whether another member forwards for the client.
    pub is_forwarded: bool,
}

/// A client who may use the node.
#[derive(Clone)]
pub struct LoggedOn {
    pub principal: Principal,
    /// When the client has to log on again, in nanoseconds since the epoch. None if never.
    pub until_ns: Option<i128>,
}

impl From<Principal> for LoggedOn {
    fn from(principal: Principal) -> Self {
        Self { principal, until_ns: None }
    }
}

/// What all sessions and HTTP requests of a node need to know who their clients are.
pub struct Security {
    authentication: Authentication,
    /// Whether the node listens on addresses that other machines can reach.
    is_exposed: bool,
    pub passwords: Arc<Passwords>,
    /// None if no identity provider is configured.
    pub tokens: Option<Arc<TokenVerifier>>,
    pub audit: Audit,
    attempts: Attempts,
    pub throttle: ConnectionThrottle,
    /// Limits how often refusals without a check are written into the audit log.
    refusals: LogThrottle,
    system: Arc<Database>,
    pub(super) catalog: Arc<SharedCatalog>,
}

impl Security {
    /// # Errors
    /// A thread cannot be started, the audit log cannot be opened, or the keys for tokens cannot be read.
    pub fn start(config: &Config, system: Arc<Database>, catalog: Arc<SharedCatalog>) -> io::Result<Self> {
        let listen = &config.listen;
        Ok(Self {
            authentication: config.security.authentication,
            is_exposed: ![&listen.bolt, &listen.peer, &listen.http].into_iter().all(|a| is_loopback(a)),
            passwords: Passwords::start()?,
            tokens: TokenVerifier::new(&config.oidc).map_err(io::Error::other)?.map(Arc::new),
            audit: Audit::open(&config.security.audit_file, config.node.id)?,
            attempts: Attempts::default(),
            throttle: ConnectionThrottle::default(),
            refusals: LogThrottle::default(),
            system,
            catalog,
        })
    }

    /// Returns whether clients have to log on. With `auto` that begins with the first user who may create users, because
    /// nobody could go on if there were only others.
    pub fn requires_logon(&self) -> bool {
        self.needs_first_user()
            || self.authentication == Authentication::Auto && self.catalog.load().has_administrator
    }

    /// Waits while there are no users, because the leader is just about to create the first one.
    async fn wait_for_users(&self) {
        let mut changes = self.catalog.changes();
        drop(
            tokio::time::timeout(
                FIRST_USER_TIMEOUT,
                changes.wait_for(|_| !self.catalog.load().users.is_empty()),
            )
            .await,
        );
    }

    /// Returns the stored hash of a user who may log on with a password.
    fn stored_hash(&self, name: &str) -> Option<Arc<str>> {
        self.catalog.load().users.get(name).filter(|user| !user.is_suspended)?.password.clone()
    }

    /// Returns whether the node needs a first user, because nobody could log on without one.
    pub fn needs_first_user(&self) -> bool {
        match self.authentication {
            Authentication::On => true,
            Authentication::Off => false,
            Authentication::Auto => self.is_exposed || self.tokens.is_some(),
        }
    }

    /// Finds out who a client is.
    ///
    /// # Errors
    /// The name, the password or the token is wrong, or there were too many attempts. The answer does not tell
    /// whether there is such a user.
    pub async fn log_on(&self, auth: &Auth, client: LogonOrigin) -> Result<LoggedOn, Failure> {
        let name = auth.principal.clone().unwrap_or_default();
        let requires_logon = self.requires_logon();
        match auth.scheme.as_ref() {
            FORWARDED if client.is_forwarded => return Ok(Principal::User(name).into()),
            FORWARDED_EXTERNAL if client.is_forwarded => return forwarded_external(name, auth),
            "none" | "" if client.is_forwarded => return Ok(Principal::Claimed(name).into()),
            // Credentials are accepted without authentication, because some tools always send them.
            "none" | "basic" | "bearer" | "" if !requires_logon => return Ok(Principal::Claimed(name).into()),
            "basic" => self.wait_for_users().await,
            "bearer" if let Some(tokens) = &self.tokens => {
                return self.log_on_with_token(tokens, auth, client).await;
            }
            "none" | "" => return Err(self.refused(&name, client, failures::not_logged_on())),
            other => return Err(self.refused(&name, client, failures::unknown_scheme(other))),
        }
        if !self.catalog.load().is_initialised() {
            return Err(failures::not_initialised());
        }
        let password = auth.credentials.clone().unwrap_or_default();
        match self.check_password(&name, &password, client).await {
            Ok(_) => {
                self.audit.note(Event::LoggedOn, &name, client.address, "");
                Ok(Principal::User(name).into())
            }
            Err(failure) => Err(self.refused(&name, client, failure)),
        }
    }

    async fn log_on_with_token(
        &self,

        tokens: &TokenVerifier,
        auth: &Auth,
        client: LogonOrigin,
    ) -> Result<LoggedOn, Failure> {
        let checked = tokens.check(auth.credentials.as_deref().unwrap_or_default()).await;
        let Proven { user, until_ns } = checked.map_err(|refused| {
            let Refused { failure, why, is_signed } = refused;
            self.throttle.note(client.address);
            // Strangers can send many wrong tokens, because checking one is quick.
            self.note_refusal("", client, &why, is_signed);
            failure
        })?;
        let may_log_on = || self.catalog.load().roles_of(&user.name, Some(&user)).is_some();
        // The user may have got a role on another node a moment ago.
        let is_welcome = may_log_on() || (self.system.catch_up(CATCH_UP_TIMEOUT).await && may_log_on());
        if !is_welcome {
            let why =
                "the user is suspended, or has no role: neither in the database, nor by oidc.group_roles";
            self.note_refusal(&user.name, client, why, true);
            return Err(failures::wrong_token());
        }
        self.audit.note(Event::LoggedOn, &user.name, client.address, "with a token");
        Ok(LoggedOn { principal: Principal::External(user), until_ns: Some(until_ns) })
    }

    fn refused(&self, name: &str, client: LogonOrigin, failure: Failure) -> Failure {
        // Checking a password takes a while, which limits the number of lines. The other refusals are quick.
        let was_checked = failure.message == failures::wrong_credentials().message;
        self.note_refusal(name, client, &failure.message, was_checked);
        failure
    }

    /// Writes into the audit log that a client was refused. If others have the same reason, and could fill the log
    /// with it, some of them are only counted.
    fn note_refusal(&self, name: &str, client: LogonOrigin, why: &str, is_always_written: bool) {
        let suppressed = if is_always_written { Some(0) } else { self.refusals.due() };
        if let Some(suppressed) = suppressed {
            let more = if suppressed > 0 {
                format!(" ({suppressed} such refusals were not written)")
            } else {
                String::new()
            };
            self.audit.note(Event::LogonFailed, name, client.address, &format!("{why}{more}"));
        }
    }

    /// Checks the password of a user. Returns the stored hash to which it belongs.
    ///
    /// # Errors
    /// The password is wrong, there is no such user, or there were too many attempts.
    pub async fn check_password(
        &self,

        name: &Arc<str>,
        password: &Arc<str>,
        client: LogonOrigin,
    ) -> Result<Arc<str>, Failure> {
        let failures = self.attempts.of(name, client.address.map(|address| address.ip()));
        let mut failures = failures.lock().await;
        // The limit comes first. Otherwise a guesser could try any number of passwords against those that are
        // remembered, and would know the right one by the only answer that is no refusal.
        if !failures.may_try(Instant::now()) {
            return Err(failures::too_many_attempts());
        }
        let mut stored = self.stored_hash(name);
        // This leaves the count of failures as it is, so that a busy client does not give new attempts to a guesser
        // who shares its address.
        if let Some(stored) = stored.clone().filter(|stored| self.passwords.is_remembered(password, stored)) {
            return Ok(stored);
        }
        let mut matches = self.passwords.verify(password, stored.as_ref()).await;
        if !matches && self.system.catch_up(CATCH_UP_TIMEOUT).await {
            let newer = self.stored_hash(name);
            if newer != stored {
                matches = self.passwords.verify(password, newer.as_ref()).await;
                stored = newer;
            }
        }
        failures.note(matches, Instant::now());
        if !matches {
            self.throttle.note(client.address);
        }
        stored.filter(|_| matches).ok_or_else(failures::wrong_credentials)
    }
}

/// Returns the user for whom another member forwards, with the roles of the token that the member has checked.
fn forwarded_external(name: Arc<str>, auth: &Auth) -> Result<LoggedOn, Failure> {
    let roles = serde_json::from_str(auth.credentials.as_deref().unwrap_or_default());
    let roles = roles.map_err(|error| failures::invalid(format!("The roles cannot be read: {error}.")))?;
    Ok(Principal::External(Arc::new(ExternalUser::new(name, roles))).into())
}

/// Returns whether only programs on this machine can reach an address such as `127.0.0.1:7687`. An empty address
/// means not to listen.
fn is_loopback(address: &str) -> bool {
    let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
    let host = host.trim_start_matches('[').trim_end_matches(']');
    let is_local = |ip: std::net::IpAddr| ip.to_canonical().is_loopback();
    host.is_empty() && address.is_empty() || host == "localhost" || host.parse().is_ok_and(is_local)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_of_this_machine_alone_is_loopback() {
        for local in
            ["127.0.0.1:7687", "127.1.2.3:0", "localhost:1", "[::1]:7687", "[::ffff:127.0.0.1]:1", ""]
        {
            assert!(is_loopback(local), "{local}");
        }
        for open in
            ["0.0.0.0:7687", "[::]:7687", "10.0.0.1:1", "db.example:7687", ":7687", "localhost.evil:1"]
        {
            assert!(!is_loopback(open), "{open}");
        }
    }
}
