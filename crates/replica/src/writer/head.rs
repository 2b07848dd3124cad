//! The head: the leader's latest graph, including uncommitted transactions, and the pending entry.
//!
//! Statements modify the head in place. If one fails midway, the head is rebuilt from the last sealed view
//! and the transactions since. Failures are rare, so this is cheaper than copying before every statement.
//! After a failure in the same entry, or while locks are held, each statement does take a copy, so repeated
//! failures cost at most one copy each.
//!
//! An entry is sealed when it is complete and ready to be proposed.

use std::sync::Arc;

use bytes::Bytes;
use samyama_base::clock::{microseconds, rival_ns};
use samyama_exec::ExecError;
use samyama_graph::{ApplyError, Draft, NodeId, RelationshipId, View, encode_effect};
use samyama_memory::Reservation;

use super::history::Effects;
use crate::entry::{EntryBuilder, EntryHeader, WriterEpoch, payload_checksum};
use crate::history::memory::RecordMemory;
use crate::history::record::{Description, Origin};
use crate::keys::KeyRecord;
use crate::limits::LIGHT_CHANGES_MAX;
use crate::state::{PreparedView, ReplicaState};

pub struct Head {
    epoch: WriterEpoch,
    replica: Arc<ReplicaState>,
    /// The commit time of the last transaction, in microseconds since the epoch.
    last_commit_us: u64,
    /// None if the history is disabled.
    record_memory: Option<RecordMemory>,
    undo_bytes_max: usize,
    /// For the description of the last transaction, until its entry is sealed.
    reservation: Reservation,
    /// It keeps an undo log, and so do its clones.
    draft: Draft,
    /// The graph as of the last sealed entry.
    sealed: View,
    /// The effects of each transaction since then.
    batch: Vec<Effects>,
    /// The pending entry, which encodes the same transactions.
    builder: EntryBuilder,
    /// Ids below these are in use or reserved.
    reserved: (NodeId, RelationshipId),
    /// Whether each statement gets a copy until the entry is sealed.
    avoids_rebuild: bool,
}

/// Why a transaction could not be put on the head. The head is unchanged.
#[derive(Debug, thiserror::Error)]
pub enum HeadError {
    #[error("it takes {0} bytes of the log")]
    TooLarge(usize),
    #[error(
        "change data capture needs more memory for its old and new values than limits.memory_bytes_max and \
         limits.query_memory_bytes_max allow"
    )]
    ChangesTooLarge,
    #[error("{}", .0.message)]
    NoMemory(ExecError),
    #[error("{0}")]
    Apply(ApplyError),
}

/// A savepoint taken before a statement. Without a copy, rollback rebuilds the head.
pub struct Savepoint(pub(super) Option<Draft>);

impl Drop for Head {
    fn drop(&mut self) {
        self.replica.set_accepted(0);
    }
}

impl Head {
    pub fn new(epoch: WriterEpoch, view: &View, replica: Arc<ReplicaState>) -> Self {
        let (last_commit_us, record_memory) =
            (replica.history.last().commit_us, replica.history.record_memory());
        let undo_bytes_max = record_memory.as_ref().map_or(0, RecordMemory::undo_limit_bytes);
        let mut draft = Draft::new(view);
        draft.enable_undo_log(undo_bytes_max, encode_effect);
        let builder = EntryBuilder::new(epoch, draft.transaction_number() + 1, replica.version.active());
        Self {
            epoch,
            replica,
            last_commit_us,
            record_memory,
            undo_bytes_max,
            reservation: Reservation::default(),
            sealed: view.clone(),
            batch: Vec::new(),
            builder,
            reserved: (draft.next_node_id(), draft.next_relationship_id()),
            avoids_rebuild: false,
            draft,
        }
    }

    /// Adapts the limit of later undo logs to the available memory. Must be called between transactions.
    pub fn update_undo_limit(&mut self) {
        let limit = self.record_memory.as_ref().map_or(0, RecordMemory::undo_limit_bytes);
        if std::mem::replace(&mut self.undo_bytes_max, limit) != limit {
            self.draft.enable_undo_log(limit, encode_effect);
        }
    }

    pub fn epoch(&self) -> WriterEpoch {
        self.epoch
    }

    pub fn replica(&self) -> &ReplicaState {
        &self.replica
    }

    pub fn draft(&self) -> &Draft {
        &self.draft
    }

    /// Returns the draft on which the executor runs a statement, between `savepoint` and `commit` or `rollback`.
    pub fn draft_mut(&mut self) -> &mut Draft {
        &mut self.draft
    }

    /// Continues on a defragmented copy of the head. Must be called between transactions.
    pub fn rearrange(&mut self, view: &View) {
        assert!(self.draft.is_rearranged_in(view), "only a copy of the head can replace it");
        self.draft = Draft::new(view);
        self.draft.enable_undo_log(self.undo_bytes_max, encode_effect);
        if self.batch_is_empty() {
            self.sealed = view.clone();
        }
    }

    /// Returns the number of the last transaction on the head.
    pub fn number(&self) -> u64 {
        self.draft.transaction_number()
    }

    /// Returns true if no transaction has been added since the last entry was sealed.
    pub fn batch_is_empty(&self) -> bool {
        self.builder.is_empty()
    }

    pub fn batch_bytes(&self) -> usize {
        self.builder.len()
    }

    /// Takes a savepoint before a statement. Copies the head if `copy` is set, or after
    /// [`Head::avoid_rebuild`].
    pub fn savepoint(&self, copy: bool) -> Savepoint {
        Savepoint((copy || self.avoids_rebuild).then(|| self.draft.clone()))
    }

    /// Ensures that a later statement failure does not reapply this entry's transactions.
    pub fn avoid_rebuild(&mut self) {
        self.avoids_rebuild = true;
    }

    /// Undoes everything that was done to the draft since `savepoint`.
    pub fn rollback(&mut self, savepoint: Savepoint) {
        self.avoid_rebuild();
        self.draft = match savepoint.0 {
            Some(draft) => draft,
            None => self.rebuild(),
        };
        self.draft.reserve_ids(self.reserved.0, self.reserved.1);
    }

    /// Rebuilds the head from the last sealed view and the transactions since.
    fn rebuild(&self) -> Draft {
        let mut draft = Draft::new(&self.sealed);
        for (number, effects) in (self.builder.first()..).zip(&self.batch) {
            for effect in effects.iter() {
                if let Err(error) = draft.apply(effect) {
                    panic!(
                        "transaction {number} was executed on the head and cannot be applied to it again: {error}"
                    );
                }
            }
            draft.finish_transaction(number);
        }
        draft.enable_undo_log(self.undo_bytes_max, encode_effect);
        draft
    }

    /// Makes the effects since `savepoint` the next transaction and returns its number. If they are too large, the
    /// head is rolled back to `savepoint`.
    pub fn commit(
        &mut self,
        savepoint: Savepoint,
        effects: Effects,
        key_record: Option<&KeyRecord>,
        origin: &Origin,
    ) -> Result<u64, HeadError> {
        let number = self.number() + 1;
        // The clock may have gone backward or lag the previous leader's.
        let clock_us = microseconds(self.replica.host().now_ns());
        let rival_us = rival_ns().map(microseconds);
        let commit_us = clock_us.max(self.last_commit_us + 1);
        let mut reservation = self.record_memory.as_ref().map(RecordMemory::reservation).unwrap_or_default();
        let mut transient_error = None;
        let mut admit = |bytes| {
            let Some(memory) = &self.record_memory else { return false };
            let is_admitted = RecordMemory::admit(bytes, &mut reservation);
            if !is_admitted {
                transient_error = memory.transient_error(bytes);
            }
            is_admitted
        };
        let description = Description::new(
            &self.draft,
            commit_us,
            origin,
            self.replica.write_options().capture_mode,
            &mut admit,
        )
        .with_clocks(clock_us, rival_us);
        let pushed = if self.record_memory.is_some() && description.lacks_changes() {
            Err(transient_error.map_or(HeadError::ChangesTooLarge, HeadError::NoMemory))
        } else {
            self.builder.push(&effects, key_record, &description).map_err(HeadError::TooLarge)
        };
        if let Err(error) = pushed {
            self.rollback(savepoint);
            return Err(error);
        }
        self.reservation = reservation;
        self.last_commit_us = commit_us;
        self.replica.set_accepted(number);
        self.draft.finish_transaction(number);
        self.batch.push(effects);
        let (node, relationship) = (self.draft.next_node_id(), self.draft.next_relationship_id());
        self.reserved = (self.reserved.0.max(node), self.reserved.1.max(relationship));
        Ok(number)
    }

    /// Applies a transaction that was computed on another draft. After a failure the head is unchanged.
    pub fn apply(
        &mut self,
        effects: Effects,
        key_record: Option<&KeyRecord>,
        origin: &Origin,
    ) -> Result<u64, HeadError> {
        let savepoint = self.savepoint(true);
        for effect in effects.iter() {
            if let Err(error) = self.draft.apply_uncommitted(effect) {
                self.rollback(savepoint);
                return Err(HeadError::Apply(error));
            }
        }
        self.commit(savepoint, effects, key_record, origin)
    }

    /// Like `apply`, for effects already in `draft`, which must be based on the current head.
    pub fn adopt(
        &mut self,
        mut draft: Draft,
        effects: Effects,
        key_record: Option<&KeyRecord>,
        origin: &Origin,
    ) -> Result<u64, HeadError> {
        assert_eq!(draft.transaction_number(), self.number(), "only a draft of the head can replace it");
        draft.reserve_ids(self.reserved.0, self.reserved.1);
        let savepoint = Savepoint(Some(std::mem::replace(&mut self.draft, draft)));
        self.commit(savepoint, effects, key_record, origin)
    }

    /// Returns the lowest ids that are neither in use nor reserved.
    pub fn reserved(&self) -> (NodeId, RelationshipId) {
        self.reserved
    }

    /// Reserves all ids below these, because an open transaction uses some of them. The head skips them from
    /// now on.
    pub fn reserve(&mut self, node: NodeId, relationship: RelationshipId) {
        self.reserved = (self.reserved.0.max(node), self.reserved.1.max(relationship));
        self.draft.reserve_ids(self.reserved.0, self.reserved.1);
    }

    /// Seals the pending entry. Returns its payloads, which are ready to be proposed, and prepares its view,
    /// which is published when the last payload is applied. Returns None if the entry is empty.
    pub fn seal(&mut self) -> Option<(EntryHeader, Vec<Bytes>)> {
        if self.builder.is_empty() {
            return None;
        }
        let next = EntryBuilder::new(self.epoch, self.number() + 1, self.replica.version.active());
        let builder = std::mem::replace(&mut self.builder, next);
        let (header, payloads) = builder.finish();
        self.reservation.resize(0);
        assert!(
            header.last() == self.number(),
            "the entry ends at {}, the head at {}",
            header.last(),
            self.number()
        );
        let crc = payloads.last().map_or(0, |payload| payload_checksum(payload));
        for large in self.batch.drain(..).filter(|effects| effects.len() > LIGHT_CHANGES_MAX) {
            self.replica.host().spawn_blocking(Box::new(move || drop(large)));
        }
        self.avoids_rebuild = false;
        self.sealed = self.draft.view();
        self.replica.prepare(PreparedView { header, crc, view: self.sealed.clone() });
        Some((header, payloads))
    }
}
