//! Tests of TLS between nodes: negotiation and man-in-the-middle attacks.
#![allow(clippy::unwrap_used)]

use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::PermissionsExt;

use samyama_base::watch;
use samyama_tls::{Certificates, Files, Issued, make_ca, make_certificate};
use tempfile::TempDir;
use tokio::io::{AsyncReadExt, copy_bidirectional};
use tokio::net::TcpListener;
use tokio::runtime::Handle;

use super::Channel;
use super::handshake::{Credentials, write_flushed};
use super::handshake_tests::node;
use super::listen::authenticate;
use super::stream::{self, PeerStream};
use crate::MemberId;
use crate::config::tls::PeerTls;

/// Returns a TLS configuration with a certificate from this CA, which trusts only that CA.
fn tls(ca: &Issued, is_optional: bool) -> PeerTls {
    let directory = TempDir::new().unwrap();
    let write = |name: &str, text: &str| {
        let path = directory.path().join(name);
        fs::write(&path, text).unwrap();
        fs::set_permissions(&path, Permissions::from_mode(0o600)).unwrap();
        path
    };
    let issued = make_certificate(ca, "a node", &["node.example.org".into()], 1).unwrap();
    let certificates = Certificates::load(Files {
        certificate: write("certificate", &issued.certificate),
        key: write("key", &issued.key),
        ca_file: Some(write("ca", &ca.certificate)),
    });
    let configurations = watch::Sender::new(certificates.unwrap().peer_tls().unwrap());
    PeerTls::new(is_optional, configurations.subscribe(), Handle::current())
}

fn member(id: MemberId, tls: Option<PeerTls>) -> Credentials {
    Credentials { tls, ..node(id, &["a secret"], false) }
}

/// Accepts connections until one completes the handshake, and returns that one.
async fn serve(listener: TcpListener, callee: Credentials) -> PeerStream {
    loop {
        let (stream, _) = listener.accept().await.unwrap();
        if let Ok((stream, from, Channel::Append)) = authenticate(stream, &callee).await {
            assert_eq!(from, 1);
            return stream;
        }
    }
}

/// Lets node 1 call node 2. Returns both ends of the connection.
async fn call(caller: Option<PeerTls>, callee: Option<PeerTls>) -> io::Result<(PeerStream, PeerStream)> {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let serving = tokio::spawn(serve(listener, member(2, callee)));
    match member(1, caller).connect(&address, 2, Channel::Append).await {
        Ok(stream) => Ok((stream, serving.await.unwrap())),
        Err(error) => {
            serving.abort();
            Err(error)
        }
    }
}

#[tokio::test]
async fn tls_is_used_if_both_nodes_support_it_and_enforced_if_required() {
    let ca = make_ca("the cluster", 1).unwrap();
    let (off, optional, required) = (None, Some(tls(&ca, true)), Some(tls(&ca, false)));
    for (caller, callee, is_encrypted) in [
        (&off, &off, Some(false)),
        (&off, &optional, Some(false)),
        (&off, &required, None),
        (&optional, &off, Some(false)),
        (&optional, &optional, Some(true)),
        (&optional, &required, Some(true)),
        (&required, &off, None),
        (&required, &optional, Some(true)),
        (&required, &required, Some(true)),
    ] {
        let connected = call(caller.clone(), callee.clone()).await;
        let found = connected.as_ref().ok().map(|(client, server)| {
            let is_encrypted = matches!(client, PeerStream::Tls(_));
            assert_eq!(is_encrypted, matches!(server, PeerStream::Tls(_)));
            is_encrypted
        });
        assert_eq!(found, is_encrypted, "{caller:?} calls {callee:?}: {connected:?}");
    }
    let failure = call(off, required).await.unwrap_err();
    assert!(failure.to_string().contains("requires TLS"), "{failure}");
}

#[tokio::test]
async fn a_node_with_a_certificate_from_another_ca_is_rejected_from_both_sides() {
    let (ours, other) = (make_ca("ours", 1).unwrap(), make_ca("other", 1).unwrap());
    for (caller, callee) in [(&ours, &other), (&other, &ours)] {
        let failure = call(Some(tls(caller, false)), Some(tls(callee, false))).await.unwrap_err();
        assert_eq!(failure.kind(), io::ErrorKind::PermissionDenied);
        assert!(failure.to_string().contains("TLS negotiation"), "{failure}");
    }
    // While TLS is optional, a wrong certificate does not prevent the connection.
    let (client, _far) = call(Some(tls(&ours, true)), Some(tls(&other, true))).await.unwrap();
    assert!(matches!(client, PeerStream::Plain(_)));
}

#[tokio::test]
async fn large_messages_flow_in_both_directions_concurrently() {
    let ca = make_ca("the cluster", 1).unwrap();
    let (client, server) = call(Some(tls(&ca, false)), Some(tls(&ca, false))).await.unwrap();
    let exchange = |stream: PeerStream| async move {
        let (mut read, mut write) = stream::split(stream.move_to_current_runtime().unwrap());
        let sent = vec![7; 3 << 20];
        let mut received = vec![0; sent.len()];
        let (message, result) =
            tokio::join!(write_flushed(&mut write, &sent), read.read_exact(&mut received));
        message.unwrap();
        result.unwrap();
        assert!(received == sent);
        (read, write)
    };
    drop(tokio::join!(exchange(client), exchange(server)));
}

/// An attacker with a valid certificate, but without the secret, relays traffic between two nodes.
#[tokio::test]
async fn a_man_in_the_middle_with_a_valid_certificate_is_rejected() {
    let ca = make_ca("the cluster", 1).unwrap();
    let (client, server) =
        (TcpListener::bind("127.0.0.1:0").await.unwrap(), TcpListener::bind("127.0.0.1:0").await.unwrap());
    let (address, target) =
        (client.local_addr().unwrap().to_string(), server.local_addr().unwrap().to_string());
    let stolen = tls(&ca, false);
    let attacking = tokio::spawn(async move {
        let (stream, _) = client.accept().await.unwrap();
        let mut caller = stream::accept(stream, Some(&stolen)).await.unwrap();
        let mut callee = stream::connect_with_tls(&target, &stolen).await.unwrap();
        copy_bidirectional(&mut caller, &mut callee).await.map(|(message, _)| message)
    });
    let callee = member(2, Some(tls(&ca, false)));
    let serving = tokio::spawn(async move {
        let (stream, _) = server.accept().await.unwrap();
        authenticate(stream, &callee).await.map(drop).unwrap_err()
    });
    let failure = member(1, Some(tls(&ca, false))).connect(&address, 2, Channel::Append).await.unwrap_err();
    assert!(failure.to_string().contains("does not know this node's secret"), "{failure}");
    assert!(serving.await.unwrap().to_string().contains("invalid proof of the cluster secret"));
    // Both hellos went through the attacker, who could read them.
    let relayed = attacking.await.unwrap();
    assert!(relayed.is_err() || relayed.unwrap() > 0);
}
