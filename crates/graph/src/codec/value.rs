//! Encodes a value as a tag byte followed by the fields of its type. Nodes, relationships and paths are
//! encoded as references. No property can contain one, but results that one server sends to another can.

use std::io::{self, Read, Write};
use std::sync::Arc;

use borsh::{BorshDeserialize, BorshSerialize};
use samyama_bytes::{FormatError, ReadBytes, WriteBytes, malformed};

use crate::limits::VALUE_DEPTH_MAX;
use crate::{
    CoordinateType, Copied, CopiedNode, CopiedRelationship, Date, DateTime, Duration, LocalDateTime,
    LocalTime, Map, NodeId, Path, PathStep, Point, RelationshipId, Time, TypedVector, Value,
    VirtualRelationship, Zone,
};

/// A list of at least this many floats, such as an embedding, is stored as f32 if that is lossless.
const SINGLES_MIN: usize = 8;

pub fn encode_value(value: &Value, out: &mut Vec<u8>) {
    match value {
        Value::Null => out.push(0),
        Value::Boolean(x) => out.push(1 + u8::from(*x)),
        Value::Integer(x) => put_tagged(out, 3, |out| out.put_int(*x)),
        Value::Float(x) => put_tagged(out, 4, |out| out.put_f64(*x)),
        Value::String(x) => put_tagged(out, 5, |out| out.put_str(x)),
        Value::Bytes(x) => put_tagged(out, 6, |out| out.put_bytes(x)),
        Value::List(items)
            if items.len() >= SINGLES_MIN && items.iter().all(|item| as_single(item).is_some()) =>
        {
            put_tagged(out, 20, |out| {
                out.put_uint(items.len() as u64);
                out.extend(items.iter().filter_map(as_single).flat_map(f32::to_le_bytes));
            })
        }
        Value::List(items) => put_tagged(out, 7, |out| {
            out.put_uint(items.len() as u64);
            items.iter().for_each(|item| encode_value(item, out));
        }),
        Value::Map(map) => put_tagged(out, 8, |out| {
            out.put_uint(map.len() as u64);
            for (key, value) in map.iter() {
                out.put_str(key);
                encode_value(value, out);
            }
        }),
        Value::Node(id) => put_tagged(out, 9, |out| out.put_uint(id.0)),
        Value::Relationship(id) => put_tagged(out, 10, |out| out.put_uint(id.0)),
        Value::VirtualRelationship(relationship) => put_tagged(out, 19, |out| {
            out.put_int(relationship.id);
            out.put_uint(relationship.start.0);
            out.put_uint(relationship.end.0);
            out.put_str(&relationship.type_name);
            encode_value(&Value::Map(Arc::clone(&relationship.properties)), out);
        }),
        Value::Path(path) => put_tagged(out, 11, |out| encode_path(path, out)),
        Value::Copied(copied) => put_tagged(out, 23, |out| encode_copied(copied, out)),
        Value::Date(x) => put_tagged(out, 12, |out| out.put_int(x.days)),
        Value::LocalTime(x) => put_tagged(out, 13, |out| out.put_uint(x.nanoseconds)),
        Value::Time(x) => put_tagged(out, 14, |out| {
            out.put_uint(x.nanoseconds);
            out.put_int(i64::from(x.offset_seconds));
        }),
        Value::LocalDateTime(x) => put_tagged(out, 15, |out| {
            out.put_int(x.seconds);
            out.put_uint(u64::from(x.nanoseconds));
        }),
        Value::DateTime(x) => put_tagged(out, 16, |out| encode_date_time(x, out)),
        Value::Duration(x) => put_tagged(out, 17, |out| {
            [x.months, x.days, x.seconds, i64::from(x.nanoseconds)]
                .into_iter()
                .for_each(|part| out.put_int(part));
        }),
        Value::Point(x) => put_tagged(out, 18, |out| encode_point(x, out)),
        Value::Vector(x) => put_tagged(out, 21, |out| {
            out.push(x.coordinate_type() as u8);
            out.put_bytes(x.bytes());
        }),
        Value::Uuid(x) => put_tagged(out, 22, |out| out.extend(x)),
    }
}

fn as_single(value: &Value) -> Option<f32> {
    let Value::Float(number) = value else { return None };
    Some(*number as f32).filter(|single| f64::from(*single) == *number)
}

fn put_tagged(out: &mut Vec<u8>, tag: u8, rest: impl FnOnce(&mut Vec<u8>)) {
    out.push(tag);
    rest(out);
}

fn encode_path(path: &Path, out: &mut Vec<u8>) {
    out.put_uint(path.start.0);
    out.put_uint(path.steps.len() as u64);
    for step in &path.steps {
        out.put_uint(step.relationship.0);
        out.push(u8::from(step.forward));
        out.put_uint(step.node.0);
    }
}

fn encode_copied(copied: &Copied, out: &mut Vec<u8>) {
    match copied {
        Copied::Node(node) => out.put_borsh(&(0_u8, &node.graph, node.id, &node.labels)),
        Copied::Relationship(CopiedRelationship { graph, id, start, end, type_name, .. }) => {
            out.put_borsh(&(1_u8, graph, id, start, end, type_name))
        }
        Copied::Path(parts) => put_tagged(out, 2, |out| {
            out.put_uint(parts.len() as u64);
            parts.iter().for_each(|part| encode_copied(part, out));
        }),
    }
    copied.properties().inspect(|properties| encode_value(&Value::Map(Arc::clone(properties)), out));
}

fn encode_date_time(x: &DateTime, out: &mut Vec<u8>) {
    out.put_int(x.seconds);
    out.put_uint(u64::from(x.nanoseconds));
    match &x.zone {
        Zone::Offset(seconds) => {
            out.push(0);
            out.put_int(i64::from(*seconds));
        }
        Zone::Named { name, offset_seconds } => {
            out.push(1);
            out.put_str(name);
            out.put_int(i64::from(*offset_seconds));
        }
    }
}

fn encode_point(x: &Point, out: &mut Vec<u8>) {
    out.put_uint(u64::from(x.srid));
    out.push(2 + u8::from(x.z.is_some()));
    for coordinate in [Some(x.x), Some(x.y), x.z].into_iter().flatten() {
        out.put_f64(coordinate);
    }
}

/// Decodes one value and moves `bytes` past it. Never panics, and never allocates memory for a length that it
/// has not checked.
///
/// # Errors
/// If the bytes are truncated, contain an unknown tag, or contain a value that is nested too deeply.
pub fn decode_value(bytes: &mut &[u8]) -> Result<Value, FormatError> {
    decode_at(bytes, 0)
}

/// Like [`decode_value`], for a property in an untrusted file. One byte can decode to dozens, so `charge` gets the
/// number of values before they are allocated.
#[inline]
pub(super) fn decode_property(
    bytes: &mut &[u8],
    charge: impl FnOnce(usize) -> Result<(), FormatError>,
) -> Result<Value, FormatError> {
    let decode_scalar = |bytes: &mut &[u8]| match bytes.first() {
        Some(7..=11 | 19 | 20 | 23) => malformed("a value that cannot be a property"),
        _ => decode_value(bytes),
    };
    let Some((tag @ (7 | 20), mut rest)) = bytes.split_first() else {
        return charge(1).and_then(|()| decode_scalar(bytes));
    };
    charge(1 + rest.take_count()?)?;
    if *tag == 20 {
        return decode_value(bytes);
    }
    bytes.take_u8()?;
    decode_list(bytes, decode_scalar)
}

fn decode_list(
    bytes: &mut &[u8],
    decode: impl Fn(&mut &[u8]) -> Result<Value, FormatError>,
) -> Result<Value, FormatError> {
    let count = bytes.take_count()?;
    // Spare capacity would make the list larger on a follower than on the leader that admitted it.
    let mut items = Vec::with_capacity(count);
    for _ in 0..count {
        items.push(decode(bytes)?);
    }
    Ok(Value::from(items))
}

fn decode_at(bytes: &mut &[u8], depth: usize) -> Result<Value, FormatError> {
    if depth > VALUE_DEPTH_MAX {
        return malformed(format!("a value nested more than {VALUE_DEPTH_MAX} deep"));
    }
    Ok(match bytes.take_u8()? {
        0 => Value::Null,
        1 => Value::Boolean(false),
        2 => Value::Boolean(true),
        3 => Value::Integer(bytes.take_int()?),
        4 => Value::Float(bytes.take_f64()?),
        5 => Value::String(bytes.take_str()?.into()),
        6 => Value::Bytes(Arc::from(bytes.take_bytes()?)),
        7 => decode_list(bytes, |bytes| decode_at(bytes, depth + 1))?,
        8 => {
            let mut map = Map::new();
            for _ in 0..bytes.take_count()? {
                let key = bytes.take_str()?.into();
                map.insert(key, decode_at(bytes, depth + 1)?);
            }
            Value::from(map)
        }
        9 => Value::Node(NodeId(bytes.take_uint()?)),
        10 => Value::Relationship(RelationshipId(bytes.take_uint()?)),
        11 => Value::Path(Arc::new(decode_path(bytes)?)),
        12 => Value::Date(Date { days: bytes.take_int()? }),
        13 => Value::LocalTime(LocalTime { nanoseconds: bytes.take_uint()? }),
        14 => Value::Time(Time { nanoseconds: bytes.take_uint()?, offset_seconds: take_i32(bytes)? }),
        15 => Value::LocalDateTime(LocalDateTime {
            seconds: bytes.take_int()?,
            nanoseconds: bytes.take_uint_as()?,
        }),
        16 => Value::DateTime(Arc::new(decode_date_time(bytes)?)),
        17 => Value::Duration(Arc::new(Duration {
            months: bytes.take_int()?,
            days: bytes.take_int()?,
            seconds: bytes.take_int()?,
            nanoseconds: take_i32(bytes)?,
        })),
        18 => Value::Point(Arc::new(decode_point(bytes)?)),
        19 => Value::VirtualRelationship(Arc::new(decode_virtual(bytes, depth)?)),
        20 => {
            let length = bytes.take_count()? * size_of::<f32>();
            let numbers = bytes.take_slice(length)?.as_chunks().0.iter();
            Value::from(
                numbers.map(|number| Value::Float(f32::from_le_bytes(*number).into())).collect::<Vec<_>>(),
            )
        }
        21 => decode_vector(bytes)?.into(),
        22 => Value::Uuid(bytes.take_slice(16)?.as_chunks().0[0]),
        23 => decode_copied(bytes, depth)?.into(),
        tag => return malformed(format!("unknown value tag {tag}")),
    })
}

fn decode_vector(bytes: &mut &[u8]) -> Result<TypedVector, FormatError> {
    let number = bytes.take_u8()?;
    let Some(coordinate_type) = CoordinateType::ALL.get(usize::from(number)) else {
        return malformed(format!("unknown coordinate type {number}"));
    };
    TypedVector::from_bytes(*coordinate_type, bytes.take_bytes()?)
        .or_else(|reason| malformed(reason.to_string()))
}

fn decode_virtual(bytes: &mut &[u8], depth: usize) -> Result<VirtualRelationship, FormatError> {
    let id = bytes.take_int()?;
    let (start, end) = (NodeId(bytes.take_uint()?), NodeId(bytes.take_uint()?));
    let type_name = bytes.take_str()?.into();
    Ok(VirtualRelationship { id, start, end, type_name, properties: decode_properties(bytes, depth)? })
}

fn decode_properties(bytes: &mut &[u8], depth: usize) -> Result<Arc<Map>, FormatError> {
    match decode_at(bytes, depth + 1)? {
        Value::Map(properties) => Ok(properties),
        _ => malformed("the properties of a virtual entity are not a map".to_owned()),
    }
}

fn decode_copied(bytes: &mut &[u8], depth: usize) -> Result<Copied, FormatError> {
    Ok(match bytes.take_u8()? {
        0 => {
            let (graph, id, labels) = bytes.take_borsh()?;
            Copied::Node(CopiedNode { graph, id, labels, properties: decode_properties(bytes, depth)? })
        }
        1 => {
            let (graph, id, start, end, type_name) = bytes.take_borsh()?;
            let properties = decode_properties(bytes, depth)?;
            Copied::Relationship(CopiedRelationship { graph, id, start, end, type_name, properties })
        }
        2 => {
            let parts = (0..bytes.take_count()?).map(|at| match bytes.first() {
                Some(kind) if usize::from(*kind) == at % 2 => decode_copied(bytes, depth).map(Arc::new),
                _ => malformed("a path does not alternate between nodes and relationships".to_owned()),
            });
            Copied::Path(parts.collect::<Result<_, _>>()?)
        }
        kind => return malformed(format!("unknown entity kind {kind}")),
    })
}

fn take_i32(bytes: &mut &[u8]) -> Result<i32, FormatError> {
    let value = bytes.take_int()?;
    i32::try_from(value).or_else(|_| malformed(format!("{value} is out of range")))
}

fn decode_path(bytes: &mut &[u8]) -> Result<Path, FormatError> {
    let start = NodeId(bytes.take_uint()?);
    let mut steps = Vec::new();
    for _ in 0..bytes.take_count()? {
        steps.push(PathStep {
            relationship: RelationshipId(bytes.take_uint()?),
            forward: bytes.take_u8()? != 0,
            node: NodeId(bytes.take_uint()?),
        });
    }
    Ok(Path { start, steps })
}

fn decode_date_time(bytes: &mut &[u8]) -> Result<DateTime, FormatError> {
    let (seconds, nanoseconds) = (bytes.take_int()?, bytes.take_uint_as()?);
    let zone = match bytes.take_u8()? {
        0 => Zone::Offset(take_i32(bytes)?),
        1 => Zone::Named { name: bytes.take_str()?.into(), offset_seconds: take_i32(bytes)? },
        tag => return malformed(format!("unknown zone tag {tag}")),
    };
    Ok(DateTime { seconds, nanoseconds, zone })
}

fn decode_point(bytes: &mut &[u8]) -> Result<Point, FormatError> {
    let srid = bytes.take_uint_as()?;
    let dimensions = bytes.take_u8()?;
    if !(2..=3).contains(&dimensions) {
        return malformed(format!("a point of {dimensions} dimensions"));
    }
    let (x, y) = (bytes.take_f64()?, bytes.take_f64()?);
    let z = if dimensions == 3 { Some(bytes.take_f64()?) } else { None };
    Ok(Point { srid, x, y, z })
}

/// Inside a struct, a value is a byte string with the encoding above, which limits the depth and allows NaN.
impl BorshSerialize for Value {
    fn serialize<W: Write>(&self, out: &mut W) -> io::Result<()> {
        let mut encoded = Vec::new();
        encode_value(self, &mut encoded);
        encoded.serialize(out)
    }
}

impl BorshDeserialize for Value {
    fn deserialize_reader<R: Read>(input: &mut R) -> io::Result<Self> {
        Ok(decode_value(&mut &Vec::<u8>::deserialize_reader(input)?[..])?)
    }
}
