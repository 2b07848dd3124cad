//! Chooses an index or a label for a node with dynamic labels, as in `MERGE (n:$($label) {id: 7})`.

use std::sync::Arc;

use samyama_graph::{EntityKind, IndexRange, NodeId, Value};

use crate::expression::functions::names_in;
use crate::expression::{Context, Expression};
use crate::{ErrorKind, ExecError, Lookup, Read};

/// See [`crate::plan::DynamicLabelNodeLookup`].
pub(crate) struct DynamicLookup {
    pub(crate) labels: Expression,
    pub(crate) keys: Vec<Arc<str>>,
    pub(crate) values: Vec<Expression>,
}

pub(super) enum Candidates {
    Found(Vec<NodeId>),
    /// The nodes with this label, or all nodes.
    Scan(Option<Arc<str>>),
}

impl DynamicLookup {
    pub(super) fn candidates(
        &self,
        row: &mut [Value],
        context: &mut Context<'_>,
    ) -> Result<Candidates, ExecError> {
        match self.choose(row, context) {
            // The filter reports the error, if there is a node to test.
            Err(error) if error.kind == ErrorKind::Query => Ok(Candidates::Scan(None)),
            chosen => chosen,
        }
    }

    fn choose(&self, row: &mut [Value], context: &mut Context<'_>) -> Result<Candidates, ExecError> {
        let labels = names_in(&self.labels.evaluate_with_scratch(row, context)?)?;
        let graph = context.graph();
        let indexes =
            labels.iter().filter_map(|name| Some((name, graph.label(name)?))).flat_map(|(name, label)| {
                graph.seekable_indexes_on(EntityKind::Node(label)).map(move |index| (name, index))
            });
        let position = |key| self.keys.iter().position(|name| name == graph.property_key_name(key));
        let best = indexes
            .filter_map(|(name, index)| {
                Some((name, index, index.keys.iter().copied().map(position).collect::<Option<Vec<_>>>()?))
            })
            .max_by_key(|(_, index, _)| (index.owner.is_some(), index.keys.len()));
        let Some((label, index, positions)) = best else {
            return Ok(Candidates::Scan(labels.into_iter().next()));
        };
        let (index, mut found) = (index.id, Vec::new());
        let equal =
            positions.iter().map(|at| self.values[*at].evaluate(row, context)).collect::<Result<_, _>>()?;
        let range = IndexRange { equal, ..IndexRange::default() };
        context.graph_with_index(index)?.index_seek(index, &range, &mut found);
        context.record_read(|| {
            let keys = positions.iter().map(|at| Arc::clone(&self.keys[*at])).collect();
            Read::NodesMatching(Some(Arc::clone(label)), Lookup { keys, range })
        });
        Ok(Candidates::Found(found.into_iter().map(NodeId).collect()))
    }
}
