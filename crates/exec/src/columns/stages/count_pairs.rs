//! Counts two-hop paths from each node of a column without materializing them.
//!
//! A node's count is the sum of its neighbors' degrees, computed once. Paths that would reuse one of a row's
//! relationships are subtracted. Counting three-hop paths thus costs as much as enumerating one hop.

use std::collections::hash_map::Entry;

use rustc_hash::FxHashMap;
use samyama_graph::{Graph, NodeId, RelationshipId};

use super::simple::mapped;
use crate::columns::Result;
use crate::columns::pipeline::Stage;
use crate::expression::Context;
use crate::operators::{AdjacencyFilter, add_relationships, type_ids};
use crate::plan::{Expand, PatternDirection, SlotSet};

struct PairCounter<'a> {
    graph: &'a Graph,
    first: AdjacencyFilter,
    second: AdjacencyFilter,
    /// The two relationships of a path must differ.
    are_distinct: bool,
}

pub(super) fn build<'a>(
    plans: [&'a Expand; 2],
    needed: SlotSet,
    graph: &'a Graph,
) -> Box<dyn Stage<'a> + 'a> {
    let [first, second] =
        plans.map(|plan| AdjacencyFilter { types: type_ids(&plan.types, graph), direction: plan.direction });
    let counter =
        PairCounter { graph, first, second, are_distinct: plans[1].exclude.contains(&plans[0].relationship) };
    let (mut totals, mut used) = (FxHashMap::default(), [Vec::new(), Vec::new()]);
    mapped(move |chunk, context| {
        let (mut rows, mut counts) = (Vec::new(), Vec::new());
        for (row, id) in chunk.column(plans[0].from).nodes(chunk.rows)?.into_iter().enumerate() {
            for (used, plan) in used.iter_mut().zip(plans) {
                used.clear();
                for slot in plan.exclude.iter().filter(|slot| **slot != plans[0].relationship) {
                    add_relationships(&chunk.column(*slot).cell(row).as_value(), used);
                }
                used.sort_unstable();
            }
            let (node, mut hits) = (NodeId(id), 1);
            let total = match totals.entry(id) {
                Entry::Occupied(entry) => *entry.get(),
                Entry::Vacant(new) => *new.insert(counter.total(node, &mut hits, context)?),
            };
            let count = total - counter.count_excluded(node, &used, context)?;
            context.statement.hits += hits as u64;
            context.steps(hits)?;
            if count > 0 {
                rows.push(row as u32);
                counts.push(count);
            }
        }
        Ok(chunk.filter(&rows, needed).map(|mut chunk| {
            chunk.scale_weights(counts);
            chunk
        }))
    })
}

impl PairCounter<'_> {
    fn total(&self, node: NodeId, hits: &mut usize, context: &Context<'_>) -> Result<u64> {
        let mut total = Ok(0);
        self.first.for_each(self.graph, node, |entries| {
            let Ok(before) = total else { return };
            *hits += entries.len();
            total = entries.iter().try_fold(before, |sum, entry| {
                context.check_if_ticked()?;
                Ok(sum + self.count_extensions(node, entry.relationship(), entry.neighbor()))
            });
        });
        total
    }

    /// Returns the number of paths that begin with this relationship.
    #[inline]
    fn count_extensions(&self, node: NodeId, relationship: RelationshipId, middle: NodeId) -> u64 {
        let is_one_way =
            self.first.direction == self.second.direction && self.first.direction != PatternDirection::Both;
        let may_repeat = self.are_distinct && (middle == node || !is_one_way);
        self.second.count(self.graph, middle, may_repeat.then_some(relationship).as_slice())
    }

    /// Counts the paths from `node` that use an excluded relationship. The exclusion lists are sorted.
    fn count_excluded(
        &self,
        node: NodeId,
        [not_first, not_second]: &[Vec<RelationshipId>; 2],
        context: &Context<'_>,
    ) -> Result<u64> {
        let mut count = 0;
        for id in not_first {
            context.check_if_ticked()?;
            let middle = self.graph.relationship(*id).and_then(|ends| self.first.other_end(node, ends));
            count += middle.map_or(0, |middle| self.count_extensions(node, *id, middle));
        }
        for id in not_second {
            context.check_if_ticked()?;
            let Some(ends) = self.graph.relationship(*id) else { continue };
            let may_precede =
                |other| !(not_first.binary_search(&other).is_ok() || (self.are_distinct && other == *id));
            let middles = std::iter::once(ends.start).chain((ends.end != ends.start).then_some(ends.end));
            for middle in middles.filter(|middle| self.second.other_end(*middle, ends).is_some()) {
                self.first.for_each_between(self.graph, node, middle, |entries| {
                    count += entries.iter().filter(|entry| may_precede(entry.relationship())).count() as u64;
                });
            }
        }
        Ok(count)
    }
}
