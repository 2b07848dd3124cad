//! What one user may do with one database.

use std::fmt;
use std::sync::{Arc, Mutex, PoisonError};

use super::accounts::Accounts;
use super::actions::contains;
use super::privilege::{Privilege, Requirement};
use super::resolved::ResolvedPrivileges;
use crate::tokens::Tokens;

/// The privileges of a user on one database, from all roles of the user.
///
/// It is shown as the user and the roles: `user 'alice' with roles [PUBLIC, reader]`.
#[derive(Debug)]
pub struct Rights {
    /// The name of the user, for messages.
    pub user: Arc<str>,
    /// The name of the database, for messages.
    pub(crate) database: Arc<str>,
    /// The names of the user's roles, with `PUBLIC`.
    roles: Vec<Arc<str>>,
    privileges: Vec<Privilege>,
    /// The resolved privileges for the graph that was read last. Most statements run on graphs with the same names.
    resolved: Mutex<Option<Arc<ResolvedPrivileges>>>,
}

impl Rights {
    /// Works out the rights of a user on `database`. `is_home` tells whether that is the user's home database.
    /// Returns None if there is no such user.
    pub fn of(accounts: &Accounts, user: &str, database: &str, is_home: bool) -> Option<Self> {
        Some(Self::with_roles(accounts, (user, accounts.user(user)?.roles.clone()), database, is_home))
    }

    /// Works out the rights of somebody with these roles, and `PUBLIC`. There may be no such user in the graph.
    pub fn with_roles(
        accounts: &Accounts,
        (user, mut roles): (&str, Vec<Arc<str>>),
        database: &str,
        is_home: bool,
    ) -> Self {
        roles.push(Accounts::PUBLIC.into());
        roles.sort_unstable();
        let mut privileges: Vec<_> = roles
            .iter()
            .filter_map(|name| accounts.role(name))
            .flat_map(|role| &role.privileges)
            .filter(|privilege| match privilege.graph.as_ref() {
                "*" => true,
                "HOME" => is_home,
                name => name.eq_ignore_ascii_case(database),
            })
            .cloned()
            .collect();
        privileges.sort_unstable();
        privileges.dedup();
        let resolved = Mutex::new(None);
        Self { user: user.into(), database: database.into(), roles, privileges, resolved }
    }

    pub(crate) fn privileges(&self) -> &[Privilege] {
        &self.privileges
    }

    /// Returns whether the user may do this: a privilege grants it, and none denies it.
    pub fn allow(&self, requirement: &Requirement) -> bool {
        let mut about =
            self.privileges.iter().filter(|privilege| is_about(privilege, requirement)).peekable();
        about.peek().is_some() && about.all(|privilege| !privilege.is_denied)
    }

    /// Returns what the user may see and change in a graph with these names.
    pub(crate) fn resolved(&self, tokens: &Tokens) -> Arc<ResolvedPrivileges> {
        let mut kept = self.resolved.lock().unwrap_or_else(PoisonError::into_inner);
        match &*kept {
            Some(resolved) if resolved.fits(tokens) => Arc::clone(resolved),
            _ => {
                let resolved = Arc::new(ResolvedPrivileges::new(self, tokens));
                *kept = Some(Arc::clone(&resolved));
                resolved
            }
        }
    }
}

impl fmt::Display for Rights {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "user '{}' with roles [{}]", self.user, self.roles.join(", "))
    }
}

/// Returns whether a privilege covers the requirement, whether it grants or denies it.
fn is_about(privilege: &Privilege, requirement: &Requirement) -> bool {
    // Privileges to run procedures and functions have the same action, and differ in their segments.
    let (action, kind) = match requirement.action.as_ref() {
        "execute_function" => ("execute", Some("FUNCTION")),
        "execute" => ("execute", Some("PROCEDURE")),
        action => (action, None),
    };
    if !contains(&privilege.action, action) {
        return false;
    }
    let name = &requirement.name;
    if action.starts_with("load") {
        return match inside(&privilege.resource, "url") {
            Some(pattern) => fits(pattern, name),
            // The address behind a URL is not known here. A privilege for some addresses therefore grants
            // nothing, and denies everything.
            None => privilege.is_denied || !privilege.resource.starts_with("cidr("),
        };
    }
    let Some((segment, _)) = privilege.segment.split_once('(') else { return true };
    let is_kind = kind.is_none_or(|kind| kind == segment);
    // Users whose names differ in case are different users, and only `*` alone stands for all of them.
    let covers = |named: &str| match action {
        "impersonate" => named == "*" || named == &**name,
        _ => fits(named, name),
    };
    is_kind && inside(&privilege.segment, segment).is_some_and(covers)
}

/// Returns what stands between the parentheses of `kind(...)`. Returns None for another kind.
pub(crate) fn inside<'a>(text: &'a str, kind: &str) -> Option<&'a str> {
    text.strip_prefix(kind)?.strip_prefix('(')?.strip_suffix(')')
}

/// Returns whether a name matches a pattern in which `*` stands for any characters and `?` for one. Upper and
/// lower case are the same, because they are the same in the names of procedures.
fn fits(pattern: &str, name: &str) -> bool {
    let lower = |text: &str| text.to_lowercase().chars().collect::<Vec<_>>();
    let (pattern, name) = (lower(pattern), lower(name));
    // `ends[n]` tells whether the pattern so far matches the first n characters of the name.
    let mut ends = vec![false; name.len() + 1];
    ends[0] = true;
    for character in pattern {
        let mut next = vec![false; name.len() + 1];
        for at in 0..=name.len() {
            next[at] = match character {
                '*' => ends[at] || (at > 0 && next[at - 1]),
                '?' => at > 0 && ends[at - 1],
                other => at > 0 && ends[at - 1] && name[at - 1] == other,
            };
        }
        ends = next;
    }
    ends[name.len()]
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Role, User};

    fn rights(rows: &[(bool, &str, &str, &str)]) -> Rights {
        let privileges = rows.iter().map(|(is_denied, action, resource, segment)| Privilege {
            is_denied: *is_denied,
            action: (*action).into(),
            resource: (*resource).into(),
            graph: "*".into(),
            segment: (*segment).into(),
        });
        let mut accounts = Accounts::default();
        let user = User { roles: vec!["r".into()], ..User::default() };
        accounts.set_role(&Accounts::PUBLIC.into(), Some(&Arc::default()));
        accounts.set_role(&"r".into(), Some(&Arc::new(Role { privileges: privileges.collect() })));
        accounts.set_user(&"alice".into(), Some(&Arc::new(user)));
        Rights::of(&accounts, "alice", "neo4j", true).expect("the user exists")
    }

    fn may(rights: &Rights, action: &str, name: &str) -> bool {
        rights.allow(&Requirement { action: action.into(), name: name.into() })
    }

    #[test]
    fn a_requirement_needs_a_grant_that_nothing_denies() {
        let some = rights(&[
            (false, "execute", "database", "PROCEDURE(db.*)"),
            (true, "execute", "database", "PROCEDURE(db.index.fulltext.query?odes)"),
            (false, "user_management", "database", "database"),
            (true, "set_passwords", "database", "database"),
            (false, "impersonate", "database", "USER(bob)"),
            (false, "load", "url(https://example.org/*)", "database"),
        ]);
        assert!(may(&some, "execute", "db.labels") && !may(&some, "execute", "apoc.cypher.run"));
        assert!(!may(&some, "execute", "db.index.fulltext.queryNodes"));
        assert!(may(&some, "execute", "db.index.fulltext.queryRelationships"));
        assert!(!may(&some, "execute_function", "db.labels"), "a procedure is not a function");
        assert!(may(&some, "create_user", "") && !may(&some, "set_passwords", "bob"));
        assert!(may(&some, "impersonate", "bob") && !may(&some, "impersonate", "carol"));
        assert!(may(&some, "load", "https://example.org/a.csv") && !may(&some, "load", "file:///a.csv"));
        assert!(!may(&some, "create_index", ""));
        assert_eq!(some.to_string(), "user 'alice' with roles [PUBLIC, r]");
    }

    #[test]
    fn the_first_roles_may_do_what_their_names_say() {
        let mut accounts = Accounts::default();
        let mut of = |role: &str| {
            let user = User { roles: vec![role.into()], ..User::default() };
            accounts.set_user(&"alice".into(), Some(&Arc::new(user)));
            Rights::of(&accounts, "alice", "neo4j", true).expect("the user exists")
        };
        let steps = [("editor", "create_label"), ("publisher", "create_index"), ("architect", "create_user")];
        for (role, beyond) in steps {
            assert!(may(&of(role), "access", "") && may(&of(role), "execute", "db.labels"));
            assert!(!may(&of(role), beyond, ""), "{role} may not {beyond}");
        }
        for action in ["create_label", "create_index", "create_user", "terminate_transaction", "load"] {
            assert!(may(&of("admin"), action, "bob"), "admin may {action}");
        }
    }
}
