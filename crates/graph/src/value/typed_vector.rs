//! VECTOR values: fixed-length sequences of one numeric type.

use std::cmp::Ordering;
use std::ops::RangeInclusive;

use thiserror::Error;

use crate::Value;

/// How many coordinates a vector may have.
pub const VECTOR_DIMENSIONS: RangeInclusive<usize> = 1..=4_096;

/// The coordinate type. Vectors sort in this order, and the discriminants are part of the value encoding.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum CoordinateType {
    Integer8 = 0,
    Integer16 = 1,
    Integer32 = 2,
    Integer64 = 3,
    Float32 = 4,
    Float64 = 5,
}

/// A vector. Its dimension is within [`VECTOR_DIMENSIONS`], and all its coordinates are finite.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct TypedVector {
    coordinate_type: CoordinateType,
    /// The coordinates in big-endian byte order, as Bolt sends them.
    bytes: Box<[u8]>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
pub enum InvalidVector {
    #[error("a vector must have 1 to 4096 coordinates, got {0}")]
    Dimension(usize),
    #[error("the vector data ends in the middle of a coordinate")]
    Truncated,
    #[error("vector coordinates must be numbers, got {0}")]
    NotANumber(&'static str),
    #[error("the coordinates of a vector must be finite")]
    NotFinite,
    #[error("a coordinate is out of range for {0}")]
    OutOfRange(&'static str),
}

impl CoordinateType {
    /// All types, indexed by discriminant.
    pub const ALL: [Self; 6] =
        [Self::Integer8, Self::Integer16, Self::Integer32, Self::Integer64, Self::Float32, Self::Float64];

    pub fn name(self) -> &'static str {
        ["INTEGER8", "INTEGER16", "INTEGER32", "INTEGER64", "FLOAT32", "FLOAT64"][self as usize]
    }

    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|kind| kind.name() == name)
    }

    pub fn width_bytes(self) -> usize {
        [1, 2, 4, 8, 4, 8][self as usize]
    }

    /// Appends a number, truncating floats for integer types.
    fn write(self, number: &Value, out: &mut Vec<u8>) -> Result<(), InvalidVector> {
        let (whole, float) = match *number {
            Value::Integer(integer) => (i128::from(integer), integer as f64),
            Value::Float(float) if float.is_finite() => (float as i128, float),
            Value::Float(_) => return Err(InvalidVector::NotFinite),
            _ => return Err(InvalidVector::NotANumber(number.type_name())),
        };
        let limit = 1_i128 << (8 * self.width_bytes() - 1);
        match self {
            Self::Float32 => out.extend((float as f32).to_be_bytes()),
            Self::Float64 => out.extend(float.to_be_bytes()),
            _ if (-limit..limit).contains(&whole) => {
                out.extend(&whole.to_be_bytes()[size_of::<i128>() - self.width_bytes()..]);
            }
            _ => return Err(InvalidVector::OutOfRange(self.name())),
        }
        Ok(())
    }

    fn read(self, bytes: &[u8]) -> Value {
        let bits = bytes.iter().fold(0_u64, |bits, byte| bits << 8 | u64::from(*byte));
        let unused = 64 - 8 * bytes.len();
        match self {
            Self::Float32 => Value::Float(f32::from_bits(bits as u32).into()),
            Self::Float64 => Value::Float(f64::from_bits(bits)),
            _ => Value::Integer((bits << unused).cast_signed() >> unused),
        }
    }
}

impl TypedVector {
    /// Converts integers and floats to the type of the coordinates.
    pub fn from_numbers(coordinate_type: CoordinateType, numbers: &[Value]) -> Result<Self, InvalidVector> {
        check_dimension(numbers.len())?;
        let mut bytes = Vec::with_capacity(numbers.len() * coordinate_type.width_bytes());
        numbers.iter().try_for_each(|number| coordinate_type.write(number, &mut bytes))?;
        Self::from_bytes(coordinate_type, &bytes)
    }

    /// Reads what [`TypedVector::bytes`] returns.
    pub fn from_bytes(coordinate_type: CoordinateType, bytes: &[u8]) -> Result<Self, InvalidVector> {
        if !bytes.len().is_multiple_of(coordinate_type.width_bytes()) {
            return Err(InvalidVector::Truncated);
        }
        check_dimension(bytes.len() / coordinate_type.width_bytes())?;
        let vector = Self { coordinate_type, bytes: bytes.into() };
        if vector.floats().all(f64::is_finite) { Ok(vector) } else { Err(InvalidVector::NotFinite) }
    }

    pub fn coordinate_type(&self) -> CoordinateType {
        self.coordinate_type
    }

    /// Returns the coordinates in big-endian byte order.
    pub fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    pub fn dimension(&self) -> usize {
        self.bytes.len() / self.coordinate_type.width_bytes()
    }

    /// Yields the coordinates exactly, as integers or as floats.
    pub fn coordinates(&self) -> impl Iterator<Item = Value> {
        self.bytes
            .chunks_exact(self.coordinate_type.width_bytes())
            .map(|bytes| self.coordinate_type.read(bytes))
    }

    pub fn floats(&self) -> impl Iterator<Item = f64> {
        self.coordinates().map(|coordinate| coordinate.as_f64().unwrap_or(f64::NAN))
    }

    /// Orders by the type of the coordinates, the dimension, and the coordinates. As in Neo4j, -0.0 is less than 0.0.
    pub(crate) fn order(&self, other: &Self) -> Ordering {
        let shape = |vector: &Self| (vector.coordinate_type, vector.bytes.len());
        let order = |pair| match pair {
            (Value::Integer(a), Value::Integer(b)) => a.cmp(&b),
            (Value::Float(a), Value::Float(b)) => a.total_cmp(&b),
            _ => Ordering::Equal,
        };
        shape(self).cmp(&shape(other)).then_with(|| {
            let mut orders = self.coordinates().zip(other.coordinates()).map(order);
            orders.find(|order| order.is_ne()).unwrap_or(Ordering::Equal)
        })
    }
}

fn check_dimension(dimension: usize) -> Result<(), InvalidVector> {
    if VECTOR_DIMENSIONS.contains(&dimension) { Ok(()) } else { Err(InvalidVector::Dimension(dimension)) }
}

impl From<TypedVector> for Value {
    fn from(vector: TypedVector) -> Self {
        Value::Vector(std::sync::Arc::new(vector))
    }
}
