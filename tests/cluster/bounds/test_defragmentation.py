"""Memory returns after drops and scattered deletions, while the database keeps serving."""

import sys
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path
from threading import Event

import pytest
from tests.cluster.bounds.ledger import MIB, SLOW_COMMITS, TIMEOUT_S, consumers, run
from tests.cluster.steady import STEADY

from samyama.testing import Cluster, Node, wait_until
from samyama.testing.bolt import BoltConnection

pytestmark = pytest.mark.cluster

SETTINGS = {
    # Huge pages would add tens of megabytes of noise.
    "limits": SLOW_COMMITS | {"memory_bytes_max": 2_048 * MIB},
    "history": {"bytes_max": 4 * MIB},
    "raft": STEADY["raft"] | {"snapshot_log_bytes": 8 * MIB},
}
GROW = """UNWIND range(1, $rows) AS i
    CREATE (:Text {i: i, a: rand(), b: rand(), c: rand(), d: rand(), text: $text + rand()})"""
TEXT = "x" * 200


def used_bytes(node: Node) -> int:
    return sum(consumers(node).values())


def graph_bytes(node: Node, database: str = "neo4j") -> int:
    names = ((database, "properties"), (database, "index"))
    return sum(size for name, size in consumers(node).items() if name[:2] in names)


def has_index(node: Node) -> bool:
    return ("neo4j", "index", "texts") in consumers(node)


def wait_until_freed(before_bytes: dict[Node, int], freed_bytes: float) -> None:
    wait_until(
        "the memory to return",
        lambda: all(used_bytes(node) < used - freed_bytes for node, used in before_bytes.items()),
        # The defragmenter pauses for three quarters of the time.
        4 * TIMEOUT_S,
        interval_s=0.2,
    )


@pytest.mark.long
def test_memory_returns_after_dropping_one_of_two_databases_that_grew_together() -> None:
    """Indexed strings take several passes, which a transaction on another database must not prevent."""
    limits = {"memory_bytes_max": 400 * MIB, "defragmentation_bytes_min": MIB}
    with Cluster(3, settings=SETTINGS | {"limits": limits}) as cluster:
        node = cluster.nodes[0]
        for name in ("dropped", "idle"):
            run(node, f"CREATE DATABASE {name} WAIT", "system")
        with BoltConnection(node.bolt) as connection:
            for _ in range(600):
                for name in ("dropped", "neo4j"):
                    connection.run(GROW, {"rows": 100, "text": "x" * 900}, db=name)
            connection.run(GROW, {"rows": 100, "text": ""}, db="idle")
            connection.run("CREATE INDEX texts FOR (n:Text) ON n.text")
            for member in cluster.nodes:
                wait_until("the index", partial(has_index, member), TIMEOUT_S)
            connection.begin(mode="r", db="idle")
            connection.run("MATCH (n) RETURN count(n)")
            kept_bytes, dropped_bytes = graph_bytes(node), graph_bytes(node, "dropped")
            before_bytes = {member: used_bytes(member) for member in cluster.nodes}
            run(node, "DROP DATABASE dropped WAIT", "system")
            wait_until_freed(before_bytes, dropped_bytes * 2 / 3)
        wait_until(
            "the index to share its strings",
            lambda: max(map(graph_bytes, cluster.nodes)) < 1.05 * kept_bytes,
            TIMEOUT_S,
        )


@pytest.mark.long
def test_memory_returns_after_dropping_one_of_two_indexes_that_grew_together() -> None:
    with Cluster(1, settings=SETTINGS) as cluster:
        [node] = cluster.nodes
        run(node, "CREATE INDEX dropped FOR (n:Text) ON (n.a, n.b, n.c)")
        run(node, "CREATE INDEX kept FOR (n:Text) ON (n.b, n.c, n.d)")
        with BoltConnection(node.bolt) as connection:
            for _ in range(300):
                connection.run(GROW, {"rows": 1_000, "text": ""})
        dropped_bytes = consumers(node)["neo4j", "index", "dropped"]
        before_bytes = {node: used_bytes(node)}
        run(node, "DROP INDEX dropped")
        wait_until_freed(before_bytes, dropped_bytes * 2 / 3)


@pytest.mark.long
def test_memory_returns_after_a_scattered_purge_of_indexed_vectors() -> None:
    """The HNSW graph keeps the deleted vectors until it is rebuilt, which is after the last write."""
    options = "{indexConfig: {`vector.hnsw.m`: 4, `vector.hnsw.ef_construction`: 8}}"
    grow = """UNWIND range(1, 1000) AS i
        CREATE (:Text {i: i, v: [_ IN range(1, 1024) | round(rand() * 99)]})"""
    nearest = """MATCH (n:Text) WITH n LIMIT 1
        CALL db.index.vector.queryNodes('vectors', 5, n.v) YIELD node RETURN count(node.v)"""
    with Cluster(1, settings=SETTINGS) as cluster:
        [node] = cluster.nodes
        run(node, f"CREATE VECTOR INDEX vectors FOR (n:Text) ON n.v OPTIONS {options}")
        for _ in range(24):
            run(node, grow)
        run(node, f"CALL db.awaitIndexes({TIMEOUT_S})")
        before_bytes, freed_bytes = {node: used_bytes(node)}, graph_bytes(node) / 2
        run(node, "MATCH (n:Text) WHERE n.i % 4 > 0 DELETE n")
        wait_until_freed(before_bytes, freed_bytes)
        assert run(node, nearest) == [[5]]


def has_huge_pages(pid: int | str | None) -> bool:
    return "THP_enabled:\t1" in Path(f"/proc/{pid}/status").read_text()


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux has transparent huge pages")
def test_a_large_node_stops_using_huge_pages_once_its_graph_shrinks() -> None:
    if not has_huge_pages("self"):
        pytest.skip("huge pages are off for this process and its children")
    with Cluster(1, settings={"limits": {"memory_bytes_max": 8_192 * MIB}}) as cluster:
        [node] = cluster.nodes

        def grow() -> None:
            with BoltConnection(node.bolt) as connection:
                connection.run(GROW, {"rows": 40_000, "text": "x" * 900})

        def are_off_after_shrinking() -> bool:
            run(node, "MATCH (n:Text) CALL (n) { DELETE n } IN TRANSACTIONS OF 100 ROWS")
            # The node samples the size of its graphs, so it may have missed the peak.
            grow()
            return not has_huge_pages(node.pid)

        grow()
        assert has_huge_pages(node.pid)
        wait_until("huge pages to be off", are_off_after_shrinking, TIMEOUT_S)


def count_in_transactions(node: Node, stop: Event) -> int:
    """Increment a counter until `stop` is set, and return how often."""
    count = 0
    with BoltConnection(node.bolt) as connection:
        while not stop.is_set():
            connection.begin()
            connection.run("MATCH (c:Counter) SET c.count = c.count + 1")
            connection.commit()
            count += 1
    return count


@pytest.mark.long
def test_memory_returns_after_a_scattered_purge_once_no_reader_needs_it() -> None:
    with Cluster(3, settings=SETTINGS) as cluster, ThreadPoolExecutor() as pool:
        leader, stop = cluster.leader(), Event()
        run(leader, "CREATE INDEX FOR (n:Text) ON n.text")
        run(leader, "CREATE (:Counter {count: 0})")
        with BoltConnection(leader.bolt) as connection:
            for _ in range(100):
                connection.run(GROW, {"rows": 3_000, "text": TEXT})
        cluster.wait_converged(TIMEOUT_S)
        # A follower returns 13 to 28 % of this without defragmentation, and 54 to 72 % with it.
        freed_bytes = 0.4 * graph_bytes(leader)
        before_bytes = {node: used_bytes(node) for node in cluster.nodes}
        summary = "MATCH (n:Text) WHERE n.text > '' RETURN count(n), sum(n.i), max(n.text)"
        follower = cluster.followers()[0]
        with BoltConnection(follower.bolt) as reader:
            reader.begin(mode="r")
            expected = reader.run(summary).rows
            for remainder in range(1, 4):
                run(leader, f"MATCH (n:Text) WHERE n.i % 4 = {remainder} DELETE n")
            counted = pool.submit(count_in_transactions, leader, stop)
            try:
                wait_until_freed({leader: before_bytes[leader]}, freed_bytes)
            finally:
                stop.set()
            assert reader.run(summary).rows == expected
        wait_until_freed(before_bytes, freed_bytes)
        for node in cluster.nodes:
            assert run(node, "MATCH (c:Counter) RETURN c.count") == [[counted.result()]]
            assert run(node, summary)[0][:2] == [75_000, 100 * sum(range(4, 3_001, 4))]
