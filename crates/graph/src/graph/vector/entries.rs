//! The vectors of all vector indexes in one version of the graph, and how effects change them.

use std::sync::Arc;

use imbl::OrdMap;

use super::Vector;
use super::cache::{Cache, HnswBuilder, Vectors};
use crate::schema::Similarity;
use crate::{
    Effect, EntityKind, Graph, IndexDefinition, IndexId, IndexKind, KeyId, NodeId, RelationshipId, ValueRef,
};

/// The vectors of one length. An index that does not name its dimensions can have vectors of several lengths.
#[derive(Clone, Default)]
pub(super) struct Space {
    pub(super) vectors: Vectors,
    pub(super) cache: Arc<Cache>,
}

#[derive(Clone)]
pub(super) struct VectorIndex {
    id: IndexId,
    pub(super) entity: EntityKind,
    pub(super) key: KeyId,
    dimensions: Option<u32>,
    pub(super) similarity: Similarity,
    /// The spaces by the length of their vectors. None of them is empty.
    pub(super) spaces: OrdMap<usize, Space>,
}

/// All vector indexes of a graph. None stands for an empty list, which makes a clone of most graphs cheaper.
#[derive(Clone, Default)]
pub(crate) struct VectorIndexes(Option<Arc<Vec<VectorIndex>>>);

impl VectorIndexes {
    fn all(&self) -> &[VectorIndex] {
        self.0.as_deref().map_or(&[], Vec::as_slice)
    }

    fn all_mut(&mut self) -> &mut Vec<VectorIndex> {
        Arc::make_mut(self.0.get_or_insert_default())
    }

    pub(super) fn get(&self, id: IndexId) -> Option<&VectorIndex> {
        self.all().iter().find(|index| index.id == id)
    }

    pub(crate) fn remove(&mut self, id: IndexId) {
        if self.get(id).is_some() {
            self.all_mut().retain(|index| index.id != id);
        }
    }
}

impl VectorIndex {
    /// Collects the vectors of a graph. Returns None if the index is of another kind.
    fn collect(graph: &Graph, definition: &IndexDefinition) -> Option<Self> {
        let IndexKind::Vector { dimensions, similarity } = definition.kind else { return None };
        let (id, entity, key) = (definition.id, definition.entity, *definition.keys.first()?);
        let mut index = VectorIndex { id, entity, key, dimensions, similarity, spaces: OrdMap::new() };
        let covered = match entity {
            EntityKind::Node(label) => graph.by_label.get(usize::from(label.0)),
            EntityKind::Relationship(type_id) => graph.by_type.get(usize::from(type_id.0)),
        };
        covered?.scan(0, usize::MAX, |id| {
            if let Some(vector) = index.read(graph, id) {
                index.insert(id, vector);
            }
        });
        Some(index)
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
        let vector = match reader.get(id) {
            ValueRef::FloatList(list) => Vector::new(list.to_singles())?,
            other => Vector::from_value(&other.to_value())?,
        };
        let fits = self.dimensions.is_none_or(|wanted| wanted as usize == vector.numbers().len());
        (fits && vector.is_comparable(self.similarity)).then_some(vector)
    }

    fn stored(&self, id: u64) -> Option<&Vector> {
        self.spaces.values().find_map(|space| space.vectors.get(&id))
    }

    fn insert(&mut self, id: u64, vector: Vector) {
        self.spaces.entry(vector.numbers().len()).or_default().vectors.insert(id, vector);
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
            (EntityKind::Node(own), Effect::AddLabel { id, label } | Effect::RemoveLabel { id, label }) => {
                (*label == own).then_some(id.0)
            }
            (EntityKind::Node(_), _) => None,
            (_, Effect::CreateRelationship { id, .. } | Effect::DeleteRelationship { id }) => Some(id.0),
            (_, Effect::SetRelationshipProperty { id, key, .. }) => (*key == self.key).then_some(id.0),
            _ => None,
        }
    }
}

impl Graph {
    /// Collects the vectors of a new index, if it is a vector index.
    pub(crate) fn add_vector_index(&mut self, definition: &IndexDefinition) {
        if let Some(index) = VectorIndex::collect(self, definition) {
            self.vectors.all_mut().push(index);
        }
    }

    /// Updates the vector indexes after an effect was applied.
    #[inline]
    pub(crate) fn update_vectors(&mut self, effect: &Effect) {
        for place in 0..self.vectors.all().len() {
            let index = &self.vectors.all()[place];
            let Some(id) = index.touched_by(effect) else { continue };
            let vector = index.read(self, id);
            if index.stored(id) != vector.as_ref() {
                let index = &mut self.vectors.all_mut()[place];
                index.remove(id);
                if let Some(vector) = vector {
                    index.insert(id, vector);
                }
            }
        }
    }

    pub(crate) fn verify_vectors(&self) -> Result<(), String> {
        fn entries(index: &VectorIndex) -> (IndexId, Vec<(&u64, &Vector)>) {
            (index.id, index.spaces.values().flat_map(|space| &space.vectors).collect())
        }
        let expected: Vec<_> = self.indexes().filter_map(|index| VectorIndex::collect(self, index)).collect();
        let is_same = self.vectors.all().iter().map(entries).eq(expected.iter().map(entries));
        if is_same { Ok(()) } else { Err("the vector indexes differ from a scan".into()) }
    }

    /// Makes the HNSW graphs of the vector indexes follow this version, which should be the newest committed one.
    /// Returns the builders that the caller has to run. If nobody runs them, searches compare all vectors.
    pub fn request_vector_builds(&self) -> Vec<HnswBuilder> {
        let mut builders = Vec::new();
        for index in self.vectors.all() {
            for (length, Space { vectors, cache }) in &index.spaces {
                builders.extend(cache.request(
                    vectors,
                    (index.id, *length),
                    self.transaction_number(),
                    index.similarity,
                ));
            }
        }
        builders
    }

    /// Returns how far the work in the background on an index has come, from 0 to 1.
    pub fn index_progress(&self, index: IndexId) -> f64 {
        let (mut missing, mut all) = (0, 0);
        for space in self.vectors.get(index).iter().flat_map(|index| index.spaces.values()) {
            missing += space.cache.missing(self.transaction_number());
            all += space.vectors.len();
        }
        1.0 - missing as f64 / all.max(missing).max(1) as f64
    }
}
