//! Orders the writes of a database, using Raft or, for an in-memory database, [`InMemoryLog`].
//!
//! A database without a data directory lives in one process and persists nothing, so a log, a log thread and
//! elections would be pure overhead. [`InMemoryLog`] applies each proposal immediately on the proposing
//! thread (`docs/architecture/storage.md`).

pub mod commit_metrics;

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use samyama_base::failpoints::{self, Failpoint};
use samyama_base::panics::{self, Fatal};
use samyama_base::watch;
use samyama_raft::{
    Applied, Change, ChangeError, CommittedEntry, Election, EntryTrace, Leadership, LogIndex, Member,
    MemberId, MemberStatus, MembershipState, NodeAddress, ProposeError, RaftStatus, ReadError, Role,
    StateMachine, Tokio,
};

use crate::host::Boxed;
use crate::state_machine::Machine;
use crate::writer::{ProposalLog, ReadyReceiver};

/// Orders the writes of a database. Cheap to clone.
#[derive(Clone)]
pub enum Consensus {
    Raft(Member<Tokio>),
    InMemory(Arc<InMemoryLog>),
}

impl Consensus {
    /// Returns None for an in-memory database.
    pub fn member(&self) -> Option<&Member<Tokio>> {
        if let Consensus::Raft(member) = self { Some(member) } else { None }
    }

    /// Runs `work` between two batches of entries, unless the database is closed. This blocks.
    pub(crate) fn with_machine(&self, work: impl FnOnce(&mut Machine)) {
        match self {
            Consensus::Raft(raft) => raft.with_state_machine(work),
            Consensus::InMemory(in_memory) => work(&mut in_memory.state.lock().machine),
        }
    }

    /// Returns a watch channel for the known leader, if any.
    pub fn leader(&self) -> watch::Receiver<Option<MemberId>> {
        match self {
            Consensus::Raft(raft) => raft.leader(),
            Consensus::InMemory(in_memory) => in_memory.leader.subscribe(),
        }
    }

    /// Returns the currently known leader.
    pub fn current_leader(&self) -> Option<MemberId> {
        match self {
            Consensus::Raft(raft) => raft.current_leader(),
            Consensus::InMemory(in_memory) => Some(in_memory.node),
        }
    }

    /// Returns whether every acknowledged write is necessarily applied here, so that reads need no
    /// coordination.
    pub fn can_read_locally(&self) -> bool {
        match self {
            Consensus::Raft(raft) => raft.can_read_locally(),
            Consensus::InMemory(_) => true,
        }
    }

    /// Returns a read index if this node holds a valid leader lease.
    pub fn lease_read_index(&self) -> Option<LogIndex> {
        match self {
            Consensus::Raft(raft) => raft.lease_read_index(),
            Consensus::InMemory(_) => None,
        }
    }

    /// Returns the highest commit index sent to followers, which may apply it before this node does.
    pub fn commit_index_sent(&self) -> LogIndex {
        match self {
            Consensus::Raft(raft) => raft.commit_index_sent(),
            Consensus::InMemory(_) => 0,
        }
    }

    /// Requests a read index that covers every write acknowledged before this call. Resolves once it is
    /// applied locally.
    pub fn read_index(&self, timeout: Duration) -> Boxed<Result<LogIndex, ReadError>> {
        match self {
            Consensus::Raft(raft) => Box::pin(raft.read_index(timeout)),
            Consensus::InMemory(in_memory) => {
                let index = in_memory.state.lock().index;
                Box::pin(async move { Ok(index) })
            }
        }
    }

    pub fn status(&self) -> RaftStatus {
        match self {
            Consensus::Raft(raft) => raft.status(),
            Consensus::InMemory(in_memory) => in_memory.status(),
        }
    }

    /// Returns the recently observed leadership changes, oldest first.
    pub fn elections(&self) -> Vec<Election> {
        match self {
            Consensus::Raft(raft) => raft.elections(),
            Consensus::InMemory(_) => Vec::new(),
        }
    }

    /// Returns when the entry at `index` was flushed, replicated, committed and applied. Returns None if the
    /// entry is too old or did not pass through this node.
    pub fn trace(&self, index: LogIndex) -> Option<EntryTrace> {
        match self {
            Consensus::Raft(raft) => raft.trace(index),
            Consensus::InMemory(_) => None,
        }
    }

    /// Waits until the node must be stopped, and returns the reason.
    pub async fn fatal(&self) -> Fatal {
        match self {
            Consensus::Raft(raft) => raft.fatal().await,
            Consensus::InMemory(_) => std::future::pending().await,
        }
    }

    /// Transfers leadership to member `to`, or to the most up-to-date follower if `to` is None. Returns the
    /// new leader.
    pub async fn transfer_leadership(
        &self,
        to: Option<MemberId>,
        timeout: Duration,
    ) -> Result<MemberId, ReadError> {
        match self {
            Consensus::Raft(raft) => raft.transfer_leadership(to, timeout).await,
            Consensus::InMemory(in_memory) => Ok(in_memory.node),
        }
    }

    /// Performs one step of a membership change. The step continues even if the future is dropped.
    pub fn change_members(&self, change: Change) -> Boxed<Result<(), ChangeError>> {
        match self {
            Consensus::Raft(raft) => Box::pin(raft.change_members(change)),
            Consensus::InMemory(_) => Box::pin(async {
                Err(ChangeError::Rejected(
                    "an in-memory database has no other members: give it a data directory".into(),
                ))
            }),
        }
    }
}

impl ProposalLog for Consensus {
    fn propose(&self, payload: Bytes) -> Boxed<Result<(LogIndex, Applied), ProposeError>> {
        match self {
            Consensus::Raft(raft) => Box::pin(raft.propose(payload)),
            Consensus::InMemory(_) if !self.may_lead() => {
                Box::pin(async { Err(ProposeError::NotLeader { leader: None }) })
            }
            Consensus::InMemory(in_memory) => {
                let outcome = in_memory.append(payload);
                Box::pin(async move { outcome })
            }
        }
    }

    fn ready(&self) -> ReadyReceiver {
        match self {
            Consensus::Raft(raft) => raft.writer_ready(),
            Consensus::InMemory(in_memory) => in_memory.ready.subscribe(),
        }
    }

    fn may_lead(&self) -> bool {
        match self {
            Consensus::Raft(raft) => {
                let node_id = raft.status().id;
                raft.leader().borrow().is_none_or(|leader| leader == node_id)
            }
            Consensus::InMemory(in_memory) => (in_memory.is_online)(),
        }
    }

    fn disk_full_reason(&self) -> Option<Arc<str>> {
        match self {
            Consensus::Raft(raft) => raft.disk_full_reason(),
            Consensus::InMemory(_) => None,
        }
    }
}

/// Consensus for an in-memory database: a single permanent leader with no log.
pub struct InMemoryLog {
    node: MemberId,
    address: NodeAddress,
    id: String,
    /// Returns false while the database is stopped, and after it is dropped or replaced.
    is_online: Box<dyn Fn() -> bool + Send + Sync>,
    state: Mutex<InMemoryState>,
    ready: watch::Sender<Option<(Leadership, LogIndex)>>,
    leader: watch::Sender<Option<MemberId>>,
}

/// The state machine, and the index of the last entry that it has applied.
struct InMemoryState {
    machine: Machine,
    index: LogIndex,
}

const TERM: u64 = 1;

impl InMemoryLog {
    /// `id` becomes part of every element id.
    pub fn new(
        node: MemberId,
        address: NodeAddress,
        id: String,
        machine: Machine,
        is_online: impl Fn() -> bool + Send + Sync + 'static,
    ) -> Arc<Self> {
        let in_memory = Self {
            node,
            address,
            id,
            is_online: Box::new(is_online),
            state: Mutex::new(InMemoryState { machine, index: 0 }),
            ready: watch::Sender::new(None),
            leader: watch::Sender::new(Some(node)),
        };
        // As in a Raft log, the first entry of a leader is empty.
        if let Ok((index, _)) = in_memory.append(Bytes::new()) {
            in_memory.ready.send_replace(Some((in_memory.leadership(), index)));
        }
        Arc::new(in_memory)
    }

    fn leadership(&self) -> Leadership {
        Leadership { term: TERM, node: self.node }
    }

    /// Applies an entry on the calling thread.
    ///
    /// Panics are caught because there is no log to recover from, so stopping the node would lose the
    /// database. The state machine reverts to its published view, which is immutable.
    fn append(&self, payload: Bytes) -> Result<(LogIndex, Applied), ProposeError> {
        let mut state = self.state.lock();
        state.index += 1;
        let InMemoryState { machine, index } = &mut *state;
        let entry = CommittedEntry { index: *index, leader: self.leadership(), payload };
        let applied = panics::contained(|| {
            failpoints::hit(Failpoint::Apply);
            machine.apply(vec![entry])
        });
        match applied {
            Ok(mut applied) => Ok((*index, applied.pop().unwrap_or(Applied::Fenced))),
            Err(id) => {
                machine.revert_to_published(id);
                Err(ProposeError::Panicked(id))
            }
        }
    }

    pub fn status(&self) -> RaftStatus {
        let index = self.state.lock().index;
        let member = MemberStatus {
            id: self.node,
            address: self.address.clone(),
            voter: true,
            matched: Some(index),
            lag_entries: Some(0),
            lag_ms: Some(0),
            last_contact_ms: None,
            snapshot_bytes: None,
        };
        RaftStatus {
            id: self.node,
            cluster_id: self.id.clone(),
            role: Role::Leader,
            term: TERM,
            leader: Some(self.node),
            last_log_index: index,
            flushed_index: 0,
            committed_index: index,
            applied_index: index,
            snapshot_index: 0,
            snapshot_bytes: 0,
            purged_index: 0,
            members: vec![member],
            membership_state: MembershipState::Member,
            address: self.address.clone(),
            next_id: self.node + 1,
            change: None,
            elections_started: 0,
            elections_won: 0,
            heartbeat_timeouts: 0,
            is_idle: false,
            fsyncs: 0,
            log_bytes: 0,
            sync_pending_ms: 0,
            quorum_acked_ms_ago: Some(0),
            disk_full_reason: None,
            fatal: None,
        }
    }
}

/// Returns the name of a role, as `/status` and `samyama.cluster` show it.
pub fn role_name(role: Role) -> &'static str {
    match role {
        Role::Leader => "leader",
        Role::Follower => "follower",
        Role::Candidate => "candidate",
        Role::Learner => "learner",
    }
}

/// Returns a random UUID, version 4.
pub fn random_uuid() -> String {
    uuid::Builder::from_random_bytes(rand::random()).into_uuid().to_string()
}
