"""Peer TLS: unauthenticated hosts can neither eavesdrop nor participate."""

import ssl
from contextlib import ExitStack
from pathlib import Path

import pytest
from tests.cluster.security.certificates import CertificateFiles
from tests.cluster.security.floods import BackgroundWriter, flood, target_of
from tests.cluster.security.peer_client import PeerClient, Rejected
from tests.cluster.steady import STEADY
from tests.cluster.versions.clients import Client

from samyama.testing import Cluster, Node, wait_until
from samyama.testing.bolt import BoltConnection
from samyama.testing.bolt.connection import DISCARD, RUN

pytestmark = pytest.mark.cluster

#: Appears in a statement that a follower forwards, in the log, and in snapshots.
MARKER = "unmistakable"
#: The nodes build snapshots early, and a node that joins then gets one.
SNAPSHOTS = {"snapshot_log_entries": 20, "snapshot_log_percent": 0}


@pytest.fixture
def files(tmp_path: Path) -> CertificateFiles:
    return CertificateFiles(tmp_path)


def write(node: Node, count: int = 1) -> None:
    with BoltConnection(node.bolt, timeout_s=20) as connection:
        for _ in range(count):
            connection.run(f"CREATE (:Written {{text: '{MARKER}'}})")


@pytest.mark.parametrize(("peers", "is_readable"), [("off", True), ("required", False)])
def test_peer_traffic_is_encrypted(files: CertificateFiles, peers: str, is_readable: bool) -> None:
    settings = {**files.settings("off", peers), "raft": SNAPSHOTS}
    with Cluster(3, spares=1, links=True, settings=settings) as cluster:
        captured: list[bytes] = []
        cluster.links.listener = captured.append
        write(cluster.followers()[0], 50)
        cluster.join()
        leader = cluster.leader()
        leader.kill()
        write(cluster.wait_for_leader(other_than=leader.id))
        assert {status.nodes for status in cluster.wait_converged().values()} == {51}
        assert sum(map(len, captured)) > 50 * len(MARKER)
        assert any(MARKER.encode() in chunk for chunk in captured) == is_readable
        assert not cluster.panics()


def attacker_context(certificate: CertificateFiles | None) -> ssl.SSLContext:
    """Return an attacker's TLS context, which does not verify the server."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    if certificate is not None:
        context.load_cert_chain(certificate.certificate, certificate.key)
    return context


def test_a_peer_without_a_valid_certificate_is_rejected_even_with_the_secret(
    files: CertificateFiles, tmp_path: Path
) -> None:
    (tmp_path / "other").mkdir()
    others = CertificateFiles(tmp_path / "other")
    with Cluster(3, settings=files.settings("off", "required")) as cluster:
        secret = cluster.secret_file.read_bytes().strip()
        for node in cluster:
            target = target_of(node)
            for hello in (PeerClient.hello, lambda peer, _: peer.hello_without_proof()):
                with PeerClient(target, 99) as peer:
                    with pytest.raises(Rejected):
                        hello(peer, secret)
                    assert peer.reported_incarnation == 0
            for certificate in (others, None):
                with PeerClient(target, 99) as peer:
                    peer.socket = attacker_context(certificate).wrap_socket(peer.socket)
                    with pytest.raises((Rejected, OSError)):
                        peer.hello(secret)
                    assert peer.reported_incarnation == 0
        # With a cluster certificate, the same attempt gets further.
        with PeerClient(target_of(cluster.nodes[0]), 99) as peer:
            peer.socket = attacker_context(files).wrap_socket(peer.socket)
            with pytest.raises(Rejected, match="no valid proof"):
                peer.hello(b"guessed")
        write(cluster.nodes[0])


def test_writes_continue_during_a_handshake_flood(files: CertificateFiles) -> None:
    with Cluster(3, settings={**files.settings("off", "required"), **STEADY}) as cluster:
        leader = cluster.leader()
        writer, term = BackgroundWriter(leader), leader.status().term
        assert flood(cluster, "handshakes", 3.0) > 0
        before = writer.count
        wait_until("another write", lambda: writer.count > before)
        assert writer.stop() > 0
        assert (cluster.leader(), leader.status().term) == (leader, term)


def test_a_burst_of_writes_is_forwarded(files: CertificateFiles) -> None:
    with (
        Cluster(3, settings={**files.settings("off", "required"), **STEADY}) as cluster,
        ExitStack() as stack,
    ):
        follower = cluster.followers()[0]
        clients = [stack.enter_context(BoltConnection(follower.bolt)) for _ in range(300)]
        for client in clients:
            client.send((RUN, "CREATE ()", {}, {}), (DISCARD, {"n": -1}))
        for client in 2 * clients:
            client.summary()
        assert {status.nodes for status in cluster.wait_converged().values()} == {len(clients)}


def restart_each(cluster: Cluster, settings: dict[str, dict[str, str]]) -> None:
    cluster.settings = settings
    for node in cluster:
        cluster.write_config(node)
        node.restart()


@pytest.mark.long
def test_tls_is_switched_on_node_by_node_while_clients_write(files: CertificateFiles) -> None:
    with Cluster(3) as cluster, cluster.driver(max_transaction_retry_time=30) as driver:
        clients = [Client(number, driver) for number in range(4)]
        for client in clients:
            client.start()
        restart_each(cluster, files.settings("off", "optional"))
        assert "is not encrypted" in cluster.nodes[0].log_text(), "it was the first one with TLS"
        restart_each(cluster, files.settings("off", "required"))
        for client in clients:
            client.stop_requested = True
        for client in clients:
            client.join()
        assert [failure for client in clients for failure in client.failures] == []
        count = sum(client.acknowledged for client in clients)
        assert count > 0
        assert {status.nodes for status in cluster.wait_converged().values()} == {count}
        with PeerClient(target_of(cluster.nodes[0]), 99) as peer, pytest.raises(Rejected):
            peer.hello(cluster.secret_file.read_bytes().strip())


def certificate_of(node: Node) -> str:
    host, port = node.peer.split(":")
    return ssl.get_server_certificate((host, int(port)))


def test_certificate_and_ca_are_rotated_without_a_restart(
    files: CertificateFiles, tmp_path: Path
) -> None:
    with Cluster(3, links=True, settings=files.settings("off", "required")) as cluster:
        (tmp_path / "new").mkdir()
        new = CertificateFiles(tmp_path / "new")
        old_ca, before = files.ca.read_bytes(), certificate_of(cluster.nodes[0])

        def replace(path: Path, text: bytes) -> None:
            """Replace a file, wait until all nodes use it, and let them connect again."""
            loaded = [node.log_text().count("the new certificate is used") for node in cluster]
            files.write(path, text)
            wait_until(
                "all nodes to use the new files",
                lambda: all(
                    node.log_text().count("the new certificate is used") > count
                    for node, count in zip(cluster, loaded, strict=True)
                ),
            )
            for first, other in ((1, 2), (1, 3), (2, 3)):
                cluster.links.reset(first, other)
            for node in cluster:
                write(node)

        replace(files.ca, old_ca + new.ca.read_bytes())
        files.write(files.key, new.key.read_bytes())
        replace(files.certificate, new.certificate.read_bytes())
        replace(files.ca, new.ca.read_bytes())
        assert certificate_of(cluster.nodes[0]) != before
        assert {status.nodes for status in cluster.wait_converged().values()} == {9}
