//! The privileges on nodes, relationships and properties, with the names resolved to the ids of one graph.

use super::actions::contains;
use super::privilege::Privilege;
use super::rights::{Rights, inside};
use super::scope::{PropertyScope, Scope};
use crate::tokens::Tokens;
use crate::{KeyId, LabelId, Requirement, TokenKind, TypeId};

/// What one user may see and change in a graph.
#[derive(Debug)]
pub(crate) struct ResolvedPrivileges {
    /// The names for which the resolved privileges was made. Another graph needs another lens, because a name that a
    /// privilege mentions can be new there.
    tokens: Tokens,
    pub(crate) nodes: Scope<LabelId>,
    pub(crate) relationships: Scope<TypeId>,
    pub(crate) node_properties: PropertyScope<LabelId>,
    pub(crate) relationship_properties: PropertyScope<TypeId>,
    pub(crate) changes: Changes,
}

/// What one user may change.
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

/// The entities that a privilege is about. None stands for all labels or types.
#[derive(Clone, Copy)]
enum Segment {
    Nodes(Option<LabelId>),
    Relationships(Option<TypeId>),
    Both,
}

impl ResolvedPrivileges {
    pub(crate) fn new(rights: &Rights, tokens: &Tokens) -> Self {
        let mut resolved = ResolvedPrivileges {
            tokens: tokens.clone(),
            nodes: Scope::default(),
            relationships: Scope::default(),
            node_properties: PropertyScope::default(),
            relationship_properties: PropertyScope::default(),
            changes: Changes::default(),
        };
        for privilege in rights.privileges() {
            resolved.add(privilege);
        }
        let kinds = [TokenKind::Label, TokenKind::RelationshipType, TokenKind::PropertyKey];
        let may_create = |kind: &TokenKind| {
            rights.allow(&Requirement { action: action_for_new(*kind).into(), name: "".into() })
        };
        resolved.changes.new_names = kinds.into_iter().filter(may_create).collect();
        resolved
    }

    /// Returns whether the resolved privileges was made for exactly these names.
    pub(crate) fn fits(&self, tokens: &Tokens) -> bool {
        self.tokens.is_same(tokens)
    }

    /// Returns whether the user may not see everything.
    pub(crate) fn hides(&self) -> bool {
        !(self.nodes.is_unlimited()
            && self.relationships.is_unlimited()
            && self.node_properties.is_unlimited()
            && self.relationship_properties.is_unlimited())
    }

    fn add(&mut self, privilege: &Privilege) {
        let (is_denied, resource) = (privilege.is_denied, privilege.resource.as_ref());
        // A name that the graph does not have applies to nothing yet.
        let Some(segment) = self.segment(&privilege.segment) else { return };
        let property = inside(resource, "property");
        let key = property.map(|name| self.tokens.keys.id(name).map(KeyId));
        let is_about = |action| contains(&privilege.action, action);
        // DENY MATCH {name} denies reading the property, but not finding the entity.
        if is_about("traverse") && !(is_denied && property.is_some()) {
            segment.add_to(&mut self.nodes, &mut self.relationships, is_denied);
        }
        let changes = &mut self.changes;
        if is_about("create_element") {
            segment.add_to(&mut changes.create_nodes, &mut changes.create_relationships, is_denied);
        }
        if is_about("delete_element") {
            segment.add_to(&mut changes.delete_nodes, &mut changes.delete_relationships, is_denied);
        }
        let label = inside(resource, "label").map(|name| self.tokens.labels.id(name));
        let label = label.map(|id| id.map(|id| LabelId(id as u16)));
        if !matches!(segment, Segment::Relationships(_)) && label != Some(None) {
            for (action, scope) in
                [("set_label", &mut changes.set_labels), ("remove_label", &mut changes.remove_labels)]
            {
                if is_about(action) {
                    scope.add(is_denied, label.flatten());
                }
            }
        }
        if key == Some(None) {
            return;
        }
        let key = key.flatten();
        if is_about("read") {
            let (nodes, relationships) = (&mut self.node_properties, &mut self.relationship_properties);
            segment.add_key_to(nodes, relationships, is_denied, key);
        }
        if is_about("set_property") {
            let nodes = &mut changes.set_node_properties;
            segment.add_key_to(nodes, &mut changes.set_relationship_properties, is_denied, key);
        }
    }

    /// Returns None if the graph does not have the label or the type.
    fn segment(&self, text: &str) -> Option<Segment> {
        match (inside(text, "NODE"), inside(text, "RELATIONSHIP")) {
            (Some("*"), _) => Some(Segment::Nodes(None)),
            (_, Some("*")) => Some(Segment::Relationships(None)),
            (Some(name), _) => self.tokens.labels.id(name).map(|id| Segment::Nodes(Some(LabelId(id as u16)))),
            (_, Some(name)) => {
                self.tokens.types.id(name).map(|id| Segment::Relationships(Some(TypeId(id as u16))))
            }
            (None, None) => Some(Segment::Both),
        }
    }
}

impl Segment {
    fn add_to(self, nodes: &mut Scope<LabelId>, relationships: &mut Scope<TypeId>, is_denied: bool) {
        match self {
            Segment::Nodes(label) => nodes.add(is_denied, label),
            Segment::Relationships(type_id) => relationships.add(is_denied, type_id),
            Segment::Both => {
                nodes.add(is_denied, None);
                relationships.add(is_denied, None);
            }
        }
    }

    fn add_key_to(
        self,
        nodes: &mut PropertyScope<LabelId>,
        relationships: &mut PropertyScope<TypeId>,
        is_denied: bool,
        key: Option<KeyId>,
    ) {
        match self {
            Segment::Nodes(label) => nodes.add(is_denied, label, key),
            Segment::Relationships(type_id) => relationships.add(is_denied, type_id, key),
            Segment::Both => {
                nodes.add(is_denied, None, key);
                relationships.add(is_denied, None, key);
            }
        }
    }
}

/// Returns the action that creates a new name of this kind.
fn action_for_new(kind: TokenKind) -> &'static str {
    match kind {
        TokenKind::Label => "create_label",
        TokenKind::RelationshipType => "create_reltype",
        TokenKind::PropertyKey => "create_propertykey",
    }
}
