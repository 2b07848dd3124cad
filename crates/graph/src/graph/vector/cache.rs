//! The HNSW graph of an index as a cache that all versions of the index share, and the builder that keeps it
//! up to date. The cache is not replicated state: it is in no log, snapshot or fingerprint, and may be
//! arbitrarily stale.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};

use imbl::OrdMap;
use imbl::ordmap::DiffItem;

use samyama_bytes::FormatError;

use super::hnsw::{Hnsw, point_bytes};
use super::{APPROXIMATE_MIN, Vector, VectorOptions};
use crate::IndexId;

/// An index's vectors of one dimension, by entity id.
pub(super) type Vectors = OrdMap<u64, Vector>;

/// The minimum batch size of a step. A step copies much of the HNSW graph's links, so large indexes take
/// larger steps.
const STEP_CHANGES_MIN: usize = 1_024;
const STEPS_PER_BUILD_MAX: usize = 64;

/// The changed fraction that triggers a save, for a complete graph and for one still being built.
const UNSAVED_DIVISORS: (usize, usize) = (50, 4);

/// Memory is reserved in multiples of this, rounded down, so that small updates reserve nothing.
const RESERVATION_STEP_BYTES: usize = 1 << 20;

/// An HNSW graph together with the vectors that it contains.
#[derive(Clone)]
pub(super) struct BuiltGraph {
    pub(super) hnsw: Hnsw,
    pub(super) vectors: Vectors,
    /// The number of changes applied, including to the graphs it replaced.
    changes: usize,
}

impl BuiltGraph {
    fn new(options: VectorOptions) -> Self {
        BuiltGraph { hnsw: Hnsw::new(options), vectors: Vectors::new(), changes: 0 }
    }

    /// Releases the vectors that a defragmentation has copied.
    fn adopt(&mut self, copies: &[(u64, Vector)]) {
        for (id, copy) in copies {
            if self.vectors.get(id) == Some(copy) {
                self.vectors.insert(*id, copy.clone());
                self.hnsw.adopt(*id, copy);
            }
        }
    }

    /// Applies a batch of the changes leading to `target`. Returns true if none remain.
    fn advance(&mut self, target: &Vectors) -> bool {
        let before = self.vectors.clone();
        let mut changes = before.diff(target);
        for change in changes.by_ref().take(STEP_CHANGES_MIN.max(target.len() / STEPS_PER_BUILD_MAX)) {
            self.changes += 1;
            if let DiffItem::Remove(id, _) | DiffItem::Update { old: (id, _), .. } = change {
                self.vectors.remove(id);
                // The point may have used the vector of the removed entity.
                if let Some(other) = self.hnsw.remove(*id) {
                    self.hnsw.adopt(other, &self.vectors[&other]);
                }
            }
            if let DiffItem::Add(id, vector) | DiffItem::Update { new: (id, vector), .. } = change {
                self.hnsw.insert(*id, vector);
                self.vectors.insert(*id, vector.clone());
            }
        }
        let is_complete = changes.next().is_none();
        if is_complete {
            // The maps are equal. Sharing the tree with the views lets a comparison with them skip most of it.
            self.vectors = target.clone();
        }
        is_complete
    }
}

#[derive(Default)]
struct CacheState {
    built: Option<Arc<BuiltGraph>>,
    /// The newest committed vectors. Empty if they are too few for an HNSW graph.
    target: Vectors,
    /// The transaction number at which `target` was set.
    target_at: u64,
    /// The oldest transaction number whose vectors may be missing in `built`. None if none are missing.
    behind_since: Option<u64>,
    has_builder: bool,
    /// `BuiltGraph::changes` when the graph was last saved or loaded.
    saved_changes: usize,
    /// The number of vectors that a replacement for `built` lacked when memory was last reserved for it.
    unreplaced: usize,
    /// The copies that a defragmentation has made, and that the builder has yet to adopt.
    copies: Vec<(u64, Vector)>,
}

/// See [`HnswBuilder::set_reservation`].
type ReservedMemory = Box<dyn FnMut(usize) -> bool + Send>;

#[derive(Default)]
pub(super) struct Cache {
    /// Its lock is only held to copy or swap pointers.
    state: Mutex<CacheState>,
    reservation: Mutex<Option<ReservedMemory>>,
}

impl Cache {
    fn lock(&self) -> MutexGuard<'_, CacheState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn reservation(&self) -> MutexGuard<'_, Option<ReservedMemory>> {
        self.reservation.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the memory that it takes to catch up. Writes are far faster than the builder, so this can be most of the index.
    fn unbuilt_bytes(&self, options: VectorOptions, dimension: usize) -> usize {
        let state = self.lock();
        let built = state.built.as_ref().map_or(0, |built| built.vectors.len());
        let vectors = state.target.len().saturating_sub(built) + state.unreplaced;
        vectors * point_bytes(options, dimension) / RESERVATION_STEP_BYTES * RESERVATION_STEP_BYTES
    }

    pub(super) fn built(&self) -> Option<Arc<BuiltGraph>> {
        self.lock().built.clone()
    }

    /// Tells the builder about a copy of a vector. Publishing the graph that has the copy starts a builder.
    pub(super) fn record_copy(&self, id: u64, copy: &Vector) {
        let mut state = self.lock();
        if !state.target.is_empty() {
            state.copies.push((id, copy.clone()));
        }
    }

    /// Returns how many copies a running builder has yet to adopt.
    pub(super) fn unadopted_copies(&self) -> usize {
        let state = self.lock();
        if state.has_builder { state.copies.len() } else { 0 }
    }

    /// Records the newest committed vectors. Returns a builder if there is work and no builder yet.
    pub(super) fn request(
        self: &Arc<Self>,
        vectors: &Vectors,
        space: (IndexId, usize),
        transaction: u64,
        options: VectorOptions,
    ) -> Option<HnswBuilder> {
        let mut state = self.lock();
        state.target_at = transaction;
        // Hysteresis: keep the HNSW graph down to half the build threshold to avoid repeated rebuilds.
        let len_min = if state.target.is_empty() { APPROXIMATE_MIN } else { APPROXIMATE_MIN / 2 };
        let target = if vectors.len() < len_min { Vectors::new() } else { vectors.clone() };
        if target.ptr_eq(&state.target) || (target.is_empty() && state.target.is_empty()) {
            return None;
        }
        let _before = std::mem::replace(&mut state.target, target);
        state.behind_since.get_or_insert(transaction);
        let had_builder = std::mem::replace(&mut state.has_builder, true);
        drop(state);
        if let Some(resize) = self.reservation().as_mut() {
            // If this fails, so does the builder's next attempt.
            resize(self.unbuilt_bytes(options, space.1));
        }
        (!had_builder).then(|| HnswBuilder {
            cache: Arc::downgrade(self),
            space,
            options,
            replacement: None,
            headroom_bytes: usize::MAX,
        })
    }

    /// Returns how many committed vectors a builder has yet to add. That is 0 once it has reached `transaction`.
    pub(super) fn missing(&self, transaction: u64) -> usize {
        let state = self.lock();
        if !state.has_builder || state.behind_since.is_none_or(|since| since > transaction) {
            return 0;
        }
        let (built, target) = (state.built.clone(), state.target.clone());
        drop(state);
        built.map_or(target.len(), |built| {
            built.vectors.diff(&target).filter(|change| !matches!(change, DiffItem::Remove(..))).count()
        })
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BuildProgress {
    /// More work is waiting.
    Behind,
    /// All work known at the start of the step is done. More may have arrived.
    CaughtUp,
    /// There was no work, or the index no longer exists. New work gets a new builder.
    Finished,
}

/// Brings one HNSW graph up to date. Its owner calls [`HnswBuilder::step`] on a background thread.
pub struct HnswBuilder {
    cache: Weak<Cache>,
    /// The index and the vector dimension.
    pub space: (IndexId, usize),
    options: VectorOptions,
    /// A new HNSW graph, which replaces one with many tombstones when it is complete.
    replacement: Option<BuiltGraph>,
    /// The memory that is left for writes. If it is low, a rebuild frees the deleted vectors early.
    headroom_bytes: usize,
}

impl HnswBuilder {
    /// Keeps the memory for the vectors that it has yet to add reserved through `resize`, which returns whether a
    /// number of bytes is available.
    pub fn set_reservation(&self, resize: impl FnMut(usize) -> bool + Send + 'static) {
        self.cache.upgrade().inspect(|cache| *cache.reservation() = Some(Box::new(resize)));
    }

    /// Returns whether the remaining work fits in memory. If it does not, nothing stays reserved. `headroom` measures
    /// the bytes that are left for writes.
    ///
    /// A graph that is due for a rebuild keeps the deleted vectors. It is dropped before its replacement is complete if
    /// the two do not fit, or if writes would be rejected only because of that.
    pub fn reserve(&mut self, headroom: impl Fn() -> i64) -> bool {
        let Some(cache) = self.cache.upgrade() else { return true };
        let mut reservation = cache.reservation();
        let mut resize = |bytes| reservation.as_mut().is_none_or(|resize| resize(bytes));
        // What fitted when it was reserved may not fit now, because a loading database ignores reservations.
        resize(0);
        let mut state = cache.lock();
        let due = state.built.as_ref().filter(|built| built.hnsw.needs_rebuild());
        let deleted_bytes = due.map(|built| (built.hnsw.tombstones() * self.vector_bytes()) as i64);
        let replaced = self.replacement.as_ref().map_or(0, |replacement| replacement.vectors.len());
        state.unreplaced = deleted_bytes.map_or(0, |_| state.target.len().saturating_sub(replaced));
        drop(state);
        let (bytes, left) = (cache.unbuilt_bytes(self.options, self.space.1), headroom());
        self.headroom_bytes = usize::try_from(left).unwrap_or(0).saturating_sub(bytes);
        let blocks_writes = deleted_bytes.is_some_and(|deleted| (-deleted..bytes as i64).contains(&left));
        let fits = !blocks_writes && resize(bytes);
        drop(reservation);
        if fits || deleted_bytes.is_none() {
            return fits;
        }
        self.replace_early(&cache);
        self.reserve(headroom)
    }

    /// Publishes the incomplete replacement. Searches scan the vectors that it lacks.
    fn replace_early(&mut self, cache: &Cache) {
        let mut state = cache.lock();
        let _dropped = std::mem::replace(&mut state.built, self.replacement.take().map(Arc::new));
        state.behind_since = state.behind_since.or(Some(state.target_at));
        drop(state);
    }

    fn vector_bytes(&self) -> usize {
        self.space.1 * size_of::<f32>()
    }

    /// Returns whether nothing has been built or loaded yet.
    pub fn is_unbuilt(&self) -> bool {
        self.cache.upgrade().is_some_and(|cache| cache.lock().built.is_none())
    }

    /// Resumes from any output of [`HnswBuilder::save`], whether it is older or newer than the graph.
    ///
    /// # Errors
    /// The data is corrupt, or most vectors have since changed.
    pub fn load(&mut self, bytes: &[u8]) -> Result<(), FormatError> {
        let Some(cache) = self.cache.upgrade() else { return Ok(()) };
        let target = cache.lock().target.clone();
        let (hnsw, mut vectors) = (Hnsw::decode(bytes, self.options, &target)?, target.clone());
        target.keys().filter(|id| !hnsw.contains(**id)).for_each(|id| drop(vectors.remove(id)));
        cache.lock().built = Some(Arc::new(BuiltGraph { hnsw, vectors, changes: 0 }));
        Ok(())
    }

    /// Encodes the HNSW graph if enough has changed since the last save.
    pub fn save(&mut self) -> Option<Vec<u8>> {
        let cache = self.cache.upgrade()?;
        let mut state = cache.lock();
        let divisor = if state.behind_since.is_none() { UNSAVED_DIVISORS.0 } else { UNSAVED_DIVISORS.1 };
        let built = state
            .built
            .clone()
            .filter(|built| built.changes.abs_diff(state.saved_changes) > state.target.len() / divisor)?;
        state.saved_changes = built.changes;
        drop(state);
        let mut bytes = Vec::new();
        built.hnsw.encode(&mut bytes);
        Some(bytes)
    }

    /// Switches to the copies that a defragmentation has made, which frees the originals. Every step does that.
    pub fn adopt_copies(&mut self) {
        let Some(cache) = self.cache.upgrade() else { return };
        let copies = std::mem::take(&mut cache.lock().copies);
        let Some(before) = cache.built().filter(|_| !copies.is_empty()) else { return };
        let mut built = BuiltGraph::clone(&before);
        self.replacement.iter_mut().chain([&mut built]).for_each(|graph| graph.adopt(&copies));
        cache.lock().built = Some(Arc::new(built));
    }

    /// Processes one batch and publishes the result to searches.
    pub fn step(&mut self) -> BuildProgress {
        self.adopt_copies();
        let Some(cache) = self.cache.upgrade() else { return BuildProgress::Finished };
        let mut state = cache.lock();
        if state.behind_since.is_none() && self.replacement.is_none() {
            state.has_builder = false;
            self.cache = Weak::new();
            return BuildProgress::Finished;
        }
        // `before` keeps the old version alive, so that it is not freed under the lock.
        let (before, target, target_at) = (state.built.clone(), state.target.clone(), state.target_at);
        drop(state);
        let (built, is_complete) = self.advance(before.as_deref(), &target);
        let built = Arc::new(built);
        let mut state = cache.lock();
        state.built = Some(built);
        if is_complete {
            state.behind_since = (!state.target.ptr_eq(&target)).then_some(target_at + 1);
        }
        if is_complete && self.replacement.is_none() {
            BuildProgress::CaughtUp
        } else {
            BuildProgress::Behind
        }
    }

    fn advance(&mut self, before: Option<&BuiltGraph>, target: &Vectors) -> (BuiltGraph, bool) {
        let empty = || BuiltGraph::new(self.options);
        let mut built = before.filter(|_| !target.is_empty()).cloned().unwrap_or_else(empty);
        let is_complete = built.advance(target);
        built.hnsw.record_headroom(self.headroom_bytes / self.vector_bytes());
        let replacement = self.replacement.take();
        if built.hnsw.needs_rebuild() {
            let mut replacement = replacement.unwrap_or_else(empty);
            let is_ready = replacement.advance(target);
            // Under sustained writes the replacement may never complete. Adopt it anyway once it has many
            // tombstones itself, to bound memory.
            if is_ready || replacement.hnsw.needs_rebuild() {
                replacement.changes += built.changes;
                return (replacement, is_ready);
            }
            self.replacement = Some(replacement);
        }
        (built, is_complete)
    }
}

/// If a builder is dropped early, the next index change starts a new one.
impl Drop for HnswBuilder {
    fn drop(&mut self) {
        if let Some(cache) = self.cache.upgrade() {
            *cache.reservation() = None;
            cache.lock().has_builder = false;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::schema::{Similarity, Tuning};

    fn options() -> VectorOptions {
        VectorOptions { similarity: Similarity::Euclidean, tuning: Tuning::default() }
    }

    fn vectors(len: u64) -> Vectors {
        (0..len).map(|id| (id, Vector::from_value(&vec![(id as f64).into()].into()).unwrap())).collect()
    }

    #[test]
    fn a_few_tombstones_cause_a_rebuild_only_if_memory_is_short() {
        for (headroom_bytes, tombstones) in [(4_000, 1_000), (3_999, 0)] {
            let cache = Arc::new(Cache::default());
            for len in [6_000, 5_000] {
                let mut builder = cache.request(&vectors(len), (IndexId(0), 1), 1, options()).unwrap();
                assert!(builder.reserve(|| headroom_bytes));
                while builder.step() != BuildProgress::Finished {}
            }
            assert_eq!(cache.built().unwrap().hnsw.tombstones(), tombstones);
        }
    }

    /// Returns a builder that has just started to replace a graph of which half is being deleted.
    fn rebuilding(cache: &Arc<Cache>) -> HnswBuilder {
        let mut builder = cache.request(&vectors(6_000), (IndexId(0), 1), 1, options()).unwrap();
        while builder.step() == BuildProgress::Behind {}
        cache.request(&vectors(3_000), (IndexId(0), 1), 2, options());
        while builder.replacement.is_none() {
            builder.step();
        }
        builder
    }

    #[test]
    fn a_graph_is_dropped_early_only_if_that_makes_room() {
        let roomy = i64::MAX;
        // The last node would be full even without the deleted vectors.
        for (is_available, headroom, is_dropped) in
            [(true, roomy, false), (false, roomy, true), (true, -8_000, true), (true, -13_000, false)]
        {
            let cache = Arc::new(Cache::default());
            let mut builder = rebuilding(&cache);
            builder.set_reservation(move |_| is_available);
            assert_eq!(builder.reserve(|| headroom), is_available);
            let built = cache.built().unwrap();
            assert_eq!(built.hnsw.tombstones() == 0, is_dropped, "{is_available}, {headroom}");
            while builder.step() == BuildProgress::Behind {}
            assert_eq!(cache.built().unwrap().vectors.len(), 3_000);
        }
    }
}
