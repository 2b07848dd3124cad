//! Community detection.

pub mod components;
pub mod k_core;
pub mod label_propagation;
mod local_moving;
pub mod modularity;
pub mod triangles;

use rustc_hash::{FxHashMap, FxHashSet};
use samyama_exec::ExecError;

use crate::array::NO_INTEGER;
use crate::computation::Computation;

/// Optional initial communities.
#[derive(Clone, Copy)]
struct Seeds<'a> {
    values: &'a [i64],
    /// Greater than every seed.
    first_free: i64,
}

impl<'a> Seeds<'a> {
    fn new(seeds: Option<&'a [i64]>, job: &Computation<'_>) -> Result<Option<Self>, ExecError> {
        let Some(values) = seeds else { return Ok(None) };
        if let Some(seed) = values.iter().find(|seed| **seed != NO_INTEGER && !(0..1 << 62).contains(*seed)) {
            return Err(job.failed(&format!("a seed must be from 0 to 2^62, got {seed}")));
        }
        Ok(Some(Self { values, first_free: values.iter().copied().fold(-1, i64::max) + 1 }))
    }

    /// Maps each node to the first node with the same seed.
    fn partition(self) -> Vec<u32> {
        let mut first = FxHashMap::default();
        let community = |(seed, node): (&i64, u32)| {
            if *seed == NO_INTEGER { node } else { *first.entry(*seed).or_insert(node) }
        };
        self.values.iter().zip(0..).map(community).collect()
    }
}

/// Assigns ids to communities, which must be numbered below the node count. The id is the position of the
/// first member or, with seeds, the community's smallest unclaimed seed, falling back to a new number.
fn community_ids(communities: &[u32], seeds: Option<Seeds<'_>>) -> Vec<i64> {
    let mut ids = vec![NO_INTEGER; communities.len()];
    if let Some(seeds) = seeds {
        let mut seeded: Vec<_> =
            seeds.values.iter().zip(communities).filter(|(seed, _)| **seed != NO_INTEGER).collect();
        seeded.sort_unstable();
        let mut used = FxHashSet::default();
        for (seed, community) in seeded {
            if ids[*community as usize] == NO_INTEGER && used.insert(seed) {
                ids[*community as usize] = *seed;
            }
        }
    }
    let id_of = |(community, position): (&u32, i64)| {
        let id = &mut ids[*community as usize];
        if *id == NO_INTEGER {
            *id = seeds.map_or(0, |seeds| seeds.first_free) + position;
        }
        *id
    };
    communities.iter().zip(0..).map(id_of).collect()
}

/// Accumulates weights by community, for one node at a time.
struct CommunityWeights {
    /// NaN for a community without a vote.
    weights: Vec<f64>,
    communities: Vec<u32>,
}

impl CommunityWeights {
    fn new(count: usize) -> Self {
        Self { weights: vec![f64::NAN; count], communities: Vec::new() }
    }

    /// `weight` must not be NaN.
    #[inline]
    fn add(&mut self, community: u32, weight: f64) {
        let sum = &mut self.weights[community as usize];
        if sum.is_nan() {
            self.communities.push(community);
            *sum = weight;
        } else {
            *sum += weight;
        }
    }

    fn weight_of(&self, community: u32) -> f64 {
        self.weights[community as usize].max(0.0)
    }

    /// Yields and clears each community's sum. The iterator must be fully consumed.
    #[inline]
    fn drain(&mut self) -> impl Iterator<Item = (u32, f64)> {
        let weights = &mut self.weights;
        self.communities
            .drain(..)
            .map(|community| (community, std::mem::replace(&mut weights[community as usize], f64::NAN)))
    }
}
