//! Decodes a table parameter. `samyama._values.tables.encode_table` has cast its columns to the few
//! types supported here.

use std::sync::Arc;

use arrow_array::cast::AsArray;
use arrow_array::types::{Date32Type, Float32Type, Float64Type, Int64Type, IntervalMonthDayNanoType};
use arrow_array::{Array, StructArray};
use arrow_ipc::reader::StreamReader;
use arrow_schema::{DataType, IntervalUnit, TimeUnit};
use samyama_exec::expression::functions::TimestampZone;
use samyama_graph::{Date, DateTime, Duration, LocalDateTime, LocalTime, Map, Value};

use crate::ConversionError;

const SECOND_NS: i64 = 1_000_000_000;

type Decoded = Result<Vec<Value>, ConversionError>;

/// Returns a map for each row of a stream. The stream must come from this process, because the reader trusts its sizes.
/// `others` has the columns that are not in the stream.
///
/// # Errors
/// A column has an unsupported type or a duplicate name.
pub fn decode_table(stream: &[u8], others: Vec<(Arc<str>, Vec<Value>)>) -> Decoded {
    let mut others: Vec<_> = others.into_iter().map(|(key, values)| (key, values.into_iter())).collect();
    let mut rows = Vec::new();
    for batch in StreamReader::try_new(stream, None)? {
        rows.append(&mut maps(&batch?.into(), &mut others)?);
    }
    Ok(rows)
}

fn maps(array: &StructArray, others: &mut [(Arc<str>, std::vec::IntoIter<Value>)]) -> Decoded {
    let mut columns = Vec::new();
    for (field, column) in array.fields().iter().zip(array.columns()) {
        columns.push((Arc::<str>::from(field.name().as_str()), values(column)?.into_iter()));
    }
    let mut next_map = || {
        let pairs = columns
            .iter_mut()
            .chain(&mut *others)
            .map(|(key, values)| (Arc::clone(key), values.next().unwrap_or_default()));
        let duplicate = |key| ConversionError(format!("a table has two columns named `{key}`"));
        Map::from_distinct(pairs.collect()).map(Value::from).map_err(duplicate)
    };
    (0..array.len()).map(|_| next_map()).collect()
}

pub fn values(array: &dyn Array) -> Decoded {
    let map_rows = |convert: &dyn Fn(usize) -> Value| (0..array.len()).map(convert).collect::<Vec<_>>();
    let mut values = match array.data_type() {
        DataType::Null => map_rows(&|_| Value::Null),
        DataType::Boolean => array.as_boolean().values().iter().map(Value::Boolean).collect(),
        DataType::Int64 => map_rows(&|at| Value::Integer(array.as_primitive::<Int64Type>().value(at))),
        DataType::Float32 => {
            map_rows(&|at| Value::Float(array.as_primitive::<Float32Type>().value(at).into()))
        }
        DataType::Float64 => map_rows(&|at| Value::Float(array.as_primitive::<Float64Type>().value(at))),
        DataType::LargeUtf8 => map_rows(&|at| array.as_string::<i64>().value(at).into()),
        DataType::LargeBinary => map_rows(&|at| Value::Bytes(array.as_binary::<i64>().value(at).into())),
        DataType::Date32 => {
            map_rows(&|at| Value::Date(Date { days: array.as_primitive::<Date32Type>().value(at).into() }))
        }
        DataType::Time64(unit) => from_ticks(array, *unit, |seconds, nanoseconds| {
            let nanoseconds = seconds.saturating_mul(SECOND_NS).saturating_add(nanoseconds.into());
            Value::LocalTime(LocalTime { nanoseconds: nanoseconds as _ })
        }),
        DataType::Timestamp(unit, None) => from_ticks(array, *unit, |seconds, nanoseconds| {
            Value::LocalDateTime(LocalDateTime { seconds, nanoseconds })
        }),
        DataType::Timestamp(unit, Some(name)) => {
            let column_zone = TimestampZone::new(name);
            let zoned = from_ticks(array, *unit, |seconds, nanoseconds| {
                let zone = column_zone.at(seconds)?;
                Some(Value::DateTime(Arc::new(DateTime { seconds, nanoseconds, zone })))
            });
            let unknown = || ConversionError(format!("the time zone `{name}` is unknown"));
            zoned.into_iter().collect::<Option<_>>().ok_or_else(unknown)?
        }
        DataType::Duration(unit) => from_ticks(array, *unit, |seconds, rest| duration(0, 0, seconds, rest)),
        DataType::Interval(IntervalUnit::MonthDayNano) => map_rows(&|at| {
            let interval = array.as_primitive::<IntervalMonthDayNanoType>().value(at);
            let (seconds, rest) = split(interval.nanoseconds, SECOND_NS);
            duration(interval.months, interval.days, seconds, rest)
        }),
        DataType::LargeList(_) => {
            let lists = array.as_list::<i64>();
            let (items, offsets) = (values(lists.values())?, lists.value_offsets());
            map_rows(&|at| items[offsets[at] as usize..offsets[at + 1] as usize].to_vec().into())
        }
        DataType::Struct(_) => maps(array.as_struct(), &mut [])?,
        other => return Err(ConversionError(format!("Cypher has no type for a column of {other}"))),
    };
    if let Some(nulls) = array.nulls() {
        values
            .iter_mut()
            .zip(nulls)
            .filter(|(_, is_valid)| !is_valid)
            .for_each(|(value, _)| *value = Value::Null);
    }
    Ok(values)
}

/// Converts an array of 64-bit timestamps. `make` receives seconds and subsecond nanoseconds.
fn from_ticks<T>(array: &dyn Array, unit: TimeUnit, make: impl Fn(i64, u32) -> T) -> Vec<T> {
    let ticks_per_second = match unit {
        TimeUnit::Second => 1,
        TimeUnit::Millisecond => 1_000,
        TimeUnit::Microsecond => 1_000_000,
        TimeUnit::Nanosecond => SECOND_NS,
    };
    let data = array.to_data();
    let parts = data.buffer::<i64>(0)[..array.len()].iter().map(|ticks| split(*ticks, ticks_per_second));
    parts.map(|(seconds, nanoseconds)| make(seconds, nanoseconds)).collect()
}

fn split(ticks: i64, ticks_per_second: i64) -> (i64, u32) {
    let nanoseconds = ticks.rem_euclid(ticks_per_second) * (SECOND_NS / ticks_per_second);
    (ticks.div_euclid(ticks_per_second), nanoseconds as u32)
}

fn duration(months: i32, days: i32, seconds: i64, nanoseconds: u32) -> Value {
    let (months, days, nanoseconds) = (months.into(), days.into(), nanoseconds as _);
    Value::Duration(Arc::new(Duration { months, days, seconds, nanoseconds }))
}
