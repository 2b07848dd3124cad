//! Node and relationship scans, restarted for each input row.

use samyama_graph::{Graph, NodeId, RelationshipId};

use crate::columns::Result;
use crate::columns::chunk::Chunk;
use crate::columns::column::ChunkColumn;
use crate::columns::pipeline::Stage;
use crate::expression::Context;
use crate::operators::{IdRange, OperatorBuilder, type_ids};
use crate::plan::{self, PatternDirection, SlotSet};

/// Where a scan resumes: the position in its list of types, and the next id.
type ScanPosition = (usize, u64);

struct Scan<'a, F> {
    /// Reads a batch of entities from a position. Returns them with the next position, if any.
    read: F,
    needed: SlotSet,
    input: Chunk<'a>,
    at: usize,
    position: ScanPosition,
}

impl<'a, F: FnMut(ScanPosition, usize) -> (Chunk<'a>, Option<ScanPosition>)> Stage<'a> for Scan<'a, F> {
    fn feed(&mut self, input: Chunk<'a>, _: &mut Context<'a>) -> Result<()> {
        (self.input, self.at) = (input, 0);
        Ok(())
    }

    fn next(&mut self, target_rows: usize, context: &mut Context<'a>) -> Result<Option<Chunk<'a>>> {
        while self.at < self.input.rows {
            let (found, next) = (self.read)(self.position, target_rows);
            let mut chunk = self.input.repeat(&vec![self.at as u32; found.rows], self.needed);
            self.at += usize::from(next.is_none());
            self.position = next.unwrap_or_default();
            context.statement.hits += found.rows as u64 + u64::from(next.is_none());
            if found.rows > 0 {
                found.columns.into_iter().for_each(|(slot, column)| chunk.set(slot, column));
                return Ok(Some(chunk));
            }
            context.check()?;
        }
        Ok(None)
    }
}

fn scan<'a>(
    needed: SlotSet,
    read: impl FnMut(ScanPosition, usize) -> (Chunk<'a>, Option<ScanPosition>) + 'a,
) -> Box<dyn Stage<'a> + 'a> {
    Box::new(Scan { read, needed, input: Chunk::default(), at: 0, position: ScanPosition::default() })
}

pub(super) fn id_range(ids: Option<&plan::IdBounds>, context: &mut Context<'_>) -> Result<IdRange> {
    OperatorBuilder::with_context(context, None, |builder| builder.id_bounds(ids))?.range(&mut [], context)
}

pub(super) fn nodes<'a>(
    slot: u32,
    label: Option<&str>,
    range: IdRange,
    needed: SlotSet,
    graph: &'a Graph,
) -> Box<dyn Stage<'a> + 'a> {
    let (label, mut ids) = (label.map(|name| graph.label(name)), Vec::new());
    scan(needed, move |(_, from), target_rows| {
        ids.clear();
        let from = NodeId(from.max(range.first));
        let next = match label {
            None => graph.nodes_from(from, target_rows, &mut ids),
            Some(label) => {
                label.and_then(|label| graph.nodes_with_label_from(label, from, target_rows, &mut ids))
            }
        };
        let next = range.clip(&mut ids, next, |id| id.0);
        let mut found = Chunk::new(ids.len());
        found.set(slot, ChunkColumn::Nodes(ids.iter().map(|id| id.0).collect()));
        (found, next.map(|id| (0, id.0)))
    })
}

pub(super) fn relationships<'a>(
    plan: &'a plan::RelationshipScan,
    range: IdRange,
    needed: SlotSet,
    graph: &'a Graph,
) -> Box<dyn Stage<'a> + 'a> {
    let (types, mut ids) = (type_ids(&plan.types, graph), Vec::new());
    scan(needed, move |(position, from), target_rows| {
        let Some(type_id) = types.get(position) else { return (Chunk::default(), None) };
        ids.clear();
        let next =
            graph.relationships_from(*type_id, RelationshipId(from.max(range.first)), target_rows, &mut ids);
        let next = range.clip(&mut ids, next, |id| id.0);
        let [mut relationship_ids, mut starts, mut targets] = [(); 3].map(|()| Vec::with_capacity(ids.len()));
        for id in &ids {
            let Some(ends) = graph.relationship(*id) else { continue };
            let mut add = |first: NodeId, second: NodeId| {
                relationship_ids.push(id.0);
                starts.push(first.0);
                targets.push(second.0);
            };
            match plan.direction {
                PatternDirection::In => add(ends.end, ends.start),
                PatternDirection::Both if ends.start != ends.end => {
                    add(ends.start, ends.end);
                    add(ends.end, ends.start);
                }
                _ => add(ends.start, ends.end),
            }
        }
        let mut found = Chunk::new(relationship_ids.len());
        found.set(plan.relationship, ChunkColumn::Relationships(relationship_ids));
        found.set(plan.start, ChunkColumn::Nodes(starts));
        found.set(plan.end, ChunkColumn::Nodes(targets));
        (found.project(needed), Some(next.map_or((position + 1, 0), |id| (position, id.0))))
    })
}
