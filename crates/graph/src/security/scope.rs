//! The labels or relationship types on which an action is allowed.

use std::collections::BTreeMap;

use crate::KeyId;

/// A set of labels or relationship types.
#[derive(Debug)]
struct NameSet<T> {
    /// Whether the set contains all of them, including those that are created later.
    all: bool,
    /// The members if `all` is false, sorted.
    members: Vec<T>,
}

impl<T: Copy + Ord> NameSet<T> {
    fn add(&mut self, name: Option<T>) {
        match name {
            None => self.all = true,
            Some(name) => {
                if let Err(at) = self.members.binary_search(&name) {
                    self.members.insert(at, name);
                }
            }
        }
    }

    fn has(&self, name: T) -> bool {
        self.all || self.members.binary_search(&name).is_ok()
    }

    /// Returns whether the set applies to an entity with these names. A set of all names also applies to a node
    /// without labels.
    fn has_any(&self, names: &[T]) -> bool {
        // A node can have thousands of labels, and `contains` is vectorized.
        self.all
            || if names.len() > self.members.len() {
                self.members.iter().any(|name| names.contains(name))
            } else {
                names.iter().any(|name| self.has(*name))
            }
    }

    fn is_empty(&self) -> bool {
        !self.all && self.members.is_empty()
    }
}

/// The labels (or relationship types) for which one action is granted, and those for which it is denied.
#[derive(Debug)]
pub(crate) struct Scope<T> {
    granted: NameSet<T>,
    denied: NameSet<T>,
}

impl<T> Default for Scope<T> {
    fn default() -> Self {
        let none = || NameSet { all: false, members: Vec::new() };
        Self { granted: none(), denied: none() }
    }
}

impl<T: Copy + Ord> Scope<T> {
    /// Adds a privilege for one name, or for all names if `name` is None.
    pub(crate) fn add(&mut self, is_denied: bool, name: Option<T>) {
        let names = if is_denied { &mut self.denied } else { &mut self.granted };
        names.add(name);
    }

    /// Returns whether the action is granted for one of the names and denied for none. This is the rule for
    /// finding entities.
    pub(crate) fn allows_any(&self, names: &[T]) -> bool {
        !self.denied.has_any(names) && self.granted.has_any(names)
    }

    /// Returns whether the action is granted for every name and denied for none. This is the rule for creating
    /// and deleting entities.
    pub(crate) fn allows_every(&self, names: &[T]) -> bool {
        let is_granted =
            self.granted.all || (!names.is_empty() && names.iter().all(|name| self.granted.has(*name)));
        is_granted && !self.denied.has_any(names)
    }

    /// Returns whether the action is allowed for every entity.
    pub(crate) fn is_unlimited(&self) -> bool {
        self.granted.all && self.denied.is_empty()
    }
}

/// The properties and entities on which an action is allowed.
#[derive(Debug)]
pub(crate) struct PropertyScope<T> {
    /// The privileges for all properties.
    all: Scope<T>,
    /// The privileges that name a property.
    by_key: BTreeMap<KeyId, Scope<T>>,
}

impl<T> Default for PropertyScope<T> {
    fn default() -> Self {
        Self { all: Scope::default(), by_key: BTreeMap::new() }
    }
}

impl<T: Copy + Ord> PropertyScope<T> {
    /// Adds a privilege for one property, or for all properties if `key` is None.
    pub(crate) fn add(&mut self, is_denied: bool, name: Option<T>, key: Option<KeyId>) {
        let scope = match key {
            None => &mut self.all,
            Some(key) => self.by_key.entry(key).or_default(),
        };
        scope.add(is_denied, name);
    }

    /// Returns whether the action is allowed for this property of an entity with these labels, or of this type.
    pub(crate) fn allows(&self, names: &[T], key: KeyId) -> bool {
        let Some(scope) = self.by_key.get(&key) else { return self.all.allows_any(names) };
        let is_denied = self.all.denied.has_any(names) || scope.denied.has_any(names);
        !is_denied && (self.all.granted.has_any(names) || scope.granted.has_any(names))
    }

    /// Returns whether the action could be allowed on this property for any entity.
    pub(crate) fn allows_for_any(&self, key: KeyId) -> bool {
        let mut scopes = vec![&self.all];
        scopes.extend(self.by_key.get(&key));
        let is_denied = |name: T| scopes.iter().any(|scope| scope.denied.has(name));
        let mut granted = scopes.iter().flat_map(|scope| &scope.granted.members);
        !scopes.iter().any(|scope| scope.denied.all)
            && (scopes.iter().any(|scope| scope.granted.all) || granted.any(|name| !is_denied(*name)))
    }

    /// Returns whether the action is allowed for every property of every entity.
    pub(crate) fn is_unlimited(&self) -> bool {
        self.all.is_unlimited() && self.by_key.values().all(|scope| scope.denied.is_empty())
    }
}
