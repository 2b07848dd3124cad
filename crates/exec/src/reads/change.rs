//! Where effects have changed a graph. The values are looked up in the graphs before and after them.

use samyama_graph::{Effect, EntityKind, KeyId, LabelId, NodeId};

use super::read::Entity;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GraphChange {
    /// It was created or deleted.
    Existence(Entity),
    Label(NodeId, LabelId),
    Property(Entity, KeyId),
    NewIndex(EntityKind),
    NewConstraint(EntityKind),
    /// An index or constraint was dropped.
    Dropped,
}

impl GraphChange {
    /// Yields the changes that effects make. A new token changes nothing.
    pub fn of(effects: &[Effect]) -> impl Iterator<Item = GraphChange> {
        effects.iter().flat_map(|effect| {
            let mut indexed = None;
            let change = match *effect {
                Effect::CreateToken { .. } => None,
                Effect::CreateNode { id, .. } | Effect::DeleteNode { id } => {
                    Some(GraphChange::Existence(Entity::Node(id)))
                }
                Effect::CreateRelationship { id, .. } | Effect::DeleteRelationship { id } => {
                    Some(GraphChange::Existence(Entity::Relationship(id)))
                }
                Effect::SetNodeProperty { id, key, .. } => Some(GraphChange::Property(Entity::Node(id), key)),
                Effect::SetRelationshipProperty { id, key, .. } => {
                    Some(GraphChange::Property(Entity::Relationship(id), key))
                }
                Effect::AddLabel { id, label } | Effect::RemoveLabel { id, label } => {
                    Some(GraphChange::Label(id, label))
                }
                Effect::CreateIndex(ref index) => {
                    indexed = Some(index.entities().map(GraphChange::NewIndex));
                    None
                }
                Effect::CreateConstraint { ref constraint, .. } => {
                    Some(GraphChange::NewConstraint(constraint.entity))
                }
                Effect::DropIndex { .. } | Effect::DropConstraint { .. } => Some(GraphChange::Dropped),
            };
            change.into_iter().chain(indexed.into_iter().flatten())
        })
    }

    pub fn entity(self) -> Option<Entity> {
        match self {
            GraphChange::Existence(entity) | GraphChange::Property(entity, _) => Some(entity),
            GraphChange::Label(id, _) => Some(Entity::Node(id)),
            GraphChange::NewIndex(_) | GraphChange::NewConstraint(_) | GraphChange::Dropped => None,
        }
    }
}
