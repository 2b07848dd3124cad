//! The user on whose behalf a statement runs. Every privilege that a plan requires is checked here.

use std::borrow::Cow;
use std::sync::Arc;

use samyama_graph::{Accounts, Graph, Requirement, Rights, View};

use crate::{ErrorKind, ExecError, Plan};

/// A user whom a token names. The database may know a user of the same name, or not.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct ExternalUser {
    pub name: Arc<str>,
    /// The roles that the user has because of the token. Sorted and unique.
    pub roles: Vec<Arc<str>>,
}

impl ExternalUser {
    pub fn new(name: Arc<str>, mut roles: Vec<Arc<str>>) -> Self {
        roles.sort_unstable();
        roles.dedup();
        Self { name, roles }
    }

    /// Returns all roles of the user: those in the database, and those of the token that exist. Returns None if
    /// the user may not log on, because the database has suspended the user, or because nothing gives a role.
    pub fn all_roles(&self, accounts: &Accounts) -> Option<Vec<Arc<str>>> {
        let account = accounts.user(&self.name);
        if account.is_some_and(|account| account.is_suspended) {
            return None;
        }
        let mut roles = account.map(|account| account.roles.clone()).unwrap_or_default();
        roles.extend(self.roles.iter().filter(|role| accounts.role(role).is_some()).cloned());
        roles.sort_unstable();
        roles.dedup();
        (account.is_some() || !roles.is_empty()).then_some(roles)
    }
}

/// The user of a statement, and what the user may do. The default may do everything.
#[derive(Clone, Debug, Default)]
pub struct SecurityContext {
    /// The name of the user. None if nobody has to log on.
    pub user: Option<Arc<str>>,
    /// What the user may do. None means everything.
    pub rights: Option<Arc<Rights>>,
    /// The user as the token says it. None if the user has not logged on with one.
    pub external: Option<Arc<ExternalUser>>,
    /// Whether the user may do nothing but choose a new password.
    pub must_change_password: bool,
}

impl SecurityContext {
    /// Returns a graph as the user may see it. Everything that a statement reads or returns comes from here.
    pub fn sees<'a>(&self, view: &'a View) -> Cow<'a, View> {
        match &self.rights {
            // Cores that count references to the same view wait for each other, so it is not cloned.
            Some(rights) if !rights.show_all_of(view) => Cow::Owned(view.seen_by(rights)),
            _ => Cow::Borrowed(view),
        }
    }

    /// Returns whether the user may see all of a graph.
    pub fn sees_all_of(&self, graph: &Graph) -> bool {
        self.rights.as_ref().is_none_or(|rights| rights.show_all_of(graph))
    }

    /// Checks that the user may run a plan.
    ///
    /// # Errors
    /// Says which privilege is missing.
    pub fn check(&self, plan: &Plan) -> Result<(), Forbidden> {
        if self.rights.is_none() {
            return Ok(());
        }
        let parts = plan
            .batched()
            .into_iter()
            .flat_map(|batched| batched.inner.as_deref().into_iter().chain([&*batched.outer]));
        parts.chain([plan]).flat_map(Plan::requirements).try_for_each(|requirement| self.demand(requirement))
    }

    /// Checks that the user may do something.
    ///
    /// # Errors
    /// Says which privilege is missing.
    pub fn demand(&self, requirement: &Requirement) -> Result<(), Forbidden> {
        match &self.rights {
            Some(rights) if !rights.allow(requirement) => {
                let Requirement { action, name } = requirement;
                let what =
                    if name.is_empty() { format!("`{action}`") } else { format!("`{action}` on `{name}`") };
                // Programs look for these words of Neo4j.
                let message = if action.ends_with("_index") || action.ends_with("_constraint") {
                    format!("Schema operation {what} is not allowed for user `{}`.", rights.user)
                } else {
                    format!("Permission denied: user `{}` has no privilege {what}.", rights.user)
                };
                Err(Forbidden(message))
            }
            _ => Ok(()),
        }
    }
}

/// A privilege is missing. The message says which.
#[derive(Clone, Debug)]
pub struct Forbidden(pub String);

impl Forbidden {
    pub const CODE: &str = "Neo.ClientError.Security.Forbidden";
    pub const GQL_STATUS: &str = "42NFF";
}

impl From<Forbidden> for ExecError {
    fn from(Forbidden(message): Forbidden) -> Self {
        let (code, gql_status) = (Forbidden::CODE, Forbidden::GQL_STATUS);
        ExecError { kind: ErrorKind::Query, code, gql_status, error_type: "", detail: "", message }
    }
}
