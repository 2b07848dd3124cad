//! The names of labels, relationship types and property keys. Each kind is numbered from 0 in the order in
//! which the names were created.

use std::collections::HashMap;
use std::sync::{Arc, Weak};

use crate::TokenKind;

/// The names of one kind. The map is never iterated, so its order cannot affect results.
#[derive(Clone, Debug, Default)]
pub(crate) struct Names {
    names: Vec<Arc<str>>,
    /// Clients choose the names, so the hash must resist collisions.
    by_name: HashMap<Arc<str>, u32>,
}

impl Names {
    pub(crate) fn id(&self, name: &str) -> Option<u32> {
        self.by_name.get(name).copied()
    }

    pub(crate) fn name(&self, id: u32) -> Option<&Arc<str>> {
        self.names.get(id as usize)
    }

    pub(crate) fn len(&self) -> u32 {
        self.names.len() as u32
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &Arc<str>> {
        self.names.iter()
    }

    fn push(&mut self, name: &Arc<str>) {
        self.by_name.insert(Arc::clone(name), self.len());
        self.names.push(Arc::clone(name));
    }
}

/// The names of all three kinds. Versions of a graph share the names of a kind until a new one is added.
#[derive(Clone, Debug, Default)]
pub(crate) struct Tokens {
    pub(crate) labels: Arc<Names>,
    pub(crate) types: Arc<Names>,
    pub(crate) keys: Arc<Names>,
}

/// Identifies one state of [`Tokens`]. The references are weak, so a change moves the names to a new address without copying them.
#[derive(Debug)]
pub(crate) struct TokensVersion([Weak<Names>; 3]);

impl Tokens {
    pub(crate) fn names(&self, kind: TokenKind) -> &Names {
        match kind {
            TokenKind::Label => &self.labels,
            TokenKind::RelationshipType => &self.types,
            TokenKind::PropertyKey => &self.keys,
        }
    }

    pub(crate) fn version(&self) -> TokensVersion {
        TokensVersion([&self.labels, &self.types, &self.keys].map(Arc::downgrade))
    }

    /// This is faster than comparing the names. Two drafts can give the same id to different names, so comparing the numbers of
    /// names would not be enough.
    pub(crate) fn has_version(&self, version: &TokensVersion) -> bool {
        [&self.labels, &self.types, &self.keys].map(Arc::as_ptr) == version.0.each_ref().map(Weak::as_ptr)
    }

    pub(crate) fn push(&mut self, kind: TokenKind, name: &Arc<str>) {
        self.names_mut(kind).push(name);
    }

    /// Removes the newest name of a kind.
    pub(crate) fn pop(&mut self, kind: TokenKind) {
        let Names { names, by_name } = self.names_mut(kind);
        names.pop().and_then(|name| by_name.remove(&name));
    }

    fn names_mut(&mut self, kind: TokenKind) -> &mut Names {
        Arc::make_mut(match kind {
            TokenKind::Label => &mut self.labels,
            TokenKind::RelationshipType => &mut self.types,
            TokenKind::PropertyKey => &mut self.keys,
        })
    }
}
