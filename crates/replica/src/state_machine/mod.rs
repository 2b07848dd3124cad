//! The replicated state machine: it applies committed entries and publishes a view after each batch.
//!
//! A follower decodes the effects of an entry and applies them to a draft. On the leader the writer has
//! already built the view of each of its entries, so that view is published as it is and no effect is applied
//! twice. If `SAMYAMA_VERIFY` is set, the leader applies the effects as well and compares the fingerprints.
//! What an entry does depends on the log alone, so all nodes reach the same state.
//!
//! The fence: an entry is ignored if the leader that computed it is not the leader in its log id, or if its
//! first transaction number is not the next one.

pub(crate) mod entry_kinds;
mod growth;
mod parts;
pub(crate) mod snapshot;
#[cfg(test)]
mod tests;
mod work;

use std::io::{self, Write};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::Bytes;
use samyama_base::activity::report_progress;
use samyama_base::allocator::{measured, untracked};
use samyama_base::panics::{self, Fatal, PanicId};
use samyama_graph::{Draft, View};
use samyama_memory::{Demand, Load, SMALL_DATABASE_BYTES};
use samyama_raft::disk::{Disk, is_corruption};
use samyama_raft::{
    Applied, CatchUpStage, CommittedEntry, Decode, FAILED_VERIFICATION, Fingerprints, FreesSpace,
    HistoryFiles, LoadSnapshot, LogIndex, SnapshotSource, StagedState, StateMachine,
};

use self::growth::UsageSample;
use self::parts::PartialApply;
use self::snapshot::{Content, SnapshotState};
use self::work::ApplyWork;
use crate::catalog::SharedCatalog;
use crate::entry::{BodyReader, Entry, EntryError, EntryHeader, EntryItem, payload_checksum};
use crate::history::HistoryCheckpoint;
use crate::history::segment::{EntryRecords, Position};
use crate::keys::KeyRecord;
use crate::state::ReplicaState;
use crate::state::index_admission::{build_indexes, build_required_indexes, claim_of};

/// The replay cost of one [`samyama_graph::Graph::updates`]. A log that costs a quarter of its snapshot's size, the
/// default trigger, then takes about as long to replay as that snapshot takes to load.
const UPDATE_COST_BYTES: u64 = 24;
/// The published view keeps the pages that a batch copies. A megabyte of scattered updates can copy all of them.
const UNPUBLISHED_BYTES_MAX: u64 = 16 << 20;

/// Applies the log of one database on one node.
pub struct Machine {
    replica: Arc<ReplicaState>,
    state: SnapshotState,
    /// The parts in `state.parts` that have been applied already; None if none has.
    partial: Option<PartialApply>,
    /// The keys in the batch that is being applied, each with its log index and transaction number.
    key_record: Vec<(KeyRecord, LogIndex, u64)>,
    /// The transactions in that batch, for the history.
    records: Vec<EntryRecords>,
    /// Whether the leader applies its own entries as well and compares the result.
    verify: bool,
    /// Set while [`ReplicaState`] is being changed. A panic in that time cannot be undone.
    is_publishing: bool,
    is_seeded: bool,
    /// See [`StateMachine::begin_recovery`]. A published view would make each batch copy the pages that it
    /// changes, which can double the memory of a graph.
    is_recovering: bool,
    /// None unless this is the database `system`.
    catalog: Option<Arc<SharedCatalog>>,
    /// Limits what is loaded. None for `system`, which must always open.
    load: Option<Arc<Load>>,
    /// Set while catching up.
    before_catch_up: Option<UsageSample>,
    /// See [`StateMachine::take_replay_cost`].
    replay_cost: u64,
}

impl Machine {
    /// With `verify` the leader applies its own entries as well, and compares the result with the view that
    /// the writer has built.
    pub fn new(replica: Arc<ReplicaState>, verify: bool) -> Self {
        let state =
            SnapshotState { view: View::default().with_deferred_builds(false), ..SnapshotState::default() };
        Self {
            replica,
            state,
            partial: None,
            key_record: Vec::new(),
            records: Vec::new(),
            verify,
            is_publishing: false,
            is_seeded: false,
            is_recovering: false,
            catalog: None,
            load: None,
            before_catch_up: None,
            replay_cost: 0,
        }
    }

    /// Makes this the state machine of `system`, which keeps the catalog up to date.
    #[must_use]
    pub fn with_catalog(self, catalog: Arc<SharedCatalog>) -> Self {
        Self { catalog: Some(catalog), ..self }
    }

    /// Makes loading fail if the database does not fit in memory.
    #[must_use]
    pub fn with_load(self, load: Arc<Load>) -> Self {
        Self { load: Some(load), ..self }
    }

    /// Sets the initial graph of a new database, if any.
    #[must_use]
    pub fn with_seed(mut self, seed: Option<View>) -> Self {
        if let Some(view) = seed {
            self.replica
                .history
                .install(HistoryCheckpoint { last: Position::initial(&view), ..Default::default() });
            (self.state.view, self.is_seeded) = (view.with_deferred_builds(false), true);
            self.publish();
        }
        self
    }

    /// Returns the graph after the last entry that was applied.
    pub fn view(&self) -> &View {
        &self.state.view
    }

    /// Publishes the result of `step` if it is a defragmented copy of the applied graph.
    pub fn rearrange(&mut self, step: impl FnOnce(&View) -> Option<View>) {
        if self.is_recovering || self.state.view.is_schema_only() {
            return;
        }
        // An idle replica would otherwise install them only with its next entry.
        self.state.view = self.state.view.clone().with_ready_indexes();
        let applied = &self.state.view;
        if let Some(view) = step(applied).filter(|view| applied.is_rearranged_in(view)) {
            self.state.view = view;
            self.publish();
        }
    }

    /// Reverts to the published state after a panic, discarding the entry. Only for in-memory databases; with
    /// a log, such a panic stops the node.
    pub fn revert_to_published(&mut self, id: PanicId) {
        if self.is_publishing {
            // Other threads may already have seen a part of the change.
            panics::stop_node(Fatal::Internal(format!("{id}: the graph may be partially updated")));
        }
        let published = self.replica.published();
        let (applied, outcomes) = (Some(published.index), self.replica.outcomes());
        self.state = SnapshotState { view: published.view.clone(), applied, outcomes, parts: None };
        self.partial = None;
        self.key_record.clear();
        self.records.clear();
    }

    /// Makes the state, the new keys and the new records visible to the rest of the node.
    fn publish(&mut self) {
        self.is_publishing = true;
        if !self.key_record.is_empty() {
            let mut keys = self.replica.keys.lock();
            for (key_record, index, number) in self.key_record.drain(..) {
                keys.record(key_record, index, number);
            }
        }
        self.records.drain(..).for_each(|records| self.replica.history.append(records));
        self.replica.has_partial_entry.store(self.state.parts.is_some(), Ordering::Relaxed);
        if !self.is_recovering {
            let SnapshotState { view, applied, outcomes, .. } = &self.state;
            self.catalog.iter().for_each(|catalog| catalog.update(view));
            self.replica.publish(view.clone(), applied.unwrap_or(0), outcomes);
            self.catalog.iter().for_each(|catalog| catalog.announce());
        }
        self.is_publishing = false;
    }

    /// Applies and publishes entries, until they have allocated [`UNPUBLISHED_BYTES_MAX`].
    fn apply_prefix(&mut self, entries: &[CommittedEntry], results: &mut Vec<Applied>) {
        let view =
            if self.is_recovering { std::mem::take(&mut self.state.view) } else { self.state.view.clone() };
        let (updates, size_bytes) = (view.updates(), view.size_bytes());
        let mut work = ApplyWork::View(view.with_ready_indexes());
        let allocated_bytes = self.replica.allocated_bytes();
        let mut fingerprints = Vec::with_capacity(entries.len());
        for entry in entries {
            assert!(
                self.state.applied.is_none_or(|last| entry.index > last),
                "log entry {} comes after {:?}: entries are applied in order, once",
                entry.index,
                self.state.applied
            );
            let (applied, bytes) = measured(|| self.apply_entry(&mut work, entry));
            self.replica.record_allocation(bytes);
            results.push(applied);
            self.state.applied = Some(entry.index);
            fingerprints.push((entry.index, work.fingerprint()));
            if self.replica.allocated_bytes() - allocated_bytes >= UNPUBLISHED_BYTES_MAX {
                break;
            }
        }
        self.state.view = work.freeze();
        let shrunk_bytes = size_bytes.saturating_sub(self.state.view.size_bytes());
        self.replay_cost += UPDATE_COST_BYTES * self.state.view.updates().saturating_sub(updates)
            + shrunk_bytes * self.load.as_ref().map_or(1, |load| load.shrink_weight(size_bytes));
        self.replica.record_fingerprints(&fingerprints);
        self.publish();
    }

    /// Lets a snapshot finish, or readers be terminated, before a backlog copies more of the pages that they pin.
    fn await_old_views(&self) {
        self.load.iter().for_each(|load| load.wait_above_limit(|| self.replica.has_old_views()));
    }

    fn apply_entry(&mut self, work: &mut ApplyWork, entry: &CommittedEntry) -> Applied {
        self.state.outcomes.record_leader(entry.leader, entry.index);
        if self.state.parts.as_ref().is_some_and(|parts| parts.header.epoch.leader != entry.leader) {
            // The leader that proposed these parts was deposed, so the rest will never arrive.
            self.drop_parts();
        }
        if entry.payload.is_empty() {
            return Applied::Done;
        }
        let parsed = match Entry::parse(&entry.payload) {
            Ok(parsed) => parsed,
            Err(error) => unreadable(entry.index, &error),
        };
        let header = parsed.header;
        if header.epoch.leader != entry.leader || header.first != work.transaction_number() + 1 {
            return Applied::Fenced;
        }
        let crc = payload_checksum(&entry.payload);
        if header.parts == 1 {
            self.drop_parts();
            let prepared = self.replica.take_prepared(&header, crc);
            self.apply_single(work, entry.index, &parsed, prepared);
            return Applied::Done;
        }
        if !self.buffer_part(parsed) {
            return Applied::Fenced;
        }
        let is_complete = self.is_complete();
        if !is_complete && (self.verify || !self.replica.is_prepared(&header)) {
            self.apply_buffered_parts(work, entry.index);
        }
        if is_complete {
            let prepared = self.replica.take_prepared(&header, crc);
            self.apply_parts(work, entry.index, prepared);
        }
        Applied::Done
    }

    /// Applies a single-part entry.
    fn apply_single(&mut self, work: &mut ApplyWork, index: LogIndex, entry: &Entry, prepared: Option<View>) {
        let header = entry.header;
        let reads_effects = prepared.is_none() || self.verify;
        if reads_effects || header.has_keys {
            let mut reader = BodyReader::new(&header, !reads_effects);
            let draft = reads_effects.then(|| work.draft());
            let mut key_record = Vec::new();
            let read = feed(&mut reader, &entry.body, draft, index, &mut key_record);
            if let Err(error) = read.and_then(|()| reader.finish()) {
                unreadable(index, &error);
            }
            self.key_record
                .extend(key_record.into_iter().map(|(key_record, number)| (key_record, index, number)));
        }
        self.record(index, &header, vec![entry.body.clone()]);
        self.adopt_prepared(work, index, &header, prepared);
    }

    fn record(&mut self, index: LogIndex, header: &EntryHeader, bodies: Vec<Bytes>) {
        // The history has its own limit and does not count toward memory pinned by old views.
        let records = untracked(|| EntryRecords::from_parts(header, bodies));
        self.records.push(records.unwrap_or_else(|error| unreadable(index, &error)));
    }

    /// Replaces `work` with the writer's prepared view, if any, and records the entry as applied.
    fn adopt_prepared(
        &mut self,
        work: &mut ApplyWork,
        index: LogIndex,
        header: &EntryHeader,
        prepared: Option<View>,
    ) {
        if let Some(view) = prepared {
            if self.verify {
                let (built, applied) = (view.fingerprint(), work.draft().fingerprint());
                assert!(
                    built == applied,
                    "log entry {index}: the writer built {built:032x}, applying gives {applied:032x}"
                );
            }
            work.replace(view);
        }
        let number = work.transaction_number();
        assert!(
            number == header.last(),
            "log entry {index} ends at transaction {number}, not {}",
            header.last()
        );
        if let Some(records) =
            self.records.last_mut().filter(|records| records.last.fingerprint != work.fingerprint())
        {
            records.anomalies.last_diverged = number;
        }
        let commit_us = self.records.last().map_or(0, |records| records.last.commit_us);
        self.state.outcomes.record_applied(header, index, commit_us);
    }

    fn sample_usage(&self, parts_bytes: u64) -> UsageSample {
        UsageSample {
            content_bytes: self.state.view.total_bytes() + parts_bytes,
            allocated_bytes: self.replica.allocated_bytes(),
            node_bytes: self.load.as_ref().map_or(0, |load| load.stored_bytes()),
        }
    }

    fn admit(&self, demand: Demand) -> io::Result<()> {
        self.load.as_ref().map_or(Ok(()), |load| load.admit(demand))
    }

    fn end_claim(&self) {
        self.load.iter().filter(|_| !self.is_recovering).for_each(|load| load.end_claim());
    }
}

/// Reads the next bytes of an entry's body. Applies the effects to the draft, if there is one, and collects
/// the keys.
fn feed(
    reader: &mut BodyReader,
    body: &[u8],
    mut draft: Option<&mut Draft>,
    index: LogIndex,
    key_records: &mut Vec<(KeyRecord, u64)>,
) -> Result<(), EntryError> {
    let mut effects = 0_usize;
    reader.feed(body, &mut |item| match item {
        EntryItem::Effect(number, effect) => {
            effects += 1;
            report_progress(effects);
            let applied = draft.as_mut().map_or(Ok(()), |draft| draft.apply(&effect));
            if let Err(error) = applied {
                panic!("transaction {number} in log entry {index} does not apply to the graph: {error}");
            }
        }
        EntryItem::End(number, key_record) => {
            if let Some(draft) = &mut draft {
                draft.finish_transaction(number);
            }
            key_records.extend(key_record.map(|key_record| (key_record, number)));
        }
    })
}

fn unreadable(index: LogIndex, error: &EntryError) -> ! {
    panic!("log entry {index} cannot be read: {error}")
}

impl StateMachine for Machine {
    fn apply(&mut self, entries: Vec<CommittedEntry>) -> Vec<Applied> {
        self.replica.history.throttle();
        let mut results = Vec::with_capacity(entries.len());
        self.apply_prefix(&entries, &mut results);
        while results.len() < entries.len() {
            self.await_old_views();
            self.apply_prefix(&entries[results.len()..], &mut results);
        }
        results
    }

    fn begin_recovery(&mut self) {
        self.is_recovering = true;
        self.state.view = self.state.view.with_deferred_builds(true);
    }

    fn finish_recovery(&mut self) -> io::Result<()> {
        build_indexes(&self.state.view, self.load.as_deref())?;
        self.admit(Demand::Final)?;
        self.state.view =
            std::mem::take(&mut self.state.view).with_ready_indexes().with_deferred_builds(false);
        self.is_recovering = false;
        self.end_claim();
        self.publish();
        Ok(())
    }

    fn set_catching_up(&mut self, is_catching_up: bool) {
        self.before_catch_up =
            is_catching_up.then(|| self.before_catch_up.unwrap_or_else(|| self.sample_usage(0)));
    }

    fn check_memory(&mut self, stage: CatchUpStage) -> io::Result<()> {
        let parts = self.state.parts.iter().flat_map(|parts| &parts.bodies);
        let parts_bytes: u64 = parts.map(|body| body.len() as u64).sum();
        // A replica that has not grown is not to blame, and may be about to free memory.
        let has_grown = (self.before_catch_up)
            .is_none_or(|before| self.sample_usage(parts_bytes).growth_since(before) > SMALL_DATABASE_BYTES);
        self.before_catch_up.take_if(|_| stage != CatchUpStage::Behind);
        match stage {
            CatchUpStage::Joined if self.load.is_some() => {
                build_required_indexes(&self.state.view, self.load.as_deref())?;
                self.admit(Demand::Final).map(|()| self.publish())
            }
            // The last part of an entry copies all of them into the history. Doubling allows for allocator slack.
            CatchUpStage::Behind if has_grown => self.admit(Demand::Transient(2 * parts_bytes)),
            CatchUpStage::Behind => {
                self.await_old_views();
                Ok(())
            }
            CatchUpStage::CaughtUp if has_grown => self.admit(Demand::CaughtUp),
            _ => Ok(()),
        }
    }

    fn take_replay_cost(&mut self) -> u64 {
        std::mem::take(&mut self.replay_cost)
    }

    fn is_quick(&self, entries: &[CommittedEntry]) -> bool {
        // Any entry may discard the parts of a large one, and the catalog is derived from a whole graph.
        (self.catalog.is_none() || entries.iter().all(|entry| entry.payload.is_empty()))
            && self.state.parts.is_none()
            && !self.replica.history.is_backlogged()
            && self.state.view.populations().next().is_none()
            && entry_kinds::is_quick(entries, &self.state.view, &self.replica, !self.verify)
    }

    fn frees_space(&self) -> FreesSpace {
        if self.catalog.is_some() { entry_kinds::frees_space } else { |_| false }
    }

    fn is_intact(&self) -> fn(&Bytes) -> bool {
        |payload| payload.is_empty() || samyama_bytes::verify_checksum(payload).is_some()
    }

    fn pin_state(&self) -> Option<Box<dyn Send>> {
        (!self.is_recovering).then(|| Box::new(self.state.view.clone()) as _)
    }

    fn fingerprints(&self) -> Option<Fingerprints> {
        let replica = Arc::clone(&self.replica);
        Some(Box::new(move |index| replica.fingerprint_at(index)))
    }

    fn is_seeded(&self) -> bool {
        self.is_seeded
    }

    fn snapshot_source(&self) -> Box<dyn SnapshotSource> {
        let (keys, history) = (self.replica.keys.lock().clone(), self.replica.history.checkpoint());
        Box::new(ContentSource(
            Content { state: self.state.clone(), keys, history },
            Arc::clone(&self.replica),
        ))
    }

    fn open_history(&mut self, disk: Arc<dyn Disk>) -> io::Result<Option<Arc<dyn HistoryFiles>>> {
        self.replica.history.open_directory(disk)?;
        Ok(Some(Arc::clone(&self.replica.history) as _))
    }

    fn decode_snapshot(&self) -> LoadSnapshot {
        let (load, is_recovering) = (self.load.clone(), self.is_recovering);
        Box::new(move |input| {
            load.iter().for_each(|load| load.restart());
            let admit = |bytes| {
                load.as_ref().map_or(Ok(u64::MAX), |load| {
                    load.admit(Demand::Stored(bytes)).map(|()| load.free_bytes())
                })
            };
            let content = snapshot::read(input, &admit)?;
            // A replay is faster without the indexes, and may drop them.
            if !is_recovering {
                build_indexes(&content.state.view, load.as_deref())?;
            }
            Ok(Box::new(content) as StagedState)
        })
    }

    fn check_snapshot(&self) -> Decode {
        |input| snapshot::check(input).map(|state| Box::new(state) as StagedState)
    }

    fn is_missing_from(&self, checked: &StagedState) -> bool {
        checked.downcast_ref().is_some_and(|other| self.state.is_missing_from(other))
    }

    fn release(&mut self) {
        self.set_catching_up(true);
        self.load.iter().for_each(|load| load.claim(claim_of(&self.state.view)));
        self.drop_parts();
        self.replica.clear_prepared();
        self.state.view = self.state.view.schema_only();
        self.publish();
        self.replica.begin_generation();
    }

    fn install(&mut self, staged: StagedState, last: Option<LogIndex>) {
        let Ok(content) = staged.downcast::<Content>() else {
            panic!("a snapshot was staged that this state machine did not decode");
        };
        let Content { state, keys, history } = *content;
        assert!(
            state.applied <= last,
            "the snapshot's content ends at {:?} but its header says {last:?}",
            state.applied
        );
        self.state = SnapshotState {
            view: state.view.with_ready_indexes().with_deferred_builds(self.is_recovering),
            applied: last,
            ..state
        };
        self.replica.record_fingerprints(&[(last.unwrap_or(0), self.state.view.fingerprint())]);
        self.partial = None;
        *self.replica.keys.lock() = keys;
        self.replica.history.install(history);
        self.end_claim();
        self.replica.clear_prepared();
        self.publish();
    }
}

struct ContentSource(Content, Arc<ReplicaState>);

impl SnapshotSource for ContentSource {
    fn write(&self, out: &mut dyn Write) -> io::Result<()> {
        // After the snapshot, replay can no longer rebuild these records.
        self.1.history.flush().map_err(|error| match is_corruption(&error) {
            true => io::Error::new(FAILED_VERIFICATION, error),
            false => error,
        })?;
        snapshot::write(&self.0, self.1.version.active(), out)
    }
}
