//! A hierarchical navigable small world graph (HNSW; Malkov and Yashunin, 2016) that is copied on write.
//!
//! Each distinct vector is a point with links to near points. Layer 0 has all points, and each higher layer has a
//! sixteenth of the one below. A search follows the links towards the query, from the top layer down.
//!
//! Entities with equal vectors share one point, because many equal points would only link to each other. A point
//! whose entities were all removed is a tombstone: searches still pass through it.

mod codec;

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use imbl::OrdMap;
use smallvec::SmallVec;

use super::VectorOptions;
use super::chunks::{ChunkedLists, ChunkedVec};
use super::numbers::{Quantized, Vector};
use crate::store::heap_size::{Allocation, HeapSize, SeenPages, allocation_bytes, map_bytes};
use crate::store::prefetch::prefetch;
use crate::store::relocate::Relocator;

/// The number of entry points passed down to the next layer. A single one can lead to the wrong cluster.
const DESCENT_CANDIDATES: usize = 4;
/// The sample size for estimating filter selectivity.
const SAMPLE_POINTS: usize = 256;
/// An unfiltered search visits at least this many points per result.
const VISITS_PER_RESULT_MIN: usize = 8;
/// The memory of a point beyond its quantized vector and its links in layer 0.
const POINT_OVERHEAD_BYTES: usize = 200;

type Links = SmallVec<u32, 32>;

/// A point and its distance from a query. Nonnegative floats sort like their bit patterns.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Candidate {
    distance_bits: u64,
    point: u32,
}

/// Parameters for searching one layer.
pub(super) struct Beam<'a> {
    /// The number of points to find.
    pub(super) width: usize,
    /// The search aborts after visiting this many points.
    pub(super) visits_max: usize,
    /// Filters results by entity. None accepts all points, including tombstones.
    pub(super) accepts: Option<&'a dyn Fn(u64) -> bool>,
}

#[derive(Clone)]
pub(super) struct Hnsw {
    options: VectorOptions,
    points: ChunkedVec<Quantized>,
    /// The links of each point in layer 0.
    bottom: ChunkedLists,
    /// Each point's links in layers 1 and above.
    upper: ChunkedVec<Box<[Links]>>,
    /// The entities of each point, in ascending order.
    entities: ChunkedVec<SmallVec<u64, 1>>,
    point_of: OrdMap<u64, u32>,
    /// A point of the top layer.
    entry: Option<u32>,
    tombstones: usize,
    /// The tombstones that were loaded from a file. Their vectors are lost, so they mislead searches.
    misplaced: usize,
    /// Whether the tombstones have ever held more memory than was left for writes.
    is_memory_short: bool,
}

impl Hnsw {
    pub(super) fn new(options: VectorOptions) -> Self {
        Hnsw {
            options,
            points: ChunkedVec::new(),
            bottom: ChunkedLists::new(links_max(options)),
            upper: ChunkedVec::new(),
            entities: ChunkedVec::new(),
            point_of: OrdMap::new(),
            entry: None,
            tombstones: 0,
            misplaced: 0,
            is_memory_short: false,
        }
    }

    /// Returns true if more than a third of the points are tombstones. A twentieth suffices if they are misplaced, or
    /// if memory is short.
    pub(super) fn needs_rebuild(&self) -> bool {
        let harmful = if self.is_memory_short { self.tombstones } else { self.misplaced };
        self.tombstones * 3 > self.points.len() || harmful * 20 > self.points.len()
    }

    /// Records for how many more vectors there is memory.
    pub(super) fn record_headroom(&mut self, vectors: usize) {
        self.is_memory_short |= self.tombstones > vectors;
    }

    /// Returns another entity of its point, if one is left.
    pub(super) fn remove(&mut self, entity: u64) -> Option<u64> {
        let point = self.point_of.remove(&entity)?;
        let entities = self.entities.get_mut(point);
        if let Ok(position) = entities.binary_search(&entity) {
            entities.remove(position);
        }
        self.tombstones += usize::from(entities.is_empty());
        entities.last().copied()
    }

    /// Makes the point of an entity use a copy of its vector. Does nothing if the numbers differ.
    pub(super) fn adopt(&mut self, entity: u64, copy: &Vector) {
        if let Some(&point) = self.point_of.get(&entity)
            && self.points.get(point).vector == *copy
        {
            *self.points.get_mut(point) = Quantized::new(copy, self.options);
        }
    }

    pub(super) fn tombstones(&self) -> usize {
        self.tombstones
    }

    /// Visits the vectors that only tombstones keep. They stay in place until a rebuild frees them.
    pub(super) fn count_tombstones(&self, relocator: &mut Relocator) {
        relocator.each(self.points.len(), |relocator, point| {
            if self.entities.get(point as u32).is_empty() {
                relocator.should_move(Allocation::of_std(self.points.get(point as u32).vector.allocation()));
            } else {
                relocator.skip();
            }
        });
    }

    /// Adds an entity that it does not contain.
    pub(super) fn insert(&mut self, entity: u64, vector: &Vector) {
        let (new, point) = (Quantized::new(vector, self.options), self.points.len() as u32);
        let top = top_layer(point);
        let mut nearest = self.descend(&new, top);
        let mut links = vec![Links::default(); top + 1];
        let beam =
            Beam { width: self.options.tuning.ef_construction.into(), visits_max: usize::MAX, accepts: None };
        for layer in (0..=top.min(self.height())).rev() {
            nearest = self.search_layer(&new, &nearest, layer, &beam).unwrap_or_default();
            // Later insertions add more.
            links[layer] = self.select_neighbors(&nearest, usize::from(self.options.tuning.m) * 5 / 4);
        }
        if let Some(duplicate) = nearest.first().filter(|candidate| candidate.distance_bits == 0) {
            let entities = self.entities.get_mut(duplicate.point);
            if entities.is_empty() {
                // No rebuild would free the deleted vector any more.
                *self.points.get_mut(duplicate.point) = new;
                self.tombstones -= 1;
            }
            entities.insert(entities.partition_point(|other| *other < entity), entity);
            self.point_of.insert(entity, duplicate.point);
            return;
        }
        self.points.push(new);
        self.bottom.set(point, &links[0]);
        self.upper.push(links[1..].into());
        self.entities.push(SmallVec::from([entity]));
        self.point_of.insert(entity, point);
        for (layer, links) in links.iter().enumerate() {
            links.iter().for_each(|neighbor| self.link(*neighbor, point, layer));
        }
        if self.entry.is_none() || top > self.height() {
            self.entry = Some(point);
        }
    }

    /// Returns the vectors and entities of points near the query, roughly nearest first. Returns None if the
    /// search was aborted.
    pub(super) fn search(&self, query: &Vector, beam: &Beam<'_>) -> Option<Vec<(&Vector, &[u64])>> {
        if !self.accepts_enough(beam) {
            return None;
        }
        let query = Quantized::new(query, self.options);
        let found = self.search_layer(&query, &self.descend(&query, 0), 0, beam)?;
        let content = |candidate: &Candidate| {
            (&self.points.get(candidate.point).vector, &self.entities.get(candidate.point)[..])
        };
        Some(found.iter().map(content).collect())
    }

    /// Returns false if sampling shows that the filter is too selective for the search to finish.
    fn accepts_enough(&self, beam: &Beam<'_>) -> bool {
        let (Some(accepts), len @ 1..) = (beam.accepts, self.points.len() as u64) else { return true };
        let needed = (SAMPLE_POINTS * beam.width * VISITS_PER_RESULT_MIN) / beam.visits_max;
        let sample = (0..SAMPLE_POINTS as u32).map(|number| (hash(number) % len) as u32);
        let accepted = sample.filter(|point| self.entities.get(*point).iter().any(|id| accepts(*id)));
        accepted.take(needed).count() == needed
    }

    fn height(&self) -> usize {
        self.entry.map_or(0, top_layer)
    }

    fn links(&self, point: u32, layer: usize) -> &[u32] {
        if layer == 0 { self.bottom.get(point) } else { &self.upper.get(point)[layer - 1] }
    }

    fn score(&self, query: &Quantized, point: u32) -> Candidate {
        Candidate {
            distance_bits: query.distance(self.points.get(point), self.options.similarity).to_bits(),
            point,
        }
    }

    /// Returns the points at which a search in `layer` begins.
    fn descend(&self, query: &Quantized, layer: usize) -> Vec<Candidate> {
        let beam = Beam { width: DESCENT_CANDIDATES, visits_max: usize::MAX, accepts: None };
        let mut nearest: Vec<_> = self.entry.iter().map(|entry| self.score(query, *entry)).collect();
        for layer in (layer + 1..=self.height()).rev() {
            nearest = self.search_layer(query, &nearest, layer, &beam).unwrap_or_default();
        }
        nearest
    }

    /// Follows the links of the nearest open point until that is farther away than all points that were found.
    fn search_layer(
        &self,
        query: &Quantized,
        start: &[Candidate],
        layer: usize,
        beam: &Beam<'_>,
    ) -> Option<Vec<Candidate>> {
        let mut visited = vec![0_u64; self.points.len().div_ceil(64)];
        let mut is_first_visit = |point: u32| {
            let (word, bit) = (&mut visited[point as usize / 64], 1 << (point % 64));
            std::mem::replace(word, *word | bit) & bit == 0
        };
        let (mut open, mut found) =
            (BinaryHeap::with_capacity(4 * beam.width), BinaryHeap::with_capacity(beam.width + 1));
        let is_too_far = |found: &BinaryHeap<Candidate>, candidate| {
            found.len() >= beam.width && found.peek() < Some(&candidate)
        };
        let mut unvisited: Vec<u32> =
            start.iter().map(|candidate| candidate.point).filter(|p| is_first_visit(*p)).collect();
        let mut visits = 0;
        loop {
            unvisited.iter().for_each(|point| prefetch(self.points.get(*point)));
            unvisited.iter().for_each(|point| self.points.get(*point).prefetch_bytes());
            visits += unvisited.len();
            for point in unvisited.drain(..) {
                let candidate = self.score(query, point);
                if is_too_far(&found, candidate) {
                    continue;
                }
                open.push(Reverse(candidate));
                prefetch(self.bottom.slot(point));
                if beam.accepts.is_none_or(|accepts| self.entities.get(point).iter().any(|id| accepts(*id))) {
                    found.push(candidate);
                }
                if found.len() > beam.width {
                    found.pop();
                }
            }
            let Some(Reverse(next)) = open.pop().filter(|next| !is_too_far(&found, next.0)) else {
                return Some(found.into_sorted_vec());
            };
            if visits > beam.visits_max {
                return None;
            }
            unvisited.extend(self.links(next.point, layer).iter().filter(|p| is_first_visit(**p)));
        }
    }

    /// Selects diverse neighbors from sorted candidates, skipping any that is closer to a selected neighbor
    /// than to the point itself.
    fn select_neighbors(&self, candidates: &[Candidate], count_max: usize) -> Links {
        let mut chosen = Links::default();
        for candidate in candidates {
            let vector = self.points.get(candidate.point);
            let is_nearer = |other: &u32| self.score(vector, *other).distance_bits < candidate.distance_bits;
            if chosen.len() < count_max && !chosen.iter().any(is_nearer) {
                chosen.push(candidate.point);
            }
        }
        chosen
    }

    fn link(&mut self, from: u32, to: u32, layer: usize) {
        let mut links = Links::from(self.links(from, layer));
        if links.len() < links_max(self.options) {
            links.push(to);
        } else {
            let all = links.iter().chain([&to]);
            let mut candidates: Vec<_> = all.map(|point| self.score(self.points.get(from), *point)).collect();
            candidates.sort_unstable();
            links = self.select_neighbors(&candidates, links_max(self.options));
        }
        match layer {
            0 => self.bottom.set(from, &links),
            _ => self.upper.get_mut(from)[layer - 1] = links,
        }
    }
}

/// Estimates the memory of a point during a build. Its links count twice, because each step copies them.
pub(crate) fn point_bytes(options: VectorOptions, dimension: usize) -> usize {
    POINT_OVERHEAD_BYTES + dimension + 2 * size_of::<u32>() * (1 + links_max(options))
}

/// Returns the maximum links per point and layer. By default, they and their count take 128 bytes.
fn links_max(options: VectorOptions) -> usize {
    2 * usize::from(options.tuning.m) - 1
}

/// A deterministic substitute for a random number.
fn hash(number: u32) -> u64 {
    const MULTIPLIER: u64 = 0x9E37_79B9_7F4A_7C15;
    let hash = (u64::from(number) + 1).wrapping_mul(MULTIPLIER);
    (hash ^ (hash >> 32)).wrapping_mul(MULTIPLIER)
}

fn top_layer(point: u32) -> usize {
    hash(point).leading_zeros() as usize / 4
}

impl HeapSize for Hnsw {
    fn heap_bytes(&self, seen: &mut SeenPages) -> u64 {
        self.points.heap_bytes(seen)
            + self.bottom.heap_bytes(seen)
            + self.upper.heap_bytes(seen)
            + self.entities.heap_bytes(seen)
            + map_bytes(&self.point_of, seen)
    }
}

impl HeapSize for Box<[Links]> {
    fn heap_bytes(&self, _seen: &mut SeenPages) -> u64 {
        allocation_bytes(size_of_val(&**self))
    }
}

impl HeapSize for SmallVec<u64, 1> {}
