//! Finds the nearest vectors in one version of an index.
//!
//! The HNSW graph may be older or newer than that version. Stale entries are ignored and missing vectors are
//! scanned, so staleness affects speed, but every result belongs to the version and has its exact score.

use std::collections::BinaryHeap;

use imbl::ordmap::DiffItem;

use super::entries::VectorSpace;
use super::hnsw::Beam;
use super::{APPROXIMATE_MIN, Tuning, Vector};
use crate::schema::Similarity;
use crate::store::prefetch::prefetch;
use crate::{Graph, IndexId};

/// The default candidate count is twice the requested count plus this. Short text queries lie far from all
/// vectors and need many (`benchmarks/recall.py`).
const EXTRA_CANDIDATES: usize = 180;
/// HNSW search falls back to a scan after visiting one in this many vectors. That happens with selective
/// filters, which also make the scan cheap.
const VECTORS_PER_VISIT_MIN: usize = 8;
/// The minimum visit budget per candidate.
const VISITS_PER_CANDIDATE: usize = 40;
const VECTORS_PER_CHECK: usize = 1_024;

#[derive(Clone, Copy)]
pub struct VectorSearch<'a> {
    pub query: &'a Vector,
    pub count: usize,
    /// Forces an exhaustive search.
    pub is_exact: bool,
    /// The candidate count of an approximate search. Higher values trade speed for recall.
    pub candidates: Option<usize>,
    /// Restricts the search to these sorted, distinct entities.
    pub among: Option<&'a [u64]>,
    /// Results must pass this filter.
    pub filter: &'a dyn Fn(u64) -> bool,
}

struct Nearest<'a> {
    search: VectorSearch<'a>,
    similarity: Similarity,
    /// The bits of the distance, which sort like the distance, and the entity.
    found: BinaryHeap<(u64, u64)>,
}

impl Nearest<'_> {
    fn offer(&mut self, id: u64, vector: &Vector) {
        let new = (self.search.query.distance(vector, self.similarity).to_bits(), id);
        if self.found.len() < self.search.count {
            self.found.push(new);
        } else if let Some(mut worst) = self.found.peek_mut().filter(|worst| new < **worst) {
            *worst = new;
        }
    }

    fn scan<'v, E>(
        &mut self,
        vectors: impl Iterator<Item = (&'v u64, &'v Vector)>,
        check: &dyn Fn() -> Result<(), E>,
    ) -> Result<(), E> {
        for (number, (id, vector)) in (1_usize..).zip(vectors) {
            if number.is_multiple_of(VECTORS_PER_CHECK) {
                check()?;
            }
            if (self.search.filter)(*id) {
                self.offer(*id, vector);
            }
        }
        Ok(())
    }

    /// Adds the HNSW results as candidates and returns the entities missing from the HNSW graph. Adds nothing
    /// and returns None if a full scan is needed.
    fn approximate(&mut self, space: &VectorSpace, tuning: Tuning) -> Option<Vec<u64>> {
        let VectorSearch { query, count, is_exact, candidates, among, filter } = self.search;
        let len = among.map_or(usize::MAX, <[u64]>::len).min(space.vectors.len());
        let expanded = count.min(len) * tuning.expansion_percent as usize / 100;
        let width = candidates.unwrap_or(2 * expanded + EXTRA_CANDIDATES).max(count);
        if is_exact || len < APPROXIMATE_MIN || width > len / VECTORS_PER_VISIT_MIN {
            return None;
        }
        let built = space.cache.built().filter(|built| built.vectors.len() >= space.vectors.len() / 2)?;
        // Both lists are in ascending order.
        let (mut stale, mut missing) = (Vec::new(), Vec::new());
        for change in built.vectors.diff(&space.vectors) {
            if let DiffItem::Remove(id, _) | DiffItem::Update { old: (id, _), .. } = change {
                stale.push(*id);
            }
            if let DiffItem::Add(id, _) | DiffItem::Update { new: (id, _), .. } = change {
                missing.push(*id);
            }
            if missing.len().max(stale.len()) > len / 2 {
                return None;
            }
        }
        let accepts = |id: u64| stale.binary_search(&id).is_err() && filter(id);
        let visits_max = (len / VECTORS_PER_VISIT_MIN).max(width * VISITS_PER_CANDIDATE);
        let beam = Beam { width, visits_max, accepts: Some(&accepts) };
        let mut points = built.hnsw.search(query, &beam).filter(|points| points.len() == width)?;
        // The points are ordered by quantized distance, so oversample before exact reranking.
        points.truncate(expanded + width.saturating_sub(expanded).div_ceil(4));
        points.iter().for_each(|(vector, _)| prefetch(vector.numbers()));
        for (vector, entities) in points {
            entities.iter().filter(|id| accepts(**id)).take(count).for_each(|id| self.offer(*id, vector));
        }
        Some(missing)
    }
}

impl Graph {
    /// Returns the nearest entities and their scores, nearest first. The requested count is always returned
    /// if enough visible entities pass the filter.
    ///
    /// # Errors
    /// The error of `check`, which a scan calls periodically.
    pub fn nearest_vectors<E>(
        &self,
        index: IndexId,
        search: VectorSearch<'_>,
        check: &dyn Fn() -> Result<(), E>,
    ) -> Result<Vec<(u64, f64)>, E> {
        let index =
            self.vectors.get(index).filter(|index| search.query.is_comparable(index.options.similarity));
        let space = index.and_then(|index| index.spaces.get(&search.query.numbers().len()));
        let (Some(index), Some(space)) = (index, space) else { return Ok(Vec::new()) };
        let filter = &|id: u64| {
            search.among.is_none_or(|among| among.binary_search(&id).is_ok())
                && (!self.is_restricted() || self.can_read_values(index.entity, id, &[index.key]))
                && (search.filter)(id)
        };
        let similarity = index.options.similarity;
        let mut nearest =
            Nearest { search: VectorSearch { filter, ..search }, similarity, found: BinaryHeap::new() };
        match nearest.approximate(space, index.options.tuning).as_deref().or(search.among) {
            Some(ids) => nearest.scan(ids.iter().filter_map(|id| space.vectors.get_key_value(id)), check)?,
            None => nearest.scan(space.vectors.iter(), check)?,
        }
        let score = |distance: f64| match similarity {
            Similarity::Cosine => 1.0 - distance / 4.0,
            Similarity::Euclidean => 1.0 / (1.0 + distance),
        };
        let found = nearest.found.into_sorted_vec();
        Ok(found.into_iter().map(|(bits, id)| (id, score(f64::from_bits(bits)))).collect())
    }
}
