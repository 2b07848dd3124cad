//! A user's effective privileges on one database.

use std::fmt;
use std::sync::{Arc, Mutex, OnceLock, PoisonError};

use super::actions::Action;
use super::privilege::{Privilege, Requirement, Segment};
use super::read_scope::ReadScope;
use super::resolved::ResolvedPrivileges;
use crate::tokens::Tokens;

/// The privileges of a user on one database, from all roles of the user.
///
/// Displayed as: `user 'alice' with roles [PUBLIC, reader]`.
#[derive(Debug)]
pub struct Rights {
    /// The name of the user, for messages.
    pub user: Arc<str>,
    /// The name of the database, for messages.
    pub(crate) database: Arc<str>,
    /// The names of the user's roles, including `PUBLIC`.
    roles: Vec<Arc<str>>,
    privileges: Vec<Privilege>,
    /// The resolved privileges for the graph that was read last. Most statements run on graphs with the same names.
    resolved: Mutex<Option<Arc<ResolvedPrivileges>>>,
    read_scope: OnceLock<ReadScope>,
}

impl Rights {
    pub fn read_scope(&self) -> ReadScope {
        *self.read_scope.get_or_init(|| ReadScope::new(self))
    }

    pub fn new(user: &str, database: &str, roles: Vec<Arc<str>>, privileges: Vec<Privilege>) -> Self {
        Self {
            user: user.into(),
            database: database.into(),
            roles,
            privileges,
            resolved: Mutex::default(),
            read_scope: OnceLock::new(),
        }
    }

    pub(crate) fn privileges(&self) -> &[Privilege] {
        &self.privileges
    }

    /// Returns whether the requirement is granted and not denied.
    pub fn allows(&self, requirement: &Requirement) -> bool {
        let mut covering =
            self.privileges.iter().filter(|privilege| applies_to(privilege, requirement)).peekable();
        covering.peek().is_some() && covering.all(|privilege| !privilege.is_denied)
    }

    pub fn denies(&self, requirement: &Requirement) -> bool {
        self.privileges.iter().any(|privilege| privilege.is_denied && applies_to(privilege, requirement))
    }

    /// Returns whether any privilege grants a change of the data, the names or the schema.
    pub fn may_change(&self) -> bool {
        use crate::Action::*;
        let changes = [
            CreateElement,
            DeleteElement,
            SetLabel,
            RemoveLabel,
            SetProperty,
            CreateIndex,
            DropIndex,
            CreateConstraint,
            DropConstraint,
            CreateLabel,
            CreateReltype,
            CreatePropertykey,
        ];
        self.privileges.iter().any(|privilege| {
            !privilege.is_denied && changes.iter().any(|change| privilege.action.contains(*change))
        })
    }

    /// Returns whether the user may read and write all data: WRITE is granted, and nothing is hidden or denied.
    pub fn may_change_all(&self) -> bool {
        let mut writes = self.privileges.iter().filter(|privilege| {
            Action::Write.contains(privilege.action) || privilege.action.contains(Action::Write)
        });
        self.read_scope() == ReadScope::Everything
            && writes.clone().any(|privilege| privilege.action.contains(Action::Write))
            && writes.all(|privilege| !privilege.is_denied)
    }

    /// Yields the labels that affect node visibility.
    pub fn read_labels(&self) -> impl Iterator<Item = &Arc<str>> {
        self.privileges.iter().filter_map(|privilege| match &privilege.segment {
            Segment::Nodes(label) if !Action::Write.contains(privilege.action) => label.as_ref(),
            _ => None,
        })
    }

    /// Returns whether these rights have every grant of `earlier`, and no additional denials.
    pub fn includes(&self, earlier: &Rights) -> bool {
        earlier.privileges.iter().all(|privilege| privilege.is_denied || self.privileges.contains(privilege))
            && self
                .privileges
                .iter()
                .all(|privilege| !privilege.is_denied || earlier.privileges.contains(privilege))
    }

    /// Returns the privileges resolved against these tokens.
    pub(crate) fn resolved(&self, tokens: &Tokens) -> Arc<ResolvedPrivileges> {
        let mut cached = self.resolved.lock().unwrap_or_else(PoisonError::into_inner);
        match &*cached {
            Some(resolved) if resolved.matches(tokens) => Arc::clone(resolved),
            _ => Arc::clone(cached.insert(Arc::new(ResolvedPrivileges::new(self, tokens)))),
        }
    }
}

impl fmt::Display for Rights {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "user '{}' with roles [{}]", self.user, self.roles.join(", "))
    }
}

/// Matches a glob with `*` and `?`. Matching is case-insensitive, like procedure names.
fn matches_glob(pattern: &str, name: &str) -> bool {
    let lower = |text: &str| text.to_lowercase().chars().collect::<Vec<_>>();
    let (pattern, name) = (lower(pattern), lower(name));
    // `ends[n]` is whether the pattern so far matches the first n characters of the name.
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

/// Returns whether a privilege covers the requirement, whether it grants or denies it.
fn applies_to(privilege: &Privilege, requirement: &Requirement) -> bool {
    privilege.action.contains(requirement.action)
        && match &privilege.segment {
            Segment::All => true,
            Segment::Glob(pattern) => matches_glob(pattern, &requirement.name),
            Segment::User(user) => *user == requirement.name,
            Segment::Nodes(_) | Segment::Relationships(_) => false,
        }
}
#[cfg(test)]
mod tests {
    use super::*;
    use crate::Action::*;
    use crate::Resource;

    #[test]
    fn deny_overrides_grant() {
        let privileges = [
            (false, Execute, Segment::Glob("db.*".into())),
            (true, Execute, Segment::Glob("db.index.fulltext.query?odes".into())),
            (false, UserManagement, Segment::All),
            (true, SetPasswords, Segment::All),
            (false, Impersonate, Segment::User("bob".into())),
        ]
        .map(|(is_denied, action, segment)| Privilege {
            is_denied,
            action,
            segment,
            resource: Resource::All,
        });
        let rights = Rights::new("alice", "neo4j", vec!["PUBLIC".into(), "r".into()], privileges.into());
        let allows = |action, name: &str| rights.allows(&Requirement { action, name: name.into() });
        assert!(allows(Execute, "db.labels") && !allows(Execute, "apoc.cypher.run"));
        assert!(!allows(Execute, "db.index.fulltext.queryNodes"));
        assert!(allows(Execute, "db.index.fulltext.queryRelationships"));
        assert!(!allows(ExecuteFunction, "db.labels"), "a procedure is not a function");
        assert!(allows(CreateUser, "") && !allows(SetPasswords, "bob") && !allows(CreateIndex, ""));
        assert!(allows(Impersonate, "bob") && !allows(Impersonate, "Bob"));
        assert_eq!(rights.to_string(), "user 'alice' with roles [PUBLIC, r]");
    }
}
