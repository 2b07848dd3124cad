//! Path selectors such as `SHORTEST 3` and `ALL SHORTEST`, for any pattern (`docs/architecture/planner.md`).
//!
//! The pattern is a finite automaton (`automaton.rs`). A breadth-first search explores the product of the graph and the automaton
//! (`product.rs`) up to a *horizon*, so that all paths up to that length are known. `ranking.rs` lists those to one end node, the
//! shortest first. If more paths are needed, the explored part is doubled.

mod automaton;
mod product;
mod ranking;

use samyama_graph::Value;

pub(crate) use self::automaton::{Automaton, Segment, Transition};
use self::product::ProductGraph;
use self::ranking::RankedPaths;
use super::trail::length_max;
use crate::expression::{Context, Expression};
use crate::operators::walk::node_at;
use crate::operators::{RowOperator, Source, row_count};
use crate::plan::PathMode;
use crate::{ExecError, Read};

/// Runs [`crate::plan::StatefulShortestPath`].
pub(crate) struct StatefulShortest {
    pub(crate) input: Source,
    pub(crate) from: usize,
    /// The slot of the end node, if that is bound.
    pub(crate) to: Option<usize>,
    pub(crate) automaton: Automaton,
    pub(crate) count: Expression,
    pub(crate) groups: bool,
    pub(crate) lengths_only: bool,
    pub(crate) mode: PathMode,
    pub(crate) predicate: Option<Expression>,
    pub(crate) longest: Vec<Expression>,
    pub(crate) search: Option<SelectorSearch>,
}

pub(crate) struct SelectorSearch {
    graph: ProductGraph,
    count: u64,
    /// The end nodes that may need more paths. `at` is the one whose paths are being listed.
    targets: Vec<PathTarget>,
    at: usize,
    paths: Option<RankedPaths>,
    /// Shorter paths were emitted at an earlier horizon.
    length_min: u64,
}

struct PathTarget {
    vertex: usize,
    /// How many more paths or lengths are needed.
    remaining: u64,
    last_length: Option<u64>,
}

/// Evaluates a predicate, or returns true if there is none.
fn holds(
    predicate: &Option<Expression>,
    row: &mut [Value],
    context: &mut Context<'_>,
) -> Result<bool, ExecError> {
    predicate.as_ref().map_or(Ok(true), |predicate| predicate.holds(row, context))
}

impl StatefulShortest {
    fn open(
        &self,
        row: &mut [Value],
        context: &mut Context<'_>,
    ) -> Result<Option<SelectorSearch>, ExecError> {
        let count = row_count(&self.count, "SHORTEST", row, context)?;
        let to = self.to.map(|slot| node_at(slot, row)).transpose()?;
        let Some(from) = node_at(self.from, row)?.filter(|_| to != Some(None) && count > 0) else {
            return Ok(None);
        };
        let Some(longest) = self.automaton.length_max else { return Ok(None) };
        let longest = length_max(longest, &self.longest, row, context)?;
        let graph = ProductGraph::new(from, to.flatten(), longest, self.mode, &self.automaton, row, context)?;
        Ok(Some(SelectorSearch { graph, count, targets: Vec::new(), at: 0, paths: None, length_min: 0 }))
    }

    /// Writes the next path within the horizon, and returns its length.
    fn next_known(&mut self, row: &mut [Value], context: &mut Context<'_>) -> Result<Option<u64>, ExecError> {
        let Some(search) = &mut self.search else { return Ok(None) };
        while let Some(target) = search.targets.get_mut(search.at) {
            if self.lengths_only
                && target.remaining > 0
                && let Some((end, length)) = search.graph.shortest_trail(target.vertex)
            {
                (target.remaining, search.at) = (0, search.at + 1);
                context.step()?;
                context.depend_on(|| Read::Node(end));
                row[self.automaton.segments[0].end] = Value::Node(end);
                return Ok(Some(length));
            }
            let longest = if target.remaining > 0 {
                search.graph.horizon
            } else {
                target.last_length.filter(|_| self.groups)
            };
            let paths = search.paths.get_or_insert_with(|| RankedPaths::new(target.vertex, &search.graph));
            let Some((length, edges)) =
                longest.map_or(Ok(None), |longest| paths.next(longest, &search.graph, context))?
            else {
                (search.at, search.paths) = (search.at + 1, None);
                continue;
            };
            if length >= search.length_min
                && self.automaton.bind(search.graph.walk(&edges), row, context)?
                && holds(&self.predicate, row, context)?
            {
                let is_same_group = target.last_length.replace(length) == Some(length) && self.groups;
                target.remaining -= u64::from(!is_same_group);
                return Ok(Some(length));
            }
        }
        Ok(None)
    }

    /// Extends the horizon. Returns false if no more paths are needed or possible.
    fn widen(&mut self, row: &mut [Value], context: &mut Context<'_>) -> Result<bool, ExecError> {
        let Some(search) = &mut self.search else { return Ok(false) };
        search.targets.retain(|target| target.remaining > 0);
        if let Some(horizon) = search.graph.horizon {
            if horizon == search.graph.length_max || (self.to.is_some() && search.targets.is_empty()) {
                return Ok(false);
            }
            search.length_min = horizon + 1;
        }
        let found = search.graph.grow(&self.automaton, row, context)?;
        if self.lengths_only {
            search.graph.mark_trails(context)?;
        }
        search.targets.extend(found.into_iter().map(|vertex| PathTarget {
            vertex,
            remaining: search.count,
            last_length: None,
        }));
        search.at = 0;
        Ok(true)
    }
}

impl RowOperator for StatefulShortest {
    fn restart(&mut self, context: &mut Context<'_>) {
        self.input.restart(context);
        self.search = None;
    }

    fn next(&mut self, row: &mut [Value], context: &mut Context<'_>) -> Result<bool, ExecError> {
        loop {
            if let Some(length) = self.next_known(row, context)? {
                if self.lengths_only {
                    row[self.automaton.segments[0].relationships] = Value::Integer(length.cast_signed());
                }
                return Ok(true);
            }
            context.step()?;
            if !self.widen(row, context)? {
                self.search = None;
                if !self.input.next(row, context)? {
                    return Ok(false);
                }
                self.search = self.open(row, context)?;
            }
        }
    }
}
