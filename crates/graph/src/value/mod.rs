//! Cypher's values at run time. A value has 24 bytes. Strings and containers are shared, so cloning a value
//! costs at most one atomic increment.

pub(crate) mod borrowed;
pub(crate) mod copied;
pub(crate) mod float_list;
pub(crate) mod interned;
pub(crate) mod point;
pub(crate) mod typed_vector;
pub(crate) mod types;

use std::sync::Arc;

use crate::{Copied, NodeId, Point, RelationshipId, TypedVector};

/// A Cypher value. `Node`, `Relationship` and `Path` are references into the graph of the statement, not copies.
// With a one-byte tag, the compiler emits unaligned moves that stall the CPU.
#[derive(Clone, Debug, Default)]
#[repr(u64)]
pub enum Value {
    #[default]
    Null,
    Boolean(bool),
    Integer(i64),
    Float(f64),
    String(Arc<str>),
    Bytes(Arc<[u8]>),
    List(Arc<Vec<Value>>),
    Map(Arc<Map>),
    Node(NodeId),
    Relationship(RelationshipId),
    VirtualRelationship(Arc<VirtualRelationship>),
    Path(Arc<Path>),
    /// A node, relationship or path of another graph.
    Copied(Arc<Copied>),
    Date(Date),
    LocalTime(LocalTime),
    Time(Time),
    LocalDateTime(LocalDateTime),
    DateTime(Arc<DateTime>),
    Duration(Arc<Duration>),
    Point(Arc<Point>),
    Vector(Arc<TypedVector>),
    /// Big-endian.
    Uuid([u8; 16]),
}

const _: () = assert!(size_of::<Option<Value>>() == 24, "rows and columns are sized for values of 24 bytes");

/// A map value. Its keys are sorted and unique.
#[derive(Clone, Debug, Default)]
pub struct Map {
    entries: Vec<(Arc<str>, Value)>,
}

impl Map {
    pub fn new() -> Self {
        Self::default()
    }

    pub fn with_capacity(pairs: usize) -> Self {
        Self { entries: Vec::with_capacity(pairs) }
    }

    /// Builds a map from pairs in any order. If a key occurs twice, the later pair wins.
    pub fn from_pairs(pairs: impl IntoIterator<Item = (Arc<str>, Value)>) -> Self {
        let mut entries: Vec<_> = pairs.into_iter().collect();
        if !entries.is_sorted_by(|(a, _), (b, _)| a.bytes().lt(b.bytes())) {
            entries.reverse();
            entries.sort_by(|(a, _), (b, _)| a.cmp(b));
            entries.dedup_by(|(a, _), (b, _)| a == b);
        }
        Self { entries }
    }

    /// Builds a map from pairs in any order.
    ///
    /// # Errors
    /// Returns a key that occurs twice.
    pub fn from_distinct(mut entries: Vec<(Arc<str>, Value)>) -> Result<Self, Arc<str>> {
        // Keys mostly differ in their first byte. Comparing it is faster than calling `memcmp`.
        let compare = |a: &str, b: &str| a.bytes().next().cmp(&b.bytes().next()).then_with(|| a.cmp(b));
        entries.sort_unstable_by(|(a, _), (b, _)| compare(a, b));
        match entries.windows(2).find(|pair| compare(&pair[0].0, &pair[1].0).is_eq()) {
            Some(duplicate) => Err(Arc::clone(&duplicate[0].0)),
            None => Ok(Self { entries }),
        }
    }

    pub fn insert(&mut self, key: Arc<str>, value: Value) {
        match self.entries.binary_search_by(|(k, _)| k.as_ref().cmp(key.as_ref())) {
            Ok(i) => self.entries[i].1 = value,
            Err(i) => self.entries.insert(i, (key, value)),
        }
    }

    pub fn remove(&mut self, key: &str) -> Option<Value> {
        let i = self.entries.binary_search_by(|(k, _)| k.as_ref().cmp(key)).ok()?;
        Some(self.entries.remove(i).1)
    }

    pub fn get(&self, key: &str) -> Option<&Value> {
        if self.entries.len() <= 8 {
            // Most keys differ in their length, so this search compares few of them.
            return self.entries.iter().find(|(existing, _)| **existing == *key).map(|(_, value)| value);
        }
        let i = self.entries.binary_search_by(|(k, _)| k.as_ref().cmp(key)).ok()?;
        Some(&self.entries[i].1)
    }

    pub fn contains_key(&self, key: &str) -> bool {
        self.get(key).is_some()
    }

    pub fn iter(&self) -> impl Iterator<Item = (&Arc<str>, &Value)> {
        self.entries.iter().map(|(k, v)| (k, v))
    }

    pub fn len(&self) -> usize {
        self.entries.len()
    }

    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }
}

/// A relationship that exists only in a query result, and so carries its own data.
#[derive(Clone, Debug)]
pub struct VirtualRelationship {
    /// Negative, and unique within the statement. Stored relationships have nonnegative ids.
    pub id: i64,
    pub start: NodeId,
    pub end: NodeId,
    pub type_name: Arc<str>,
    pub properties: Arc<Map>,
}

/// A path: a start node and the steps from it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Path {
    pub start: NodeId,
    pub steps: Vec<PathStep>,
}

/// One step of a path: a relationship, and the node to which it leads. `forward` is true if the step goes
/// from the start node of the relationship to its end node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PathStep {
    pub relationship: RelationshipId,
    pub forward: bool,
    pub node: NodeId,
}

/// A date, as the number of days since 1970-01-01.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Date {
    pub days: i64,
}

/// A time of day without a zone, in nanoseconds since midnight.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct LocalTime {
    pub nanoseconds: u64,
}

/// A time of day with a zone: nanoseconds since local midnight, and the offset from UTC.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Time {
    pub nanoseconds: u64,
    pub offset_seconds: i32,
}

/// A date and time without a zone: seconds since 1970-01-01T00:00:00 local time, and nanoseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct LocalDateTime {
    pub seconds: i64,
    pub nanoseconds: u32,
}

/// An instant: seconds since the epoch in UTC, nanoseconds, and the zone in which it is shown.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct DateTime {
    pub seconds: i64,
    pub nanoseconds: u32,
    pub zone: Zone,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Zone {
    /// Seconds east of UTC.
    Offset(i32),
    /// The IANA name of a zone, with the offset that applies at this instant.
    Named { name: Arc<str>, offset_seconds: i32 },
}

/// A duration in months, days, seconds and nanoseconds (0..=999,999,999). Months, days and seconds are not
/// converted into each other: 24 hours stay 86,400 seconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Duration {
    pub months: i64,
    pub days: i64,
    pub seconds: i64,
    pub nanoseconds: i32,
}

impl Duration {
    /// Returns true if the total length in seconds fits into 64 bits, with 2,629,746 seconds in a month and
    /// 86,400 in a day. Drivers reject longer durations.
    pub fn is_in_range(&self) -> bool {
        let days = i128::from(self.months) * 2_629_746 + i128::from(self.days) * 86_400;
        i64::try_from(days + i128::from(self.seconds)).is_ok()
    }
}

impl Value {
    /// Returns an integer or a float as a float.
    pub fn as_f64(&self) -> Option<f64> {
        match *self {
            Value::Integer(number) => Some(number as f64),
            Value::Float(number) => Some(number),
            _ => None,
        }
    }

    pub fn is_null(&self) -> bool {
        matches!(self, Value::Null)
    }

    /// Returns the name of the value's type, as Cypher's messages spell it.
    pub fn type_name(&self) -> &'static str {
        match self {
            Value::Null => "Null",
            Value::Boolean(_) => "Boolean",
            Value::Integer(_) => "Integer",
            Value::Float(_) => "Float",
            Value::String(_) => "String",
            Value::Bytes(_) => "Bytes",
            Value::List(_) => "List",
            Value::Map(_) => "Map",
            Value::Node(_) => "Node",
            Value::Relationship(_) | Value::VirtualRelationship(_) => "Relationship",
            Value::Path(_) => "Path",
            Value::Copied(copied) => match &**copied {
                Copied::Node(_) => "Node",
                Copied::Relationship(_) => "Relationship",
                Copied::Path(_) => "Path",
            },
            Value::Date(_) => "Date",
            Value::LocalTime(_) => "LocalTime",
            Value::Time(_) => "Time",
            Value::LocalDateTime(_) => "LocalDateTime",
            Value::DateTime(_) => "DateTime",
            Value::Duration(_) => "Duration",
            Value::Point(_) => "Point",
            Value::Vector(_) => "Vector",
            Value::Uuid(_) => "UUID",
        }
    }
}

impl From<bool> for Value {
    fn from(value: bool) -> Self {
        Value::Boolean(value)
    }
}
impl From<i64> for Value {
    fn from(value: i64) -> Self {
        Value::Integer(value)
    }
}
impl From<f64> for Value {
    fn from(value: f64) -> Self {
        Value::Float(value)
    }
}
impl From<&str> for Value {
    fn from(value: &str) -> Self {
        Value::String(Arc::from(value))
    }
}
impl From<&Arc<str>> for Value {
    fn from(value: &Arc<str>) -> Self {
        Value::String(Arc::clone(value))
    }
}
impl From<String> for Value {
    fn from(value: String) -> Self {
        Value::String(Arc::from(value))
    }
}
impl From<Vec<Value>> for Value {
    fn from(value: Vec<Value>) -> Self {
        Value::List(Arc::new(value))
    }
}
impl<const N: usize> From<[(&str, Value); N]> for Map {
    fn from(pairs: [(&str, Value); N]) -> Self {
        Self::from_pairs(pairs.map(|(key, value)| (key.into(), value)))
    }
}
impl From<Map> for Value {
    fn from(value: Map) -> Self {
        Value::Map(Arc::new(value))
    }
}
