//! A common form for all instant types: local day, local time of day and time zone, each if the type has it.

use std::sync::Arc;

use samyama_graph::{Date, DateTime, LocalDateTime, LocalTime, Time, Value, Zone};

use super::civil::{NS_PER_DAY, NS_PER_SECOND, in_range};
use super::invalid;
use super::zone::{self, ZoneName};
use crate::ExecError;

/// The types of temporal instants.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum TemporalKind {
    Date,
    LocalTime,
    Time,
    LocalDateTime,
    DateTime,
}

impl TemporalKind {
    pub(super) fn has_date(self) -> bool {
        matches!(self, TemporalKind::Date | TemporalKind::LocalDateTime | TemporalKind::DateTime)
    }
    pub(super) fn has_time(self) -> bool {
        self != TemporalKind::Date
    }
    pub(super) fn has_zone(self) -> bool {
        matches!(self, TemporalKind::Time | TemporalKind::DateTime)
    }

    pub(super) fn name(self) -> &'static str {
        match self {
            TemporalKind::Date => "Date",
            TemporalKind::LocalTime => "LocalTime",
            TemporalKind::Time => "Time",
            TemporalKind::LocalDateTime => "LocalDateTime",
            TemporalKind::DateTime => "DateTime",
        }
    }

    /// Returns an example of a value of this type, for error messages.
    pub(super) fn example(self) -> &'static str {
        match self {
            TemporalKind::Date => "2015-07-21",
            TemporalKind::LocalTime => "21:40:32.142",
            TemporalKind::Time => "21:40:32.142+01:00",
            TemporalKind::LocalDateTime => "2015-07-21T21:40:32.142",
            TemporalKind::DateTime => "2015-07-21T21:40:32.142+01:00[Europe/London]",
        }
    }
}

#[derive(Clone, Debug, Default)]
pub(super) struct TemporalFields {
    /// Days since 1970-01-01, in local time.
    pub days: Option<i64>,
    /// Nanoseconds since midnight, in local time.
    pub nanoseconds: Option<u64>,
    pub zone: Option<Zone>,
}

impl TemporalFields {
    /// Splits a value into its parts. Returns None if it is not an instant.
    pub(super) fn from_value(value: &Value) -> Option<TemporalFields> {
        let (days, nanoseconds, zone) = match value {
            Value::Date(date) => (Some(date.days), None, None),
            Value::LocalTime(time) => (None, Some(time.nanoseconds), None),
            Value::Time(time) => (None, Some(time.nanoseconds), Some(Zone::Offset(time.offset_seconds))),
            Value::LocalDateTime(dt) => {
                let (days, ns) = split(dt.seconds, dt.nanoseconds);
                (Some(days), Some(ns), None)
            }
            Value::DateTime(dt) => {
                let (days, ns) =
                    split(dt.seconds + i64::from(zone::offset_seconds(&dt.zone)), dt.nanoseconds);
                (Some(days), Some(ns), Some(dt.zone.clone()))
            }
            _ => return None,
        };
        Some(TemporalFields { days, nanoseconds, zone })
    }

    /// Returns the instant in seconds since the Unix epoch. The value must have a date. Without a
    /// time zone it counts as UTC.
    pub(super) fn instant(&self) -> Result<i64, ExecError> {
        let second = (self.nanoseconds.unwrap_or(0) / NS_PER_SECOND) as i64;
        let days = self.days.unwrap_or(0);
        // Use the value's own offset, because local time is ambiguous during a DST overlap.
        let offset = self.zone.as_ref().map_or(0, zone::offset_seconds);
        Ok(days * 86_400 + second - i64::from(offset))
    }
}

/// Splits seconds since the Unix epoch into the day and the nanosecond of the day.
pub(super) fn split(seconds: i64, nanoseconds: u32) -> (i64, u64) {
    (seconds.div_euclid(86_400), seconds.rem_euclid(86_400) as u64 * NS_PER_SECOND + u64::from(nanoseconds))
}

/// Returns the day if it is within the years that Cypher supports, else an error.
pub(super) fn checked_days(days: i64) -> Result<i64, ExecError> {
    if in_range(days) {
        return Ok(days);
    }
    Err(invalid("the date is outside the years -999999999 to +999999999"))
}

/// Creates a value of type `kind` from a local day and time.
pub(super) fn assemble(
    kind: TemporalKind,
    days: i64,
    nanoseconds: u64,
    zone: &ZoneName,
) -> Result<Value, ExecError> {
    debug_assert!(nanoseconds < NS_PER_DAY, "a time of day lies within a day");
    let (second, ns) = ((nanoseconds / NS_PER_SECOND) as i64, (nanoseconds % NS_PER_SECOND) as u32);
    Ok(match kind {
        TemporalKind::Date => Value::Date(Date { days: checked_days(days)? }),
        TemporalKind::LocalTime => Value::LocalTime(LocalTime { nanoseconds }),
        TemporalKind::Time => {
            let zone = zone::at_instant(zone, zone::instant_of(zone, days, second)?)?;
            Value::Time(Time { nanoseconds, offset_seconds: zone::offset_seconds(&zone) })
        }
        TemporalKind::LocalDateTime => {
            let seconds = checked_days(days)? * 86_400 + second;
            Value::LocalDateTime(LocalDateTime { seconds, nanoseconds: ns })
        }
        TemporalKind::DateTime => {
            let seconds = zone::instant_of(zone, checked_days(days)?, second)?;
            at_instant(seconds, ns, zone)?
        }
    })
}

/// Creates a DateTime from an instant and a time zone.
pub(super) fn at_instant(seconds: i64, nanoseconds: u32, zone: &ZoneName) -> Result<Value, ExecError> {
    let zone = zone::at_instant(zone, seconds)?;
    checked_days(seconds.div_euclid(86_400))?;
    Ok(Value::DateTime(Arc::new(DateTime { seconds, nanoseconds, zone })))
}
