//! Lets peers distinguish a crash from a kill or a power failure (decision 0910).
//!
//! A request that was in flight when a node crashed may have caused the crash, and must not be sent to the next leader.

use std::time::{Duration, Instant};

use futures_util::future::join_all;

use super::state::MemberState;
use crate::MemberId;
use crate::messages::{Request, Response};
use crate::network::Channel;
use crate::runtime::Runtime;

const NOTICE_TIMEOUT: Duration = Duration::from_secs(1);

impl<T: Runtime> MemberState<T> {
    /// Sends a last notice to all other members, and waits for their responses, so that they know before the
    /// connections of this process close.
    pub(crate) async fn announce_exit(&self, notice: &Request) {
        let notify = |node| self.call(node, Channel::Heartbeat, notice, NOTICE_TIMEOUT);
        join_all(self.cluster_membership.others().into_iter().map(notify)).await;
    }

    /// Handles [`Request::Crashing`].
    pub(crate) fn record_crash(&self, node: MemberId) -> Response {
        tracing::error!("node {node} is crashing; the statements that were forwarded to it are not retried");
        self.heartbeats.failure_detector.crashed_at.lock().insert(node, T::now());
        Response::Accepted
    }

    pub(crate) fn has_crashed_since(&self, node: MemberId, since: Instant) -> bool {
        self.heartbeats.failure_detector.crashed_at.lock().get(&node).is_some_and(|at| *at >= since)
    }
}
