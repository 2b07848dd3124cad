//! Converts rows to and from the Apache Arrow stream format. `docs/howto/dataframes.md` lists the types.
//!
//! Arrow columns are typed and Cypher columns are not, so the encoder infers undeclared types from the rows
//! buffered before its first write. Lossy conversions are errors.

mod arrays;
mod column_type;
mod decode;
mod frame;

use std::collections::HashMap;
use std::fmt;
use std::sync::Arc;

use arrow_array::{ArrayRef, RecordBatch, RecordBatchOptions};
use arrow_ipc::writer::StreamWriter;
use arrow_schema::{ArrowError, Field, Schema};
use samyama_api::{OutOfMemory, OutputMemory};
use samyama_exec::expression::value_bytes;
use samyama_graph::Value;

use self::arrays::ArrayBuilder;
use self::column_type::ColumnType;
pub use self::decode::decode_table;
pub use self::frame::encode_column;

/// A batch ends when its values take this much memory.
pub const BATCH_BYTES: usize = 2 << 20;

/// A conversion failure, with a suggested fix.
#[derive(Debug)]
pub struct ConversionError(String);

impl fmt::Display for ConversionError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl From<ArrowError> for ConversionError {
    fn from(error: ArrowError) -> Self {
        Self(error.to_string())
    }
}

impl From<OutOfMemory> for ConversionError {
    fn from(_: OutOfMemory) -> Self {
        Self("does not fit in memory".into())
    }
}

struct Column {
    name: Arc<str>,
    column_type: ColumnType,
    /// The number of keys of all maps in the type.
    keys: usize,
    /// Whether the caller has declared the type, or the schema has been written.
    is_fixed: bool,
}

impl Column {
    fn error(&self, ConversionError(reason): ConversionError) -> ConversionError {
        ConversionError(format!("column `{}` {reason}", self.name))
    }
}

/// A batch with the types that its columns had when it was built.
struct ArrayBatch {
    arrays: Vec<(ColumnType, ArrayRef)>,
    rows: usize,
    cells_left: usize,
}

/// Writes one stream. It must not be used after an error.
#[derive(Default)]
pub struct ArrowEncoder {
    columns: Vec<Column>,
    /// The open batch: values in row-major order, row count and size.
    values: Vec<Value>,
    rows: usize,
    bytes: usize,
    full: Vec<Result<ArrayBatch, ConversionError>>,
    writer: Option<StreamWriter<Vec<u8>>>,
}

impl ArrowEncoder {
    /// `declared` maps column names to type names such as `LIST<FLOAT>`.
    ///
    /// # Errors
    /// There is no such column or type.
    pub fn new(names: &[Arc<str>], declared: &[(String, String)]) -> Result<Self, ConversionError> {
        let column = |name| Column { name, column_type: ColumnType::Null, keys: 0, is_fixed: false };
        let mut columns: Vec<_> = names.iter().cloned().map(column).collect();
        let positions: HashMap<&str, usize> = names.iter().map(|name| &**name).zip(0..).collect();
        for (name, type_name) in declared {
            let missing =
                || ConversionError(format!("a type is declared for `{name}`, which is not a column"));
            let column = &mut columns[*positions.get(name.as_str()).ok_or_else(missing)?];
            column.column_type = ColumnType::from_name(type_name).map_err(|reason| column.error(reason))?;
            column.is_fixed = true;
        }
        Ok(Self { columns, ..Self::default() })
    }

    /// Adds a row, which has one value for each column. If that completes a batch, `memory` is charged for it.
    pub fn push(&mut self, row: &[Value], memory: &mut OutputMemory) {
        self.values.extend_from_slice(row);
        self.rows += 1;
        self.bytes += row.iter().map(value_bytes).sum::<usize>();
        if self.bytes >= BATCH_BYTES {
            self.close_batch(memory);
        }
    }

    /// Builds the arrays eagerly, while the values are still in the CPU cache.
    fn close_batch(&mut self, memory: &mut OutputMemory) {
        let (width, mut builder) = (self.columns.len(), ArrayBuilder::new(self.bytes, memory));
        let arrays = self.columns.iter_mut().enumerate().map(|(position, column)| {
            let values: Vec<_> = self.values.iter().skip(position).step_by(width).collect();
            let mut to_widen = values.iter().take_while(|_| !column.is_fixed);
            let widened = to_widen.try_for_each(|value| column.column_type.widen(value, 0, &mut column.keys));
            let array = widened.and_then(|()| builder.build(&column.column_type, &values));
            Ok((column.column_type.clone(), array.map_err(|reason| column.error(reason))?))
        });
        let arrays = arrays.collect::<Result<_, _>>();
        self.full.push(arrays.map(|arrays| ArrayBatch {
            arrays,
            rows: self.rows,
            cells_left: builder.cells_left,
        }));
        self.values.clear();
        (self.rows, self.bytes) = (0, 0);
    }

    pub fn has_full_batch(&self) -> bool {
        !self.full.is_empty()
    }

    /// Returns the next part of the stream: the full batches, or all rows and the end marker if `is_last`. The first part begins
    /// with the schema.
    ///
    /// # Errors
    /// A value has no Arrow type or does not match its column.
    pub fn encode(&mut self, is_last: bool, memory: &mut OutputMemory) -> Result<Vec<u8>, ConversionError> {
        if is_last && self.rows > 0 {
            self.close_batch(memory);
        }
        let batches = self.full.drain(..).collect::<Result<Vec<_>, _>>()?;
        self.columns.iter_mut().for_each(|column| column.is_fixed = true);
        let field = |column: &Column| Field::new(&*column.name, column.column_type.data_type(), true);
        let schema = Arc::new(Schema::new(self.columns.iter().map(field).collect::<Vec<_>>()));
        let writer = match &mut self.writer {
            Some(writer) => writer,
            none => none.insert(StreamWriter::try_new(Vec::new(), &schema)?),
        };
        for ArrayBatch { arrays, rows, cells_left } in batches {
            let mut builder = ArrayBuilder { cells_left, memory };
            let arrays = self.columns.iter().zip(&arrays).map(|(column, (narrow, array))| {
                builder.widen(array, narrow, &column.column_type).map_err(|reason| column.error(reason))
            });
            let (arrays, options) = (arrays.collect::<Result<_, _>>()?, RecordBatchOptions::new());
            let options = options.with_row_count(Some(rows));
            writer.write(&RecordBatch::try_new_with_options(Arc::clone(&schema), arrays, &options)?)?;
        }
        if is_last {
            writer.finish()?;
        }
        Ok(std::mem::take(writer.get_mut()))
    }
}

/// Returns the trailer of a failed stream. Arrow has no error message, and readers tolerate a missing end
/// marker, so this emits a truncated message containing `text`, which every reader rejects.
pub fn failure_trailer(text: &[u8]) -> Vec<u8> {
    let length = i32::try_from(text.len() + 8).unwrap_or(i32::MAX);
    [&[0xff; 4], &length.to_le_bytes(), text].concat()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Encodes a column with one batch for each value, and decodes it.
    fn round_trip(values: &[Value]) -> Result<Vec<Value>, ConversionError> {
        let (mut encoder, memory) = (ArrowEncoder::new(&["x".into()], &[])?, &mut OutputMemory::default());
        for value in values {
            encoder.push(std::slice::from_ref(value), memory);
            encoder.close_batch(memory);
        }
        let cell = |row| if let Value::Map(row) = row { row.get("x").cloned() } else { None };
        Ok(decode_table(&encoder.encode(true, memory)?, Vec::new())?.into_iter().filter_map(cell).collect())
    }

    #[test]
    fn a_later_batch_widens_the_earlier_ones() {
        let decoded = round_trip(&[Value::Null, Value::Integer(1), Value::Float(2.5)]).unwrap();
        assert!(matches!(decoded[..], [Value::Null, Value::Float(1.0), Value::Float(2.5)]), "{decoded:?}");
    }

    #[test]
    fn a_value_that_does_not_fit_its_column_exactly_is_an_error() {
        for value in [Value::Integer((1 << 53) + 1), Value::Boolean(true)] {
            let error = round_trip(&[value, Value::Float(0.5)]).unwrap_err();
            assert!(error.to_string().starts_with("column `x`"), "{error}");
        }
    }

    #[test]
    fn a_failed_stream_cannot_be_read_as_a_complete_one() {
        let mut encoder = ArrowEncoder::new(&["x".into()], &[]).unwrap();
        let start = encoder.encode(false, &mut OutputMemory::default()).unwrap();
        assert!(decode_table(&start, Vec::new()).is_ok());
        assert!(decode_table(&[start, failure_trailer(b"failed")].concat(), Vec::new()).is_err());
    }
}
