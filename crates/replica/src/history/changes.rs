//! The net change of each node and relationship in one transaction, as the change feed reports it.
//!
//! The after state comes from the graph, and the before state is derived using the undo log. Unchanged
//! entities are omitted. Changes are ordered for replay: creations, updates, then deletions, so that a
//! relationship never exists without its nodes.

use std::collections::{BTreeMap, BTreeSet};

use borsh::{BorshDeserialize, BorshSerialize};
use samyama_bytes::{FormatError, ReadBytes, WriteBytes};
use samyama_graph::compare::identical;
use samyama_graph::{
    ConstraintKind, Effect, EntityKind, Graph, KeyId, LabelId, NodeId, RelationshipEnds, RelationshipId,
    TypeId, Value, decode_effect,
};

use super::record::decoded;
use crate::host::find_in_place;

/// The option `txLogEnrichment` of a database.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum CaptureMode {
    #[default]
    Off,
    /// An update lists only the labels and properties that it has changed.
    Diff,
    Full,
}

impl CaptureMode {
    pub const ALL: [Self; 3] = [Self::Off, Self::Diff, Self::Full];

    pub fn name(self) -> &'static str {
        ["OFF", "DIFF", "FULL"][self as usize]
    }
}

/// The labels and properties of an entity, each in ascending order. A relationship has no labels.
#[derive(Clone, Debug, Default, BorshSerialize, BorshDeserialize)]
pub struct State {
    pub labels: Vec<LabelId>,
    pub properties: Vec<(KeyId, Value)>,
}

/// The values of each key constraint on an entity.
pub type Keys = Vec<(EntityKind, Vec<(KeyId, Value)>)>;

#[derive(Clone, Debug, BorshSerialize, BorshDeserialize)]
pub struct NodeIdentity {
    pub id: NodeId,
    pub labels: Vec<LabelId>,
    pub keys: Keys,
}

/// The changed entity as of before the transaction, or as created.
#[derive(Clone, Debug, BorshSerialize, BorshDeserialize)]
pub enum ChangedEntity {
    Node(NodeIdentity),
    /// Its nodes are as they are after the transaction, unless the relationship was deleted.
    Relationship {
        id: RelationshipId,
        type_id: TypeId,
        keys: Keys,
        start: NodeIdentity,
        end: NodeIdentity,
    },
}

#[derive(Clone, Debug, BorshSerialize, BorshDeserialize)]
pub struct Change {
    pub entity: ChangedEntity,
    /// None for a creation.
    pub before: Option<State>,
    /// None for a deletion.
    pub after: Option<State>,
}

/// Decodes the next change written by [`encode`] and advances `bytes`.
pub fn take(bytes: &mut &[u8]) -> Result<Change, FormatError> {
    skip(bytes)?.take_borsh()
}

/// Moves `bytes` past the next change, and returns it undecoded.
pub fn skip<'a>(bytes: &mut &'a [u8]) -> Result<&'a [u8], FormatError> {
    bytes.take_bytes()
}

/// Encodes the changes of the transaction that produced `graph`. Returns None if `admit` rejects their size so
/// far, or the undo log does not match.
pub fn encode(
    graph: &Graph,
    undo_log: &[u8],
    mode: CaptureMode,
    admit: &mut dyn FnMut(usize) -> bool,
) -> Option<Vec<u8>> {
    let mut touches = Vec::new();
    for inverse in decoded(undo_log) {
        let (offset, inverse) = inverse.ok()?;
        touches.extend(Id::changed_by(&inverse).map(|id| (id, offset)));
    }
    touches.sort_unstable();
    let key_constraints = graph.constraints().filter(|constraint| constraint.kind == ConstraintKind::Key);
    let key_properties = key_constraints.flat_map(|constraint| constraint.keys.iter().copied()).collect();
    let mut transaction =
        NetChanges { graph, undo_log, touches: &touches, key_properties, nodes_before: BTreeMap::new() };
    let (mut by_rank, mut bytes): ([Vec<u8>; 6], _) = (Default::default(), 0);
    let mut encoded = Vec::new();
    let mut add = |id| {
        // A small update of a large entity has reserved no memory for unpacking or encoding that entity.
        if mode == CaptureMode::Full && !admit(bytes + unpacking_bytes(graph, id)) {
            let is_unchanged = transaction.change(id, CaptureMode::Diff).ok()?.is_none();
            return is_unchanged.then_some(());
        }
        let Some(change) = transaction.change(id, mode).ok()? else { return Some(()) };
        let properties = change.before.iter().chain(&change.after).flat_map(|state| &state.properties);
        if !admit(bytes + properties.map(|(_, value)| encoded_bytes_min(value)).sum::<usize>()) {
            return None;
        }
        let is_node = matches!(change.entity, ChangedEntity::Node(_));
        let out = &mut by_rank[match (&change.before, &change.after) {
            (None, _) => usize::from(!is_node),
            (_, Some(_)) => 2 + usize::from(!is_node),
            (_, None) => 4 + usize::from(is_node),
        }];
        encoded.clear();
        encoded.put_borsh(&change);
        out.put_bytes(&encoded);
        bytes += encoded.len();
        admit(bytes).then_some(())
    };
    let ids = touches.chunk_by(|a, b| a.0 == b.0).map(|touches| touches[0].0);
    find_in_place(ids, |id| add(id).is_none().then_some(())).is_none().then(|| by_rank.concat())
}

/// Unpacked lists are several times as large as their encoding, and exist as both the old and the new state.
fn unpacking_bytes(graph: &Graph, id: Id) -> usize {
    let entity = match id {
        Id::Node(id) => Value::Node(id),
        Id::Relationship(id) => Value::Relationship(id),
    };
    graph.unpacked_bytes(&entity)
}

fn encoded_bytes_min(value: &Value) -> usize {
    match value {
        Value::String(text) => text.len(),
        Value::Bytes(bytes) => bytes.len(),
        Value::Vector(vector) => vector.bytes().len(),
        Value::List(items) => items.len() + items.iter().map(encoded_bytes_min).sum::<usize>(),
        _ => 0,
    }
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Id {
    Node(NodeId),
    Relationship(RelationshipId),
}

impl Id {
    fn changed_by(effect: &Effect) -> Option<Self> {
        match *effect {
            Effect::CreateNode { id, .. }
            | Effect::DeleteNode { id }
            | Effect::SetNodeProperty { id, .. }
            | Effect::AddLabel { id, .. }
            | Effect::RemoveLabel { id, .. } => Some(Self::Node(id)),
            Effect::CreateRelationship { id, .. }
            | Effect::DeleteRelationship { id }
            | Effect::SetRelationshipProperty { id, .. } => Some(Self::Relationship(id)),
            _ => None,
        }
    }
}

struct NetChanges<'a> {
    graph: &'a Graph,
    undo_log: &'a [u8],
    /// The entity and the offset of each effect in the undo log, in ascending order.
    touches: &'a [(Id, usize)],
    /// The properties of all key constraints.
    key_properties: BTreeSet<KeyId>,
    /// Caches the prior state of modified endpoints of deleted relationships, since many relationships can
    /// share a node.
    nodes_before: BTreeMap<NodeId, NodeIdentity>,
}

impl NetChanges<'_> {
    fn change(&mut self, id: Id, mode: CaptureMode) -> Result<Option<Change>, FormatError> {
        let mut after = self.after(id, mode)?;
        let (mut before, deleted_ends) = self.before(id, after.clone())?;
        let Some(state) = before.as_ref().or(after.as_ref()) else { return Ok(None) };
        let entity = match id {
            Id::Node(id) => ChangedEntity::Node(self.identity(id, state)),
            Id::Relationship(id) => {
                let Some(ends) = deleted_ends.or_else(|| self.graph.relationship(id)) else {
                    return Ok(None);
                };
                let keys = self.keys([EntityKind::Relationship(ends.type_id)], |key| state.get(key));
                let (start, end) =
                    (self.endpoint(ends.start, after.is_none())?, self.endpoint(ends.end, after.is_none())?);
                ChangedEntity::Relationship { id, type_id: ends.type_id, keys, start, end }
            }
        };
        if let (Some(before), Some(after)) = (&mut before, &mut after) {
            let (removed, added) = (before.difference(after), after.difference(before));
            if [&removed, &added].iter().all(|state| state.labels.is_empty() && state.properties.is_empty()) {
                return Ok(None);
            }
            if mode == CaptureMode::Diff {
                (*before, *after) = (removed, added);
            }
        }
        Ok(Some(Change { entity, before, after }))
    }

    /// Returns the state after the transaction, without the properties that `mode` does not need.
    fn after(&self, id: Id, mode: CaptureMode) -> Result<Option<State>, FormatError> {
        let graph = self.graph;
        let written = if mode == CaptureMode::Full { None } else { self.written_keys(id)? };
        let is_needed = |key| {
            written
                .as_ref()
                .is_none_or(|written| written.contains(&key) || self.key_properties.contains(&key))
        };
        Ok(match id {
            Id::Node(id) => graph.node_exists(id).then(|| State {
                labels: graph.labels(id).collect(),
                properties: graph
                    .node_keys(id)
                    .filter(|key| is_needed(*key))
                    .map(|key| (key, graph.node_property(id, key)))
                    .collect(),
            }),
            Id::Relationship(id) => graph.relationship(id).map(|_| State {
                labels: Vec::new(),
                properties: graph
                    .relationship_keys(id)
                    .filter(|key| is_needed(*key))
                    .map(|key| (key, graph.relationship_property(id, key)))
                    .collect(),
            }),
        })
    }

    /// Returns the properties that the transaction has set or removed, or None if it has created or deleted the entity.
    fn written_keys(&self, id: Id) -> Result<Option<BTreeSet<KeyId>>, FormatError> {
        let mut keys = BTreeSet::new();
        for (_, offset) in self.touches_of(id) {
            match decode_effect(&mut &self.undo_log[*offset..])? {
                Effect::SetNodeProperty { key, .. } | Effect::SetRelationshipProperty { key, .. } => {
                    _ = keys.insert(key)
                }
                Effect::AddLabel { .. } | Effect::RemoveLabel { .. } => {}
                _ => return Ok(None),
            }
        }
        Ok(Some(keys))
    }

    fn touches_of(&self, id: Id) -> &[(Id, usize)] {
        let from = &self.touches[self.touches.partition_point(|(other, _)| *other < id)..];
        &from[..from.partition_point(|(other, _)| *other == id)]
    }

    /// Reconstructs an entity's prior state. Also returns the endpoints of a deleted relationship.
    fn before(
        &self,
        id: Id,
        mut state: Option<State>,
    ) -> Result<(Option<State>, Option<RelationshipEnds>), FormatError> {
        let mut ends = None;
        for (_, offset) in self.touches_of(id).iter().rev() {
            match (decode_effect(&mut &self.undo_log[*offset..])?, &mut state) {
                (Effect::CreateNode { labels, properties, .. }, _) => {
                    state = Some(State { labels, properties })
                }
                (Effect::CreateRelationship { start, end, type_id, properties, .. }, _) => {
                    ends = Some(RelationshipEnds { start, end, type_id });
                    state = Some(State { labels: Vec::new(), properties });
                }
                (
                    Effect::SetNodeProperty { key, value, .. }
                    | Effect::SetRelationshipProperty { key, value, .. },
                    Some(state),
                ) => state.set(key, value),
                (Effect::AddLabel { label, .. }, Some(State { labels, .. })) => {
                    labels.insert(labels.partition_point(|other| *other < label), label);
                }
                (Effect::RemoveLabel { label, .. }, Some(state)) => {
                    state.labels.retain(|other| *other != label)
                }
                _ => state = None,
            }
        }
        Ok((state, ends))
    }

    /// Returns a relationship endpoint as of before or after the transaction.
    fn endpoint(&mut self, id: NodeId, is_before: bool) -> Result<NodeIdentity, FormatError> {
        if !is_before || self.touches_of(Id::Node(id)).is_empty() {
            let labels: Vec<_> = self.graph.labels(id).collect();
            let keys = self
                .keys(labels.iter().copied().map(EntityKind::Node), |key| self.graph.node_property(id, key));
            return Ok(NodeIdentity { id, labels, keys });
        }
        if !self.nodes_before.contains_key(&id) {
            let (state, _) = self.before(Id::Node(id), self.after(Id::Node(id), CaptureMode::Diff)?)?;
            self.nodes_before.insert(id, self.identity(id, &state.unwrap_or_default()));
        }
        Ok(self.nodes_before[&id].clone())
    }

    fn identity(&self, id: NodeId, state: &State) -> NodeIdentity {
        let keys = self.keys(state.labels.iter().copied().map(EntityKind::Node), |key| state.get(key));
        NodeIdentity { id, labels: state.labels.clone(), keys }
    }

    fn keys(&self, kinds: impl IntoIterator<Item = EntityKind>, value: impl Fn(KeyId) -> Value) -> Keys {
        let constraints = kinds.into_iter().flat_map(|kind| self.graph.constraints_on(kind));
        let keys = constraints.filter(|constraint| constraint.kind == ConstraintKind::Key);
        keys.map(|constraint| {
            (constraint.entity, constraint.keys.iter().map(|key| (*key, value(*key))).collect())
        })
        .collect()
    }
}

impl State {
    /// Returns null if there is no such property.
    pub fn get(&self, key: KeyId) -> Value {
        self.find(key).map_or(Value::Null, |at| self.properties[at].1.clone())
    }

    fn find(&self, key: KeyId) -> Result<usize, usize> {
        self.properties.binary_search_by_key(&key, |(other, _)| *other)
    }

    fn set(&mut self, key: KeyId, value: Value) {
        match (self.find(key), value) {
            (Ok(at), Value::Null) => drop(self.properties.remove(at)),
            (Ok(at), value) => self.properties[at].1 = value,
            (Err(_), Value::Null) => {}
            (Err(at), value) => self.properties.insert(at, (key, value)),
        }
    }

    /// Returns the labels and properties that are missing or different in `other`.
    fn difference(&self, other: &State) -> State {
        let labels = self.labels.iter().filter(|label| other.labels.binary_search(label).is_err());
        let properties = self.properties.iter().filter(|(key, value)| !identical(value, &other.get(*key)));
        State { labels: labels.copied().collect(), properties: properties.cloned().collect() }
    }
}
