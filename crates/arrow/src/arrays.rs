//! Builds the array of one column of a batch.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::Arc;

use arrow_array::cast::AsArray;
use arrow_array::types::{
    Date32Type, DurationMicrosecondType, DurationNanosecondType, Float32Type, Float64Type, Int64Type,
    IntervalMonthDayNanoType, Time64NanosecondType, TimestampMicrosecondType, TimestampNanosecondType,
};
use arrow_array::{
    Array, ArrayRef, ArrowPrimitiveType, BinaryArray, BooleanArray, ListArray, NullArray, PrimitiveArray,
    StringArray, StructArray,
};
use arrow_buffer::{IntervalMonthDayNano, NullBuffer, OffsetBuffer};
use samyama_api::OutputMemory;
use samyama_exec::expression::functions::to_text;
use samyama_graph::{Map, Point, Value};

use crate::column_type::{ColumnType, fields_of, point_fields};
use crate::{ConversionError, decode};

const SECOND_NS: i128 = 1_000_000_000;
/// A batch may have one cell per byte of input, plus this allowance.
const SPARE_CELLS: usize = 1 << 20;
/// Data is held by an array, by the body of its message and by the stream. The last two may double while they grow.
const COPIES: usize = 4;
/// The memory of a cell: its copies, and the references to its value while the array is built.
const CELL_BYTES: usize = 48;

type BuiltArray = Result<ArrayRef, ConversionError>;

#[derive(Clone, Copy)]
struct Cells<'a>(&'a ColumnType, &'a [&'a Value]);

pub struct ArrayBuilder<'m> {
    /// Each map needs a cell for every key in its column, so a small input could use a lot of memory and
    /// time.
    pub cells_left: usize,
    pub memory: &'m mut OutputMemory,
}

impl<'m> ArrayBuilder<'m> {
    pub fn new(value_bytes: usize, memory: &'m mut OutputMemory) -> Self {
        Self { cells_left: value_bytes + SPARE_CELLS, memory }
    }

    pub fn build(&mut self, column_type: &ColumnType, values: &[&Value]) -> BuiltArray {
        self.cells_left = self.cells_left.checked_sub(values.len()).ok_or_else(|| {
            ConversionError(
                "contains maps with too many distinct keys; convert them with apoc.convert.toJson()".into(),
            )
        })?;
        self.memory.charge(values.iter().map(|value| cell_bytes(value)).sum())?;
        let cells = Cells(column_type, values);
        match column_type {
            ColumnType::Null => {
                cells.convert(|_| None::<()>).map(|_| Arc::new(NullArray::new(values.len())) as _)
            }
            ColumnType::Boolean => {
                let booleans = cells
                    .convert(|value| if let Value::Boolean(flag) = value { Some(*flag) } else { None })?;
                Ok(Arc::new(BooleanArray::new(booleans.into(), cells.nulls())))
            }
            ColumnType::Integer => cells.numbers::<Int64Type>(|value| {
                if let Value::Integer(integer) = value { Some(*integer) } else { None }
            }),
            ColumnType::Float => cells.numbers::<Float64Type>(float),
            ColumnType::Float32 => cells.numbers::<Float32Type>(float32),
            ColumnType::String => {
                let (offsets, bytes) = cells.concat(|value| match value {
                    Value::String(text) => Some(Cow::Borrowed(text.as_bytes())),
                    Value::Uuid(_) => Some(Cow::Owned(to_text(value).into_bytes())),
                    _ => None,
                })?;
                Ok(Arc::new(StringArray::try_new(offsets, bytes.into(), cells.nulls())?))
            }
            ColumnType::Bytes => {
                let (offsets, bytes) = cells.concat(|value| {
                    if let Value::Bytes(bytes) = value { Some(Cow::Borrowed(bytes)) } else { None }
                })?;
                Ok(Arc::new(BinaryArray::try_new(offsets, bytes.into(), cells.nulls())?))
            }
            ColumnType::Date => cells.numbers::<Date32Type>(|value| {
                if let Value::Date(date) = value { date.days.try_into().ok() } else { None }
            }),
            ColumnType::LocalTime => cells.numbers::<Time64NanosecondType>(|value| {
                if let Value::LocalTime(time) = value { time.nanoseconds.try_into().ok() } else { None }
            }),
            ColumnType::Timestamp { is_zoned, has_nanoseconds: true } => {
                cells.numbers::<TimestampNanosecondType>(|value| ticks(value, *is_zoned, 1))
            }
            ColumnType::Timestamp { is_zoned, has_nanoseconds: false } => {
                cells.numbers::<TimestampMicrosecondType>(|value| ticks(value, *is_zoned, 1_000))
            }
            ColumnType::Elapsed { has_nanoseconds: true } => {
                cells.numbers::<DurationNanosecondType>(|value| elapsed(value, 1))
            }
            ColumnType::Elapsed { has_nanoseconds: false } => {
                cells.numbers::<DurationMicrosecondType>(|value| elapsed(value, 1_000))
            }
            ColumnType::Duration => cells.numbers::<IntervalMonthDayNanoType>(interval),
            ColumnType::List(item_type) => self.lists(cells, item_type),
            ColumnType::Map(fields) => self.structs(cells, fields),
            ColumnType::Point => {
                let maps = cells.convert(|value| {
                    if let Value::Point(point) = value { Some(as_map(point)) } else { None }
                })?;
                self.structs(Cells(column_type, &Vec::from_iter(&maps)), &point_fields())
            }
        }
    }

    /// Casts an array to the wider type required by later rows.
    pub fn widen(&mut self, array: &ArrayRef, narrow: &ColumnType, wide: &ColumnType) -> BuiltArray {
        let nulls = array.nulls().cloned();
        match (narrow, wide) {
            _ if narrow == wide => Ok(Arc::clone(array)),
            (ColumnType::List(narrow), ColumnType::List(wide)) => {
                let lists = array.as_list::<i32>();
                let items = self.widen(lists.values(), narrow, wide)?;
                Ok(Arc::new(ListArray::try_new(wide.item_field(), lists.offsets().clone(), items, nulls)?))
            }
            (ColumnType::Map(narrow), ColumnType::Map(wide)) => {
                let existing: BTreeMap<_, _> = narrow.keys().zip(array.as_struct().columns()).collect();
                let fields = wide.iter().map(|(key, field_type)| match existing.get(key) {
                    Some(field) => self.widen(field, &narrow[key], field_type),
                    None => self.build(field_type, &vec![&Value::Null; array.len()]),
                });
                let fields = fields.collect::<Result<_, _>>()?;
                Ok(Arc::new(StructArray::try_new_with_length(fields_of(wide), fields, nulls, array.len())?))
            }
            _ => self.build(wide, &decode::values(array)?.iter().collect::<Vec<_>>()),
        }
    }

    fn lists(&mut self, cells: Cells<'_>, item_type: &ColumnType) -> BuiltArray {
        let lists: Vec<Cow<'_, [Value]>> = cells.convert(|value| match value {
            Value::List(items) => Some(Cow::Borrowed(&items[..])),
            Value::Vector(vector) => Some(vector.coordinates().collect()),
            _ => None,
        })?;
        let items = self.build(item_type, &lists.iter().flat_map(|list| list.iter()).collect::<Vec<_>>())?;
        Ok(Arc::new(ListArray::try_new(item_type.item_field(), offsets(&lists)?, items, cells.nulls())?))
    }

    fn structs(&mut self, cells: Cells<'_>, fields: &BTreeMap<Arc<str>, ColumnType>) -> BuiltArray {
        let maps = cells.convert(|value| match value {
            Value::Map(map) if map.iter().all(|(key, _)| fields.contains_key(key)) => Some(Some(map)),
            _ => None,
        })?;
        let arrays = fields.iter().map(|(key, field_type)| {
            let values = maps.iter().map(|map| map.and_then(|map| map.get(key)).unwrap_or(&Value::Null));
            self.build(field_type, &values.collect::<Vec<_>>())
        });
        let arrays = arrays.collect::<Result<_, _>>()?;
        Ok(Arc::new(StructArray::try_new_with_length(fields_of(fields), arrays, cells.nulls(), maps.len())?))
    }
}

impl<'a> Cells<'a> {
    /// Converts each value, using the default for null. `convert` returns None for a value that does not fit.
    fn convert<T: Default>(
        self,
        convert: impl Fn(&'a Value) -> Option<T>,
    ) -> Result<Vec<T>, ConversionError> {
        let mut converted = Vec::with_capacity(self.1.len());
        for value in self.1 {
            let cell = if value.is_null() { Some(T::default()) } else { convert(value) };
            converted.push(cell.ok_or_else(|| self.mismatch(value))?);
        }
        Ok(converted)
    }

    fn mismatch(self, value: &Value) -> ConversionError {
        ColumnType::outermost(value).err().unwrap_or_else(|| {
            ConversionError(format!(
                "contains a {}, which its type {} cannot represent exactly. A stream infers its types from \
                 its first rows: declare the type of the column, or convert the values in the query",
                value.type_name(),
                self.0.name()
            ))
        })
    }

    fn nulls(self) -> Option<NullBuffer> {
        self.1
            .iter()
            .any(|value| value.is_null())
            .then(|| self.1.iter().map(|value| !value.is_null()).collect())
    }

    fn numbers<T: ArrowPrimitiveType>(self, convert: impl Fn(&Value) -> Option<T::Native>) -> BuiltArray {
        let array = PrimitiveArray::<T>::try_new(self.convert(convert)?.into(), self.nulls())?;
        Ok(Arc::new(array.with_data_type(self.0.data_type())))
    }

    fn concat(
        self,
        convert: impl Fn(&'a Value) -> Option<Cow<'a, [u8]>>,
    ) -> Result<(OffsetBuffer<i32>, Vec<u8>), ConversionError> {
        let parts = self.convert(convert)?;
        Ok((offsets(&parts)?, parts.concat()))
    }
}

/// Returns the memory for building and writing one cell, without the cells inside it.
fn cell_bytes(value: &Value) -> usize {
    CELL_BYTES
        + match value {
            Value::String(text) => COPIES * text.len(),
            Value::Bytes(bytes) => COPIES * bytes.len(),
            Value::List(items) => size_of::<&Value>() * items.len(),
            Value::Vector(vector) => (size_of::<Value>() + size_of::<&Value>()) * vector.dimension(),
            // These are converted to a string and a map first.
            Value::Uuid(_) | Value::Point(_) => 8 * CELL_BYTES,
            _ => 0,
        }
}

fn offsets<T: Clone>(parts: &[Cow<'_, [T]>]) -> Result<OffsetBuffer<i32>, ConversionError> {
    let lengths = parts.iter().map(|part| part.len());
    if i32::try_from(lengths.clone().sum::<usize>()).is_err() {
        return Err(ConversionError("contains a value larger than 2 GiB".into()));
    }
    Ok(OffsetBuffer::from_lengths(lengths))
}

fn float(value: &Value) -> Option<f64> {
    match *value {
        Value::Float(float) => Some(float),
        Value::Integer(integer) => Some(integer as f64).filter(|float| *float as i128 == integer.into()),
        _ => None,
    }
}

fn float32(value: &Value) -> Option<f32> {
    let wide = float(value)?;
    Some(wide as f32).filter(|narrow| wide.is_nan() || f64::from(*narrow).to_bits() == wide.to_bits())
}

/// Returns the number of ticks since 1970, if that is exact.
fn ticks(value: &Value, is_zoned: bool, tick_ns: i128) -> Option<i64> {
    let (seconds, nanoseconds) = match value {
        Value::LocalDateTime(at) if !is_zoned => (at.seconds, at.nanoseconds),
        Value::DateTime(at) if is_zoned => (at.seconds, at.nanoseconds),
        _ => return None,
    };
    exact_ticks(seconds, nanoseconds.into(), tick_ns)
}

fn elapsed(value: &Value, tick_ns: i128) -> Option<i64> {
    match value {
        Value::Duration(duration) if duration.months == 0 && duration.days == 0 => {
            exact_ticks(duration.seconds, duration.nanoseconds.into(), tick_ns)
        }
        _ => None,
    }
}

/// NumPy reads the minimum integer as a missing value.
fn exact_ticks(seconds: i64, nanoseconds: i128, tick_ns: i128) -> Option<i64> {
    let total_ns = i128::from(seconds) * SECOND_NS + nanoseconds;
    i64::try_from(total_ns / tick_ns).ok().filter(|ticks| total_ns % tick_ns == 0 && *ticks != i64::MIN)
}

fn interval(value: &Value) -> Option<IntervalMonthDayNano> {
    let Value::Duration(duration) = value else { return None };
    let nanoseconds =
        (i128::from(duration.seconds) * SECOND_NS + i128::from(duration.nanoseconds)).try_into().ok()?;
    Some(IntervalMonthDayNano::new(
        duration.months.try_into().ok()?,
        duration.days.try_into().ok()?,
        nanoseconds,
    ))
}

fn as_map(point: &Point) -> Value {
    let (srid, z) = (Value::Integer(point.srid.into()), point.z.map_or(Value::Null, Value::Float));
    let pairs = [("srid", srid), ("x", Value::Float(point.x)), ("y", Value::Float(point.y)), ("z", z)];
    Map::from_pairs(pairs.map(|(key, value)| (key.into(), value))).into()
}
