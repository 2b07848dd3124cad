//! DELETE: reads its whole input, then removes the relationships, then the nodes.
//!
//! A deleted node's remaining relationships are removed with it, so later clauses see neither. The statement
//! fails at the end unless it also deletes them explicitly ([`Dangling`]).

use rustc_hash::FxHashSet;
use samyama_base::allocator::measured;
use samyama_graph::{Direction, Effect, NodeId, RelationshipId, Value};

use crate::ExecError;
use crate::expression::statement::Dangling;
use crate::expression::{Context, Expression, rejected_type};
use crate::interface::run_state::Barrier;
use crate::operators::rows::Buffer;
use crate::operators::{RowOperator, Source};

/// Runs [`crate::plan::Delete`].
pub(crate) struct Delete {
    pub(crate) input: Source,
    pub(crate) targets: Vec<Expression>,
    pub(crate) detach: bool,
    pub(crate) buffer: Buffer,
    pub(crate) is_done: bool,
}

#[derive(Default)]
struct PendingDeletes {
    nodes: Vec<NodeId>,
    relationships: Vec<RelationshipId>,
}

impl PendingDeletes {
    fn add(&mut self, value: &Value) -> Result<(), ExecError> {
        match value {
            Value::Null => {}
            Value::Node(id) => self.nodes.push(*id),
            Value::Relationship(id) => self.relationships.push(*id),
            Value::Path(path) => {
                self.nodes.push(path.start);
                for step in &path.steps {
                    self.relationships.push(step.relationship);
                    self.nodes.push(step.node);
                }
            }
            other => {
                return Err(ExecError::type_error(
                    "InvalidArgumentType",
                    format!(
                        "Expected a Node, Relationship or Path to delete, but got {}",
                        rejected_type(other)
                    ),
                ));
            }
        }
        Ok(())
    }

    fn remove(mut self, detach: bool, context: &mut Context<'_>) -> Result<(), ExecError> {
        if detach {
            let nodes: FxHashSet<NodeId> = self.nodes.iter().copied().collect();
            for node in &nodes {
                context.step()?;
                for direction in [Direction::Outgoing, Direction::Incoming] {
                    context.statement.hits += 1;
                    let entries = context.graph().adjacency(*node, direction, None).flatten();
                    self.relationships.extend(entries.map(|entry| entry.relationship()));
                }
            }
            let dangling = context.statement.dangling.iter();
            let dangling = dangling.filter(|(_, relationship)| {
                nodes.contains(&relationship.ends.start) || nodes.contains(&relationship.ends.end)
            });
            self.relationships.extend(dangling.map(|(id, _)| *id));
        }
        // Deleting in id order improves locality.
        self.relationships.sort_unstable();
        self.relationships.dedup();
        // These count as transaction changes, which have their own limit.
        let ((), reserved_bytes) = measured(|| {
            context.statement.deleted_relationships.reserve(self.relationships.len());
            context.statement.effects.reserve(self.relationships.len());
        });
        context.memory.reserve_changes(reserved_bytes)?;
        for id in self.relationships {
            context.step()?;
            // The relationship may already be deleted.
            if let Some(ends) = context.graph().relationship(id) {
                context.statement.deleted_relationships.insert(id, ends);
                context.apply(Effect::DeleteRelationship { id })?;
                context.statement.counters.relationships_deleted += 1;
            } else if context.statement.dangling.remove(&id).is_some() {
                context.statement.counters.relationships_deleted += 1;
            }
        }
        for id in self.nodes {
            if context.graph().node_exists(id) {
                detach_dangling(id, context)?;
                context.apply(Effect::DeleteNode { id })?;
                context.statement.counters.nodes_deleted += 1;
            }
        }
        Ok(())
    }
}

/// Removes the relationships of a deleted node from the graph, and keeps them as [`Dangling`] until
/// the statement deletes them.
fn detach_dangling(deleted: NodeId, context: &mut Context<'_>) -> Result<(), ExecError> {
    for direction in [Direction::Outgoing, Direction::Incoming] {
        let entries = context.graph().adjacency(deleted, direction, None).flatten();
        let ids: Vec<_> = entries.map(|entry| entry.relationship()).collect();
        for id in ids {
            // A self-loop is listed in both directions.
            let Some(ends) = context.graph().relationship(id) else { continue };
            context.memory.ensure(context.graph().unpacked_bytes(&Value::Relationship(id)))?;
            let properties: Vec<_> = context.graph().relationship_properties(id).collect();
            context.statement.deleted_relationships.insert(id, ends);
            context.statement.dangling.insert(id, Dangling { ends, deleted, properties });
            context.apply(Effect::DeleteRelationship { id })?;
        }
    }
    Ok(())
}

impl Delete {
    fn run(&mut self, row: &mut [Value], context: &mut Context<'_>) -> Result<(), ExecError> {
        let mut deletes = PendingDeletes::default();
        let mut barrier = Barrier::default();
        while self.input.next(row, context)? {
            context.step()?;
            barrier.hold_row(&context.caller.waits.run);
            for target in &self.targets {
                deletes.add(&target.evaluate(row, context)?)?;
            }
            self.buffer.push(row, context)?;
        }
        barrier.release(&context.caller.waits.run);
        deletes.remove(self.detach, context)
    }
}

impl RowOperator for Delete {
    fn restart(&mut self, context: &mut Context<'_>) {
        self.input.restart(context);
        self.buffer.clear();
        self.is_done = false;
    }

    fn next(&mut self, row: &mut [Value], context: &mut Context<'_>) -> Result<bool, ExecError> {
        if !std::mem::replace(&mut self.is_done, true) {
            self.run(row, context)?;
        }
        Ok(self.buffer.pop(row))
    }
}
