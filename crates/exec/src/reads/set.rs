//! The reads of a statement or a transaction.

use std::sync::Arc;

use samyama_graph::{Direction, EntityKind, Graph, IndexRange, NodeId, Rights, Value};

use super::change::GraphChange;
use super::ids::{IdBitmap, hash_of};
use super::predicates::{Coverage, Domain, PredicateSet, PredicateShape};
use super::read::{AdjList, Entity, Lookup, Read, ReadKind};
use crate::limits::{READ_LIST_MAX, READ_SET_ENTRIES_DEFAULT};

/// A set of reads. It is cheap to clone.
///
/// Its size is bounded, and each part that overflows loses only one level of precision: ids become ranges of ids, a property
/// its entity, a range its key, and a predicate its label or type.
#[derive(Clone, Debug, Default)]
pub struct ReadSet(pub(super) Option<Arc<Reads>>);

#[derive(Clone, Debug, Default)]
pub(super) struct Reads {
    pub(super) entries_max: usize,
    /// The reader's rights, if they hide part of the graph.
    pub(super) rights: Option<Arc<Rights>>,
    pub(super) existence: IdBitmap,
    pub(super) content: IdBitmap,
    pub(super) for_update: IdBitmap,
    pub(super) properties: ByName,
    /// [`adjacency_key`] by relationship type.
    pub(super) adjacency: ByName,
    /// Endpoint pair hashes, by relationship type.
    pub(super) pairs: ByName,
    pub(super) predicates: PredicateSet,
    /// Holds [`kind_key`] and index name hashes.
    pub(super) schema_of: IdBitmap,
    /// The hashes of the names.
    pub(super) label_changes: IdBitmap,
    pub(super) schema: bool,
    pub(super) everything: bool,
}

/// A bitmap for each property key or relationship type. Names are kept as strings, because a statement can read one that the
/// graph does not have yet.
#[derive(Clone, Debug, Default)]
pub(super) struct ByName {
    named: Vec<(Arc<str>, IdBitmap)>,
    /// Applies to every name.
    any: IdBitmap,
}

impl ByName {
    fn entry(&mut self, name: &Arc<str>, entries_max: usize) -> &mut IdBitmap {
        let at = self.named.iter().position(|(existing, _)| existing == name).unwrap_or(self.named.len());
        if at == self.named.len() && at < READ_LIST_MAX.min(entries_max) {
            self.named.push((Arc::clone(name), IdBitmap::default()));
        }
        self.named.get_mut(at).map_or(&mut self.any, |(_, ids)| ids)
    }

    fn insert(&mut self, names: Option<&[Arc<str>]>, id: u64, entries_max: usize) {
        match names.filter(|names| names.len() <= READ_LIST_MAX) {
            Some(names) => {
                names.iter().for_each(|name| self.entry(name, entries_max).insert(id, entries_max))
            }
            None => self.any.insert(id, entries_max),
        }
    }

    /// Yields the bitmaps that apply to a name, or all of them.
    pub(super) fn bitmaps(&self, name: Option<&str>) -> impl Iterator<Item = &IdBitmap> {
        self.bitmaps_where(move |existing| name.is_none_or(|name| existing == name))
    }

    pub(super) fn bitmaps_where(&self, filter: impl Fn(&str) -> bool) -> impl Iterator<Item = &IdBitmap> {
        let named = self.named.iter().filter(move |(name, _)| filter(name));
        named.map(|(_, ids)| ids).chain([&self.any])
    }

    pub(super) fn contains(&self, name: Option<&str>, id: u64) -> bool {
        self.bitmaps(name).any(|ids| ids.contains(id))
    }

    fn extend(&mut self, other: &Self, entries_max: usize) {
        self.any.extend(&other.any, entries_max);
        other.named.iter().for_each(|(name, ids)| self.entry(name, entries_max).extend(ids, entries_max));
    }

    fn memory_bytes(&self) -> usize {
        let names = self.named.iter().map(|entry| size_of_val(entry) + entry.0.len());
        names.chain(self.bitmaps(None).map(IdBitmap::memory_bytes)).sum()
    }
}

/// The high bits distinguish adjacency lock keys from entity lock keys.
pub(super) fn adjacency_key(node: NodeId, direction: Direction) -> u64 {
    node.0 | (1 + direction as u64) << 60
}

pub(super) fn kind_key(kind: EntityKind) -> u64 {
    match kind {
        EntityKind::Node(label) => 2 * u64::from(label.0),
        EntityKind::Relationship(type_id) => 2 * u64::from(type_id.0) + 1,
    }
}

impl Reads {
    pub(super) fn new(entries_max: usize) -> Self {
        Self { entries_max, ..Self::default() }
    }

    pub(super) fn add(&mut self, read: &Read) {
        let max = self.entries_max;
        let mut select =
            |domain, lookup: &Lookup| self.predicates.add(domain, lookup, Coverage::Nothing, max);
        match read {
            Read::Node(id) => self.existence.insert(Entity::Node(*id).number(), max),
            Read::Relationship(id) => self.existence.insert(Entity::Relationship(*id).number(), max),
            Read::Property(entity, key) => self.properties.entry(key, max).insert(entity.number(), max),
            Read::Content(entity) => self.content.insert(entity.number(), max),
            Read::ForUpdate(entity) => self.for_update.insert(entity.number(), max),
            Read::Adjacency(AdjList { node, direction, types }) => {
                self.adjacency.insert(types.as_deref(), adjacency_key(*node, *direction), max);
            }
            Read::AdjacencyTowards(AdjList { node, direction, types }, neighbor) => {
                let ends =
                    if *direction == Direction::Outgoing { (node, neighbor) } else { (neighbor, node) };
                self.pairs.insert(types.as_deref(), hash_of(ends), max);
            }
            Read::AllNodes => select(Domain::Nodes(None), &Lookup::default()),
            Read::Label(name) => select(Domain::Nodes(Some(Arc::clone(name))), &Lookup::default()),
            Read::RelationshipType(name) => select(Domain::Relationships(name.clone()), &Lookup::default()),
            Read::NodesMatching(label, lookup) => select(Domain::Nodes(label.clone()), lookup),
            Read::RelationshipsMatching(name, lookup) => {
                select(Domain::Relationships(Some(Arc::clone(name))), lookup)
            }
            Read::LabelChanges(name) => self.label_changes.insert(hash_of(name.as_ref()), max),
            Read::Names => {}
            Read::Schema => self.schema = true,
            Read::SchemaOf(kind) => self.schema_of.insert(kind_key(*kind), max),
            Read::Index(name) => self.schema_of.insert(hash_of(name), max),
            Read::Everything => self.everything = true,
        }
    }

    fn extend(&mut self, other: &Self) {
        let max = self.entries_max;
        self.rights.take_if(|existing| {
            other.rights.as_ref().is_none_or(|other| other.read_scope() != existing.read_scope())
        });
        self.existence.extend(&other.existence, max);
        self.content.extend(&other.content, max);
        self.for_update.extend(&other.for_update, max);
        self.properties.extend(&other.properties, max);
        self.adjacency.extend(&other.adjacency, max);
        self.pairs.extend(&other.pairs, max);
        self.predicates.extend(&other.predicates, max);
        self.schema_of.extend(&other.schema_of, max);
        self.label_changes.extend(&other.label_changes, max);
        self.schema |= other.schema;
        self.everything |= other.everything;
    }

    pub(super) fn memory_bytes(&self) -> usize {
        let bitmaps =
            [&self.existence, &self.content, &self.for_update, &self.schema_of, &self.label_changes]
                .map(IdBitmap::memory_bytes);
        let named = [&self.properties, &self.adjacency, &self.pairs].map(ByName::memory_bytes);
        size_of::<Self>() + bitmaps.iter().chain(&named).sum::<usize>() + self.predicates.memory_bytes()
    }
}

impl FromIterator<Read> for ReadSet {
    fn from_iter<I: IntoIterator<Item = Read>>(all: I) -> Self {
        let mut reads = Reads::new(READ_SET_ENTRIES_DEFAULT);
        all.into_iter().for_each(|read| reads.add(&read));
        Self(Some(Arc::new(reads)))
    }
}

impl ReadSet {
    /// Merges another set, copying on write.
    pub fn extend(&mut self, other: &ReadSet) {
        match (&mut self.0, &other.0) {
            (Some(existing), Some(incoming)) => Arc::make_mut(existing).extend(incoming),
            (existing @ None, incoming) => existing.clone_from(incoming),
            (_, None) => {}
        }
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_none()
    }

    /// Returns whether one is a clone of the other, and neither was extended since.
    pub fn is_clone_of(&self, other: &ReadSet) -> bool {
        self.0.as_ref().map(Arc::as_ptr) == other.0.as_ref().map(Arc::as_ptr)
    }

    pub fn memory_bytes(&self) -> usize {
        self.0.as_ref().map_or(0, |reads| reads.memory_bytes())
    }

    /// Adds a lookup for each unique key claimed by the changes, so that competing transactions wait.
    pub fn add_unique_keys(&mut self, changes: impl Iterator<Item = GraphChange>, after: &Graph) {
        let Some(reads) = self.0.as_mut().map(Arc::make_mut) else { return };
        for (change, entity) in changes.filter_map(|change| Some((change, change.entity()?))) {
            for index in entity.kinds(after).flat_map(|kind| after.indexes_on(kind)) {
                if index.owner.is_none()
                    || matches!(change, GraphChange::Property(_, key) if !index.keys.contains(&key))
                {
                    continue;
                }
                let equal: Vec<Value> = index.keys.iter().map(|key| entity.property(after, *key)).collect();
                let range = IndexRange { equal, ..IndexRange::default() };
                reads.predicates.add_shaped(
                    PredicateShape::for_index(index, after),
                    &range,
                    reads.entries_max,
                );
            }
        }
    }

    /// Returns the entities that were read with [`Read::ForUpdate`], if there are any.
    pub fn for_update(&self) -> Option<&IdBitmap> {
        self.0.as_ref().map(|reads| &reads.for_update).filter(|ids| !ids.is_empty())
    }

    /// Adds a lock key for each read of one kind. Two sets share a key if they have read the same thing.
    pub fn add_keys_to(&self, keys: &mut IdBitmap, kind: &ReadKind) {
        let Some(reads) = &self.0 else { return };
        let max = reads.entries_max;
        let mut add = |ids| keys.extend(ids, max);
        match kind {
            ReadKind::Existence => add(&reads.existence),
            ReadKind::Content => add(&reads.content),
            ReadKind::Property(name) => reads.properties.bitmaps(Some(name)).for_each(add),
            ReadKind::Adjacency => {
                reads.adjacency.bitmaps(None).chain(reads.pairs.bitmaps(None)).for_each(add)
            }
            ReadKind::Predicate => reads.predicates.add_hashes_to(keys, max),
            ReadKind::Global if reads.everything => keys.insert(u64::MAX, max),
            ReadKind::Global => {}
        }
    }
}
