//! One member of a Raft group, generic over its log, state machine and transport.
//!
//! [`Member::open`] recovers the log, loads the newest snapshot and starts openraft on both.
//! [`Member::form_cluster`] then starts a new cluster or resumes the existing one. One task passes proposals
//! to openraft in the order in which they were made. The watcher ([`crate::member::watcher`]) turns
//! openraft's metrics into watch channels: who leads, whether a writer may open, and whether the node has
//! failed.
//!
//! A member is generic over the runtime. In production [`RaftProcess`](crate::RaftProcess) opens the members
//! of a node, on tokio. A simulation supplies its own runtime.

pub(crate) mod address_change;
pub(crate) mod admission;
pub(crate) mod change;
mod compaction;
pub(crate) mod crash_notice;
pub(crate) mod environment;
pub(crate) mod event_log;
pub(crate) mod failover;
pub(crate) mod failure_detector;
mod health_checks;
mod integrity;
pub(crate) mod leadership_transfer;
pub(crate) mod quiescence;
pub(crate) mod reconfiguration;
mod requests;
pub(crate) mod state;
pub(crate) mod status;
pub(crate) mod watcher;

use std::any::Any;
use std::collections::BTreeMap;
use std::future::Future;
use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::abortable;
use openraft::AsyncRuntime;
use openraft::async_runtime::WatchReceiver;
use openraft::error::{ClientWriteError, InitializeError, RaftError};
use openraft::impls::ProgressResponder;
use parking_lot::Mutex;
use samyama_base::panics::Fatal;
use samyama_base::watch;
use tokio::sync::mpsc;
use tracing::Instrument;

use self::address_change::record_address;
use self::change::{Change, ChangeError, RequestedChange};
use self::environment::MemberEnvironment;
use self::failure_detector::watch_leaders;
use self::quiescence::{Quiescence, QuiescentMember, watch_nodes};
use self::state::{MemberState, QueuedProposal, Watched, metrics};
use crate::consensus::apply::Machine;
use crate::consensus::initial_state::{initial_state, open_history, replay_log};
use crate::consensus::network::Network;
use crate::consensus::serve::Server;
use crate::consensus::snapshots::SnapshotStore;
use crate::consensus::store::LogStore;
use crate::consensus::types::{Cfg, Proposal};
use crate::election::timer::ElectionTimer;
use crate::entry_trace::{EntryTrace, EntryTraces};
use crate::lease::Leases;
use crate::limits::{LOG_CLOSE_TIMEOUT, PROPOSALS_QUEUED_MAX};
use crate::log::Log;
use crate::runtime::{Runtime, offloaded};
use crate::startup::StartupStep;
use crate::types::MemberRecord;
use crate::{
    Applied, Election, GroupId, Leadership, LogIndex, MemberId, NodeAddress, NodeConfig, ProposeError,
    RaftStatus, ReadError, StateMachine,
};

/// A handle to a running member. It is cheap to clone.
pub struct Member<T: Runtime> {
    pub(crate) inner: Arc<MemberState<T>>,
}

impl<T: Runtime> Clone for Member<T> {
    fn clone(&self) -> Self {
        Member { inner: Arc::clone(&self.inner) }
    }
}

impl<T: Runtime> Member<T> {
    /// Opens the group's part of the log, loads its newest snapshot, and starts openraft on both. Spawns its
    /// tasks onto the current runtime.
    ///
    /// # Errors
    /// When the newest snapshot is corrupt, or the group is already open.
    pub async fn open(
        config: NodeConfig,
        group: GroupId,
        machine: Box<dyn StateMachine>,
        environment: MemberEnvironment,
    ) -> io::Result<Self> {
        let log = environment.log.group(group)?;
        let opened = Self::open_with_log(log.clone(), config, group, machine, environment).await;
        if opened.is_err() {
            // The group can then be reopened, or deleted.
            close_log::<T>(&log).await;
        }
        opened
    }

    async fn open_with_log(
        log: Log,
        config: NodeConfig,
        group: GroupId,
        mut machine: Box<dyn StateMachine>,
        environment: MemberEnvironment,
    ) -> io::Result<Self> {
        let cluster = environment.cluster_membership.identity().cluster;
        let snapshots = match environment.snapshots {
            Some(disk) => {
                Some(offloaded::<T, _>(move || SnapshotStore::open(disk, (cluster, group))).await??)
            }
            None => None,
        };
        let startup = Arc::clone(&environment.startup);
        startup.begin(StartupStep::ReadSnapshot, snapshots.as_ref().map_or(0, SnapshotStore::newest_bytes));
        machine.begin_recovery();
        let machine = initial_state::<T>(machine, snapshots.as_ref(), &log, &config, group).await?;
        let (machine, history) = open_history::<T>(machine, environment.history).await?;
        let mut settings = crate::consensus::config::build(&config).map_err(io::Error::other)?;
        // The watcher allows elections when the log has passed the tombstone.
        settings.enable_elect = environment.removed_by.is_none();
        let initial_members = match environment.cluster_membership.identity().initial_member {
            true => environment.initial_members.unwrap_or_else(|| config.members.clone()),
            false => BTreeMap::new(),
        };
        let (fingerprints, is_intact) = (machine.fingerprints(), machine.is_intact());
        let watched = Watched { may_campaign: settings.enable_elect.into(), ..Watched::default() };
        let traces = Arc::new(EntryTraces::new(T::now));
        let mut machine = Machine::<T>::open(
            machine,
            snapshots.clone(),
            Arc::clone(&watched.applied),
            Arc::clone(&environment.cluster_membership),
            Arc::clone(&startup),
            Arc::clone(&traces),
        )?;
        // A node can survive the loss of any group except the system group.
        machine.panicked = (group != GroupId::SYSTEM).then(|| Arc::clone(&watched.panicked));
        (machine.corruption, machine.applying) =
            (Arc::clone(&watched.corruption), Arc::clone(&watched.applying));
        machine.is_node_loaded = environment.is_node_loaded;
        machine.replay_cost = Arc::clone(&watched.replay_cost);
        let committed = log.committed().map_or(0, |id| id.index);
        startup.begin(StartupStep::ReplayLog, committed.saturating_sub(*watched.applied.borrow()));
        // Without a response for this long, a follower would start an election.
        let promise_ms = if config.leases_allowed { config.election_timeout_ms_min } else { 0 };
        let promise_duration = Duration::from_millis(promise_ms);
        let leases = Leases::new::<T>(config.node_id, promise_duration, &log, environment.promises);
        let shared_machine = machine.inner.clone();
        let timer =
            Arc::new(ElectionTimer::new(&config, Arc::clone(&environment.heartbeats.stalls), T::now()));
        let network = Network::<T> {
            me: config.node_id,
            group,
            may_win_first_term: initial_members.keys().all(|id| *id <= config.node_id),
            transport: Arc::clone(&environment.transport),
            snapshot_chunk_bytes: environment.snapshot_chunk_bytes,
            history: history.clone(),
            traces: Arc::clone(&traces),
            leases: Arc::clone(&leases),
            timer: Arc::clone(&timer),
            health: Arc::clone(&environment.health),
            sending: Arc::clone(&watched.sending),
            peers: Arc::clone(&watched.peers),
            is_snapshot_corrupt: Arc::clone(&watched.is_snapshot_corrupt),
            unreadable_before: Arc::default(),
            runtime: std::marker::PhantomData,
        };
        let store = LogStore {
            log: log.clone(),
            traces: Arc::clone(&traces),
            cluster_membership: Arc::clone(&environment.cluster_membership),
            leases: Arc::clone(&leases),
            is_intact,
            unreadable_before: Arc::clone(&network.unreadable_before),
            corruption: Arc::clone(&watched.corruption),
            runtime: std::marker::PhantomData,
        };
        replay_log(store.clone(), &mut machine, config.node_id).await?;
        let raft = openraft::Raft::new(config.node_id, Arc::new(settings), network.clone(), store, machine)
            .await
            .map_err(io::Error::other)?;
        // Before openraft's core has responded, its metrics are empty. Afterwards they show what is in the
        // log, including the members.
        raft.with_raft_state(|_| ()).await.map_err(io::Error::other)?;
        // The newest membership in the log, committed or not, determines which nodes may communicate with
        // this one.
        environment
            .cluster_membership
            .record_known(raft.metrics().borrow_watched().membership_config.membership());
        let members = reconfiguration::member_addresses(&raft.metrics().borrow_watched());
        if !members.is_empty() {
            environment.transport.set_members(group, &members);
        }
        let (proposals, queued) = mpsc::channel(PROPOSALS_QUEUED_MAX);
        let (changes, change_requests) = mpsc::channel(1);
        let inner = Arc::new(MemberState {
            id: config.node_id,
            group,
            server: Arc::new(Server::<T>::new(
                raft.clone(),
                log.clone(),
                Arc::clone(&leases),
                snapshots,
                history,
                shared_machine.clone(),
            )?),
            machine: shared_machine,
            network,
            health: environment.health,
            timer,
            leases,
            raft,
            log,
            config,
            cluster_membership: environment.cluster_membership,
            initial_members,
            removed_by: environment.removed_by,
            fingerprints,
            reporter: environment.reporter,
            watched,
            traces,
            transport: environment.transport,
            idle: Quiescence::default(),
            heartbeats: environment.heartbeats,
            changes,
            proposals,
            tasks: Mutex::default(),
        });
        Ok(Self::start_tasks(inner, queued, change_requests))
    }

    fn start_tasks(
        inner: Arc<MemberState<T>>,
        queued: mpsc::Receiver<QueuedProposal<T>>,
        change_requests: mpsc::Receiver<RequestedChange>,
    ) -> Self {
        let (member, group) = (Member { inner: Arc::clone(&inner) }, inner.group);
        let idle: Arc<dyn QuiescentMember> = Arc::clone(&inner) as _;
        inner.heartbeats.add(group, Arc::downgrade(&idle));
        if group == GroupId::SYSTEM {
            inner.health.require_checks(inner.cluster_membership.others());
            member.spawn(health_checks::check_peers(Arc::clone(&inner)));
            member.spawn(health_checks::store_generations(Arc::clone(&inner)));
            member.spawn(health_checks::store_corrections::<T>(Arc::clone(&inner.health)));
            member.spawn(watch_nodes(Arc::clone(&inner)));
            member.spawn(watch_leaders(Arc::clone(&inner)));
            let heartbeats = Arc::clone(&inner.heartbeats);
            member.spawn(async move { heartbeats.lag.measure::<T>().await });
            let (stalls, config) = (Arc::clone(&inner.heartbeats.stalls), inner.config.clone());
            member.spawn(async move { stalls.measure::<T>(&config).await });
        }
        member.spawn(propose_in_order(Arc::clone(&inner), queued));
        member.spawn(watcher::watch(Arc::clone(&inner)));
        member.spawn(reconfiguration::serve(Arc::clone(&inner), change_requests));
        member.spawn(record_address(Arc::clone(&inner)));
        member.spawn(health_checks::check_log(inner));
        member
    }

    /// Starts a task that `shutdown` aborts.
    pub(crate) fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        let (task, handle) = abortable(task.in_current_span());
        self.inner.tasks.lock().push(handle);
        // The task is detached. It ends by itself or is aborted through `handle`.
        drop(T::Rt::spawn(async move {
            let _ = task.await;
        }));
    }

    /// Starts a new cluster, waits to be added to one, or resumes the existing one. All initial members write
    /// the same first entry, so it does not matter which of them starts first. A node that joins writes no
    /// entry: without a membership in its log it neither votes nor starts an election.
    ///
    /// # Errors
    /// When openraft has already stopped.
    pub async fn form_cluster(&self) -> io::Result<()> {
        let inner = &self.inner;
        let (purged, last) = inner.log.bounds();
        if purged.is_none() && last.is_none() {
            if inner.initial_members.is_empty() {
                let cluster = inner.cluster_membership.identity().cluster_uuid();
                tracing::info!("node {} is waiting to be added to cluster {cluster}", inner.id);
                return Ok(());
            }
            let record = |address: &NodeAddress| MemberRecord { address: address.clone(), incarnation: 0 };
            let first: BTreeMap<_, _> =
                inner.initial_members.iter().map(|(id, at)| (*id, record(at))).collect();
            match inner.raft.initialize(first).await {
                Ok(()) | Err(RaftError::APIError(InitializeError::NotAllowed(_))) => {}
                Err(error) => return Err(io::Error::other(error.to_string())),
            }
        } else if self.is_sole_voter() && !inner.is_behind_tombstone() {
            // The only voter needs no other node, so it starts an election immediately.
            inner.raft.trigger().elect(false).await.map_err(io::Error::other)?;
        }
        Ok(())
    }

    fn is_sole_voter(&self) -> bool {
        let now = metrics(&self.inner);
        now.membership_config.membership().voter_ids().eq([self.inner.id])
    }

    /// Proposes an entry. Proposals that one task makes are appended in the order of its calls. The future
    /// resolves when the entry is applied on this node. Dropping the future does not withdraw the proposal.
    pub fn propose(
        &self,
        payload: Bytes,
    ) -> impl Future<Output = Result<(LogIndex, Applied), ProposeError>> + Send + 'static + use<T> {
        let (responder, done) = ProgressResponder::complete_only();
        let disk_full_reason = self.inner.log.disk_full_reason_for(&payload, self.inner.server.frees_space);
        let queued = match &disk_full_reason {
            None => self.inner.proposals.try_send(QueuedProposal { payload, responder }),
            Some(_) => Ok(()),
        };
        let inner = Arc::clone(&self.inner);
        async move {
            // The proposal was not submitted.
            if let Some(reason) = disk_full_reason {
                return Err(ProposeError::NoSpace(reason));
            }
            match queued {
                Ok(()) => {}
                Err(mpsc::error::TrySendError::Full(_)) => return Err(ProposeError::NoQuorum),
                Err(mpsc::error::TrySendError::Closed(_)) => {
                    return Err(ProposeError::Fatal("it was shut down".into()));
                }
            }
            match done.await {
                Ok(Ok(response)) => Ok((response.log_id.index(), response.data.0)),
                Ok(Err(error)) => Err(propose_error(&error)),
                Err(_) => {
                    Err(inner.probe_core().await.map_or_else(ProposeError::Fatal, |()| ProposeError::Unknown))
                }
            }
        }
    }

    /// Returns a receiver that signals when a writer may open. Its value is Some if this node leads, a quorum
    /// has acknowledged it in this term, and its whole log is applied. The value contains the index that was
    /// applied at that point, and stays the same while the leadership lasts.
    pub fn writer_ready(&self) -> watch::Receiver<Option<(Leadership, LogIndex)>> {
        self.inner.watched.writer_ready.subscribe()
    }

    /// Returns a receiver for the leader that this node knows. This node does not report itself after losing
    /// contact with a quorum for an election timeout.
    pub fn leader(&self) -> watch::Receiver<Option<MemberId>> {
        self.inner.watched.leader.subscribe()
    }

    /// Returns the current value of [`Member::leader`].
    pub fn current_leader(&self) -> Option<MemberId> {
        *self.inner.watched.leader.borrow()
    }

    /// Returns whether linearizable reads need no other node. This is the case if this node leads, is the
    /// only voter, and has applied everything that was in its log when it became leader: every acknowledged
    /// write is then applied here. No other node can become leader unnoticed: it would first have to be added
    /// through this node's own log, and would then need an election timeout.
    pub fn can_read_locally(&self) -> bool {
        self.inner.watched.can_read_locally.load(Ordering::Acquire)
    }

    /// Returns a read index for linearizable reads if this node leads and has a lease, which means that no
    /// other node can currently be the leader. Otherwise returns None, and the caller has to use
    /// [`Member::read_index`]. The read index may not be applied here yet.
    pub fn lease_read_index(&self) -> Option<LogIndex> {
        self.inner.request_lease();
        self.inner.leases.lease.read_index()
    }

    /// Returns the highest commit index that this leader has sent to peers. They may have applied it before
    /// this node.
    pub fn commit_index_sent(&self) -> LogIndex {
        self.inner.leases.lease.commit_index_sent()
    }

    /// Returns a receiver for the last index that was applied on this node.
    pub fn applied(&self) -> watch::Receiver<LogIndex> {
        self.inner.watched.applied.subscribe()
    }

    /// Returns the log, for read-only use.
    pub fn log(&self) -> &Log {
        &self.inner.log
    }

    /// Returns why no write can commit, if the disk of this node is full, or those of too many followers.
    pub fn disk_full_reason(&self) -> Option<Arc<str>> {
        self.inner.log.disk_full_reason().or_else(|| status::full_followers(&self.inner))
    }

    /// Returns a read index for linearizable reads. The leader asks a quorum whether it still leads, and a
    /// follower asks the leader. The future resolves when the read index is applied on this node. It fails
    /// immediately with `NoLeader` if no leader is known, so the caller decides how long to wait for one.
    pub fn read_index(
        &self,
        timeout: Duration,
    ) -> impl Future<Output = Result<LogIndex, ReadError>> + Send + 'static + use<T> {
        let inner = Arc::clone(&self.inner);
        async move {
            let read = async {
                let index = inner.request_read_index(timeout).await?;
                let mut applied = inner.watched.applied.subscribe();
                match applied.wait_for(|at| *at >= index).await {
                    Ok(_) => Ok(index),
                    Err(_) => Err(ReadError::Fatal("it was shut down".into())),
                }
            };
            T::Rt::timeout(timeout, read).await.unwrap_or(Err(ReadError::Timeout))
        }
    }

    /// Returns the newest leader changes that this node has noticed, oldest first.
    pub fn elections(&self) -> Vec<Election> {
        self.inner.watched.elections.recent()
    }

    /// Returns when an entry passed each stage of a write. Returns None if the entry is too old or was never
    /// in this node's log.
    pub fn trace(&self, index: LogIndex) -> Option<EntryTrace> {
        self.inner.traces.get(index)
    }

    /// Returns the group to which this member belongs.
    pub fn group(&self) -> GroupId {
        self.inner.group
    }

    /// Returns the size of the log entries that are cached in memory.
    pub fn log_memory_bytes(&self) -> u64 {
        self.inner.log.status().bytes_in_memory
    }

    /// Runs `work` between two batches of entries, if the state machine is an `M` and has not been closed. It must
    /// not change the replicated state. This blocks.
    pub fn with_state_machine<M: StateMachine>(&self, work: impl FnOnce(&mut M)) {
        drop(self.inner.machine.with(|machine| (machine as &mut dyn Any).downcast_mut().map(work)));
    }

    pub fn status(&self) -> RaftStatus {
        status::collect(&self.inner)
    }

    /// Returns a future that resolves with the reason when the node hits a fatal error, for example a failed
    /// fsync or a corrupt log. The node must then be stopped.
    pub fn fatal(&self) -> impl Future<Output = Fatal> + Send + 'static + use<T> {
        let mut fatal = self.inner.watched.fatal.subscribe();
        async move {
            match fatal.wait_for(Option::is_some).await {
                Ok(Some(reason)) => reason,
                _ => std::future::pending().await,
            }
        }
    }

    /// Executes one step of a membership change. The step continues if the future is dropped.
    pub fn change_members(
        &self,
        change: Change,
    ) -> impl Future<Output = Result<(), ChangeError>> + Send + 'static + use<T> {
        self.inner.change_members(change)
    }

    /// Transfers leadership to `to`, or to the most up-to-date follower if `to` is None. Resolves with the
    /// new leader when another node leads.
    ///
    /// # Errors
    /// `NoLeader` when this node does not lead, when there is no other voter, or when `to` is not another
    /// voter. `Timeout` when no other node leads in time.
    pub async fn transfer_leadership(
        &self,
        to: Option<MemberId>,
        timeout: Duration,
    ) -> Result<MemberId, ReadError> {
        self.inner.transfer_leadership(to, timeout).await
    }

    /// Starts to build a snapshot now.
    ///
    /// # Errors
    /// When the node has stopped.
    pub async fn trigger_snapshot(&self) -> io::Result<()> {
        self.inner.raft.trigger().snapshot().await.map_err(io::Error::other)
    }

    /// Stops the member. When this returns, its log is written, unless that takes too long.
    pub async fn shutdown(&self) {
        self.inner.watched.is_stopping.store(true, Ordering::Release);
        self.inner.leases.lease.close();
        self.inner.heartbeats.remove(self.inner.group);
        // If openraft's `shutdown` is dropped while it waits, all later calls of openraft panic. A separate
        // task survives cancellation of the caller.
        let raft = self.inner.raft.clone();
        let ended = T::Rt::spawn(async move { raft.shutdown().await });
        match T::Rt::timeout(LOG_CLOSE_TIMEOUT, ended).await {
            Ok(Ok(Ok(()))) => {}
            Ok(Ok(Err(error)) | Err(error)) => tracing::warn!("consensus did not shut down cleanly: {error}"),
            // It waits until its vote is durable, and ends after that.
            Err(_) => tracing::warn!("consensus did not shut down in time: the disk may be hung"),
        }
        for task in self.inner.tasks.lock().drain(..) {
            task.abort();
        }
        self.inner.server.snapshots.iter().for_each(SnapshotStore::close);
        // A handle may outlive the member, and must not claim that it has every write.
        self.inner.watched.can_read_locally.store(false, Ordering::Release);
        self.inner.machine.close::<T>().await;
        if let Some(history) = self.inner.server.history.clone() {
            drop(T::Rt::timeout(LOG_CLOSE_TIMEOUT, offloaded::<T, _>(move || history.close())).await);
        }
        close_log::<T>(&self.inner.log).await;
    }
}

/// Closes the log of a group. If the disk takes too long, that continues in the background, and until then
/// the group cannot be reopened.
async fn close_log<T: Runtime>(log: &Log) {
    drop(T::Rt::timeout(LOG_CLOSE_TIMEOUT, T::Rt::spawn(log.close())).await);
}

fn propose_error<T: Runtime>(error: &ClientWriteError<Cfg<T>>) -> ProposeError {
    match error {
        ClientWriteError::ForwardToLeader(forward) => match forward.leader_id {
            Some(leader) => ProposeError::NotLeader { leader: Some(leader) },
            None => ProposeError::NoQuorum,
        },
        // The entry was appended here and then replaced. It may have been committed on other nodes.
        ClientWriteError::LogEntryDiscarded(_) => ProposeError::Unknown,
        other => ProposeError::Fatal(other.to_string()),
    }
}

/// Passes proposals to openraft in the order in which they were made.
async fn propose_in_order<T: Runtime>(
    inner: Arc<MemberState<T>>,
    mut queued: mpsc::Receiver<QueuedProposal<T>>,
) {
    while let Some(QueuedProposal { payload, responder }) = queued.recv().await {
        inner.prepare_to_write().await;
        // If openraft has stopped, the responder is dropped, which the proposer notices.
        drop(inner.raft.client_write_ff(Proposal(payload), Some(responder)).await);
    }
}
