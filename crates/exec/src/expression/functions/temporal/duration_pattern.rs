//! The patterns of `format(duration, pattern)` and `duration(text, pattern)`.
//!
//! Months, days and seconds are not converted into each other. Within each of the three, a unit gets the
//! remainder after the pattern's larger units: 90 minutes is `1:30` with the pattern `h:m`, and `90` with
//! `m`.

use samyama_graph::{Duration, Value};

use super::pattern::{PatternToken, tokenize};
use super::{duration, mismatch};
use crate::ExecError;

const LETTERS: &str = "yYuqQMLwWdDhHkKmsSnAN";
const SECOND_NS: i128 = 1_000_000_000;

/// The letters of each unit, whether it counts months (0), days (1) or nanoseconds (2), and its size. Larger units come first.
const UNITS: [(&str, usize, i128); 10] = [
    ("yYu", 0, 12),
    ("qQ", 0, 3),
    ("ML", 0, 1),
    ("wW", 1, 7),
    ("dD", 1, 1),
    ("hHkK", 2, 3600 * SECOND_NS),
    ("m", 2, 60 * SECOND_NS),
    ("s", 2, SECOND_NS),
    ("A", 2, 1_000_000),
    ("N", 2, 1),
];

/// Returns the position of a letter in [`UNITS`]. `S` and `n` have none: they are the fraction of a second.
fn unit_of(letter: char) -> Option<usize> {
    UNITS.iter().position(|(letters, ..)| letters.contains(letter))
}

pub(super) fn format(duration: &Duration, pattern: &str) -> Result<String, ExecError> {
    let tokens = tokenize(pattern, LETTERS)?;
    let total_ns = i128::from(duration.seconds) * SECOND_NS + i128::from(duration.nanoseconds);
    let (mut remaining, mut amounts) =
        ([duration.months.into(), duration.days.into(), total_ns], [0; UNITS.len()]);
    for (at, (letters, group, size)) in UNITS.into_iter().enumerate() {
        if tokens
            .iter()
            .any(|token| matches!(token, PatternToken::Field(letter, _) if letters.contains(*letter)))
        {
            // The fraction is never negative: -1.5 seconds is -2 + 0.5.
            let fraction = if size >= SECOND_NS { i128::from(duration.nanoseconds) } else { 0 };
            amounts[at] = (remaining[group] - fraction) / size;
            remaining[group] -= amounts[at] * size;
        }
    }
    let write = |token| match token {
        PatternToken::Text(text) => text,
        PatternToken::Field(letter, count) => match unit_of(letter) {
            Some(at) => format!("{:0count$}", amounts[at]),
            None => format!("{:09}", duration.nanoseconds).chars().take(count).collect(),
        },
    };
    Ok(tokens.into_iter().map(write).collect())
}

pub(super) fn parse(text: &str, pattern: &str) -> Result<Value, ExecError> {
    let read = read(text, &tokenize(pattern, LETTERS)?).filter(Duration::is_in_range);
    read.map(duration::value).ok_or_else(|| mismatch(text, pattern, "Duration"))
}

fn read(mut text: &str, tokens: &[PatternToken]) -> Option<Duration> {
    let mut totals = [0_i128; 3];
    for (at, token) in tokens.iter().enumerate() {
        let (letter, count) = match token {
            PatternToken::Text(fixed) => {
                text = text.strip_prefix(fixed.as_str())?;
                continue;
            }
            PatternToken::Field(letter, count) => (*letter, *count),
        };
        let unit = unit_of(letter).map(|at| UNITS[at]);
        let sign = usize::from(unit.is_some() && text.starts_with('-'));
        // A number directly followed by another has a fixed width of one digit per pattern letter.
        let digits_max = if matches!(tokens.get(at + 1), Some(PatternToken::Field(..))) { count } else { 19 };
        let digits = text[sign..].bytes().take(digits_max).take_while(u8::is_ascii_digit).count();
        let number: i128 = text[..sign + digits].parse().ok()?;
        match unit {
            Some((_, group, size)) => totals[group] += number * size,
            None => totals[2] += number * 10_i128.pow(9_u32.checked_sub(digits as u32)?),
        }
        text = &text[sign + digits..];
    }
    text.is_empty().then_some(Duration {
        months: totals[0].try_into().ok()?,
        days: totals[1].try_into().ok()?,
        seconds: totals[2].div_euclid(SECOND_NS).try_into().ok()?,
        nanoseconds: totals[2].rem_euclid(SECOND_NS) as i32,
    })
}
