//! Enforces write privileges.

use std::sync::Arc;

use super::access_filter::AccessFilter;
use crate::security::resolved::ResolvedPrivileges;
use crate::security::rights::Rights;
use crate::tokens::{Names, Tokens};
use crate::{
    ApplyError, Direction, Effect, Graph, KeyId, LabelId, NodeId, RelationshipId, TokenKind, TypeId, Value,
};

/// The privileges of the user modifying a draft.
#[derive(Clone)]
pub(crate) struct WriteGuard {
    rights: Arc<Rights>,
    resolved: Arc<ResolvedPrivileges>,
    /// The next free ids at the start of the statement. Entities that it creates have at least these ids.
    next: (u64, u64),
}

impl WriteGuard {
    pub(crate) fn new(rights: &Arc<Rights>, graph: &Graph) -> Self {
        let resolved = rights.resolved(&graph.tokens);
        Self { rights: Arc::clone(rights), resolved, next: (graph.next_node, graph.next_relationship) }
    }

    /// Resolves the names in the privileges again after a name was created.
    pub(crate) fn refresh(&mut self, tokens: &Tokens) {
        self.resolved = self.rights.resolved(tokens);
    }

    /// Returns the user's access filter, or None if unrestricted.
    pub(crate) fn filter(&self) -> Option<AccessFilter> {
        self.resolved.hides().then(|| AccessFilter::new(Arc::clone(&self.resolved), self.next.0, self.next.1))
    }

    /// Checks one effect before it is applied. `graph` must have the access filter of this user.
    ///
    /// Users, roles, indexes and constraints are not checked here, but before the statement runs
    /// (`Plan::requirements`).
    pub(crate) fn check(&self, graph: &Graph, effect: &Effect) -> Result<(), ApplyError> {
        let changes = &self.resolved.changes;
        match effect {
            Effect::CreateToken { kind, .. } => {
                let operation = match kind {
                    TokenKind::Label => "Creating new node label",
                    TokenKind::RelationshipType => "Creating new relationship type",
                    TokenKind::PropertyKey => "Creating new property name",
                };
                self.require(changes.new_names.contains(kind), || operation.into())
            }
            Effect::CreateNode { labels, properties, .. } => {
                self.require(changes.create_nodes.allows_every(labels), || {
                    format!("Create node with labels '{}'", label_names(graph, labels))
                })?;
                self.check_keys(graph, properties, |key| changes.set_node_properties.allows(labels, key))
            }
            Effect::DeleteNode { id } => self.check_delete(graph, *id),
            Effect::CreateRelationship { start, end, type_id, properties, .. } => {
                if let Some(hidden) = [*start, *end].into_iter().find(|end| !graph.node_exists(*end)) {
                    return Err(ApplyError::NodeMissing(hidden));
                }
                self.require(changes.create_relationships.allows_every(&[*type_id]), || {
                    let name = name_of(&graph.tokens.types, u32::from(type_id.0));
                    format!("Create relationship with type '{name}'")
                })?;
                let scope = &changes.set_relationship_properties;
                self.check_keys(graph, properties, |key| scope.allows(&[*type_id], key))
            }
            Effect::DeleteRelationship { id } => {
                let type_id = visible_type(graph, *id)?;
                self.require(changes.delete_relationships.allows_every(&[type_id]), || {
                    let name = name_of(&graph.tokens.types, u32::from(type_id.0));
                    format!("Delete relationship with type '{name}'")
                })
            }
            Effect::SetNodeProperty { id, key, .. } => {
                let labels = visible_labels(graph, *id)?;
                self.check_key(graph, *key, changes.set_node_properties.allows(labels, *key))
            }
            Effect::SetRelationshipProperty { id, key, .. } => {
                let type_id = visible_type(graph, *id)?;
                self.check_key(graph, *key, changes.set_relationship_properties.allows(&[type_id], *key))
            }
            Effect::AddLabel { id, label } => {
                visible_labels(graph, *id)?;
                self.require(changes.set_labels.allows_any(&[*label]), || {
                    format!("Set label for label '{}'", label_names(graph, &[*label]))
                })
            }
            Effect::RemoveLabel { id, label } => {
                visible_labels(graph, *id)?;
                self.require(changes.remove_labels.allows_any(&[*label]), || {
                    format!("Remove label for label '{}'", label_names(graph, &[*label]))
                })
            }
            Effect::CreateIndex(_)
            | Effect::DropIndex { .. }
            | Effect::CreateConstraint { .. }
            | Effect::DropConstraint { .. } => Ok(()),
        }
    }

    /// Fails with a permission error for `operation` unless it is allowed.
    fn require(&self, is_allowed: bool, operation: impl FnOnce() -> String) -> Result<(), ApplyError> {
        if is_allowed {
            return Ok(());
        }
        let (operation, rights) = (operation(), &self.rights);
        Err(ApplyError::Forbidden(format!(
            "{operation} on database '{}' is not allowed for {rights}.",
            rights.database
        )))
    }

    /// A node with hidden relationships cannot be deleted. The error is the same as without the privilege to
    /// delete the node, because it must not reveal that they exist.
    fn check_delete(&self, graph: &Graph, id: NodeId) -> Result<(), ApplyError> {
        let node = graph.visible_node(id).ok_or(ApplyError::NodeMissing(id))?;
        let has_hidden = |dir| graph.adjacency[dir as usize].degree(id, None) > graph.degree(id, dir, None);
        let labels = node.labels.as_slice();
        let is_allowed = self.resolved.changes.delete_nodes.allows_every(labels)
            && !has_hidden(Direction::Outgoing)
            && !has_hidden(Direction::Incoming);
        self.require(is_allowed, || format!("Delete node with labels '{}'", label_names(graph, labels)))
    }

    fn check_keys(
        &self,
        graph: &Graph,
        properties: &[(KeyId, Value)],
        allows: impl Fn(KeyId) -> bool,
    ) -> Result<(), ApplyError> {
        properties.iter().try_for_each(|(key, _)| self.check_key(graph, *key, allows(*key)))
    }

    fn check_key(&self, graph: &Graph, key: KeyId, is_allowed: bool) -> Result<(), ApplyError> {
        self.require(is_allowed, || {
            format!("Set property for property '{}'", name_of(&graph.tokens.keys, key.0))
        })
    }
}

fn visible_type(graph: &Graph, id: RelationshipId) -> Result<TypeId, ApplyError> {
    graph.relationship(id).map(|ends| ends.type_id).ok_or(ApplyError::RelationshipMissing(id))
}

fn visible_labels(graph: &Graph, id: NodeId) -> Result<&[LabelId], ApplyError> {
    graph.visible_node(id).map(|node| node.labels.as_slice()).ok_or(ApplyError::NodeMissing(id))
}

/// Returns the name, or nothing if the effect names an id that the graph does not have.
fn name_of(names: &Names, id: u32) -> &str {
    names.name(id).map_or("", |name| name)
}

fn label_names(graph: &Graph, labels: &[LabelId]) -> String {
    let names = labels.iter().map(|label| name_of(&graph.tokens.labels, u32::from(label.0)));
    names.collect::<Vec<_>>().join(",")
}
