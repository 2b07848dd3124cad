//! Merges a validated transaction with the commits since its snapshot. Expensive merges run on the pool.

use std::collections::VecDeque;
use std::sync::{Arc, Weak};

use samyama_graph::Draft;

use super::core::Core;
use super::epoch::OpenEpoch;
use super::head::HeadError;
use super::history::Effects;
use super::job::{AttemptState, Job};
use super::transaction::Transaction;
use crate::keys::KeyRecord;
use crate::limits::{REBASES_MAX, SMALL_EFFECTS_MAX};

/// The memory of a new index is estimated again if the graph has grown by more than this. It doubles with each rebase.
const UNESTIMATED_BYTES_MAX: u64 = 1 << 20;
/// If a draft cannot be adopted after this many rebuilds, it probably never can.
const REBUILDS_FOR_SIZE_MAX: u32 = 3;

pub(super) enum CommitPath {
    /// This draft contains both sets of changes and becomes the head.
    Adopt(Box<Draft>),
    /// The effects are applied to the head.
    Reapply,
}

/// Why a transaction cannot be merged yet.
pub(super) enum Deferral {
    /// Its snapshot was moved to the head, and its draft must be rebased on the pool.
    Rebase,
    /// It has to wait in the [`MergeQueue`].
    Turn,
}

/// Large transactions and schema changes merge one at a time. Otherwise each commit would make the rebases of all others useless.
#[derive(Default)]
pub(super) struct MergeQueue {
    /// Exists while one of them is being rebased.
    turn: Weak<()>,
    pub(super) waiting: VecDeque<Job>,
}

impl MergeQueue {
    fn is_taken(&self) -> bool {
        self.turn.strong_count() > 0
    }

    pub(super) fn is_due(&self) -> bool {
        !self.waiting.is_empty() && !self.is_taken()
    }

    pub(super) fn pop_due(&mut self) -> Option<Job> {
        if self.is_due() { self.waiting.pop_front() } else { None }
    }

    /// Returns whether a job may merge now. A job that already queued keeps its position.
    fn admits(&self, attempts: &mut AttemptState) -> bool {
        let is_first = std::mem::replace(&mut attempts.is_merge_queued, true) || self.waiting.is_empty();
        is_first && !self.is_taken()
    }
}

impl Core {
    pub(super) fn defer(&mut self, job: Job, deferral: &Deferral) {
        match (deferral, &mut self.open) {
            (Deferral::Turn, Some(open)) => open.merges.waiting.push_back(job),
            _ => self.preparing.push(job),
        }
    }
}

impl OpenEpoch {
    /// Chooses how to merge a transaction.
    pub(super) fn plan_merge(
        &mut self,
        attempts: &mut AttemptState,
        transaction: &mut Transaction,
    ) -> Result<CommitPath, Deferral> {
        self.head.draft_mut().install_ready_indexes();
        let size_bytes = self.head.draft().size_bytes();
        let is_large = transaction.weight > self.locks.settings.light_effects_max();
        if (is_large || transaction.changes_schema()) && !self.merges.admits(attempts) {
            return Err(Deferral::Turn);
        }
        let mut between = None;
        if has_outgrown_estimate(transaction, size_bytes) {
            (transaction.estimated_at_bytes, transaction.needs_memory_check) = (Some(size_bytes), true);
        } else if let Some(draft) = self.merged_draft(transaction) {
            return Ok(CommitPath::Adopt(Box::new(draft)));
        } else if self.needs_rebase(transaction) {
            between = self.commits_if_smaller(transaction, usize::MAX);
        } else {
            return Ok(CommitPath::Reapply);
        }
        // Unless large commits have already overtaken it, the first attempt does not block others.
        if is_large && (transaction.rebases > 0 || between.is_none()) {
            self.merges.turn = Arc::downgrade(attempts.merge_turn.insert(Arc::default()));
        }
        transaction.rebase(self.head.draft(), between);
        self.history.set_base(transaction.id, transaction.base());
        Err(Deferral::Rebase)
    }

    pub(super) fn merge(
        &mut self,
        attempts: &mut AttemptState,
        path: CommitPath,
        transaction: &Transaction,
        effects: &Effects,
        key_record: Option<&KeyRecord>,
    ) -> Result<u64, HeadError> {
        match path {
            CommitPath::Adopt(draft) => {
                attempts.upcoming = self.head.replica().announce(&draft);
                self.head.adopt(*draft, Arc::clone(effects), key_record, &transaction.origin)
            }
            CommitPath::Reapply => {
                let number = self.head.apply(Arc::clone(effects), key_record, &transaction.origin)?;
                attempts.upcoming = self.head.replica().announce(self.head.draft());
                Ok(number)
            }
        }
    }

    /// Returns how many effects the writer applies itself. That doubles with each rebase, so that every transaction commits.
    fn effects_max_for(&self, transaction: &Transaction) -> usize {
        self.locks.settings.light_effects_max() << transaction.rebases
    }

    /// Applies the later commits to the transaction's draft, if that is quick.
    fn merged_draft(&self, transaction: &Transaction) -> Option<Draft> {
        let (Transaction { before, draft, .. }, head) = (transaction, self.head.draft());
        if draft.lacks_index_of(head) {
            return None;
        }
        if transaction.base() == self.head.number() {
            return Some(draft.clone());
        }
        let between = self.commits_if_smaller(transaction, self.effects_max_for(transaction))?;
        draft.clone().rebased(before, head, between.iter().flat_map(|effects| effects.iter()))
    }

    /// Returns the commits since the snapshot, if they weigh no more than the transaction, nor than `weight_max`.
    fn commits_if_smaller(&self, transaction: &Transaction, weight_max: usize) -> Option<Vec<Effects>> {
        if transaction.weight <= SMALL_EFFECTS_MAX.min(self.context.read_set_entries_max) {
            return None;
        }
        self.history.effects_since(transaction.base(), transaction.weight.min(weight_max))
    }

    fn needs_rebase(&self, transaction: &Transaction) -> bool {
        let (weight, light_max) = (transaction.weight, self.effects_max_for(transaction));
        let is_worthwhile = if transaction.changes_schema() {
            // A new constraint has to catch up.
            self.history.safe_lag(transaction.base()).is_none_or(|lag| lag > weight + light_max)
        } else {
            weight > light_max && transaction.rebuilds < REBUILDS_FOR_SIZE_MAX
        };
        (transaction.misses_index_of(self.head.draft()) || is_worthwhile) && transaction.rebases < REBASES_MAX
    }
}

fn has_outgrown_estimate(transaction: &Transaction, graph_bytes: u64) -> bool {
    let allowed_bytes = UNESTIMATED_BYTES_MAX << transaction.rebases;
    transaction.rebases < REBASES_MAX
        && transaction.estimated_at_bytes.is_some_and(|estimated| graph_bytes > estimated + allowed_bytes)
}
