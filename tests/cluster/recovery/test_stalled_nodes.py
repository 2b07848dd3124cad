"""A node that is running but cannot serve gives up leadership, and fails its liveness checks."""

import operator
import socket
import time
import uuid
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress
from functools import partial
from pathlib import Path

import psutil
import pytest
from tests.cluster.recovery.failover import STALLS, faulty_cluster, time_write
from tests.cluster.recovery.helpers import (
    TIMEOUT_S,
    administer,
    injected,
    local,
    query,
    routing_table,
    wait_healthy,
)
from tests.cluster.steady import STEADY

from samyama._base.exit_codes import Exit
from samyama._client.admin import Admin
from samyama.errors import Unreachable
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


def test_a_stalled_only_primary_stays_in_its_routing_table(cluster: Cluster) -> None:
    query(cluster, "CREATE DATABASE solo TOPOLOGY 1 PRIMARY 2 SECONDARIES WAIT", "system")
    primary = cluster.leader(database="solo")
    router = next(node for node in cluster if node is not primary)
    with injected(cluster, StuckThreads("serve", lambda *_: [primary])):
        wait_until(
            "the stall",
            lambda: primary.bolt not in routing_table(router, "neo4j")["ROUTE"],
            TIMEOUT_S,
        )
        assert routing_table(router, "solo")["WRITE"] == [primary.bolt]
    wait_healthy(cluster)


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


def test_leadership_returns_only_to_a_node_that_has_started() -> None:
    with Cluster(3, settings=STEADY) as cluster:
        for name in ("quick", "slow"):
            query(cluster, f"CREATE DATABASE {name} WAIT", "system")
        cluster.wait_converged(TIMEOUT_S)
        placements = {entry.name: entry for entry in cluster.node(1).status().placements}
        node = cluster.node(placements["quick"].preferred_leader)
        wait_until("its leadership", lambda: cluster.leader(database="quick") is node, TIMEOUT_S)
        node.stop()
        leader = cluster.wait_for_leader(node.id, TIMEOUT_S, database="quick")
        disk = FailingDisk(node)
        node.environment["FAILING_DISK_BELOW"] += "groups/3/snapshots/"
        disk.delay("fsync", 3_600_000)
        node.start()
        online = (
            "SHOW DATABASE quick YIELD currentStatus WHERE currentStatus = 'online' RETURN count(*)"
        )
        wait_until("its first replica", lambda: local(leader, online, "system") == 3, TIMEOUT_S)
        # Leaders rebalance once a second.
        time.sleep(3)
        assert leader.status("quick").leader != node.id
        disk.heal()
        wait_until("the transfer", lambda: cluster.leader(database="quick") is node, TIMEOUT_S)


def test_the_consensus_thread_does_not_build_the_indexes_of_a_starting_database() -> None:
    with Cluster(1) as cluster:
        query(cluster, "UNWIND range(1, 100000) AS i CREATE (:Text {text: randomUUID()})")
        query(cluster, "CREATE FULLTEXT INDEX texts FOR (n:Text) ON EACH [n.text]")
        query(cluster, "CALL db.awaitIndexes()")
        query(cluster, "STOP DATABASE neo4j WAIT", "system")
        process = psutil.Process(cluster.node(1).pid)
        # The threads of its pool have the same name, and start later.
        consensus = next(
            thread.id
            for thread in process.threads()
            if Path(f"/proc/{thread.id}/comm").read_text() == "samyama-raft\n"
        )

        def cpu_times_s() -> tuple[float, float]:
            [thread] = [thread for thread in process.threads() if thread.id == consensus]
            return thread.user_time, process.cpu_times().user

        before_s = cpu_times_s()
        query(cluster, "START DATABASE neo4j WAIT", "system")
        consensus_s, total_s = map(operator.sub, cpu_times_s(), before_s, strict=True)
        assert consensus_s < total_s / 3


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
            administer(cluster, "wait", "--leader", "--timeout-s", 0, code=Exit.FAILED)
            wait_until("silence", lambda: not receive(1.5), TIMEOUT_S)
        assert receive(TIMEOUT_S) == b"READY=1\nWATCHDOG=1"


@pytest.mark.long
def test_a_signal_stops_a_node_whose_startup_takes_long() -> None:
    with Cluster(1) as cluster:
        [node] = cluster.nodes
        node.stop()
        disk = FailingDisk(node)
        disk.delay("fdatasync", 3_600_000)
        node.start()

        def is_starting() -> bool:
            with suppress(Unreachable):
                return "is starting" in Admin(node.http).get("/health/ready")[1]
            return False

        wait_until("HTTP to respond", is_starting, TIMEOUT_S)
        assert node.stop(TIMEOUT_S) == 0
        assert "stopped during startup" in node.log_tail(1)
        disk.remove()
        node.restart()
