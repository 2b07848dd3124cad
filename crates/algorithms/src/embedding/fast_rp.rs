//! FastRP (Chen et al., "Fast and accurate network embeddings via very sparse random projection", 2019).
//!
//! Each node begins with a sparse random vector. In each round it takes the direction of the sum of its neighbors' vectors. The
//! embedding is a weighted sum of the rounds.

use rand::rngs::Xoshiro256PlusPlus;
use rand::{RngExt, SeedableRng};
use samyama_exec::ExecError;

use super::{add_scaled, inverse_length};
use crate::adjacency::Topology;
use crate::array::Array;
use crate::computation::Computation;
use crate::operands::input;

const CHUNK_NODES: usize = 256;

/// Sets a sixth of the coordinates to `value`, a sixth to its negative, and the others to 0.
fn fill_sparsely(vector: &mut [f32], value: f32, random: &mut Xoshiro256PlusPlus) {
    vector
        .iter_mut()
        .for_each(|x| *x = [value, -value, 0.0, 0.0, 0.0, 0.0][random.random_range(0..6u32) as usize]);
}

input! {
    pub struct FastRp<'a> {
        graph: Topology<'a>,
        ids: &'a [i64],
        dimension: usize,
        seed: i64,
        iteration_weights: Vec<f64>,
        node_self_influence: f64,
        /// Scales the initial vectors.
        normalization_strength: f64,
        /// This many trailing coordinates of the initial vectors come from `features`.
        feature_dimension: usize,
        features: Vec<&'a Array>,
    }
}

pub fn fast_rp(input: FastRp<'_>, job: &Computation<'_>) -> Result<Array, ExecError> {
    let (graph, dimension) = (input.graph, input.dimension);
    if graph.weights.into_iter().flatten().any(|weight| !(*weight as f32).is_finite()) {
        return Err(
            job.failed("a weight is missing or too large. Project the property with a `defaultValue`")
        );
    }
    let (iteration_weights, chunk) = (&input.iteration_weights, CHUNK_NODES * dimension);
    job.begin_round(0, iteration_weights.len() + 1)?;
    let mut current = initial_vectors(&input, job)?;
    let (mut embeddings, mut next) = (vec![0.0; current.len()], vec![0.0; current.len()]);
    let mut accumulate = |vectors: &[f32], weight: f64| {
        let add = |(): &mut (), first: usize, sums: &mut [f32]| {
            for (sum, vector) in sums.chunks_mut(dimension).zip(vectors[first..].chunks(dimension)) {
                add_scaled(sum, vector, weight as f32 * inverse_length(vector));
            }
        };
        if weight == 0.0 { Ok(()) } else { job.in_parallel(&mut embeddings, chunk, || (), add).map(drop) }
    };
    accumulate(&current, input.node_self_influence)?;
    for (round, weight) in iteration_weights.iter().enumerate() {
        job.begin_round(round + 1, iteration_weights.len() + 1)?;
        job.in_parallel(
            &mut next,
            chunk,
            || (),
            |(), first, vectors| {
                for (vector, node) in vectors.chunks_mut(dimension).zip(first / dimension..) {
                    vector.fill(0.0);
                    graph.edges(node).for_each(|(target, weight)| {
                        add_scaled(vector, &current[target * dimension..], weight as f32)
                    });
                    let factor = inverse_length(vector);
                    vector.iter_mut().for_each(|x| *x *= factor);
                }
            },
        )?;
        accumulate(&next, *weight)?;
        std::mem::swap(&mut current, &mut next);
    }
    Ok(Array::Embeddings { dimension, coordinates: embeddings })
}

/// The random part depends only on the seed and the id of a node, so that another projection gives comparable embeddings.
fn initial_vectors(input: &FastRp<'_>, job: &Computation<'_>) -> Result<Vec<f32>, ExecError> {
    let (adjacency, ids) = (input.graph.adjacency, input.ids);
    let (dimension, feature_dimension) = (input.dimension, input.feature_dimension);
    let (power, features) = (input.normalization_strength, &input.features);
    let mut random = Xoshiro256PlusPlus::seed_from_u64(input.seed as u64);
    let (salt, entry) = (random.random::<u64>(), (3.0 / dimension as f32).sqrt());
    let mut vectors = vec![0.0; ids.len() * dimension];
    job.in_parallel(
        &mut vectors,
        CHUNK_NODES * dimension,
        || (),
        |(), first, vectors| {
            for (vector, node) in vectors.chunks_mut(dimension).zip(first / dimension..) {
                let scale = (adjacency.degree(node).max(1) as f64).powf(power) as f32;
                let mut random = Xoshiro256PlusPlus::seed_from_u64(salt ^ ids[node] as u64);
                fill_sparsely(&mut vector[..dimension - feature_dimension], scale * entry, &mut random);
            }
        },
    )?;
    let (mut numbers, mut directions) = (Vec::new(), Vec::new());
    for (node, vector) in vectors.chunks_mut(dimension).enumerate().filter(|_| feature_dimension > 0) {
        numbers.clear();
        features.iter().for_each(|feature| feature.append_numbers(node, &mut numbers));
        job.step(numbers.len() * feature_dimension)?;
        if node == 0 {
            job.grow_by(numbers.len() * feature_dimension * size_of::<f32>())?;
            directions.resize(numbers.len() * feature_dimension, 0.0);
            fill_sparsely(&mut directions, entry, &mut random);
        }
        if numbers.len() * feature_dimension != directions.len()
            || numbers.iter().any(|number| !number.is_finite())
        {
            return Err(job.failed(
                "`featureProperties` must be present on every node, with finite numbers and the same \
                     length",
            ));
        }
        for (number, direction) in numbers.iter().zip(directions.chunks(feature_dimension)) {
            add_scaled(&mut vector[dimension - feature_dimension..], direction, *number as f32);
        }
    }
    Ok(vectors)
}
