"""With a full disk, writes are rejected with a clear error and reads continue. Writes resume when space is freed."""

from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import ExitStack, suppress

import pytest

from samyama._ops.inspect.identity import read_replicas
from samyama.testing import Cluster, Node, wait_until
from samyama.testing.bolt import BoltConnection, BoltFailure
from samyama.testing.faults.disk import SmallDisk, can_mount

pytestmark = [
    pytest.mark.cluster,
    pytest.mark.skipif(not can_mount(), reason="not run: needs root, to mount a small file system"),
]

SETTINGS = {"storage": {"segment_bytes": 1 << 20}}
FILLER = "x" * 2_000
#: Returns the number of batches that were committed.
RETRIED = """
    UNWIND [1, 2] AS i CALL () { CREATE (:N) } IN TRANSACTIONS OF 1 ROW
    ON ERROR RETRY FOR $seconds SECONDS THEN CONTINUE REPORT STATUS AS status
    RETURN sum(toInteger(status.committed))"""


def write(connection: BoltConnection, number: int) -> BoltFailure | None:
    """Return None if the write was acknowledged."""
    try:
        connection.run("CREATE (:N {i: $i, filler: $filler})", {"i": number, "filler": FILLER})
    except BoltFailure as failure:
        return failure
    return None


def count(node: Node) -> int:
    with BoltConnection(node.bolt) as connection:
        return int(connection.run("MATCH (n:N) RETURN count(n)").value)


def test_a_single_node_rejects_writes_serves_reads_and_recovers_automatically() -> None:
    with ExitStack() as stack:
        cluster = Cluster(1, settings=SETTINGS)
        stack.callback(cluster.close)
        node = cluster.nodes[0]
        disk = stack.enter_context(SmallDisk(node, 16))
        cluster.start()
        with BoltConnection(node.bolt, timeout_s=20) as connection:
            acknowledged = 0
            assert write(connection, 0) is None
            acknowledged += 1
            disk.fill()
            rejected = None
            while rejected is None:
                rejected = write(connection, acknowledged)
                acknowledged += rejected is None
                assert acknowledged < 2_000, "a full disk went unnoticed"
            assert rejected.code == "Neo.TransientError.General.DatabaseUnavailable"
            assert "no space for the log" in rejected.message, rejected.message
            assert str(node.directory / "data/log") in rejected.message, (
                "the message gives the location"
            )
            assert "until space is freed" in rejected.message, "the message suggests a fix"
            # Reads continue, including linearizable ones. The node is ready and reports the problem.
            assert connection.run("MATCH (n:N) RETURN count(n)").value == acknowledged
            assert "no space" in (node.status().disk_full_reason or "")
            assert node.metrics()["samyama_log_has_space"] == 0
        assert node.alive, "a full disk must not stop the node"
        # The node restarts after a kill even with no free space.
        assert disk.free_bytes < 4096
        node.kill()
        node.start()
        node.wait_ready()
        assert count(node) == acknowledged
        # The error is transient, so ON ERROR RETRY retries a batch until it times out or space is freed.
        with BoltConnection(node.bolt) as connection, ThreadPoolExecutor(1) as thread:
            assert connection.run(RETRIED, {"seconds": 0.2}).value == 0
            retrying = thread.submit(connection.run, RETRIED, {"seconds": 50})
            assert not wait([retrying], 0.3).done
            disk.free()
            assert retrying.result().value == 2
            assert write(connection, -1) is None
        assert node.status().disk_full_reason is None
        assert count(node) == acknowledged + 3


def test_with_three_full_disks_writes_are_rejected_and_reads_survive_an_election() -> None:
    with ExitStack() as stack:
        cluster = Cluster(3, settings=SETTINGS)
        stack.callback(cluster.close)
        disks = [stack.enter_context(SmallDisk(node, 16)) for node in cluster]
        cluster.start()
        cluster.wait_for_leader()
        for disk in disks:
            disk.fill()
        # One write fills more than half of a segment, so that all nodes miss the next segment at once. Otherwise a
        # node that still has space would take over, and accept a few more writes.
        with BoltConnection(cluster.leader().bolt, timeout_s=30) as connection:
            connection.run("CREATE (:N {filler: $filler})", {"filler": "x" * 600_000})
        wait_until(
            "three full disks", lambda: all(node.status().disk_full_reason for node in cluster), 30
        )
        leader, follower = cluster.leader(), cluster.followers()[0]
        with BoltConnection(follower.bolt, timeout_s=30) as connection:
            rejected = write(connection, 0)
            assert rejected is not None
            assert rejected.code == "Neo.TransientError.General.DatabaseUnavailable"
            assert "no space for the log" in rejected.message, rejected.message
            connection.begin()
            connection.run("CREATE (:N)")
            with pytest.raises(BoltFailure, match="no space for the log"):
                connection.commit()
        leader.kill()
        assert count(follower) == 1, "the first entry of the next leader is committed"
        for disk in disks:
            disk.free()
        leader.start()
        with BoltConnection(follower.bolt, timeout_s=30) as connection:
            wait_until("writes to resume", lambda: write(connection, 1) is None, 20)
        cluster.wait_converged()
        assert count(leader) == 2


def test_the_leader_names_the_followers_whose_full_disks_block_writes() -> None:
    with ExitStack() as stack:
        cluster = Cluster(3, settings=SETTINGS)
        stack.callback(cluster.close)
        disks = {node: stack.enter_context(SmallDisk(node, 16)) for node in cluster}
        cluster.start()
        leader, followers = cluster.leader(), cluster.followers()
        for node in followers:
            disks[node].fill()
        connection = stack.enter_context(BoltConnection(leader.bolt, timeout_s=30))
        connection.run("CREATE (:N {filler: $filler})", {"filler": "x" * 600_000})
        wait_until(
            "two full disks", lambda: all(node.status().disk_full_reason for node in followers), 30
        )
        # The first write is in the leader's log before the followers reject it.
        assert write(connection, 0) is not None
        rejected = write(connection, 1)
        assert rejected is not None
        first, second = sorted(node.id for node in followers)
        assert f"no space for the log on node {first} and node {second}" in rejected.message
        disks[followers[0]].free()
        wait_until("writes to resume", lambda: write(connection, 2) is None, 60)


@pytest.mark.parametrize("role", ["the leader", pytest.param("a follower", marks=pytest.mark.long)])
def test_one_full_disk_of_three_does_not_block_writes_and_the_node_catches_up(role: str) -> None:
    with ExitStack() as stack:
        cluster = Cluster(3, settings=SETTINGS)
        stack.callback(cluster.close)
        disks = {node.id: stack.enter_context(SmallDisk(node, 24)) for node in cluster}
        cluster.start()
        leader = cluster.leader()
        node = leader if role == "the leader" else cluster.followers()[0]
        disks[node.id].fill()
        # Through a node whose disk is healthy, as a driver's routing would.
        healthy = next(other for other in cluster if other is not node)
        acknowledged, rejected = 0, 0
        with BoltConnection(healthy.bolt, timeout_s=20) as connection:

            def push() -> bool:
                nonlocal acknowledged, rejected
                failure = write(connection, acknowledged)
                acknowledged += failure is None
                rejected += failure is not None
                return acknowledged >= 900

            wait_until("900 writes to be acknowledged", push, 60, interval_s=0)
        if role == "the leader":
            assert cluster.leader() is not node, "leadership was transferred"
        assert node.alive
        assert "no space" in (node.status().disk_full_reason or ""), (
            "its disk was full all the time"
        )
        disks[node.id].free()
        cluster.wait_converged()
        assert count(node) == acknowledged
        print(f"{role}: {acknowledged} acknowledged, {rejected} rejected")


@pytest.mark.parametrize("size", [1, 3])
def test_dropping_a_database_frees_space_on_a_full_disk(size: int) -> None:
    with ExitStack() as stack:
        cluster = Cluster(size, settings=SETTINGS)
        stack.callback(cluster.close)
        disks = [stack.enter_context(SmallDisk(node, 24)) for node in cluster]
        cluster.start()
        with BoltConnection(cluster.leader().bolt, timeout_s=30) as connection:
            connection.run("CREATE DATABASE large WAIT")
            for _ in range(40):
                connection.run(
                    "CREATE (:N {filler: $filler})", {"filler": "x" * 100_000}, db="large"
                )

            # An initial member deletes nothing before it has recorded that it must never bootstrap the group again.
            wait_until(
                "the nodes to record that the database is initialized",
                lambda: all(
                    read_replicas(disk.directory) == {1: "member", 2: "member"} for disk in disks
                ),
            )

            def is_full() -> bool:
                for disk in disks:
                    disk.fill()
                with suppress(BoltFailure):
                    connection.run(
                        "CREATE (:N {filler: $filler})", {"filler": "x" * 100_000}, db="large"
                    )
                return write(connection, 0) is not None

            wait_until("writes to be rejected", is_full, 60, interval_s=0)
            connection.run("DROP DATABASE large")
            wait_until("writes to resume", lambda: write(connection, 1) is None, 30)
