//! The number of a node's relationships, or the sum of their positive weights.

use samyama_exec::ExecError;

use crate::adjacency::Topology;
use crate::computation::Computation;
use crate::operands::input;

input! {
    pub struct DegreeCentrality<'a> {
        graph: Topology<'a>,
        orientation: &'a str,
    }
}

pub fn degree(input: DegreeCentrality<'_>, job: &Computation<'_>) -> Result<Vec<f64>, ExecError> {
    let (graph, orientation) = (input.graph, input.orientation);
    let mut scores = vec![0.0; graph.node_count()];
    if orientation != "REVERSE" {
        job.fill(&mut scores, |node| graph.strength(node))?;
    }
    if orientation != "NATURAL" {
        for node in 0..graph.node_count() {
            job.step(graph.adjacency.degree(node))?;
            graph
                .edges(node)
                .filter(|(_, weight)| *weight > 0.0)
                .for_each(|(target, weight)| scores[target] += weight);
        }
    }
    Ok(scores)
}
