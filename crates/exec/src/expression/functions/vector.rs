//! VECTOR functions. The similarity functions also accept lists of numbers.

use samyama_graph::{CoordinateType, InvalidVector, TypedVector, VECTOR_DIMENSIONS, Value, vector};

use super::{Function, integer_argument, strict, string_argument, wrong_type};
use crate::ExecError;

pub(super) static FUNCTIONS: &[Function] = &[
    strict("vector.similarity.cosine", 2..=2, |a, _| {
        similarity("vector.similarity.cosine", a, vector::Similarity::Cosine)
    }),
    strict("vector.similarity.euclidean", 2..=2, |a, _| {
        similarity("vector.similarity.euclidean", a, vector::Similarity::Euclidean)
    }),
    // The parser passes the type of the coordinates and the metric as strings.
    strict("vector", 3..=3, |a, _| construct(a)),
    strict("vector_dimension_count", 1..=1, |a, _| {
        Ok(Value::Integer(vector_argument("vector_dimension_count", &a[0])?.dimension() as i64))
    }),
    strict("vector_distance", 3..=3, |a, _| {
        let name = "vector_distance";
        let (left, right) = (vector_argument(name, &a[0])?, vector_argument(name, &a[1])?);
        check_dimensions(name, left.dimension(), right.dimension())?;
        distance(string_argument(name, &a[2])?, &left.floats().zip(right.floats()).collect::<Vec<_>>())
    }),
    strict("vector_norm", 2..=2, |a, _| {
        let pairs: Vec<_> = vector_argument("vector_norm", &a[0])?.floats().map(|x| (x, 0.0)).collect();
        distance(string_argument("vector_norm", &a[1])?, &pairs)
    }),
];

fn invalid(message: String) -> ExecError {
    ExecError::argument_error("InvalidArgumentValue", message)
}

fn vector_argument<'v>(function: &str, value: &'v Value) -> Result<&'v TypedVector, ExecError> {
    if let Value::Vector(vector) = value { Ok(vector) } else { Err(wrong_type(function, "a Vector", value)) }
}

fn check_dimensions(name: &str, left: usize, right: usize) -> Result<(), ExecError> {
    if left == right {
        return Ok(());
    }
    Err(invalid(format!("{name}() requires vectors of equal length, got {left} and {right}")))
}

/// Computes `vector(numbers, dimension, coordinateType)`.
fn construct(a: &[Value]) -> Result<Value, ExecError> {
    let (dimension, name) = (integer_argument("vector", &a[1])?, string_argument("vector", &a[2])?);
    let coordinate_type =
        CoordinateType::from_name(name).ok_or_else(|| invalid(format!("unknown coordinate type {name}")))?;
    if !usize::try_from(dimension).is_ok_and(|dimension| VECTOR_DIMENSIONS.contains(&dimension)) {
        return Err(invalid(format!(
            "The dimension of a vector must be between 1 and 4096, got {dimension}"
        )));
    }
    let numbers = match &a[0] {
        Value::List(items) => items,
        Value::String(text) => &parse_numbers(text)?,
        other => return Err(wrong_type("vector", "a List of numbers or a String", other)),
    };
    if numbers.len() as i64 != dimension {
        let message = format!("vector() expected exactly {dimension} coordinates");
        return Err(ExecError::type_error("InvalidArgumentValue", message));
    }
    TypedVector::from_numbers(coordinate_type, numbers).map(Value::from).map_err(|reason| match reason {
        InvalidVector::OutOfRange(_) => ExecError::integer_overflow(reason.to_string()),
        InvalidVector::NotANumber(_) => ExecError::type_error("InvalidArgumentValue", reason.to_string()),
        _ => invalid(reason.to_string()),
    })
}

/// Parses a string such as `[1, 2.5e1]`, stopping once it exceeds the maximum dimension.
fn parse_numbers(text: &str) -> Result<Vec<Value>, ExecError> {
    let invalid = || {
        let message = format!("vector() expected a list of numbers such as '[1, 2.5]', got '{text:.80}'");
        ExecError::type_error("InvalidArgumentValue", message)
    };
    let inside = text.trim().strip_prefix('[').and_then(|rest| rest.strip_suffix(']')).ok_or_else(invalid)?;
    let float = |text: &str| text.parse().ok().filter(|float: &f64| float.is_finite()).map(Value::Float);
    let number =
        |text: &str| text.parse().ok().map(Value::Integer).or_else(|| float(text)).ok_or_else(invalid);
    inside.split(',').take(VECTOR_DIMENSIONS.end() + 1).map(str::trim).map(number).collect()
}

/// Returns the distance between two vectors, given as coordinate pairs.
fn distance(metric: &str, pairs: &[(f64, f64)]) -> Result<Value, ExecError> {
    let sum = |term: fn(f64, f64) -> f64| pairs.iter().map(|(x, y)| term(*x, *y)).sum::<f64>();
    Ok(Value::Float(match metric {
        "EUCLIDEAN" => sum(|x, y| (x - y).powi(2)).sqrt(),
        "EUCLIDEAN_SQUARED" => sum(|x, y| (x - y).powi(2)),
        "MANHATTAN" => sum(|x, y| (x - y).abs()),
        "COSINE" => 1.0 - sum(|x, y| x * y) / (sum(|x, _| x * x) * sum(|_, y| y * y)).sqrt(),
        "DOT" => -sum(|x, y| x * y),
        "HAMMING" => sum(|x, y| f64::from(x != y)),
        _ => return Err(invalid(format!("unknown vector metric {metric}"))),
    }))
}

fn similarity(name: &str, a: &[Value], kind: vector::Similarity) -> Result<Value, ExecError> {
    let read = |value: &Value| {
        vector::components(value)
            .ok_or_else(|| wrong_type(name, "a List of finite numbers that are not all 0", value))
    };
    let (left, right) = (read(&a[0])?, read(&a[1])?);
    check_dimensions(name, left.len(), right.len())?;
    kind.score(&left, &right)
        .map(Value::Float)
        .ok_or_else(|| invalid(format!("{name}() is not defined for a vector of zeros")))
}
