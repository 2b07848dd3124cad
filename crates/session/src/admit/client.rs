//! A session's client identity and admission checks.

use std::sync::Arc;
use std::time::Instant;

use samyama_api::{Auth, ConnectionInfo, Failure, RouteRequest, RoutingTable, codes};
use samyama_graph::Map;
use samyama_replica::catalog::{DEFAULT_DATABASE, SYSTEM};

use super::changes_system;
use super::databases::{Databases, SessionDatabase};
use super::options::TransactionSettings;
use crate::compile::plan_cache::Prepared;
use crate::database::Database;
use crate::failures::{self, from_compile_error};
use crate::node::NodeContext;
use crate::node::interrupt::Interrupt;
use crate::node::resources::SessionClient;
use crate::node::sessions::SessionRegistration;
use crate::security::principal::Principal;
use crate::security::{Actor, Event, Identity};
use crate::shares::connections::ClientConnection;

/// The part of a session that resolves and admits statements, independent of execution and results.
pub struct ClientContext {
    pub(crate) node_context: Arc<NodeContext>,
    /// Finds the database of each transaction.
    pub(crate) databases: Databases,
    pub(crate) info: Arc<ConnectionInfo>,
    pub(crate) identity: Identity,
    /// Credentials that were not verified because authentication is disabled.
    pub(crate) deferred_auth: Option<Auth>,
    /// The user that the last transaction asked to impersonate, for the audit log.
    impersonated: Option<String>,
    /// Interrupts the session from another task.
    pub(crate) interrupt: Arc<Interrupt>,
    /// The entry of this session in the registry.
    pub(crate) registration: SessionRegistration,
    /// When the last potentially writing transaction ended.
    pub(crate) last_write_at: Instant,
}

impl ClientContext {
    pub(crate) fn new(
        node_context: &Arc<NodeContext>,
        client: SessionClient,
        connection: Option<Arc<ClientConnection>>,
    ) -> Self {
        let (info, principal) = (Arc::clone(&client.info), client.principal.clone());
        let interrupt = Arc::new(Interrupt::default());
        let registration =
            node_context.registry.register(Arc::clone(&info), Arc::clone(&interrupt), connection);
        registration.set_user(&principal);
        Self {
            databases: Databases::new(Arc::clone(node_context), registration.transaction_handle(), client),
            registration,
            node_context: Arc::clone(node_context),
            identity: Identity::new(&node_context.security.lease, principal, info.forwarded_by.is_some()),
            deferred_auth: None,
            impersonated: None,
            info,
            interrupt,
            last_write_at: Instant::now(),
        }
    }

    pub(crate) async fn authenticate(&mut self, auth: Auth) -> Result<(), Failure> {
        self.set_principal(Principal::Unauthenticated);
        let (security, origin) = (&self.node_context.security, self.origin());
        let rejected =
            |failure| security.reject(auth.principal.as_deref().unwrap_or_default(), origin, failure);
        if security.requires_login() && !origin.is_forwarded {
            if self.node_context.catalog().is_initialized() {
                self.authorize(|| security.lease.check_lease()).await.map_err(rejected)?;
            } else {
                // The login would wait for users that a node outside the cluster never gets.
                check_member(&self.node_context)?;
            }
        }
        let principal = self.interrupt.guard(Box::pin(security.log_in(&auth, origin))).await??;
        if let Some(connection) = self.registration.connection() {
            let catalog = self.node_context.catalog();
            let tenant =
                self.node_context.shares.tenant(&catalog, principal.system_rights(&catalog).as_ref(), SYSTEM);
            let (login, catalog) = (principal.clone(), Arc::clone(self.node_context.shared_catalog()));
            let is_revoked = move || login.user().is_some_and(|user| !user.is_current(&catalog.load()));
            connection.assign(&tenant, Box::new(is_revoked)).map_err(rejected)?;
        }
        self.deferred_auth = matches!(principal, Principal::Claimed(_)).then_some(auth);
        self.set_principal(principal);
        if let Some(connection) = self.registration.connection() {
            connection.yield_if_limited().await;
        }
        Ok(())
    }

    pub(crate) async fn route(&mut self, request: RouteRequest) -> Result<RoutingTable, Failure> {
        check_member(&self.node_context)?;
        self.set_impersonated(request.impersonated_user.as_deref());
        if self.identity.principal().user().is_some() {
            let system = &self.node_context.system().name;
            self.authorize(|| self.identity.security_context(system, request.impersonated_user.as_ref()))
                .await?;
        }
        // Drivers use the database from this response for all transactions in their session.
        if request.database.is_none() && self.acting_user(request.impersonated_user.as_ref()).is_some() {
            Box::pin(self.catch_up_with_system(None)).await?;
        }
        let home = self.user_home_database(request.impersonated_user.as_ref());
        let name = request.database.or(home).unwrap_or_else(|| DEFAULT_DATABASE.into());
        self.wait_for_members(&name).await?;
        crate::admit::routing::table(&self.node_context, &request.routing, &name)
    }

    pub(crate) fn set_principal(&mut self, principal: Principal) {
        self.registration.set_user(&principal);
        self.databases = Databases::new(
            Arc::clone(&self.node_context),
            self.registration.transaction_handle(),
            SessionClient { principal: principal.clone(), ..self.databases.client.clone() },
        );
        self.identity =
            Identity::new(&self.node_context.security.lease, principal, self.identity.is_forwarded());
    }

    /// Returns whether authentication was enabled after this client connected without a password check.
    pub(crate) fn needs_login(&self, settings: &TransactionSettings) -> bool {
        let is_unauthorized = |failure: Failure| failure.code == codes::UNAUTHORIZED;
        self.deferred_auth.is_some() && self.security_context(settings).is_err_and(is_unauthorized)
    }

    /// Logs in with the credentials sent while authentication was disabled.
    pub(crate) async fn deferred_login(&mut self) -> Result<(), Failure> {
        match self.deferred_auth.clone() {
            Some(auth) => Box::pin(self.authenticate(auth)).await,
            None => Ok(()),
        }
    }

    pub(crate) fn set_impersonated(&mut self, user: Option<&str>) {
        // The name is not checked yet, and may be long.
        self.impersonated = user.map(|name| format!("{name:.256}"));
    }

    fn actor(&self) -> Actor<'_> {
        Actor::new(self.identity.principal().name(), self.info.peer)
            .impersonating(self.impersonated.as_deref())
    }

    /// Audits a finished transaction's commands, unless it definitely did not commit.
    pub(crate) fn audit_changes<T>(&self, outcome: &Result<T, Failure>) {
        if outcome.as_ref().err().is_none_or(|failure| failure.code == codes::COMMIT_FAILED) {
            for change in self.registration.transaction_handle().take_changes() {
                self.node_context.security.audit.record_change(self.actor(), &change);
            }
        }
    }

    /// Audits a failure if it is a security rejection of this user.
    pub(crate) fn record_rejection(&self, failure: &Failure) {
        if failures::is_security_failure(failure) {
            self.node_context.security.audit.record(Event::Forbidden, self.actor(), &failure.message);
        }
    }

    /// Delays a statement while its user exceeds its CPU share.
    pub(crate) async fn throttle(&self, database: &SessionDatabase) -> Result<(), Failure> {
        let Some(start) = database.scheduler.start_time() else { return Ok(()) };
        self.interrupt.guard(Box::pin(tokio::time::sleep_until(start.into()))).await
    }

    /// Rejects new work if the client must reauthenticate, or if the node has failed, is stopping or is not a
    /// cluster member.
    pub(crate) fn check_available(&self) -> Result<(), Failure> {
        if let Some(reason) = self.node_context.lifecycle.failure() {
            return Err(match self.identity.principal() {
                Principal::Embedded => failures::embedded_failed(&reason),
                _ => failures::server_failed(&reason),
            });
        }
        if self.node_context.is_stopping() && self.info.forwarded_by.is_none() {
            return Err(failures::stopping());
        }
        self.identity.check_login()?;
        check_member(&self.node_context)
    }

    /// Returns the plan of a statement in its database. The user needs ACCESS first: compiling fills the plan cache of
    /// the database, and its errors describe the schema.
    pub(super) async fn prepare(
        &self,
        settings: &TransactionSettings,
        query: &Arc<str>,
        parameters: &Arc<Map>,
    ) -> Result<Arc<Prepared>, Failure> {
        self.authorize(|| self.security_context(settings)).await?;
        self.plan_in(&settings.database, settings, query, parameters).await
    }

    /// Returns a plan that identifies the statement's target database, and whether it was compiled in the
    /// database from `settings`. A user without ACCESS there may still send USE or a command, so the query is
    /// then compiled in `system`.
    pub(super) async fn prepare_for_routing(
        &self,
        settings: &TransactionSettings,
        query: &Arc<str>,
        parameters: &Arc<Map>,
    ) -> Result<(Arc<Prepared>, bool), Failure> {
        if self.security_context(settings).is_ok() {
            return Ok((self.plan_in(&settings.database, settings, query, parameters).await?, true));
        }
        let compiled = Box::pin(self.plan_in(self.node_context.system(), settings, query, parameters)).await;
        let needs_access = match &compiled {
            // In a composite database, USE names a constituent and does not move the statement.
            Ok(prepared) => settings.database.is_composite() && !changes_system(&prepared.plan),
            // The statement may be invalid only in `system`.
            Err(failure) => failure.code.starts_with("Neo.ClientError."),
        };
        if needs_access {
            return Ok((Box::pin(self.prepare(settings, query, parameters)).await?, true));
        }
        Ok((compiled?, false))
    }

    async fn plan_in(
        &self,
        database: &Database,
        settings: &TransactionSettings,
        query: &Arc<str>,
        parameters: &Arc<Map>,
    ) -> Result<Arc<Prepared>, Failure> {
        let plans = &database.plans;
        let cached =
            database.replica.with_published(|published| plans.cached(query, parameters, &published.view));
        if let Some(prepared) = cached {
            return Ok(prepared);
        }

        let published = database.published();
        let preparing =
            Box::pin(plans.prepare(query, parameters, &published.view, Some(&settings.database.memory)));
        self.interrupt.guard(preparing).await?.map_err(|error| from_compile_error(&error))
    }
}

/// Fails if this node is not a member of its cluster.
fn check_member(node_context: &NodeContext) -> Result<(), Failure> {
    node_context.not_a_member().map_or(Ok(()), |reason| Err(failures::not_a_member(&reason)))
}
