//! `apoc.number.format`, `parseInt` and `parseFloat`, with the patterns of Java's `DecimalFormat`.

use samyama_graph::Value;

use super::{Function, lenient, string_argument};
use crate::ExecError;

const PATTERN_BYTES_MAX: usize = 256;
const DEFAULT_PATTERN: &str = "#,##0.###";

pub(super) static FUNCTIONS: &[Function] = &[
    lenient("apoc.number.format", 1..=3, |a, _| {
        let pattern = NumberPattern::from_arguments("apoc.number.format", a)?;
        Ok(match a[0] {
            Value::Integer(number) => {
                let digits = (u128::from(number.unsigned_abs()) * u128::from(pattern.factor)).to_string();
                pattern.format(number < 0, &digits).into()
            }
            Value::Float(number) if number.is_nan() => "NaN".into(),
            Value::Float(number) => {
                let digits = round(number.abs() * f64::from(pattern.factor), pattern.fraction_digits_max);
                pattern.format(number.is_sign_negative(), &digits).into()
            }
            _ => Value::Null,
        })
    }),
    lenient("apoc.number.parseint", 1..=3, |a, _| {
        Ok(match parse("apoc.number.parseInt", a)? {
            Value::Float(number) => Value::Integer(number as i64),
            other => other,
        })
    }),
    lenient("apoc.number.parsefloat", 1..=3, |a, _| {
        Ok(match parse("apoc.number.parseFloat", a)? {
            Value::Integer(number) => Value::Float(number as f64),
            other => other,
        })
    }),
];

/// A pattern such as `$#,##0.00;(#)`, with locale-specific separators.
struct NumberPattern {
    /// The prefix and the suffix of positive numbers, and of negative ones.
    affixes: [(String, String); 2],
    integer_digits_min: usize,
    fraction_digits_min: usize,
    fraction_digits_max: usize,
    /// The number of digits between two separators, or 0.
    group_digits: usize,
    /// 100 for a percentage, and otherwise 1.
    factor: u8,
    group_separator: char,
    decimal_separator: char,
}

impl NumberPattern {
    /// Reads the second and third argument of a function.
    fn from_arguments(function: &str, arguments: &[Value]) -> Result<Self, ExecError> {
        let text = |index: usize| match arguments.get(index) {
            None | Some(Value::Null) => Ok(""),
            Some(value) => string_argument(function, value),
        };
        let reject = |reason: &str| ExecError::call_failed("function", function, reason);
        let separators = match text(2)? {
            "" | "en" | "ja" | "ko" | "zh" => (',', '.'),
            "da" | "de" | "es" | "it" | "nl" | "pt" | "tr" => ('.', ','),
            "fr" => ('\u{202F}', ','),
            _ => {
                return Err(reject(
                    "supported languages are da, de, en, es, fr, it, ja, ko, nl, pt, tr and zh",
                ));
            }
        };
        let pattern = Some(text(1)?).filter(|text| !text.is_empty()).unwrap_or(DEFAULT_PATTERN);
        Self::parse(pattern, separators).ok_or_else(|| {
            reject(
                "expected a pattern such as `$#,##0.0#%` or `#.00;(#)`; exponents, quotes, ‰ and ¤ are not \
                 supported",
            )
        })
    }

    fn parse(text: &str, (group_separator, decimal_separator): (char, char)) -> Option<Self> {
        if text.len() > PATTERN_BYTES_MAX || text.contains(['\'', '‰', '¤']) {
            return None;
        }
        let (positive, negative) =
            text.split_once(';').map_or((text, None), |(left, right)| (left, Some(right)));
        let (prefix, digits, suffix) = split_pattern(positive)?;
        let negative = match negative.map(split_pattern) {
            Some(None) => return None,
            Some(Some((before, _, after))) if (before, after) != (prefix, suffix) => {
                (before.into(), after.into())
            }
            _ => (format!("-{prefix}"), suffix.into()),
        };
        let (integer, fraction) = digits.split_once('.').unwrap_or((digits, ""));
        let is_ordered = integer.trim_start_matches(['#', ',']).trim_start_matches(['0', ',']).is_empty()
            && fraction.trim_start_matches('0').trim_start_matches('#').is_empty();
        if !is_ordered || digits.ends_with([',', '.']) || integer.ends_with(',') {
            return None;
        }
        // Java reads `#.##` as `0.##`, and `.##` as `.0#`.
        let implied = usize::from(!digits.contains('0') && digits.contains('.'));
        Some(Self {
            affixes: [(prefix.into(), suffix.into()), negative],
            integer_digits_min: integer.matches('0').count() + implied.min(integer.len()),
            fraction_digits_min: fraction.matches('0').count() + implied.saturating_sub(integer.len()),
            fraction_digits_max: fraction.len(),
            group_digits: integer.rsplit_once(',').map_or(0, |(_, last)| last.len()),
            factor: if positive.contains('%') { 100 } else { 1 },
            group_separator,
            decimal_separator,
        })
    }

    /// Writes a number that is given as its rounded digits with a decimal point, or as `inf`.
    fn format(&self, is_negative: bool, digits: &str) -> String {
        let (prefix, suffix) = &self.affixes[usize::from(is_negative)];
        if digits == "inf" {
            return format!("{prefix}∞{suffix}");
        }
        let (integer, fraction) = digits.split_once('.').unwrap_or((digits, ""));
        let fraction = format!("{:0<1$}", fraction.trim_end_matches('0'), self.fraction_digits_min);
        let width = self.integer_digits_min.max(fraction.is_empty().into());
        let integer = format!("{:0>width$}", integer.trim_start_matches('0'));
        let mut out = prefix.clone();
        for (index, digit) in integer.char_indices() {
            if index > 0 && (integer.len() - index).checked_rem(self.group_digits) == Some(0) {
                out.push(self.group_separator);
            }
            out.push(digit);
        }
        out.extend((!fraction.is_empty()).then_some(self.decimal_separator));
        out + &fraction + suffix
    }

    /// Parses the number at the start of a string. As in Java, trailing input is ignored.
    fn read(&self, text: &str, is_negative: bool) -> Option<Value> {
        let (prefix, suffix) = &self.affixes[usize::from(is_negative)];
        let mut rest = text.strip_prefix(prefix)?;
        let mut number = String::from(if is_negative { "-" } else { "" });
        let mut has_point = false;
        while let Some(next) = rest.chars().next() {
            match next {
                '0'..='9' => number.push(next),
                _ if has_point => break,
                _ if next == self.decimal_separator => {
                    has_point = true;
                    number.push('.');
                }
                _ if next == self.group_separator && self.group_digits > 0 => {}
                _ => break,
            }
            rest = &rest[next.len_utf8()..];
        }
        if let Some(unsigned) = rest.strip_prefix("E-").or_else(|| rest.strip_prefix('E')) {
            let after = unsigned.trim_start_matches(|next: char| next.is_ascii_digit());
            if after.len() < unsigned.len() {
                number.push_str(&rest[..rest.len() - after.len()]);
                rest = after;
            }
        }
        rest.strip_prefix(suffix)?;
        let whole = if has_point { number.trim_end_matches('0').trim_end_matches('.') } else { &number };
        match whole.parse() {
            Ok(integer) if self.factor == 1 => Some(Value::Integer(integer)),
            _ => Some(Value::Float(number.parse::<f64>().ok()? / f64::from(self.factor))),
        }
    }
}

/// Splits a pattern into its prefix, its digits and its suffix.
fn split_pattern(pattern: &str) -> Option<(&str, &str, &str)> {
    const DIGITS: [char; 4] = ['#', '0', ',', '.'];
    let (prefix, rest) = pattern.split_at(pattern.find(DIGITS)?);
    let suffix = rest.trim_start_matches(DIGITS);
    let is_plain = !suffix.contains(DIGITS) && !suffix.contains(';') && !suffix.starts_with('E');
    is_plain.then(|| (prefix, &rest[..rest.len() - suffix.len()], suffix))
}

/// Returns the shortest decimal form if it has few enough digits, and otherwise rounds half to even.
fn round(number: f64, digits: usize) -> String {
    let shortest = number.to_string();
    let is_long = shortest.split_once('.').is_some_and(|(_, fraction)| fraction.len() > digits);
    if is_long { format!("{number:.digits$}") } else { shortest }
}

fn parse(function: &str, arguments: &[Value]) -> Result<Value, ExecError> {
    let pattern = NumberPattern::from_arguments(function, arguments)?;
    if arguments[0].is_null() {
        return Ok(Value::Null);
    }
    let text = string_argument(function, &arguments[0])?;
    // If both forms match, the one with the longer affixes wins.
    let [positive, negative] = pattern.affixes.each_ref().map(|(prefix, suffix)| prefix.len() + suffix.len());
    let first = negative > positive;
    Ok(pattern.read(text, first).or_else(|| pattern.read(text, !first)).unwrap_or_default())
}
