//! Where effects have changed a graph. The values are looked up in the graphs before and after them.

use samyama_graph::{Effect, EntityKind, Graph, KeyId, LabelId, NodeId};

use super::read::Entity;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GraphChange {
    /// It was created or deleted.
    Existence(Entity),
    Label(NodeId, LabelId),
    Property(Entity, KeyId),
    /// An index or constraint was created on this label or type. None if one was dropped.
    Schema(Option<EntityKind>),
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
                    indexed = Some(index.entities().map(|kind| GraphChange::Schema(Some(kind))));
                    None
                }
                Effect::CreateConstraint { ref constraint, .. } => {
                    Some(GraphChange::Schema(Some(constraint.entity)))
                }
                Effect::DropIndex { .. } | Effect::DropConstraint { .. } => Some(GraphChange::Schema(None)),
            };
            change.into_iter().chain(indexed.into_iter().flatten())
        })
    }

    pub fn entity(self) -> Option<Entity> {
        match self {
            GraphChange::Existence(entity) | GraphChange::Property(entity, _) => Some(entity),
            GraphChange::Label(id, _) => Some(Entity::Node(id)),
            GraphChange::Schema(_) => None,
        }
    }
}

/// Changes, with the unrestricted graphs between which they lie.
#[derive(Clone, Copy)]
pub struct GraphChanges<'g> {
    pub list: &'g [GraphChange],
    pub before: &'g Graph,
    pub after: &'g Graph,
}
