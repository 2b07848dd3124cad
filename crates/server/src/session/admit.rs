//! Decides whether a statement may run.
//!
//! Only this module can make an [`Admitted`] statement, and nothing else can be run, relayed or handed to the
//! lane. So whatever has to hold for every statement is checked here and nowhere else.

use std::sync::Arc;

use samyama_bolt::Failure;
use samyama_exec::plan::{CURRENT_PASSWORD, Operator};
use samyama_exec::{Parameters, Plan, PlanKind, PlanMode};
use samyama_graph::Map;

use super::BoltSession;
use super::options::Terms;
use crate::failures;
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

    /// Admits a statement that passes [`check`].
    pub(super) async fn admit(
        &self,
        prepared: Arc<Prepared>,
        (query, parameters): (Arc<str>, Arc<Map>),
        terms: Arc<Terms>,
    ) -> Result<Admitted, Failure> {
        let checked = self.authorize(|| check(&prepared, &parameters, &terms, &self.identity, &self.process));
        let authority = checked.await?;
        Ok(Admitted { prepared, query, parameters, terms, authority, _private: () })
    }
}

/// Does the same as [`BoltSession::admit`], but never waits. Returns None if the statement is refused.
pub fn admit_now(
    prepared: Arc<Prepared>,
    (query, parameters): (Arc<str>, Arc<Map>),
    terms: Arc<Terms>,
    identity: &Identity,
    process: &Process,
) -> Option<Admitted> {
    let authority = check(&prepared, &parameters, &terms, identity, process).ok()?;
    Some(Admitted { prepared, query, parameters, terms, authority, _private: () })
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
    if plan.kind() != PlanKind::Read && terms.database.is_read_only() {
        return Err(failures::read_only_database(&terms.database.name));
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
