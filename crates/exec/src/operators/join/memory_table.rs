//! The in-memory hash table of a join.

use rustc_hash::FxHashMap;
use samyama_graph::Value;

/// The end of a chain of records.
const NONE: usize = usize::MAX;

#[derive(Default)]
pub(super) struct MemoryTable {
    /// The number of values in a record.
    width: usize,
    values: Vec<Value>,
    /// The first and the last record for each hash.
    chains: FxHashMap<u64, (usize, usize)>,
    /// For each record, the next one with the same hash.
    next_in_chain: Vec<usize>,
    cursor: usize,
}

impl MemoryTable {
    pub(super) fn is_empty(&self) -> bool {
        self.next_in_chain.is_empty()
    }

    pub(super) fn push(&mut self, hash: u64, record: &mut Vec<Value>) {
        let number = self.next_in_chain.len();
        self.width = record.len();
        self.values.append(record);
        self.next_in_chain.push(NONE);
        self.chains
            .entry(hash)
            .and_modify(|(_, last)| self.next_in_chain[std::mem::replace(last, number)] = number)
            .or_insert((number, number));
    }

    pub(super) fn seek(&mut self, hash: u64) {
        self.cursor = self.chains.get(&hash).map_or(NONE, |(first, _)| *first);
    }

    /// Returns the next record with the hash of the last `seek`, in insertion order.
    pub(super) fn next(&mut self) -> Option<&[Value]> {
        let number = self.cursor;
        self.cursor = *self.next_in_chain.get(number)?;
        Some(&self.values[number * self.width..][..self.width])
    }
}
