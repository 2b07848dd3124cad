//! Converts the text of a cell to a value.

use std::sync::Arc;

use samyama_exec::expression::functions::{parse_temporal, parse_uuid, point_from_map};
use samyama_graph::{Map, Value};

use crate::ColumnType;

/// Parses the most common form of an integer: up to 18 digits, which cannot overflow.
#[inline]
pub fn digits(cell: &[u8]) -> Option<i64> {
    if !(1..=18).contains(&cell.len()) {
        return None;
    }
    cell.iter().try_fold(0_i64, |number, byte| {
        byte.is_ascii_digit().then(|| number.wrapping_mul(10).wrapping_add(i64::from(byte & 0xF)))
    })
}

#[inline]
pub fn integer(cell: &[u8]) -> Result<i64, String> {
    let number = digits(cell).or_else(|| str::from_utf8(cell).ok()?.trim().parse().ok());
    number.ok_or_else(|| parse_error(cell, "a 64-bit integer"))
}

#[cold]
fn parse_error(cell: &[u8], expected: &str) -> String {
    format!("'{:.100}' is not {expected}", String::from_utf8_lossy(cell))
}

/// `default` is the default time zone or coordinate system.
pub fn value(cell: &[u8], kind: ColumnType, default: Option<&str>) -> Result<Value, String> {
    let text = || str::from_utf8(cell).map_err(|_| parse_error(cell, "UTF-8"));
    match kind {
        ColumnType::String => text().map(Value::from),
        ColumnType::Bytes => Ok(Value::Bytes(cell.into())),
        _ if cell.is_empty() => Ok(Value::Null),
        ColumnType::Integer => integer(cell).map(Value::Integer),
        ColumnType::Float => {
            text()?.trim().parse().map(Value::Float).map_err(|_| parse_error(cell, "a number"))
        }
        ColumnType::Boolean => match cell.trim_ascii() {
            word if word.eq_ignore_ascii_case(b"true") => Ok(true.into()),
            word if word.eq_ignore_ascii_case(b"false") => Ok(false.into()),
            _ => Err(parse_error(cell, "true or false")),
        },
        ColumnType::Point => {
            let mut map = map(text()?).ok_or_else(|| parse_error(cell, "a point such as {x: 1, y: 2}"))?;
            if let Some(crs) = default.filter(|_| !map.contains_key("crs")) {
                map.insert("crs".into(), crs.into());
            }
            point_from_map(&map).map(|point| Value::Point(Arc::new(point))).map_err(|error| error.to_string())
        }
        ColumnType::Uuid => parse_uuid(text()?.trim()).map_err(|error| error.to_string()),
        _ => parse_temporal(kind.name(), text()?.trim(), default).map_err(|error| error.to_string()),
    }
}

/// Parses `{x: 1, y: 2.5, crs: 'cartesian'}`. Quotes are optional.
fn map(text: &str) -> Option<Map> {
    let pairs = text.trim().strip_prefix('{')?.strip_suffix('}')?.split(',').map(|pair| {
        let (key, value) = pair.split_once(':')?;
        let [key, value] = [key, value].map(|part| part.trim().trim_matches(['\'', '"']));
        let number = value.parse().map(Value::Integer).or_else(|_| value.parse().map(Value::Float));
        Some((key.to_lowercase().into(), number.unwrap_or_else(|_| value.into())))
    });
    pairs.collect::<Option<Vec<_>>>().map(Map::from_pairs)
}
