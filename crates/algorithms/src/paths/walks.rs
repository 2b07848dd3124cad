//! Second-order random walks (Grover and Leskovec, "node2vec: scalable feature learning for networks", 2016).
//!
//! A walk depends only on the seed and its number, so it is generated again instead of being stored.

use rand::rngs::Xoshiro256PlusPlus;
use rand::{RngExt, SeedableRng};
use samyama_exec::ExecError;

use super::{ForestOutput, PathForest};
use crate::adjacency::{Adjacency, Topology};
use crate::computation::Computation;
use crate::operands::{FromOperand, Operand, input};

/// Extreme factors reject most samples. After this many, a step scans all relationships instead.
const REJECTIONS_MAX: usize = 32;

input! {
    pub struct CumulativeWeights<'a> {
        graph: Topology<'a>,
    }
}

/// Returns the running total of the weights of each node's relationships.
pub fn cumulative_weights(
    input: CumulativeWeights<'_>,
    job: &Computation<'_>,
) -> Result<Vec<f64>, ExecError> {
    let graph = input.graph.validate_weights(job)?;
    let mut totals = Vec::with_capacity(graph.adjacency.relationship_count());
    for node in 0..graph.node_count() {
        job.step(graph.adjacency.degree(node))?;
        totals.extend(running_totals(graph.edges(node).map(|(_, weight)| weight)));
    }
    Ok(totals)
}

pub(crate) fn running_totals(weights: impl Iterator<Item = f64>) -> impl Iterator<Item = f64> {
    weights.scan(0.0, |total, weight| {
        *total += weight;
        Some(*total)
    })
}

/// Draws an index from running totals. Returns None if all weights are 0.
pub(crate) fn draw(totals: &[f64], random: &mut Xoshiro256PlusPlus) -> Option<usize> {
    let point = totals.last().filter(|total| **total > 0.0)? * random.random::<f64>();
    Some(totals.partition_point(|total| *total <= point).min(totals.len() - 1))
}

pub struct Walks<'a> {
    adjacency: &'a Adjacency,
    totals: &'a [f64],
    /// None means all nodes.
    sources: Option<&'a [i64]>,
    pub count: usize,
    length: usize,
    return_factor: f64,
    in_out_factor: f64,
    pub seed: i64,
}

type WalkOperands<'a> = ((&'a Adjacency, &'a [f64]), (Option<&'a [i64]>, usize, usize), (f64, f64), i64);

impl<'a> FromOperand<'a> for Walks<'a> {
    fn python_type() -> String {
        <WalkOperands<'a> as FromOperand<'a>>::python_type()
    }

    fn from_operand(operand: &'a Operand) -> Option<Self> {
        let ((adjacency, totals), (sources, count, length), (return_factor, in_out_factor), seed) =
            WalkOperands::from_operand(operand)?;
        Some(Self { adjacency, totals, sources, count, length, return_factor, in_out_factor, seed })
    }
}

impl Walks<'_> {
    /// A walk ends early at a node without relationships. One that cannot take a step is empty.
    pub fn walk(&self, number: usize, job: &Computation<'_>) -> Result<Vec<u32>, ExecError> {
        let mut random =
            Xoshiro256PlusPlus::seed_from_u64((self.seed as u64).rotate_left(32) ^ number as u64);
        let source =
            self.sources.map_or(number % self.adjacency.node_count(), |all| all[number % all.len()] as usize);
        let (mut walk, mut previous) = (vec![source as u32], None);
        while walk.len() < self.length {
            let node = walk[walk.len() - 1];
            job.step(self.adjacency.degree(node as usize))?;
            let Some(next) = self.step(previous.replace(node), node as usize, &mut random) else { break };
            walk.push(next);
        }
        Ok(if walk.len() > 1 { walk } else { Vec::new() })
    }

    fn step(&self, previous: Option<u32>, node: usize, random: &mut Xoshiro256PlusPlus) -> Option<u32> {
        let (targets, totals) = (self.adjacency.neighbors(node), &self.totals[self.adjacency.range(node)]);
        let Some(previous) = previous else { return Some(targets[draw(totals, random)?]) };
        let smallest = self.return_factor.min(self.in_out_factor).min(1.0);
        let acceptance = |target: u32| match self.adjacency.neighbors(previous as usize) {
            _ if target == previous => smallest / self.return_factor,
            near if self.in_out_factor == 1.0 || near.binary_search(&target).is_ok() => smallest,
            _ => smallest / self.in_out_factor,
        };
        for _ in 0..REJECTIONS_MAX {
            let target = targets[draw(totals, random)?];
            if random.random::<f64>() < acceptance(target) {
                return Some(target);
            }
        }
        let weights =
            totals.iter().zip([&0.0].into_iter().chain(totals)).map(|(total, before)| total - before);
        let biased =
            running_totals(weights.zip(targets).map(|(weight, target)| weight * acceptance(*target)));
        Some(targets[draw(&biased.collect::<Vec<_>>(), random)?])
    }
}

input! {
    pub struct RandomWalks<'a> {
        walks: Walks<'a>,
        /// The range of walk numbers.
        first: usize,
        end: usize,
    }
}

pub fn random_walks(input: RandomWalks<'_>, job: &Computation<'_>) -> Result<ForestOutput, ExecError> {
    let mut forest = PathForest::default();
    for number in input.first..input.end.min(input.walks.count) {
        let walk = input.walks.walk(number, job)?;
        let last = walk.iter().fold(-1, |previous, node| forest.add_step(*node as usize, previous, 0.0));
        forest.ends.extend((last >= 0).then_some(last));
    }
    Ok(forest.into_output())
}

input! {
    pub struct CountVisits<'a> {
        walks: Walks<'a>,
    }
}

pub fn count_visits(input: CountVisits<'_>, job: &Computation<'_>) -> Result<Vec<f64>, ExecError> {
    let mut visits = vec![0.0; input.walks.adjacency.node_count()];
    for number in 0..input.walks.count {
        job.begin_round(number, input.walks.count)?;
        input.walks.walk(number, job)?.into_iter().for_each(|node| visits[node as usize] += 1.0);
    }
    Ok(visits)
}
