//! Adapts the boxed state machine to openraft's trait. It collects the committed entries that are ready,
//! applies them as one batch, and then notifies their proposers.
//!
//! This task shares its thread with the heartbeats of all groups. So it applies only quick batches itself.
//! All work proportional to the data size, including deallocation, runs on another thread
//! (`docs/architecture/replication.md`).

use std::io;
use std::marker::PhantomData;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use futures_util::{FutureExt, Stream, StreamExt};
use openraft::entry::EntryPayload;
use openraft::storage::{EntryResponder, RaftStateMachine, Snapshot, SnapshotMeta};
use openraft::{AsyncRuntime, OptionalSend, RaftSnapshotBuilder};
use parking_lot::Mutex;
use samyama_base::activity::Activity;
use samyama_base::failpoints::{self, Failpoint};
use samyama_base::panics::{self, PanicId};
use samyama_base::watch;

use super::catch_up::{CatchUp, MissedEntries};
use super::convert::*;
use super::snapshot_header::SnapshotHeader;
use super::snapshots::{FAILED_VERIFICATION, NO_SPACE_RETRY, SnapshotData, SnapshotFile, SnapshotStore};
use super::types::*;
use crate::disk::is_no_space;
use crate::entry_trace::EntryTraces;
use crate::log::LogId;
use crate::membership::ClusterMembership;
use crate::runtime::{offloaded, pooled};
use crate::startup::StartupProgress;
use crate::{Applied, CatchUpStage, CommittedEntry, Decode, LogIndex, SnapshotSource, StateMachine};

/// The maximum number of entries in one batch. One view is published for each batch.
const BATCH_MAX: usize = 1_024;
/// A batch ends once it reaches this size, so that startup can abort before memory runs out.
const BATCH_BYTES_MAX: usize = 1 << 20;
/// How often shutdown checks whether the last batch has been applied.
const CLOSE_RETRY: Duration = Duration::from_millis(2);
/// How soon a snapshot is retried after it panicked. It may panic again, and each attempt takes longer the
/// larger the graph is.
const PANIC_RETRY: Duration = Duration::from_secs(60);

/// The state machine of a member, until the member is shut down. The task that applies entries lends it to other threads.
#[derive(Clone)]
pub(crate) struct SharedMachine {
    machine: Arc<Mutex<Option<Box<dyn StateMachine>>>>,
    pub(super) missed: Arc<MissedEntries>,
}

impl SharedMachine {
    pub(crate) fn with<R>(&self, work: impl FnOnce(&mut dyn StateMachine) -> R) -> io::Result<R> {
        let mut machine = self.machine.lock();
        Ok(work(&mut **machine.as_mut().ok_or_else(|| io::Error::other("the database was closed"))?))
    }

    /// Like `with`, on another thread.
    pub(super) async fn with_pooled<T: Runtime, R: Send + 'static>(
        &self,
        work: impl FnOnce(&mut dyn StateMachine) -> R + Send + 'static,
    ) -> io::Result<R> {
        let machine = self.clone();
        pooled::<T, _>(move || machine.with(work)).await?
    }

    /// Waits until nothing is being applied, and prevents further applies. Another thread frees the state.
    pub(crate) async fn close<T: Runtime>(&self) {
        let taken = loop {
            if let Some(mut machine) = self.machine.try_lock() {
                break machine.take();
            }
            T::Rt::sleep(CLOSE_RETRY).await;
        };
        T::offload(Box::new(move || drop(taken)));
    }
}

/// Pins the state from before a batch ([`StateMachine::pin_state`]).
type PinnedState = Option<Box<dyn Send>>;

/// Applies a batch. With `pins`, also returns the state before it, which is freed after the proposers have
/// their responses.
///
/// After a panic the state may contain half of an entry, so it is never used again. With `panicked`, the
/// panic is recorded there and stops only this member. Without it, the node stops.
fn apply_batch(
    machine: &mut dyn StateMachine,
    batch: Vec<CommittedEntry>,
    pins: bool,
    panicked: Option<&OnceLock<PanicId>>,
) -> io::Result<(Vec<Applied>, PinnedState)> {
    let apply = || {
        failpoints::hit(Failpoint::Apply);
        let pinned = pins.then(|| machine.pin_state()).flatten();
        (machine.apply(batch), pinned)
    };
    let Some(panicked) = panicked else { return Ok(apply()) };
    panics::contained(apply).map_err(|id| io::Error::other(apply_panic_message(*panicked.get_or_init(|| id))))
}

/// Returns the error message for a panic during apply.
pub(crate) fn apply_panic_message(id: PanicId) -> String {
    format!("could not apply a log entry; see {id} in the server log")
}

/// The openraft state machine adapter.
pub(crate) struct Machine<T: Runtime> {
    pub(crate) inner: SharedMachine,
    /// See [`apply_batch`].
    pub(crate) panicked: Option<Arc<OnceLock<PanicId>>>,
    /// Set if a new snapshot shows that the state is corrupt, or if the state does not fit in memory.
    pub(crate) corruption: Arc<OnceLock<String>>,
    pub(crate) applying: Arc<Activity>,
    /// The sum of [`StateMachine::take_replay_cost`] since the last snapshot.
    pub(crate) replay_cost: Arc<AtomicU64>,
    pub(super) is_recovering: bool,
    /// See [`Machine::wait_for_other_replicas`].
    pub(crate) is_node_loaded: Option<watch::Receiver<bool>>,
    catch_up: CatchUp,
    check: Decode,
    snapshots: Option<SnapshotStore>,
    last_applied: Option<OLogId<T>>,
    membership: OMembership<T>,
    current: CurrentSnapshot,
    /// Held while a snapshot is written, which keeps the state in memory.
    build_lock: Arc<tokio::sync::Mutex<()>>,
    applied: Arc<watch::Sender<LogIndex>>,
    cluster_membership: Arc<ClusterMembership>,
    /// Counts the entries that are applied during startup.
    startup: Arc<StartupProgress>,
    traces: Arc<EntryTraces>,
    runtime: PhantomData<T>,
}

type Meta = SnapshotMeta<LeaderId, Membership>;

impl<T: Runtime> Machine<T> {
    /// Creates the state machine. `inner` has the state of the newest snapshot on disk, if there is one
    /// (`initial_state.rs`).
    ///
    /// # Errors
    /// When that snapshot is corrupt.
    pub(crate) fn open(
        inner: Box<dyn StateMachine>,
        snapshots: Option<SnapshotStore>,
        applied: Arc<watch::Sender<LogIndex>>,
        cluster_membership: Arc<ClusterMembership>,
        startup: Arc<StartupProgress>,
        traces: Arc<EntryTraces>,
    ) -> io::Result<Self> {
        let (mut last_applied, mut membership) = (None, OMembership::<T>::default());
        let current = CurrentSnapshot::default();
        if let Some(store) = &snapshots
            && let Some((file, header)) = store.newest()?
        {
            let meta = header_to_meta::<T>(&header)?;
            last_applied = meta.last_log_id;
            membership = meta.last_membership.clone();
            cluster_membership.restore(membership.membership(), header.ids_max);
            applied.send_replace(header.last.map_or(0, |id| id.index));
            current.advance(&meta, Some(file));
        }
        Ok(Machine {
            check: inner.check_snapshot(),
            inner: SharedMachine { machine: Arc::new(Mutex::new(Some(inner))), missed: Arc::default() },
            is_recovering: false,
            is_node_loaded: None,
            catch_up: CatchUp::default(),
            panicked: None,
            corruption: Arc::default(),
            applying: Arc::default(),
            replay_cost: Arc::default(),
            snapshots,
            last_applied,
            membership,
            current,
            build_lock: Arc::default(),
            applied,
            cluster_membership,
            startup,
            traces,
            runtime: PhantomData,
        })
    }

    /// Closes this replica if a replayed or missed batch has made it too large.
    async fn check_batch(&mut self, bytes: u64, is_quick: bool) -> io::Result<()> {
        let stage = match self.is_recovering {
            true => Some(CatchUpStage::Behind),
            false => self.catch_up.end_batch(bytes, self.is_voter(&self.membership)),
        };
        match stage.filter(|stage| !is_quick || *stage != CatchUpStage::Behind) {
            Some(stage) => self.check_memory(stage).await,
            None => Ok(()),
        }
    }

    async fn check_memory(&self, stage: CatchUpStage) -> io::Result<()> {
        let checked = self.inner.with_pooled::<T, _>(move |machine| machine.check_memory(stage)).await?;
        checked.inspect_err(|error| _ = self.corruption.get_or_init(|| error.to_string()))
    }

    fn is_voter(&self, membership: &OMembership<T>) -> bool {
        let node = self.cluster_membership.identity().node;
        membership.membership().get_joint_config().iter().any(|voters| voters.contains(&node))
    }

    /// Delays a large catch-up during startup. The stored replicas fit in memory together, but one that must still
    /// load, in order to shrink, might not fit beside another that has grown.
    async fn wait_for_other_replicas(&mut self) {
        if let Some(mut is_loaded) = self.is_node_loaded.take() {
            // An error means that the node is stopping.
            _ = is_loaded.wait_for(|is_loaded| *is_loaded).await;
        }
    }

    fn record_installed(&mut self, meta: &Meta, file: Option<SnapshotFile>, ids_max: u64) {
        self.cluster_membership.restore(meta.last_membership.membership(), ids_max);
        self.last_applied = meta.last_log_id;
        self.membership = meta.last_membership.clone();
        self.replay_cost.store(0, Ordering::Relaxed);
        self.current.advance(meta, file);
        self.applied.send_replace(meta.last_log_id.map_or(0, |id| id.index()));
    }
}

pub(crate) fn meta_to_header(meta: &Meta, ids_max: u64) -> SnapshotHeader {
    let id = |id: &openraft::LogId<LeaderId>| LogId {
        leader: leadership(id.committed_leader_id()),
        index: id.index(),
    };
    SnapshotHeader {
        last: meta.last_log_id.as_ref().map(id),
        membership_id: meta.last_membership.log_id().as_ref().map(id),
        membership: encode_membership(meta.last_membership.membership()),
        ids_max,
    }
}

pub(crate) fn header_to_meta<T: Runtime>(header: &SnapshotHeader) -> io::Result<Meta> {
    let membership = decode_membership(&header.membership)?;
    Ok(SnapshotMeta {
        last_log_id: header.last.map(to_openraft_log_id::<T>),
        last_membership: OMembership::<T>::new(header.membership_id.map(to_openraft_log_id::<T>), membership),
    })
}

impl<T: Runtime> RaftStateMachine<Cfg<T>> for Machine<T> {
    type SnapshotData = SnapshotData;
    type SnapshotBuilder = SnapshotBuilder<T>;

    async fn applied_state(&mut self) -> Result<(Option<OLogId<T>>, OMembership<T>), io::Error> {
        Ok((self.last_applied, self.membership.clone()))
    }

    async fn apply<S>(&mut self, mut entries: S) -> Result<(), io::Error>
    where
        S: Stream<Item = Result<EntryResponder<Cfg<T>>, io::Error>> + Unpin + OptionalSend,
    {
        loop {
            let Some(first) = entries.next().await else { return Ok(()) };
            // No view is pinned here, so closing the replica frees its graph.
            if self.catch_up.is_large() {
                self.wait_for_other_replicas().await;
            }
            let (mut batch, mut responders, mut batch_bytes) = (Vec::new(), Vec::new(), 0);
            let mut next = Some(first);
            while let Some(item) = next {
                let (entry, responder) = item?;
                let id = log_id::<T>(&entry.log_id);
                let payload = match entry.payload {
                    EntryPayload::Normal(proposal) => proposal.0,
                    EntryPayload::Blank => bytes::Bytes::new(),
                    EntryPayload::Membership(membership) => {
                        self.cluster_membership.record_committed(&membership);
                        self.membership = OMembership::<T>::new(Some(entry.log_id), membership);
                        bytes::Bytes::new()
                    }
                };
                self.last_applied = Some(entry.log_id);
                batch_bytes += payload.len();
                batch.push(CommittedEntry { index: id.index, leader: id.leader, payload });
                responders.push(responder);
                let is_full = batch.len() >= BATCH_MAX || batch_bytes >= BATCH_BYTES_MAX;
                next = if is_full { None } else { entries.next().now_or_never().flatten() };
            }
            let first = batch.first().map_or(0, |entry| entry.index);
            let last = batch.last().map_or(0, |entry| entry.index);
            self.startup.advance(batch.len() as u64);
            let is_missed = self.catch_up.begin_batch(&self.inner.missed, &(first..=last));
            let is_quick = self.inner.with(|machine| {
                machine.set_catching_up(is_missed);
                machine.is_quick(&batch)
            })?;
            let (panicked, applying) = (self.panicked.clone(), Arc::clone(&self.applying));
            // The state before a backlog would keep every page that it replaces.
            let pins = responders.iter().any(Option::is_some) || batch.len() == 1 && !is_missed;
            let apply = move |machine: &mut dyn StateMachine| {
                applying.step(|| apply_batch(machine, batch, pins, panicked.as_deref()))
            };
            let (outcomes, pinned) = if is_quick {
                self.inner.with(apply)??
            } else {
                self.inner.with_pooled::<T, _>(apply).await??
            };
            assert!(
                outcomes.len() == responders.len(),
                "apply returned {} outcomes for {}",
                outcomes.len(),
                responders.len()
            );
            let replay_cost = self.inner.with(|machine| machine.take_replay_cost())?;
            self.replay_cost.fetch_add(replay_cost, Ordering::Relaxed);
            self.traces.record_applied(last);
            // The leader promotes a learner by its applied index, which must imply that it fits.
            self.check_batch(replay_cost.max(batch_bytes as u64), is_quick).await?;
            self.applied.send_replace(last);
            for (outcome, responder) in outcomes.into_iter().zip(responders) {
                if let Some(responder) = responder {
                    responder.send(Outcome(outcome));
                }
            }
            if !is_quick {
                T::run_on_pool(Box::new(move || drop(pinned)));
            }
        }
    }

    async fn try_create_snapshot_builder(&mut self, _force: bool) -> Option<SnapshotBuilder<T>> {
        Some(self.get_snapshot_builder().await).filter(|builder| builder.source.is_some())
    }

    async fn get_snapshot_builder(&mut self) -> SnapshotBuilder<T> {
        self.replay_cost.store(0, Ordering::Relaxed);
        SnapshotBuilder {
            source: self.inner.with(|machine| Arc::from(machine.snapshot_source())).ok(),
            snapshots: self.snapshots.clone(),
            check: self.check,
            current: self.current.clone(),
            corruption: Arc::clone(&self.corruption),
            build_lock: Arc::clone(&self.build_lock),
            meta: Meta { last_log_id: self.last_applied, last_membership: self.membership.clone() },
            ids_max: self.cluster_membership.ids_max(),
            runtime: PhantomData,
        }
    }

    async fn install_snapshot(&mut self, meta: &Meta, snapshot: SnapshotData) -> Result<(), io::Error> {
        let SnapshotData { file, is_received } = snapshot;
        let decode = self.inner.with(|machine| machine.decode_snapshot())?;
        let file = match (file, &self.snapshots) {
            (Some(local), Some(store)) if store.owns(&local) => local,
            (Some(foreign), Some(store)) => store.copy(&foreign)?.finish(self.check)?.0,
            _ => return Err(io::Error::other("the snapshot has no content")),
        };
        self.wait_for_other_replicas().await;
        // The old state is dropped first, so that the node never needs memory for both. From here on an error
        // stops the node.
        drop(self.build_lock.lock().await);
        self.inner.with_pooled::<T, _>(|machine| machine.release()).await?;
        let source = file.clone();
        let decoding = offloaded::<T, _>(move || source.decode(decode));
        let staged = match decoding.await.and_then(|staged| staged) {
            Ok(staged) => staged,
            Err(error) if error.kind() == io::ErrorKind::OutOfMemory => {
                // Only this replica closes. It keeps the snapshot, and opens from it once that fits.
                self.corruption.get_or_init(|| format!("it cannot load the leader's snapshot: {error}"));
                return Err(error);
            }
            Err(error) if is_received => {
                // The log is not purged yet, so the node can restart from its previous state.
                file.remove()?;
                let reason = "could not load the leader's snapshot, so it was removed; restart the node";
                return Err(io::Error::other(format!("{reason}. Cause: {error}")));
            }
            Err(error) => return Err(error),
        };
        let last = meta.last_log_id.map(|id| id.index());
        self.inner.with_pooled::<T, _>(move |machine| machine.install(staged, last)).await?;
        // No entry may follow, so this can be the end of the catch-up.
        self.check_memory(self.catch_up.final_stage(self.is_voter(&meta.last_membership))).await?;
        let ids_max = file.header()?.ids_max;
        self.record_installed(meta, Some(file), ids_max);
        Ok(())
    }

    async fn get_current_snapshot(
        &mut self,
    ) -> Result<Option<Snapshot<LeaderId, Membership, SnapshotData>>, io::Error> {
        Ok(self.current.0.lock().clone().map(|(meta, snapshot)| Snapshot { meta, snapshot }))
    }
}

/// The newest snapshot that was loaded, installed or built. Its file stays open, because a failure to open it for a
/// peer would stop openraft.
#[derive(Clone, Default)]
struct CurrentSnapshot(Arc<Mutex<Option<(Meta, SnapshotData)>>>);

impl CurrentSnapshot {
    fn advance(&self, meta: &Meta, file: Option<SnapshotFile>) {
        let mut current = self.0.lock();
        if current.as_ref().is_none_or(|(known, _)| known.last_log_id <= meta.last_log_id) {
            *current = Some((meta.clone(), SnapshotData { file, is_received: false }));
        }
    }
}

/// Writes a point-in-time snapshot while writes continue.
pub(crate) struct SnapshotBuilder<T: Runtime> {
    /// None if the database was closed, or the snapshot is written.
    source: Option<Arc<dyn SnapshotSource>>,
    snapshots: Option<SnapshotStore>,
    build_lock: Arc<tokio::sync::Mutex<()>>,
    check: Decode,
    corruption: Arc<OnceLock<String>>,
    current: CurrentSnapshot,
    meta: Meta,
    ids_max: u64,
    runtime: PhantomData<T>,
}

impl<T: Runtime> RaftSnapshotBuilder<Cfg<T>> for SnapshotBuilder<T> {
    type SnapshotData = SnapshotData;

    async fn build_snapshot(&mut self) -> Result<Snapshot<LeaderId, Membership, SnapshotData>, io::Error> {
        let source = self.source.take().ok_or_else(|| io::Error::other("the database was closed"))?;
        let built = self.write(&source).await;
        // This frees everything that concurrent writes have replaced.
        T::offload(Box::new(move || drop(source)));
        built
    }
}

impl<T: Runtime> SnapshotBuilder<T> {
    async fn write(
        &self,
        source: &Arc<dyn SnapshotSource>,
    ) -> io::Result<Snapshot<LeaderId, Membership, SnapshotData>> {
        let meta = self.meta.clone();
        let Some(store) = self.snapshots.clone() else {
            // Without a disk there is no file to write. An empty snapshot still allows openraft to purge the
            // log.
            return Ok(Snapshot { meta, snapshot: SnapshotData { file: None, is_received: false } });
        };
        let (header, check) = (Arc::new(meta_to_header(&meta, self.ids_max)), self.check);
        let is_failing = Arc::clone(&store.is_failing);
        loop {
            let (store, header, source) = (store.clone(), Arc::clone(&header), Arc::clone(source));
            let guard = Arc::clone(&self.build_lock).lock_owned().await;
            let task = offloaded::<T, _>(move || {
                let _guard = guard;
                failpoints::hit(Failpoint::SnapshotBuild);
                store.write(&header, check, |out| source.write(out))
            });
            let built = task.await.and_then(|built| match built {
                Err(error) if error.kind() == io::ErrorKind::InvalidData => Err(error),
                built => Ok(built),
            });
            is_failing.store(!matches!(built, Ok(Ok(_))), Ordering::Relaxed);
            let built = match built {
                Ok(built) => built,
                // A panic or an encoding error affects only this group, which keeps serving: the state was
                // only read, and the log still has all entries.
                Err(error) => {
                    tracing::error!(
                        "could not build a snapshot; the log will grow until a retry succeeds: {error}"
                    );
                    T::Rt::sleep(PANIC_RETRY).await;
                    continue;
                }
            };
            match built {
                Ok(file) => {
                    self.current.advance(&meta, Some(file.clone()));
                    return Ok(Snapshot {
                        meta,
                        snapshot: SnapshotData { file: Some(file), is_received: false },
                    });
                }
                // The node does not have to stop when the disk is full: the log has its own reserved space,
                // and space may be freed.
                Err(error) if is_no_space(&error) => {
                    tracing::error!(
                        "no space for a snapshot; the log will grow until a retry succeeds: {error}"
                    );
                    T::Rt::sleep(NO_SPACE_RETRY).await;
                }
                Err(error) if error.kind() == FAILED_VERIFICATION => {
                    self.corruption.get_or_init(|| format!("its new snapshot failed verification: {error}"));
                    return Err(error);
                }
                Err(error) => return Err(error),
            }
        }
    }
}
