"""An index that does not fit in memory is paused, and never takes the memory of data."""

from functools import partial

import pytest
from tests.cluster.bounds.ledger import (
    GROW,
    GROW_INDEX,
    MIB,
    TEXT_INDEX,
    TIMEOUT_S,
    consumers,
    from_snapshot_and_log,
    peak_bytes,
    run,
    set_limit,
    succeeds,
)

from samyama._client.admin import Admin
from samyama.testing import Cluster, Timeout, wait_until
from samyama.testing.bolt import BoltConnection, BoltFailure

pytestmark = pytest.mark.cluster

STATES = "SHOW INDEXES YIELD state, type WHERE type <> 'LOOKUP' RETURN state"


@from_snapshot_and_log
@pytest.mark.long
def test_a_database_opens_without_an_index_that_does_not_fit(log_bytes: int) -> None:
    raft = {"snapshot_log_bytes": log_bytes, "snapshot_log_percent": 0}
    with Cluster(1, settings={"raft": raft, "history": {"bytes_max": 4 * MIB}}) as cluster:
        [node] = cluster.nodes
        run(node, TEXT_INDEX)
        run(node, "CREATE CONSTRAINT unique FOR (n:Text) REQUIRE n.text IS UNIQUE")
        for _ in range(20):
            run(node, GROW_INDEX)
        [[text]] = run(node, "MATCH (n) RETURN n.text LIMIT 1")
        set_limit(cluster, node, 180 * MIB)
        node.restart()
        wait_until("the build to pause", lambda: "is paused" in node.log_text(), TIMEOUT_S)
        states = run(node, "SHOW INDEXES YIELD name, state, type WHERE type <> 'LOOKUP'")
        assert [row[:2] for row in states] == [["texts", "POPULATING"], ["unique", "ONLINE"]]
        assert run(node, f"MATCH (n:Text) WHERE n.text ENDS WITH '{text}' RETURN count(n)") == [[1]]
        # The limit, the allowances of a load, and the mapped libraries.
        assert peak_bytes(node) < (180 + 45 + 60) * MIB + min(log_bytes, 100 * MIB)
        run(node, TEXT_INDEX.replace("texts", "texts IF NOT EXISTS"))
        # Writes neither reserve memory for the index, nor admit it.
        for _ in range(10):
            run(node, GROW_INDEX.replace("7000", "300"))
        assert ("neo4j", "index builds") not in consumers(node)
        while run(node, "MATCH (n) WITH n SKIP 1000 LIMIT 5000 DELETE n RETURN count(*)") != [[0]]:
            pass
        run(node, f"CALL db.awaitIndexes({TIMEOUT_S})")


@pytest.mark.long
def test_a_build_stops_if_the_index_is_larger_than_its_estimate() -> None:
    """Each byte of these vectors takes four in the index."""
    add = "UNWIND range(1, 4000) AS i CREATE (:V {v: vector([i % 99 + 1] + $rest, 1024, INTEGER8)})"
    with Cluster(1, settings={"history": {"bytes_max": 4 * MIB}}) as cluster:
        [node] = cluster.nodes
        run(node, "CREATE VECTOR INDEX v FOR (n:V) ON n.v")
        for _ in range(12):
            run(node, add.replace("$rest", str([1] * 1_023)))
        set_limit(cluster, node, 270 * MIB)
        node.restart()
        wait_until("the build to pause", lambda: "an index does" in node.log_text(), TIMEOUT_S)
        wait_until("a write", partial(succeeds, node, "CREATE ()"), TIMEOUT_S)
        with pytest.raises(BoltFailure, match="MemoryPoolOutOfMemoryError"):
            run(node, f"CALL db.index.vector.queryNodes('v', 1, {[1] * 1_024})")


@pytest.mark.long
def test_the_index_of_one_database_does_not_keep_another_closed() -> None:
    with Cluster(1, settings={"history": {"bytes_max": 4 * MIB}}) as cluster:
        [node] = cluster.nodes
        run(node, "CREATE DATABASE larger WAIT", "system")
        for _ in range(15):
            run(node, GROW_INDEX)
        for _ in range(20):
            run(node, GROW, "larger")
        run(node, TEXT_INDEX)
        set_limit(cluster, node, 370 * MIB)
        node.restart()
        wait_until("the build to pause", lambda: "is paused" in node.log_text(), TIMEOUT_S)
        assert "reopened without its indexes" in node.log_text()

        for commands in (["STOP DATABASE larger"], ["STOP DATABASE neo4j", "START DATABASE neo4j"]):
            for command in commands:
                run(node, f"{command} WAIT", "system")
            with pytest.raises(Timeout):
                wait_until("the index", lambda: run(node, STATES) == [["ONLINE"]], 3)
        run(node, "START DATABASE larger WAIT", "system")
        assert run(node, "MATCH (n) RETURN count(n)", "larger") == [[200_000]]
        assert node.metrics()["samyama_quarantines_total"] == 0

        # A quarantine does not cost it that priority.
        for limit_bytes in (150 * MIB, 370 * MIB):
            set_limit(cluster, node, limit_bytes)
            node.stop()
            node.start()
            wait_until(
                "startup",
                lambda: "node started" in node.log_text().rpartition("has stopped")[2],
                TIMEOUT_S,
            )
        assert run(node, "MATCH (n) RETURN count(n)", "larger") == [[200_000]]

        # Everything fits within the restart allowance, but the node would reject all writes.
        set_limit(cluster, node, 0)
        node.restart()
        # The other consumers shrink under memory pressure, so they could bring the node below the limit.
        needed_bytes = sum(
            size_bytes
            for names, size_bytes in consumers(node).items()
            if names[-1] not in ("slack", "log", "history")
        )
        set_limit(cluster, node, needed_bytes - 10 * MIB)
        node.restart()
        wait_until("a write", partial(succeeds, node, "CREATE ()"), TIMEOUT_S)

        run(node, "DROP DATABASE larger WAIT", "system")
        run(node, f"CALL db.awaitIndexes({TIMEOUT_S})")


@pytest.mark.long
def test_a_replica_with_a_pending_catch_up_gives_up_its_index() -> None:
    with Cluster(3, settings={"history": {"bytes_max": 4 * MIB}}) as cluster:
        run(cluster.nodes[0], "CREATE DATABASE larger WAIT", "system")
        leader, follower = cluster.leader(), cluster.followers()[0]
        for _ in range(15):
            run(leader, GROW_INDEX)
        for _ in range(20):
            run(leader, GROW, "larger")
        run(leader, TEXT_INDEX)
        cluster.wait_converged(TIMEOUT_S)
        follower.stop()
        with BoltConnection(leader.bolt) as writer:
            for letter in "abcdefghijklmnopqrstuvwxyz":
                writer.run("MERGE (b:Blob) SET b.text = $text", {"text": letter * MIB})
        set_limit(cluster, follower, 400 * MIB)
        follower.restart()
        cluster.wait_converged(TIMEOUT_S)
        assert "reopened without its indexes" in follower.log_text()
        assert follower.metrics()["samyama_quarantines_total"] == 0


@pytest.mark.long
def test_an_index_that_fits_returns_although_its_estimate_does_not() -> None:
    """The vocabulary is too large for the estimate to recognize repeated words."""
    add = """UNWIND range(1, 5000) AS i
        CREATE (:Doc {text: reduce(text = '', _ IN range(1, 40) | text + ' w' + toInteger(rand() * 700000))})"""
    with Cluster(1, settings={"history": {"bytes_max": 4 * MIB}}) as cluster:
        [node] = cluster.nodes
        run(node, "CREATE DATABASE larger WAIT", "system")
        for _ in range(14):
            run(node, add)
        for _ in range(25):
            run(node, GROW, "larger")
        run(node, "CREATE FULLTEXT INDEX words FOR (n:Doc) ON EACH [n.text]")
        set_limit(cluster, node, 250 * MIB)
        node.stop()
        node.start()
        wait_until("the reopening", lambda: "without its indexes" in node.log_text(), TIMEOUT_S)
        wait_until("the rejection", lambda: "is quarantined" in node.log_text(), TIMEOUT_S)
        run(node, f"CALL db.awaitIndexes({TIMEOUT_S})")


@pytest.mark.long
def test_a_write_does_not_build_the_paused_index_of_a_constraint() -> None:
    with Cluster(3, settings={"history": {"bytes_max": 4 * MIB}}) as cluster:
        follower = cluster.followers()[0]
        set_limit(cluster, follower, 200 * MIB)
        follower.restart()
        leader = cluster.leader()
        for first in range(0, 800_000, 40_000):
            ids = f"UNWIND range({first}, {first + 39_999}) AS i"
            run(leader, f"{ids} CREATE (:Key {{a: i, b: i, c: i, d: i}})")
        run(leader, "CREATE CONSTRAINT key FOR (n:Key) REQUIRE (n.a, n.b, n.c, n.d) IS UNIQUE")
        wait_until("the build to pause", lambda: "is paused" in follower.log_text(), TIMEOUT_S)
        Admin(leader.http).transfer_leadership(follower.id)
        with pytest.raises(BoltFailure, match="OutOfMemoryError"):
            run(follower, "CREATE (:Key {a: -1, b: 0, c: 0, d: 0})")
        run(follower, "DROP CONSTRAINT key")


def test_indexes_that_do_not_all_fit_leave_room_for_writes() -> None:
    labels = "ABCDEFGHIJKLMNOP"
    with Cluster(1, settings={"history": {"bytes_max": 4 * MIB}}) as cluster:
        [node] = cluster.nodes
        run(node, GROW_INDEX.replace("Text", ":".join(labels)))
        for label in labels:
            run(node, f"CREATE TEXT INDEX FOR (n:{label}) ON n.text")
        set_limit(cluster, node, 140 * MIB)
        node.restart()

        def is_settled() -> bool:
            online = run(node, STATES).count(["ONLINE"])
            return online + node.log_text().count("is paused") >= len(labels)

        wait_until("every index to be built or paused", is_settled, TIMEOUT_S)
        assert {state for [state] in run(node, STATES)} == {"ONLINE", "POPULATING"}
        wait_until("a write", partial(succeeds, node, "CREATE ()"), TIMEOUT_S)


@pytest.mark.long
def test_an_earlier_state_is_readable_without_its_dropped_index() -> None:
    search = "CALL db.index.fulltext.queryNodes('words', 'needle') YIELD node RETURN count(node)"
    with Cluster(1) as cluster:
        [node] = cluster.nodes
        for _ in range(15):
            run(node, GROW_INDEX)
        run(node, "UNWIND range(1, 500) AS i CREATE (:Word {text: 'needle ' + i})")
        run(node, "CREATE FULLTEXT INDEX words FOR (n:Word) ON EACH [n.text]")
        run(node, TEXT_INDEX)
        set_limit(cluster, node, 180 * MIB)
        node.restart()
        wait_until("the build to pause", lambda: "is paused" in node.log_text(), TIMEOUT_S)
        [[last]] = run(node, "CALL samyama.history.transactions() YIELD txId RETURN max(txId)")
        with BoltConnection(node.bolt) as old, BoltConnection(node.bolt) as past:
            old.begin(mode="r")
            old.run("MATCH (n) RETURN count(n)")
            run(node, "DROP INDEX texts")
            run(node, "DROP INDEX words")
            count = "MATCH (n:Text) WHERE n.text CONTAINS '-' RETURN count(n)"
            for query, expected in ((count, 105_000), (search, 500)):
                assert old.run(query).value == expected
                assert past.run(query, tx_metadata={"samyama.as_of": last}).value == expected
        assert peak_bytes(node) < (180 + 45 + 60) * MIB


def test_an_index_that_only_an_earlier_state_has_is_charged() -> None:
    with Cluster(1) as cluster, BoltConnection(cluster.nodes[0].bolt) as past:
        [node] = cluster.nodes
        run(node, GROW_INDEX)
        run(node, "CREATE FULLTEXT INDEX words FOR (n:Text) ON EACH [n.text]")
        [[last]] = run(node, "CALL samyama.history.transactions() YIELD txId RETURN max(txId)")
        run(node, "DROP INDEX words")
        past.begin(mode="r", tx_metadata={"samyama.as_of": last})
        past.run("CALL db.index.fulltext.queryNodes('words', 'x')")
        assert consumers(node)["neo4j", "time travel"] > MIB
