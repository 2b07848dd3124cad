//! APOC regular expression functions, using Java syntax.

use std::ops::Range;
use std::sync::Arc;

use regex::bytes::{Captures, Regex};
use samyama_graph::Value;

use super::{Function, integer_argument, lenient, strict, string_argument, wrong_type};
use crate::ExecError;
use crate::expression::Context;
use crate::expression::pattern::MatchMode;
use crate::expression::pattern_subject::Subject;

pub(super) static FUNCTIONS: &[Function] = &[
    strict("apoc.text.replace", 3..=3, replace),
    strict("apoc.text.split", 2..=3, split),
    lenient("apoc.text.regexgroups", 2..=2, groups),
];

/// Returns the first argument, and the second one in compiled form.
fn subject_and_regex<'v>(
    function: &str,
    arguments: &'v [Value],
    context: &mut Context<'_>,
) -> Result<(Subject<'v>, Arc<Regex>), ExecError> {
    let text = string_argument(function, &arguments[0])?;
    let Value::String(pattern) = &arguments[1] else {
        return Err(wrong_type(function, "a String", &arguments[1]));
    };
    let subject = Subject::new(text, pattern, &context.memory)?;
    let regex = Arc::clone(context.regex_for(&subject, pattern, MatchMode::Search)?);
    Ok((subject, regex))
}

/// Yields all matches. As in Java, but unlike the `regex` crate, an empty match can directly follow another
/// match.
fn matches_in<'t>(subject: &'t Subject<'_>, regex: &Regex) -> impl Iterator<Item = Captures<'t>> {
    let mut from = Some(0);
    std::iter::from_fn(move || {
        let found = regex.captures_at(&subject.bytes, subject.offset_in_bytes(from?))?;
        let Range { start, end } = subject.range_of(found.get_match());
        from = if start == end {
            subject.text[end..].chars().next().map(|next| end + next.len_utf8())
        } else {
            Some(end)
        };
        Some(found)
    })
}

fn replace(arguments: &[Value], context: &mut Context<'_>) -> Result<Value, ExecError> {
    let (subject, regex) = subject_and_regex("apoc.text.replace", arguments, context)?;
    let replacement = string_argument("apoc.text.replace", &arguments[2])?;
    let (mut out, mut copied) = (String::new(), 0);
    for found in matches_in(&subject, &regex) {
        context.check_if_due()?;
        let whole = subject.range_of(found.get_match());
        out.push_str(&subject.text[copied..whole.start]);
        expand(replacement, &subject, &found, &regex, &mut out, context)?;
        copied = whole.end;
    }
    out.push_str(&subject.text[copied..]);
    Ok(out.into())
}

/// Appends a replacement, in which `$1` and `${name}` stand for groups, and a backslash escapes the next character.
fn expand(
    mut rest: &str,
    subject: &Subject<'_>,
    found: &Captures<'_>,
    regex: &Regex,
    out: &mut String,
    context: &Context<'_>,
) -> Result<(), ExecError> {
    let invalid = || {
        let reason =
            "in a replacement, `$` begins the number or name of a group, and `\\` escapes a character";
        ExecError::call_failed("function", "apoc.text.replace", reason)
    };
    while let Some(at) = rest.find(['$', '\\']) {
        context.check_if_ticked()?;
        out.push_str(&rest[..at]);
        let after = &rest[at + 1..];
        let (part, length) = if rest[at..].starts_with('\\') {
            let length = after.chars().next().ok_or_else(invalid)?.len_utf8();
            (&after[..length], length)
        } else {
            let (group, length) = group_at(after, regex).ok_or_else(invalid)?;
            (found.get(group).map_or("", |group| subject.text_of(group)), length)
        };
        context.memory.ensure_string(out.len() + part.len())?;
        out.push_str(part);
        rest = &after[length..];
    }
    out.push_str(rest);
    context.memory.ensure_string(out.len())
}

/// Parses a leading group reference and returns the group and the reference's length. A number takes the
/// longest prefix that is a valid group.
fn group_at(text: &str, regex: &Regex) -> Option<(usize, usize)> {
    if let Some((name, _)) = text.strip_prefix('{').and_then(|rest| rest.split_once('}')) {
        return Some((regex.capture_names().position(|candidate| candidate == Some(name))?, name.len() + 2));
    }
    let digits = text.bytes().take(9).take_while(u8::is_ascii_digit).count();
    let numbers = (1..=digits).filter_map(|length| Some((text[..length].parse().ok()?, length)));
    numbers.take_while(|(group, _)| *group < regex.captures_len()).last()
}

/// Splits as Java does: a positive limit caps the number of parts, and 0 drops trailing empty parts.
fn split(arguments: &[Value], context: &mut Context<'_>) -> Result<Value, ExecError> {
    let (subject, regex) = subject_and_regex("apoc.text.split", arguments, context)?;
    let limit = arguments.get(2).map_or(Ok(0), |limit| integer_argument("apoc.text.split", limit))?;
    let cuts_max = usize::try_from(limit.saturating_sub(1)).unwrap_or(usize::MAX);
    let (mut parts, mut start) = (Vec::new(), 0);
    for found in matches_in(&subject, &regex)
        .map(|found| subject.range_of(found.get_match()))
        .filter(|found| found.end > 0)
        .take(cuts_max)
    {
        context.check_if_due()?;
        parts.push(&subject.text[start..found.start]);
        start = found.end;
    }
    parts.push(&subject.text[start..]);
    while limit == 0 && !subject.text.is_empty() && parts.pop_if(|last| last.is_empty()).is_some() {}
    context.memory.ensure_list(2 * parts.len())?;
    Ok(Vec::from_iter(parts.into_iter().map(Value::from)).into())
}

fn groups(arguments: &[Value], context: &mut Context<'_>) -> Result<Value, ExecError> {
    let mut matches = Vec::new();
    if !arguments.iter().any(Value::is_null) {
        let (subject, regex) = subject_and_regex("apoc.text.regexGroups", arguments, context)?;
        for found in matches_in(&subject, &regex) {
            context.check_if_due()?;
            context.memory.ensure(found.len().saturating_mul(found.get_match().len()))?;
            let groups =
                found.iter().map(|group| group.map_or(Value::Null, |group| subject.text_of(group).into()));
            matches.push(Vec::from_iter(groups).into());
        }
    }
    Ok(matches.into())
}
