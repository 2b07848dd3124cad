//! Handshake tests: admission, replay attacks and reflection attacks.
#![allow(clippy::unwrap_used)]

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;

use openraft::Membership;
use samyama_bytes::envelope;
use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream, duplex};
use tokio::net::{TcpListener, TcpStream};

use super::handshake::{CallerIdentity, Credentials, HELLO_BYTES, MAGIC};
use super::secrets::Secrets;
use super::stream::HandshakeStream;
use super::{Channel, PEER_PROTOCOL_VERSION, PeerStream};
use crate::identity::{Identity, KnownPeers};
use crate::membership::ClusterMembership;
use crate::types::MemberRecord;
use crate::{MemberId, MembershipState};

const CLUSTER: [u8; 16] = [7; 16];

/// The secrets of a node, and whether it accepts nodes without proof.
type Setup = (&'static [&'static str], bool);

/// Returns the credentials of a member of the cluster {1, 2}.
pub(super) fn node(id: MemberId, secrets: &[&str], allow_unauthenticated: bool) -> Credentials {
    let identity = Identity { cluster: CLUSTER, node: id, incarnation: 100 + id, initial_member: true };
    let cluster_membership = ClusterMembership::new(identity, Arc::new(KnownPeers::load(None).unwrap()));
    let nodes = BTreeMap::from([1, 2].map(|id| (id, MemberRecord::default())));
    cluster_membership.record_committed(&Membership::new(vec![[1, 2].into()], nodes).unwrap());
    Credentials {
        version: Arc::default(),
        cluster_membership: Arc::new(cluster_membership),
        secrets: Secrets::new(secrets, allow_unauthenticated),
        tls: None,
    }
}

impl HandshakeStream for DuplexStream {}
impl HandshakeStream for TcpStream {}

/// Lets node 1 call node 2 over TCP.
async fn call(
    caller: &Credentials,
    callee: &Credentials,
) -> (io::Result<PeerStream>, Vec<io::Result<(MemberId, Channel)>>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let calling = caller.connect(&address, 2, Channel::Append);
    let mut calling = std::pin::pin!(calling);
    let mut received = Vec::new();
    loop {
        tokio::select! {
            biased;
            connected = &mut calling => return (connected, received),
            accepted = async {
                let (mut stream, _) = listener.accept().await.unwrap();
                callee.receive(&mut stream).await
            } => received.push(accepted),
        }
    }
}

#[tokio::test]
async fn a_node_with_a_secret_requires_authentication() {
    let cases: [(Setup, Setup, &str); 9] = [
        ((&["a"], false), (&["a"], false), ""),
        ((&["new", "old"], false), (&["old", "new"], false), ""),
        ((&["a"], false), (&["b"], false), "does not know this node's secret"),
        ((&["a"], true), (&["b"], true), "does not know this node's secret"),
        ((&[], false), (&["a"], false), "requires the cluster secret"),
        ((&["a"], false), (&[], false), "has no cluster.secret_file"),
        ((&[], false), (&["a"], true), ""),
        ((&["a"], true), (&[], false), ""),
        ((&[], false), (&[], false), ""),
    ];
    for (caller, callee, reason) in cases {
        let (node1, node2) = (node(1, caller.0, caller.1), node(2, callee.0, callee.1));
        let (connected, received) = call(&node1, &node2).await;
        let failure = connected.map(drop).map_err(|error| error.to_string()).err().unwrap_or_default();
        assert!(
            if reason.is_empty() { failure.is_empty() } else { failure.contains(reason) },
            "{caller:?} {callee:?}: {failure}"
        );
        if reason.is_empty() {
            assert_eq!(node1.cluster_membership.incarnation(2), Some(102));
            assert!(received.iter().all(|received| matches!(received, Ok((1, Channel::Append)))));
        }
        assert_eq!(
            node2.cluster_membership.incarnation(1),
            reason.is_empty().then_some(101),
            "{caller:?} {callee:?}"
        );
    }
}

/// Proxies a connection until one side closes, and returns the bytes sent in each direction.
async fn eavesdrop(mut node1: DuplexStream, mut node2: DuplexStream) -> (Vec<u8>, Vec<u8>) {
    let (mut from_node1, mut from_node2) = (Vec::new(), Vec::new());
    let (mut first, mut second) = ([0; 500], [0; 500]);
    loop {
        tokio::select! {
            read = node1.read(&mut first) => match read.unwrap() {
                0 => return (from_node1, from_node2),
                read => {
                    from_node1.extend_from_slice(&first[..read]);
                    node2.write_all(&first[..read]).await.unwrap();
                }
            },
            read = node2.read(&mut second) => match read.unwrap() {
                0 => return (from_node1, from_node2),
                read => {
                    from_node2.extend_from_slice(&second[..read]);
                    node1.write_all(&second[..read]).await.unwrap();
                }
            },
        }
    }
}

/// Records a successful hello of node 1 to node 2.
async fn record_handshake() -> (Vec<u8>, Vec<u8>) {
    let ((local, mut caller), (remote, mut callee)) = (duplex(1_000), duplex(1_000));
    let (node1, node2) = (node(1, &["a"], false), node(2, &["a"], false));
    let hello = async move {
        let (connected, result) =
            tokio::join!(node1.handshake_on(&mut caller, 2), node2.receive(&mut callee));
        connected.unwrap();
        result.unwrap();
    };
    tokio::join!(hello, eavesdrop(local, remote)).1
}

/// Sends bytes to node 2 without reading its challenge. Returns its response, and whether it accepted the
/// connection.
async fn send(bytes: &[u8]) -> (Vec<u8>, bool) {
    let node2 = node(2, &["a"], false);
    let (mut local, mut remote) = duplex(1_000);
    local.write_all(bytes).await.unwrap();
    local.shutdown().await.unwrap();
    let result = node2.receive(&mut remote).await;
    drop(remote);
    let mut response = Vec::new();
    local.read_to_end(&mut response).await.unwrap();
    assert_eq!(
        node2.cluster_membership.incarnation(1),
        None,
        "nothing is recorded about an unauthenticated caller"
    );
    (response, result.is_ok())
}

#[tokio::test]
async fn a_replayed_hello_is_rejected() {
    let (message, _) = record_handshake().await;
    for length in 0..=message.len() {
        let (response, is_accepted) = send(&message[..length]).await;
        assert!(!is_accepted, "after {length} bytes");
        // The challenge is a random number, and the last byte says that the proof is wrong.
        let expected = if length < HELLO_BYTES { 0 } else { 34 + usize::from(length == message.len()) };
        assert_eq!(response.len(), expected, "after {length} bytes");
    }
    for at in 0..message.len() {
        let mut corrupted = message.clone();
        corrupted[at] ^= 1;
        assert!(!send(&corrupted).await.1);
    }
}

#[tokio::test]
async fn a_reflected_hello_is_rejected() {
    // Node 1 calls an attacker, who calls node 1 and lets it answer its own challenge.
    let node1 = node(1, &["a"], false);
    let ((attacker, mut caller), (other, mut callee)) = (duplex(1_000), duplex(1_000));
    let (connected, result, _) = tokio::join!(
        async {
            let connected = node1.handshake_on(&mut caller, 2).await;
            drop(caller);
            connected
        },
        async {
            let result = node1.receive(&mut callee).await;
            drop(callee);
            result
        },
        eavesdrop(attacker, other)
    );
    assert!(connected.is_err() && result.is_err());
    assert_eq!(node1.cluster_membership.incarnation(2), None);
}

#[tokio::test]
async fn an_unauthenticated_callee_is_rejected() {
    let (_, response) = record_handshake().await;
    let node1 = node(1, &["a"], false);
    let (mut local, mut remote) = duplex(1_000);
    local.write_all(&response).await.unwrap();
    let error = node1.handshake_on(&mut remote, 2).await.unwrap_err();
    assert!(error.to_string().contains("did not prove"), "{error}");
    assert_eq!(node1.cluster_membership.incarnation(2), None);
}

#[tokio::test]
async fn an_authenticated_node_gets_the_rejection_reason() {
    let identity = |cluster, node| Identity { cluster, node, incarnation: 9, initial_member: true };
    for (me, to, reason) in [
        (identity([8; 16], 1), 2, "belongs to another cluster"),
        (identity(CLUSTER, 1), 3, "node 3 was dialed, but this is node 2"),
        (identity(CLUSTER, 2), 2, "another node claims id 2"),
    ] {
        let cluster_membership =
            Arc::new(ClusterMembership::new(me, Arc::new(KnownPeers::load(None).unwrap())));
        let caller = Credentials { cluster_membership, ..node(1, &["a"], false) };
        let callee = node(2, &["a"], false);
        let (mut local, mut remote) = duplex(1_000);
        let (failure, result) =
            tokio::join!(caller.handshake_on(&mut local, to), callee.receive(&mut remote));
        let failure = failure.unwrap_err().to_string();
        assert!(failure.contains(reason), "{failure}");
        assert!(result.is_err());
    }
    // A node waiting to be added has no clients of its own.
    let hello = CallerIdentity {
        cluster: CLUSTER,
        from: 5,
        to: 2,
        incarnation: 1,
        expected: 0,
        channel: 4,
        versions: (1, 1),
        has_quorum: false,
    };
    let reason = node(2, &[], false).authorize(&hello).unwrap_err().into_message();
    assert!(reason.contains("is not a member yet"), "{reason}");
}

#[tokio::test]
async fn only_a_member_with_its_known_disk_can_report_a_removal() {
    // Node 3 is being probed before it is added.
    for (id, known_incarnation, is_believed) in [(2, Some(102), true), (2, Some(77), false), (3, None, false)]
    {
        let (caller, callee) = (node(1, &["a"], false), node(id, &["a"], false));
        known_incarnation.inspect(|known| caller.cluster_membership.check(id, *known).unwrap());
        let alone = BTreeMap::from([(id, MemberRecord::default())]);
        callee.cluster_membership.record_committed(&Membership::new(vec![[id].into()], alone).unwrap());
        let (mut local, mut remote) = duplex(1_000);
        let (failure, _) = tokio::join!(caller.handshake_on(&mut local, id), callee.receive(&mut remote));
        let failure = failure.unwrap_err().to_string();
        assert_eq!(failure.contains("node 1 was removed"), is_believed, "{failure}");
        assert_eq!(caller.cluster_membership.membership_state() == MembershipState::Member, !is_believed);
    }
}

#[tokio::test]
async fn nodes_connect_if_they_have_a_cluster_version_in_common() {
    let with_range = |id, range| Credentials {
        version: Arc::new(crate::version::NodeVersion::supporting(range)),
        ..node(id, &["a"], false)
    };
    for (caller, callee, too_old) in [
        (1..=1, 1..=2, None),
        (1..=2, 1..=1, None),
        (1..=2, 2..=3, None),
        (1..=1, 2..=2, Some(1)),
        (2..=3, 1..=1, Some(2)),
    ] {
        let (caller, callee) = (with_range(1, caller), with_range(2, callee));
        let (mut local, mut remote) = duplex(1_000);
        let (result, _) = tokio::join!(caller.handshake_on(&mut local, 2), callee.receive(&mut remote));
        let expected = too_old.map(|id| {
            format!("the cluster has version 2, but node {id} supports at most 1: upgrade that node")
        });
        assert_eq!(result.err().map(|error| error.to_string()), expected);
    }
}

#[test]
fn a_node_that_waits_to_be_added_cannot_raise_the_cluster_version() {
    let identity = Identity { cluster: CLUSTER, node: 2, incarnation: 9, initial_member: false };
    let waiting = Credentials {
        version: Arc::new(crate::version::NodeVersion::supporting(2..=2)),
        cluster_membership: Arc::new(ClusterMembership::new(
            identity,
            Arc::new(KnownPeers::load(None).unwrap()),
        )),
        ..node(2, &[], false)
    };
    for (versions, is_accepted) in [((1, 2), false), ((2, 2), true)] {
        let caller =
            CallerIdentity { versions, ..CallerIdentity::new(&node(1, &[], false), 2, Channel::Append) };
        assert_eq!(waiting.authorize(&caller).is_ok(), is_accepted);
    }
}

#[tokio::test]
async fn a_node_of_another_protocol_version_is_rejected_with_both_versions() {
    for version in [PEER_PROTOCOL_VERSION - 1, PEER_PROTOCOL_VERSION + 1] {
        let (response, is_accepted) = send(&envelope(MAGIC, version, &[0; 41])).await;
        let reason =
            format!("peer protocol {version} was offered but this node uses {PEER_PROTOCOL_VERSION}");
        assert!(!is_accepted && String::from_utf8_lossy(&response).contains(&reason));
    }
}
