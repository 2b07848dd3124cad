//! String formatting of values, for `toString` and error messages.

use std::borrow::Cow;
use std::sync::Arc;

use samyama_graph::{CoordinateType, Copied, Point, TypedVector, Value};

use super::spatial::crs_name;
use super::temporal;

const EXCERPT_BYTES: usize = 1_000;

/// Returns the `toString` form of a scalar, or an [`excerpt`] of a list or map.
pub(crate) fn to_unquoted(value: &Value) -> String {
    match value {
        Value::String(text) => text.to_string(),
        Value::List(_) | Value::Map(_) => excerpt(value),
        other => to_text(other),
    }
}

/// Returns a value in Cypher's notation, with quoted strings. Nodes and relationships
/// are written by their ids.
pub fn to_text(value: &Value) -> String {
    let mut out = String::new();
    write(value, &mut out, usize::MAX);
    out
}

/// Returns a string, or the [`to_text`] form of another value. Formatting stops soon after `bytes_max`.
pub(crate) fn text_up_to(value: &Value, bytes_max: usize) -> Cow<'_, str> {
    if let Value::String(string) = value {
        return Cow::Borrowed(string);
    }
    let mut out = String::new();
    write(value, &mut out, bytes_max + 1);
    Cow::Owned(out)
}

/// Returns the beginning of [`to_text`], for an error message. The whole string can be far larger than the value.
pub fn excerpt(value: &Value) -> String {
    let mut out = String::new();
    write(value, &mut out, EXCERPT_BYTES);
    if out.len() > EXCERPT_BYTES {
        out.truncate(out.floor_char_boundary(EXCERPT_BYTES));
        out.push('…');
    }
    out
}

/// Only the first `bytes_max` bytes of the output are complete.
fn write(value: &Value, out: &mut String, bytes_max: usize) {
    match value {
        Value::Null => out.push_str("null"),
        Value::Boolean(b) => out.push_str(if *b { "true" } else { "false" }),
        Value::Integer(i) => out.push_str(&i.to_string()),
        Value::Float(f) => out.push_str(&float(*f)),
        Value::String(text) => write_quoted(&text[..text.ceil_char_boundary(bytes_max)], out),
        Value::Bytes(bytes) => {
            out.push_str("0x");
            bytes.iter().take(bytes_max).for_each(|byte| out.push_str(&format!("{byte:02x}")));
        }
        Value::List(items) => {
            out.push('[');
            for (i, item) in items.iter().enumerate() {
                out.push_str(if i > 0 { ", " } else { "" });
                write(item, out, bytes_max);
                if out.len() > bytes_max {
                    return;
                }
            }
            out.push(']');
        }
        Value::Map(map) => {
            out.push('{');
            for (i, (key, item)) in map.iter().enumerate() {
                out.push_str(if i > 0 { ", " } else { "" });
                out.push_str(key);
                out.push_str(": ");
                write(item, out, bytes_max);
                if out.len() > bytes_max {
                    return;
                }
            }
            out.push('}');
        }
        Value::Node(id) => out.push_str(&format!("({})", id.0)),
        Value::Relationship(id) => out.push_str(&format!("[{}]", id.0)),
        Value::VirtualRelationship(relationship) => out.push_str(&format!("[{}]", relationship.id)),
        Value::Copied(copied) => match &**copied {
            Copied::Node(node) => out.push_str(&format!("({})", node.id)),
            Copied::Relationship(relationship) => out.push_str(&format!("[{}]", relationship.id)),
            Copied::Path(parts) => {
                parts.iter().for_each(|part| write(&Value::Copied(Arc::clone(part)), out, bytes_max));
            }
        },
        Value::Path(path) => {
            out.push_str(&format!("({})", path.start.0));
            for step in &path.steps {
                let (before, after) = if step.forward { ("-", "->") } else { ("<-", "-") };
                out.push_str(&format!("{before}[{}]{after}({})", step.relationship.0, step.node.0));
            }
        }
        Value::Point(point) => out.push_str(&point_text(point)),
        Value::Vector(vector) => {
            let numbers = coordinate_texts(vector).collect::<Vec<_>>().join(", ");
            let (dimension, name) = (vector.dimension(), vector.coordinate_type().name());
            out.push_str(&format!("vector([{numbers}], {dimension}, {name})"));
        }
        Value::Uuid(bytes) => out.push_str(&uuid::Uuid::from_bytes(*bytes).to_string()),
        Value::Date(_)
        | Value::LocalTime(_)
        | Value::Time(_)
        | Value::LocalDateTime(_)
        | Value::DateTime(_)
        | Value::Duration(_) => out.push_str(&temporal::format(value)),
    }
}

fn write_quoted(text: &str, out: &mut String) {
    out.push('\'');
    for c in text.chars() {
        match c {
            '\'' | '\\' => out.extend(['\\', c]),
            '\n' => out.push_str("\\n"),
            '\r' => out.push_str("\\r"),
            '\t' => out.push_str("\\t"),
            c => out.push(c),
        }
    }
    out.push('\'');
}

/// Returns the shortest round-trip representation, always with a decimal point or an exponent.
pub(crate) fn float(f: f64) -> String {
    if f.is_nan() {
        return "NaN".to_owned();
    }
    if f.is_infinite() {
        return if f > 0.0 { "Infinity" } else { "-Infinity" }.to_owned();
    }
    // Java, and so Neo4j, uses scientific notation outside these bounds.
    if f != 0.0 && !(1e-3..1e7).contains(&f.abs()) {
        let text = format!("{f:E}");
        return match text.split_once('E') {
            Some((digits, exponent)) if !digits.contains('.') => format!("{digits}.0E{exponent}"),
            _ => text,
        };
    }
    format!("{f:?}")
}

/// Yields the shortest round-trip representation of each coordinate.
pub fn coordinate_texts(vector: &TypedVector) -> impl Iterator<Item = String> {
    vector.coordinates().map(|coordinate| match coordinate {
        Value::Float(wide) if vector.coordinate_type() == CoordinateType::Float32 => {
            float(format!("{:E}", wide as f32).parse().unwrap_or(wide))
        }
        other => to_text(&other),
    })
}

fn point_text(point: &Point) -> String {
    let (x, y) = (float(point.x), float(point.y));
    let crs = crs_name(point.srid);
    match point.z {
        Some(z) => format!("point({{x: {x}, y: {y}, z: {}, crs: '{crs}'}})", float(z)),
        None => format!("point({{x: {x}, y: {y}, crs: '{crs}'}})"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn floats_use_the_shortest_form() {
        let table = [
            (0.0, "0.0"),
            (-0.0, "-0.0"),
            (1.0, "1.0"),
            (0.1, "0.1"),
            (1.0 / 3.0, "0.3333333333333333"),
            (123_456.789, "123456.789"),
            (9_999_999.0, "9999999.0"),
            (1e7, "1.0E7"),
            (1.5e300, "1.5E300"),
            (1e-5, "1.0E-5"),
            (0.001, "0.001"),
            (f64::NAN, "NaN"),
            (f64::NEG_INFINITY, "-Infinity"),
        ];
        for (f, text) in table {
            assert_eq!(float(f), text);
        }
    }

    #[test]
    fn strings_inside_containers_are_quoted() {
        let list = Value::from(vec![Value::from("it's"), Value::Null, Value::Integer(1)]);
        assert_eq!(to_text(&list), "['it\\'s', null, 1]");
        assert_eq!(to_unquoted(&Value::from("it's")), "it's");
    }
}
