//! APOC functions that compare, encode, hash and format strings. They count Unicode code points, where Java
//! counts UTF-16 units.

use base64::Engine;
use base64::engine::DecodePaddingMode;
use base64::engine::general_purpose::{GeneralPurpose, GeneralPurposeConfig, STANDARD, URL_SAFE};
use md5::Digest;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};
use ring::digest;
use samyama_graph::Value;

use super::text::to_unquoted;
use super::{Function, integer_argument, lenient, strict, string_argument, wrong_type};
use crate::ExecError;
use crate::expression::{Context, as_list};
use crate::limits::{EDIT_DISTANCE_STEPS_MAX, INLINE_EDIT_DISTANCE_STEPS_MAX};

/// Characters escaped by form encoding, which writes a space as `+`.
const FORM_ESCAPED: &AsciiSet =
    &NON_ALPHANUMERIC.remove(b'.').remove(b'-').remove(b'*').remove(b'_').remove(b' ');

pub(super) static FUNCTIONS: &[Function] = &[
    strict("apoc.text.distance", 2..=2, |a, c| {
        compare_strings("apoc.text.distance", a, c, |left, right| {
            Value::Integer(strsim::levenshtein(left, right) as i64)
        })
    }),
    strict("apoc.text.jarowinklerdistance", 2..=2, |a, c| {
        compare_strings("apoc.text.jaroWinklerDistance", a, c, |left, right| {
            Value::Float(1.0 - strsim::jaro_winkler(left, right))
        })
    }),
    strict("apoc.text.urlencode", 1..=1, |a, c| {
        let text = string_argument("apoc.text.urlencode", &a[0])?;
        c.memory.ensure_string(text.len().saturating_mul(3))?;
        Ok(utf8_percent_encode(text, FORM_ESCAPED).to_string().replace(' ', "+").into())
    }),
    strict("apoc.text.urldecode", 1..=1, |a, _| {
        let text = string_argument("apoc.text.urldecode", &a[0])?.replace('+', " ");
        let is_escape = |after: &str| after.bytes().take(2).filter(u8::is_ascii_hexdigit).count() == 2;
        if !text.split('%').skip(1).all(is_escape) {
            return Err(ExecError::call_failed(
                "function",
                "apoc.text.urldecode",
                "two hexadecimal digits must follow a `%`",
            ));
        }
        Ok(percent_decode_str(&text).decode_utf8_lossy().as_ref().into())
    }),
    strict("apoc.text.base64encode", 1..=1, |a, _| {
        Ok(STANDARD.encode(string_argument("apoc.text.base64Encode", &a[0])?).into())
    }),
    strict("apoc.text.base64urlencode", 1..=1, |a, _| {
        Ok(URL_SAFE.encode(string_argument("apoc.text.base64UrlEncode", &a[0])?).into())
    }),
    strict("apoc.text.base64decode", 1..=1, |a, _| {
        decode("apoc.text.base64Decode", &a[0], &base64::alphabet::STANDARD)
    }),
    strict("apoc.text.base64urldecode", 1..=1, |a, _| {
        decode("apoc.text.base64UrlDecode", &a[0], &base64::alphabet::URL_SAFE)
    }),
    strict("apoc.text.charat", 2..=2, |a, _| {
        let (text, at) =
            (string_argument("apoc.text.charAt", &a[0])?, integer_argument("apoc.text.charAt", &a[1])?);
        let found = usize::try_from(at).ok().and_then(|at| text.chars().nth(at));
        Ok(found.map_or(Value::Null, |character| Value::Integer(u32::from(character).into())))
    }),
    strict("apoc.text.code", 1..=1, |a, _| {
        let code = u16::try_from(integer_argument("apoc.text.code", &a[0])?)
            .ok()
            .map(u32::from)
            .and_then(char::from_u32);
        Ok(code.map_or(Value::Null, |character| character.to_string().into()))
    }),
    lenient("apoc.text.format", 2..=2, |a, c| match a {
        [Value::Null, _] | [_, Value::Null] => Ok(a[0].clone()),
        _ => format(string_argument("apoc.text.format", &a[0])?, as_list(&a[1]), c),
    }),
    strict("apoc.util.md5", 1..=1, |a, _| Ok(hex(&md5::Md5::digest(join("apoc.util.md5", &a[0])?)))),
    strict("apoc.util.sha1", 1..=1, |a, _| sha("apoc.util.sha1", &a[0], &digest::SHA1_FOR_LEGACY_USE_ONLY)),
    strict("apoc.util.sha256", 1..=1, |a, _| sha("apoc.util.sha256", &a[0], &digest::SHA256)),
    strict("apoc.util.sha384", 1..=1, |a, _| sha("apoc.util.sha384", &a[0], &digest::SHA384)),
    strict("apoc.util.sha512", 1..=1, |a, _| sha("apoc.util.sha512", &a[0], &digest::SHA512)),
];

/// Runs an uninterruptible O(n * m) string comparison.
fn compare_strings(
    function: &str,
    arguments: &[Value],
    context: &Context<'_>,
    compare: fn(&str, &str) -> Value,
) -> Result<Value, ExecError> {
    let (left, right) =
        (string_argument(function, &arguments[0])?, string_argument(function, &arguments[1])?);
    let steps = left.len().saturating_mul(right.len());
    if steps > EDIT_DISTANCE_STEPS_MAX {
        let reason =
            format!("the product of the lengths of the strings may be at most {EDIT_DISTANCE_STEPS_MAX}");
        return Err(ExecError::call_failed("function", function, &reason));
    }
    if steps > INLINE_EDIT_DISTANCE_STEPS_MAX {
        context.move_to_pool_if(|| true)?;
        context.check()?;
        context.memory.ensure((left.len() + right.len()) * size_of::<usize>())?;
    }
    Ok(compare(left, right))
}

fn decode(function: &str, text: &Value, alphabet: &base64::alphabet::Alphabet) -> Result<Value, ExecError> {
    let lenient = GeneralPurposeConfig::new().with_decode_padding_mode(DecodePaddingMode::Indifferent);
    let bytes = GeneralPurpose::new(alphabet, lenient).decode(string_argument(function, text)?);
    let bytes = bytes.map_err(|error| ExecError::call_failed("function", function, &error.to_string()))?;
    Ok(String::from_utf8_lossy(&bytes).as_ref().into())
}

/// Formats a value as Java does. Rejects values whose Java form depends on object identity or hash order.
fn java_text(function: &str, value: &Value) -> Result<String, ExecError> {
    match value {
        Value::Null
        | Value::Boolean(_)
        | Value::Integer(_)
        | Value::Float(_)
        | Value::String(_)
        | Value::Date(_) => Ok(to_unquoted(value)),
        other => Err(wrong_type(
            function,
            "strings, numbers, Booleans and dates; use toString() or apoc.convert.toJson()",
            other,
        )),
    }
}

fn join(function: &str, values: &Value) -> Result<String, ExecError> {
    as_list(values).iter().filter(|item| !item.is_null()).map(|item| java_text(function, item)).collect()
}

fn sha(function: &str, values: &Value, algorithm: &'static digest::Algorithm) -> Result<Value, ExecError> {
    Ok(hex(digest::digest(algorithm, join(function, values)?.as_bytes()).as_ref()))
}

fn hex(bytes: &[u8]) -> Value {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect::<String>().into()
}

/// Applies a Java format string: `%[flags][width][.precision]letter`, with the flags `-`, `0` and `+`.
fn format(mut rest: &str, values: &[Value], context: &Context<'_>) -> Result<Value, ExecError> {
    let (mut out, mut values) = (String::new(), values.iter());
    while let Some((before, after)) = rest.split_once('%') {
        out.push_str(before);
        let end = after.find(|c: char| !matches!(c, '0'..='9' | '-' | '+' | '.')).unwrap_or(after.len());
        let (options, letter) = (&after[..end], after[end..].chars().next().unwrap_or(' '));
        let part = match letter {
            '%' => format_argument(&"%".into(), options, 's'),
            'n' => Some("\n".to_owned()),
            _ => values.next().and_then(|value| format_argument(value, options, letter)),
        };
        let reason = || {
            format!(
                "`%{options}{letter}` has no matching argument, or is not one of %s, %d, %f, %x, %X, %b, %n \
                 and %%"
            )
        };
        out.push_str(&part.ok_or_else(|| ExecError::call_failed("function", "apoc.text.format", &reason()))?);
        context.memory.ensure_string(out.len())?;
        rest = &after[end + 1..];
    }
    Ok((out + rest).into())
}

fn format_argument(value: &Value, options: &str, letter: char) -> Option<String> {
    let sizes = options.trim_start_matches(['-', '0', '+']);
    let flags = &options[..options.len() - sizes.len()];
    let (width, precision) = sizes.split_once('.').map_or((sizes, None), |(width, rest)| (width, Some(rest)));
    let size = |digits: &str| digits.parse::<u16>().ok().map(usize::from);
    let width = if width.is_empty() { 0 } else { size(width)? };
    let precision = precision.map_or(Some(None), |digits| size(digits).map(Some))?;
    let truncate = |text: &str| text.chars().take(precision.unwrap_or(usize::MAX)).collect::<String>();
    if matches!(letter, 's' | 'b') && flags.contains(['0', '+']) {
        return None;
    }
    let mut text = match (letter, value) {
        ('s', _) => truncate(&java_text("", value).ok()?),
        ('b', _) => truncate(&(!matches!(value, Value::Null | Value::Boolean(false))).to_string()),
        ('d' | 'f' | 'x', Value::Null) => truncate("null"),
        ('X', Value::Null) => truncate("NULL"),
        ('d', Value::Integer(number)) => number.to_string(),
        ('x', Value::Integer(number)) => format!("{number:x}"),
        ('X', Value::Integer(number)) => format!("{number:X}"),
        ('f', Value::Float(number)) if number.is_finite() => round_half_up(*number, precision.unwrap_or(6)),
        ('f', Value::Float(_)) => to_unquoted(value),
        _ => return None,
    };
    let has_sign = !value.is_null() && text != "NaN";
    if flags.contains('+') && has_sign && !text.starts_with('-') {
        text.insert(0, '+');
    }
    let missing = width.saturating_sub(text.chars().count());
    if flags.contains('-') {
        text.push_str(&" ".repeat(missing));
    } else if flags.contains('0') && has_sign && !text.ends_with("Infinity") {
        text.insert_str(usize::from(text.starts_with(['-', '+'])), &"0".repeat(missing));
    } else {
        text.insert_str(0, &" ".repeat(missing));
    }
    Some(text)
}

/// Java rounds the shortest decimal form of a float, so 1.005 becomes 1.01, although the float is a little less than that.
fn round_half_up(number: f64, digits: usize) -> String {
    let shortest = number.to_string();
    let (whole, fraction) = shortest.split_once('.').unwrap_or((&shortest, ""));
    if fraction.len() <= digits {
        return if digits == 0 { shortest } else { format!("{whole}.{fraction:0<digits$}") };
    }
    let is_tie = &fraction[digits..] == "5";
    let number = if is_tie { number.abs().next_up().copysign(number) } else { number };
    format!("{number:.digits$}")
}
