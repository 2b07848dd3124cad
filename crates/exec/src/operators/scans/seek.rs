//! Finds nodes with an index: equality on the first keys, then at most one range or prefix on the next key.

use std::sync::Arc;

use samyama_graph::{Bound, EntityKind, Equivalent, Graph, IndexRange, KeyId, NodeId, Value};
use smallvec::SmallVec;

use super::index_cursor::{IndexCursor, IndexRanges};
use crate::expression::{Context, Expression, as_list};
use crate::interruptible::sort_interruptibly;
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
    pub(crate) descending: Option<bool>,
    pub(crate) cursor: IndexCursor,
}

impl Predicates {
    /// Evaluates the predicates for this row and returns the ranges to look up. Returns none if a bound is
    /// null, the prefix or fragment is not a string, or the value of `in_list` is not a list.
    pub(super) fn ranges(
        &self,
        row: &mut [Value],
        context: &mut Context<'_>,
    ) -> Result<IndexRanges, ExecError> {
        let mut equal = Vec::with_capacity(self.equal.len());
        for expression in &self.equal {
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
        let (lower, upper) = (bound(&self.lower, row, context)?, bound(&self.upper, row, context)?);
        let (Some(lower), Some(upper)) = (lower, upper) else { return Ok(SmallVec::new()) };
        let (mut prefix, mut fragment) = (None, None);
        for (text, expression) in [(&mut prefix, &self.prefix), (&mut fragment, &self.fragment)] {
            let Some(expression) = expression else { continue };
            let Value::String(value) = expression.evaluate(row, context)? else { return Ok(SmallVec::new()) };
            *text = Some(value);
        }
        let area = match self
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
        let Some(list) = &self.in_list else {
            return Ok(SmallVec::from([IndexRange { equal, lower, upper, prefix, fragment, area }]));
        };
        let list = list.evaluate(row, context)?;
        context.memory.ensure(as_list(&list).len() * (size_of::<IndexRange>() + 3 * size_of::<Value>()))?;
        let mut distinct: Vec<_> =
            as_list(&list).iter().filter(|item| !item.is_null()).cloned().map(Equivalent).collect();
        sort_interruptibly(&mut distinct, context, Ord::cmp)?;
        distinct.dedup();
        let single = |Equivalent(value)| IndexRange { equal: vec![value], ..IndexRange::default() };
        Ok(distinct.into_iter().map(single).collect())
    }
}

impl IndexSeek {
    fn open(&mut self, row: &mut [Value], context: &mut Context<'_>) -> Result<(), ExecError> {
        let ranges = self.predicates.ranges(row, context)?;
        for range in &ranges {
            context.record_read(|| {
                Read::NodesMatching(
                    Some(Arc::clone(&self.label)),
                    Lookup { keys: Arc::clone(&self.keys), range: range.clone() },
                )
            });
        }
        let graph = context.graph();
        self.cursor.open(ranges, self.descending, context, || {
            Some((EntityKind::Node(graph.label(&self.label)?), key_ids(&self.keys, graph)?))
        })
    }
}

/// Returns the ids of property keys, or None if the graph lacks one of them.
pub(super) fn key_ids(keys: &[Arc<str>], graph: &Graph) -> Option<SmallVec<KeyId, 2>> {
    keys.iter().map(|key| graph.property_key(key)).collect()
}

impl RowOperator for IndexSeek {
    fn restart(&mut self, context: &mut Context<'_>) {
        self.input.restart(context);
        self.cursor.close();
    }

    fn next(&mut self, row: &mut [Value], context: &mut Context<'_>) -> Result<bool, ExecError> {
        loop {
            if let Some(id) = self.cursor.next(context).map(NodeId) {
                context.record_read(|| Read::Node(id));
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
