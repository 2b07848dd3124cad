//! Node similarity. Each operation returns the positions of both nodes of each pair, and its score.

pub mod knn;
mod metrics;
pub mod neighborhoods;

use std::cmp::Ordering;

#[derive(Clone, Copy)]
struct ScoredNode {
    node: u32,
    similarity: f64,
}

impl ScoredNode {
    /// Orders by descending similarity, then by position.
    fn best_first(&self, other: &Self) -> Ordering {
        other.similarity.total_cmp(&self.similarity).then(self.node.cmp(&other.node))
    }
}

/// Returns a flag for each node. None selects all.
fn selection(positions: Option<&[i64]>, count: usize) -> Vec<bool> {
    let mut is_selected = vec![positions.is_none(); count];
    positions.into_iter().flatten().for_each(|position| is_selected[*position as usize] = true);
    is_selected
}

/// The positions of both nodes of each pair, and its similarity.
type SimilarPairs = (Vec<u32>, Vec<u32>, Vec<f64>);

/// Unless `count_max` is 0, returns only that many of the best pairs, in descending order.
fn pairs(lists: impl Iterator<Item = impl Iterator<Item = ScoredNode>>, count_max: usize) -> SimilarPairs {
    let mut all: Vec<(u32, ScoredNode)> =
        lists.zip(0..).flat_map(|(list, node)| list.map(move |other| (node, other))).collect();
    if count_max > 0 {
        all.sort_by(|(_, a), (_, b)| b.similarity.total_cmp(&a.similarity));
        all.truncate(count_max);
    }
    (
        all.iter().map(|(node, _)| *node).collect(),
        all.iter().map(|(_, other)| other.node).collect(),
        all.iter().map(|(_, other)| other.similarity).collect(),
    )
}
