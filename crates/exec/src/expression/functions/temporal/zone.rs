//! Time zones. The offsets come from the IANA data that `jiff` bundles, not from the operating system, so
//! that all nodes compute the same results.

use std::sync::{Arc, LazyLock};

use jiff::Timestamp;
use jiff::civil::DateTime as CivilDateTime;
use jiff::tz::{AmbiguousOffset, TimeZone, TimeZoneDatabase};
use samyama_graph::Zone;

use super::civil::{Civil, civil_from_days};
use super::invalid;
use crate::ExecError;

static BUNDLED: LazyLock<TimeZoneDatabase> = LazyLock::new(TimeZoneDatabase::bundled);

pub(super) const UTC: Zone = Zone::Offset(0);
/// The maximum UTC offset.
const OFFSET_SECONDS_MAX: i32 = 18 * 3600;

/// A user-supplied time zone. A named zone's offset is resolved later, because it depends on the instant.
#[derive(Clone, Debug)]
pub(crate) enum ZoneName {
    Offset(i32),
    Named(Arc<str>),
}

fn find(name: &str) -> Result<TimeZone, ExecError> {
    BUNDLED
        .get(name)
        .map_err(|_| invalid(format!("Unknown time zone '{name}': use an IANA name or an offset")))
}

/// Parses a time zone: `Z`, `+01`, `+0100`, `+01:00`, `+01:00:59` or `Europe/Stockholm`.
pub(crate) fn parse(text: &str) -> Result<ZoneName, ExecError> {
    if text.eq_ignore_ascii_case("z") {
        return Ok(ZoneName::Offset(0));
    }
    if text.starts_with(['+', '-']) {
        return parse_offset(text)
            .map(ZoneName::Offset)
            .ok_or_else(|| invalid(format!("invalid UTC offset '{text}': expected a form such as +01:00")));
    }
    let zone = find(text)?;
    Ok(ZoneName::Named(Arc::from(zone.iana_name().unwrap_or(text))))
}

/// Parses an offset, which begins with a sign, and returns it in seconds.
pub(super) fn parse_offset(text: &str) -> Option<i32> {
    let unsigned = text.strip_prefix(['+', '-'])?;
    let sign = if text.starts_with('-') { -1 } else { 1 };
    let digits: String = unsigned.chars().filter(|c| *c != ':').collect();
    let separators_fit = match unsigned.matches(':').count() {
        0 => true,
        colons => text.len() == 3 + colons * 3,
    };
    if !separators_fit || !matches!(digits.len(), 2 | 4 | 6) || !digits.bytes().all(|b| b.is_ascii_digit()) {
        return None;
    }
    let part = |at: usize| digits.get(at..at + 2).map_or(Some(0), |part| part.parse::<i32>().ok());
    let (hours, minutes, seconds) = (part(0)?, part(2)?, part(4)?);
    let offset = hours * 3600 + minutes * 60 + seconds;
    (minutes < 60 && seconds < 60 && offset <= OFFSET_SECONDS_MAX).then_some(sign * offset)
}

/// Returns a day with the same rules within the years that the data covers. The calendar repeats itself after 400 years, and no zone
/// changes its rules more than 7,000 years from now.
fn equivalent_supported_day(days: i64) -> i64 {
    const CYCLE_DAYS: i64 = 146_097;
    const DAYS_MAX: i64 = 19 * CYCLE_DAYS;
    if days.abs() <= DAYS_MAX { days } else { days.signum() * (DAYS_MAX - CYCLE_DAYS) + days % CYCLE_DAYS }
}

/// Returns the time zone with its offset at an instant.
pub(super) fn at_instant(zone: &ZoneName, utc_seconds: i64) -> Result<Zone, ExecError> {
    match zone {
        ZoneName::Offset(seconds) => Ok(Zone::Offset(*seconds)),
        ZoneName::Named(name) => {
            let covered = equivalent_supported_day(utc_seconds.div_euclid(86_400)) * 86_400
                + utc_seconds.rem_euclid(86_400);
            let timestamp = Timestamp::from_second(covered).map_err(|error| invalid(error.to_string()))?;
            Ok(Zone::Named { name: name.clone(), offset_seconds: find(name)?.to_offset(timestamp).seconds() })
        }
    }
}

/// Converts a local date and time to Unix seconds. A time in a DST gap moves forward by the length of the
/// gap; an ambiguous time resolves to the earlier instant.
pub(super) fn instant_of(zone: &ZoneName, days: i64, second_of_day: i64) -> Result<i64, ExecError> {
    instants_of(zone, days, second_of_day).map(|[first, _]| first)
}

/// Like [`instant_of`] for a local time that was derived from another instant. If the time occurs twice, it keeps that offset.
pub(super) fn instant_from(
    origin_seconds: i64,
    zone: &ZoneName,
    days: i64,
    second_of_day: i64,
) -> Result<i64, ExecError> {
    let [first, last] = instants_of(zone, days, second_of_day)?;
    let offset_at = |seconds| at_instant(zone, seconds).map(|zone| offset_seconds(&zone));
    Ok(if first != last && offset_at(last)? == offset_at(origin_seconds)? { last } else { first })
}

/// Like [`instant_of`], but returns both the first and the last occurrence of the local time.
pub(super) fn instants_of(zone: &ZoneName, days: i64, second_of_day: i64) -> Result<[i64; 2], ExecError> {
    let local = days * 86_400 + second_of_day;
    match zone {
        ZoneName::Offset(seconds) => Ok([local - i64::from(*seconds); 2]),
        ZoneName::Named(name) => {
            let Civil { year, month, day } = civil_from_days(equivalent_supported_day(days));
            let time =
                [second_of_day / 3600, second_of_day / 60 % 60, second_of_day % 60].map(|part| part as i8);
            let civil = CivilDateTime::new(year as i16, month as i8, day as i8, time[0], time[1], time[2], 0)
                .map_err(|error| invalid(error.to_string()))?;
            let offsets = match find(name)?.to_ambiguous_timestamp(civil).offset() {
                AmbiguousOffset::Unambiguous { offset } | AmbiguousOffset::Gap { before: offset, .. } => {
                    [offset; 2]
                }
                AmbiguousOffset::Fold { before, after } => [before, after],
            };
            Ok(offsets.map(|offset| local - i64::from(offset.seconds())))
        }
    }
}

/// Returns the abbreviation of a named zone at an instant, such as `CET`, if the IANA data has one.
pub(super) fn abbreviation(name: &str, utc_seconds: i64) -> Option<String> {
    let zone = find(name).ok()?;
    let info = zone.to_offset_info(Timestamp::from_second(utc_seconds).ok()?);
    Some(info.abbreviation().to_owned()).filter(|text| text.starts_with(char::is_alphabetic))
}

/// Returns the offset of a named zone at an instant, in seconds east of UTC. Returns
/// None if the zone is unknown.
pub fn zone_offset_at_instant(name: &str, utc_seconds: i64) -> Option<i32> {
    let zone = at_instant(&ZoneName::Named(Arc::from(name)), utc_seconds).ok()?;
    Some(offset_seconds(&zone))
}

/// The time zone of an Arrow timestamp column, which is an offset or a name.
pub struct TimestampZone(ZoneName);

impl TimestampZone {
    pub fn new(text: &str) -> Self {
        let offset = if text == "UTC" { Some(0) } else { parse_offset(text) };
        Self(offset.map_or_else(|| ZoneName::Named(text.into()), ZoneName::Offset))
    }

    /// Returns None if the name is unknown.
    pub fn at(&self, utc_seconds: i64) -> Option<Zone> {
        at_instant(&self.0, utc_seconds).ok()
    }
}

/// Returns the offset of a named zone at a local time. If the time occurred twice, the first one is used; if
/// it was skipped, the offset before the gap.
pub fn zone_offset_at_local(name: &str, local_seconds: i64) -> Option<i32> {
    let (days, second) = (local_seconds.div_euclid(86_400), local_seconds.rem_euclid(86_400));
    let instant = instant_of(&ZoneName::Named(Arc::from(name)), days, second).ok()?;
    i32::try_from(local_seconds - instant).ok()
}

pub(super) fn offset_seconds(zone: &Zone) -> i32 {
    match zone {
        Zone::Offset(seconds) => *seconds,
        Zone::Named { offset_seconds, .. } => *offset_seconds,
    }
}

pub(super) fn name_of(zone: &Zone) -> ZoneName {
    match zone {
        Zone::Offset(seconds) => ZoneName::Offset(*seconds),
        Zone::Named { name, .. } => ZoneName::Named(name.clone()),
    }
}

/// Returns an offset as text, for example `Z`, `+01:00` or `+02:05:59`.
pub(super) fn offset_text(seconds: i32) -> String {
    if seconds == 0 {
        return "Z".to_owned();
    }
    let (sign, absolute) = (if seconds < 0 { '-' } else { '+' }, seconds.abs());
    let (hours, minutes, rest) = (absolute / 3600, absolute / 60 % 60, absolute % 60);
    match rest {
        0 => format!("{sign}{hours:02}:{minutes:02}"),
        rest => format!("{sign}{hours:02}:{minutes:02}:{rest:02}"),
    }
}
