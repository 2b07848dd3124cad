//! Helpers shared by all expansions: type resolution, adjacency iteration and relationship uniqueness checks.

use std::sync::Arc;

use samyama_graph::{Direction, NodeId, RelationshipId, Value};

use super::adjacency::{AdjacencyFilter, TypeIds, sorted_types};
use crate::expression::{Context, Expression, TokenCache, TypeRef, node_of};
use crate::plan::PatternDirection;
use crate::{AdjList, ExecError, Read};

/// The relationship types of a pattern. An empty list means any type.
#[derive(Clone)]
pub(crate) struct Types {
    refs: Vec<TypeRef>,
    /// The names, for the read set. None means any type.
    names: Option<Arc<[Arc<str>]>>,
}

impl Types {
    pub(super) fn new(names: &[Arc<str>], tokens: &mut TokenCache) -> Self {
        let refs = names.iter().map(|name| tokens.add_type(name)).collect();
        Self { refs, names: (!names.is_empty()).then(|| names.into()) }
    }

    /// Records in the read set that the result depends on which relationships of these types exist.
    pub(super) fn record_type_read(&self, context: &mut Context<'_>) {
        match &self.names {
            None => context.record_read(|| Read::RelationshipType(None)),
            Some(names) => {
                for name in names.iter() {
                    context.record_read(|| Read::RelationshipType(Some(Arc::clone(name))));
                }
            }
        }
    }

    /// Returns the ids of the types. The list is empty if the graph has none of them.
    #[inline]
    pub(super) fn resolve(&self, context: &mut Context<'_>) -> TypeIds {
        let graph = context.access.graph();
        sorted_types(self.refs.iter().map(|name| context.tokens.relationship_type(*name, graph)))
    }
}

/// A relationship of a node, with the node at its other end.
#[derive(Clone, Copy)]
pub(super) struct TraversalStep {
    pub(super) relationship: RelationshipId,
    pub(super) neighbor: NodeId,
}

/// Which relationships of a node to follow: their types and direction.
#[derive(Clone)]
pub(crate) struct Walk {
    pub(super) types: Types,
    pub(super) direction: PatternDirection,
}

impl Walk {
    pub(super) fn reversed(&self) -> Walk {
        Walk { types: self.types.clone(), direction: self.direction.reversed() }
    }

    #[inline]
    pub(super) fn filter(&self, context: &mut Context<'_>) -> AdjacencyFilter {
        AdjacencyFilter { types: self.types.resolve(context), direction: self.direction }
    }

    /// Records that the relationships of a node are read in these directions.
    #[inline]
    pub(super) fn record_read(&self, node: NodeId, directions: &[Direction], context: &mut Context<'_>) {
        for &direction in directions {
            let names = &self.types.names;
            context.record_read(|| Read::Adjacency(AdjList { node, direction, types: names.clone() }));
        }
    }

    /// Records that the relationships between two nodes are read.
    pub(super) fn record_read_towards(&self, node: NodeId, neighbor: NodeId, context: &mut Context<'_>) {
        for &direction in self.direction.directions() {
            context.record_read(|| {
                Read::AdjacencyTowards(AdjList { node, direction, types: self.types.names.clone() }, neighbor)
            });
        }
    }

    /// Appends the relationships of a node to `steps`. With direction `Both`, a
    /// self-loop is appended only once.
    pub(super) fn steps_from(&self, from: NodeId, context: &mut Context<'_>, steps: &mut Vec<TraversalStep>) {
        self.first_steps_from(from, usize::MAX, context, steps);
    }

    /// Like `steps_from`, but stops when `steps` has `limit` elements.
    #[inline]
    pub(super) fn first_steps_from(
        &self,
        from: NodeId,
        limit: usize,
        context: &mut Context<'_>,
        steps: &mut Vec<TraversalStep>,
    ) {
        self.record_read(from, self.direction.directions(), context);
        self.filter(context).for_each_while(context.graph(), from, |entries| {
            steps.extend(entries.iter().take(limit - steps.len()).map(|entry| TraversalStep {
                relationship: entry.relationship(),
                neighbor: entry.neighbor(),
            }));
            steps.len() < limit
        });
    }
}

/// Appends the ids in a relationship or list of relationships.
pub(crate) fn add_relationships(value: &Value, ids: &mut Vec<RelationshipId>) {
    match value {
        Value::Relationship(id) => ids.push(*id),
        Value::List(items) => items.iter().for_each(|item| add_relationships(item, ids)),
        _ => {}
    }
}

/// Returns whether one of the slots in `exclude` holds the relationship, by itself or in a list.
pub(super) fn is_used(relationship: RelationshipId, exclude: &[usize], row: &[Value]) -> bool {
    exclude.iter().any(|slot| holds(&row[*slot], relationship))
}

fn holds(value: &Value, relationship: RelationshipId) -> bool {
    match value {
        Value::Relationship(id) => *id == relationship,
        Value::List(items) => items.iter().any(|item| holds(item, relationship)),
        _ => false,
    }
}

/// Returns the node in a slot, or None if the slot is null.
///
/// # Errors
/// The slot holds a non-node value.
pub(super) fn node_at(slot: usize, row: &[Value]) -> Result<Option<NodeId>, ExecError> {
    node_of(&row[slot])
}

pub(super) fn relationship_list(ids: &[RelationshipId]) -> Value {
    Value::List(Arc::new(ids.iter().map(|id| Value::Relationship(*id)).collect()))
}

/// A condition on every relationship of a path. The relationship is in `slot` while
/// the condition is evaluated.
pub(crate) struct Hop {
    pub(super) slot: usize,
    pub(super) predicate: Expression,
}

impl Hop {
    /// Returns whether the relationship satisfies the condition, or true if there is none.
    #[inline]
    pub(super) fn allows(
        hop: &Option<Hop>,
        relationship: RelationshipId,
        row: &mut [Value],
        context: &mut Context<'_>,
    ) -> Result<bool, ExecError> {
        let Some(hop) = hop else { return Ok(true) };
        context.record_read(|| Read::Relationship(relationship));
        row[hop.slot] = Value::Relationship(relationship);
        hop.predicate.holds(row, context)
    }
}

/// Writes a relationship and its end nodes into the slots for them, the end node first if `reversed`. Returns
/// false if the relationship does not exist any more.
pub(super) fn write_relationship(
    id: RelationshipId,
    reversed: bool,
    [relationship, start, end]: [usize; 3],
    row: &mut [Value],
    context: &mut Context<'_>,
) -> bool {
    let Some(ends) = context.graph().relationship(id) else { return false };
    let (first, second) = if reversed { (ends.end, ends.start) } else { (ends.start, ends.end) };
    context.record_read(|| Read::Relationship(id));
    context.record_read(|| Read::Node(first));
    context.record_read(|| Read::Node(second));
    row[relationship] = Value::Relationship(id);
    row[start] = Value::Node(first);
    row[end] = Value::Node(second);
    true
}
