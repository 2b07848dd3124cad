//! Decides how long to wait for a member that has lost its leadership.

use std::time::Instant;

use samyama_base::watch;
use samyama_bolt::client::ClientError;
use samyama_raft::{MemberId, RaftProcess, Tokio};

use crate::limits::{FORWARD_DEPOSED_GRACE, FORWARD_READ_TIMEOUT};

/// Tracks whether the member at the other end of a connection is still the leader.
pub(super) struct LeaderWatch {
    pub node: MemberId,
    pub leader: watch::Receiver<Option<MemberId>>,
    pub raft: RaftProcess,
    /// Whether it is sending the rows of an auto-commit statement.
    pub has_committed: bool,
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
            if !self.expects_response() || Instant::now() >= deadline {
                return;
            }
        }
    }

    /// The next leader cannot repeat the large result of a committed write, so a healthy member gets more time,
    /// unless it was probably deposed for a failure that the health checks have not detected yet.
    fn expects_response(&self) -> bool {
        let health = self.raft.health();
        let is_healthy = !health.is_down(self.node) && !health.is_unfit(self.node);
        is_healthy && (self.has_committed || health.is_stepping_down::<Tokio>(self.node))
    }
}
