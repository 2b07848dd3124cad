//! Propagates a change to users, privileges, databases or aliases to all nodes before it is acknowledged.
//!
//! Each node checks privileges and resolves names with the system group as far as it has applied it. Without
//! this wait, a privilege that was revoked through one node could still be used through another.

use std::sync::Arc;

use futures_util::future::{BoxFuture, join_all};
use openraft::AsyncRuntime;

use super::{RESPONSE_TIMEOUT, Replicas};
use crate::member::state::MemberState;
use crate::messages::{Request, Response};
use crate::network::Channel;
use crate::runtime::Runtime;
use crate::{LogIndex, MemberId};

impl<T: Runtime> MemberState<T> {
    /// Handles [`Request::Applied`].
    pub(crate) async fn respond_when_applied(&self, index: LogIndex) -> Response {
        let mut applied = self.watched.applied.subscribe();
        let waiting = async move { applied.wait_for(move |at| *at >= index).await.is_ok() };
        match T::Rt::timeout(RESPONSE_TIMEOUT, waiting).await {
            Ok(true) => Response::ReadIndex { index },
            _ => Response::Rejected(format!("entry {index} is not applied here yet")),
        }
    }

    /// Returns whether another member confirms within a second that it has applied an entry.
    pub(crate) async fn has_applied(self: &Arc<Self>, member: MemberId, index: LogIndex) -> bool {
        let reply = self.call(member, Channel::Read, &Request::Applied { index }, RESPONSE_TIMEOUT).await;
        matches!(reply.map(Response::decode), Ok(Ok(Response::ReadIndex { .. })))
    }
}

impl<T: Runtime> Replicas<T> {
    /// Waits until every other member of the cluster has applied the system group up to `index`. Waits at
    /// most a second for nodes that are down, partitioned or lagging. Returns the members that have not
    /// confirmed it.
    pub fn announce(&self, index: LogIndex) -> BoxFuture<'static, Vec<MemberId>> {
        let system = Arc::clone(&self.0.system.inner);
        Box::pin(async move {
            let others = system.cluster_membership.others();
            let confirmed = join_all(others.iter().map(|node| system.has_applied(*node, index))).await;
            others
                .into_iter()
                .zip(confirmed)
                .filter(|(_, is_confirmed)| !is_confirmed)
                .map(|(node, _)| node)
                .collect()
        })
    }
}
