//! Each node in turn takes the label that has the most weight among the targets of its relationships (Raghavan et al., 2007).

use samyama_exec::ExecError;

use super::{CommunityWeights, Seeds};
use crate::adjacency::Topology;
use crate::array::{Array, NO_INTEGER};
use crate::computation::Computation;
use crate::operands::input;

input! {
    pub struct LabelPropagation<'a> {
        graph: Topology<'a>,
        ids: &'a [i64],
        seeds: Option<&'a [i64]>,
        node_weights: Option<&'a Array>,
        rounds: usize,
    }
}

/// Returns the labels, the number of rounds, and whether they converged. The smallest label wins a tie.
pub fn propagate(
    input: LabelPropagation<'_>,
    job: &Computation<'_>,
) -> Result<(Vec<i64>, usize, bool), ExecError> {
    let (graph, rounds) = (input.graph.validate_weights(job)?, input.rounds);
    let node_weights = input.node_weights;
    let node_weight = |node| {
        node_weights.map(|weights| weights.number(node)).filter(|weight| !weight.is_nan()).unwrap_or(1.0)
    };
    if (0..graph.node_count()).any(|node| !(0.0..=1e150).contains(&node_weight(node))) {
        return Err(job.failed("the weight of a node must be from 0 to 1e150"));
    }
    let initial = match Seeds::new(input.seeds, job)? {
        None => input.ids.to_vec(),
        Some(Seeds { values, first_free }) => values
            .iter()
            .zip(first_free..)
            .map(|(seed, new)| if *seed == NO_INTEGER { new } else { *seed })
            .collect(),
    };
    let mut sorted_labels = initial.clone();
    sorted_labels.sort_unstable();
    let mut labels: Vec<_> =
        initial.iter().map(|label| sorted_labels.partition_point(|name| name < label) as u32).collect();
    let (mut votes, mut round, mut has_changed) = (CommunityWeights::new(labels.len()), 0, true);
    while has_changed && round < rounds {
        job.begin_round(round, rounds)?;
        (round, has_changed) = (round + 1, false);
        for node in 0..labels.len() {
            job.step(graph.adjacency.degree(node))?;
            graph
                .edges(node)
                .for_each(|(target, weight)| votes.add(labels[target], weight * node_weight(target)));
            let best = votes.drain().max_by(|a, b| a.1.total_cmp(&b.1).then(b.0.cmp(&a.0)));
            if let Some((label, _)) = best {
                has_changed |= std::mem::replace(&mut labels[node], label) != label;
            }
        }
    }
    Ok((labels.into_iter().map(|label| sorted_labels[label as usize]).collect(), round, !has_changed))
}
