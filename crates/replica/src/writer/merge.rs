//! Merges a validated transaction with the commits since its snapshot. What would occupy the writer for long is done on the pool.

use std::sync::Arc;

use samyama_graph::Draft;

use super::epoch::OpenEpoch;
use super::head::HeadError;
use super::history::Effects;
use super::transaction::Transaction;
use crate::keys::Keyed;
use crate::limits::{LIGHT_EFFECTS_MAX, REBASES_MAX, SMALL_EFFECTS_MAX};

const UNESTIMATED_BYTES_MAX: u64 = 1 << 20;

pub(super) enum CommitPath {
    /// This draft has both sides, and becomes the head.
    Adopt(Box<Draft>),
    /// The effects are applied to the head.
    Reapply,
}

impl OpenEpoch {
    /// Chooses how to merge a transaction with `count` effects. Returns None if it has moved the snapshot to the head instead, and
    /// the draft has to be rebuilt on the pool.
    pub(super) fn plan_merge(&mut self, transaction: &mut Transaction, count: usize) -> Option<CommitPath> {
        if let Some(draft) = self.merged_draft(transaction, count) {
            return Some(CommitPath::Adopt(Box::new(draft)));
        }
        if !self.needs_rebase(transaction, count) {
            return Some(CommitPath::Reapply);
        }
        transaction.rebases += 1;
        (transaction.before, transaction.needs_rebuild) = (self.head.draft().clone(), true);
        self.history.set_base(transaction.id, transaction.base());
        None
    }

    pub(super) fn merge(
        &mut self,
        merge: CommitPath,
        transaction: &Transaction,
        effects: &Effects,
        keyed: Option<&Keyed>,
    ) -> Result<u64, HeadError> {
        match merge {
            CommitPath::Adopt(draft) => {
                self.head.adopt(*draft, Arc::clone(effects), keyed, &transaction.origin)
            }
            CommitPath::Reapply => self.head.apply(Arc::clone(effects), keyed, &transaction.origin),
        }
    }

    /// Applies the later commits to the transaction's draft, if they have fewer effects.
    fn merged_draft(&self, transaction: &Transaction, count: usize) -> Option<Draft> {
        let (Transaction { before, draft, .. }, head) = (transaction, self.head.draft());
        if draft.lacks_index_of(head) {
            return None;
        }
        if transaction.base() == self.head.number() {
            return Some(draft.clone());
        }
        let is_large = count > SMALL_EFFECTS_MAX.min(self.context.read_set_entries_max);
        let between = self.history.effects_since(transaction.base(), count).filter(|_| is_large)?;
        draft.clone().rebased(before, head, between)
    }

    fn needs_rebase(&self, transaction: &Transaction, count: usize) -> bool {
        let light_max = LIGHT_EFFECTS_MAX.min(self.context.read_set_entries_max);
        let lag = self.history.safe_lag(transaction.base());
        // The memory of its entries in a new index has not been checked.
        let has_new_index = self.head.draft().next_index_id() != transaction.before.next_index_id();
        let is_worthwhile = if !transaction.changes_schema() {
            // Among transactions of the same size, it would be as far behind afterwards.
            count > light_max && transaction.rebases < 2 && lag.is_none_or(|lag| lag < count)
        } else {
            // A new constraint has to catch up, and the memory of a new index has to be estimated again.
            let growth_bytes = self.head.draft().size_bytes().saturating_sub(transaction.before.size_bytes());
            growth_bytes > UNESTIMATED_BYTES_MAX << transaction.rebases
                || lag.is_none_or(|lag| lag > count + (light_max << transaction.rebases))
        };
        (has_new_index || is_worthwhile) && transaction.rebases < REBASES_MAX
    }
}
