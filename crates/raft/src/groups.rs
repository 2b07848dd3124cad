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

    use std::future::{pending, ready};
    use std::sync::atomic::{AtomicUsize, Ordering};
    use std::time::Duration;

    use futures_util::FutureExt;
    use futures_util::future::select_all;
    use tokio::net::TcpListener;

    use super::*;
    use crate::identity::{Identity, KnownPeers};
    use crate::membership::ClusterMembership;
    use crate::messages::Request;
    use crate::network::handshake::Credentials;
    use crate::network::listen::{OnPeerLost, PeerListener, listen};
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
        Credentials { cluster_membership, secrets, tls: None, version: Arc::default() }
    }

    const TIMEOUT: Duration = Duration::from_secs(60);
    const SERVED: Response = Response::DiskSpace { has_space: true };

    /// Starts node 2, which serves the system group and leaves all others to `others`.
    async fn serve(others: PeerHandler, on_peer_lost: OnPeerLost) -> NodeAddress {
        let context = PeerListener {
            credentials: credentials(2),
            peer_handler: Arc::new(move |from, group, request| match group {
                GroupId::SYSTEM => Box::pin(ready(SERVED.encode())),
                _ => others(from, group, request),
            }),
            streams: Arc::new(NoStreams),
            on_peer_lost,
            byte_limits: Arc::default(),
        };
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = NodeAddress { peer: listener.local_addr().unwrap().to_string(), ..Default::default() };
        tokio::spawn(listen(listener, context));
        address
    }

    /// Returns a function that sends `bytes` to a group, over a new connection.
    fn connect(
        address: NodeAddress,
        channel: Channel,
        bytes: bytes::Bytes,
    ) -> impl AsyncFn(GroupId) -> Response {
        let transport = TcpTransport::new(credentials(1), Some(BTreeMap::new()), BTreeMap::new(), TIMEOUT);
        transport.set_members(GroupId::SYSTEM, &BTreeMap::from([(2, address)]));
        async move |group| {
            let call = transport.call(2, channel, GroupRequest { group, bytes: bytes.clone() }, TIMEOUT);
            Response::decode(call.await.unwrap()).unwrap()
        }
    }

    #[tokio::test]
    async fn a_request_for_a_closed_group_is_rejected_without_disconnecting() {
        let closed = Arc::new(AtomicUsize::new(0));
        let counter = Arc::clone(&closed);
        let on_peer_lost = Arc::new(move |_| {
            counter.fetch_add(1, Ordering::Relaxed);
        });
        let address = serve(Groups::default().peer_handler(), on_peer_lost).await;
        let send = connect(address, Channel::Heartbeat, Request::DiskSpace.encode());
        let rejection = send(GroupId(7)).await;
        assert_eq!(rejection, Response::Rejected("Raft group 7 is not open on this node".into()));
        assert_eq!(send(GroupId::SYSTEM).await, SERVED);
        assert_eq!(closed.load(Ordering::Relaxed), 0, "the connection was closed");
    }

    #[tokio::test]
    async fn a_group_that_does_not_respond_blocks_no_other_and_has_one_byte_limit() {
        let address = serve(Arc::new(|_, _, _| Box::pin(pending())), Arc::new(drop)).await;
        // Two requests fit, and still count after a reconnection.
        for requests in [3, 1] {
            let send = connect(address.clone(), Channel::Append, vec![0; 8 << 20].into());
            let (first, _, accepted) = select_all((0..requests).map(|_| Box::pin(send(GroupId(7))))).await;
            assert_eq!(first, Response::Rejected("this replica is busy".into()));
            assert_eq!(send(GroupId::SYSTEM).await, SERVED);
            // Another rejection would have arrived before that response.
            assert!(accepted.into_iter().all(|request| request.now_or_never().is_none()));
        }
    }
}
