//! Approximate nearest neighbors by properties (Dong et al., "Efficient k-nearest neighbor graph construction for generic
//! similarity measures", 2011).
//!
//! In each round, a node compares itself with the neighbors of its neighbors from the previous round. It
//! changes only its own list, so the result does not depend on thread scheduling.

use rand::rngs::Xoshiro256PlusPlus;
use rand::{RngExt, SeedableRng};
use samyama_exec::ExecError;

use super::metrics::ComparedProperty;
use super::{ScoredNode, SimilarPairs, pairs, selection};
use crate::array::Array;
use crate::computation::Computation;
use crate::operands::input;

/// The work per node is quadratic in its list length.
const CHUNK_NODES: usize = 32;
/// Shorter lists get stuck in local optima, so a small `top_k` takes a prefix of a longer list.
const LIST_LENGTH_MIN: usize = 10;

/// A node's best neighbors so far, best first. The flag marks those whose own neighbors are unexplored.
type NeighborList = Vec<(ScoredNode, bool)>;

/// Per-thread scratch space and counters.
struct KnnWorker<'a> {
    is_target: &'a [bool],
    /// For each node, the last node that was compared with it in this round.
    compared_with: Vec<u32>,
    /// The nodes that the current one is about to be compared with.
    candidates: Vec<u32>,
    comparisons: usize,
    changes: usize,
}

input! {
    pub struct Knn<'a> {
        count: usize,
        /// Names with their values and metrics.
        properties: Vec<(&'a str, &'a Array, &'a str)>,
        /// The positions that can be the first and the second node of a pair. None means all.
        sources: Option<&'a [i64]>,
        targets: Option<&'a [i64]>,
        /// Whether to compare each source with every target.
        is_exhaustive: bool,
        top_k: usize,
        cutoff: f64,
        rounds: usize,
        seed: i64,
        sample_rate: f64,
        random_joins: usize,
        /// The search has converged when a round changes at most this fraction of the entries.
        delta_threshold: f64,
    }
}

/// Also returns the numbers of rounds and of comparisons, and whether the search converged.
pub fn knn(input: Knn<'_>, job: &Computation<'_>) -> Result<(SimilarPairs, usize, usize, bool), ExecError> {
    let compare = |(name, values, metric)| ComparedProperty::new(name, values, metric, job);
    let properties = input.properties.into_iter().map(compare).collect::<Result<Vec<_>, _>>()?;
    let (count, top_k, rounds) = (input.count, input.top_k, input.rounds);
    let [is_source, is_target] = [input.sources, input.targets].map(|positions| selection(positions, count));
    let targets: Vec<_> = (0..count).filter(|node| is_target[*node]).collect();
    let is_exhaustive = input.is_exhaustive;
    // The search moves through the lists of the targets, so they need theirs too.
    let has_list = |node: usize| is_source[node] || is_target[node] && !is_exhaustive;
    let chunk_nodes = if is_exhaustive { 1 } else { CHUNK_NODES };
    let length = top_k.max(LIST_LENGTH_MIN).min(targets.len());
    let samples = (2.0 * length as f64 * input.sample_rate).ceil() as usize;
    let (seed, random_joins) = (input.seed as u64, input.random_joins.min(targets.len()));
    let mut lists = vec![NeighborList::new(); count];
    let (mut round, mut comparisons, mut has_converged) = (0, 0, false);
    // An initial round fills the lists with random nodes.
    while !has_converged && round <= rounds {
        job.begin_round(round, rounds + 1)?;
        let random_for = |node: usize| {
            Xoshiro256PlusPlus::seed_from_u64(seed.rotate_left(32) ^ (round * count + node) as u64)
        };
        let links = sampled_links(&mut lists, samples, &mut random_for(count));
        let new_worker = || KnnWorker {
            is_target: &is_target,
            compared_with: vec![u32::MAX; count],
            candidates: Vec::new(),
            comparisons: 0,
            changes: 0,
        };
        let workers = job.in_parallel(&mut lists, chunk_nodes, new_worker, |worker, first, chunk| {
            for (list, node) in chunk.iter_mut().zip(first..).filter(|(_, node)| has_list(*node)) {
                let mut random = random_for(node);
                let mut random_target = || targets[random.random_range(0..targets.len())];
                let existing = list.iter().map(|(existing, _)| existing.node as usize).chain([node]);
                existing.for_each(|existing| worker.compared_with[existing] = node as u32);
                if is_exhaustive && round == 0 {
                    targets.iter().for_each(|target| worker.offer(node, *target));
                }
                while list.len() < length.min(targets.len() - usize::from(is_target[node])) {
                    worker.offer(node, random_target());
                    worker.compare(node, list, length, &properties);
                }
                for &(middle, is_new) in &links[node] {
                    let second_hop =
                        links[middle as usize].iter().filter(|(_, is_other_new)| is_new || *is_other_new);
                    for other in second_hop.map(|(other, _)| *other).chain([middle]) {
                        worker.offer(node, other as usize);
                    }
                }
                (0..random_joins).for_each(|_| worker.offer(node, random_target()));
                worker.compare(node, list, length, &properties);
            }
        })?;
        comparisons += workers.iter().map(|worker| worker.comparisons).sum::<usize>();
        let changes = workers.iter().map(|worker| worker.changes).sum::<usize>();
        has_converged = round > 0
            && changes as f64 <= input.delta_threshold * lists.iter().map(Vec::len).sum::<usize>() as f64;
        round += 1;
    }
    let cutoff = input.cutoff;
    let best = |(list, is_source): (NeighborList, bool)| {
        list.into_iter()
            .take(if is_source { top_k } else { 0 })
            .map(|(other, _)| other)
            .filter(move |other| other.similarity >= cutoff)
    };
    Ok((pairs(lists.into_iter().zip(is_source).map(best), 0), round - 1, comparisons, has_converged))
}

/// Returns each node's neighbors plus up to `samples` reverse neighbors, and clears the flags.
fn sampled_links(
    lists: &mut [NeighborList],
    samples: usize,
    random: &mut Xoshiro256PlusPlus,
) -> Vec<Vec<(u32, bool)>> {
    let (mut links, mut seen) = (vec![Vec::new(); lists.len()], vec![0; lists.len()]);
    for (list, node) in lists.iter().zip(0..) {
        for (other, is_new) in list {
            let (reservoir, seen) = (&mut links[other.node as usize], &mut seen[other.node as usize]);
            *seen += 1;
            if reservoir.len() < samples {
                reservoir.push((node, *is_new));
            } else if let Some(replaced) = reservoir.get_mut(random.random_range(0..*seen)) {
                *replaced = (node, *is_new);
            }
        }
    }
    for (current, list) in links.iter_mut().zip(lists) {
        current.extend(list.iter_mut().map(|(other, is_new)| (other.node, std::mem::take(is_new))));
    }
    links
}

impl KnnWorker<'_> {
    /// Adds `other` as a candidate unless it was already considered for this node.
    #[inline]
    fn offer(&mut self, node: usize, other: usize) {
        if self.is_target[other]
            && std::mem::replace(&mut self.compared_with[other], node as u32) != node as u32
        {
            self.candidates.push(other as u32);
        }
    }

    /// Merges the best candidates into the list of `node`.
    fn compare(
        &mut self,
        node: usize,
        list: &mut NeighborList,
        length: usize,
        properties: &[ComparedProperty],
    ) {
        properties.iter().for_each(|property| property.prefetch(&self.candidates));
        self.comparisons += self.candidates.len();
        for other in self.candidates.drain(..) {
            let sum: f64 = properties.iter().map(|property| property.similarity(node, other as usize)).sum();
            let found = ScoredNode { node: other, similarity: sum / properties.len() as f64 };
            if list.len() < length || list.pop_if(|(worst, _)| found.similarity > worst.similarity).is_some()
            {
                list.insert(
                    list.partition_point(|(better, _)| better.best_first(&found).is_lt()),
                    (found, true),
                );
                self.changes += 1;
            }
        }
    }
}
