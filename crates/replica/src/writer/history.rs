//! Recent changes on the head, retained while an open transaction may need to validate against them.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use samyama_exec::{ChangeSet, Footprint, GraphChange, ReadSet};
use samyama_graph::Effect;

const CAPACITY_MIN: usize = 256;
/// Effects get an additional budget of this fraction of the change budget.
const EFFECTS_DIVISOR: usize = 4;

/// The effects of one transaction. Converting them to a shared slice would copy them on the writer.
pub(super) type Effects = Arc<Vec<Effect>>;

/// A transaction with many changes. When memory is short only its footprint is kept, which is enough for unrelated readers.
struct LargeCommit {
    number: u64,
    footprint: Arc<Footprint>,
    changes: Option<Arc<Vec<GraphChange>>>,
}

impl LargeCommit {
    fn memory_bytes(&self) -> usize {
        self.footprint.memory_bytes() + self.changes.as_ref().map_or(0, |changes| size_of_val(&changes[..]))
    }
}

/// The effects of a transaction, kept so that they can be applied to the draft of another.
pub(super) struct RetainedEffects {
    pub(super) effects: Effects,
    pub(super) bytes: usize,
    pub(super) weight: usize,
}

/// The latest transactions on the head, and the open transactions that need them. All queues are oldest first.
#[derive(Default)]
pub struct History {
    bytes_max: usize,
    /// Each change of the small transactions, with the number of its transaction.
    changes: VecDeque<(u64, GraphChange)>,
    large: VecDeque<LargeCommit>,
    large_bytes: usize,
    /// The effects of the newest transactions without gaps.
    effects: VecDeque<RetainedEffects>,
    effects_bytes: usize,
    /// All transactions with a number above this one are kept.
    from: u64,
    last: u64,
    /// The base transaction number of each open transaction.
    bases: BTreeMap<u64, u64>,
}

impl History {
    pub fn new(number: u64, bytes_max: usize) -> Self {
        Self { from: number, last: number, bytes_max, ..Self::default() }
    }

    /// Records that an open transaction is now based on transaction `base`.
    pub fn set_base(&mut self, transaction: u64, base: u64) {
        self.bases.insert(transaction, base);
        self.trim();
    }

    /// Unregisters a finished transaction.
    pub fn unregister(&mut self, transaction: u64) {
        if self.bases.remove(&transaction).is_some() {
            self.trim();
        }
    }

    /// Adds a transaction that was put on the head. Nothing is kept while no transaction is open.
    pub(super) fn push(&mut self, number: u64, commit: RetainedEffects, changes: Option<ChangeSet>) {
        self.last = number;
        if self.bases.is_empty() {
            return self.drop_until(number);
        }
        if let Some(ChangeSet { list, footprint: Some(footprint) }) = changes {
            let commit = LargeCommit { number, footprint, changes: Some(list) };
            self.large_bytes += commit.memory_bytes();
            self.large.push_back(commit);
        } else {
            self.changes.extend(GraphChange::from_effects(&commit.effects).map(|change| (number, change)));
        }
        self.retain_effects(commit);
        while self.large_bytes + self.changes.len() * size_of::<(u64, GraphChange)>() > self.bytes_max {
            let oldest = self.large.partition_point(|commit| commit.changes.is_none());
            // One old transaction must not cause the eviction of large commits that newer ones need.
            if self.large_bytes > self.bytes_max / 2
                && let Some(changes) = self.large.get_mut(oldest).and_then(|commit| commit.changes.take())
            {
                self.large_bytes -= size_of_val(&changes[..]);
            } else {
                self.drop_until(self.from + 1);
            }
        }
    }

    /// Yields the changes after transaction number `base` that may affect the reads. Returns None if any is no longer kept.
    pub fn since(&self, base: u64, reads: &ReadSet) -> Option<impl Iterator<Item = GraphChange>> {
        let large = self.overlapping_since(base, reads)?;
        let small = self.changes.range(self.count_until(base)..).map(|(_, change)| *change);
        Some(small.chain(large.into_iter().flatten().copied()))
    }

    /// Returns whether [`History::since`] yields at most this many changes.
    pub fn has_at_most_since(&self, base: u64, reads: &ReadSet, count_max: usize) -> bool {
        self.overlapping_since(base, reads).is_some_and(|large| {
            large.iter().map(|changes| changes.len()).sum::<usize>() + self.changes.len()
                - self.count_until(base)
                <= count_max
        })
    }

    fn overlapping_since(&self, base: u64, reads: &ReadSet) -> Option<Vec<&Vec<GraphChange>>> {
        let large = self.large_since(base).filter(|commit| commit.footprint.overlaps(reads));
        (base >= self.from).then(|| large.map(|commit| commit.changes.as_deref()).collect())?
    }

    /// Returns the effects after transaction number `base`, if they are kept and weigh at most `weight_max`.
    pub fn effects_since(&self, base: u64, weight_max: usize) -> Option<Vec<Effects>> {
        let later = self.effects.range(self.effects.len().checked_sub((self.last - base) as usize)?..);
        later.clone().try_fold(weight_max, |left, commit| left.checked_sub(commit.weight))?;
        Some(later.map(|commit| Arc::clone(&commit.effects)).collect())
    }

    /// Returns the number of changes after `base`, or None if they may soon be dropped.
    pub fn safe_lag(&self, base: u64) -> Option<usize> {
        let large: usize =
            self.large_since(base).map(|commit| Some(commit.changes.as_ref()?.len())).sum::<Option<_>>()?;
        let lag = large + self.changes.len() - self.count_until(base);
        (base >= self.from && lag * size_of::<(u64, GraphChange)>() <= self.bytes_max / 4).then_some(lag)
    }

    fn large_since(&self, base: u64) -> impl Iterator<Item = &LargeCommit> {
        self.large.iter().rev().take_while(move |commit| commit.number > base)
    }

    fn count_until(&self, last: u64) -> usize {
        self.changes.partition_point(|(number, _)| *number <= last)
    }

    fn retain_effects(&mut self, mut commit: RetainedEffects) {
        commit.bytes += (1 + commit.effects.capacity() - commit.effects.len()) * size_of::<Effect>();
        self.effects_bytes += commit.bytes;
        self.effects.push_back(commit);
        while self.effects_bytes > self.bytes_max / EFFECTS_DIVISOR {
            self.drop_effects(1);
        }
    }

    fn drop_effects(&mut self, count: usize) {
        self.effects_bytes -= self.effects.drain(..count).map(|commit| commit.bytes).sum::<usize>();
    }

    /// Drops the changes that all open transactions have in their snapshots.
    fn trim(&mut self) {
        if self.from < self.last {
            self.drop_until(self.bases.values().copied().fold(self.last, u64::min));
        }
    }

    fn drop_until(&mut self, last: u64) {
        self.from = self.from.max(last);
        self.drop_effects(self.effects.len().saturating_sub((self.last - self.from) as usize));
        while let Some(commit) = self.large.pop_front_if(|commit| commit.number <= last) {
            self.large_bytes -= commit.memory_bytes();
        }
        self.changes.drain(..self.count_until(last));
        if self.changes.capacity() > 8 * self.changes.len().max(CAPACITY_MIN) {
            self.changes.shrink_to_fit();
            self.effects.shrink_to_fit();
        }
    }
}

#[cfg(test)]
mod tests {
    use samyama_exec::Read;
    use samyama_graph::{Graph, NodeId};

    use super::*;

    #[test]
    fn an_old_transaction_does_not_evict_changes_needed_by_a_newer_one() {
        let (mut history, graph) = (History::new(0, 100_000), Graph::default());
        history.set_base(1, 0);
        for number in 1..=10_000 {
            let count = if number == 10_000 { 300 } else { 1 };
            let effects = Arc::new(vec![Effect::DeleteNode { id: NodeId(0) }; count]);
            let changes = Some(ChangeSet::new(&effects, &graph, &graph, usize::MAX));
            history.push(number, RetainedEffects { effects, bytes: 0, weight: 0 }, changes);
        }
        let reads = ReadSet::from_iter([Read::AllNodes]);
        assert_eq!(
            [0, 9_999].map(|base| history.since(base, &reads).map(Iterator::count)),
            [None, Some(300)]
        );
    }
}
