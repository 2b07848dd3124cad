//! Who the client of a session is, and whether it may begin anything.

use std::sync::Arc;
use std::time::Instant;

use samyama_api::{Auth, ConnectionInfo, Failure, RouteRequest, RoutingTable};
use samyama_graph::Map;
use samyama_replica::catalog::DEFAULT_DATABASE;

use super::databases::{Databases, SessionDatabase};
use super::options::TransactionSettings;
use super::security_context;
use crate::compile::plan_cache::Prepared;
use crate::failures::{self, of_compilation};
use crate::node::NodeContext;
use crate::node::interrupt::Interrupt;
use crate::node::sessions::SessionRegistration;
use crate::security::principal::Principal;
use crate::security::{Event, Identity, LoggedOn};

/// The part of a session that resolves and admits statements. It knows nothing of results, nor of how statements run.
pub struct ClientContext {
    pub(crate) node_context: Arc<NodeContext>,
    /// Finds the database of each transaction.
    pub(crate) databases: Databases,
    pub(crate) info: Arc<ConnectionInfo>,
    /// Who the client is.
    pub(crate) identity: Identity,
    /// What the client has sent to log on, if it was not checked because authentication is off.
    pub(crate) unchecked: Option<Auth>,
    /// Ends what the session is doing, from another task.
    pub(crate) interrupt: Arc<Interrupt>,
    /// The entry of this session in the registry.
    pub(crate) registration: SessionRegistration,
    /// When the last transaction ended that may have written something.
    pub(crate) written_at: Instant,
}

impl ClientContext {
    pub(crate) fn new(
        node_context: &Arc<NodeContext>,
        info: Arc<ConnectionInfo>,
        principal: Principal,
    ) -> Self {
        let interrupt = Arc::new(Interrupt::default());
        let registration = node_context.registry.enter(Arc::clone(&info), Arc::clone(&interrupt));
        Self {
            databases: Databases::new(Arc::clone(node_context), registration.own_transaction()),
            registration,
            node_context: Arc::clone(node_context),
            identity: Identity::new(principal, info.forwarded_by.is_some()),
            unchecked: None,
            info,
            interrupt,
            written_at: Instant::now(),
        }
    }

    pub(crate) async fn authenticate(&mut self, auth: Auth) -> Result<(), Failure> {
        self.become_client(Principal::Nobody.into());

        let logging_on = Box::pin(self.node_context.security.log_on(&auth, self.origin()));
        let logged_on = self.interrupt.guard(logging_on).await??;
        self.unchecked = matches!(logged_on.principal, Principal::Claimed(_)).then_some(auth);
        self.become_client(logged_on);
        Ok(())
    }

    pub(crate) async fn route(&mut self, request: RouteRequest) -> Result<RoutingTable, Failure> {
        check_member(&self.node_context)?;
        // A driver names the database of this answer in all transactions of its session.
        if request.database.is_none() && self.acting_user(request.impersonated_user.as_ref()).is_some() {
            Box::pin(self.catch_up_with_system(None)).await?;
        }
        let home = self.home_of_user(request.impersonated_user.as_ref());
        let name = request.database.or(home).unwrap_or_else(|| DEFAULT_DATABASE.into());
        self.wait_for_members(&name).await?;
        crate::admit::routing::table(&self.node_context, &request.routing, &name)
    }

    pub(crate) fn become_client(&mut self, logged_on: LoggedOn) {
        self.registration.note_user(logged_on.principal.name());
        self.identity.replace(logged_on);
    }

    /// Returns whether the client's password was not checked, and authentication has been switched on since.
    pub(crate) fn has_to_log_on(&self, settings: &TransactionSettings) -> bool {
        let is_unauthorized = |failure: Failure| failure.code == failures::UNAUTHORIZED;
        self.unchecked.is_some()
            && security_context(&self.node_context, &self.identity, settings).is_err_and(is_unauthorized)
    }

    /// Logs on with what the client has sent while authentication was off.
    pub(crate) async fn log_on_late(&mut self) -> Result<(), Failure> {
        match self.unchecked.clone() {
            Some(auth) => Box::pin(self.authenticate(auth)).await,
            None => Ok(()),
        }
    }

    /// Writes into the audit log that a statement was refused because its user has no privilege for it.
    pub(crate) fn note_refusal(&self, failure: &Failure) {
        if failure.code == failures::FORBIDDEN {
            let (user, address) = (self.identity.principal().name(), self.info.peer);
            self.node_context.security.audit.note(Event::Forbidden, user, address, &failure.message);
        }
    }

    /// Fails if nothing new may begin on this connection, because the client's token has expired, or because the
    /// node has failed, is stopping, or is not a member of its cluster.
    pub(crate) fn check_in(&self) -> Result<(), Failure> {
        if let Some(why) = self.node_context.lifecycle.failure() {
            return Err(match self.identity.principal() {
                Principal::Program => failures::embedded_failed(&why),
                _ => failures::server_failed(&why),
            });
        }
        if self.node_context.is_stopping() && self.info.forwarded_by.is_none() {
            return Err(failures::stopping());
        }
        if self.identity.has_expired() {
            return Err(failures::token_expired());
        }
        check_member(&self.node_context)
    }

    pub(crate) async fn prepare(
        &self,
        database: &SessionDatabase,
        query: &Arc<str>,
        parameters: &Arc<Map>,
    ) -> Result<Arc<Prepared>, Failure> {
        let plans = &database.plans;
        let remembered =
            database.replica.with_published(|published| plans.remembered(query, parameters, &published.view));
        if let Some(prepared) = remembered {
            return Ok(prepared);
        }
        let published = database.published();
        let preparing = Box::pin(plans.prepare(query, parameters, &published.view));
        self.interrupt.guard(preparing).await?.map_err(|error| of_compilation(&error))
    }
}

/// Fails if this node is not a member of its cluster.
fn check_member(node_context: &NodeContext) -> Result<(), Failure> {
    node_context.no_member().map_or(Ok(()), |why| Err(failures::no_member(&why)))
}
