//! The Python class that collects the rows of a result for a DataFrame.

use parking_lot::Mutex;
use pyo3::exceptions::PyException;
use pyo3::prelude::*;
use pyo3::types::{PyBytes, PyList};
use samyama_graph::Value;
use samyama_graph::entity_records::Entities;

use crate::convert::{Collected, columns_to_python, from_procedure, plain_to_python};
use crate::panics::detached;

/// A column's dtype depends on all of its values, so they are kept until the result ends.
#[pyclass(frozen, module = "samyama._core")]
pub struct FrameBuilder(Mutex<Columns>);

#[derive(Default)]
struct Columns {
    values: Vec<Vec<Value>>,
    /// Has no rows, only their entities.
    collected: Collected,
}

/// An Arrow stream and the first value that is not null, or no stream and a list of all values.
type BuiltColumn<'py> = (Option<Bound<'py, PyBytes>>, Bound<'py, PyAny>);

impl FrameBuilder {
    pub fn push(&self, row: &[Value], entities: Option<&dyn Entities>) {
        let Columns { values, collected } = &mut *self.0.lock();
        entities.inspect(|entities| collected.capture(row, *entities));
        values.iter_mut().zip(row).for_each(|(column, value)| column.push(value.clone()));
    }
}

#[pymethods]
impl FrameBuilder {
    #[new]
    fn new(width: usize) -> Self {
        Self(Mutex::new(Columns { values: vec![Vec::new(); width], ..Columns::default() }))
    }

    /// `heads` has the first values of each column, which were already fetched as Python objects.
    fn finish<'py>(
        &self,
        py: Python<'py>,
        heads: Vec<Bound<'py, PyList>>,
    ) -> PyResult<Vec<BuiltColumn<'py>>> {
        let Columns { mut values, collected } = std::mem::take(&mut *self.0.lock());
        let streams = values.iter_mut().zip(&heads).map(|(tail, head)| encode(head, tail));
        let streams = streams.collect::<PyResult<Vec<_>>>()?;
        let columns = streams.into_iter().zip(heads).zip(columns_to_python(py, &values, &collected)?);
        let build =
            |((stream, head), tail): ((Option<_>, Bound<'py, PyList>), Bound<'py, PyList>)| match stream {
                Some(_) => Ok((stream, tail.get_item(0)?)),
                None => Ok((None, head.add(tail)?)),
            };
        columns.map(build).collect()
    }
}

/// Encodes a column if it has a native dtype, and then replaces `tail` with its first value that is not null.
fn encode<'py>(head: &Bound<'py, PyList>, tail: &mut Vec<Value>) -> PyResult<Option<Bound<'py, PyBytes>>> {
    let py = head.py();
    let converted = match head.iter().map(|value| from_procedure(&value)).collect::<PyResult<Vec<_>>>() {
        // Some objects, such as virtual entities, cannot be converted back.
        Err(error) if error.is_instance_of::<PyException>(py) => return Ok(None),
        converted => converted?,
    };
    tail.splice(..0, converted);
    let sample = tail.iter().find(|value| !value.is_null()).cloned();
    let stream = match &sample {
        Some(value @ Value::DateTime(_)) if !is_python_datetime(py, value)? => None,
        _ => detached(py, || samyama_arrow::encode_column(tail))?,
    };
    match stream {
        Some(_) => *tail = Vec::from_iter(sample),
        None => drop(tail.drain(..head.len())),
    }
    Ok(stream.map(|stream| PyBytes::new(py, &stream)))
}

/// A column gets its time zone from the first value, which has none if Python does not know that zone.
fn is_python_datetime(py: Python<'_>, value: &Value) -> PyResult<bool> {
    plain_to_python(py, value)?.hasattr("tzinfo")
}
