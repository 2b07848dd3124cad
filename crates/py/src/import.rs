//! The Python class for the encoder of `samyama import`. Its arguments are defined in `samyama._transfer.encoder`.

use parking_lot::Mutex;
use pyo3::exceptions::PyValueError;
use pyo3::prelude::*;
use pyo3::pybacked::PyBackedBytes;
use samyama_graph::{CoordinateType, KeyId, SnapshotBuilder};
use samyama_import::{
    Cells, Column, ColumnDefault, ColumnType, EncodedRows, Encoder, KeyColumn, RejectReason,
};

use crate::convert::values_to_rust;
use crate::panics::detached;

#[derive(FromPyObject)]
struct Buffers {
    name: String,
    kind: String,
    default: Option<String>,
    ticks_per_second: i64,
    valid: Option<PyBackedBytes>,
    offsets: Option<PyBackedBytes>,
    data: PyBackedBytes,
    items: Vec<Buffers>,
    coordinate_type: Option<String>,
    dimensions: Option<usize>,
    values: Vec<Py<PyAny>>,
}

impl Buffers {
    fn column(&self, py: Python<'_>) -> PyResult<Column<'_>> {
        let unknown_type = |name: &str| PyValueError::new_err(format!("unknown type {name}"));
        let cells = match (self.offsets.as_ref().map(|offsets| offsets.as_chunks().0), self.items.first()) {
            _ if !self.values.is_empty() => Cells::Values(values_to_rust(py, &self.values)?),
            (None, _) => Cells::Numbers(self.data.as_chunks().0),
            (Some(offsets), None) => Cells::Texts { offsets, bytes: &self.data },
            (Some(offsets), Some(items)) => {
                let named = |name| CoordinateType::from_name(name).ok_or_else(|| unknown_type(name));
                let coordinate_type = self.coordinate_type.as_deref().map(named).transpose()?;
                Cells::Lists {
                    offsets,
                    items: Box::new(items.column(py)?),
                    coordinate_type,
                    dimensions: self.dimensions,
                }
            }
        };
        Ok(Column {
            name: &self.name,
            kind: ColumnType::from_name(&self.kind).ok_or_else(|| unknown_type(&self.kind))?,
            default: ColumnDefault::new(self.default.as_deref()),
            ticks_per_second: self.ticks_per_second,
            valid: self.valid.as_deref(),
            cells,
        })
    }
}

#[derive(FromPyObject)]
struct ArrowBatch {
    of_nodes: bool,
    count: usize,
    names: Vec<Vec<u16>>,
    name_positions: Option<Buffers>,
    keys: Vec<(usize, bool, Buffers)>,
    properties: Vec<(u32, Buffers)>,
}

/// The row's position in its batch, the error kind and the message.
type RejectedRow = (usize, &'static str, String);

/// Turns batches of rows into the content of a snapshot.
#[pyclass(frozen, module = "samyama._core")]
pub struct GraphEncoder(Mutex<Encoder>);

#[pymethods]
impl GraphEncoder {
    #[new]
    fn new(spaces: usize) -> Self {
        Self(Mutex::new(Encoder::new(spaces)))
    }

    /// Returns the encoded rows, and the rejected ones.
    fn add(&self, py: Python<'_>, batch: ArrowBatch) -> PyResult<(Vec<u8>, Vec<RejectedRow>)> {
        let keys = batch.keys.iter().map(|(space, is_id, buffers)| {
            Ok(KeyColumn { space: *space, is_id: *is_id, column: buffers.column(py)? })
        });
        let properties = batch.properties.iter().map(|(key, buffers)| Ok((KeyId(*key), buffers.column(py)?)));
        let rows = EncodedRows {
            count: batch.count,
            names: batch.names,
            name_positions: batch.name_positions.as_ref().map(|buffers| buffers.column(py)).transpose()?,
            keys: keys.collect::<PyResult<_>>()?,
            properties: properties.collect::<PyResult<_>>()?,
        };
        detached(py, || {
            let mut encoder = self.0.lock();
            let rejected =
                if batch.of_nodes { encoder.add_nodes(&rows) } else { encoder.add_relationships(&rows) };
            let rejected = rejected.into_iter().map(|(row, reason)| match reason {
                RejectReason::DuplicateNode(message) => (row, "duplicate node", message),
                RejectReason::MissingNode(message) => (row, "missing node", message),
                RejectReason::Other(message) => (row, "other", message),
            });
            (encoder.snapshot.take_sections(), rejected.collect())
        })
    }

    /// Returns the header and trailer for the encoded rows, and the graph's fingerprint. `tokens` are the
    /// labels, the relationship types and the property keys.
    fn finish(&self, py: Python<'_>, tokens: [Vec<String>; 3]) -> PyResult<(Vec<u8>, Vec<u8>, String)> {
        let (start, fingerprint) = detached(py, || self.0.lock().snapshot.start(&tokens))?;
        Ok((start, SnapshotBuilder::end(), format!("{fingerprint:032x}")))
    }
}
