//! Compares nodes by their properties. Each metric gives a number from 0 to 1.

use samyama_exec::ExecError;

use crate::array::{Array, sum_of};
use crate::computation::Computation;

#[derive(Clone, Copy, PartialEq, Eq)]
enum PropertyMetric {
    /// Operates on unit vectors. Pearson correlation is the cosine of centered vectors.
    Cosine,
    Euclidean,
    /// Operates on sorted lists.
    Jaccard,
    Overlap,
}

/// The values of one property, prepared for their metric.
pub struct ComparedProperty {
    metric: PropertyMetric,
    offsets: Vec<usize>,
    numbers: Vec<f64>,
}

impl ComparedProperty {
    pub fn new(
        name: &str,
        values: &Array,
        metric_name: &str,
        job: &Computation<'_>,
    ) -> Result<Self, ExecError> {
        let metric = match metric_name {
            "COSINE" | "PEARSON" => PropertyMetric::Cosine,
            "JACCARD" => PropertyMetric::Jaccard,
            "OVERLAP" => PropertyMetric::Overlap,
            _ => PropertyMetric::Euclidean,
        };
        let is_set = matches!(metric, PropertyMetric::Jaccard | PropertyMetric::Overlap);
        let (mut offsets, mut numbers) = (vec![0], Vec::new());
        for node in 0..values.len() {
            values.append_numbers(node, &mut numbers);
            let vector = &mut numbers[offsets[node]..];
            job.step(vector.len())?;
            job.grow_by(2 * size_of_val(vector))?;
            let length_differs =
                vector.is_empty() || offsets.get(1).is_some_and(|first| *first != vector.len());
            // As in GDS, a missing number is similar to nothing.
            let is_list = !matches!(values, Array::Integers(_) | Array::Floats(_));
            if (is_list && vector.iter().any(|number| !number.is_finite())) || (!is_set && length_differs) {
                return Err(
                    job.failed(&format!("each node needs `{name}`, with finite numbers and the same length"))
                );
            }
            if is_set {
                vector.sort_unstable_by(f64::total_cmp);
            } else if metric == PropertyMetric::Cosine {
                let mean = if metric_name == "PEARSON" {
                    vector.iter().sum::<f64>() / vector.len() as f64
                } else {
                    0.0
                };
                let norm = vector.iter().map(|number| (number - mean).powi(2)).sum::<f64>().sqrt();
                vector.iter_mut().for_each(|number| *number = (*number - mean) / norm);
            }
            offsets.push(numbers.len());
        }
        Ok(Self { metric, offsets, numbers })
    }

    #[inline]
    fn numbers_of(&self, node: usize) -> &[f64] {
        match self.metric {
            // All vectors have the same length, which saves a cache miss.
            PropertyMetric::Cosine | PropertyMetric::Euclidean => {
                &self.numbers[node * self.offsets[1]..][..self.offsets[1]]
            }
            _ => &self.numbers[self.offsets[node]..self.offsets[node + 1]],
        }
    }

    /// Prefetches the first and last element for each node. The tight loop lets the cache misses overlap.
    pub fn prefetch(&self, nodes: &[u32]) {
        let ends = nodes
            .iter()
            .map(|node| self.numbers_of(*node as usize))
            .flat_map(|vector| vector.first().zip(vector.last()));
        std::hint::black_box(ends.fold(0, |bits, (first, last)| bits ^ first.to_bits() ^ last.to_bits()));
    }

    /// Returns 0 where the metric is undefined, as for the cosine of a vector of zeros.
    #[inline]
    pub fn similarity(&self, left: usize, right: usize) -> f64 {
        let (left, right) = (self.numbers_of(left), self.numbers_of(right));
        let similarity = match self.metric {
            PropertyMetric::Cosine => (1.0 + sum_of(left, right, |a, b| a * b)) / 2.0,
            PropertyMetric::Euclidean => 1.0 / (1.0 + sum_of(left, right, |a, b| (a - b) * (a - b)).sqrt()),
            PropertyMetric::Jaccard => {
                let common = common_count(left, right);
                common / ((left.len() + right.len()) as f64 - common)
            }
            PropertyMetric::Overlap => common_count(left, right) / left.len().min(right.len()) as f64,
        };
        if similarity.is_nan() { 0.0 } else { similarity.clamp(0.0, 1.0) }
    }
}

fn common_count(mut left: &[f64], mut right: &[f64]) -> f64 {
    let mut count = 0.0;
    while let (Some(&first), Some(&second)) = (left.first(), right.first()) {
        count += f64::from(first == second);
        (left, right) = (&left[usize::from(first <= second)..], &right[usize::from(second <= first)..]);
    }
    count
}
