//! Validates the reads of a transaction against the commits since its snapshot, and advances that snapshot.

use std::sync::Arc;

use samyama_exec::{Conflict, GraphChange, PlanKind, ReadSet, Validator};
use samyama_graph::{Effect, Graph, TokenKind};

use super::epoch::OpenEpoch;
use super::transaction::{Invalidation, Transaction};
use crate::engine::Statement;
use crate::history::record::Origin;
use crate::host::find_in_place;

/// Applying an effect takes about as long as testing this many changes.
const TESTS_PER_EFFECT: usize = 16;

pub(super) enum SnapshotState {
    Ready,
    NeedsCheckpoint,
    Invalid(Invalidation),
}

impl OpenEpoch {
    /// Prepares the snapshot of an explicit transaction for its next statement.
    pub(super) fn choose_snapshot(
        &mut self,
        transaction: &mut Transaction,
        statement: &Statement,
        is_rerun: bool,
    ) -> SnapshotState {
        // Validation occupies the writer, so a user who cannot write keeps the first snapshot.
        let should_advance = is_rerun || statement.may_lock() && self.should_advance(transaction);
        if should_advance && transaction.pinned_by.is_none() {
            let snapshot_reads = transaction.snapshot_reads.clone();
            if self.needs_checkpoint(transaction, &snapshot_reads) {
                return SnapshotState::NeedsCheckpoint;
            }
            self.advance(transaction);
        }
        self.prepare(transaction);
        // A write that cannot commit must fail with the retryable error, and not with one that its stale snapshot causes.
        if transaction.pinned_by.is_none()
            || statement.plan().is_none_or(|plan| plan.kind() == PlanKind::Read)
        {
            SnapshotState::Ready
        } else if self.needs_checkpoint(transaction, &ReadSet::default()) {
            SnapshotState::NeedsCheckpoint
        } else {
            self.validate_unlocked(transaction).map_or_else(SnapshotState::Invalid, |()| SnapshotState::Ready)
        }
    }

    /// Checks that no commit after the transaction's snapshot has changed what these reads found, or what
    /// these effects cost. The writer applies effects without limits on time and memory.
    pub(super) fn validate(
        &self,
        transaction: &Transaction,
        reads: &ReadSet,
        effects: &[Effect],
    ) -> Result<(), Invalidation> {
        let (head, snapshot) = (self.head.draft(), &transaction.before);
        if transaction.base() == self.head.number() {
            return Ok(());
        }
        let conflict = match transaction.checkpoints.start(reads, snapshot) {
            Ok(start) => self.first_conflict(start, reads),
            Err(conflict) => Some(conflict.clone()),
        };
        if let Some(conflict) = conflict {
            return Err(Invalidation::Conflict(conflict));
        }
        if !head.may_amplify_cost() {
            return Ok(());
        }
        let costs_more = |effect| head.amplifies_cost(snapshot, effect).then_some(Invalidation::Cost);
        find_in_place(effects.iter(), costs_more).map_or(Ok(()), Err)
    }

    fn first_conflict(&self, start: &Graph, reads: &ReadSet) -> Option<Conflict> {
        let validator = Validator::new(reads, start, self.head.draft())?;
        let test = |change| validator.test(change);
        match self.history.since(start.transaction_number(), reads) {
            Some(changes) => find_in_place(changes, test),
            None => find_in_place(GraphChange::between(start, self.head.draft()), test),
        }
    }

    /// Returns whether the transaction should go to the pool before it validates its earlier reads and `more`.
    pub(super) fn needs_checkpoint(&self, transaction: &mut Transaction, more: &ReadSet) -> bool {
        let Transaction { checkpoints, before, reads, .. } = transaction;
        let mut schedule = |reads| checkpoints.schedule(reads, [before, self.head.draft()], &self.history);
        schedule(reads) | schedule(more)
    }

    /// Validates the earlier reads of a transaction, unless its lock has protected them. COMMIT validates them in any case.
    pub(super) fn validate_unlocked(&self, transaction: &Transaction) -> Result<(), Invalidation> {
        if self.locks.is_granted(transaction.id) {
            return Ok(());
        }
        self.validate(transaction, &transaction.reads, &[])
    }

    /// Advancing rebuilds the draft, so a large transaction does it only when validation has cost as much, or
    /// before the history overflows.
    fn should_advance(&self, transaction: &mut Transaction) -> bool {
        let Some(lag) = self.history.safe_lag(transaction.base()).filter(|_| transaction.is_large()) else {
            return true;
        };
        transaction.changes_tested += lag;
        transaction.changes_tested > TESTS_PER_EFFECT * transaction.weight
    }

    /// Moves the snapshot to the head if the transaction's reads are unchanged, and pins it otherwise.
    fn advance(&self, transaction: &mut Transaction) {
        if transaction.base() != self.head.number() {
            let valid = self
                .validate(transaction, &transaction.snapshot_reads, &[])
                .and_then(|()| self.validate(transaction, &transaction.reads, &transaction.effects));
            transaction.pinned_by = valid.err();
            if transaction.pinned_by.is_none() {
                transaction.move_to(self.head.draft());
            }
        }
    }

    /// Runs before each statement. Tokens and ids are not part of the snapshot.
    fn prepare(&mut self, transaction: &mut Transaction) {
        transaction.adopt_tokens(self.head.draft());
        let (node, relationship) = self.head.reserved();
        for draft in [&mut transaction.before, &mut transaction.draft] {
            draft.reserve_ids(node, relationship);
        }
        self.history.set_base(transaction.id, transaction.base());
    }

    /// Returns whether the last statement and another transaction may have given the same token id to different names.
    pub(super) fn has_token_collision(&self, transaction: &Transaction) -> bool {
        let known = transaction.before.token_counts();
        transaction.draft.token_counts() != known && self.head.draft().token_counts() != known
    }

    /// Commits the tokens that these effects create, with new ids, so that the next run of their statement
    /// cannot collide.
    pub(super) fn commit_renumbered_tokens(&mut self, effects: &[Effect], origin: &Origin) {
        let head = self.head.draft();
        let (mut labels, mut types, mut keys) = head.token_counts();
        let renumber = |effect: &Effect| {
            let Effect::CreateToken { kind, name, .. } = effect else { return None };
            let next = match kind {
                TokenKind::Label if head.label(name).is_none() => &mut labels,
                TokenKind::RelationshipType if head.relationship_type(name).is_none() => &mut types,
                TokenKind::PropertyKey if head.property_key(name).is_none() => &mut keys,
                _ => return None,
            };
            *next += 1;
            Some(Effect::CreateToken { kind: *kind, id: *next - 1, name: Arc::clone(name) })
        };
        let tokens = effects.iter().filter_map(renumber).collect();
        // If they exceed a limit, the next run reports that.
        drop(self.commit_tokens(tokens, origin));
    }
}
