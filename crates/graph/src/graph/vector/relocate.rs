//! Defragments the vectors of indexes (decision 0918).
//!
//! A vector has up to three owners. The property and the index switch to the copy at once, and the HNSW graph
//! with its builder's next step.

use std::sync::Arc;

use super::Vector;
use super::entries::VectorSpace;
use crate::store::relocate::Relocator;
use crate::{EntityKind, FloatList, Graph, ValueRef};

impl Graph {
    /// Yields each space with the position of its index and its dimension.
    fn vector_spaces(&self) -> impl Iterator<Item = (usize, usize, &VectorSpace)> {
        self.vectors.all().iter().enumerate().flat_map(|(position, index)| {
            index.spaces.iter().map(move |(dimension, space)| (position, *dimension, space))
        })
    }

    fn bytes_of_vectors(&self, count: impl Fn(&VectorSpace) -> usize) -> u64 {
        let numbers: usize = self.vector_spaces().map(|(_, dimension, space)| dimension * count(space)).sum();
        (numbers * size_of::<f32>()) as u64
    }

    /// Returns the size of the deleted vectors that HNSW graphs keep until they are rebuilt.
    pub fn tombstone_bytes(&self) -> u64 {
        self.bytes_of_vectors(|space| space.cache.built().map_or(0, |built| built.hnsw.tombstones()))
    }

    /// Returns the size of the vectors that were copied, and whose originals HNSW graphs still keep.
    pub(crate) fn unadopted_vector_bytes(&self) -> u64 {
        self.bytes_of_vectors(|space| space.cache.unadopted_copies())
    }

    pub(crate) fn relocate_vectors(&mut self, relocator: &mut Relocator) {
        let before = self.clone();
        let spaces: Vec<_> = before.vector_spaces().collect();
        relocator.each(2 * spaces.len(), |relocator, at| match spaces[at / 2] {
            (position, dimension, space) if at % 2 == 0 => {
                let ids_from = |first| space.vectors.range(first as u64..).map(|(id, _)| *id as usize);
                relocator.each_key(ids_from, |relocator, id| {
                    let id = id as u64;
                    if let Some(copy) = self.relocated_vector(position, id, &space.vectors[&id], relocator) {
                        space.cache.record_copy(id, &copy);
                        self.vectors.all_mut()[position].spaces[&dimension].vectors.insert(id, copy);
                    }
                });
            }
            (.., space) => {
                if let Some(built) = space.cache.built().filter(|_| !relocator.is_moving()) {
                    built.hnsw.count_tombstones(relocator);
                }
            }
        });
    }

    /// Returns the vector that an index should use instead, and makes the property share it if it can.
    fn relocated_vector(
        &mut self,
        position: usize,
        id: u64,
        vector: &Vector,
        relocator: &mut Relocator,
    ) -> Option<Vector> {
        let index = &self.vectors.all()[position];
        let properties = match index.entity {
            EntityKind::Node(_) => &mut self.node_properties,
            EntityKind::Relationship(_) => &mut self.relationship_properties,
        };
        let ValueRef::FloatList(list @ FloatList::Single(numbers)) = properties.get(id, index.key) else {
            let should_move = relocator.should_move(vector.allocation());
            return should_move.then(|| vector.with_numbers(vector.numbers().into()));
        };
        // A census has counted it with the properties.
        if !relocator.is_moving() {
            relocator.skip();
            return None;
        }
        if !std::ptr::eq(&**numbers, vector.numbers()) {
            // Another index has moved it, or it was overwritten with the same numbers.
            return Some(vector.with_numbers(Arc::clone(numbers)));
        }
        if !relocator.should_move(vector.allocation()) {
            return None;
        }
        // Storing a list packs it into a new allocation.
        let value = list.to_value();
        properties.insert(id, [(index.key, value)].into_iter());
        self.relocated_vector(position, id, vector, relocator)
    }
}
