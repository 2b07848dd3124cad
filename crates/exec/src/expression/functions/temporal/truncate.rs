//! Evaluates `truncate(unit, value, map)`: sets all components below the unit to their smallest value, then
//! applies the components in the map.

use samyama_graph::{Map, Value};

use super::build::{FRACTIONS, check_keys, date_of, fraction, time_of};
use super::civil::*;
use super::invalid;
use super::parts::{TemporalFields, TemporalKind, assemble};
use super::zone::{self, ZoneName};
use crate::ExecError;
use crate::expression::functions::{string_argument, wrong_type};

pub(super) fn truncate(
    kind: TemporalKind,
    unit: &str,
    value: &Value,
    map: Option<&Map>,
    today: i64,
) -> Result<Value, ExecError> {
    let parts =
        TemporalFields::from_value(value).ok_or_else(|| wrong_type("truncate", "a temporal value", value))?;
    if kind.has_date() && parts.days.is_none() {
        return Err(wrong_type("truncate", "a value with a date", value));
    }
    if !kind.has_date() && parts.nanoseconds.is_none() {
        return Err(wrong_type("truncate", "a value with a time", value));
    }
    if !kind.has_time() && unit_ns(unit).is_some_and(|step| step < NS_PER_DAY) {
        return Err(invalid(format!("'{unit}' is too small a unit for a {}", kind.name())));
    }
    if parts.nanoseconds.is_none() && unit_ns(unit).is_some_and(|step| step < NS_PER_DAY) {
        return Err(invalid(format!("a date cannot be truncated to '{unit}'")));
    }
    let (mut days, mut nanoseconds) = match unit_ns(unit) {
        Some(step) => (parts.days.unwrap_or(0), parts.nanoseconds.unwrap_or(0) / step * step),
        None => (truncated_date(unit, parts.days)?, 0),
    };
    let mut zone = zone::name_of(parts.zone.as_ref().unwrap_or(&zone::UTC));
    if let (TemporalKind::Time, Some(source_zone)) = (kind, &parts.zone) {
        zone = ZoneName::Offset(zone::offset_seconds(source_zone));
    }
    if let Some(map) = map {
        check_keys(kind, map)?;
        if kind.has_date() && map.iter().any(|(key, _)| !is_time_key(key)) {
            days = date_of(map, Some(days))?;
        }
        if kind.has_time() {
            nanoseconds = override_time(map, nanoseconds, unit_ns(unit).unwrap_or(NS_PER_DAY))?;
        }
        if let Some(name) = map.get("timezone") {
            zone = zone::parse(string_argument("timezone", name)?)?;
            // A Time has no date, so a named zone uses today's offset.
            days = if kind == TemporalKind::Time { today } else { days };
        }
    }
    assemble(kind, days, nanoseconds, &zone)
}

/// Applies the components in the map to a time that was truncated to `step`.
///
/// A fraction of a second below the step is added to the remaining fraction: .645876 truncated to
/// milliseconds, with `nanosecond: 2`, gives .645000002. Other components replace the old ones.
fn override_time(map: &Map, truncated: u64, step: u64) -> Result<u64, ExecError> {
    let whole = time_of(&without_fraction(map), Some(truncated))?;
    let (above, below) = FRACTIONS.split_at(FRACTIONS.partition_point(|(_, factor)| *factor >= step));
    if let Some(fraction) = fraction(map, above, NS_PER_SECOND)? {
        return Ok(whole / NS_PER_SECOND * NS_PER_SECOND + fraction);
    }
    Ok(whole + fraction(map, below, step.min(NS_PER_SECOND))?.unwrap_or(0))
}

fn is_time_key(key: &str) -> bool {
    matches!(key, "hour" | "minute" | "second" | "millisecond" | "microsecond" | "nanosecond" | "timezone")
}

fn without_fraction(map: &Map) -> Map {
    let entries = map.iter().filter(|(key, _)| FRACTIONS.iter().all(|(part, _)| ***key != **part));
    Map::from_pairs(entries.map(|(key, value)| (key.clone(), value.clone())))
}

/// Returns the nanoseconds of a unit of time. Returns None for units of the calendar, such as months.
fn unit_ns(unit: &str) -> Option<u64> {
    Some(match unit {
        "day" => NS_PER_DAY,
        "hour" => 3600 * NS_PER_SECOND,
        "minute" => 60 * NS_PER_SECOND,
        "second" => NS_PER_SECOND,
        "millisecond" => 1_000_000,
        "microsecond" => 1_000,
        _ => return None,
    })
}

fn truncated_date(unit: &str, days: Option<i64>) -> Result<i64, ExecError> {
    let Some(days) = days else { return Err(invalid(format!("a time cannot be truncated to '{unit}'"))) };
    let civil = civil_from_days(days);
    let year = |step: i64| days_from_civil(Civil { year: civil.year / step * step, month: 1, day: 1 });
    Ok(match unit {
        "millennium" => year(1000),
        "century" => year(100),
        "decade" => year(10),
        "year" => year(1),
        "weekYear" => first_week(week_of(days).0),
        "quarter" => first_of_quarter(civil.year, quarter_of(civil.month)),
        "month" => days_from_civil(Civil { day: 1, ..civil }),
        "week" => days - (day_of_week(days) - 1),
        _ => return Err(invalid(format!("unknown truncation unit '{unit}'"))),
    })
}
