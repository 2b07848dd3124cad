//! Chooses the database of a statement: the one that the client names, the home database of its user, the one
//! after USE, or `system` for an administration command. Waits for a
//! database that is being opened.

use std::pin::pin;
use std::sync::Arc;
use std::time::{Duration, Instant};

use samyama_api::{Failure, TransactionOptions, codes, gql};
use samyama_exec::plan::{Administration, UsedGraph};
use samyama_exec::{ExecError, SecurityContext};
use samyama_graph::Value;
use samyama_replica::catalog::{DEFAULT_DATABASE, DatabaseRecord, SYSTEM};

use super::client::ClientContext;
use super::databases::{self, remote_record};
use super::options::{self, TransactionSettings};
use super::{Admitted, TransactionScope, changes_system};
use crate::compile::plan_cache::Prepared;
use crate::database::Database;
use crate::database::bookmark::{newer_incarnation, obsolete_bookmark};
use crate::failures::{self, from_read_error};
use crate::node::databases::DatabaseLookup;
use crate::node::databases::waiting::{self, WaitTarget};
use crate::security::CATCH_UP_TIMEOUT;

/// How often to poll for the members of a new database.
const MEMBERS_POLL_INTERVAL: Duration = Duration::from_millis(5);

impl ClientContext {
    /// Validates transaction options and resolves the database. The returned options name it explicitly,
    /// because another member may have a different home database for the user. `may_write` is true for a
    /// known write or an explicit transaction in WRITE mode.
    pub(crate) async fn settings(
        &self,
        mut options: TransactionOptions,
        may_write: bool,
    ) -> Result<(Arc<TransactionSettings>, TransactionOptions), Failure> {
        if self.identity.is_forwarded()
            && let Some(bookmark_prefix) = options.database.take_if(|name| name.contains('/'))
        {
            return Box::pin(self.settings_by_prefix(&bookmark_prefix, options)).await;
        }
        let is_unnamed = options.database.is_none();
        if is_unnamed {
            let level = || options::read_level(&options.metadata, self.node_context.settings.level);
            if self.acting_user(options.impersonated_user.as_ref()).is_some()
                && (may_write || !level()?.allows_stale_data())
            {
                Box::pin(self.catch_up_with_system(options.received)).await?;
            }
            options.database = self.user_home_database(options.impersonated_user.as_ref());
        }
        let check = || options::check(&options, &self.databases, &self.node_context.settings);
        if self.is_alias(options.database.as_deref().unwrap_or(DEFAULT_DATABASE))
            && !check().is_ok_and(|settings| settings.is_stale_read())
        {
            Box::pin(self.catch_up_with_system(options.received)).await?;
        }
        self.settings_from_catalog(options, is_unnamed).await
    }

    /// Like [`ClientContext::settings`], for the exact database that a forwarding member chose. Fails if it
    /// was dropped, even if its name has been reused.
    async fn settings_by_prefix(
        &self,
        bookmark_prefix: &str,
        options: TransactionOptions,
    ) -> Result<(Arc<TransactionSettings>, TransactionOptions), Failure> {
        let name = bookmark_prefix.split_once('/').map_or(bookmark_prefix, |(name, _)| name);
        let options = TransactionOptions { database: Some(name.into()), ..options };
        let (settings, options) = self.settings_from_catalog(options, false).await?;
        if *settings.database.bookmark_prefix == *bookmark_prefix {
            Ok((settings, options))
        } else {
            Err(databases::closed(name))
        }
    }

    /// Like [`ClientContext::settings`], using the local catalog's aliases.
    async fn settings_from_catalog(
        &self,
        mut options: TransactionOptions,
        is_unnamed: bool,
    ) -> Result<(Arc<TransactionSettings>, TransactionOptions), Failure> {
        let check = || options::check(&options, &self.databases, &self.node_context.settings);
        let mut settings = match check() {
            Err(failure) if is_lookup_failure(&failure) => {
                Box::pin(self.check_bookmarked_database(&options)).await?;
                Box::pin(self.wait_for_database(options.database.as_deref().unwrap_or(DEFAULT_DATABASE)))
                    .await?;
                check()?
            }
            checked => checked?,
        };
        settings.unnamed = is_unnamed;
        options.database = Some(Arc::clone(&settings.database.name));
        Ok((Arc::new(settings), options))
    }

    /// Rejects a bookmark for a newer incarnation of the database than the current catalog has.
    async fn check_bookmarked_database(&self, options: &TransactionOptions) -> Result<(), Failure> {
        let Ok(database) = self.databases.find(options.database.as_deref()) else { return Ok(()) };
        let (name, system) = (&database.name, self.node_context.system());
        let is_current = self.interrupt.guard(system.catch_up(CATCH_UP_TIMEOUT)).await?;
        let group = self.node_context.catalog().databases.get(name).map(|record| record.group);
        let newer = options.bookmarks.iter().find_map(|text| newer_incarnation(text, name, group?));
        newer.filter(|_| is_current).map_or(Ok(()), |part| Err(obsolete_bookmark(part)))
    }

    /// Returns whether a name is an alias in the local catalog.
    pub(crate) fn is_alias(&self, name: &str) -> bool {
        let aliases = &self.node_context.catalog().aliases;
        !aliases.is_empty() && aliases.contains_key(&*name.to_lowercase())
    }

    /// Ensures that the local catalog has the current target of an alias.
    ///
    /// # Errors
    /// The open transaction may have changed the alias, but the catalog has only committed changes.
    pub(crate) async fn refresh_alias(
        &self,
        alias: &str,
        settings: &TransactionSettings,
        open: Option<TransactionScope<'_>>,
    ) -> Result<(), Failure> {
        if open.is_some_and(|open| open.changes_system) {
            return Err(failures::alias_after_command(alias));
        }
        if settings.is_stale_read() { Ok(()) } else { self.catch_up_with_system(None).await }
    }

    /// Waits until this node has applied every change to `system` that was acknowledged before a request was
    /// `received`, or before this call if that time is None. A lagging node would otherwise write to an
    /// alias's previous target. Pipelined requests that arrived together share one read index.
    pub(crate) async fn catch_up_with_system(&self, received: Option<Instant>) -> Result<(), Failure> {
        let (system, timeout) = (self.node_context.system(), self.node_context.settings.read_timeout);
        let index = match received
            .and_then(|received| system.read_index_since(received.max(self.last_write_at)))
        {
            Some((index, _)) => index,
            None => {
                self.interrupt.guard(system.read_index()).await?.map_err(|error| from_read_error(&error))?
            }
        };
        let is_applied = self.interrupt.guard(system.replica.wait_for(index, timeout)).await?;
        if is_applied { Ok(()) } else { Err(failures::stale_catalog()) }
    }

    /// Fails if a database was stopped, dropped or replaced, even if this node has not been told.
    pub(crate) async fn require_running(&self, database: &Database) -> Result<(), Failure> {
        let (lease, timeout) = (&self.node_context.security.lease, self.node_context.settings.read_timeout);
        if !lease.is_catalog_current() && !self.interrupt.guard(Box::pin(lease.catch_up(timeout))).await? {
            // The advice to read stale data would not help a user whose privileges cannot be checked.
            self.identity.principal().user().map_or(Ok(()), |_| lease.check_lease())?;
            return Err(failures::catalog_lease_expired());
        }
        if databases::is_closed(&self.node_context, database) {
            Err(databases::closed(&database.name))
        } else {
            Ok(())
        }
    }

    /// Checks what the member that runs a proxied statement takes on trust. It checks the other privileges.
    pub(super) fn check_proxied(
        &self,
        record: &DatabaseRecord,
        prepared: &Prepared,
        settings: &TransactionSettings,
    ) -> Result<SecurityContext, Failure> {
        let (name, catalog) = (&record.desired.name, self.node_context.catalog());
        match prepared
            .plan
            .graphs()
            .iter()
            .find(|graph| graph.is_dynamic || *catalog.resolve(&graph.name.to_lowercase()) != **name)
        {
            Some(graph) => Err(failures::multiple_graphs(&graph.name, graph.is_dynamic)),
            None => self.identity.security_context(name, settings.impersonated.as_ref()),
        }
    }

    /// Returns the effective user name, taking impersonation into account.
    pub(crate) fn acting_user<'a>(&'a self, impersonated: Option<&'a Arc<str>>) -> Option<&'a Arc<str>> {
        impersonated.or_else(|| Some(&self.identity.principal().user()?.name))
    }

    /// Returns the effective user's home database, if set. There is no fallback if it does not exist.
    pub(crate) fn user_home_database(&self, impersonated: Option<&Arc<str>>) -> Option<Arc<str>> {
        let user = self.acting_user(impersonated)?;
        self.node_context.catalog().users.get(user)?.home_database.clone()
    }

    /// Waits for a database that is opening or may have just been created through another member.
    pub(crate) async fn wait_for_database(&self, name: &str) -> Result<(), Failure> {
        let timeout = self.node_context.settings.read_timeout;
        if matches!(self.node_context.database(name), DatabaseLookup::Missing) {
            // The result is ignored because the next lookup decides.
            let request = Box::pin(self.node_context.system().read_index_within(timeout));
            drop(self.interrupt.guard(request).await?);
        }
        let is_done = || {
            !matches!(self.node_context.database(name), DatabaseLookup::Opening(_) | DatabaseLookup::Unknown)
        };
        self.interrupt.guard(Box::pin(self.wait_until(timeout, is_done))).await?;
        databases::find(&self.node_context, name).map(drop)
    }

    /// Waits until this node knows the members of a database. It may have just been created.
    pub(crate) async fn wait_for_members(&self, name: &str) -> Result<(), Failure> {
        let is_remote = || remote_record(&self.node_context, name).is_some();
        if is_remote() {
            return Ok(());
        }
        match self.wait_for_database(name).await {
            Err(_) if is_remote() => return Ok(()),
            waited => waited?,
        }
        let database = databases::find(&self.node_context, name)?;
        let deadline = Instant::now() + self.node_context.settings.read_timeout;
        while database.raft.status().members.is_empty() && Instant::now() < deadline {
            self.interrupt.guard(Box::pin(tokio::time::sleep(MEMBERS_POLL_INTERVAL))).await?;
        }
        Ok(())
    }

    /// Waits until `is_done` returns true, which can change when a database is opened or closed.
    async fn wait_until(&self, limit: Duration, is_done: impl Fn() -> bool) -> bool {
        let deadline = Instant::now() + limit;
        loop {
            let mut changed = pin!(self.node_context.databases_changed());
            changed.as_mut().enable();
            if is_done() {
                return true;
            }
            if tokio::time::timeout_at(deadline.into(), changed).await.is_err() {
                return is_done();
            }
        }
    }

    /// Returns the statement's target database if it differs from the transaction's. This never depends on
    /// earlier statements: after `CREATE ROLE` in a session on `films`, a `DELETE` still targets `films`.
    pub(crate) fn named_database(
        &self,
        prepared: &Prepared,
        settings: &TransactionSettings,
    ) -> Option<Arc<str>> {
        let name = match prepared.plan.database() {
            _ if changes_system(&prepared.plan) => &self.node_context.system().name,
            Some(name) => name,
            // SHOW ROLES has the same result in every database, so it can follow CREATE ROLE.
            None if prepared.plan.reads_system()
                && !prepared.plan.uses_graph()
                && *settings.database.name == *SYSTEM =>
            {
                return None;
            }
            None if settings.default_database == settings.database.name => return None,
            None => &settings.default_database,
        };
        let is_current = match self.node_context.database(name) {
            DatabaseLookup::Open(database) => settings.database.name == database.name,
            _ => false,
        };
        (!is_current).then(|| Arc::clone(name))
    }

    /// Returns the transaction settings and options retargeted to another database. `options` is set only for
    /// an auto-commit statement. If `name` is an alias, the caller must have caught up.
    pub(crate) async fn settings_in(
        &self,
        name: Arc<str>,
        settings: &TransactionSettings,
        options: Option<TransactionOptions>,
        open: Option<TransactionScope<'_>>,
    ) -> Result<(Arc<TransactionSettings>, TransactionOptions), Failure> {
        let options = match (options, open) {
            (Some(options), _) => options,
            // The first statement determines a transaction's database.
            (None, Some(open)) if open.is_unused => open.options.clone(),
            _ => return Err(failures::database_mismatch(&settings.database.name, &name)),
        };
        let options = TransactionOptions { database: Some(name), ..options };
        let (retargeted, options) = self.settings_from_catalog(options, false).await?;
        let (deadline, default_database) = (settings.deadline, Arc::clone(&settings.default_database));
        Ok((Arc::new(TransactionSettings { deadline, default_database, ..(*retargeted).clone() }), options))
    }

    /// Checks that a statement names no other graph, unless its database is composite.
    pub(crate) fn check_graphs(
        &self,
        prepared: &Prepared,
        settings: &TransactionSettings,
    ) -> Result<(), Failure> {
        let is_current = |graph: &UsedGraph| match self.node_context.database(&graph.name) {
            DatabaseLookup::Open(database) => !graph.is_dynamic && database.name == settings.database.name,
            _ => false,
        };
        match prepared.plan.graphs().iter().find(|graph| !is_current(graph)) {
            Some(graph) => Err(failures::multiple_graphs(&graph.name, graph.is_dynamic)),
            None => Ok(()),
        }
    }

    /// Returns the database and timeout of a WAIT clause.
    pub(crate) fn wait_target(&self, admitted: &Admitted) -> Result<Option<WaitTarget>, ExecError> {
        let Some(command @ Administration { database: Some(name), wait_seconds: Some(wait), .. }) =
            admitted.prepared.plan.administration()
        else {
            return Ok(None);
        };
        let bound = admitted.prepared.bind(&admitted.parameters);
        let Some(&Value::Integer(seconds @ 0..=0xFFFF_FFFF)) = wait.constant_value(&bound) else {
            return Err(ExecError::type_error(
                "InvalidArgumentValue",
                "The wait timeout must be a non-negative integer",
            ));
        };
        let name = name.constant_string(&bound, "name")?.to_lowercase().into();
        Ok(Some(WaitTarget::new(&self.node_context, command, name, Duration::from_secs(seconds as u64))))
    }

    /// Waits until the cluster matches the catalog.
    ///
    /// # Errors
    /// On timeout, a running database still lacks a leader or its desired placement, or a stopped or dropped
    /// one may still accept writes.
    pub(crate) async fn wait_for_target(&self, target: &WaitTarget) -> Result<(), Failure> {
        // The command is committed, so a failed wait must not be retryable.
        let waited =
            self.interrupt.guard(Box::pin(waiting::wait_for_completion(&self.node_context, target))).await;
        let Err(pending) = waited.unwrap_or_else(|_| Err("the wait was interrupted".into())) else {
            return Ok(());
        };
        let message = format!(
            "The command has taken effect, but it is not complete for the database `{}`: {pending}. It \
             continues in the background; `samyama cluster status` shows its progress.",
            target.name
        );
        Err(Failure::new(codes::UNABLE_TO_START_DATABASE, gql::DATABASE_UNAVAILABLE, message))
    }
}

fn is_lookup_failure(failure: &Failure) -> bool {
    failure.code == codes::DATABASE_NOT_FOUND || failure.code == codes::DATABASE_UNAVAILABLE
}
