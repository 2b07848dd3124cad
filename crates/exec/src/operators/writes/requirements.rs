//! The reads that writes imply. They are validated at every isolation level.

use samyama_graph::{Direction, Effect, EntityKind};

use crate::expression::Context;
use crate::{AdjList, Entity, Read};

/// With more labels, a node is remembered, so that changing it repeatedly is not quadratic.
const FEW_LABELS_MAX: usize = 16;

impl Context<'_> {
    /// Records the intent to change an entity, whether or not anything changes.
    pub(super) fn lock(&mut self, entity: Entity) {
        self.statement.hits += 1;
        self.require(&Read::ForUpdate(entity));
        // Labels that the statement adds later are required by their own effects.
        if let Entity::Node(id) = entity
            && self.graph().labels(id).nth(FEW_LABELS_MAX).is_some()
            && !self.statement.locked_wide_nodes.insert(id)
        {
            return;
        }
        entity.kinds(self.graph()).for_each(|kind| self.require(&Read::SchemaOf(kind)));
    }

    /// Records what must stay true for an effect to apply. SET and REMOVE have already locked their entity.
    pub(super) fn require_for(&self, effect: &Effect) {
        let require_schema = |kind| self.require(&Read::SchemaOf(kind));
        match *effect {
            Effect::CreateNode { ref labels, .. } => {
                labels.iter().copied().map(EntityKind::Node).for_each(require_schema)
            }
            Effect::AddLabel { label, .. } => require_schema(EntityKind::Node(label)),
            Effect::CreateRelationship { start, end, type_id, .. } => {
                require_schema(EntityKind::Relationship(type_id));
                self.require(&Read::Node(start));
                self.require(&Read::Node(end));
            }
            Effect::DeleteNode { id } => {
                self.require(&Read::ForUpdate(Entity::Node(id)));
                for direction in [Direction::Outgoing, Direction::Incoming] {
                    self.require(&Read::Adjacency(AdjList { node: id, direction, types: None }));
                }
            }
            Effect::DeleteRelationship { id } => self.require(&Read::ForUpdate(Entity::Relationship(id))),
            _ => {}
        }
    }
}
