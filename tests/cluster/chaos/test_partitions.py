"""Availability and convergence under partitions, one-way links, slow links and hung processes."""

import contextlib
import random
import time
from collections.abc import Iterator
from typing import Any

import msgspec
import pytest
from tests.cluster.chaos.partitions import READ_TIMEOUT_MS, campaign, compare, writers_of
from tests.cluster.chaos.writers import Write

from samyama.testing import Cluster, Node, wait_until
from samyama.testing.bolt import BoltConnection, BoltFailure, ConnectionLost
from samyama.testing.faults import Bridge, CutOneWay, Fault, Ring, Slow, pick_leader

pytestmark = pytest.mark.cluster

SETTINGS = {"reads": {"timeout_ms": READ_TIMEOUT_MS}}


def test_a_minority_acknowledges_nothing_and_the_majority_continues() -> None:
    report = campaign(count=2, log=lambda _: None)
    assert all(partition.minority_acknowledged == 0 for partition in report.partitions)
    assert all(
        partition.read_code.startswith("Neo.TransientError") for partition in report.partitions
    )
    # Loose sanity bounds, not measurements.
    assert all(partition.gap_ms < 10_000 for partition in report.partitions)
    assert all(
        partition.read_rejected_ms < READ_TIMEOUT_MS + 5_000 for partition in report.partitions
    )


@contextlib.contextmanager
def during_fault(cluster: Cluster, fault: Fault, seed: int = 0) -> Iterator[None]:
    """Run a check during a fault, then heal the fault and verify that it took effect."""
    fault.begin(cluster, random.Random(seed))
    try:
        yield
    finally:
        fault.end()
    assert fault.evidence(), f"{fault.name} did not happen"


def acknowledged_writes(writes: list[Write], from_ns: int, to_ns: int) -> list[Write]:
    """Return the writes that were sent and acknowledged within the interval."""
    return [
        write
        for write in writes
        if write.outcome == "acknowledged"
        and from_ns < write.called_ns
        and write.returned_ns < to_ns
    ]


def check_writes(cluster: Cluster, writes: list[Write]) -> None:
    cluster.wait_converged()
    report = compare(cluster, writes)
    assert report.passed, report
    assert not cluster.panics()


@pytest.mark.parametrize(
    ("nodes", "fault"),
    [
        (3, CutOneWay("out", pick_leader)),
        (3, CutOneWay("in", pick_leader)),
        pytest.param(3, Bridge(), marks=pytest.mark.long),
        pytest.param(5, Bridge(), marks=pytest.mark.long),
        pytest.param(5, Ring(), marks=pytest.mark.long),
        pytest.param(5, CutOneWay("in", pick_leader), marks=pytest.mark.long),
    ],
    ids=lambda value: str(value) if isinstance(value, int) else value.name.replace(" ", "-"),
)
def test_writes_continue_while_a_majority_is_connected(nodes: int, fault: Fault) -> None:
    with Cluster(nodes, links=True, settings=SETTINGS) as cluster:
        with writers_of({"all": cluster.nodes}, count=nodes) as writers:
            writers.wait_for("acknowledged", more=200)
            with during_fault(cluster, fault):
                # More than the writes in flight, so there is a leader whose entries reach a quorum.
                writers.wait_for("acknowledged", more=300)
            writers.wait_for("acknowledged", more=200)
            writes = msgspec.convert(writers.stop()["writes"], list[Write])
        check_writes(cluster, writes)


@pytest.mark.long
def test_two_of_five_reject_and_three_serve() -> None:
    with Cluster(5, links=True, settings=SETTINGS) as cluster:
        leader = cluster.leader()
        small = [leader, next(node for node in cluster if node is not leader)]
        large = [node for node in cluster if node not in small]
        with writers_of({"small": small, "large": large}) as writers:
            writers.wait_for("acknowledged", more=200)
            cluster.partition([node.id for node in small], [node.id for node in large])
            partition_ns = time.monotonic_ns()
            assert cluster.wait_for_leader(other_than=leader.id) in large
            writers.wait_for("acknowledged", more=300)
            heal_ns = time.monotonic_ns()
            cluster.heal()
            writers.wait_for("acknowledged", more=200)
            writes = msgspec.convert(writers.stop()["writes"], list[Write])
        assert {write.group for write in acknowledged_writes(writes, partition_ns, heal_ns)} == {
            "large"
        }
        check_writes(cluster, writes)


def test_without_a_quorum_no_write_is_acknowledged_and_all_nodes_recover() -> None:
    with Cluster(3, links=True, settings=SETTINGS) as cluster:
        with writers_of({"all": cluster.nodes}) as writers:
            writers.wait_for("acknowledged", more=200)
            cluster.partition([1], [2], [3])
            partition_ns = time.monotonic_ns()
            for node in cluster:
                assert rejects_reads(node), f"isolated node {node.id} served a linearizable read"
            heal_ns = time.monotonic_ns()
            cluster.heal()
            writers.wait_for("acknowledged", more=300)
            writes = msgspec.convert(writers.stop()["writes"], list[Write])
        assert acknowledged_writes(writes, partition_ns, heal_ns) == []
        check_writes(cluster, writes)


def test_an_isolated_leader_responds_to_every_write_in_bounded_time() -> None:
    with Cluster(3, links=True) as cluster:
        leader = cluster.leader()
        with contextlib.ExitStack() as stack:
            clients = [
                stack.enter_context(BoltConnection(leader.bolt, timeout_s=20.0)) for _ in range(3)
            ]
            clients[0].run("CREATE (:W {serial: 1})")
            cluster.isolate(leader.id)
            # The first is proposed while the lease still holds, the others wait behind it.
            for client in clients:
                client.send((0x10, "CREATE (:Alone)", {}, {"tx_timeout": 1_500}), (0x3F, {"n": -1}))
            codes = [failure_of(client) for client in clients]
        assert all(code.startswith("Neo.") for code in codes), "none was acknowledged"


def failure_of(client: BoltConnection) -> str:
    """Return the error code of the pending request. Raises: ConnectionLost: no response in time."""
    try:
        client.summary()
        client.summary()
    except BoltFailure as failure:
        return failure.code
    return ""


def rejects_reads(node: Node) -> bool:
    with BoltConnection(node.bolt, timeout_s=20.0) as connection:
        try:
            connection.run("MATCH (w:W) RETURN count(w)", mode="r")
        except BoltFailure as error:
            return error.code.startswith("Neo.TransientError")
    return False


@pytest.mark.parametrize("level", ["linearizable", "lease"])
def test_a_resumed_leader_does_not_serve_stale_reads(level: str) -> None:
    """It still believes that it leads, but must return current data or fail."""
    with Cluster(3, settings=SETTINGS) as cluster:
        with BoltConnection(cluster.leader().bolt) as connection:
            connection.run("CREATE (:Counter {n: 0})")
        value = 0
        for _ in range(4):
            old = cluster.leader()
            with BoltConnection(old.bolt, timeout_s=20.0) as paused:
                wait_until(f"a read to be {level}", lambda: _level_of(paused, level) == level)
                old.pause()
                new = cluster.wait_for_leader(other_than=old.id)
                value = increment(new, value)
                # The request is already in the socket when the process resumes.
                extra = {"mode": "r", "tx_metadata": {"samyama.read": level}}
                paused.send((0x10, "MATCH (c:Counter) RETURN c.n", {}, extra), (0x3F, {"n": -1}))
                assert old.is_suspended(), "the node resumed too early"
                old.resume()
                rows: list[list[int]] = []
                rejection = ""
                try:
                    paused.summary()
                    paused.summary(rows)
                except BoltFailure as error:
                    rejection = error.code
                assert rejection.startswith("Neo.TransientError") or rows == [[value]], (
                    f"node {old.id} woke up and returned {rejection or rows} instead of {value}"
                )
            cluster.wait_converged()
        assert not cluster.panics()


def _level_of(connection: BoltConnection, requested: str) -> Any:
    """Return the level that a read actually gets. A leader without a lease contacts a quorum."""
    reply = connection.run("RETURN 1", mode="r", tx_metadata={"samyama.read": requested})
    return reply.record["_samyama_level"]


def increment(node: Node, value: int) -> int:
    """Increment the counter on the majority side, resolving an unknown outcome with a read."""

    def attempt() -> int | None:
        try:
            with BoltConnection(node.bolt) as connection:
                return int(
                    connection.run(
                        "MATCH (c:Counter) SET c.n = $n RETURN c.n", {"n": value + 1}
                    ).value
                )
        except BoltFailure, ConnectionLost:
            return None

    return wait_until("the majority to write", attempt)


@pytest.mark.long
def test_a_slow_follower_neither_stops_writes_nor_causes_an_election() -> None:
    with Cluster(3, links=True) as cluster:
        term = cluster.leader().status().term
        with writers_of({"all": cluster.nodes}) as writers:
            writers.wait_for("acknowledged", more=200)
            with during_fault(cluster, Slow(delay_ms=60, jitter_ms=20)):
                writers.wait_for("acknowledged", more=500)
            writes = msgspec.convert(writers.stop()["writes"], list[Write])
        assert cluster.leader().status().term == term, "a slow link caused an election"
        check_writes(cluster, writes)


def test_entries_may_take_longer_than_a_heartbeat_interval() -> None:
    raft = {
        "heartbeat_interval_ms": 200,
        "election_timeout_ms_min": 1500,
        "election_timeout_ms_max": 3000,
    }
    with Cluster(3, links=True, settings={"raft": raft}) as cluster:
        leader, followers = cluster.leader(), cluster.followers()
        with BoltConnection(leader.bolt) as client:
            client.run("CREATE (:W)")
            for follower in followers:
                cluster.links.delay(leader.id, follower.id, 250)
            assert client.run("CREATE (n:W {serial: 1}) RETURN n.serial").rows == [[1]]
