"""Unauthenticated clients on the peer port can neither change state nor disrupt service."""

import time
from collections.abc import Callable, Iterator

import pytest
from tests.cluster.security.floods import KINDS, WRITE, BackgroundWriter, flood, target_of
from tests.cluster.security.peer_client import (
    HIGHEST_TERM,
    PeerClient,
    Rejected,
    append,
    read_index,
    snapshot,
    vote,
)
from tests.support.command import cluster_command

from samyama.testing import Cluster
from samyama.testing.bolt import BoltConnection

pytestmark = pytest.mark.cluster

#: Long enough that a busy machine causes no election. Any leader change is then due to the attacker.
LONG_TIMEOUTS = {
    "election_timeout_ms_min": 1_500,
    "election_timeout_ms_max": 3_000,
    "heartbeat_interval_ms": 200,
}


@pytest.fixture(scope="module", params=[1, 3])
def cluster(request: pytest.FixtureRequest) -> Iterator[Cluster]:
    with Cluster(request.param, spares=1, settings={"raft": LONG_TIMEOUTS}) as cluster:
        yield cluster


@pytest.fixture(scope="module")
def writer(cluster: Cluster) -> Iterator[BackgroundWriter]:
    """Writes continue during all attacks. Afterwards every node has them all, and the leader is unchanged."""
    leader, term = cluster.leader(), cluster.leader().status().term
    writer = BackgroundWriter(leader)
    yield writer
    count = writer.stop()
    assert count > 0
    assert (cluster.leader(), leader.status().term) == (leader, term), "the leader changed"
    for status in cluster.wait_converged().values():
        assert status.nodes == count
    assert not cluster.panics()


def without_proof(peer: PeerClient, _: bytes) -> None:
    peer.hello_without_proof()


def without_secret(peer: PeerClient, _: bytes) -> None:
    peer.hello(None)


def with_wrong_secret(peer: PeerClient, _: bytes) -> None:
    peer.hello(b"guessed")


def with_secret(peer: PeerClient, secret: bytes) -> None:
    peer.hello(secret)


@pytest.mark.parametrize("hello", [without_proof, without_secret, with_wrong_secret])
def test_peers_without_the_secret_are_rejected(
    cluster: Cluster, writer: BackgroundWriter, hello: Callable[[PeerClient, bytes], None]
) -> None:
    before = writer.count
    for node in cluster:
        # Pose as an unknown node, as the next node to be added, and as a member.
        for id in (99, len(cluster.nodes) + 1, node.id % 3 + 1):
            with PeerClient(target_of(node), id) as peer:
                with pytest.raises(Rejected):
                    hello(peer, b"")
                assert peer.reported_incarnation == 0, "the node leaked information"
                with pytest.raises((Rejected, OSError)):
                    peer.request(vote(HIGHEST_TERM, id))
    while writer.count == before:
        time.sleep(0.001)


def test_a_non_member_with_the_secret_has_no_effect(
    cluster: Cluster, writer: BackgroundWriter
) -> None:
    secret = cluster.secret_file.read_bytes().strip()
    before = writer.count
    for node in cluster:
        requests = [
            vote(HIGHEST_TERM, 99),
            vote(HIGHEST_TERM, 99, is_pre_vote=True),
            vote(HIGHEST_TERM, 1),
            append(HIGHEST_TERM, 99),
            snapshot(HIGHEST_TERM, 99),
            read_index(),
        ]
        if len(cluster.nodes) == 1:
            # A single node knows that it is the only member.
            requests += [vote(9, 99), append(9, 99), snapshot(9, 99)]
        with PeerClient(target_of(node), 99) as peer:
            peer.hello(secret)
            for request in requests:
                assert peer.request(request)[0] == 0, "not rejected"
    while writer.count == before:
        time.sleep(0.001)


@pytest.mark.parametrize("kind", KINDS)
def test_writes_continue_during_a_flood(
    cluster: Cluster, writer: BackgroundWriter, kind: str
) -> None:
    """``python -m tests.cluster.security.floods`` measures what it costs."""
    before = writer.count
    assert flood(cluster, kind, 1.5) > 0
    assert writer.count > before


def test_an_id_used_by_an_attacker_remains_available(
    cluster: Cluster, writer: BackgroundWriter
) -> None:
    id, secret = cluster.spares[0].id, cluster.secret_file.read_bytes().strip()
    for node in cluster:
        with PeerClient(target_of(node), id) as peer:
            peer.hello(secret, incarnation=666)
    assert cluster.join().id == id
    assert writer.count > 0


@pytest.mark.parametrize("size", [1, 3])
def test_one_packet_does_not_break_a_cluster_without_a_secret(size: int) -> None:
    """A vote with the highest term once exhausted the terms, so no leader could be elected."""
    open_to_all = {"secret_file": "", "allow_unauthenticated_peers": True}
    with Cluster(size, settings={"cluster": open_to_all}) as cluster:
        leader = cluster.leader()
        for node in cluster:
            with PeerClient(target_of(node), 99) as peer:
                peer.hello(None)
                assert peer.request(vote(HIGHEST_TERM, 99))[0] == 0
            member = next((other for other in cluster if other is not node), None)
            if member is None:
                continue
            # The attacker obtains a member's incarnation, and then impersonates it.
            with PeerClient(target_of(member), 99) as peer:
                peer.hello(None)
            with PeerClient(target_of(node), member.id) as impostor:
                impostor.hello(None, peer.reported_incarnation)
                assert impostor.request(vote(HIGHEST_TERM, member.id))[0] == 0
        assert cluster.leader().status().term < 100
        with BoltConnection(leader.bolt, timeout_s=10) as connection:
            connection.run(WRITE)
        assert not cluster.panics()


def test_a_node_without_configured_peers_opens_no_peer_port() -> None:
    with Cluster(1, spares=1, settings={"cluster": {"secret_file": ""}}) as cluster:
        single = cluster.nodes[0]
        with pytest.raises(ConnectionRefusedError):
            target_of(single).connect()
        rejected = cluster_command("add", cluster.start_spare().http, single.http)
        assert rejected.returncode == 4
        assert "restart it with a cluster.secret_file" in rejected.stderr
