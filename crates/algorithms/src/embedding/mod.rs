//! Node embeddings.

pub mod fast_rp;
pub mod node2vec;

fn add_scaled(sum: &mut [f32], vector: &[f32], factor: f32) {
    sum.iter_mut().zip(vector).for_each(|(sum, x)| *sum += factor * x);
}

/// Returns the factor that normalizes a vector, or 0 if it has no direction.
fn inverse_length(vector: &[f32]) -> f32 {
    Some(1.0 / vector.iter().map(|x| x * x).sum::<f32>().sqrt())
        .filter(|factor| factor.is_finite())
        .unwrap_or(0.0)
}
