//! Selects nodes and their values.

use std::sync::Arc;

use samyama_graph::{Map, Value};

use crate::array::Array;
use crate::operands::{OutputList, input};

pub fn sorted_union<'a>(sets: impl Iterator<Item = &'a [i64]>) -> Vec<i64> {
    let mut all = Vec::new();
    for set in sets {
        all.extend_from_slice(set);
        all.sort();
        all.dedup();
    }
    all.shrink_to_fit();
    all
}

input! {
    pub struct SortedUnion<'a> {
        arrays: Vec<&'a [i64]>,
    }
}

pub fn union(input: SortedUnion<'_>) -> Vec<i64> {
    sorted_union(input.arrays.into_iter())
}

input! {
    pub struct FindPositions<'a> {
        /// Sorted.
        ids: &'a [i64],
        targets: Vec<i64>,
    }
}

pub fn find(input: FindPositions<'_>) -> OutputList<Option<usize>> {
    input.targets.iter().map(|id| input.ids.binary_search(id).ok()).collect()
}

input! {
    pub struct Gather<'a> {
        values: &'a Array,
        positions: &'a [i64],
    }
}

pub fn gather(input: Gather<'_>) -> Array {
    input.values.gather(input.positions.iter().map(|position| Some(*position as usize)))
}

input! {
    pub struct Scatter<'a> {
        values: &'a Array,
        positions: &'a [i64],
        count: usize,
    }
}

/// Returns `count` values: `values` at their sorted `positions`, and missing values elsewhere.
pub fn scatter(input: Scatter<'_>) -> Array {
    let positions = input.positions;
    let indexes = (0..input.count).map(|position| positions.binary_search(&(position as i64)).ok());
    input.values.gather(indexes)
}

input! {
    pub struct LabelLists<'a> {
        count: usize,
        /// Names with their positions.
        labels: Vec<(&'a Value, &'a [i64])>,
    }
}

pub fn label_lists(input: LabelLists<'_>) -> Array {
    let mut lists = vec![Vec::new(); input.count];
    for (name, positions) in input.labels {
        positions.iter().for_each(|position| lists[*position as usize].push(name.clone()));
    }
    Array::Values(lists.into_iter().map(Value::from).collect())
}

input! {
    pub struct ZipArrays<'a> {
        arrays: Vec<&'a Array>,
        keys: Option<Vec<&'a str>>,
    }
}

/// Returns the values at each index as a list, or as a map if there are keys.
pub fn zip(input: ZipArrays<'_>) -> Array {
    let arrays = input.arrays;
    let keys = input.keys.map(|keys| keys.into_iter().map(Arc::<str>::from).collect::<Vec<_>>());
    let zipped = (0..arrays.first().map_or(0, |first| first.len())).map(|index| {
        let values = arrays.iter().map(|array| array.value(index));
        match &keys {
            Some(keys) => Map::from_pairs(keys.iter().cloned().zip(values)).into(),
            None => values.collect::<Vec<_>>().into(),
        }
    });
    Array::Values(zipped.collect())
}
