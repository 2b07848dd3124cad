//! The predicates by which scans and seeks have selected entities.

use std::hash::{BuildHasher, Hasher};
use std::sync::Arc;

use samyama_graph::compare::{hash_equivalent, identical};
use samyama_graph::{Bound, EntityKind, Graph, IndexDefinition, IndexRange, Value};

use super::conditions::is_within_bounds;
use super::ids::{HASHER, IdBitmap, hash_of};
use super::read::Lookup;
use crate::limits::{READ_BOUND_BYTES_MAX, READ_LIST_MAX};
use crate::value_size::value_bytes;

/// The nodes with a label, or the relationships of a type. None means all.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum Domain {
    Nodes(Option<Arc<str>>),
    Relationships(Option<Arc<str>>),
}

impl Domain {
    pub(super) fn new(kind: EntityKind, graph: &Graph) -> Self {
        match kind {
            EntityKind::Node(label) => Domain::Nodes(Some(Arc::clone(graph.label_name(label)))),
            EntityKind::Relationship(id) => {
                Domain::Relationships(Some(Arc::clone(graph.relationship_type_name(id))))
            }
        }
    }
}

/// What else is treated as read for each matching entity and its endpoints.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Coverage {
    Nothing,
    /// The labels and these properties. None means all properties.
    Keys(Option<Arc<[Arc<str>]>>),
}

/// The shape shared by a group's predicates.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct PredicateShape {
    pub(super) domain: Domain,
    pub(super) keys: Arc<[Arc<str>]>,
    /// How many of the keys are compared for equality.
    equalities: usize,
    pub(super) coverage: Coverage,
}

#[derive(Clone, Debug)]
pub(super) struct PredicateGroup {
    pub(super) shape: PredicateShape,
    /// Distinguishes this group's hashes from other groups'.
    seed: u64,
    /// The hashes of the values that were looked up without bounds.
    hashes: IdBitmap,
    /// The same with bounds on the next key.
    ranges: Vec<(u64, IndexRange)>,
}

impl PredicateShape {
    /// The shape of a lookup of all keys of an index.
    pub(super) fn for_index(index: &IndexDefinition, graph: &Graph) -> Self {
        let keys = index.keys.iter().map(|key| Arc::clone(graph.property_key_name(*key))).collect();
        let domain = Domain::new(index.entity, graph);
        Self { domain, keys, equalities: index.keys.len(), coverage: Coverage::Nothing }
    }

    pub(super) fn seed(&self) -> u64 {
        hash_of((&self.domain, &self.keys))
    }
}

pub(super) fn hash_values(seed: u64, values: &[Value]) -> u64 {
    let mut hasher = HASHER.build_hasher();
    hasher.write_u64(seed);
    values.iter().for_each(|value| hash_equivalent(value, &mut hasher));
    hasher.finish()
}

impl PredicateGroup {
    fn hash(&self, values: &[Value]) -> u64 {
        hash_values(self.seed, values)
    }

    /// Returns whether a predicate may match values with any of these sorted hashes.
    pub(super) fn matches_any(&self, hashes: &[u64]) -> bool {
        !self.ranges.is_empty() || self.hashes.contains_any(hashes)
    }

    /// Returns whether an entity with these values of the keys may match a predicate.
    pub(super) fn matches(&self, values: &[Value]) -> bool {
        if values.iter().any(Value::is_null) {
            return false;
        }
        let (equal, rest) = values.split_at(self.shape.equalities);
        let hash = self.hash(equal);
        let is_within = |range| rest.first().is_none_or(|value| is_within_bounds(value, range));
        self.hashes.contains(hash)
            || self.ranges.iter().any(|(existing, range)| *existing == hash && is_within(range))
    }

    fn memory_bytes(&self) -> usize {
        let (Domain::Nodes(name) | Domain::Relationships(name)) = &self.shape.domain;
        size_of::<Self>()
            + self.shape.keys.iter().chain(name).map(|name| size_of_val(name) + name.len()).sum::<usize>()
            + self.hashes.memory_bytes()
            + self.ranges.iter().map(|entry| size_of_val(entry) + bounds_bytes(&entry.1)).sum::<usize>()
    }
}

fn has_same_bounds(left: &IndexRange, right: &IndexRange) -> bool {
    let is_same = |bounds: (&Bound, &Bound)| match bounds {
        (Bound::Unbounded, Bound::Unbounded) => true,
        (Bound::Included(a), Bound::Included(b)) | (Bound::Excluded(a), Bound::Excluded(b)) => {
            identical(a, b)
        }
        _ => false,
    };
    left.prefix == right.prefix
        && is_same((&left.lower, &right.lower))
        && is_same((&left.upper, &right.upper))
}

fn bounds_bytes(range: &IndexRange) -> usize {
    let bytes = |bound: &Bound| match bound {
        Bound::Included(value) | Bound::Excluded(value) => value_bytes(value),
        Bound::Unbounded => 0,
    };
    bytes(&range.lower) + bytes(&range.upper) + range.prefix.as_ref().map_or(0, |prefix| prefix.len())
}

#[derive(Clone, Debug, Default)]
pub(super) struct PredicateSet {
    pub(super) groups: Vec<PredicateGroup>,
    /// Hashes of the domains that exceeded the group limit. They are treated as fully read.
    pub(super) whole_domains: IdBitmap,
    /// The numbers of keys and of ranges in all groups. They bound the time for testing one change.
    keys: usize,
    ranges: usize,
}

impl PredicateSet {
    pub(super) fn add(&mut self, domain: Domain, lookup: &Lookup, coverage: Coverage, entries_max: usize) {
        let Lookup { keys, range } = lookup;
        let shape =
            PredicateShape { domain, keys: Arc::clone(keys), equalities: range.equal.len(), coverage };
        self.add_shaped(shape, range, entries_max);
    }

    pub(super) fn add_shaped(&mut self, shape: PredicateShape, range: &IndexRange, entries_max: usize) {
        if let Some(at) = self.group(shape, entries_max) {
            self.add_range(at, self.groups[at].hash(&range.equal), range, entries_max);
        }
    }

    /// Stores the bounds if capacity allows.
    fn add_range(&mut self, at: usize, hash: u64, range: &IndexRange, entries_max: usize) {
        let group = &mut self.groups[at];
        if (1..=READ_BOUND_BYTES_MAX).contains(&bounds_bytes(range)) {
            if group
                .ranges
                .iter()
                .any(|(existing, bounds)| *existing == hash && has_same_bounds(bounds, range))
            {
                return;
            }
            if self.ranges < READ_LIST_MAX.min(entries_max) {
                self.ranges += 1;
                let (lower, upper, prefix) = (range.lower.clone(), range.upper.clone(), range.prefix.clone());
                return group
                    .ranges
                    .push((hash, IndexRange { lower, upper, prefix, ..IndexRange::default() }));
            }
        }
        group.hashes.insert(hash, entries_max);
    }

    pub(super) fn extend(&mut self, other: &Self, entries_max: usize) {
        self.whole_domains.extend(&other.whole_domains, entries_max);
        for incoming in &other.groups {
            if let Some(at) = self.group(incoming.shape.clone(), entries_max) {
                self.groups[at].hashes.extend(&incoming.hashes, entries_max);
                incoming
                    .ranges
                    .iter()
                    .for_each(|(hash, range)| self.add_range(at, *hash, range, entries_max));
            }
        }
    }

    /// Finds or adds a group. At capacity, promotes the read to its domain instead.
    fn group(&mut self, shape: PredicateShape, entries_max: usize) -> Option<usize> {
        if let Some(at) = self.groups.iter().position(|group| group.shape == shape) {
            return Some(at);
        }
        if self.groups.len() < READ_LIST_MAX.min(entries_max)
            && self.keys + shape.keys.len() <= 2 * READ_LIST_MAX
        {
            self.keys += shape.keys.len();
            let seed = shape.seed();
            self.groups.push(PredicateGroup { shape, seed, hashes: IdBitmap::default(), ranges: Vec::new() });
            return Some(self.groups.len() - 1);
        }
        self.whole_domains.insert(hash_of(&shape.domain), entries_max);
        if let (Domain::Relationships(_), Coverage::Keys(_)) = (shape.domain, shape.coverage) {
            self.whole_domains.insert(hash_of(Domain::Nodes(None)), entries_max);
        }
        None
    }

    /// Adds lock keys, which two sets share if they looked up the same values.
    pub(super) fn add_hashes_to(&self, hashes: &mut IdBitmap, entries_max: usize) {
        hashes.extend(&self.whole_domains, entries_max);
        for group in &self.groups {
            hashes.extend(&group.hashes, entries_max);
            group.ranges.iter().for_each(|(hash, _)| hashes.insert(*hash, entries_max));
        }
    }

    pub(super) fn memory_bytes(&self) -> usize {
        self.whole_domains.memory_bytes()
            + self.groups.iter().map(PredicateGroup::memory_bytes).sum::<usize>()
    }
}
