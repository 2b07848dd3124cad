//! Routes the peer requests to the groups that are open on this node.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;

use crate::GroupId;
use crate::member::Member;
use crate::messages::Response;
use crate::network::{GroupHandler, PeerHandler};
use crate::runtime::Runtime;

/// The routing table of open groups, by id. Clones share state.
///
/// It holds no [`Member`], because that would be a reference cycle: a simulated network holds this value, and
/// each member holds the network.
#[derive(Clone, Default)]
pub struct Groups(Arc<Mutex<BTreeMap<GroupId, GroupHandler>>>);

impl Groups {
    /// Registers a member, so that it receives its group's peer requests.
    pub fn add<T: Runtime>(&self, member: &Member<T>) {
        self.0.lock().insert(member.group(), member.peer_handler());
    }

    /// Removes a group. Requests for it are rejected from now on.
    pub(crate) fn remove(&self, group: GroupId) {
        self.0.lock().remove(&group);
    }

    /// Returns the handler for peer requests. It rejects requests for groups that are not open on this node.
    pub fn peer_handler(&self) -> PeerHandler {
        let groups = self.clone();
        Arc::new(move |from, group, request| {
            let peer_handler = groups.0.lock().get(&group).cloned();
            match peer_handler {
                Some(peer_handler) => peer_handler(from, request),
                None => {
                    let rejection =
                        Response::Rejected(format!("Raft group {group} is not open on this node"));
                    Box::pin(std::future::ready(rejection.encode()))
                }
            }
        })
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use std::future::ready;
    use std::sync::atomic::{AtomicUsize, Ordering};
    use std::time::Duration;

    use tokio::net::TcpListener;

    use super::*;
    use crate::identity::{Identity, KnownPeers};
    use crate::membership::ClusterMembership;
    use crate::messages::Request;
    use crate::network::handshake::Credentials;
    use crate::network::listen::{PeerListener, listen};
    use crate::network::secrets::Secrets;
    use crate::network::tcp::TcpTransport;
    use crate::network::{Channel, GroupRequest, PeerStream, Transport};
    use crate::{MemberId, NodeAddress, StreamHandler};

    struct NoStreams;

    impl StreamHandler for NoStreams {
        fn accept(&self, _: MemberId, _: PeerStream) {}
    }

    fn credentials(node: MemberId) -> Credentials {
        let identity = Identity { cluster: [7; 16], node, incarnation: node, initial_member: true };
        let known_peers = Arc::new(KnownPeers::load(None).unwrap());
        let cluster_membership = Arc::new(ClusterMembership::new(identity, known_peers));
        let secrets = Secrets::new(&["secret"], false);
        Credentials { cluster_membership, secrets, tls: None }
    }

    #[tokio::test]
    async fn a_request_for_a_closed_group_is_rejected_without_disconnecting() {
        // Node 2 serves only the system group.
        let others = Groups::default().peer_handler();
        let peer_handler: PeerHandler = Arc::new(move |from, group, request| match group {
            GroupId::SYSTEM => Box::pin(ready(Response::DiskSpace { has_space: true }.encode())),
            _ => others(from, group, request),
        });
        let closed = Arc::new(AtomicUsize::new(0));
        let counter = Arc::clone(&closed);
        let context = PeerListener {
            credentials: credentials(2),
            peer_handler,
            streams: Arc::new(NoStreams),
            on_peer_lost: Arc::new(move |_| {
                counter.fetch_add(1, Ordering::Relaxed);
            }),
        };
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = NodeAddress { peer: listener.local_addr().unwrap().to_string(), ..Default::default() };
        tokio::spawn(listen(listener, context));
        let timeout = Duration::from_secs(10);
        let transport = TcpTransport::new(credentials(1), BTreeMap::new(), &BTreeMap::new(), timeout);
        transport.set_members(GroupId::SYSTEM, &BTreeMap::from([(2, address)]));
        let send = |group| {
            let request = GroupRequest { group, bytes: Request::DiskSpace.encode() };
            let call = transport.call(2, Channel::Heartbeat, request, timeout);
            async move { Response::decode(call.await.unwrap()).unwrap() }
        };
        let rejection = send(GroupId(7)).await;
        assert_eq!(rejection, Response::Rejected("Raft group 7 is not open on this node".into()));
        assert_eq!(send(GroupId::SYSTEM).await, Response::DiskSpace { has_space: true });
        assert_eq!(closed.load(Ordering::Relaxed), 0, "the connection was closed");
    }
}
