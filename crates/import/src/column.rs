//! Reads values from the buffers of an Arrow array.

use std::ops::Range;
use std::sync::Arc;

use samyama_graph::{Date, DateTime, Duration, LocalDateTime, LocalTime, Value, Zone};

use crate::keys::Key;
use crate::text;

const NS_PER_SECOND: i64 = 1_000_000_000;
/// Cypher's years have nine digits. This is a little less.
const SECONDS_MAX: u64 = 31_000_000_000_000_000;

/// The type of the values that a column's cells become.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    String,
    Bytes,
    Integer,
    Float,
    Boolean,
    Date,
    LocalTime,
    Time,
    LocalDateTime,
    DateTime,
    Duration,
    Point,
}

const NAMES: [(&str, Kind); 12] = [
    ("string", Kind::String),
    ("bytes", Kind::Bytes),
    ("integer", Kind::Integer),
    ("float", Kind::Float),
    ("boolean", Kind::Boolean),
    ("date", Kind::Date),
    ("localtime", Kind::LocalTime),
    ("time", Kind::Time),
    ("localdatetime", Kind::LocalDateTime),
    ("datetime", Kind::DateTime),
    ("duration", Kind::Duration),
    ("point", Kind::Point),
];

impl Kind {
    pub fn named(name: &str) -> Option<Self> {
        NAMES.iter().find(|entry| entry.0 == name).map(|entry| entry.1)
    }

    pub(crate) fn name(self) -> &'static str {
        NAMES.iter().find(|entry| entry.1 == self).map_or("", |entry| entry.0)
    }
}

/// The three layouts to which Python converts all arrays.
pub enum Cells<'a> {
    /// Floats for [`Kind::Float`], otherwise integers.
    Numbers(&'a [[u8; 8]]),
    Texts {
        offsets: &'a [[u8; 4]],
        bytes: &'a [u8],
    },
    Lists {
        offsets: &'a [[u8; 4]],
        items: Box<Column<'a>>,
    },
}

pub struct Column<'a> {
    /// The column's field in the header, for messages.
    pub name: &'a str,
    pub kind: Kind,
    /// The time zone or the coordinate system of texts that name none.
    pub default: Option<&'a str>,
    /// The unit of numbers that stand for times.
    pub ticks_per_second: i64,
    /// One bit for each row, which is 0 for null. None if there are no nulls.
    pub valid: Option<&'a [u8]>,
    pub cells: Cells<'a>,
}

#[inline]
fn range(offsets: &[[u8; 4]], row: usize) -> Range<usize> {
    u32::from_ne_bytes(offsets[row]) as usize..u32::from_ne_bytes(offsets[row + 1]) as usize
}

impl<'a> Column<'a> {
    #[inline]
    fn is_null(&self, row: usize) -> bool {
        self.valid.is_some_and(|bits| bits[row / 8] >> (row % 8) & 1 == 0)
    }

    #[inline(always)]
    pub(crate) fn key(&self, row: usize) -> Result<Option<Key<'a>>, String> {
        match self.cells {
            _ if self.is_null(row) => Ok(None),
            Cells::Numbers(numbers) if self.kind == Kind::Integer => {
                Ok(Some(Key::Integer(i64::from_ne_bytes(numbers[row]))))
            }
            Cells::Texts { offsets, bytes } => match &bytes[range(offsets, row)] {
                [] => Ok(None),
                cell if self.kind == Kind::Integer => match text::integer(cell) {
                    Ok(number) => Ok(Some(Key::Integer(number))),
                    Err(why) => Err(format!("{}: {why}", self.name)),
                },
                cell => Ok(Some(Key::of_text(cell))),
            },
            _ => Err(format!("{}: a key must be an integer or a text", self.name)),
        }
    }

    pub(crate) fn value(&self, row: usize) -> Result<Value, String> {
        match &self.cells {
            _ if self.is_null(row) => Ok(Value::Null),
            Cells::Numbers(numbers) => self.of_number(i64::from_ne_bytes(numbers[row])),
            Cells::Texts { offsets, bytes } => {
                text::value(&bytes[range(offsets, row)], self.kind, self.default)
            }
            Cells::Lists { offsets, items } => {
                let values: Vec<_> =
                    range(offsets, row).map(|item| items.value(item)).collect::<Result<_, _>>()?;
                if values.iter().any(Value::is_null) {
                    return Err("a list in a property cannot contain null".into());
                }
                if self.kind == Kind::Bytes && items.kind == Kind::Integer {
                    return values.iter().map(byte).collect::<Result<_, _>>().map(Value::Bytes);
                }
                Ok(values.into())
            }
        }
    }

    fn of_number(&self, number: i64) -> Result<Value, String> {
        match self.kind {
            Kind::Integer => Ok(Value::Integer(number)),
            Kind::Float => Ok(Value::Float(f64::from_bits(number.cast_unsigned()))),
            Kind::Boolean => Ok(Value::Boolean(number != 0)),
            Kind::Date => Ok(Value::Date(Date { days: number })),
            kind => self
                .of_ticks(number)
                .ok_or_else(|| format!("{number} is out of the range of a {}", kind.name())),
        }
    }

    fn of_ticks(&self, ticks: i64) -> Option<Value> {
        let seconds = ticks.div_euclid(self.ticks_per_second);
        let tick_ns = NS_PER_SECOND / self.ticks_per_second;
        let nanoseconds = (ticks.rem_euclid(self.ticks_per_second) * tick_ns) as u32;
        Some(match self.kind {
            _ if seconds.unsigned_abs() > SECONDS_MAX => return None,
            Kind::LocalTime if (0..86_400).contains(&seconds) => {
                Value::LocalTime(LocalTime { nanoseconds: (ticks * tick_ns) as u64 })
            }
            Kind::LocalDateTime => Value::LocalDateTime(LocalDateTime { seconds, nanoseconds }),
            Kind::DateTime => {
                Value::DateTime(Arc::new(DateTime { seconds, nanoseconds, zone: Zone::Offset(0) }))
            }
            Kind::Duration => Value::Duration(Arc::new(Duration {
                months: 0,
                days: 0,
                seconds,
                nanoseconds: nanoseconds as i32,
            })),
            _ => return None,
        })
    }
}

/// Neo4j writes bytes with a sign, and most other programs without.
fn byte(value: &Value) -> Result<u8, String> {
    match value {
        Value::Integer(number @ -128..=255) => Ok(*number as u8),
        _ => Err("a byte is a number from -128 to 255".into()),
    }
}
