//! Assertion functions that fail a query with a custom message.
//!
//! `apoc.util.validatePredicate` is a function, `apoc.util.validate` a procedure (see
//! `crates/procedures/src/utilities.rs`). GraphQL libraries use them for access control, so a null predicate
//! is an error.

use samyama_graph::Value;

use super::text::to_unquoted;
use super::{Function, lenient, string_argument, wrong_type};
use crate::ExecError;

/// Substitution stops once the message reaches this length.
const FORMATTED_BYTES_MAX: usize = 64 << 10;

pub(super) static FUNCTIONS: &[Function] = &[lenient("apoc.util.validatepredicate", 3..=3, |a, _| {
    validate("function", "apoc.util.validatePredicate", a)?;
    Ok(Value::Boolean(true))
})];

/// Returns Ok if the predicate is false. Otherwise returns the error that the message and its parameters
/// describe. `arguments` is `[predicate, message, parameters]`.
pub fn validate(kind: &str, name: &str, arguments: &[Value]) -> Result<(), ExecError> {
    let [predicate, message, parameters] = arguments else { return Ok(()) };
    match predicate {
        Value::Boolean(false) => return Ok(()),
        Value::Boolean(true) => {}
        other => return Err(wrong_type(name, "a non-null Boolean", other)),
    }
    let message = string_argument(name, message)?;
    let parameters = match parameters {
        Value::Null => &[],
        Value::List(items) => &items[..],
        other => return Err(wrong_type(name, "a List", other)),
    };
    Err(ExecError::call_failed(kind, name, &format_message(message, parameters)))
}

/// Replaces `%s`, `%d`, `%b` and `%f` in a message with the parameters, in order. A placeholder without a
/// parameter is left unchanged.
fn format_message(message: &str, parameters: &[Value]) -> String {
    let mut text = String::new();
    let mut parameters = parameters.iter();
    let mut rest = message;
    while let Some((before, after)) = rest.split_once('%').filter(|_| text.len() < FORMATTED_BYTES_MAX) {
        text.push_str(before);
        let value = match after.as_bytes().first() {
            Some(b'%') => Some("%".to_owned()),
            Some(b's' | b'd' | b'b' | b'f') => parameters.next().map(to_unquoted),
            _ => None,
        };
        text.push_str(value.as_deref().unwrap_or("%"));
        rest = if value.is_some() { &after[1..] } else { after };
    }
    text.push_str(rest);
    text
}
