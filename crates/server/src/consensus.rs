//! What puts the writes of a database in order: a Raft member, or [`Alone`] for a database in memory.
//!
//! A database without a data directory is a single process that keeps nothing on disk. For such a database a
//! log, its writer thread and elections would cost time and promise nothing. So [`Alone`] applies each
//! proposal at once, on the thread that proposes it (`docs/decisions/0505-in-memory-needs-no-log.md`).

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use samyama_raft::failpoints::{self, Place};
use samyama_raft::{
    Applied, Change, ChangeError, CommittedEntry, Election, Fatal, Journey, Leadership, LogIndex, Member,
    MemberId, MemberStatus, NodeAddress, ProposeError, RaftStatus, ReadError, Role, Standing, StateMachine,
    Tokio, panics, watch,
};

use crate::host::Boxed;
use crate::lane::{Log, ReadyReceiver};
use crate::machine::Machine;

/// Puts the writes of a database in order. Cheap to clone.
#[derive(Clone)]
pub enum Consensus {
    Raft(Member<Tokio>),
    Alone(Arc<Alone>),
}

impl Consensus {
    /// Returns a channel with the leader as far as this node knows; None while it knows none.
    pub fn leader(&self) -> watch::Receiver<Option<MemberId>> {
        match self {
            Consensus::Raft(raft) => raft.leader(),
            Consensus::Alone(alone) => alone.leader.subscribe(),
        }
    }

    /// Returns the leader as far as this node knows at this moment.
    pub fn leader_now(&self) -> Option<MemberId> {
        match self {
            Consensus::Raft(raft) => raft.leader_now(),
            Consensus::Alone(alone) => Some(alone.node),
        }
    }

    /// Returns true if no other node can have acknowledged a write that is not applied here. Then a read
    /// needs to ask nobody.
    pub fn decides_alone(&self) -> bool {
        match self {
            Consensus::Raft(raft) => raft.decides_alone(),
            Consensus::Alone(_) => true,
        }
    }

    /// Returns a read point if this node leads and no other node can lead at this moment, as far as clocks tell.
    pub fn leased_point(&self) -> Option<LogIndex> {
        match self {
            Consensus::Raft(raft) => raft.leased_point(),
            Consensus::Alone(_) => None,
        }
    }

    /// Returns the highest index that this leader has told others is committed. They may have applied it before this
    /// node.
    pub fn committed_elsewhere(&self) -> LogIndex {
        match self {
            Consensus::Raft(raft) => raft.committed_elsewhere(),
            Consensus::Alone(_) => 0,
        }
    }

    /// Asks for a read point, which is at or after every write that was acknowledged before this call.
    /// Resolves when this node has applied it.
    pub fn read_index(&self, timeout: Duration) -> Boxed<Result<LogIndex, ReadError>> {
        match self {
            Consensus::Raft(raft) => Box::pin(raft.read_index(timeout)),
            Consensus::Alone(alone) => {
                let index = alone.state.lock().index;
                Box::pin(async move { Ok(index) })
            }
        }
    }

    pub fn status(&self) -> RaftStatus {
        match self {
            Consensus::Raft(raft) => raft.status(),
            Consensus::Alone(alone) => alone.status(),
        }
    }

    /// Returns the newest changes of leadership that this node has noticed, oldest first.
    pub fn elections(&self) -> Vec<Election> {
        match self {
            Consensus::Raft(raft) => raft.elections(),
            Consensus::Alone(_) => Vec::new(),
        }
    }

    /// Returns when the entry at `index` was flushed, replicated, committed and applied. Returns None if the
    /// entry is too old or did not pass through this node.
    pub fn journey(&self, index: LogIndex) -> Option<Journey> {
        match self {
            Consensus::Raft(raft) => raft.journey(index),
            Consensus::Alone(_) => None,
        }
    }

    /// Waits until the node must be stopped, and returns the reason.
    pub async fn fatal(&self) -> Fatal {
        match self {
            Consensus::Raft(raft) => raft.fatal().await,
            Consensus::Alone(_) => std::future::pending().await,
        }
    }

    /// Hands leadership to member `to`, or to the most advanced follower if `to` is None. Returns the new
    /// leader.
    pub async fn transfer_leadership(
        &self,
        to: Option<MemberId>,
        timeout: Duration,
    ) -> Result<MemberId, ReadError> {
        match self {
            Consensus::Raft(raft) => raft.transfer_leadership(to, timeout).await,
            Consensus::Alone(alone) => Ok(alone.node),
        }
    }

    /// Makes one step of a change of members. The step goes on even if the future is dropped.
    pub fn change_members(&self, change: Change) -> Boxed<Result<(), ChangeError>> {
        match self {
            Consensus::Raft(raft) => Box::pin(raft.change_members(change)),
            Consensus::Alone(_) => Box::pin(async {
                Err(ChangeError::Refused(
                    "a database in memory has no other members: give it a data directory".into(),
                ))
            }),
        }
    }
}

impl Log for Consensus {
    fn propose(&self, payload: Bytes) -> Boxed<Result<(LogIndex, Applied), ProposeError>> {
        match self {
            Consensus::Raft(raft) => Box::pin(raft.propose(payload)),
            Consensus::Alone(alone) => {
                let outcome = alone.append(payload);
                Box::pin(async move { outcome })
            }
        }
    }

    fn ready(&self) -> ReadyReceiver {
        match self {
            Consensus::Raft(raft) => raft.lane_ready(),
            Consensus::Alone(alone) => alone.ready.subscribe(),
        }
    }

    fn may_lead(&self) -> bool {
        match self {
            Consensus::Raft(raft) => {
                let own = raft.status().id;
                raft.leader().borrow().is_none_or(|leader| leader == own)
            }
            Consensus::Alone(_) => true,
        }
    }

    fn shortage(&self) -> Option<Arc<str>> {
        match self {
            Consensus::Raft(raft) => raft.log().shortage(),
            Consensus::Alone(_) => None,
        }
    }
}

/// The consensus of a database in memory: one node that always leads, and no log.
pub struct Alone {
    node: MemberId,
    address: NodeAddress,
    /// The random id of the database, which is part of every element id.
    id: String,
    state: Mutex<AloneState>,
    /// What [`Log::ready`] returns.
    ready: watch::Sender<Option<(Leadership, LogIndex)>>,
    leader: watch::Sender<Option<MemberId>>,
}

/// The state machine, and the index of the last entry that it has applied.
struct AloneState {
    machine: Machine,
    index: LogIndex,
}

const TERM: u64 = 1;

impl Alone {
    /// `id` becomes part of every element id.
    pub fn new(node: MemberId, address: NodeAddress, id: String, machine: Machine) -> Arc<Self> {
        let alone = Self {
            node,
            address,
            id,
            state: Mutex::new(AloneState { machine, index: 0 }),
            ready: watch::Sender::new(None),
            leader: watch::Sender::new(Some(node)),
        };
        // As in a Raft log, the first entry of a leader is empty.
        if let Ok((index, _)) = alone.append(Bytes::new()) {
            alone.ready.send_replace(Some((alone.leadership(), index)));
        }
        Arc::new(alone)
    }

    fn leadership(&self) -> Leadership {
        Leadership { term: TERM, node: self.node }
    }

    /// Applies an entry on the calling thread.
    ///
    /// A panic is contained, because there is no log from which a restarted node could recover: ending the
    /// node would lose the whole database. The state machine goes back to the view that it has published,
    /// which no entry changes in place.
    fn append(&self, payload: Bytes) -> Result<(LogIndex, Applied), ProposeError> {
        let mut state = self.state.lock();
        state.index += 1;
        let AloneState { machine, index } = &mut *state;
        let entry = CommittedEntry { index: *index, leader: self.leadership(), payload };
        let applied = panics::contained(|| {
            failpoints::pass(Place::Apply);
            machine.apply(vec![entry])
        });
        match applied {
            Ok(mut applied) => Ok((*index, applied.pop().unwrap_or(Applied::Fenced))),
            Err(id) => {
                machine.go_back(id);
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
            answered_ms_ago: None,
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
            standing: Standing::Member,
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
            shortage: None,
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
