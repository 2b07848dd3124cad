//! Functions on temporal values: construction, truncation, conversion to and from
//! text, arithmetic, components.
//!
//! The calendar is implemented here with 64-bit days and nanoseconds, because Cypher's years go from
//! -999,999,999 to +999,999,999. Only the offsets of named time zones come from a crate, which bundles their
//! data. The current time comes from the statement's `ClockAndSeed`. Only `.realtime` reads the system clock.

mod arithmetic;
mod build;
mod civil;
mod component;
mod convert_format;
mod duration;
mod duration_pattern;
mod duration_text;
mod format;
mod formatter;
mod parse;
mod parts;
pub(crate) mod pattern;
mod truncate;
pub(crate) mod zone;

use regex::Regex;
use samyama_base::clock::now_ns;
use samyama_graph::{Duration, Value};

use self::arithmetic::Group;
use self::parts::TemporalKind;
use super::field_names::with_canonical_keys;
use super::{Function, integer_argument, lenient, strict, string_argument, wrong_type};
use crate::ExecError;
use crate::expression::Context;

pub(crate) use self::arithmetic::arithmetic;
pub(crate) use self::component::component;
pub(crate) use self::duration::add_durations;
pub(crate) use self::format::format;
pub use self::zone::{TimestampZone, zone_offset_at_instant, zone_offset_at_local};

fn invalid(message: impl Into<String>) -> ExecError {
    ExecError::argument_error("InvalidArgumentValue", message)
}

/// A parse error. The message includes `example` as valid input.
fn parse_error(text: &str, type_name: &str, example: &str) -> ExecError {
    let message =
        format!("Text cannot be parsed to a {type_name}: '{text}'. Write it in ISO 8601, such as {example}");
    ExecError::syntax_error("InvalidArgumentValue", message)
}

/// Compiles a regular expression anchored at both ends.
fn pattern(text: &str) -> Regex {
    let whole = format!(r"\A(?:{text})\z");
    Regex::new(&whole).unwrap_or_else(|error| panic!("invalid built-in pattern: {error}"))
}

/// Parses a string like the Cypher function `type_name`, with `zone` as the default time zone. A time of day
/// in a named zone gets the offset of 1 January 1970.
///
/// # Errors
/// The string is not a valid value of that type.
pub fn parse_temporal(type_name: &str, text: &str, zone: Option<&str>) -> Result<Value, ExecError> {
    let kind = match type_name {
        "date" => TemporalKind::Date,
        "localtime" => TemporalKind::LocalTime,
        "time" => TemporalKind::Time,
        "localdatetime" => TemporalKind::LocalDateTime,
        "datetime" => TemporalKind::DateTime,
        "duration" => return duration_text::parse(text),
        _ => return Err(invalid(format!("{type_name} is not a temporal type"))),
    };
    build::from_text_in(kind, text, 0, zone.map_or(Ok(zone::ZoneName::Offset(0)), zone::parse)?)
}

pub(crate) fn negate(duration: &Duration) -> Result<Value, ExecError> {
    duration::negate_duration(duration).map(duration::value)
}

/// Creates the functions of each instant type (its constructor, its clocks and its truncation), and the
/// other temporal functions.
macro_rules! instants {
    ($($name:literal $kind:expr, $statement:literal, $transaction:literal, $realtime:literal, $truncate:literal;)*) => {
        [$(
            lenient($name, 0..=2, |a, c| match a {
                [_, _] => parse_with_pattern($name, a, |text, pattern| formatter::parse($kind, text, pattern, c)),
                _ => build::construct($kind, a, c),
            }),
            strict($statement, 0..=1, |a, c| build::from_clock($kind, c.clock_and_seed.statement_ns, a)),
            strict($transaction, 0..=1, |a, c| build::from_clock($kind, c.clock_and_seed.transaction_ns, a)),
            strict($realtime, 0..=1, |a, c| build::from_clock($kind, now_ns() - c.caller.waits.sleep_credit_ns(), a)),
            lenient($truncate, 1..=3, |a, c| truncate_function($kind, a, c)),
        )*
            lenient("datetime.fromepoch", 2..=2, |a, _| {
                build::from_epoch_seconds(
                    integer_argument("datetime.fromEpoch", &a[0])?,
                    integer_argument("datetime.fromEpoch", &a[1])?,
                )
            }),
            lenient("datetime.fromepochmillis", 1..=1, |a, _| {
                let millis = integer_argument("datetime.fromEpochMillis", &a[0])?;
                build::from_epoch_seconds(millis.div_euclid(1000), millis.rem_euclid(1000) * 1_000_000)
            }),
            strict("apoc.date.convertformat", 2..=3, |a, c| {
                let text = |at: usize| string_argument("apoc.date.convertFormat", &a[at]);
                let to = if a.len() > 2 { text(2)? } else { "yyyy-MM-dd" };
                let converted = convert_format::convert_format(text(0)?, text(1)?, to, c)?;
                Ok(converted.map_or(Value::Null, Value::from))
            }),
            strict("apoc.date.format", 1..=4, |a, _| {
                let (unit, format, zone) = pattern_arguments("apoc.date.format", a)?;
                let ms = integer_argument("apoc.date.format", &a[0])?.saturating_mul(pattern::unit_ms(unit)?);
                Ok(pattern::format(ms, format, &zone)?.into())
            }),
            strict("apoc.date.parse", 1..=4, |a, c| {
                let (unit, format, zone) = pattern_arguments("apoc.date.parse", a)?;
                let (text, unit) = (string_argument("apoc.date.parse", &a[0])?, pattern::unit_ms(unit)?);
                let now_ms = (c.clock_and_seed.statement_ns / 1_000_000) as i64;
                let read = || pattern::parse(text, format, &zone, now_ms).map(|ms| Value::Integer(ms / unit));
                if text.is_empty() { Ok(Value::Null) } else { read() }
            }),
            strict("apoc.format temporal", 2..=2, |a, _| {
                Ok(pattern::format_value(&a[0], string_argument("apoc.temporal.format", &a[1])?)?.into())
            }),
            strict("format", 1..=2, |a, _| format_function(a)),
            strict("duration", 1..=2, |a, _| match &a[0] {
                _ if a.len() == 2 => parse_with_pattern("duration", a, duration_pattern::parse),
                Value::Duration(_) => Ok(a[0].clone()),
                Value::String(text) => duration_text::parse(text),
                Value::Map(map) => duration::from_map(map),
                other => Err(wrong_type("duration", "a String or Map", other)),
            }),
            strict("duration.between", 2..=2, |a, _| arithmetic::between(Group::All, &a[0], &a[1])),
            strict("duration.inmonths", 2..=2, |a, _| arithmetic::between(Group::Months, &a[0], &a[1])),
            strict("duration.indays", 2..=2, |a, _| arithmetic::between(Group::Days, &a[0], &a[1])),
            strict("duration.inseconds", 2..=2, |a, _| arithmetic::between(Group::Seconds, &a[0], &a[1])),
        ]
    };
}

pub(super) static FUNCTIONS: &[Function] = &instants! {
    "date" TemporalKind::Date, "date.statement", "date.transaction", "date.realtime", "date.truncate";
    "localtime" TemporalKind::LocalTime, "localtime.statement", "localtime.transaction", "localtime.realtime",
        "localtime.truncate";
    "time" TemporalKind::Time, "time.statement", "time.transaction", "time.realtime", "time.truncate";
    "localdatetime" TemporalKind::LocalDateTime, "localdatetime.statement", "localdatetime.transaction",
        "localdatetime.realtime", "localdatetime.truncate";
    "datetime" TemporalKind::DateTime, "datetime.statement", "datetime.transaction", "datetime.realtime", "datetime.truncate";
};

/// Computes `format(value)` and `format(value, pattern)`.
fn format_function(arguments: &[Value]) -> Result<Value, ExecError> {
    let pattern = arguments.get(1).map(|pattern| string_argument("format", pattern)).transpose()?;
    Ok(Value::from(match (&arguments[0], parts::TemporalFields::from_value(&arguments[0]), pattern) {
        (Value::Duration(duration), _, Some(pattern)) => duration_pattern::format(duration, pattern)?,
        (value, Some(_), Some(pattern)) => formatter::format(value, pattern)?,
        (value @ Value::Duration(_), _, None) | (value, Some(_), None) => format(value),
        (other, ..) => return Err(wrong_type("format", "a temporal value", other)),
    }))
}

/// Computes a call such as `date(text, pattern)`.
fn parse_with_pattern(
    function: &str,
    arguments: &[Value],
    parse: impl FnOnce(&str, &str) -> Result<Value, ExecError>,
) -> Result<Value, ExecError> {
    if arguments.iter().any(Value::is_null) {
        return Ok(Value::Null);
    }
    parse(string_argument(function, &arguments[0])?, string_argument(function, &arguments[1])?)
}

/// The text does not match the pattern, or lacks a part that the type needs.
fn mismatch(text: &str, pattern: &str, type_name: &str) -> ExecError {
    let message = format!("Cannot parse '{text:.200}' as a {type_name} with the pattern `{pattern}`");
    ExecError::syntax_error("InvalidArgumentValue", message)
}

/// Returns the unit, pattern and time zone, with defaults applied.
fn pattern_arguments<'v>(
    function: &str,
    arguments: &'v [Value],
) -> Result<(&'v str, &'v str, zone::ZoneName), ExecError> {
    let text = |at: usize, default| {
        let argument = arguments.get(at).map_or(Ok(default), |value| string_argument(function, value))?;
        Ok::<_, ExecError>(if argument.is_empty() { default } else { argument })
    };
    Ok((text(1, "ms")?, text(2, pattern::DEFAULT)?, zone::parse(text(3, "Z")?)?))
}

fn truncate_function(
    kind: TemporalKind,
    arguments: &[Value],
    context: &Context<'_>,
) -> Result<Value, ExecError> {
    let unit = string_argument("truncate", &arguments[0])?;
    let now = build::construct(TemporalKind::DateTime, &[], context)?;
    let today = parts::TemporalFields::from_value(&now).and_then(|parts| parts.days).unwrap_or(0);
    let value = arguments.get(1).unwrap_or(&now);
    let map = match arguments.get(2) {
        None | Some(Value::Null) => None,
        Some(Value::Map(map)) => Some(build::without_nulls(&*with_canonical_keys(map, &build::KEYS)?)),
        Some(other) => return Err(wrong_type("truncate", "a Map", other)),
    };
    truncate::truncate(kind, unit, value, map.as_ref(), today)
}
