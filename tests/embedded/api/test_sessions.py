"""Sessions and transactions: commit, rollback, retries, timeouts and reuse after a failure."""

import signal
import threading
from collections.abc import Iterator
from contextlib import suppress
from types import SimpleNamespace

import pytest

import samyama
from samyama.errors import ClientError, QueryError, TransientError

LONG = """
UNWIND range(1, 10000) AS a UNWIND range(1, 10000) AS b UNWIND range(1, 10000) AS c
WITH a WHERE a < 0 RETURN count(a) AS found
"""


def count(db: samyama.Database) -> int:
    return int(db.execute("MATCH (n) RETURN count(n)").value()[0])


def test_a_transaction_commits_at_the_end_of_its_block_and_rolls_back_on_an_exception(
    db: samyama.Database,
) -> None:
    with db.begin() as transaction:
        transaction.run("CREATE ()")
        assert transaction.run("MATCH (n) RETURN count(n)").value() == [1]
        assert count(db) == 0, "others see nothing before the commit"
    assert transaction.closed()
    assert count(db) == 1
    with pytest.raises(QueryError, match="by zero"), db.begin() as transaction:
        transaction.run("CREATE () RETURN 1 / 0")
    assert count(db) == 1
    with pytest.raises(RuntimeError, match="has ended"):
        transaction.run("CREATE ()")
    assert db.begin().commit().startswith("samyama:neo4j/1:")


@pytest.mark.parametrize("divisors", [[1, 0], [1, 0, 1]])
def test_a_transaction_function_that_ignores_errors_does_not_succeed(
    db: samyama.Database, divisors: list[int]
) -> None:
    def work(transaction: samyama.Transaction) -> None:
        for divisor in divisors:
            with suppress(Exception):
                transaction.run("CREATE ({n: 1 / $divisor})", divisor=divisor).consume()

    with db.session() as session, pytest.raises(RuntimeError, match="was rolled back"):
        session.execute_write(work)
    assert count(db) == 0


def test_a_failed_statement_ends_its_transaction(db: samyama.Database) -> None:
    with db.session() as session:
        transaction = session.begin_transaction()
        transaction.run("CREATE ()")
        with pytest.raises(QueryError):
            transaction.run("RETURN 1 / 0")
        assert transaction.closed()
        with pytest.raises(RuntimeError, match="was rolled back"):
            transaction.commit()
        assert session.run("MATCH (n) RETURN count(n)").value() == [0]


def test_a_session_holds_one_transaction(db: samyama.Database) -> None:
    with db.session() as session, session.begin_transaction() as transaction:
        with pytest.raises(RuntimeError, match="transaction is open"):
            session.run("RETURN 1")
        with pytest.raises(RuntimeError, match="transaction is open"):
            session.begin_transaction()
        assert transaction.run("RETURN 1").value() == [1]


def test_managed_transactions_retry_on_conflict(db: samyama.Database) -> None:
    attempts = []

    def work(transaction: samyama.Transaction, name: str) -> int:
        attempts.append(name)
        transaction.run("CREATE (:T {name: $name})", name=name)
        if len(attempts) < 3:
            raise TransientError("again", "Neo.TransientError.Transaction.Outdated", "25N11")
        return len(attempts)

    with db.session() as session:
        assert session.execute_write(work, "a") == 3
        assert session.execute_read(lambda tx: tx.run("MATCH (t:T) RETURN count(t)").value()) == [1]
        with pytest.raises(ClientError, match="read"):
            session.execute_read(work, "b")


def test_a_large_read_set_does_not_conflict_with_its_own_new_tokens(
    db: samyama.Database,
) -> None:
    # Without an index each MERGE scans all earlier nodes, which exceeds the limit of individually tracked reads.
    with db.begin() as transaction:
        transaction.run(
            "UNWIND range(1, 300) AS i MERGE (n:New {key: i}) SET n.other = i"
        ).consume()
        transaction.run("MATCH (n:New) MERGE (m:Second {key: n.key}) SET m.third = 1").consume()
    assert count(db) == 600


def test_concurrent_increments_are_not_lost(db: samyama.Database) -> None:
    db.execute("CREATE (:C {n: 0})")

    def increment(transaction: samyama.Transaction) -> None:
        n = transaction.run("MATCH (c:C) RETURN c.n").single(strict=True)[0]
        transaction.run("MATCH (c:C) SET c.n = $n", n=n + 1)

    def worker() -> None:
        with db.session() as session:
            for _ in range(20):
                session.execute_write(increment)

    threads = [threading.Thread(target=worker) for _ in range(4)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert db.execute("MATCH (c:C) RETURN c.n").value() == [80]


def test_a_session_is_usable_after_a_timeout(db: samyama.Database) -> None:
    with db.session() as session:
        with pytest.raises(ClientError) as caught:
            session.run(samyama.Query(LONG, timeout=0.05))
        assert "Timed" in caught.value.code
        assert session.run("RETURN 1").value() == [1]


def test_metadata_is_shown_and_reserved_keys_are_validated(db: samyama.Database) -> None:
    with db.session() as session:
        query = samyama.Query("SHOW TRANSACTIONS YIELD metaData RETURN metaData", {"who": "me"})
        assert session.run(query).value() == [{"who": "me"}]
        with pytest.raises(ClientError, match=r"samyama\.reed"):
            session.run(samyama.Query("RETURN 1", {"samyama.reed": "stale"}))


def test_invalid_session_options_are_rejected() -> None:
    with samyama.open() as db:
        with pytest.raises(ValueError, match="READ or WRITE"):
            db.session(default_access_mode="w")  # type: ignore[arg-type]
        with pytest.raises(ValueError, match="fetch_size"):
            db.session(fetch_size=0)
        with pytest.raises(ClientError, match="no database `other`"):
            db.session(database="other").run("RETURN 1")
        with db.session(default_access_mode="READ") as session, pytest.raises(ClientError):
            session.run("CREATE ()")
        session = db.session()
    with pytest.raises(RuntimeError, match="closed"):
        session.run("RETURN 1")


@pytest.fixture
def ctrl_c() -> Iterator[None]:
    """Let SIGINT raise KeyboardInterrupt. Python ignores it if the tests were started as a background job."""
    before = signal.signal(signal.SIGINT, signal.default_int_handler)
    yield
    signal.signal(signal.SIGINT, before)


@pytest.mark.usefixtures("ctrl_c")
@pytest.mark.parametrize("query", [LONG, f"CREATE (n) WITH n CALL () {{ {LONG} }} RETURN n"])
def test_a_session_is_usable_after_ctrl_c(db: samyama.Database, query: str) -> None:
    with db.session() as session:
        timer = threading.Timer(0.3, signal.raise_signal, [signal.SIGINT])
        # A signal raised on another thread is handled on the main one, which waits in the engine.
        timer.start()
        try:
            with pytest.raises(KeyboardInterrupt):
                # It would run for days.
                session.run(samyama.Query(query, timeout=0))
        finally:
            timer.cancel()
        assert session.run("MATCH (n) RETURN count(n)").value() == [0]


def test_exhausted_retries_are_logged_once_and_raise_the_error(
    db: samyama.Database, caplog: pytest.LogCaptureFixture, monkeypatch: pytest.MonkeyPatch
) -> None:
    db.execute_query("CREATE DATABASE archive WAIT")
    db.execute_query("STOP DATABASE archive WAIT")
    pauses_s: list[float] = []
    clock = SimpleNamespace(sleep=pauses_s.append, monotonic=lambda: sum(pauses_s))
    monkeypatch.setattr("samyama._client.retry.time", clock)
    with pytest.raises(TransientError, match="stopped"):
        db.execute_query("RETURN 1", database_="archive")
    (warning,) = caplog.messages
    assert warning.startswith("Retrying for up to 30 s")
    assert "stopped" in warning
    assert 29 < sum(pauses_s) < 30


@pytest.mark.parametrize("removal", ["REMOVE n.pin, r.pin", "SET n.pin = null, r += {pin: null}"])
def test_a_writable_but_unreadable_property_can_be_removed(removal: str) -> None:
    with samyama.open() as db:
        db.execute("CREATE ({pin: 1})-[:R {pin: 2}]->()")
        db.execute("CREATE USER ada SET PASSWORD 'a long password'")
        db.execute("GRANT ROLE editor TO ada")
        db.execute("DENY READ {pin} ON GRAPH * TO editor")
        with db.session(impersonated_user="ada") as session:
            for _ in range(2):
                counters = session.run(f"MATCH (n)-[r]->() {removal}").consume().counters
                assert counters.properties_set == 0, (
                    "the count must not reveal whether there was a value"
                )
        assert db.execute("MATCH (n)-[r]->() RETURN n.pin, r.pin").values() == [[None, None]]


def test_a_failed_transaction_does_not_affect_the_next_one(db: samyama.Database) -> None:
    with db.session() as session:
        failed = []
        for _ in range(3):
            failed.append(session.begin_transaction())
            with pytest.raises(QueryError):
                failed[-1].run("RETURN 1 / 0")
        with session.begin_transaction() as current:
            current.run("CREATE (:Kept)")
            assert failed[0].closed()
            failed[0].rollback()
            with pytest.raises(RuntimeError, match="rolled back"):
                failed[1].run("CREATE (:Stray)")
            with pytest.raises(RuntimeError, match="rolled back"):
                failed[2].commit()
        assert session.run("MATCH (n) RETURN labels(n)").value() == [["Kept"]]


def test_a_transformer_error_does_not_repeat_a_committed_write(db: samyama.Database) -> None:
    def cause_conflict(_: samyama.Result) -> None:
        with db.begin() as transaction:
            transaction.run("MATCH (c:Counter) RETURN c.n")
            db.execute("MATCH (c:Counter) SET c.n = c.n + 1")
            transaction.run("MATCH (c:Counter) SET c.n = c.n + 1")

    with pytest.raises(TransientError):
        db.execute_query("CREATE (:Counter {n: 0})", result_transformer_=cause_conflict)
    assert db.execute("MATCH (c:Counter) RETURN count(c)").value() == [1]


def test_an_access_mode_applies_as_soon_as_it_is_acknowledged(db: samyama.Database) -> None:
    for _ in range(200):
        db.execute("ALTER DATABASE neo4j SET ACCESS READ ONLY")
        with pytest.raises(ClientError, match="is read-only"):
            db.execute("CREATE ()")
        db.execute("ALTER DATABASE neo4j SET ACCESS READ WRITE")
        db.execute("CREATE ()")


def test_a_repeated_transaction_does_not_run_on_the_effects_of_the_original(
    db: samyama.Database,
) -> None:
    db.execute("CREATE CONSTRAINT FOR (o:Order) REQUIRE o.id IS UNIQUE")
    metadata, create = (
        {"samyama.idempotency_key": "order 17"},
        "CREATE (o:Order {id: 17}) RETURN o.id",
    )

    def begin() -> samyama.Transaction:
        transaction = db.session().begin_transaction(metadata)
        transaction.run("MATCH (p:Product) RETURN p").consume()
        return transaction

    original, repeated = begin(), begin()
    original.run(create).consume()
    original.commit()
    with pytest.raises(TransientError, match="with the same key"):
        repeated.run(create)
    with begin() as retried:
        assert retried.run(create).value() == [17]
    assert count(db) == 1
