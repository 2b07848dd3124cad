//! Decides whether a stored result from an earlier statement may still be returned.

use std::collections::BTreeSet;

use super::actions::Action;
use super::privilege::{Privilege, Resource, Segment};
use super::resolved::ResolvedPrivileges;
use super::rights::Rights;
use crate::Digest;
use crate::tokens::Tokens;

/// A user's read access, independent of any graph. A denial counts even if the current graph lacks its name,
/// because the stored result may come from a later graph.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ReadScope {
    #[default]
    Everything,
    /// A hash of the read privileges, stored with results (`docs/format/stored_results.md`).
    Restricted(u128),
    /// A hash of all privileges, for a result that may depend on any of them.
    Exact(u128),
}

impl ReadScope {
    pub(super) fn new(rights: &Rights) -> Self {
        let reading = || rights.privileges().iter().filter(|privilege| reads(privilege).contains(&true));
        let is_denied = reading().any(|privilege| privilege.is_denied);
        if !is_denied && !ResolvedPrivileges::new(rights, &Tokens::default()).hides() {
            return Self::Everything;
        }
        Self::Restricted(hash_set(reading().map(hash)))
    }

    pub fn exact(rights: &Rights) -> Self {
        Self::Exact(hash_set(rights.privileges().iter().map(hash_with_action)))
    }

    /// Returns whether this scope is guaranteed to include everything readable under `earlier`.
    pub fn covers(self, earlier: Self) -> bool {
        self == earlier || matches!((self, earlier), (Self::Everything, Self::Restricted(_)))
    }
}

fn reads(privilege: &Privilege) -> [bool; 2] {
    [Action::Traverse, Action::Read].map(|action| privilege.action.contains(action))
}

fn hash_set(hashes: impl Iterator<Item = u128>) -> u128 {
    BTreeSet::from_iter(hashes).into_iter().fold(0, u128::wrapping_add)
}

fn hash_with_action(privilege: &Privilege) -> u128 {
    Digest::default()
        .bytes(&hash(privilege).to_le_bytes())
        .bytes(privilege.action.to_string().as_bytes())
        .finish()
}

fn hash(privilege: &Privilege) -> u128 {
    let segment = match &privilege.segment {
        Segment::Nodes(label) => (1, label.as_deref()),
        Segment::Relationships(name) => (2, name.as_deref()),
        Segment::Glob(pattern) => (3, Some(&**pattern)),
        Segment::User(user) => (4, Some(&**user)),
        Segment::All => (0, None),
    };
    let resource = match &privilege.resource {
        Resource::All => (0, None),
        Resource::Property(key) => (1, Some(&**key)),
        Resource::Label(label) => (2, Some(&**label)),
    };
    let mut digest = Digest::default();
    digest.bytes(&[u8::from(privilege.is_denied)]).bytes(&reads(privilege).map(u8::from));
    for (kind, name) in [segment, resource] {
        digest.bytes(&[kind, u8::from(name.is_some())]).bytes(name.unwrap_or_default().as_bytes());
    }
    digest.finish()
}
