//! Constructors of temporal values: from a map, a string, another value or the clock.

use samyama_graph::{Map, Value};

use super::civil::*;
use super::invalid;
use super::parse::{self, from_civil, from_ordinal};
use super::parts::{TemporalFields, TemporalKind, assemble, at_instant, checked_days, split};
use super::zone::{self, ZoneName};
use crate::ExecError;
use crate::expression::Context;
use crate::expression::functions::field_names::with_canonical_keys;
use crate::expression::functions::{integer_argument, string_argument, wrong_type};

/// Evaluates the constructor of a type, for example `date()`, `date('...')`, `date({...})` or `date(value)`.
pub(super) fn construct(
    kind: TemporalKind,
    arguments: &[Value],
    context: &Context<'_>,
) -> Result<Value, ExecError> {
    let now_ns = context.clock_and_seed.statement_ns;
    match arguments.first() {
        None => at(kind, now_ns, &ZoneName::Offset(0)),
        Some(Value::Null) => Ok(Value::Null),
        Some(Value::String(text)) => from_text(kind, text, now_ns),
        Some(Value::Map(map))
            if let (TemporalKind::DateTime, 1, Some(Value::Integer(ms))) =
                (kind, map.len(), map.get("epochMillis")) =>
        {
            at_instant(ms.div_euclid(1_000), ms.rem_euclid(1_000) as u32 * 1_000_000, &ZoneName::Offset(0))
        }
        Some(Value::Map(map)) if map.is_empty() => {
            Err(invalid("at least one temporal component must be specified"))
        }
        Some(Value::Map(map)) => match with_canonical_keys(map, &KEYS)? {
            map if map.get("year").is_some_and(Value::is_null) => Ok(Value::Null),
            map => from_map(kind, &with_defaults(&map), now_ns),
        },
        Some(other) => {
            let parts = TemporalFields::from_value(other)
                .ok_or_else(|| wrong_type(kind.name(), "a temporal value, String or Map", other))?;
            convert(kind, &parts, other)
        }
    }
}

/// Replaces nulls in a map by the smallest value of the component: `{hour: null, minute: 30}` is
/// half past midnight. If the map selects from another value, removes them instead, so that the
/// components of that value apply.
fn with_defaults(map: &Map) -> Map {
    if ["date", "time", "datetime", "epochSeconds", "epochMillis"].iter().any(|key| map.contains_key(key)) {
        return without_nulls(map);
    }
    let min = |key: &str| match key {
        _ if DATE_KEYS.contains(&key) => Value::Integer(1),
        _ if TIME_KEYS.contains(&key) => Value::Integer(0),
        _ => Value::Null,
    };
    Map::from_pairs(
        map.iter().map(|(key, value)| (key.clone(), if value.is_null() { min(key) } else { value.clone() })),
    )
}

/// Removes the components that are null. Keys that name another value or a time zone stay,
/// because they must not be null.
pub(super) fn without_nulls(map: &Map) -> Map {
    let sources = ["date", "time", "datetime", "epochSeconds", "epochMillis", "timezone"];
    let entries = map.iter().filter(|(key, value)| !value.is_null() || sources.contains(&&***key));
    Map::from_pairs(entries.map(|(key, value)| (key.clone(), value.clone())))
}

/// Returns the time of a clock as a value of type `kind`. The argument is the time zone, which defaults to
/// UTC.
pub(super) fn from_clock(kind: TemporalKind, ns: i128, arguments: &[Value]) -> Result<Value, ExecError> {
    let zone = match arguments.first() {
        Some(name) => zone::parse(string_argument("now", name)?)?,
        None => ZoneName::Offset(0),
    };
    at(kind, ns, &zone)
}

/// Converts an instant to a value of type `kind` in the given time zone.
fn at(kind: TemporalKind, ns: i128, zone: &ZoneName) -> Result<Value, ExecError> {
    let seconds = ns.div_euclid(i128::from(NS_PER_SECOND)) as i64;
    // Clocks have microsecond precision, which every client language can represent.
    let fraction = ns.rem_euclid(i128::from(NS_PER_SECOND)) as u32 / 1_000 * 1_000;
    if kind == TemporalKind::DateTime {
        return at_instant(seconds, fraction, zone);
    }
    let resolved = zone::at_instant(zone, seconds)?;
    let offset = zone::offset_seconds(&resolved);
    let (days, nanoseconds) = split(seconds + i64::from(offset), fraction);
    assemble(kind, days, nanoseconds, &ZoneName::Offset(offset))
}

/// Converts a temporal value to another type.
fn convert(kind: TemporalKind, parts: &TemporalFields, value: &Value) -> Result<Value, ExecError> {
    if (kind.has_date() && parts.days.is_none()) || (kind.has_time() && parts.nanoseconds.is_none()) {
        return Err(wrong_type(kind.name(), "a temporal value with the selected components", value));
    }
    let zone = parts.zone.as_ref().unwrap_or(&zone::UTC);
    if let (TemporalKind::DateTime, Some(_)) = (kind, &parts.zone) {
        return Ok(value.clone());
    }
    let zone = if kind == TemporalKind::Time {
        ZoneName::Offset(zone::offset_seconds(zone))
    } else {
        zone::name_of(zone)
    };
    assemble(kind, parts.days.unwrap_or(0), parts.nanoseconds.unwrap_or(0), &zone)
}

fn from_text(kind: TemporalKind, text: &str, now_ns: i128) -> Result<Value, ExecError> {
    from_text_in(kind, text, now_ns, ZoneName::Offset(0))
}

/// `zone` is the default time zone.
pub(super) fn from_text_in(
    kind: TemporalKind,
    text: &str,
    now_ns: i128,
    zone: ZoneName,
) -> Result<Value, ExecError> {
    let parsed = parse::parse(text, kind)?;
    let zone = parsed.zone.unwrap_or(zone);
    let nanoseconds = parsed.nanoseconds.unwrap_or(0);
    let today = split((now_ns / i128::from(NS_PER_SECOND)) as i64, 0).0;
    if let (Some(offset), Some(days), TemporalKind::DateTime) = (parsed.offset, parsed.days, kind) {
        // With both an offset and a named zone, the offset determines the instant and must be valid for the
        // zone.
        let local = days * 86_400 + (nanoseconds / NS_PER_SECOND) as i64;
        let utc = local - i64::from(offset);
        let resolved = zone::at_instant(&zone, utc)?;
        if zone::offset_seconds(&resolved) != offset {
            return Err(invalid(format!("'{text}': the offset does not match the time zone at that time")));
        }
        return at_instant(utc, (nanoseconds % NS_PER_SECOND) as u32, &zone);
    }
    assemble(kind, parsed.days.unwrap_or(today), nanoseconds, &zone)
}

const DATE_KEYS: [&str; 9] =
    ["date", "year", "month", "day", "week", "dayOfWeek", "quarter", "dayOfQuarter", "ordinalDay"];
const TIME_KEYS: [&str; 7] = ["time", "hour", "minute", "second", "millisecond", "microsecond", "nanosecond"];
pub(super) const KEYS: [&[&str]; 3] =
    [&DATE_KEYS, &TIME_KEYS, &["datetime", "epochSeconds", "epochMillis", "timezone"]];

/// Rejects keys that do not apply to the type. Ignoring one would silently produce the wrong value.
pub(super) fn check_keys(kind: TemporalKind, map: &Map) -> Result<(), ExecError> {
    for (key, _) in map.iter() {
        let key = &**key;
        let is_valid = (kind.has_date() && DATE_KEYS.contains(&key))
            || (kind.has_time() && TIME_KEYS.contains(&key))
            || (kind.has_date() && kind.has_time() && key == "datetime")
            || (kind == TemporalKind::DateTime && matches!(key, "epochSeconds" | "epochMillis"))
            || (kind.has_zone() && key == "timezone");
        if !is_valid {
            return Err(invalid(format!("`{key}` is not a component of a {}", kind.name())));
        }
    }
    Ok(())
}

/// The base date and time that a map's components override.
struct Base {
    date: Option<TemporalFields>,
    time: Option<TemporalFields>,
}

impl Base {
    fn from_map(map: &Map, epoch: Option<TemporalFields>) -> Result<Base, ExecError> {
        let part = |key: &str| -> Result<Option<TemporalFields>, ExecError> {
            let Some(value) = map.get(key) else { return Ok(None) };
            let parts = TemporalFields::from_value(value)
                .ok_or_else(|| wrong_type(key, "a temporal value", value))?;
            let is_complete =
                (key == "time" || parts.days.is_some()) && (key == "date" || parts.nanoseconds.is_some());
            if is_complete {
                Ok(Some(parts))
            } else {
                Err(wrong_type(key, "a temporal value with the selected components", value))
            }
        };
        let (datetime, date, time) = (part("datetime")?.or(epoch), part("date")?, part("time")?);
        if datetime.is_some() && (date.is_some() || time.is_some()) {
            return Err(invalid("a whole date and time cannot be selected together with `date` or `time`"));
        }
        Ok(Base { date: date.or_else(|| datetime.clone()), time: time.or(datetime) })
    }
}

/// Returns the instant specified by `epochSeconds` or `epochMillis`, in a time zone.
fn epoch(map: &Map, zone: &ZoneName) -> Result<Option<TemporalFields>, ExecError> {
    let (seconds, millis) = match (map.get("epochSeconds"), map.get("epochMillis")) {
        (None, None) => return Ok(None),
        (Some(seconds), None) => (integer_argument("epochSeconds", seconds)?, 0),
        (None, Some(millis)) => {
            let millis = integer_argument("epochMillis", millis)?;
            (millis.div_euclid(1000), millis.rem_euclid(1000))
        }
        (Some(_), Some(_)) => {
            return Err(invalid("epochMillis cannot be selected together with epochSeconds"));
        }
    };
    Ok(TemporalFields::from_value(&at_instant(seconds, millis as u32 * 1_000_000, zone)?))
}

/// Creates a value from the components in a map.
fn from_map(kind: TemporalKind, map: &Map, now_ns: i128) -> Result<Value, ExecError> {
    let target_zone =
        map.get("timezone").map(|name| zone::parse(string_argument("timezone", name)?)).transpose()?;
    if let (Some(zone), 1) = (&target_zone, map.len()) {
        return at(kind, now_ns, zone);
    }
    check_keys(kind, map)?;
    let epoch = epoch(map, target_zone.as_ref().unwrap_or(&ZoneName::Offset(0)))?;
    let epoch_seconds = epoch.as_ref().map(TemporalFields::instant).transpose()?;
    let Base { date, time } = Base::from_map(map, epoch)?;
    let today = split((now_ns / i128::from(NS_PER_SECOND)) as i64, 0).0;
    let days = if kind.has_date() { date_of(map, date.as_ref().and_then(|parts| parts.days))? } else { 0 };
    if kind.has_date() && date.is_none() && TIME_KEYS.iter().any(|key| map.contains_key(key)) {
        check_complete_date(map)?;
    }
    let nanoseconds =
        if kind.has_time() { time_of(map, time.as_ref().and_then(|parts| parts.nanoseconds))? } else { 0 };
    // A time without a date can still need a day, because the offset of a named zone depends on it. That is
    // the day of the value from which the time is selected, or today.
    let zone_day =
        if kind.has_date() { days } else { time.as_ref().and_then(|parts| parts.days).unwrap_or(today) };
    let selected_day = date.and_then(|parts| parts.days).unwrap_or(zone_day);
    let selected_ns = time.as_ref().and_then(|parts| parts.nanoseconds).unwrap_or(0);
    let source = time.and_then(|parts| parts.zone);
    match (kind.has_zone(), source, target_zone) {
        (false, _, _) => assemble(kind, days, nanoseconds, &ZoneName::Offset(0)),
        (true, None, None) => assemble(kind, zone_day, nanoseconds, &ZoneName::Offset(0)),
        (true, None, Some(zone)) => {
            assemble(kind, if kind == TemporalKind::Time { today } else { days }, nanoseconds, &zone)
        }
        (true, Some(source), None) if kind == TemporalKind::Time => {
            assemble(kind, zone_day, nanoseconds, &ZoneName::Offset(zone::offset_seconds(&source)))
        }
        (true, Some(source), target_zone) => {
            let source = zone::name_of(&source);
            let selected =
                zone::instant_of(&source, checked_days(selected_day)?, (selected_ns / NS_PER_SECOND) as i64)?;
            let instant = zone::instant_from(
                epoch_seconds.unwrap_or(selected),
                &source,
                checked_days(zone_day)?,
                (nanoseconds / NS_PER_SECOND) as i64,
            )?;
            let zone = target_zone.unwrap_or(source);
            let ns = (nanoseconds % NS_PER_SECOND) as u32;
            if kind == TemporalKind::DateTime {
                return at_instant(instant, ns, &zone);
            }
            // A Time has no date, so it gets the offset that the new zone has now.
            let now = (now_ns / i128::from(NS_PER_SECOND)) as i64;
            let offset = zone::offset_seconds(&zone::at_instant(&zone, now)?);
            let (_, local) = split(instant + i64::from(offset), ns);
            assemble(kind, zone_day, local, &ZoneName::Offset(offset))
        }
    }
}

/// Checks that the map names a complete day. This is required if it also has a time of day.
fn check_complete_date(map: &Map) -> Result<(), ExecError> {
    let has = |key: &str| map.contains_key(key);
    let missing = if has("week") && !has("dayOfWeek") {
        "dayOfWeek"
    } else if has("quarter") && !has("dayOfQuarter") {
        "dayOfQuarter"
    } else if has("week") || has("quarter") || has("ordinalDay") || has("day") {
        return Ok(());
    } else if has("month") {
        "day"
    } else {
        "month"
    };
    Err(invalid(format!("{missing} must be specified when a time of day is given")))
}

/// Evaluates `datetime.fromEpoch(seconds, nanoseconds)`.
pub(super) fn from_epoch_seconds(seconds: i64, nanoseconds: i64) -> Result<Value, ExecError> {
    match u32::try_from(nanoseconds) {
        Ok(fraction) if u64::from(fraction) < NS_PER_SECOND => {
            at_instant(seconds, fraction, &ZoneName::Offset(0))
        }
        _ => Err(invalid(format!("nanoseconds must be between 0 and 999999999, got {nanoseconds}"))),
    }
}

/// Returns the day that the components in a map describe. Components that are missing come from `base`. A
/// date can be given by month, week, quarter or day of the year; the keys in the map decide which.
///
/// Larger components are applied first. An inherited day is clamped to the end of the month: 31 January in
/// quarter 2 is 30 April. An explicit day must be valid.
pub(super) fn date_of(map: &Map, base: Option<i64>) -> Result<i64, ExecError> {
    let get = |key: &str| map.get(key).map(|value| integer_argument(key, value)).transpose();
    let year = get("year")?;
    let has_any = |keys: &[&str]| keys.iter().any(|key| map.contains_key(key));
    let groups =
        [&["month", "day"][..], &["week", "dayOfWeek"], &["quarter", "dayOfQuarter"], &["ordinalDay"]];
    if groups.iter().filter(|keys| has_any(keys)).count() > 1 {
        return Err(invalid("cannot mix calendar, week, quarter and ordinal date components"));
    }
    for [larger, smaller] in [["month", "day"], ["week", "dayOfWeek"], ["quarter", "dayOfQuarter"]] {
        if base.is_none() && !has_any(&[larger]) && has_any(&[smaller]) {
            return Err(invalid(format!("{smaller} cannot be specified without {larger}")));
        }
    }
    let start = match (base, year) {
        (Some(days), _) => days,
        (None, Some(year)) => from_civil(year, 1, 1).ok_or_else(no_such_date)?,
        (None, None) => return Err(invalid("a date needs a year")),
    };
    let in_year = match year {
        Some(year) => in_month(start, year, civil_from_days(start).month)?,
        None => start,
    };
    let days = if has_any(groups[1]) {
        let weekday = get("dayOfWeek")?;
        let Some(week) = get("week")? else {
            let weekday = weekday.unwrap_or(1);
            let monday = in_year - (day_of_week(in_year) - 1);
            return (1..=7).contains(&weekday).then_some(monday + weekday - 1).ok_or_else(no_such_date);
        };
        // In a year without week 53, this is the first week of the next year.
        let week_year = year.unwrap_or_else(|| week_of(start).0);
        let weekday = weekday.unwrap_or_else(|| if base.is_some() { day_of_week(start) } else { 1 });
        let is_valid = (1..=53).contains(&week) && (1..=7).contains(&weekday) && week_year.abs() <= YEAR_MAX;
        is_valid.then(|| first_week(week_year) + (week - 1) * 7 + weekday - 1)
    } else if has_any(groups[2]) {
        let civil = civil_from_days(in_year);
        let quarter = get("quarter")?.unwrap_or_else(|| quarter_of(civil.month));
        if !(1..=4).contains(&quarter) {
            return Err(no_such_date());
        }
        match get("dayOfQuarter")? {
            // The longest quarters have 92 days. In a shorter quarter, the last days belong to the next one.
            Some(day) => (1..=92).contains(&day).then(|| first_of_quarter(civil.year, quarter) + day - 1),
            None => Some(in_month(in_year, civil.year, (quarter - 1) * 3 + (civil.month - 1) % 3 + 1)?),
        }
    } else if let Some(ordinal) = get("ordinalDay")? {
        from_ordinal(civil_from_days(in_year).year, ordinal)
    } else {
        let month = get("month")?.unwrap_or_else(|| civil_from_days(in_year).month);
        let civil = civil_from_days(in_month(in_year, civil_from_days(in_year).year, month)?);
        from_civil(civil.year, civil.month, get("day")?.unwrap_or(civil.day))
    };
    days.ok_or_else(no_such_date)
}

fn no_such_date() -> ExecError {
    invalid("there is no such date")
}

/// Returns the same day of another month, or the month's last day if it is shorter.
fn in_month(days: i64, year: i64, month: i64) -> Result<i64, ExecError> {
    let last = if (1..=12).contains(&month) { days_in_month(year, month) } else { 0 };
    from_civil(year, month, civil_from_days(days).day.min(last)).ok_or_else(no_such_date)
}

/// Subsecond components and their sizes in nanoseconds.
pub(super) const FRACTIONS: [(&str, u64); 3] =
    [("millisecond", 1_000_000), ("microsecond", 1_000), ("nanosecond", 1)];

/// Sums a map's subsecond components, if any. Each must be less than the next larger unit given, and the
/// first less than `whole_ns`.
pub(super) fn fraction(map: &Map, parts: &[(&str, u64)], whole_ns: u64) -> Result<Option<u64>, ExecError> {
    let (mut total, mut larger) = (None, whole_ns);
    for (key, factor) in parts {
        let Some(value) = map.get(key) else { continue };
        let part = integer_argument(key, value)?;
        let valid = u64::try_from(part).ok().filter(|part| *part < larger / factor);
        let part = valid.ok_or_else(|| invalid(format!("{key} {part} is out of range")))?;
        total = Some(total.unwrap_or(0) + part * factor);
        larger = *factor;
    }
    Ok(total)
}

/// Returns the time of day that the components in a map describe. Components that are
/// missing come from `base`.
pub(super) fn time_of(map: &Map, base: Option<u64>) -> Result<u64, ExecError> {
    let get = |key: &str, limit: i64| match map.get(key) {
        None => Ok(None),
        Some(value) => match integer_argument(key, value)? {
            part if (0..limit).contains(&part) => Ok(Some(part as u64)),
            part => Err(invalid(format!("{key} {part} is out of range"))),
        },
    };
    let (hour, minute, second) = (get("hour", 24)?, get("minute", 60)?, get("second", 60)?);
    let fraction = fraction(map, &FRACTIONS, NS_PER_SECOND)?;
    let gap = (hour.is_none() && (minute.is_some() || second.is_some() || fraction.is_some()))
        || (minute.is_none() && (second.is_some() || fraction.is_some()))
        || (second.is_none() && fraction.is_some());
    if base.is_none() && gap {
        return Err(invalid("a time component cannot be specified without all larger components"));
    }
    let base_ns = base.unwrap_or(0);
    let base_s = base_ns / NS_PER_SECOND;
    let (hour, minute) = (hour.unwrap_or(base_s / 3600), minute.unwrap_or(base_s / 60 % 60));
    let second = hour * 3600 + minute * 60 + second.unwrap_or(base_s % 60);
    Ok(second * NS_PER_SECOND + fraction.unwrap_or(base_ns % NS_PER_SECOND))
}
