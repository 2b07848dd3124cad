//! The state that the state machine shares with the writer and the sessions.
//!
//! The state machine publishes the newest applied view, the record of what became of proposals, and the keys
//! of applied transactions. In the other direction, the leader's writer hands over the views that it has
//! already built ([`PreparedView`]).

mod index_builds;
mod vector_builds;
mod vector_files;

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
use samyama_graph::View;
use samyama_raft::{Leadership, LogIndex};

use self::vector_files::VectorFiles;
use crate::entry::{EntryHeader, WriterEpoch};
use crate::history::History;
use crate::history::changes::CaptureMode;
use crate::host::{Host, Tokio, within};
use crate::keys::{ForwardKey, ForwardKeyStatus, KeyTable};
use crate::limits::{EPOCHS_MAX, FINGERPRINTS_MAX, PREPARED_MAX};

/// The newest applied view, with the log index and the leader that it belongs to.
#[derive(Clone)]
pub struct Published {
    pub view: View,
    pub index: LogIndex,
    /// The leader of the last applied entry.
    pub leader: Option<Leadership>,
    /// Whether the database was closed. The view is then empty, and nothing may be read from it.
    pub is_closed: bool,
}

/// The log index and the leader of the view on which a result rests.
#[derive(Clone, Copy, Debug)]
pub struct ReadPosition {
    pub index: LogIndex,
    pub leader: Option<Leadership>,
    /// Every write that was acknowledged longer ago than this is in the view. None if the read did not ask for that.
    pub staleness: Option<Duration>,
    /// Whether a majority has confirmed that nothing is missing, although the client only asked for a lease.
    pub is_confirmed: bool,
}

impl Published {
    /// Returns the index that must be applied for a read that needs `asked`. While a snapshot is loaded there is no graph to
    /// read, so that is a later one than this.
    pub fn needed_for(&self, asked: LogIndex) -> LogIndex {
        if self.view.is_outline() { asked.max(self.index + 1) } else { asked }
    }

    pub fn position(&self) -> ReadPosition {
        ReadPosition { index: self.index, leader: self.leader, staleness: None, is_confirmed: false }
    }
}

/// The transactions of one epoch of a writer that were applied.
#[derive(Clone, Debug, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub struct AppliedRange {
    pub epoch: WriterEpoch,
    /// The number of the first of these transactions.
    pub first: u64,
    /// The number of the last of these transactions.
    pub last: u64,
    /// The log index of the entry that carried `last`. All transactions of the range were applied at this
    /// index or before it.
    pub index: LogIndex,
}

/// The record that shows what became of proposed transactions. It is part of the replicated state and of
/// snapshots.
#[derive(Clone, Debug, Default, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub struct Outcomes {
    /// The leader of the last applied entry.
    pub last_leader: Option<Leadership>,
    /// The newest epochs of which something was applied, oldest first. At most `EPOCHS_MAX` are kept.
    pub ranges: VecDeque<AppliedRange>,
}

/// What became of a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TransactionOutcome {
    /// It was applied, at this log index or before it.
    Applied(LogIndex),
    /// It was not applied, and never will be.
    Never,
    /// Not known. Either no entry of a later leader is applied here yet, or the epoch is so old that its
    /// record was dropped.
    Open,
}

impl Outcomes {
    /// Notes the leader of an entry. Along the committed log, leaders never go back.
    pub fn note_leader(&mut self, leader: Leadership, index: LogIndex) {
        assert!(
            self.last_leader.is_none_or(|last| last <= leader),
            "entry {index} comes from leader {leader:?}, after one from {:?}: the log is inconsistent",
            self.last_leader
        );
        self.last_leader = Some(leader);
    }

    /// Notes that the transactions of an entry were applied at `index`.
    pub fn note_applied(&mut self, header: &EntryHeader, index: LogIndex) {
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
                self.ranges.push_back(AppliedRange { epoch: header.epoch, first, last, index });
            }
        }
    }

    /// Returns what became of transaction `number` of `epoch`.
    pub fn outcome(&self, epoch: WriterEpoch, number: u64) -> TransactionOutcome {
        let applied = self.ranges.iter().find(|r| r.epoch == epoch && (r.first..=r.last).contains(&number));
        match (applied, self.last_leader) {
            (Some(range), _) => TransactionOutcome::Applied(range.index),
            (None, Some(last)) if last > epoch.leader => {
                // The oldest ranges are dropped first. The range of an epoch that is older than all the
                // kept ones may be among those.
                match self.ranges.front() {
                    Some(oldest) if self.ranges.len() == EPOCHS_MAX && epoch.leader < oldest.epoch.leader => {
                        TransactionOutcome::Open
                    }
                    _ => TransactionOutcome::Never,
                }
            }
            _ => TransactionOutcome::Open,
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
    publishing: Mutex<index_builds::RunningRounds>,
    /// See [`ReplicaState::announce`].
    upcoming: Mutex<Weak<View>>,
    outcomes: Mutex<Outcomes>,
    /// Replicated state. Only the state machine changes it, immediately before it publishes the view that
    /// belongs to it.
    pub keys: Mutex<KeyTable>,
    /// It has every transaction of a view before that is published. Its limit is 0 until somebody sets one.
    pub history: Arc<Mutex<History>>,
    capture_mode: OnceLock<Box<dyn Fn() -> CaptureMode + Send + Sync>>,
    /// Views of entries that are on their way through the log, oldest first.
    prepared: Mutex<VecDeque<PreparedView>>,
    /// The graph's fingerprint after each of the newest entries, oldest first.
    fingerprints: Mutex<VecDeque<(LogIndex, u128)>>,
    /// The log index of the published view.
    changed: watch::Sender<LogIndex>,
    is_read_only: AtomicBool,
    /// See [`ReplicaState::allocated_bytes`].
    allocated_bytes: AtomicU64,
    vector_files: OnceLock<Arc<VectorFiles>>,
    host: Arc<dyn Host>,
}

impl ReplicaState {
    pub fn new() -> Arc<Self> {
        Self::on(Arc::new(Tokio))
    }

    /// Creates the shared state on a host, whose clock and tasks serve everybody who waits here.
    pub fn on(host: Arc<dyn Host>) -> Arc<Self> {
        Arc::new(Self {
            host,
            vector_files: OnceLock::new(),
            published: ArcSwap::from_pointee(Published {
                view: View::default().with_deferred_builds(),
                index: 0,
                leader: None,
                is_closed: false,
            }),
            publishing: Mutex::default(),
            upcoming: Mutex::default(),
            outcomes: Mutex::default(),
            keys: Mutex::default(),
            history: Arc::default(),
            capture_mode: OnceLock::new(),
            prepared: Mutex::default(),
            fingerprints: Mutex::default(),
            changed: watch::Sender::new(0),
            is_read_only: AtomicBool::new(false),
            allocated_bytes: AtomicU64::new(0),
        })
    }

    /// Returns the host whose clock and tasks serve everybody who waits here.
    pub fn host(&self) -> &Arc<dyn Host> {
        &self.host
    }

    /// Returns whether the database takes no writes, because an administrator has decided so. The writer asks before each commit.
    pub fn is_read_only(&self) -> bool {
        self.is_read_only.load(Ordering::Relaxed)
    }

    pub fn set_read_only(&self, is_read_only: bool) {
        self.is_read_only.store(is_read_only, Ordering::Relaxed);
    }

    /// Returns what the change feed should get to know. The writer asks before each commit.
    pub fn capture_mode(&self) -> CaptureMode {
        self.capture_mode.get().map_or(CaptureMode::Off, |mode| mode())
    }

    /// Says where the capture mode comes from. It is off without that.
    pub fn follow_capture_mode(&self, mode: impl Fn() -> CaptureMode + Send + Sync + 'static) {
        self.capture_mode.get_or_init(|| Box::new(mode));
    }

    /// Returns what all changes of the graph have allocated on this node so far. An old view keeps no more memory than this number has
    /// grown by since.
    pub fn allocated_bytes(&self) -> u64 {
        self.allocated_bytes.load(Ordering::Relaxed)
    }

    pub(crate) fn note_allocated(&self, bytes: isize) {
        self.allocated_bytes.fetch_add(bytes.try_into().unwrap_or(0), Ordering::Relaxed);
    }

    /// Keeps the HNSW graphs of vector indexes in a directory. Its parent has to exist.
    pub fn keep_vector_indexes_in(&self, data: Arc<Directory>, directory: PathBuf) {
        self.vector_files.get_or_init(|| Arc::new(VectorFiles::new(data, directory)));
    }

    pub fn published(&self) -> Arc<Published> {
        self.published.load_full()
    }

    /// Reads the published view without cloning its Arc; a clone would make all threads write one shared
    /// counter.
    pub fn with_published<T>(&self, look: impl FnOnce(&Published) -> T) -> T {
        look(&self.published.load())
    }

    /// Returns whether the last applied entry is one of this leadership. After a read index, that proves that no other node
    /// led before. The read index alone does not: a deposed leader gets one too, from its successor.
    pub fn is_led_by(&self, leader: Leadership) -> bool {
        self.with_published(|published| published.leader == Some(leader))
    }

    pub fn outcomes(&self) -> Outcomes {
        self.outcomes.lock().clone()
    }

    /// Publishes a view and the record of outcomes. Only the state machine calls this, after each batch.
    pub fn publish(self: &Arc<Self>, view: View, index: LogIndex, outcomes: &Outcomes) {
        *self.outcomes.lock() = outcomes.clone();
        self.replace_published(|_| Published { view, index, leader: outcomes.last_leader, is_closed: false });
        self.changed.send_replace(index);
    }

    /// Returns a channel with the log index of the published view.
    pub fn changed(&self) -> watch::Receiver<LogIndex> {
        self.changed.subscribe()
    }

    /// Drops the graph of a database that is closed. Idle sessions may keep the database for long, and must not keep its
    /// graph in memory. Those who wait for an index or an outcome give up at once, because nothing is applied here any more.
    pub fn close(self: &Arc<Self>) {
        let (index, leader) = self.with_published(|published| (published.index, published.leader));
        self.clear_prepared();
        self.replace_published(|_| Published { view: View::default(), index, leader, is_closed: true });
        self.changed.send_replace(index);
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
        let ended = within(&*self.host, timeout, changed.wait_for(|now| *now >= index || self.is_closed()));
        matches!(ended.await, Some(Ok(now)) if now >= index)
    }

    /// Waits until a view with transaction `number` is published, the database is closed, or `timeout` is over.
    pub async fn wait_for_transaction(&self, number: u64, timeout: Duration) {
        let is_over =
            |published: &Published| published.view.transaction_number() >= number || published.is_closed;
        let mut changed = self.changed.subscribe();
        within(&*self.host, timeout, changed.wait_for(|_| self.with_published(is_over))).await;
    }

    /// Waits until it is certain what became of a transaction. Returns `Open` if that is not known within
    /// `timeout`.
    pub async fn resolve(&self, epoch: WriterEpoch, number: u64, timeout: Duration) -> TransactionOutcome {
        let mut changed = self.changed.subscribe();
        let search = async {
            loop {
                changed.mark_seen();
                match self.outcomes.lock().outcome(epoch, number) {
                    TransactionOutcome::Open => {}
                    outcome => return outcome,
                }
                if self.is_closed() || changed.changed().await.is_err() {
                    return TransactionOutcome::Open;
                }
            }
        };
        within(&*self.host, timeout, search).await.unwrap_or(TransactionOutcome::Open)
    }

    /// Keeps the fingerprint that the graph had after each of these entries.
    pub fn note_fingerprints(&self, newest: &[(LogIndex, u128)]) {
        let mut kept = self.fingerprints.lock();
        kept.extend(newest);
        let superfluous = kept.len().saturating_sub(FINGERPRINTS_MAX);
        kept.drain(..superfluous);
    }

    /// Returns the fingerprints after the newest entries, oldest first. If the lists of two nodes overlap,
    /// the nodes can be compared while writes go on.
    pub fn fingerprints(&self) -> Vec<(LogIndex, u128)> {
        self.fingerprints.lock().iter().copied().collect()
    }

    /// Returns the fingerprint after an entry, if it is one of the newest.
    pub fn fingerprint_at(&self, index: LogIndex) -> Option<u128> {
        let kept = self.fingerprints.lock();
        kept.binary_search_by_key(&index, |(index, _)| *index).ok().map(|at| kept[at].1)
    }

    /// Returns what this node knows of a forwarding key. `New` only says that no transaction with the key has been
    /// applied here yet.
    pub fn forward_key(&self, key: &ForwardKey) -> ForwardKeyStatus {
        self.keys.lock().forward(key)
    }

    /// Keeps the view of an entry. The writer calls this before it proposes the entry.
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
    fn a_outcome_is_known_only_after_a_later_leader() {
        let mut outcomes = Outcomes::default();
        let mine = epoch(1, 1);
        outcomes.note_leader(mine.leader, 2);
        outcomes.note_applied(&header(mine, 1, 3), 2);
        assert_eq!(outcomes.outcome(mine, 3), TransactionOutcome::Applied(2));
        assert_eq!(outcomes.outcome(mine, 4), TransactionOutcome::Open);
        outcomes.note_leader(Leadership { term: 1, node: 2 }, 3);
        assert_eq!(outcomes.outcome(mine, 4), TransactionOutcome::Never);
        assert_eq!(
            outcomes.outcome(epoch(1, 5), 4),
            TransactionOutcome::Never,
            "another epoch under the same leader is another name"
        );
    }

    #[tokio::test]
    async fn nobody_waits_for_a_database_that_is_closed() {
        let (replica, hour) = (ReplicaState::new(), Duration::from_secs(3600));
        let mut waiting = Box::pin(join(replica.resolve(epoch(1, 1), 1, hour), replica.wait_for(1, hour)));
        assert_eq!((&mut waiting).now_or_never(), None);
        replica.close();
        assert_eq!(waiting.now_or_never(), Some((TransactionOutcome::Open, false)));
    }

    #[test]
    fn a_forgotten_epoch_is_not_called_never() {
        let mut outcomes = Outcomes::default();
        for term in 1..=(EPOCHS_MAX as u64 + 1) {
            let epoch = epoch(term, term);
            outcomes.note_leader(epoch.leader, term);
            outcomes.note_applied(&header(epoch, term, 1), term);
        }
        assert_eq!(outcomes.outcome(epoch(1, 1), 1), TransactionOutcome::Open);
        assert_eq!(outcomes.outcome(epoch(2, 2), 2), TransactionOutcome::Applied(2));
    }
}
