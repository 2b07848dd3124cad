//! Who a client is.

use std::sync::Arc;

use samyama_exec::ExternalUser;
use samyama_graph::Rights;
use samyama_replica::catalog::{SYSTEM, SystemCatalog};
use serde::{Deserialize, Serialize};

/// Who a client is, as far as this node knows.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Principal {
    /// Nobody has logged on.
    #[default]
    Nobody,
    /// The program in which the database is embedded. It may do everything.
    Program,
    /// A client that did not have to prove who it is, because authentication is off. The name is what the client
    /// says, and may be empty.
    Claimed(Arc<str>),
    /// A user who has proved it, to this node or to the member that forwards.
    User(Arc<Logon>),
}

/// What a client has proved with a password or a token.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Logon {
    pub name: Arc<str>,
    /// The id and the session epoch that the user had then. None if only an identity provider knows the user.
    account: Option<(Arc<str>, u64)>,
    pub token: Option<TokenClaims>,
}

#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TokenClaims {
    pub user: Arc<ExternalUser>,
    /// When the token expires, in nanoseconds since the epoch.
    pub until_ns: i128,
}

impl Logon {
    pub fn new(catalog: &SystemCatalog, name: Arc<str>, token: Option<TokenClaims>) -> Self {
        let account = catalog.users.get(&name).map(|user| (Arc::clone(&user.id), user.session_epoch));
        Self { name, account, token }
    }

    pub fn external(&self) -> Option<&Arc<ExternalUser>> {
        self.token.as_ref().map(|token| &token.user)
    }

    /// Returns whether the name still stands for the user who logged on, and that user was not suspended or renamed since.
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
            Principal::Nobody | Principal::Program => "",
            Principal::Claimed(name) => name,
            Principal::User(user) => &user.name,
        }
    }

    /// Returns the rights of the user on `system`, which are none if the user is gone. Returns None if there is no user.
    pub fn system_rights(&self, catalog: &SystemCatalog) -> Option<Rights> {
        let user = self.user()?;
        Some(catalog.rights_or_empty(&user.name, user.external().map(Arc::as_ref), SYSTEM))
    }

    pub fn user(&self) -> Option<&Logon> {
        if let Principal::User(user) = self { Some(user) } else { None }
    }
}
