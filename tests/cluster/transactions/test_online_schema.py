"""Indexes and constraints are built concurrently with writes, and survive failover and restart."""

import itertools
from collections.abc import Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import contextmanager
from typing import Any

import pytest
from tests.cluster.retries import run_with_retries
from tests.cluster.transactions.schedules import play

from samyama.testing import Cluster, Node, wait_until
from samyama.testing.bolt import BoltConnection, BoltFailure

#: More nodes than an effect indexes itself.
CREATE_NODES = (
    "auto: UNWIND range(100, 999) AS i CREATE (:T {id: i, v: i, s: 'word' + i, e: [i, 1.0]})"
)
SCHEDULES = {
    "an index waits for no small transaction": """
        a: @x SET x.v = 11
        auto: CREATE INDEX i FOR (n:T) ON n.v
        auto: SHOW RANGE INDEXES YIELD state -> ['ONLINE']
        a: commit
        auto: MATCH (n:T {v: 11}) USING INDEX n:T(v) RETURN n.id -> [1]
    """,
    "an index neither waits for an import nor aborts it": """
        a: UNWIND range(1, 3000) AS i CREATE (:T {v: 0})
        auto: CREATE INDEX FOR (n:T) ON n.v
        a: UNWIND range(1, 3000) AS i CREATE (:T {v: 0})
        auto: CREATE (:T {v: 0})
        a: commit
        auto: RETURN COUNT { (:T {v: 0}) } -> [6001]
    """,
    "a search conflicts only with dropping its index": """
        auto: CREATE FULLTEXT INDEX f FOR (n:T) ON EACH [n.s]
        a: CALL db.index.fulltext.queryNodes('f', 'word123') YIELD node SET node.v = 0
        auto: CREATE INDEX other FOR (n:T) ON n.v
        auto: DROP INDEX other
        auto: DROP INDEX f -> waits
        a: commit
    """,
    "a schema summary conflicts with every write": """
        a: CALL db.schema.visualization() YIELD nodes RETURN size(nodes) -> [1]
        auto: CREATE (:Other)
        a: CREATE () -> !Outdated
    """,
    "a temporary constraint holds in log order": """
        auto: CREATE (:Few {v: 1})
        a: CREATE CONSTRAINT temporary FOR (n:Few) REQUIRE n.v IS NOT NULL
        a: DROP CONSTRAINT temporary
        a: UNWIND range(1, 300) AS i CREATE (:T)
        auto: CREATE (:Few)
        a: commit -> !violated the new constraint
    """,
    "a schema change cannot follow a bulk write": """
        a: UNWIND range(1, 5000) AS i CREATE (:Bulk)
        a: CREATE INDEX FOR (n:T) ON n.v -> !combines a schema change
        auto: RETURN COUNT { (:Bulk) } -> [0]
    """,
    "a bulk write cannot follow a schema change": """
        a: CREATE INDEX FOR (n:T) ON n.v
        a: UNWIND range(1, 5000) AS i CREATE (:Bulk) -> !combines a schema change
        auto: SHOW RANGE INDEXES -> []
    """,
    "long indexed text is a bulk write": """
        a: CREATE FULLTEXT INDEX FOR (n:T) ON EACH [n.s]
        a: CREATE (:T {s: apoc.text.repeat('word ', 20000)}) -> !combines a schema change
    """,
    "no index can turn a schema change into a bulk write": """
        a: CREATE (:T {s: apoc.text.repeat('word ', 20000)})
        a: CREATE INDEX FOR (n:T) ON n.v
        auto: CREATE FULLTEXT INDEX FOR (n:T) ON EACH [n.s] -> waits
        a: commit
        auto: ...
    """,
    "an index that a transaction has not seen makes long text a bulk write": """
        a: CREATE (:T {s: apoc.text.repeat('word ', 20000)})
        auto: CREATE FULLTEXT INDEX FOR (n:T) ON EACH [n.s]
        a: CREATE INDEX FOR (n:T) ON n.v -> !combines a schema change
    """,
    "a constraint catches up with a large commit": """
        a: CREATE CONSTRAINT FOR (n:T) REQUIRE n.v IS UNIQUE
        auto: UNWIND range(999, 6000) AS i CREATE (:T {v: i})
        a: commit -> !Outdated
    """,
    "an uncommitted index can be searched": """
        a: CREATE FULLTEXT INDEX f FOR (n:T) ON EACH [n.s]
        a: CREATE VECTOR INDEX v FOR (n:T) ON n.e
        a: CALL db.awaitIndexes()
        a: CALL db.index.fulltext.queryNodes('f', 'word123') YIELD node RETURN node.id -> [123]
        a: CALL db.index.vector.queryNodes('v', 1000, [1, 1]) YIELD node RETURN count(*) -> [900]
        a: rollback
    """,
    "searches of a populating index see the writes between them": """
        a: CREATE FULLTEXT INDEX f FOR (n:T) ON EACH [n.s]
        a: UNWIND [1, 2, 3] AS i CALL () {\
            CALL db.index.fulltext.queryNodes('f', 'word123') YIELD node WITH count(node) AS found\
            CREATE (:T {s: 'word123'}) RETURN found } RETURN found -> [1, 2, 3]
        a: commit
        auto: CALL db.index.fulltext.queryNodes('f', 'word123') YIELD node RETURN count(*) -> [4]
    """,
    "a constraint catches up": """
        a: CREATE CONSTRAINT FOR (n:T) REQUIRE n.v IS UNIQUE
        auto: @x @y @z SET x.v = 20, y.v = 10 DELETE z CREATE (:T {v: 40})
        a: commit
        auto: CREATE (:T {v: 30})
        auto: CREATE (:T {v: 40}) -> !ConstraintValidationFailed
        auto: MATCH (n:T {v: 10}) RETURN n.id -> [2]
    """,
    "a constraint sees an open transaction": """
        a: @x REMOVE x.v
        auto: CREATE CONSTRAINT FOR (n:T) REQUIRE n.v IS NOT NULL -> waits
        a: commit
        auto: ... -> !ConstraintCreationFailed
    """,
    "two indexes cannot take one name": """
        a: CREATE INDEX i FOR (n:T) ON n.v
        auto: CREATE INDEX i FOR (n:T) ON n.id -> waits
        a: commit
        auto: ... -> !IndexWithNameAlreadyExists
    """,
}


@pytest.mark.parametrize("name", SCHEDULES)
def test_schedule(name: str) -> None:
    play(CREATE_NODES + SCHEDULES[name])


@pytest.mark.parametrize(
    ("rule", "value"),
    [("UNIQUE", "20.0"), ("NODE KEY", "null"), ("NOT NULL", "null"), (":: INTEGER", "'a'")],
)
def test_a_violation_after_the_scan_fails_the_constraint(rule: str, value: str) -> None:
    play(f"""{CREATE_NODES}
        a: CREATE CONSTRAINT FOR (n:T) REQUIRE n.v IS {rule}
        auto: @x SET x.v = {value}
        a: commit -> !Outdated
        auto: SHOW CONSTRAINTS -> []
    """)


def run_query(node: Node, query: str) -> list[Any]:
    with BoltConnection(node.bolt) as connection:
        return [row[0] for row in run_with_retries(connection, query, {}).rows]


@pytest.fixture(scope="module")
def cluster() -> Iterator[Cluster]:
    with Cluster(3) as started:
        run_query(
            started.leader(),
            """UNWIND range(1, 60000) AS i CALL (i) {
                CREATE (:Doc {id: i, text: 'doc' + i + ' ' + randomUUID() + ' ' + randomUUID()})
            } IN TRANSACTIONS""",
        )
        yield started


@contextmanager
def populating(node: Node, create: str) -> Iterator[Future[list[Any]]]:
    """Enter while the index ``i`` is populating and a write has passed it. A build that was missed is repeated."""
    state = "SHOW INDEXES YIELD name, state WHERE name = 'i' RETURN state"
    with ThreadPoolExecutor(1) as thread:
        for attempt in itertools.count():
            assert attempt < 20, "no write was acknowledged during a build"
            run_query(node, "DROP INDEX i IF EXISTS")
            create_future = thread.submit(run_query, node, create)
            wait_until("the index", lambda: run_query(node, state))
            run_query(node, "MATCH (d:Doc) WITH d LIMIT 1 SET d.text = 'changed'")
            if run_query(node, state) == ["POPULATING"]:
                break
            create_future.result()
        yield create_future


@pytest.mark.cluster
def test_a_build_survives_failover_and_restart(cluster: Cluster) -> None:
    leader = cluster.leader()
    with populating(leader, "CREATE FULLTEXT INDEX i IF NOT EXISTS FOR (d:Doc) ON EACH [d.text]"):
        leader.kill()
    leader.restart(120)
    for node in cluster:
        search = "CALL db.index.fulltext.queryNodes('i', 'changed doc7') YIELD node RETURN node.id"
        assert sorted(run_query(node, search)) == [1, 7]
        run_query(node, "CALL db.awaitIndexes()")
        assert set(run_query(node, "SHOW INDEXES YIELD state")) == {"ONLINE"}


@pytest.mark.cluster
def test_lookups_work_during_a_build_and_drop_cancels_it(cluster: Cluster) -> None:
    leader = cluster.leader()
    with populating(
        leader, "CREATE TEXT INDEX i IF NOT EXISTS FOR (d:Doc) ON d.text"
    ) as create_future:
        assert run_query(leader, "MATCH (d:Doc) WHERE d.text CONTAINS 'hanged' RETURN d.id") == [1]
        run_query(leader, "DROP INDEX i")
        create_future.result()
    assert run_query(leader, "SHOW TEXT INDEXES") == []


@pytest.mark.cluster
def test_the_next_leader_enforces_a_new_constraint(cluster: Cluster) -> None:
    leader, (survivor, _) = cluster.leader(), cluster.followers()
    run_query(leader, "CREATE CONSTRAINT IF NOT EXISTS FOR (d:Doc) REQUIRE d.id IS UNIQUE")
    leader.kill()
    # The survivor is usually still building the index, and a scan for each row would take hours.
    lookups = "UNWIND range(1, 60000) AS id MERGE (d:Doc {id: id}) RETURN count(d)"
    assert run_query(survivor, lookups) == [60000]
    with pytest.raises(BoltFailure, match="already exists"):
        run_query(survivor, "CREATE (:Doc {id: 60000})")
    leader.restart(120)
    cluster.wait_converged()
