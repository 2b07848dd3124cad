"""Memory returns after drops and scattered deletions, while the database keeps serving."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor
from threading import Event

import pytest
from tests.cluster.bounds.ledger import MIB, TIMEOUT_S, consumers, run

from samyama.testing import Cluster, Node, wait_until
from samyama.testing.bolt import BoltConnection

pytestmark = pytest.mark.cluster

SETTINGS = {
    # Huge pages would add tens of megabytes of noise.
    "limits": {"memory_bytes_max": 2_048 * MIB},
    "history": {"bytes_max": 4 * MIB},
    "raft": {"snapshot_log_bytes": 8 * MIB},
}
GROW = """UNWIND range(1, $rows) AS i
    CREATE (:Text {i: i, a: rand(), b: rand(), c: rand(), d: rand(), text: $text + rand()})"""
TEXT = "x" * 200


def used_bytes(node: Node) -> int:
    return sum(consumers(node).values())


def wait_until_freed(before_bytes: dict[Node, int], freed_bytes: float) -> None:
    wait_until(
        "the memory to return",
        lambda: all(used_bytes(node) < used - freed_bytes for node, used in before_bytes.items()),
        TIMEOUT_S,
    )


@pytest.mark.parametrize("drop", ["DROP DATABASE large WAIT", "DROP INDEX wide"])
def test_memory_returns_although_other_data_grew_at_the_same_time(drop: str) -> None:
    """The allocator returns a page only when all of it is free."""
    drops_index = "INDEX" in drop
    with Cluster(3, settings=SETTINGS) as cluster:
        node = cluster.nodes[0]
        run(node, "CREATE DATABASE large WAIT", "system")
        if drops_index:
            run(node, "CREATE INDEX wide FOR (n:Text) ON (n.a, n.b, n.c)", "large")
            run(node, "CREATE INDEX kept FOR (n:Text) ON (n.b, n.c, n.d)", "large")
        with BoltConnection(cluster.leader(database="large").bolt) as connection:
            for _ in range(1_200):
                connection.run(GROW, {"rows": 200, "text": TEXT}, db="large")
                connection.run(GROW, {"rows": 50, "text": TEXT}, db="neo4j")
        cluster.wait_converged(TIMEOUT_S)
        consumer = ("large", "index", "wide") if drops_index else ("large", "properties")
        dropped_bytes = consumers(node)[consumer]
        before_bytes = {node: used_bytes(node) for node in cluster.nodes}
        run(node, drop, "large" if drops_index else "system")
        wait_until_freed(before_bytes, dropped_bytes * 2 / 3)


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


def test_memory_returns_after_a_scattered_purge_once_no_reader_needs_it() -> None:
    with Cluster(3, settings=SETTINGS) as cluster, ThreadPoolExecutor() as pool:
        leader, stop = cluster.leader(), Event()
        run(leader, "CREATE INDEX FOR (n:Text) ON n.text")
        run(leader, "CREATE (:Counter {count: 0})")
        with BoltConnection(leader.bolt) as connection:
            for _ in range(100):
                connection.run(GROW, {"rows": 3_000, "text": TEXT})
        cluster.wait_converged(TIMEOUT_S)
        graph_bytes = sum(size for names, size in consumers(leader).items() if names[0] == "neo4j")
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
                wait_until_freed({leader: before_bytes[leader]}, graph_bytes / 2)
            finally:
                stop.set()
            assert reader.run(summary).rows == expected
        wait_until_freed(before_bytes, graph_bytes / 2)
        for node in cluster.nodes:
            assert run(node, "MATCH (c:Counter) RETURN c.count") == [[counted.result()]]
            assert run(node, summary)[0][:2] == [75_000, 100 * sum(range(4, 3_001, 4))]
