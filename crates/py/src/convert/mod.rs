//! Converts Cypher's values to Python objects and back.
//!
//! Nodes, relationships, paths, temporal values, durations and points become objects of the classes in
//! `samyama.types`. That module creates the objects, and this file only passes their parts.

mod from_python;

use std::collections::HashMap;
use std::io;
use std::sync::Arc;

use pyo3::exceptions::PyRecursionError;
use pyo3::prelude::*;
use pyo3::sync::PyOnceLock;
use pyo3::types::{PyBool, PyBytes, PyDict, PyFloat, PyList, PyString, PyTuple};
use samyama_api::{Failure, RecordSink};
use samyama_graph::entity_records::{Entities, EntityRecords};
use samyama_graph::{Copied, CopiedNode, CopiedRelationship, NodeId, Path, RelationshipId, Value, Zone};

pub use self::from_python::{Opaque, from_procedure, map_to_rust, values_to_rust};
use crate::panics::catch_panic;

/// The maximum nesting depth of Python lists and maps.
pub const DEPTH_MAX: usize = 256;

/// The rows that a pull returns, and the summary if they were the last ones.
pub type PullResult<'py> = (Bound<'py, PyList>, Option<Bound<'py, PyAny>>);

/// Returns `samyama.types` and `samyama._values.parameters`. They are cached together, because imports fail in a
/// `__del__` at interpreter exit.
fn modules(py: Python<'_>) -> PyResult<&'static [Py<PyModule>; 2]> {
    static MODULES: PyOnceLock<[Py<PyModule>; 2]> = PyOnceLock::new();
    MODULES.get_or_try_init(py, || {
        Ok([py.import("samyama.types")?.unbind(), py.import("samyama._values.parameters")?.unbind()])
    })
}

fn types_module(py: Python<'_>) -> PyResult<Bound<'_, PyModule>> {
    let [types, _] = modules(py)?;
    Ok(types.bind(py).clone())
}

/// Converts a value that has no nodes or relationships in it.
pub fn plain_to_python<'py>(py: Python<'py>, value: &Value) -> PyResult<Bound<'py, PyAny>> {
    catch_panic(py, || Converter::new(py, &[], &Collected::default())?.value(value))
}

/// Converts rows to a list of tuples.
pub fn rows_to_python<'py>(py: Python<'py>, collected: &Collected) -> PyResult<Bound<'py, PyList>> {
    catch_panic(py, || {
        let converter = Converter::new(py, &collected.rows, collected)?;
        let rows = PyList::empty(py);
        for row in &collected.rows {
            let values: PyResult<Vec<_>> = row.iter().map(|value| converter.value(value)).collect();
            rows.append(PyTuple::new(py, values?)?)?;
        }
        Ok(rows)
    })
}

/// Converts each column to a list.
pub fn columns_to_python<'py>(
    py: Python<'py>,
    columns: &[Vec<Value>],
    collected: &Collected,
) -> PyResult<Vec<Bound<'py, PyList>>> {
    catch_panic(py, || {
        let converter = Converter::new(py, columns, collected)?;
        columns.iter().map(|column| converter.list(column)).collect()
    })
}

/// The stack that converting one level of a value may take.
const LEVEL_STACK_BYTES: usize = 16 << 10;

/// Fails before the stack of a host thread overflows. Switching stacks would defeat Python's own check.
pub fn require_stack(bytes: usize, problem: &str) -> PyResult<()> {
    if stacker::remaining_stack().is_some_and(|remaining| remaining < bytes) {
        return Err(PyRecursionError::new_err(format!("{problem}; raise threading.stack_size()")));
    }
    Ok(())
}

struct Converter<'a, 'py> {
    py: Python<'py>,
    types: Bound<'py, PyModule>,
    collected: &'a Collected,
    /// The detached nodes in the rows, by graph and id. A detached relationship stores only its endpoint ids.
    copies: HashMap<(&'a str, i64), &'a CopiedNode>,
}

impl<'a, 'py> Converter<'a, 'py> {
    fn new(py: Python<'py>, values: &'a [Vec<Value>], collected: &'a Collected) -> PyResult<Self> {
        let mut copies = HashMap::new();
        values.iter().flatten().for_each(|value| collect_copied_nodes(value, &mut copies));
        Ok(Self { py, types: types_module(py)?, collected, copies })
    }

    fn make(&self, class: &str, parts: impl pyo3::call::PyCallArgs<'py>) -> PyResult<Bound<'py, PyAny>> {
        self.types.call_method1(class, parts)
    }

    fn value(&self, value: &Value) -> PyResult<Bound<'py, PyAny>> {
        let py = self.py;
        if matches!(value, Value::List(_) | Value::Map(_)) {
            require_stack(
                LEVEL_STACK_BYTES,
                "the statement ran, but its result is nested too deeply for this thread",
            )?;
        }
        match value {
            Value::Null => Ok(py.None().into_bound(py)),
            Value::Boolean(boolean) => Ok(PyBool::new(py, *boolean).to_owned().into_any()),
            Value::Integer(integer) => Ok(integer.into_pyobject(py)?.into_any()),
            Value::Float(float) => Ok(PyFloat::new(py, *float).into_any()),
            Value::String(text) => Ok(PyString::new(py, text).into_any()),
            Value::Bytes(bytes) => Ok(PyBytes::new(py, bytes).into_any()),
            Value::List(items) => Ok(self.list(items)?.into_any()),
            Value::Map(map) => Ok(self.dict(map.iter())?.into_any()),
            Value::Node(id) => self.node(*id),
            Value::Relationship(id) => self.relationship(*id),
            Value::VirtualRelationship(relationship) => {
                let element_id = format!("5:{}:{}", self.collected.uuid, relationship.id);
                let properties = self.dict(relationship.properties.iter())?;
                let (start, end) = (self.node(relationship.start)?, self.node(relationship.end)?);
                self.make(
                    "Relationship",
                    (relationship.id, element_id, relationship.type_name.as_ref(), properties, start, end),
                )
            }
            Value::Path(path) => self.path(path),
            Value::Copied(copied) => self.copied(copied),
            Value::Date(date) => self.make("make_date", (date.days,)),
            Value::LocalTime(time) => self.make("make_local_time", (time.nanoseconds,)),
            Value::Time(time) => self.make("make_time", (time.nanoseconds, time.offset_seconds)),
            Value::LocalDateTime(at) => self.make("make_local_datetime", (at.seconds, at.nanoseconds)),
            Value::DateTime(at) => {
                let (offset, zone) = match &at.zone {
                    Zone::Offset(offset) => (*offset, None),
                    Zone::Named { name, offset_seconds } => (*offset_seconds, Some(name.as_ref())),
                };
                self.make("make_datetime", (at.seconds, at.nanoseconds, offset, zone))
            }
            Value::Duration(d) => self.make("Duration", (d.months, d.days, d.seconds, d.nanoseconds)),
            Value::Point(point) => self.make("Point", (point.srid, point.x, point.y, point.z)),
            Value::Vector(vector) => {
                let numbers = self.value(&vector.coordinates().collect::<Vec<_>>().into())?;
                self.make("make_vector", (vector.coordinate_type().name(), numbers))
            }
            Value::Uuid(bytes) => self.make("make_uuid", (u128::from_be_bytes(*bytes),)),
        }
    }

    fn list(&self, items: &[Value]) -> PyResult<Bound<'py, PyList>> {
        PyList::new(self.py, items.iter().map(|item| self.value(item)).collect::<PyResult<Vec<_>>>()?)
    }

    fn dict<'v>(
        &self,
        pairs: impl Iterator<Item = (&'v Arc<str>, &'v Value)>,
    ) -> PyResult<Bound<'py, PyDict>> {
        let dict = PyDict::new(self.py);
        for (key, value) in pairs {
            dict.set_item(key.as_ref(), self.value(value)?)?;
        }
        Ok(dict)
    }

    fn node(&self, id: NodeId) -> PyResult<Bound<'py, PyAny>> {
        let record = self.collected.entities.nodes.get(&id);
        let labels: Vec<&str> =
            record.map(|r| r.labels.iter().map(AsRef::as_ref).collect()).unwrap_or_default();
        let properties =
            self.dict(record.iter().flat_map(|r| r.properties.iter().map(|(key, value)| (key, value))))?;
        self.make("Node", (id.0, self.element_id(4, id.0), labels, properties))
    }

    fn relationship(&self, id: RelationshipId) -> PyResult<Bound<'py, PyAny>> {
        let Some(record) = self.collected.entities.relationships.get(&id) else {
            // The relationship was deleted by the transaction that returned it.
            let deleted =
                (id.0, self.element_id(5, id.0), "", PyDict::new(self.py), self.py.None(), self.py.None());
            return self.make("Relationship", deleted);
        };
        let properties = self.dict(record.properties.iter().map(|(key, value)| (key, value)))?;
        let (start, end) = (self.node(record.start)?, self.node(record.end)?);
        self.make(
            "Relationship",
            (id.0, self.element_id(5, id.0), record.type_name.as_ref(), properties, start, end),
        )
    }

    fn path(&self, path: &Path) -> PyResult<Bound<'py, PyAny>> {
        let mut nodes = vec![self.node(path.start)?];
        let mut relationships = Vec::with_capacity(path.steps.len());
        for step in &path.steps {
            relationships.push(self.relationship(step.relationship)?);
            nodes.push(self.node(step.node)?);
        }
        self.make("Path", (nodes, relationships))
    }

    fn copied(&self, copied: &Copied) -> PyResult<Bound<'py, PyAny>> {
        match copied {
            Copied::Node(node) => self.copied_node(&node.graph, node.id, Some(node)),
            Copied::Relationship(relationship) => self.copied_relationship(relationship),
            Copied::Path(parts) => {
                let (mut nodes, mut relationships) = (Vec::new(), Vec::new());
                for part in parts {
                    let list =
                        if matches!(**part, Copied::Node(_)) { &mut nodes } else { &mut relationships };
                    list.push(self.copied(part)?);
                }
                self.make("Path", (nodes, relationships))
            }
        }
    }

    fn copied_node(&self, graph: &str, id: i64, node: Option<&CopiedNode>) -> PyResult<Bound<'py, PyAny>> {
        let labels: Vec<&str> = node.iter().flat_map(|node| &node.labels).map(AsRef::as_ref).collect();
        let properties = self.dict(node.iter().flat_map(|node| node.properties.iter()))?;
        self.make("Node", (id, format!("4:{graph}:{id}"), labels, properties))
    }

    fn copied_relationship(&self, relationship: &CopiedRelationship) -> PyResult<Bound<'py, PyAny>> {
        let element_id = format!("5:{}:{}", relationship.graph, relationship.id);
        let properties = self.dict(relationship.properties.iter())?;
        let type_name = relationship.type_name.as_ref();
        if type_name.is_empty() {
            // The relationship was deleted by the transaction that returned it.
            let deleted = (relationship.id, element_id, "", properties, self.py.None(), self.py.None());
            return self.make("Relationship", deleted);
        }
        let node = |id| {
            self.copied_node(&relationship.graph, id, self.copies.get(&(&*relationship.graph, id)).copied())
        };
        let (start, end) = (node(relationship.start)?, node(relationship.end)?);
        self.make("Relationship", (relationship.id, element_id, type_name, properties, start, end))
    }

    fn element_id(&self, kind: u8, id: u64) -> String {
        format!("{kind}:{}:{id}", self.collected.uuid)
    }
}

fn collect_copied_nodes<'a>(value: &'a Value, copies: &mut HashMap<(&'a str, i64), &'a CopiedNode>) {
    match value {
        Value::Copied(copied) => {
            let parts =
                if let Copied::Path(parts) = &**copied { &parts[..] } else { std::slice::from_ref(copied) };
            for part in parts {
                if let Copied::Node(node) = &**part {
                    copies.insert((&node.graph, node.id), node);
                }
            }
        }
        Value::List(items) => items.iter().for_each(|item| collect_copied_nodes(item, copies)),
        Value::Map(map) => map.iter().for_each(|(_, item)| collect_copied_nodes(item, copies)),
        _ => {}
    }
}

/// The rows of one pull, and the nodes and relationships to which they refer.
#[derive(Default)]
pub struct Collected {
    pub rows: Vec<Vec<Value>>,
    pub entities: EntityRecords,
    /// The UUID of the database, which is part of element ids. Empty until a record or an entity has been
    /// added.
    pub uuid: String,
}

impl Collected {
    /// Keeps the entities to which a row refers.
    pub fn capture(&mut self, values: &[Value], entities: &dyn Entities) {
        if self.uuid.is_empty() {
            self.uuid = entities.database_uuid().to_owned();
        }
        values.iter().for_each(|value| self.entities.capture(value, entities));
    }
}

impl RecordSink for Collected {
    fn record(&mut self, values: &[Value], entities: &dyn Entities) {
        self.capture(values, entities);
        self.rows.push(values.to_vec());
    }

    fn raw(&mut self, _record: &[u8]) {
        unreachable!("an embedded database does not receive forwarded requests");
    }

    async fn flush_if_full(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Returns the exception for a failure, which `samyama.errors.from_failure` creates.
pub fn to_exception(py: Python<'_>, failure: &Failure) -> PyErr {
    let converted = catch_panic(py, || {
        let diagnostics = PyDict::new(py);
        for (key, value) in failure.diagnostics.iter() {
            diagnostics.set_item(key.as_ref(), plain_to_python(py, value)?)?;
        }
        // Imports fail in a `__del__` at interpreter exit.
        static FROM_FAILURE: PyOnceLock<Py<PyAny>> = PyOnceLock::new();
        let converted = FROM_FAILURE.import(py, "samyama.errors", "from_failure")?.call1((
            failure.code.as_str(),
            failure.gql_status.as_str(),
            failure.message.as_str(),
            diagnostics,
        ))?;
        Ok(PyErr::from_value(converted))
    });
    converted.unwrap_or_else(|error| error)
}
