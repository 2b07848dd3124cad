"""A node reports where its memory is, and keeps a database closed that does not fit."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager, suppress
from functools import partial
from pathlib import Path
from typing import Any
from urllib.request import Request, urlopen

import pytest

from samyama.testing import Cluster, Node, Timeout, wait_until
from samyama.testing.bolt import BoltConnection, BoltFailure
from samyama.testing.bolt.connection import PULL, RUN

pytestmark = pytest.mark.cluster

MIB = 1 << 20
TIMEOUT_S = 60
#: Adds about 10 MB.
GROW = "UNWIND range(1, 10000) AS i CREATE (:Filler {i: i, text: $text + rand()})"
TEXT_INDEX = "CREATE TEXT INDEX texts FOR (n:Text) ON n.text"
#: Adds about 10 MB, almost all of it to that index.
GROW_INDEX = (
    "UNWIND range(1, 7000) AS i CREATE (:Text {text: randomUUID() + randomUUID() + randomUUID()})"
)
#: Adds about 12 MB, but only 1 MB to the log.
GROW_LONG_TEXTS = """UNWIND range(1, 1000) AS i
    CREATE (:Text {text: reduce(text = '', _ IN range(1, 27) | text + randomUUID())})"""
THREE_INDEXES = [f"CREATE TEXT INDEX FOR (n:{label}) ON n.text" for label in "ABC"]


def run(node: Node, query: str, database: str = "neo4j") -> list[list[Any]]:
    with BoltConnection(node.bolt) as connection:
        return connection.run(query, {"text": "x" * 1_000}, db=database).rows


def succeeds(node: Node, query: str, database: str = "neo4j") -> bool:
    with suppress(BoltFailure):
        run(node, query, database)
        return True
    return False


def consumers(node: Node) -> dict[tuple[str, ...], int]:
    rows = run(node, "CALL samyama.memory()", "system")
    return {tuple(filter(None, names)): size_bytes for *names, size_bytes in rows}


def is_rejected_for_memory(node: Node) -> bool:
    try:
        run(node, "RETURN 1")
    except BoltFailure as failure:
        return "does not fit in memory" in failure.message
    return False


@contextmanager
def stalled_backup(node: Node) -> Iterator[None]:
    with urlopen(Request(f"http://{node.http}/backup/neo4j/1", b"", {"X-Samyama-Request": "1"})):
        yield


def set_limit(cluster: Cluster, node: Node, limit_bytes: int) -> None:
    cluster.settings["limits"] = {"memory_bytes_max": limit_bytes}
    cluster.write_config(node)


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


def peak_bytes(node: Node) -> int:
    status = Path(f"/proc/{node.pid}/status").read_text()
    return 1_024 * int(status.partition("VmHWM:")[2].split()[0])


@pytest.mark.parametrize(
    ("log_bytes", "has_index"), [(MIB, True), (1_024 * MIB, False)], ids=["snapshot", "log"]
)
def test_a_database_that_does_not_fit_stays_closed_until_it_does(
    log_bytes: int, has_index: bool
) -> None:
    settings = {"raft": {"snapshot_log_bytes": log_bytes}, "history": {"bytes_max": 4 * MIB}}
    with Cluster(1, settings=settings) as cluster:
        [node] = cluster.nodes
        run(node, "CREATE DATABASE later WAIT", "system")
        for _ in range(20):
            run(node, GROW_INDEX if has_index else GROW)
            run(node, GROW, "later")
        run(node, TEXT_INDEX)
        run(node, "CALL db.awaitIndexes()")
        count = run(node, "MATCH (n) RETURN count(n)")
        run(node, "STOP DATABASE neo4j WAIT", "system")
        # Each database has 200 MiB, and the program less than 100.
        set_limit(cluster, node, 360 * MIB)
        node.restart()
        run(node, "START DATABASE neo4j", "system")
        wait_until("the rejection", lambda: is_rejected_for_memory(node), TIMEOUT_S)
        assert peak_bytes(node) < 540 * MIB + log_bytes, "an index build ignored the limit"

        # The database that was serving opens first, although the other one has smaller files.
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


@pytest.mark.parametrize("log_bytes", [MIB, 1_024 * MIB], ids=["snapshot", "log"])
def test_a_follower_survives_a_catch_up_that_does_not_fit(log_bytes: int) -> None:
    settings = {"raft": {"snapshot_log_bytes": log_bytes}, "history": {"bytes_max": 4 * MIB}}
    with Cluster(3, settings=settings) as cluster:
        run(cluster.nodes[0], "CREATE DATABASE small WAIT", "system")
        cluster.wait_converged()
        leader, follower = cluster.leader(), cluster.followers()[0]
        set_limit(cluster, follower, 200 * MIB)
        follower.stop()
        for _ in range(30):
            run(leader, GROW)
        follower.start()
        wait_until("the rejection", lambda: "does not fit" in follower.log_text(), TIMEOUT_S)
        assert run(follower, "CREATE () RETURN 1", "small") == [[1]]

        set_limit(cluster, follower, 0)
        follower.restart()
        cluster.wait_converged(TIMEOUT_S)
        # A small database opens before one with a large snapshot, although it was created later.
        log = follower.log_text().rpartition("the node has stopped")[2]
        assert log_bytes > MIB or log.index("database=small") < log.index("database=neo4j")

        # A replica that only lacks memory is not kept for analysis.
        rejections = follower.log_text().count("does not fit")
        set_limit(cluster, follower, 200 * MIB)
        follower.stop()
        follower.start()
        wait_until(
            "the rejection",
            lambda: follower.log_text().count("does not fit") > rejections,
            TIMEOUT_S,
        )
        run(leader, "DROP DATABASE neo4j WAIT", "system")
        wait_until("the deletion", lambda: "deleted the data" in follower.log_text(), TIMEOUT_S)
        assert not list(follower.directory.glob("data/quarantine/*"))


@pytest.mark.parametrize("log_bytes", [MIB, 1_024 * MIB], ids=["snapshot", "log"])
def test_a_new_replica_that_does_not_fit_gets_no_vote(log_bytes: int) -> None:
    """It ends above the limit, but within what a load may take temporarily."""
    raft = {"snapshot_log_bytes": log_bytes, "snapshot_log_percent": 0}
    with Cluster(3, settings={"raft": raft, "history": {"bytes_max": 4 * MIB}}) as cluster:
        run(cluster.nodes[0], "CREATE DATABASE single TOPOLOGY 1 PRIMARY WAIT", "system")
        primary = next(n for n in cluster if n.id == cluster.database_leaders()["single"])
        others = [node for node in cluster if node is not primary]
        for node in others:
            set_limit(cluster, node, 180 * MIB)
            node.restart()
        for _ in range(14):
            run(primary, GROW, "single")
        run(primary, "ALTER DATABASE single SET TOPOLOGY 3 PRIMARIES", "system")
        wait_until(
            "the rejections", lambda: all("does not fit" in n.log_text() for n in others), TIMEOUT_S
        )
        assert run(primary, "CREATE () RETURN 1", "single") == [[1]]


@pytest.mark.parametrize(
    ("leave", "rejoin", "missed"),
    [
        (Node.stop, Node.start, THREE_INDEXES),
        (Node.pause, Node.resume, THREE_INDEXES),
        (Node.pause, Node.resume, [GROW] * 15),
        (Node.pause, Node.resume, [GROW_LONG_TEXTS] * 10),
    ],
    ids=["restarted-indexes", "paused-indexes", "paused-nodes", "paused-long-texts"],
)
def test_a_follower_stays_within_its_limit_when_it_returns(
    leave: Callable[[Node], object], rejoin: Callable[[Node], object], missed: list[str]
) -> None:
    raft = {"snapshot_log_bytes": 32 * MIB, "snapshot_log_percent": 10_000}
    with Cluster(3, settings={"raft": raft, "history": {"bytes_max": 4 * MIB}}) as cluster:
        follower = cluster.followers()[0]
        set_limit(cluster, follower, 150 * MIB)
        follower.restart()
        leader = cluster.leader()
        for _ in range(8):
            run(leader, GROW_INDEX.replace(":Text", ":A:B:C"))
        run(leader, TEXT_INDEX)
        cluster.wait_converged(TIMEOUT_S)
        leave(follower)
        for query in missed:
            run(leader, query)
        rejoin(follower)
        wait_until("the rejection", lambda: "does not fit" in follower.log_text(), TIMEOUT_S)
        assert peak_bytes(follower) < 300 * MIB


def test_a_follower_that_the_quorum_needs_limits_what_its_leader_adds() -> None:
    with Cluster(3, settings={"history": {"bytes_max": 4 * MIB}}) as cluster:
        follower, absent = cluster.followers()
        set_limit(cluster, follower, 200 * MIB)
        follower.restart()
        absent.stop()
        leader = cluster.leader()
        for _ in range(10):
            run(leader, GROW_INDEX.replace(":Text", ":A:B:C"))
        for query in THREE_INDEXES:
            run(leader, query)
        wait_until("a build to pause", lambda: "is paused" in follower.log_text(), TIMEOUT_S)
        run(leader, "CREATE FULLTEXT INDEX words FOR (n:A) ON EACH [n.text]")
        wait_until("another to pause", lambda: "words" in follower.log_text(), TIMEOUT_S)
        with pytest.raises(BoltFailure, match="MemoryPoolOutOfMemoryError"):
            run(follower, "CALL db.index.fulltext.queryNodes('words', 'x')")
        assert peak_bytes(follower) < 250 * MIB
        for [name] in run(
            leader, "SHOW INDEXES YIELD name, type WHERE type <> 'LOOKUP' RETURN name"
        ):
            run(leader, f"DROP INDEX {name}")

        def fill() -> None:
            for _ in range(100):
                run(leader, GROW)
                # Memory must not grow faster than the nodes exchange their reports.
                time.sleep(0.2)

        with BoltConnection(follower.bolt) as idle:
            idle.send((RUN, "RETURN $text", {"text": "x" * 9 * MIB}, {}))
            idle.summary()
            with pytest.raises(BoltFailure, match=f"node {follower.id}, which has a replica"):
                fill()
            assert not succeeds(leader, "MATCH (n:Filler) WITH n LIMIT 1 SET n.i = 0")
            # What an administrator's sessions keep does not use up the reserve for repairs.
            assert consumers(follower)["neo4j", "transactions"] > 8 * MIB
        assert peak_bytes(follower) < 330 * MIB
        run(leader, "MATCH (n) CALL (n) { DELETE n } IN TRANSACTIONS")
        wait_until("growth to resume", lambda: succeeds(leader, "CREATE ()"), TIMEOUT_S)


def test_projections_do_not_block_the_writes_of_another_database() -> None:
    settings = {"history": {"bytes_max": 4 * MIB}, "shares": {"database_percent": 100}}
    with Cluster(3, settings=settings | {"limits": {"memory_bytes_max": 400 * MIB}}) as cluster:
        [node, *_] = cluster.nodes
        for name in ("second", "third"):
            run(node, f"CREATE DATABASE {name} WAIT", "system")
        owner, leaders = cluster.leader(), cluster.database_leaders()
        other = next(name for name in ("second", "third") if leaders[name] != owner.id)
        for _ in range(5):
            run(node, "UNWIND range(1, 20000) AS i CREATE (a)-[:K]->(b), (a)<-[:K]-(b)")
        while consumers(owner).get(("neo4j", "projections"), 0) < 100 * MIB:
            run(owner, "CALL gds.graph.project(randomUUID(), '*', '*')")

        def is_evicted() -> bool:
            succeeds(node, GROW, other)
            return ("neo4j", "projections") not in consumers(owner)

        wait_until("the eviction", is_evicted, TIMEOUT_S, interval_s=0.1)
        assert "dropping graph projections" in owner.log_text()
        wait_until("writes to resume", partial(succeeds, node, "CREATE ()", other), TIMEOUT_S)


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


def test_three_leaders_do_not_each_commit_all_the_memory() -> None:
    with Cluster(3, settings={"limits": {"memory_bytes_max": 400 * MIB}}) as cluster:
        for name in ("second", "third"):
            run(cluster.nodes[0], f"CREATE DATABASE {name} WAIT", "system")
        with pytest.raises(BoltFailure, match="write less in one transaction"):
            run(cluster.nodes[0], GROW.replace("10000", "45000"))
        with ThreadPoolExecutor() as pool:
            list(pool.map(partial(run, cluster.nodes[0], GROW), ("neo4j", "second", "third")))
        for _ in range(8):
            run(cluster.nodes[0], GROW_INDEX)
        # One such index fits, but not three.
        with pytest.raises(BoltFailure, match="cannot grow"):
            run(cluster.nodes[0], TEXT_INDEX)
        # Index entries count, although the data is small.
        run(cluster.nodes[0], TEXT_INDEX, "second")
        with pytest.raises(BoltFailure, match="write less in one transaction"):
            run(cluster.nodes[0], GROW_LONG_TEXTS.replace("1000", "5000"), "second")


def test_an_administrator_loses_an_old_view_only_above_the_limit() -> None:
    with Cluster(3, settings={"history": {"bytes_max": 4 * MIB}}) as cluster:
        follower = cluster.followers()[0]
        set_limit(cluster, follower, 360 * MIB)
        follower.restart()
        leader = cluster.leader()
        for _ in range(15):
            run(leader, GROW)
        with BoltConnection(follower.bolt) as reader, stalled_backup(follower):
            reader.begin(mode="r")
            reader.run("MATCH (n) RETURN count(n)")

            def overwrite_and_read(first: int, last: int) -> None:
                for i in range(first, last, 500):
                    query = f"MATCH (n) WHERE {i} < n.i <= {i + 500} SET n.text = $text + rand()"
                    wait_until("an update", partial(succeeds, leader, query), TIMEOUT_S)
                cluster.wait_converged(TIMEOUT_S)
                reader.run("RETURN 1")

            overwrite_and_read(0, 1_000)
            with pytest.raises(BoltFailure, match="terminated"):
                overwrite_and_read(1_000, 10_000)
            old_views = ("neo4j", "old views")
            wait_until("the backup to end", lambda: old_views not in consumers(follower), 30)
        assert "does not fit" not in follower.log_text()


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


def test_a_snapshot_evicts_a_reader_only_if_both_graphs_do_not_fit() -> None:
    raft = {"snapshot_log_bytes": MIB, "snapshot_log_percent": 0}
    settings = {"raft": raft, "history": {"bytes_max": 4 * MIB}}
    with Cluster(3, settings=settings, links=True) as cluster:
        follower = cluster.followers()[0]
        set_limit(cluster, follower, 300 * MIB)
        follower.restart()
        leader = cluster.leader()

        def read_across_a_snapshot() -> None:
            cluster.wait_converged(TIMEOUT_S)
            with BoltConnection(follower.bolt) as reader:
                reader.begin(mode="r")
                before = reader.run("MATCH (n) RETURN count(n)").value
                cluster.isolate(follower.id)
                applied = follower.status().applied_index
                while leader.status().purged_index <= applied + 1:
                    run(leader, "MATCH (n) WITH n LIMIT 2000 SET n.text = $text + rand()")
                cluster.heal()
                cluster.wait_converged(TIMEOUT_S)
                assert reader.run("MATCH (n) RETURN count(n)").value == before

        run(leader, GROW)
        read_across_a_snapshot()
        for _ in range(12):
            run(leader, GROW)
        with pytest.raises(BoltFailure, match="reloaded from a snapshot"):
            read_across_a_snapshot()
        assert "does not fit" not in follower.log_text()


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


def test_the_memory_of_a_dropped_database_returns() -> None:
    with Cluster(1, settings={"limits": {"memory_bytes_max": 2_048 * MIB}}) as cluster:
        [node] = cluster.nodes
        initial_bytes = sum(consumers(node).values())
        # Every 500th string repeats, and so is interned.
        grow = """UNWIND range(1, 20000) AS i WITH i, randomUUID() AS text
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


def test_a_follower_shrinks_one_database_before_another_takes_its_memory() -> None:
    with Cluster(3, settings={"history": {"bytes_max": 4 * MIB}}) as cluster:
        leader, follower = cluster.leader(), cluster.followers()[0]
        run(leader, "CREATE DATABASE later WAIT", "system")
        for _ in range(20):
            run(leader, GROW_INDEX)
        run(leader, TEXT_INDEX)
        cluster.wait_converged(TIMEOUT_S)
        follower.stop()
        run(leader, "DROP INDEX texts")
        for _ in range(20):
            run(leader, GROW, "later")
        set_limit(cluster, follower, 430 * MIB)
        follower.restart()
        cluster.wait_converged(TIMEOUT_S)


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
