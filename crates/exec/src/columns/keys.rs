//! A hash table that numbers distinct keys in order of first appearance. Keys may span several columns and
//! are compared by equivalence.

use std::collections::hash_map::Entry;

use rustc_hash::FxHashMap;
use samyama_graph::Value;
use smallvec::SmallVec;

use super::Result;
use super::cell::NONE;
use super::column::{ChunkColumn, too_large};

/// An odd number whose bits look random.
const MIXER: u64 = 0x9e37_79b9_7f4a_7c15;
const PROBES_MAX: usize = 64;

#[derive(Default)]
pub(super) struct KeyTable<'a> {
    /// Maps hashes to key numbers. Collisions continue at `next_probe`.
    numbers: FxHashMap<u64, u32>,
    /// The keys, by number.
    pub(super) columns: Vec<ChunkColumn<'a>>,
    /// The common layout of all keys so far, if their hashes are unique.
    exact: Option<KeyLayout>,
}

/// The types of a key that fits into 64 bits.
type KeyLayout = SmallVec<KeyType, 2>;

#[derive(Clone, Copy, PartialEq)]
enum KeyType {
    Node,
    Relationship,
    Integer,
}

/// Returns the layout of the keys if different keys have different hashes, so that no values have to be compared.
fn exact_layout(columns: &[&ChunkColumn<'_>]) -> Option<KeyLayout> {
    // Two ids take half of the hash each.
    let fit = |ids: &[u64]| columns.len() == 1 || ids.iter().fold(0, |bits, id| bits | id) >> 32 == 0;
    let key_type = |column: &&ChunkColumn<'_>| match column {
        ChunkColumn::Nodes(ids) if fit(ids) => Some(KeyType::Node),
        ChunkColumn::Constant(Value::Node(id)) if fit(&[id.0]) => Some(KeyType::Node),
        ChunkColumn::Relationships(ids) if fit(ids) => Some(KeyType::Relationship),
        ChunkColumn::Constant(Value::Relationship(id)) if fit(&[id.0]) => Some(KeyType::Relationship),
        ChunkColumn::Integers(_) | ChunkColumn::Constant(Value::Integer(_)) if columns.len() == 1 => {
            Some(KeyType::Integer)
        }
        _ => None,
    };
    if columns.len() <= 2 { columns.iter().map(key_type).collect() } else { None }
}

fn hashes(columns: &[&ChunkColumn<'_>], rows: usize) -> Vec<u64> {
    let mut hashes = vec![0_u64; rows];
    let factor = if columns.len() <= 2 { 1 } else { MIXER };
    let add = |hash: &mut u64, part: u64| *hash = hash.wrapping_mul(factor).rotate_left(32) ^ part;
    for column in columns {
        match column {
            ChunkColumn::Nodes(ids) => hashes.iter_mut().zip(ids).for_each(|(hash, id)| add(hash, *id)),
            ChunkColumn::Integers(numbers) => {
                hashes.iter_mut().zip(numbers).for_each(|(hash, x)| add(hash, *x as u64))
            }
            ChunkColumn::Cells(cells) => {
                hashes.iter_mut().zip(cells).for_each(|(hash, cell)| add(hash, cell.hash()))
            }
            ChunkColumn::Constant(_) => {
                let part = column.cell(0).hash();
                hashes.iter_mut().for_each(|hash| add(hash, part));
            }
            _ => hashes.iter_mut().enumerate().for_each(|(row, hash)| add(hash, column.cell(row).hash())),
        }
    }
    hashes
}

/// A client can craft colliding keys. In that case fall back to the row runtime, which is interruptible at
/// every row.
fn next_probe(hash: u64, probes: &mut usize) -> Result<u64> {
    *probes += 1;
    if *probes > PROBES_MAX { Err(too_large()) } else { Ok(hash.wrapping_add(MIXER)) }
}

#[inline(always)]
fn is_same(keys: &[ChunkColumn<'_>], number: u32, columns: &[&ChunkColumn<'_>], row: usize) -> bool {
    for (at, column) in columns.iter().enumerate() {
        let is_equal = match (&keys[at], column) {
            (ChunkColumn::Nodes(stored), ChunkColumn::Nodes(ids)) => stored[number as usize] == ids[row],
            (ChunkColumn::Integers(stored), ChunkColumn::Integers(numbers)) => {
                stored[number as usize] == numbers[row]
            }
            (ChunkColumn::Cells(stored), ChunkColumn::Cells(cells)) => {
                stored[number as usize].order(cells[row]).is_eq()
            }
            (ChunkColumn::Values(stored), ChunkColumn::Values(values))
                if let (Value::String(stored), Value::String(text)) =
                    (&stored[number as usize], &values[row]) =>
            {
                stored == text
            }
            (stored, _) => stored.cell(number as usize).order(column.cell(row)).is_eq(),
        };
        if !is_equal {
            return false;
        }
    }
    true
}

pub(super) struct Inserted {
    /// The number of the key of each row.
    pub(super) numbers: Vec<u32>,
    /// The rows whose keys were new.
    pub(super) new: Vec<u32>,
}

impl<'a> KeyTable<'a> {
    pub(super) fn len(&self) -> usize {
        self.numbers.len()
    }

    pub(super) fn insert(&mut self, columns: &[&ChunkColumn<'a>], rows: usize) -> Result<Inserted> {
        let layout = exact_layout(columns);
        if self.numbers.is_empty() {
            self.columns.resize_with(columns.len(), ChunkColumn::default);
            self.numbers.reserve(rows.min(256));
            self.exact = layout;
        } else if self.exact != layout {
            self.exact = None;
        }
        let is_exact = self.exact.is_some();
        let (mut numbers, mut new) = (Vec::with_capacity(rows), Vec::new());
        for (row, mut hash) in hashes(columns, rows).into_iter().enumerate() {
            let (count, mut probes) = (self.numbers.len() as u32, 0);
            numbers.push(loop {
                match self.numbers.entry(hash) {
                    Entry::Occupied(found)
                        if is_exact || is_same(&self.columns, *found.get(), columns, row) =>
                    {
                        break *found.get();
                    }
                    Entry::Occupied(_) => hash = next_probe(hash, &mut probes)?,
                    Entry::Vacant(position) => {
                        for (stored, column) in self.columns.iter_mut().zip(columns) {
                            stored.push_from(column, row);
                        }
                        new.push(row as u32);
                        break *position.insert(count);
                    }
                }
            });
        }
        Ok(Inserted { numbers, new })
    }

    /// Returns the number of the key of each row, or [`NONE`] if the table does not have the key.
    pub(super) fn find(&self, columns: &[&ChunkColumn<'a>], rows: usize) -> Result<Vec<u32>> {
        let is_exact = self.exact.is_some() && self.exact == exact_layout(columns);
        let number = |(row, mut hash)| {
            let mut probes = 0;
            Ok(loop {
                match self.numbers.get(&hash) {
                    None => break NONE,
                    Some(number) if is_exact || is_same(&self.columns, *number, columns, row) => {
                        break *number;
                    }
                    Some(_) => hash = next_probe(hash, &mut probes)?,
                }
            })
        };
        hashes(columns, rows).into_iter().enumerate().map(number).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::columns::cell::NULL_ID;

    #[test]
    fn colliding_keys_stay_distinct_and_equivalent_keys_merge() {
        let mut keys = KeyTable::default();
        let mut insert = |column: ChunkColumn<'static>| keys.insert(&[&column], 2).unwrap().numbers;
        assert_eq!(insert(ChunkColumn::Integers(vec![1, NULL_ID.cast_signed()])), [0, 1]);
        assert_eq!(insert(ChunkColumn::Nodes(vec![1, NULL_ID])), [2, 3]);
        assert_eq!(insert(ChunkColumn::Floats(vec![1.0, f64::NAN])), [0, 4]);
        assert_eq!(insert(ChunkColumn::Values(vec![Value::Null, Value::Float(-f64::NAN)])), [3, 4]);
        assert_eq!(keys.find(&[&ChunkColumn::Relationships(vec![1, NULL_ID])], 2).unwrap(), [NONE, 3]);
    }

    #[test]
    fn colliding_pairs_of_large_ids_stay_distinct() {
        let [first, second] = [vec![1, 0, 1], vec![0, 1 << 32, 0]].map(ChunkColumn::Nodes);
        assert_eq!(KeyTable::default().insert(&[&first, &second], 3).unwrap().numbers, [0, 1, 0]);
    }
}
