//! What operations take and return.

use std::sync::Arc;

use rustc_hash::FxHashMap;
use samyama_exec::ExecError;
use samyama_graph::Value;

use crate::adjacency::{Adjacency, Topology};
use crate::array::{Array, number_of};

#[derive(Clone)]
pub enum Operand {
    Value(Value),
    Array(Arc<Array>),
    Adjacency(Arc<Adjacency>),
    List(Vec<Operand>),
}

macro_rules! conversions {
    ($($from:ty => $convert:expr;)*) => {$(
        impl From<$from> for Operand {
            fn from(value: $from) -> Self {
                $convert(value)
            }
        }
    )*};
}

conversions! {
    Value => Self::Value;
    bool => |flag| Self::Value(Value::Boolean(flag));
    usize => |count| Self::Value(Value::Integer(count as i64));
    f64 => |number| Self::Value(Value::Float(number));
    Array => |array| Self::Array(Arc::new(array));
    Vec<i64> => |items| Array::Integers(items).into();
    Vec<f64> => |items| Array::Floats(items).into();
    Vec<u32> => |positions: Vec<u32>| Array::Integers(positions.into_iter().map(i64::from).collect()).into();
    Adjacency => |adjacency| Self::Adjacency(Arc::new(adjacency));
    Vec<Operand> => Self::List;
}

/// Returns the results of an operation.
macro_rules! outputs {
    ($($value:expr),*) => { Ok(vec![$($crate::operands::Operand::from($value)),*]) };
}
pub(crate) use outputs;

/// Python has checked what the user gives, so an operand of another type is a fault of the caller.
fn mistyped(expected: &str) -> ExecError {
    ExecError::internal(format!("an operand of an algorithm is not {expected}"))
}

impl Operand {
    pub fn value(&self) -> Result<&Value, ExecError> {
        if let Self::Value(value) = self { Ok(value) } else { Err(mistyped("a value")) }
    }

    pub fn list(&self) -> Result<&[Operand], ExecError> {
        if let Self::List(items) = self { Ok(items) } else { Err(mistyped("a list")) }
    }

    pub(crate) fn tuple<const N: usize>(&self) -> Result<&[Operand; N], ExecError> {
        self.list()?.try_into().map_err(|_| mistyped("a list of the right length"))
    }

    pub(crate) fn each<'a, T>(
        &'a self,
        read: impl Fn(&'a Self) -> Result<T, ExecError>,
    ) -> Result<Vec<T>, ExecError> {
        self.list()?.iter().map(read).collect()
    }

    /// Returns None for null.
    pub(crate) fn optional<'a, T>(
        &'a self,
        read: impl Fn(&'a Self) -> Result<T, ExecError>,
    ) -> Result<Option<T>, ExecError> {
        if matches!(self, Self::Value(Value::Null)) { Ok(None) } else { read(self).map(Some) }
    }

    pub(crate) fn flag(&self) -> Result<bool, ExecError> {
        if let Value::Boolean(flag) = self.value()? { Ok(*flag) } else { Err(mistyped("a Boolean")) }
    }

    pub(crate) fn integer(&self) -> Result<i64, ExecError> {
        if let Value::Integer(number) = self.value()? { Ok(*number) } else { Err(mistyped("an integer")) }
    }

    pub(crate) fn count(&self) -> Result<usize, ExecError> {
        usize::try_from(self.integer()?).map_err(|_| mistyped("a count"))
    }

    pub(crate) fn float(&self) -> Result<f64, ExecError> {
        number_of(self.value()?).ok_or_else(|| mistyped("a number"))
    }

    pub(crate) fn string(&self) -> Result<&str, ExecError> {
        if let Value::String(text) = self.value()? { Ok(text) } else { Err(mistyped("a string")) }
    }

    pub(crate) fn array(&self) -> Result<&Array, ExecError> {
        if let Self::Array(array) = self { Ok(array) } else { Err(mistyped("an array")) }
    }

    pub fn integers(&self) -> Result<&[i64], ExecError> {
        if let Array::Integers(items) = self.array()? {
            Ok(items)
        } else {
            Err(mistyped("an array of integers"))
        }
    }

    pub(crate) fn floats(&self) -> Result<&[f64], ExecError> {
        if let Array::Floats(items) = self.array()? { Ok(items) } else { Err(mistyped("an array of floats")) }
    }

    pub(crate) fn adjacency(&self) -> Result<&Adjacency, ExecError> {
        if let Self::Adjacency(adjacency) = self { Ok(adjacency) } else { Err(mistyped("an adjacency")) }
    }

    /// Reads a list of an adjacency, and its weights or null.
    pub(crate) fn topology(&self) -> Result<Topology<'_>, ExecError> {
        let [adjacency, weights] = self.tuple()?;
        Ok(Topology { adjacency: adjacency.adjacency()?, weights: weights.optional(Self::floats)? })
    }
}

/// Operands by their names. One that is missing is null.
pub struct Operands(FxHashMap<String, Operand>);

impl FromIterator<(String, Operand)> for Operands {
    fn from_iter<T: IntoIterator<Item = (String, Operand)>>(named: T) -> Self {
        Self(named.into_iter().collect())
    }
}

impl std::ops::Index<&str> for Operands {
    type Output = Operand;

    fn index(&self, name: &str) -> &Operand {
        static NULL: Operand = Operand::Value(Value::Null);
        self.0.get(name).unwrap_or(&NULL)
    }
}
