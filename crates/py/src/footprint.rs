//! Charges a statement for the values that pass between it and a Python procedure, before they are converted
//! (`docs/architecture/resource_limits.md`).
//!
//! A conversion copies every reference to a shared value, so the copy can be many times as large as the original.

use std::sync::Arc;

use pyo3::prelude::*;
use pyo3::types::{PyDict, PyList, PyString, PyTuple};
use samyama_base::allocator::add_to_balance;
use samyama_exec::ExecError;
use samyama_exec::procedure::ProcedureContext;
use samyama_graph::{Copied, NodeId, RelationshipId, Value};

use crate::convert::{Collected, DEPTH_MAX};

/// Sizes in CPython, each with the reference to the object.
const NUMBER_BYTES: usize = 40;
const SEQUENCE_BYTES: usize = 64;
const OBJECT_BYTES: usize = 192;
const ENTITY_BYTES: usize = 640;
const ESCAPE_LENGTH: usize = r"\u0000".len();
/// Changing the case of a string, or quoting it in a message, briefly takes this many times its size.
const STRING_SCRATCH_FACTOR: usize = 8;
/// The limits are checked each time the sum has grown by this much.
const CHECK_INTERVAL_BYTES: usize = 1 << 20;

/// The memory that Python holds for one call. It counts like an allocation of the statement's thread until it is dropped.
pub struct Footprint {
    /// A built-in procedure runs in this process and may retain every reply. User code retains them in its
    /// worker or in the host application.
    is_built_in: bool,
    bytes: usize,
}

impl Footprint {
    pub fn new(is_built_in: bool) -> Self {
        Self { is_built_in, bytes: 0 }
    }

    /// Charges memory that Python is about to allocate.
    pub fn add(&mut self, bytes: usize, context: &dyn ProcedureContext) -> Result<(), ExecError> {
        context.ensure_memory(bytes)?;
        // The first charge is for the arguments, which live as long as the call.
        if self.is_built_in || self.bytes == 0 {
            self.bytes += bytes;
            add_to_balance(bytes.cast_signed());
        }
        Ok(())
    }

    /// Charges for a table's Python objects and checks that there is enough memory to process them.
    pub fn add_table(
        &mut self,
        columns: &[Arc<str>],
        table: &Collected,
        context: &dyn ProcedureContext,
    ) -> Result<(), ExecError> {
        let mut size = PythonSize {
            table,
            is_built_in: self.is_built_in,
            context,
            bytes: 0,
            longest_string_bytes: 0,
            largest_copy_bytes: 0,
            copied_ends: 0,
        };
        columns.iter().try_for_each(|name| size.string(name))?;
        table.rows.iter().try_for_each(|row| size.list(row))?;
        size.add(size.copied_ends.saturating_mul(size.largest_copy_bytes))?;
        let scratch_bytes =
            if self.is_built_in { STRING_SCRATCH_FACTOR * size.longest_string_bytes } else { 0 };
        context.ensure_memory(size.bytes + size.bytes.max(scratch_bytes))?;
        self.add(size.bytes, context)
    }
}

impl Drop for Footprint {
    fn drop(&mut self) {
        add_to_balance(-self.bytes.cast_signed());
    }
}

/// Sums the allocations of `rows_to_python`, failing as soon as they exceed the statement's budget.
struct PythonSize<'a> {
    table: &'a Collected,
    context: &'a dyn ProcedureContext,
    is_built_in: bool,
    bytes: usize,
    longest_string_bytes: usize,
    /// An endpoint of a copied relationship can be any copied node of the table.
    largest_copy_bytes: usize,
    copied_ends: usize,
}

impl PythonSize<'_> {
    fn add(&mut self, bytes: usize) -> Result<(), ExecError> {
        let checks = self.bytes / CHECK_INTERVAL_BYTES;
        self.bytes = self.bytes.saturating_add(bytes);
        if self.bytes / CHECK_INTERVAL_BYTES > checks {
            self.context.check()?;
            self.context.ensure_memory(self.bytes)?;
        }
        Ok(())
    }

    fn string(&mut self, text: &str) -> Result<(), ExecError> {
        // The widest character determines the storage width. Built-in procedures quote names, which lengthens
        // some characters.
        let (width, mut length) = if text.is_ascii() { (1, text.len()) } else { (4, text.chars().count()) };
        if self.is_built_in {
            for &byte in text.as_bytes() {
                length += (ESCAPE_LENGTH - 1) * usize::from(matches!(byte, 0..=0x1f | 0x7f | b'\\'));
            }
        }
        let bytes = width * length;
        self.longest_string_bytes = self.longest_string_bytes.max(bytes);
        self.add(SEQUENCE_BYTES + bytes)
    }

    fn list(&mut self, items: &[Value]) -> Result<(), ExecError> {
        self.add(SEQUENCE_BYTES)?;
        items.iter().try_for_each(|item| self.value(item))
    }

    fn map<'v>(
        &mut self,
        mut entries: impl Iterator<Item = (&'v Arc<str>, &'v Value)>,
    ) -> Result<(), ExecError> {
        self.add(OBJECT_BYTES)?;
        entries.try_for_each(|(key, value)| self.string(key).and_then(|()| self.value(value)))
    }

    fn entity<'v>(
        &mut self,
        names: impl IntoIterator<Item = &'v Arc<str>>,
        properties: impl Iterator<Item = (&'v Arc<str>, &'v Value)>,
    ) -> Result<(), ExecError> {
        self.add(ENTITY_BYTES)?;
        names.into_iter().try_for_each(|name| self.string(name))?;
        self.map(properties)
    }

    fn node(&mut self, id: NodeId) -> Result<(), ExecError> {
        let Some(node) = self.table.entities.nodes.get(&id) else { return self.add(ENTITY_BYTES) };
        self.entity(&node.labels, node.properties.iter().map(|(key, value)| (key, value)))
    }

    fn relationship(&mut self, id: RelationshipId) -> Result<(), ExecError> {
        let Some(relationship) = self.table.entities.relationships.get(&id) else {
            return self.add(ENTITY_BYTES);
        };
        self.entity(
            [&relationship.type_name],
            relationship.properties.iter().map(|(key, value)| (key, value)),
        )?;
        self.node(relationship.start).and_then(|()| self.node(relationship.end))
    }

    fn copied(&mut self, copied: &Copied) -> Result<(), ExecError> {
        match copied {
            Copied::Node(node) => {
                let before = self.bytes;
                self.entity(&node.labels, node.properties.iter())?;
                self.largest_copy_bytes = self.largest_copy_bytes.max(self.bytes - before);
                Ok(())
            }
            Copied::Relationship(relationship) => {
                self.copied_ends += 2;
                self.add(2 * ENTITY_BYTES)?;
                self.entity([&relationship.type_name], relationship.properties.iter())
            }
            Copied::Path(parts) => parts.iter().try_for_each(|part| self.copied(part)),
        }
    }

    fn value(&mut self, value: &Value) -> Result<(), ExecError> {
        match value {
            Value::Null | Value::Boolean(_) | Value::Integer(_) | Value::Float(_) => self.add(NUMBER_BYTES),
            Value::String(text) => self.string(text),
            Value::Bytes(bytes) => self.add(SEQUENCE_BYTES + bytes.len()),
            Value::Vector(vector) => self.add(OBJECT_BYTES + NUMBER_BYTES * vector.coordinates().count()),
            Value::List(items) => self.list(items),
            Value::Map(map) => self.map(map.iter()),
            Value::Node(id) => self.node(*id),
            Value::Relationship(id) => self.relationship(*id),
            Value::VirtualRelationship(relationship) => {
                self.entity([&relationship.type_name], relationship.properties.iter())?;
                self.node(relationship.start).and_then(|()| self.node(relationship.end))
            }
            Value::Path(path) => {
                self.node(path.start)?;
                path.steps.iter().try_for_each(|step| {
                    self.relationship(step.relationship).and_then(|()| self.node(step.node))
                })
            }
            Value::Copied(copied) => self.copied(copied),
            _ => self.add(OBJECT_BYTES),
        }
    }
}

/// Returns whether the engine's copy of a Python object fits in `bytes_max`. Runs in O(`bytes_max`) time.
pub fn fits_in_engine(object: &Bound<'_, PyAny>, bytes_max: usize) -> bool {
    remainder(object, bytes_max, 0).is_some()
}

/// Returns how much of `bytes` remains after copying the object.
fn remainder(object: &Bound<'_, PyAny>, bytes: usize, depth: usize) -> Option<usize> {
    let bytes = bytes.checked_sub(size_of::<Value>())?;
    let subtract_item = |bytes, item: Bound<'_, PyAny>| remainder(&item, bytes, depth + 1);
    if depth > 2 * DEPTH_MAX {
        // The conversion rejects this object.
        Some(bytes)
    } else if let Ok(text) = object.cast::<PyString>() {
        bytes.checked_sub(text.to_str().map_or(0, str::len))
    } else if let Ok(dict) = object.cast::<PyDict>() {
        dict.iter().flat_map(<[_; 2]>::from).try_fold(bytes, subtract_item)
    } else if object.is_instance_of::<PyList>() || object.is_instance_of::<PyTuple>() {
        object.try_iter().into_iter().flatten().map_while(Result::ok).try_fold(bytes, subtract_item)
    } else if depth < 2
        && let Ok(Some(names)) = object.getattr_opt("__struct_fields__")
    {
        // A request, or the operation in it.
        names
            .extract::<Vec<String>>()
            .iter()
            .flatten()
            .flat_map(|name| object.getattr(name))
            .try_fold(bytes, subtract_item)
    } else {
        Some(bytes)
    }
}
