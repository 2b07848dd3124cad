//! Encodes values, including nodes and relationships, in the dialect of a connection.

use std::collections::HashMap;
use std::sync::Arc;

use samyama_api::{OutOfMemory, OutputMemory};
use samyama_graph::entity_records::Entities;
use samyama_graph::{
    Copied, CopiedNode, CopiedRelationship, DateTime, Map, NodeId, Path, Point, RelationshipId, TypedVector,
    Value, VirtualRelationship, Zone,
};
use thiserror::Error;

use super::encode::Encoder;
use super::marker::{COORDINATES, UUID, tag};
use crate::limits::RESULT_NESTING_DEPTH_MAX;
use crate::version::Dialect;

/// An encoding failure. Any partial output must be discarded.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
pub enum EncodeError {
    #[error(
        "a value is nested deeper than {depth_max} levels and cannot be sent over Bolt; return a flatter value"
    )]
    TooDeep { depth_max: usize },
    #[error("no memory is left to encode a value")]
    OutOfMemory,
}

impl From<OutOfMemory> for EncodeError {
    fn from(_: OutOfMemory) -> Self {
        Self::OutOfMemory
    }
}

/// An upper bound for the headers, numbers and element ids that are written between two checks of the capacity.
const FIXED_BYTES_MAX: usize = 512;

/// Appends the content of a RECORD message: the list of its values.
pub fn write_record(
    out: &mut Vec<u8>,
    values: &[Value],
    dialect: Dialect,
    entities: &dyn Entities,
    memory: &mut OutputMemory,
) -> Result<(), EncodeError> {
    let depth_max = RESULT_NESTING_DEPTH_MAX;
    let mut writer =
        ValueWriter { encoder: Encoder::new(out), memory, dialect, entities, depth: 0, depth_max };
    writer.encoder.list(values.len());
    values.iter().try_for_each(|value| writer.value(value))
}

/// Appends one value. Lists and maps in it may be nested at most `depth_max` levels deep.
pub(crate) fn write_value(
    out: &mut Vec<u8>,
    value: &Value,
    dialect: Dialect,
    entities: &dyn Entities,
    depth_max: usize,
) -> Result<(), EncodeError> {
    write_value_within(out, &mut OutputMemory::default(), value, dialect, entities, depth_max)
}

/// Like [`write_value`], but charges the growth of `out` to `memory`.
pub(crate) fn write_value_within(
    out: &mut Vec<u8>,
    memory: &mut OutputMemory,
    value: &Value,
    dialect: Dialect,
    entities: &dyn Entities,
    depth_max: usize,
) -> Result<(), EncodeError> {
    ValueWriter { encoder: Encoder::new(out), memory, dialect, entities, depth: 0, depth_max }.value(value)
}

struct ValueWriter<'a> {
    encoder: Encoder<'a>,
    memory: &'a mut OutputMemory,
    dialect: Dialect,
    entities: &'a dyn Entities,
    depth: usize,
    depth_max: usize,
}

impl ValueWriter<'_> {
    #[inline]
    fn reserve(&mut self, bytes: usize) -> Result<(), OutOfMemory> {
        self.memory.grow(self.encoder.out, bytes + FIXED_BYTES_MAX)
    }

    fn string(&mut self, string: &str) -> Result<(), OutOfMemory> {
        self.reserve(string.len()).map(|()| self.encoder.string(string))
    }

    fn bytes(&mut self, bytes: &[u8]) -> Result<(), OutOfMemory> {
        self.reserve(bytes.len()).map(|()| self.encoder.bytes(bytes))
    }

    fn labels(&mut self, labels: &[Arc<str>]) -> Result<(), OutOfMemory> {
        self.reserve(0)?;
        self.encoder.list(labels.len());
        labels.iter().try_for_each(|label| self.string(label))
    }

    fn integers(&mut self, integers: Vec<i64>) -> Result<(), EncodeError> {
        self.encoder.list(integers.len());
        integers.into_iter().try_for_each(|integer| self.value(&Value::Integer(integer)))
    }

    fn value(&mut self, value: &Value) -> Result<(), EncodeError> {
        self.reserve(0)?;
        match value {
            Value::Null => self.encoder.null(),
            Value::Boolean(boolean) => self.encoder.boolean(*boolean),
            Value::Integer(integer) => self.encoder.integer(*integer),
            Value::Float(float) => self.encoder.float(*float),
            Value::String(string) => self.string(string)?,
            Value::Bytes(bytes) => self.bytes(bytes)?,
            Value::List(list) => self.list(list)?,
            Value::Map(map) => self.map(map)?,
            Value::Node(id) => self.node(*id)?,
            Value::Relationship(id) => self.relationship(*id)?,
            Value::VirtualRelationship(relationship) => self.virtual_relationship(relationship)?,
            Value::Path(path) => self.path(path)?,
            Value::Copied(copied) => self.copied(copied)?,
            Value::Date(date) => {
                self.encoder.structure(tag::DATE, 1);
                self.encoder.integer(date.days);
            }
            Value::LocalTime(time) => {
                self.encoder.structure(tag::LOCAL_TIME, 1);
                self.encoder.integer(time.nanoseconds.cast_signed());
            }
            Value::Time(time) => {
                self.encoder.structure(tag::TIME, 2);
                self.encoder.integer(time.nanoseconds.cast_signed());
                self.encoder.integer(i64::from(time.offset_seconds));
            }
            Value::LocalDateTime(date_time) => {
                self.encoder.structure(tag::LOCAL_DATE_TIME, 2);
                self.encoder.integer(date_time.seconds);
                self.encoder.integer(i64::from(date_time.nanoseconds));
            }
            Value::DateTime(date_time) => self.date_time(date_time),
            Value::Duration(duration) => {
                self.encoder.structure(tag::DURATION, 4);
                self.encoder.integer(duration.months);
                self.encoder.integer(duration.days);
                self.encoder.integer(duration.seconds);
                self.encoder.integer(i64::from(duration.nanoseconds));
            }
            Value::Point(point) => self.point(point),
            Value::Vector(vector) => self.reserve(vector.bytes().len()).map(|()| self.vector(vector))?,
            Value::Uuid(bytes) => self.uuid(bytes),
        }
        Ok(())
    }

    fn vector(&mut self, vector: &TypedVector) {
        if !self.dialect.vectors {
            return self.unknown_type(&format!(
                "VECTOR({}, {})",
                vector.dimension(),
                vector.coordinate_type().name()
            ));
        }
        self.encoder.structure(tag::VECTOR, 2);
        self.encoder.bytes(&[COORDINATES[vector.coordinate_type() as usize]]);
        self.encoder.bytes(vector.bytes());
    }

    fn uuid(&mut self, bytes: &[u8; 16]) {
        if self.dialect.uuids {
            self.encoder.raw(&[UUID]);
            self.encoder.raw(bytes);
        } else if self.dialect.vectors {
            // Bolt 6.0 has a dedicated placeholder: type name, minimum version and extra metadata.
            self.encoder.structure(tag::UNSUPPORTED_TYPE, 4);
            self.encoder.string("UUID");
            self.encoder.integer(6);
            self.encoder.integer(1);
            self.encoder.dictionary(0);
        } else {
            self.unknown_type("UUID");
        }
    }

    /// Writes the placeholder map that Neo4j uses for newer types before Bolt 6.
    fn unknown_type(&mut self, name: &str) {
        self.encoder.dictionary(2);
        ["originalType", name, "reason", "UNKNOWN_TYPE"].iter().for_each(|text| self.encoder.string(text));
    }

    fn descend(&mut self) -> Result<(), EncodeError> {
        if self.depth == self.depth_max {
            return Err(EncodeError::TooDeep { depth_max: self.depth_max });
        }
        self.depth += 1;
        Ok(())
    }

    fn list(&mut self, list: &[Value]) -> Result<(), EncodeError> {
        self.descend()?;
        self.encoder.list(list.len());
        for value in list {
            self.value(value)?;
        }
        self.depth -= 1;
        Ok(())
    }

    fn map(&mut self, map: &Map) -> Result<(), EncodeError> {
        self.descend()?;
        self.encoder.dictionary(map.len());
        for (key, value) in map.iter() {
            self.string(key)?;
            self.value(value)?;
        }
        self.depth -= 1;
        Ok(())
    }

    fn properties(&mut self, properties: &[(Arc<str>, Value)]) -> Result<(), EncodeError> {
        self.encoder.dictionary(properties.len());
        for (key, value) in properties {
            self.string(key)?;
            self.value(value)?;
        }
        Ok(())
    }

    fn node(&mut self, id: NodeId) -> Result<(), EncodeError> {
        let record = self.entities.node(id);
        self.encoder.structure(tag::NODE, if self.dialect.element_ids { 4 } else { 3 });
        self.encoder.integer(id.0.cast_signed());
        self.labels(&record.labels)?;
        self.properties(&record.properties)?;
        self.element_id(b'4', id.0);
        Ok(())
    }

    fn relationship(&mut self, id: RelationshipId) -> Result<(), EncodeError> {
        let Some(record) = self.entities.relationship(id) else {
            return self.deleted_relationship(id);
        };
        self.encoder.structure(tag::RELATIONSHIP, if self.dialect.element_ids { 8 } else { 5 });
        self.encoder.integer(id.0.cast_signed());
        self.encoder.integer(record.start.0.cast_signed());
        self.encoder.integer(record.end.0.cast_signed());
        self.string(&record.type_name)?;
        self.properties(&record.properties)?;
        self.element_id(b'5', id.0);
        self.element_id(b'4', record.start.0);
        self.element_id(b'4', record.end.0);
        Ok(())
    }

    fn virtual_relationship(&mut self, relationship: &VirtualRelationship) -> Result<(), EncodeError> {
        self.encoder.structure(tag::RELATIONSHIP, if self.dialect.element_ids { 8 } else { 5 });
        self.encoder.integer(relationship.id);
        self.encoder.integer(relationship.start.0.cast_signed());
        self.encoder.integer(relationship.end.0.cast_signed());
        self.string(&relationship.type_name)?;
        self.map(&relationship.properties)?;
        if self.dialect.element_ids {
            let uuid = self.entities.database_uuid();
            self.encoder.string(&format!("5:{uuid}:{}", relationship.id));
        }
        self.element_id(b'4', relationship.start.0);
        self.element_id(b'4', relationship.end.0);
        Ok(())
    }

    /// Writes a relationship deleted by the current statement. Only its id is known.
    fn deleted_relationship(&mut self, id: RelationshipId) -> Result<(), EncodeError> {
        self.encoder.structure(tag::RELATIONSHIP, if self.dialect.element_ids { 8 } else { 5 });
        self.encoder.integer(id.0.cast_signed());
        self.encoder.integer(-1);
        self.encoder.integer(-1);
        self.encoder.string("");
        self.encoder.dictionary(0);
        self.element_id(b'5', id.0);
        if self.dialect.element_ids {
            self.encoder.string("");
            self.encoder.string("");
        }
        Ok(())
    }

    fn unbound_relationship(&mut self, id: RelationshipId) -> Result<(), EncodeError> {
        let record = self.entities.relationship(id);
        self.encoder.structure(tag::UNBOUND_RELATIONSHIP, if self.dialect.element_ids { 4 } else { 3 });
        self.encoder.integer(id.0.cast_signed());
        match &record {
            Some(record) => {
                self.string(&record.type_name)?;
                self.properties(&record.properties)?;
            }
            None => {
                self.string("")?;
                self.encoder.dictionary(0);
            }
        }
        self.element_id(b'5', id.0);
        Ok(())
    }

    /// Writes a path: its distinct nodes and relationships in first-visit order, then two indexes per step.
    /// The relationship index is 1-based and negative for backward traversal; the node index is 0-based.
    fn path(&mut self, path: &Path) -> Result<(), EncodeError> {
        let mut nodes = IdNumbers::default();
        let mut relationships = IdNumbers::default();
        let mut indices = Vec::with_capacity(path.steps.len() * 2);
        nodes.number_of(path.start.0);
        for step in &path.steps {
            let relationship = relationships.number_of(step.relationship.0) + 1;
            indices.push(if step.forward { relationship } else { -relationship });
            indices.push(nodes.number_of(step.node.0));
        }
        self.encoder.structure(tag::PATH, 3);
        self.encoder.list(nodes.ids.len());
        for id in nodes.ids {
            self.node(NodeId(id))?;
        }
        self.encoder.list(relationships.ids.len());
        for id in relationships.ids {
            self.unbound_relationship(RelationshipId(id))?;
        }
        self.integers(indices)
    }

    fn copied(&mut self, copied: &Copied) -> Result<(), EncodeError> {
        match copied {
            Copied::Node(node) => self.copied_node(node),
            Copied::Relationship(relationship) => {
                self.encoder.structure(tag::RELATIONSHIP, if self.dialect.element_ids { 8 } else { 5 });
                [relationship.id, relationship.start, relationship.end]
                    .into_iter()
                    .for_each(|id| self.encoder.integer(id));
                self.string(&relationship.type_name)?;
                self.map(&relationship.properties)?;
                self.copied_element_id(5, &relationship.graph, relationship.id);
                self.copied_element_id(4, &relationship.graph, relationship.start);
                self.copied_element_id(4, &relationship.graph, relationship.end);
                Ok(())
            }
            Copied::Path(parts) => self.copied_path(parts),
        }
    }

    fn copied_node(&mut self, node: &CopiedNode) -> Result<(), EncodeError> {
        self.encoder.structure(tag::NODE, if self.dialect.element_ids { 4 } else { 3 });
        self.encoder.integer(node.id);
        self.labels(&node.labels)?;
        self.map(&node.properties)?;
        self.copied_element_id(4, &node.graph, node.id);
        Ok(())
    }

    /// Writes the copy of a path in the form that [`Self::path`] describes.
    fn copied_path(&mut self, parts: &[Arc<Copied>]) -> Result<(), EncodeError> {
        let (mut nodes, mut relationships) = (IdNumbers::default(), IdNumbers::default());
        let (mut distinct_nodes, mut distinct_relationships) = (Vec::new(), Vec::new());
        let (mut indices, mut from) = (Vec::new(), None);
        for part in parts {
            match &**part {
                Copied::Node(node) => {
                    let number = nodes.number_of(node.id.cast_unsigned());
                    if nodes.ids.len() > distinct_nodes.len() {
                        distinct_nodes.push(node);
                    }
                    if from.replace(node.id).is_some() {
                        indices.push(number);
                    }
                }
                Copied::Relationship(relationship) => {
                    let number = relationships.number_of(relationship.id.cast_unsigned()) + 1;
                    if relationships.ids.len() > distinct_relationships.len() {
                        distinct_relationships.push(relationship);
                    }
                    indices.push(if from == Some(relationship.start) { number } else { -number });
                }
                Copied::Path(_) => {}
            }
        }
        self.encoder.structure(tag::PATH, 3);
        self.encoder.list(distinct_nodes.len());
        for node in distinct_nodes {
            self.copied_node(node)?;
        }
        self.encoder.list(distinct_relationships.len());
        for CopiedRelationship { graph, id, type_name, properties, .. } in distinct_relationships {
            self.encoder.structure(tag::UNBOUND_RELATIONSHIP, if self.dialect.element_ids { 4 } else { 3 });
            self.encoder.integer(*id);
            self.string(type_name)?;
            self.map(properties)?;
            self.copied_element_id(5, graph, *id);
        }
        self.integers(indices)
    }

    /// Writes a copied entity's element id. The endpoints of a deleted relationship have empty ids.
    fn copied_element_id(&mut self, kind: u8, graph: &str, id: i64) {
        if self.dialect.element_ids {
            let is_known = kind == 5 || id != -1;
            self.encoder.string(&if is_known { format!("{kind}:{graph}:{id}") } else { String::new() });
        }
    }

    /// Writes an element id: `4:<database uuid>:<id>` for a node, `5:<database uuid>:<id>` for a
    /// relationship. Writes nothing in a dialect without element ids.
    fn element_id(&mut self, kind: u8, id: u64) {
        if !self.dialect.element_ids {
            return;
        }
        let mut digits = [0; 20];
        let digits = decimal(id, &mut digits);
        let uuid = self.entities.database_uuid();
        self.encoder.string_header(3 + uuid.len() + digits.len());
        self.encoder.raw(&[kind, b':']);
        self.encoder.raw(uuid.as_bytes());
        self.encoder.raw(b":");
        self.encoder.raw(digits);
    }

    fn date_time(&mut self, date_time: &DateTime) {
        let utc = self.dialect.utc_datetimes;
        let (tag, offset_seconds) = match &date_time.zone {
            Zone::Offset(offset) if utc => (tag::DATE_TIME, *offset),
            Zone::Offset(offset) => (tag::DATE_TIME_LOCAL_SECONDS, *offset),
            Zone::Named { offset_seconds, .. } if utc => (tag::DATE_TIME_ZONE_NAME, *offset_seconds),
            Zone::Named { offset_seconds, .. } => (tag::DATE_TIME_ZONE_NAME_LOCAL_SECONDS, *offset_seconds),
        };
        let seconds = if utc { date_time.seconds } else { date_time.seconds + i64::from(offset_seconds) };
        self.encoder.structure(tag, 3);
        self.encoder.integer(seconds);
        self.encoder.integer(i64::from(date_time.nanoseconds));
        match &date_time.zone {
            Zone::Offset(offset) => self.encoder.integer(i64::from(*offset)),
            Zone::Named { name, .. } => self.encoder.string(name),
        }
    }

    fn point(&mut self, point: &Point) {
        match point.z {
            None => self.encoder.structure(tag::POINT_2D, 3),
            Some(_) => self.encoder.structure(tag::POINT_3D, 4),
        }
        self.encoder.integer(i64::from(point.srid));
        self.encoder.float(point.x);
        self.encoder.float(point.y);
        if let Some(z) = point.z {
            self.encoder.float(z);
        }
    }
}

/// Numbers ids from 0 in the order in which they first occur.
#[derive(Default)]
struct IdNumbers {
    ids: Vec<u64>,
    numbers: HashMap<u64, i64>,
}

impl IdNumbers {
    fn number_of(&mut self, id: u64) -> i64 {
        let ids = &mut self.ids;
        *self.numbers.entry(id).or_insert_with(|| {
            ids.push(id);
            ids.len() as i64 - 1
        })
    }
}

fn decimal(mut number: u64, digits: &mut [u8; 20]) -> &[u8] {
    let mut start = digits.len();
    loop {
        start -= 1;
        digits[start] = b'0' + (number % 10) as u8;
        number /= 10;
        if number == 0 {
            return &digits[start..];
        }
    }
}
