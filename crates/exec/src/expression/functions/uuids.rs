//! UUID functions, including `randomUUID`, which returns a string.

use samyama_graph::Value;
use uuid::{Builder, Uuid};

use super::{Function, integer_argument, lenient, strict, string_argument, wrong_type};
use crate::ExecError;
use crate::expression::Context;

pub(super) static FUNCTIONS: &[Function] = &[
    lenient("randomuuid", 0..=0, |_, c| {
        Ok(Builder::from_random_bytes(c.random_u128().to_be_bytes()).into_uuid().to_string().into())
    }),
    strict("uuid", 0..=2, construct),
    strict("uuid of parts", 1..=2, construct),
    strict("uuid.mostsignificantbits", 1..=1, |a, _| {
        Ok(halves("uuid.mostSignificantBits", &a[0])?.0.cast_signed().into())
    }),
    strict("uuid.leastsignificantbits", 1..=1, |a, _| {
        Ok(halves("uuid.leastSignificantBits", &a[0])?.1.cast_signed().into())
    }),
];

fn construct(arguments: &[Value], context: &mut Context<'_>) -> Result<Value, ExecError> {
    let uuid = match arguments {
        [] => {
            let [random @ .., _, _, _, _, _, _] = context.random_u128().to_be_bytes();
            let now_ms = (context.clock_and_seed.statement_ns / 1_000_000) as u64;
            Builder::from_unix_timestamp_millis(now_ms, &random).into_uuid()
        }
        [text] => return parse_uuid(string_argument("uuid", text)?),
        [high, low, ..] => {
            let bits = |half| integer_argument("uuid", half).map(i64::cast_unsigned);
            Uuid::from_u64_pair(bits(high)?, bits(low)?)
        }
    };
    Ok(Value::Uuid(uuid.into_bytes()))
}

/// Parses a hyphenated UUID.
///
/// # Errors
/// The string is not in that format.
pub fn parse_uuid(text: &str) -> Result<Value, ExecError> {
    let parsed = text.parse::<uuid::fmt::Hyphenated>().map_err(|_| {
        let example = "550e8400-e29b-41d4-a716-446655440000";
        ExecError::argument_error(
            "InvalidArgumentValue",
            format!("invalid UUID '{text:.80}': expected a form such as {example}"),
        )
    })?;
    Ok(Value::Uuid(parsed.into_uuid().into_bytes()))
}

fn halves(function: &str, value: &Value) -> Result<(u64, u64), ExecError> {
    let Value::Uuid(bytes) = value else { return Err(wrong_type(function, "a UUID", value)) };
    Ok(Uuid::from_bytes(*bytes).as_u64_pair())
}
