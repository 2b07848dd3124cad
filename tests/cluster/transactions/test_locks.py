"""Lock waits and progress guarantees."""

import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
from tests.cluster.transactions.schedules import play

import samyama

SCHEDULES = {
    "other property": """
        a: @x RETURN x.id
        b: @x RETURN x.id
        a: @x SET x.v = x.v + 1
        b: @x SET x.v = x.v + 1 RETURN x.v -> waits
        a: commit
        b: ... -> [12]
        b: commit
    """,
    "children of one parent": """
        a: @x CREATE (x)-[:R]->()
        b: @x CREATE (x)-[:R]->()
        a: @x SET x.v = 1
        a: commit
        b: @x SET x.v = 2
        b: commit
    """,
    "different neighbours": """
        a: @x @y MERGE (x)-[:R]->(y)
        b: @x @z MERGE (x)-[:R]->(z)
        b: commit
        a: commit
    """,
    "outside a range": """
        auto: CREATE INDEX FOR (n:T) ON (n.v)
        a: MATCH (n:T) WHERE n.v < 15 DELETE n
        auto: CREATE (:T {v: 15})
        auto: CREATE (:T {v: 14}) -> waits
        a: commit
        auto: ...
    """,
    "large read": """
        auto: UNWIND range(1, 150000) AS i CREATE (:Many {v: 1})
        a: MATCH (n:Many) RETURN sum(n.v) -> [150000]
        a: CREATE (:Total)
        auto: @x SET x.v = 0 CREATE (x)-[:R]->(:Other)
        auto: MATCH (n:Many) WITH n LIMIT 1 SET n.other = 1
        auto: MATCH (n:Many) WITH n SKIP 149999 SET n.v = 2 -> waits
        a: commit
        auto: ...
    """,
    "large write with concurrent range locks": """
        a: MATCH (n:T) WHERE n.v < 0 WITH count(*) AS found CREATE ()
        b: MATCH (n:T) WHERE n.v > 5000 WITH count(*) AS found CREATE ()
        auto: UNWIND range(1, 5000) AS v CREATE (:T {v: v}) -> ends
        auto: UNWIND range(1, 5001) AS v CREATE (:T {v: v}) -> waits
        b: commit
        auto: ...
        a: commit
    """,
    "unique key": """
        auto: CREATE CONSTRAINT FOR (n:T) REQUIRE n.id IS UNIQUE
        a: CREATE (:T {id: 4, v: 40})
        auto: CREATE (:T {id: 5})
        auto: MERGE (n:T {id: 4}) RETURN n.v -> waits
        a: commit
        auto: ... -> [40]
    """,
    "outside a list": """
        a: MATCH (n:T) WHERE n.id IN [1, 7] SET n.v = 0
        auto: CREATE (:T {id: 6})
        auto: CREATE (:T {id: 7}) -> waits
        a: commit
        auto: ...
    """,
    "apoc.merge.node without an index": """
        a: CALL apoc.merge.node(['T'], {id: 4}, {v: 40}) YIELD node RETURN 1
        auto: @x SET x.v = 0 CREATE (:T {id: 5})
        auto: CREATE CONSTRAINT FOR (n:Other) REQUIRE n.v IS UNIQUE
        auto: CALL apoc.merge.node(['T'], {id: 4}) YIELD node RETURN node.v -> waits
        a: commit
        auto: ... -> [40]
    """,
    "large commit after small ones": """
        auto: CREATE INDEX FOR (n:T) ON (n.v)
        a: @x UNWIND range(1, 300) AS i CREATE (:T {v: 1})
        auto: @y @z SET y.v = 1 DELETE z
        a: commit
        auto: RETURN [COUNT { (:T {v: 1}) }, COUNT { (:T) }] -> [[301, 302]]
    """,
    "large commit that held a unique key briefly": """
        auto: CREATE CONSTRAINT FOR (n:T) REQUIRE n.v IS UNIQUE
        a: @x UNWIND range(100, 400) AS v SET x.v = v
        auto: CREATE (:T {v: 200})
        a: commit -> !has taken a key
    """,
    "large transaction sees later commits": """
        a: UNWIND range(1, 300) AS i CREATE (:Many)
        auto: @x SET x.v = 11, x.fresh = 1
        a: @x SET x.other = x.fresh RETURN x.v -> [11]
        a: commit
        auto: @x RETURN [x.other, COUNT { (:Many) }] -> [[1, 300]]
    """,
    "commit waits for an earlier reader": """
        a: @x SET x.v = 11 WITH x UNWIND range(1, 300) AS i CREATE (:Many)
        b: @x @y SET y.v = x.v
        a: commit -> waits
        b: commit
        a: ...
        auto: @x @y RETURN [x.v, y.v] -> [[11, 10]]
    """,
    "waiting commit is terminated": """
        a: @x SET x.v = 11 WITH x UNWIND range(1, 300) AS i CREATE (:Many)
        b: @x @y SET y.v = x.v
        a: commit -> waits
        auto: terminate a
        a: ... -> !Terminated
    """,
    "failed rebase while a lock is held": """
        auto: CREATE CONSTRAINT FOR (n:T) REQUIRE n.id IS UNIQUE
        a: @x SET x.v = 11
        b: @y SET y.v = 21
        c: @z CREATE ({v: z.v})
        auto: @z UNWIND range(100, 30000) AS i CREATE (n:T {id: i}) WITH z, max(n) AS n SET n.new = 1, z.v = 0 -> waits
        b: CREATE (:T {id: 200})
        b: commit
        c: commit
        auto: ... -> !ConstraintValidationFailed
        a: commit
    """,
    "smaller transaction is the victim": """
        a: @x SET x.v = 1
        b: @y @z SET y.v = 2, z.v = 2
        a: @y SET y.v = 1 -> waits
        b: @x SET x.v = 2 -> ends
        a: ... -> !DeadlockDetected
        b: commit
    """,
    "waiters for different entities": """
        a: @x @y SET x.v = 1, y.v = 1
        b: @x SET x.v = 2 -> waits
        c: @y SET y.v = 2 -> waits
        a: commit
        b: ...
        c: ...
    """,
    "readers cannot starve a writer": """
        a: @x CREATE ({v: x.v})
        auto: @x SET x.v = 11 -> waits
        b: @x CREATE ({v: x.v})
        a: commit
        c: @x CREATE ({v: x.v}) RETURN x.v -> waits
        b: commit
        auto: ...
        c: ... -> [11]
    """,
    "earlier reads cannot starve a writer": """
        a: @x CREATE ({v: x.v})
        auto: @x SET x.v = 11 -> waits
        b: @x CREATE ({v: x.v})
        a: commit
        c: @x RETURN x.v -> [10]
        c: CREATE () -> waits
        b: commit
        auto: ...
        c: ... -> !Outdated
    """,
}


@pytest.mark.parametrize("name", SCHEDULES)
def test_schedule(name: str) -> None:
    play(SCHEDULES[name])


@pytest.mark.parametrize(
    "lock", ["REMOVE x.lock", "SET x.lock = null", "SET x.id = 1", "CALL apoc.lock.nodes([x])"]
)
def test_a_write_without_effect_locks(lock: str) -> None:
    play(f"""
        a: @x {lock}
        b: @x {lock} -> waits
        a: @y SET y.v = 21
        a: commit
        b: ...
        b: @y RETURN y.v -> [21]
    """)


@pytest.mark.parametrize("isolation", ["serializable", "snapshot"])
def test_a_read_takes_an_update_lock_after_a_conflict(isolation: str) -> None:
    schedule = """
        a: @x RETURN x.v
        auto: @x SET x.v = 11
        a: @x SET x.v = 0 -> !Outdated
        b: @x RETURN x.v -> [11]
        auto: @x SET x.v = x.v + 1 -> waits
        c: @x RETURN x.v -> waits
        d: MATCH (x:T {id: 2}) RETURN x.v -> [20]
        b: @x SET x.v = 12
        b: commit
        c: ... -> [13]
    """
    play(schedule, isolation)


def test_one_write_does_not_serialize_the_readers_of_a_value() -> None:
    orders = [
        f"t{number}: {step}"
        for number in range(8)
        for step in ("@x RETURN x.v", "CREATE ()", "commit")
    ]
    conflict = ["a: @x RETURN x.v", "auto: @x SET x.v = 11", "a: CREATE () -> !Outdated"]
    play("\n".join([*conflict, *orders, "b: @x RETURN x.v -> [11]", "c: @x RETURN x.v -> [11]"]))


def test_update_locks_apply_only_to_the_isolation_level_that_conflicted() -> None:
    play("""
        a: @x RETURN x.v
        auto: @x SET x.v = 11
        a: CREATE () -> !Outdated
        auto: ALTER DATABASE neo4j SET OPTION defaultIsolation 'snapshot'
        b: @x RETURN x.v -> [11]
        c: @x RETURN x.v -> [11]
    """)


def test_the_lock_timeout_ends_the_waiter() -> None:
    schedule = """
        a: @x SET x.v = 11
        b: @x SET x.v = 12 -> !LockAcquisitionTimeout
        a: commit
    """
    play(schedule, lock_timeout_ms=1)


def test_the_idle_timeout_ends_only_a_holder_that_blocks() -> None:
    schedule = """
        a: @x REMOVE x.lock
        b: @y SET y.v = 21
        auto: @x SET x.v = 12 -> ends
        a: commit -> !idle_in_transaction_timeout_ms
        b: commit
    """
    play(schedule, idle_in_transaction_timeout_ms=1)


def test_a_read_set_without_capacity_for_a_predicate_covers_its_label() -> None:
    schedule = """
        a: MATCH (n:Other) RETURN n
        a: MATCH (n:T {id: 4}) RETURN n
        auto: CREATE (:T {id: 4}), ()
        a: CREATE () -> !Outdated
    """
    play(schedule, read_set_entries_max=1)


@pytest.mark.parametrize("isolation", ["serializable", "snapshot"])
@pytest.mark.parametrize("rows_per_commit", [1, 2_000])
def test_a_transaction_older_than_the_validation_log_aborts_only_for_a_true_conflict(
    isolation: str, rows_per_commit: int
) -> None:
    traffic = (
        "UNWIND range(4, 2003) AS id CALL (id) { CREATE (:T {id: id}) }"
        f" IN TRANSACTIONS OF {rows_per_commit} ROWS -> ends"
    )
    schedule = f"""
        holder: @x SET x.v = 11
        reader: @y RETURN y.v -> [20]
        stale: @z RETURN z.v -> [30]
        auto: @z SET z.v = 31
        auto: {traffic}
        reader: @y SET y.v = 21
        stale: @z SET z.v = 32 -> !changed the property `v` of node 2
        auto: {traffic}
        holder: commit
        reader: commit
        auto: MATCH (n:T) WHERE n.id < 4 RETURN n.v ORDER BY n.id -> [11, 21, 31]
    """
    play(schedule, isolation, validation_log_bytes_max=10_000)


def test_large_disjoint_transactions_commit_concurrently() -> None:
    load = "UNWIND range(1, 6000) AS i CREATE (:Row {owner: $owner, id: 6000 * $owner + i})"
    rewrite = "MATCH (r:Row {owner: $owner}) SET r.id = -r.id"
    with samyama.open() as db, ThreadPoolExecutor(4) as threads:
        db.execute("CREATE CONSTRAINT FOR (r:Row) REQUIRE r.id IS UNIQUE").consume()

        def work(owner: int) -> None:
            db.execute(load, {"owner": owner}).consume()
            with db.session().begin_transaction() as transaction:
                transaction.run(rewrite, {"owner": owner}).consume()

        list(threads.map(work, range(8)))
        ids = db.execute("MATCH (r:Row) WHERE r.id < 0 RETURN -r.id AS id ORDER BY id").value()
        assert ids == list(range(1, 48_001))


def test_long_statements_commit_under_conflicting_traffic() -> None:
    long_write = """MATCH (c:Counter) UNWIND range(1, 300000) AS i WITH c, max(c.n + i - i) AS n
        SET c.n = n + 1 CREATE (:Done:$('Label' + $number))"""
    with samyama.open() as db, ThreadPoolExecutor(5) as threads:
        db.execute("CREATE (:Counter {n: 0})").consume()
        stop = threading.Event()

        def count() -> None:
            while not stop.is_set():
                db.execute("MATCH (c:Counter) SET c.n = c.n + 1 CREATE (:Done)").consume()

        count_future = threads.submit(count)
        try:
            list(
                threads.map(
                    lambda number: db.execute(long_write, {"number": number}).consume(), range(8)
                )
            )
        finally:
            stop.set()
        count_future.result()
        assert db.execute("MATCH (c:Counter) RETURN c.n - COUNT { (:Done) }").value() == [0]
