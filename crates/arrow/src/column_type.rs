//! Column types and type inference.

use std::collections::BTreeMap;
use std::sync::Arc;

use arrow_schema::{DataType, Field, Fields, IntervalUnit, TimeUnit};
use samyama_graph::{CoordinateType, Value};

use crate::ConversionError;

/// Arrow readers reject types nested more than 64 levels deep.
const DEPTH_MAX: usize = 32;
/// Maximum distinct map keys per column. Each key becomes a field.
const KEYS_MAX: usize = 4_096;

#[derive(Clone, PartialEq)]
pub enum ColumnType {
    Null,
    Boolean,
    Integer,
    Float,
    Float32,
    String,
    Bytes,
    Date,
    LocalTime,
    /// Microseconds cover all practical years; nanoseconds cover only 1678 to 2261.
    Timestamp {
        is_zoned: bool,
        has_nanoseconds: bool,
    },
    Duration,
    /// A duration without months and days.
    Elapsed {
        has_nanoseconds: bool,
    },
    Point,
    List(Box<ColumnType>),
    Map(BTreeMap<Arc<str>, ColumnType>),
}

const NAMES: [(&str, ColumnType); 14] = [
    ("BOOLEAN", ColumnType::Boolean),
    ("INTEGER", ColumnType::Integer),
    ("FLOAT", ColumnType::Float),
    ("FLOAT32", ColumnType::Float32),
    ("STRING", ColumnType::String),
    ("BYTES", ColumnType::Bytes),
    ("DATE", ColumnType::Date),
    ("LOCAL TIME", ColumnType::LocalTime),
    ("LOCAL DATETIME", ColumnType::Timestamp { is_zoned: false, has_nanoseconds: false }),
    ("LOCAL DATETIME(9)", ColumnType::Timestamp { is_zoned: false, has_nanoseconds: true }),
    ("ZONED DATETIME", ColumnType::Timestamp { is_zoned: true, has_nanoseconds: false }),
    ("ZONED DATETIME(9)", ColumnType::Timestamp { is_zoned: true, has_nanoseconds: true }),
    ("DURATION", ColumnType::Duration),
    ("POINT", ColumnType::Point),
];

impl ColumnType {
    pub fn from_name(text: &str) -> Result<Self, ConversionError> {
        let upper = text.trim().to_ascii_uppercase();
        let (mut name, mut lists) = (upper.as_str(), 0);
        while let Some(item) = name.strip_prefix("LIST<").and_then(|rest| rest.strip_suffix('>')) {
            (name, lists) = (item, lists + 1);
        }
        match NAMES.into_iter().find(|(candidate, _)| *candidate == name && lists < DEPTH_MAX) {
            Some((_, item)) => Ok((0..lists).fold(item, |item, _| Self::List(Box::new(item)))),
            None => {
                let names = NAMES.map(|(name, _)| name).join(", ");
                Err(ConversionError(format!(
                    "is declared with an unknown type; valid types are {names} and LIST<...>"
                )))
            }
        }
    }

    pub fn name(&self) -> String {
        match self {
            Self::List(item) => format!("LIST<{}>", item.name()),
            Self::Map(_) => "MAP".into(),
            _ => {
                NAMES.iter().find(|(_, candidate)| candidate == self).map_or("NULL", |(name, _)| name).into()
            }
        }
    }

    /// Widens the type just enough to hold this value. `keys` counts the map keys in the whole type.
    pub fn widen(&mut self, value: &Value, depth: usize, keys: &mut usize) -> Result<(), ConversionError> {
        if depth > DEPTH_MAX || *keys > KEYS_MAX {
            return Err(ConversionError(format!(
                "nests more than {DEPTH_MAX} levels deep, or has more than {KEYS_MAX} keys of 64 bytes; \
                 convert it with apoc.convert.toJson()"
            )));
        }
        match (&mut *self, value) {
            (_, Value::Null) | (Self::Integer | Self::Float, Value::Integer(_)) => {}
            (Self::String, Value::String(_)) => {}
            (Self::Integer | Self::Float, Value::Float(_))
            | (Self::Float32, Value::Integer(_) | Value::Float(_)) => *self = Self::Float,
            (Self::Null, _) => {
                *self = Self::outermost(value)?;
                self.widen(value, depth, keys)?;
            }
            (Self::Timestamp { is_zoned: false, has_nanoseconds }, Value::LocalDateTime(at)) => {
                *has_nanoseconds |= at.nanoseconds % 1_000 != 0;
            }
            (Self::Timestamp { is_zoned: true, has_nanoseconds }, Value::DateTime(at)) => {
                *has_nanoseconds |= at.nanoseconds % 1_000 != 0;
            }
            (Self::List(inner), Value::List(items)) => {
                items.iter().try_for_each(|item| inner.widen(item, depth + 1, keys))?;
            }
            (Self::List(inner), Value::Vector(vector))
                if vector.coordinate_type() == CoordinateType::Float32
                    && matches!(**inner, Self::Null | Self::Float32) =>
            {
                **inner = Self::Float32;
            }
            (Self::List(inner), Value::Vector(vector)) => {
                vector.coordinates().take(1).try_for_each(|item| inner.widen(&item, depth + 1, keys))?;
            }
            (Self::Map(fields), Value::Map(map)) => {
                for (key, item) in map.iter() {
                    let field = fields.entry(Arc::clone(key)).or_insert_with(|| {
                        // Each level of nesting copies the key.
                        *keys += 1 + key.len() / 64;
                        Self::Null
                    });
                    field.widen(item, depth + 1, keys)?;
                }
            }
            (inner, _) if *inner == Self::outermost(value)? => {}
            (inner, _) => {
                return Err(ConversionError(format!(
                    "has no single Arrow type: it contains a {} and values of type {}; convert them, for example with toString()",
                    value.type_name(),
                    inner.name()
                )));
            }
        }
        Ok(())
    }

    /// Returns a value's type without inspecting its contents.
    pub fn outermost(value: &Value) -> Result<Self, ConversionError> {
        let unsupported = |what: &str, suggestion: &str| {
            Err(ConversionError(format!(
                "contains a {what}, which has no Arrow type; return {suggestion} instead"
            )))
        };
        Ok(match value {
            Value::Null => Self::Null,
            Value::Boolean(_) => Self::Boolean,
            Value::Integer(_) => Self::Integer,
            Value::Float(_) => Self::Float,
            Value::String(_) | Value::Uuid(_) => Self::String,
            Value::Bytes(_) => Self::Bytes,
            Value::Date(_) => Self::Date,
            Value::LocalTime(_) => Self::LocalTime,
            Value::LocalDateTime(_) => Self::Timestamp { is_zoned: false, has_nanoseconds: false },
            Value::DateTime(_) => Self::Timestamp { is_zoned: true, has_nanoseconds: false },
            Value::Duration(_) => Self::Duration,
            Value::Point(_) => Self::Point,
            Value::List(_) | Value::Vector(_) => Self::List(Box::new(Self::Null)),
            Value::Map(_) => Self::Map(BTreeMap::new()),
            Value::Time(_) => return unsupported("time with an offset", "its toString() value"),
            Value::Node(_)
            | Value::Relationship(_)
            | Value::VirtualRelationship(_)
            | Value::Path(_)
            | Value::Copied(_) => return unsupported(&value.type_name().to_lowercase(), "its properties"),
        })
    }

    pub fn data_type(&self) -> DataType {
        let unit =
            |has_nanoseconds| if has_nanoseconds { TimeUnit::Nanosecond } else { TimeUnit::Microsecond };
        match self {
            Self::Null => DataType::Null,
            Self::Boolean => DataType::Boolean,
            Self::Integer => DataType::Int64,
            Self::Float => DataType::Float64,
            Self::Float32 => DataType::Float32,
            Self::String => DataType::Utf8,
            Self::Bytes => DataType::Binary,
            Self::Date => DataType::Date32,
            Self::LocalTime => DataType::Time64(TimeUnit::Nanosecond),
            Self::Timestamp { is_zoned, has_nanoseconds } => {
                DataType::Timestamp(unit(*has_nanoseconds), is_zoned.then(|| "UTC".into()))
            }
            Self::Elapsed { has_nanoseconds } => DataType::Duration(unit(*has_nanoseconds)),
            Self::Duration => DataType::Interval(IntervalUnit::MonthDayNano),
            Self::List(item) => DataType::List(item.item_field()),
            Self::Point => DataType::Struct(fields_of(&point_fields())),
            Self::Map(fields) => DataType::Struct(fields_of(fields)),
        }
    }

    pub fn item_field(&self) -> Arc<Field> {
        Arc::new(Field::new_list_field(self.data_type(), true))
    }
}

pub fn point_fields() -> BTreeMap<Arc<str>, ColumnType> {
    let coordinates = ["x", "y", "z"].map(|name| (name.into(), ColumnType::Float));
    coordinates.into_iter().chain([("srid".into(), ColumnType::Integer)]).collect()
}

pub fn fields_of(types: &BTreeMap<Arc<str>, ColumnType>) -> Fields {
    types.iter().map(|(name, inner)| Field::new(&**name, inner.data_type(), true)).collect()
}
