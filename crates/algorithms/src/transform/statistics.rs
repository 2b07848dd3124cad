//! Summarizes and rescales the results of an algorithm.

use rustc_hash::FxHashMap;

use crate::Outputs;
use crate::operands::{Operand, Operands, outputs};

fn mean_and_deviation(values: &[f64]) -> (f64, f64) {
    let mean = values.iter().sum::<f64>() / values.len() as f64;
    (mean, (values.iter().map(|value| (value - mean).powi(2)).sum::<f64>() / values.len() as f64).sqrt())
}

/// Takes numbers as `values`, and a list of `fractions` from 0 to 1. Returns their sum, their standard deviation, and the list of
/// the quantiles by the nearest rank. Without values all are 0.
pub fn distribution(given: &Operands) -> Outputs {
    let array = given["values"].array()?;
    let mut values: Vec<f64> = (0..array.len()).map(|index| array.number(index)).collect();
    values.extend(values.is_empty().then_some(0.0));
    let (sum, (_, deviation)) = (values.iter().sum::<f64>(), mean_and_deviation(&values));
    values.sort_unstable_by(f64::total_cmp);
    let rank = |fraction: f64| ((fraction * values.len() as f64).round() as usize).clamp(1, values.len());
    outputs!(
        sum,
        deviation,
        given["fractions"].each(|fraction| Ok(Operand::from(values[rank(fraction.float()?) - 1])))?
    )
}

/// Takes `values`, and the name of a `scaler` of GDS. Returns the scaled values.
pub fn scale(given: &Operands) -> Outputs {
    let values = given["values"].floats()?;
    let (mean, deviation) = mean_and_deviation(values);
    let least = values.iter().copied().fold(f64::INFINITY, f64::min);
    let greatest = values.iter().copied().fold(f64::NEG_INFINITY, f64::max);
    let (shift, divisor) = match given["scaler"].string()? {
        "LOG" => return outputs!(values.iter().map(|value| value.ln()).collect::<Vec<_>>()),
        "MINMAX" => (least, greatest - least),
        "MAX" => (0.0, greatest.abs().max(least.abs())),
        "MEAN" => (mean, greatest - least),
        "STDSCORE" => (mean, deviation),
        "CENTER" => (mean, 1.0),
        "L1NORM" => (0.0, values.iter().map(|value| value.abs()).sum()),
        "L2NORM" => (0.0, values.iter().map(|value| value * value).sum::<f64>().sqrt()),
        _ => (0.0, 1.0),
    };
    let scaled = |value: &f64| if divisor < 1e-15 { 0.0 } else { (value - shift) / divisor };
    outputs!(values.iter().map(scaled).collect::<Vec<_>>())
}

/// Takes the `communities` of the nodes, and a `size_min`. Returns the communities numbered from 0 in the order of their first
/// nodes, the size of each, and the positions of the nodes whose community has at least that size.
pub fn group(given: &Operands) -> Outputs {
    let (mut numbers, mut sizes) = (FxHashMap::default(), Vec::<i64>::new());
    let renumber = |community: &i64| {
        let number = *numbers.entry(*community).or_insert(sizes.len());
        sizes.resize(numbers.len(), 0);
        sizes[number] += 1;
        number as i64
    };
    let consecutive: Vec<_> = given["communities"].integers()?.iter().map(renumber).collect();
    let size_min = given["size_min"].integer()?;
    let kept: Vec<i64> = (0..)
        .zip(&consecutive)
        .filter(|(_, number)| sizes[**number as usize] >= size_min)
        .map(|(at, _)| at)
        .collect();
    outputs!(consecutive, sizes, kept)
}
