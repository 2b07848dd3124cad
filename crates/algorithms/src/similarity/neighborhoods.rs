//! Compares nodes by the targets of their relationships. A node is only compared with those that share a target.

use samyama_exec::ExecError;

use super::{ScoredNode, SimilarPairs, pairs, selection};
use crate::adjacency::{OwnedTopology, Topology};
use crate::computation::Computation;
use crate::operands::input;

/// A single node can require a pass over the whole graph.
const CHUNK_NODES: usize = 16;

input! {
    pub struct NodeSimilarity<'a> {
        graph: Topology<'a>,
        metric: &'a str,
        cutoff: f64,
        /// The positions that can be the first and the second node of a pair. None means all.
        sources: Option<&'a [i64]>,
        targets: Option<&'a [i64]>,
        top_k: usize,
        top_n: usize,
        degree_min: usize,
        degree_max: usize,
    }
}

/// Also returns the number of compared nodes.
pub fn node_similarity(
    input: NodeSimilarity<'_>,
    job: &Computation<'_>,
) -> Result<(SimilarPairs, usize), ExecError> {
    let original = input.graph.validate_weights(job)?;
    let (metric, cutoff, top_k) = (input.metric, input.cutoff, input.top_k);
    let (count, degrees) = (original.node_count(), input.degree_min..=input.degree_max);
    let simple = original.simplify(job)?;
    let graph = simple.borrow();
    let reversed = graph.reversed(job)?;
    let incoming = reversed.as_ref().map_or(graph, OwnedTopology::borrow);
    let (is_cosine, is_jaccard) = (metric == "COSINE", metric == "JACCARD");
    let size = |node| {
        if is_cosine {
            graph.edges(node).map(|(_, weight)| weight * weight).sum::<f64>().sqrt()
        } else {
            graph.strength(node)
        }
    };
    // NaN marks an excluded node.
    let sizes: Vec<f64> = (0..count)
        .map(|node| if degrees.contains(&graph.adjacency.degree(node)) { size(node) } else { f64::NAN })
        .collect();
    let [is_source, is_target] = [input.sources, input.targets].map(|positions| {
        let selected = selection(positions, count).into_iter().zip(&sizes);
        selected.map(|(is_selected, size)| is_selected && !size.is_nan()).collect::<Vec<_>>()
    });
    let similarity = |common: f64, left: f64, right: f64| {
        common
            / if is_cosine {
                left * right
            } else if is_jaccard {
                left + right - common
            } else {
                left.min(right)
            }
    };
    let mut lists = vec![Vec::new(); count];
    let new_state = || (vec![0.0; count], Vec::new());
    job.in_parallel(
        &mut lists,
        CHUNK_NODES,
        new_state,
        |(common, found): &mut (Vec<f64>, Vec<ScoredNode>), first, chunk| {
            for (list, node) in chunk.iter_mut().zip(first..).filter(|(_, node)| is_source[*node]) {
                found.clear();
                for (target, weight) in graph.edges(node) {
                    for (other, other_weight) in incoming.edges(target) {
                        let shared = if is_cosine { weight * other_weight } else { weight.min(other_weight) };
                        if common[other] == 0.0 && shared > 0.0 {
                            found.push(ScoredNode { node: other as u32, similarity: 0.0 });
                        }
                        common[other] += shared;
                    }
                }
                // Only this cutoff admits nodes with no common neighbor, and the first few suffice.
                let unrelated = (0..count).filter(|other| common[*other] == 0.0 && is_target[*other]);
                let limit = if cutoff == 0.0 { top_k.saturating_add(1) } else { 0 };
                found.extend(
                    unrelated.take(limit).map(|other| ScoredNode { node: other as u32, similarity: 0.0 }),
                );
                found.retain_mut(|other| {
                    let shared = std::mem::take(&mut common[other.node as usize]);
                    other.similarity = similarity(shared, sizes[node], sizes[other.node as usize]);
                    other.node as usize != node
                        && other.similarity >= cutoff
                        && is_target[other.node as usize]
                });
                if found.len() > top_k {
                    found.select_nth_unstable_by(top_k, ScoredNode::best_first);
                    found.truncate(top_k);
                }
                found.sort_unstable_by(ScoredNode::best_first);
                *list = found.to_vec();
            }
        },
    )?;
    let compared = is_source.iter().filter(|is_source| **is_source).count();
    Ok((pairs(lists.into_iter().map(Vec::into_iter), input.top_n), compared))
}
