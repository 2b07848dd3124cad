//! Leads from a request to a statement that may run.
//!
//! Only [`BoltSession::admit`] can make an [`Admitted`] statement, and nothing else can be run, relayed or handed
//! to the lane. So every decision about a statement is made there and nowhere else: its database, its plan, and
//! whether its user may run it. The function changes nothing in the session. A caller that must not wait polls it
//! once and drops it (`ahead.rs`), so a fast path can skip waiting, but never a decision.

use std::sync::Arc;

use samyama_bolt::{Failure, TransactionOptions};
use samyama_exec::plan::{CURRENT_PASSWORD, Operator};
use samyama_exec::{Parameters, Plan, PlanKind, PlanMode};
use samyama_graph::Map;

use super::BoltSession;
use super::options::Terms;
use crate::databases::is_system;
use crate::failures;
use crate::keys::owned_key;
use crate::limits::QUERY_BYTES_MAX;
use crate::plan_cache::Prepared;
use crate::process::Process;
use crate::security::{Authority, Clearance, Identity, Place};

/// A statement that may run.
#[derive(Clone)]
pub struct Admitted {
    pub prepared: Arc<Prepared>,
    pub query: Arc<str>,
    pub parameters: Arc<Map>,
    /// The terms of its transaction.
    pub terms: Arc<Terms>,
    /// The user on whose behalf it runs.
    pub authority: Authority,
    /// Prevents other modules from constructing this type.
    _private: (),
}

/// How an admitted statement is executed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Execution {
    /// Only its plan is shown.
    Explain,
    OnComposite,
    /// `CALL { } IN TRANSACTIONS`.
    InBatches,
    Read,
    /// It changes nodes and relationships.
    Write,
    /// It changes something on which the admission of later statements depends: indexes, constraints, users,
    /// privileges or databases.
    Command,
}

/// Returns what a session may do under these terms.
pub fn clearance(process: &Process, identity: &Identity, terms: &Terms) -> Result<Clearance, Failure> {
    let home = process.home();
    let (database, is_first) = (&terms.database.name, terms.database.name == home.name);
    home.shared.with_published(|published| {
        let place = Place { database, is_first, all: published.view.databases() };
        let accounts = published.view.accounts();
        identity.clearance(&process.security, accounts, place, terms.impersonated.as_ref())
    })
}

impl BoltSession {
    /// Runs a check of what the user may do. This node may not have applied a change yet that allows it, such as a
    /// GRANT or a new password. So after a refusal it catches up with the leader, and checks once more.
    pub(super) async fn authorize<T>(&self, check: impl Fn() -> Result<T, Failure>) -> Result<T, Failure> {
        match check() {
            Err(refusal)
                if [failures::FORBIDDEN, failures::CREDENTIALS_EXPIRED].contains(&&*refusal.code) =>
            {
                let catching_up = Box::pin(self.process.home().catch_up(self.process.settings.read_timeout));
                if self.interrupt.guard(catching_up).await? { check() } else { Err(refusal) }
            }
            checked => checked,
        }
    }

    /// Returns what the user of a statement may do now. A read calls this once it has its view: the statement may have
    /// been admitted before this node had applied a REVOKE, and must not see newer data with the older privileges.
    pub(super) fn authority_now(&self, admitted: &Admitted) -> Result<Authority, Failure> {
        let authority = clearance(&self.process, &self.identity, &admitted.terms)?.authority;
        authority.check(&admitted.prepared.plan)?;
        Ok(authority)
    }

    /// Admits the statement of a RUN. `options` are those of an auto-commit statement, and None inside a
    /// transaction.
    ///
    /// Returns the statement, and the options of its transaction with the name of the database that was chosen.
    /// Inside a transaction these are None, unless this is the first statement and it names another database.
    pub(super) async fn admit(
        &self,
        query: &Arc<str>,
        parameters: &Arc<Map>,
        options: Option<&TransactionOptions>,
    ) -> Result<(Admitted, Option<TransactionOptions>), Failure> {
        if query.len() > QUERY_BYTES_MAX {
            let what = format!("The query has {} bytes; {QUERY_BYTES_MAX} are allowed.", query.len());
            return Err(failures::invalid(what));
        }
        let given = options.filter(|_| self.open.is_none());
        let (mut terms, mut options) = match (&self.open, given) {
            (Some(open), _) => (Arc::clone(&open.terms), None),
            (None, Some(options)) => {
                self.check_in()?;
                let (terms, options) = self.terms(options.clone(), false).await?;
                (terms, Some(options))
            }
            (None, None) => return Err(failures::invalid("There is no open transaction.")),
        };
        if self.has_to_log_on(&terms) {
            return Err(failures::not_logged_on());
        }
        let mut prepared = self.prepare(&terms.database, query, parameters).await?;
        // The home database of a stale read may be an old one. Only the plan tells that this statement is a write.
        if let Some(given) = given
            && terms.unnamed
            && terms.level.allows_stale_data()
            && prepared.plan.kind() != PlanKind::Read
            && self.acting_user(terms.impersonated.as_ref()).is_some()
        {
            let (current, with_name) = Box::pin(self.terms(given.clone(), true)).await?;
            (terms, options) = (current, Some(with_name));
            prepared = Box::pin(self.prepare(&terms.database, query, parameters)).await?;
        }
        // The member that relays a statement has chosen its database, and looks for the outcome in that database's log. An
        // alias after USE may have another target by now.
        if !self.identity.is_relayed() {
            if let Some(alias) = graph_names(&prepared.plan).find(|name| self.is_alias(name)) {
                Box::pin(self.refresh_alias(alias, &terms)).await?;
            }
            if let Some(name) = self.named_database(&prepared, &terms) {
                let (moved, with_name) = Box::pin(self.terms_in(name, &terms, options)).await?;
                (terms, options) = (moved, Some(with_name));
                prepared = Box::pin(self.prepare(&terms.database, query, parameters)).await?;
            }
            self.check_graphs(&prepared, &terms)?;
        }
        let checked = self.authorize(|| check(&prepared, parameters, &terms, &self.identity, &self.process));
        let authority = checked.await?;
        let (query, parameters) = (Arc::clone(query), Arc::clone(parameters));
        let mut admitted = Admitted { prepared, query, parameters, terms, authority, _private: () };
        if changes_accounts(&admitted.prepared.plan) {
            admitted = self.interrupt.guard(Box::pin(self.hash_passwords(admitted))).await??;
        }
        Ok((admitted, options))
    }
}

/// Checks that a statement has all its parameters, and that its transaction and its user may run it.
fn check(
    prepared: &Prepared,
    parameters: &Arc<Map>,
    terms: &Terms,
    identity: &Identity,
    process: &Process,
) -> Result<Authority, Failure> {
    let plan = &prepared.plan;
    if plan.kind() != PlanKind::Read && !changes_accounts(plan) && is_on_system(plan, terms) {
        return Err(failures::write_to_system());
    }
    // A write with a key may have been committed before. The lane answers it again, or refuses it.
    let has_key = terms.client_key.is_some() || terms.relay.is_some();
    if plan.kind() != PlanKind::Read && !has_key && terms.database.shared.is_read_only() {
        return Err(failures::read_only_database(Some(&terms.database.name)));
    }
    let missing: Vec<Arc<str>> =
        plan.parameters().iter().filter(|name| !parameters.contains_key(name)).cloned().collect();
    if !missing.is_empty() && plan.mode() != PlanMode::Explain {
        return Err(failures::parameter_missing(&missing));
    }
    if plan.kind() != PlanKind::Read && terms.read_only {
        return Err(failures::write_in_read_mode());
    }
    if !identity.is_relayed() && parameters.iter().any(|(name, _)| is_from_session(name)) {
        return Err(failures::invalid("The name of a parameter must not begin with the character 0."));
    }
    let Clearance { authority, must_change_password } = clearance(process, identity, terms)?;
    if must_change_password && !changes_own_password(prepared, parameters) {
        return Err(failures::credentials_expired());
    }
    authority.check(plan)?;
    if changes_accounts(plan) && !process.security.members_know_accounts() {
        return Err(failures::members_too_old());
    }
    Ok(authority)
}

/// Returns every name that a statement has after USE.
fn graph_names(plan: &Plan) -> impl Iterator<Item = &Arc<str>> {
    plan.database().into_iter().chain(plan.graphs().iter().map(|graph| &graph.name))
}

/// Returns whether a statement names the database `system` with USE, or has it from its transaction.
fn is_on_system(plan: &Plan, terms: &Terms) -> bool {
    is_system(plan.database().unwrap_or(&terms.default_database))
        || plan.graphs().iter().any(|graph| is_system(&graph.name))
}

/// Returns whether a parameter was added by a session, and not by a client.
pub fn is_from_session(name: &str) -> bool {
    name.starts_with('\0')
}

/// Returns whether a plan changes what all databases share: users, roles, privileges, and the list of databases.
pub fn changes_accounts(plan: &Plan) -> bool {
    matches!(plan.root().input, Operator::Administer(_))
}

/// Returns whether a statement is `ALTER CURRENT USER SET PASSWORD`.
fn changes_own_password(prepared: &Prepared, parameters: &Arc<Map>) -> bool {
    let given = Parameters { named: Arc::clone(parameters), literals: prepared.literals.to_vec() };
    let is_checked = parameters.contains_key(CURRENT_PASSWORD);
    changes_accounts(&prepared.plan)
        && (is_checked || !matches!(prepared.plan.current_password(&given), Ok(None)))
}

impl Admitted {
    pub(super) fn execution(&self) -> Execution {
        let plan = &self.prepared.plan;
        match plan.kind() {
            _ if plan.mode() == PlanMode::Explain => Execution::Explain,
            _ if self.terms.database.is_composite() && !changes_accounts(plan) => Execution::OnComposite,
            _ if plan.batched().is_some() => Execution::InBatches,
            PlanKind::Read => Execution::Read,
            PlanKind::Write | PlanKind::ReadWrite => Execution::Write,
            PlanKind::Schema => Execution::Command,
        }
    }

    /// Returns the idempotency key as the log knows it, which is together with its user.
    pub(super) fn owned_key(&self) -> Option<Arc<str>> {
        let key = self.terms.client_key.as_ref()?;
        Some(owned_key(self.authority.user.as_deref(), key))
    }

    /// Returns the same statement with another text and other parameters, which contain no passwords.
    pub(super) fn without_passwords(self, query: Option<String>, parameters: Parameters) -> Self {
        Self {
            prepared: Arc::new(self.prepared.with_literals(parameters.literals)),
            query: query.map_or(self.query, Arc::from),
            parameters: parameters.named,
            ..self
        }
    }
}
