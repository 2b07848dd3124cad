//! Decodes the structures of the Bolt protocol into values.
//!
//! A server accepts temporal values, durations, points and vectors. A client also accepts nodes,
//! relationships and paths, as copies ([`Copied`]). Datetimes are accepted in both forms, with UTC seconds
//! and with local seconds, regardless of the negotiated version.

use std::sync::Arc;

use samyama_graph::{
    CoordinateType, Copied, CopiedNode, CopiedRelationship, Date, DateTime, Duration, LocalDateTime,
    LocalTime, Map, Point, Time, TypedVector, Value, Zone,
};

use super::decode::{DecodeError, Decoder};
use super::marker::{COORDINATES, tag};

const NANOSECONDS_PER_SECOND: i64 = 1_000_000_000;
const NANOSECONDS_PER_DAY: i64 = 86_400 * NANOSECONDS_PER_SECOND;
const OFFSET_SECONDS_MAX: i64 = 18 * 3600;
/// Cypher years range over ±999,999,999. The earliest date is this many days before 1970.
const DAYS_MAX: i64 = 365_243_219_162;

impl Decoder<'_, '_> {
    pub(super) fn structure_value(&mut self, tag: u8, fields: usize) -> Result<Value, DecodeError> {
        Ok(match (tag, fields) {
            (tag::DATE, 1) => {
                let days = self.integer_in("a date's days", -DAYS_MAX..=DAYS_MAX)?;
                Value::Date(Date { days })
            }
            (tag::TIME, 2) => {
                Value::Time(Time { nanoseconds: self.time_of_day()?, offset_seconds: self.offset()? })
            }
            (tag::LOCAL_TIME, 1) => Value::LocalTime(LocalTime { nanoseconds: self.time_of_day()? }),
            (tag::LOCAL_DATE_TIME, 2) => Value::LocalDateTime(LocalDateTime {
                seconds: self.seconds()?,
                nanoseconds: self.nanoseconds()?,
            }),
            (
                tag::DATE_TIME
                | tag::DATE_TIME_ZONE_NAME
                | tag::DATE_TIME_LOCAL_SECONDS
                | tag::DATE_TIME_ZONE_NAME_LOCAL_SECONDS,
                3,
            ) => self.date_time(tag)?,
            (tag::DURATION, 4) => self.duration()?,
            (tag::POINT_2D, 3) => self.point(false)?,
            (tag::POINT_3D, 4) => self.point(true)?,
            (tag::VECTOR, 2) => self.vector()?,
            _ if self.accepts_entities => self.entity(tag, fields)?.into(),
            _ => return Err(DecodeError::UnknownStructure { tag, fields }),
        })
    }

    fn date_time(&mut self, tag: u8) -> Result<Value, DecodeError> {
        let seconds = self.seconds()?;
        let nanoseconds = self.nanoseconds()?;
        let is_local = matches!(tag, tag::DATE_TIME_LOCAL_SECONDS | tag::DATE_TIME_ZONE_NAME_LOCAL_SECONDS);
        let zone = if matches!(tag, tag::DATE_TIME | tag::DATE_TIME_LOCAL_SECONDS) {
            Zone::Offset(self.offset()?)
        } else {
            let name = self.string()?;
            let offset = if is_local {
                self.zones.offset_at_local(name, seconds)
            } else {
                self.zones.offset_at_instant(name, seconds)
            };
            let offset_seconds =
                offset.ok_or_else(|| DecodeError::InvalidValue(format!("unknown time zone '{name}'")))?;
            Zone::Named { name: self.interner.key(name), offset_seconds }
        };
        let offset = match &zone {
            Zone::Offset(offset_seconds) | Zone::Named { offset_seconds, .. } => i64::from(*offset_seconds),
        };
        let seconds = if is_local { seconds - offset } else { seconds };
        Ok(Value::DateTime(Arc::new(DateTime { seconds, nanoseconds, zone })))
    }

    /// Reads a duration, carrying excess nanoseconds into seconds as [`Duration`] requires.
    fn duration(&mut self) -> Result<Value, DecodeError> {
        let months = self.integer()?;
        let days = self.integer()?;
        let seconds = self.integer()?;
        let nanoseconds = self.integer()?;
        let seconds = seconds
            .checked_add(nanoseconds.div_euclid(NANOSECONDS_PER_SECOND))
            .ok_or_else(|| DecodeError::InvalidValue("a duration's seconds are out of range".to_owned()))?;
        let nanoseconds = nanoseconds.rem_euclid(NANOSECONDS_PER_SECOND) as i32;
        let duration = Duration { months, days, seconds, nanoseconds };
        if !duration.is_in_range() {
            let text = "a duration is too long: its seconds do not fit in 64 bits";
            return Err(DecodeError::InvalidValue(text.to_owned()));
        }
        Ok(Value::Duration(Arc::new(duration)))
    }

    fn point(&mut self, has_z: bool) -> Result<Value, DecodeError> {
        let (srid, x, y) = (self.integer()?, self.float()?, self.float()?);
        let z = if has_z { Some(self.float()?) } else { None };
        let point =
            Point::new(srid, x, y, z).map_err(|reason| DecodeError::InvalidValue(reason.to_string()))?;
        Ok(Value::Point(Arc::new(point)))
    }

    fn vector(&mut self) -> Result<Value, DecodeError> {
        let (Value::Bytes(marker), Value::Bytes(bytes)) = (self.value()?, self.value()?) else {
            return Err(DecodeError::InvalidValue("both fields of a vector must be byte arrays".to_owned()));
        };
        let index = COORDINATES.iter().position(|byte| [*byte] == *marker);
        let at =
            index.ok_or_else(|| DecodeError::InvalidValue("unknown vector coordinate type".to_owned()))?;
        let vector = TypedVector::from_bytes(CoordinateType::ALL[at], &bytes);
        vector.map(Value::from).map_err(|reason| DecodeError::InvalidValue(reason.to_string()))
    }

    fn entity(&mut self, tag: u8, fields: usize) -> Result<Copied, DecodeError> {
        match (tag, fields) {
            (tag::NODE, 3 | 4) => self.node(fields == 4),
            (tag::RELATIONSHIP, 5 | 8) => {
                let id = self.integer()?;
                let ends = (self.integer()?, self.integer()?);
                let relationship = self.unbound_relationship(id, fields == 8)?;
                if fields == 8 {
                    // The endpoints' element ids only repeat the ids read above.
                    self.string()?;
                    self.string()?;
                }
                Ok(with_endpoints(relationship, ends))
            }
            (tag::PATH, 3) => self.path(),
            _ => Err(DecodeError::UnknownStructure { tag, fields }),
        }
    }

    fn node(&mut self, has_element_id: bool) -> Result<Copied, DecodeError> {
        let id = self.integer()?;
        let mut labels = Vec::new();
        for _ in 0..self.list()? {
            let label = self.string()?;
            labels.push(self.interner.key(label));
        }
        let properties = self.properties()?;
        Ok(Copied::Node(CopiedNode { graph: self.graph(has_element_id)?, id, labels, properties }))
    }

    /// Reads what follows the ids of a relationship: type, properties and element id. Its nodes are not known yet.
    /// A relationship that was deleted by the statement that returned it has no type.
    fn unbound_relationship(
        &mut self,
        id: i64,
        has_element_id: bool,
    ) -> Result<CopiedRelationship, DecodeError> {
        let type_name = self.string()?;
        let type_name = self.interner.key(type_name);
        let properties = self.properties()?;
        let graph = self.graph(has_element_id)?;
        Ok(CopiedRelationship { graph, id, start: -1, end: -1, type_name, properties })
    }

    /// Reads an element id, and returns the UUID of the database in it. Older versions of Bolt have none.
    fn graph(&mut self, has_element_id: bool) -> Result<Arc<str>, DecodeError> {
        let element_id = if has_element_id { self.string()? } else { "" };
        let graph = element_id.split(':').nth(1).unwrap_or_default();
        Ok(self.interner.key(graph))
    }

    /// Reads a path. It has a list of distinct nodes and a list of distinct relationships, followed by two
    /// numbers for each step: the position of its relationship (from 1, and negative if the relationship was
    /// walked against its direction), and the position of the node that it reaches (from 0).
    fn path(&mut self) -> Result<Copied, DecodeError> {
        let mut nodes = Vec::new();
        for _ in 0..self.list()? {
            let fields = self.structure_tagged(tag::NODE, &[3, 4])?;
            nodes.push(Arc::new(self.node(fields == 4)?));
        }
        let mut relationships = Vec::new();
        for _ in 0..self.list()? {
            let fields = self.structure_tagged(tag::UNBOUND_RELATIONSHIP, &[3, 4])?;
            let id = self.integer()?;
            relationships.push(self.unbound_relationship(id, fields == 4)?);
        }
        let invalid = || DecodeError::InvalidValue("a path index is out of range".to_owned());
        let mut from = nodes.first().ok_or_else(invalid)?;
        let mut parts = vec![Arc::clone(from)];
        for _ in 0..self.list()? / 2 {
            let (number, node) = (self.integer()?, self.integer()?);
            let position =
                usize::try_from(number.unsigned_abs()).ok().and_then(|number| number.checked_sub(1));
            let relationship =
                position.and_then(|position| relationships.get(position)).ok_or_else(invalid)?.clone();
            let node = usize::try_from(node).ok().and_then(|node| nodes.get(node)).ok_or_else(invalid)?;
            let (before, after) = (from.id().unwrap_or(-1), node.id().unwrap_or(-1));
            let ends = if number > 0 { (before, after) } else { (after, before) };
            parts.extend([Arc::new(with_endpoints(relationship, ends)), Arc::clone(node)]);
            from = node;
        }
        Ok(Copied::Path(parts))
    }

    fn structure_tagged(&mut self, expected: u8, lengths: &[usize]) -> Result<usize, DecodeError> {
        match self.structure()? {
            (tag, fields) if tag == expected && lengths.contains(&fields) => Ok(fields),
            (tag, fields) => Err(DecodeError::UnknownStructure { tag, fields }),
        }
    }

    fn properties(&mut self) -> Result<Arc<Map>, DecodeError> {
        let mut properties = Vec::new();
        self.entries(|key, decoder| {
            let key = decoder.interner.key(key);
            properties.push((key, decoder.value()?));
            Ok(())
        })?;
        Ok(Arc::new(Map::from_pairs(properties)))
    }

    fn time_of_day(&mut self) -> Result<u64, DecodeError> {
        let nanoseconds = self.integer_in("the nanoseconds of a time", 0..=NANOSECONDS_PER_DAY - 1)?;
        Ok(nanoseconds.unsigned_abs())
    }

    fn nanoseconds(&mut self) -> Result<u32, DecodeError> {
        let nanoseconds = self.integer_in("nanoseconds", 0..=NANOSECONDS_PER_SECOND - 1)?;
        Ok(nanoseconds as u32)
    }

    fn seconds(&mut self) -> Result<i64, DecodeError> {
        self.integer_in("the seconds of a datetime", -DAYS_MAX * 86_400..=DAYS_MAX * 86_400)
    }

    fn offset(&mut self) -> Result<i32, DecodeError> {
        let offset = self.integer_in("an offset from UTC", -OFFSET_SECONDS_MAX..=OFFSET_SECONDS_MAX)?;
        Ok(offset as i32)
    }

    fn integer_in(&mut self, what: &str, range: std::ops::RangeInclusive<i64>) -> Result<i64, DecodeError> {
        let number = self.integer()?;
        if !range.contains(&number) {
            let text = format!("{what} must be from {} to {}, not {number}", range.start(), range.end());
            return Err(DecodeError::InvalidValue(text));
        }
        Ok(number)
    }
}

fn with_endpoints(relationship: CopiedRelationship, (start, end): (i64, i64)) -> Copied {
    Copied::Relationship(CopiedRelationship { start, end, ..relationship })
}

#[cfg(test)]
#[allow(clippy::expect_used)] // Setup failures should panic.
mod tests {
    use samyama_graph::{NodeId, Path, PathStep, RelationshipId};

    use super::*;
    use crate::packstream::{Encoder, Interner, UtcOnly, write_value};
    use crate::version::{Dialect, Version};
    use samyama_graph::entity_records::{Entities, NodeRecord, RelationshipRecord};

    /// A graph with the nodes 1 and 2, and relationship 7 from 1 to 2. Relationship 8 has been deleted.
    struct Graph;

    impl Entities for Graph {
        fn node(&self, id: NodeId) -> NodeRecord {
            let properties = vec![(Arc::from("n"), Value::Integer(id.0.cast_signed()))];
            NodeRecord { labels: vec![Arc::from("A")], properties }
        }

        fn relationship(&self, id: RelationshipId) -> Option<RelationshipRecord> {
            (id.0 == 7).then(|| RelationshipRecord {
                start: NodeId(1),
                end: NodeId(2),
                type_name: Arc::from("R"),
                properties: vec![(Arc::from("w"), Value::Float(0.5))],
            })
        }

        fn database_uuid(&self) -> &str {
            "uuid"
        }
    }

    fn round_trip(value: &Value) -> Result<Value, DecodeError> {
        let mut bytes = Vec::new();
        let dialect = Dialect::new(Version::new(5, 8), true);
        write_value(&mut bytes, value, dialect, &Graph, 8).expect("not a nested value");
        let mut interner = Interner::new();
        let read = Decoder::new(&bytes, 8, &mut interner, &UtcOnly).with_entities().value()?;
        // Copied entities round-trip unchanged.
        let mut encoded = Vec::new();
        write_value(&mut encoded, &read, dialect, &Graph, 8).expect("not a nested value");
        assert_eq!(bytes, encoded);
        Ok(read)
    }

    fn describe(copied: &Copied) -> String {
        let id = copied.element_id().unwrap_or_default();
        let properties = copied.properties().map(|map| map.iter().collect::<Vec<_>>());
        match copied {
            Copied::Node(node) => format!("{id} {:?} {properties:?}", node.labels),
            Copied::Relationship(relationship) => {
                format!(
                    "{id} {}-{}->{} {properties:?}",
                    relationship.start, relationship.type_name, relationship.end
                )
            }
            Copied::Path(parts) => parts.iter().map(|part| describe(part)).collect::<Vec<_>>().join("; "),
        }
    }

    #[test]
    fn paths_round_trip_with_entity_content() {
        // The path is 2 <-[7]- 1 -[7]-> 2: first against the direction of the relationship, then along it.
        let step = |forward, node| PathStep { relationship: RelationshipId(7), forward, node: NodeId(node) };
        let path = Path { start: NodeId(2), steps: vec![step(false, 1), step(true, 2)] };
        let Ok(Value::Copied(read)) = round_trip(&Value::Path(Arc::new(path))) else { panic!("not a path") };
        let second_node = r#"4:uuid:2 ["A"] Some([("n", Integer(2))])"#;
        let relationship = r#"5:uuid:7 1-R->2 Some([("w", Float(0.5))])"#;
        let first_node = r#"4:uuid:1 ["A"] Some([("n", Integer(1))])"#;
        assert_eq!(
            describe(&read),
            [second_node, relationship, first_node, relationship, second_node].join("; ")
        );
    }

    #[test]
    fn live_and_deleted_entities_round_trip() {
        let decode = |id| match round_trip(&Value::Relationship(RelationshipId(id))) {
            Ok(Value::Copied(read)) => describe(&read),
            other => format!("{other:?}"),
        };
        assert_eq!(decode(7), r#"5:uuid:7 1-R->2 Some([("w", Float(0.5))])"#);
        assert_eq!(decode(8), "5:uuid:8 -1-->-1 Some([])");
    }

    #[test]
    fn client_entities_and_invalid_path_indexes_are_rejected() {
        let mut bytes = Vec::new();
        let mut encoder = Encoder::new(&mut bytes);
        encoder.structure(tag::PATH, 3);
        for _ in 0..2 {
            encoder.list(0);
        }
        encoder.list(2);
        encoder.integer(1);
        encoder.integer(1);
        let mut interner = Interner::new();
        let rejected = Decoder::new(&bytes, 8, &mut interner, &UtcOnly).value();
        assert!(matches!(rejected, Err(DecodeError::UnknownStructure { .. })));
        let broken = Decoder::new(&bytes, 8, &mut interner, &UtcOnly).with_entities().value();
        assert!(matches!(broken, Err(DecodeError::InvalidValue(_))), "{broken:?}");
    }
}
