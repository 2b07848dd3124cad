"""A node reports where its memory is, and keeps a database closed that does not fit."""

import time
from contextlib import ExitStack, suppress
from functools import partial
from typing import Any

import pytest
from tests.cluster.bounds.ledger import (
    GROW,
    GROW_INDEX,
    MIB,
    TEXT_INDEX,
    TIMEOUT_S,
    consumers,
    from_snapshot_and_log,
    is_rejected_for_memory,
    peak_bytes,
    run,
    set_limit,
    stalled_backup,
    succeeds,
)

from samyama.testing import Cluster, Timeout, wait_until
from samyama.testing.bolt import BoltConnection, BoltFailure
from samyama.testing.bolt.connection import PULL, RUN

pytestmark = pytest.mark.cluster


@pytest.mark.long
def test_the_consumers_account_for_the_memory_of_a_graph() -> None:
    with Cluster(1, settings={"limits": {"memory_bytes_max": 2_048 * MIB}}) as cluster:
        [node] = cluster.nodes
        run(node, "CREATE INDEX by_name FOR (p:P) ON p.name")
        run(
            node,
            """UNWIND range(1, 400000) AS i CALL (i) {
                CREATE (a:P {name: 'person ' + i, age: i})-[:K]->(b:P {is_new: true}), (a)<-[:K]-(b)
            } IN TRANSACTIONS OF 10000 ROWS""",
        )
        node.restart()
        run(node, "CALL gds.graph.project('g', 'P', 'K')")
        expected = {"nodes", "relationships", "properties", "projections", "index"}
        assert {names[1] for names in consumers(node) if names[0] == "neo4j"} >= expected

        def is_attributed() -> bool:
            report = consumers(node)
            return 0 < report["slack",] < 0.25 * sum(report.values())

        wait_until("the consumers to explain the growth", is_attributed, TIMEOUT_S)
        index_bytes = consumers(node)["neo4j", "index", "by_name"]
        assert 40 < index_bytes / 400_000 < 150
        assert node.metrics()['samyama_memory_consumer_bytes{consumer="index"}'] > index_bytes / 2

        with BoltConnection(node.bolt) as reader:
            reader.begin(mode="r")
            reader.run("MATCH (p:P) RETURN count(p)")
            run(node, "DROP INDEX by_name")
            old_views = ("neo4j", "old views")
            wait_until("the old view", lambda: old_views in consumers(node), TIMEOUT_S)
            assert consumers(node)[old_views] == pytest.approx(index_bytes, rel=0.1)
            # The writer's view shares this index with the published one.
            run(node, "CREATE INDEX again FOR (p:P) ON p.name")
            wait_until(
                "the new index", lambda: ("neo4j", "index", "again") in consumers(node), TIMEOUT_S
            )
            wait_until("it to count once", is_attributed, TIMEOUT_S)
        run(node, "CALL gds.graph.drop('g')")
        dropped = {("neo4j", "index", "by_name"), ("neo4j", "projections"), old_views}
        wait_until("them to disappear", lambda: not dropped & set(consumers(node)), TIMEOUT_S)


@from_snapshot_and_log
@pytest.mark.long
def test_a_database_that_does_not_fit_stays_closed_until_it_does(log_bytes: int) -> None:
    settings = {"raft": {"snapshot_log_bytes": log_bytes}, "history": {"bytes_max": 4 * MIB}}
    with Cluster(1, settings=settings) as cluster:
        [node] = cluster.nodes
        run(node, "CREATE DATABASE later WAIT", "system")
        for _ in range(20):
            run(node, GROW)
            run(node, GROW, "later")
        count = run(node, "MATCH (n) RETURN count(n)")
        run(node, "STOP DATABASE neo4j WAIT", "system")
        # Each database has 200 MiB, and the program less than 100.
        set_limit(cluster, node, 360 * MIB)
        node.restart()
        run(node, "START DATABASE neo4j", "system")
        wait_until("the rejection", lambda: is_rejected_for_memory(node), TIMEOUT_S)
        assert peak_bytes(node) < 540 * MIB + log_bytes

        # The database that was serving opens first.
        node.stop()
        node.start()
        wait_until("startup", lambda: "node started" in node.log_tail(3), TIMEOUT_S)
        assert is_rejected_for_memory(node)
        assert run(node, "MATCH (n) RETURN count(n)", "later") == [[200_000]]
        # A retry would be futile, and would take the memory that the other database needs.
        with pytest.raises(Timeout):
            wait_until("a retry", lambda: node.metrics()["samyama_quarantines_total"] > 1, 4)

        run(node, "STOP DATABASE later WAIT", "system")
        wait_until("the retry", lambda: not is_rejected_for_memory(node), TIMEOUT_S)
        node.wait_ready()
        assert run(node, "MATCH (n) RETURN count(n)") == count


def test_a_database_whose_projections_exceed_its_share_can_drop_them() -> None:
    settings = {"limits": {"memory_bytes_max": 300 * MIB}, "history": {"bytes_max": 4 * MIB}}
    with Cluster(1, settings=settings) as cluster:
        [node] = cluster.nodes
        run(node, "CREATE DATABASE other WAIT", "system")
        for _ in range(5):
            run(node, "UNWIND range(1, 20000) AS i CREATE (a)-[:K]->(b), (a)<-[:K]-(b)")
        run(node, "CALL gds.graph.project('first', '*', '*')")
        while succeeds(node, "CALL gds.graph.project(randomUUID(), '*', '*')"):
            pass
        while succeeds(node, GROW.replace("10000", "2000"), "other"):
            pass
        run(node, "CALL gds.graph.drop('first')")


def test_a_batched_statement_does_not_continue_on_a_stopped_database() -> None:
    query = """CALL apoc.util.sleep(900) MATCH (m:Missing) CALL (m) { DELETE m } IN TRANSACTIONS
        WITH count(*) AS deleted MATCH (n) RETURN count(n)"""
    with Cluster(1) as cluster, BoltConnection(cluster.nodes[0].bolt) as client:
        client.run("CREATE ()")
        client.send((RUN, query, {}, {}), (PULL, {"n": -1}))
        time.sleep(0.2)
        run(cluster.nodes[0], "STOP DATABASE neo4j WAIT", "system")
        client.summary()
        rows: list[list[Any]] = []
        with suppress(BoltFailure):
            client.summary(rows)
        assert rows in ([], [[1]])


def test_a_small_database_does_not_wait_for_a_large_one_that_loads() -> None:
    with Cluster(1) as cluster:
        [node] = cluster.nodes
        for _ in range(15):
            run(node, GROW_INDEX)
        run(node, TEXT_INDEX)
        run(node, "STOP DATABASE neo4j WAIT", "system")
        run(node, "START DATABASE neo4j", "system")
        run(node, "CREATE DATABASE small WAIT", "system")
        assert run(node, "SHOW DATABASE neo4j YIELD currentStatus", "system") == [["starting"]]
        # Both commands cancel a load.
        run(node, "STOP DATABASE neo4j WAIT", "system")
        run(node, "START DATABASE neo4j", "system")
        run(node, "DROP DATABASE neo4j WAIT", "system")
        wait_until("the deletion", lambda: "deleted the data" in node.log_text(), TIMEOUT_S)
        assert node.log_text().count("{database=neo4j}: members:") == 1, "it has loaded"
        assert "ERROR" not in node.log_text()


@pytest.mark.long
def test_the_memory_of_a_dropped_database_returns() -> None:
    with Cluster(1, settings={"limits": {"memory_bytes_max": 2_048 * MIB}}) as cluster:
        [node] = cluster.nodes
        initial_bytes = sum(consumers(node).values())
        # Every 500th string repeats, and so is interned. The strings are almost as long as that allows, so that a
        # quarter of the graph exceeds the 30 to 40 MiB that the threads of a used node keep, whatever its size.
        grow = """UNWIND range(1, 20000) AS i WITH i, randomUUID() + left($text, 76) AS text
            CREATE (:Text {text: text, again: CASE WHEN i % 500 = 0 THEN text END})"""
        for _ in range(60):
            run(node, grow)
        grown_bytes = sum(consumers(node).values()) - initial_bytes

        def has_returned() -> bool:
            return sum(consumers(node).values()) - initial_bytes < grown_bytes / 4

        endless = "MATCH (a), (b) WHERE a.text + b.text = '' "
        running = [
            "MATCH (n) RETURN n",  # The client stops reading.
            endless + "RETURN count(*)",
            endless + "SET a.found = true",
            endless + "CALL (a) { SET a.found = true } IN TRANSACTIONS",
        ]
        with ExitStack() as stack:
            reader, writer, *clients = (
                stack.enter_context(BoltConnection(node.bolt)) for _ in range(2 + len(running))
            )
            reader.run("MATCH (n) RETURN count(n)", tx_metadata={"samyama.as_of": 59})
            reader.begin(mode="r")
            reader.run("MATCH (n) RETURN count(n)")
            writer.begin()
            writer.run("CREATE ()")
            for client, query in zip(clients, running, strict=True):
                client.send((RUN, query, {}, {}), (PULL, {"n": -1}))
            wait_until("all to start", lambda: len(run(node, "SHOW TRANSACTIONS")) == 7, TIMEOUT_S)
            run(node, "DROP DATABASE neo4j WAIT", "system")
            wait_until("the memory to return", has_returned, TIMEOUT_S)
            with pytest.raises(BoltFailure, match="stopped, dropped or moved"):
                reader.run("RETURN 1")
            for client in clients:
                client.summary()
                with pytest.raises(BoltFailure) as failure:
                    client.summary([])
                assert failure.value.code.startswith("Neo.TransientError")


@pytest.mark.long
def test_a_stalled_backup_does_not_keep_its_database_from_restarting() -> None:
    settings = {"limits": {"memory_bytes_max": 450 * MIB}, "history": {"bytes_max": 4 * MIB}}
    with Cluster(1, settings=settings | {"raft": {"snapshot_log_bytes": 8 * MIB}}) as cluster:
        [node] = cluster.nodes
        for _ in range(19):
            wait_until("a write", partial(succeeds, node, GROW), TIMEOUT_S)
        with stalled_backup(node):
            run(node, "STOP DATABASE neo4j WAIT", "system")
            run(node, "START DATABASE neo4j WAIT", "system")
            assert run(node, "MATCH (n) RETURN count(n)") == [[190_000]]


@pytest.mark.long
def test_a_vector_index_is_built_within_the_limit() -> None:
    """The HNSW graph is built long after its vectors were accepted, and here is ten times as large."""
    with Cluster(1, settings={"limits": {"memory_bytes_max": 300 * MIB}}) as cluster:
        [node] = cluster.nodes
        options = "`vector.dimensions`: 4, `vector.hnsw.m`: 512, `vector.hnsw.ef_construction`: 4"
        run(node, f"CREATE VECTOR INDEX v FOR (n:V) ON n.v OPTIONS {{indexConfig: {{{options}}}}}")

        def fill() -> None:
            for _ in range(100):
                run(node, "UNWIND range(1, 2000) AS i CREATE (:V {v: [rand(), rand(), rand(), 1]})")

        with pytest.raises(BoltFailure, match="cannot grow"):
            fill()
        run(node, "CALL db.awaitIndexes()")
        assert peak_bytes(node) < 450 * MIB
        assert "build is paused" not in node.log_text()

        set_limit(cluster, node, 150 * MIB)
        node.restart()
        wait_until("the build to pause", lambda: "build is paused" in node.log_text(), TIMEOUT_S)
        assert len(run(node, "CALL db.index.vector.queryNodes('v', 3, [1, 1, 1, 1])")) == 3
        assert peak_bytes(node) < 200 * MIB


def test_stopped_databases_take_no_memory_after_a_restart() -> None:
    with Cluster(1) as cluster:
        [node] = cluster.nodes
        initial_bytes = sum(consumers(node).values())
        for number in range(8):
            run(node, f"CREATE DATABASE tenant{number} WAIT", "system")
            run(node, GROW, f"tenant{number}")
            run(node, f"STOP DATABASE tenant{number} WAIT", "system")
        node.restart()
        wait_until(
            "the memory to return",
            lambda: sum(consumers(node).values()) < initial_bytes + 40 * MIB,
            TIMEOUT_S,
        )


def test_short_entries_that_update_many_indexes_trigger_a_snapshot() -> None:
    with Cluster(1, settings={"raft": {"snapshot_log_bytes": 4 * MIB}}) as cluster:
        [node] = cluster.nodes
        for other in "abcdefghij":
            run(node, f"CREATE INDEX FOR (n:{other}) ON n.key")
        run(node, "UNWIND range(1, 5000) AS i CREATE (:a:b:c:d:e:f:g:h:i:j {key: i})")
        assert not node.status().snapshot_index
        run(node, "MATCH (n) SET n.key = 0")
        run(node, "MATCH (n) SET n.key = 1")
        assert node.metrics()["samyama_log_bytes"] < MIB
        wait_until("a snapshot", lambda: node.status().snapshot_index, TIMEOUT_S)


@pytest.mark.parametrize(
    "shrink", ["DROP INDEX texts", "DROP INDEX wide", "MATCH (n) REMOVE n.a", "MATCH (n) DELETE n"]
)
def test_a_database_that_shrinks_takes_a_snapshot(shrink: str) -> None:
    """Otherwise a restart would need its former size, which other databases may have taken."""
    with Cluster(1, settings={"raft": {"snapshot_log_bytes": 8 * MIB}}) as cluster:
        [node] = cluster.nodes
        for _ in range(5):
            run(node, GROW_INDEX)
        run(node, "MATCH (n) SET n += {a: 1, b: 1, c: 1, d: 1}")
        run(node, TEXT_INDEX)
        run(node, "CREATE INDEX wide FOR (n:Text) ON (n.a, n.b, n.c, n.d, n.text)")
        run(node, "CALL db.awaitIndexes()")
        assert not node.status().snapshot_index
        run(node, shrink)
        wait_until("a snapshot", lambda: node.status().snapshot_index, TIMEOUT_S)
