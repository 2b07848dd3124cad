//! The table of built-in functions, with one module per family.
//!
//! The compiler looks a function up by its lower-case name; the function is later called with evaluated
//! arguments. Nearly all functions are *strict*: if an argument is null, the result is null and the
//! function's body is not called. Short-circuiting functions (`coalesce`) are expression nodes instead.
//! Functions take the time and random numbers only from the context.

pub mod aggregation;
pub mod apoc;
mod apoc_number;
mod apoc_regex;
mod apoc_text;
mod apoc_virtual;
mod convert;
mod entity;
mod field_names;
mod gds_links;
pub mod gds_projection;
mod gds_similarity;
pub mod json;
mod list;
mod math;
mod scalar;
mod spatial;
mod string;
pub(crate) mod sum;
pub(crate) mod temporal;
pub(crate) mod text;
mod uuids;
pub mod validate;
mod vector;

use std::ops::RangeInclusive;
use std::sync::LazyLock;

use rustc_hash::FxHashMap;
use samyama_graph::Value;

use super::shared_memory::UNTRACKED_BYTES;
use super::{Context, check_new, rejected_type, value_bytes};
use crate::ExecError;

pub(crate) use self::entity::ids_in;
pub use self::entity::{element_id, names_in};
pub(crate) use self::list::{Range, concatenate, range_of};
pub use self::spatial::{crs_name, point as point_from_map};
pub(crate) use self::string::SplitIter;
pub use self::temporal::{TimestampZone, parse_temporal, zone_offset_at_instant, zone_offset_at_local};
pub use self::text::{coordinate_texts, excerpt, to_text};
pub use self::uuids::parse_uuid;

pub(crate) use self::spatial::point_component;

type Body = fn(&[Value], &mut Context<'_>) -> Result<Value, ExecError>;

#[derive(Debug)]
pub(crate) struct Function {
    /// In lower case.
    name: &'static str,
    pub(crate) arity: RangeInclusive<usize>,
    /// If an argument is null, the result is null, and the body is not called.
    strict: bool,
    /// Whether memory for copies of long arguments is reserved before each call.
    copies_arguments: bool,
    body: Body,
}

impl Function {
    /// Marks a function that copies nothing, or reserves only the part that it returns.
    const fn without_copies(mut self) -> Self {
        self.copies_arguments = false;
        self
    }

    /// Returns whether this is `range()`. Where its elements are only iterated over, the
    /// list need not be created.
    pub(crate) fn is_range(&self) -> bool {
        self.name == "range"
    }

    pub(crate) fn is_concatenation(&self) -> bool {
        self.name == list::CONCATENATE
    }

    /// Reserves the temporary copies that a function may make of a long string or list, for its result or an error message.
    fn reserve_copies(&self, argument: &Value, context: &Context<'_>) -> Result<(), ExecError> {
        match argument {
            _ if !self.copies_arguments => Ok(()),
            Value::String(text) if text.len() > UNTRACKED_BYTES => {
                // Changing the case can triple the length of non-ASCII characters.
                context.memory.ensure_shared(text.len() * if text.is_ascii() { 3 } else { 8 })
            }
            Value::List(_) => context.memory.ensure_scratch(argument),
            Value::Map(fields) => fields
                .iter()
                .map(|(_, field)| field)
                .filter(|field| matches!(field, Value::String(_)))
                .try_for_each(|field| self.reserve_copies(field, context)),
            _ => Ok(()),
        }
    }

    pub(crate) fn call(&self, arguments: &[Value], context: &mut Context<'_>) -> Result<Value, ExecError> {
        if self.strict && arguments.iter().any(Value::is_null) {
            return Ok(Value::Null);
        }
        arguments.iter().try_for_each(|value| {
            context.check_if_long(value).and_then(|()| self.reserve_copies(value, context))
        })?;
        // These functions traverse entire values, visiting a shared part once per reference.
        if self.name.starts_with("apoc.") && self.copies_arguments {
            context.memory.ensure(arguments.iter().map(value_bytes).sum())?;
        }
        let result = (self.body)(arguments, context)?;
        context.check_if_long(&result)?;
        check_new(&result)?;
        if matches!(result, Value::String(_) | Value::List(_) | Value::Map(_)) {
            context.memory.check()?;
        }
        Ok(result)
    }
}

/// A function whose result is null if an argument is null.
const fn strict(name: &'static str, arity: RangeInclusive<usize>, body: Body) -> Function {
    Function { name, arity, strict: true, copies_arguments: true, body }
}

/// A function that handles null arguments itself.
const fn lenient(name: &'static str, arity: RangeInclusive<usize>, body: Body) -> Function {
    Function { name, arity, strict: false, copies_arguments: true, body }
}

static TABLE: LazyLock<FxHashMap<&'static str, &'static Function>> = LazyLock::new(|| {
    let families: [&'static [Function]; _] = [
        apoc::FUNCTIONS,
        apoc_number::FUNCTIONS,
        apoc_regex::FUNCTIONS,
        apoc_text::FUNCTIONS,
        apoc_virtual::FUNCTIONS,
        gds_links::FUNCTIONS,
        gds_similarity::FUNCTIONS,
        convert::FUNCTIONS,
        entity::FUNCTIONS,
        json::FUNCTIONS,
        list::FUNCTIONS,
        math::FUNCTIONS,
        scalar::FUNCTIONS,
        spatial::FUNCTIONS,
        string::FUNCTIONS,
        temporal::FUNCTIONS,
        validate::FUNCTIONS,
        uuids::FUNCTIONS,
        vector::FUNCTIONS,
    ];
    families.into_iter().flatten().map(|function| (function.name, function)).collect()
});

pub(crate) fn lookup(name: &str) -> Option<&'static Function> {
    TABLE.get(name).copied()
}

/// Returns the names and arities of all functions, sorted by name. Used by SHOW FUNCTIONS, and by tests that
/// compare them with the front end's list.
pub fn all() -> Vec<(&'static str, RangeInclusive<usize>)> {
    // Functions whose names contain a space are only called by the planner, never by a query.
    let named = TABLE.values().filter(|function| !function.name.contains(' '));
    let mut list: Vec<_> = named.map(|function| (function.name, function.arity.clone())).collect();
    list.push(("coalesce", 1..=usize::MAX));
    list.sort_by_key(|(name, _)| *name);
    list
}

/// A TypeError: the function does not accept a value of this type.
fn wrong_type(function: &str, expected: &str, value: &Value) -> ExecError {
    ExecError::type_error(
        "InvalidArgumentValue",
        format!(
            "Invalid input for function '{function}()': expected {expected}, got {}",
            rejected_type(value)
        ),
    )
}

fn string_argument<'v>(function: &str, value: &'v Value) -> Result<&'v str, ExecError> {
    if let Value::String(text) = value { Ok(text) } else { Err(wrong_type(function, "a String", value)) }
}

fn integer_argument(function: &str, value: &Value) -> Result<i64, ExecError> {
    if let Value::Integer(integer) = value {
        Ok(*integer)
    } else {
        Err(wrong_type(function, "an Integer", value))
    }
}

/// Returns an integer argument. Floats are accepted and truncated, because some drivers send every number as
/// a float.
fn truncated_integer(function: &str, value: &Value) -> Result<i64, ExecError> {
    match value {
        Value::Integer(integer) => Ok(*integer),
        // The cast saturates and converts NaN to 0.
        Value::Float(float) => Ok(*float as i64),
        other => Err(wrong_type(function, "an Integer", other)),
    }
}

fn float_argument(function: &str, value: &Value) -> Result<f64, ExecError> {
    value.as_f64().ok_or_else(|| wrong_type(function, "a number", value))
}
