//! The user on whose behalf a statement runs. Every privilege that a plan requires is checked here.

use std::borrow::Cow;
use std::fmt::Debug;
use std::sync::Arc;

use samyama_api::{codes, gql};
use samyama_graph::{Graph, ReadScope, Requirement, Rights, View};
use serde::{Deserialize, Serialize};

use crate::{ExecError, Plan};

/// A user identified by a token, who need not exist in the database.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ExternalUser {
    pub name: Arc<str>,
    /// Roles granted by the token, sorted and unique.
    pub roles: Vec<Arc<str>>,
}

impl ExternalUser {
    pub fn new(name: Arc<str>, mut roles: Vec<Arc<str>>) -> Self {
        roles.sort_unstable();
        roles.dedup();
        Self { name, roles }
    }
}

/// A statement's authorization decision, rechecked at start and at commit.
pub trait Authorization: Debug + Send + Sync {
    /// `head` is the graph on which the writer is about to commit. In `system` it may have changes that are not applied yet.
    ///
    /// # Errors
    /// The user was dropped or lost a privilege, or this node can no longer verify that.
    fn check(&self, head: Option<&Graph>) -> Result<(), ExecError>;
}

/// A statement's user and privileges. The default is unrestricted.
#[derive(Clone, Debug, Default)]
pub struct SecurityContext {
    /// None if authentication is disabled.
    pub user: Option<Arc<str>>,
    /// Distinguishes users that were dropped and recreated with the same name. None if authentication is
    /// disabled.
    pub user_id: Option<Arc<str>>,
    /// None if the rights cannot be revoked.
    pub authorization: Option<Arc<dyn Authorization>>,
    /// The user's privileges. None means unrestricted.
    pub rights: Option<Arc<Rights>>,
    /// The identity from the token, for token logins.
    pub external: Option<Arc<ExternalUser>>,
    /// Whether the user is restricted to changing the password.
    pub must_change_password: bool,
    /// Whether the database is `system`, whose graph only administration commands may use. `rights` then hide all of it.
    pub is_on_system: bool,
    /// Whether an earlier statement in this read transaction saw a filtered graph.
    pub was_restricted: bool,
    /// Whether the read scope changed during this read transaction.
    pub has_scope_changed: bool,
}

impl SecurityContext {
    /// Returns the graph filtered by the user's privileges. All of a statement's reads use it.
    pub fn visible_view<'a>(&self, view: &'a View) -> Cow<'a, View> {
        match &self.rights {
            // Avoid cloning the view, because its reference count would be contended.
            Some(rights) if !rights.can_read_all(view) => Cow::Owned(view.restricted_to(rights)),
            _ => Cow::Borrowed(view),
        }
    }

    /// Returns whether the user has any privilege to change this graph with a query.
    pub fn may_change_graph(&self) -> bool {
        !self.is_on_system && self.rights.as_ref().is_none_or(|rights| rights.may_change())
    }

    /// Returns whether the user could change all data anyway, and so gains nothing by blocking its writers.
    pub fn may_block_indefinitely(&self) -> bool {
        !self.is_on_system && self.rights.as_ref().is_none_or(|rights| rights.may_change_all())
    }

    pub fn can_read_all(&self, graph: &Graph) -> bool {
        self.rights.as_ref().is_none_or(|rights| rights.can_read_all(graph))
    }

    /// Returns the scope to store with a result that outlives its statement, for comparison on reuse.
    pub fn read_scope(&self) -> ReadScope {
        self.rights.as_ref().map_or(ReadScope::Everything, |rights| rights.read_scope())
    }

    /// Like [`Self::read_scope`] for a result of inner queries, whose requirements are not in the plan.
    pub fn exact_scope(&self) -> ReadScope {
        self.rights.as_deref().map_or(ReadScope::Everything, ReadScope::exact)
    }

    /// Checks that the user still has these privileges.
    ///
    /// # Errors
    /// See [`Authorization::check`].
    pub fn check_current(&self) -> Result<(), ExecError> {
        self.authorization.as_ref().map_or(Ok(()), |authorization| authorization.check(None))
    }

    /// Checks that the user may run a plan.
    ///
    /// # Errors
    /// A privilege is missing, or the plan would use the graph of `system`.
    pub fn check(&self, plan: &Plan) -> Result<(), ExecError> {
        self.check_unless(plan, |_| false)
    }

    pub(crate) fn check_unless(
        &self,
        plan: &Plan,
        is_waived: impl Fn(&Requirement) -> bool,
    ) -> Result<(), ExecError> {
        if self.is_on_system && plan.uses_graph() {
            let message = "Nodes, relationships, indexes and constraints cannot be read or changed in the database `system`. \
                           Choose another database, for example with `USE neo4j`.";
            return Err(ExecError::database_error(codes::SEMANTIC_ERROR, gql::UNSUPPORTED_REQUEST, message));
        }
        if self.rights.is_none() {
            return Ok(());
        }
        let parts = plan
            .stages()
            .iter()
            .flat_map(|batched| batched.inner.as_deref().into_iter().chain([&*batched.outer]));
        let all = parts.chain([plan]).flat_map(Plan::requirements);
        all.filter(|requirement| !is_waived(requirement))
            .try_for_each(|requirement| self.require(requirement))
    }

    /// Checks for a required privilege.
    ///
    /// # Errors
    /// A privilege is missing. The message names it.
    pub fn require(&self, requirement: &Requirement) -> Result<(), ExecError> {
        match &self.rights {
            Some(rights) if !rights.allows(requirement) => {
                let (action, name) = (requirement.action.to_string(), &requirement.name);
                let what =
                    if name.is_empty() { format!("`{action}`") } else { format!("`{action}` on `{name}`") };
                // Clients match on Neo4j's wording.
                let message = if action.ends_with("_index") || action.ends_with("_constraint") {
                    format!("Schema operation {what} is not allowed for user `{}`.", rights.user)
                } else {
                    format!("Permission denied: user `{}` has no privilege {what}.", rights.user)
                };
                Err(ExecError::forbidden(message))
            }
            _ => Ok(()),
        }
    }

    /// Like [`Self::require`], but either privilege suffices unless one of them is denied.
    pub fn require_either(&self, both: [&Requirement; 2]) -> Result<(), ExecError> {
        let denied = both
            .into_iter()
            .find(|required| self.rights.as_ref().is_some_and(|rights| rights.denies(required)));
        denied.map_or_else(
            || self.require(both[0]).or_else(|_| self.require(both[1])),
            |required| self.require(required),
        )
    }
}
