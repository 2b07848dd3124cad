//! Follows one relationship from each node of a column.
//!
//! If neither the relationships nor their target nodes are needed, their count becomes the weight of the
//! input row.

use samyama_graph::{Adjacent, Graph, NodeId, RelationshipId};

use crate::columns::Result;
use crate::columns::cell::{Cell, NULL_ID};
use crate::columns::chunk::Chunk;
use crate::columns::column::ChunkColumn;
use crate::columns::pipeline::Stage;
use crate::columns::steps::Requirements;
use crate::expression::Context;
use crate::operators::{AdjacencyFilter, add_relationships, type_ids};
use crate::plan::{self, SlotSet};

/// Mark a node's neighbors if at least this many consecutive rows refer to it.
const RUN_ROWS_MIN: usize = 8;
/// Marking this many neighbors takes as long as one search.
const MARKS_PER_SEARCH: u64 = 32;
/// The minimum number of scattered nodes for which adjacency is prefetched.
const PREFETCH_ROWS_MIN: usize = 16;
/// The adjacency of this many consecutive nodes stays in the cache without prefetching.
const CACHED_NODES: u64 = 8_192;

pub(super) struct ExpandStage<'a> {
    plan: &'a plan::Expand,
    graph: &'a Graph,
    filter: AdjacencyFilter,
    needed: SlotSet,
    is_counted: bool,
    input: Chunk<'a>,
    /// The nodes of the input. `to` is empty unless both ends are bound.
    from: Vec<u64>,
    to: Vec<u64>,
    /// The next input row.
    at: usize,
    /// The relationships that the current input row must not use again, sorted.
    used: Vec<RelationshipId>,
    /// The matched relationships and their input rows. The first `returned` have been emitted.
    found: Vec<Adjacent>,
    parents: Vec<u32>,
    returned: usize,
    neighbors: NeighborFilter,
}

/// A bitmap that has a bit for each neighbor of one node. Several ids share a bit.
///
/// Cycle queries test many pairs that share one node. Few are adjacent, and the bitmap rules out the rest
/// without a search.
#[derive(Default)]
struct NeighborFilter {
    words: Vec<u64>,
    /// The node, and whether it is the one in `from`.
    node_key: Option<(u64, bool)>,
}

impl NeighborFilter {
    const WORDS: usize = 256;

    #[inline]
    fn position(id: u64) -> (usize, u64) {
        ((id / 64) as usize % Self::WORDS, 1 << (id % 64))
    }

    fn fill(&mut self, node: NodeId, filter: &AdjacencyFilter, graph: &Graph) {
        self.words.clear();
        self.words.resize(Self::WORDS, 0);
        filter.for_each(graph, node, |entries| {
            for (word, bit) in entries.iter().map(|entry| Self::position(entry.neighbor().0)) {
                self.words[word] |= bit;
            }
        });
    }
}

impl<'a> ExpandStage<'a> {
    pub(super) fn new(plan: &'a plan::Expand, required: Requirements, graph: &'a Graph) -> Self {
        let is_unused = !required.slots.has(plan.relationship) && !required.slots.has(plan.to);
        ExpandStage {
            plan,
            graph,
            filter: AdjacencyFilter { types: type_ids(&plan.types, graph), direction: plan.direction },
            needed: required.slots,
            is_counted: required.accepts_weights && is_unused && !plan.into,
            input: Chunk::default(),
            from: Vec::new(),
            to: Vec::new(),
            at: 0,
            used: Vec::new(),
            found: Vec::new(),
            parents: Vec::new(),
            returned: 0,
            neighbors: NeighborFilter::default(),
        }
    }

    #[inline]
    fn read_used(&mut self, row: usize) {
        self.used.clear();
        for slot in &self.plan.exclude {
            match self.input.column(*slot).cell(row) {
                Cell::Relationship(id) => self.used.push(RelationshipId(id)),
                Cell::Other(value) => add_relationships(value, &mut self.used),
                _ => {}
            }
        }
        self.used.sort_unstable();
    }

    /// Returns the input rows that have relationships, weighted by their number.
    fn count(&mut self, context: &Context<'_>) -> Result<Option<Chunk<'a>>> {
        let (mut rows, mut degrees) =
            (Vec::with_capacity(self.input.rows), Vec::with_capacity(self.input.rows));
        for row in 0..self.input.rows {
            context.check_if_ticked()?;
            self.read_used(row);
            let degree = self.filter.count(self.graph, NodeId(self.from[row]), &self.used);
            if degree > 0 {
                rows.push(row as u32);
                degrees.push(degree);
            }
        }
        let Some(mut chunk) = std::mem::take(&mut self.input).filter(&rows, self.needed) else {
            return Ok(None);
        };
        chunk.scale_weights(degrees);
        Ok(Some(chunk))
    }

    /// Finds the relationships of one input row.
    #[inline]
    fn follow(&mut self, row: usize) {
        let (from, before) = (NodeId(self.from[row]), self.found.len());
        let found = &mut self.found;
        let add = |entries: &[Adjacent]| match entries {
            [entry] => found.push(*entry),
            _ => found.extend_from_slice(entries),
        };
        if self.plan.into {
            self.filter.for_each_between(self.graph, from, NodeId(self.to[row]), add);
        } else {
            self.filter.for_each(self.graph, from, add);
        }
        if !self.plan.exclude.is_empty() && self.found.len() > before {
            self.read_used(row);
            self.found
                .extract_if(before.., |entry| self.used.binary_search(&entry.relationship()).is_ok())
                .for_each(drop);
        }
        match self.found.len() - before {
            0 => {}
            1 => self.parents.push(row as u32),
            _ => self.parents.resize(self.found.len(), row as u32),
        }
    }

    /// Nulls one endpoint in rows whose nodes cannot be adjacent. Operates on runs of rows with the same
    /// `from` or `to` node.
    fn prefilter(&mut self, is_source: bool, context: &Context<'_>) -> Result<()> {
        let filter = if is_source { self.filter.clone() } else { self.filter.reversed() };
        let (shared, others) =
            if is_source { (&self.from, &mut self.to) } else { (&self.to, &mut self.from) };
        let mut begin = 0;
        for run in shared.chunk_by(|a, b| a == b) {
            let (node, others) = (NodeId(run[0]), &mut others[begin..begin + run.len()]);
            context.check_if_ticked()?;
            begin += run.len();
            if self.neighbors.node_key != Some((run[0], is_source)) {
                if run.len() < RUN_ROWS_MIN
                    || filter.entries(self.graph, node) > MARKS_PER_SEARCH * run.len() as u64
                {
                    continue;
                }
                self.neighbors.fill(node, &filter, self.graph);
                self.neighbors.node_key = Some((run[0], is_source));
            }
            for other in others {
                let (word, bit) = NeighborFilter::position(*other);
                *other = if self.neighbors.words[word] & bit == 0 { NULL_ID } else { *other };
            }
        }
        Ok(())
    }
}

/// Returns whether the nodes are so far apart that their relationships are probably not in the cache.
fn is_scattered(ids: &[u64]) -> bool {
    let jumps = ids.iter().zip(&ids[1..]).filter(|(a, b)| a.abs_diff(**b) > 64).count();
    let (low, high) = ids.iter().fold((NULL_ID, 0), |(low, high), id| (low.min(*id), high.max(*id)));
    jumps > ids.len() / 4 && high - low > CACHED_NODES
}

impl<'a> Stage<'a> for ExpandStage<'a> {
    fn feed(&mut self, input: Chunk<'a>, context: &mut Context<'a>) -> Result<()> {
        context.statement.hits += (input.rows * self.plan.direction.directions().len()) as u64;
        self.from = input.column(self.plan.from).nodes(input.rows)?;
        if self.plan.into {
            self.to = input.column(self.plan.to).nodes(input.rows)?;
            let changes = |ids: &[u64]| ids.iter().zip(&ids[1..]).filter(|(a, b)| a != b).count();
            self.prefilter(changes(&self.from) <= changes(&self.to), context)?;
        }
        if self.from.len() >= PREFETCH_ROWS_MIN && !self.plan.into && is_scattered(&self.from) {
            for dir in self.plan.direction.directions() {
                self.filter.types.iter().for_each(|id| self.graph.prefetch_adjacency(&self.from, *dir, *id));
            }
        }
        (self.input, self.at) = (input, 0);
        Ok(())
    }

    fn next(&mut self, target_rows: usize, context: &mut Context<'a>) -> Result<Option<Chunk<'a>>> {
        if self.is_counted {
            return self.count(context);
        }
        if self.returned == self.found.len() {
            self.found.clear();
            self.parents.clear();
            self.returned = 0;
            while self.at < self.input.rows && self.found.len() < target_rows {
                if self.from[self.at] != NULL_ID && self.to.get(self.at) != Some(&NULL_ID) {
                    context.check_if_ticked()?;
                    self.follow(self.at);
                }
                self.at += 1;
            }
        }
        let rows = match self.found.len() - self.returned {
            0 => return Ok(None),
            remaining if remaining < 2 * target_rows => remaining,
            _ => target_rows,
        };
        let part = self.returned..self.returned + rows;
        self.returned += rows;
        let mut chunk = self.input.repeat(&self.parents[part.clone()], self.needed);
        let found = self.found[part].iter();
        if self.needed.has(self.plan.relationship) {
            let ids = found.clone().map(|entry| entry.relationship().0);
            chunk.set(self.plan.relationship, ChunkColumn::Relationships(ids.collect()));
        }
        if self.needed.has(self.plan.to) && !self.plan.into {
            chunk.set(self.plan.to, ChunkColumn::Nodes(found.map(|entry| entry.neighbor().0).collect()));
        }
        Ok(Some(chunk))
    }
}
