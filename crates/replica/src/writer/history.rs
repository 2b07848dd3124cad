//! The changes of the latest transactions on the head. They are kept as long as an open transaction may have
//! to be compared with them.

use std::collections::{BTreeMap, VecDeque};

use samyama_exec::GraphChange;
use samyama_exec::expression::growth_of;
use samyama_graph::Effect;

const CAPACITY_KEPT: usize = 256;

/// Estimates the memory of effects with their values.
pub(super) fn effects_bytes(effects: &[Effect]) -> usize {
    effects.iter().map(|one| size_of::<Effect>() + growth_of(one)).sum()
}

/// Estimates the memory that a statement has added: what applying its effects has allocated, and their values, which existed before.
pub(super) fn added_bytes(draft_bytes: isize, effects: &[Effect]) -> isize {
    draft_bytes.max(0).saturating_add_unsigned(effects_bytes(effects))
}

/// The latest transactions on the head, and the open transactions that need them.
#[derive(Default)]
pub struct History {
    /// Each change with the number of its transaction, oldest first.
    changes: VecDeque<(u64, GraphChange)>,
    changes_max: usize,
    /// All transactions with a number above this one are kept.
    from: u64,
    /// For each open transaction, the number of the last transaction on which it rests.
    bases: BTreeMap<u64, u64>,
}

impl History {
    pub fn new(number: u64, bytes_max: usize) -> Self {
        Self { from: number, changes_max: bytes_max / size_of::<(u64, GraphChange)>(), ..Self::default() }
    }

    /// Notes that an open transaction rests on transaction number `base` from now on.
    pub fn set_base(&mut self, transaction: u64, base: u64) {
        self.bases.insert(transaction, base);
        self.trim();
    }

    /// Notes that an open transaction has ended.
    pub fn forget(&mut self, transaction: u64) {
        if self.bases.remove(&transaction).is_some() {
            self.trim();
        }
    }

    /// Adds a transaction that was put on the head. Nothing is kept while no transaction is open.
    pub fn push(&mut self, number: u64, effects: &[Effect]) {
        if self.bases.is_empty() || effects.len() > self.changes_max {
            return self.drop_until(number);
        }
        let excess = (self.changes.len() + effects.len()).checked_sub(self.changes_max + 1);
        if let Some(&(oldest, _)) = excess.and_then(|last| self.changes.get(last)) {
            self.drop_until(oldest);
        }
        self.changes.extend(GraphChange::of(effects).map(|change| (number, change)));
    }

    /// Yields the changes after transaction number `base`. Returns None if they are no longer kept.
    pub fn since(&self, base: u64) -> Option<impl ExactSizeIterator<Item = GraphChange>> {
        (base >= self.from).then(|| self.changes.range(self.count_until(base)..).map(|(_, change)| *change))
    }

    /// Returns the number of changes after `base`, or None if they may soon be dropped.
    pub fn safe_lag(&self, base: u64) -> Option<usize> {
        self.since(base).map(|changes| changes.len()).filter(|lag| *lag <= self.changes_max / 4)
    }

    fn count_until(&self, last: u64) -> usize {
        self.changes.partition_point(|(number, _)| *number <= last)
    }

    /// Drops the changes that all open transactions have in their snapshots.
    fn trim(&mut self) {
        if let Some(&(newest, _)) = self.changes.back() {
            self.drop_until(self.bases.values().copied().fold(newest, u64::min));
        }
    }

    fn drop_until(&mut self, last: u64) {
        self.from = self.from.max(last);
        self.changes.drain(..self.count_until(last));
        if self.changes.capacity() > 8 * self.changes.len().max(CAPACITY_KEPT) {
            self.changes.shrink_to_fit();
        }
    }
}
