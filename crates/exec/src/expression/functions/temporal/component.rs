//! Returns components of temporal values by name, for example `value.year`, `value.epochSeconds`
//! or `value.minutesOfHour`.

use samyama_graph::{Value, Zone};

use super::civil::*;
use super::duration;
use super::parts::TemporalFields;
use super::zone::{offset_seconds, offset_text};
use crate::ExecError;
use crate::expression::functions::field_names::lower_case;

/// Returns the component with this name, or an error if the value does not have it. Returns None if
/// the value is not temporal.
pub(crate) fn component(value: &Value, name: &str) -> Option<Result<Value, ExecError>> {
    let (found, example) = if let Value::Duration(duration) = value {
        (duration::component(duration, &lower_case(name)), "days")
    } else {
        let parts = TemporalFields::from_value(value)?;
        (instant_component(&parts, &lower_case(name)), if parts.days.is_some() { "day" } else { "hour" })
    };
    Some(found.unwrap_or_else(|| {
        let message = format!(
            "A {} has no field `{name:.80}`. Use one of its fields, such as `{example}`",
            value.type_name()
        );
        Err(ExecError::type_error("InvalidArgumentValue", message))
    }))
}

fn instant_component(parts: &TemporalFields, name: &[u8]) -> Option<Result<Value, ExecError>> {
    let found = parts.days.and_then(|days| date_component(days, name));
    match found.or_else(|| time_component(parts.nanoseconds?, name)) {
        Some(integer) => Some(Ok(Value::Integer(integer))),
        None => zone_component(parts.zone.as_ref()?, parts, name).transpose(),
    }
}

fn date_component(days: i64, name: &[u8]) -> Option<i64> {
    let civil = civil_from_days(days);
    Some(match name {
        b"year" => civil.year,
        b"quarter" => quarter_of(civil.month),
        b"month" => civil.month,
        b"week" => week_of(days).1,
        b"weekyear" => week_of(days).0,
        b"day" => civil.day,
        b"ordinalday" => day_of_year(days),
        b"weekday" | b"dayofweek" => day_of_week(days),
        b"dayofquarter" | b"quarterday" => days - first_of_quarter(civil.year, quarter_of(civil.month)) + 1,
        _ => return None,
    })
}

fn time_component(nanoseconds: u64, name: &[u8]) -> Option<i64> {
    let (second, ns) = (nanoseconds / NS_PER_SECOND, nanoseconds % NS_PER_SECOND);
    Some(match name {
        b"hour" => second / 3600,
        b"minute" => second / 60 % 60,
        b"second" => second % 60,
        b"millisecond" => ns / 1_000_000,
        b"microsecond" => ns / 1_000,
        b"nanosecond" => ns,
        _ => return None,
    } as i64)
}

fn zone_component(zone: &Zone, parts: &TemporalFields, name: &[u8]) -> Result<Option<Value>, ExecError> {
    let offset = offset_seconds(zone);
    Ok(Some(match (name, zone) {
        (b"timezone", Zone::Named { name, .. }) => Value::String(name.clone()),
        (b"timezone" | b"offset", _) => Value::from(offset_text(offset)),
        (b"offsetminutes", _) => Value::Integer(i64::from(offset / 60)),
        (b"offsetseconds", _) => Value::Integer(i64::from(offset)),
        (b"epochseconds", _) if parts.days.is_some() => Value::Integer(parts.instant()?),
        (b"epochmillis", _) if parts.days.is_some() => {
            let millisecond = parts.nanoseconds.unwrap_or(0) % NS_PER_SECOND / 1_000_000;
            let total_ms = i128::from(parts.instant()?) * 1000 + i128::from(millisecond);
            Value::Integer(i64::try_from(total_ms).map_err(|_| {
                ExecError::integer_overflow(
                    "epochMillis cannot be represented as an integer: use epochSeconds",
                )
            })?)
        }
        _ => return Ok(None),
    }))
}
