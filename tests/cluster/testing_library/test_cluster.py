"""Tests of ``samyama.testing``: process cleanup and fault injection."""

import os
import random
import subprocess
import sys
from pathlib import Path

import pytest
from tests.cluster.steady import STEADY

from samyama.testing import Cluster, wait_until
from samyama.testing.bolt import BoltConnection
from samyama.testing.faults import (
    FAULT_FACTORIES,
    Bridge,
    Halves,
    IneffectiveFault,
    Isolate,
    Kill,
    Lossy,
    Nemesis,
    Ring,
    pick_follower,
    pick_leader,
)

pytestmark = pytest.mark.cluster

CRASH = """
import os, signal
from samyama.testing import Cluster
with Cluster(1) as cluster:
    print(cluster.nodes[0].pid, cluster.directory, flush=True)
    os.kill(os.getpid(), signal.SIGKILL)
"""


def test_nodes_exit_when_their_parent_is_killed() -> None:
    environment = {**os.environ, "PYTHONPATH": os.pathsep.join(sys.path)}
    result = subprocess.run(
        [sys.executable, "-c", CRASH], capture_output=True, text=True, env=environment, check=False
    )
    pid, directory = result.stdout.split()
    try:
        wait_until("the node to exit", lambda: not Path(f"/proc/{pid}").exists(), 10.0)
    finally:
        subprocess.run(["rm", "-rf", directory], check=True)


def test_an_ineffective_fault_raises() -> None:
    class Idle(Isolate):
        """Cuts an idle link, which leads to a spare node that is not running."""

        name = "an ineffective cut"

        def _choose(self, cluster: Cluster, _: random.Random) -> list[tuple[int, int]]:
            return [(cluster.spares[0].id, cluster.leader().id)]

    with Cluster(3, spares=1, links=True) as cluster:
        cluster.wait_converged()
        with pytest.raises(IneffectiveFault, match="no observable effect"):
            Nemesis(cluster, 0).inject(Idle(), 0.0)


def test_every_fault_can_be_injected_healed_and_verified() -> None:
    with Cluster(5, links=True) as cluster:
        nemesis = Nemesis(cluster, 0)
        factories = [factory for category in FAULT_FACTORIES.values() for factory in category]
        for factory in factories:
            fault = factory()
            cluster.wait_converged()  # let connections recover from the previous fault
            # With little traffic, a 2 % loss takes a while to drop anything.
            nemesis.inject(fault, 2.0 if isinstance(fault, Lossy) else 0.5)
        nemesis.settle()
        assert len(nemesis.history) == len(factories)
        assert all(record.evidence for record in nemesis.history)


def test_consecutive_seeds_cover_every_kind_of_fault() -> None:
    with Cluster(3, links=True) as cluster:
        names = {
            fault.name
            for seed in range(20)
            for fault in Nemesis(cluster, seed).draw(list(FAULT_FACTORIES), 2)
        }
        all_names = {
            factory().name for category in FAULT_FACTORIES.values() for factory in category
        }
        assert names == all_names - {Ring.name}
        same = [[f.name for f in Nemesis(cluster, 7).draw(["kills"], 3)] for _ in range(2)]
        assert same[0] == same[1]


@pytest.mark.parametrize("fault", [Halves(), Bridge(), Ring()], ids=lambda fault: fault.name)
def test_partitions_of_five_nodes_preserve_a_quorum(fault: Halves | Bridge | Ring) -> None:
    with Cluster(5, spares=1, links=True, settings=STEADY) as cluster:
        cut = set(fault._choose(cluster, random.Random(3)))
        ids = {node.id for node in cluster}
        seen = {id: {other for other in ids if (id, other) not in cut} for id in ids}
        assert any(len(others) >= cluster.quorum_size() for others in seen.values())
        assert cut, "at least one link is cut"
        assert all((b, a) in cut for a, b in cut), "both ways"


def test_two_clusters_share_no_port() -> None:
    clusters = [Cluster(7) for _ in range(4)]
    try:
        ports = [
            address for cluster in clusters for n in cluster for address in (n.bolt, n.peer, n.http)
        ]
        assert len(set(ports)) == len(ports) == 4 * 7 * 3
    finally:
        for cluster in clusters:
            cluster.close()


def test_node_selectors() -> None:
    with Cluster(3) as cluster:
        leader = cluster.leader()
        assert pick_leader(cluster, random.Random(0)) == [leader]
        assert leader not in pick_follower(cluster, random.Random(0))
        kill = Kill(pick_leader)
        kill.begin(cluster, random.Random(0))
        assert not leader.alive
        assert kill.evidence() == "", "the node has not restarted yet"
        kill.end()
        leader.wait_ready()
        assert "SIGKILL" in kill.evidence()


def test_the_raw_client_reports_whether_a_request_was_in_flight() -> None:
    from samyama.testing.bolt import ConnectionLost

    with Cluster(1) as cluster:
        node = cluster.nodes[0]
        idle, connection = BoltConnection(node.bolt), BoltConnection(node.bolt)
        node.kill()
        with pytest.raises(ConnectionLost) as lost:
            idle.receive()
        assert not lost.value.in_flight
        with pytest.raises(ConnectionLost) as lost:
            connection.run("CREATE (:A)")
        assert lost.value.in_flight, "it was sent, as far as the client can tell"
        with pytest.raises(ConnectionLost) as caught:
            BoltConnection(node.bolt)
        assert not caught.value.in_flight
