//! Sorts the entries of a new index in little more memory than the index will take.
//!
//! One large array would double while it grows, and again while the tree is built from it. So the entries are sorted in
//! runs, which consist of small blocks that the merge frees as it advances.

use itertools::Itertools;

use super::source::Report;
use crate::store::sorted_set::SortedSet;

const RUN_BYTES: usize = 6 << 20;
const BLOCK_BYTES: usize = 32 << 10;
/// The merge reports its progress once per this many items.
const REPORT_INTERVAL: usize = 1 << 16;

#[derive(Default)]
pub(crate) struct Sorter<T> {
    unsorted: Vec<T>,
    runs: Vec<Vec<Vec<T>>>,
}

impl<T: Ord + Clone + Default> Sorter<T> {
    #[inline]
    pub(crate) fn push(&mut self, item: T) {
        self.unsorted.push(item);
        if size_of_val(&self.unsorted[..]) >= RUN_BYTES {
            self.end_run();
        }
    }

    fn end_run(&mut self) {
        self.unsorted.sort_unstable();
        let (mut items, len) = (self.unsorted.drain(..), BLOCK_BYTES / size_of::<T>());
        let blocks = (0..items.len().div_ceil(len)).map(|_| items.by_ref().take(len).collect());
        self.runs.push(blocks.collect());
    }

    /// Returns the items, which must be distinct. The set is incomplete if `report` stops the work.
    pub(crate) fn into_set<const N: usize>(mut self, report: Report<'_>) -> SortedSet<T, N> {
        self.end_run();
        drop(self.unsorted);
        let len = self.runs.iter().flatten().map(Vec::len).sum::<usize>() as f64;
        let merged = self.runs.into_iter().map(|run| run.into_iter().flatten()).kmerge().enumerate();
        let wanted = merged.take_while(|(done, _)| done % REPORT_INTERVAL != 0 || report(*done as f64 / len));
        SortedSet::from_sorted(wanted.map(|(_, item)| item))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn several_runs_are_merged_in_order() {
        let (mut sorter, len) = (Sorter::default(), 1_000_003_u64);
        assert!(len as usize * size_of::<u64>() > RUN_BYTES);
        (0..len).for_each(|at| sorter.push(at * 7_919 % len));
        assert!(sorter.into_set::<64>(&|_| true).after(|_| false).copied().eq(0..len));
    }
}
