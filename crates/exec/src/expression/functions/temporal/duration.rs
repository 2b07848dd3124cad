//! Durations. A duration has months, days and seconds. Whole months, days and seconds are never converted to
//! each other, because not all months and not all days have the same length. Only the fraction of a unit is
//! converted to the smaller units.
//!
//! Whole numbers are computed exactly. If there is a fraction, everything is computed with 64-bit floats in
//! the same order of steps as in Neo4j, so that the nanoseconds are the same. For this, a month counts as
//! 2,629,746 seconds and a day as 86,400.

use std::sync::Arc;

use samyama_graph::{Duration, Map, Value};

use super::invalid;
use crate::ExecError;
use crate::expression::functions::field_names::with_canonical_keys;
use crate::expression::functions::wrong_type;

const NS: i128 = 1_000_000_000;
const MONTH_NS: f64 = 2_629_746e9;
const DAY_NS: f64 = 86_400e9;

fn too_long() -> ExecError {
    ExecError::argument_error(
        "NumberOutOfRange",
        "the duration is too long: its seconds do not fit in 64 bits",
    )
}

/// A number that stays an exact integer until it is combined with a fraction.
#[derive(Clone, Copy, Debug)]
pub(super) enum Amount {
    Integer(i128),
    Float(f64),
}

impl Amount {
    fn from_value(value: &Value) -> Result<Amount, ExecError> {
        match value {
            Value::Integer(i) => Ok(Amount::Integer(i128::from(*i))),
            Value::Float(f) => Ok(Amount::Float(*f)),
            other => Err(wrong_type("duration", "numbers", other)),
        }
    }

    fn as_f64(self) -> f64 {
        match self {
            Amount::Integer(integer) => integer as f64,
            Amount::Float(float) => float,
        }
    }

    fn times(self, factor: i64) -> Amount {
        match self {
            Amount::Integer(integer) => Amount::Integer(integer.saturating_mul(i128::from(factor))),
            Amount::Float(float) => Amount::Float(float * factor as f64),
        }
    }

    fn plus(self, other: Amount) -> Amount {
        match (self, other) {
            (Amount::Integer(a), Amount::Integer(b)) => Amount::Integer(a.saturating_add(b)),
            (a, b) => Amount::Float(a.as_f64() + b.as_f64()),
        }
    }
}

/// The four parts of a duration, before fractions are converted to smaller units.
#[derive(Clone, Copy, Debug)]
pub(super) struct Amounts {
    pub months: Amount,
    pub days: Amount,
    pub seconds: Amount,
    pub nanoseconds: Amount,
}

impl Default for Amounts {
    fn default() -> Self {
        let zero = Amount::Integer(0);
        Amounts { months: zero, days: zero, seconds: zero, nanoseconds: zero }
    }
}

impl Amounts {
    /// Adds an amount of a unit. Returns false if there is no such unit.
    pub(super) fn add(&mut self, unit: &str, amount: Amount) -> bool {
        let (part, factor) = match unit {
            "years" => (&mut self.months, 12),
            "quarters" => (&mut self.months, 3),
            "months" => (&mut self.months, 1),
            "weeks" => (&mut self.days, 7),
            "days" => (&mut self.days, 1),
            "hours" => (&mut self.seconds, 3600),
            "minutes" => (&mut self.seconds, 60),
            "seconds" => (&mut self.seconds, 1),
            "milliseconds" => (&mut self.nanoseconds, 1_000_000),
            "microseconds" => (&mut self.nanoseconds, 1_000),
            "nanoseconds" => (&mut self.nanoseconds, 1),
            _ => return false,
        };
        *part = part.plus(amount.times(factor));
        true
    }

    pub(super) fn map(self, change: impl Fn(Amount) -> Amount) -> Amounts {
        Amounts {
            months: change(self.months),
            days: change(self.days),
            seconds: change(self.seconds),
            nanoseconds: change(self.nanoseconds),
        }
    }

    /// Returns the duration. The fraction of each part is converted to the next smaller one.
    pub(super) fn duration(self) -> Result<Duration, ExecError> {
        if let Amounts {
            months: Amount::Integer(months),
            days: Amount::Integer(days),
            seconds: Amount::Integer(seconds),
            nanoseconds: Amount::Integer(nanoseconds),
        } = self
        {
            return checked(months, days, seconds.saturating_mul(NS).saturating_add(nanoseconds));
        }
        let months = self.months.as_f64();
        let days = self.days.as_f64() + (months - months.trunc()) * MONTH_NS / DAY_NS;
        let seconds = self.seconds.as_f64() + (days - days.trunc()) * DAY_NS / 1e9;
        let nanoseconds = self.nanoseconds.as_f64() + (seconds - seconds.trunc()) * 1e9;
        // The casts convert NaN to 0 and saturate on overflow, which `checked` then rejects.
        checked(
            months as i128,
            days as i128,
            (seconds as i128).saturating_mul(NS).saturating_add(nanoseconds as i128),
        )
    }
}

/// Returns the duration, or an error if it is too long for the drivers.
fn checked(months: i128, days: i128, nanoseconds: i128) -> Result<Duration, ExecError> {
    let part = |number: i128| i64::try_from(number).map_err(|_| too_long());
    let duration = Duration {
        months: part(months)?,
        days: part(days)?,
        seconds: part(nanoseconds.div_euclid(NS))?,
        nanoseconds: nanoseconds.rem_euclid(NS) as i32,
    };
    if duration.is_in_range() { Ok(duration) } else { Err(too_long()) }
}

pub(super) fn value(duration: Duration) -> Value {
    Value::Duration(Arc::new(duration))
}

const UNITS: [&str; 11] = [
    "years",
    "quarters",
    "months",
    "weeks",
    "days",
    "hours",
    "minutes",
    "seconds",
    "milliseconds",
    "microseconds",
    "nanoseconds",
];

/// Creates a duration from a map such as `{days: 1, hours: 12.5}`.
pub(super) fn from_map(map: &Map) -> Result<Value, ExecError> {
    if map.is_empty() {
        return Err(invalid("a duration needs at least one component, such as {days: 1}"));
    }
    let mut amounts = Amounts::default();
    for (unit, amount) in with_canonical_keys(map, &[&UNITS])?.iter() {
        if !amounts.add(unit, Amount::from_value(amount)?) {
            return Err(invalid(format!("`{unit}` is not a component of a duration")));
        }
    }
    amounts.duration().map(value)
}

fn total_nanoseconds(duration: &Duration) -> i128 {
    i128::from(duration.seconds) * NS + i128::from(duration.nanoseconds)
}

pub(crate) fn add_durations(a: &Duration, b: &Duration) -> Result<Duration, ExecError> {
    checked(
        i128::from(a.months) + i128::from(b.months),
        i128::from(a.days) + i128::from(b.days),
        total_nanoseconds(a) + total_nanoseconds(b),
    )
}

pub(super) fn negate_duration(duration: &Duration) -> Result<Duration, ExecError> {
    checked(-i128::from(duration.months), -i128::from(duration.days), -total_nanoseconds(duration))
}

/// Multiplies or divides each part. Fractions are converted to smaller units. A division always uses floats.
pub(super) fn scale(duration: &Duration, operand: &Value, is_division: bool) -> Result<Value, ExecError> {
    let whole = |part: i64| Amount::Integer(i128::from(part));
    let parts = Amounts {
        months: whole(duration.months),
        days: whole(duration.days),
        seconds: whole(duration.seconds),
        nanoseconds: whole(i64::from(duration.nanoseconds)),
    };
    let scaled = match (operand, is_division) {
        (Value::Integer(0), true) => return Err(ExecError::division_by_zero()),
        (Value::Integer(factor), false) => parts.map(|part| part.times(*factor)),
        (operand, is_division) => {
            let operand = Amount::from_value(operand)?.as_f64();
            parts.map(|part| {
                Amount::Float(if is_division { part.as_f64() / operand } else { part.as_f64() * operand })
            })
        }
    };
    scaled.duration().map(value)
}

/// Returns a component of a duration by its name in lower case. Returns None if
/// there is no such component.
pub(super) fn component(duration: &Duration, name: &[u8]) -> Option<Result<Value, ExecError>> {
    let Duration { months, days, seconds, nanoseconds } = *duration;
    let ns = i64::from(nanoseconds);
    let in_units = |per_second: i64| {
        let total = i128::from(seconds) * i128::from(per_second) + i128::from(ns / (NS as i64 / per_second));
        i64::try_from(total).map(Value::Integer).map_err(|_| too_long())
    };
    let found = match name {
        b"years" => months / 12,
        b"quarters" => months / 3,
        b"months" => months,
        b"weeks" => days / 7,
        b"days" => days,
        b"hours" => seconds / 3600,
        b"minutes" => seconds / 60,
        b"seconds" => seconds,
        b"milliseconds" => return Some(in_units(1_000)),
        b"microseconds" => return Some(in_units(1_000_000)),
        b"nanoseconds" => return Some(in_units(NS as i64)),
        b"quartersofyear" => months / 3 % 4,
        b"monthsofquarter" => months % 3,
        b"monthsofyear" => months % 12,
        b"daysofweek" => days % 7,
        b"minutesofhour" => seconds / 60 % 60,
        b"secondsofminute" => seconds % 60,
        b"millisecondsofsecond" => ns / 1_000_000,
        b"microsecondsofsecond" => ns / 1_000,
        b"nanosecondsofsecond" => ns,
        _ => return None,
    };
    Some(Ok(Value::Integer(found)))
}
