//! Selects nodes and their values.

use std::sync::Arc;

use samyama_graph::{Map, Value};

use crate::Outputs;
use crate::array::Array;
use crate::operands::{Operand, Operands, outputs};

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

/// Takes sorted `arrays` of positions. Returns those that are in any of them.
pub fn union(given: &Operands) -> Outputs {
    outputs!(sorted_union(given["arrays"].each(Operand::integers)?.into_iter()))
}

/// Takes sorted `ids`, and a list of `wanted` ones. Returns the list of their positions, with null for one that is missing.
pub fn find(given: &Operands) -> Outputs {
    let ids = given["ids"].integers()?;
    outputs!(
        given["wanted"]
            .each(|id| Ok(ids.binary_search(&id.integer()?).map_or(Value::Null.into(), Operand::from)))?
    )
}

/// Returns the `values` at some `positions`.
pub fn gather(given: &Operands) -> Outputs {
    outputs!(
        given["values"]
            .array()?
            .pick(given["positions"].integers()?.iter().map(|position| Some(*position as usize)))
    )
}

/// Returns `count` values: the given `values` at their sorted `positions`, and missing ones elsewhere.
pub fn scatter(given: &Operands) -> Outputs {
    let positions = given["positions"].integers()?;
    let indexes =
        (0..given["count"].count()?).map(|position| positions.binary_search(&(position as i64)).ok());
    outputs!(given["values"].array()?.pick(indexes))
}

/// Takes the `count` of the nodes, and `labels`: lists of a name and its positions. Returns the list of the labels of each node.
pub fn label_lists(given: &Operands) -> Outputs {
    let mut lists = vec![Vec::new(); given["count"].count()?];
    for label in given["labels"].list()? {
        let [name, positions] = label.tuple()?;
        let name = name.value()?;
        positions.integers()?.iter().for_each(|position| lists[*position as usize].push(name.clone()));
    }
    outputs!(Array::Values(lists.into_iter().map(Value::from).collect()))
}

/// Takes `arrays` of one length. Returns for each index the list of their values, or with `keys` a map.
pub fn zip(given: &Operands) -> Outputs {
    let arrays = given["arrays"].each(Operand::array)?;
    let keys = given["keys"].optional(|keys| keys.each(|key| key.string().map(Arc::<str>::from)))?;
    let zipped = (0..arrays.first().map_or(0, |first| first.len())).map(|index| {
        let values = arrays.iter().map(|array| array.value(index));
        match &keys {
            Some(keys) => Map::from_pairs(keys.iter().cloned().zip(values)).into(),
            None => values.collect::<Vec<_>>().into(),
        }
    });
    outputs!(Array::Values(zipped.collect()))
}
