//! The patterns of `format(value, pattern)` and of calls such as `date(text, pattern)`. They follow Java's
//! `DateTimeFormatter` in English. Locale-dependent fields, such as the week number, are rejected.

use std::collections::BTreeMap;

use samyama_graph::{Value, Zone};

use super::civil::{
    Civil, NS_PER_SECOND, YEAR_MAX, civil_from_days, day_of_week, days_from_civil, days_in_month,
    days_in_year, quarter_of,
};
use super::parts::{TemporalFields, TemporalKind, assemble};
use super::pattern::{DAYS, MONTHS, PatternToken, abbreviate, date_field, offset, time_field, tokenize};
use super::zone::{self, ZoneName, offset_seconds, offset_text, parse_offset};
use super::{invalid, mismatch};
use crate::ExecError;
use crate::expression::Context;

const LETTERS: &str = "yuQqMLdDEaHhkKmsSnNAVXxZ";

/// Tokenizes a pattern, rejecting unsupported letter counts.
fn tokens(pattern: &str) -> Result<Vec<PatternToken>, ExecError> {
    let tokens = tokenize(pattern, LETTERS)?;
    for token in &tokens {
        let PatternToken::Field(letter, count) = *token else { continue };
        let is_supported = match letter {
            'y' | 'u' | 'n' | 'N' | 'A' => true,
            'S' => count <= 9,
            'M' | 'L' | 'E' => count <= 4,
            'D' | 'X' | 'x' | 'Z' => count <= 3,
            'V' => count == 2,
            'a' => count == 1,
            _ => count <= 2,
        };
        if !is_supported {
            return Err(invalid(format!(
                "`{}` is not supported in a pattern",
                letter.to_string().repeat(count)
            )));
        }
    }
    Ok(tokens)
}

/// Writes a date, a time, or both.
pub(super) fn format(value: &Value, pattern: &str) -> Result<String, ExecError> {
    let fields = TemporalFields::from_value(value).unwrap_or_default();
    let write = |token| match token {
        PatternToken::Text(text) => Ok(text),
        PatternToken::Field(letter, count) => field(&fields, letter, count).ok_or_else(|| {
            invalid(format!("a {} has no field for `{letter}` in the pattern `{pattern}`", value.type_name()))
        }),
    };
    tokens(pattern)?.into_iter().map(write).collect()
}

fn field(fields: &TemporalFields, letter: char, count: usize) -> Option<String> {
    Some(match letter {
        'y' | 'u' => {
            let year = civil_from_days(fields.days?).year;
            let year = if letter == 'y' && year < 1 { 1 - year } else { year };
            match (count, year.abs()) {
                (2, digits) => format!("{:02}", digits % 100),
                (_, digits) if year < 0 => format!("-{digits:0count$}"),
                (4.., digits) if digits.to_string().len() > count => format!("+{digits}"),
                (_, digits) => format!("{digits:0count$}"),
            }
        }
        'Q' | 'q' => format!("{:0count$}", quarter_of(civil_from_days(fields.days?).month)),
        'M' | 'L' | 'd' | 'D' | 'E' => date_field(letter, count, fields.days?),
        'n' => format!("{:0count$}", fields.nanoseconds? % NS_PER_SECOND),
        'N' => format!("{:0count$}", fields.nanoseconds?),
        'A' => format!("{:0count$}", fields.nanoseconds? / 1_000_000),
        'V' => match fields.days.and(fields.zone.as_ref())? {
            Zone::Named { name, .. } => name.to_string(),
            Zone::Offset(seconds) => offset_text(*seconds),
        },
        'X' | 'x' | 'Z' => {
            let seconds = offset_seconds(fields.zone.as_ref()?) / 60 * 60;
            offset(letter, if seconds % 3600 == 0 { count } else { count.max(2) }, seconds)
        }
        _ => time_field(letter, count, fields.nanoseconds?),
    })
}

/// Parsed fields, keyed by pattern letter.
#[derive(Default)]
struct ParsedFields {
    numbers: BTreeMap<char, i64>,
    zone: Option<ZoneName>,
}

/// Parses a value. The entire input must match the pattern.
pub(super) fn parse(
    kind: TemporalKind,
    text: &str,
    pattern: &str,
    context: &Context<'_>,
) -> Result<Value, ExecError> {
    let invalid = || mismatch(text, pattern, kind.name());
    let parsed = ParsedFields::parse(text, &tokens(pattern)?).ok_or_else(invalid)?;
    let today = (context.clock_and_seed.statement_ns / 1_000_000_000 / 86_400) as i64;
    let (days, nanoseconds) = (parsed.days().ok_or_else(invalid)?, parsed.nanoseconds().ok_or_else(invalid)?);
    let days = days.or((!kind.has_date()).then_some(today)).ok_or_else(invalid)?;
    let nanoseconds = nanoseconds.or(kind.has_date().then_some(0)).ok_or_else(invalid)?;
    let offset = parsed.numbers.get(&'X').map(|seconds| ZoneName::Offset(*seconds as i32));
    match (offset, parsed.zone) {
        // The offset identifies the instant, even during a DST overlap.
        (Some(offset), Some(zone)) if kind == TemporalKind::DateTime => {
            let at_offset =
                TemporalFields::from_value(&assemble(kind, days, nanoseconds, &offset)?).unwrap_or_default();
            super::parts::at_instant(at_offset.instant()?, (nanoseconds % NS_PER_SECOND) as u32, &zone)
        }
        (offset, zone) => assemble(kind, days, nanoseconds, &offset.or(zone).unwrap_or(ZoneName::Offset(0))),
    }
}

/// Returns a field's minimum and maximum digit counts, or None if it is not numeric.
fn digits(token: &PatternToken) -> Option<(usize, usize)> {
    let PatternToken::Field(letter, count) = *token else { return None };
    match (letter, count) {
        ('E' | 'a' | 'V' | 'X' | 'x' | 'Z', _) | ('M' | 'L', 3..) => None,
        ('y' | 'u', 2 | 4..) | ('S', _) => Some((count, count)),
        ('y' | 'u' | 'n' | 'N' | 'A', _) | (_, 1) => Some((count, count.max(18))),
        ('D', _) => Some((count, 3)),
        _ => Some((count, count)),
    }
}

impl ParsedFields {
    fn parse(mut text: &str, tokens: &[PatternToken]) -> Option<Self> {
        let mut parsed = Self::default();
        for (at, token) in tokens.iter().enumerate() {
            text = match (token, digits(token)) {
                (PatternToken::Text(fixed), _) => text.strip_prefix(fixed.as_str())?,
                (&PatternToken::Field(letter, count), None) => parsed.take_word(letter, count, text)?,
                (&PatternToken::Field(letter, count), Some((min, max))) => {
                    // Reserve digits for adjacent numeric fields.
                    let reserved: usize = tokens[at + 1..].iter().map_while(digits).map(|(min, _)| min).sum();
                    let available = text.bytes().take(max + reserved).take_while(u8::is_ascii_digit).count();
                    let length = available.checked_sub(reserved).filter(|length| *length >= min)?;
                    parsed.set_number(letter, count, text[..length].parse().ok()?)?;
                    &text[length..]
                }
            };
        }
        text.is_empty().then_some(parsed)
    }

    /// Returns None if the field already has a different value.
    fn set_field(&mut self, letter: char, number: i64) -> Option<()> {
        (*self.numbers.entry(letter).or_insert(number) == number).then_some(())
    }

    fn set_number(&mut self, letter: char, count: usize, number: i64) -> Option<()> {
        let within = |low, high| (low..=high).contains(&number).then_some(number);
        match letter {
            'y' | 'u' if count == 2 => self.set_field('u', 2000 + number),
            'y' | 'u' => self.set_field('u', within(i64::from(letter == 'y'), YEAR_MAX)?),
            'M' | 'L' => self.set_field('M', within(1, 12)?),
            'Q' | 'q' => self.set_field('Q', within(1, 4)?),
            'd' => self.set_field('d', within(1, 31)?),
            'H' => self.set_field('H', within(0, 23)?),
            'k' => self.set_field('H', within(1, 24)? % 24),
            'K' => self.set_field('K', within(0, 11)?),
            'h' => self.set_field('K', within(1, 12)? % 12),
            'm' | 's' => self.set_field(letter, within(0, 59)?),
            'S' => self.set_field('n', number * 10_i64.pow(9 - count as u32)),
            'n' => self.set_field('n', within(0, 999_999_999)?),
            'A' => self.set_field('N', within(0, 86_399_999)? * 1_000_000),
            'N' => self.set_field('N', within(0, 86_399_999_999_999)?),
            _ => self.set_field(letter, number),
        }
    }

    /// Reads a name, an offset or a zone, and returns the rest of the text.
    fn take_word<'t>(&mut self, letter: char, count: usize, text: &'t str) -> Option<&'t str> {
        let (letter, names): (char, Vec<&str>) = match letter {
            'M' | 'L' => ('M', MONTHS.iter().map(|name| abbreviate(name, count)).collect()),
            'E' => ('E', DAYS.iter().map(|name| abbreviate(name, count)).collect()),
            'a' => ('a', vec!["AM", "PM"]),
            'V' => {
                let is_zone_char = |c: char| c.is_ascii_alphanumeric() || "/_+-:".contains(c);
                let (name, rest) = text.split_at(text.find(|c| !is_zone_char(c)).unwrap_or(text.len()));
                self.zone = Some(zone::parse(name).ok()?);
                return Some(rest);
            }
            _ => return self.take_offset(letter, count, text),
        };
        let (number, name) = (1..).zip(names).find(|(_, name)| text.starts_with(name))?;
        self.set_field(letter, number)?;
        Some(&text[name.len()..])
    }

    fn take_offset<'t>(&mut self, letter: char, count: usize, text: &'t str) -> Option<&'t str> {
        if let ('X', Some(rest)) = (letter, text.strip_prefix('Z')) {
            return self.set_field('X', 0).map(|()| rest);
        }
        let lengths: &[usize] = match (letter, count) {
            ('X' | 'x', 1) => &[5, 3],
            ('X' | 'x', 3) => &[6],
            _ => &[5],
        };
        let offset = |length: &usize| Some((parse_offset(text.get(..*length)?)?, &text[*length..]));
        let (seconds, rest) = lengths.iter().filter(|_| text.starts_with(['+', '-'])).find_map(offset)?;
        self.set_field('X', seconds.into()).map(|()| rest)
    }

    fn get(&self, letter: char) -> Option<i64> {
        self.numbers.get(&letter).copied()
    }

    /// Returns the date if it is complete. The outer None means that its fields conflict.
    fn days(&self) -> Option<Option<i64>> {
        let days = match (self.get('u'), self.get('M'), self.get('d'), self.get('D')) {
            (Some(year), _, _, Some(day)) => {
                let first = days_from_civil(Civil { year, month: 1, day: 1 });
                let days = (1..=days_in_year(year)).contains(&day).then(|| first + day - 1)?;
                self.get('d').is_none_or(|day| day == civil_from_days(days).day).then_some(days)?
            }
            // As in Java, the 30th of February is the last day of that month.
            (Some(year), Some(month), Some(day), None) => {
                days_from_civil(Civil { year, month, day: day.min(days_in_month(year, month)) })
            }
            _ => return Some(None),
        };
        let month = civil_from_days(days).month;
        let implied = [('M', month), ('Q', quarter_of(month)), ('E', day_of_week(days))];
        implied
            .iter()
            .all(|(letter, expected)| self.get(*letter).is_none_or(|parsed| parsed == *expected))
            .then_some(Some(days))
    }

    /// Returns the time of day, if the text has one. The outer None means that it is incomplete or contradicts itself.
    fn nanoseconds(&self) -> Option<Option<u64>> {
        let half_day_hour = self.get('K').zip(self.get('a')).map(|(hour, half)| hour + 12 * (half - 1));
        let has_any = |letters: &str| letters.chars().any(|letter| self.get(letter).is_some());
        let Some(hour) = self.get('H').or(half_day_hour) else {
            return (!has_any("Kamsn")).then(|| self.get('N').map(i64::cast_unsigned));
        };
        let [minute, second, fraction] = ['m', 's', 'n'].map(|letter| self.get(letter).unwrap_or(0));
        let nanoseconds = ((hour * 60 + minute) * 60 + second) * 1_000_000_000 + fraction;
        let implied = [('K', hour % 12), ('a', hour / 12 + 1), ('N', nanoseconds)];
        let is_consistent = implied
            .iter()
            .all(|(letter, expected)| self.get(*letter).is_none_or(|parsed| parsed == *expected));
        let has_gap = (!has_any("m") && has_any("sn")) || (!has_any("s") && has_any("n"));
        (is_consistent && !has_gap).then_some(Some(nanoseconds.cast_unsigned()))
    }
}
