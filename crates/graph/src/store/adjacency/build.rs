//! Builds the adjacency of one direction from the records of all relationships.
//!
//! The entries are first distributed to buckets of consecutive nodes. Each bucket is then sorted within the
//! processor's cache, turned into pages, and freed. Only some buckets exist at a time, so the peak is little more
//! than the result. Sorting copies a bucket twice, so the entries of a crowded one are inserted one by one.

use std::collections::BTreeMap;

use rustc_hash::{FxHashMap, FxHashSet};

use super::block::{Block, SLOTS};
use super::{Adjacency, AdjacencyPage};
use crate::parallel::map_each;
use crate::store::relationships::Relationships;
use crate::{Adjacent, Direction, NodeId, RelationshipEnds, RelationshipId, TypeId};

const BUCKET_NODES: usize = 4096;
/// Each pass reads all relationships, and fills this fraction of the buckets.
const PASSES: u64 = 4;
/// A bucket is crowded if it has more than this many entries, and more than this fraction of all.
const CROWDED_ENTRIES_MIN: usize = 1 << 18;
const CROWDED_DIVISOR: usize = 32;
/// Inserting into crowded buckets checks whether to continue once per this many entries.
const CHECK_INTERVAL: u64 = 4096;

#[derive(Clone, Copy, Default)]
#[repr(C, packed)]
struct BucketEntry {
    /// The position of the node in its bucket.
    offset: u16,
    type_id: u16,
    adjacent: Adjacent,
}

impl BucketEntry {
    /// The order among the entries of one node.
    fn key(self) -> u128 {
        let (neighbor, relationship) = (self.adjacent.neighbor().0, self.adjacent.relationship().0);
        u128::from(self.type_id) << 112 | u128::from(neighbor) << 56 | u128::from(relationship)
    }
}

/// The entries that each thread has found, by the number of their bucket.
type Buckets = BTreeMap<u64, Vec<Vec<BucketEntry>>>;

impl Adjacency {
    /// Stops at the first error of `check`, which is called between steps.
    pub(crate) fn build<E>(
        relationships: &Relationships,
        direction: Direction,
        threads: usize,
        check: &dyn Fn() -> Result<(), E>,
    ) -> Result<Self, E> {
        let all_parts = || (0..threads).map(|part| (part, threads));
        // A vector that grew as it was filled would need twice the memory.
        let mut counts = map_each(all_parts().collect(), |part| count(relationships, direction, part));
        let crowded = remove_crowded(&mut counts);
        let mut adjacency = Self::default();
        for pass in 0..PASSES {
            check()?;
            let found = map_each(all_parts().zip(&counts).collect(), |(part, counts)| {
                distribute(relationships, direction, part, counts, pass)
            });
            let mut parts = vec![Buckets::new(); threads];
            for (number, entries) in found.into_iter().flatten() {
                parts[(number / PASSES % threads as u64) as usize].entry(number).or_default().push(entries);
            }
            for (number, page) in map_each(parts, build_pages).into_iter().flatten() {
                *adjacency.pages.get_mut(number) = page;
            }
        }
        if !crowded.is_empty() {
            adjacency.insert_crowded(relationships, direction, &crowded, check)?;
        }
        Ok(adjacency)
    }

    fn insert_crowded<E>(
        &mut self,
        relationships: &Relationships,
        direction: Direction,
        crowded: &FxHashSet<u64>,
        check: &dyn Fn() -> Result<(), E>,
    ) -> Result<(), E> {
        let (mut checked, mut inserted) = (Ok(()), 0_u64);
        relationships.for_each(|id, ends| {
            let (number, offset, neighbor) = locate(ends, direction);
            if checked.is_ok() && crowded.contains(&number) {
                let node = NodeId(number * BUCKET_NODES as u64 + u64::from(offset));
                self.insert(node, ends.type_id, Adjacent::new(neighbor, RelationshipId(id)));
                inserted += 1;
                if inserted.is_multiple_of(CHECK_INTERVAL) {
                    checked = check();
                }
            }
        });
        checked
    }
}

/// Removes the crowded buckets from the counts of each thread, and returns their numbers.
fn remove_crowded(counts: &mut [FxHashMap<u64, usize>]) -> FxHashSet<u64> {
    let mut totals = FxHashMap::<u64, usize>::default();
    counts.iter().flatten().for_each(|(number, count)| *totals.entry(*number).or_default() += count);
    let limit = CROWDED_ENTRIES_MIN.max(totals.values().sum::<usize>() / CROWDED_DIVISOR);
    totals.retain(|_, total| *total > limit);
    counts.iter_mut().for_each(|part| part.retain(|number, _| !totals.contains_key(number)));
    totals.into_keys().collect()
}

/// Returns the bucket of a relationship's entry, the position of its node there, and the neighbor.
#[inline]
fn locate(ends: RelationshipEnds, direction: Direction) -> (u64, u16, NodeId) {
    let (node, neighbor) = match direction {
        Direction::Outgoing => (ends.start.0, ends.end),
        Direction::Incoming => (ends.end.0, ends.start),
    };
    (node / BUCKET_NODES as u64, (node % BUCKET_NODES as u64) as u16, neighbor)
}

fn count(relationships: &Relationships, direction: Direction, part: (usize, usize)) -> FxHashMap<u64, usize> {
    let mut counts = FxHashMap::<u64, usize>::default();
    relationships.for_each_in_part(part, |_, ends| {
        let number = locate(ends, direction).0;
        match counts.get_mut(&number) {
            Some(count) => *count += 1,
            None => _ = counts.insert(number, 1),
        }
    });
    counts
}

fn distribute(
    relationships: &Relationships,
    direction: Direction,
    part: (usize, usize),
    counts: &FxHashMap<u64, usize>,
    pass: u64,
) -> FxHashMap<u64, Vec<BucketEntry>> {
    let is_due = |number: u64| number % PASSES == pass;
    let due = counts.iter().filter(|(number, _)| is_due(**number));
    let mut buckets: FxHashMap<_, _> =
        due.map(|(number, count)| (*number, Vec::with_capacity(*count))).collect();
    relationships.for_each_in_part(part, |id, ends| {
        let (number, offset, neighbor) = locate(ends, direction);
        if is_due(number)
            && let Some(bucket) = buckets.get_mut(&number)
        {
            let adjacent = Adjacent::new(neighbor, RelationshipId(id));
            bucket.push(BucketEntry { offset, type_id: ends.type_id.0, adjacent });
        }
    });
    buckets
}

fn build_pages(buckets: Buckets) -> Vec<(u64, AdjacencyPage)> {
    let (mut pages, mut by_neighbor, mut sorted) = (Vec::new(), Vec::new(), Vec::new());
    for (number, parts) in buckets {
        // This leaves most nodes sorted, so the comparisons below are predictable.
        let neighbor = |entry: &BucketEntry| entry.adjacent.neighbor().0;
        let (low, high) = parts
            .iter()
            .flatten()
            .map(neighbor)
            .fold((u64::MAX, 0), |(low, high), id| (low.min(id), high.max(id)));
        let shift = ((high - low) / BUCKET_NODES as u64 + 1).next_power_of_two().ilog2();
        counting_sort(&parts, &mut by_neighbor, |entry| ((neighbor(entry) - low) >> shift) as usize);
        drop(parts);
        counting_sort(std::slice::from_ref(&by_neighbor), &mut sorted, |entry| entry.offset.into());
        for node in sorted.chunk_by_mut(|a, b| a.offset == b.offset) {
            node.sort_unstable_by_key(|entry| entry.key());
        }
        let page_of = |entry: &BucketEntry| usize::from(entry.offset) / SLOTS;
        for page in sorted.chunk_by_mut(|a, b| page_of(a) == page_of(b)) {
            // The sort is stable, so each type keeps the order of its nodes.
            page.sort_by_key(|entry| entry.type_id);
            let blocks = page.chunk_by(|a, b| a.type_id == b.type_id).map(|block| {
                let pairs = block.iter().map(|entry| (usize::from(entry.offset) % SLOTS, entry.adjacent));
                Block::from_sorted(TypeId(block[0].type_id), pairs)
            });
            let first_page = number * (BUCKET_NODES / SLOTS) as u64;
            pages.push((first_page + page_of(&page[0]) as u64, AdjacencyPage::new(blocks.collect())));
        }
    }
    pages
}

/// A stable sort by a key below `BUCKET_NODES`, which replaces the content of `sorted`.
fn counting_sort(
    parts: &[Vec<BucketEntry>],
    sorted: &mut Vec<BucketEntry>,
    key: impl Fn(&BucketEntry) -> usize,
) {
    let mut starts = [0; BUCKET_NODES];
    parts.iter().flatten().for_each(|entry| starts[key(entry)] += 1);
    let count = starts.iter_mut().fold(0, |start, count| start + std::mem::replace(count, start));
    sorted.resize(count, BucketEntry::default());
    parts.iter().flatten().for_each(|entry| {
        let start = &mut starts[key(entry)];
        sorted[*start] = *entry;
        *start += 1;
    });
}
