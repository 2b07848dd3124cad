//! `apoc.date.convertFormat`: converts a temporal string from one named ISO 8601 format to another.
//!
//! The formats have the names and rules of Java's formatters, such as `iso_offset_date_time`. Seconds are
//! always written, and a fraction has no trailing zeros (only `iso_instant` writes 3, 6 or 9 digits).
//! Patterns such as `dd.MM.yyyy` are rejected.

use samyama_graph::{Value, Zone};

use super::build::construct;
use super::civil::NS_PER_SECOND;
use super::format::date_text;
use super::invalid;
use super::parts::{TemporalFields, TemporalKind, split};
use super::zone::{offset_seconds, offset_text};
use crate::ExecError;
use crate::expression::Context;

/// A named format: the type of its values, whether it contains the name of the time zone, and
/// whether it is always in UTC.
struct Format {
    name: &'static str,
    kind: TemporalKind,
    has_zone_name: bool,
    is_utc: bool,
}

const fn entry(name: &'static str, kind: TemporalKind) -> Format {
    Format { name, kind, has_zone_name: false, is_utc: false }
}

static FORMATS: [Format; 8] = [
    entry("iso_local_date", TemporalKind::Date),
    entry("iso_local_time", TemporalKind::LocalTime),
    entry("iso_offset_time", TemporalKind::Time),
    entry("iso_local_date_time", TemporalKind::LocalDateTime),
    entry("iso_offset_date_time", TemporalKind::DateTime),
    Format { has_zone_name: true, ..entry("iso_zoned_date_time", TemporalKind::DateTime) },
    Format { is_utc: true, ..entry("iso_instant", TemporalKind::DateTime) },
    entry("yyyy-MM-dd", TemporalKind::Date),
];

fn find(name: &str) -> Result<&'static Format, ExecError> {
    FORMATS.iter().find(|format| format.name.eq_ignore_ascii_case(name)).ok_or_else(|| {
        let supported: Vec<_> = FORMATS.iter().map(|format| format.name).collect();
        invalid(format!(
            "the format `{name}` is not supported; supported formats are {}",
            supported.join(", ")
        ))
    })
}

/// Returns None for an empty string.
pub(super) fn convert_format(
    text: &str,
    from: &str,
    to: &str,
    context: &Context<'_>,
) -> Result<Option<String>, ExecError> {
    let (from, to) = (find(from)?, find(to)?);
    if text.is_empty() {
        return Ok(None);
    }
    let error = || invalid(format!("'{text}' cannot be parsed as `{}`", from.name));
    let time = text.split_once('T').map_or(if from.kind.has_date() { "" } else { text }, |(_, time)| time);
    if from.kind.has_time() == time.is_empty() || from.kind.has_zone() != time.contains(['Z', '+', '-']) {
        return Err(error());
    }
    let value = construct(from.kind, &[Value::from(text.to_owned())], context)?;
    let parts = TemporalFields::from_value(&value).ok_or_else(error)?;
    format_fields(&parts, to).map(Some).ok_or_else(|| {
        invalid(format!("'{text}', parsed as `{}`, lacks fields that `{}` requires", from.name, to.name))
    })
}

/// Writes the parts in a format. Returns None if the format needs a part that is missing.
fn format_fields(parts: &TemporalFields, format: &Format) -> Option<String> {
    let mut parts = parts.clone();
    if format.is_utc {
        let seconds = parts.days.zip(parts.zone.as_ref()).and_then(|_| parts.instant().ok())?;
        let fraction = (parts.nanoseconds? % NS_PER_SECOND) as u32;
        let (days, nanoseconds) = split(seconds, fraction);
        parts =
            TemporalFields { days: Some(days), nanoseconds: Some(nanoseconds), zone: Some(Zone::Offset(0)) };
    }
    let mut text = String::new();
    if format.kind.has_date() {
        text.push_str(&date_text(parts.days?));
    }
    if format.kind.has_time() {
        text.push_str(if format.kind.has_date() { "T" } else { "" });
        text.push_str(&time_text(parts.nanoseconds?, if format.is_utc { 3 } else { 1 }));
    }
    if format.kind.has_zone() {
        let zone = parts.zone.as_ref()?;
        text.push_str(&offset_text(offset_seconds(zone)));
        if let (true, Zone::Named { name, .. }) = (format.has_zone_name, zone) {
            text.push_str(&format!("[{name}]"));
        }
    }
    Some(text)
}

/// Returns the time of day. The fraction has as many digits as it needs, rounded up
/// to a multiple of `digits`.
fn time_text(nanoseconds: u64, digits: usize) -> String {
    let (second, fraction) = (nanoseconds / NS_PER_SECOND, nanoseconds % NS_PER_SECOND);
    let (fraction, point) = (format!("{fraction:09}"), if fraction == 0 { "" } else { "." });
    let needed = fraction.trim_end_matches('0').len().next_multiple_of(digits);
    let fraction = &fraction[..needed];
    format!("{:02}:{:02}:{:02}{point}{fraction}", second / 3600, second / 60 % 60, second % 60)
}
