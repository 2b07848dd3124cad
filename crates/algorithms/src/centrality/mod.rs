//! Centrality algorithms. Each takes a `graph`, and its first output is the scores.

pub mod betweenness;
pub mod closeness;
pub mod degree;
pub mod spectral;
