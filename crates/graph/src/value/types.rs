//! Parses and checks Cypher type expressions such as `INTEGER NOT NULL` and `LIST<STRING | FLOAT>`.
//!
//! Every type that is not `NOT NULL` includes null. The front end normalizes the spelling (`ZONED DATETIME`,
//! with ` | ` between alternatives), so the parser needs no synonyms.

use crate::{CoordinateType, Copied, Value};

/// Bounds the depth of the recursion, and the number of alternatives that are tried for each element of a
/// list. The front end rejects longer types.
const TEXT_BYTES_MAX: usize = 1_024;

/// A union of alternative types.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ValueType(Vec<Alternative>);

#[derive(Clone, Debug, PartialEq, Eq)]
struct Alternative {
    kind: TypeKind,
    nullable: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum TypeKind {
    Nothing,
    Null,
    Any,
    /// Every value that can be stored as a property.
    PropertyValue,
    /// An unparameterized type, spelled as by `valueType()`.
    Simple(&'static str),
    List(ValueType),
    /// `VECTOR<INTEGER8>(3)`. The type of the coordinates, the dimension, or both can be omitted.
    Vector(Option<CoordinateType>, Option<usize>),
}

const SIMPLE: [&str; 17] = [
    "BOOLEAN",
    "INTEGER",
    "FLOAT",
    "STRING",
    "BYTES",
    "MAP",
    "NODE",
    "RELATIONSHIP",
    "PATH",
    "DATE",
    "LOCAL TIME",
    "ZONED TIME",
    "LOCAL DATETIME",
    "ZONED DATETIME",
    "DURATION",
    "POINT",
    "UUID",
];

impl ValueType {
    /// Parses a type. Returns None if `text` is not a type, or is too long.
    pub fn parse(text: &str) -> Option<Self> {
        if text.len() > TEXT_BYTES_MAX {
            return None;
        }
        split(text).into_iter().map(Alternative::parse).collect::<Option<Vec<_>>>().map(ValueType)
    }

    pub fn includes(&self, value: &Value) -> bool {
        self.0.iter().any(|alternative| alternative.includes(value))
    }
}

/// Splits a type at each `|` that is not inside `<` and `>`.
fn split(text: &str) -> Vec<&str> {
    let (mut parts, mut depth, mut start) = (Vec::new(), 0_usize, 0);
    for (at, byte) in text.bytes().enumerate() {
        match byte {
            b'<' => depth += 1,
            b'>' => depth = depth.saturating_sub(1),
            b'|' if depth == 0 => {
                parts.push(text[start..at].trim());
                start = at + 1;
            }
            _ => {}
        }
    }
    parts.push(text[start..].trim());
    parts
}

impl Alternative {
    fn parse(text: &str) -> Option<Self> {
        let (name, nullable) = match text.strip_suffix(" NOT NULL") {
            Some(name) => (name, false),
            None => (text, true),
        };
        let kind = match name {
            "NOTHING" => return Some(Alternative { kind: TypeKind::Nothing, nullable: false }),
            "NULL" => TypeKind::Null,
            "ANY" => TypeKind::Any,
            "PROPERTY VALUE" => TypeKind::PropertyValue,
            list if list.starts_with("LIST<") => {
                TypeKind::List(ValueType::parse(list.strip_prefix("LIST<")?.strip_suffix('>')?)?)
            }
            vector if let Some(rest) = vector.strip_prefix("VECTOR") => vector_kind(rest)?,
            simple => TypeKind::Simple(SIMPLE.iter().find(|candidate| **candidate == simple)?),
        };
        Some(Alternative { kind, nullable })
    }

    fn includes(&self, value: &Value) -> bool {
        if value.is_null() {
            return self.nullable;
        }
        match &self.kind {
            TypeKind::Nothing | TypeKind::Null => false,
            TypeKind::Any => true,
            TypeKind::PropertyValue => is_storable(value),
            TypeKind::Simple(name) => simple_type(value) == Some(*name),
            TypeKind::Vector(coordinate_type, dimension) => matches!(value, Value::Vector(vector)
                if coordinate_type.is_none_or(|expected| expected == vector.coordinate_type())
                    && dimension.is_none_or(|expected| expected == vector.dimension())),
            TypeKind::List(element) => {
                matches!(value, Value::List(items) if items.iter().all(|item| element.includes(item)))
            }
        }
    }
}

/// Parses what follows the word VECTOR.
fn vector_kind(text: &str) -> Option<TypeKind> {
    let (coordinate_type, rest) = match text.strip_prefix('<').and_then(|rest| rest.split_once('>')) {
        Some((name, rest)) => (Some(CoordinateType::from_name(name)?), rest),
        None => (None, text),
    };
    let dimension = match rest {
        "" => None,
        _ => Some(rest.strip_prefix('(')?.strip_suffix(')')?.parse().ok()?),
    };
    Some(TypeKind::Vector(coordinate_type, dimension))
}

/// Returns true if the value can be stored as a property.
fn is_storable(value: &Value) -> bool {
    match value {
        Value::Null
        | Value::Map(_)
        | Value::Node(_)
        | Value::Relationship(_)
        | Value::VirtualRelationship(_)
        | Value::Path(_)
        | Value::Copied(_) => false,
        Value::List(items) => {
            // One list may contain both integers and floats.
            let is_number = |value: &Value| matches!(value, Value::Integer(_) | Value::Float(_));
            let is_uniform =
                |a: &Value, b: &Value| simple_type(a) == simple_type(b) || (is_number(a) && is_number(b));
            let is_element = |item: &Value| simple_type(item).is_some_and(|name| name != "VECTOR");
            items.iter().all(|item| is_element(item) && is_storable(item) && is_uniform(&items[0], item))
        }
        _ => true,
    }
}

/// Returns the name of the value's type, or None for null and lists.
pub fn simple_type(value: &Value) -> Option<&'static str> {
    Some(match value {
        Value::Null | Value::List(_) => return None,
        Value::Boolean(_) => "BOOLEAN",
        Value::Integer(_) => "INTEGER",
        Value::Float(_) => "FLOAT",
        Value::String(_) => "STRING",
        Value::Bytes(_) => "BYTES",
        Value::Map(_) => "MAP",
        Value::Node(_) => "NODE",
        Value::Relationship(_) | Value::VirtualRelationship(_) => "RELATIONSHIP",
        Value::Path(_) => "PATH",
        Value::Copied(copied) => match &**copied {
            Copied::Node(_) => "NODE",
            Copied::Relationship(_) => "RELATIONSHIP",
            Copied::Path(_) => "PATH",
        },
        Value::Date(_) => "DATE",
        Value::LocalTime(_) => "LOCAL TIME",
        Value::Time(_) => "ZONED TIME",
        Value::LocalDateTime(_) => "LOCAL DATETIME",
        Value::DateTime(_) => "ZONED DATETIME",
        Value::Duration(_) => "DURATION",
        Value::Point(_) => "POINT",
        Value::Vector(_) => "VECTOR",
        Value::Uuid(_) => "UUID",
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn is(value: Value, text: &str) -> bool {
        ValueType::parse(text).unwrap().includes(&value)
    }

    #[test]
    fn values_match_their_type_and_null_matches_nullable_types() {
        assert!(is(Value::Integer(1), "INTEGER"));
        assert!(!is(Value::Integer(1), "FLOAT"));
        assert!(is(Value::Integer(1), "FLOAT | INTEGER NOT NULL"));
        assert!(is(Value::Null, "INTEGER"));
        assert!(!is(Value::Null, "INTEGER NOT NULL"));
        assert!(!is(Value::Null, "NOTHING"));
        let list = || Value::from(vec![Value::Integer(1), Value::Null]);
        assert!(is(list(), "LIST<INTEGER>"));
        assert!(!is(list(), "LIST<INTEGER NOT NULL>"));
        assert!(is(Value::from(Vec::<Value>::new()), "LIST<NOTHING>"));
        assert!(is(Value::from(vec![list()]), "LIST<LIST<INTEGER | STRING> NOT NULL> NOT NULL"));
        assert!(ValueType::parse("LIST<INTEGR>").is_none(), "an unknown name is not a type");
    }
}
