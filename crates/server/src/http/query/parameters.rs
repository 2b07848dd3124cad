//! Reads parameters from plain JSON, or from typed JSON such as `{"$type": "Date", "_value": "2020-01-02"}`.

use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::STANDARD_PAD_INDIFFERENT;
use samyama_bolt::limits::NESTING_DEPTH_MAX;
use samyama_exec::expression::functions::json::from_json;
use samyama_exec::expression::functions::{parse_temporal, parse_uuid, point_from_map};
use samyama_graph::{CoordinateType, Map, TypedVector, Value};
use serde_json::Value as Json;

use super::values::Notation;

pub type JsonObject = serde_json::Map<String, Json>;

pub fn read_map(entries: JsonObject, notation: Notation) -> Result<Map, String> {
    map_at(entries, notation, 1)
}

fn map_at(entries: JsonObject, notation: Notation, depth: usize) -> Result<Map, String> {
    let read = |(key, json): (String, Json)| Ok((Arc::from(key), value_at(json, notation, depth + 1)?));
    entries.into_iter().map(read).collect::<Result<Vec<_>, String>>().map(Map::from_pairs)
}

fn value_at(json: Json, notation: Notation, depth: usize) -> Result<Value, String> {
    let (name, content) = if notation == Notation::Typed { split(json)? } else { (String::new(), json) };
    if depth > NESTING_DEPTH_MAX && (content.is_array() || content.is_object()) {
        return Err(format!("A parameter is nested deeper than {NESTING_DEPTH_MAX} levels."));
    }
    match (name.as_str(), content) {
        ("" | "List", Json::Array(items)) => {
            let items = items.into_iter().map(|item| value_at(item, notation, depth + 1));
            items.collect::<Result<Vec<_>, _>>().map(Value::from)
        }
        ("" | "Map", Json::Object(entries)) => map_at(entries, notation, depth).map(Value::from),
        ("", scalar) | ("Null", scalar @ Json::Null) | ("Boolean", scalar @ Json::Bool(_)) => {
            from_json(scalar)
        }
        ("Integer" | "Float", Json::Number(number)) => parse_string(&name, &number.to_string()),
        ("Vector", Json::Object(parts)) => vector(&parts),
        (_, Json::String(text)) => parse_string(&name, &text),
        _ => Err(format!("Invalid `_value` for a parameter of type `{name}`.")),
    }
}

/// Returns the name of the type and the content of a typed value.
fn split(json: Json) -> Result<(String, Json), String> {
    if let Json::Object(mut parts) = json
        && let (Some(Json::String(name)), Some(content)) = (parts.remove("$type"), parts.remove("_value"))
        && parts.is_empty()
        && !name.is_empty()
    {
        return Ok((name, content));
    }
    Err(r#"In typed JSON, each value is an object such as {"$type": "Integer", "_value": "1"}."#.into())
}

fn parse_string(name: &str, text: &str) -> Result<Value, String> {
    let temporal = |function| parse_temporal(function, text, None).ok();
    let value = match name {
        "String" => Some(text.into()),
        "Integer" => text.parse().ok().map(Value::Integer),
        "Float" => text.parse().ok().map(Value::Float),
        "Base64" => STANDARD_PAD_INDIFFERENT.decode(text).ok().map(|bytes| Value::Bytes(bytes.into())),
        "Date" => temporal("date"),
        "Time" => temporal("time"),
        "LocalTime" => temporal("localtime"),
        "OffsetDateTime" | "ZonedDateTime" => temporal("datetime"),
        "LocalDateTime" => temporal("localdatetime"),
        "Duration" => temporal("duration"),
        "Point" => point(text),
        "UUID" => parse_uuid(text).ok(),
        _ => return Err(format!("A parameter of type `{name}` cannot be given as a string.")),
    };
    value.ok_or_else(|| format!("`{text:.200}` is not a valid {name}."))
}

/// Parses a string such as `SRID=4979;POINT Z (1.0 2.0 3.0)`.
fn point(text: &str) -> Option<Value> {
    let (srid, shape) = text.strip_prefix("SRID=")?.split_once(';')?;
    let shape = shape.strip_prefix("POINT")?.trim_start().trim_start_matches('Z').trim_start();
    let mut numbers = shape.strip_prefix('(')?.strip_suffix(')')?.split_whitespace();
    let mut parts = Map::from_pairs([("srid".into(), Value::Integer(srid.parse().ok()?))]);
    for (name, number) in ["x", "y", "z"].into_iter().zip(numbers.by_ref()) {
        parts.insert(name.into(), Value::Float(number.parse().ok()?));
    }
    point_from_map(&parts)
        .ok()
        .filter(|_| numbers.next().is_none())
        .map(|point| Value::Point(Arc::new(point)))
}

fn vector(parts: &JsonObject) -> Result<Value, String> {
    let name = parts.get("coordinatesType").and_then(Json::as_str).unwrap_or_default();
    let coordinate_type = CoordinateType::from_name(&name.replace("INT", "INTEGER"));
    let (Some(coordinate_type), Some(Json::Array(texts)), 2) =
        (coordinate_type, parts.get("coordinates"), parts.len())
    else {
        return Err(
            r#"A vector is an object such as {"coordinatesType": "INT8", "coordinates": ["1"]}."#.into()
        );
    };
    let number_type = if name.starts_with("INT") { "Integer" } else { "Float" };
    let number = |json: &Json| {
        parse_string(number_type, &json.as_str().map_or_else(|| json.to_string(), str::to_owned))
    };
    let numbers = texts.iter().map(number).collect::<Result<Vec<_>, _>>()?;
    TypedVector::from_numbers(coordinate_type, &numbers).map(Value::from).map_err(|reason| reason.to_string())
}
