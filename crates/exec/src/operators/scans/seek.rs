//! Finds nodes with an index: equality on the first keys, then at most one range or prefix on the next key.
//!
//! If the index was dropped after the plan was made, scans the label and applies the same predicates.

use std::cmp::Ordering;
use std::sync::Arc;

use samyama_base::allocator::untracked;
use samyama_graph::compare::{Comparison, compare, equals};
use samyama_graph::{
    Bound, EntityKind, Equivalent, Graph, IndexId, IndexKind, IndexRange, KeyId, NodeId, RelationshipId,
    Value,
};
use smallvec::{SmallVec, smallvec};

use crate::expression::statement::is_simple;
use crate::expression::{Context, Expression, as_list};
use crate::operators::{RowOperator, Source};
use crate::{ExecError, Lookup, Read};

/// The predicates of an index seek; see [`crate::plan::NodeIndexSeek`]. The flag of a bound says
/// whether the range includes it.
pub(crate) struct Predicates {
    pub(crate) equal: Vec<Expression>,
    pub(crate) in_list: Option<Expression>,
    pub(crate) lower: Option<(Expression, bool)>,
    pub(crate) upper: Option<(Expression, bool)>,
    pub(crate) prefix: Option<Expression>,
    pub(crate) fragment: Option<Expression>,
    pub(crate) area: Option<Expression>,
}

/// Runs [`crate::plan::NodeIndexSeek`].
pub(crate) struct IndexSeek {
    pub(crate) input: Source,
    pub(crate) slot: usize,
    pub(crate) label: Arc<str>,
    pub(crate) keys: Arc<[Arc<str>]>,
    pub(crate) predicates: Predicates,
    /// The index that the last row has used, with the schema epoch at that time.
    pub(crate) known_index: Option<(IndexId, u64)>,
    /// The ids that were found. `at` is the next one to return.
    pub(crate) found: Vec<u64>,
    pub(crate) at: usize,
}

impl Predicates {
    /// Evaluates the predicates for this row and returns the ranges to look up. Returns none if a bound is
    /// null, the prefix or fragment is not a string, or the value of `in_list` is not a list.
    pub(crate) fn ranges(
        &self,
        row: &mut [Value],
        context: &mut Context<'_>,
    ) -> Result<SmallVec<[IndexRange; 1]>, ExecError> {
        let p = self;
        let mut equal = Vec::with_capacity(p.equal.len());
        for expression in &p.equal {
            equal.push(expression.evaluate(row, context)?);
        }
        let bound = |side: &Option<(Expression, bool)>, row: &mut [Value], context: &mut Context<'_>| {
            Ok::<_, ExecError>(match side {
                None => Some(Bound::Unbounded),
                Some((expression, included)) => match expression.evaluate(row, context)? {
                    Value::Null => None,
                    value if *included => Some(Bound::Included(value)),
                    value => Some(Bound::Excluded(value)),
                },
            })
        };
        let (lower, upper) = (bound(&p.lower, row, context)?, bound(&p.upper, row, context)?);
        let (Some(lower), Some(upper)) = (lower, upper) else { return Ok(SmallVec::new()) };
        let (mut prefix, mut fragment) = (None, None);
        for (text, expression) in [(&mut prefix, &p.prefix), (&mut fragment, &p.fragment)] {
            let Some(expression) = expression else { continue };
            let Value::String(value) = expression.evaluate(row, context)? else { return Ok(SmallVec::new()) };
            *text = Some(value);
        }
        let area = match p
            .area
            .as_ref()
            .map(|corners| corners.evaluate(row, context))
            .transpose()?
            .as_ref()
            .map(as_list)
        {
            None => None,
            Some([Value::Point(low), Value::Point(high)]) => Some(Box::new([**low, **high])),
            Some(_) => return Ok(SmallVec::new()),
        };
        let Some(list) = &p.in_list else {
            return Ok(smallvec![IndexRange { equal, lower, upper, prefix, fragment, area }]);
        };
        let list = list.evaluate(row, context)?;
        let mut distinct: Vec<_> =
            as_list(&list).iter().filter(|item| !item.is_null()).cloned().map(Equivalent).collect();
        distinct.sort();
        distinct.dedup();
        let single = |Equivalent(value)| IndexRange { equal: vec![value], ..IndexRange::default() };
        Ok(distinct.into_iter().map(single).collect())
    }
}

impl IndexSeek {
    pub(crate) fn open(&mut self, row: &mut [Value], context: &mut Context<'_>) -> Result<(), ExecError> {
        self.found.clear();
        self.at = 0;
        let ranges = self.predicates.ranges(row, context)?;
        if let (Some((index, epoch)), [range]) = (self.known_index, &ranges[..])
            && epoch == context.graph().schema_epoch()
            && range.equal.iter().all(is_simple)
        {
            context.graph().index_seek(index, range, &mut self.found);
            context.statement.hits += 1;
            if let Some(reads) = &mut context.statement.reads {
                untracked(|| reads.add_node_lookup(&self.label, &self.keys, range.equal.clone()));
            }
            return Ok(());
        }
        for range in &ranges {
            self.note(range, context);
        }
        let graph = context.access.graph();
        let Some(label) = graph.label(&self.label) else { return Ok(()) };
        let keys: Option<Vec<_>> = self.keys.iter().map(|key| graph.property_key(key)).collect();
        let Some(keys) = keys else { return Ok(()) };
        let index = ordered_index(graph, EntityKind::Node(label), &keys);
        self.known_index = index.map(|index| (index, graph.schema_epoch()));
        for range in &ranges {
            find(graph, EntityKind::Node(label), index, &keys, range, &mut self.found);
        }
        Ok(())
    }

    pub(crate) fn note(&self, range: &IndexRange, context: &mut Context<'_>) {
        context.note(|| {
            let lookup = Lookup { keys: Arc::clone(&self.keys), equal: range.equal.clone() };
            Read::Index { label: Arc::clone(&self.label), lookup }
        });
    }
}

/// Returns the index that keeps these keys in order, or None if it was dropped. A text index is preferred,
/// because it serves more kinds of lookups.
pub(crate) fn ordered_index(graph: &Graph, entity: EntityKind, keys: &[KeyId]) -> Option<IndexId> {
    graph
        .indexes_on(entity)
        .filter(|i| i.kind.is_ordered() && i.entity == entity && i.keys == keys)
        .min_by_key(|i| i.kind != IndexKind::Text)
        .map(|i| i.id)
}

/// Appends the ids of the entities that are in the range. Without an index, it scans the label or the type.
pub(super) fn find(
    graph: &Graph,
    entity: EntityKind,
    index: Option<IndexId>,
    keys: &[KeyId],
    range: &IndexRange,
    out: &mut Vec<u64>,
) {
    let before = out.len();
    match (index, entity) {
        (Some(index), _) => graph.index_seek(index, range, out),
        (None, EntityKind::Node(label)) => {
            let mut all = Vec::new();
            graph.nodes_with_label_from(label, NodeId(0), usize::MAX, &mut all);
            out.extend(all.iter().map(|id| id.0));
        }
        (None, EntityKind::Relationship(type_id)) => {
            let mut all = Vec::new();
            graph.relationships_from(Some(type_id), RelationshipId(0), usize::MAX, &mut all);
            out.extend(all.iter().map(|id| id.0));
        }
    }
    // An index also finds lists and maps that contain nulls. They are not equal under Cypher's `=`.
    if index.is_none() || range.equal.iter().any(|value| matches!(value, Value::List(_) | Value::Map(_))) {
        let values = |id| keys.iter().map(|key| graph.entity_property(entity, id, *key)).collect::<Vec<_>>();
        let candidates = out.split_off(before);
        out.extend(candidates.into_iter().filter(|id| fulfils(&values(*id), range)));
    }
}

/// Returns whether the values of an index's keys fulfil the predicates under Cypher's comparisons.
fn fulfils(values: &[Value], range: &IndexRange) -> bool {
    if values.iter().any(Value::is_null) {
        return false;
    }
    let equal = range.equal.iter().zip(values).all(|(wanted, value)| equals(wanted, value) == Some(true));
    let Some(value) = values.get(range.equal.len()) else { return equal };
    let side = |bound: &Bound, wanted: Ordering| match bound {
        Bound::Unbounded => true,
        Bound::Included(limit) => {
            matches!(compare(value, limit), Comparison::Ordered(o) if o == wanted || o == Ordering::Equal)
        }
        Bound::Excluded(limit) => compare(value, limit) == Comparison::Ordered(wanted),
    };
    let prefix = range
        .prefix
        .as_ref()
        .is_none_or(|prefix| matches!(value, Value::String(text) if text.starts_with(prefix.as_ref())));
    equal && prefix && side(&range.lower, Ordering::Greater) && side(&range.upper, Ordering::Less)
}

impl RowOperator for IndexSeek {
    fn restart(&mut self, context: &mut Context<'_>) {
        self.input.restart(context);
        self.found.clear();
        self.at = 0;
    }

    fn next(&mut self, row: &mut [Value], context: &mut Context<'_>) -> Result<bool, ExecError> {
        loop {
            if let Some(id) = self.found.get(self.at) {
                self.at += 1;
                let id = NodeId(*id);
                context.note(|| Read::Node(id));
                row[self.slot] = Value::Node(id);
                return Ok(true);
            }
            context.step()?;
            if !self.input.next(row, context)? {
                return Ok(false);
            }
            self.open(row, context)?;
        }
    }
}
