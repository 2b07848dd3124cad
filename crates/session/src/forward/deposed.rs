//! Decides how long to wait for a member that has lost its leadership.

use std::sync::Arc;
use std::time::Instant;

use samyama_base::watch;
use samyama_bolt::client::ClientError;
use samyama_raft::{MemberId, RaftProcess};
use samyama_replica::keys::{ForwardKey, ForwardKeyStatus};
use samyama_replica::state::ReplicaState;
use samyama_replica::stored_results;

use crate::limits::{FORWARD_DEPOSED_GRACE, FORWARD_READ_TIMEOUT};

/// Whether a request can be repeated on the next leader.
pub enum Repeatable {
    Yes,
    /// An auto-commit write, with the local replica of its database and its key.
    UnderKey(Arc<ReplicaState>, ForwardKey),
    /// It commits without a key, so its outcome is unknown unless this member responds.
    No,
}

/// Tracks whether the member at the other end of a connection is still the leader.
pub(super) struct LeaderWatch {
    pub node: MemberId,
    pub leader: watch::Receiver<Option<MemberId>>,
    pub raft: RaftProcess,
    pub repeatable: Repeatable,
    pub has_sent_rows: bool,
}

impl LeaderWatch {
    /// Waits for the next response. Fails if the member is known to be deposed and stays silent for a grace period.
    pub async fn await_response<T>(
        &mut self,
        response: impl Future<Output = Result<T, ClientError>>,
    ) -> Result<T, ClientError> {
        let node = self.node;
        tokio::select! {
            biased;
            response = response => response,
            () = self.give_up() => Err(ClientError::Protocol(format!("node {node} is no longer the leader and is not responding"))),
        }
    }

    async fn give_up(&mut self) {
        let node = self.node;
        // An error means that this node is stopping.
        let _ = self.leader.wait_for(|leader| leader.is_some_and(|leader| leader != node)).await;
        let deadline = Instant::now() + FORWARD_READ_TIMEOUT;
        loop {
            tokio::time::sleep(FORWARD_DEPOSED_GRACE).await;
            if self.raft.health().is_down(node) || !self.may_hold_only_result() || Instant::now() >= deadline
            {
                return;
            }
        }
    }

    /// Returns whether the next leader may be unable to give the same response.
    fn may_hold_only_result(&self) -> bool {
        let (replica, key) = match &self.repeatable {
            Repeatable::Yes => return false,
            Repeatable::UnderKey(replica, key) => (replica, key),
            Repeatable::No => return true,
        };
        // Once an entry of the next leader is applied, all earlier writes are in the key table.
        if replica.with_published(|now| now.leader.is_some_and(|leader| leader.node == self.node)) {
            return true;
        }
        // A write that changed nothing has no key there, and may return other rows when it runs again.
        let ForwardKeyStatus::Applied(applied) = replica.forward_key(key) else { return self.has_sent_rows };
        stored_results::read(&applied.stored_results)
            .is_some_and(|all| all.iter().any(|result| result.rows.is_none()))
    }
}
