//! Copies a graph into arrays: from labels and types (`native`), or from the rows of queries (`from_rows`).

pub mod from_rows;
pub mod native;

use samyama_exec::ExecError;
use samyama_exec::expression::functions::excerpt;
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

fn node_property_array(key: &str, values: Vec<Value>, job: &Computation<'_>) -> Result<Array, ExecError> {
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

/// Returns an error message if the value is neither a number nor null.
fn relationship_weight(key: &str, value: &Value, default: f64) -> Result<f64, String> {
    let invalid =
        || format!("the relationship property `{key}` must be a number, got {:.60}", excerpt(value));
    if value.is_null() { Ok(default) } else { value.as_f64().ok_or_else(invalid) }
}
