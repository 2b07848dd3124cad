//! Encodes one column of a DataFrame. Unlike a stream, a DataFrame can hold objects, so a column gets an Arrow type
//! only if all of its values can be converted back.

use std::ops::RangeInclusive;
use std::sync::Arc;

use arrow_array::RecordBatch;
use arrow_ipc::writer::StreamWriter;
use arrow_schema::{Field, Schema};
use samyama_api::OutputMemory;
use samyama_graph::{Value, Zone};

use crate::ConversionError;
use crate::arrays::ArrayBuilder;
use crate::column_type::ColumnType;

const BATCH_ROWS: usize = 4_096;
const DAY_SECONDS: i64 = 86_400;
/// The years 1 to 9999, which Python supports.
const PYTHON_DAYS: RangeInclusive<i64> = -719_162..=2_932_896;

/// Returns a stream with one column, or None if the values need the dtype `object`. Zoned values are in UTC, and
/// all have the same zone.
pub fn encode_column(values: &[Value]) -> Option<Vec<u8>> {
    let first = values.iter().find(|value| !value.is_null())?;
    if !values.iter().all(|value| is_native(value, first)) {
        return None;
    }
    // Building an array checks that each value fits exactly.
    candidate_types(first).iter().find_map(|column_type| encode(values, column_type).ok())
}

/// Returns whether a value would come back unchanged from the Arrow type that accepts it.
fn is_native(value: &Value, first: &Value) -> bool {
    let is_in_range = |seconds: i64| PYTHON_DAYS.contains(&seconds.div_euclid(DAY_SECONDS));
    match (value, first) {
        (Value::Date(date), _) => PYTHON_DAYS.contains(&date.days),
        (Value::LocalDateTime(at), _) => is_in_range(at.seconds),
        (Value::DateTime(at), Value::DateTime(first)) => {
            // The local time must be in range too.
            let margin = if matches!(at.zone, Zone::Offset(0)) { 0 } else { DAY_SECONDS };
            is_in_range(at.seconds - margin)
                && is_in_range(at.seconds + margin)
                && match (&at.zone, &first.zone) {
                    (Zone::Named { name, .. }, Zone::Named { name: first, .. }) => name == first,
                    // Arrow has no offsets with seconds.
                    (Zone::Offset(offset), Zone::Offset(first)) => offset == first && offset % 60 == 0,
                    _ => false,
                }
        }
        (Value::List(items), _) => {
            !items.is_empty() && items.iter().all(|item| matches!(item, Value::Float(_)))
        }
        (Value::Uuid(_) | Value::Vector(_), _) => false,
        _ => true,
    }
}

/// Returns the types to try, the narrowest first.
fn candidate_types(first: &Value) -> Vec<ColumnType> {
    match first {
        Value::Boolean(_) => vec![ColumnType::Boolean],
        Value::Integer(_) | Value::Float(_) => vec![ColumnType::Integer, ColumnType::Float],
        Value::String(_) => vec![ColumnType::String],
        Value::Date(_) => vec![ColumnType::Date],
        Value::LocalDateTime(_) | Value::DateTime(_) => {
            let is_zoned = matches!(first, Value::DateTime(_));
            [false, true].map(|has_nanoseconds| ColumnType::Timestamp { is_zoned, has_nanoseconds }).into()
        }
        Value::Duration(_) => {
            [false, true].map(|has_nanoseconds| ColumnType::Elapsed { has_nanoseconds }).into()
        }
        Value::List(_) => {
            [ColumnType::Float32, ColumnType::Float].map(|item| ColumnType::List(item.into())).into()
        }
        _ => Vec::new(),
    }
}

fn encode(values: &[Value], column_type: &ColumnType) -> Result<Vec<u8>, ConversionError> {
    let schema = Arc::new(Schema::new(vec![Field::new("", column_type.data_type(), true)]));
    let mut writer = StreamWriter::try_new(Vec::new(), &schema)?;
    let mut builder = ArrayBuilder { cells_left: usize::MAX, memory: &mut OutputMemory::default() };
    for batch in values.chunks(BATCH_ROWS) {
        let array = builder.build(column_type, &Vec::from_iter(batch))?;
        writer.write(&RecordBatch::try_new(Arc::clone(&schema), vec![array])?)?;
    }
    Ok(writer.into_inner()?)
}
