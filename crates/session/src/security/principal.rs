//! Who a client is.

use std::sync::Arc;

use samyama_exec::interface::security::ExternalUser;

/// Who a client is, as far as this node knows.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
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
    User(Arc<str>),
    /// Somebody for whom an identity provider vouches, to this node or to the member that forwards.
    External(Arc<ExternalUser>),
}

impl Principal {
    /// Returns the name of the client, which may be empty.
    pub fn name(&self) -> &str {
        match self {
            Principal::Nobody | Principal::Program => "",
            Principal::Claimed(name) | Principal::User(name) => name,
            Principal::External(user) => &user.name,
        }
    }
}
