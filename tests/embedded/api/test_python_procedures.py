"""Procedures in Python: they stream, take part in the transaction of their caller, and can be interrupted."""

import gc
import subprocess
import sys
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

import samyama
from samyama._engine.config.schema import Limits, Settings
from samyama._engine.procedures import built_in, host, library
from samyama.errors import SamyamaError, TransientError

Hooks = dict[str, Callable[[], object]]
TIMEOUT_S = 60


@pytest.fixture
def db(monkeypatch: pytest.MonkeyPatch) -> Iterator[samyama.Database]:
    built_in()  # It is cached, and other tests must not find the samples in it.
    monkeypatch.setattr(
        library, "__path__", [*library.__path__, str(Path(__file__).parent / "procedure_library")]
    )
    host.library.cache_clear()
    with samyama.open() as database:
        yield database
    host.library.cache_clear()


@pytest.fixture
def hooks(db: samyama.Database) -> Iterator[Hooks]:  # noqa: ARG001 - opening it imports the module
    result: Hooks = sys.modules[f"{library.__name__}.samples"].HOOKS
    yield result
    result.clear()


def test_a_new_file_is_listed_with_its_signature(db: samyama.Database) -> None:
    rows = db.execute(
        "SHOW PROCEDURES YIELD name, signature, description WHERE name = 'sample.count'"
    ).single(strict=True)
    assert rows["signature"] == "sample.count(firstValue = 1 :: INTEGER) :: (value :: ANY)"
    assert rows["description"] == "Counts forever."


def test_an_endless_procedure_streams_and_ends_with_its_statement(
    db: samyama.Database, hooks: Hooks
) -> None:
    hooks["ended"] = (ended := threading.Event()).set
    assert db.execute("CALL sample.count(null) YIELD value RETURN value LIMIT 300").value() == list(
        range(1, 301)
    )
    assert ended.wait(TIMEOUT_S)


def test_an_endless_loop_blocks_no_write_and_can_be_terminated(
    db: samyama.Database, hooks: Hooks
) -> None:
    started, ended = threading.Event(), threading.Event()
    hooks.update(began=started.set, ended=ended.set)
    query = "CREATE (:Lost) WITH 1 AS one CALL sample.spin() RETURN one"
    with ThreadPoolExecutor() as pool:
        spinning = pool.submit(lambda: db.execute(query).consume())
        assert started.wait(TIMEOUT_S)
        db.execute("CREATE (:Kept)").consume()
        ids = db.execute(
            "SHOW TRANSACTIONS YIELD transactionId, currentQuery WHERE currentQuery = $q",
            {"q": query},
        ).value()
        db.execute("TERMINATE TRANSACTIONS $ids", {"ids": ids}).consume()
        with pytest.raises(SamyamaError) as error:
            spinning.result(TIMEOUT_S)
    assert error.value.code.endswith("Terminated")
    assert ended.wait(TIMEOUT_S)
    assert db.execute("MATCH (n) RETURN labels(n)").value() == [["Kept"]]


def test_an_interrupt_does_not_abort_a_finalizer_of_the_host(
    db: samyama.Database, hooks: Hooks
) -> None:
    started, has_failed, finalized, ended = (threading.Event() for _ in range(4))

    class Garbage:
        def __del__(self) -> None:
            started.set()
            has_failed.wait(TIMEOUT_S)
            finalized.set()

    def collect_garbage() -> None:
        garbage = Garbage()
        garbage.__dict__["cycle"] = garbage
        del garbage
        gc.collect()

    hooks.update(began=collect_garbage, ended=ended.set)
    with ThreadPoolExecutor() as pool:
        spinning = pool.submit(lambda: db.execute("CALL sample.spin()").consume())
        assert started.wait(TIMEOUT_S)
        ids = db.execute(
            "SHOW TRANSACTIONS YIELD transactionId, currentQuery WHERE currentQuery STARTS WITH 'CALL'"
        ).value()
        db.execute("TERMINATE TRANSACTIONS $ids", {"ids": ids}).consume()
        assert spinning.exception(TIMEOUT_S)
    has_failed.set()
    assert ended.wait(TIMEOUT_S)
    assert finalized.is_set()


def test_queries_are_part_of_the_calling_statement(db: samyama.Database) -> None:
    db.execute("CREATE CONSTRAINT FOR (n:N) REQUIRE n.k IS NOT NULL").consume()
    with db.session() as session:
        transaction = session.begin_transaction()
        result = transaction.run("CALL sample.write(['CREATE (:N)', 'MATCH (n:N) SET n.k = 1'])")
        assert result.consume().counters.nodes_created == 1
        assert transaction.run("CALL sample.read('MATCH (n) RETURN n.k AS value')").value() == [1]
        transaction.rollback()
    with pytest.raises(SamyamaError, match="must have the property"):
        db.execute("CALL sample.write(['CREATE (:N)'])").consume()
    assert db.execute("MATCH (n) RETURN n").value() == []


@pytest.mark.parametrize(
    ("call", "reason"),
    [
        ("sample.write(['UNWIND [1, 0] AS i CREATE ({k: 1 / i})', 'CREATE ()'])", "by zero"),
        ("sample.write(['CREATE ()', 'CREATE INDEX FOR (n:N) ON (n.k)'])", "cannot change indexes"),
        ("sample.write(['CREATE ()', 'CREATE ROLE x'])", "cannot change users"),
        ("sample.write(['USE neo4j CREATE ()'])", "cannot contain USE"),
        ("sample.write(['CALL () { CREATE () } IN TRANSACTIONS'])", "cannot commit"),
        ("sample.write(null)", "`queries` must not be null"),
        ("sample.read('CREATE (n) RETURN n AS value')", "may only read"),
        ("sample.read('RETURN 1 AS other')", "KeyError: 'value'"),
        ("sample.commit()", "has not declared"),
    ],
)
def test_a_failure_cannot_be_caught_and_changes_nothing(
    db: samyama.Database, call: str, reason: str
) -> None:
    with pytest.raises(SamyamaError, match=reason):
        db.execute(f"CALL {call}").consume()
    assert db.execute("MATCH (n) RETURN n").value() == []


def test_values_round_trip(db: samyama.Database) -> None:
    query = """
        CREATE (n)-[r:R]->()
        WITH [n, r, {k: [1, 1.5, 'ä']}, datetime('2020-10-25T02:30:00.123456789[Europe/Berlin]'),
        duration('P1M2DT0.000000003S'),
          time('01:02+03:00'), point({x: 1, y: 2})] AS given
        CALL sample.echo(given) YIELD value RETURN value = given"""
    assert db.execute(query).value() == [True]


READ = "CALL sample.read('MATCH (c:Counter) RETURN c.n AS value') YIELD value"


def test_procedure_reads_are_checked_for_conflicts(db: samyama.Database, hooks: Hooks) -> None:
    db.execute("CREATE (:Counter {n: 0})").consume()
    hooks["has read"] = lambda: db.execute("MATCH (c:Counter {n: 0}) SET c.n = 5").consume()
    assert db.execute(f"{READ} CREATE (copy:Copy {{n: value}}) RETURN copy.n").value() == [5]


def test_a_conflict_fails_a_later_write_but_not_the_read(
    db: samyama.Database, hooks: Hooks
) -> None:
    db.execute("CREATE (:Counter {n: 0})").consume()
    hooks["has read"] = lambda: db.execute("MATCH (c:Counter) SET c.n = c.n + 1").consume()
    with db.session() as session:
        with session.begin_transaction() as transaction:
            (seen,) = transaction.run(f"{READ} RETURN value").value()
        assert db.execute("MATCH (c:Counter) RETURN c.n").value() == [seen + 1]
        # The value is stale, so no write may depend on it.
        transaction = session.begin_transaction()
        transaction.run(f"{READ} RETURN value").consume()
        with pytest.raises(TransientError):
            transaction.run("CREATE (:Copy)").consume()
    assert db.execute("MATCH (c:Copy) RETURN c").value() == []


def test_memory_counts_as_long_as_a_procedure_holds_it() -> None:
    rows = "UNWIND range(1, 200) AS i RETURN reduce(s = 'x', j IN range(1, 17) | s + s) + i AS s"
    iterate = "CALL apoc.periodic.iterate($rows, 'CREATE ({k: size(s) / 0})', $config) YIELD total"
    sorted_once = """
        UNWIND range(1, 300) AS i CALL () {
          CALL apoc.cypher.run('UNWIND range(1, 1000) AS k RETURN k ORDER BY -k', {}) YIELD value RETURN value LIMIT 1
        } RETURN count(*)"""
    with samyama.open(settings=Settings(limits=Limits(query_memory_bytes_max=8 << 20))) as db:
        assert db.execute(iterate, {"rows": rows, "config": {"batchSize": 1}}).value() == [200]
        # No column with the failed rows is returned, so only the procedure holds them.
        with pytest.raises(SamyamaError, match="more than its memory limit"):
            db.execute(
                iterate, {"rows": rows, "config": {"batchSize": 1, "failedParams": 0}}
            ).consume()
        assert db.execute(sorted_once).value() == [300]


def test_a_program_can_exit_while_a_procedure_runs() -> None:
    program = """
import samyama, threading
db = samyama.open()
def call():
    db.execute("UNWIND range(1, 1000000) AS i CALL dbms.info() YIELD id RETURN count(*)").consume()
db.execute("CALL dbms.info()").consume()
threading.Thread(target=call, daemon=True).start()
while len(db.execute("SHOW TRANSACTIONS").fetch_all()) < 2:
    pass
threading.Event().wait(0.3)
"""
    assert (
        subprocess.run([sys.executable, "-c", program], timeout=TIMEOUT_S, check=False).returncode
        == 0
    )
