//! Writes values as JSON. Nodes, relationships and paths must be copies ([`Copied`]).

use std::collections::BTreeMap;
use std::io::{self, Write};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use samyama_api::OutputMemory;
use samyama_exec::expression::functions::{coordinate_texts, crs_name, to_text};
use samyama_graph::{Copied, CopiedNode, CopiedRelationship, Map, Point, TypedVector, Value, Zone};
use serde_json::json;

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Notation {
    /// Values that JSON has no type for are strings.
    Plain,
    /// A lossless encoding in which each value is tagged with its type.
    Typed,
    /// The notation of the transactional API, in which a node or relationship is the map of its properties.
    Transactional,
}

/// Appends JSON to a buffer. The output is incomplete if `memory` is exhausted afterwards.
pub struct JsonWriter<'a> {
    pub out: &'a mut Vec<u8>,
    pub memory: &'a mut OutputMemory,
    pub notation: Notation,
}

impl Write for JsonWriter<'_> {
    #[inline]
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.memory.grow(self.out, bytes.len()).map_err(|_| io::ErrorKind::OutOfMemory)?;
        self.out.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl JsonWriter<'_> {
    pub fn raw(&mut self, json: &str) -> &mut Self {
        drop(self.write_all(json.as_bytes()));
        self
    }

    pub fn string(&mut self, text: &str) -> &mut Self {
        drop(serde_json::to_writer(&mut *self, text));
        self
    }

    /// Writes items between brackets, such as `"[]"`.
    pub fn sequence<T>(
        &mut self,
        brackets: &str,
        items: impl IntoIterator<Item = T>,
        mut write: impl FnMut(&mut Self, T),
    ) -> &mut Self {
        self.raw(&brackets[..1]);
        for (at, item) in items.into_iter().enumerate() {
            if self.memory.is_exhausted() {
                break;
            }
            write(self.raw(if at > 0 { "," } else { "" }), item);
        }
        self.raw(&brackets[1..])
    }

    pub fn strings<T: AsRef<str>>(&mut self, items: impl IntoIterator<Item = T>) -> &mut Self {
        self.sequence("[]", items, |writer, item| _ = writer.string(item.as_ref()))
    }

    pub fn list(&mut self, items: &[Value]) -> &mut Self {
        self.sequence("[]", items, |writer, item| _ = writer.value(item))
    }

    pub fn map(&mut self, map: &Map) -> &mut Self {
        self.sequence("{}", map.iter(), |writer, (key, item)| _ = writer.string(key).raw(":").value(item))
    }

    pub fn value(&mut self, value: &Value) -> &mut Self {
        if self.notation != Notation::Typed {
            return self.content(value);
        }
        self.raw(r#"{"$type":""#).raw(type_name(value)).raw(r#"","_value":"#).content(value).raw("}")
    }

    fn content(&mut self, value: &Value) -> &mut Self {
        let is_typed = self.notation == Notation::Typed;
        match value {
            Value::Null | Value::Boolean(_) => self.raw(&to_text(value)),
            Value::Integer(_) if !is_typed => self.raw(&to_text(value)),
            Value::Float(float) if !is_typed && float.is_finite() => self.raw(&to_text(value)),
            Value::String(text) => self.string(text),
            Value::Bytes(bytes) => self.string(&STANDARD.encode(bytes)),
            Value::List(items) => self.list(items),
            Value::Map(map) => self.map(map),
            Value::Copied(copied) => self.entity(copied),
            Value::Point(point) => self.point(point),
            Value::Vector(vector) => self.vector(vector),
            Value::LocalTime(_) | Value::Time(_) | Value::LocalDateTime(_) | Value::DateTime(_) => {
                let text = to_text(value);
                match self.notation {
                    Notation::Typed => self.string(&text),
                    Notation::Plain => self.string(text.split('[').next().unwrap_or_default()),
                    Notation::Transactional => self.string(&to_java_format(&text)),
                }
            }
            other => self.string(&to_text(other)),
        }
    }

    fn entity(&mut self, copied: &Copied) -> &mut Self {
        let is_typed = self.notation == Notation::Typed;
        let key = |plain, typed| if is_typed { typed } else { plain };
        let id = copied.element_id().unwrap_or_default();
        let properties = match copied {
            Copied::Path(parts) => {
                return self
                    .sequence("[]", parts, |writer, part| _ = writer.value(&Value::Copied(part.clone())));
            }
            Copied::Node(CopiedNode { properties, .. })
            | Copied::Relationship(CopiedRelationship { properties, .. })
                if self.notation == Notation::Transactional =>
            {
                return self.map(properties);
            }
            Copied::Node(node) => {
                self.raw(key(r#"{"elementId":"#, r#"{"_element_id":"#)).string(&id);
                self.raw(key(r#","labels":"#, r#","_labels":"#)).strings(&node.labels);
                &node.properties
            }
            Copied::Relationship(relationship) => {
                self.raw(key(r#"{"elementId":"#, r#"{"_element_id":"#)).string(&id);
                self.raw(key(r#","startNodeElementId":"#, r#","_start_node_element_id":"#));
                self.string(&node_id(relationship, relationship.start));
                self.raw(key(r#","endNodeElementId":"#, r#","_end_node_element_id":"#))
                    .string(&node_id(relationship, relationship.end));
                self.raw(key(r#","type":"#, r#","_type":"#)).string(&relationship.type_name);
                &relationship.properties
            }
        };
        self.raw(key(r#","properties":"#, r#","_properties":"#)).map(properties).raw("}")
    }

    fn point(&mut self, point: &Point) -> &mut Self {
        let numbers: Vec<_> = [point.x, point.y].into_iter().chain(point.z).map(Value::Float).collect();
        let (srid, name) = (point.srid, crs_name(point.srid));
        if self.notation != Notation::Transactional {
            let numbers = numbers.iter().map(to_text).collect::<Vec<_>>().join(" ");
            return self.string(&format!(
                "SRID={srid};POINT {}({numbers})",
                if point.z.is_some() { "Z " } else { "" }
            ));
        }
        let authority = if name.starts_with("wgs") { "epsg" } else { "sr-org" };
        let link = json!({"href": format!("https://spatialreference.org/ref/{authority}/{srid}/ogcwkt/"), "type": "ogcwkt"});
        let crs = json!({"srid": srid, "name": name, "type": "link", "properties": link});
        self.raw(r#"{"type":"Point","coordinates":"#).list(&numbers).raw(&format!(r#","crs":{crs}}}"#))
    }

    fn vector(&mut self, vector: &TypedVector) -> &mut Self {
        if self.notation != Notation::Typed {
            return self.sequence("[]", coordinate_texts(vector), |writer, text| _ = writer.raw(&text));
        }
        let name = vector.coordinate_type().name().replace("INTEGER", "INT");
        self.raw(r#"{"coordinatesType":"#).string(&name).raw(r#","coordinates":"#);
        self.strings(coordinate_texts(vector)).raw("}")
    }

    /// Writes the `meta` of a row of the transactional API: one entry for each value, with lists and maps
    /// flattened.
    pub fn meta(&mut self, row: &[Value]) -> &mut Self {
        self.sequence("[]", leaves(row), |writer, value| match value {
            Value::Copied(copied) => writer.entity_meta(copied),
            Value::Date(_)
            | Value::LocalTime(_)
            | Value::Time(_)
            | Value::LocalDateTime(_)
            | Value::DateTime(_)
            | Value::Duration(_)
            | Value::Point(_) => {
                _ = writer.raw(&json!({"type": value.type_name().to_lowercase()}).to_string())
            }
            _ => _ = writer.raw("null"),
        })
    }

    fn entity_meta(&mut self, copied: &Copied) {
        let (kind, is_deleted) = match copied {
            Copied::Path(parts) => {
                self.sequence("[]", parts, |writer, part| writer.entity_meta(part));
                return;
            }
            Copied::Node(_) => ("node", false),
            Copied::Relationship(relationship) => ("relationship", relationship.type_name.is_empty()),
        };
        let meta =
            json!({"id": copied.id(), "elementId": copied.element_id(), "type": kind, "deleted": is_deleted});
        self.raw(&meta.to_string());
    }

    /// Writes the `graph` field of a transactional API row: its distinct nodes and relationships.
    pub fn graph(&mut self, row: &[Value]) -> &mut Self {
        let (mut nodes, mut relationships) = (BTreeMap::new(), BTreeMap::new());
        for value in leaves(row) {
            let Value::Copied(copied) = value else { continue };
            let parts =
                if let Copied::Path(parts) = &**copied { parts } else { std::slice::from_ref(copied) };
            for part in parts {
                let id = part.element_id().unwrap_or_default();
                match &**part {
                    Copied::Node(node) => _ = nodes.insert(id, node),
                    Copied::Relationship(relationship) => _ = relationships.insert(id, relationship),
                    Copied::Path(_) => {}
                }
            }
        }
        self.raw(r#"{"nodes":"#).sequence("[]", nodes, |writer, (id, node)| {
            writer.raw(&format!(r#"{{"id":"{}","elementId":"#, node.id)).string(&id);
            writer
                .raw(r#","labels":"#)
                .strings(&node.labels)
                .raw(r#","properties":"#)
                .map(&node.properties)
                .raw("}");
        });
        self.raw(r#","relationships":"#).sequence("[]", relationships, |writer, (id, relationship)| {
            writer.raw(&format!(r#"{{"id":"{}","elementId":"#, relationship.id)).string(&id);
            for (end, node) in [("start", relationship.start), ("end", relationship.end)] {
                writer
                    .raw(&format!(r#","{end}Node":"{node}","{end}NodeElementId":"#))
                    .string(&node_id(relationship, node));
            }
            writer
                .raw(r#","type":"#)
                .string(&relationship.type_name)
                .raw(r#","properties":"#)
                .map(&relationship.properties)
                .raw("}");
        });
        self.raw("}")
    }
}

/// Returns the name of a value's type in typed JSON.
fn type_name(value: &Value) -> &'static str {
    match value {
        Value::Bytes(_) => "Base64",
        Value::DateTime(time) if matches!(time.zone, Zone::Offset(_)) => "OffsetDateTime",
        Value::DateTime(_) => "ZonedDateTime",
        other => other.type_name(),
    }
}

/// Returns the element id of a relationship endpoint. A relationship deleted by its own statement has none.
fn node_id(relationship: &CopiedRelationship, id: i64) -> String {
    if id == -1 { String::new() } else { format!("4:{}:{id}", relationship.graph) }
}

/// Returns the values in order, flattening lists and maps.
fn leaves(row: &[Value]) -> impl Iterator<Item = &Value> {
    let mut open: Vec<Box<dyn Iterator<Item = &Value>>> = vec![Box::new(row.iter())];
    std::iter::from_fn(move || {
        loop {
            match open.last_mut()?.next() {
                Some(Value::List(items)) => open.push(Box::new(items.iter())),
                Some(Value::Map(map)) => open.push(Box::new(map.iter().map(|(_, item)| item))),
                Some(leaf) => return Some(leaf),
                None => drop(open.pop()),
            }
        }
    })
}

/// Reformats a time like Java's `toString`: omits zero seconds and uses 3, 6 or 9 fractional digits.
fn to_java_format(text: &str) -> String {
    let Some((minutes, rest)) = text.find(':').map(|colon| text.split_at(colon + 3)) else {
        return text.to_owned();
    };
    let (seconds, zone) = rest.split_at(rest.find(['Z', '+', '-']).unwrap_or(rest.len()));
    let width = match seconds.split_once('.') {
        Some((_, fraction)) => ":00.".len() + fraction.len().next_multiple_of(3),
        None if seconds == ":00" => return format!("{minutes}{zone}"),
        None => 0,
    };
    format!("{minutes}{seconds:0<width$}{zone}")
}
