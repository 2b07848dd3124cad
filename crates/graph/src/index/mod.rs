//! The content of one index: a persistent ordered set of (key values, entity id).
//!
//! A range, text or point index contains an entity if the entity has the label (or type) and every property
//! key of the index. Full-text indexes (`fulltext/`) and vector indexes have no
//! entries. Entries are sorted by orderability, so 1 and 1.0 are the same key. Uniqueness constraints are
//! checked with the same set. The planner uses the number of distinct keys.

pub(crate) mod entries;
mod points;
pub(crate) mod schema_catalog;
pub(crate) mod sorter;
pub(crate) mod source;
pub(crate) mod trigrams;

use std::cmp::Ordering;
use std::mem::take;
use std::sync::Arc;

use smallvec::SmallVec;

use self::entries::{BulkLoader, Entries};
use self::points::PointSet;
use self::sorter::Sorter;
use self::source::{IndexSource, REPORT_INTERVAL, Report};
use self::trigrams::Trigrams;
use crate::compare::{self, Equivalent};
use crate::fulltext::{self, Analyzer, InvertedIndex};
use crate::store::heap_size::{HeapSize, SeenPages};
use crate::store::reclaim::reclaim;
use crate::store::record::{Properties, property};
use crate::store::relocate::{Relocate, Relocator};
use crate::{Bound, IndexDefinition, IndexKind, IndexRange, KeyId, Value};

/// The values of one entry, in the order of the index's property keys.
pub(crate) type IndexKey = SmallVec<Equivalent, 1>;

/// Returns the values of all `keys`, or None if a property is missing. NaN is equal to nothing, but is
/// included, because a lookup for entities that have the property must find it.
fn complete_key(keys: &[KeyId], properties: &Properties) -> Option<IndexKey> {
    keys.iter()
        .map(|key| properties.iter().find(|(k, _)| k == key).map(|(_, value)| Equivalent(value.clone())))
        .collect()
}

/// Returns the keys under which an index stores an entity with these properties. The index must cover the
/// entity.
pub(crate) fn index_keys(definition: &IndexDefinition, properties: &Properties) -> SmallVec<IndexKey, 1> {
    match &definition.kind {
        IndexKind::Range | IndexKind::Text | IndexKind::Point => {
            complete_key(&definition.keys, properties).into_iter().collect()
        }
        IndexKind::Fulltext { .. } => (0..)
            .zip(definition.keys.iter().map(|key| property(properties, *key)))
            .filter(|(_, value)| fulltext::texts(value).next().is_some())
            .map(|(field, value)| [Value::Integer(field), value].into_iter().map(Equivalent).collect())
            .collect(),
        IndexKind::Vector { .. } => SmallVec::new(),
    }
}

/// Returns those [`index_keys`] that depend on `key`, which is one of the index's property keys.
pub(crate) fn index_keys_with(
    definition: &IndexDefinition,
    properties: &Properties,
    key: KeyId,
) -> SmallVec<IndexKey, 1> {
    match definition.kind {
        // Each field has its own index key.
        IndexKind::Fulltext { .. } => index_keys(definition, &[(key, property(properties, key))]),
        _ => index_keys(definition, properties),
    }
}

#[derive(Clone)]
pub(crate) struct Index {
    pub(crate) definition: IndexDefinition,
    pub(crate) entries: Entries,
    len: u64,
    /// The number of distinct keys in `entries`.
    distinct: u64,
    /// The inverted index of each property key of a full-text index. Empty for other kinds of index.
    pub(crate) fields: Vec<InvertedIndex>,
    /// Empty unless this is a text index.
    pub(crate) trigrams: Trigrams,
    points: PointSet,
    /// Shared by all versions of the index.
    versions: Arc<()>,
}

impl Drop for Index {
    fn drop(&mut self) {
        let Index { entries, len, fields, trigrams, points, versions, .. } = self;
        if Arc::strong_count(versions) == 1 {
            let terms: u64 = fields.iter().map(|field| field.statistics.terms).sum();
            reclaim(*len + terms, || (take(entries), take(fields), take(trigrams), take(points)));
        }
    }
}

impl Index {
    pub(crate) fn new(definition: IndexDefinition) -> Self {
        Index {
            definition,
            entries: Entries::default(),
            len: 0,
            distinct: 0,
            fields: Vec::new(),
            trigrams: Trigrams::default(),
            points: PointSet::default(),
            versions: Arc::default(),
        }
    }

    fn has_trigrams(&self) -> bool {
        self.definition.kind == IndexKind::Text && self.definition.keys.len() == 1
    }

    /// Returns the text of a key, if the index keeps its trigrams.
    fn text_of<'k>(&self, key: &'k [Equivalent]) -> Option<&'k str> {
        match key {
            [Equivalent(Value::String(text))] if self.has_trigrams() => Some(text),
            _ => None,
        }
    }

    /// Computes the trigrams from the keys.
    fn build_trigrams(&self, report: Report<'_>) -> Trigrams {
        let (mut entries, mut done) = (Sorter::default(), 0);
        if self.has_trigrams() {
            self.entries.scan(&[], |key, id| {
                trigrams::entries_of(self.text_of(key).unwrap_or(""), id)
                    .for_each(|entry| entries.push(entry));
                done += 1;
                done % REPORT_INTERVAL != 0 || report(done as f64 / self.len as f64 / 2.0)
            });
        }
        Trigrams::from_entries(entries, &|done| report(0.5 + done / 2.0))
    }

    pub(crate) fn derived_sets_match_keys(&self) -> bool {
        self.trigrams == self.build_trigrams(&|_| true) && self.points == PointSet::build(&self.entries)
    }

    /// Returns an entity with exactly these values, or None if there is none.
    pub(crate) fn find(&self, key: &IndexKey) -> Option<u64> {
        self.entries.find(key)
    }

    pub(crate) fn insert(&mut self, key: IndexKey, id: u64) {
        if let Some((field, value)) = self.field_of(&key) {
            return field.update(id, value, true);
        }
        self.distinct += u64::from(self.is_new_key(&key));
        self.entries.insert(&key, id);
        self.points.insert(&key, id);
        if let Some(text) = self.text_of(&key) {
            self.trigrams.insert(text, id);
        }
        self.len += 1;
    }

    pub(crate) fn remove(&mut self, key: IndexKey, id: u64) {
        if let Some((field, value)) = self.field_of(&key) {
            return field.update(id, value, false);
        }
        let is_removed = self.entries.remove(&key, id);
        assert!(is_removed, "index `{}`: entity {id} was not in it", self.definition.name);
        if let Some(text) = self.text_of(&key) {
            self.trigrams.remove(text, id);
        }
        self.points.remove(&key, id);
        self.len -= 1;
        self.distinct -= u64::from(self.is_new_key(&key));
    }

    /// Returns whether an entity that is not in the index would be the only one with this key. For the index of a
    /// constraint, the caller has checked that.
    fn is_new_key(&self, key: &IndexKey) -> bool {
        self.definition.owner.is_some() || self.find(key).is_none()
    }

    /// Fills a new index. If entities have the same key, returns the lowest id that repeats a key, and the id of
    /// the first entity with that key.
    /// If `report` stops the work, the index is incomplete.
    pub(crate) fn fill(&mut self, source: &IndexSource, report: Report<'_>) -> Option<(u64, u64)> {
        if let IndexKind::Fulltext { analyzer, .. } = &self.definition.kind {
            for (field, key) in source.keys.iter().enumerate() {
                let report = |done| report((field as f64 + done) / source.keys.len() as f64);
                let values = source.scan(&report).map(|id| (id, source.properties.get(id, *key).to_value()));
                let texts = values.filter(|(_, value)| fulltext::texts(value).next().is_some());
                self.fields.push(InvertedIndex::build(
                    Analyzer::by_name_or_default(analyzer),
                    texts,
                    &|| report(1.0),
                ));
            }
        }
        if !self.definition.kind.is_ordered() {
            return None;
        }
        // The fraction of the time that the scan takes. The rest is sorting.
        let (scan_share, mut unsorted) = (if self.has_trigrams() { 0.2 } else { 0.7 }, BulkLoader::default());
        for id in source.scan(&|done| report(done * scan_share)) {
            if let Some(key) = complete_key(&source.keys, &source.properties_of(id)) {
                self.len += 1;
                unsorted.push(&key, id);
            }
        }
        let (entries, duplicates) = report(scan_share).then(|| unsorted.sort())?;
        (self.entries, self.distinct) = (entries, self.len - duplicates.count);
        self.trigrams = self.build_trigrams(&|done| report(scan_share + done * (1.0 - scan_share)));
        self.points = PointSet::build(&self.entries);
        duplicates.first
    }

    /// Updates the `changed` entities from a new version of the source. Stops like [`Index::fill`], and at a
    /// duplicate in a unique index, which it returns.
    pub(crate) fn update(
        &mut self,
        [old, new]: [&IndexSource; 2],
        changed: &[u64],
        proceed: &dyn Fn() -> bool,
    ) -> Option<(u64, u64)> {
        let members = || changed.iter().copied().take_while(|_| proceed());
        // Entities may have swapped their unique keys, so all removals come first.
        for id in members().filter(|id| old.contains(*id)) {
            index_keys(&self.definition, &old.properties_of(id))
                .into_iter()
                .for_each(|key| self.remove(key, id));
        }
        for id in members().filter(|id| new.contains(*id)) {
            for key in index_keys(&self.definition, &new.properties_of(id)) {
                if let Some(existing) = self.definition.owner.as_ref().and_then(|_| self.find(&key)) {
                    return Some((id, existing));
                }
                self.insert(key, id);
            }
        }
        None
    }

    /// Reads a key of a full-text index, which is the position of a field and its value.
    fn field_of<'k>(&mut self, key: &'k IndexKey) -> Option<(&mut InvertedIndex, &'k Value)> {
        let [Equivalent(Value::Integer(field)), Equivalent(value)] = &key[..] else { return None };
        Some((self.fields.get_mut(*field as usize)?, value))
    }

    /// Returns the number of entries and the number of distinct keys.
    pub(crate) fn statistics(&self) -> (u64, u64) {
        (self.len, self.distinct)
    }

    pub(crate) fn for_each(&self, mut visit: impl FnMut(&[Equivalent], u64)) {
        self.entries.scan(&[], |key, id| {
            visit(key, id);
            true
        });
    }

    /// Visits the entities in the range until `visit` returns false. Without a fragment or an area, they are in index order.
    pub(crate) fn seek(&self, range: &IndexRange, mut visit: impl FnMut(u64) -> bool) {
        let depth = range.equal.len();
        assert!(depth <= self.definition.keys.len(), "a lookup has more values than the index has keys");
        if self.seek_fast_path(range, &mut visit).is_some() || range.equal.iter().any(never_equal) {
            return;
        }
        let prefix: IndexKey = range.equal.iter().cloned().map(Equivalent).collect();
        let mut start = prefix.clone();
        if let Some(text) = &range.prefix {
            start.push(Equivalent(Value::String(text.clone())));
        } else if let Bound::Included(value) | Bound::Excluded(value) = &range.lower {
            start.push(Equivalent(value.clone()));
        }
        // A key sorts before all longer keys that begin with it. The scan can therefore start at the key that
        // consists of `prefix` and the lower bound.
        let has_range = range.prefix.is_some()
            || !matches!((&range.lower, &range.upper), (Bound::Unbounded, Bound::Unbounded));
        self.entries.scan(&start, |key, id| {
            if key[..depth] != prefix[..] {
                return false;
            }
            match if has_range { range_position(&key[depth].0, range) } else { RangePosition::Inside } {
                RangePosition::Inside => visit(id),
                RangePosition::Before => true,
                RangePosition::After => false,
            }
        });
    }

    /// Like `seek`, in descending order. Supports only equalities, and bounds on the next key.
    pub(crate) fn seek_back(&self, range: &IndexRange, mut visit: impl FnMut(u64) -> bool) {
        let [lower, upper] = [&range.lower, &range.upper].map(|bound| match bound {
            Bound::Included(value) | Bound::Excluded(value) => Some(Equivalent(value.clone())),
            Bound::Unbounded => None,
        });
        // Null sorts after all other values.
        let depth = range.equal.len();
        let mut start: Vec<_> = range.equal.iter().cloned().map(Equivalent).chain(upper).collect();
        start.resize_with(self.definition.keys.len(), Equivalent::default);
        if range.equal.iter().any(never_equal) {
            return;
        }
        self.entries.scan_back(&start, |key, id| match range_position(&key[depth].0, range) {
            _ if key[..depth] != start[..depth] => false,
            RangePosition::Inside => visit(id),
            _ => key[depth..] >= *lower.as_slice(),
        });
    }

    /// Handles lookups that need no scan, returning whether all matches were visited. Returns None for other
    /// lookups.
    fn seek_fast_path(&self, range: &IndexRange, visit: impl FnMut(u64) -> bool) -> Option<bool> {
        if let Some(fragment) = range.fragment.as_ref().filter(|_| self.has_trigrams()) {
            return Some(match self.trigrams.candidates(fragment) {
                Some(ids) => ids.into_iter().all(visit),
                None => self.entries.with_fragment(fragment).all(visit),
            });
        }
        if let Some(corners) = &range.area {
            return Some(self.points.within(**corners).all(visit));
        }
        Some(match (&range.equal[..], &range.prefix) {
            _ if self.definition.keys.len() > 1 => return None,
            ([Value::Integer(key)], _) => self.entries.with_integers(*key..=*key).all(visit),
            ([Value::String(key)], _) => self.entries.with_string(key).all(visit),
            ([], Some(prefix)) => self.entries.with_prefix(prefix).all(visit),
            ([], None)
                if let Some(keys) = integers_in(range)
                    && self.entries.others_from(&[]).next().is_none() =>
            {
                self.entries.with_integers(keys).all(visit)
            }
            _ => return None,
        })
    }
}

/// Returns the integers between the bounds, if there is a bound and all bounds are integers.
fn integers_in(range: &IndexRange) -> Option<std::ops::RangeInclusive<i64>> {
    let end = |bound: &Bound, step, extreme| match bound {
        Bound::Unbounded => Some(extreme),
        Bound::Included(Value::Integer(limit)) => Some(*limit),
        Bound::Excluded(Value::Integer(limit)) => limit.checked_add(step),
        _ => None,
    };
    let has_bound = !matches!((&range.lower, &range.upper), (Bound::Unbounded, Bound::Unbounded));
    has_bound.then_some(end(&range.lower, 1, i64::MIN)?..=end(&range.upper, -1, i64::MAX)?)
}

/// An entry's position relative to a lookup range. After `Before` later entries may still match; after `After`
/// none can.
enum RangePosition {
    Before,
    Inside,
    After,
}

/// Returns whether a value is in the range. Cypher's comparison decides this; orderability only decides when
/// the scan can end.
fn range_position(value: &Value, range: &IndexRange) -> RangePosition {
    if let Some(prefix) = &range.prefix {
        return match value {
            Value::String(text) if text.starts_with(prefix.as_ref()) => RangePosition::Inside,
            _ => RangePosition::After,
        };
    }
    let side = |bound: &Bound, expected: Ordering| match bound {
        Bound::Unbounded => Some(true),
        Bound::Included(limit) | Bound::Excluded(limit) => match compare::compare(value, limit) {
            compare::Comparison::Ordered(Ordering::Equal) => Some(matches!(bound, Bound::Included(_))),
            compare::Comparison::Ordered(ordering) => Some(ordering == expected),
            compare::Comparison::Unordered => Some(false),
            // Unordered values such as durations still satisfy `x <= x`.
            compare::Comparison::Null => (matches!(bound, Bound::Included(_))
                && compare::equals(value, limit) == Some(true))
            .then_some(true),
        },
    };
    match (side(&range.lower, Ordering::Greater), side(&range.upper, Ordering::Less)) {
        (Some(true), Some(true)) => RangePosition::Inside,
        // The scan ends at a value that sorts after the upper bound. Without an upper bound, it ends at the
        // first value whose type sorts after the lower bound's type.
        _ => match &range.upper {
            Bound::Included(limit) | Bound::Excluded(limit) if compare::order(value, limit).is_gt() => {
                RangePosition::After
            }
            Bound::Unbounded if sorts_after_type(&range.lower, value) => RangePosition::After,
            _ => RangePosition::Before,
        },
    }
}

fn sorts_after_type(lower: &Bound, value: &Value) -> bool {
    match lower {
        Bound::Unbounded => false,
        Bound::Included(limit) | Bound::Excluded(limit) => {
            compare::type_rank(value) > compare::type_rank(limit)
        }
    }
}

/// Returns true for values that are equal to nothing in Cypher: null, NaN, and lists that contain one of
/// them.
fn never_equal(value: &Value) -> bool {
    match value {
        Value::Null => true,
        Value::Float(x) => x.is_nan(),
        Value::List(items) => items.iter().any(never_equal),
        _ => false,
    }
}

impl HeapSize for Index {
    fn heap_bytes(&self, seen: &mut SeenPages) -> u64 {
        self.entries.heap_bytes(seen)
            + self.fields.heap_bytes(seen)
            + self.trigrams.heap_bytes(seen)
            + self.points.heap_bytes(seen)
    }
}

impl Relocate for Index {
    fn relocated(&self, relocator: &mut Relocator) -> Option<Self> {
        let mut copy = self.clone();
        relocator
            .fields(&mut [&mut copy.entries, &mut copy.fields, &mut copy.trigrams, &mut copy.points])
            .then_some(copy)
    }
}
