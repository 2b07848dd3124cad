//! Compares values in the four ways that Cypher defines (CIP2016-06-14).
//!
//! - Equality (`=`) and comparability (`<`) are three-valued: the result can be null.
//! - Equivalence (grouping, DISTINCT) and orderability (ORDER BY, indexes) are defined for any two values.

use std::cell::RefCell;
use std::cmp::Ordering;
use std::hash::{Hash, Hasher};
use std::sync::{Arc, Weak};

use crate::{Copied, DateTime, Duration, Map, Value, Zone};

const MEMOIZED_LENGTH_MIN: usize = 64;

thread_local! {
    /// Caches the hashes of recent long lists, because a collected list is often the grouping key of many
    /// rows. The weak reference prevents in-place mutation and address reuse.
    static HASHED: RefCell<[(Weak<Vec<Value>>, u64); 4]> = RefCell::default();
}

/// Compares an integer with a float exactly. The integer is never converted to f64, which cannot represent
/// 2^53 + 1, for example. Returns None if the float is NaN.
pub fn compare_integer_float(integer: i64, float: f64) -> Option<Ordering> {
    const TWO_63: f64 = 9_223_372_036_854_775_808.0;
    if float.is_nan() {
        None
    } else if float >= TWO_63 {
        Some(Ordering::Less)
    } else if float < -TWO_63 {
        Some(Ordering::Greater)
    } else {
        let whole = float.trunc();
        Some(
            integer
                .cmp(&(whole as i64))
                .then_with(|| 0.0_f64.partial_cmp(&(float - whole)).unwrap_or(Ordering::Equal)),
        )
    }
}

/// Computes Cypher's `a = b`. None means null.
pub fn equals(a: &Value, b: &Value) -> Option<bool> {
    match (a, b) {
        (Value::Null, _) | (_, Value::Null) => None,
        (Value::List(x), Value::List(y)) => {
            if x.len() != y.len() {
                return Some(false);
            }
            conjunction(x.iter().zip(y.iter()).map(|(x, y)| equals(x, y)))
        }
        (Value::Map(x), Value::Map(y)) => {
            if x.len() != y.len() || x.iter().zip(y.iter()).any(|((k, _), (l, _))| k != l) {
                return Some(false);
            }
            conjunction(x.iter().zip(y.iter()).map(|((_, x), (_, y))| equals(x, y)))
        }
        (Value::Integer(x), Value::Float(y)) => Some(compare_integer_float(*x, *y) == Some(Ordering::Equal)),
        (Value::Float(x), Value::Integer(y)) => Some(compare_integer_float(*y, *x) == Some(Ordering::Equal)),
        (Value::Float(x), Value::Float(y)) => Some(x == y),
        (Value::Path(x), Value::Path(y)) => Some(
            x.start == y.start
                && x.steps.len() == y.steps.len()
                && x.steps
                    .iter()
                    .zip(&y.steps)
                    .all(|(s, t)| s.relationship == t.relationship && s.node == t.node),
        ),
        (Value::Point(x), Value::Point(y)) => Some(x == y),
        _ => Some(type_rank(a) == type_rank(b) && order(a, b) == Ordering::Equal),
    }
}

fn conjunction(parts: impl Iterator<Item = Option<bool>>) -> Option<bool> {
    let mut result = Some(true);
    for part in parts {
        match part {
            Some(false) => return Some(false),
            None => result = None,
            Some(true) => {}
        }
    }
    result
}

/// The result of a comparison, from which `<`, `<=`, `>` and `>=` are computed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Comparison {
    Ordered(Ordering),
    /// A number was compared with NaN: `<`, `<=`, `>` and `>=` are all false.
    Unordered,
    /// The values are not comparable: `<`, `<=`, `>` and `>=` are all null.
    Null,
}

/// Compares two values by Cypher's comparability.
pub fn compare(a: &Value, b: &Value) -> Comparison {
    let ordered = |ordering: Option<Ordering>| ordering.map_or(Comparison::Unordered, Comparison::Ordered);
    match (a, b) {
        (Value::Integer(x), Value::Integer(y)) => Comparison::Ordered(x.cmp(y)),
        (Value::Integer(x), Value::Float(y)) => ordered(compare_integer_float(*x, *y)),
        (Value::Float(x), Value::Integer(y)) => ordered(compare_integer_float(*y, *x).map(Ordering::reverse)),
        (Value::Float(x), Value::Float(y)) => ordered(x.partial_cmp(y)),
        (Value::List(x), Value::List(y)) => compare_elements(x.iter().zip(y.iter()), x.len().cmp(&y.len())),
        (Value::Map(x), Value::Map(y)) => match order_keys(x, y) {
            Ordering::Equal => compare_elements(value_pairs(x, y), Ordering::Equal),
            ordering => Comparison::Ordered(ordering),
        },
        (
            Value::Node(_)
            | Value::Relationship(_)
            | Value::VirtualRelationship(_)
            | Value::Path(_)
            | Value::Copied(_),
            _,
        ) if type_rank(a) == type_rank(b) => Comparison::Ordered(order(a, b)),
        (Value::String(_), Value::String(_))
        | (Value::Bytes(_), Value::Bytes(_))
        | (Value::Boolean(_), Value::Boolean(_))
        | (Value::Date(_), Value::Date(_))
        | (Value::LocalTime(_), Value::LocalTime(_))
        | (Value::Time(_), Value::Time(_))
        | (Value::LocalDateTime(_), Value::LocalDateTime(_))
        | (Value::DateTime(_), Value::DateTime(_)) => Comparison::Ordered(order(a, b)),
        _ => Comparison::Null,
    }
}

/// The first pair that is not equal decides, or else `tie`. A NaN inside a list or map makes it incomparable.
fn compare_elements<'v>(
    mut pairs: impl Iterator<Item = (&'v Value, &'v Value)>,
    tie: Ordering,
) -> Comparison {
    let difference = pairs.find_map(|(x, y)| match x {
        // Calling `equals` first would traverse a container again at each level.
        Value::List(_) | Value::Map(_) => {
            Some(compare(x, y)).filter(|found| *found != Comparison::Ordered(Ordering::Equal))
        }
        _ => (equals(x, y) != Some(true)).then(|| compare(x, y)),
    });
    match difference {
        None => Comparison::Ordered(tie),
        Some(Comparison::Unordered) => Comparison::Null,
        Some(comparison) => comparison,
    }
}

fn time_instant(nanoseconds: u64, offset_seconds: i32) -> i128 {
    i128::from(nanoseconds) - i128::from(offset_seconds) * 1_000_000_000
}

/// Returns the position of the value's type in the order MAP < NODE < RELATIONSHIP < LIST < PATH < VECTOR < POINT <
/// DATETIME < LOCAL DATETIME < DATE < TIME < LOCAL TIME < DURATION < STRING < BOOLEAN < UUID < NUMBER < null. Cypher
/// does not order bytes; here they come before strings.
pub(crate) fn type_rank(value: &Value) -> u8 {
    match value {
        Value::Map(_) => 0,
        Value::Node(_) => 1,
        Value::Relationship(_) | Value::VirtualRelationship(_) => 2,
        Value::List(_) => 3,
        Value::Path(_) => 4,
        Value::Copied(copied) => match &**copied {
            Copied::Node(_) => 1,
            Copied::Relationship(_) => 2,
            Copied::Path(_) => 4,
        },
        Value::Vector(_) => 5,
        Value::Point(_) => 6,
        Value::DateTime(_) => 7,
        Value::LocalDateTime(_) => 8,
        Value::Date(_) => 9,
        Value::Time(_) => 10,
        Value::LocalTime(_) => 11,
        Value::Duration(_) => 12,
        Value::Bytes(_) => 13,
        Value::String(_) => 14,
        Value::Boolean(_) => 15,
        Value::Uuid(_) => 16,
        Value::Integer(_) | Value::Float(_) => 17,
        Value::Null => 18,
    }
}

/// Compares by orderability, a total order over all values. Two values for which this returns `Equal` are
/// equivalent. Paths are compared without the directions in which their relationships were walked.
#[inline]
pub fn order(a: &Value, b: &Value) -> Ordering {
    match (a, b) {
        // Most index keys are integers. This case is inlined, because one index lookup makes many
        // comparisons.
        (Value::Integer(x), Value::Integer(y)) => x.cmp(y),
        _ => order_any(a, b),
    }
}

fn order_any(a: &Value, b: &Value) -> Ordering {
    match (a, b) {
        (Value::Integer(x), Value::Integer(y)) => x.cmp(y),
        (Value::String(x), Value::String(y)) => x.cmp(y),
        (Value::Float(x), Value::Float(y)) => order_floats(*x, *y),
        (Value::Integer(x), Value::Float(y)) => compare_integer_float(*x, *y).unwrap_or(Ordering::Less),
        (Value::Float(x), Value::Integer(y)) => {
            compare_integer_float(*y, *x).map_or(Ordering::Greater, Ordering::reverse)
        }
        (Value::Null, Value::Null) => Ordering::Equal,
        (Value::Boolean(x), Value::Boolean(y)) => x.cmp(y),
        // Java's bytes are signed.
        (Value::Bytes(x), Value::Bytes(y)) => {
            x.iter().map(|byte| byte.cast_signed()).cmp(y.iter().map(|byte| byte.cast_signed()))
        }
        (Value::List(x), Value::List(y)) if Arc::ptr_eq(x, y) => Ordering::Equal,
        (Value::List(x), Value::List(y)) => order_lists(x, y),
        (Value::Map(x), Value::Map(y)) => order_maps(x, y),
        (Value::Node(x), Value::Node(y)) => x.cmp(y),
        (Value::Relationship(x), Value::Relationship(y)) => x.cmp(y),
        (Value::VirtualRelationship(x), Value::VirtualRelationship(y)) => x.id.cmp(&y.id),
        // Ordered by id. Virtual relationships have negative ids.
        (Value::VirtualRelationship(_), Value::Relationship(_)) => Ordering::Less,
        (Value::Relationship(_), Value::VirtualRelationship(_)) => Ordering::Greater,
        (Value::Copied(x), Value::Copied(y)) => type_rank(a).cmp(&type_rank(b)).then_with(|| x.order(y)),
        (Value::Path(x), Value::Path(y)) => x.start.cmp(&y.start).then_with(|| {
            let ids = |step: &crate::PathStep| (step.relationship, step.node);
            x.steps.iter().map(ids).cmp(y.steps.iter().map(ids))
        }),
        (Value::Point(x), Value::Point(y)) => x
            .srid
            .cmp(&y.srid)
            .then_with(|| order_floats(x.x, y.x))
            .then_with(|| order_floats(x.y, y.y))
            .then_with(|| order_floats(x.z.unwrap_or(0.0), y.z.unwrap_or(0.0))),
        (Value::Vector(x), Value::Vector(y)) => x.order(y),
        (Value::Uuid(x), Value::Uuid(y)) => x.cmp(y),
        (Value::Date(x), Value::Date(y)) => x.cmp(y),
        (Value::LocalTime(x), Value::LocalTime(y)) => x.cmp(y),
        (Value::LocalDateTime(x), Value::LocalDateTime(y)) => x.cmp(y),
        // Zoned values are ordered by their instant and then by their offset, so that two values that are not
        // equal are never ordered as equal.
        (Value::Time(x), Value::Time(y)) => time_instant(x.nanoseconds, x.offset_seconds)
            .cmp(&time_instant(y.nanoseconds, y.offset_seconds))
            .then(x.offset_seconds.cmp(&y.offset_seconds)),
        (Value::DateTime(x), Value::DateTime(y)) => {
            (x.seconds, x.nanoseconds).cmp(&(y.seconds, y.nanoseconds)).then_with(|| order_zones(x, y))
        }
        (Value::Duration(x), Value::Duration(y)) => order_durations(x, y),
        // Copied entities sort after stored ones.
        _ => {
            let is_copied = |value: &Value| matches!(value, Value::Copied(_));
            type_rank(a).cmp(&type_rank(b)).then(is_copied(a).cmp(&is_copied(b)))
        }
    }
}

/// Orders NaN after all other numbers. 0.0 and -0.0 are equal.
fn order_floats(x: f64, y: f64) -> Ordering {
    x.partial_cmp(&y).unwrap_or_else(|| x.is_nan().cmp(&y.is_nan()))
}

fn order_lists(x: &[Value], y: &[Value]) -> Ordering {
    x.iter().zip(y).map(|(x, y)| order(x, y)).find(|o| o.is_ne()).unwrap_or_else(|| x.len().cmp(&y.len()))
}

fn order_maps(x: &Map, y: &Map) -> Ordering {
    order_keys(x, y).then_with(|| {
        value_pairs(x, y).map(|(x, y)| order(x, y)).find(|o| o.is_ne()).unwrap_or(Ordering::Equal)
    })
}

/// Orders maps by size, and then by their sorted keys.
fn order_keys(x: &Map, y: &Map) -> Ordering {
    x.len().cmp(&y.len()).then_with(|| x.iter().map(|(key, _)| key).cmp(y.iter().map(|(key, _)| key)))
}

fn value_pairs<'v>(x: &'v Map, y: &'v Map) -> impl Iterator<Item = (&'v Value, &'v Value)> {
    x.iter().zip(y.iter()).map(|((_, x), (_, y))| (x, y))
}

fn order_zones(x: &DateTime, y: &DateTime) -> Ordering {
    let key = |zone: &Zone| match zone {
        Zone::Offset(seconds) => (*seconds, None),
        Zone::Named { name, offset_seconds } => (*offset_seconds, Some(name.clone())),
    };
    key(&x.zone).cmp(&key(&y.zone))
}

/// Orders durations by length, with a month of 30.436875 days (2,629,746 s). Durations of the same length are
/// ordered by their fields, so that only equal durations compare as equal.
fn order_durations(x: &Duration, y: &Duration) -> Ordering {
    let length = |d: &Duration| {
        let seconds = i128::from(d.months) * 2_629_746 + i128::from(d.days) * 86_400 + i128::from(d.seconds);
        seconds * 1_000_000_000 + i128::from(d.nanoseconds)
    };
    length(x).cmp(&length(y)).then((x.months, x.days, x.seconds).cmp(&(y.months, y.days, y.seconds)))
}

/// Returns true if the values are equivalent. Equivalence is like equality, except that null is equivalent to
/// null and NaN to NaN, including inside lists and maps.
pub fn equivalent(a: &Value, b: &Value) -> bool {
    order(a, b) == Ordering::Equal
}

/// Returns true if both values have the same type and the same bits, including inside lists and maps. For
/// example, `1` is not identical to `1.0`, `0.0` not to `-0.0`, and a duration of one day not to one of 24
/// hours. Storing a value can be skipped only if it is identical to the one that is already stored.
pub fn identical(a: &Value, b: &Value) -> bool {
    let same = |x: f64, y: f64| x.to_bits() == y.to_bits();
    match (a, b) {
        (Value::Float(x), Value::Float(y)) => same(*x, *y),
        (Value::List(x), Value::List(y)) => {
            x.len() == y.len() && x.iter().zip(y.iter()).all(|(x, y)| identical(x, y))
        }
        (Value::Map(x), Value::Map(y)) => {
            x.len() == y.len() && x.iter().zip(y.iter()).all(|((k, x), (l, y))| k == l && identical(x, y))
        }
        (Value::Point(x), Value::Point(y)) => {
            let z = x.z.map(f64::to_bits) == y.z.map(f64::to_bits);
            x.srid == y.srid && same(x.x, y.x) && same(x.y, y.y) && z
        }
        (Value::Time(x), Value::Time(y)) => x == y,
        (Value::DateTime(x), Value::DateTime(y)) => x == y,
        (Value::Duration(x), Value::Duration(y)) => x == y,
        _ => std::mem::discriminant(a) == std::mem::discriminant(b) && equivalent(a, b),
    }
}

/// Hashes a value so that equivalent values have equal hashes. For example, `1.0` has the hash of `1`.
pub fn hash_equivalent<H: Hasher>(value: &Value, state: &mut H) {
    type_rank(value).hash(state);
    match value {
        Value::Null => {}
        Value::Boolean(x) => x.hash(state),
        Value::Integer(x) => x.hash(state),
        Value::Float(x) => hash_float(*x, state),
        Value::String(x) => x.hash(state),
        Value::Bytes(x) => x.hash(state),
        Value::List(items) if items.len() >= MEMOIZED_LENGTH_MIN => memoized_hash(items).hash(state),
        Value::List(items) => {
            items.len().hash(state);
            items.iter().for_each(|item| hash_equivalent(item, state));
        }
        Value::Map(map) => {
            for (key, value) in map.iter() {
                key.hash(state);
                hash_equivalent(value, state);
            }
        }
        Value::Node(id) => id.hash(state),
        Value::Relationship(id) => id.hash(state),
        Value::VirtualRelationship(relationship) => relationship.id.hash(state),
        Value::Copied(copied) => copied.identity().hash(state),
        Value::Path(path) => {
            path.start.hash(state);
            path.steps.iter().for_each(|step| (step.relationship, step.node).hash(state));
        }
        Value::Date(x) => x.hash(state),
        Value::LocalTime(x) => x.hash(state),
        Value::Time(x) => x.hash(state),
        Value::LocalDateTime(x) => x.hash(state),
        Value::DateTime(x) => (x.seconds, x.nanoseconds).hash(state),
        Value::Duration(x) => x.hash(state),
        Value::Vector(x) => x.hash(state),
        Value::Uuid(x) => x.hash(state),
        Value::Point(x) => {
            x.srid.hash(state);
            hash_float(x.x, state);
            hash_float(x.y, state);
            hash_float(x.z.unwrap_or_default(), state);
        }
    }
}

fn memoized_hash(items: &Arc<Vec<Value>>) -> u64 {
    let cached = HASHED.with_borrow(|all| {
        all.iter().find(|(list, _)| list.as_ptr() == Arc::as_ptr(items)).map(|(_, hash)| *hash)
    });
    cached.unwrap_or_else(|| {
        let mut hasher = rustc_hash::FxHasher::default();
        items.iter().for_each(|item| hash_equivalent(item, &mut hasher));
        HASHED.with_borrow_mut(|all| {
            all.rotate_right(1);
            all[0] = (Arc::downgrade(items), hasher.finish());
        });
        hasher.finish()
    })
}

fn hash_float<H: Hasher>(x: f64, state: &mut H) {
    let integral = x as i64;
    if compare_integer_float(integral, x) == Some(Ordering::Equal) {
        integral.hash(state);
    } else if x.is_nan() {
        u64::MAX.hash(state);
    } else {
        x.to_bits().hash(state);
    }
}

/// A value as the key of a hash map or an ordered map. Rust's `==` and `Hash` follow equivalence, and `Ord`
/// follows orderability.
#[derive(Clone, Debug, Default)]
pub struct Equivalent(pub Value);

impl PartialEq for Equivalent {
    fn eq(&self, other: &Self) -> bool {
        equivalent(&self.0, &other.0)
    }
}
impl Eq for Equivalent {}
impl Hash for Equivalent {
    fn hash<H: Hasher>(&self, state: &mut H) {
        hash_equivalent(&self.0, state);
    }
}
impl PartialOrd for Equivalent {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}
impl Ord for Equivalent {
    fn cmp(&self, other: &Self) -> Ordering {
        order(&self.0, &other.0)
    }
}

/// Rust's `==` on values is Cypher's equivalence, not Cypher's `=`.
impl PartialEq for Value {
    fn eq(&self, other: &Self) -> bool {
        equivalent(self, other)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn list(items: impl IntoIterator<Item = Value>) -> Value {
        Value::from(items.into_iter().collect::<Vec<_>>())
    }

    #[test]
    fn integers_and_floats_compare_exactly() {
        let big = (1_i64 << 53) + 1;
        assert_eq!(equals(&Value::Integer(big), &Value::Float(9_007_199_254_740_992.0)), Some(false));
        assert_eq!(equals(&Value::Integer(1), &Value::Float(1.0)), Some(true));
        assert_eq!(order(&Value::Integer(i64::MAX), &Value::Float(9.3e18)), Ordering::Less);
        assert_eq!(order(&Value::Integer(-1), &Value::Float(-1.5)), Ordering::Greater);
        assert_eq!(order(&Value::Integer(1), &Value::Float(f64::NAN)), Ordering::Less);
    }

    #[test]
    fn identity_is_bitwise() {
        let duration = |days, seconds| {
            Value::Duration(std::sync::Arc::new(Duration { months: 0, days, seconds, nanoseconds: 0 }))
        };
        let zoned =
            |zone| Value::DateTime(std::sync::Arc::new(DateTime { seconds: 0, nanoseconds: 0, zone }));
        let named = |name: &str| Zone::Named { name: name.into(), offset_seconds: 0 };
        let point = |x| Value::Point(std::sync::Arc::new(crate::Point { srid: 7203, x, y: 0.0, z: None }));
        let values = [
            Value::Integer(1),
            Value::Float(1.0),
            Value::Float(0.0),
            Value::Float(-0.0),
            Value::Integer(0),
            list([Value::Integer(1)]),
            list([Value::Float(1.0)]),
            duration(1, 0),
            duration(0, 86_400),
            zoned(Zone::Offset(0)),
            zoned(named("UTC")),
            zoned(named("Europe/London")),
            point(0.0),
            point(-0.0),
            Value::Float(f64::NAN),
            Value::Null,
        ];
        for (i, a) in values.iter().enumerate() {
            for (j, b) in values.iter().enumerate() {
                assert_eq!(identical(a, b), i == j, "{a:?} and {b:?}");
            }
        }
    }

    #[test]
    fn equality_of_lists_is_three_valued() {
        let one = || Value::Integer(1);
        let two = || Value::Integer(2);
        assert_eq!(equals(&list([one(), two()]), &list([Value::Null, Value::from("foo")])), Some(false));
        assert_eq!(equals(&list([one(), two()]), &list([Value::Null, two()])), None);
        assert_eq!(equals(&list([list([one()])]), &list([list([one()]), list([Value::Null])])), Some(false));
        assert_eq!(equals(&Value::Float(f64::NAN), &Value::Float(f64::NAN)), Some(false));
        assert_eq!(equals(&Value::Integer(1), &Value::from("1")), Some(false));
    }

    #[test]
    fn comparability_follows_the_tables() {
        let number = |n| Value::Integer(n);
        assert_eq!(
            compare(&list([number(1), number(0)]), &list([number(1)])),
            Comparison::Ordered(Ordering::Greater)
        );
        assert_eq!(compare(&list([number(1), number(2)]), &list([number(1), Value::Null])), Comparison::Null);
        assert_eq!(
            compare(&list([number(1), number(2)]), &list([number(3), Value::Null])),
            Comparison::Ordered(Ordering::Less)
        );
        assert_eq!(compare(&Value::Float(f64::NAN), &number(1)), Comparison::Unordered);
        assert_eq!(compare(&Value::Float(f64::NAN), &Value::from("a")), Comparison::Null);
    }

    #[test]
    fn orderability_matches_the_specification() {
        let ordered = [
            Value::from(Map::new()),
            Value::Node(crate::NodeId(0)),
            Value::Relationship(crate::RelationshipId(0)),
            list([]),
            list([Value::from("a")]),
            list([Value::Integer(1)]),
            list([Value::Integer(1), Value::from("a")]),
            list([Value::Integer(1), Value::Null]),
            list([Value::Null, Value::Integer(1)]),
            Value::from("a"),
            Value::from(false),
            Value::from(true),
            Value::Float(1.5),
            Value::Integer(2),
            Value::Float(f64::NAN),
            Value::Null,
        ];
        for (i, a) in ordered.iter().enumerate() {
            for (j, b) in ordered.iter().enumerate() {
                assert_eq!(order(a, b), i.cmp(&j), "{a:?} against {b:?}");
            }
        }
    }
}
