//! Dijkstra's algorithm for the lowest-weight path between two nodes.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::sync::Arc;

use rustc_hash::FxHashMap;
use samyama_exec::procedure::ProcedureContext;
use samyama_exec::{Entity, ExecError, Read};
use samyama_graph::{NodeId, Path, PathStep, RelationshipId, Value};

use super::options::RelationshipFilter;
use crate::native::{OpenResult, failed, rows};

/// The best known path to a node: its weight, last step and predecessor.
type BestPath = (f64, Option<(PathStep, NodeId)>);

pub fn dijkstra(arguments: &[Value], context: &mut dyn ProcedureContext) -> OpenResult {
    let [Value::Node(start), Value::Node(end), filter, Value::String(key), default, path_count] = arguments
    else {
        return Err(failed(context, "expected two nodes and a property name"));
    };
    if !matches!(path_count, Value::Integer(1)) {
        return Err(failed(context, "`numberOfWantedPaths` can only be 1"));
    }
    let filter = RelationshipFilter::parse(if let Value::String(text) = filter { text } else { "" });
    let mut best_paths = FxHashMap::<NodeId, BestPath>::from_iter([(*start, (0.0, None))]);
    // Nonnegative floats sort like their bit patterns.
    let mut heap = BinaryHeap::from([Reverse((0.0_f64.to_bits(), *start))]);
    while let Some(Reverse((bits, node))) = heap.pop() {
        let weight = f64::from_bits(bits);
        if weight > best_paths[&node].0 {
            continue;
        }
        if node == *end {
            return rows(vec![vec![path(*start, node, &best_paths), Value::Float(weight)]]);
        }
        for step in filter.steps(node, context)? {
            context.step()?;
            let sum = weight + weight_of(step.relationship, key, default, context)?;
            if best_paths.get(&step.node).is_none_or(|(best, _)| sum < *best) {
                best_paths.insert(step.node, (sum, Some((step, node))));
                heap.push(Reverse((sum.to_bits(), step.node)));
            }
        }
    }
    rows(Vec::new())
}

fn weight_of(
    id: RelationshipId,
    key: &str,
    default: &Value,
    context: &dyn ProcedureContext,
) -> Result<f64, ExecError> {
    let graph = context.graph_for(Read::Content(Entity::Relationship(id)));
    let value = graph.property_key(key).map_or(Value::Null, |key| graph.relationship_property(id, key));
    match if value.is_null() { default } else { &value } {
        Value::Integer(weight) if *weight >= 0 => Ok(*weight as f64),
        Value::Float(weight) if *weight >= 0.0 => Ok(*weight),
        _ => Err(failed(
            context,
            &format!(
                "`{key}` of relationship {} must be a non-negative number, unless `defaultWeight` is set",
                id.0
            ),
        )),
    }
}

fn path(start: NodeId, end: NodeId, best_paths: &FxHashMap<NodeId, BestPath>) -> Value {
    let backwards = std::iter::successors(best_paths[&end].1, |(_, before)| best_paths[before].1);
    let mut steps: Vec<_> = backwards.map(|(step, _)| step).collect();
    steps.reverse();
    Value::Path(Arc::new(Path { start, steps }))
}
