//! The locations changed by effects. Values are looked up in the before and after graphs.

use samyama_graph::{Difference, Effect, EntityKind, Graph, KeyId, LabelId, NodeId};

use super::ids::hash_of;
use super::read::Entity;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GraphChange {
    /// The entity was created or deleted.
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
    pub fn from_effects(effects: &[Effect]) -> impl Iterator<Item = GraphChange> {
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

    /// Yields the net changes between two versions, without their effects. That is slower than [`GraphChange::from_effects`].
    pub fn between<'g>(before: &'g Graph, after: &'g Graph) -> impl Iterator<Item = GraphChange> {
        let indexes = |a: &'g Graph, b: &'g Graph| {
            a.indexes().filter(move |index| b.index_named(&index.name) != Some(index))
        };
        let constraints = |a: &'g Graph, b: &'g Graph| {
            a.constraints().filter(move |constraint| b.constraint_named(&constraint.name) != Some(constraint))
        };
        let dropped = indexes(before, after).map(|index| &index.name);
        let dropped = dropped.chain(constraints(before, after).map(|constraint| &constraint.name));
        let content = before.differences(after).map(|difference| match difference {
            Difference::Node(id) => GraphChange::Existence(Entity::Node(id)),
            Difference::Relationship(id) => GraphChange::Existence(Entity::Relationship(id)),
            Difference::Label(id, label) => GraphChange::Label(id, label),
            Difference::NodeProperty(id, key) => GraphChange::Property(Entity::Node(id), key),
            Difference::RelationshipProperty(id, key) => GraphChange::Property(Entity::Relationship(id), key),
        });
        dropped
            .map(|name| GraphChange::Dropped { name_hash: hash_of(name) })
            .chain(indexes(after, before).map(|_| GraphChange::NewIndex))
            .chain(constraints(after, before).map(|constraint| GraphChange::NewConstraint(constraint.entity)))
            .chain(content)
    }

    pub fn entity(self) -> Option<Entity> {
        match self {
            GraphChange::Existence(entity) | GraphChange::Property(entity, _) => Some(entity),
            GraphChange::Label(id, _) => Some(Entity::Node(id)),
            GraphChange::NewIndex | GraphChange::NewConstraint(_) | GraphChange::Dropped { .. } => None,
        }
    }
}
