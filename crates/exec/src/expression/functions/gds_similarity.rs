//! The functions `gds.similarity.*`. A null element counts as 0 in a vector, and is ignored in a set.

use samyama_graph::Value;
use samyama_graph::compare::order;

use super::list::list;
use super::{Function, float_argument, lenient};
use crate::ExecError;

const FAMILY: &str = "gds.similarity";

pub(super) static FUNCTIONS: &[Function] = &[
    lenient("gds.similarity.cosine", 2..=2, |a, _| Ok(Value::Float(cosine(&vectors(a)?)))),
    lenient("gds.similarity.pearson", 2..=2, |a, _| {
        let correlation = cosine(&vectors(a)?.map(centered));
        Ok(Value::Float(if correlation.is_nan() { 0.0 } else { correlation }))
    }),
    lenient("gds.similarity.euclideandistance", 2..=2, |a, _| {
        let [left, right] = vectors(a)?;
        Ok(Value::Float(left.iter().zip(right).map(|(x, y)| (x - y).powi(2)).sum::<f64>().sqrt()))
    }),
    lenient("gds.similarity.jaccard", 2..=2, |a, _| {
        if a.iter().any(Value::is_null) {
            return Ok(Value::Float(0.0));
        }
        let [left, right] = [sorted(&a[0])?, sorted(&a[1])?];
        let common = intersection_size(&left, &right);
        let union = left.len() + right.len() - common;
        Ok(Value::Float(if union == 0 { 1.0 } else { common as f64 / union as f64 }))
    }),
    lenient("gds.similarity.overlap", 2..=2, |a, _| {
        let [mut left, right] = [sorted(&a[0])?, sorted(&a[1])?];
        let shorter = left.len().min(right.len());
        // As in GDS, duplicates count toward the length but not toward the intersection.
        left.dedup_by(|first, second| order(first, second).is_eq());
        Ok(Value::Float(intersection_size(&left, &right) as f64 / shorter.max(1) as f64))
    }),
];

fn elements(value: &Value) -> Result<&[Value], ExecError> {
    if value.is_null() {
        return Err(ExecError::call_failed("function", FAMILY, "the vectors must not be null"));
    }
    list(FAMILY, value)
}

fn vectors(arguments: &[Value]) -> Result<[Vec<f64>; 2], ExecError> {
    let number = |item: &Value| if item.is_null() { Ok(0.0) } else { float_argument(FAMILY, item) };
    let read = |value: &Value| match value {
        Value::Vector(vector) => Ok(vector.floats().collect()),
        other => elements(other)?.iter().map(number).collect::<Result<Vec<_>, _>>(),
    };
    let (left, right) = (read(&arguments[0])?, read(&arguments[1])?);
    if left.len() != right.len() || left.is_empty() {
        return Err(ExecError::call_failed(
            "function",
            FAMILY,
            "the vectors must have the same nonzero length",
        ));
    }
    Ok([left, right])
}

fn cosine([left, right]: &[Vec<f64>; 2]) -> f64 {
    let add = |[xy, xx, yy]: [f64; 3], (x, y): (&f64, &f64)| [xy + x * y, xx + x * x, yy + y * y];
    let [xy, xx, yy] = left.iter().zip(right).fold([0.0; 3], add);
    xy / (xx * yy).sqrt()
}

fn centered(vector: Vec<f64>) -> Vec<f64> {
    let mean = vector.iter().sum::<f64>() / vector.len() as f64;
    vector.into_iter().map(|x| x - mean).collect()
}

fn sorted(value: &Value) -> Result<Vec<&Value>, ExecError> {
    let mut items: Vec<_> = elements(value)?.iter().filter(|item| !item.is_null()).collect();
    items.sort_unstable_by(|left, right| order(left, right));
    Ok(items)
}

/// The arguments are sorted multisets.
fn intersection_size(left: &[&Value], right: &[&Value]) -> usize {
    let (mut common, mut left_at, mut right_at) = (0, 0, 0);
    while let Some((first, second)) = left.get(left_at).zip(right.get(right_at)) {
        let ordering = order(first, second);
        common += usize::from(ordering.is_eq());
        left_at += usize::from(ordering.is_le());
        right_at += usize::from(ordering.is_ge());
    }
    common
}
