//! The privileges on nodes, relationships and properties, with the names resolved to the ids of one graph.

use super::actions::Action;
use super::privilege::{Privilege, Resource, Segment};
use super::rights::Rights;
use super::scope::{PropertyScope, Scope};
use crate::tokens::{Tokens, TokensVersion};
use crate::{KeyId, LabelId, TokenKind, TypeId};

/// A user's read and write privileges on one graph.
#[derive(Debug)]
pub(crate) struct ResolvedPrivileges {
    /// The token version used for resolution. New tokens require resolving again, because a privilege may
    /// mention them.
    tokens: TokensVersion,
    pub(crate) nodes: Scope<LabelId>,
    pub(crate) relationships: Scope<TypeId>,
    pub(crate) node_properties: PropertyScope<LabelId>,
    pub(crate) relationship_properties: PropertyScope<TypeId>,
    pub(crate) changes: Changes,
}

/// A user's write privileges.
#[derive(Debug, Default)]
pub(crate) struct Changes {
    pub(crate) create_nodes: Scope<LabelId>,
    pub(crate) create_relationships: Scope<TypeId>,
    pub(crate) delete_nodes: Scope<LabelId>,
    pub(crate) delete_relationships: Scope<TypeId>,
    pub(crate) set_labels: Scope<LabelId>,
    pub(crate) remove_labels: Scope<LabelId>,
    pub(crate) set_node_properties: PropertyScope<LabelId>,
    pub(crate) set_relationship_properties: PropertyScope<TypeId>,
    /// The kinds of names that the user may create.
    pub(crate) new_names: Vec<TokenKind>,
}

impl ResolvedPrivileges {
    pub(crate) fn new(rights: &Rights, tokens: &Tokens) -> Self {
        let mut resolved = ResolvedPrivileges {
            tokens: tokens.version(),
            nodes: Scope::default(),
            relationships: Scope::default(),
            node_properties: PropertyScope::default(),
            relationship_properties: PropertyScope::default(),
            changes: Changes::default(),
        };
        for privilege in rights.privileges() {
            resolved.add(privilege, tokens);
        }
        let kinds = [TokenKind::Label, TokenKind::RelationshipType, TokenKind::PropertyKey];
        let may_create = |kind: &TokenKind| rights.allows(&action_for_new(*kind).into());
        resolved.changes.new_names = kinds.into_iter().filter(may_create).collect();
        resolved
    }

    /// Returns whether the privileges were resolved for exactly these names.
    pub(crate) fn matches(&self, tokens: &Tokens) -> bool {
        tokens.has_version(&self.tokens)
    }

    /// A name that the graph does not have applies to nothing yet.
    fn add(&mut self, privilege: &Privilege, tokens: &Tokens) {
        let changes = &mut self.changes;
        let (key, label) = match &privilege.resource {
            Resource::All => (Some(None), Some(None)),
            Resource::Property(name) => (tokens.keys.id(name).map(|id| Some(KeyId(id))), None),
            Resource::Label(name) => (None, tokens.labels.id(name).map(|id| Some(LabelId(id as u16)))),
        };
        match &privilege.segment {
            Segment::Nodes(name) => {
                let id = name.as_ref().and_then(|name| tokens.labels.id(name)).map(|id| LabelId(id as u16));
                if name.is_some() == id.is_some() {
                    let entities = [&mut self.nodes, &mut changes.create_nodes, &mut changes.delete_nodes];
                    add_to(
                        entities,
                        [&mut self.node_properties, &mut changes.set_node_properties],
                        privilege,
                        id,
                        key,
                    );
                }
                for (action, scope) in [
                    (Action::SetLabel, &mut changes.set_labels),
                    (Action::RemoveLabel, &mut changes.remove_labels),
                ] {
                    if let Some(label) = label.filter(|_| privilege.action.contains(action)) {
                        scope.add(privilege.is_denied, label);
                    }
                }
            }
            Segment::Relationships(name) => {
                let id = name.as_ref().and_then(|name| tokens.types.id(name)).map(|id| TypeId(id as u16));
                if name.is_some() == id.is_some() {
                    let entities = [
                        &mut self.relationships,
                        &mut changes.create_relationships,
                        &mut changes.delete_relationships,
                    ];
                    let properties =
                        [&mut self.relationship_properties, &mut changes.set_relationship_properties];
                    add_to(entities, properties, privilege, id, key);
                }
            }
            Segment::All | Segment::Glob(_) | Segment::User(_) => {}
        }
    }

    /// Returns whether anything is hidden from the user.
    pub(crate) fn hides(&self) -> bool {
        !(self.nodes.is_unlimited()
            && self.relationships.is_unlimited()
            && self.node_properties.is_unlimited()
            && self.relationship_properties.is_unlimited())
    }
}

/// Returns the action that creates a new name of this kind.
fn action_for_new(kind: TokenKind) -> Action {
    match kind {
        TokenKind::Label => Action::CreateLabel,
        TokenKind::RelationshipType => Action::CreateReltype,
        TokenKind::PropertyKey => Action::CreatePropertykey,
    }
}

/// Adds a privilege on one label or type, or on all, to the scopes of the actions that it contains. `key` is
/// None if it matches no property of the graph, and `Some(None)` if it applies to all.
fn add_to<T: Copy + Ord>(
    [traverse, create, delete]: [&mut Scope<T>; 3],
    [read, set]: [&mut PropertyScope<T>; 2],
    privilege: &Privilege,
    name: Option<T>,
    key: Option<Option<KeyId>>,
) {
    let Privilege { is_denied, action, .. } = *privilege;
    // DENY MATCH {name} denies reading the property, but not finding the entity.
    if action.contains(Action::Traverse) && (!is_denied || privilege.resource == Resource::All) {
        traverse.add(is_denied, name);
    }
    for (expected, scope) in [(Action::CreateElement, create), (Action::DeleteElement, delete)] {
        if action.contains(expected) {
            scope.add(is_denied, name);
        }
    }
    for (expected, scope) in [(Action::Read, read), (Action::SetProperty, set)] {
        if let Some(key) = key.filter(|_| action.contains(expected)) {
            scope.add(is_denied, name, key);
        }
    }
}
