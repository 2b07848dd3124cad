//! The properties of all nodes, or of all relationships, stored by column.
//!
//! A page belongs to 64 consecutive ids. It has one [`PropertyColumn`] for each key that any of these entities has.
//! A key therefore costs nothing in the pages that do not use it, however many keys the graph has. A change
//! copies the list of columns of one page, and the values of one column.

use std::collections::hash_map::Entry;

use rustc_hash::FxHashMap;
use triomphe::Arc;

use super::column::PropertyColumn;
use super::heap_size::{HeapSize, SeenPages};
use super::pages::{Pages, make_slice_mut};
use super::record::PropertyList;
use super::relocate::{Relocate, Relocator};
use super::slots::{locate, slots_of};
use super::wide_page;
use crate::compare::identical;
use crate::value::float_list::same_bits;
use crate::{FloatList, KeyId, Value, ValueRef};

/// The columns of a page, sorted by key. Only a [`wide_page`] has empty ones.
type PropertyPage = Option<Arc<[PropertyColumn]>>;

/// Builds a page from unsorted columns, dropping empty ones.
fn new_page(columns: impl Iterator<Item = PropertyColumn>) -> PropertyPage {
    let mut columns: Vec<_> = columns.filter(|column| !column.is_gap()).collect();
    columns.sort_by_key(|column| column.key);
    (!columns.is_empty()).then(|| wide_page::with_gaps(columns).into())
}

#[derive(Clone, Default)]
pub(crate) struct PropertyStore {
    pages: Pages<PropertyPage>,
}

/// Returns the position of a key among the columns of a page.
#[inline]
pub(crate) fn position(columns: &[PropertyColumn], key: KeyId) -> Option<usize> {
    if columns.len() <= 8 {
        return columns.iter().position(|column| column.key == key);
    }
    // Any further columns with this key are gaps.
    let at = columns.partition_point(|column| column.key < key);
    columns.get(at).is_some_and(|column| column.key == key).then_some(at)
}

/// Versions share most strings and lists, which saves comparing them.
fn is_unchanged(old: ValueRef<'_>, new: ValueRef<'_>) -> bool {
    use std::sync::Arc as Shared;
    let is_shared = match (old, new) {
        (ValueRef::String(a), ValueRef::String(b)) => Shared::ptr_eq(a, b),
        (ValueRef::FloatList(FloatList::Single(a)), ValueRef::FloatList(FloatList::Single(b))) => {
            Shared::ptr_eq(a, b)
        }
        (ValueRef::FloatList(FloatList::Double(a)), ValueRef::FloatList(FloatList::Double(b))) => {
            Shared::ptr_eq(a, b)
        }
        (ValueRef::Other(Value::List(a)), ValueRef::Other(Value::List(b))) => Shared::ptr_eq(a, b),
        _ => false,
    };
    is_shared || identical(&old.to_value(), &new.to_value())
}

impl PropertyStore {
    #[inline]
    pub(crate) fn columns(&self, page: u64) -> &[PropertyColumn] {
        self.pages.get(page).and_then(Option::as_deref).unwrap_or_default()
    }

    #[inline]
    pub(crate) fn get(&self, id: u64, key: KeyId) -> ValueRef<'_> {
        let (page, slot) = locate(id);
        let columns = self.columns(page);
        position(columns, key).map_or(ValueRef::Null, |at| columns[at].get(slot))
    }

    /// Yields the properties of an entity in ascending order of their keys.
    #[inline]
    pub(crate) fn iter(&self, id: u64) -> impl Iterator<Item = (KeyId, Value)> + '_ {
        self.borrowed(id).map(|(key, value)| (key, value.to_value()))
    }

    /// Like [`Self::iter`], without copying or unpacking the values.
    #[inline]
    pub(crate) fn borrowed(&self, id: u64) -> impl Iterator<Item = (KeyId, ValueRef<'_>)> {
        let (page, slot) = locate(id);
        let columns = self.columns(page).iter().filter(move |column| column.has(slot));
        columns.map(move |column| (column.key, column.get(slot)))
    }

    pub(crate) fn list(&self, id: u64) -> PropertyList {
        self.iter(id).collect()
    }

    /// Returns an entity's properties for these keys.
    pub(crate) fn select_keys(&self, id: u64, keys: &[KeyId]) -> PropertyList {
        let all = keys.iter().map(|key| (*key, self.get(id, *key).to_value()));
        all.filter(|(_, value)| !value.is_null()).collect()
    }

    /// Appends the numbers of the pages in which two versions may differ.
    pub(crate) fn diff(&self, other: &Self, out: &mut Vec<u64>) {
        self.pages.diff(&other.pages, out);
    }

    /// Returns the subset of `slots` whose values for a key may differ between two versions.
    pub(crate) fn changed_slots(&self, other: &Self, page: u64, key: KeyId, slots: u64) -> u64 {
        let versions = [self.columns(page), other.columns(page)];
        if std::ptr::eq(versions[0], versions[1]) {
            return 0;
        }
        let columns = versions.map(|columns| position(columns, key).map(|at| &columns[at]));
        let has_changed = |slot: &usize| {
            let [old, new] = columns.map(|column| column.map_or(ValueRef::Null, |column| column.get(*slot)));
            !is_unchanged(old, new)
        };
        slots_of(slots).filter(has_changed).fold(0, |changed, slot| changed | 1 << slot)
    }

    /// Sets properties of an entity. No key may occur twice, and no value may be null.
    pub(crate) fn insert(&mut self, id: u64, properties: impl ExactSizeIterator<Item = (KeyId, Value)>) {
        if properties.len() == 0 {
            return;
        }
        let (page, slot) = locate(id);
        let page = self.pages.get_mut(page);
        let columns = page.as_mut().map(make_slice_mut).unwrap_or_default();
        let mut new = Vec::new();
        for (key, value) in properties {
            match position(columns, key) {
                Some(at) if columns[at].is_gap() => columns[at] = PropertyColumn::new(key, slot, value),
                Some(at) => columns[at].set(slot, value),
                None if new.is_empty() => {
                    new.extend(wide_page::insert(columns, PropertyColumn::new(key, slot, value)));
                }
                None => new.push(PropertyColumn::new(key, slot, value)),
            }
        }
        if !new.is_empty() {
            *page = new_page(columns.iter().cloned().chain(new));
        }
    }

    /// Makes a property use this allocation for its numbers. Does nothing unless it is a list of the same 32-bit floats.
    pub(crate) fn share_numbers(&mut self, id: u64, key: KeyId, numbers: &std::sync::Arc<[f32]>) {
        if matches!(self.get(id, key), ValueRef::FloatList(FloatList::Single(old)) if same_bits(old, numbers))
        {
            let (page, slot) = locate(id);
            let columns = self.pages.get_mut(page).as_mut().map(make_slice_mut).unwrap_or_default();
            if let Some(at) = position(columns, key) {
                columns[at].replace_list(slot, FloatList::Single(numbers.clone()));
            }
        }
    }

    /// Sets properties of the entities of one page, given by slot. Unlike [`Self::insert`], it builds the page once.
    pub(crate) fn insert_all(&mut self, page: u64, properties: impl Iterator<Item = (usize, KeyId, Value)>) {
        let mut columns: FxHashMap<_, _> = self
            .columns(page)
            .iter()
            .filter(|column| !column.is_gap())
            .map(|column| (column.key, column.clone()))
            .collect();
        for (slot, key, value) in properties {
            match columns.entry(key) {
                Entry::Occupied(mut column) => column.get_mut().set(slot, value),
                Entry::Vacant(missing) => _ = missing.insert(PropertyColumn::new(key, slot, value)),
            }
        }
        if !columns.is_empty() {
            *self.pages.get_mut(page) = new_page(columns.into_values());
        }
    }

    /// Removes one property of an entity, or all of them if `key` is None.
    pub(crate) fn remove(&mut self, id: u64, key: Option<KeyId>) {
        let (number, slot) = locate(id);
        let columns = self.columns(number);
        let selected =
            key.map_or(0..columns.len(), |key| position(columns, key).map_or(0..0, |at| at..at + 1));
        if !columns[selected.clone()].iter().any(|column| column.has(slot)) {
            return;
        }
        let page = self.pages.get_mut(number);
        let columns = page.as_mut().map(make_slice_mut).unwrap_or_default();
        let mut has_emptied = false;
        for column in columns[selected].iter_mut().filter(|column| column.has(slot)) {
            column.remove(slot);
            if column.is_gap() {
                (*column, has_emptied) = (PropertyColumn::gap(column.key), true);
            }
        }
        if !has_emptied || key.is_some() && !wide_page::is_wasteful(columns) {
            return;
        }
        *page = new_page(columns.iter().cloned());
        if page.is_none() {
            self.pages.remove(number);
        }
    }

    /// Counts the properties of all entities, for the self-check.
    pub(crate) fn count(&self) -> usize {
        let mut count = 0;
        self.pages
            .for_each(|page, _| count += self.columns(page).iter().map(PropertyColumn::len).sum::<usize>());
        count
    }
}

impl HeapSize for PropertyStore {
    fn heap_bytes(&self, seen: &mut SeenPages) -> u64 {
        self.pages.heap_bytes(seen)
    }
}

impl Relocate for PropertyStore {
    fn relocated(&self, relocator: &mut Relocator) -> Option<Self> {
        Some(Self { pages: self.pages.relocated(relocator)? })
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::prelude::*;

    use super::*;

    /// Returns how many columns have moved since the last call, by looking at a sample.
    fn count_moves(store: &PropertyStore, sample: &mut Vec<(*const PropertyColumn, KeyId)>) -> usize {
        const STEP: usize = 61;
        let now =
            store.columns(0).iter().step_by(STEP).map(|column| (std::ptr::from_ref(column), column.key));
        let before = std::mem::replace(sample, now.collect());
        STEP * sample.iter().enumerate().filter(|(at, now)| before.get(*at) != Some(now)).count()
    }

    #[test]
    fn adding_and_removing_keys_in_any_order_moves_few_columns() {
        const KEYS: u32 = 30_000;
        for step in [1, KEYS - 1, 7_919] {
            let (mut store, mut sample, mut moves) = (PropertyStore::default(), Vec::new(), 0);
            for is_added in [true, false] {
                for key in (0..KEYS).map(|number| KeyId(number * step % KEYS)) {
                    assert_eq!(matches!(store.get(0, key), ValueRef::Null), is_added);
                    if is_added {
                        store.insert(0, [(key, Value::Integer(1))].into_iter())
                    } else {
                        store.remove(0, Some(key))
                    }
                    moves += count_moves(&store, &mut sample);
                }
            }
            assert!(store.columns(0).is_empty());
            assert!(moves < 1_000 * KEYS as usize, "{moves} moves with a step of {step}");
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(60))]

        #[test]
        fn every_version_agrees_with_a_map(
            keys in prop_oneof![1..14_u32, 300..400_u32],
            steps in prop::collection::vec((0..130_u64, any::<u32>(), 0..200_i64), 0..1500),
        ) {
            let (mut store, mut model, mut versions) = (PropertyStore::default(), BTreeMap::new(), Vec::new());
            for (id, key, number) in steps {
                let key = KeyId(key % keys);
                // A key has its own type, with rare exceptions.
                let value = match (key.0 + u32::from(number == 199)) % 4 {
                    0 => Value::Integer(number),
                    1 => Value::Float(number as f64),
                    2 => Value::from(number.to_string()),
                    _ => Value::Boolean(number % 2 == 0),
                };
                match number {
                    0..3 => versions.push((store.clone(), model.clone())),
                    3..8 => {
                        store.remove(id, None);
                        model.retain(|(existing, _), _| *existing != id);
                    }
                    8..40 => {
                        store.remove(id, Some(key));
                        model.remove(&(id, key));
                    }
                    _ => {
                        model.insert((id, key), format!("{value:?}"));
                        store.insert(id, [(key, value)].into_iter());
                    }
                }
            }
            versions.push((store, model));
            for (store, model) in versions {
                prop_assert_eq!(store.count(), model.len());
                let all = (0..130).flat_map(|id| store.iter(id).map(move |(key, _)| (id, key)));
                let all = all.map(|(id, key)| ((id, key), format!("{:?}", store.get(id, key).to_value())));
                prop_assert!(all.eq(model));
            }
        }
    }
}
