//! Functions on strings. Lengths and positions count code points.

use std::sync::Arc;

use rustc_hash::FxHashSet;
use samyama_graph::Value;
use samyama_graph::fulltext::is_java_whitespace;
use smallvec::SmallVec;
use unicode_normalization::UnicodeNormalization as _;
use unicode_normalization::char::is_combining_mark;

use super::{Function, strict, string_argument, truncated_integer, wrong_type};
use crate::ExecError;
use crate::expression::Context;
use crate::limits::INLINE_OPERAND_LENGTH_MAX;

pub(super) static FUNCTIONS: &[Function] = &[
    strict("tolower", 1..=1, |a, _| string_argument("toLower", &a[0]).map(lower_case)),
    strict("lower", 1..=1, |a, _| string_argument("lower", &a[0]).map(lower_case)),
    strict("toupper", 1..=1, |a, _| string_argument("toUpper", &a[0]).map(upper_case)),
    strict("upper", 1..=1, |a, _| string_argument("upper", &a[0]).map(upper_case)),
    strict("char_length", 1..=1, |a, _| length("char_length", &a[0])),
    strict("character_length", 1..=1, |a, _| length("character_length", &a[0])),
    strict("substring", 2..=3, substring).without_copies(),
    strict("left", 2..=2, |a, c| {
        let (text, count) = (string_argument("left", &a[0])?, count("left", &a[1])?);
        copy_of(&text[..byte_at(text, count)], c)
    })
    .without_copies(),
    strict("right", 2..=2, |a, c| {
        let (text, count) = (string_argument("right", &a[0])?, count("right", &a[1])?);
        copy_of(&text[byte_at(text, text.chars().count().saturating_sub(count))..], c)
    })
    .without_copies(),
    strict("trim", 1..=1, |a, _| trim("trim", a, true, true)),
    strict("btrim", 1..=2, |a, _| trim("btrim", a, true, true)),
    strict("ltrim", 1..=2, |a, _| trim("ltrim", a, true, false)),
    strict("rtrim", 1..=2, |a, _| trim("rtrim", a, false, true)),
    strict("replace", 3..=4, replace),
    strict("split", 2..=2, split),
    strict("normalize", 1..=2, |a, c| {
        normalize(string_argument("normalize", &a[0])?, a.get(1), c).map(Value::from)
    }),
    // The operator IS NORMALIZED. The result is null if the value is not a string.
    strict("is normalized", 2..=2, |a, c| match &a[0] {
        Value::String(text) => Ok(Value::Boolean(normalize(text, a.get(1), c)? == **text)),
        _ => Ok(Value::Null),
    }),
];

fn lower_case(text: &str) -> Value {
    with_case(text, str::make_ascii_lowercase, str::to_lowercase)
}

fn upper_case(text: &str) -> Value {
    with_case(text, str::make_ascii_uppercase, str::to_uppercase)
}

/// ASCII strings keep their length, so one allocation suffices.
fn with_case(text: &str, change_ascii: fn(&mut str), convert: fn(&str) -> String) -> Value {
    if !text.is_ascii() {
        return Value::from(convert(text));
    }
    let mut copy = Arc::<str>::from(text);
    change_ascii(Arc::get_mut(&mut copy).unwrap_or_else(|| unreachable!("a new copy has one owner")));
    Value::String(copy)
}

/// Applies a Unicode normalization form, NFC by default.
fn normalize(text: &str, form: Option<&Value>, context: &Context<'_>) -> Result<String, ExecError> {
    // The library buffers a whole run of combining marks, and one character can become eighteen.
    context.memory.ensure(text.chars().filter(|c| is_combining_mark(*c)).count() * 48)?;
    let collect = |characters: &mut dyn Iterator<Item = char>| {
        let mut result = String::new();
        for (at, character) in characters.enumerate() {
            if (at + 1).is_multiple_of(INLINE_OPERAND_LENGTH_MAX) {
                context.check()?;
            }
            result.push(character);
        }
        Ok(result)
    };
    match form.map_or(Ok("NFC"), |form| string_argument("normalize", form))? {
        "NFC" => collect(&mut text.nfc()),
        "NFD" => collect(&mut text.nfd()),
        "NFKC" => collect(&mut text.nfkc()),
        "NFKD" => collect(&mut text.nfkd()),
        other => Err(ExecError::argument_error(
            "InvalidArgumentValue",
            format!("Unknown normal form '{other}': expected NFC, NFD, NFKC or NFKD"),
        )),
    }
}

fn length(function: &str, value: &Value) -> Result<Value, ExecError> {
    Ok(Value::Integer(string_argument(function, value)?.chars().count() as i64))
}

/// Returns the byte offset of the code point at `position`, clamped to the string's length.
fn byte_at(text: &str, position: usize) -> usize {
    if text.as_bytes().get(..position).is_some_and(<[u8]>::is_ascii) {
        return position;
    }
    text.char_indices().nth(position).map_or(text.len(), |(byte, _)| byte)
}

/// Returns a number of code points. A negative number is an error.
fn count(function: &str, value: &Value) -> Result<usize, ExecError> {
    usize::try_from(truncated_integer(function, value)?).map_err(|_| {
        ExecError::argument_error(
            "NumberOutOfRange",
            format!("{function}() does not accept a negative position or length"),
        )
    })
}

fn substring(arguments: &[Value], context: &mut Context<'_>) -> Result<Value, ExecError> {
    let text = string_argument("substring", &arguments[0])?;
    let rest = &text[byte_at(text, count("substring", &arguments[1])?)..];
    match arguments.get(2) {
        None => copy_of(rest, context),
        Some(length) => copy_of(&rest[..byte_at(rest, count("substring", length)?)], context),
    }
}

fn copy_of(part: &str, context: &Context<'_>) -> Result<Value, ExecError> {
    context.memory.ensure(part.len()).map(|()| Value::from(part))
}

/// Trims whitespace, or the characters in the second argument, from either end of a string.
fn trim(function: &str, arguments: &[Value], start: bool, end: bool) -> Result<Value, ExecError> {
    let mut text = string_argument(function, &arguments[0])?;
    let excluded = arguments.get(1).map(|characters| string_argument(function, characters)).transpose()?;
    let excluded: Option<FxHashSet<char>> = excluded.map(|text| text.chars().collect());
    let is_excluded =
        |c: char| excluded.as_ref().map_or(is_java_whitespace(c), |excluded| excluded.contains(&c));
    if start {
        text = text.trim_start_matches(is_excluded);
    }
    if end {
        text = text.trim_end_matches(is_excluded);
    }
    Ok(Value::from(text))
}

fn replace(arguments: &[Value], context: &mut Context<'_>) -> Result<Value, ExecError> {
    let text = string_argument("replace", &arguments[0])?;
    let (search, replacement) =
        (string_argument("replace", &arguments[1])?, string_argument("replace", &arguments[2])?);
    let limit = arguments.get(3).map(|limit| count("replace", limit)).transpose()?.unwrap_or(usize::MAX);
    let found = text.matches(search).take(limit).count();
    let bytes = (text.len() - found * search.len()).saturating_add(found.saturating_mul(replacement.len()));
    context.memory.ensure_string(bytes)?;
    Ok(Value::from(text.replacen(search, replacement, limit)))
}

/// An iterator that splits a string on one ASCII character.
pub(crate) struct SplitIter {
    text: Arc<str>,
    delimiter: u8,
    /// The start of the next part, or past the end when exhausted.
    start: usize,
}

impl SplitIter {
    pub(crate) fn new(text: Arc<str>, delimiter: u8) -> Self {
        debug_assert!(delimiter.is_ascii(), "any other byte is a part of a character");
        SplitIter { text, delimiter, start: 0 }
    }

    pub(crate) fn remaining(&self) -> usize {
        let rest = self.text.as_bytes().get(self.start..);
        rest.map_or(0, |rest| rest.iter().filter(|byte| **byte == self.delimiter).count() + 1)
    }
}

impl Iterator for SplitIter {
    type Item = Value;

    #[inline]
    fn next(&mut self) -> Option<Value> {
        let rest = self.text.get(self.start..)?;
        // Parts are mostly short, so a plain loop is faster than the search of `str::split`.
        let len = rest.bytes().position(|byte| byte == self.delimiter).unwrap_or(rest.len());
        self.start += len + 1;
        Some(Value::String(if len == self.text.len() { Arc::clone(&self.text) } else { rest[..len].into() }))
    }
}

/// Splits a string at a delimiter, or at any delimiter in a list. An empty delimiter splits it into single
/// characters.
fn split(arguments: &[Value], context: &mut Context<'_>) -> Result<Value, ExecError> {
    let text = string_argument("split", &arguments[0])?;
    if text.is_empty() {
        return Ok(Value::from(vec![arguments[0].clone()]));
    }
    let delimiters: SmallVec<&str, 1> = match &arguments[1] {
        Value::String(delimiter) => SmallVec::from([&**delimiter]),
        Value::List(items) => {
            let non_null = items.iter().filter(|item| !item.is_null());
            let strings: SmallVec<_, _> =
                non_null.map(|item| string_argument("split", item)).collect::<Result<_, ExecError>>()?;
            if strings.len() < items.len() {
                return Ok(Value::Null);
            }
            strings
        }
        other => return Err(wrong_type("split", "a String or a List of them", other)),
    };
    // Upper limit for the number of parts.
    context.memory.ensure_list(text.len() + 1)?;
    let splits_characters = delimiters.contains(&"");
    if splits_characters {
        context.memory.ensure_list(2 * text.len())?;
    }
    if let [delimiter] = delimiters[..]
        && let ([byte], Value::String(source)) = (delimiter.as_bytes(), &arguments[0])
    {
        let parts = SplitIter::new(Arc::clone(source), *byte);
        let mut list = Vec::with_capacity(parts.remaining());
        list.extend(parts);
        return Ok(Value::from(list));
    }
    let mut parts = Vec::new();
    let mut push = |part: &str| {
        if splits_characters {
            parts.extend(part.chars().map(|c| Value::from(c.to_string())));
        } else {
            parts.push(Value::from(part));
        }
    };
    let (mut part_start, mut at) = (0, 0);
    let (step_bytes, mut compared_bytes) =
        (delimiters.iter().map(|delimiter| 1 + delimiter.len()).sum::<usize>(), 0);
    while let Some(c) = text[at..].chars().next() {
        compared_bytes += step_bytes;
        if compared_bytes > INLINE_OPERAND_LENGTH_MAX {
            context.check()?;
            compared_bytes = 0;
        }
        match delimiters.iter().find(|delimiter| !delimiter.is_empty() && text[at..].starts_with(**delimiter))
        {
            Some(delimiter) => {
                push(&text[part_start..at]);
                at += delimiter.len();
                part_start = at;
            }
            None => at += c.len_utf8(),
        }
    }
    push(&text[part_start..]);
    Ok(Value::from(parts))
}
