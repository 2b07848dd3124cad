//! The steps of a membership change. `reconfiguration.rs` executes them.

use std::fmt;

use tokio::sync::oneshot;

use crate::{MemberId, NodeAddress};

/// One step of a membership change. `Remove` is permanent: the id cannot be added again.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Change {
    /// Adds a node as a learner. The node must be running and waiting to be added.
    Add {
        id: MemberId,
        address: NodeAddress,
    },
    /// Makes a learner a voter. If `instead_of` names another member, that member is removed in the same
    /// step.
    Promote {
        id: MemberId,
        instead_of: Option<MemberId>,
    },
    /// Demotes a voter to a learner.
    Demote {
        id: MemberId,
    },
    Remove {
        id: MemberId,
    },
    /// Records that a member has a new address.
    Move {
        id: MemberId,
        address: NodeAddress,
    },
}

impl fmt::Display for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Change::Add { id, .. } => write!(f, "node {id} is being added"),
            Change::Promote { id, instead_of: None } => write!(f, "node {id} is being promoted to voter"),
            Change::Promote { id, instead_of: Some(old) } => {
                write!(f, "node {id} is replacing node {old}")
            }
            Change::Demote { id } => write!(f, "node {id} is being demoted"),
            Change::Remove { id } => write!(f, "node {id} is being removed"),
            Change::Move { id, address } => write!(f, "node {id} has moved to {}", address.peer),
        }
    }
}

/// Why a step failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ChangeError {
    #[error("this node is not the leader")]
    NotLeader { leader: Option<MemberId> },
    /// Nothing was changed. The message gives the reason and the remedy.
    #[error("{0}")]
    Rejected(String),
    /// Nothing was changed. The same step may succeed on retry.
    #[error("{0}")]
    Retryable(String),
    /// The outcome is unknown. The caller should retry.
    #[error("{0}")]
    Unknown(String),
    #[error("the node has stopped: {0}")]
    Fatal(String),
}

impl ChangeError {
    pub(crate) fn no_quorum() -> Self {
        Self::Retryable(
            "the leader cannot reach a quorum: restore the missing nodes, or wait for a new leader".into(),
        )
    }
}

/// A step queued for the reconfiguration task.
pub(crate) struct RequestedChange {
    pub(crate) change: Change,
    pub(crate) reply: oneshot::Sender<Result<(), ChangeError>>,
}
