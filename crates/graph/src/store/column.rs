//! The values that the 64 entities of one page have for one property key.
//!
//! If all values are Booleans, integers, floats or strings, the column stores them without a type tag. `slots.rs` describes the arrays.

use triomphe::Arc;

use super::heap_size::{HeapSize, SeenPages};
use super::prefetch::RefCounted;
use super::relocate::{Relocate, Relocator};
use super::slots::{SLOTS, clear, get_or_insert, item, slots_of};
use crate::{FloatList, KeyId, Value, ValueRef};

static BOOLEANS: [Value; 2] = [Value::Boolean(false), Value::Boolean(true)];

#[derive(Clone)]
pub(crate) struct PropertyColumn {
    pub(crate) key: KeyId,
    /// One bit for each slot that has a value.
    present: u64,
    values: Values,
}

#[derive(Clone)]
enum Values {
    /// One bit for each slot.
    Booleans(u64),
    Integers(Arc<[i64]>),
    Floats(Arc<[f64]>),
    Strings(Arc<[Option<std::sync::Arc<str>>]>),
    FloatLists(Arc<[Option<FloatList>]>),
    Any(Arc<[Tagged]>),
}

/// A value in a column of mixed types. Lists stay packed, or one small write could multiply the size of its neighbors.
#[derive(Clone)]
enum Tagged {
    Plain(Value),
    Packed(Arc<FloatList>),
}

const _: () = assert!(size_of::<Tagged>() == size_of::<Value>());

impl Default for Tagged {
    fn default() -> Self {
        Self::Plain(Value::Null)
    }
}

impl RefCounted for Tagged {
    #[inline(always)]
    fn prefetch_count(&self) {
        if let Self::Plain(value) = self {
            value.prefetch_count();
        }
    }
}

impl From<Value> for Tagged {
    fn from(value: Value) -> Self {
        FloatList::pack(&value).map_or(Self::Plain(value), |list| Self::Packed(Arc::new(list)))
    }
}

impl RefCounted for PropertyColumn {
    #[inline(always)]
    fn prefetch_count(&self) {
        match &self.values {
            Values::Booleans(_) => {}
            Values::Integers(all) => all.prefetch_count(),
            Values::Floats(all) => all.prefetch_count(),
            Values::Strings(all) => all.prefetch_count(),
            Values::FloatLists(all) => all.prefetch_count(),
            Values::Any(all) => all.prefetch_count(),
        }
    }
}

impl PropertyColumn {
    /// Creates a column with one value, which must not be null.
    pub(crate) fn new(key: KeyId, slot: usize, value: Value) -> Self {
        let values = match value {
            Value::Boolean(is_true) => Values::Booleans(u64::from(is_true) << slot),
            Value::Integer(number) => Values::Integers(Arc::from_iter([number])),
            Value::Float(number) => Values::Floats(Arc::from_iter([number])),
            Value::String(text) => Values::Strings(Arc::from_iter([Some(text)])),
            other if let Some(list) = FloatList::pack(&other) => {
                Values::FloatLists(Arc::from_iter([Some(list)]))
            }
            other => Values::Any(Arc::from_iter([Tagged::Plain(other)])),
        };
        PropertyColumn { key, present: 1 << slot, values }
    }

    /// Returns an empty column. See `wide_page.rs`.
    pub(crate) fn gap(key: KeyId) -> Self {
        PropertyColumn { key, present: 0, values: Values::Booleans(0) }
    }

    #[inline]
    pub(crate) fn is_gap(&self) -> bool {
        self.present == 0
    }

    pub(crate) fn len(&self) -> usize {
        self.present.count_ones() as usize
    }

    #[inline]
    pub(crate) fn has(&self, slot: usize) -> bool {
        self.present >> slot & 1 == 1
    }

    #[inline(always)]
    pub(crate) fn get(&self, slot: usize) -> ValueRef<'_> {
        if !self.has(slot) {
            return ValueRef::Null;
        }
        match &self.values {
            Values::Booleans(bits) => ValueRef::Other(&BOOLEANS[(bits >> slot & 1) as usize]),
            Values::Integers(all) => ValueRef::Integer(*item::<SLOTS, _>(all, self.present, slot)),
            Values::Floats(all) => ValueRef::Float(*item::<SLOTS, _>(all, self.present, slot)),
            Values::Strings(all) => {
                item::<SLOTS, _>(all, self.present, slot).as_ref().map_or(ValueRef::Null, ValueRef::String)
            }
            Values::FloatLists(all) => {
                item::<SLOTS, _>(all, self.present, slot).as_ref().map_or(ValueRef::Null, ValueRef::FloatList)
            }
            Values::Any(all) => match item::<SLOTS, _>(all, self.present, slot) {
                Tagged::Plain(value) => value.into(),
                Tagged::Packed(list) => ValueRef::FloatList(list),
            },
        }
    }

    /// Returns the array and its mask, if all values are integers.
    #[inline]
    pub(crate) fn integers(&self) -> Option<(&[i64], u64)> {
        if let Values::Integers(all) = &self.values { Some((all, self.present)) } else { None }
    }

    /// Returns the array and its mask, if all values are floats.
    #[inline]
    pub(crate) fn floats(&self) -> Option<(&[f64], u64)> {
        if let Values::Floats(all) = &self.values { Some((all, self.present)) } else { None }
    }

    /// Adds or replaces a value, which must not be null.
    pub(crate) fn set(&mut self, slot: usize, value: Value) {
        let present = self.present;
        match (&mut self.values, value) {
            (Values::Booleans(bits), Value::Boolean(is_true)) => {
                *bits = *bits & !(1 << slot) | u64::from(is_true) << slot
            }
            (Values::Integers(all), Value::Integer(number)) => {
                *get_or_insert::<SLOTS, _>(all, present, slot) = number
            }
            (Values::Floats(all), Value::Float(number)) => {
                *get_or_insert::<SLOTS, _>(all, present, slot) = number
            }
            (Values::Strings(all), Value::String(text)) => {
                *get_or_insert::<SLOTS, _>(all, present, slot) = Some(text)
            }
            (Values::FloatLists(all), value) if let Some(list) = FloatList::pack(&value) => {
                *get_or_insert::<SLOTS, _>(all, present, slot) = Some(list);
            }
            (Values::Any(all), value) => *get_or_insert::<SLOTS, _>(all, present, slot) = value.into(),
            (_, value) => {
                let tagged = |slot| match self.get(slot) {
                    ValueRef::FloatList(list) => Tagged::Packed(Arc::new(list.clone())),
                    other => Tagged::Plain(other.to_value()),
                };
                let mut all = slots_of(present).map(tagged).collect();
                *get_or_insert::<SLOTS, _>(&mut all, present, slot) = value.into();
                self.values = Values::Any(all);
            }
        }
        self.present |= 1 << slot;
    }

    /// Replaces a packed list, which must exist.
    pub(crate) fn replace_list(&mut self, slot: usize, list: FloatList) {
        match &mut self.values {
            Values::FloatLists(all) => *get_or_insert::<SLOTS, _>(all, self.present, slot) = Some(list),
            Values::Any(all) => {
                *get_or_insert::<SLOTS, _>(all, self.present, slot) = Tagged::Packed(Arc::new(list))
            }
            _ => unreachable!("no other column has packed lists"),
        }
    }

    /// Removes a value, which must exist.
    pub(crate) fn remove(&mut self, slot: usize) {
        match &mut self.values {
            Values::Booleans(_) => {}
            Values::Integers(all) => clear::<SLOTS, _>(all, self.present, slot),
            Values::Floats(all) => clear::<SLOTS, _>(all, self.present, slot),
            Values::Strings(all) => clear::<SLOTS, _>(all, self.present, slot),
            Values::FloatLists(all) => clear::<SLOTS, _>(all, self.present, slot),
            Values::Any(all) => clear::<SLOTS, _>(all, self.present, slot),
        }
        self.present &= !(1 << slot);
    }
}

impl HeapSize for PropertyColumn {
    fn heap_bytes(&self, seen: &mut SeenPages) -> u64 {
        match &self.values {
            Values::Booleans(_) => 0,
            Values::Integers(all) => all.heap_bytes(seen),
            Values::Floats(all) => all.heap_bytes(seen),
            Values::Strings(all) => all.heap_bytes(seen),
            Values::FloatLists(all) => all.heap_bytes(seen),
            Values::Any(all) => all.heap_bytes(seen),
        }
    }
}

impl HeapSize for Tagged {
    fn heap_bytes(&self, seen: &mut SeenPages) -> u64 {
        match self {
            Self::Plain(value) => value.heap_bytes(seen),
            Self::Packed(list) => list.heap_bytes(seen),
        }
    }
}

impl Relocate for PropertyColumn {
    fn relocated(&self, relocator: &mut Relocator) -> Option<Self> {
        Some(Self { values: relocator.column(self.key, &self.values)?, ..*self })
    }
}

impl Relocate for Values {
    fn relocated(&self, relocator: &mut Relocator) -> Option<Self> {
        match self {
            Self::Integers(all) => all.relocated(relocator).map(Self::Integers),
            Self::Floats(all) => all.relocated(relocator).map(Self::Floats),
            Self::Strings(all) => all.relocated(relocator).map(Self::Strings),
            Self::FloatLists(all) => all.relocated(relocator).map(Self::FloatLists),
            Self::Any(all) => all.relocated(relocator).map(Self::Any),
            Self::Booleans(_) => None,
        }
    }
}

impl Relocate for Tagged {
    fn relocated(&self, relocator: &mut Relocator) -> Option<Self> {
        match self {
            Self::Plain(value) => value.relocated(relocator).map(Self::Plain),
            Self::Packed(list) => list.relocated(relocator).map(Self::Packed),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lists_stay_packed_beside_other_types() {
        let list = Value::from(vec![Value::Float(0.5); 100]);
        let mut column = PropertyColumn::new(KeyId(0), 0, list.clone());
        column.set(1, Value::Integer(1));
        column.set(2, list.clone());
        for slot in [0, 2] {
            assert!(matches!(column.get(slot), ValueRef::FloatList(packed) if packed.to_value() == list));
        }
    }
}
