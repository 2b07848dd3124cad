//! Summarizes the results of an algorithm.

use rustc_hash::FxHashMap;

use crate::array::Array;
use crate::operands::{OutputList, input};

pub(super) fn mean_and_deviation(values: &[f64]) -> (f64, f64) {
    let mean = values.iter().sum::<f64>() / values.len() as f64;
    (mean, (values.iter().map(|value| (value - mean).powi(2)).sum::<f64>() / values.len() as f64).sqrt())
}

input! {
    pub struct Distribution<'a> {
        values: &'a Array,
        fractions: Vec<f64>,
    }
}

/// Returns the sum, the standard deviation and the nearest-rank quantiles. All are 0 for an empty array.
pub fn distribution(input: Distribution<'_>) -> (f64, f64, OutputList<f64>) {
    let array = input.values;
    let mut values: Vec<f64> = (0..array.len()).map(|index| array.number(index)).collect();
    values.extend(values.is_empty().then_some(0.0));
    let (sum, (_, deviation)) = (values.iter().sum::<f64>(), mean_and_deviation(&values));
    values.sort_unstable_by(f64::total_cmp);
    let rank = |fraction: f64| ((fraction * values.len() as f64).round() as usize).clamp(1, values.len());
    (sum, deviation, input.fractions.iter().map(|fraction| values[rank(*fraction) - 1]).collect())
}

input! {
    pub struct GroupCommunities<'a> {
        communities: &'a [i64],
        size_min: i64,
    }
}

/// Returns the communities renumbered from 0, their sizes, and the positions of the nodes in communities with
/// at least `size_min` members.
pub fn group(input: GroupCommunities<'_>) -> (Vec<i64>, Vec<i64>, Vec<i64>) {
    let (mut numbers, mut sizes) = (FxHashMap::default(), Vec::<i64>::new());
    let renumber = |community: &i64| {
        let number = *numbers.entry(*community).or_insert(sizes.len());
        sizes.resize(numbers.len(), 0);
        sizes[number] += 1;
        number as i64
    };
    let consecutive: Vec<_> = input.communities.iter().map(renumber).collect();
    let selected: Vec<i64> = (0..)
        .zip(&consecutive)
        .filter(|(_, number)| sizes[**number as usize] >= input.size_min)
        .map(|(at, _)| at)
        .collect();
    (consecutive, sizes, selected)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quantiles_use_the_nearest_rank() {
        let compute = |values| {
            distribution(Distribution { values: &Array::Integers(values), fractions: vec![0.0, 0.5, 1.0] })
        };
        assert_eq!(compute(vec![9, 2, 4, 4, 4, 5, 5, 7]), (40.0, 2.0, [2.0, 4.0, 9.0].into()));
        assert_eq!(compute(vec![]), (0.0, 0.0, [0.0; 3].into()));
    }

    #[test]
    fn communities_are_numbered_in_the_order_of_their_first_nodes() {
        let grouped = group(GroupCommunities { communities: &[7, 3, 7, 9], size_min: 2 });
        assert_eq!(grouped, (vec![0, 1, 0, 2], vec![2, 1, 1], vec![0, 2]));
    }
}
