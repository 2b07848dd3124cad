//! Deserializes literals, which can have several MessagePack types.

use std::fmt;

use samyama_graph::Value;
use serde::Deserializer;
use serde::de::{Error, Visitor};

/// Reads a literal: null, a boolean, an integer, a float or a string.
pub(super) fn literal_value<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Value, D::Error> {
    struct Literal;
    impl Visitor<'_> for Literal {
        type Value = Value;
        fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            f.write_str("null, a boolean, a 64-bit integer, a float or a string")
        }
        fn visit_unit<E: Error>(self) -> Result<Value, E> {
            Ok(Value::Null)
        }
        fn visit_none<E: Error>(self) -> Result<Value, E> {
            Ok(Value::Null)
        }
        fn visit_bool<E: Error>(self, v: bool) -> Result<Value, E> {
            Ok(Value::Boolean(v))
        }
        fn visit_i64<E: Error>(self, v: i64) -> Result<Value, E> {
            Ok(Value::Integer(v))
        }
        fn visit_u64<E: Error>(self, v: u64) -> Result<Value, E> {
            i64::try_from(v)
                .map(Value::Integer)
                .map_err(|_| E::custom(format!("integer {v} does not fit in 64 bits")))
        }
        fn visit_f64<E: Error>(self, v: f64) -> Result<Value, E> {
            Ok(Value::Float(v))
        }
        fn visit_str<E: Error>(self, v: &str) -> Result<Value, E> {
            Ok(Value::from(v))
        }
    }
    deserializer.deserialize_any(Literal)
}
