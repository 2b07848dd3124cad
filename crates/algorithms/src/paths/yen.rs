//! The k cheapest paths without cycles between two nodes (Yen, 1971, with the improvement of Lawler, 1972).

use std::collections::BTreeMap;

use samyama_exec::ExecError;

use super::dijkstra::DijkstraSearch;
use super::{ForestOutput, PathForest};
use crate::adjacency::Topology;
use crate::computation::Computation;
use crate::operands::input;

/// A node, the index of the relationship that leads to it, and the cost so far. Parallel relationships make different paths.
#[derive(Clone, Copy)]
struct YenStep {
    node: usize,
    edge: usize,
    cost: f64,
}

/// The cheapest path that shares the first `fixed` steps and whose next relationship is not in `excluded`.
struct YenCandidate {
    steps: Vec<YenStep>,
    fixed: usize,
    excluded: Vec<usize>,
}

input! {
    pub struct Yen<'a> {
        graph: Topology<'a>,
        source: usize,
        target: usize,
        k: usize,
    }
}

/// Returns the paths in order of cost.
pub fn yen(input: Yen<'_>, job: &Computation<'_>) -> Result<ForestOutput, ExecError> {
    let graph = input.graph.validate_weights(job)?;
    let (target, k) = (input.target, input.k);
    let (mut search, mut is_used) = (DijkstraSearch::new(graph), vec![false; graph.node_count()]);
    let mut complete = |start: &[YenStep], excluded: Vec<usize>| -> Result<Option<YenCandidate>, ExecError> {
        let spur = start[start.len() - 1];
        job.step(start.len())?;
        start.iter().for_each(|step| is_used[step.node] = true);
        search.start(spur.node, spur.cost);
        let is_allowed = |edge: usize, node: usize| !is_used[node] && !excluded.contains(&edge);
        let is_found = loop {
            match search.settle(is_allowed, |_| 0.0, job)? {
                Some(node) if node != target => {}
                last => break last.is_some(),
            }
        };
        start.iter().for_each(|step| is_used[step.node] = false);
        let (mut steps, mut node) = (start.to_vec(), target);
        while is_found && node != spur.node {
            let state = search.states[node];
            steps.push(YenStep { node, edge: state.edge, cost: state.cost });
            node = state.from as usize;
        }
        steps[start.len()..].reverse();
        Ok(is_found.then_some(YenCandidate { steps, fixed: start.len(), excluded }))
    };
    // Keyed by the cost's bit pattern (which preserves order), the length and a serial number.
    let (mut candidates, mut serial, mut forest) = (BTreeMap::new(), 0, PathForest::default());
    let mut next = complete(&[YenStep { node: input.source, edge: 0, cost: 0.0 }], Vec::new())?;
    while let Some(YenCandidate { steps, fixed, excluded }) = next {
        job.begin_round(forest.ends.len(), k)?;
        job.grow_by(2 * size_of_val(&steps[..]))?;
        let end = steps.iter().fold(-1, |previous, step| forest.add_step(step.node, previous, step.cost));
        forest.ends.push(end);
        let remaining = k - forest.ends.len();
        for length in (fixed..steps.len()).filter(|_| remaining > 0) {
            let inherited = excluded.iter().copied().filter(|_| length == fixed);
            let Some(found) = complete(&steps[..length], inherited.chain([steps[length].edge]).collect())?
            else {
                continue;
            };
            if candidates.len() < remaining {
                job.grow_by(
                    2 * (size_of_val(&found.steps[..])
                        + size_of_val(&found.excluded[..])
                        + size_of::<YenCandidate>()),
                )?;
            }
            serial += 1;
            candidates.insert(
                (found.steps[found.steps.len() - 1].cost.to_bits(), found.steps.len(), serial),
                found,
            );
            if candidates.len() > remaining {
                candidates.pop_last();
            }
        }
        next = candidates.pop_first().filter(|_| remaining > 0).map(|(_, candidate)| candidate);
    }
    Ok(forest.into_output())
}
