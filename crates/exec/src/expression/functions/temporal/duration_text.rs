//! Parses durations, for example `P1Y2M3DT4H5M6.7S`, `P2.5W` and `P2012-02-02T14:37:21.545`.

use std::sync::LazyLock;

use regex::{Captures, Regex};
use samyama_graph::Value;

use super::duration::{Amount, Amounts, value};
use super::{invalid, parse_error, pattern};
use crate::ExecError;

/// Numbers with unit designators, largest unit first.
static BY_UNITS: LazyLock<Regex> = LazyLock::new(|| {
    let number = "([-+]?[0-9]+(?:[.,][0-9]+)?)";
    let date = ["Y", "M", "W", "D"].map(|unit| format!("(?:{number}{unit})?")).concat();
    let time = ["H", "M"].map(|unit| format!("(?:{number}{unit})?")).concat();
    // Seconds can have up to nine decimals.
    let seconds = "(?:([-+]?[0-9]+(?:[.,][0-9]{1,9})?)S)?";
    pattern(&format!("(?i)([-+]?)P{date}(?:T{time}{seconds})?"))
});

/// The alternative format, written like a date and time.
static BY_DATE: LazyLock<Regex> = LazyLock::new(|| {
    let date = "(?:([0-9]{4})-([0-9]{2})-([0-9]{2})|([0-9]{4})([0-9]{2})([0-9]{2}))";
    let time = "([0-9]{2})(?::?([0-9]{2})(?::?([0-9]{2}(?:[.,][0-9]{1,9})?))?)?";
    pattern(&format!("(?i)([-+]?)P{date}(?:T{time})?"))
});

const UNITS: [&str; 7] = ["years", "months", "weeks", "days", "hours", "minutes", "seconds"];

pub(super) fn parse(text: &str) -> Result<Value, ExecError> {
    let invalid = || parse_error(text, "Duration", "P1Y2M3DT4H5M6.7S");
    let (sign, amounts) = match BY_UNITS.captures(text) {
        Some(found) => (found.get(1), parse_units(text, &found).ok_or_else(invalid)?),
        None => {
            let found = BY_DATE.captures(text).ok_or_else(invalid)?;
            (found.get(1), parse_date_form(&found)?)
        }
    };
    let factor = if sign.is_some_and(|sign| sign.as_str() == "-") { -1 } else { 1 };
    let negated = |amount| match amount {
        Amount::Integer(integer) => Amount::Integer(integer * factor),
        Amount::Float(float) => Amount::Float(float * factor as f64),
    };
    amounts.map(negated).duration().map(value)
}

/// Returns the amounts. Returns None if there is no part, if nothing follows the `T`, or if a part other than
/// the last has a fraction.
fn parse_units(text: &str, found: &Captures<'_>) -> Option<Amounts> {
    let parts: Vec<_> =
        UNITS.iter().enumerate().filter_map(|(i, unit)| Some((unit, found.get(i + 2)?.as_str()))).collect();
    let (_, whole) = parts.split_last()?;
    if text.ends_with(['T', 't']) || whole.iter().any(|(_, number)| number.contains(['.', ','])) {
        return None;
    }
    let mut amounts = Amounts::default();
    parts.iter().try_for_each(|(unit, number)| add(&mut amounts, unit, number))?;
    Some(amounts)
}

fn parse_date_form(found: &Captures<'_>) -> Result<Amounts, ExecError> {
    let mut amounts = Amounts::default();
    // The extended and the basic form of the date have different groups in the expression.
    let groups = [(2, 5, "years", 9999.0), (3, 6, "months", 12.0), (4, 7, "days", 31.0)];
    let time = [(8, 8, "hours", 24.0), (9, 9, "minutes", 60.0), (10, 10, "seconds", 60.0)];
    for (extended, basic, unit, max) in groups.into_iter().chain(time) {
        let Some(number) = found.get(extended).or_else(|| found.get(basic)) else { continue };
        let number = number.as_str();
        if number.replace(',', ".").parse::<f64>().is_ok_and(|number| number > max) {
            return Err(invalid(format!("{unit} is out of range: {number}")));
        }
        add(&mut amounts, unit, number)
            .ok_or_else(|| invalid(format!("{unit} is out of range: {number}")))?;
    }
    Ok(amounts)
}

/// Adds a number with its unit. Returns None if the number has too many digits.
fn add(amounts: &mut Amounts, unit: &str, number: &str) -> Option<()> {
    let number = number.replace(',', ".");
    let Some((whole, fraction)) = number.split_once('.') else {
        amounts.add(unit, Amount::Integer(number.parse().ok()?));
        return Some(());
    };
    if unit != "seconds" {
        amounts.add(unit, Amount::Float(number.parse().ok()?));
        return Some(());
    }
    // The decimals of a second are converted to nanoseconds digit by digit, without
    // floats, so they are exact.
    let nanoseconds: i128 = format!("{fraction:0<9}").parse().ok()?;
    amounts.add(unit, Amount::Integer(whole.parse().ok()?));
    amounts
        .add("nanoseconds", Amount::Integer(if whole.starts_with('-') { -nanoseconds } else { nanoseconds }));
    Some(())
}
