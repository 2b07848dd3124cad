//! Finds the nearest vectors in one version of an index.
//!
//! The HNSW graph may be older or newer than that version. Its entities whose vectors the version does not have
//! are ignored, and the vectors that it lacks are compared one by one. So its age decides how long a search takes,
//! but every result is an entity of the version, with its exact score.

use std::collections::BinaryHeap;

use imbl::ordmap::DiffItem;

use super::entries::Space;
use super::hnsw::Beam;
use super::{APPROXIMATE_MIN, Vector};
use crate::schema::Similarity;
use crate::store::prefetch::prefetch;
use crate::{Graph, IndexId};

/// By default, a search in the HNSW graph keeps twice as many candidates as were asked for, and this many more.
const EXTRA_CANDIDATES: usize = 12;
/// A search in the HNSW graph gives way to the scan once it has compared one of so many vectors. That happens
/// if a filter accepts few entities, and then the scan has few vectors to compare.
const VECTORS_PER_VISIT_MIN: usize = 8;
/// It may compare this many points for each candidate in any case.
const VISITS_PER_CANDIDATE: usize = 40;
const VECTORS_PER_CHECK: usize = 1_024;

/// A search for the vectors that are nearest to `query`.
#[derive(Clone, Copy)]
pub struct VectorSearch<'a> {
    pub query: &'a Vector,
    pub count: usize,
    /// Whether all vectors are compared, however many they are.
    pub is_exact: bool,
    /// How many candidates an approximate search keeps. With more, it takes longer and misses less.
    pub candidates: Option<usize>,
    /// Only these entities are found. They are in ascending order, without repetitions.
    pub among: Option<&'a [u64]>,
    /// Only entities that this accepts are found.
    pub filter: &'a dyn Fn(u64) -> bool,
}

/// The nearest entities so far.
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

    /// Offers what the HNSW graph finds, and returns the entities whose vectors it lacks. Offers nothing and
    /// returns None if all vectors have to be compared.
    fn approximate(&mut self, space: &Space) -> Option<Vec<u64>> {
        let VectorSearch { query, count, is_exact, candidates, among, filter } = self.search;
        let len = among.map_or(usize::MAX, <[u64]>::len).min(space.vectors.len());
        let width = candidates.unwrap_or(2 * count.min(len) + EXTRA_CANDIDATES).max(count);
        if is_exact || len < APPROXIMATE_MIN || width > len / VECTORS_PER_VISIT_MIN {
            return None;
        }
        let built = space.cache.built().filter(|built| built.vectors.len() >= space.vectors.len() / 2)?;
        // Both lists are in ascending order.
        let (mut stale, mut lacking) = (Vec::new(), Vec::new());
        for change in built.vectors.diff(&space.vectors) {
            if let DiffItem::Remove(id, _) | DiffItem::Update { old: (id, _), .. } = change {
                stale.push(*id);
            }
            if let DiffItem::Add(id, _) | DiffItem::Update { new: (id, _), .. } = change {
                lacking.push(*id);
            }
            if lacking.len().max(stale.len()) > len / 2 {
                return None;
            }
        }
        let accepts = |id: u64| stale.binary_search(&id).is_err() && filter(id);
        let visits_max = (len / VECTORS_PER_VISIT_MIN).max(width * VISITS_PER_CANDIDATE);
        let beam = Beam { width, visits_max, accepts: Some(&accepts) };
        let mut points = built.hnsw.search(query, &beam).filter(|points| points.len() == width)?;
        // The points are ordered by rounded distances, so more of them than needed are compared exactly.
        points.truncate(count + (width - count).div_ceil(4));
        points.iter().for_each(|(vector, _)| prefetch(vector.numbers()));
        for (vector, entities) in points {
            entities.iter().filter(|id| accepts(**id)).take(count).for_each(|id| self.offer(*id, vector));
        }
        Some(lacking)
    }
}

impl Graph {
    /// Returns the nearest entities of a vector index with their scores, the nearest first. They are as many as
    /// were asked for, if the reader may see so many that pass the filter.
    ///
    /// # Errors
    /// The error of `check`, which a scan calls from time to time.
    pub fn nearest_vectors<E>(
        &self,
        index: IndexId,
        search: VectorSearch<'_>,
        check: &dyn Fn() -> Result<(), E>,
    ) -> Result<Vec<(u64, f64)>, E> {
        let index = self.vectors.get(index).filter(|index| search.query.is_comparable(index.similarity));
        let space = index.and_then(|index| index.spaces.get(&search.query.numbers().len()));
        let (Some(index), Some(space)) = (index, space) else { return Ok(Vec::new()) };
        let filter = &|id: u64| {
            search.among.is_none_or(|among| among.binary_search(&id).is_ok())
                && (!self.is_restricted() || self.sees_values(index.entity, id, &[index.key]))
                && (search.filter)(id)
        };
        let similarity = index.similarity;
        let mut nearest =
            Nearest { search: VectorSearch { filter, ..search }, similarity, found: BinaryHeap::new() };
        match nearest.approximate(space).as_deref().or(search.among) {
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
