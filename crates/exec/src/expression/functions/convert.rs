//! Type conversions such as `toInteger`, with their list and `OrNull` variants.

use std::sync::LazyLock;

use regex_syntax::hir::{Class, ClassUnicode, Hir, HirKind};
use samyama_graph::Value;
use samyama_graph::fulltext::is_java_whitespace;

use super::{Function, strict, text, wrong_type};
use crate::ExecError;
use crate::expression::Context;
use crate::expression::arithmetic::has_text;

pub(super) static FUNCTIONS: &[Function] = &[
    strict("tointeger", 1..=1, |a, _| {
        to_integer(&a[0]).map_err(|()| match &a[0] {
            Value::String(text) => {
                ExecError::type_error("InvalidArgumentValue", format!("integer, {text}, is too large"))
            }
            other => wrong_type("toInteger", "a number, String or Boolean", other),
        })
    }),
    strict("tofloat", 1..=1, |a, _| {
        to_float(&a[0]).map_err(|()| wrong_type("toFloat", "a number or String", &a[0]))
    }),
    strict("toboolean", 1..=1, |a, _| {
        to_boolean(&a[0]).map_err(|()| wrong_type("toBoolean", "a Boolean, Integer or String", &a[0]))
    }),
    strict("tostring", 1..=1, |a, _| {
        to_string(&a[0]).map_err(|()| wrong_type("toString", "a scalar, temporal value or point", &a[0]))
    }),
    strict("tointegerornull", 1..=1, |a, _| Ok(to_integer(&a[0]).unwrap_or_default())),
    strict("tofloatornull", 1..=1, |a, _| Ok(to_float(&a[0]).unwrap_or_default())),
    strict("tobooleanornull", 1..=1, |a, _| Ok(to_boolean(&a[0]).unwrap_or_default())),
    strict("tostringornull", 1..=1, |a, _| Ok(to_string(&a[0]).unwrap_or_default())),
    strict("tointegerlist", 1..=1, |a, c| convert_list("toIntegerList", &a[0], to_integer, c)),
    strict("tofloatlist", 1..=1, |a, c| convert_list("toFloatList", &a[0], to_float, c)),
    strict("tobooleanlist", 1..=1, |a, c| convert_list("toBooleanList", &a[0], to_boolean, c)),
    strict("tostringlist", 1..=1, |a, c| convert_list("toStringList", &a[0], to_string, c)),
];

/// Converts each element of a list. An element that cannot be converted becomes null.
fn convert_list(
    function: &str,
    list: &Value,
    convert: fn(&Value) -> Result<Value, ()>,
    context: &mut Context<'_>,
) -> Result<Value, ExecError> {
    if let (Value::Vector(vector), "toIntegerList" | "toFloatList") = (list, function) {
        return convert_list(function, &vector.coordinates().collect::<Vec<_>>().into(), convert, context);
    }
    let Value::List(items) = list else { return Err(wrong_type(function, "a List", list)) };
    context.memory.ensure_list(items.len())?;
    let mut converted = Vec::with_capacity(items.len());
    for item in items.iter() {
        context.step()?;
        converted.push(convert(item).unwrap_or_default());
        context.memory.check()?;
    }
    Ok(converted.into())
}

fn to_integer(value: &Value) -> Result<Value, ()> {
    Ok(match value {
        Value::Integer(_) => value.clone(),
        Value::Boolean(b) => Value::Integer(i64::from(*b)),
        // The cast truncates, saturates, and converts NaN to 0.
        Value::Float(f) => Value::Integer(*f as i64),
        Value::String(s) => match s.parse::<i64>() {
            Ok(integer) => Value::Integer(integer),
            Err(_) if s.is_ascii() => decimal_to_integer(s)?,
            Err(_) => decimal_to_integer(&s.chars().map(ascii_digit).collect::<String>())?,
        },
        Value::Null => Value::Null,
        _ => return Err(()),
    })
}

/// Converts a decimal digit of any script that Java accepts in an integer. Returns other characters unchanged.
fn ascii_digit(character: char) -> char {
    static DIGITS: LazyLock<ClassUnicode> =
        LazyLock::new(|| match regex_syntax::parse(r"[\d&&\x00-\x{FFFF}]").map(Hir::into_kind) {
            Ok(HirKind::Class(Class::Unicode(digits))) => digits,
            other => unreachable!("{other:?}"),
        });
    let script = DIGITS.iter().find(|range| (range.start()..=range.end()).contains(&character));
    script
        .and_then(|range| char::from_digit(character as u32 - range.start() as u32, 10))
        .unwrap_or(character)
}

/// Returns the integer part of a decimal number. It is computed from the digits, because a float cannot
/// represent every integer, for example 9007199254740993. Returns null if the string is not a number, and an
/// error if the result does not fit into 64 bits.
fn decimal_to_integer(text: &str) -> Result<Value, ()> {
    let (mantissa, exponent) = text.split_once(['e', 'E']).unwrap_or((text, "0"));
    let digits = mantissa.strip_prefix(['-', '+']).unwrap_or(mantissa);
    let (whole, fraction) = digits.split_once('.').unwrap_or((digits, ""));
    let is_number = |text: &str| text.bytes().all(|byte| byte.is_ascii_digit());
    let has_exponent = is_number(exponent.strip_prefix(['-', '+']).unwrap_or(exponent))
        && exponent.ends_with(|c: char| c.is_ascii_digit());
    if !is_number(whole) || !is_number(fraction) || whole.len() + fraction.len() == 0 || !has_exponent {
        return Ok(Value::Null);
    }
    let digits = format!("{whole}{fraction}");
    let significant = digits.trim_start_matches('0');
    // An exponent that does not fit into 64 bits gives 0 or a number that is far too large.
    let exponent =
        exponent.parse().unwrap_or(if exponent.starts_with('-') { i64::MIN / 2 } else { i64::MAX / 2 });
    let point = exponent.saturating_add(whole.len() as i64 - (digits.len() - significant.len()) as i64);
    match usize::try_from(point) {
        _ if significant.is_empty() => Ok(Value::Integer(0)),
        Err(_) | Ok(0) => Ok(Value::Integer(0)),
        Ok(point) if point <= 19 => {
            let integer = &significant[..significant.len().min(point)];
            let sign = if mantissa.starts_with('-') { "-" } else { "" };
            format!("{sign}{integer:0<point$}").parse().map(Value::Integer).map_err(|_| ())
        }
        Ok(_) => Err(()),
    }
}

fn to_float(value: &Value) -> Result<Value, ()> {
    Ok(match value {
        Value::Float(_) => value.clone(),
        Value::Integer(i) => Value::Float(*i as f64),
        Value::String(s) => parse_float(s.trim_matches(|c| c <= ' ')).map_or(Value::Null, Value::Float),
        Value::Null => Value::Null,
        _ => return Err(()),
    })
}

/// Parses a float as Java does: type suffixes such as `1.5f` are allowed, while Rust's `inf` and `infinity`
/// are not.
fn parse_float(text: &str) -> Option<f64> {
    let text = match text.strip_suffix(['d', 'D', 'f', 'F']) {
        Some(number) if number.ends_with(|c: char| c.is_ascii_digit() || c == '.') => number,
        _ => text,
    };
    match text {
        "NaN" | "+NaN" | "-NaN" => Some(f64::NAN),
        "Infinity" | "+Infinity" => Some(f64::INFINITY),
        "-Infinity" => Some(f64::NEG_INFINITY),
        _ if text.bytes().all(|b| b.is_ascii_digit() || matches!(b, b'.' | b'+' | b'-' | b'e' | b'E')) => {
            text.parse().ok()
        }
        _ => parse_hexadecimal_float(text),
    }
}

/// Parses a float such as `-0x1.8p3`.
fn parse_hexadecimal_float(text: &str) -> Option<f64> {
    let unsigned = text.strip_prefix(['-', '+']).unwrap_or(text);
    let (digits, exponent) = unsigned.strip_prefix('0')?.strip_prefix(['x', 'X'])?.split_once(['p', 'P'])?;
    let (whole, fraction) = digits.split_once('.').unwrap_or((digits, ""));
    let mantissa = u128::from_str_radix(&format!("+{whole}{fraction}"), 16).ok()?;
    let exponent =
        (i64::from(exponent.parse::<i32>().ok()?) - 4 * fraction.len() as i64).clamp(-2_000, 2_000) as i32;
    // A single power of two could overflow although the result does not.
    let magnitude = mantissa as f64 * 2_f64.powi(exponent / 2) * 2_f64.powi(exponent - exponent / 2);
    Some(if text.starts_with('-') { -magnitude } else { magnitude })
}

fn to_boolean(value: &Value) -> Result<Value, ()> {
    Ok(match value {
        Value::Boolean(_) => value.clone(),
        Value::Integer(i) => Value::Boolean(*i != 0),
        Value::String(s) if s.trim_matches(is_java_whitespace).eq_ignore_ascii_case("true") => {
            Value::Boolean(true)
        }
        Value::String(s) if s.trim_matches(is_java_whitespace).eq_ignore_ascii_case("false") => {
            Value::Boolean(false)
        }
        Value::String(_) | Value::Null => Value::Null,
        _ => return Err(()),
    })
}

fn to_string(value: &Value) -> Result<Value, ()> {
    match value {
        Value::String(_) | Value::Null => Ok(value.clone()),
        scalar if has_text(scalar) => Ok(Value::from(text::to_unquoted(scalar))),
        _ => Err(()),
    }
}
