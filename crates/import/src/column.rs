//! Reads values from the buffers of an Arrow array.

use std::ops::Range;
use std::sync::{Arc, OnceLock};

use samyama_exec::expression::functions::TimestampZone;
use samyama_exec::make_storable;
use samyama_graph::{
    CoordinateType, Date, DateTime, Duration, LocalDateTime, LocalTime, TypedVector, Value, Zone,
};

use crate::keys::ImportKey;
use crate::kind::ColumnType;
use crate::text;

const NS_PER_SECOND: i64 = 1_000_000_000;
/// Slightly below the range of Cypher's nine-digit years.
const SECONDS_MAX: u64 = 31_000_000_000_000_000;

/// The default time zone or coordinate system of a column.
pub struct ColumnDefault<'a> {
    name: Option<&'a str>,
    /// Resolved when a timestamp first needs it.
    zone: OnceLock<TimestampZone>,
}

impl<'a> ColumnDefault<'a> {
    pub fn new(name: Option<&'a str>) -> Self {
        Self { name, zone: OnceLock::new() }
    }

    fn zone_at(&self, utc_seconds: i64) -> Option<Zone> {
        self.zone.get_or_init(|| TimestampZone::new(self.name.unwrap_or("UTC"))).at(utc_seconds)
    }
}

/// The layouts in which Python passes a column.
pub enum Cells<'a> {
    /// Floats for [`ColumnType::Float`], otherwise integers.
    Numbers(&'a [[u8; 8]]),
    Texts {
        offsets: &'a [[u8; 4]],
        bytes: &'a [u8],
    },
    Lists {
        offsets: &'a [[u8; 4]],
        items: Box<Column<'a>>,
        /// If this is set, each list becomes a vector with coordinates of this type.
        coordinate_type: Option<CoordinateType>,
        /// The number of items that each list must have.
        dimensions: Option<usize>,
    },
    /// Values of any type, from a backup or another database. They are stored as `SET` would store them.
    Values(Vec<Value>),
}

pub struct Column<'a> {
    /// The column's field in the header, for messages.
    pub name: &'a str,
    pub kind: ColumnType,
    pub default: ColumnDefault<'a>,
    /// The resolution of numeric time values.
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
    pub(crate) fn key(&self, row: usize) -> Result<Option<ImportKey<'a>>, String> {
        match self.cells {
            _ if self.is_null(row) => Ok(None),
            Cells::Numbers(numbers) if self.kind == ColumnType::Integer => {
                Ok(Some(ImportKey::Integer(i64::from_ne_bytes(numbers[row]))))
            }
            Cells::Texts { offsets, bytes } => match &bytes[range(offsets, row)] {
                [] => Ok(None),
                cell if self.kind == ColumnType::Integer => match text::integer(cell) {
                    Ok(number) => Ok(Some(ImportKey::Integer(number))),
                    Err(reason) => Err(format!("{}: {reason}", self.name)),
                },
                cell => Ok(Some(ImportKey::parse_text(cell))),
            },
            _ => Err(format!("{}: a key must be an integer or a string", self.name)),
        }
    }

    pub(crate) fn value(&self, row: usize) -> Result<Value, String> {
        match &self.cells {
            _ if self.is_null(row) => Ok(Value::Null),
            Cells::Numbers(numbers) => self.convert_number(i64::from_ne_bytes(numbers[row])),
            Cells::Texts { offsets, bytes } => {
                text::value(&bytes[range(offsets, row)], self.kind, self.default.name)
            }
            Cells::Lists { offsets, items, coordinate_type, dimensions } => {
                let values: Vec<_> =
                    range(offsets, row).map(|item| items.value(item)).collect::<Result<_, _>>()?;
                if let Some(dimensions) = dimensions.filter(|dimensions| *dimensions != values.len()) {
                    return Err(format!("the vector has {} dimensions, expected {dimensions}", values.len()));
                }
                if values.iter().any(Value::is_null) {
                    return Err("a list in a property cannot contain null".into());
                }
                if let Some(coordinate_type) = coordinate_type {
                    let vector = TypedVector::from_numbers(*coordinate_type, &values);
                    return vector.map(Value::from).map_err(|reason| reason.to_string());
                }
                if self.kind == ColumnType::Bytes && items.kind == ColumnType::Integer {
                    return values.iter().map(byte).collect::<Result<_, _>>().map(Value::Bytes);
                }
                Ok(values.into())
            }
            Cells::Values(values) => {
                let mut value = values[row].clone();
                make_storable(&mut value).map_err(|error| error.to_string())?;
                Ok(value)
            }
        }
    }

    fn convert_number(&self, number: i64) -> Result<Value, String> {
        match self.kind {
            ColumnType::Integer => Ok(Value::Integer(number)),
            ColumnType::Float => Ok(Value::Float(f64::from_bits(number.cast_unsigned()))),
            ColumnType::Boolean => Ok(Value::Boolean(number != 0)),
            ColumnType::Date => Ok(Value::Date(Date { days: number })),
            kind => self.convert_ticks(number).ok_or_else(|| match self.default.name {
                Some(name) if self.default.zone_at(0).is_none() => {
                    format!("the time zone `{name}` is unknown")
                }
                _ => format!("{number} is out of range for {}", kind.name()),
            }),
        }
    }

    fn convert_ticks(&self, ticks: i64) -> Option<Value> {
        let seconds = ticks.div_euclid(self.ticks_per_second);
        let tick_ns = NS_PER_SECOND / self.ticks_per_second;
        let nanoseconds = (ticks.rem_euclid(self.ticks_per_second) * tick_ns) as u32;
        Some(match self.kind {
            _ if seconds.unsigned_abs() > SECONDS_MAX => return None,
            ColumnType::LocalTime if (0..86_400).contains(&seconds) => {
                Value::LocalTime(LocalTime { nanoseconds: (ticks * tick_ns) as u64 })
            }
            ColumnType::LocalDateTime => Value::LocalDateTime(LocalDateTime { seconds, nanoseconds }),
            ColumnType::DateTime => Value::DateTime(Arc::new(DateTime {
                seconds,
                nanoseconds,
                zone: self.default.zone_at(seconds)?,
            })),
            ColumnType::Duration => Value::Duration(Arc::new(Duration {
                months: 0,
                days: 0,
                seconds,
                nanoseconds: nanoseconds as i32,
            })),
            _ => return None,
        })
    }
}

/// Neo4j writes signed bytes, and most other programs unsigned.
fn byte(value: &Value) -> Result<u8, String> {
    match value {
        Value::Integer(number @ -128..=255) => Ok(*number as u8),
        _ => Err("a byte must be from -128 to 255".into()),
    }
}
