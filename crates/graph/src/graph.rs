//! The data of a graph, and everything that can be read from a view or a draft. `draft.rs` contains the
//! functions that change a graph.
//!
//! A graph consists of pages with the records of nodes and relationships, a bitmap of ids for each label and
//! each relationship type, indexes as ordered sets, and exact counts. The record of a node contains the
//! adjacency of both directions. All versions of a graph share this data, so cloning a graph copies only a
//! few pointers.
//!
//! The public functions that read hide what the graph's reader may not see (`security/seen.rs`). A new one must
//! do so, too; `tests/hidden.rs` compares all of them with a graph that lacks what is hidden.

use std::borrow::Cow;
use std::sync::Arc;

use imbl::{OrdMap, Vector};

use crate::covering::Covering;
use crate::databases::{Databases, NO_DATABASES};
use crate::id_set::IdSet;
use crate::index::{FieldStatistics, Index, Occurrence};
use crate::pages::Pages;
use crate::record::{self, Life, NodeRecord, Properties, RelationshipRecord};
use crate::security::Sight;
use crate::tokens::Tokens;
use crate::{
    Accounts, ConstraintDefinition, Direction, EntityKind, IndexDefinition, IndexId, IndexRange, KeyId,
    LabelId, NodeId, RelationshipId, TokenKind, TypeId, Value,
};

/// One relationship of a node, as the adjacency stores it. Entries are ordered by neighbour, then by
/// relationship.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Adjacent {
    pub(crate) neighbour: u32,
    pub(crate) relationship: u32,
}

impl Adjacent {
    pub fn neighbour(self) -> NodeId {
        NodeId(u64::from(self.neighbour))
    }
    pub fn relationship(self) -> RelationshipId {
        RelationshipId(u64::from(self.relationship))
    }
}

/// The nodes that a relationship connects, and its type.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RelationshipEnds {
    pub start: NodeId,
    pub end: NodeId,
    pub type_id: TypeId,
}

/// The key of a count of relationships: the label of the node at one end, whether that is the start
/// (`Outgoing`) or the end (`Incoming`), and the relationship type, where None stands for all types.
pub(crate) type PatternKey = (LabelId, Direction, Option<TypeId>);

/// A whole graph. [`Graph::verify`] checks that its fields agree with each other.
#[derive(Clone, Default)]
pub struct Graph {
    /// The names of labels, relationship types and property keys.
    pub(crate) tokens: Tokens,
    /// Node records by node id, including those of deleted nodes.
    pub(crate) nodes: Pages<NodeRecord>,
    /// Relationship records by relationship id, including those of deleted relationships.
    pub(crate) relationships: Pages<RelationshipRecord>,
    /// Properties by relationship id. They are not in the records because most relationships have none.
    pub(crate) relationship_properties: Pages<Properties>,
    /// The ids of all nodes that exist.
    pub(crate) all_nodes: IdSet,
    /// The ids of all relationships that exist.
    pub(crate) all_relationships: IdSet,
    /// The nodes with each label, by label id.
    pub(crate) by_label: Vector<IdSet>,
    /// The relationships of each type, by type id.
    pub(crate) by_type: Vector<IdSet>,
    /// The number of relationships for each key. A count of 0 has no entry.
    pub(crate) pattern_counts: OrdMap<PatternKey, u64>,
    /// All indexes. Their numbers in the collection are their ids.
    pub(crate) indexes: Covering<Index>,
    /// The content of the vector indexes.
    pub(crate) vectors: crate::vector::VectorIndexes,
    /// All constraints, including those that own an index.
    pub(crate) constraints: Covering<ConstraintDefinition>,
    /// The number of constraints on single entities, which are all constraints except uniqueness.
    pub(crate) rules: u32,
    /// A fingerprint of the indexes and constraints alone.
    pub(crate) schema_fingerprint: u128,
    /// The users and roles.
    pub(crate) accounts: Arc<Accounts>,
    /// The databases of the cluster. None if there are none, as in every graph but that of the system database.
    pub(crate) databases: Option<Arc<Databases>>,
    /// The next free node id.
    pub(crate) next_node: u64,
    /// The next free relationship id.
    pub(crate) next_relationship: u64,
    /// The next free index id.
    pub(crate) next_index: u32,
    pub(crate) transaction_number: u64,
    pub(crate) schema_epoch: u64,
    pub(crate) fingerprint: u128,
    /// What the reader of this graph may see. None if that is everything.
    pub(crate) sight: Option<Sight>,
}

impl Graph {
    // ------------------------------------------------------------------------------------------ transactions

    /// Returns the number of the last transaction that was applied, or 0 for an empty graph.
    pub fn transaction_number(&self) -> u64 {
        self.transaction_number
    }

    /// Returns a number that changes whenever a token, index or constraint is created or dropped. A plan that
    /// was made at another schema epoch must be bound again.
    pub fn schema_epoch(&self) -> u64 {
        self.schema_epoch
    }

    /// Returns the incremental fingerprint of the whole content. Equal graphs have equal fingerprints on
    /// every member of the cluster. The next free ids are not part of it.
    pub fn fingerprint(&self) -> u128 {
        self.fingerprint
    }

    // ------------------------------------------------------------------------------------------------ tokens

    pub fn label(&self, name: &str) -> Option<LabelId> {
        self.tokens.labels.id(name).map(|id| LabelId(id as u16))
    }

    pub fn relationship_type(&self, name: &str) -> Option<TypeId> {
        self.tokens.types.id(name).map(|id| TypeId(id as u16))
    }

    pub fn property_key(&self, name: &str) -> Option<KeyId> {
        self.tokens.keys.id(name).map(KeyId)
    }

    /// # Panics
    /// If the label does not exist. Only ids from this graph are valid.
    pub fn label_name(&self, id: LabelId) -> &Arc<str> {
        self.name(TokenKind::Label, u32::from(id.0))
    }

    /// # Panics
    /// If the relationship type does not exist.
    pub fn relationship_type_name(&self, id: TypeId) -> &Arc<str> {
        self.name(TokenKind::RelationshipType, u32::from(id.0))
    }

    /// # Panics
    /// If the property key does not exist.
    pub fn property_key_name(&self, id: KeyId) -> &Arc<str> {
        self.name(TokenKind::PropertyKey, id.0)
    }

    fn name(&self, kind: TokenKind, id: u32) -> &Arc<str> {
        match self.tokens.of(kind).name(id) {
            Some(name) => name,
            None => panic!("{kind:?} {id} was never made in this graph: an id of another graph was used"),
        }
    }

    /// Returns the numbers of labels, relationship types and property keys, which are also the next free ids.
    pub fn token_counts(&self) -> (u32, u32, u32) {
        (self.tokens.labels.len(), self.tokens.types.len(), self.tokens.keys.len())
    }

    // ------------------------------------------------------------------------------------------------- nodes

    pub fn next_node_id(&self) -> NodeId {
        NodeId(self.next_node)
    }

    /// Returns a node even if it is hidden from the reader.
    pub(crate) fn node(&self, id: NodeId) -> Option<&NodeRecord> {
        self.nodes.get(id.0).filter(|node| node.life == Life::Alive)
    }

    pub fn node_exists(&self, id: NodeId) -> bool {
        self.seen_node(id).is_some()
    }

    /// Yields the labels in ascending order, or nothing if the node does not exist.
    pub fn labels(&self, id: NodeId) -> impl Iterator<Item = LabelId> + '_ {
        self.seen_node(id).map_or(&[][..], |node| node.labels.as_slice()).iter().copied()
    }

    pub fn has_label(&self, id: NodeId, label: LabelId) -> bool {
        self.seen_node(id).is_some_and(|node| node.labels.contains(label))
    }

    /// Returns null if the node does not exist or does not have the property.
    pub fn node_property(&self, id: NodeId, key: KeyId) -> Value {
        match self.seen_node(id) {
            Some(node) if self.reads_node_key(id, node, key) => record::property(&node.properties, key),
            _ => Value::Null,
        }
    }

    /// Yields the properties in ascending order of their key ids.
    pub fn node_properties(&self, id: NodeId) -> impl Iterator<Item = (KeyId, Value)> + '_ {
        self.seen_node(id).into_iter().flat_map(move |node| {
            let all = node.properties.iter().flat_map(|list| list.iter());
            all.filter(move |(key, _)| self.reads_node_key(id, node, *key)).cloned()
        })
    }

    // ----------------------------------------------------------------------------------------- relationships

    pub fn next_relationship_id(&self) -> RelationshipId {
        RelationshipId(self.next_relationship)
    }

    pub fn relationship(&self, id: RelationshipId) -> Option<RelationshipEnds> {
        self.seen_relationship(id).map(RelationshipRecord::ends)
    }

    pub fn relationship_property(&self, id: RelationshipId, key: KeyId) -> Value {
        match self.relationship_properties.get(id.0) {
            Some(list) if self.reads_relationship_key(id, key) => record::property(list, key),
            _ => Value::Null,
        }
    }

    pub fn relationship_properties(&self, id: RelationshipId) -> impl Iterator<Item = (KeyId, Value)> + '_ {
        let list = self.relationship_properties.get(id.0).and_then(|list| list.as_ref());
        let all = list.into_iter().flat_map(|list| list.iter());
        all.filter(move |(key, _)| self.reads_relationship_key(id, *key)).cloned()
    }

    // --------------------------------------------------------------------------------------------- adjacency

    /// Yields a node's relationships in one direction, as slices: those of one type, or of all types if
    /// `type_id` is None. Within a type, entries are ordered by neighbour, then by relationship. A self-loop
    /// appears once in each direction.
    pub fn adjacency(
        &self,
        id: NodeId,
        direction: Direction,
        type_id: Option<TypeId>,
    ) -> impl Iterator<Item = &[Adjacent]> + '_ {
        let node = self.seen_node(id).into_iter();
        let all = node.flat_map(move |node| node.side(direction).chunks(type_id));
        match self.relationship_sight() {
            None => Slices::All(all),
            Some(_) => Slices::Seen(all.flat_map(|entries| self.seen_entries(entries))),
        }
    }

    pub fn degree(&self, id: NodeId, direction: Direction, type_id: Option<TypeId>) -> u64 {
        if self.relationship_sight().is_some() {
            return self.adjacency(id, direction, type_id).map(|entries| entries.len() as u64).sum();
        }
        self.node(id).map_or(0, |node| node.side(direction).degree(type_id))
    }

    // ------------------------------------------------------------------------------------------------- scans

    /// Appends at most `limit` node ids to `out`, in ascending order and starting at `from`. Returns the id
    /// at which to continue, or None at the end.
    pub fn nodes_from(&self, from: NodeId, limit: usize, out: &mut Vec<NodeId>) -> Option<NodeId> {
        self.scan_nodes(&self.all_nodes, from, limit, out)
    }

    pub fn nodes_with_label_from(
        &self,
        label: LabelId,
        from: NodeId,
        limit: usize,
        out: &mut Vec<NodeId>,
    ) -> Option<NodeId> {
        self.scan_nodes(self.by_label.get(usize::from(label.0))?, from, limit, out)
    }

    fn scan_nodes(&self, set: &IdSet, from: NodeId, limit: usize, out: &mut Vec<NodeId>) -> Option<NodeId> {
        let take = |id| out.push(NodeId(id));
        let next = match self.node_sight() {
            None => set.scan(from.0, limit, take),
            Some(_) => set.scan_where(from.0, limit, |id| self.node_exists(NodeId(id)), take),
        };
        next.map(NodeId)
    }

    pub fn relationships_from(
        &self,
        type_id: Option<TypeId>,
        from: RelationshipId,
        limit: usize,
        out: &mut Vec<RelationshipId>,
    ) -> Option<RelationshipId> {
        let set = match type_id {
            None => &self.all_relationships,
            Some(type_id) => self.by_type.get(usize::from(type_id.0))?,
        };
        let take = |id| out.push(RelationshipId(id));
        let is_seen = |id| self.seen_relationship(RelationshipId(id)).is_some();
        let next = match self.relationship_sight() {
            None => set.scan(from.0, limit, take),
            Some(_) => set.scan_where(from.0, limit, is_seen, take),
        };
        next.map(RelationshipId)
    }

    // ------------------------------------------------------------------------------------------------ counts

    pub fn node_count(&self) -> u64 {
        self.count_nodes(&self.all_nodes)
    }

    pub fn relationship_count(&self) -> u64 {
        match self.relationship_sight() {
            None => self.all_relationships.len(),
            Some(_) => (0..self.by_type.len()).map(|id| self.type_count(TypeId(id as u16))).sum(),
        }
    }

    pub fn label_count(&self, label: LabelId) -> u64 {
        self.by_label.get(usize::from(label.0)).map_or(0, |set| self.count_nodes(set))
    }

    fn count_nodes(&self, set: &IdSet) -> u64 {
        match self.node_sight() {
            None => set.len(),
            Some(_) => set.count_from(0, |id| self.node_exists(NodeId(id))),
        }
    }

    pub fn type_count(&self, type_id: TypeId) -> u64 {
        match self.relationship_sight() {
            None => self.by_type.get(usize::from(type_id.0)).map_or(0, IdSet::len),
            Some(sight) => self.count_seen_type(sight, type_id),
        }
    }

    /// Returns the number of relationships of `type_id` (None for all types) that have a node with `label` at
    /// one end. That end is the start of the relationship for `Outgoing`, and its end for `Incoming`.
    pub fn pattern_count(&self, label: LabelId, direction: Direction, type_id: Option<TypeId>) -> u64 {
        match self.relationship_sight() {
            None => self.pattern_counts.get(&(label, direction, type_id)).copied().unwrap_or(0),
            Some(sight) => self.count_seen_pattern(sight, label, direction, type_id),
        }
    }

    // ------------------------------------------------------------------------------------------------ schema

    pub fn indexes(&self) -> impl Iterator<Item = &IndexDefinition> + '_ {
        self.indexes.iter().map(|index| &index.definition)
    }

    pub fn constraints(&self) -> impl Iterator<Item = &ConstraintDefinition> + '_ {
        self.constraints.iter()
    }

    pub fn index_named(&self, name: &str) -> Option<&IndexDefinition> {
        self.indexes.named(name).map(|index| &index.definition)
    }

    pub fn constraint_named(&self, name: &str) -> Option<&ConstraintDefinition> {
        self.constraints.named(name)
    }

    /// Yields the indexes that cover a label or type, in the order in which they were created.
    pub fn indexes_on(&self, entity: EntityKind) -> impl Iterator<Item = &IndexDefinition> + '_ {
        let numbers = self.indexes.about(std::iter::once(entity));
        numbers.into_iter().filter_map(move |number| self.indexes.get(number)).map(|index| &index.definition)
    }

    /// Yields the constraints on a label or type, in the order in which they were created.
    pub fn constraints_on(&self, entity: EntityKind) -> impl Iterator<Item = &ConstraintDefinition> + '_ {
        let numbers = self.constraints.about(std::iter::once(entity));
        numbers.into_iter().filter_map(move |number| self.constraints.get(number))
    }

    /// Returns a fingerprint of the indexes and constraints alone. Graphs with the same schema have the same
    /// one.
    pub fn schema_fingerprint(&self) -> u128 {
        self.schema_fingerprint
    }

    /// Returns the users and roles.
    pub fn accounts(&self) -> &Arc<Accounts> {
        &self.accounts
    }

    /// Returns the databases of the cluster.
    pub fn databases(&self) -> &Databases {
        self.databases.as_deref().unwrap_or(&NO_DATABASES)
    }

    pub fn next_index_id(&self) -> IndexId {
        IndexId(self.next_index)
    }

    pub(crate) fn index(&self, id: IndexId) -> Option<&Index> {
        self.indexes.get(id.0)
    }

    /// Looks up entities in an index, and appends their ids (of nodes or relationships) to `out`, in index
    /// order. An entity is found if its first values are those of `range.equal` under Cypher's `=`, and its
    /// next value lies between the bounds under Cypher's `<`. If a value of `range.equal` is a list or a map,
    /// the executor checks the entities again.
    pub fn index_seek(&self, index: IndexId, range: &IndexRange, out: &mut Vec<u64>) {
        let Some(index) = self.index(index) else { return };
        let before = out.len();
        index.seek(range, out);
        if self.sight.is_some() {
            let (entity, keys) = (index.definition.entity, &index.definition.keys);
            let found = out.split_off(before);
            out.extend(found.into_iter().filter(|id| self.sees_values(entity, *id, keys)));
        }
    }

    /// Visits the occurrences of words in a full-text index in the order of the words, starting at the word
    /// `from`, until `visit` returns false.
    pub fn fulltext_words(&self, index: IndexId, from: &str, mut visit: impl FnMut(Occurrence<'_>) -> bool) {
        if let Some(index) = self.index(index) {
            index.words_from(from, &mut |found| {
                (self.sight.is_some() && !self.sees_occurrence(&index.definition, &found)) || visit(found)
            });
        }
    }

    /// Returns the statistics of each property key of a full-text index.
    pub fn fulltext_fields(&self, index: IndexId) -> Cow<'_, [FieldStatistics]> {
        match self.index(index) {
            None => Cow::Borrowed(&[]),
            Some(index) if self.sight.is_some() => Cow::Owned(self.seen_fields(index)),
            Some(index) => Cow::Borrowed(index.fields()),
        }
    }

    /// Returns the number of entries and the number of distinct keys of an index. The planner uses them.
    pub fn index_statistics(&self, index: IndexId) -> (u64, u64) {
        match self.index(index) {
            None => (0, 0),
            Some(index) if self.sight.is_some() => self.seen_statistics(index),
            Some(index) => index.statistics(),
        }
    }
}

/// The relationships of a node: all of them, or those that are not hidden.
enum Slices<A, S> {
    All(A),
    Seen(S),
}

impl<'a, A, S> Iterator for Slices<A, S>
where
    A: Iterator<Item = &'a [Adjacent]>,
    S: Iterator<Item = &'a [Adjacent]>,
{
    type Item = &'a [Adjacent];

    fn next(&mut self) -> Option<Self::Item> {
        match self {
            Slices::All(all) => all.next(),
            Slices::Seen(seen) => seen.next(),
        }
    }
}

impl NodeRecord {
    pub(crate) fn side(&self, direction: Direction) -> &crate::adjacency::Adjacency {
        match direction {
            Direction::Outgoing => &self.outgoing,
            Direction::Incoming => &self.incoming,
        }
    }
}
