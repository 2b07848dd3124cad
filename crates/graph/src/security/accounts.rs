//! The users and roles of a graph, as the log and the snapshots contain them.

use std::collections::BTreeMap;
use std::sync::{Arc, LazyLock};

use super::first_roles::first_roles;
use super::privilege::Privilege;
use crate::fingerprint::{Fact, FactHasher};

/// A user.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct User {
    /// The hash of the password in the PHC format (`$argon2id$...`). None if the user has no password and can
    /// only log on with a token.
    pub password: Option<Arc<str>>,
    /// Whether the user may do nothing but choose a new password.
    pub must_change_password: bool,
    /// Whether the user may not log on.
    pub is_suspended: bool,
    pub home_database: Option<Arc<str>>,
    /// The names of the user's roles, sorted and unique. `PUBLIC`, which every user has, is not listed.
    pub roles: Vec<Arc<str>>,
}

/// A role.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Role {
    /// Sorted and unique.
    pub privileges: Vec<Privilege>,
}

/// All users and roles. A new graph has no users, and the roles of [`first_roles`].
#[derive(Clone, Debug)]
pub struct Accounts {
    pub(crate) users: Arc<BTreeMap<Arc<str>, Arc<User>>>,
    pub(crate) roles: Arc<BTreeMap<Arc<str>, Arc<Role>>>,
    /// The sum of the hashes of all changes against the first users and roles. It is 0 for a new graph.
    fingerprint: u128,
}

/// Each statement creates an empty graph, so the first roles are built only once.
pub(crate) static FIRST: LazyLock<Accounts> = LazyLock::new(|| {
    let roles = first_roles().map(|(name, role)| (name, Arc::new(role))).collect();
    Accounts { users: Arc::default(), roles: Arc::new(roles), fingerprint: 0 }
});

impl Default for Accounts {
    fn default() -> Self {
        FIRST.clone()
    }
}

impl Accounts {
    /// The role that every user has.
    pub const PUBLIC: &'static str = "PUBLIC";

    pub fn user(&self, name: &str) -> Option<&Arc<User>> {
        self.users.get(name)
    }

    pub fn role(&self, name: &str) -> Option<&Arc<Role>> {
        self.roles.get(name)
    }

    /// Yields all users, by name.
    pub fn users(&self) -> impl Iterator<Item = (&Arc<str>, &Arc<User>)> {
        self.users.iter()
    }

    /// Yields all roles, by name.
    pub fn roles(&self) -> impl Iterator<Item = (&Arc<str>, &Arc<Role>)> {
        self.roles.iter()
    }

    /// Returns a number that differs between different users and roles. What was worked out from them can be
    /// used as long as it is the same.
    pub fn fingerprint(&self) -> u128 {
        self.fingerprint
    }

    /// Creates, replaces or (with None) removes a user.
    pub(crate) fn set_user(&mut self, name: &Arc<str>, user: Option<&Arc<User>>) {
        let before = match user {
            Some(user) => Arc::make_mut(&mut self.users).insert(Arc::clone(name), Arc::clone(user)),
            None => Arc::make_mut(&mut self.users).remove(name),
        };
        self.note(before.map(|user| user_fact(name, &user)), user.map(|user| user_fact(name, user)));
    }

    /// Creates, replaces or (with None) removes a role.
    pub(crate) fn set_role(&mut self, name: &Arc<str>, role: Option<&Arc<Role>>) {
        let before = match role {
            Some(role) => Arc::make_mut(&mut self.roles).insert(Arc::clone(name), Arc::clone(role)),
            None => Arc::make_mut(&mut self.roles).remove(name),
        };
        self.note(before.map(|role| role_fact(name, &role)), role.map(|role| role_fact(name, role)));
    }

    fn note(&mut self, before: Option<u128>, after: Option<u128>) {
        let change = after.unwrap_or(0).wrapping_sub(before.unwrap_or(0));
        self.fingerprint = self.fingerprint.wrapping_add(change);
    }

    /// Computes the fingerprint again from the users and roles, to check it.
    pub(crate) fn recomputed_fingerprint(&self) -> u128 {
        let users = self.users.iter().map(|(name, user)| user_fact(name, user));
        let roles = self.roles.iter().map(|(name, role)| role_fact(name, role));
        let first = FIRST.roles.iter().map(|(name, role)| role_fact(name, role)).fold(0, u128::wrapping_add);
        users.chain(roles).fold(0, u128::wrapping_add).wrapping_sub(first)
    }
}

fn user_fact(name: &str, user: &User) -> u128 {
    let mut hasher = FactHasher::new(Fact::User);
    hasher.bytes(name.as_bytes()).bytes(user.password.as_deref().unwrap_or_default().as_bytes());
    hasher.word(u64::from(user.must_change_password)).word(u64::from(user.is_suspended));
    hasher.bytes(user.home_database.as_deref().unwrap_or_default().as_bytes());
    user.roles.iter().fold(&mut hasher, |hasher, role| hasher.bytes(role.as_bytes())).finish()
}

fn role_fact(name: &str, role: &Role) -> u128 {
    let mut hasher = FactHasher::new(Fact::Role);
    hasher.bytes(name.as_bytes());
    for privilege in &role.privileges {
        hasher.word(u64::from(privilege.is_denied));
        for text in [&privilege.action, &privilege.resource, &privilege.graph, &privilege.segment] {
            hasher.bytes(text.as_bytes());
        }
    }
    hasher.finish()
}
