//! The Python class that collects the rows of a result for Arrow, so that no value becomes a Python object.

use std::io;
use std::sync::Arc;

use parking_lot::Mutex;
use pyo3::exceptions::{PyTypeError, PyValueError};
use pyo3::prelude::*;
use samyama_api::{OutputMemory, RecordSink};
use samyama_graph::Value;
use samyama_graph::entity_records::Entities;

use crate::convert::from_procedure;
use crate::frame::FrameBuilder;
use crate::panics::detached;

/// See [`samyama_arrow::ArrowEncoder`]. `pull` of a session or a client adds rows to it.
#[pyclass(frozen, module = "samyama._core")]
pub struct ArrowEncoder(Mutex<samyama_arrow::ArrowEncoder>);

impl ArrowEncoder {
    fn push(&self, row: &[Value]) {
        self.0.lock().push(row, &mut OutputMemory::default());
    }
}

#[pymethods]
impl ArrowEncoder {
    #[new]
    fn new(names: Vec<String>, declared: Vec<(String, String)>) -> PyResult<Self> {
        let encoder =
            samyama_arrow::ArrowEncoder::new(&Vec::from_iter(names.into_iter().map(Arc::from)), &declared);
        Ok(Self(Mutex::new(encoder.map_err(|error| PyValueError::new_err(error.to_string()))?)))
    }

    /// Adds rows that were already fetched as tuples.
    fn add(&self, rows: Vec<Vec<Bound<'_, PyAny>>>) -> PyResult<()> {
        for row in rows {
            self.push(&row.iter().map(from_procedure).collect::<PyResult<Vec<_>>>()?);
        }
        Ok(())
    }

    fn has_full_batch(&self) -> bool {
        self.0.lock().has_full_batch()
    }

    fn encode(&self, py: Python<'_>, is_last: bool) -> PyResult<Vec<u8>> {
        detached(py, || self.0.lock().encode(is_last, &mut OutputMemory::default()))?
            .map_err(|error| PyTypeError::new_err(error.to_string()))
    }
}

/// Receives the rows of a pull instead of Python.
#[derive(FromPyObject)]
pub enum RowSink {
    Arrow(Py<ArrowEncoder>),
    Frame(Py<FrameBuilder>),
}

impl RowSink {
    /// Rows from a server carry their own entities.
    pub fn push(&self, row: &[Value], entities: Option<&dyn Entities>) {
        match self {
            Self::Arrow(encoder) => encoder.get().push(row),
            Self::Frame(builder) => builder.get().push(row, entities),
        }
    }
}

impl RecordSink for &RowSink {
    fn record(&mut self, values: &[Value], entities: &dyn Entities) {
        self.push(values, Some(entities));
    }

    fn raw(&mut self, _record: &[u8]) {
        unreachable!("an embedded database does not receive forwarded requests");
    }

    async fn flush_if_full(&mut self) -> io::Result<()> {
        Ok(())
    }
}
