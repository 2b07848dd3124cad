//! Reads index ranges incrementally, so `LIMIT` and `EXISTS` are cheap no matter how many entities match.
//!
//! If the index was dropped after the plan was made, or is populating in this version of the graph,
//! the cursor scans the label or the type and applies the same predicates. For the index of a constraint it does so only once, and
//! waits for the build if there is a second lookup.

use samyama_graph::compare::order;
use samyama_graph::{
    EntityKind, Graph, IndexId, IndexKind, IndexRange, KeyId, NodeId, RelationshipId, Value,
};
use smallvec::SmallVec;

use crate::ExecError;
use crate::expression::Context;
use crate::interruptible::sort_interruptibly;
use crate::reads::conditions::satisfies;

/// The initial fetch size. `PROFILE` counts one hit per this many entries.
const FIRST_COUNT: usize = 64;
/// Each refill rereads the range from the start with a limit this many times larger.
const GROWTH: usize = 16;

pub(super) type IndexRanges = SmallVec<IndexRange, 1>;

/// The index that a seek reads, in the ids of one graph.
struct Target {
    entity: EntityKind,
    keys: SmallVec<KeyId, 2>,
    /// None if the index was dropped.
    index: Option<IndexId>,
    /// See [`crate::plan::NodeIndexSeek::descending`].
    descending: Option<bool>,
}

#[derive(Default)]
pub(crate) struct IndexCursor {
    /// The target of the last row, with the schema epoch at that time.
    target: Option<(Target, u64)>,
    has_scanned: bool,
    /// The ids that were read. `at` is the next one to return.
    found: Vec<u64>,
    at: usize,
    /// If more entities may remain, a snapshot from `open`, because the statement may modify the index.
    rest: Option<Box<(IndexId, Graph, IndexRanges)>>,
}

impl IndexCursor {
    pub(super) fn close(&mut self) {
        self.found.clear();
        (self.at, self.rest) = (0, None);
    }

    /// Opens the cursor. `resolve` returns the ids of the label or type and of the keys, or None if the graph
    /// lacks one of the names.
    pub(super) fn open(
        &mut self,
        ranges: IndexRanges,
        descending: Option<bool>,
        context: &Context<'_>,
        resolve: impl FnOnce() -> Option<(EntityKind, SmallVec<KeyId, 2>)>,
    ) -> Result<(), ExecError> {
        self.close();
        let graph = context.graph();
        if self.target.as_ref().is_none_or(|(_, epoch)| *epoch != graph.schema_epoch()) {
            self.target = resolve().map(|(entity, keys)| {
                let index = ordered_index(graph, entity, &keys);
                (Target { entity, keys, index, descending }, graph.schema_epoch())
            });
        }
        let Some((target, _)) = &self.target else { return Ok(()) };
        let Some(index) = target.index.filter(|index| self.has_scanned || !graph.is_populating(*index))
        else {
            (self.found, self.has_scanned) = (target.scan(&ranges, context)?, true);
            return Ok(());
        };
        let installed =
            if graph.is_populating(index) { Some(Box::new(context.graph_with_index(index)?)) } else { None };
        let graph = installed.as_ref().map_or(graph, |graph| graph);
        if !target.read(index, graph, &ranges, FIRST_COUNT, &mut self.found) {
            self.rest = Some(Box::new((index, graph.clone(), ranges)));
        }
        Ok(())
    }

    #[inline]
    pub(super) fn next(&mut self, context: &mut Context<'_>) -> Option<u64> {
        if self.at == self.found.len() && self.rest.is_some() {
            self.read_more(context);
        }
        let id = *self.found.get(self.at)?;
        self.at += 1;
        Some(id)
    }

    fn read_more(&mut self, context: &mut Context<'_>) {
        let (Some(rest), Some((target, _))) = (self.rest.take(), &self.target) else { return };
        self.found.clear();
        if !target.read(rest.0, &rest.1, &rest.2, self.at.saturating_mul(GROWTH), &mut self.found) {
            self.rest = Some(rest);
        }
        context.statement.hits += (self.found.len() / FIRST_COUNT) as u64;
    }
}

impl Target {
    /// Fills the empty `out` with at least the first `count` entities, if available. Returns whether the
    /// ranges are exhausted.
    fn read(
        &self,
        index: IndexId,
        graph: &Graph,
        ranges: &[IndexRange],
        count: usize,
        out: &mut Vec<u64>,
    ) -> bool {
        for range in ranges {
            let (before, descending) = (out.len(), self.descending == Some(true));
            // An index also finds lists and maps that contain nulls. They are not equal under Cypher's `=`.
            if range.equal.iter().any(|value| matches!(value, Value::List(_) | Value::Map(_))) {
                graph.index_seek(index, range, out);
                let candidates = out.split_off(before);
                out.extend(candidates.into_iter().filter(|id| satisfies(&self.values(graph, *id), range)));
                if descending {
                    out[before..].reverse();
                }
            } else {
                graph.first_in_index(index, range, descending, count - before, out);
            }
            if out.len() >= count {
                return false;
            }
        }
        true
    }

    fn scan(&self, ranges: &[IndexRange], context: &Context<'_>) -> Result<Vec<u64>, ExecError> {
        let graph = context.graph();
        let all: Vec<_> = match self.entity {
            EntityKind::Node(label) => {
                let mut nodes = Vec::new();
                graph.nodes_with_label_from(label, NodeId(0), usize::MAX, &mut nodes);
                nodes.iter().map(|id| id.0).collect()
            }
            EntityKind::Relationship(type_id) => {
                let mut relationships = Vec::new();
                graph.relationships_from(Some(type_id), RelationshipId(0), usize::MAX, &mut relationships);
                relationships.iter().map(|id| id.0).collect()
            }
        };
        let mut found = Vec::new();
        for id in all {
            context.check_if_ticked()?;
            let mut values = self.values(graph, id);
            // Several ranges are the sorted values of an IN.
            let at = ranges.partition_point(|range| {
                range.equal.first().is_some_and(|expected| order(expected, &values[0]).is_lt())
            });
            if ranges.get(at).is_some_and(|range| satisfies(&values, range)) {
                found.push((values.swap_remove(ranges[at].equal.len().min(self.keys.len() - 1)), id));
            }
        }
        if self.descending.is_some() || ranges.len() > 1 {
            sort_interruptibly(&mut found, context, |(a, _), (b, _)| order(a, b))?;
        }
        if self.descending == Some(true) {
            found.reverse();
        }
        Ok(found.into_iter().map(|(_, id)| id).collect())
    }

    fn values(&self, graph: &Graph, id: u64) -> Vec<Value> {
        self.keys.iter().map(|key| graph.entity_property(self.entity, id, *key)).collect()
    }
}

/// Returns the index that keeps these keys in order, or None if it was dropped. A text index is preferred,
/// because it serves more kinds of lookups.
pub(super) fn ordered_index(graph: &Graph, entity: EntityKind, keys: &[KeyId]) -> Option<IndexId> {
    graph
        .seekable_indexes_on(entity)
        .filter(|i| i.keys == keys)
        .min_by_key(|i| i.kind != IndexKind::Text)
        .map(|i| i.id)
}
