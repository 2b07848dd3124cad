//! Parses dates and times in the basic and extended formats of ISO 8601.

use std::sync::LazyLock;

use regex::{Captures, Regex};

use super::civil::*;
use super::parts::{TemporalKind, checked_days};
use super::zone::{self, ZoneName};
use super::{invalid, parse_error, pattern};
use crate::ExecError;

#[derive(Default)]
pub(super) struct Parsed {
    pub days: Option<i64>,
    pub nanoseconds: Option<u64>,
    pub zone: Option<ZoneName>,
    /// The offset, if the text has an offset and a named zone.
    pub offset: Option<i32>,
}

/// A year, optionally followed by a day in one of several forms. A year with a sign can have up to nine
/// digits, so a day after it needs a separator.
static DATE: LazyLock<Regex> = LazyLock::new(|| {
    let week_form = "-W(?<w>[0-9]{1,2})(?:-(?<wd>[0-9]))?|W(?<bw>[0-9]{1,2})(?:-?(?<bwd>[0-9]))?";
    let quarter_form = "-Q(?<q>[0-9])(?:-(?<qd>[0-9]{1,2}))?|Q(?<bq>[0-9])(?<bqd>[0-9]{2})?";
    let month_form = "-(?<m>[0-9]{1,2})-(?<d>[0-9]{1,2})|-(?<om>[0-9]{2})";
    let separated = format!("{month_form}|-(?<o>[0-9]{{3}})|{week_form}|{quarter_form}");
    let compact = "(?<bo>[0-9]{3})|(?<bm>[0-9]{2})(?<bd>[0-9]{2})?";
    pattern(&format!("(?:(?<y>[0-9]{{4}})(?:{compact})?|(?<ys>[-+][0-9]{{1,9}}|[0-9]{{4}})(?:{separated})?)"))
});

/// A time of day, optionally followed by an offset, a named zone or both.
static TIME: LazyLock<Regex> = LazyLock::new(|| {
    let fraction = "(?:[.,](?<f>[0-9]{1,9}))?";
    let extended = format!("(?<h>[0-9]{{1,2}})(?::(?<m>[0-9]{{1,2}})(?::(?<s>[0-9]{{1,2}}){fraction})?)?");
    let basic = "(?<bh>[0-9]{2})(?<bm>[0-9]{2})(?:(?<bs>[0-9]{2})(?:[.,](?<bf>[0-9]{1,9}))?)?";
    let zone = r"(?<offset>[zZ]|[-+][0-9]{2}(?::?[0-9]{2}(?::?[0-9]{2})?)?)?(?:\[(?<zone>[^\]]+)\])?";
    pattern(&format!("(?:{extended}|{basic}){zone}"))
});

/// Returns the number in the first of these groups that matched.
fn number(found: &Captures<'_>, groups: &[&str]) -> Option<i64> {
    groups.iter().find_map(|group| found.name(group)).and_then(|digits| digits.as_str().parse().ok())
}

/// Parses a string such as `2015-07-21T21:40:32.142+01:00[Europe/London]`, or the part of it that the type
/// has. The time may be missing after a date.
pub(super) fn parse(text: &str, kind: TemporalKind) -> Result<Parsed, ExecError> {
    let error = || parse_error(text, kind.name(), kind.example());
    let (date, time) = match (kind.has_date(), kind.has_time()) {
        (true, true) => text.split_once(['T', 't']).map_or((text, None), |(date, time)| (date, Some(time))),
        (true, false) => (text, None),
        _ => ("", Some(text.strip_prefix('T').unwrap_or(text))),
    };
    let mut parsed = Parsed::default();
    if kind.has_date() {
        let found = DATE.captures(date).ok_or_else(error)?;
        parsed.days = Some(checked_days(day_of(&found).ok_or_else(error)?)?);
    }
    let Some(time) = time else { return Ok(parsed) };
    let found = TIME.captures(time).ok_or_else(error)?;
    parsed.nanoseconds = Some(nanoseconds_of(&found).ok_or_else(error)?);
    let (offset, zone) = (found.name("offset"), found.name("zone"));
    if !kind.has_zone() && (offset.is_some() || zone.is_some()) {
        return Err(error());
    }
    parsed.zone = offset.map(|offset| zone::parse(offset.as_str())).transpose()?;
    if let Some(name) = zone {
        if !kind.has_date() {
            return Err(invalid(format!(
                "'{text}': a time without a date cannot have a named zone, only an offset such as +01:00"
            )));
        }
        if let Some(ZoneName::Offset(seconds)) = parsed.zone {
            parsed.offset = Some(seconds);
        }
        parsed.zone = Some(zone::parse(name.as_str())?);
    }
    Ok(parsed)
}

fn day_of(found: &Captures<'_>) -> Option<i64> {
    let part = |groups: &[&str]| number(found, groups);
    let year = part(&["y", "ys"])?;
    if let Some(week) = part(&["w", "bw"]) {
        return from_week(year, week, part(&["wd", "bwd"]).unwrap_or(1));
    }
    if let Some(quarter) = part(&["q", "bq"]) {
        return from_quarter(year, quarter, part(&["qd", "bqd"]).unwrap_or(1));
    }
    if let Some(ordinal) = part(&["o", "bo"]) {
        return from_ordinal(year, ordinal);
    }
    from_civil(year, part(&["m", "om", "bm"]).unwrap_or(1), part(&["d", "bd"]).unwrap_or(1))
}

fn nanoseconds_of(found: &Captures<'_>) -> Option<u64> {
    let part = |groups: &[&str]| number(found, groups).unwrap_or(0);
    let (hour, minute, second) = (part(&["h", "bh"]), part(&["m", "bm"]), part(&["s", "bs"]));
    let fraction = found.name("f").or_else(|| found.name("bf")).map_or("", |fraction| fraction.as_str());
    let fraction: u64 = format!("{fraction:0<9}").parse().ok()?;
    let is_valid = hour < 24 && minute < 60 && second < 60;
    is_valid.then(|| (hour * 3600 + minute * 60 + second) as u64 * NS_PER_SECOND + fraction)
}

/// Returns the day with this date, or None if it does not exist. `from_week`, `from_quarter` and
/// `from_ordinal` do the same for the other forms of a date.
pub(super) fn from_civil(year: i64, month: i64, day: i64) -> Option<i64> {
    let is_valid = year.abs() <= YEAR_MAX
        && (1..=12).contains(&month)
        && (1..=days_in_month(year, month)).contains(&day);
    is_valid.then(|| days_from_civil(Civil { year, month, day }))
}

pub(super) fn from_week(year: i64, week: i64, day: i64) -> Option<i64> {
    let is_valid =
        year.abs() <= YEAR_MAX && (1..=weeks_in_year(year)).contains(&week) && (1..=7).contains(&day);
    is_valid.then(|| first_week(year) + (week - 1) * 7 + day - 1)
}

pub(super) fn from_quarter(year: i64, quarter: i64, day: i64) -> Option<i64> {
    if year.abs() > YEAR_MAX || !(1..=4).contains(&quarter) {
        return None;
    }
    let first = first_of_quarter(year, quarter);
    let next = if quarter == 4 { first_of_quarter(year + 1, 1) } else { first_of_quarter(year, quarter + 1) };
    (1..=next - first).contains(&day).then(|| first + day - 1)
}

pub(super) fn from_ordinal(year: i64, day: i64) -> Option<i64> {
    let is_valid = year.abs() <= YEAR_MAX && (1..=days_in_year(year)).contains(&day);
    is_valid.then(|| days_from_civil(Civil { year, month: 1, day: 1 }) + day - 1)
}
