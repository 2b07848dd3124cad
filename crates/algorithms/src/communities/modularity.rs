//! Louvain (Blondel et al., 2008) and Leiden (Traag et al., 2019): multilevel modularity optimization.

use rand::SeedableRng;
use rand::rngs::Xoshiro256PlusPlus;
use rustc_hash::FxHashMap;
use samyama_exec::ExecError;

use super::components::union_find;
use super::local_moving::{Level, renumber};
use super::{Seeds, community_ids};
use crate::adjacency::{OwnedTopology, Topology};
use crate::computation::Computation;
use crate::operands::{OutputList, input};

/// The communities and the modularity of each level, and whether another level would gain nothing.
type Hierarchy = (OutputList<Vec<i64>>, OutputList<f64>, bool);

input! {
    pub struct ModularityLevels<'a> {
        graph: Topology<'a>,
        seeds: Option<&'a [i64]>,
        levels: usize,
        rounds: usize,
        tolerance: f64,
        resolution: f64,
        /// Selects Leiden instead of Louvain.
        randomness: Option<f64>,
        seed: Option<i64>,
    }
}

/// A directed graph is treated as an undirected one.
pub fn levels(input: ModularityLevels<'_>, job: &Computation<'_>) -> Result<Hierarchy, ExecError> {
    let (directed, seeds) = (input.graph.validate_weights(job)?, Seeds::new(input.seeds, job)?);
    let undirected =
        directed.reversed(job)?.map(|reversed| directed.union(reversed.borrow(), job)).transpose()?;
    let graph = undirected.as_ref().map_or(directed, OwnedTopology::borrow);
    let search = ModularitySearch {
        levels: input.levels,
        rounds: input.rounds,
        tolerance: input.tolerance,
        resolution: input.resolution,
        randomness: input.randomness,
        seed: input.seed.unwrap_or(0) as u64,
    };
    let start = seeds.map_or_else(|| singletons(graph.node_count()), Seeds::partition);
    let (mut found, has_converged) = search.ascend(graph, start, job)?;
    search.refine_final_level(graph, &mut found, job)?;
    let ids = found.iter().map(|(communities, _)| community_ids(communities, seeds)).collect();
    Ok((ids, found.iter().map(|(_, modularity)| *modularity).collect(), has_converged))
}

/// The community of each original node, and the modularity.
type Partition = (Vec<u32>, f64);

struct ModularitySearch {
    levels: usize,
    rounds: usize,
    tolerance: f64,
    resolution: f64,
    /// None for Louvain.
    randomness: Option<f64>,
    seed: u64,
}

fn singletons(count: usize) -> Vec<u32> {
    (0..count as u32).collect()
}

impl ModularitySearch {
    /// Moves nodes and renumbers the communities from 0. Returns the community count.
    fn improve(
        &self,
        graph: Topology<'_>,
        level: &Level<'_, '_>,
        communities: &mut Vec<u32>,
        job: &Computation<'_>,
    ) -> Result<usize, ExecError> {
        level.move_nodes(communities, self.rounds, self.tolerance)?;
        if self.randomness.is_some() {
            // Splitting a community that is not connected can only raise the modularity.
            let is_inside = |node: usize, target: usize, _| communities[node] == communities[target];
            *communities = union_find(graph, singletons(communities.len()), is_inside, job)?;
        }
        Ok(renumber(communities))
    }

    /// Returns the levels that improved modularity, and whether the search converged.
    fn ascend(
        &self,
        original: Topology<'_>,
        mut communities: Vec<u32>,
        job: &Computation<'_>,
    ) -> Result<(Vec<Partition>, bool), ExecError> {
        // `membership` maps each original node to its node at the current level.
        let (mut coarse, mut membership) = (None, singletons(original.node_count()));
        let (mut found, mut random) = (Vec::<Partition>::new(), Xoshiro256PlusPlus::seed_from_u64(self.seed));
        for number in 0..self.levels {
            job.begin_round(number, self.levels)?;
            let graph = coarse.as_ref().map_or(original, OwnedTopology::borrow);
            let level = Level::new(graph, self.resolution, job);
            let count = self.improve(graph, &level, &mut communities, job)?;
            let modularity = level.modularity(&communities)?;
            let gain = found.last().map_or(f64::INFINITY, |(_, before)| modularity - before);
            if gain > 0.0 {
                job.grow_by(membership.len() * (size_of::<u32>() + size_of::<i64>()))?;
                found.push((membership.iter().map(|node| communities[*node as usize]).collect(), modularity));
            }
            let mut parts = match self.randomness {
                Some(randomness) => level.refine(&communities, randomness, &mut random)?,
                None => communities.clone(),
            };
            let part_count = renumber(&mut parts);
            // Leiden's next level can still improve while any community has several parts.
            if part_count == parts.len() || (gain <= self.tolerance && part_count == count) {
                return Ok((found, true));
            }
            let mut next = vec![0; part_count];
            parts.iter().zip(&communities).for_each(|(part, community)| next[*part as usize] = *community);
            membership.iter_mut().for_each(|node| *node = parts[*node as usize]);
            (coarse, communities) = (Some(level.aggregate(&parts, part_count)?), next);
        }
        Ok((found, false))
    }

    /// Lets individual nodes leave the final communities, which they joined as part of a group. This gains a
    /// few percent when community structure is weak. Louvain's lower levels are then split so that they still
    /// refine the final one.
    fn refine_final_level(
        &self,
        graph: Topology<'_>,
        found: &mut [Partition],
        job: &Computation<'_>,
    ) -> Result<(), ExecError> {
        let [lower @ .., (last, modularity)] = found else { return Ok(()) };
        let level = Level::new(graph, self.resolution, job);
        if !lower.is_empty() {
            self.improve(graph, &level, last, job)?;
            *modularity = level.modularity(last)?;
        }
        for (communities, modularity) in lower.iter_mut().filter(|_| self.randomness.is_none()) {
            let mut first_nodes = FxHashMap::default();
            for ((community, above), node) in communities.iter_mut().zip(&*last).zip(0..) {
                *community = *first_nodes.entry((*community, *above)).or_insert(node);
            }
            *modularity = level.modularity(communities)?;
        }
        Ok(())
    }
}
