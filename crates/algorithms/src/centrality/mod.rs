//! Scores for the importance of nodes. Each operation takes a `graph`, and returns the scores first.

pub mod betweenness;
pub mod closeness;
pub mod degree;
pub mod spectral;
