"""A node stays within its memory limit when other nodes lead its databases."""

import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from functools import partial

import pytest
from tests.cluster.bounds.ledger import (
    GROW,
    GROW_INDEX,
    GROW_LONG_TEXTS,
    MIB,
    SLOW_COMMITS,
    TEXT_INDEX,
    THREE_INDEXES,
    TIMEOUT_S,
    consumers,
    from_snapshot_and_log,
    peak_bytes,
    run,
    set_limit,
    stalled_backup,
    succeeds,
)
from tests.cluster.steady import STEADY

from samyama.testing import Cluster, wait_until
from samyama.testing.bolt import BoltConnection, BoltFailure
from samyama.testing.bolt.connection import RUN

pytestmark = pytest.mark.cluster


@from_snapshot_and_log
@pytest.mark.long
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


@from_snapshot_and_log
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
    "missed", [THREE_INDEXES, [GROW_LONG_TEXTS] * 16], ids=["indexes", "texts"]
)
@pytest.mark.long
def test_a_paused_follower_stays_within_its_limit_when_it_returns(missed: list[str]) -> None:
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
        follower.pause()
        for query in missed:
            run(leader, query)
        follower.resume()
        wait_until("the rejection", lambda: "does not fit" in follower.log_text(), TIMEOUT_S)
        # A load may take 220 MiB and the libraries 40. The batch that crosses that copies the index.
        assert peak_bytes(follower) < (220 + 40 + 80) * MIB


@pytest.mark.long
def test_a_catch_up_that_replaces_shared_strings_is_limited() -> None:
    """The content keeps its size, but takes eight times the memory."""
    properties = "{a: text, b: text, c: text, d: text}"
    settings = {"raft": {"snapshot_log_bytes": 1_024 * MIB}, "history": {"bytes_max": 4 * MIB}}
    with Cluster(3, settings=settings) as cluster:
        leader, follower = cluster.leader(), cluster.followers()[0]
        for _ in range(8):
            run(
                leader,
                f"UNWIND range(1, 25000) AS i WITH left($text, 128) AS text CREATE ({properties})",
            )
        cluster.wait_converged(TIMEOUT_S)
        set_limit(cluster, follower, 150 * MIB)
        follower.stop()
        unique = properties.replace("text", "left(randomUUID() + $text, 128)")
        run(leader, f"MATCH (n) CALL (n) {{ SET n = {unique} }} IN TRANSACTIONS")
        follower.start()
        wait_until("the rejection", lambda: "does not fit" in follower.log_text(), TIMEOUT_S)


@pytest.mark.long
def test_a_backlog_of_scattered_updates_does_not_copy_the_whole_graph() -> None:
    update = "UNWIND $ids AS id MATCH (n) WHERE id(n) = id SET n.text = randomUUID()"
    with Cluster(3, settings={"history": {"bytes_max": 4 * MIB}}) as cluster:
        leader, follower = cluster.leader(), cluster.followers()[0]
        run(leader, TEXT_INDEX)
        for _ in range(20):
            run(leader, "UNWIND range(1, 10000) AS i CREATE (:Text {text: randomUUID()})")
        cluster.wait_converged(TIMEOUT_S)
        index_bytes = consumers(follower)["neo4j", "index", "texts"]
        follower.pause()
        before_bytes = peak_bytes(follower)
        with BoltConnection(leader.bolt) as writer:
            for first in range(100):
                writer.run(update, {"ids": list(range(first, 200_000, 2_000))})
        follower.resume()
        cluster.wait_converged(TIMEOUT_S)
        assert peak_bytes(follower) - before_bytes < index_bytes / 2


@pytest.mark.long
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


@pytest.mark.long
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


@pytest.mark.long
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


@pytest.mark.long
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


@pytest.mark.long
def test_a_snapshot_evicts_a_reader_only_if_both_graphs_do_not_fit() -> None:
    raft = STEADY["raft"] | {"snapshot_log_bytes": MIB, "snapshot_log_percent": 0}
    settings = {"raft": raft, "history": {"bytes_max": 4 * MIB}, "limits": SLOW_COMMITS}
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


@pytest.mark.long
def test_polling_an_earlier_state_does_not_keep_a_replaced_graph() -> None:
    raft = {"snapshot_log_bytes": MIB, "snapshot_log_percent": 0}
    settings = {"raft": raft, "history": {"bytes_max": 64 * MIB}}
    with Cluster(3, settings=settings, links=True) as cluster:
        follower = cluster.followers()[0]
        set_limit(cluster, follower, 330 * MIB)
        follower.restart()
        leader = cluster.leader()
        for _ in range(15):
            run(leader, GROW)
        run(leader, "CREATE ()")
        cluster.wait_converged(TIMEOUT_S)
        past = {"samyama.as_of": 15, "samyama.read": "stale"}
        with BoltConnection(follower.bolt) as reader:

            def poll() -> int:
                # The snapshot may replace that part of the history.
                with suppress(BoltFailure):
                    reader.run("RETURN 1", tx_metadata=past)
                return int(follower.metrics()["samyama_memory_used_bytes"])

            assert reader.run("RETURN COUNT { () }", tx_metadata=past).value == 150_000
            before_bytes = poll()
            cluster.isolate(follower.id)
            applied = follower.status().applied_index
            while leader.status().purged_index <= applied + 1:
                run(leader, "MERGE (b:Blob) SET b.texts = [i IN range(1, 1000) | $text + rand()]")
                poll()
            cluster.heal()
            target = leader.status().applied_index
            wait_until(
                "the snapshot",
                lambda: poll() and follower.status().applied_index >= target,
                TIMEOUT_S,
            )
            wait_until("the old graph to go", lambda: poll() < before_bytes + 80 * MIB, TIMEOUT_S)
        assert "does not fit" not in follower.log_text()


@pytest.mark.long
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
