//! The size of a graph's data, for quotas and format limits. It depends only on the content, so it is the same on every member.

use crate::limits::ENTITY_BYTES_MAX;
use crate::store::slots::locate;
use crate::{ApplyError, Effect, Graph, KeyId, NodeId, Value, ValueRef};

/// The base size of a node, relationship or token name.
pub(crate) const ENTITY_BYTES: u64 = 64;
/// The base size of a label, property or list element, excluding string bytes.
pub(crate) const VALUE_BYTES: u64 = 16;
/// The additional size of a datetime, duration or point.
const BOXED_VALUE_BYTES: u64 = 48;
/// The size of each co-occurring label and relationship type pair. One node can have millions of pairs.
const PAIR_BYTES: u64 = 32;
/// With more labels and types than this, one effect can update too many pair counts to be considered cheap.
const FEW_NAMES_MAX: usize = 256;
/// An effect is cheap if it updates at most this many pair counts per node.
const FEW_PAIRS_MAX: usize = 16;

const FEW_KEYS_MAX: usize = 1_024;
const FEW_INDEXES_MAX: usize = 64;
const SMALL_VALUE_BYTES_MAX: u64 = 2 << 10;

/// The size of a list with more strings than this is cached, so that writes to other properties do not scan
/// it.
const SHORT_LIST_LENGTH_MAX: usize = 64;

/// Whether the entity is a node, its id, and the key.
pub(crate) type PropertyId = (bool, u64, KeyId);

impl Graph {
    /// Estimates how much memory the nodes, relationships, labels, properties and names take, including
    /// hidden ones. Indexes do not count.
    pub fn size_bytes(&self) -> u64 {
        ENTITY_BYTES * (self.all_nodes.len() + self.all_relationships.len())
            + PAIR_BYTES * self.pattern_counts.pairs
            + self.content_bytes
    }

    /// Checks that an effect does not make an entity larger than [`ENTITY_BYTES_MAX`].
    pub(super) fn check_entity_growth(&mut self, effect: &Effect) -> Result<(), ApplyError> {
        let (is_node, id, key, value) = match effect {
            Effect::CreateNode { properties, .. } | Effect::CreateRelationship { properties, .. } => {
                return check_entity_size(properties);
            }
            Effect::SetNodeProperty { id, key, value } => (true, id.0, *key, value),
            Effect::SetRelationshipProperty { id, key, value } => (false, id.0, *key, value),
            _ => return Ok(()),
        };
        match property_bytes(value).saturating_sub(self.stored_bytes(is_node, id, Some(key))) {
            0 => Ok(()),
            growth => check_entity_bytes(growth + self.total_property_bytes(is_node, id)),
        }
    }

    /// Remembers the result in a wide page, where adding up the properties before each new one would be quadratic.
    fn total_property_bytes(&mut self, is_node: bool, id: u64) -> u64 {
        if let Some(bytes) = self.wide_entity_bytes.get(&(is_node, id)) {
            return *bytes;
        }
        let store = if is_node { &self.node_properties } else { &self.relationship_properties };
        let bytes = self.stored_bytes(is_node, id, None);
        if bytes > 0 && store.columns(locate(id).0).len() > FEW_KEYS_MAX {
            self.wide_entity_bytes.insert((is_node, id), bytes);
        }
        bytes
    }

    /// Returns the size of one property of an entity, or of all.
    fn stored_bytes(&self, is_node: bool, id: u64, key: Option<KeyId>) -> u64 {
        let store = if is_node { &self.node_properties } else { &self.relationship_properties };
        let bytes = |(key, value)| match value {
            ValueRef::Other(list)
                if is_long_list(list)
                    && let Some(bytes) = self.long_list_bytes.get(&(is_node, id, key)) =>
            {
                *bytes
            }
            value => property_bytes(value),
        };
        key.map_or_else(|| store.borrowed(id).map(bytes).sum(), |key| bytes((key, store.get(id, key))))
    }

    /// Returns the size of the stored values that an effect may index, hash or free. It is 0 if all values are small.
    pub(super) fn touched_bytes(&self, effect: &Effect) -> u64 {
        match *effect {
            _ if self.large_values == 0 => 0,
            Effect::AddLabel { id, .. } | Effect::RemoveLabel { id, .. } | Effect::DeleteNode { id } => {
                self.stored_bytes(true, id.0, None)
            }
            Effect::DeleteRelationship { id } => self.stored_bytes(false, id.0, None),
            Effect::SetNodeProperty { id, key, .. } => self.stored_bytes(true, id.0, Some(key)),
            Effect::SetRelationshipProperty { id, key, .. } => self.stored_bytes(false, id.0, Some(key)),
            _ => 0,
        }
    }

    /// Returns the memory needed to unpack an entity's packed lists. Other values are shared.
    pub fn unpacked_bytes(&self, entity: &Value) -> usize {
        let (store, id, is_readable): (_, _, &dyn Fn(KeyId) -> bool) = match *entity {
            _ if self.float_lists == 0 => return 0,
            Value::Node(id) => (&self.node_properties, id.0, &move |key| self.can_read_node_key(id, key)),
            Value::Relationship(id) => {
                (&self.relationship_properties, id.0, &move |key| self.can_read_relationship_key(id, key))
            }
            _ => return 0,
        };
        let bytes = |(key, value)| match value {
            ValueRef::FloatList(list) if is_readable(key) => list.len() * size_of::<Value>(),
            _ => 0,
        };
        store.borrowed(id).map(bytes).sum()
    }

    /// Counts a property that was added or removed.
    pub(super) fn track_property_size(&mut self, property: PropertyId, value: &Value, is_present: bool) {
        let bytes = property_bytes(value);
        let change = if is_present { u64::saturating_add } else { u64::saturating_sub };
        self.content_bytes = change(self.content_bytes, bytes);
        let entity = (property.0, property.1);
        match self.wide_entity_bytes.get(&entity).map(|total| change(*total, bytes)) {
            Some(0) => _ = self.wide_entity_bytes.remove(&entity),
            Some(total) => _ = self.wide_entity_bytes.insert(entity, total),
            None => {}
        }
        let is_float_list =
            matches!(value, Value::List(items) if matches!(items.first(), Some(Value::Float(_))));
        self.float_lists = change(self.float_lists, is_float_list.into());
        self.large_values = change(self.large_values, (bytes > SMALL_VALUE_BYTES_MAX).into());
        match (is_long_list(value), is_present) {
            (true, true) => _ = self.long_list_bytes.insert(property, bytes),
            (true, false) => _ = self.long_list_bytes.remove(&property),
            (false, _) => {}
        }
    }

    /// Returns whether a new relationship or label can be slow, because it is counted for each label or type
    /// of its nodes.
    pub fn has_many_names(&self) -> bool {
        self.by_label.len() + self.by_type.len() > FEW_NAMES_MAX
    }

    /// Returns whether small effects are cheap. An effect of a few bytes can index, hash or free stored
    /// values of any size.
    pub fn has_cheap_effects(&self) -> bool {
        self.large_values == 0
            && !self.has_many_names()
            && self.token_counts().2 as usize <= FEW_KEYS_MAX
            && self.indexes().nth(FEW_INDEXES_MAX).is_none()
            && !self.indexes().any(|index| index.kind.has_terms())
    }

    /// Returns how many columns beyond the usual number have to be searched to list the properties of a node or relationship.
    pub fn excess_columns(&self, entity: &Value) -> usize {
        let columns = match *entity {
            Value::Node(id) => self.node_properties.columns(locate(id.0).0),
            Value::Relationship(id) => self.relationship_properties.columns(locate(id.0).0),
            _ => return 0,
        };
        columns.len().saturating_sub(FEW_KEYS_MAX)
    }

    /// Returns false if there are too few labels and types for [`Graph::amplifies_cost`] to hold for any effect.
    pub fn may_amplify_cost(&self) -> bool {
        self.by_label.len().max(self.adjacency.len() * self.by_type.len()) > FEW_PAIRS_MAX
    }

    /// Returns whether an effect that was checked against limits on `before` can take much more time and memory on this graph.
    ///
    /// For example, one transaction gives a node 5,000 labels while another gives it 4,000 types of relationships.
    pub fn amplifies_cost(&self, before: &Graph, effect: &Effect) -> bool {
        let has_more = |count: fn(&Graph, NodeId) -> usize, node| {
            let now = count(self, node);
            now > FEW_PAIRS_MAX && now > count(before, node)
        };
        let has_more_labels = |node| has_more(|graph, node| graph.labels(node).count(), node);
        match *effect {
            Effect::AddLabel { id, .. } | Effect::RemoveLabel { id, .. } => {
                has_more(|graph, node| graph.adjacency.iter().map(|adj| adj.types(node).count()).sum(), id)
            }
            Effect::CreateRelationship { start, end, .. } => has_more_labels(start) || has_more_labels(end),
            Effect::DeleteRelationship { id } => self
                .relationship(id)
                .is_some_and(|ends| has_more_labels(ends.start) || has_more_labels(ends.end)),
            _ => false,
        }
    }
}

impl Effect {
    pub fn changes_schema(&self) -> bool {
        matches!(
            self,
            Self::CreateIndex(_)
                | Self::DropIndex { .. }
                | Self::CreateConstraint { .. }
                | Self::DropConstraint { .. }
        )
    }

    /// Returns whether the effect stores a value after which [`Graph::has_cheap_effects`] is false.
    pub fn stores_large_value(&self) -> bool {
        let is_large = |value| property_bytes(value) > SMALL_VALUE_BYTES_MAX;
        match self {
            Effect::CreateNode { properties, .. } | Effect::CreateRelationship { properties, .. } => {
                properties.iter().any(|(_, value)| is_large(value))
            }
            Effect::SetNodeProperty { value, .. } | Effect::SetRelationshipProperty { value, .. } => {
                is_large(value)
            }
            _ => false,
        }
    }
}

/// # Errors
/// An entity with these properties would be larger than [`ENTITY_BYTES_MAX`].
pub fn check_entity_size(properties: &[(KeyId, Value)]) -> Result<(), ApplyError> {
    check_entity_bytes(properties.iter().map(|(_, value)| property_bytes(value)).sum())
}

fn check_entity_bytes(bytes: u64) -> Result<(), ApplyError> {
    if bytes > ENTITY_BYTES_MAX { Err(ApplyError::EntityTooLarge { bytes }) } else { Ok(()) }
}

pub(crate) fn property_bytes<'a>(value: impl Into<ValueRef<'a>>) -> u64 {
    VALUE_BYTES
        + match value.into() {
            ValueRef::Null => return 0,
            ValueRef::String(text) => text.len() as u64,
            ValueRef::FloatList(list) => VALUE_BYTES * list.len() as u64,
            ValueRef::Other(Value::Bytes(bytes)) => bytes.len() as u64,
            ValueRef::Other(Value::Vector(vector)) => vector.bytes().len() as u64,
            ValueRef::Other(Value::List(items)) if varies_in_size(items) => {
                items.iter().map(property_bytes).sum()
            }
            ValueRef::Other(Value::List(items)) => {
                items.len() as u64 * items.first().map_or(0, property_bytes)
            }
            ValueRef::Other(Value::DateTime(_) | Value::Duration(_) | Value::Point(_)) => BOXED_VALUE_BYTES,
            _ => 0,
        }
}

/// The elements of a stored list have one type.
fn varies_in_size(items: &[Value]) -> bool {
    matches!(items.first(), Some(Value::String(_) | Value::Bytes(_)))
}

fn is_long_list(value: &Value) -> bool {
    matches!(value, Value::List(items) if items.len() > SHORT_LIST_LENGTH_MAX && varies_in_size(items))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Draft, TokenKind};

    #[test]
    fn the_size_limit_of_a_wide_entity_follows_its_changes() {
        let (mut draft, id, keys) = (Draft::default(), NodeId(0), FEW_KEYS_MAX as u32 + 10);
        let set = |key, bytes: u64| Effect::SetNodeProperty {
            id,
            key: KeyId(key),
            value: "x".repeat(bytes as usize).into(),
        };
        draft
            .apply(&Effect::CreateNode { id, labels: Vec::new(), properties: Vec::new() })
            .expect("it is new");
        for key in 0..keys {
            let token =
                Effect::CreateToken { kind: TokenKind::PropertyKey, id: key, name: key.to_string().into() };
            [token, set(key, 0)]
                .iter()
                .for_each(|effect| draft.apply_uncommitted(effect).expect("it is small"));
        }
        let free = ENTITY_BYTES_MAX - u64::from(keys) * VALUE_BYTES;
        draft.apply(&set(0, free)).expect("a committed effect is not checked");
        assert!(draft.apply_uncommitted(&set(1, 1)).is_err());
        for effect in [set(0, free - 1), set(1, 1), Effect::DeleteNode { id }] {
            draft.apply_uncommitted(&effect).expect("it fits");
        }
        assert!(draft.wide_entity_bytes.is_empty());
    }
}
