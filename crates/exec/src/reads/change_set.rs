//! The changes of one statement or transaction. A large set has a footprint, so that unrelated readers need not test each change.

use std::sync::Arc;

use rustc_hash::FxHashSet;
use samyama_graph::{Effect, Graph};

use super::change::GraphChange;
use super::ids::{IdBitmap, hash_of};
use super::predicates::{Coverage, Domain, PredicateGroup};
use super::read::Entity;
use super::set::{ByName, ReadSet, Reads};
use crate::limits::UNSUMMARIZED_CHANGES_MAX;

/// It is cheap to clone.
#[derive(Clone)]
pub struct ChangeSet {
    pub list: Arc<Vec<GraphChange>>,
    pub footprint: Option<Arc<Footprint>>,
}

/// The entities, labels and types that changes touch.
#[derive(Default)]
pub struct Footprint {
    entities: IdBitmap,
    /// The hashes of their domains, before and after the changes.
    domains: IdBitmap,
    types: Vec<Arc<str>>,
    /// The hashes of the property keys that were set or removed.
    keys: IdBitmap,
    changes_existence: bool,
    changes_labels: bool,
    changes_schema: bool,
}

impl ChangeSet {
    /// `before` and `after` are the unrestricted graphs around the effects.
    pub fn new(effects: &[Effect], before: &Graph, after: &Graph, entries_max: usize) -> Self {
        let mut list = Vec::with_capacity(effects.len());
        list.extend(GraphChange::of(effects));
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
        let (mut footprint, mut kinds, mut has_nodes) = (Self::default(), FxHashSet::default(), false);
        let (mut keys, mut previous) = (FxHashSet::default(), None);
        for change in changes {
            match change {
                GraphChange::Existence(_) => footprint.changes_existence = true,
                GraphChange::Label(..) => footprint.changes_labels = true,
                GraphChange::Property(_, key) => _ = keys.insert(*key),
                _ => footprint.changes_schema = true,
            }
            if let Some(entity) = change.entity().filter(|entity| previous.replace(*entity) != Some(*entity))
            {
                footprint.entities.insert(entity.number(), entries_max);
                has_nodes |= matches!(entity, Entity::Node(_));
                kinds.extend(entity.kinds(before).chain(entity.kinds(after)));
            }
        }
        keys.into_iter()
            .for_each(|key| footprint.keys.insert(hash_of(after.property_key_name(key)), usize::MAX));
        let named = kinds.into_iter().map(|kind| Domain::of(kind, after));
        for domain in named.chain(has_nodes.then_some(Domain::Nodes(None))) {
            footprint.domains.insert(hash_of(&domain), usize::MAX);
            if let Domain::Relationships(name) = domain {
                footprint.domains.insert(hash_of(Domain::Relationships(None)), usize::MAX);
                footprint.types.extend(name);
            }
        }
        footprint
    }

    /// Returns false only if none of the changes affects the reads.
    pub fn overlaps(&self, reads: &ReadSet) -> bool {
        // All fields are named, so that a new kind of read cannot be forgotten here.
        let Some(Reads {
            existence,
            content,
            for_update,
            properties,
            sides,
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
        let mut entities = properties.bitmaps(None).chain([existence, content, for_update]);
        let has_type = |read: &ByName| {
            self.types.iter().flat_map(|name| read.bitmaps(Some(name))).any(|ids| !ids.is_empty())
        };
        *everything
            || self.changes_schema
            || self.changes_labels && !label_changes.is_empty()
            || predicates.groups.iter().any(|group| self.overlaps_group(group))
            || predicates.whole_domains.first_common(&self.domains).is_some()
            || has_type(sides)
            || has_type(pairs)
            || entities.any(|ids| ids.first_common(&self.entities).is_some())
    }

    fn overlaps_group(&self, PredicateGroup { shape, .. }: &PredicateGroup) -> bool {
        let covers_ends =
            matches!((&shape.domain, &shape.coverage), (Domain::Relationships(_), Coverage::Keys(_)));
        let is_in_domain = self.domains.contains(hash_of(&shape.domain))
            || covers_ends && self.domains.contains(hash_of(Domain::Nodes(None)));
        is_in_domain
            && (self.changes_existence
                || self.changes_labels
                || shape.coverage != Coverage::Nothing
                || shape.keys.iter().any(|key| self.keys.contains(hash_of(key))))
    }

    pub fn memory_bytes(&self) -> usize {
        size_of::<Self>()
            + self.entities.memory_bytes()
            + self.domains.memory_bytes()
            + self.keys.memory_bytes()
            + size_of_val(&self.types[..])
    }
}
