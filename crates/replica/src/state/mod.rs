//! The state that the state machine shares with the writer and the sessions.
//!
//! The state machine publishes the newest applied view, proposal outcomes, and the keys of applied
//! transactions. In the other direction, the leader's writer supplies the views that it has already built
//! ([`PreparedView`]).

pub mod index_admission;
mod index_builds;
mod vector_builds;
mod vector_files;
mod write_options;

use std::collections::VecDeque;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use arc_swap::ArcSwap;
use borsh::{BorshDeserialize, BorshSerialize};
use parking_lot::Mutex;
use samyama_base::directory::Directory;
use samyama_base::watch;
use samyama_graph::{MemoryUsage, Versions, View};
use samyama_memory::MemoryPool;
use samyama_raft::version::NodeVersion;
use samyama_raft::{Leadership, LogIndex};

use self::vector_files::VectorFiles;
use self::write_options::WriteGate;
pub use self::write_options::WriteOptions;
use crate::entry::{EntryHeader, WriterEpoch};
use crate::history::History;
use crate::host::{Host, Tokio, with_timeout};
use crate::keys::{ForwardKey, ForwardKeyStatus, KeyTable};
use crate::limits::{EPOCHS_MAX, FINGERPRINTS_MAX, PREPARED_MAX};

/// The newest applied view, with the log index and the leader that it belongs to.
#[derive(Clone)]
pub struct Published {
    pub view: View,
    pub index: LogIndex,
    /// The leader of the last applied entry.
    pub leader: Option<Leadership>,
    /// Whether the database was closed. The view is then empty, and statements on it fail.
    pub is_closed: bool,
}

/// The log index and the leader of the view that a result is based on.
#[derive(Clone, Copy, Debug)]
pub struct ReadPosition {
    pub index: LogIndex,
    pub leader: Option<Leadership>,
    /// The view includes every write acknowledged more than this long ago. None unless the read requested a
    /// bound.
    pub staleness: Option<Duration>,
    /// Whether a quorum confirmed the read, although the client only requested a lease.
    pub is_confirmed: bool,
}

impl Published {
    /// Returns the index to wait for before reading at `requested`. While a snapshot is loading there is no
    /// readable graph, so the result is past the current index.
    pub fn readable_index(&self, requested: LogIndex) -> LogIndex {
        if self.view.is_schema_only() { requested.max(self.index + 1) } else { requested }
    }

    pub fn position(&self) -> ReadPosition {
        ReadPosition { index: self.index, leader: self.leader, staleness: None, is_confirmed: false }
    }
}

/// The applied transactions of one writer epoch.
#[derive(Clone, Debug, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub struct AppliedRange {
    pub epoch: WriterEpoch,
    pub first: u64,
    pub last: u64,
    /// The log index of the entry that carried `last`. All transactions of the range were applied at this
    /// index or before it.
    pub index: LogIndex,
    /// The commit time of its first entry. A node with a rolled-back disk can repeat an epoch, but not this.
    pub began_us: u64,
}

/// Tracks the outcomes of proposed transactions. Part of the replicated state and of snapshots.
#[derive(Clone, Debug, Default, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub struct Outcomes {
    /// The leader of the last applied entry.
    pub last_leader: Option<Leadership>,
    /// The latest `EPOCHS_MAX` epochs with applied transactions, oldest first.
    pub ranges: VecDeque<AppliedRange>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TransactionOutcome {
    /// It was applied, at this log index or before it.
    Applied(LogIndex),
    /// It was not applied, and never will be.
    NotApplied,
    /// Not known. Either no entry of a later leader is applied here yet, or the epoch is so old that its
    /// record was dropped.
    Unknown,
}

impl Outcomes {
    /// Records an entry's leader. Leader ids are monotonic along the committed log.
    pub fn record_leader(&mut self, leader: Leadership, index: LogIndex) {
        assert!(
            self.last_leader.is_none_or(|last| last <= leader),
            "entry {index} comes from leader {leader:?}, after one from {:?}: the log is inconsistent",
            self.last_leader
        );
        self.last_leader = Some(leader);
    }

    /// Records that the transactions of an entry were applied at `index`.
    pub fn record_applied(&mut self, header: &EntryHeader, index: LogIndex, commit_us: u64) {
        match self.ranges.back_mut() {
            Some(range) if range.epoch == header.epoch => {
                range.last = header.last();
                range.index = index;
            }
            _ => {
                if self.ranges.len() == EPOCHS_MAX {
                    self.ranges.pop_front();
                }
                let (first, last) = (header.first, header.last());
                self.ranges.push_back(AppliedRange {
                    epoch: header.epoch,
                    first,
                    last,
                    index,
                    began_us: commit_us,
                });
            }
        }
    }

    /// Returns the outcome of transaction `number` of `epoch`.
    pub fn outcome(&self, epoch: WriterEpoch, number: u64) -> TransactionOutcome {
        let applied = self.ranges.iter().find(|r| r.epoch == epoch && (r.first..=r.last).contains(&number));
        match (applied, self.last_leader) {
            (Some(range), _) => TransactionOutcome::Applied(range.index),
            (None, Some(last)) if last > epoch.leader => {
                // Ranges are evicted oldest first, so an epoch older than all retained ones may have been
                // evicted.
                match self.ranges.front() {
                    Some(oldest) if self.ranges.len() == EPOCHS_MAX && epoch.leader < oldest.epoch.leader => {
                        TransactionOutcome::Unknown
                    }
                    _ => TransactionOutcome::NotApplied,
                }
            }
            _ => TransactionOutcome::Unknown,
        }
    }
}

/// The view that the writer has built for an entry that it is about to propose.
pub struct PreparedView {
    pub header: EntryHeader,
    /// The CRC of the payload, or of the last part. It proves that a committed entry is the one for which the
    /// view was built.
    pub crc: u32,
    pub view: View,
}

/// The state that the state machine, the writer and the sessions share. The state machine writes most of it.
pub struct ReplicaState {
    published: ArcSwap<Published>,
    /// Held while `published` is replaced, which the index builder does too.
    publishing: Mutex<index_builds::Rounds>,
    /// See [`ReplicaState::announce`].
    upcoming: Mutex<Weak<View>>,
    outcomes: Mutex<Outcomes>,
    /// Replicated state. Only the state machine changes it, immediately before it publishes the view that
    /// belongs to it.
    pub keys: Mutex<KeyTable>,
    /// Updated before each view is published.
    pub history: Arc<History>,
    /// Shared by all replicas of a node.
    pub version: Arc<NodeVersion>,
    write_gate: WriteGate,
    /// The views of in-flight entries, oldest first.
    prepared: Mutex<VecDeque<PreparedView>>,
    /// The graph's fingerprint after each of the newest entries, oldest first.
    fingerprints: Mutex<VecDeque<(LogIndex, u128)>>,
    /// The log index of the published view.
    changed: watch::Sender<LogIndex>,
    /// See [`ReplicaState::allocated_bytes`].
    allocated_bytes: AtomicU64,
    versions: Mutex<Versions>,
    /// Whether the state machine holds the first parts of a large entry.
    pub(crate) has_partial_entry: AtomicBool,
    vector_files: OnceLock<Arc<VectorFiles>>,
    memory: OnceLock<Arc<MemoryPool>>,
    /// See [`ReplicaState::generation`].
    generation: AtomicU64,
    host: Arc<dyn Host>,
}

fn next_generation() -> u64 {
    static NEXT: AtomicU64 = AtomicU64::new(0);
    NEXT.fetch_add(1, Ordering::Relaxed)
}

impl ReplicaState {
    pub fn new() -> Arc<Self> {
        Self::with_version(Arc::default())
    }

    pub fn with_version(version: Arc<NodeVersion>) -> Arc<Self> {
        Self::with_host(Arc::new(Tokio), version)
    }

    /// Creates the shared state. Waiters use the clock and tasks of `host`.
    pub fn with_host(host: Arc<dyn Host>, version: Arc<NodeVersion>) -> Arc<Self> {
        Arc::new(Self {
            version,
            history: History::new(Arc::clone(&host)),
            host,
            vector_files: OnceLock::new(),
            memory: OnceLock::new(),
            generation: next_generation().into(),
            published: ArcSwap::from_pointee(Published {
                view: View::default().with_deferred_builds(false),
                index: 0,
                leader: None,
                is_closed: false,
            }),
            publishing: Mutex::default(),
            upcoming: Mutex::default(),
            outcomes: Mutex::default(),
            keys: Mutex::default(),
            write_gate: WriteGate::default(),
            prepared: Mutex::default(),
            fingerprints: Mutex::default(),
            changed: watch::Sender::new(0),
            allocated_bytes: AtomicU64::new(0),
            versions: Mutex::default(),
            has_partial_entry: AtomicBool::new(false),
        })
    }

    pub fn host(&self) -> &Arc<dyn Host> {
        &self.host
    }

    /// Returns the cumulative bytes allocated by graph changes on this node. Its growth since a view was
    /// published bounds the memory that the view pins.
    pub fn allocated_bytes(&self) -> u64 {
        self.allocated_bytes.load(Ordering::Relaxed)
    }

    /// Measures the published graph, and its older versions that are in use. It visits all of the graph.
    pub fn memory_usage(&self) -> MemoryUsage {
        let old_views = self.versions.lock().in_use();
        self.published().view.memory_usage(&old_views)
    }

    pub(crate) fn has_old_views(&self) -> bool {
        let published = self.published();
        self.versions
            .lock()
            .in_use()
            .iter()
            .any(|view| view.transaction_number() < published.view.transaction_number())
    }

    /// Identifies the graph in this process. Opening a replica or installing a snapshot begins a higher generation,
    /// which shares no memory with the earlier ones.
    pub fn generation(&self) -> u64 {
        self.generation.load(Ordering::Relaxed)
    }

    pub(crate) fn begin_generation(&self) {
        self.generation.store(next_generation(), Ordering::Relaxed);
    }

    pub(crate) fn record_allocation(&self, bytes: isize) {
        self.allocated_bytes.fetch_add(bytes.try_into().unwrap_or(0), Ordering::Relaxed);
    }

    /// Persists the HNSW graphs of vector indexes in a directory. Its parent must exist.
    pub fn set_vector_directory(&self, data: Arc<Directory>, directory: PathBuf) {
        self.vector_files.get_or_init(|| Arc::new(VectorFiles::new(data, directory)));
    }

    /// Keeps the HNSW graphs within the limit of a pool.
    pub fn set_memory(&self, memory: &Arc<MemoryPool>) {
        self.memory.get_or_init(|| Arc::clone(memory));
    }

    pub fn published(&self) -> Arc<Published> {
        self.published.load_full()
    }

    /// Reads the published view without cloning its `Arc`, which avoids contention on the reference count.
    pub fn with_published<T>(&self, read: impl FnOnce(&Published) -> T) -> T {
        read(&self.published.load())
    }

    /// Returns whether the last applied entry belongs to this leadership. After a read index, this proves
    /// that the leader had not been deposed. The read index alone does not, because a deposed leader can get
    /// one from its successor.
    pub fn is_led_by(&self, leader: Leadership) -> bool {
        self.with_published(|published| published.leader == Some(leader))
    }

    pub fn outcomes(&self) -> Outcomes {
        self.outcomes.lock().clone()
    }

    /// Publishes a view and the record of outcomes. Only the state machine calls this, after each batch.
    pub fn publish(self: &Arc<Self>, view: View, index: LogIndex, outcomes: &Outcomes) {
        *self.outcomes.lock() = outcomes.clone();
        self.versions.lock().add(&view);
        let next = Published { view, index, leader: outcomes.last_leader, is_closed: false };
        // The state machine of an in-memory database outlives `close`.
        self.replace_published(|old| if old.is_closed { old.clone() } else { next });
        self.changed.send_replace(index);
    }

    /// Returns a channel with the log index of the published view.
    pub fn changed(&self) -> watch::Receiver<LogIndex> {
        self.changed.subscribe()
    }

    /// Drops the graph of a closed database, so that idle sessions do not pin it in memory. Waits for an
    /// index or outcome return immediately, since nothing more will be applied.
    pub fn close(self: &Arc<Self>) {
        let (index, leader) = self.with_published(|published| (published.index, published.leader));
        self.clear_prepared();
        let view = View::default().schema_only();
        self.replace_published(|_| Published { view, index, leader, is_closed: true });
        self.changed.send_replace(index);
        self.history.close();
    }

    /// Waits until [`ReplicaState::close`] has been called.
    pub async fn closed(&self) {
        // The sender is a field of `self`, so the wait cannot fail.
        let _ = self.changed.subscribe().wait_for(|_| self.is_closed()).await;
    }

    fn is_closed(&self) -> bool {
        self.with_published(|published| published.is_closed)
    }

    /// Waits until a view of at least `index` is published. Returns false if that does not happen within
    /// `timeout`.
    pub async fn wait_for(&self, index: LogIndex, timeout: Duration) -> bool {
        if self.published.load().index >= index {
            return true;
        }
        let mut changed = self.changed.subscribe();
        let result =
            with_timeout(&*self.host, timeout, changed.wait_for(|now| *now >= index || self.is_closed()));
        matches!(result.await, Some(Ok(now)) if now >= index)
    }

    /// Waits until a view with transaction `number` is published, the database is closed, or `timeout`
    /// expires.
    pub async fn wait_for_transaction(&self, number: u64, timeout: Duration) {
        let is_reached =
            |published: &Published| published.view.transaction_number() >= number || published.is_closed;
        let mut changed = self.changed.subscribe();
        with_timeout(&*self.host, timeout, changed.wait_for(|_| self.with_published(is_reached))).await;
    }

    /// Waits for a transaction's outcome. Returns `Unknown` if it is still unknown after `timeout`.
    pub async fn resolve(&self, epoch: WriterEpoch, number: u64, timeout: Duration) -> TransactionOutcome {
        let mut changed = self.changed.subscribe();
        let search = async {
            loop {
                changed.mark_seen();
                match self.outcomes.lock().outcome(epoch, number) {
                    TransactionOutcome::Unknown => {}
                    outcome => return outcome,
                }
                if self.is_closed() || changed.changed().await.is_err() {
                    return TransactionOutcome::Unknown;
                }
            }
        };
        with_timeout(&*self.host, timeout, search).await.unwrap_or(TransactionOutcome::Unknown)
    }

    /// Records the graph fingerprint after each of these entries.
    pub fn record_fingerprints(&self, newest: &[(LogIndex, u128)]) {
        let mut fingerprints = self.fingerprints.lock();
        fingerprints.extend(newest);
        let excess = fingerprints.len().saturating_sub(FINGERPRINTS_MAX);
        fingerprints.drain(..excess);
    }

    /// Returns the fingerprints after the newest entries, oldest first. If the lists of two nodes overlap,
    /// the nodes can be compared without pausing writes.
    pub fn fingerprints(&self) -> Vec<(LogIndex, u128)> {
        self.fingerprints.lock().iter().copied().collect()
    }

    /// Returns the fingerprint after an entry, if it is one of the newest.
    pub fn fingerprint_at(&self, index: LogIndex) -> Option<u128> {
        let fingerprints = self.fingerprints.lock();
        fingerprints.binary_search_by_key(&index, |(index, _)| *index).ok().map(|at| fingerprints[at].1)
    }

    /// Returns the local status of a forwarding key. `New` only means that it has not been applied here yet.
    pub fn forward_key(&self, key: &ForwardKey) -> ForwardKeyStatus {
        self.keys.lock().forward(key)
    }

    /// Stores the view of an entry. The writer calls this before it proposes the entry.
    pub fn prepare(&self, prepared: PreparedView) {
        let mut queue = self.prepared.lock();
        if queue.len() >= PREPARED_MAX {
            queue.pop_front();
        }
        queue.push_back(prepared);
    }

    /// Takes the view that was prepared for exactly this entry, if there is one, and drops the older views.
    pub fn take_prepared(&self, header: &EntryHeader, crc: u32) -> Option<View> {
        let mut queue = self.prepared.lock();
        let at = queue.iter().position(|p| p.header == *header && p.crc == crc)?;
        queue.drain(..=at).next_back().map(|p| p.view)
    }

    /// Returns the schema epoch of the view that was prepared for exactly this entry, if there is one.
    pub fn prepared_epoch(&self, header: &EntryHeader, crc: u32) -> Option<u64> {
        let queue = self.prepared.lock();
        queue.iter().find(|p| p.header == *header && p.crc == crc).map(|p| p.view.schema_epoch())
    }

    /// Returns true if the writer has built a view for this entry.
    pub fn is_prepared(&self, header: &EntryHeader) -> bool {
        self.prepared.lock().iter().any(|prepared| prepared.header == *header)
    }

    /// Drops all prepared views. Entries that arrive after this are applied from their effects.
    pub fn clear_prepared(&self) {
        self.prepared.lock().clear();
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;
    use futures_util::future::join;

    use super::*;

    fn epoch(term: u64, opened_at: LogIndex) -> WriterEpoch {
        WriterEpoch { leader: Leadership { term, node: 1 }, opened_at }
    }

    fn header(epoch: WriterEpoch, first: u64, count: u32) -> EntryHeader {
        EntryHeader { epoch, first, count, has_keys: false, parts: 1 }
    }

    #[test]
    fn an_outcome_is_known_only_after_a_later_leader() {
        let mut outcomes = Outcomes::default();
        let current = epoch(1, 1);
        outcomes.record_leader(current.leader, 2);
        outcomes.record_applied(&header(current, 1, 3), 2, 0);
        assert_eq!(outcomes.outcome(current, 3), TransactionOutcome::Applied(2));
        assert_eq!(outcomes.outcome(current, 4), TransactionOutcome::Unknown);
        outcomes.record_leader(Leadership { term: 1, node: 2 }, 3);
        assert_eq!(outcomes.outcome(current, 4), TransactionOutcome::NotApplied);
        assert_eq!(
            outcomes.outcome(epoch(1, 5), 4),
            TransactionOutcome::NotApplied,
            "epochs of the same leader are distinct"
        );
    }

    #[tokio::test]
    async fn closing_a_database_wakes_waiters() {
        let (replica, hour) = (ReplicaState::new(), Duration::from_secs(3600));
        let mut waiting = Box::pin(join(replica.resolve(epoch(1, 1), 1, hour), replica.wait_for(1, hour)));
        assert_eq!((&mut waiting).now_or_never(), None);
        replica.close();
        assert_eq!(waiting.now_or_never(), Some((TransactionOutcome::Unknown, false)));
    }

    #[test]
    fn an_evicted_epoch_has_an_unknown_outcome() {
        let mut outcomes = Outcomes::default();
        for term in 1..=(EPOCHS_MAX as u64 + 1) {
            let epoch = epoch(term, term);
            outcomes.record_leader(epoch.leader, term);
            outcomes.record_applied(&header(epoch, term, 1), term, 0);
        }
        assert_eq!(outcomes.outcome(epoch(1, 1), 1), TransactionOutcome::Unknown);
        assert_eq!(outcomes.outcome(epoch(2, 2), 2), TransactionOutcome::Applied(2));
    }
}
