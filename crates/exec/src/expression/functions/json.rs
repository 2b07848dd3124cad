//! Converts values to JSON and back, for `apoc.convert.toJson`, `fromJsonMap`,
//! `fromJsonList` and `apoc.load.json`.

use std::sync::Arc;

use samyama_graph::{Copied, Map, Point, Value, VirtualRelationship};
use serde::de::DeserializeOwned;

use super::text::{float, to_unquoted};
use super::{Function, lenient, strict, string_argument};
use crate::expression::{Context, deleted_relationship, entity_properties};
use crate::{ExecError, Read};

pub(super) static FUNCTIONS: &[Function] = &[
    lenient("apoc.convert.tojson", 1..=1, |a, c| {
        let mut out = String::new();
        write(&a[0], &mut out, c)?;
        c.memory.ensure_string(out.len())?;
        Ok(out.into())
    }),
    strict("apoc.convert.fromjsonmap", 1..=1, |a, c| {
        ensure_parsed(&a[0], c)?;
        parse("apoc.convert.fromJsonMap", &a[0], |value| matches!(value, Value::Map(_) | Value::Null))
    }),
    strict("apoc.convert.fromjsonlist", 1..=1, |a, c| {
        ensure_parsed(&a[0], c)?;
        parse("apoc.convert.fromJsonList", &a[0], |value| matches!(value, Value::List(_) | Value::Null))
    }),
];

/// Estimates the memory needed to parse JSON. A small object can take 100 times its encoded size.
pub fn parsed_bytes(text: &[u8]) -> usize {
    let bytes = |byte: &u8| match byte {
        b'{' => 640,
        b'[' => 200,
        b',' => 64,
        _ => 2,
    };
    text.iter().map(bytes).sum()
}

fn ensure_parsed(text: &Value, context: &Context<'_>) -> Result<(), ExecError> {
    let Value::String(text) = text else { return Ok(()) };
    context.memory.ensure(parsed_bytes(text.as_bytes()))?;
    context.check()
}

pub(crate) fn parse(function: &str, text: &Value, fits: fn(&Value) -> bool) -> Result<Value, ExecError> {
    let text = string_argument(function, text)?;
    if text.trim().is_empty() {
        return Ok(Value::Null);
    }
    let reject = |reason: &str| ExecError::call_failed("function", function, reason);
    let value = deserialize(text.as_bytes()).and_then(from_json).map_err(|reason| reject(&reason))?;
    if fits(&value) {
        Ok(value)
    } else {
        Err(reject(&format!("the JSON string contains a {}", value.type_name())))
    }
}

/// Parses a JSON document in which the spelling of a number decides whether it is an Integer or a Float.
///
/// # Errors
/// The document is malformed, or an integer is out of range.
pub fn deserialize<T: DeserializeOwned>(text: &[u8]) -> Result<T, String> {
    let parsed = serde_json::from_slice(text).map_err(|error| error.to_string())?;
    check_integers(text)?;
    Ok(parsed)
}

/// Rejects integers of more than 64 bits, which `serde_json` silently rounds to floats.
fn check_integers(text: &[u8]) -> Result<(), String> {
    let (mut is_quoted, mut is_escaped) = (false, false);
    let is_separator = |byte: &u8| {
        is_quoted ^= *byte == b'"' && !is_escaped;
        is_escaped = *byte == b'\\' && !is_escaped;
        is_quoted || !matches!(byte, b'0'..=b'9' | b'-' | b'+' | b'.' | b'e' | b'E')
    };
    let is_too_large = |number: &&str| {
        number.trim_start_matches('-').bytes().all(|byte| byte.is_ascii_digit())
            && number.parse::<i64>().is_err()
    };
    let long_numbers = text.split(is_separator).filter(|number| number.len() > i64::MAX.ilog10() as usize);
    let mut numbers = long_numbers.filter_map(|number| str::from_utf8(number).ok());
    numbers.find(is_too_large).map_or(Ok(()), |number| Err(out_of_range(number)))
}

fn out_of_range(number: &str) -> String {
    format!("{number:.100} is out of range for an Integer")
}

/// Converts a JSON value that [`deserialize`] returned.
///
/// # Errors
/// An integer does not fit into 64 bits.
pub fn from_json(json: serde_json::Value) -> Result<Value, String> {
    use serde_json::Value as Json;
    Ok(match json {
        Json::Null => Value::Null,
        Json::Bool(value) => Value::Boolean(value),
        Json::String(text) => text.into(),
        Json::Array(items) => items.into_iter().map(from_json).collect::<Result<Vec<_>, _>>()?.into(),
        Json::Object(entries) => {
            let mut map = Map::new();
            for (key, value) in entries {
                map.insert(Arc::from(key), from_json(value)?);
            }
            map.into()
        }
        Json::Number(number) => match (number.as_i64(), number.as_f64()) {
            (Some(integer), _) => Value::Integer(integer),
            (None, Some(float)) if number.is_f64() => Value::Float(float),
            _ => return Err(out_of_range(&number.to_string())),
        },
    })
}

/// Formats a scalar as APOC does. Unlike `toString`, it omits zero seconds and writes 3, 6 or 9 fractional
/// digits.
pub fn scalar_text(value: &Value) -> String {
    let mut text = to_unquoted(value);
    if matches!(value, Value::LocalTime(_) | Value::Time(_) | Value::LocalDateTime(_) | Value::DateTime(_)) {
        let seconds = text.find(':').unwrap_or(0) + ":00".len();
        let length =
            text[seconds + 1..].bytes().take_while(|byte| matches!(byte, b'0'..=b'9' | b'.')).count();
        let end = seconds + 1 + length;
        match length.checked_sub("00.".len()) {
            Some(digits) => text.insert_str(end, &"00"[..digits.next_multiple_of(3) - digits]),
            None if &text[seconds..end] == ":00" => text.replace_range(seconds..end, ""),
            None => {}
        }
    }
    text
}

/// Escaping can make a string six times as long, so the limits are checked for each piece.
fn write_quoted(mut text: &str, out: &mut String, context: &Context<'_>) -> Result<(), ExecError> {
    const CHUNK_BYTES: usize = 16 << 10;
    out.push('"');
    while !text.is_empty() {
        let (chunk, rest) = text.split_at(text.floor_char_boundary(CHUNK_BYTES));
        let escaped = serde_json::Value::from(chunk).to_string();
        context.memory.ensure_string(out.len() + escaped.len())?;
        out.push_str(&escaped[1..escaped.len() - 1]);
        text = rest;
    }
    out.push('"');
    Ok(())
}

fn write(value: &Value, out: &mut String, context: &mut Context<'_>) -> Result<(), ExecError> {
    context.step()?;
    context.memory.ensure_string(out.len())?;
    match value {
        Value::Null => out.push_str("null"),
        Value::Boolean(value) => out.push_str(if *value { "true" } else { "false" }),
        Value::Integer(value) => out.push_str(&value.to_string()),
        Value::Float(value) if value.is_finite() => out.push_str(&float(*value)),
        Value::List(items) => write_list(items, out, context)?,
        Value::Map(map) => write_map(map, out, context)?,
        Value::Node(_) => write_node(value, out, context)?,
        Value::Relationship(_) => write_relationship(value, out, context)?,
        Value::VirtualRelationship(relationship) => write_virtual(relationship, out, context)?,
        Value::Copied(copied) => write_copied(copied, out, context)?,
        Value::Path(path) => {
            let mut parts = vec![Value::Node(path.start)];
            for step in &path.steps {
                parts.extend([Value::Relationship(step.relationship), Value::Node(step.node)]);
            }
            write_list(&parts, out, context)?;
        }
        Value::Vector(vector) => write_list(&vector.coordinates().collect::<Vec<_>>(), out, context)?,
        Value::Point(point) => write_point(point, out),
        Value::String(text) => write_quoted(text, out, context)?,
        other => write_quoted(&scalar_text(other), out, context)?,
    }
    Ok(())
}

fn write_list(items: &[Value], out: &mut String, context: &mut Context<'_>) -> Result<(), ExecError> {
    out.push('[');
    for (position, item) in items.iter().enumerate() {
        out.push_str(if position > 0 { "," } else { "" });
        write(item, out, context)?;
    }
    out.push(']');
    Ok(())
}

fn write_map(map: &Map, out: &mut String, context: &mut Context<'_>) -> Result<(), ExecError> {
    out.push('{');
    for (position, (key, item)) in map.iter().enumerate() {
        out.push_str(if position > 0 { "," } else { "" });
        write_quoted(key, out, context)?;
        out.push(':');
        write(item, out, context)?;
    }
    out.push('}');
    Ok(())
}

/// Writes `,"properties":{...}` if the entity has properties.
fn write_properties(value: &Value, out: &mut String, context: &mut Context<'_>) -> Result<(), ExecError> {
    match entity_properties(value, context)? {
        Some(map) if !map.is_empty() => {
            out.push_str(",\"properties\":");
            write_map(&map, out, context)
        }
        _ => Ok(()),
    }
}

fn write_node(value: &Value, out: &mut String, context: &mut Context<'_>) -> Result<(), ExecError> {
    let Value::Node(id) = value else { return Ok(()) };
    context.depend_on(|| Read::Node(*id));
    out.push_str(&format!("{{\"id\":\"{}\",\"type\":\"node\"", id.0));
    let graph = context.graph();
    let labels: Vec<_> =
        graph.labels(*id).map(|label| Value::String(Arc::clone(graph.label_name(label)))).collect();
    if !labels.is_empty() {
        out.push_str(",\"labels\":");
        write_list(&labels, out, context)?;
    }
    write_properties(value, out, context)?;
    out.push('}');
    Ok(())
}

fn write_relationship(value: &Value, out: &mut String, context: &mut Context<'_>) -> Result<(), ExecError> {
    let Value::Relationship(id) = value else { return Ok(()) };
    let graph = context.graph();
    let ends = graph.relationship(*id).ok_or_else(|| deleted_relationship(*id))?;
    out.push_str(&format!("{{\"id\":\"{}\",\"type\":\"relationship\",\"label\":", id.0));
    write_quoted(graph.relationship_type_name(ends.type_id), out, context)?;
    for (name, node) in [("start", ends.start), ("end", ends.end)] {
        out.push_str(&format!(",\"{name}\":"));
        write_node(&Value::Node(node), out, context)?;
    }
    write_properties(value, out, context)?;
    out.push('}');
    Ok(())
}

fn write_virtual(
    relationship: &VirtualRelationship,
    out: &mut String,
    context: &mut Context<'_>,
) -> Result<(), ExecError> {
    out.push_str(&format!("{{\"id\":\"{}\",\"type\":\"relationship\",\"label\":", relationship.id));
    write_quoted(&relationship.type_name, out, context)?;
    for (name, node) in [("start", relationship.start), ("end", relationship.end)] {
        out.push_str(&format!(",\"{name}\":"));
        write_node(&Value::Node(node), out, context)?;
    }
    write_properties(&Value::Map(Arc::clone(&relationship.properties)), out, context)?;
    out.push('}');
    Ok(())
}

/// Writes a node, relationship or path of another graph. A relationship has only the ids of its nodes.
fn write_copied(copied: &Copied, out: &mut String, context: &mut Context<'_>) -> Result<(), ExecError> {
    let node = |id: i64| format!("{{\"id\":\"{id}\",\"type\":\"node\"");
    let properties = match copied {
        Copied::Path(parts) => {
            let parts: Vec<_> = parts.iter().map(|part| Value::Copied(Arc::clone(part))).collect();
            return write_list(&parts, out, context);
        }
        Copied::Node(copy) => {
            out.push_str(&node(copy.id));
            if !copy.labels.is_empty() {
                out.push_str(",\"labels\":");
                let labels: Vec<_> = copy.labels.iter().cloned().map(Value::String).collect();
                write_list(&labels, out, context)?;
            }
            &copy.properties
        }
        Copied::Relationship(relationship) => {
            out.push_str(&format!("{{\"id\":\"{}\",\"type\":\"relationship\",\"label\":", relationship.id));
            write_quoted(&relationship.type_name, out, context)?;
            out.push_str(&format!(
                ",\"start\":{}}},\"end\":{}}}",
                node(relationship.start),
                node(relationship.end)
            ));
            &relationship.properties
        }
    };
    write_properties(&Value::Map(Arc::clone(properties)), out, context)?;
    out.push('}');
    Ok(())
}

/// Writes a point. In geographic coordinates, `x` is the longitude and `y` the latitude.
fn write_point(point: &Point, out: &mut String) {
    let crs = super::spatial::crs_name(point.srid);
    let is_geographic = point.is_geographic();
    let names = if is_geographic { ["latitude", "longitude", "height"] } else { ["x", "y", "z"] };
    let (first, second) = if is_geographic { (point.y, point.x) } else { (point.x, point.y) };
    let third = point.z.map_or_else(|| "null".to_owned(), float);
    let [x_name, y_name, z_name] = names;
    let (first, second) = (float(first), float(second));
    out.push_str(&format!(
        "{{\"crs\":\"{crs}\",\"{x_name}\":{first},\"{y_name}\":{second},\"{z_name}\":{third}}}"
    ));
}
