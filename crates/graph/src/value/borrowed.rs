//! A value that is borrowed from the store.

use std::sync::Arc;

use crate::Value;

/// A borrowed value. The most common types are unpacked, and are never `Other`.
#[derive(Clone, Copy, Debug)]
pub enum ValueRef<'a> {
    Null,
    Integer(i64),
    Float(f64),
    String(&'a Arc<str>),
    /// A list that is stored in packed form. An equal list can also be `Other`.
    FloatList(&'a crate::FloatList),
    Other(&'a Value),
}

impl<'a> From<&'a Value> for ValueRef<'a> {
    #[inline]
    fn from(value: &'a Value) -> Self {
        match value {
            Value::Null => ValueRef::Null,
            Value::Integer(number) => ValueRef::Integer(*number),
            Value::Float(number) => ValueRef::Float(*number),
            Value::String(text) => ValueRef::String(text),
            other => ValueRef::Other(other),
        }
    }
}

impl ValueRef<'_> {
    #[inline]
    pub fn to_value(self) -> Value {
        match self {
            ValueRef::Null => Value::Null,
            ValueRef::Integer(number) => Value::Integer(number),
            ValueRef::Float(number) => Value::Float(number),
            ValueRef::String(text) => Value::String(Arc::clone(text)),
            ValueRef::FloatList(list) => list.to_value(),
            ValueRef::Other(value) => value.clone(),
        }
    }
}
