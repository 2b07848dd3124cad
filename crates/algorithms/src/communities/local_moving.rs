//! The steps of Louvain and Leiden on one level: nodes move between communities, and communities become the nodes of the next level.

use rand::RngExt;
use rand::rngs::Xoshiro256PlusPlus;
use samyama_exec::ExecError;

use super::CommunityWeights;
use crate::adjacency::{Adjacency, OwnedTopology, Topology};
use crate::computation::Computation;

/// An undirected graph. A partition maps each node to a community number below the node count.
pub struct Level<'a, 'c> {
    graph: Topology<'a>,
    strengths: Vec<f64>,
    /// The sum of all strengths.
    total: f64,
    /// The resolution divided by `total`.
    penalty: f64,
    job: &'a Computation<'c>,
}

/// Numbers the communities from 0, and returns how many there are.
pub fn renumber(communities: &mut [u32]) -> usize {
    let (mut numbers, mut count) = (vec![u32::MAX; communities.len()], 0);
    for community in communities {
        let number = &mut numbers[*community as usize];
        if *number == u32::MAX {
            (*number, count) = (count, count + 1);
        }
        *community = *number;
    }
    count as usize
}

impl<'a, 'c> Level<'a, 'c> {
    pub fn new(graph: Topology<'a>, resolution: f64, job: &'a Computation<'c>) -> Self {
        let strengths: Vec<_> = (0..graph.node_count()).map(|node| graph.strength(node)).collect();
        let total = strengths.iter().sum::<f64>().max(f64::MIN_POSITIVE);
        Self { graph, strengths, total, penalty: (resolution / total).min(f64::MAX), job }
    }

    fn volumes(&self, communities: &[u32]) -> Vec<f64> {
        let mut volumes = vec![0.0; communities.len()];
        communities
            .iter()
            .zip(&self.strengths)
            .for_each(|(community, strength)| volumes[*community as usize] += strength);
        volumes
    }

    /// Returns the weight from a node to the nodes that `is_counted` accepts.
    fn weight_to(&self, node: usize, is_counted: impl Fn(usize) -> bool) -> Result<f64, ExecError> {
        self.job.step(self.graph.adjacency.degree(node))?;
        Ok(self
            .graph
            .edges(node)
            .fold(0.0, |sum, (target, weight)| if is_counted(target) { sum + weight } else { sum }))
    }

    pub fn modularity(&self, communities: &[u32]) -> Result<f64, ExecError> {
        let inner = (0..communities.len())
            .map(|node| self.weight_to(node, |target| communities[target] == communities[node]));
        let expected: f64 =
            self.volumes(communities).iter().map(|volume| volume * self.penalty * volume).sum();
        Ok((inner.sum::<Result<f64, _>>()? - expected) / self.total)
    }

    /// Moves each node to the community that gains most, until a round gains no more than the tolerance. After the first round
    /// it only visits nodes whose neighbors have moved away from them.
    pub fn move_nodes(
        &self,
        communities: &mut [u32],
        rounds: usize,
        tolerance: f64,
    ) -> Result<(), ExecError> {
        let (mut volumes, mut sums) = (self.volumes(communities), CommunityWeights::new(communities.len()));
        let mut is_due = vec![true; communities.len()];
        for _ in 0..rounds {
            let mut gained = 0.0;
            for node in 0..communities.len() {
                if !std::mem::take(&mut is_due[node]) {
                    continue;
                }
                self.job.step(self.graph.adjacency.degree(node))?;
                let others = self.graph.edges(node).filter(|(target, _)| *target != node);
                others.for_each(|(target, weight)| sums.add(communities[target], weight));
                let (current, strength) = (communities[node], self.strengths[node]);
                volumes[current as usize] -= strength;
                let cost = strength * self.penalty;
                let stay_gain = sums.weight_of(current) - cost * volumes[current as usize];
                let (best, gain) = sums.drain().fold((current, stay_gain), |best, (community, weight)| {
                    // Volumes are nonnegative, so skip the lookup unless the weight alone could win.
                    let gain =
                        if weight > best.1 { weight - cost * volumes[community as usize] } else { weight };
                    if gain > best.1 { (community, gain) } else { best }
                });
                volumes[best as usize] += strength;
                if best != current {
                    (communities[node], gained) = (best, gained + gain - stay_gain);
                    for &target in self.graph.adjacency.neighbors(node) {
                        is_due[target as usize] |= communities[target as usize] != best;
                    }
                }
            }
            if 2.0 * gained / self.total <= tolerance.max(f64::EPSILON) {
                break;
            }
        }
        Ok(())
    }

    /// Splits each community into well-connected parts (Traag et al., "From Louvain to Leiden", 2019). A
    /// singleton node joins a part with a probability that grows with `exp(gain / randomness)`.
    pub fn refine(
        &self,
        communities: &[u32],
        randomness: f64,
        random: &mut Xoshiro256PlusPlus,
    ) -> Result<Vec<u32>, ExecError> {
        let (count, community_volumes) = (communities.len(), self.volumes(communities));
        let (mut parts, mut volumes): (Vec<u32>, _) = ((0..count as u32).collect(), self.strengths.clone());
        // The weight from each part to the rest of its community.
        let cut =
            |node| self.weight_to(node, |target| target != node && communities[target] == communities[node]);
        let mut cuts = (0..count).map(cut).collect::<Result<Vec<_>, _>>()?;
        let (mut is_singleton, mut sums) = (vec![true; count], CommunityWeights::new(count));
        for node in 0..count {
            let (community, strength) = (communities[node], self.strengths[node]);
            let is_well_connected = |part: usize| {
                cuts[part]
                    >= volumes[part] * self.penalty * (community_volumes[community as usize] - volumes[part])
            };
            if !is_singleton[node] || !is_well_connected(node) {
                continue;
            }
            self.job.step(self.graph.adjacency.degree(node))?;
            let inside = self
                .graph
                .edges(node)
                .filter(|(target, _)| *target != node && communities[*target] == community);
            inside.for_each(|(target, weight)| sums.add(parts[target], weight));
            let candidates = sums.drain().filter_map(|(part, weight)| {
                let gain = weight - strength * self.penalty * volumes[part as usize];
                // The Gumbel-max trick samples from the desired distribution.
                (gain >= 0.0 && is_well_connected(part as usize))
                    .then(|| (part as usize, weight, gain - randomness * (-random.random::<f64>().ln()).ln()))
            });
            if let Some((part, weight, _)) = candidates.max_by(|a, b| a.2.total_cmp(&b.2)) {
                (parts[node], is_singleton[part]) = (part as u32, false);
                volumes[part] += strength;
                cuts[part] += cuts[node] - 2.0 * weight;
            }
        }
        Ok(parts)
    }

    /// Returns the graph that has a node for each of `count` parts. Its targets are not sorted.
    pub fn aggregate(&self, parts: &[u32], count: usize) -> Result<OwnedTopology, ExecError> {
        let mut members: Vec<u32> = (0..parts.len() as u32).collect();
        members.sort_by_key(|node| parts[*node as usize]);
        let mut coarse = OwnedTopology { adjacency: Adjacency::new(true), weights: Some(Vec::new()) };
        let mut sums = CommunityWeights::new(count);
        for part in members.chunk_by(|left, right| parts[*left as usize] == parts[*right as usize]) {
            for &node in part {
                self.job.step(self.graph.adjacency.degree(node as usize))?;
                self.graph.edges(node as usize).for_each(|(target, weight)| sums.add(parts[target], weight));
            }
            coarse.push_node(sums.drain().map(|(target, weight)| (target as usize, weight)));
        }
        Ok(coarse)
    }
}
