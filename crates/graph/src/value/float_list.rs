//! Packed storage for long float lists such as embeddings, using 4 or 8 bytes per element instead of the 24
//! of a [`Value`]. Packing is lossless and transparent to readers.

use std::cell::RefCell;
use std::ops::RangeInclusive;
use std::sync::Arc;

use crate::Value;

/// The lengths of the lists that are packed. Reading a packed list takes time in proportion to its length.
const LENGTHS: RangeInclusive<usize> = 32..=4_096;

thread_local! {
    /// A cache of recently unpacked lists, newest first. Without it, a loop over `a.vector[i] * b.vector[i]`
    /// would unpack both lists for each `i`.
    static UNPACKED: RefCell<[Option<(FloatList, Value)>; 4]> = const { RefCell::new([const { None }; 4]) };
}

#[derive(Clone, Debug)]
pub enum FloatList {
    /// Every number fits into 32 bits. A vector index shares this allocation.
    Single(Arc<[f32]>),
    Double(Arc<[f64]>),
}

/// Unlike `==`, this tells 0.0 from -0.0.
pub(crate) fn same_bits(a: &[f32], b: &[f32]) -> bool {
    a.len() == b.len() && a.iter().zip(b).all(|(x, y)| x.to_bits() == y.to_bits())
}

impl FloatList {
    /// Returns None if the value is not a list of floats with one of the `LENGTHS`.
    pub(crate) fn pack(value: &Value) -> Option<Self> {
        let Value::List(items) = value else { return None };
        if !Self::can_pack(items) {
            return None;
        }
        let numbers =
            items.iter().map(|item| if let Value::Float(number) = item { *number } else { f64::NAN });
        Some(if numbers.clone().all(|number| f64::from(number as f32) == number) {
            FloatList::Single(numbers.map(|number| number as f32).collect())
        } else {
            FloatList::Double(numbers.collect())
        })
    }

    /// Returns whether the graph stores a list as a packed copy.
    pub fn can_pack(items: &[Value]) -> bool {
        LENGTHS.contains(&items.len()) && items.iter().all(|item| matches!(item, Value::Float(_)))
    }

    pub(crate) fn len(&self) -> usize {
        match self {
            FloatList::Single(numbers) => numbers.len(),
            FloatList::Double(numbers) => numbers.len(),
        }
    }

    pub fn to_value(&self) -> Value {
        UNPACKED.with_borrow_mut(|unpacked| {
            if let Some((_, value)) = unpacked.iter().flatten().find(|(list, _)| list.is_same(self)) {
                return value.clone();
            }
            let items: Vec<_> = match self {
                FloatList::Single(all) => all.iter().map(|number| Value::Float(f64::from(*number))).collect(),
                FloatList::Double(all) => all.iter().copied().map(Value::Float).collect(),
            };
            unpacked.rotate_right(1);
            unpacked[0].insert((self.clone(), items.into())).1.clone()
        })
    }

    /// Returns the numbers, rounded to 32 bits.
    pub(crate) fn to_f32(&self) -> Arc<[f32]> {
        match self {
            FloatList::Single(all) => Arc::clone(all),
            FloatList::Double(all) => all.iter().map(|number| *number as f32).collect(),
        }
    }

    fn is_same(&self, other: &Self) -> bool {
        match (self, other) {
            (FloatList::Single(a), FloatList::Single(b)) => Arc::ptr_eq(a, b),
            (FloatList::Double(a), FloatList::Double(b)) => Arc::ptr_eq(a, b),
            _ => false,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::store::column::PropertyColumn;
    use crate::{KeyId, ValueRef};

    #[test]
    fn a_column_returns_every_list_as_it_was_stored() {
        let last_values = [1.5, -0.0, f64::INFINITY, 0.1, 1e300, 1e-300, f64::NAN].map(Value::Float);
        let list = |last| Value::from([vec![Value::Float(0.25); 31], vec![last]].concat());
        let lists: Vec<_> = last_values.into_iter().chain([Value::Integer(1)]).map(list).collect();
        let mut column = PropertyColumn::new(KeyId(0), 0, lists[0].clone());
        for (slot, list) in lists.iter().enumerate() {
            column.set(slot, list.clone());
            match (slot, column.get(slot)) {
                (0..3, ValueRef::FloatList(FloatList::Single(_)))
                | (3..7, ValueRef::FloatList(FloatList::Double(_)))
                | (7, ValueRef::Other(_)) => {}
                other => panic!("{other:?}"),
            }
            let read: Vec<_> = (0..=slot).map(|slot| column.get(slot).to_value()).collect();
            assert_eq!(format!("{read:?}"), format!("{:?}", &lists[..=slot]));
        }
    }
}
