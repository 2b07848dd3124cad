//! node2vec: skip-gram with negative sampling (Mikolov et al., 2013) on random walks.
//!
//! Training is sequential, because concurrent updates would make the result depend on thread scheduling.

use rand::rngs::Xoshiro256PlusPlus;
use rand::{RngExt, SeedableRng};
use samyama_exec::ExecError;

use super::{add_scaled, inverse_length};
use crate::array::{Array, sum_of};
use crate::computation::Computation;
use crate::operands::{OutputList, input};
use crate::paths::walks::{Walks, draw, running_totals};

input! {
    pub struct Node2Vec<'a> {
        walks: Walks<'a>,
        /// How often the walks visit each node.
        visits: &'a [f64],
        dimension: usize,
        /// Whether the initial vectors are short, or have coordinates from -1 to 1.
        is_normalized: bool,
        /// How many nodes on each side of a node are its context.
        reach: usize,
        negative_samples: usize,
        negative_exponent: f64,
        /// Nodes with more than this share of the visits are subsampled.
        positive_factor: f64,
        /// One for each iteration.
        learning_rates: Vec<f64>,
    }
}

struct SkipGram {
    dimension: usize,
    centers: Vec<f32>,
    contexts: Vec<f32>,
    gradient: Vec<f32>,
}

/// Also returns the loss of each iteration.
pub fn train(input: Node2Vec<'_>, job: &Computation<'_>) -> Result<(Array, OutputList<f64>), ExecError> {
    let Node2Vec { walks, visits, dimension, reach, .. } = input;
    let mut random = Xoshiro256PlusPlus::seed_from_u64(!walks.seed as u64);
    let spread = if input.is_normalized { 0.5 / dimension as f32 } else { 1.0 };
    let centers: Vec<_> =
        (0..visits.len() * dimension).map(|_| random.random_range(-spread..spread)).collect();
    let mut model =
        SkipGram { dimension, contexts: vec![0.0; centers.len()], centers, gradient: vec![0.0; dimension] };
    let noise: Vec<_> =
        running_totals(visits.iter().map(|count| count.powf(input.negative_exponent))).collect();
    let threshold = input.positive_factor * visits.iter().sum::<f64>();
    let mut losses = vec![0.0; input.learning_rates.len()];
    for (iteration, rate) in input.learning_rates.into_iter().enumerate() {
        for number in 0..walks.count {
            job.begin_round(iteration * walks.count + number, walks.count.saturating_mul(losses.len()))?;
            let mut walk = walks.walk(number, job)?;
            walk.retain(|node| {
                let rarity = threshold / visits[*node as usize];
                random.random::<f64>() < rarity.sqrt() + rarity
            });
            for (at, center) in walk.iter().enumerate() {
                for near in
                    (at.saturating_sub(reach)..walk.len().min(at + reach + 1)).filter(|near| *near != at)
                {
                    job.step(input.negative_samples)?;
                    let negatives = (0..input.negative_samples).filter_map(|_| draw(&noise, &mut random));
                    losses[iteration] +=
                        model.update(*center as usize, walk[near] as usize, negatives, rate as f32);
                }
            }
        }
    }
    if model.centers.chunks(dimension).any(|vector| inverse_length(vector) == 0.0) {
        return Err(job.failed("the training has diverged: lower `initialLearningRate`"));
    }
    Ok((Array::Embeddings { dimension, coordinates: model.centers }, losses.into()))
}

impl SkipGram {
    /// Takes one gradient step, and returns the loss before it.
    fn update(
        &mut self,
        node: usize,
        positive: usize,
        negatives: impl Iterator<Item = usize>,
        rate: f32,
    ) -> f64 {
        let (center, mut likelihood) =
            (&mut self.centers[node * self.dimension..][..self.dimension], 1.0_f64);
        self.gradient.fill(0.0);
        for (other, label) in [(positive, 1.0)].into_iter().chain(negatives.map(|other| (other, 0.0))) {
            let context = &mut self.contexts[other * self.dimension..][..self.dimension];
            let error: f32 = label - 1.0 / (1.0 + (-sum_of(center, context, |a, b| a * b)).exp());
            likelihood *= f64::from((1.0 - error.abs()).max(f32::EPSILON));
            add_scaled(&mut self.gradient, context, rate * error);
            add_scaled(context, center, rate * error);
        }
        add_scaled(center, &self.gradient, 1.0);
        -likelihood.max(f64::MIN_POSITIVE).ln()
    }
}
