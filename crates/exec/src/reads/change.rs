//! Where effects have changed a graph. The values are looked up in the graphs before and after them.

use samyama_graph::{Effect, EntityKind, KeyId, LabelId, NodeId};

use super::ids::hash_of;
use super::read::Entity;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GraphChange {
    /// It was created or deleted.
    Existence(Entity),
    Label(NodeId, LabelId),
    Property(Entity, KeyId),
    NewIndex,
    NewConstraint(EntityKind),
    /// An index or constraint was dropped.
    Dropped {
        name_hash: u64,
    },
}

impl GraphChange {
    /// Yields the changes that effects make. A new token changes nothing.
    pub fn of(effects: &[Effect]) -> impl Iterator<Item = GraphChange> {
        effects.iter().filter_map(|effect| match *effect {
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
            Effect::CreateIndex(_) => Some(GraphChange::NewIndex),
            Effect::CreateConstraint { ref constraint, .. } => {
                Some(GraphChange::NewConstraint(constraint.entity))
            }
            Effect::DropIndex { ref name } | Effect::DropConstraint { ref name } => {
                Some(GraphChange::Dropped { name_hash: hash_of(name) })
            }
        })
    }

    pub fn entity(self) -> Option<Entity> {
        match self {
            GraphChange::Existence(entity) | GraphChange::Property(entity, _) => Some(entity),
            GraphChange::Label(id, _) => Some(Entity::Node(id)),
            GraphChange::NewIndex | GraphChange::NewConstraint(_) | GraphChange::Dropped { .. } => None,
        }
    }
}
