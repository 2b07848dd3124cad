//! Parser entry points for `tools/fuzz`. Each may reject its input but must not panic or overflow the stack.

use samyama_graph::Value;

use crate::expression::Memory;
use crate::expression::functions::temporal::{pattern, zone};
use crate::expression::functions::{json, parse_temporal, to_text};
use crate::expression::pattern::{MatchMode, compile};
use crate::expression::pattern_subject::Subject;
use crate::operators::csv;

/// The first line is the pattern, and the rest is matched against it.
pub fn regular_expression(text: &str) {
    let (pattern, subject) = text.split_once('\n').unwrap_or((text, ""));
    if let Ok(subject) = Subject::new(subject, pattern, &Memory::new(usize::MAX))
        && let Ok(compiled) = compile(pattern, MatchMode::Whole, subject.ending)
    {
        compiled.regex.is_match(&subject.bytes);
    }
}

/// The lines are a pattern, a time zone and an input string, which is parsed with the pattern and as each
/// temporal type.
pub fn date_pattern(text: &str) {
    let mut lines = text.splitn(3, '\n');
    let [format, zone_name, text] = std::array::from_fn(|_| lines.next().unwrap_or_default());
    let zone = zone::parse(zone_name).unwrap_or(zone::ZoneName::Offset(0));
    let instant_ms = pattern::parse(text, format, &zone, 0).ok().or_else(|| text.parse().ok());
    drop(pattern::format(instant_ms.unwrap_or(0), format, &zone));
    for type_name in ["date", "localtime", "time", "localdatetime", "datetime", "duration"] {
        drop(parse_temporal(type_name, text, None).map(|value| to_text(&value)));
    }
}

pub fn json(text: &str) {
    drop(json::parse("fuzz", &Value::from(text), |_| true));
}

pub fn csv(bytes: &[u8]) {
    if let Ok(mut reader) = csv::Reader::new(Box::new(std::io::Cursor::new(bytes.to_vec())), b',') {
        while let Ok(Some(_)) = reader.record() {}
    }
}
