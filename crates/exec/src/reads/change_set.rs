//! The changes of one statement or transaction. A large set has a footprint, so that unrelated readers need not test each change.

use std::sync::Arc;

use rustc_hash::{FxHashMap, FxHashSet};
use samyama_graph::{Direction, Effect, EntityKind, Graph, IndexDefinition, KeyId, Value};
use smallvec::SmallVec;

use super::change::GraphChange;
use super::ids::{IdBitmap, hash_of};
use super::predicates::{Coverage, Domain, PredicateGroup, PredicateShape, hash_values};
use super::read::Entity;
use super::set::{ByName, ReadSet, Reads, adjacency_key};
use crate::limits::{SUMMARIZED_INDEXES_MAX, UNSUMMARIZED_CHANGES_MAX};
use crate::value_size::value_bytes;

const LARGE_KEY_BYTES: usize = 4_096;

/// Cheap to clone.
#[derive(Clone)]
pub struct ChangeSet {
    pub list: Arc<Vec<GraphChange>>,
    pub footprint: Option<Arc<Footprint>>,
}

/// The entities, labels, types and index keys that changes touch.
#[derive(Default)]
pub struct Footprint {
    entities: IdBitmap,
    /// The hashes of their domains, before and after the changes.
    domains: IdBitmap,
    types: Vec<Arc<str>>,
    /// The hashes of the property keys that were set or removed.
    keys: IdBitmap,
    /// The adjacency keys and the sorted hashes of the end nodes of the relationships that were created or deleted.
    adjacency: IdBitmap,
    pairs: Vec<u64>,
    index_keys: Vec<IndexKeys>,
    changes_existence: bool,
    changes_labels: bool,
    changes_schema: bool,
}

/// Index keys before and after each change that may affect the index.
struct IndexKeys {
    shape: PredicateShape,
    seed: u64,
    keys: Vec<KeyId>,
    /// Sorted.
    hashes: Vec<u64>,
    /// The entities whose keys are too large to hash for each of their changes.
    large: FxHashSet<Entity>,
}

impl IndexKeys {
    fn new(index: &IndexDefinition, graph: &Graph) -> Self {
        let shape = PredicateShape::for_index(index, graph);
        Self {
            seed: shape.seed(),
            shape,
            keys: index.keys.clone(),
            hashes: Vec::new(),
            large: FxHashSet::default(),
        }
    }

    fn add(&mut self, entity: Entity, changes: &[GraphChange], graphs: [&Graph; 2]) {
        let is_unrelated = |change: &GraphChange| matches!(change, GraphChange::Property(_, key) if !self.keys.contains(key));
        if changes.iter().all(is_unrelated) || self.large.contains(&entity) {
            return;
        }
        for graph in graphs.into_iter().filter(|graph| entity.exists(graph)) {
            let values: SmallVec<Value, 2> =
                self.keys.iter().map(|key| entity.property(graph, *key)).collect();
            self.hashes.push(hash_values(self.seed, &values));
            if values.iter().map(value_bytes).sum::<usize>() > LARGE_KEY_BYTES {
                self.large.insert(entity);
            }
        }
    }
}

fn sort_unique(hashes: &mut Vec<u64>) {
    hashes.sort_unstable();
    hashes.dedup();
    hashes.shrink_to_fit();
}

impl ChangeSet {
    /// `before` and `after` are the unrestricted graphs around the effects.
    pub fn new(effects: &[Effect], before: &Graph, after: &Graph, entries_max: usize) -> Self {
        let mut list = Vec::with_capacity(effects.len());
        list.extend(GraphChange::from_effects(effects));
        let is_large = list.len() > UNSUMMARIZED_CHANGES_MAX.min(entries_max);
        let footprint = is_large.then(|| Arc::new(Footprint::new(&list, before, after, entries_max)));
        Self { list: Arc::new(list), footprint }
    }

    pub fn may_affect(&self, reads: &ReadSet) -> bool {
        !self.list.is_empty() && self.footprint.as_ref().is_none_or(|footprint| footprint.overlaps(reads))
    }
}

impl Footprint {
    fn new(changes: &[GraphChange], before: &Graph, after: &Graph, entries_max: usize) -> Self {
        let (mut footprint, mut has_nodes) = (Self::default(), false);
        let mut kinds = FxHashMap::<EntityKind, Vec<IndexKeys>>::default();
        let indexes_on = |kind| {
            let ordered = after.indexes_on(kind).filter(|index| index.kind.is_ordered());
            ordered.take(SUMMARIZED_INDEXES_MAX).map(|index| IndexKeys::new(index, after)).collect()
        };
        footprint.classify(changes, after);
        for entity_changes in changes.chunk_by(|change, next| change.entity() == next.entity()) {
            let Some(entity) = entity_changes[0].entity() else { continue };
            footprint.entities.insert(entity.number(), entries_max);
            has_nodes |= matches!(entity, Entity::Node(_));
            if let Entity::Relationship(id) = entity
                && let (Some(ends), None) | (None, Some(ends)) =
                    (before.relationship(id), after.relationship(id))
            {
                footprint.adjacency.insert(adjacency_key(ends.start, Direction::Outgoing), entries_max);
                footprint.adjacency.insert(adjacency_key(ends.end, Direction::Incoming), entries_max);
                footprint.pairs.push(hash_of((ends.start, ends.end)));
            }
            let mut entity_kinds: SmallVec<EntityKind, 8> =
                entity.kinds(before).chain(entity.kinds(after)).collect();
            entity_kinds.sort_unstable();
            entity_kinds.dedup();
            for kind in entity_kinds {
                let indexes = kinds.entry(kind).or_insert_with(|| indexes_on(kind));
                indexes.iter_mut().for_each(|index| index.add(entity, entity_changes, [before, after]));
            }
        }
        let named = kinds.keys().map(|kind| Domain::new(*kind, after));
        named.chain(has_nodes.then_some(Domain::Nodes(None))).for_each(|domain| footprint.add_domain(domain));
        footprint.index_keys = kinds.into_values().flatten().collect();
        footprint.index_keys.iter_mut().for_each(|index| sort_unique(&mut index.hashes));
        sort_unique(&mut footprint.pairs);
        footprint
    }

    fn classify(&mut self, changes: &[GraphChange], after: &Graph) {
        let mut keys = FxHashSet::default();
        for change in changes {
            match change {
                GraphChange::Existence(_) => self.changes_existence = true,
                GraphChange::Label(..) => self.changes_labels = true,
                GraphChange::Property(_, key) => _ = keys.insert(*key),
                _ => self.changes_schema = true,
            }
        }
        keys.into_iter().for_each(|key| self.keys.insert(hash_of(after.property_key_name(key)), usize::MAX));
    }

    fn add_domain(&mut self, domain: Domain) {
        self.domains.insert(hash_of(&domain), usize::MAX);
        if let Domain::Relationships(name) = domain {
            self.domains.insert(hash_of(Domain::Relationships(None)), usize::MAX);
            self.types.extend(name);
        }
    }

    /// Returns whether entities may have been created, deleted or relabeled.
    fn changes_membership(&self) -> bool {
        self.changes_existence || self.changes_labels
    }

    /// Returns false only if none of the changes affects the reads.
    pub fn overlaps(&self, reads: &ReadSet) -> bool {
        // Destructure exhaustively, so that a new kind of read must be handled here.
        let Some(Reads {
            existence,
            content,
            for_update,
            properties,
            adjacency,
            pairs,
            predicates,
            label_changes,
            everything,
            schema: _,
            schema_of: _,
            entries_max: _,
            rights: _,
        }) = reads.0.as_deref()
        else {
            return false;
        };
        let mut entities = properties
            .bitmaps_where(|key| self.changes_membership() || self.keys.contains(hash_of(key)))
            .chain(self.changes_membership().then_some(existence))
            .chain([content, for_update]);
        let any_of_types = |read: &ByName, test: &dyn Fn(&IdBitmap) -> bool| {
            self.types.iter().flat_map(|name| read.bitmaps(Some(name))).any(test)
        };
        *everything
            || self.changes_schema
            || self.changes_labels && !label_changes.is_empty()
            || predicates.groups.iter().any(|group| self.overlaps_group(group))
            || predicates.whole_domains.first_common(&self.domains).is_some()
            || any_of_types(adjacency, &|read| read.first_common(&self.adjacency).is_some())
            || any_of_types(pairs, &|read| read.contains_any(&self.pairs))
            || entities.any(|ids| ids.first_common(&self.entities).is_some())
    }

    fn overlaps_group(&self, group: &PredicateGroup) -> bool {
        let shape = &group.shape;
        if let Some(index) = self.index_keys.iter().find(|index| index.shape == *shape) {
            return group.matches_any(&index.hashes);
        }
        let covers_ends =
            matches!((&shape.domain, &shape.coverage), (Domain::Relationships(_), Coverage::Keys(_)));
        let is_in_domain = self.domains.contains(hash_of(&shape.domain))
            || covers_ends && self.domains.contains(hash_of(Domain::Nodes(None)));
        is_in_domain
            && (self.changes_membership()
                || shape.coverage != Coverage::Nothing
                || shape.keys.iter().any(|key| self.keys.contains(hash_of(key))))
    }

    pub fn memory_bytes(&self) -> usize {
        size_of::<Self>()
            + self.entities.memory_bytes()
            + self.domains.memory_bytes()
            + self.keys.memory_bytes()
            + self.adjacency.memory_bytes()
            + size_of_val(&self.pairs[..])
            + size_of_val(&self.types[..])
            + self
                .index_keys
                .iter()
                .map(|index| size_of_val(index) + size_of_val(&index.hashes[..]))
                .sum::<usize>()
    }
}
