//! The graph's data and read API. Mutations are in `draft.rs`.
//!
//! A graph consists of the records of nodes and relationships, their properties in columns, the adjacency of both
//! directions, a bitmap of ids for each label and each relationship type, indexes as ordered sets, and exact
//! counts. All versions of a graph share this data, so cloning a graph copies only a few pointers.
//!
//! Every public read method must apply the access filter (`access_filter.rs`). `tests/hidden.rs` checks each
//! one against a graph with the hidden data removed.

pub(crate) mod access_filter;
pub(crate) mod builds;
mod bulk;
pub(crate) mod constraints;
pub(crate) mod defragment;
pub(crate) mod diff;
pub(crate) mod draft;
pub(crate) mod entities;
pub(crate) mod fulltext_reader;
pub(crate) mod index_size;
pub(crate) mod indexing;
pub(crate) mod memory_usage;
pub(crate) mod prefetch;
pub(crate) mod readers;
pub(crate) mod scrub;
pub(crate) mod size;
mod undo;
pub mod vector;
pub(crate) mod verify;
mod weight;
pub(crate) mod write_guard;

use std::sync::Arc;

use imbl::Vector;

use self::access_filter::AccessFilter;
use crate::index::Index;
use crate::index::schema_catalog::SchemaCatalog;
use crate::store::adjacency::{Adjacency, AdjacencyChunks};
use crate::store::id_set::IdSet;
use crate::store::nodes::Nodes;
use crate::store::pattern_counts::PatternCounts;
use crate::store::properties::PropertyStore;
use crate::store::record::{Adjacent, NodeRecord, RelationshipEnds};
use crate::store::relationships::Relationships;
use crate::tokens::Tokens;
use crate::{
    ConstraintDefinition, Direction, EntityKind, IndexDefinition, IndexId, IndexRange, KeyId, LabelId,
    NodeId, RelationshipId, TokenKind, TypeId, Value,
};

/// A whole graph. [`Graph::verify`] checks that its fields agree with each other.
#[derive(Clone, Default)]
pub struct Graph {
    /// The names of labels, relationship types and property keys.
    pub(crate) tokens: Tokens,
    pub(crate) nodes: Nodes,
    pub(crate) relationships: Relationships,
    pub(crate) node_properties: PropertyStore,
    pub(crate) relationship_properties: PropertyStore,
    /// The relationships at each node, indexed by direction.
    pub(crate) adjacency: [Adjacency; 2],
    pub(crate) all_nodes: IdSet,
    pub(crate) all_relationships: IdSet,
    /// The nodes with each label, by label id.
    pub(crate) by_label: Vector<IdSet>,
    /// The relationships of each type, by type id.
    pub(crate) by_type: Vector<IdSet>,
    /// The number of relationships by label, direction and type.
    pub(crate) pattern_counts: PatternCounts,
    /// All indexes. Their numbers in the collection are their ids.
    pub(crate) indexes: SchemaCatalog<Index>,
    pub(crate) vectors: crate::graph::vector::VectorIndexes,
    pub(crate) builds: builds::SchemaBuilds,
    /// All constraints, including those that own an index.
    pub(crate) constraints: SchemaCatalog<ConstraintDefinition>,
    /// The number of existence, type and key constraints.
    pub(crate) property_constraints: u32,
    /// Unique keys removed by the current transaction, including ones it inserted.
    pub(crate) removed_keys: indexing::UniqueKeys,
    /// Keys that count as taken. Empty outside [`Draft::rebased`](crate::Draft::rebased).
    pub(crate) reserved_keys: indexing::UniqueKeys,
    /// A fingerprint of the indexes and constraints alone.
    pub(crate) schema_fingerprint: u128,

    /// The next free node id.
    pub(crate) next_node: u64,
    /// The next free relationship id.
    pub(crate) next_relationship: u64,
    /// The next free index id.
    pub(crate) next_index: u32,
    pub(crate) transaction_number: u64,
    pub(crate) schema_epoch: u64,
    pub(crate) fingerprint: u128,
    /// The part of [`Graph::size_bytes`] that labels, properties and names take.
    pub(crate) content_bytes: u64,
    /// The number of properties that are lists of floats.
    pub(crate) float_lists: u64,
    /// See [`Graph::has_cheap_effects`].
    pub(crate) large_values: u64,
    /// The sizes of the properties that are long lists of strings.
    pub(crate) long_list_bytes: imbl::OrdMap<size::PropertyId, u64>,
    /// The total property sizes of entities with very many keys, by whether it is a node and its id. It is only a cache.
    pub(crate) wide_entity_bytes: imbl::OrdMap<(bool, u64), u64>,
    /// See [`Graph::updates`].
    pub(crate) updates: u64,
    pub(crate) layout: Arc<defragment::Layout>,
    /// See [`Graph::is_schema_only`].
    pub(crate) is_schema_only: bool,
    /// The reader's access filter. None means unrestricted.
    pub(crate) filter: Option<AccessFilter>,
}

impl Graph {
    // Transactions

    /// Returns the number of the last transaction that was applied, or 0 for an empty graph.
    pub fn transaction_number(&self) -> u64 {
        self.transaction_number
    }

    /// Counts the effects and index updates that led to this version, which is the work of replaying them.
    pub fn updates(&self) -> u64 {
        self.updates
    }

    /// Returns whether this graph omits its entities ([`View::schema_only`](crate::View::schema_only)). No
    /// statement may run on it.
    pub fn is_schema_only(&self) -> bool {
        self.is_schema_only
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

    // Tokens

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
        match self.tokens.names(kind).name(id) {
            Some(name) => name,
            None => panic!("{kind:?} {id} was never created in this graph: an id of another graph was used"),
        }
    }

    /// Returns the numbers of labels, relationship types and property keys, which are also the next free ids.
    pub fn token_counts(&self) -> (u32, u32, u32) {
        (self.tokens.labels.len(), self.tokens.types.len(), self.tokens.keys.len())
    }

    // Nodes

    pub fn next_node_id(&self) -> NodeId {
        NodeId(self.next_node)
    }

    /// Returns a node even if it is hidden from the reader.
    #[inline]
    pub(crate) fn node(&self, id: NodeId) -> Option<&NodeRecord> {
        self.nodes.get(id.0)
    }

    #[inline]
    pub fn node_exists(&self, id: NodeId) -> bool {
        self.visible_node(id).is_some()
    }

    /// Yields the labels in ascending order, or nothing if the node does not exist.
    pub fn labels(&self, id: NodeId) -> impl Iterator<Item = LabelId> + '_ {
        self.visible_node(id).map_or(&[][..], |node| node.labels.as_slice()).iter().copied()
    }

    #[inline]
    pub fn has_label(&self, id: NodeId, label: LabelId) -> bool {
        self.visible_node(id).is_some_and(|node| node.labels.contains(label))
    }

    /// Returns null if the node does not exist or does not have the property.
    pub fn node_property(&self, id: NodeId, key: KeyId) -> Value {
        if self.can_read_node_key(id, key) {
            self.node_properties.get(id.0, key).to_value()
        } else {
            Value::Null
        }
    }

    /// Yields the properties in ascending order of their key ids.
    pub fn node_properties(&self, id: NodeId) -> impl Iterator<Item = (KeyId, Value)> + '_ {
        self.node_properties.iter(id.0).filter(move |(key, _)| self.can_read_node_key(id, *key))
    }

    /// Yields the keys of [`Self::node_properties`] without unpacking any value.
    pub fn node_keys(&self, id: NodeId) -> impl Iterator<Item = KeyId> + '_ {
        self.node_properties
            .borrowed(id.0)
            .map(|(key, _)| key)
            .filter(move |key| self.can_read_node_key(id, *key))
    }

    // Relationships

    pub fn next_relationship_id(&self) -> RelationshipId {
        RelationshipId(self.next_relationship)
    }

    #[inline]
    pub fn relationship(&self, id: RelationshipId) -> Option<RelationshipEnds> {
        self.visible_relationship(id)
    }

    /// Returns a property of the node or the relationship with this id, depending on what `entity` covers.
    pub fn entity_property(&self, entity: EntityKind, id: u64, key: KeyId) -> Value {
        match entity {
            EntityKind::Node(_) => self.node_property(NodeId(id), key),
            EntityKind::Relationship(_) => self.relationship_property(RelationshipId(id), key),
        }
    }

    pub fn relationship_property(&self, id: RelationshipId, key: KeyId) -> Value {
        if self.can_read_relationship_key(id, key) {
            self.relationship_properties.get(id.0, key).to_value()
        } else {
            Value::Null
        }
    }

    pub fn relationship_properties(&self, id: RelationshipId) -> impl Iterator<Item = (KeyId, Value)> + '_ {
        self.relationship_properties
            .iter(id.0)
            .filter(move |(key, _)| self.can_read_relationship_key(id, *key))
    }

    /// Yields the keys of [`Self::relationship_properties`] without unpacking any value.
    pub fn relationship_keys(&self, id: RelationshipId) -> impl Iterator<Item = KeyId> + '_ {
        self.relationship_properties
            .borrowed(id.0)
            .map(|(key, _)| key)
            .filter(move |key| self.can_read_relationship_key(id, *key))
    }

    // Adjacency

    /// Yields a node's relationships in one direction, as slices, for one type or for all if `type_id` is
    /// None. Within a type, entries are ordered by neighbor, then by relationship. A self-loop appears once
    /// in each direction.
    #[inline]
    pub fn adjacency(
        &self,
        id: NodeId,
        direction: Direction,
        type_id: Option<TypeId>,
    ) -> impl Iterator<Item = &[Adjacent]> + '_ {
        // A hidden node needs no separate check, because all its relationships are hidden.
        let restricted = self.relationship_filter().map(|_| self);
        Slices { chunks: self.adjacency[direction as usize].chunks(id, type_id), restricted, rest: &[] }
    }

    /// Visits the part of [`Graph::adjacency`] that has one neighbor. The time does not grow with the number of other neighbors.
    #[inline]
    pub fn adjacency_towards(
        &self,
        id: NodeId,
        direction: Direction,
        type_id: Option<TypeId>,
        neighbor: NodeId,
        mut visit: impl FnMut(&[Adjacent]),
    ) {
        self.adjacency[direction as usize].towards(id, type_id, neighbor, |entries| {
            match self.relationship_filter() {
                None => visit(entries),
                Some(_) => {
                    entries.chunks(1).filter(|entry| self.first_visible(entry).is_some()).for_each(&mut visit)
                }
            }
        });
    }

    #[inline]
    pub fn degree(&self, id: NodeId, direction: Direction, type_id: Option<TypeId>) -> u64 {
        match self.relationship_filter() {
            None => self.adjacency[direction as usize].degree(id, type_id),
            Some(_) => self.visible_degree(id, direction, type_id),
        }
    }

    // Scans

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
        let next = match self.node_filter() {
            None => set.append(from.0, limit, out, NodeId),
            Some(_) => {
                set.scan_where(from.0, limit, |id| self.node_exists(NodeId(id)), |id| out.push(NodeId(id)))
            }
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
        let is_visible = |id| self.visible_relationship(RelationshipId(id)).is_some();
        let next = match self.relationship_filter() {
            None => set.append(from.0, limit, out, RelationshipId),
            Some(_) => set.scan_where(from.0, limit, is_visible, |id| out.push(RelationshipId(id))),
        };
        next.map(RelationshipId)
    }

    // Counts

    pub fn node_count(&self) -> u64 {
        self.count_nodes(&self.all_nodes)
    }

    pub fn relationship_count(&self) -> u64 {
        match self.relationship_filter() {
            None => self.all_relationships.len(),
            Some(_) => (0..self.by_type.len()).map(|id| self.type_count(TypeId(id as u16))).sum(),
        }
    }

    pub fn label_count(&self, label: LabelId) -> u64 {
        self.by_label.get(usize::from(label.0)).map_or(0, |set| self.count_nodes(set))
    }

    fn count_nodes(&self, set: &IdSet) -> u64 {
        match self.node_filter() {
            None => set.len(),
            Some(_) => set.count_from(0, |id| self.node_exists(NodeId(id))),
        }
    }

    pub fn type_count(&self, type_id: TypeId) -> u64 {
        match self.relationship_filter() {
            None => self.by_type.get(usize::from(type_id.0)).map_or(0, IdSet::len),
            Some(filter) => self.count_visible_type(filter, type_id),
        }
    }

    /// Returns the number of relationships of `type_id` (None for all types) that have a node with `label` at
    /// one end. That end is the start of the relationship for `Outgoing`, and its end for `Incoming`.
    pub fn pattern_count(&self, label: LabelId, direction: Direction, type_id: Option<TypeId>) -> u64 {
        match self.relationship_filter() {
            None => self.pattern_counts.get((label, direction, type_id)),
            Some(filter) => self.count_visible_pattern(filter, label, direction, type_id),
        }
    }

    // Schema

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
        let numbers = self.indexes.covering(std::iter::once(entity));
        numbers.into_iter().filter_map(move |number| self.indexes.get(number)).map(|index| &index.definition)
    }

    /// Like [`Graph::indexes_on`], but only indexes that lookups should use. A populating one needs
    /// [`Graph::with_index`].
    pub fn seekable_indexes_on(&self, entity: EntityKind) -> impl Iterator<Item = &IndexDefinition> + '_ {
        self.indexes_on(entity).filter(|index| index.kind.is_ordered() && self.is_available(index))
    }

    /// Returns whether statements can rely on an index. A constraint's index is available from its commit,
    /// even on a member that is still building it: a loader that scanned instead would take far longer than
    /// the build.
    pub fn is_available(&self, index: &IndexDefinition) -> bool {
        index.owner.is_some() || !self.is_populating(index.id)
    }

    /// Yields the constraints on a label or type, in the order in which they were created.
    pub fn constraints_on(&self, entity: EntityKind) -> impl Iterator<Item = &ConstraintDefinition> + '_ {
        let numbers = self.constraints.covering(std::iter::once(entity));
        numbers.into_iter().filter_map(move |number| self.constraints.get(number))
    }

    /// Returns a fingerprint of the indexes and constraints alone. Graphs with the same schema have the same
    /// one.
    pub fn schema_fingerprint(&self) -> u128 {
        self.schema_fingerprint
    }

    pub fn next_index_id(&self) -> IndexId {
        IndexId(self.next_index)
    }

    pub(crate) fn index(&self, id: IndexId) -> Option<&Index> {
        self.indexes.get(id.0)
    }

    /// Looks up entities in an index, and appends their ids (of nodes or relationships) to `out`, in index
    /// order. An entity is found if its first values match `range.equal` under Cypher's `=`, and its next
    /// value lies between the bounds under Cypher's `<`. If a value of `range.equal` is a list or a map, the
    /// executor checks the entities again.
    pub fn index_seek(&self, index: IndexId, range: &IndexRange, out: &mut Vec<u64>) {
        self.first_in_index(index, range, false, usize::MAX, out);
    }

    /// Like [`Graph::index_seek`], but returns only the first `count` entities (at least 1). `descending`
    /// returns the last ones, and supports only equalities, and bounds on the next key.
    pub fn first_in_index(
        &self,
        index: IndexId,
        range: &IndexRange,
        descending: bool,
        count: usize,
        out: &mut Vec<u64>,
    ) {
        assert!(!self.is_populating(index), "a populating index was read");
        let Some(index) = self.index(index) else { return };
        let (IndexDefinition { entity, keys, .. }, end) =
            (&index.definition, out.len().saturating_add(count));
        // Even the capacity of `out` must not depend on hidden entities, because statement memory is
        // observable.
        let visit = |id| {
            if self.filter.is_none() || self.can_read_values(*entity, id, keys) {
                out.push(id);
            }
            out.len() < end
        };
        if descending { index.seek_back(range, visit) } else { index.seek(range, visit) }
    }

    /// Returns the number of entries and the number of distinct keys of an index. The planner uses them.
    pub fn index_statistics(&self, index: IndexId) -> (u64, u64) {
        match self.index(index) {
            None => (0, 0),
            Some(index) if self.filter.is_some() => self.visible_statistics(index),
            Some(index) => index.statistics(),
        }
    }
}

/// The relationships of a node: all of them, or those that are not hidden.
struct Slices<'a> {
    chunks: AdjacencyChunks<'a>,
    /// The graph, if it hides relationships.
    restricted: Option<&'a Graph>,
    /// Entries of the current chunk not yet checked for visibility.
    rest: &'a [Adjacent],
}

impl<'a> Iterator for Slices<'a> {
    type Item = &'a [Adjacent];

    #[inline(always)]
    fn next(&mut self) -> Option<Self::Item> {
        loop {
            if let Some(graph) = self.restricted
                && let Some(at) = graph.first_visible(self.rest)
            {
                let (seen, rest) = self.rest[at..].split_at(1);
                self.rest = rest;
                return Some(seen);
            }
            let chunk = self.chunks.next()?;
            if self.restricted.is_none() {
                return Some(chunk);
            }
            self.rest = chunk;
        }
    }
}
