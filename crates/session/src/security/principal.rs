//! The identity of a client.

use std::sync::Arc;

use samyama_exec::ExternalUser;
use samyama_graph::Rights;
use samyama_replica::catalog::{SYSTEM, SystemCatalog};
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Principal {
    /// Not logged in.
    #[default]
    Unauthenticated,
    /// The embedding application, which has all privileges.
    Embedded,
    /// A client accepted while authentication is disabled. The name is unverified and may be empty.
    Claimed(Arc<str>),
    /// A user authenticated by this node or a forwarding member.
    User(Arc<Login>),
}

/// An identity established by a password or token.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Login {
    pub name: Arc<str>,
    /// The user id and session epoch at login. None for a user known only to the identity provider.
    account: Option<(Arc<str>, u64)>,
    pub token: Option<TokenClaims>,
}

#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TokenClaims {
    pub user: Arc<ExternalUser>,
    /// When the token expires, in nanoseconds since the epoch.
    pub until_ns: i128,
}

impl Login {
    pub fn new(catalog: &SystemCatalog, name: Arc<str>, token: Option<TokenClaims>) -> Self {
        let account = catalog.users.get(&name).map(|user| (Arc::clone(&user.id), user.session_epoch));
        Self { name, account, token }
    }

    pub fn external(&self) -> Option<&Arc<ExternalUser>> {
        self.token.as_ref().map(|token| &token.user)
    }

    /// Returns whether the name still refers to the same user, who has not been suspended or renamed since
    /// login.
    pub fn is_current(&self, catalog: &SystemCatalog) -> bool {
        match (catalog.users.get(&self.name), &self.account) {
            (Some(user), Some((id, epoch))) => user.id == *id && user.session_epoch == *epoch,
            (user, account) => user.is_none() && account.is_none(),
        }
    }

    /// Returns whether the user is active under another name.
    pub fn is_renamed(&self, catalog: &SystemCatalog) -> bool {
        let Some((id, _)) = &self.account else { return false };
        catalog.users.iter().any(|(name, user)| user.id == *id && *name != self.name && !user.is_suspended)
    }
}

impl Principal {
    /// Returns the name of the client, which may be empty.
    pub fn name(&self) -> &str {
        match self {
            Principal::Unauthenticated | Principal::Embedded => "",
            Principal::Claimed(name) => name,
            Principal::User(user) => &user.name,
        }
    }

    /// Returns the user's privileges on `system`, which are empty for a removed user. Returns None if there
    /// is no user.
    pub fn system_rights(&self, catalog: &SystemCatalog) -> Option<Rights> {
        let user = self.user()?;
        Some(catalog.rights_or_empty(&user.name, user.external().map(Arc::as_ref), SYSTEM))
    }

    pub fn user(&self) -> Option<&Login> {
        if let Principal::User(user) = self { Some(user) } else { None }
    }
}
