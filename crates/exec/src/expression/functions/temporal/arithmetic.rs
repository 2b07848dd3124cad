//! Arithmetic with instants and durations, and the duration between two instants.

use std::cmp::Ordering;

use samyama_graph::{Duration, Value};

use super::civil::*;
use super::parts::{TemporalFields, TemporalKind, assemble, at_instant, checked_days, split};
use super::zone::{self, ZoneName};
use super::{duration, invalid};
use crate::ExecError;
use crate::expression::functions::wrong_type;
use crate::plan::BinaryOperator;

/// Computes an operation with a duration. Any other combination of types is a type error.
pub(crate) fn arithmetic(operator: BinaryOperator, a: &Value, b: &Value) -> Result<Value, ExecError> {
    use BinaryOperator as B;
    match (operator, a, b) {
        (B::Add, Value::Duration(a), Value::Duration(b)) => {
            Ok(duration::value(duration::add_durations(a, b)?))
        }
        (B::Sub, Value::Duration(a), Value::Duration(b)) => {
            Ok(duration::value(duration::add_durations(a, &duration::negate_duration(b)?)?))
        }
        (B::Mul, Value::Duration(d), number @ (Value::Integer(_) | Value::Float(_)))
        | (B::Mul, number @ (Value::Integer(_) | Value::Float(_)), Value::Duration(d)) => {
            duration::scale(d, number, false)
        }
        (B::Div, Value::Duration(d), number @ (Value::Integer(_) | Value::Float(_))) => {
            duration::scale(d, number, true)
        }
        (B::Add, instant, Value::Duration(d)) | (B::Add, Value::Duration(d), instant) => {
            add_duration(instant, d)?.ok_or_else(|| mismatch(operator, a, b))
        }
        (B::Sub, instant, Value::Duration(d)) => {
            add_duration(instant, &duration::negate_duration(d)?)?.ok_or_else(|| mismatch(operator, a, b))
        }
        _ => Err(mismatch(operator, a, b)),
    }
}

fn mismatch(operator: BinaryOperator, a: &Value, b: &Value) -> ExecError {
    let sign = match operator {
        BinaryOperator::Add => "+",
        BinaryOperator::Sub => "-",
        BinaryOperator::Mul => "*",
        BinaryOperator::Div => "/",
        BinaryOperator::Mod => "%",
        _ => "^",
    };
    ExecError::type_error(
        "InvalidArgumentType",
        format!("Cannot compute {} {sign} {}: incompatible types", a.type_name(), b.type_name()),
    )
}

/// Adds a duration to an instant: first the months (clamping the day), then the days, then the seconds.
/// Returns None if `instant` is not an instant.
fn add_duration(instant: &Value, duration: &Duration) -> Result<Option<Value>, ExecError> {
    let kind = match instant {
        Value::Date(_) => TemporalKind::Date,
        Value::LocalTime(_) => TemporalKind::LocalTime,
        Value::Time(_) => TemporalKind::Time,
        Value::LocalDateTime(_) => TemporalKind::LocalDateTime,
        Value::DateTime(_) => TemporalKind::DateTime,
        _ => return Ok(None),
    };
    let Some(parts) = TemporalFields::from_value(instant) else { return Ok(None) };
    let out_of_range = || invalid("the result is outside the years -999999999 to +999999999");
    let duration_ns =
        i128::from(duration.seconds) * i128::from(NS_PER_SECOND) + i128::from(duration.nanoseconds);
    let day_ns = i128::from(NS_PER_DAY);
    let Some(days) = parts.days else {
        let local = (i128::from(parts.nanoseconds.unwrap_or(0)) + duration_ns).rem_euclid(day_ns) as u64;
        let offset = ZoneName::Offset(parts.zone.as_ref().map_or(0, zone::offset_seconds));
        return assemble(kind, 0, local, &offset).map(Some);
    };
    let days = add_months(days, duration.months)
        .and_then(|days| days.checked_add(duration.days))
        .ok_or_else(out_of_range)?;
    let days = checked_days(days)?;
    let nanoseconds = parts.nanoseconds.unwrap_or(0);
    match (kind, &parts.zone) {
        (TemporalKind::Date, _) => {
            let days = days.checked_add((duration_ns / day_ns) as i64).ok_or_else(out_of_range)?;
            assemble(kind, days, 0, &ZoneName::Offset(0)).map(Some)
        }
        (TemporalKind::DateTime, Some(zone)) => {
            // Months and days change the local date and keep the local time; seconds
            // are added to the instant.
            let name = zone::name_of(zone);
            let start = LocalInstant::new(&parts, &name)?
                .add_calendar(duration.months, 0, &name)?
                .add_calendar(0, duration.days, &name)?;
            let total = start.instant_ns + duration_ns;
            let seconds =
                i64::try_from(total.div_euclid(i128::from(NS_PER_SECOND))).map_err(|_| out_of_range())?;
            at_instant(seconds, total.rem_euclid(i128::from(NS_PER_SECOND)) as u32, &name).map(Some)
        }
        _ => {
            let total = i128::from(days) * day_ns + i128::from(nanoseconds) + duration_ns;
            let days = i64::try_from(total.div_euclid(day_ns)).map_err(|_| out_of_range())?;
            assemble(kind, days, total.rem_euclid(day_ns) as u64, &ZoneName::Offset(0)).map(Some)
        }
    }
}

/// Which parts of the duration `between` computes.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Group {
    All,
    Months,
    Days,
    Seconds,
}

/// Returns the duration between two values, as whole months, whole days and seconds, all with the same sign.
/// A value without a date or without a time zone takes it from the other value.
pub(super) fn between(group: Group, a: &Value, b: &Value) -> Result<Value, ExecError> {
    let parts = |value: &Value| {
        TemporalFields::from_value(value)
            .ok_or_else(|| wrong_type("duration.between", "a temporal value", value))
    };
    let (mut a, mut b) = (parts(a)?, parts(b)?);
    let has_dates = a.days.is_some() && b.days.is_some();
    let day = a.days.or(b.days).unwrap_or(0);
    a.days = Some(day);
    b.days = b.days.or(Some(day));
    let zone =
        a.zone.clone().or_else(|| b.zone.clone()).map_or(ZoneName::Offset(0), |zone| zone::name_of(&zone));
    let (a, b) = (LocalInstant::new(&a, &zone)?, LocalInstant::new(&b, &zone)?);
    let months =
        if has_dates && matches!(group, Group::All | Group::Months) { whole_months(&a, &b) } else { 0 };
    let moved = a.add_calendar(months, 0, &zone)?;
    let days =
        if has_dates && matches!(group, Group::All | Group::Days) { whole_days(&moved, &b) } else { 0 };
    let moved = moved.add_calendar(0, days, &zone)?;
    let ns = if matches!(group, Group::All | Group::Seconds) { b.instant_ns - moved.instant_ns } else { 0 };
    let per_second = i128::from(NS_PER_SECOND);
    Ok(duration::value(Duration {
        months,
        days,
        seconds: ns.div_euclid(per_second) as i64,
        nanoseconds: ns.rem_euclid(per_second) as i32,
    }))
}

/// An instant, with its local day and time in some time zone.
struct LocalInstant {
    days: i64,
    nanoseconds: u64,
    instant_ns: i128,
}

impl LocalInstant {
    fn new(parts: &TemporalFields, zone: &ZoneName) -> Result<LocalInstant, ExecError> {
        let (days, nanoseconds) = (parts.days.unwrap_or(0), parts.nanoseconds.unwrap_or(0));
        if parts.zone.is_none() {
            return LocalInstant::local(days, nanoseconds, zone);
        }
        LocalInstant::at(parts.instant()?, nanoseconds, zone)
    }

    /// Takes only the fraction of a second from `nanoseconds`.
    fn at(seconds: i64, nanoseconds: u64, zone: &ZoneName) -> Result<LocalInstant, ExecError> {
        let offset = zone::offset_seconds(&zone::at_instant(zone, seconds)?);
        let ns = nanoseconds % NS_PER_SECOND;
        let (days, nanoseconds) = split(seconds + i64::from(offset), ns as u32);
        let instant_ns = i128::from(seconds) * i128::from(NS_PER_SECOND) + i128::from(ns);
        Ok(LocalInstant { days, nanoseconds, instant_ns })
    }

    fn local(days: i64, nanoseconds: u64, zone: &ZoneName) -> Result<LocalInstant, ExecError> {
        let seconds = zone::instant_of(zone, days, (nanoseconds / NS_PER_SECOND) as i64)?;
        let instant_ns =
            i128::from(seconds) * i128::from(NS_PER_SECOND) + i128::from(nanoseconds % NS_PER_SECOND);
        Ok(LocalInstant { days, nanoseconds, instant_ns })
    }

    /// Adds months and days, preserving the local time.
    fn add_calendar(&self, months: i64, days: i64, zone: &ZoneName) -> Result<LocalInstant, ExecError> {
        if months == 0 && days == 0 {
            return Ok(LocalInstant { ..*self });
        }
        let moved = add_months(self.days, months).ok_or_else(|| invalid("a date is out of range"))?;
        let origin = self.instant_ns.div_euclid(NS_PER_SECOND.into()) as i64;
        let second = (self.nanoseconds / NS_PER_SECOND) as i64;
        LocalInstant::at(
            zone::instant_from(origin, zone, checked_days(moved + days)?, second)?,
            self.nanoseconds,
            zone,
        )
    }
}

/// Returns the day on which the last whole day from `a` to `b` ends: the day of `b`, or one day closer to `a`
/// if the final day is incomplete.
fn last_whole_day(a: &LocalInstant, b: &LocalInstant) -> i64 {
    match b.days.cmp(&a.days) {
        Ordering::Greater => b.days - i64::from(b.nanoseconds < a.nanoseconds),
        Ordering::Less => b.days + i64::from(b.nanoseconds > a.nanoseconds),
        Ordering::Equal => b.days,
    }
}

/// Returns the whole months between the two values. A month is complete when its day is reached: from 31
/// January to 29 February there are 29 days and no month.
fn whole_months(a: &LocalInstant, b: &LocalInstant) -> i64 {
    let (start, end) = (civil_from_days(a.days), civil_from_days(last_whole_day(a, b)));
    let months = (end.year - start.year) * 12 + end.month - start.month;
    match months.signum() {
        1 if end.day < start.day => months - 1,
        -1 if end.day > start.day => months + 1,
        _ => months,
    }
}

fn whole_days(a: &LocalInstant, b: &LocalInstant) -> i64 {
    last_whole_day(a, b) - a.days
}
