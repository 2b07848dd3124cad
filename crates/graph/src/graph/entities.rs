//! Applies the effects that create, change and delete nodes and relationships. `draft.rs` states the rules that
//! all effects follow.

use smallvec::SmallVec;

use super::draft::{label_fact, property_fact, relationship_fact};
use super::size::VALUE_BYTES;
use crate::fingerprint::{Fact, FactHasher};
use crate::index::index_keys_with;
use crate::index::schema_catalog::Numbers;
use crate::limits::IDS_MAX;
use crate::store::properties::PropertyStore;
use crate::store::record::{Labels, NodeRecord, Properties, PropertyList};
use crate::value::interned;
use crate::{
    Adjacent, ApplyError, Direction, EntityKind, Graph, KeyId, LabelId, NodeId, RelationshipEnds,
    RelationshipId, TypeId, Value,
};

pub(super) const DIRECTIONS: [Direction; 2] = [Direction::Outgoing, Direction::Incoming];

impl Graph {
    pub(crate) fn create_node(
        &mut self,
        id: NodeId,
        labels: &[LabelId],
        properties: &[(KeyId, Value)],
    ) -> Result<(), ApplyError> {
        self.check_unused_node(id)?;
        self.check_labels(id, labels)?;
        let mut properties = self.check_properties(properties)?;
        let labels = Labels::from_sorted(labels);
        let entries = self.index_entries(&labels, &properties);
        self.check_unique(&entries, id.0)?;
        for label in labels.as_slice() {
            self.by_label[usize::from(label.0)].insert(id.0);
            self.track_label(id, *label, true);
        }
        self.insert_entries(entries, id.0);
        self.track_new_properties(Fact::NodeProperty, id.0, &properties);
        self.track_fact(FactHasher::new(Fact::Node).word(id.0).finish(), true);
        self.all_nodes.insert(id.0);
        self.nodes.set(id.0, NodeRecord { labels });
        self.node_properties.insert(id.0, properties.drain(..));
        self.next_node = self.next_node.max(id.0 + 1);
        Ok(())
    }

    pub(crate) fn delete_node(&mut self, id: NodeId) -> Result<(), ApplyError> {
        let node = self.node(id).ok_or(ApplyError::NodeMissing(id))?;
        if self.adjacency.iter().any(|adj| adj.degree(id, None) > 0) {
            return Err(ApplyError::NodeHasRelationships(id));
        }
        let labels = node.labels.clone();
        self.remove_properties(Fact::NodeProperty, &self.indexes_of(&labels), id.0);
        for label in labels.as_slice() {
            self.by_label[usize::from(label.0)].remove(id.0);
            self.track_label(id, *label, false);
        }
        self.track_fact(FactHasher::new(Fact::Node).word(id.0).finish(), false);
        self.all_nodes.remove(id.0);
        self.nodes.delete(id.0);
        Ok(())
    }

    pub(crate) fn create_relationship(
        &mut self,
        id: RelationshipId,
        ends: RelationshipEnds,
        properties: &[(KeyId, Value)],
    ) -> Result<(), ApplyError> {
        self.check_unused_relationship(id)?;
        self.check_type(ends.type_id)?;
        for node in [ends.start, ends.end] {
            if !self.node_exists(node) {
                return Err(ApplyError::NodeMissing(node));
            }
        }
        if !properties.is_empty() {
            let mut properties = self.check_properties(properties)?;
            let entries = self.relationship_entries(ends.type_id, &properties);
            self.check_unique(&entries, id.0)?;
            self.insert_entries(entries, id.0);
            self.track_new_properties(Fact::RelationshipProperty, id.0, &properties);
            self.relationship_properties.insert(id.0, properties.drain(..));
        }
        self.relationships.insert(id.0, ends);
        let ((at_start, at_end), [outgoing, incoming]) = (adjacents(id, ends), &mut self.adjacency);
        outgoing.insert(ends.start, ends.type_id, at_start);
        incoming.insert(ends.end, ends.type_id, at_end);
        self.count_relationship(id, ends, true);
        self.next_relationship = self.next_relationship.max(id.0 + 1);
        Ok(())
    }

    pub(crate) fn delete_relationship(&mut self, id: RelationshipId) -> Result<(), ApplyError> {
        let ends = self.relationship(id).ok_or(ApplyError::RelationshipMissing(id))?;
        let indexes = self.indexes.covering(std::iter::once(EntityKind::Relationship(ends.type_id)));
        self.remove_properties(Fact::RelationshipProperty, &indexes, id.0);
        self.relationships.delete(id.0);
        let ((at_start, at_end), [outgoing, incoming]) = (adjacents(id, ends), &mut self.adjacency);
        let removed_out = outgoing.remove(ends.start, ends.type_id, at_start);
        let removed_in = incoming.remove(ends.end, ends.type_id, at_end);
        assert!(
            removed_out && removed_in,
            "relationship {} has a record but is missing from an adjacency list",
            id.0
        );
        self.count_relationship(id, ends, false);
        Ok(())
    }

    /// Updates bitmaps, counts and the fingerprint after a relationship was created or deleted.
    fn count_relationship(&mut self, id: RelationshipId, ends: RelationshipEnds, is_present: bool) {
        let by_type = &mut self.by_type[usize::from(ends.type_id.0)];
        if is_present {
            self.all_relationships.insert(id.0);
            by_type.insert(id.0);
        } else {
            self.all_relationships.remove(id.0);
            by_type.remove(id.0);
        }
        self.track_fact(relationship_fact(id, ends), is_present);
        for (node, direction) in [(ends.start, Direction::Outgoing), (ends.end, Direction::Incoming)] {
            for label in self.nodes.get(node.0).map_or(&[][..], |node| node.labels.as_slice()) {
                self.pattern_counts.add(*label, direction, ends.type_id, if is_present { 1 } else { -1 });
            }
        }
    }

    pub(crate) fn set_node_property(
        &mut self,
        id: NodeId,
        key: KeyId,
        value: &Value,
    ) -> Result<(), ApplyError> {
        let node = self.node(id).ok_or(ApplyError::NodeMissing(id))?;
        self.set_property(Fact::NodeProperty, self.indexes_of(&node.labels), id.0, key, value)
    }

    pub(crate) fn set_relationship_property(
        &mut self,
        id: RelationshipId,
        key: KeyId,
        value: &Value,
    ) -> Result<(), ApplyError> {
        let ends = self.relationship(id).ok_or(ApplyError::RelationshipMissing(id))?;
        let indexes = self.indexes.covering(std::iter::once(EntityKind::Relationship(ends.type_id)));
        self.set_property(Fact::RelationshipProperty, indexes, id.0, key, value)
    }

    /// Sets or removes a property of an entity that exists and is covered by these indexes.
    fn set_property(
        &mut self,
        fact: Fact,
        mut indexes: Numbers,
        id: u64,
        key: KeyId,
        value: &Value,
    ) -> Result<(), ApplyError> {
        self.check_key(key)?;
        let value = interned::intern(value);
        indexes.retain(|number| {
            self.indexes.get(*number).is_some_and(|index| index.definition.keys.contains(&key))
        });
        if !indexes.is_empty() {
            let entries_with_key = |properties: &Properties| {
                self.entries_by(&indexes, |definition| index_keys_with(definition, properties, key))
            };
            let mut properties = self.indexed_properties(&indexes, self.store(fact), id);
            let removed = entries_with_key(&properties);
            properties.retain(|(existing, _)| *existing != key);
            properties.extend((!value.is_null()).then(|| (key, value.clone())));
            let new = entries_with_key(&properties);
            self.check_unique(&new, id)?;
            self.remove_entries(removed, id);
            self.insert_entries(new, id);
        }
        let old = self.store(fact).get(id, key).to_value();
        if !old.is_null() {
            self.track_property(fact, id, key, &old, false);
        }
        if value.is_null() {
            self.store_mut(fact).remove(id, Some(key));
        } else {
            self.track_property(fact, id, key, &value, true);
            self.store_mut(fact).insert(id, std::iter::once((key, value)));
        }
        Ok(())
    }

    /// Removes all properties and index entries of an entity. Only one value is unpacked at a time.
    fn remove_properties(&mut self, fact: Fact, indexes: &Numbers, id: u64) {
        let entries = self.entries_in(indexes, &self.indexed_properties(indexes, self.store(fact), id));
        self.remove_entries(entries, id);
        let keys: SmallVec<KeyId, 16> = self.store(fact).borrowed(id).map(|(key, _)| key).collect();
        for key in keys {
            self.track_property(fact, id, key, &self.store(fact).get(id, key).to_value(), false);
        }
        self.store_mut(fact).remove(id, None);
    }

    fn store(&self, fact: Fact) -> &PropertyStore {
        if matches!(fact, Fact::NodeProperty) { &self.node_properties } else { &self.relationship_properties }
    }

    fn store_mut(&mut self, fact: Fact) -> &mut PropertyStore {
        if matches!(fact, Fact::NodeProperty) {
            &mut self.node_properties
        } else {
            &mut self.relationship_properties
        }
    }

    pub(crate) fn add_label(&mut self, id: NodeId, label: LabelId) -> Result<(), ApplyError> {
        let node = self.node(id).ok_or(ApplyError::NodeMissing(id))?;
        if usize::from(label.0) >= self.by_label.len() {
            return Err(ApplyError::Inconsistent(format!("label {} is unknown", label.0)));
        }
        if node.labels.contains(label) {
            return Err(ApplyError::Inconsistent(format!("node {} already has label {}", id.0, label.0)));
        }
        let entries = self.entries_of_label(&node.labels, label, id.0);
        self.check_unique(&entries, id.0)?;
        self.insert_entries(entries, id.0);
        self.relabel(id, label, true);
        Ok(())
    }

    pub(crate) fn remove_label(&mut self, id: NodeId, label: LabelId) -> Result<(), ApplyError> {
        let node = self.node(id).ok_or(ApplyError::NodeMissing(id))?;
        if !node.labels.contains(label) {
            return Err(ApplyError::Inconsistent(format!("node {} has no label {}", id.0, label.0)));
        }
        let entries = self.entries_of_label(&node.labels, label, id.0);
        self.remove_entries(entries, id.0);
        self.relabel(id, label, false);
        Ok(())
    }

    fn relabel(&mut self, id: NodeId, label: LabelId, is_present: bool) {
        self.nodes.update(id.0, |node| node.labels.toggle(label));
        for direction in DIRECTIONS {
            for (type_id, degree) in self.adjacency[direction as usize].types(id) {
                let change = if is_present { degree as i64 } else { -(degree as i64) };
                self.pattern_counts.add(label, direction, type_id, change);
            }
        }
        let set = &mut self.by_label[usize::from(label.0)];
        if is_present {
            set.insert(id.0)
        } else {
            set.remove(id.0)
        };
        self.track_label(id, label, is_present);
    }

    fn track_label(&mut self, id: NodeId, label: LabelId, is_present: bool) {
        self.track_fact(label_fact(id, label), is_present);
        let change = if is_present { u64::saturating_add } else { u64::saturating_sub };
        self.content_bytes = change(self.content_bytes, VALUE_BYTES);
    }

    fn check_unused_node(&self, id: NodeId) -> Result<(), ApplyError> {
        check_id(id.0, "nodes_max")?;
        if self.all_nodes.contains(id.0) {
            return Err(ApplyError::Inconsistent(format!("node {} already exists", id.0)));
        }
        Ok(())
    }

    fn check_unused_relationship(&self, id: RelationshipId) -> Result<(), ApplyError> {
        check_id(id.0, "relationships_max")?;
        if self.all_relationships.contains(id.0) {
            return Err(ApplyError::Inconsistent(format!("relationship {} already exists", id.0)));
        }
        Ok(())
    }

    pub(super) fn check_labels(&self, id: NodeId, labels: &[LabelId]) -> Result<(), ApplyError> {
        if labels.is_sorted_by(|a, b| a < b) && labels.iter().all(|l| usize::from(l.0) < self.by_label.len())
        {
            Ok(())
        } else {
            Err(ApplyError::Inconsistent(format!("labels of node {} are not sorted, or unknown", id.0)))
        }
    }

    pub(super) fn check_type(&self, type_id: TypeId) -> Result<(), ApplyError> {
        if usize::from(type_id.0) < self.by_type.len() {
            Ok(())
        } else {
            Err(ApplyError::Inconsistent(format!("relationship type {} is unknown", type_id.0)))
        }
    }

    // Properties

    pub(crate) fn check_key(&self, key: KeyId) -> Result<(), ApplyError> {
        if key.0 < self.tokens.keys.len() {
            Ok(())
        } else {
            Err(ApplyError::Inconsistent(format!("property key {} is unknown", key.0)))
        }
    }

    fn check_properties(&self, properties: &[(KeyId, Value)]) -> Result<PropertyList, ApplyError> {
        let mut list = PropertyList::with_capacity(properties.len());
        properties.iter().for_each(|(key, value)| list.push((*key, interned::intern(value))));
        list.sort_by_key(|(key, _)| *key);
        self.check_sorted_properties(&list)?;
        Ok(list)
    }

    pub(super) fn check_sorted_properties(&self, properties: &Properties) -> Result<(), ApplyError> {
        for (key, value) in properties {
            self.check_key(*key)?;
            if value.is_null() {
                return Err(ApplyError::Inconsistent(format!("property {} is null", key.0)));
            }
        }
        if !properties.is_sorted_by(|a, b| a.0 < b.0) {
            return Err(ApplyError::Inconsistent("duplicate property key, or keys out of order".into()));
        }
        Ok(())
    }

    fn track_property(&mut self, fact: Fact, id: u64, key: KeyId, value: &Value, is_present: bool) {
        self.track_fact(property_fact(fact, id, key, value), is_present);
        self.track_property_size((matches!(fact, Fact::NodeProperty), id, key), value, is_present);
    }

    fn track_new_properties(&mut self, fact: Fact, id: u64, properties: &Properties) {
        for (key, value) in properties {
            self.track_property(fact, id, *key, value, true);
        }
    }
}

pub(super) fn check_id(id: u64, limit: &'static str) -> Result<(), ApplyError> {
    if id < IDS_MAX { Ok(()) } else { Err(ApplyError::LimitReached { limit, value: IDS_MAX }) }
}

fn adjacents(id: RelationshipId, ends: RelationshipEnds) -> (Adjacent, Adjacent) {
    (Adjacent::new(ends.end, id), Adjacent::new(ends.start, id))
}
