"""On a disk failure, a node logs the error and exits, acknowledging no further writes and losing none."""

from concurrent.futures import ThreadPoolExecutor

import pytest

from samyama._base.exit_codes import Exit
from samyama._client.login import Login
from samyama._ops.cluster.diagnosis import diagnose
from samyama._ops.cluster.state import fetch_state
from samyama.testing import Cluster, Node, wait_until
from samyama.testing.bolt import BoltConnection, BoltFailure, ConnectionLost
from samyama.testing.faults.disk import FailingDisk, has_compiler

pytestmark = [
    pytest.mark.cluster,
    pytest.mark.skipif(not has_compiler(), reason="not run: needs a C compiler"),
]


def write(connection: BoltConnection, number: int) -> bool:
    """Return whether the write was acknowledged."""
    try:
        connection.run("CREATE (:N {i: $i})", {"i": number})
    except BoltFailure, ConnectionLost:
        return False
    return True


def numbers(node: Node) -> set[int]:
    with BoltConnection(node.bolt) as connection:
        return {row[0] for row in connection.run("MATCH (n:N) RETURN n.i").rows}


@pytest.mark.parametrize("call", ["fdatasync", "pwrite"])
def test_a_single_node_exits_with_a_message_and_recovers_all_data(call: str) -> None:
    with Cluster(1) as cluster:
        node = cluster.nodes[0]
        node.stop()
        disk = FailingDisk(node)
        cluster.start()
        with BoltConnection(node.bolt, timeout_s=20) as connection:
            acknowledged = {i for i in range(50) if write(connection, i)}
            assert len(acknowledged) == 50, "the disk is healthy"
            disk.fail(call)
            after = [write(connection, i) for i in range(50, 60)]
        assert not any(after), "an acknowledged write was not persisted"
        wait_until("the node to exit", lambda: not node.alive, 15)
        assert node.exit_code == Exit.DISK_FAILED
        # A failed sync is never retried, because the file's state is unknown. The preallocation thread has its own
        # descriptor, which may also fail.
        assert len(disk.failures()) == len(set(disk.failures())) > 0
        log = node.log_tail(60)
        assert "writing or flushing the log failed: Input/output error" in log
        assert f"{node.directory}/data/log/" in log, "the file is named"
        assert "Free space or replace the disk, then restart the node" in log, (
            "the message suggests a fix"
        )
        disk.remove()
        cluster.start()
        actual = numbers(node)
        assert acknowledged <= actual, f"lost acknowledged writes: {acknowledged - actual}"
        assert actual - acknowledged <= {50}, "only the in-flight write may also be present"


def test_a_leader_whose_disk_dies_is_replaced_and_nothing_is_lost() -> None:
    with Cluster(3) as cluster:
        leader = cluster.leader()
        leader.stop()
        disk = FailingDisk(leader)
        cluster.start()
        # It should lead again, or the wrong node has the failing disk.
        while (current := cluster.leader()) is not leader:
            current.restart()
            cluster.wait_for_leader()
        with BoltConnection(leader.bolt, timeout_s=20) as connection:
            acknowledged = {i for i in range(30) if write(connection, i)}
            disk.fail("fdatasync")
            acknowledged |= {i for i in range(30, 40) if write(connection, i)}
        wait_until("the node to exit", lambda: not leader.alive, 15)
        follower = cluster.wait_for_leader(other_than=leader.id)
        with BoltConnection(follower.bolt) as connection:
            acknowledged |= {i for i in range(40, 60) if write(connection, i)}
        assert set(range(40, 60)) <= acknowledged, "the others continue"
        disk.remove()
        cluster.start()
        cluster.wait_converged()
        for node in cluster:
            assert acknowledged <= numbers(node), f"node {node.id} lost data"


def test_a_snapshot_that_cannot_be_flushed_stops_the_node_too() -> None:
    settings = {"raft": {"snapshot_log_entries": 40, "snapshot_log_percent": 0}}
    with Cluster(1, settings=settings) as cluster:
        node = cluster.nodes[0]
        node.stop()
        disk = FailingDisk(node)
        cluster.start()
        with BoltConnection(node.bolt, timeout_s=20) as connection:
            # fsync is used for directories, so it affects a snapshot's rename but not log records.
            disk.fail("fsync")
            acknowledged = {i for i in range(200) if write(connection, i)}
        wait_until("the node to exit", lambda: not node.alive, 15)
        assert node.exit_code == Exit.DISK_FAILED
        log = node.log_tail(60)
        assert "snapshots/snap-" in log, "the file is named"
        assert "Free space or replace the disk, then restart" in log, "the message suggests a fix"
        disk.remove()
        cluster.start()
        assert acknowledged <= numbers(node)


def test_transactions_larger_than_a_segment_on_a_slow_disk_leave_the_log_intact() -> None:
    """Each entry fills most of a segment, so the writer needs the spare file while it is still being preallocated."""
    with Cluster(1, settings={"storage": {"segment_bytes": 4 << 20}}) as cluster:
        node = cluster.nodes[0]
        node.stop()
        disk = FailingDisk(node)
        cluster.start()
        with BoltConnection(node.bolt) as connection:
            for number in range(12):
                disk.delay("fdatasync", 10 * (number % 3))
                connection.run(
                    "UNWIND range(1, 100) AS n CREATE (:N {i: $i, text: $text + n})",
                    {"i": number, "text": "x" * 100_000},
                )
        node.kill()
        cluster.start()
        assert numbers(node) == set(range(12))


def test_a_hanging_sync_is_reported_in_the_status() -> None:
    with Cluster(1) as cluster:
        node = cluster.nodes[0]
        node.stop()
        disk = FailingDisk(node)
        cluster.start()
        with BoltConnection(node.bolt) as connection, ThreadPoolExecutor(1) as pool:
            disk.delay("fdatasync", 120_000)
            write_future = pool.submit(write, connection, 0)
            wait_until("the status to show it", lambda: node.status().sync_pending_ms > 3_000, 30)
            assert node.metrics()["samyama_log_sync_pending_ms"] > 3_000
            findings = diagnose(fetch_state([node.http], Login()))
            disk.heal()
            write_future.result()
        assert any(
            "node 1, a leader, has not completed a log sync" in finding.text for finding in findings
        )
        wait_until("the sync to end", lambda: node.status().sync_pending_ms == 0)
