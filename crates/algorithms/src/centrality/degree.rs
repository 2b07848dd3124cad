//! The number of a node's relationships, or the sum of their positive weights.

use crate::Outputs;
use crate::computation::Computation;
use crate::operands::{Operands, outputs};

/// Takes an `orientation`.
pub fn degree(given: &Operands, job: &Computation<'_>) -> Outputs {
    let (graph, orientation) = (given["graph"].topology()?, given["orientation"].string()?);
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
    outputs!(scores)
}
