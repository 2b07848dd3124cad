"""A node that is running but cannot serve gives up leadership, and fails its liveness checks."""

from __future__ import annotations

import socket
import uuid
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress
from functools import partial

import pytest
from tests.cluster.recovery.failover import STALLS, faulty_cluster, time_write
from tests.cluster.recovery.helpers import (
    TIMEOUT_S,
    administer,
    injected,
    query,
    wait_healthy,
)

from samyama._base.exit_codes import Exit
from samyama._client.admin import Admin
from samyama.testing import Cluster, wait_until
from samyama.testing.faults import (
    StuckThreads,
)
from samyama.testing.faults.disk import FailingDisk

pytestmark = pytest.mark.cluster


@pytest.fixture(scope="module")
def cluster() -> Iterator[Cluster]:
    with faulty_cluster(3, stall_timeout_ms=400) as cluster:
        yield cluster


@pytest.mark.parametrize("kind", STALLS)
def test_writes_continue_while_the_leader_is_stuck(cluster: Cluster, kind: str) -> None:
    cluster.wait_converged(TIMEOUT_S)
    [before] = query(cluster, "MATCH (n) RETURN count(n)")
    with STALLS[kind](cluster) as node:
        time_write(cluster, node)
        cluster.wait_for_leader(node.id, TIMEOUT_S)
    wait_healthy(cluster)
    assert query(cluster, "MATCH (n) RETURN count(n)") == [before + 1]


def test_waiting_for_the_history_files_does_not_fail_the_liveness_probe() -> None:
    with (
        closing(faulty_cluster(1, stall_timeout_ms=400)) as cluster,
        ThreadPoolExecutor() as threads,
    ):
        disk = FailingDisk(node := cluster.node(1))
        node.environment["SAMYAMA_LIMITS__COMMIT_TIMEOUT_MS"] = str(TIMEOUT_S * 1_000)
        cluster.start()
        disk.delay("fsync", 3_600_000)
        write = partial(
            query, cluster, "MERGE (n) SET n.text = $text + rand()", text="x" * 1_000_000
        )
        writes = threads.submit(lambda: [write() for _ in range(24)])
        try:
            wait_until(
                "the stall", lambda: "history of neo4j" in (node.status().stall or ""), TIMEOUT_S
            )
            assert Admin(node.http).get("/health/live", TIMEOUT_S)[0] == 200
        finally:
            disk.heal()
        writes.result()


def test_opening_a_database_does_not_block_consensus() -> None:
    with closing(Cluster(1)) as cluster:
        disk = FailingDisk(node := cluster.node(1))
        # Only the snapshots of the next database are affected.
        node.environment["FAILING_DISK_BELOW"] += "groups/2/snapshots/"
        cluster.start()
        disk.delay("fsync", 3_600_000)
        query(cluster, "CREATE DATABASE slow", "system")
        wait_until("its directories", (node.directory / "data/groups/2/history").exists, TIMEOUT_S)
        for _ in range(20):
            query(cluster, "CREATE ()")
        disk.heal()


def test_a_stalled_node_fails_its_probe_and_stops_feeding_the_watchdog() -> None:
    address = f"samyama-{uuid.uuid4()}"
    with (
        closing(faulty_cluster(1, stall_timeout_ms=400)) as cluster,
        socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd,
    ):
        systemd.bind(f"\0{address}")
        cluster.node(1).environment["NOTIFY_SOCKET"] = f"@{address}"
        cluster.start()

        def receive(timeout_s: float) -> bytes:
            systemd.settimeout(timeout_s)
            with suppress(TimeoutError):
                return systemd.recv(100)
            return b""

        with injected(cluster, StuckThreads("raft")) as node:
            wait_until(
                "the probe",
                lambda: Admin(node.http).get("/health/live", TIMEOUT_S)[0] == 503,
                TIMEOUT_S,
            )
            assert "is stalled: its consensus thread" in administer(
                cluster, "status", code=Exit.FAILED
            )
            wait_until("silence", lambda: not receive(1.5), TIMEOUT_S)
        assert receive(TIMEOUT_S) == b"READY=1\nWATCHDOG=1"
