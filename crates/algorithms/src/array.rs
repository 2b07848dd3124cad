//! An array of values: one for each node, for each relationship, or for each row of a result.

use std::ops::Add;

use samyama_exec::expression::value_bytes;
use samyama_graph::Value;

/// The sentinel for a missing integer, as in GDS. A missing float is NaN.
pub const NO_INTEGER: i64 = i64::MIN;

pub enum Array {
    Integers(Vec<i64>),
    Floats(Vec<f64>),
    /// Contiguous vectors of `dimension` floats. `dimension` is nonzero. A missing vector is all NaN.
    Embeddings {
        dimension: usize,
        coordinates: Vec<f32>,
    },
    Values(Vec<Value>),
}

impl Array {
    pub fn len(&self) -> usize {
        match self {
            Self::Integers(items) => items.len(),
            Self::Floats(items) => items.len(),
            Self::Embeddings { dimension, coordinates } => coordinates.len() / dimension,
            Self::Values(items) => items.len(),
        }
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    pub fn memory_bytes(&self) -> usize {
        match self {
            Self::Integers(items) => items.capacity() * size_of::<i64>(),
            Self::Floats(items) => items.capacity() * size_of::<f64>(),
            Self::Embeddings { coordinates, .. } => coordinates.capacity() * size_of::<f32>(),
            Self::Values(items) => {
                items.iter().map(value_bytes).sum::<usize>() + items.capacity() * size_of::<Value>()
            }
        }
    }

    /// Returns the type of the values as GDS names it.
    pub fn type_name(&self) -> &'static str {
        let has_floats = |list: &Value| !matches!(list, Value::Null) && !numbers_are_integers(list);
        match self {
            Self::Integers(_) => "Integer",
            Self::Floats(_) => "Float",
            Self::Values(lists) if !lists.iter().any(has_floats) => "List of Integer",
            Self::Embeddings { .. } | Self::Values(_) => "List of Float",
        }
    }

    pub fn value(&self, index: usize) -> Value {
        match self {
            Self::Integers(items) => Value::Integer(items[index]),
            Self::Floats(items) => Value::Float(items[index]),
            Self::Embeddings { dimension, coordinates } => {
                let vector = &coordinates[index * dimension..][..*dimension];
                if vector.iter().all(|x| x.is_nan()) {
                    return Value::Null;
                }
                vector.iter().map(|x| Value::Float((*x).into())).collect::<Vec<_>>().into()
            }
            Self::Values(items) => items[index].clone(),
        }
    }

    /// Appends the numbers of one value. It appends nothing for a missing list, and NaN for a missing number.
    pub(crate) fn append_numbers(&self, index: usize, out: &mut Vec<f64>) {
        match self {
            Self::Values(items) => {
                if let Value::List(list) = &items[index] {
                    out.extend(list.iter().map(|item| item.as_f64().unwrap_or(f64::NAN)));
                }
            }
            Self::Embeddings { dimension, coordinates } => {
                out.extend(coordinates[index * dimension..][..*dimension].iter().map(|x| f64::from(*x)));
            }
            _ => out.push(self.number(index)),
        }
    }

    /// Returns NaN if the value is missing or is a list.
    pub(crate) fn number(&self, index: usize) -> f64 {
        match self {
            Self::Integers(items) if items[index] != NO_INTEGER => items[index] as f64,
            Self::Floats(items) => items[index],
            _ => f64::NAN,
        }
    }

    /// Gathers values by index. None yields a missing value.
    pub(crate) fn gather(&self, indexes: impl Iterator<Item = Option<usize>>) -> Self {
        match self {
            Self::Integers(items) => {
                Self::Integers(indexes.map(|at| at.map_or(NO_INTEGER, |at| items[at])).collect())
            }
            Self::Floats(items) => {
                Self::Floats(indexes.map(|at| at.map_or(f64::NAN, |at| items[at])).collect())
            }
            Self::Values(items) => {
                Self::Values(indexes.map(|at| at.map_or(Value::Null, |at| items[at].clone())).collect())
            }
            &Self::Embeddings { dimension, ref coordinates } => {
                let mut picked = Vec::with_capacity(indexes.size_hint().0 * dimension);
                for index in indexes {
                    match index {
                        Some(index) => {
                            picked.extend_from_slice(&coordinates[index * dimension..][..dimension])
                        }
                        None => picked.resize(picked.len() + dimension, f32::NAN),
                    }
                }
                Self::Embeddings { dimension, coordinates: picked }
            }
        }
    }

    /// Builds a property array. The error is a value that is neither a number nor a list of numbers, or that
    /// mixes the two kinds.
    pub(crate) fn from_property(mut values: Vec<Value>) -> Result<Self, Value> {
        for value in &mut values {
            if let Value::Vector(vector) = value {
                *value = vector.coordinates().collect::<Vec<_>>().into();
            }
        }
        let has_lists = matches!(values.iter().find(|value| !value.is_null()), Some(Value::List(_)));
        let fits = |value: &Value| match value {
            Value::Null => true,
            Value::List(items) => has_lists && items.iter().all(|item| item.as_f64().is_some()),
            scalar => !has_lists && scalar.as_f64().is_some(),
        };
        if let Some(other) = values.iter().find(|value| !fits(value)) {
            return Err(other.clone());
        }
        let integer = |value: &Value| if let Value::Integer(number) = value { *number } else { NO_INTEGER };
        Ok(if has_lists {
            Self::Values(values)
        } else if values.iter().any(|value| matches!(value, Value::Float(_))) {
            Self::Floats(values.iter().map(|value| value.as_f64().unwrap_or(f64::NAN)).collect())
        } else {
            Self::Integers(values.iter().map(integer).collect())
        })
    }
}

fn numbers_are_integers(list: &Value) -> bool {
    matches!(list, Value::List(items) if items.iter().all(|item| matches!(item, Value::Integer(_))))
}

/// Uses several accumulators so that the compiler can vectorize the loop.
#[inline]
pub(crate) fn sum_of<T: Copy + Default + Add<Output = T>>(
    left: &[T],
    right: &[T],
    term: impl Fn(T, T) -> T,
) -> T {
    const LANES: usize = 8;
    let ((left_chunks, left_rest), (right_chunks, right_rest)) =
        (left.as_chunks::<LANES>(), right.as_chunks::<LANES>());
    let mut sums = [T::default(); LANES];
    for (a, b) in left_chunks.iter().zip(right_chunks) {
        (0..LANES).for_each(|lane| sums[lane] = sums[lane] + term(a[lane], b[lane]));
    }
    let rest = left_rest.iter().zip(right_rest).map(|(a, b)| term(*a, *b));
    sums.into_iter().chain(rest).fold(T::default(), T::add)
}
