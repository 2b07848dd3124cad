//! Creates and drops indexes and constraints, and updates the entries of indexes when the graph changes.

use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::sync::Arc;

use smallvec::SmallVec;

use super::draft::{constraint_fact, index_fact};
use super::index_size::entry_bytes;
use super::size::property_bytes;
use crate::index::schema_catalog::Numbers;
use crate::index::{IndexKey, index_keys};
use crate::store::properties::PropertyStore;
use crate::store::record::{Labels, Properties, PropertyList};
use crate::store::sorted_set::SortedSet;
use crate::{
    ApplyError, ConstraintDefinition, ConstraintKind, EntityKind, Graph, IndexDefinition, IndexId, LabelId,
    TypeId,
};

/// A replay needs the memory of removed index entries again, so their size counts as updates.
pub(super) const FREED_BYTES_PER_UPDATE: u64 = 16;

/// An index entry without its entity: the number of the index, and the key.
pub(crate) type IndexEntryKey = (u32, IndexKey);
/// One entity's entries, usually one or two.
type IndexEntryKeys = SmallVec<IndexEntryKey, 2>;

/// A superset of some keys of unique indexes.
#[derive(Clone, Default)]
pub(crate) struct UniqueKeys(SortedSet<u64, 64>);

impl UniqueKeys {
    fn hash(entry: &IndexEntryKey) -> u64 {
        BuildHasherDefault::<DefaultHasher>::new().hash_one(entry)
    }

    fn insert(&mut self, entry: &IndexEntryKey) {
        let hash = Self::hash(entry);
        if !self.has_hash(hash) {
            self.0.insert(hash);
        }
    }

    fn contains(&self, entry: &IndexEntryKey) -> bool {
        self.0.last().is_some() && self.has_hash(Self::hash(entry))
    }

    fn has_hash(&self, hash: u64) -> bool {
        self.0.after(|other| *other < hash).next() == Some(&hash)
    }
}

/// Returns the work of changing one entry. A text has a trigram or a term for every few bytes.
fn updates_for(index: &IndexDefinition, key: &IndexKey) -> u64 {
    let text = key.last().filter(|_| index.kind.has_terms());
    1 + text.map_or(0, |text| property_bytes(&text.0) / 2)
}

impl Graph {
    fn check_name(&self, name: &Arc<str>) -> Result<(), ApplyError> {
        let is_taken = self.indexes.named(name).is_some() || self.constraints.named(name).is_some();
        if is_taken { Err(ApplyError::NameTaken(Arc::clone(name))) } else { Ok(()) }
    }

    pub(crate) fn create_index(
        &mut self,
        definition: &IndexDefinition,
        constraint: Option<&ConstraintDefinition>,
    ) -> Result<(), ApplyError> {
        self.check_name(&definition.name)?;
        if definition.keys.is_empty() || !(self.next_index..u32::MAX).contains(&definition.id.0) {
            return Err(ApplyError::Inconsistent(format!(
                "index `{}` has no keys, or an id that is used or too large",
                definition.name
            )));
        }
        // Node and relationship ids overlap, so one index cannot hold both.
        let is_node = |entity| matches!(entity, EntityKind::Node(_));
        if definition.entities().any(|entity| is_node(entity) != is_node(definition.entity)) {
            return Err(ApplyError::Inconsistent(format!(
                "index `{}` covers both nodes and relationships",
                definition.name
            )));
        }
        definition.keys.iter().try_for_each(|key| self.check_key(*key))?;
        if constraint.map(|constraint| &constraint.name) != definition.owner.as_ref() {
            return Err(ApplyError::Inconsistent(format!(
                "index `{}` and its owner disagree",
                definition.name
            )));
        }
        definition.entities().try_for_each(|entity| self.check_entity_kind(entity))?;
        self.populate(Some(definition), constraint)?;
        self.track_schema(index_fact(definition), true);
        self.next_index = definition.id.0 + 1;
        Ok(())
    }

    pub(crate) fn create_constraint(
        &mut self,
        constraint: &ConstraintDefinition,
        index: Option<&IndexDefinition>,
    ) -> Result<(), ApplyError> {
        self.check_name(&constraint.name)?;
        let is_consistent = constraint.kind.has_index() == index.is_some()
            && constraint.index == index.map(|index| index.id)
            && !constraint.keys.is_empty();
        if !is_consistent {
            let name = &constraint.name;
            return Err(ApplyError::Inconsistent(format!("constraint `{name}` and its index disagree")));
        }
        constraint.keys.iter().try_for_each(|key| self.check_key(*key))?;
        self.check_entity_kind(constraint.entity)?;
        match index {
            Some(index) => self.create_index(index, Some(constraint))?,
            None => self.populate(None, Some(constraint))?,
        }
        self.constraints.insert(self.constraints.next_number(), constraint.clone());
        self.property_constraints += u32::from(constraint.kind != ConstraintKind::Unique);
        self.track_schema(constraint_fact(constraint), true);
        Ok(())
    }

    fn check_entity_kind(&self, entity: EntityKind) -> Result<(), ApplyError> {
        self.members(entity)
            .map(drop)
            .ok_or_else(|| ApplyError::Inconsistent(format!("{entity:?} is unknown")))
    }

    pub(crate) fn drop_index(&mut self, name: &Arc<str>) -> Result<(), ApplyError> {
        let index = self.index_named(name).ok_or_else(|| ApplyError::NameUnknown(Arc::clone(name)))?;
        if let Some(owner) = &index.owner {
            return Err(ApplyError::IndexOwned { index: Arc::clone(name), constraint: Arc::clone(owner) });
        }
        self.remove_index(index.id);
        Ok(())
    }

    fn remove_index(&mut self, id: IndexId) {
        self.updates += self.estimate_bytes(id) / FREED_BYTES_PER_UPDATE;
        self.vectors.remove(id);
        self.builds.populating.remove(&id.0);
        if let Some(index) = self.indexes.remove(id.0) {
            self.track_schema(index_fact(&index.definition), false);
        }
    }

    /// Updates the fingerprints and the schema epoch after an index or constraint was created or dropped.
    fn track_schema(&mut self, fact: u128, is_present: bool) {
        self.track_fact(fact, is_present);
        let change = if is_present { u128::wrapping_add } else { u128::wrapping_sub };
        self.schema_fingerprint = change(self.schema_fingerprint, fact);
        self.schema_epoch += 1;
    }

    pub(crate) fn drop_constraint(&mut self, name: &Arc<str>) -> Result<(), ApplyError> {
        let number = self.constraints.number_of(name);
        let Some(constraint) = number.and_then(|number| self.constraints.remove(number)) else {
            return Err(ApplyError::NameUnknown(Arc::clone(name)));
        };
        self.property_constraints -= u32::from(constraint.kind != ConstraintKind::Unique);
        self.track_schema(constraint_fact(&constraint), false);
        if let Some(index) = constraint.index {
            self.remove_index(index);
        }
        Ok(())
    }

    /// Returns all index entries of a node with these labels and properties.
    pub(crate) fn index_entries(&self, labels: &Labels, properties: &Properties) -> IndexEntryKeys {
        self.entries_in(&self.indexes_of(labels), properties)
    }

    /// Returns the entries of a node in the indexes that cover it through `label`, and through none of its other labels.
    pub(crate) fn entries_of_label(&self, labels: &Labels, label: LabelId, id: u64) -> IndexEntryKeys {
        let mut indexes = self.indexes.covering(std::iter::once(EntityKind::Node(label)));
        let is_other =
            |entity| matches!(entity, EntityKind::Node(other) if other != label && labels.contains(other));
        indexes.retain(|number| {
            self.indexes.get(*number).is_some_and(|index| !index.definition.entities().any(is_other))
        });
        self.entries_in(&indexes, &self.indexed_properties(&indexes, &self.node_properties, id))
    }

    /// Returns the properties of an entity that these indexes use. Reading the others could unpack large lists.
    pub(crate) fn indexed_properties(
        &self,
        indexes: &Numbers,
        store: &PropertyStore,
        id: u64,
    ) -> PropertyList {
        let indexes = indexes.iter().filter_map(|number| self.indexes.get(*number));
        indexes.flat_map(|index| store.select_keys(id, &index.definition.keys)).collect()
    }

    pub(crate) fn relationship_entries(&self, type_id: TypeId, properties: &Properties) -> IndexEntryKeys {
        let indexes = self.indexes.covering(std::iter::once(EntityKind::Relationship(type_id)));
        self.entries_in(&indexes, properties)
    }

    pub(crate) fn indexes_of(&self, labels: &Labels) -> Numbers {
        self.indexes.covering_node(labels)
    }

    pub(crate) fn entries_in(&self, indexes: &Numbers, properties: &Properties) -> IndexEntryKeys {
        self.entries_by(indexes, |definition| index_keys(definition, properties))
    }

    /// Returns an entry for each key that `keys_of` returns for these indexes, unless the index is populating.
    pub(crate) fn entries_by(
        &self,
        indexes: &Numbers,
        keys_of: impl Fn(&IndexDefinition) -> SmallVec<IndexKey, 1>,
    ) -> IndexEntryKeys {
        let mut entries = IndexEntryKeys::new();
        for number in indexes.iter().filter(|number| !self.is_populating(IndexId(**number))) {
            let Some(index) = self.indexes.get(*number) else { continue };
            entries.extend(keys_of(&index.definition).into_iter().map(|key| (*number, key)));
        }
        entries
    }

    pub(crate) fn check_unique(&self, entries: &[IndexEntryKey], id: u64) -> Result<(), ApplyError> {
        for entry @ (number, key) in entries {
            if self.reserved_keys.contains(entry) {
                return Err(ApplyError::Inconsistent(format!("a key of index {number} is reserved")));
            }
            if let Some(index) = self.indexes.get(*number)
                && let Some(constraint) = &index.definition.owner
                && let Some(existing) = index.find(key)
                && existing != id
            {
                let constraint = Arc::clone(constraint);
                return Err(ApplyError::UniquenessViolated { constraint, existing, rejected: id });
            }
        }
        Ok(())
    }

    pub(crate) fn insert_entries(&mut self, entries: IndexEntryKeys, id: u64) {
        for (number, key) in entries {
            if let Some(index) = self.indexes.get_mut(number) {
                self.updates += updates_for(&index.definition, &key);
                index.insert(key, id);
            }
        }
    }

    pub(crate) fn remove_entries(&mut self, entries: IndexEntryKeys, id: u64) {
        for entry in entries {
            if let Some(index) = self.indexes.get_mut(entry.0) {
                if index.definition.owner.is_some() {
                    self.removed_keys.insert(&entry);
                }
                let freed = entry_bytes(&index.definition) / FREED_BYTES_PER_UPDATE;
                self.updates += updates_for(&index.definition, &entry.1).max(freed);
                index.remove(entry.1, id);
            }
        }
    }
}
