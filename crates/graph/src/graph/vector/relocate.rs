//! Defragments the vectors of indexes (decision 0918).
//!
//! A property, its indexes and their HNSW graphs may share one vector. An HNSW graph switches to the copy with its
//! builder's next step, and the others at once.

use std::sync::Arc;

use super::entries::{VectorIndex, VectorSpace};
use crate::store::heap_size::Allocation;
use crate::store::relocate::Relocator;
use crate::{FloatList, Graph, ValueRef};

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
        let spaces: Vec<_> =
            self.vector_spaces().map(|(position, _, space)| (position, space.clone())).collect();
        relocator.each(spaces.len(), |relocator, at| {
            let (position, space) = &spaces[at];
            let ids_from = |first| space.vectors.range(first as u64..).map(|(id, _)| *id as usize);
            relocator.each(2, |relocator, part| {
                if part == 0 {
                    relocator.each_key(ids_from, |relocator, id| {
                        self.relocate_vector(*position, id as u64, relocator)
                    });
                } else if let Some(built) = space.cache.built().filter(|_| !relocator.is_moving()) {
                    built.hnsw.count_tombstones(relocator);
                }
            });
        });
    }

    /// Visits an entity's vector in one index. Of the indexes that share it, the first moves it for all.
    fn relocate_vector(&mut self, position: usize, id: u64, relocator: &mut Relocator) {
        let index = &self.vectors.all()[position];
        let Some(vector) = index.stored(id).cloned() else { return };
        let (entity, key) = (index.entity, index.key);
        let is_owner = |index: &VectorIndex| index.stored(id).is_some_and(|own| own.shares_with(&vector));
        let is_property = matches!(
            self.properties_of(entity).get(id, key),
            ValueRef::FloatList(FloatList::Single(numbers)) if Arc::ptr_eq(numbers, vector.allocation())
        );
        // A census has counted a property already.
        if is_property && !relocator.is_moving() || self.vectors.all()[..position].iter().any(is_owner) {
            return relocator.skip();
        }
        if !relocator.should_move(Allocation::of_std(vector.allocation())) {
            return;
        }
        let copy = vector.copy();
        self.properties_of(entity).share_numbers(id, key, copy.allocation());
        for index in self.vectors.all_mut().iter_mut().filter(|index| is_owner(index)) {
            let space = &mut index.spaces[&copy.numbers().len()];
            space.cache.record_copy(id, &copy);
            space.vectors.insert(id, copy.clone());
        }
    }
}
