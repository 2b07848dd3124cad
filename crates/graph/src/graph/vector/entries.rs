//! The vectors of all vector indexes in one version of the graph, and how effects change them.

use std::mem::take;
use std::sync::Arc;

use imbl::OrdMap;

use super::cache::{Cache, HnswBuilder, Vectors};
use super::point_bytes;
use super::{Vector, VectorOptions};
use crate::graph::indexing::FREED_BYTES_PER_UPDATE;
use crate::index::source::{IndexSource, Report};
use crate::store::heap_size::{HeapSize, SeenPages, map_bytes};
use crate::store::properties::PropertyStore;
use crate::store::reclaim::reclaim;
use crate::{
    Effect, EntityKind, Graph, IndexDefinition, IndexId, IndexKind, KeyId, NodeId, RelationshipId, ValueRef,
};

/// The vectors of one dimension. An index without declared dimensions can have several spaces.
#[derive(Clone, Default)]
pub(super) struct VectorSpace {
    pub(super) vectors: Vectors,
    pub(super) cache: Arc<Cache>,
}

impl Drop for VectorSpace {
    fn drop(&mut self) {
        if Arc::strong_count(&self.cache) == 1 {
            reclaim(self.vectors.len() as u64, || (take(&mut self.vectors), take(&mut self.cache)));
        }
    }
}

#[derive(Clone)]
pub(crate) struct VectorIndex {
    id: IndexId,
    pub(super) entity: EntityKind,
    pub(super) key: KeyId,
    dimensions: Option<u32>,
    pub(super) options: VectorOptions,
    /// Nonempty spaces by dimension.
    pub(super) spaces: OrdMap<usize, VectorSpace>,
}

/// All vector indexes of a graph. None if empty, which makes most graphs cheaper to clone.
#[derive(Clone, Default)]
pub(crate) struct VectorIndexes(Option<Arc<Vec<VectorIndex>>>);

impl VectorIndexes {
    pub(super) fn all(&self) -> &[VectorIndex] {
        self.0.as_deref().map_or(&[], Vec::as_slice)
    }

    pub(super) fn all_mut(&mut self) -> &mut Vec<VectorIndex> {
        Arc::make_mut(self.0.get_or_insert_default())
    }

    pub(crate) fn keys(&self) -> impl Iterator<Item = KeyId> {
        self.all().iter().map(|index| index.key)
    }

    pub(crate) fn get(&self, id: IndexId) -> Option<&VectorIndex> {
        self.all().iter().find(|index| index.id == id)
    }

    pub(crate) fn insert(&mut self, index: VectorIndex) {
        let at = self.all().partition_point(|other| other.id.0 < index.id.0);
        self.all_mut().insert(at, index);
    }

    pub(crate) fn remove(&mut self, id: IndexId) {
        if self.get(id).is_some() {
            self.all_mut().retain(|index| index.id != id);
        }
    }
}

impl VectorIndex {
    /// Estimates its memory, without visiting the vectors.
    pub(crate) fn estimate_bytes(&self) -> usize {
        self.spaces
            .iter()
            .map(|(dimension, space)| space.vectors.len() * point_bytes(self.options, *dimension))
            .sum()
    }

    /// Collects the vectors of a graph. Returns None if the index is of another kind.
    pub(crate) fn collect(
        definition: &IndexDefinition,
        source: &IndexSource,
        report: Report<'_>,
    ) -> Option<Self> {
        let IndexKind::Vector { dimensions, options } = definition.kind else { return None };
        let (id, entity, key) = (definition.id, definition.entity, *definition.keys.first()?);
        let mut index = VectorIndex { id, entity, key, dimensions, options, spaces: OrdMap::new() };
        index.update(source, source.scan(report));
        Some(index)
    }

    /// Updates these entities from a version of the source.
    pub(crate) fn update(&mut self, source: &IndexSource, ids: impl Iterator<Item = u64>) {
        for id in ids {
            let value = source.values(id).next().filter(|_| source.contains(id));
            self.set(id, value.and_then(|value| self.vector_of(value)));
        }
    }

    /// Returns the fraction of the vectors that the HNSW graphs have, or 1 once these have reached
    /// `transaction`.
    pub(crate) fn hnsw_progress(&self, transaction: u64) -> f64 {
        let missing: usize = self.spaces.values().map(|space| space.cache.missing(transaction)).sum();
        let all: usize = self.spaces.values().map(|space| space.vectors.len()).sum();
        1.0 - missing as f64 / all.max(missing).max(1) as f64
    }

    /// Returns the vector that the index must have for an entity.
    fn read(&self, graph: &Graph, id: u64) -> Option<Vector> {
        let mut reader = match self.entity {
            EntityKind::Node(label) if graph.has_label(NodeId(id), label) => {
                graph.node_property_reader(self.key)
            }
            EntityKind::Relationship(type_id)
                if graph.relationship(RelationshipId(id))?.type_id == type_id =>
            {
                graph.relationship_property_reader(self.key)
            }
            _ => return None,
        };
        self.vector_of(reader.get(id))
    }

    fn vector_of(&self, value: ValueRef<'_>) -> Option<Vector> {
        let vector = match value {
            ValueRef::FloatList(list) => Vector::new(list.to_f32())?,
            other => Vector::from_value(&other.to_value())?,
        };
        let fits = self.dimensions.is_none_or(|expected| expected as usize == vector.numbers().len());
        (fits && vector.is_comparable(self.options.similarity)).then_some(vector)
    }

    pub(super) fn stored(&self, id: u64) -> Option<&Vector> {
        self.spaces.values().find_map(|space| space.vectors.get(&id))
    }

    fn set(&mut self, id: u64, vector: Option<Vector>) {
        self.remove(id);
        if let Some(vector) = vector {
            self.spaces.entry(vector.numbers().len()).or_default().vectors.insert(id, vector);
        }
    }

    fn remove(&mut self, id: u64) {
        let Some(length) = self.stored(id).map(|vector| vector.numbers().len()) else { return };
        let vectors = &mut self.spaces[&length].vectors;
        vectors.remove(&id);
        if vectors.is_empty() {
            self.spaces.remove(&length);
        }
    }

    /// Returns the entity whose vector an effect may have changed.
    fn touched_by(&self, effect: &Effect) -> Option<u64> {
        match (self.entity, effect) {
            (EntityKind::Node(_), Effect::CreateNode { id, .. } | Effect::DeleteNode { id }) => Some(id.0),
            (EntityKind::Node(_), Effect::SetNodeProperty { id, key, .. }) => {
                (*key == self.key).then_some(id.0)
            }
            (
                EntityKind::Node(indexed),
                Effect::AddLabel { id, label } | Effect::RemoveLabel { id, label },
            ) => (*label == indexed).then_some(id.0),
            (EntityKind::Node(_), _) => None,
            (_, Effect::CreateRelationship { id, .. } | Effect::DeleteRelationship { id }) => Some(id.0),
            (_, Effect::SetRelationshipProperty { id, key, .. }) => (*key == self.key).then_some(id.0),
            _ => None,
        }
    }
}

impl Graph {
    /// Updates the vector indexes after an effect was applied.
    #[inline]
    pub(crate) fn update_vectors(&mut self, effect: &Effect) {
        for position in 0..self.vectors.all().len() {
            let index = &self.vectors.all()[position];
            let Some(id) = index.touched_by(effect) else { continue };
            let vector = index.read(self, id);
            let stored = index.stored(id);
            if stored != vector.as_ref() {
                let freed_bytes = stored.map_or(0, |old| point_bytes(index.options, old.numbers().len()));
                self.updates += freed_bytes as u64 / FREED_BYTES_PER_UPDATE;
                self.vectors.all_mut()[position].set(id, vector);
            } else if let Some(stored) = stored.filter(|old| vector.is_some_and(|new| !old.shares_with(&new)))
            {
                // The property was overwritten with the same numbers, which the HNSW graph keeps as well.
                let (entity, key, numbers) = (index.entity, index.key, Arc::clone(stored.allocation()));
                self.properties_of(entity).share_numbers(id, key, &numbers);
            }
        }
    }

    pub(super) fn properties_of(&mut self, entity: EntityKind) -> &mut PropertyStore {
        match entity {
            EntityKind::Node(_) => &mut self.node_properties,
            EntityKind::Relationship(_) => &mut self.relationship_properties,
        }
    }

    /// Compares each indexed vector with its property, without the memory for a second index.
    pub(crate) fn scrub_vectors(&self, pace: &mut dyn FnMut()) -> Result<(), String> {
        let is_intact = self.vectors.all().iter().all(|index| {
            index.spaces.values().flat_map(|space| &space.vectors).all(|(id, vector)| {
                pace();
                index.read(self, *id).as_ref() == Some(vector)
            })
        });
        if is_intact { Ok(()) } else { Err("a vector index does not match the properties".into()) }
    }

    pub(crate) fn verify_vectors(&self) -> Result<(), String> {
        fn entries(index: &VectorIndex) -> (IndexId, Vec<(&u64, &Vector)>) {
            (index.id, index.spaces.values().flat_map(|space| &space.vectors).collect())
        }
        let collect = |index: &IndexDefinition| {
            VectorIndex::collect(index, &self.source_of(index.entities(), &index.keys), &|_| true)
        };
        let expected: Vec<_> =
            self.indexes().filter(|index| !self.is_populating(index.id)).filter_map(collect).collect();
        let is_same = self.vectors.all().iter().map(entries).eq(expected.iter().map(entries));
        if is_same { Ok(()) } else { Err("the vector indexes differ from a scan".into()) }
    }

    /// Makes the HNSW graphs of the vector indexes follow this version, which should be the newest committed
    /// one. Returns the builders that the caller has to run. Without them, searches use a full scan.
    pub fn request_vector_builds(&self) -> Vec<HnswBuilder> {
        let mut builders = Vec::new();
        for index in self.vectors.all() {
            for (length, VectorSpace { vectors, cache }) in &index.spaces {
                builders.extend(cache.request(
                    vectors,
                    (index.id, *length),
                    self.transaction_number(),
                    index.options,
                ));
            }
        }
        builders
    }
}

impl HeapSize for VectorIndex {
    fn heap_bytes(&self, seen: &mut SeenPages) -> u64 {
        let space_bytes = |space: &VectorSpace| {
            map_bytes(&space.vectors, seen)
                + space.cache.built().map_or(0, |built| built.hnsw.heap_bytes(seen))
        };
        self.spaces.values().map(space_bytes).sum()
    }
}
