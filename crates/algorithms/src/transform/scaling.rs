//! GDS's scalers. Missing values are left out of the statistics, and stay NaN.

use samyama_exec::ExecError;
use samyama_graph::Value;

use super::statistics::mean_and_deviation;
use crate::array::Array;
use crate::computation::Computation;
use crate::operands::{OutputList, input};

/// The minimum, maximum, mean and standard deviation.
type Moments = (f64, f64, f64, f64);
/// The moments of one dimension, here and in Python.
const MOMENTS_BYTES: usize = 1024;

fn scale_in_place(values: &mut [f64], scaler: &str, offset: f64) -> Moments {
    let known: Vec<_> = values.iter().copied().filter(|value| !value.is_nan()).collect();
    let (mean, deviation) = mean_and_deviation(&known);
    let min = known.iter().copied().fold(f64::INFINITY, f64::min);
    let max = known.iter().copied().fold(f64::NEG_INFINITY, f64::max);
    let (shift, divisor) = match scaler {
        "MINMAX" => (min, max - min),
        "MAX" => (0.0, max.abs().max(min.abs())),
        "MEAN" => (mean, max - min),
        "STDSCORE" => (mean, deviation),
        "CENTER" => (mean, 1.0),
        "L1NORM" => (0.0, known.iter().map(|value| value.abs()).sum()),
        "L2NORM" => (0.0, known.iter().map(|value| value * value).sum::<f64>().sqrt()),
        _ => (0.0, 1.0),
    };
    for value in values.iter_mut().filter(|value| !value.is_nan()) {
        *value = match scaler {
            "LOG" => (*value + offset).ln(),
            _ if divisor < 1e-15 => 0.0,
            _ => (*value - shift) / divisor,
        };
    }
    (min, max, mean, deviation)
}

input! {
    pub struct Scale<'a> {
        values: &'a [f64],
        scaler: &'a str,
    }
}

pub fn scale(input: Scale<'_>) -> Vec<f64> {
    let mut values = input.values.to_vec();
    scale_in_place(&mut values, input.scaler, 0.0);
    values
}

input! {
    pub struct ScaleProperties<'a> {
        count: usize,
        properties: Vec<(&'a str, &'a Array)>,
        scaler: &'a str,
        /// Added before taking a logarithm.
        offset: f64,
    }
}

/// Returns each node's scaled numbers as one list, and the moments of each dimension of each property.
pub fn properties(
    input: ScaleProperties<'_>,
    job: &Computation<'_>,
) -> Result<(Array, OutputList<OutputList<Moments>>), ExecError> {
    let (mut all, mut moments) = (Vec::new(), Vec::new());
    for (name, values) in input.properties {
        let mut columns = transpose(name, values, job)?;
        let scale = |column: &mut Vec<f64>| {
            job.step(column.len()).map(|()| scale_in_place(column, input.scaler, input.offset))
        };
        moments.push(columns.iter_mut().map(scale).collect::<Result<_, _>>()?);
        all.extend(columns);
    }
    let row = |node: usize| {
        job.step(all.len())?;
        Ok(all.iter().map(|column| Value::Float(column[node])).collect::<Vec<_>>().into())
    };
    Ok((Array::Values((0..input.count).map(row).collect::<Result<_, ExecError>>()?), moments.into()))
}

/// Returns a column for each dimension, and reserves the memory of the result too.
fn transpose(name: &str, values: &Array, job: &Computation<'_>) -> Result<Vec<Vec<f64>>, ExecError> {
    let (mut columns, mut numbers) = (Vec::new(), Vec::new());
    for node in 0..values.len() {
        values.append_numbers(node, &mut numbers);
        job.step(numbers.len())?;
        if columns.is_empty() && !numbers.is_empty() {
            job.grow_by(numbers.len() * (MOMENTS_BYTES + values.len() * size_of::<(f64, Value)>()))?;
            columns = vec![vec![f64::NAN; values.len()]; numbers.len()];
        }
        if !numbers.is_empty() && numbers.len() != columns.len() {
            return Err(job.failed(&format!("all lists of `{name}` must have the same length")));
        }
        columns.iter_mut().zip(numbers.drain(..)).for_each(|(column, number)| column[node] = number);
    }
    Ok(columns)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scaling_equal_values_does_not_divide_by_zero() {
        assert_eq!(scale(Scale { values: &[1.0, 2.0, 5.0], scaler: "MINMAX" }), [0.0, 0.25, 1.0]);
        assert_eq!(scale(Scale { values: &[3.0, 3.0], scaler: "MINMAX" }), [0.0, 0.0]);
    }
}
