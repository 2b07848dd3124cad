//! Writes names and property values as Cypher.

use std::sync::Arc;

use samyama_exec::expression::functions::to_text;
use samyama_exec::expression::value_bytes;
use samyama_graph::Value;

use crate::queries::quoted_name;

/// Returns a name, in backticks if it needs them.
pub fn name(text: &str) -> String {
    let is_plain = text.starts_with(|first: char| first.is_ascii_alphabetic() || first == '_')
        && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_');
    if is_plain { text.to_owned() } else { quoted_name(text) }
}

/// Returns `:A:B`.
pub fn labels<'a>(names: impl IntoIterator<Item = &'a Arc<str>>) -> String {
    names.into_iter().map(|label| format!(":{}", name(label))).collect()
}

/// Returns `{a:1, b:2}`. The error is the type of a value that has no literal.
pub fn map<'a>(entries: impl Iterator<Item = (&'a Arc<str>, &'a Value)>) -> Result<String, &'static str> {
    let entries = entries.map(|(key, value)| Ok(format!("{}:{}", name(key), literal(value)?)));
    Ok(format!("{{{}}}", entries.collect::<Result<Vec<_>, &'static str>>()?.join(", ")))
}

/// Estimates the length of a value's literal.
pub fn literal_bytes(value: &Value) -> usize {
    match value {
        Value::String(text) => {
            value_bytes(value) + 5 * text.bytes().filter(|byte| matches!(byte, ..b' ' | b'"' | b'\\')).count()
        }
        Value::List(items) => items.iter().map(literal_bytes).sum(),
        other => value_bytes(other),
    }
}

fn literal(value: &Value) -> Result<String, &'static str> {
    let constructor = match value {
        Value::Float(number) if number.is_nan() => return Ok("0.0/0.0".to_owned()),
        Value::Float(number) if number.is_infinite() => return Ok(format!("{:.1}/0.0", number.signum())),
        Value::Boolean(_) | Value::Integer(_) | Value::Float(_) | Value::Point(_) | Value::Vector(_) => {
            return Ok(to_text(value));
        }
        Value::String(text) => return Ok(string(text)),
        Value::List(items) => {
            return Ok(format!("[{}]", items.iter().map(literal).collect::<Result<Vec<_>, _>>()?.join(", ")));
        }
        Value::Date(_) => "date",
        Value::LocalTime(_) => "localtime",
        Value::Time(_) => "time",
        Value::LocalDateTime(_) => "localdatetime",
        Value::DateTime(_) => "datetime",
        Value::Duration(_) => "duration",
        Value::Uuid(_) => "uuid",
        other => return Err(other.type_name()),
    };
    Ok(format!("{constructor}('{}')", to_text(value)))
}

fn string(text: &str) -> String {
    let mut out = String::from('"');
    for character in text.chars() {
        match character {
            '"' | '\\' => out.extend(['\\', character]),
            '\n' => out.push_str("\\n"),
            '\r' => out.push_str("\\r"),
            '\t' => out.push_str("\\t"),
            '\0'..' ' => out.push_str(&format!("\\u{:04X}", u32::from(character))),
            other => out.push(other),
        }
    }
    out + "\""
}
