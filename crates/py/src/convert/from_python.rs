//! Converts Python objects to Cypher values.

use std::cell::RefCell;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use pyo3::exceptions::{PyOverflowError, PyTypeError, PyValueError};
use pyo3::prelude::*;
use pyo3::types::{PyBool, PyByteArray, PyBytes, PyDict, PyFloat, PyInt, PyList, PyString, PyTuple};
use samyama_bolt::packstream::Interner;
use samyama_exec::expression::functions::zone_offset_at_instant;
use samyama_exec::expression::value_bytes;
use samyama_graph::{
    CoordinateType, Date, DateTime, Duration, LocalDateTime, LocalTime, Map, NodeId, Path, PathStep, Point,
    RelationshipId, Time, TypedVector, Value, Zone,
};

use super::{DEPTH_MAX, LEVEL_STACK_BYTES, modules, require_stack, types_module};
use crate::panics::catch_panic;

thread_local! {
    /// The rows of a bulk write have the same keys, so they are interned.
    static KEYS: RefCell<Interner> = RefCell::default();
}

pub fn map_to_rust(dict: &Bound<'_, PyDict>) -> PyResult<Map> {
    catch_panic(dict.py(), || map_at(dict, 0, other_to_rust))
}

/// Converts each object as a query parameter is converted.
pub fn values_to_rust(py: Python<'_>, objects: &[Py<PyAny>]) -> PyResult<Vec<Value>> {
    catch_panic(py, || objects.iter().map(|object| to_rust(object.bind(py), 0, other_to_rust)).collect())
}

/// An opaque value that a Python procedure passes through losslessly, without conversion.
#[pyclass(frozen, module = "samyama._core")]
pub struct Opaque {
    value: Value,
    bytes: usize,
    /// A sum that includes `bytes` as long as this object lives.
    held_bytes: Arc<AtomicUsize>,
}

impl Opaque {
    pub fn new(value: &Value, held_bytes: &Arc<AtomicUsize>) -> Self {
        let bytes = value_bytes(value) + size_of::<Self>();
        held_bytes.fetch_add(bytes, Ordering::Relaxed);
        // The procedure's thread frees the value.
        Self {
            value: samyama_exec::expression::transfer::export(value),
            bytes,
            held_bytes: Arc::clone(held_bytes),
        }
    }
}

impl Drop for Opaque {
    fn drop(&mut self) {
        self.held_bytes.fetch_sub(self.bytes, Ordering::Relaxed);
    }
}

/// Converts a value whose type is not built into Python.
type OtherToRust = fn(&Bound<'_, PyAny>, usize) -> PyResult<Value>;

/// Converts a value from a Python procedure. Unlike a client parameter, it may contain nodes, relationships
/// and paths.
pub fn from_procedure(value: &Bound<'_, PyAny>) -> PyResult<Value> {
    to_rust(value, 0, |value, depth| {
        if let Ok(opaque) = value.cast::<Opaque>() {
            return Ok(opaque.get().value.clone());
        }
        let types = types_module(value.py())?;
        if value.is_instance(&types.getattr("Node")?)? {
            Ok(Value::Node(NodeId(value.getattr("id")?.extract()?)))
        } else if value.is_instance(&types.getattr("Relationship")?)? {
            Ok(Value::Relationship(RelationshipId(value.getattr("id")?.extract()?)))
        } else if value.is_instance(&types.getattr("Path")?)? {
            let (start, steps): (u64, Vec<(u64, bool, u64)>) =
                types.call_method1("path_parts", (value,))?.extract()?;
            let step = |(id, forward, node)| PathStep {
                relationship: RelationshipId(id),
                forward,
                node: NodeId(node),
            };
            Ok(Value::Path(Arc::new(Path {
                start: NodeId(start),
                steps: steps.into_iter().map(step).collect(),
            })))
        } else {
            other_to_rust(value, depth)
        }
    })
}

fn map_at(dict: &Bound<'_, PyDict>, depth: usize, other: OtherToRust) -> PyResult<Map> {
    let mut pairs = Vec::with_capacity(dict.len());
    for (key, value) in dict {
        let key = key.cast::<PyString>().map_err(|_| PyTypeError::new_err("map keys must be strings"))?;
        let key = key.to_str()?;
        pairs.push((KEYS.with_borrow_mut(|keys| keys.key(key)), to_rust(&value, depth + 1, other)?));
    }
    Map::from_distinct(pairs).map_err(|key| PyValueError::new_err(format!("duplicate map key `{key}`")))
}

fn to_rust(value: &Bound<'_, PyAny>, depth: usize, other: OtherToRust) -> PyResult<Value> {
    if depth > DEPTH_MAX {
        return Err(PyValueError::new_err(format!("a parameter nests deeper than {DEPTH_MAX} levels")));
    }
    if value.is_none() {
        Ok(Value::Null)
    } else if let Ok(boolean) = value.cast::<PyBool>() {
        Ok(Value::Boolean(boolean.is_true()))
    } else if value.is_instance_of::<PyInt>() {
        let integer = value.extract::<i64>();
        integer
            .map(Value::Integer)
            .map_err(|_| PyOverflowError::new_err("an integer does not fit in 64 bits"))
    } else if let Ok(float) = value.cast::<PyFloat>() {
        Ok(Value::Float(float.value()))
    } else if let Ok(text) = value.cast::<PyString>() {
        Ok(Value::from(text.to_str()?))
    } else if let Ok(dict) = value.cast::<PyDict>() {
        Ok(map_at(dict, depth, other)?.into())
    } else if let Ok(bytes) = value.cast::<PyBytes>() {
        Ok(Value::Bytes(Arc::from(bytes.as_bytes())))
    } else if let Ok(bytes) = value.cast::<PyByteArray>() {
        Ok(Value::Bytes(Arc::from(bytes.to_vec())))
    } else if value.is_instance_of::<PyList>() || value.is_exact_instance_of::<PyTuple>() {
        // Collecting results would round the capacity up to a power of two.
        let mut items = Vec::with_capacity(value.cast_exact::<PyList>().map_or(0, |list| list.len()));
        for item in value.try_iter()? {
            items.push(to_rust(&item?, depth + 1, other)?);
        }
        Ok(items.into())
    } else {
        other(value, depth)
    }
}

/// Converts a value of any other type. `samyama._values.parameters.to_parts` turns it into a tag and parts.
fn other_to_rust(value: &Bound<'_, PyAny>, depth: usize) -> PyResult<Value> {
    require_stack(LEVEL_STACK_BYTES, "a parameter is nested too deeply for this thread")?;
    let [_, parameters] = modules(value.py())?;
    let parts = parameters.bind(value.py()).call_method1("to_parts", (value,))?;
    let (tag, parts): (String, Bound<'_, PyTuple>) = parts.extract()?;
    match tag.as_str() {
        "value" => to_rust(&parts.get_item(0)?, depth + 1, other_to_rust),
        "date" => Ok(Value::Date(Date { days: parts.get_item(0)?.extract()? })),
        "local_time" => Ok(Value::LocalTime(LocalTime { nanoseconds: parts.get_item(0)?.extract()? })),
        "time" => {
            let (nanoseconds, offset_seconds) = parts.extract()?;
            Ok(Value::Time(Time { nanoseconds, offset_seconds }))
        }
        "local_datetime" => {
            let (seconds, nanoseconds) = parts.extract()?;
            Ok(Value::LocalDateTime(LocalDateTime { seconds, nanoseconds }))
        }
        "datetime" => {
            let (seconds, nanoseconds, offset, zone): (i64, u32, i32, Option<String>) = parts.extract()?;
            let zone = match zone {
                None => Zone::Offset(offset),
                // Preserve the instant, as Bolt does. Python's zone rules may differ, or the local time may
                // fall in a gap.
                Some(name) => match zone_offset_at_instant(&name, seconds) {
                    Some(offset_seconds) => Zone::Named { name: name.into(), offset_seconds },
                    None => return Err(PyValueError::new_err(format!("the time zone `{name}` is unknown"))),
                },
            };
            Ok(Value::DateTime(Arc::new(DateTime { seconds, nanoseconds, zone })))
        }
        "duration" => {
            let (months, days, seconds, nanoseconds) = parts.extract()?;
            let duration =
                Some(Duration { months, days, seconds, nanoseconds }).filter(Duration::is_in_range);
            let too_long =
                || PyValueError::new_err("a duration is too long: its seconds do not fit in 64 bits");
            Ok(Value::Duration(Arc::new(duration.ok_or_else(too_long)?)))
        }
        "point" => {
            let (srid, x, y, z) = parts.extract()?;
            let point =
                Point::new(srid, x, y, z).map_err(|reason| PyValueError::new_err(reason.to_string()))?;
            Ok(Value::Point(Arc::new(point)))
        }
        "vector" => {
            let (name, numbers): (String, Bound<'_, PyAny>) = parts.extract()?;
            let (Some(coordinate_type), Value::List(numbers)) =
                (CoordinateType::from_name(&name), to_rust(&numbers, depth + 1, other_to_rust)?)
            else {
                return Err(PyValueError::new_err(format!("unknown coordinate type `{name}`")));
            };
            let vector = TypedVector::from_numbers(coordinate_type, &numbers);
            vector.map(Value::from).map_err(|reason| PyValueError::new_err(reason.to_string()))
        }
        "table" => table_to_rust(&parts, depth),
        "uuid" => Ok(Value::Uuid(parts.get_item(0)?.extract::<u128>()?.to_be_bytes())),
        other => Err(PyTypeError::new_err(format!("samyama.types.to_parts returned unknown tag `{other}`"))),
    }
}

fn table_to_rust(parts: &Bound<'_, PyTuple>, depth: usize) -> PyResult<Value> {
    let (stream, objects): (Bound<'_, PyBytes>, Vec<(String, Bound<'_, PyList>)>) = parts.extract()?;
    let mut columns = Vec::new();
    for (name, objects) in objects {
        let values = objects.iter().map(|object| to_rust(&object, depth + 2, other_to_rust));
        let add_column = |error: &PyErr| drop(error.add_note(parts.py(), format!("in column `{name}`")));
        columns.push((name.as_str().into(), values.collect::<PyResult<_>>().inspect_err(add_column)?));
    }
    let rows = samyama_arrow::decode_table(stream.as_bytes(), columns);
    rows.map(Value::from).map_err(|reason| PyTypeError::new_err(reason.to_string()))
}
