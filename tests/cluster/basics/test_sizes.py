"""The same tests on 1, 3, 5 and 7 nodes: write anywhere, read everywhere, lose a minority, and recover."""

from collections.abc import Iterator

import pytest
from tests.cluster.basics.numbers import Numbers

from samyama.testing import Cluster, Node, classify_error, wait_until
from samyama.testing.bolt import BoltConnection, BoltFailure, ConnectionLost

pytestmark = pytest.mark.cluster

SIZES = (1, 3, *(pytest.param(size, marks=pytest.mark.long) for size in (5, 7)))
#: Detect quorum loss quickly.
SETTINGS = {"reads": {"timeout_ms": 1_000}}


class Workload(Numbers):
    """A cluster whose writes are retried until they succeed."""

    def write(self, node: Node) -> None:
        """Write a number through one node, retrying until acknowledged and recording unknown outcomes."""

        def attempt() -> bool:
            number = next(self.numbers)
            try:
                with BoltConnection(node.bolt) as connection:
                    connection.run("CREATE (:N {i: $i})", {"i": number})
            except (BoltFailure, ConnectionLost) as error:
                if classify_error(error)[0] == "unknown":
                    self.unknown.add(number)
                return False
            self.acknowledged.add(number)
            return True

        wait_until(f"node {node.id} to accept a write", attempt, 20.0)


@pytest.fixture(scope="module", params=SIZES, ids="{}-nodes".format)
def shared(request: pytest.FixtureRequest) -> Iterator[Workload]:
    with Cluster(request.param, settings=SETTINGS) as cluster:
        yield Workload(cluster)


@pytest.fixture
def workload(shared: Workload) -> Iterator[Workload]:
    """A healthy cluster, restored after each test."""
    yield shared
    shared.cluster.start()
    shared.cluster.wait_converged()
    shared.check(shared.cluster.nodes)
    assert not shared.cluster.panics()


def minority(cluster: Cluster) -> list[Node]:
    """Return the largest minority, starting with the leader."""
    leader = cluster.leader()
    others = [node for node in cluster if node is not leader]
    return [leader, *others][: (len(cluster.nodes) - 1) // 2]


def test_every_node_accepts_writes_and_serves_reads(workload: Workload) -> None:
    statuses = workload.cluster.statuses()
    assert len(statuses) == len(workload.cluster.nodes)
    assert {len(status.members) for status in statuses.values()} == {len(workload.cluster.nodes)}
    for node in workload.cluster:
        workload.write(node)
        workload.check(workload.cluster.nodes)


def test_the_loss_of_a_minority_is_survived(workload: Workload) -> None:
    lost = minority(workload.cluster)
    for node in lost:
        node.kill()
    others = [node for node in workload.cluster if node.alive]
    for node in others:
        workload.write(node)
    workload.check(others)


def test_quorum_loss_stops_writes_but_not_stale_reads(workload: Workload) -> None:
    if len(workload.cluster.nodes) == 1:
        pytest.skip("one node has no minority")
    workload.write(workload.cluster.leader())
    workload.cluster.wait_converged()
    survivors = len(workload.cluster.nodes) // 2
    for node in workload.cluster.nodes[survivors:]:
        node.kill()
    for node in workload.cluster.nodes[:survivors]:
        number = next(workload.numbers)
        with BoltConnection(node.bolt, timeout_s=3.0) as connection:
            # A timeout also counts as unacknowledged. Another test covers the response time.
            with pytest.raises((BoltFailure, ConnectionLost)) as caught:
                connection.run("CREATE (:N {i: $i})", {"i": number}, tx_timeout=1_500)
            if classify_error(caught.value)[0] == "unknown":
                workload.unknown.add(number)
        with BoltConnection(node.bolt, timeout_s=30.0) as connection:
            with pytest.raises(BoltFailure, match=r"Neo\.TransientError"):
                connection.run("MATCH (n:N) RETURN count(n)", mode="r")
            stale = {"samyama.read": "stale"}
            count = connection.run("MATCH (n:N) RETURN count(n)", mode="r", tx_metadata=stale).value
            assert count >= len(workload.acknowledged)


def test_killing_all_nodes_loses_nothing(workload: Workload) -> None:
    workload.write(workload.cluster.leader())
    for node in workload.cluster:
        node.kill()
    workload.cluster.start()
    workload.check(workload.cluster.nodes)


def test_a_rolling_restart_loses_nothing(workload: Workload) -> None:
    for node in workload.cluster:
        assert node.stop() == 0, f"node {node.id} did not stop gracefully"
        others = [member for member in workload.cluster if member.alive]
        if others:
            workload.write(others[0])
        node.start()
        node.wait_ready()
    workload.cluster.wait_converged()
