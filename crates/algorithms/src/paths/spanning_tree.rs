//! Prim's algorithm.

use std::collections::BinaryHeap;

use samyama_exec::ExecError;

use super::HeapEntry;
use crate::adjacency::Topology;
use crate::computation::Computation;
use crate::operands::input;

input! {
    pub struct SpanningTree<'a> {
        graph: Topology<'a>,
        source: usize,
        is_maximum: bool,
    }
}

/// The parent, the child and the weight of each relationship.
type TreeEdges = (Vec<u32>, Vec<u32>, Vec<f64>);

/// Spans the component of the source. As in GDS, the relationships of an unweighted graph weigh 0.
pub fn prim(input: SpanningTree<'_>, job: &Computation<'_>) -> Result<TreeEdges, ExecError> {
    let SpanningTree { graph, source, is_maximum } = input;
    if graph.weights.into_iter().flatten().any(|weight| weight.is_nan()) {
        return Err(job.failed("a weight is missing. Project the property with a `defaultValue`"));
    }
    let cost = |weight: f64| if is_maximum { -weight } else { weight };
    let (mut best, mut is_spanned) = (vec![None; graph.node_count()], vec![false; graph.node_count()]);
    let mut queue = BinaryHeap::from([HeapEntry(0.0, source)]);
    while let Some(HeapEntry(_, node)) = queue.pop() {
        if std::mem::replace(&mut is_spanned[node], true) {
            continue;
        }
        job.step(graph.adjacency.degree(node))?;
        for (target, weight) in graph.edges(node).filter(|(target, _)| !is_spanned[*target]) {
            if best[target].is_none_or(|(_, known)| cost(weight) < cost(known)) {
                best[target] = Some((node as u32, weight));
                queue.push(HeapEntry(cost(weight), target));
            }
        }
    }
    let edges = (0_u32..).zip(best).filter_map(|(child, edge)| Some((child, edge?)));
    Ok(edges
        .map(|(child, (parent, weight))| (parent, child, graph.weights.map_or(0.0, |_| weight)))
        .collect())
}
