//! Scans of all nodes, of nodes with a label and of relationships; also finds nodes by id.

use std::sync::Arc;

use samyama_graph::{NodeId, RelationshipId, Value};
use smallvec::SmallVec;

use super::dynamic::{Candidates, DynamicLookup};
use super::id_range::{IdBounds, IdRange};
use super::seek::key_ids;
use crate::expression::functions::ids_in;
use crate::expression::{Context, Expression};
use crate::operators::walk::{Types, write_relationship};
use crate::operators::{RowOperator, Source};
use crate::plan::PatternDirection;
use crate::reads::conditions::{ScanCondition, lookups_of, satisfies};
use crate::{ExecError, Lookup, Read};

/// How many ids are read from the store at a time.
const CHUNK: usize = 256;

pub(crate) enum NodeSelection {
    /// The nodes with a label, or all nodes.
    Scan(Option<Arc<str>>, IdBounds),
    ByIds(Expression),
    Dynamic(DynamicLookup),
}

/// Runs [`crate::plan::AllNodesScan`], [`crate::plan::NodeByLabelScan`] and [`crate::plan::NodeByIdSeek`].
pub(crate) struct NodeScan {
    pub(crate) input: Source,
    pub(crate) slot: usize,
    pub(crate) nodes: NodeSelection,
    /// The ids that were read from the store. `at` is the next one to return.
    pub(crate) found: Vec<NodeId>,
    pub(crate) at: usize,
    /// The id from which the scan continues. None at the end.
    pub(crate) next: Option<NodeId>,
    /// The label that is scanned, unless all nodes are.
    label: Option<Arc<str>>,
    range: IdRange,
    /// If reads are recorded, the scan skips the nodes that fail these, so that they cause no conflicts.
    pub(crate) conditions: Vec<ScanCondition<Expression>>,
    /// The conditions with their values for the current input row. None if there are none.
    lookups: Option<Vec<Lookup>>,
}

impl NodeScan {
    pub(crate) fn new(input: Source, slot: usize, nodes: NodeSelection) -> Self {
        NodeScan {
            input,
            slot,
            nodes,
            found: Vec::new(),
            at: 0,
            next: None,
            label: None,
            conditions: Vec::new(),
            lookups: None,
            range: IdRange::ALL,
        }
    }

    /// Starts the scan for a new input row.
    fn open(&mut self, row: &mut [Value], context: &mut Context<'_>) -> Result<(), ExecError> {
        self.found.clear();
        self.at = 0;
        let candidates = match &self.nodes {
            NodeSelection::Scan(label, bounds) => {
                self.range = bounds.range(row, context)?;
                Candidates::Scan(label.clone())
            }
            NodeSelection::Dynamic(lookup) => lookup.candidates(row, context)?,
            NodeSelection::ByIds(ids) => {
                let mut ids: Vec<_> = ids_in(&ids.evaluate_with_scratch(row, context)?).map(NodeId).collect();
                ids.iter().for_each(|id| context.record_read(|| Read::Node(*id)));
                ids.retain(|id| context.graph().node_exists(*id));
                Candidates::Found(ids)
            }
        };
        match candidates {
            Candidates::Found(ids) => (self.found, self.next) = (ids, None),
            Candidates::Scan(label) => {
                // The filter reports an error when it evaluates the same expression.
                self.lookups = (!self.conditions.is_empty())
                    .then(|| lookups_of(&self.conditions, |value| value.evaluate(row, context).ok()));
                match &self.lookups {
                    Some(lookups) => lookups.iter().for_each(|lookup| {
                        context.record_read(|| Read::NodesMatching(label.clone(), lookup.clone()))
                    }),
                    None => context.record_read(|| label.clone().map_or(Read::AllNodes, Read::Label)),
                }
                (self.label, self.next) = (label, Some(NodeId(self.range.first)));
            }
        }
        Ok(())
    }

    /// Reads the next ids from the store. Returns false if there are none.
    fn refill(&mut self, context: &mut Context<'_>) -> Result<bool, ExecError> {
        let Some(from) = self.next else { return Ok(false) };
        context.check()?;
        self.found.clear();
        self.at = 0;
        let graph = context.access.graph();
        let next = match &self.label {
            None => graph.nodes_from(from, CHUNK, &mut self.found),
            Some(name) => match graph.label(name) {
                Some(label) => graph.nodes_with_label_from(label, from, CHUNK, &mut self.found),
                None => None,
            },
        };
        self.next = self.range.clip(&mut self.found, next, |id| id.0);
        let has_read = !self.found.is_empty();
        self.keep_matches(context)?;
        Ok(has_read)
    }

    fn keep_matches(&mut self, context: &mut Context<'_>) -> Result<(), ExecError> {
        let Some(lookups) = &self.lookups else { return Ok(()) };
        let (graph, count, mut len) = (context.graph(), self.found.len(), 0);
        if let Some(keys) = lookups.first().and_then(|lookup| key_ids(&lookup.keys, graph)) {
            for at in 0..count {
                context.check_if_ticked()?;
                let id = self.found[at];
                let values: SmallVec<Value, 2> =
                    keys.iter().map(|key| graph.node_property(id, *key)).collect();
                self.found[len] = id;
                len += usize::from(lookups.iter().any(|lookup| satisfies(&values, &lookup.range)));
            }
        }
        self.found.truncate(len);
        context.with_recorder(|recorder| recorder.count += count - len);
        context.steps(count - len)
    }
}

impl RowOperator for NodeScan {
    fn restart(&mut self, context: &mut Context<'_>) {
        self.input.restart(context);
        self.found.clear();
        self.at = 0;
        self.next = None;
    }

    fn next(&mut self, row: &mut [Value], context: &mut Context<'_>) -> Result<bool, ExecError> {
        loop {
            if let Some(id) = self.found.get(self.at) {
                self.at += 1;
                let id = *id;
                context.record_read(|| Read::Node(id));
                row[self.slot] = Value::Node(id);
                return Ok(true);
            }
            if !self.refill(context)? {
                if !self.input.next(row, context)? {
                    return Ok(false);
                }
                self.open(row, context)?;
            }
        }
    }
}

/// Runs [`crate::plan::RelationshipScan`].
pub(crate) struct RelationshipScan {
    pub(crate) input: Source,
    pub(crate) relationship: usize,
    pub(crate) start: usize,
    pub(crate) end: usize,
    pub(crate) types: Types,
    pub(crate) direction: PatternDirection,
    /// The ids that were read from the store. `at` is the next one to return.
    found: Vec<RelationshipId>,
    at: usize,
    /// The position in the list of types, and the id from which the scan continues.
    next: Option<(usize, RelationshipId)>,
    /// A relationship that must be returned a second time, in the other direction.
    pending_reverse: Option<RelationshipId>,
    bounds: IdBounds,
    range: IdRange,
}

impl RelationshipScan {
    pub(crate) fn new(
        input: Source,
        slots: [usize; 3],
        types: Types,
        direction: PatternDirection,
        bounds: IdBounds,
    ) -> Self {
        let [relationship, start, end] = slots;
        let (found, at, next, pending_reverse, range) = (Vec::new(), 0, None, None, IdRange::ALL);
        RelationshipScan {
            input,
            relationship,
            start,
            end,
            types,
            direction,
            found,
            at,
            next,
            pending_reverse,
            bounds,
            range,
        }
    }

    fn refill(&mut self, context: &mut Context<'_>) -> Result<bool, ExecError> {
        while let Some((position, from)) = self.next {
            context.check()?;
            self.found.clear();
            self.at = 0;
            let types = self.types.resolve(context);
            let Some(&type_id) = types.get(position) else {
                self.next = None;
                break;
            };
            let resume_at = context.graph().relationships_from(type_id, from, CHUNK, &mut self.found);
            self.next = match self.range.clip(&mut self.found, resume_at, |id| id.0) {
                Some(from) => Some((position, from)),
                None => {
                    (position + 1 < types.len()).then_some((position + 1, RelationshipId(self.range.first)))
                }
            };
            if !self.found.is_empty() {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Writes a relationship and its end nodes into the row. Returns false if the relationship
    /// does not exist any more.
    fn write(
        &self,
        id: RelationshipId,
        reversed: bool,
        row: &mut [Value],
        context: &mut Context<'_>,
    ) -> bool {
        let reversed = reversed != (self.direction == PatternDirection::In);
        write_relationship(id, reversed, [self.relationship, self.start, self.end], row, context)
    }
}

impl RowOperator for RelationshipScan {
    fn restart(&mut self, context: &mut Context<'_>) {
        self.input.restart(context);
        self.found.clear();
        self.at = 0;
        (self.next, self.pending_reverse) = (None, None);
    }

    fn next(&mut self, row: &mut [Value], context: &mut Context<'_>) -> Result<bool, ExecError> {
        loop {
            if let Some(id) = self.pending_reverse.take()
                && self.write(id, true, row, context)
            {
                return Ok(true);
            }
            if let Some(id) = self.found.get(self.at).copied() {
                self.at += 1;
                if self.write(id, false, row, context) {
                    let is_loop = context.graph().relationship(id).is_some_and(|ends| ends.start == ends.end);
                    self.pending_reverse =
                        (self.direction == PatternDirection::Both && !is_loop).then_some(id);
                    return Ok(true);
                }
                continue;
            }
            if !self.refill(context)? {
                if !self.input.next(row, context)? {
                    return Ok(false);
                }
                self.types.record_type_read(context);
                self.range = self.bounds.range(row, context)?;
                self.next = Some((0, RelationshipId(self.range.first)));
            }
        }
    }
}
