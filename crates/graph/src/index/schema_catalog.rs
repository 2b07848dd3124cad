//! A collection for the indexes, or for the constraints, of a graph. It finds them by number, by name, and by
//! the label or relationship type that they cover.
//!
//! All versions of a graph share the collection. The cost of a transaction therefore does not grow with the
//! number of indexes: it reads only those that cover the labels it touches, and copies only those that it
//! changes.

use std::sync::Arc;

use imbl::OrdMap;
use smallvec::SmallVec;

use super::Index;
use crate::store::record::Labels;
use crate::store::relocate::{Relocate, Relocator};
use crate::{ConstraintDefinition, EntityKind};

/// Implemented by indexes and by constraints.
pub(crate) trait SchemaObject: Clone {
    fn name(&self) -> &Arc<str>;
    /// Returns every label or relationship type that it covers.
    fn entities(&self) -> SmallVec<EntityKind, 1>;
    fn has_terms(&self) -> bool {
        false
    }
}

impl SchemaObject for Index {
    fn name(&self) -> &Arc<str> {
        &self.definition.name
    }

    fn entities(&self) -> SmallVec<EntityKind, 1> {
        self.definition.entities().collect()
    }

    fn has_terms(&self) -> bool {
        self.definition.kind.has_terms()
    }
}

impl SchemaObject for ConstraintDefinition {
    fn name(&self) -> &Arc<str> {
        &self.name
    }

    fn entities(&self) -> SmallVec<EntityKind, 1> {
        [self.entity].into_iter().collect()
    }
}

/// The numbers of some indexes or constraints, in ascending order.
pub(crate) type Numbers = SmallVec<u32, 4>;

/// All indexes, or all constraints, of a graph, in the order of their numbers.
#[derive(Clone)]
pub(crate) struct SchemaCatalog<T> {
    by_number: OrdMap<u32, Arc<T>>,
    by_name: OrdMap<Arc<str>, u32>,
    by_entity: OrdMap<EntityKind, Numbers>,
    with_terms_count: u32,
}

impl<T> Default for SchemaCatalog<T> {
    fn default() -> Self {
        Self {
            by_number: OrdMap::new(),
            by_name: OrdMap::new(),
            by_entity: OrdMap::new(),
            with_terms_count: 0,
        }
    }
}

impl<T: SchemaObject> SchemaCatalog<T> {
    pub fn iter(&self) -> impl Iterator<Item = &T> + '_ {
        self.by_number.values().map(|entry| &**entry)
    }

    /// Returns whether any index splits text into terms or trigrams.
    pub fn has_terms(&self) -> bool {
        self.with_terms_count > 0
    }

    pub fn get(&self, number: u32) -> Option<&T> {
        self.by_number.get(&number).map(|entry| &**entry)
    }

    pub fn get_mut(&mut self, number: u32) -> Option<&mut T> {
        self.by_number.get_mut(&number).map(Arc::make_mut)
    }

    pub fn number_of(&self, name: &str) -> Option<u32> {
        self.by_name.get(name).copied()
    }

    pub fn named(&self, name: &str) -> Option<&T> {
        self.get(self.number_of(name)?)
    }

    /// Returns a number above all that are in use.
    pub fn next_number(&self) -> u32 {
        self.by_number.get_max().map_or(0, |(number, _)| number + 1)
    }

    /// Returns the sorted, distinct numbers of the objects that cover any of these labels or types.
    pub fn covering(&self, entities: impl Iterator<Item = EntityKind>) -> Numbers {
        let mut found = Numbers::new();
        if self.by_number.is_empty() {
            return found;
        }
        for numbers in entities.filter_map(|entity| self.by_entity.get(&entity)) {
            found.extend(numbers);
        }
        found.sort_unstable();
        found.dedup();
        found
    }

    /// Like `covering`, for a node. The time does not grow with its labels, which may be thousands.
    pub fn covering_node(&self, labels: &Labels) -> Numbers {
        if labels.as_slice().len() <= self.by_entity.len() + 1 {
            return self.covering(labels.as_slice().iter().map(|label| EntityKind::Node(*label)));
        }
        let has = |entity: &EntityKind| matches!(entity, EntityKind::Node(label) if labels.contains(*label));
        self.covering(self.by_entity.keys().copied().filter(has))
    }

    /// Adds an index or a constraint. `number` must be above all that are in use, which keeps the lists in
    /// `by_entity` in ascending order.
    pub fn insert(&mut self, number: u32, entry: T) {
        for entity in entry.entities() {
            let numbers = self.by_entity.entry(entity).or_default();
            if numbers.last() != Some(&number) {
                numbers.push(number);
            }
        }
        self.by_name.insert(Arc::clone(entry.name()), number);
        self.with_terms_count += u32::from(entry.has_terms());
        self.by_number.insert(number, Arc::new(entry));
    }

    pub fn remove(&mut self, number: u32) -> Option<Arc<T>> {
        let entry = self.by_number.remove(&number)?;
        self.by_name.remove(entry.name());
        self.with_terms_count -= u32::from(entry.has_terms());
        for entity in entry.entities() {
            if let Some(numbers) = self.by_entity.get_mut(&entity) {
                numbers.retain(|other| *other != number);
                if numbers.is_empty() {
                    self.by_entity.remove(&entity);
                }
            }
        }
        Some(entry)
    }
}

impl Relocate for SchemaCatalog<Index> {
    fn relocated(&self, relocator: &mut Relocator) -> Option<Self> {
        let (indexes, mut copy): (Vec<_>, _) = (self.by_number.iter().collect(), None);
        relocator.may_forward = false;
        relocator.each(indexes.len(), |relocator, at| {
            let (number, index) = indexes[at];
            if let Some(moved) = index.relocated(relocator) {
                copy.get_or_insert_with(|| self.clone()).by_number.insert(*number, moved);
            }
        });
        copy
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::LabelId;

    #[derive(Clone, Debug, PartialEq)]
    struct TestObject(Arc<str>, Vec<u16>);

    impl SchemaObject for TestObject {
        fn name(&self) -> &Arc<str> {
            &self.0
        }

        fn entities(&self) -> SmallVec<EntityKind, 1> {
            self.1.iter().map(|label| EntityKind::Node(LabelId(*label))).collect()
        }
    }

    #[test]
    fn lookup_by_name_and_label_reflects_removals() {
        let covering = |all: &SchemaCatalog<TestObject>, labels: &[u16]| {
            all.covering(labels.iter().map(|label| EntityKind::Node(LabelId(*label)))).to_vec()
        };
        let mut all = SchemaCatalog::default();
        for (number, labels) in [vec![1], vec![1, 2, 1], vec![3]].into_iter().enumerate() {
            all.insert(all.next_number(), TestObject(number.to_string().into(), labels));
        }
        let before = all.clone();
        assert_eq!(
            (covering(&all, &[2, 1]), covering(&all, &[3]), covering(&all, &[4])),
            (vec![0, 1], vec![2], vec![])
        );
        assert_eq!(all.named("1").map(|entry| entry.1.len()), Some(3));
        assert!(all.remove(1).is_some() && all.remove(1).is_none() && all.named("1").is_none());
        assert_eq!((covering(&all, &[2, 1]), covering(&all, &[2]), all.next_number()), (vec![0], vec![], 3));
        assert_eq!(covering(&before, &[2]), [1], "older versions are unchanged");
    }
}
