//! Vector similarity, on Neo4j's scale of 0 to 1, and nearest neighbor search.
//!
//! A vector index has two parts. Its vectors (`entries.rs`) belong to a version of the graph, like the
//! entries of every other index. Its HNSW graph (`hnsw/`) is slow to build, so it is a cache that follows the
//! committed vectors in the background (`cache.rs`). A search (`nearest.rs`) queries the HNSW graph and
//! corrects the result for the difference between the two parts.

mod cache;
mod chunks;
mod entries;
mod hnsw;
mod nearest;
mod numbers;
mod relocate;
#[cfg(test)]
mod tests;

pub use self::cache::{BuildProgress, HnswBuilder};
pub(crate) use self::entries::{VectorIndex, VectorIndexes};
pub use self::nearest::VectorSearch;
pub use self::numbers::Vector;
pub use crate::schema::{Similarity, Tuning, VectorOptions};

pub(super) use self::hnsw::point_bytes;
use crate::Value;

/// Smaller indexes use exact search.
pub const APPROXIMATE_MIN: usize = 4_096;

/// Returns the numbers of a list or VECTOR. Returns None if the value is neither, if the list is empty, or if it
/// contains anything but finite numbers.
pub fn components(value: &Value) -> Option<Vec<f64>> {
    if let Value::Vector(vector) = value {
        return Some(vector.floats().collect());
    }
    let Value::List(items) = value else { return None };
    let number = |item: &Value| item.as_f64().filter(|number| number.is_finite());
    items.iter().map(number).collect::<Option<Vec<_>>>().filter(|numbers| !numbers.is_empty())
}

impl Similarity {
    /// Returns the similarity: 1 for equal vectors, and closer to 0 the more they differ. Returns None for
    /// the cosine similarity with a vector that is all zeros.
    pub fn score(self, a: &[f64], b: &[f64]) -> Option<f64> {
        assert_eq!(a.len(), b.len(), "vectors of different lengths have no similarity");
        match self {
            Similarity::Euclidean => {
                let squared: f64 = a.iter().zip(b).map(|(x, y)| (x - y).powi(2)).sum();
                Some(1.0 / (1.0 + squared))
            }
            Similarity::Cosine => {
                let dot = |x: &[f64], y: &[f64]| x.iter().zip(y).map(|(x, y)| x * y).sum::<f64>();
                let norms = (dot(a, a) * dot(b, b)).sqrt();
                (norms > 0.0).then(|| ((1.0 + dot(a, b) / norms) / 2.0).clamp(0.0, 1.0))
            }
        }
    }
}
