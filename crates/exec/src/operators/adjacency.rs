//! Reads the relationships of a node that a pattern matches. Both runtimes use it, so their orders agree.

use std::sync::Arc;

use samyama_graph::{Adjacent, Direction, Graph, NodeId, RelationshipEnds, RelationshipId, TypeId};
use smallvec::SmallVec;

use crate::plan::PatternDirection;

/// Relationship types in ascending order. A single None means all types.
pub(crate) type TypeIds = SmallVec<Option<TypeId>, 4>;

/// Looks up the types of a pattern. A pattern without types matches all.
pub(crate) fn type_ids(names: &[Arc<str>], graph: &Graph) -> TypeIds {
    sorted_types(names.iter().map(|name| graph.relationship_type(name)))
}

/// Sorts a pattern's types, omitting unknown ones.
#[inline]
pub(super) fn sorted_types(found: impl ExactSizeIterator<Item = Option<TypeId>>) -> TypeIds {
    if found.len() == 0 {
        return SmallVec::from([None]);
    }
    let mut ids = TypeIds::new();
    for id in found.filter(Option::is_some) {
        if let Err(at) = ids.binary_search(&id) {
            ids.insert(at, id);
        }
    }
    ids
}

/// The types and the direction of a pattern. With direction `Both`, a self-loop matches only once.
#[derive(Clone)]
pub(crate) struct AdjacencyFilter {
    pub(crate) types: TypeIds,
    pub(crate) direction: PatternDirection,
}

/// Returns the range of entries for this neighbor.
#[inline]
fn leading_to(entries: &[Adjacent], neighbor: NodeId) -> std::ops::Range<usize> {
    let begin = entries.partition_point(|entry| entry.neighbor() < neighbor);
    begin..begin + entries[begin..].iter().take_while(|entry| entry.neighbor() == neighbor).count()
}

impl AdjacencyFilter {
    pub(crate) fn reversed(&self) -> AdjacencyFilter {
        AdjacencyFilter { types: self.types.clone(), direction: self.direction.reversed() }
    }

    /// Visits the relationships of a node, as slices.
    #[inline]
    pub(crate) fn for_each<'g>(&self, graph: &'g Graph, node: NodeId, mut visit: impl FnMut(&'g [Adjacent])) {
        self.for_each_while(graph, node, |entries| {
            visit(entries);
            true
        });
    }

    /// Like `for_each`, but stops when `visit` returns false.
    #[inline]
    pub(crate) fn for_each_while<'g>(
        &self,
        graph: &'g Graph,
        node: NodeId,
        mut visit: impl FnMut(&'g [Adjacent]) -> bool,
    ) {
        for (number, direction) in self.direction.directions().iter().enumerate() {
            for type_id in &self.types {
                for mut entries in graph.adjacency(node, *direction, *type_id) {
                    // Self-loops were already visited in the first direction.
                    if number == 1
                        && let loops = leading_to(entries, node)
                        && !loops.is_empty()
                    {
                        if !visit(&entries[..loops.start]) {
                            return;
                        }
                        entries = &entries[loops.end..];
                    }
                    if !visit(entries) {
                        return;
                    }
                }
            }
        }
    }

    /// Visits the relationships between two nodes.
    pub(crate) fn for_each_between(
        &self,
        graph: &Graph,
        from: NodeId,
        to: NodeId,
        mut visit: impl FnMut(&[Adjacent]),
    ) {
        let directions = self.direction.directions();
        for direction in if from == to { &directions[..1] } else { directions } {
            for type_id in &self.types {
                graph.adjacency_towards(from, *direction, *type_id, to, &mut visit);
            }
        }
    }

    /// Returns the number of entries in the adjacency. A self-loop has one in each direction.
    #[inline]
    pub(crate) fn entries(&self, graph: &Graph, node: NodeId) -> u64 {
        let directed_degree =
            |dir: &Direction| self.types.iter().map(|id| graph.degree(node, *dir, *id)).sum::<u64>();
        self.direction.directions().iter().map(directed_degree).sum()
    }

    /// Returns the number of relationships of a node that are not among `used`, which is sorted.
    #[inline]
    pub(crate) fn count(&self, graph: &Graph, node: NodeId, used: &[RelationshipId]) -> u64 {
        let mut count = self.entries(graph, node);
        if self.direction == PatternDirection::Both {
            self.for_each_between(graph, node, node, |loops| count -= loops.len() as u64);
        }
        for (at, id) in used.iter().enumerate() {
            let is_counted = graph.relationship(*id).is_some_and(|ends| self.other_end(node, ends).is_some());
            count -= u64::from(is_counted && used[..at].last() != Some(id));
        }
        count
    }

    /// Returns the node to which a relationship leads from `from`, or None if the relationship does not match.
    #[inline]
    pub(crate) fn other_end(&self, from: NodeId, ends: RelationshipEnds) -> Option<NodeId> {
        let out = (ends.start == from).then_some(ends.end);
        let into = (ends.end == from).then_some(ends.start);
        let end = match self.direction {
            PatternDirection::Out => out,
            PatternDirection::In => into,
            PatternDirection::Both => out.or(into),
        };
        end.filter(|_| self.types.iter().any(|type_id| type_id.is_none_or(|type_id| type_id == ends.type_id)))
    }
}
