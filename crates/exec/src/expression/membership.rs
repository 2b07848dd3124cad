//! Evaluates `x IN list` for long lists that are searched repeatedly, such as a parameter in a WHERE clause.
//!
//! The second lookup in a list builds a hash set. Lists are identified by address, so recognizing one
//! compares no elements.

use std::sync::{Arc, Weak};

use rustc_hash::FxHashSet;
use samyama_graph::compare::equals;
use samyama_graph::{Equivalent, Value};

use super::Memory;
use super::logic::list_contains;
use crate::ExecError;

/// Linear search is faster for shorter lists.
const LENGTH_MIN: usize = 16;
/// The cache capacity. Queries rarely search more lists at a time.
const LISTS_MAX: usize = 4;
/// A client can choose values whose hashes collide, so building a set has to be interruptible.
const INSERTS_PER_CHECK: usize = 128;

/// The lists most recently searched by `IN`.
#[derive(Default)]
pub(crate) struct Lists {
    cached: Vec<CachedList>,
    /// The next entry to replace.
    next: usize,
}

struct CachedList {
    /// Prevents address reuse without keeping the elements alive.
    list: Weak<Vec<Value>>,
    elements: Option<Elements>,
}

/// The elements of a list by hash.
struct Elements {
    values: FxHashSet<Equivalent>,
    has_null: bool,
    /// An element is a list or map with a null inside. A comparison with it can be null.
    has_null_inside: bool,
}

/// Returns whether a list or map contains a null.
fn has_null_inside(value: &Value) -> bool {
    let is_found = |item: &Value| item.is_null() || has_null_inside(item);
    match value {
        Value::List(items) => items.iter().any(is_found),
        Value::Map(map) => map.iter().any(|(_, item)| is_found(item)),
        _ => false,
    }
}

impl Elements {
    /// Returns None if memory is short. The caller falls back to linear search.
    fn new(
        list: &[Value],
        memory: &Memory<'_>,
        check: impl Fn() -> Result<(), ExecError>,
    ) -> Result<Option<Elements>, ExecError> {
        // A hash table has up to 2.3 buckets per element.
        if memory.ensure(3 * size_of_val(list)).is_err() {
            return Ok(None);
        }
        let mut values = FxHashSet::default();
        for chunk in list.chunks(INSERTS_PER_CHECK) {
            check()?;
            values.extend(chunk.iter().filter(|item| !item.is_null()).cloned().map(Equivalent));
        }
        Ok(Some(Elements {
            values,
            has_null: list.iter().any(Value::is_null),
            has_null_inside: list.iter().any(has_null_inside),
        }))
    }

    /// Computes `value IN list`. Returns None if the list must be searched: a comparison of lists or maps
    /// with nulls inside can be null.
    fn contains(&self, value: &Value) -> Option<Option<bool>> {
        if value.is_null() {
            return Some(None);
        }
        let is_container = matches!(value, Value::List(_) | Value::Map(_));
        if is_container && (self.has_null_inside || has_null_inside(value)) {
            return None;
        }
        // NaN is found by hash but equals nothing, and neither does any other element that is equivalent.
        let value = Equivalent(value.clone());
        let is_found = self.values.get(&value).is_some_and(|found| equals(&found.0, &value.0) == Some(true));
        Some(if is_found { Some(true) } else { (!self.has_null).then_some(false) })
    }
}

impl Lists {
    /// Computes `value IN list` if the list has a hash set.
    pub(super) fn look_up(&self, value: &Value, list: &Value) -> Option<Option<bool>> {
        let Value::List(items) = list else { return None };
        let cached = self.cached.iter().find(|cached| cached.list.as_ptr() == Arc::as_ptr(items))?;
        cached.elements.as_ref()?.contains(value)
    }

    /// Computes `value IN list`. None means null.
    pub(super) fn contains(
        &mut self,
        value: &Value,
        list: &Value,
        memory: &Memory<'_>,
        check: impl Fn() -> Result<(), ExecError>,
    ) -> Result<Option<bool>, ExecError> {
        let Value::List(items) = list else { return Ok(list_contains(value, list)) };
        if items.len() < LENGTH_MIN {
            return Ok(list_contains(value, list));
        }
        let Some(cached) = self.cached.iter_mut().find(|cached| cached.list.as_ptr() == Arc::as_ptr(items))
        else {
            self.cache_list(items);
            return Ok(list_contains(value, list));
        };
        if cached.elements.is_none() {
            cached.elements = Elements::new(items, memory, check)?;
        }
        let found = cached.elements.as_ref().and_then(|elements| elements.contains(value));
        Ok(found.unwrap_or_else(|| list_contains(value, list)))
    }

    fn cache_list(&mut self, list: &Arc<Vec<Value>>) {
        let new = CachedList { list: Arc::downgrade(list), elements: None };
        if self.cached.len() < LISTS_MAX {
            self.cached.push(new);
            return;
        }
        self.cached[self.next] = new;
        self.next = (self.next + 1) % LISTS_MAX;
    }
}

#[cfg(test)]
mod tests {
    use samyama_graph::{Date, Map, Value};

    use super::*;

    fn list(items: Vec<Value>) -> Value {
        Value::from(items)
    }

    /// Values that are equal, equivalent but not equal, or neither.
    fn values() -> Vec<Value> {
        let map = |value| Value::from(Map::from_pairs([(Arc::from("a"), value)]));
        vec![
            Value::Integer(1),
            Value::Float(1.0),
            Value::Float(1.5),
            Value::Float(0.0),
            Value::Float(-0.0),
            Value::Float(f64::NAN),
            Value::Integer(i64::MAX),
            Value::Float(i64::MAX as f64),
            Value::from("a"),
            Value::from(""),
            Value::Boolean(true),
            Value::Date(Date { days: 18_262 }),
            list(vec![]),
            list(vec![Value::Integer(1), Value::Float(2.0)]),
            list(vec![Value::Float(1.0), Value::Integer(2)]),
            list(vec![Value::Float(f64::NAN)]),
            map(Value::Integer(1)),
        ]
    }

    #[test]
    fn hash_lookup_matches_linear_search() {
        let nulls = [Value::Null, list(vec![Value::Integer(1), Value::Null])];
        let requested: Vec<Value> = values().into_iter().chain(nulls.clone()).collect();
        for extra in [vec![], vec![nulls[0].clone()], vec![nulls[1].clone()], nulls.to_vec()] {
            for omitted in 0..values().len() {
                let mut items: Vec<Value> = values();
                items.remove(omitted);
                items.extend(extra.clone());
                let searched = list(items);
                let (mut lists, memory) = (Lists::default(), Memory::new(usize::MAX));
                for value in requested.iter().chain(&requested) {
                    let found = lists.contains(value, &searched, &memory, || Ok(())).unwrap();
                    assert_eq!(found, list_contains(value, &searched), "{value:?} IN {searched:?}");
                }
                assert!(lists.cached[0].elements.is_some(), "the elements are found by hash");
            }
        }
    }

    #[test]
    fn low_memory_falls_back_to_linear_search() {
        let (mut lists, memory) = (Lists::default(), Memory::new(100));
        let searched = list((0..20).map(Value::Integer).collect());
        for _ in 0..3 {
            assert_eq!(
                lists.contains(&Value::Integer(7), &searched, &memory, || Ok(())).unwrap(),
                Some(true)
            );
        }
        assert!(lists.cached[0].elements.is_none());
    }
}
