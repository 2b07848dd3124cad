//! Creates and drops indexes and constraints, and updates the entries of indexes when the graph changes.

use std::sync::Arc;

use crate::compare::Equivalent;
use crate::covering::Numbers;
use crate::draft::{constraint_fact, index_fact};
use crate::fulltext;
use crate::index::{Index, IndexKey};
use crate::record::{Labels, Properties};
use crate::{
    ApplyError, ConstraintDefinition, ConstraintKind, EntityKind, Graph, IndexDefinition, IndexId, IndexKind,
    KeyId, TypeId,
};

/// Returns the values of all `keys`, or None if a property is missing. NaN is equal to nothing, but is
/// included, because a lookup for entities that have the property must find it.
fn whole_key(keys: &[KeyId], properties: &Properties) -> Option<IndexKey> {
    let list = properties.as_ref()?;
    keys.iter()
        .map(|key| list.iter().find(|(k, _)| k == key).map(|(_, value)| Equivalent(value.clone())))
        .collect()
}

/// Returns the keys under which an index stores an entity with these properties. The index must cover the
/// entity.
pub(crate) fn index_keys(definition: &IndexDefinition, properties: &Properties) -> Vec<IndexKey> {
    match &definition.kind {
        IndexKind::Range | IndexKind::Text | IndexKind::Point => {
            whole_key(&definition.keys, properties).into_iter().collect()
        }
        IndexKind::Fulltext { analyzer, .. } => fulltext::index_keys(analyzer, &definition.keys, properties),
        IndexKind::Vector { .. } => Vec::new(),
    }
}

fn covers_node(definition: &IndexDefinition, labels: &Labels) -> bool {
    definition.entities().any(|entity| matches!(entity, EntityKind::Node(label) if labels.contains(label)))
}

/// An index entry without its entity: the number of the index, and the key.
pub(crate) type IndexEntryKey = (u32, IndexKey);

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
        if definition.keys.is_empty() || definition.id.0 < self.next_index {
            return Err(ApplyError::Inconsistent(format!(
                "index `{}` has no keys, or a used id",
                definition.name
            )));
        }
        // Node ids and relationship ids both start at 0, so one index could not tell nodes from
        // relationships.
        let is_node = |entity| matches!(entity, EntityKind::Node(_));
        if definition.entities().any(|entity| is_node(entity) != is_node(definition.entity)) {
            return Err(ApplyError::Inconsistent(format!(
                "index `{}` is about nodes and relationships",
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
        let index = self.build_index(definition, constraint)?;
        self.indexes.insert(definition.id.0, index);
        self.add_vector_index(definition);
        self.note_schema(index_fact(definition), true);
        self.next_index = definition.id.0 + 1;
        Ok(())
    }

    pub(crate) fn create_constraint(
        &mut self,
        constraint: &ConstraintDefinition,
        index: Option<&IndexDefinition>,
    ) -> Result<(), ApplyError> {
        self.check_name(&constraint.name)?;
        let fits = constraint.kind.has_index() == index.is_some()
            && constraint.index == index.map(|index| index.id)
            && !constraint.keys.is_empty();
        if !fits {
            let name = &constraint.name;
            return Err(ApplyError::Inconsistent(format!("constraint `{name}` and its index disagree")));
        }
        constraint.keys.iter().try_for_each(|key| self.check_key(*key))?;
        self.check_rule(constraint)?;
        if let Some(index) = index {
            self.create_index(index, Some(constraint))?;
        }
        self.constraints.insert(self.constraints.next_number(), constraint.clone());
        self.rules += u32::from(constraint.kind != ConstraintKind::Unique);
        self.note_schema(constraint_fact(constraint), true);
        Ok(())
    }

    /// Builds an index from a scan of the graph. If the index belongs to a constraint, a second entity with
    /// the same key is an error.
    fn build_index(
        &self,
        definition: &IndexDefinition,
        constraint: Option<&ConstraintDefinition>,
    ) -> Result<Index, ApplyError> {
        let mut index = Index::new(definition.clone());
        let mut seen = std::collections::BTreeSet::new();
        let is_shared = definition.entities().nth(1).is_some();
        let mut add = |properties: &Properties, id: u64| {
            if is_shared && !seen.insert(id) {
                return Ok(()); // The entity has several of the labels and was added before.
            }
            for key in index_keys(definition, properties) {
                if let (Some(constraint), Some(existing)) = (constraint, index.find(&key)) {
                    let constraint = Arc::clone(&constraint.name);
                    return Err(ApplyError::UniquenessViolated { constraint, existing, refused: id });
                }
                index.insert(key, id);
            }
            Ok(())
        };
        let mut result = Ok(());
        for entity in definition.entities() {
            match entity {
                EntityKind::Node(label) => {
                    let Some(set) = self.by_label.get(usize::from(label.0)) else {
                        return Err(ApplyError::Inconsistent(format!("label {} is unknown", label.0)));
                    };
                    set.scan(0, usize::MAX, |id| {
                        if let (true, Some(node)) = (result.is_ok(), self.nodes.get(id)) {
                            result = add(&node.properties, id);
                        }
                    });
                }
                EntityKind::Relationship(type_id) => {
                    let Some(set) = self.by_type.get(usize::from(type_id.0)) else {
                        return Err(ApplyError::Inconsistent(format!("type {} is unknown", type_id.0)));
                    };
                    set.scan(0, usize::MAX, |id| {
                        if let (true, Some(list)) = (result.is_ok(), self.relationship_properties.get(id)) {
                            result = add(list, id);
                        }
                    });
                }
            }
        }
        result.map(|()| index)
    }

    pub(crate) fn drop_index(&mut self, name: &Arc<str>) -> Result<(), ApplyError> {
        let Some(index) = self.index_named(name) else {
            return Err(ApplyError::NameUnknown(Arc::clone(name)));
        };
        if let Some(owner) = &index.owner {
            return Err(ApplyError::IndexOwned { index: Arc::clone(name), constraint: Arc::clone(owner) });
        }
        let id = index.id;
        self.forget_index(id);
        Ok(())
    }

    fn forget_index(&mut self, id: IndexId) {
        self.vectors.remove(id);
        if let Some(index) = self.indexes.remove(id.0) {
            self.note_schema(index_fact(&index.definition), false);
        }
    }

    /// Updates the fingerprints and the schema epoch after an index or constraint was created or dropped.
    fn note_schema(&mut self, fact: u128, is_there: bool) {
        self.note(fact, is_there);
        let change = if is_there { u128::wrapping_add } else { u128::wrapping_sub };
        self.schema_fingerprint = change(self.schema_fingerprint, fact);
        self.schema_epoch += 1;
    }

    pub(crate) fn drop_constraint(&mut self, name: &Arc<str>) -> Result<(), ApplyError> {
        let number = self.constraints.number_of(name);
        let Some(constraint) = number.and_then(|number| self.constraints.remove(number)) else {
            return Err(ApplyError::NameUnknown(Arc::clone(name)));
        };
        self.rules -= u32::from(constraint.kind != ConstraintKind::Unique);
        self.note_schema(constraint_fact(&constraint), false);
        if let Some(index) = constraint.index {
            self.forget_index(index);
        }
        Ok(())
    }

    /// Returns all index entries of a node with these labels and properties. With `touched`, returns only
    /// those of indexes on that property key.
    pub(crate) fn index_entries(
        &self,
        labels: &Labels,
        properties: &Properties,
        touched: Option<KeyId>,
    ) -> Vec<IndexEntryKey> {
        self.entries_in(&self.indexes_of(labels), properties, touched)
    }

    /// Returns the entries of a node in those indexes that cover it with the labels `with`, but not with the
    /// labels `without`.
    pub(crate) fn entries_between(
        &self,
        with: &Labels,
        without: &Labels,
        properties: &Properties,
    ) -> Vec<IndexEntryKey> {
        let mut indexes = self.indexes_of(with);
        let is_new = |index: &Index| !covers_node(&index.definition, without);
        indexes.retain(|number| self.indexes.get(*number).is_some_and(is_new));
        self.entries_in(&indexes, properties, None)
    }

    pub(crate) fn relationship_entries(
        &self,
        type_id: TypeId,
        properties: &Properties,
        touched: Option<KeyId>,
    ) -> Vec<IndexEntryKey> {
        let indexes = self.indexes.about(std::iter::once(EntityKind::Relationship(type_id)));
        self.entries_in(&indexes, properties, touched)
    }

    fn indexes_of(&self, labels: &Labels) -> Numbers {
        self.indexes.about(labels.as_slice().iter().map(|label| EntityKind::Node(*label)))
    }

    fn entries_in(
        &self,
        indexes: &Numbers,
        properties: &Properties,
        touched: Option<KeyId>,
    ) -> Vec<IndexEntryKey> {
        let mut entries = Vec::new();
        for number in indexes {
            let Some(index) = self.indexes.get(*number) else { continue };
            let definition = &index.definition;
            if touched.is_none_or(|key| definition.keys.contains(&key)) {
                entries.extend(index_keys(definition, properties).into_iter().map(|key| (*number, key)));
            }
        }
        entries
    }

    pub(crate) fn check_unique(&self, entries: &[IndexEntryKey], id: u64) -> Result<(), ApplyError> {
        for (number, key) in entries {
            if let Some(index) = self.indexes.get(*number)
                && let Some(constraint) = &index.definition.owner
                && let Some(existing) = index.find(key)
                && existing != id
            {
                let constraint = Arc::clone(constraint);
                return Err(ApplyError::UniquenessViolated { constraint, existing, refused: id });
            }
        }
        Ok(())
    }

    pub(crate) fn insert_entries(&mut self, entries: Vec<IndexEntryKey>, id: u64) {
        for (number, key) in entries {
            if let Some(index) = self.indexes.get_mut(number) {
                index.insert(key, id);
            }
        }
    }

    pub(crate) fn remove_entries(&mut self, entries: Vec<IndexEntryKey>, id: u64) {
        for (number, key) in entries {
            if let Some(index) = self.indexes.get_mut(number) {
                index.remove(key, id);
            }
        }
    }
}
