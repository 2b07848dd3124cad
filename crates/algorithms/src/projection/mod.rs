//! Copies a graph into arrays: from labels and types (`native`), or from the rows of queries (`from_rows`).

pub mod from_rows;
pub mod native;

use samyama_exec::ExecError;
use samyama_exec::expression::functions::excerpt;
use samyama_exec::expression::value_bytes;
use samyama_graph::Value;

use crate::array::Array;
use crate::computation::Computation;

/// Positions are 32 bits wide, and the maximum value means no node.
const NODES_MAX: usize = u32::MAX as usize - 1;

fn check_node_count(count: usize, job: &Computation<'_>) -> Result<(), ExecError> {
    if count > NODES_MAX {
        Err(job.failed(&format!("a projection can have at most {NODES_MAX} nodes")))
    } else {
        Ok(())
    }
}

/// Values are read one at a time, because a stored embedding grows sixfold when it is unpacked.
fn node_property_array(
    key: &str,
    count: usize,
    value_at: impl Fn(usize) -> Value,
    job: &Computation<'_>,
) -> Result<Array, ExecError> {
    let values = (0..count).map(|position| {
        let value = value_at(position);
        job.step(dimension_of(&value)).map(|()| value)
    });
    if let Some(embeddings) = as_embeddings(values.clone(), job)? {
        return Ok(embeddings);
    }
    let reserve = |value: Value| {
        job.grow_by(value_bytes(&value).max(size_of::<Value>() * dimension_of(&value))).map(|()| value)
    };
    let values: Vec<_> = values.map(|value| reserve(value?)).collect::<Result<_, _>>()?;
    let is_rounded =
        |value: &&Value| matches!(value, Value::Integer(n) if *n as f64 as i128 != i128::from(*n));
    if let Some(integer) = values.iter().find(is_rounded)
        && values.iter().any(|value| matches!(value, Value::Float(_)))
    {
        let integer = excerpt(integer);
        return Err(job.failed(&format!(
            "node property `{key}` mixes floats with {integer}, which a float cannot represent exactly"
        )));
    }
    Array::from_property(values).map_err(|value| {
        job.failed(&format!(
            "the node property `{key}` must contain only numbers, or only lists of numbers, got {:.60}",
            excerpt(&value)
        ))
    })
}

fn dimension_of(value: &Value) -> usize {
    match value {
        Value::List(items) => items.len(),
        Value::Vector(vector) => vector.dimension(),
        _ => 0,
    }
}

/// Packs lists or vectors of equal length in single precision, if that is lossless and saves memory.
fn as_embeddings(
    values: impl ExactSizeIterator<Item = Result<Value, ExecError>> + Clone,
    job: &Computation<'_>,
) -> Result<Option<Array>, ExecError> {
    let mut present = values.clone().filter(|value| !matches!(value, Ok(Value::Null)));
    let dimension = present.next().transpose()?.as_ref().map_or(0, dimension_of);
    let others_min = values.len() * size_of::<f32>() / size_of::<Value>();
    if dimension == 0
        || present.take(others_min).try_fold(0, |count, value| value.map(|_| count + 1))? < others_min
    {
        return Ok(None);
    }
    let single = |value: Value| match value {
        Value::Float(number) if f64::from(number as f32) == number => Some(number as f32),
        _ => None,
    };
    let mut coordinates = Vec::new();
    for value in values {
        job.grow_by(dimension * size_of::<f32>())?;
        let end = coordinates.len() + dimension;
        match value? {
            Value::Null => coordinates.resize(end, f32::NAN),
            Value::List(items) if items.len() == dimension => {
                coordinates.extend(items.iter().cloned().map_while(single))
            }
            Value::Vector(vector) if vector.dimension() == dimension => {
                coordinates.extend(vector.coordinates().map_while(single))
            }
            _ => {}
        }
        if coordinates.len() != end {
            return Ok(None);
        }
    }
    coordinates.shrink_to_fit();
    Ok(Some(Array::Embeddings { dimension, coordinates }))
}

/// Returns an error message if the value is neither a number nor null.
fn relationship_weight(key: &str, value: &Value, default: f64) -> Result<f64, String> {
    let invalid =
        || format!("the relationship property `{key}` must be a number, got {:.60}", excerpt(value));
    if value.is_null() { Ok(default) } else { value.as_f64().ok_or_else(invalid) }
}
