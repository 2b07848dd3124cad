//! Merges a validated transaction with the commits since its snapshot. What would occupy the writer for long is done on the pool.

use std::sync::Arc;

use samyama_graph::{Draft, Effect};

use super::epoch::OpenEpoch;
use super::head::HeadError;
use super::history::{Effects, effects_bytes};
use super::transaction::Transaction;
use crate::keys::Keyed;
use crate::limits::{LIGHT_EFFECTS_MAX, REBASES_MAX, SMALL_EFFECTS_MAX};

/// The memory of a new index is estimated again if the graph has grown by more than this. It doubles with each rebase.
const UNESTIMATED_BYTES_MAX: u64 = 1 << 20;
/// This many effects are about as large as all that the history keeps.
const MEASURED_EFFECTS_MAX: usize = 1 << 18;
/// If a draft cannot be adopted after this many rebases, it probably never can.
const REBASES_FOR_SIZE_MAX: u32 = 2;

pub(super) enum CommitPath {
    /// This draft has both sides, and becomes the head.
    Adopt(Box<Draft>),
    /// The effects are applied to the head.
    Reapply,
}

impl OpenEpoch {
    /// Chooses how to merge a transaction, whose effects are `last` if it is an auto-commit write.
    /// Returns None if it has moved the snapshot to the head instead, and
    /// the draft has to be rebuilt on the pool.
    pub(super) fn plan_merge(
        &mut self,
        transaction: &mut Transaction,
        last: &[Effect],
    ) -> Option<CommitPath> {
        let (effects, size_bytes) =
            (if last.is_empty() { &transaction.effects } else { last }, self.head.draft().size_bytes());
        let allowed_bytes = UNESTIMATED_BYTES_MAX << transaction.rebases;
        let has_grown = transaction.estimated_at_bytes.is_some_and(|then| size_bytes > then + allowed_bytes);
        if has_grown && transaction.rebases < REBASES_MAX {
            (transaction.estimated_at_bytes, transaction.needs_memory_check) = (Some(size_bytes), true);
        } else if let Some(draft) = self.merged_draft(transaction, effects) {
            return Some(CommitPath::Adopt(Box::new(draft)));
        } else if !self.needs_rebase(transaction, effects.len()) {
            return Some(CommitPath::Reapply);
        }
        transaction.rebases += 1;
        transaction.move_to(self.head.draft());
        self.history.set_base(transaction.id, transaction.base());
        None
    }

    pub(super) fn merge(
        &mut self,
        path: CommitPath,
        transaction: &Transaction,
        effects: &Effects,
        keyed: Option<&Keyed>,
    ) -> Result<u64, HeadError> {
        match path {
            CommitPath::Adopt(draft) => {
                self.head.adopt(*draft, Arc::clone(effects), keyed, &transaction.origin)
            }
            CommitPath::Reapply => self.head.apply(Arc::clone(effects), keyed, &transaction.origin),
        }
    }

    /// Applies the later commits to the transaction's draft, if they are smaller.
    fn merged_draft(&self, transaction: &Transaction, effects: &[Effect]) -> Option<Draft> {
        let (Transaction { before, draft, .. }, head) = (transaction, self.head.draft());
        if draft.lacks_index_of(head) {
            return None;
        }
        if transaction.base() == self.head.number() {
            return Some(draft.clone());
        }
        if effects.len() <= SMALL_EFFECTS_MAX.min(self.context.read_set_entries_max) {
            return None;
        }
        let own_bytes = effects_bytes(&effects[..effects.len().min(MEASURED_EFFECTS_MAX)]);
        let between = self.history.effects_since(transaction.base(), own_bytes)?;
        draft.clone().rebased(before, head, between)
    }

    fn needs_rebase(&self, transaction: &Transaction, count: usize) -> bool {
        let light_max = LIGHT_EFFECTS_MAX.min(self.context.read_set_entries_max);
        let lag = self.history.safe_lag(transaction.base());
        let is_worthwhile = if transaction.changes_schema() {
            // A new constraint has to catch up.
            lag.is_none_or(|lag| lag > count + (light_max << transaction.rebases))
        } else {
            // Among transactions of the same size, it would be as far behind afterwards.
            count > light_max
                && transaction.rebases < REBASES_FOR_SIZE_MAX
                && lag.is_none_or(|lag| lag < count)
        };
        (transaction.misses_index_of(self.head.draft()) || is_worthwhile) && transaction.rebases < REBASES_MAX
    }
}
