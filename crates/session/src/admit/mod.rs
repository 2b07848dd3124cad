//! Admission: turns a request into an executable statement.
//!
//! Only [`ClientContext::admit`] can construct an [`Admitted`] statement, and nothing else can be executed,
//! forwarded or submitted to the writer. Database selection, planning and authorization therefore happen in
//! one place. Admission does not modify the session. A caller that cannot wait polls it once and drops it
//! (`run/pipeline.rs`), so a fast path can skip waiting but never a check.

pub(crate) mod client;
pub(crate) mod databases;
pub mod options;
pub(crate) mod passwords;
pub(crate) mod resolve;
pub(crate) mod routing;

use std::sync::Arc;

use samyama_api::{Failure, TransactionOptions};
use samyama_bolt::limits::QUERY_BYTES_MAX;
use samyama_config::ReadLevel;
use samyama_exec::expression::map_bytes;
use samyama_exec::plan::Administration;
use samyama_exec::{Parameters, Plan, PlanKind, PlanMode, SecurityContext};
use samyama_graph::Map;
use samyama_memory::Reservation;
use samyama_replica::catalog::{DatabaseRecord, SYSTEM};
use samyama_replica::keys::user_scoped_key;

use self::client::ClientContext;
use self::options::TransactionSettings;
use crate::compile::plan_cache::Prepared;
use crate::database::Database;
use crate::failures;
use crate::limits::{OPEN_STATEMENT_BYTES, PLAN_BYTES_FREE};

/// A statement that may run.
#[derive(Clone)]
pub struct Admitted {
    pub prepared: Arc<Prepared>,
    pub query: Arc<str>,
    pub parameters: Arc<Map>,
    pub settings: Arc<TransactionSettings>,
    /// The user on whose behalf it runs.
    pub security: SecurityContext,
    /// The memory of its text, parameters, options and plan.
    pub charge: Arc<Reservation>,
    /// The database after USE, if only other members serve it. `settings` are then those of the session's.
    pub(crate) remote: Option<Arc<DatabaseRecord>>,
    /// The schema fingerprint before planning. Being private, it also prevents other modules from
    /// constructing this type.
    pub(crate) schema_fingerprint: u128,
}

/// The explicit transaction state that admission needs.
#[derive(Clone, Copy)]
pub struct TransactionScope<'a> {
    pub settings: &'a Arc<TransactionSettings>,
    pub options: &'a TransactionOptions,
    /// Whether it has run no statements and can still switch databases.
    pub is_unused: bool,
    /// Whether one of its statements changes users, privileges or databases.
    pub changes_system: bool,
}

/// How an admitted statement is executed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Execution {
    /// Only its plan is shown.
    Explain,
    OnComposite,
    /// Another member runs it.
    Proxied,
    /// `CALL { } IN TRANSACTIONS`.
    InBatches,
    Read,
    /// It changes nodes and relationships.
    Write,
    /// It changes something on which the admission of later statements depends: indexes, constraints, users,
    /// privileges or databases.
    Command,
}

impl ClientContext {
    /// Returns the session's privileges under these settings.
    pub(crate) fn security_context(
        &self,
        settings: &TransactionSettings,
    ) -> Result<SecurityContext, Failure> {
        let database = &settings.database;
        let security = self.identity.security_context(&database.name, settings.impersonated.as_ref())?;
        // An open transaction can outlive its database. The database's DENY rules are then gone, and its name
        // may have been reused.
        let exists = || {
            self.node_context
                .catalog()
                .databases
                .get(&database.name)
                .is_some_and(|record| Database::is(database, record))
        };
        if security.user.is_none() || security.is_on_system || exists() {
            Ok(security)
        } else {
            Err(databases::closed(&database.name))
        }
    }

    /// Runs an authorization check. This node may not have applied a recent GRANT or password change, so
    /// after a rejection it catches up with the leader and checks again.
    pub(crate) async fn authorize<T>(&self, check: impl Fn() -> Result<T, Failure>) -> Result<T, Failure> {
        match check() {
            Err(rejection) if failures::is_security_failure(&rejection) => {
                let catching_up = Box::pin(
                    self.node_context.security.lease.catch_up(self.node_context.settings.read_timeout),
                );
                if self.interrupt.guard(catching_up).await? { check() } else { Err(rejection) }
            }
            checked => checked,
        }
    }

    /// Returns the current privileges of a statement's user. A read calls this once it has its view: the
    /// statement may have been admitted before this node had applied a REVOKE, and must not see newer data
    /// with the older privileges.
    pub(crate) fn current_security(&self, admitted: &Admitted) -> Result<SecurityContext, Failure> {
        let security = self.security_context(&admitted.settings)?;
        security.check(&admitted.prepared.plan).map_err(|error| failures::from_exec_error(&error, false))?;
        Ok(security)
    }

    /// Admits the statement of a RUN. `options` is set for an auto-commit statement, and None inside a
    /// transaction.
    ///
    /// Returns the statement, and the options of its transaction with the name of the database that was chosen.
    /// Inside a transaction these are None, unless this is the first statement and it names another database.
    pub(crate) async fn admit(
        &self,
        query: &Arc<str>,
        parameters: &Arc<Map>,
        options: Option<&TransactionOptions>,
        open: Option<TransactionScope<'_>>,
    ) -> Result<(Admitted, Option<TransactionOptions>), Failure> {
        if query.len() > QUERY_BYTES_MAX {
            let message = format!("The query has {} bytes; {QUERY_BYTES_MAX} is the limit.", query.len());
            return Err(failures::invalid(message));
        }
        // Read before the database is resolved, because the lease may be renewed in between.
        let (is_catalog_current, mut remote) = (self.node_context.security.lease.is_catalog_current(), None);
        let requested = options.filter(|_| open.is_none());
        let (mut settings, mut options) = match (open, requested) {
            (Some(open), _) => (Arc::clone(open.settings), None),
            (None, Some(options)) => {
                self.check_available()?;
                let (settings, options) = self.settings(options.clone(), false).await?;
                (settings, Some(options))
            }
            (None, None) => return Err(failures::invalid("There is no open transaction.")),
        };
        if self.needs_login(&settings) {
            return Err(failures::not_logged_in());
        }
        let bytes = query.len() + map_bytes(parameters) + requested.map_or(0, options::memory_bytes);
        let mut charge = settings.database.charge(bytes)?;
        self.throttle(&settings.database).await?;
        let mut schema_fingerprint = settings.database.schema_fingerprint();
        let (mut prepared, mut is_final) = self.prepare_for_routing(&settings, query, parameters).await?;
        // A stale read may have resolved an outdated home database, and only the plan reveals that this is a
        // write.
        if let Some(requested) = requested
            && settings.unnamed
            && settings.level.allows_stale_data()
            && prepared.plan.kind() != PlanKind::Read
            && self.acting_user(settings.impersonated.as_ref()).is_some()
        {
            let (current, resolved) = Box::pin(self.settings(requested.clone(), true)).await?;
            (settings, options) = (current, Some(resolved));
            (prepared, is_final) = Box::pin(self.prepare_for_routing(&settings, query, parameters)).await?;
        }
        // The forwarding member already chose the database and will look for the outcome in its log. A USE
        // alias may have been retargeted since.
        if !self.identity.is_forwarded() {
            if let Some(alias) = graph_names(&prepared.plan).find(|name| self.is_alias(name)) {
                Box::pin(self.refresh_alias(alias, &settings, open)).await?;
            }
            let named = self.named_database(&prepared, &settings);
            remote = named.as_ref().and_then(|name| databases::remote_record(&self.node_context, name));
            if let Some(name) = named.filter(|_| remote.is_none()) {
                let (retargeted, resolved) =
                    Box::pin(self.settings_in(name, &settings, options, open)).await?;
                (settings, options, is_final) = (retargeted, Some(resolved), false);
            }
        }
        if !is_final && remote.is_none() {
            schema_fingerprint = settings.database.schema_fingerprint();
            prepared = Box::pin(self.prepare(&settings, query, parameters)).await?;
        }
        if !self.identity.is_forwarded() && remote.is_none() {
            self.check_graphs(&prepared, &settings)?;
        }
        if prepared.plan.reads_system() || changes_system(&prepared.plan) {
            Box::pin(self.wait_for_system(&prepared.plan, &settings)).await?;
        }
        let checked = self.authorize(|| match &remote {
            Some(record) => check_parameter_names(parameters)
                .and_then(|()| self.check_proxied(record, &prepared, &settings)),
            None => check(&prepared, parameters, &settings, self),
        });
        let security = checked.await?;
        // An open result keeps its plan after the cache has dropped it.
        if open.is_some() || prepared.memory_bytes > PLAN_BYTES_FREE {
            drop(charge);
            charge = settings.database.charge(bytes + prepared.memory_bytes + OPEN_STATEMENT_BYTES)?;
        }
        // An administrator must be able to find and terminate transactions while this replica lags.
        if open.is_none() && prepared.plan.is_node_local() && !settings.has_explicit_level() {
            Arc::make_mut(&mut settings).level = ReadLevel::Stale;
        }
        let is_stale_read = prepared.plan.kind() == PlanKind::Read && settings.level.allows_stale_data();
        if !is_catalog_current && !is_stale_read && prepared.plan.mode() != PlanMode::Explain {
            Box::pin(self.require_running(&settings.database)).await?;
        }
        let charge = Arc::new(charge);
        let (query, parameters) = (Arc::clone(query), Arc::clone(parameters));
        let mut admitted =
            Admitted { prepared, query, parameters, settings, security, charge, remote, schema_fingerprint };
        if admitted.remote.is_none() {
            admitted.check_history_request(open.is_some())?;
        }
        if changes_system(&admitted.prepared.plan) && !self.identity.is_forwarded() {
            admitted = self.interrupt.guard(Box::pin(self.hash_passwords(admitted))).await??;
        }
        Ok((admitted, options))
    }

    /// Replans a statement if the replica applied a schema change after admission. Without a new index, the
    /// old plan could scan a label for every row. Returns whether it was replanned.
    pub(crate) async fn replan(&self, admitted: &mut Admitted) -> Result<bool, Failure> {
        let Admitted { prepared, query, parameters, settings, schema_fingerprint, .. } = admitted;
        let current = settings.database.schema_fingerprint();
        let is_outdated = std::mem::replace(schema_fingerprint, current) != current
            && prepared.plan.kind() != PlanKind::Schema
            && !changes_system(&prepared.plan);
        if is_outdated {
            let replanned = Box::pin(self.prepare(settings, query, parameters)).await?;
            check(&replanned, parameters, settings, self)?;
            *prepared = replanned;
        }
        Ok(is_outdated)
    }

    /// Waits until `system` is recent enough on this node for a plan that reads or changes it.
    async fn wait_for_system(&self, plan: &Plan, settings: &TransactionSettings) -> Result<(), Failure> {
        if plan.reads_system() && !settings.level.allows_stale_data() {
            self.catch_up_with_system(None).await?;
        }
        let initialized = self.node_context.wait_until_initialized(self.node_context.settings.read_timeout);
        if self.interrupt.guard(initialized).await? { Ok(()) } else { Err(failures::not_initialized()) }
    }
}

/// Checks that a statement has all its parameters, and that its transaction and its user may run it.
fn check(
    prepared: &Prepared,
    parameters: &Arc<Map>,
    settings: &TransactionSettings,
    client: &ClientContext,
) -> Result<SecurityContext, Failure> {
    let (plan, identity) = (&prepared.plan, &client.identity);

    // A keyed write may already be committed. The writer replays its result or rejects it.
    let has_key = settings.client_key.is_some() || settings.forward.is_some();
    let writes = plan.kind() != PlanKind::Read && plan.mode() != PlanMode::Explain;
    if writes && client.node_context.settings.is_read_only {
        return Err(failures::opened_read_only());
    }
    if writes
        && !has_key
        && let options = settings.database.replica.write_options()
        && options.is_read_only
        && !options.may_be_closed
    {
        return Err(failures::read_only_database(Some(&settings.database.name)));
    }
    let missing: Vec<Arc<str>> =
        plan.parameters().iter().filter(|name| !parameters.contains_key(name)).cloned().collect();
    if !missing.is_empty() && plan.mode() != PlanMode::Explain {
        return Err(failures::parameter_missing(&missing));
    }
    if writes && settings.read_only {
        return Err(failures::write_in_read_mode());
    }
    if !identity.is_forwarded() && !settings.is_subquery {
        check_parameter_names(parameters)?;
    }
    let mut security = client.security_context(settings)?;
    let rejected = |error| failures::from_exec_error(&error, false);
    let command = plan.administration().filter(|_| plan.mode() != PlanMode::Explain);
    if security.must_change_password && command.is_none_or(|command| command.old_password.is_none()) {
        return Err(failures::credentials_expired());
    }
    if command.is_some() && settings.impersonated.is_some() {
        return Err(failures::command_under_impersonation());
    }
    // START and STOP are privileges on the database that the command names. DBMS privileges are the same for
    // all databases.
    if let (Some(Administration { database: Some(name), .. }), Some(_)) = (command, &security.user) {
        let name = name.constant_string(&prepared.bind(parameters), "name").map_err(rejected)?.to_lowercase();
        security = identity.administration_context(&name.into())?;
    }
    security.check(plan).map_err(rejected)?;
    if command.is_some() {
        // The procedure of a command needs the graph of `system`. The client chooses only its arguments, which are constants.
        (security.rights, security.is_on_system) = (None, false);
    }
    Ok(security)
}

fn check_parameter_names(parameters: &Map) -> Result<(), Failure> {
    if parameters.iter().any(|(name, _)| is_from_session(name)) {
        return Err(failures::invalid("A parameter name must not begin with U+0000."));
    }
    Ok(())
}

/// Returns the names in a statement's USE clauses.
fn graph_names(plan: &Plan) -> impl Iterator<Item = &Arc<str>> {
    plan.database().into_iter().chain(plan.graphs().iter().map(|graph| &graph.name))
}

/// Returns whether a parameter was added by a session, and not by a client.
pub fn is_from_session(name: &str) -> bool {
    name.starts_with('\0')
}

/// Returns whether a plan changes users, roles, privileges or databases.
pub fn changes_system(plan: &Plan) -> bool {
    plan.administration().is_some()
}

impl Admitted {
    pub(crate) fn execution(&self) -> Execution {
        let plan = &self.prepared.plan;
        match plan.kind() {
            _ if self.remote.is_some() => Execution::Proxied,
            _ if plan.mode() == PlanMode::Explain => Execution::Explain,
            _ if self.settings.database.is_composite() => Execution::OnComposite,
            _ if plan.is_batched() => Execution::InBatches,
            PlanKind::Read => Execution::Read,
            PlanKind::Write | PlanKind::ReadWrite => Execution::Write,
            PlanKind::Schema => Execution::Command,
        }
    }

    /// Only a read on a single standard database can make a history request.
    fn check_history_request(&self, is_in_transaction: bool) -> Result<(), Failure> {
        let TransactionSettings { history: Some(request), database, read_only, .. } = &*self.settings else {
            return Ok(());
        };
        if database.is_composite() || *database.name == *SYSTEM || self.prepared.plan.reads_system() {
            Err(request.rejection("a statement on a single standard database"))
        } else if !matches!(self.execution(), Execution::Read | Execution::Explain)
            || (is_in_transaction && !read_only)
        {
            Err(request.rejection("a transaction with the access mode READ, or a single read-only statement"))
        } else {
            Ok(())
        }
    }

    /// Returns the user-scoped idempotency key, as stored in the log.
    pub(crate) fn user_scoped_key(&self) -> Option<Arc<str>> {
        let key = self.settings.client_key.as_ref()?;
        Some(user_scoped_key(self.security.user_id.as_deref(), key))
    }

    /// Replaces the query and parameters with redacted versions.
    pub(crate) fn without_passwords(self, query: String, parameters: Parameters) -> Self {
        Self {
            prepared: Arc::new(self.prepared.with_literals(parameters.literals)),
            query: query.into(),
            parameters: parameters.named,
            ..self
        }
    }
}
