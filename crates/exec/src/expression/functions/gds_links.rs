//! GDS's topological link prediction functions, which read the graph and need no projection.

use samyama_graph::{Direction, NodeId, Value};

use super::apoc::degree_of;
use super::{Function, lenient, wrong_type};
use crate::ExecError;
use crate::expression::{Context, deleted_node};

const FAMILY: &str = "gds.alpha.linkprediction";

pub(super) static FUNCTIONS: &[Function] = &[
    lenient("gds.alpha.linkprediction.adamicadar", 2..=3, |a, c| {
        NodePair::new(a, c)?.sum_over_common(|degree| 1.0 / degree.ln(), c)
    }),
    lenient("gds.alpha.linkprediction.resourceallocation", 2..=3, |a, c| {
        NodePair::new(a, c)?.sum_over_common(f64::recip, c)
    }),
    lenient("gds.alpha.linkprediction.commonneighbors", 2..=3, |a, c| {
        Ok(Value::Float(NodePair::new(a, c)?.common(c)?.len() as f64))
    }),
    lenient("gds.alpha.linkprediction.preferentialattachment", 2..=3, |a, c| {
        let pair = NodePair::new(a, c)?;
        Ok(Value::Float(pair.degree(pair.first, c) * pair.degree(pair.second, c)))
    }),
    lenient("gds.alpha.linkprediction.totalneighbors", 2..=3, |a, c| {
        let (pair, mut all) = (NodePair::new(a, c)?, Vec::new());
        for node in [pair.first, pair.second] {
            all.extend(pair.neighbors(node, c)?.into_iter().filter(|neighbor| *neighbor != node));
        }
        all.sort();
        all.dedup();
        Ok(Value::Float(all.len() as f64))
    }),
];

struct NodePair<'v> {
    first: NodeId,
    second: NodeId,
    directions: &'static [Direction],
    type_name: Option<&'v str>,
}

impl<'v> NodePair<'v> {
    fn new(arguments: &'v [Value], context: &Context<'_>) -> Result<Self, ExecError> {
        let node = |value: &Value| match value {
            Value::Node(id) if context.graph().node_exists(*id) => Ok(*id),
            Value::Node(id) => Err(deleted_node(*id)),
            other => Err(wrong_type(FAMILY, "a Node", other)),
        };
        let (first, second) = (node(&arguments[0])?, node(&arguments[1])?);
        let mut pair =
            Self { first, second, directions: &[Direction::Outgoing, Direction::Incoming], type_name: None };
        let config = match arguments.get(2) {
            Some(Value::Map(config)) => config,
            None | Some(Value::Null) => return Ok(pair),
            Some(other) => return Err(wrong_type(FAMILY, "a Map", other)),
        };
        let invalid = || {
            let reason = "`config` can only have `relationshipQuery`, which is a relationship type, and \
                          `direction`, which is OUTGOING, INCOMING or BOTH";
            ExecError::call_failed("function", FAMILY, reason)
        };
        for (key, value) in config.iter().filter(|(_, value)| !value.is_null()) {
            let Value::String(text) = value else { return Err(invalid()) };
            match (&**key, &*text.to_ascii_uppercase()) {
                ("relationshipQuery", _) => pair.type_name = Some(text),
                ("direction", "OUTGOING" | "OUT" | ">") => pair.directions = &[Direction::Outgoing],
                ("direction", "INCOMING" | "IN" | "<") => pair.directions = &[Direction::Incoming],
                ("direction", "BOTH") => {}
                _ => return Err(invalid()),
            }
        }
        Ok(pair)
    }

    /// Also records the read of the adjacency lists.
    fn degree(&self, node: NodeId, context: &mut Context<'_>) -> f64 {
        degree_of(node, self.directions, self.type_name, context) as f64
    }

    /// Returns the distinct neighbors in ascending order.
    fn neighbors(&self, node: NodeId, context: &mut Context<'_>) -> Result<Vec<NodeId>, ExecError> {
        let degree = self.degree(node, context) as usize;
        if degree == 0 {
            return Ok(Vec::new());
        }
        context.check_if_ticked()?;
        context.memory.ensure_list(degree)?;
        let graph = context.graph();
        let type_id = self.type_name.and_then(|name| graph.relationship_type(name));
        let entries = self.directions.iter().flat_map(|direction| graph.adjacency(node, *direction, type_id));
        let mut found: Vec<_> = entries.flatten().map(|entry| entry.neighbor()).collect();
        found.sort();
        found.dedup();
        Ok(found)
    }

    /// As in GDS, a self-loop counts only on the second node.
    fn common(&self, context: &mut Context<'_>) -> Result<Vec<NodeId>, ExecError> {
        let (mut found, others) =
            (self.neighbors(self.first, context)?, self.neighbors(self.second, context)?);
        found
            .retain(|node| ![*node, self.second].contains(&self.first) && others.binary_search(node).is_ok());
        Ok(found)
    }

    fn sum_over_common(
        &self,
        of_degree: fn(f64) -> f64,
        context: &mut Context<'_>,
    ) -> Result<Value, ExecError> {
        let mut sum = 0.0;
        for node in self.common(context)? {
            context.step()?;
            sum += of_degree(self.degree(node, context));
        }
        Ok(Value::Float(sum))
    }
}
