//! `apoc.date.format` and `apoc.date.parse`: convert Unix timestamps using Java patterns such as `yyyy-MM-dd
//! HH:mm:ss`.

use samyama_graph::{Value, Zone};

use super::civil::{
    Civil, NS_PER_SECOND, YEAR_MAX, civil_from_days, day_of_week, day_of_year, days_from_civil, days_in_month,
};
use super::invalid;
use super::parts::{self, TemporalFields};
use super::zone::{ZoneName, abbreviation, instants_of, offset_seconds, offset_text, parse_offset};
use crate::ExecError;
use crate::limits::DATE_PATTERN_BYTES_MAX;

pub(super) const DEFAULT: &str = "yyyy-MM-dd HH:mm:ss";

/// Maximum repetitions of a pattern letter, as in Java. No number has more digits.
const LETTERS_MAX: usize = 19;

pub(super) const MONTHS: [&str; 12] = [
    "January",
    "February",
    "March",
    "April",
    "May",
    "June",
    "July",
    "August",
    "September",
    "October",
    "November",
    "December",
];
pub(super) const DAYS: [&str; 7] =
    ["Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday", "Sunday"];

/// Literal text, or a pattern letter with its repeat count.
pub(super) enum PatternToken {
    Text(String),
    Field(char, usize),
}

/// The pattern letters supported by the APOC functions.
const LETTERS: &str = "yuMLdDHhkKmsSaEzZXxV";

/// Tokenizes a pattern. Fails on any letter not in `letters`.
pub(super) fn tokenize(pattern: &str, letters: &str) -> Result<Vec<PatternToken>, ExecError> {
    if pattern.len() > DATE_PATTERN_BYTES_MAX {
        return Err(invalid(format!("A date pattern is limited to {DATE_PATTERN_BYTES_MAX} bytes")));
    }
    let mut tokens = Vec::new();
    let mut characters = pattern.chars().peekable();
    while let Some(c) = characters.next() {
        if c == '\'' {
            let mut text = String::new();
            // A doubled quote is a literal quote.
            if characters.next_if_eq(&'\'').is_some() {
                text.push('\'');
            } else {
                while let Some(c) =
                    characters.next().filter(|c| *c != '\'' || characters.next_if_eq(c).is_some())
                {
                    text.push(c);
                }
            }
            tokens.push(PatternToken::Text(text));
        } else if c.is_ascii_alphabetic() {
            if !letters.contains(c) {
                return Err(invalid(format!(
                    "invalid pattern `{pattern}`: the letter `{c}` is not supported"
                )));
            }
            let mut count = 1;
            while characters.next_if_eq(&c).is_some() {
                count += 1;
            }
            if count > LETTERS_MAX {
                let message = format!("invalid pattern: `{c}` is repeated more than {LETTERS_MAX} times");
                return Err(invalid(message));
            }
            tokens.push(PatternToken::Field(c, count));
        } else if "[]{}#".contains(c) && letters != LETTERS {
            return Err(invalid(format!("invalid pattern `{pattern}`: `{c}` must be quoted")));
        } else {
            tokens.push(PatternToken::Text(c.to_string()));
        }
    }
    Ok(tokens)
}

/// Returns the length of an APOC time unit in milliseconds.
pub(super) fn unit_ms(unit: &str) -> Result<i64, ExecError> {
    Ok(match unit.to_lowercase().as_str() {
        "ms" | "milli" | "millis" | "milliseconds" => 1,
        "s" | "second" | "seconds" => 1_000,
        "m" | "minute" | "minutes" => 60_000,
        "h" | "hour" | "hours" => 3_600_000,
        "d" | "day" | "days" => 86_400_000,
        _ => return Err(invalid(format!("invalid unit `{unit}`; expected ms, s, m, h or d"))),
    })
}

/// Returns the full name, or its first three letters if the pattern has at most three.
pub(super) fn abbreviate(name: &str, count: usize) -> &str {
    if count > 3 { name } else { &name[..3] }
}

/// Returns an offset from UTC in the form for a letter: `+0100`, `+01` or `+01:00`. With the letter `X`, an
/// offset of zero is written as `Z`.
pub(super) fn offset(letter: char, count: usize, seconds: i32) -> String {
    if letter == 'X' && seconds == 0 {
        return "Z".to_owned();
    }
    let text = if seconds == 0 { "+00:00".to_owned() } else { offset_text(seconds) };
    match (letter, count) {
        ('X' | 'x', 1) => text[..3].to_owned(),
        ('X' | 'x', 2) | ('Z', 1..=3) => text.replace(':', ""),
        _ => text,
    }
}

/// Writes an instant, given in milliseconds since 1970.
///
/// # Errors
/// The pattern contains an unknown letter, or the instant is out of range.
pub(crate) fn format(ms: i64, pattern: &str, zone: &ZoneName) -> Result<String, ExecError> {
    check_gregorian(ms)?;
    let value = parts::at_instant(ms.div_euclid(1_000), ms.rem_euclid(1_000) as u32 * 1_000_000, zone)?;
    write(&value, pattern, true)
}

/// Writes a date, a time, or both.
///
/// # Errors
/// The pattern contains an unknown letter or refers to a field that the value lacks.
pub(super) fn format_value(value: &Value, pattern: &str) -> Result<String, ExecError> {
    write(value, pattern, false)
}

/// `apoc.date.*` follows Java's older `SimpleDateFormat`, where `u` is the day of the week rather than the
/// year, and `S` is milliseconds rather than a fraction.
fn write(value: &Value, pattern: &str, is_simple_date_format: bool) -> Result<String, ExecError> {
    let fields = TemporalFields::from_value(value).unwrap_or_default();
    let mut text = String::new();
    for token in tokenize(pattern, LETTERS)? {
        let (letter, count) = match token {
            PatternToken::Text(fixed) => {
                text.push_str(&fixed);
                continue;
            }
            PatternToken::Field(letter, count) => (letter, count),
        };
        let written = match letter {
            'u' if is_simple_date_format => fields.days.map(|days| format!("{:0count$}", day_of_week(days))),
            'S' if is_simple_date_format => {
                fields.nanoseconds.map(|ns| format!("{:0count$}", ns % NS_PER_SECOND / 1_000_000))
            }
            'z' if fields.zone.is_some() => Some(zone_name(&fields, count, is_simple_date_format)?),
            'z' | 'Z' | 'X' | 'x' | 'V' => fields.zone.as_ref().map(|zone| zone_field(letter, count, zone)),
            'H' | 'h' | 'k' | 'K' | 'm' | 's' | 'S' | 'a' => {
                fields.nanoseconds.map(|ns| time_field(letter, count, ns))
            }
            _ => fields.days.map(|days| date_field(letter, count, days)),
        };
        let missing_field = || {
            invalid(format!("a {} has no field for `{letter}` in the pattern `{pattern}`", value.type_name()))
        };
        text.push_str(&written.ok_or_else(missing_field)?);
    }
    Ok(text)
}

pub(super) fn date_field(letter: char, count: usize, days: i64) -> String {
    let Civil { year, month, day } = civil_from_days(days);
    let number = match letter {
        'y' | 'u' if count == 2 => year.rem_euclid(100),
        'y' | 'u' => year,
        'M' | 'L' if count < 3 => month,
        'M' | 'L' => return abbreviate(MONTHS[(month - 1) as usize], count).to_owned(),
        'E' => return abbreviate(DAYS[(day_of_week(days) - 1) as usize], count).to_owned(),
        'D' => day_of_year(days),
        _ => day,
    };
    format!("{number:0count$}")
}

pub(super) fn time_field(letter: char, count: usize, nanoseconds: u64) -> String {
    let second = nanoseconds / NS_PER_SECOND;
    let hour = second / 3600;
    let number = match letter {
        'H' => hour,
        'k' => (hour + 23) % 24 + 1,
        'K' => hour % 12,
        'h' => (hour + 11) % 12 + 1,
        'm' => second / 60 % 60,
        's' => second % 60,
        'S' => return format!("{:09}000", nanoseconds % NS_PER_SECOND).chars().take(count).collect(),
        _ => return (if hour < 12 { "AM" } else { "PM" }).to_owned(),
    };
    format!("{number:0count$}")
}

fn zone_field(letter: char, count: usize, zone: &Zone) -> String {
    match (letter, zone) {
        ('Z' | 'X' | 'x', _) => offset(letter, count, offset_seconds(zone)),
        (_, Zone::Named { name, .. }) => name.to_string(),
        (_, Zone::Offset(seconds)) => offset_text(*seconds),
    }
}

/// Writes the letter `z`.
fn zone_name(
    fields: &TemporalFields,
    count: usize,
    is_simple_date_format: bool,
) -> Result<String, ExecError> {
    let name = match &fields.zone {
        Some(Zone::Offset(seconds)) if !is_simple_date_format => Some(offset_text(*seconds)),
        Some(Zone::Offset(0)) if count < 4 => Some("UTC".to_owned()),
        Some(Zone::Named { name, .. }) if count < 4 => abbreviation(name, fields.instant()?),
        _ => None,
    };
    name.ok_or_else(|| {
        invalid("the letter `z` supports only common abbreviations of time zones: use `Z` for the offset")
    })
}

/// APOC switches to the Julian calendar before 1582-10-15, which is not implemented.
fn check_gregorian(ms: i64) -> Result<i64, ExecError> {
    const GREGORIAN_START_MS: i64 = -12_219_292_800_000;
    if ms < GREGORIAN_START_MS {
        return Err(invalid(
            "apoc.date does not support dates before 1582-10-15: use datetime() and format()",
        ));
    }
    Ok(ms)
}

struct ParsedFields {
    civil: Civil,
    hour: i64,
    minute: i64,
    second: i64,
    ms: i64,
    /// The day is the day of the year, not of the month.
    is_day_of_year: bool,
    has_two_digit_year: bool,
    has_24_hour_clock: bool,
    is_afternoon: bool,
    offset: Option<i32>,
}

/// Parses a leading number of at most `width` digits. Returns it and the remaining input.
fn number(text: &str, width: usize) -> Option<(i64, &str)> {
    let digits = text.bytes().take(width).take_while(u8::is_ascii_digit).count();
    Some((text[..digits].parse().ok()?, &text[digits..]))
}

/// Parses a leading full or three-letter name. Returns its 1-based index in `names` and the remaining input.
fn parse_name<'t>(text: &'t str, names: &[&str]) -> Option<(i64, &'t str)> {
    let has_prefix =
        |name: &str| text.get(..name.len()).is_some_and(|start| start.eq_ignore_ascii_case(name));
    names.iter().enumerate().find_map(|(position, name)| {
        let length = if has_prefix(name) { name.len() } else { 3 };
        has_prefix(&name[..length]).then(|| (position as i64 + 1, &text[length..]))
    })
}

/// Parses a leading UTC offset.
fn offset_of(text: &str) -> Option<(i32, &str)> {
    let text = text.strip_prefix("GMT").filter(|rest| rest.starts_with(['+', '-'])).unwrap_or(text);
    if let Some(rest) =
        text.strip_prefix('Z').or_else(|| text.strip_prefix("UTC")).or_else(|| text.strip_prefix("GMT"))
    {
        return Some((0, rest));
    }
    let length = text.bytes().take_while(|byte| matches!(byte, b'+' | b'-' | b':' | b'0'..=b'9')).count();
    (length > 1).then(|| parse_offset(&text[..length])).flatten().map(|offset| (offset, &text[length..]))
}

impl ParsedFields {
    /// Parses one field and returns the remaining input. If `is_fixed_width`, another field follows directly, so a
    /// number takes one digit per pattern letter.
    fn take<'t>(
        &mut self,
        (letter, count): (char, usize),
        is_fixed_width: bool,
        text: &'t str,
    ) -> Option<&'t str> {
        let width = if is_fixed_width { count } else { 18 };
        if letter == 'E' {
            return parse_name(text, &DAYS).map(|(_, rest)| rest);
        }
        if matches!(letter, 'M' | 'L') && count > 2 {
            let (month, rest) = parse_name(text, &MONTHS)?;
            self.civil.month = month;
            return Some(rest);
        }
        if letter == 'a' {
            let (half, rest) = text.split_at_checked(2)?;
            self.is_afternoon = half.eq_ignore_ascii_case("pm");
            return (self.is_afternoon || half.eq_ignore_ascii_case("am")).then_some(rest);
        }
        if "ZXxzV".contains(letter) {
            let (offset, rest) = offset_of(text)?;
            self.offset = Some(offset);
            return Some(rest);
        }
        let (value, rest) = number(text, width)?;
        match letter {
            'y' => {
                self.civil.year = value;
                self.has_two_digit_year = count <= 2 && text.len() - rest.len() == 2;
            }
            'u' => {}
            'M' | 'L' => self.civil.month = value,
            'd' => self.civil.day = value,
            'D' => {
                self.civil = Civil { year: self.civil.year, month: 1, day: value };
                self.is_day_of_year = true;
            }
            'H' | 'K' | 'h' | 'k' => {
                self.hour = if matches!((letter, value), ('h', 12) | ('k', 24)) { 0 } else { value };
                self.has_24_hour_clock = matches!(letter, 'H' | 'k');
            }
            'm' => self.minute = value,
            's' => self.second = value,
            _ => self.ms = value,
        }
        Some(rest)
    }

    /// Returns whether the date and the time are valid.
    fn is_valid(&self) -> bool {
        let Civil { year, month, day } = self.civil;
        year <= YEAR_MAX
            && (1..=12).contains(&month)
            && (1..=if self.is_day_of_year { 366 } else { days_in_month(year, month) }).contains(&day)
            && self.hour < 24
            && self.minute < 60
            && self.second < 60
    }

    /// Moves a two-digit year into the century that began 80 years ago.
    fn choose_century(&mut self, now_ms: i64) {
        let (today, second) =
            (civil_from_days(now_ms.div_euclid(86_400_000)), now_ms.rem_euclid(86_400_000) / 1_000);
        let first_year = today.year - 80;
        self.civil.year = first_year + (self.civil.year - first_year).rem_euclid(100);
        let Civil { year, month, day } = self.civil;
        let (hour, minute) = (second / 3600, second / 60 % 60);
        if (year, month, day, self.hour, self.minute) < (first_year, today.month, today.day, hour, minute) {
            self.civil.year += 100;
        }
    }
}

/// Parses a string to Unix milliseconds, ignoring trailing input.
///
/// # Errors
/// The text does not match the pattern.
pub(crate) fn parse(text: &str, pattern: &str, zone: &ZoneName, now_ms: i64) -> Result<i64, ExecError> {
    let error = || invalid(format!("Unparseable date: \"{text}\" does not match `{pattern}`"));
    let civil = Civil { year: 1970, month: 1, day: 1 };
    let mut parsed = ParsedFields {
        civil,
        hour: 0,
        minute: 0,
        second: 0,
        ms: 0,
        is_day_of_year: false,
        has_two_digit_year: false,
        has_24_hour_clock: false,
        is_afternoon: false,
        offset: None,
    };
    let (tokens, mut rest) = (tokenize(pattern, LETTERS)?, text);
    for (position, token) in tokens.iter().enumerate() {
        rest = match token {
            PatternToken::Text(fixed) => rest.strip_prefix(fixed.as_str()),
            PatternToken::Field(letter, count) => {
                let is_fixed_width = matches!(tokens.get(position + 1), Some(PatternToken::Field(..)));
                parsed.take((*letter, *count), is_fixed_width, rest)
            }
        }
        .ok_or_else(error)?;
    }
    if parsed.is_afternoon && !parsed.has_24_hour_clock {
        parsed.hour += 12;
    }
    if parsed.has_two_digit_year {
        parsed.choose_century(now_ms);
    }
    if !parsed.is_valid() {
        return Err(error());
    }
    let second = parsed.hour * 3600 + parsed.minute * 60 + parsed.second;
    let zone = parsed.offset.map_or_else(|| zone.clone(), ZoneName::Offset);
    let first = Civil { day: 1, ..parsed.civil };
    let [_, instant] = instants_of(&zone, days_from_civil(first) + parsed.civil.day - 1, second)?;
    instant
        .checked_mul(1_000)
        .and_then(|ms| ms.checked_add(parsed.ms))
        .ok_or_else(error)
        .and_then(check_gregorian)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn format_and_parse_round_trip() {
        let utc = ZoneName::Offset(0);
        let at = 1_577_934_245_123;
        for (pattern, text) in [
            ("yyyy-MM-dd'T'HH:mm:ss.SSS'Z'", "2020-01-02T03:04:05.123Z"),
            ("yyyyMMddHHmmssSSS", "20200102030405123"),
            ("EEE, d MMM yyyy h:mm:ss.SSS a Z", "Thu, 2 Jan 2020 3:04:05.123 AM +0000"),
            ("EEEE MMMM d yy HH:mm:ss.SSS xxx", "Thursday January 2 20 03:04:05.123 +00:00"),
        ] {
            assert_eq!(format(at, pattern, &utc).unwrap(), text);
            assert_eq!(parse(text, pattern, &utc, at).unwrap(), at, "{pattern}");
        }
    }

    #[test]
    fn mismatched_input_is_rejected() {
        let utc = ZoneName::Offset(0);
        for text in ["nope", "2020-13-01 00:00:00", "2020-01-02", "2020-02-30 00:00:00", "é"] {
            assert!(parse(text, DEFAULT, &utc, 0).is_err(), "{text}");
        }
        for year in ["999999999", "1577934245123"] {
            assert!(
                parse(year, "yyyy", &utc, 0).is_err(),
                "the milliseconds of year {year} are not an integer"
            );
        }
        assert!(format(0, "foo", &utc).is_err());
    }
}
