//! State shared by all handles of a member, and the values that its tasks publish.

use std::collections::BTreeMap;
use std::pin::pin;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures_util::future::{AbortHandle, Either, select};
use openraft::ReadPolicy;
use openraft::async_runtime::WatchReceiver;
use openraft::error::{ClientWriteError, RaftError};
use openraft::impls::ProgressResponder;
use parking_lot::Mutex;
use samyama_base::activity::Activity;
use samyama_base::panics::{Fatal, PanicId};
use samyama_base::watch;
use tokio::sync::mpsc;

use super::change::RequestedChange;
use super::quiescence::{CoalescedHeartbeats, Quiescence};
use crate::consensus::apply::SharedMachine;
use crate::consensus::network::{Network, PeerConditions, SnapshotProgress};
use crate::consensus::serve::{LOST_WRITES, Server};
use crate::consensus::snapshots::SnapshotStore;
use crate::consensus::types::{Cfg, Raft};
use crate::election::history::Elections;
use crate::election::timer::ElectionTimer;
use crate::entry_trace::EntryTraces;
use crate::health::NodeHealth;
use crate::lease::Leases;
use crate::log::{Log, LogId};
use crate::membership::ClusterMembership;
use crate::messages::reports::Reporter;
use crate::messages::{Request, Response};
use crate::network::{CallFuture, Channel, GroupRequest, Transport};
use crate::runtime::Runtime;
use crate::state_machine::Fingerprints;
use crate::types::InitialMembers;
use crate::{GroupId, Leadership, LogIndex, MemberId, NodeConfig, ReadError};

pub(crate) type Metrics<T> = openraft::RaftMetrics<Cfg<T>>;

type WriteResponse<T> = openraft::raft::ClientWriteResponse<Cfg<T>>;
type WriteOutcome<T> = Result<WriteResponse<T>, ClientWriteError<Cfg<T>>>;

/// A proposal for openraft.
pub(crate) struct QueuedProposal<T: Runtime> {
    pub(crate) payload: Bytes,
    /// openraft reports the outcome here.
    pub(crate) responder: ProgressResponder<Cfg<T>, WriteOutcome<T>>,
}

/// State shared by all handles of a member.
pub(crate) struct MemberState<T: Runtime> {
    pub(crate) id: MemberId,
    pub(crate) group: GroupId,
    pub(crate) raft: Raft<T>,
    pub(crate) log: Log,
    pub(crate) config: NodeConfig,
    pub(crate) cluster_membership: Arc<ClusterMembership>,
    /// The initial members of the group, if this node may write its first entry. Otherwise none.
    pub(crate) initial_members: InitialMembers,
    /// See [`MemberState::is_behind_tombstone`].
    pub(crate) removed_by: Option<LogId>,
    pub(crate) fingerprints: Option<Fingerprints>,
    pub(crate) reporter: Reporter,
    pub(crate) watched: Watched,
    pub(crate) server: Arc<Server<T>>,
    pub(crate) machine: SharedMachine,
    pub(crate) network: Network<T>,
    pub(crate) health: Arc<NodeHealth>,
    pub(crate) timer: Arc<ElectionTimer>,
    pub(crate) traces: Arc<EntryTraces>,
    pub(crate) leases: Arc<Leases>,
    pub(crate) transport: Arc<dyn Transport>,
    pub(crate) idle: Quiescence,
    /// Node-wide heartbeat state for idle groups.
    pub(crate) heartbeats: Arc<CoalescedHeartbeats>,
    pub(crate) changes: mpsc::Sender<RequestedChange>,
    pub(crate) proposals: mpsc::Sender<QueuedProposal<T>>,
    /// The tasks that `shutdown` aborts.
    pub(crate) tasks: Mutex<Vec<AbortHandle>>,
}

impl<T: Runtime> MemberState<T> {
    /// Returns the size of the newest snapshot's file, or 0 if there is none.
    pub(crate) fn snapshot_bytes(&self) -> u64 {
        self.server.snapshots.as_ref().map_or(0, SnapshotStore::newest_bytes)
    }

    /// Returns the log growth below which rewriting the snapshot would cost too much.
    pub(super) fn snapshot_threshold_bytes(&self) -> u64 {
        self.snapshot_bytes().saturating_mul(self.config.snapshot_log_percent) / 100
    }

    /// Returns whether this node is the only voter, and so a quorum by itself.
    pub(crate) fn is_sole_voter(&self, current: &Metrics<T>) -> bool {
        let mut voters = current.membership_config.membership().voter_ids();
        voters.next() == Some(self.id) && voters.next().is_none()
    }

    /// Returns the fingerprint of the state after an entry, if the state machine still knows it.
    pub(crate) fn fingerprint_at(&self, index: LogIndex) -> Option<u128> {
        self.fingerprints.as_ref()?(index)
    }

    /// Sends a request to the member of this group on another node.
    pub(crate) fn call(
        &self,
        to: MemberId,
        channel: Channel,
        request: &Request,
        ttl: Duration,
    ) -> CallFuture {
        let request = GroupRequest { group: self.group, bytes: request.encode() };
        self.transport.call(to, channel, request, ttl)
    }

    pub(crate) async fn request_read_index(&self, timeout: Duration) -> Result<LogIndex, ReadError> {
        let leader = *self.watched.leader.borrow();
        match leader {
            None => Err(ReadError::NoLeader),
            Some(leader) if leader == self.id => {
                match self.raft.get_read_linearizer(ReadPolicy::ReadIndex).await {
                    Ok(linearizer) => Ok(linearizer.read_log_id().index()),
                    Err(RaftError::APIError(openraft::error::LinearizableReadError::ForwardToLeader(_))) => {
                        Err(ReadError::NoLeader)
                    }
                    Err(RaftError::APIError(_)) => Err(ReadError::NoQuorum),
                    Err(RaftError::Fatal(error)) => Err(ReadError::Fatal(error.to_string())),
                }
            }
            Some(leader) => {
                // A deposed leader may never respond.
                let mut leaders = self.watched.leader.subscribe();
                let deposed = pin!(leaders.wait_for(|current| *current != Some(leader)));
                let call = self.call(leader, Channel::Read, &Request::ReadIndex, timeout);
                let Either::Left((response, _)) = select(call, deposed).await else {
                    return Err(ReadError::NoLeader);
                };
                match response.map(Response::decode) {
                    Ok(Ok(Response::ReadIndex { index })) => Ok(index),
                    Ok(_) => Err(ReadError::NoQuorum),
                    Err(_) => Err(ReadError::NoLeader),
                }
            }
        }
    }

    /// Reports a fatal error. If there are several, the first one is kept.
    pub(crate) fn fail(&self, reason: Fatal) {
        let reason = match self.watched.corruption.get() {
            Some(cause) if self.group == GroupId::SYSTEM => system_failure(cause),
            None if self.watched.panicked.get().is_none() => reason,
            _ => return,
        };
        self.watched.fatal.send_if_modified(|fatal| {
            let is_first = fatal.is_none();
            if is_first {
                // openraft also exits on shutdown, which is not a failure.
                if !self.watched.is_stopping.load(Ordering::Acquire) {
                    tracing::error!("this node must stop: {reason}");
                }
                *fatal = Some(reason);
            }
            is_first
        });
    }

    pub(crate) fn count_election(&self, won: bool) {
        let counter = if won { &self.watched.elections_won } else { &self.watched.elections_started };
        counter.fetch_add(1, Ordering::Relaxed);
    }
}

/// Values that others read or wait for. The watcher, the apply task and the membership task keep them up to
/// date.
pub(crate) struct Watched {
    /// The last index that was applied on this node.
    pub(crate) applied: Arc<watch::Sender<LogIndex>>,
    /// The leader that this node knows, if any.
    pub(crate) leader: watch::Sender<Option<MemberId>>,
    /// Set while the writer of this node may be open: the node's leadership, and the index that was applied
    /// when the writer became ready.
    pub(crate) writer_ready: watch::Sender<Option<(Leadership, LogIndex)>>,
    /// The first fatal error of this node.
    pub(crate) fatal: watch::Sender<Option<Fatal>>,
    /// Set if applying has panicked. That stops this member, and its replica is quarantined. It is not fatal
    /// for the node.
    pub(crate) panicked: Arc<OnceLock<PanicId>>,
    /// Why the state in memory is corrupt or incomplete. It is handled like `panicked`.
    pub(crate) corruption: Arc<OnceLock<String>>,
    pub(crate) applying: Arc<Activity>,
    /// The cost of replaying the entries after the last snapshot, as a log size in bytes.
    pub(crate) replay_cost: Arc<AtomicU64>,
    /// Each [`Member::pin_leadership`](crate::Member::pin_leadership) holds a clone.
    pub(crate) pins: Mutex<Arc<()>>,
    /// Held while history files are sent to a member that has lost them.
    pub(crate) resending: Arc<tokio::sync::Mutex<()>>,
    /// False for a replica that was removed, has diverged, or has not passed its tombstone.
    pub(crate) may_campaign: AtomicBool,
    /// Whether shutdown was requested.
    pub(crate) is_stopping: AtomicBool,
    /// True if this node is the only voter and its writer is ready. This is separate from `writer_ready`
    /// because every read checks it, and reading a watched value takes its lock.
    pub(crate) can_read_locally: AtomicBool,
    pub(crate) elections_started: AtomicU64,
    pub(crate) elections_won: AtomicU64,
    pub(crate) heartbeat_timeouts: AtomicU64,
    /// For each follower, the latest time up to which it is known to have every entry.
    pub(crate) caught_up: Mutex<BTreeMap<MemberId, Instant>>,
    pub(crate) sending: SnapshotProgress,
    pub(crate) peers: Arc<Mutex<PeerConditions>>,
    /// Set when a peer or a scrub finds this node's snapshot corrupt.
    pub(crate) is_snapshot_corrupt: Arc<AtomicBool>,
    /// Set when a scrub finds the shared log corrupt.
    pub(crate) is_log_corrupt: AtomicBool,
    /// A description of the membership change in progress.
    pub(crate) change: Mutex<Option<String>>,
    /// Held while changing voters or starting a leadership transfer.
    pub(crate) voters_lock: tokio::sync::Mutex<()>,
    pub(crate) elections: Elections,
}

impl Default for Watched {
    fn default() -> Self {
        Watched {
            applied: Arc::new(watch::Sender::new(0)),
            leader: watch::Sender::new(None),
            writer_ready: watch::Sender::new(None),
            fatal: watch::Sender::new(None),
            panicked: Arc::default(),
            corruption: Arc::default(),
            applying: Arc::default(),
            replay_cost: Arc::default(),
            pins: Mutex::default(),
            resending: Arc::default(),
            may_campaign: AtomicBool::new(true),
            is_stopping: AtomicBool::new(false),
            can_read_locally: AtomicBool::new(false),
            elections_started: AtomicU64::new(0),
            elections_won: AtomicU64::new(0),
            heartbeat_timeouts: AtomicU64::new(0),
            caught_up: Mutex::default(),
            sending: SnapshotProgress::default(),
            peers: Arc::default(),
            is_snapshot_corrupt: Arc::default(),
            is_log_corrupt: AtomicBool::new(false),
            change: Mutex::default(),
            voters_lock: tokio::sync::Mutex::default(),
            elections: Elections::default(),
        }
    }
}

/// Returns a copy of openraft's metrics. A borrowed value would block consensus.
pub(crate) fn metrics<T: Runtime>(inner: &MemberState<T>) -> Metrics<T> {
    inner.raft.metrics().borrow_watched().clone()
}

/// Returns why a node stops whose replica of `system` is corrupt.
fn system_failure(cause: &str) -> Fatal {
    let reason = format!("`system` cannot continue, because {cause}");
    if cause != LOST_WRITES {
        return Fatal::Internal(reason);
    }
    // A member that is wiped while a new cluster forms also makes the logs diverge.
    Fatal::Disk(format!(
        "{reason}. If the cluster has not served yet, there are no such writes: wipe all initial members, and \
         start again"
    ))
}
