"""A node in a small container rejects work that does not fit, instead of being OOM-killed."""

from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, suppress
from pathlib import Path

import psutil
import pytest
from tests.cluster.bounds.cgroups import MemoryCgroup, can_limit_memory
from tests.cluster.steady import STEADY
from tests.support.command import samyama_command

import samyama
from samyama._client.admin import Admin
from samyama._engine.config.schema import Limits, Settings
from samyama.errors import Unreachable
from samyama.testing import Cluster, Node, wait_until
from samyama.testing.bolt import BoltConnection, BoltFailure
from samyama.testing.bolt.connection import ConnectionLost

pytestmark = pytest.mark.cluster

MIB = 1 << 20
GRAPH_IS_FULL = "Neo.TransientError.General.OutOfMemoryError"
POOL_EXHAUSTED = "Neo.TransientError.General.MemoryPoolOutOfMemoryError"
GROW = "UNWIND range(1, 10000) AS i CREATE (:Filler {i: i, text: $text + rand()})"
#: Briefly holds about 130 MB, which is within the per-query limit.
LARGE_QUERY = "UNWIND range(1, 1500000) AS i WITH collect($text + toString(i)) AS l RETURN size(l)"


def failure_of(connection: BoltConnection, query: str, **parameters: object) -> BoltFailure | None:
    """Run a statement. Return None on success."""
    try:
        connection.run(query, parameters)
    except BoltFailure as failure:
        return failure
    return None


def run(node: Node, query: str, **parameters: object) -> str:
    """Return the single result value, or the error code."""
    with BoltConnection(node.bolt) as connection:
        try:
            return str(connection.run(query, parameters).value)
        except BoltFailure as failure:
            return failure.code


@pytest.fixture
def group() -> Iterator[MemoryCgroup]:
    if not can_limit_memory():
        pytest.skip("not run: the kernel does not let this process make a cgroup with a limit")
    group = MemoryCgroup(512 * MIB)
    yield group
    group.close()


def test_a_node_survives_a_small_container_and_reports_the_limit(group: MemoryCgroup) -> None:
    with ExitStack() as stack:
        cluster = Cluster(1)
        stack.callback(cluster.close)
        node = cluster.nodes[0]
        with group.enter():
            cluster.start()
        limit = node.metrics()["samyama_memory_limit_bytes"]
        assert 0.79 * 512 * MIB < limit < 0.81 * 512 * MIB, (
            "a share of the container, not of the machine"
        )

        # Sixteen queries, each within its limit, together need three times the available memory.
        with ThreadPoolExecutor(16) as threads:
            outcomes = list(threads.map(lambda _: run(node, LARGE_QUERY, text="x" * 40), range(16)))
        assert set(outcomes) == {"1500000", POOL_EXHAUSTED}, outcomes
        wait_until(
            "all memory to be released",
            lambda: node.metrics()["samyama_memory_reserved_bytes"] == 0,
        )

        # The graph grows to its limit. Other operations still work.
        with BoltConnection(node.bolt) as connection:
            nodes, rejected = 0, None
            while rejected is None and nodes < 1_000_000:
                rejected = failure_of(connection, GROW, text="y" * 1_000)
                nodes += 0 if rejected else 10_000
            assert rejected is not None, "a graph of a gigabyte was accepted"
            assert rejected.code == GRAPH_IS_FULL
            assert "limits.memory_bytes_max" in rejected.message
            assert connection.run("MATCH (n) RETURN count(n)").value == nodes, (
                "the write was partially applied"
            )
            connection.run("MATCH (n:Filler {i: 1}) SET n.i = -1")
            connection.run("MATCH (n:Filler {i: 2}) DELETE n")
            remaining = connection.run("MATCH (n) RETURN count(n)").value
        assert remaining == nodes - nodes // 10_000
        assert node.metrics()['samyama_memory_rejections_total{consumer="graph"}'] > 0

        # In a smaller container the database stays closed, and the node reports why.
        node.stop()
        group.limit(250 * MIB)
        with group.enter():
            node.start()
        wait_until("the rejection", lambda: "does not fit in memory" in node.log_tail(), 120)
        wait_until("Bolt", lambda: "node started" in node.log_tail(3))
        assert run(node, "RETURN 1").endswith("DatabaseUnavailable")
        node.stop()

        # With more memory it starts, and HTTP responds during startup.
        group.limit(2_048 * MIB)
        with group.enter():
            node.start()
        assert "step" in startup_status(node)
        node.wait_ready()
        assert run(node, "MATCH (n) RETURN count(n)") == str(remaining)


@pytest.mark.long
def test_deleting_every_second_node_frees_capacity() -> None:
    grow = "UNWIND range($i, $i + 199) AS i CREATE (:Filler {i: i, text: $text + toString(i)})"
    delete = "MATCH (n:Filler) WHERE n.i % 2 = 0 WITH n LIMIT 1000 DELETE n RETURN count(*)"
    # A snapshot that is being written would retain the deleted data.
    settings = {
        "limits": {"memory_bytes_max": 300 * MIB},
        "raft": {"snapshot_log_bytes": 4_096 * MIB},
        "storage": {"fsync": False},
    }
    with (
        Cluster(1, settings=settings) as cluster,
        BoltConnection(cluster.nodes[0].bolt) as connection,
    ):
        connection.run("CREATE INDEX FOR (n:Filler) ON n.i")
        created = 0

        def fill() -> int:
            nonlocal created
            while not (rejected := failure_of(connection, grow, i=created, text="y" * 2_000)):
                created += 200
            assert rejected.code == GRAPH_IS_FULL
            return created

        full = fill()
        while connection.run(delete).value:
            pass
        wait_until("free memory for most of what was deleted", lambda: fill() >= 1.4 * full, 30)


@pytest.mark.long
def test_indexes_that_do_not_fit_are_rejected() -> None:
    text = "reduce(all = '', j IN range(1, 25) | all + ' ' + randomUUID())"
    with Cluster(1, settings={"limits": {"memory_bytes_max": 300 * MIB}}) as cluster:
        node = cluster.nodes[0]
        for _ in range(5):
            run(node, f"UNWIND range(1, 5000) AS i CREATE (:N {{s: {text}}}) RETURN count(*)")
        run(node, "UNWIND range(1, 10000) AS i CREATE (:Mixed {s: 'short'}) RETURN count(*)")
        words = " ".join(f"w{i}" for i in range(1_500_000))
        run(node, "CREATE (:Mixed:Long {s: $words}) RETURN 1", words=words)
        with BoltConnection(node.bolt) as connection:
            connection.run("CREATE INDEX FOR (n:N) ON (n.s)")
            connection.run("CREATE FULLTEXT INDEX FOR (n:Later) ON EACH [n.s]")
            # Each of these would take 300 MiB or more.
            for query in (
                "CREATE TEXT INDEX FOR (n:N) ON (n.s)",
                "CREATE FULLTEXT INDEX FOR (n:N) ON EACH [n.s]",
                "CREATE FULLTEXT INDEX FOR (n:Mixed) ON EACH [n.s]",
                "MATCH (n:Long) SET n:Later",
                "MATCH (n:Long) CREATE (:Later {s: n.s})",
                "MATCH (n:N) SET n:Later",
            ):
                rejected = failure_of(connection, query)
                assert rejected is not None, query
                assert rejected.code == GRAPH_IS_FULL, query


def test_the_status_of_a_node_that_rejects_new_data_is_not_healthy() -> None:
    with Cluster(1, settings={"limits": {"memory_bytes_max": 128 * MIB}}) as cluster:
        node, text = cluster.nodes[0], "y" * 50_000

        def is_reported() -> bool:
            while run(node, "CREATE ({text: $text + rand()}) RETURN 1", text=text) != GRAPH_IS_FULL:
                pass
            return "at its memory limit" in samyama_command("cluster", "status", node.http).stdout

        # The node may return some memory between the rejection and the status request.
        wait_until("the warning", is_reported, 120)


def startup_status(node: Node) -> str:
    """Return what `/health/ready` says while the node reads its files."""

    def response() -> str:
        try:
            code, text = Admin(node.http).get("/health/ready")
            assert Admin(node.http).get("/health/live") == (200, "live\n")
            assert "samyama_start_percent" in Admin(node.http).get("/metrics")[1]
        except Unreachable:
            return ""
        assert code == 503, "it was ready immediately: the graph is too small for this test"
        return text if "step" in text else ""

    return wait_until("HTTP to respond", response, 20, interval_s=0.002)


def test_an_idle_node_returns_the_memory_freed_during_startup() -> None:
    """Startup replays a log that creates and deletes 120 MB of strings."""
    settings = {"raft": {"snapshot_log_bytes": 1_024 * MIB}, "history": {"bytes_max": 4 * MIB}}
    with Cluster(1, settings=settings) as cluster:
        node = cluster.leader()

        def resident_bytes() -> int:
            return int(psutil.Process(node.pid).memory_info().rss)

        empty_bytes = resident_bytes()
        for _ in range(12):
            assert run(node, GROW + " RETURN count(*)", text="y" * 1_000) == "10000"
        assert run(node, "MATCH (n) DELETE n RETURN count(*)") == "120000"
        node.restart()
        wait_until("the process to shrink", lambda: resident_bytes() < empty_bytes + 90 * MIB, 60)


def test_an_idle_connection_keeps_no_memory_of_its_last_request() -> None:
    with Cluster(1) as cluster, BoltConnection(cluster.nodes[0].bolt) as client:
        client.run("RETURN size($text)", {"text": "x" * 4 * MIB})
        node = cluster.nodes[0]
        wait_until(
            "the memory to be free", lambda: not node.metrics()["samyama_memory_reserved_bytes"]
        )


def test_partially_received_messages_are_charged() -> None:
    """Ten clients start messages that together exceed the memory limit, and never finish them."""
    settings = {"limits": {"memory_bytes_max": 250 * MIB}}
    with Cluster(1, settings=settings) as cluster, ExitStack() as clients:
        node = cluster.nodes[0]
        chunk = b"\xff\xff" + bytes(65_535)
        for _ in range(10):
            client = clients.enter_context(BoltConnection(node.bolt, timeout_s=10))
            # The server may end the connection of a client that is rejected before everything is sent.
            with suppress(ConnectionLost):
                for _ in range(600):
                    client.send_raw(chunk)
        rejected = node.metrics()['samyama_memory_rejections_total{consumer="statements"}']
        assert rejected >= 3, "ten clients sent 400 MB"
        assert node.metrics()["samyama_process_resident_memory_bytes"] < 400 * MIB
        assert run(node, "RETURN 1") == "1"
        clients.close()
        wait_until(
            "the memory to be free again",
            lambda: node.metrics()["samyama_memory_reserved_bytes"] == 0,
            10,
        )
        assert run(node, "CREATE (n) RETURN 1") == "1"


@pytest.mark.long
def test_a_follower_that_installs_a_snapshot_does_not_hold_the_graph_twice(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    # By default the allocator keeps freed memory for a second. That adds up to 80 MiB to each of the two measurements.
    monkeypatch.setenv("MIMALLOC_PURGE_DELAY", "0")
    settings = {"raft": STEADY["raft"] | {"snapshot_log_entries": 20, "snapshot_log_percent": 0}}
    with Cluster(3, settings=settings) as cluster:
        leader, follower = cluster.leader(), cluster.followers()[0]
        empty_bytes = psutil.Process(follower.pid).memory_info().rss
        for _ in range(8):
            assert run(leader, f"{GROW} RETURN count(*)", text="x" * 1_000) == "10000"
        cluster.wait_converged()
        follower.pause()
        paused_index = leader.status().last_log_index

        def is_purged() -> bool:
            run(leader, "CREATE (:Later) RETURN 1")
            # Entries in flight reach the follower when it resumes.
            return leader.status().purged_index > paused_index + 50

        wait_until("the leader to purge what the follower lacks", is_purged, 120, interval_s=0)
        process = Path(f"/proc/{follower.pid}")
        (process / "clear_refs").write_text("5")
        graph_bytes = psutil.Process(follower.pid).memory_info().rss - empty_bytes
        follower.resume()
        stale = {"mode": "r", "tx_metadata": {"samyama.read": "stale"}}
        with BoltConnection(follower.bolt) as connection:

            def is_installed() -> bool:
                with suppress(BoltFailure):
                    assert (
                        connection.run("MATCH (n:Filler) RETURN count(n)", **stale).value == 80_000
                    )
                return follower.status().applied_index > paused_index + 50

            wait_until("the snapshot to be installed", is_installed, 120, interval_s=0.01)
        peak_bytes = int((process / "status").read_text().split("VmHWM:")[1].split()[0]) << 10
        print(f"graph {graph_bytes // MIB} MiB, at most {(peak_bytes - empty_bytes) // MIB} MiB")
        assert peak_bytes - empty_bytes < graph_bytes + 40 * MIB


def test_a_full_node_can_be_inspected_and_can_drop_a_projection(tmp_path: Path) -> None:
    # The first database of a process loads the engine and the planner, which take most of the margin.
    with samyama.open(tmp_path) as db:
        db.execute("RETURN 1")
    limit_bytes = psutil.Process().memory_info().rss + 100 * MIB
    with samyama.open(
        tmp_path, settings=Settings(limits=Limits(memory_bytes_max=limit_bytes))
    ) as db:
        db.execute("CREATE ()")
        db.execute("CALL gds.graph.project('g', '*', '*')")
        ballast = b"x" * limit_bytes
        with pytest.raises(samyama.errors.TransientError):
            db.execute("RETURN size([i IN range(1, 1000000) | i])")
        assert len(db.execute("SHOW DATABASES").values()) == 2
        assert db.execute("CALL gds.graph.drop('g') YIELD graphName").values() == [["g"]]
        del ballast
