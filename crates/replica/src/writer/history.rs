//! The effects of the latest transactions on the head. They are kept as long as an open transaction may have
//! to be compared with them.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use samyama_exec::ReadSet;
use samyama_exec::expression::growth_of;
use samyama_graph::{Effect, Graph};

use crate::host::find_in_place;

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
    /// Transaction numbers with their effects, oldest first.
    transactions: VecDeque<(u64, Arc<[Effect]>)>,
    bytes: usize,
    bytes_max: usize,
    /// All transactions with a number above this one are kept.
    from: u64,
    /// For each open transaction, the number of the last transaction on which it rests.
    bases: BTreeMap<u64, u64>,
}

impl History {
    pub fn new(number: u64, bytes_max: usize) -> Self {
        Self { from: number, bytes_max, ..Self::default() }
    }

    /// Notes that an open transaction rests on transaction number `base` from now on.
    pub fn set_base(&mut self, transaction: u64, base: u64) {
        self.bases.insert(transaction, base);
        self.trim();
    }

    /// Notes that an open transaction has ended.
    pub fn forget(&mut self, transaction: u64) {
        self.bases.remove(&transaction);
        self.trim();
    }

    /// Adds a transaction that was put on the head. Nothing is kept while no transaction is open.
    pub fn push(&mut self, number: u64, effects: &Arc<[Effect]>) {
        if self.bases.is_empty() {
            self.transactions.clear();
            self.bytes = 0;
            self.from = number;
            return;
        }
        self.bytes += effects_bytes(effects);
        self.transactions.push_back((number, Arc::clone(effects)));
        while self.bytes > self.bytes_max {
            self.pop();
        }
    }

    /// Returns true if any transaction that `now` contains and `before` does not would have changed these
    /// reads. Also returns true if that is no longer known.
    pub fn changed_since(&self, before: &Graph, reads: &ReadSet, now: &Graph) -> bool {
        let base = before.transaction_number();
        if base < self.from {
            return true;
        }
        let first = self.transactions.partition_point(|(number, _)| *number <= base);
        let effects = self.transactions.iter().skip(first).flat_map(|(_, effects)| effects.chunks(1));
        find_in_place(effects, |effect| reads.changed_by(effect, before, now)).is_some()
    }

    /// Drops the transactions on which all open ones rest already.
    fn trim(&mut self) {
        let oldest = self.bases.values().min().copied().unwrap_or(u64::MAX);
        while self.transactions.front().is_some_and(|(number, _)| *number <= oldest) {
            self.pop();
        }
    }

    fn pop(&mut self) {
        if let Some((number, effects)) = self.transactions.pop_front() {
            self.bytes -= effects_bytes(&effects);
            self.from = number;
        }
    }
}
