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
use super::hello::{Credentials, write_flushed};
use super::hello_tests::node;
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
        ca_file: Some(write("authority", &ca.certificate)),
    });
    let configurations = watch::Sender::new(certificates.unwrap().peer_tls().unwrap());
    PeerTls::new(is_optional, configurations.subscribe(), Handle::current())
}

fn member(id: MemberId, tls: Option<PeerTls>) -> Credentials {
    Credentials { tls, ..node(id, &["a secret"], false) }
}

/// Accepts connections until one completes the handshake, and returns that one.
async fn serve(listener: TcpListener, called: Credentials) -> PeerStream {
    loop {
        let (stream, _) = listener.accept().await.unwrap();
        if let Ok((stream, from, Channel::Append)) = authenticate(stream, &called).await {
            assert_eq!(from, 1);
            return stream;
        }
    }
}

/// Lets node 1 call node 2. Returns both ends of the connection.
async fn call(caller: Option<PeerTls>, called: Option<PeerTls>) -> io::Result<(PeerStream, PeerStream)> {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let serving = tokio::spawn(serve(listener, member(2, called)));
    match member(1, caller).connect(&address, 2, Channel::Append).await {
        Ok(stream) => Ok((stream, serving.await.unwrap())),
        Err(error) => {
            serving.abort();
            Err(error)
        }
    }
}

#[tokio::test]
async fn nodes_use_tls_if_both_can_and_never_leave_it_out_where_it_is_required() {
    let ca = make_ca("the cluster", 1).unwrap();
    let (off, optional, required) = (None, Some(tls(&ca, true)), Some(tls(&ca, false)));
    for (caller, called, is_encrypted) in [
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
        let connected = call(caller.clone(), called.clone()).await;
        let found = connected.as_ref().ok().map(|(near, far)| {
            let is_encrypted = matches!(near, PeerStream::Tls(_));
            assert_eq!(is_encrypted, matches!(far, PeerStream::Tls(_)));
            is_encrypted
        });
        assert_eq!(found, is_encrypted, "{caller:?} calls {called:?}: {connected:?}");
    }
    let failure = call(off, required).await.unwrap_err();
    assert!(failure.to_string().contains("requires TLS"), "{failure}");
}

#[tokio::test]
async fn a_node_with_a_certificate_from_another_ca_is_rejected_from_both_sides() {
    let (ours, other) = (make_ca("ours", 1).unwrap(), make_ca("other", 1).unwrap());
    for (caller, called) in [(&ours, &other), (&other, &ours)] {
        let failure = call(Some(tls(caller, false)), Some(tls(called, false))).await.unwrap_err();
        assert_eq!(failure.kind(), io::ErrorKind::PermissionDenied);
        assert!(failure.to_string().contains("TLS negotiation"), "{failure}");
    }
    // While TLS is optional, a wrong certificate does not prevent the connection.
    let (near, _far) = call(Some(tls(&ours, true)), Some(tls(&other, true))).await.unwrap();
    assert!(matches!(near, PeerStream::Plain(_)));
}

#[tokio::test]
async fn large_messages_arrive_in_both_directions_at_once() {
    let ca = make_ca("the cluster", 1).unwrap();
    let (near, far) = call(Some(tls(&ca, false)), Some(tls(&ca, false))).await.unwrap();
    let exchange = |stream: PeerStream| async move {
        let (mut read, mut write) = stream::split(stream.move_here().unwrap());
        let sent = vec![7; 3 << 20];
        let mut received = vec![0; sent.len()];
        let (message, heard) = tokio::join!(write_flushed(&mut write, &sent), read.read_exact(&mut received));
        message.unwrap();
        heard.unwrap();
        assert!(received == sent);
        (read, write)
    };
    drop(tokio::join!(exchange(near), exchange(far)));
}

/// An attacker with a valid certificate, but without the secret, relays traffic between two nodes.
#[tokio::test]
async fn a_certificate_is_not_enough_to_sit_between_two_nodes() {
    let ca = make_ca("the cluster", 1).unwrap();
    let (near, far) =
        (TcpListener::bind("127.0.0.1:0").await.unwrap(), TcpListener::bind("127.0.0.1:0").await.unwrap());
    let (address, target) = (near.local_addr().unwrap().to_string(), far.local_addr().unwrap().to_string());
    let stolen = tls(&ca, false);
    let attacking = tokio::spawn(async move {
        let (stream, _) = near.accept().await.unwrap();
        let mut caller = stream::accept(stream, Some(&stolen)).await.unwrap();
        let mut called = stream::connect_with_tls(&target, &stolen).await.unwrap();
        copy_bidirectional(&mut caller, &mut called).await.map(|(message, _)| message)
    });
    let called = member(2, Some(tls(&ca, false)));
    let serving = tokio::spawn(async move {
        let (stream, _) = far.accept().await.unwrap();
        authenticate(stream, &called).await.map(drop).unwrap_err()
    });
    let failure = member(1, Some(tls(&ca, false))).connect(&address, 2, Channel::Append).await.unwrap_err();
    assert!(failure.to_string().contains("does not know this node's secret"), "{failure}");
    assert!(serving.await.unwrap().to_string().contains("invalid proof of the cluster secret"));
    // Both hellos went through the attacker, who could read them.
    let passed_on = attacking.await.unwrap();
    assert!(passed_on.is_err() || passed_on.unwrap() > 0);
}
