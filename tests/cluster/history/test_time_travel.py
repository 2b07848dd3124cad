"""Time-travel reads, transaction listing and point-in-time copies in an embedded database."""

import datetime as dt
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from tests.support.mirror import GRAPH, entities

import samyama
from samyama._engine.config.schema import History, Raft
from samyama.testing import wait_until

WRITES = (
    "CREATE (:Person {name: 'Ada', v: [1.0, 0.0], text: 'red fox'})-[:KNOWS {since: 1833}]->(:Person {name: 'Max'})",
    "CREATE CONSTRAINT names FOR (p:Person) REQUIRE p.name IS UNIQUE",
    "CREATE FULLTEXT INDEX texts FOR (p:Person) ON EACH [p.text]",
    "CREATE VECTOR INDEX vectors FOR (p:Person) ON (p.v)",
    "MATCH (a {name: 'Ada'}), (c {name: 'Max'}) SET a.name = 'x' SET c.name = 'Ada' SET a.name = 'Max'",
    "MATCH (p:Person) SET p:Old, p.text = 'blue', p.v = [0.0, 1.0] REMOVE p:Person",
    "MATCH (p:Old) UNWIND range(1, 40) AS i SET p.list = coalesce(p.list, []) + range(1, 50)",
    "DROP INDEX texts",
    "DROP INDEX vectors",
    "DROP CONSTRAINT names",
    "MATCH (n) DETACH DELETE n",
    "CREATE (:Person {name: 'Ada'}), (:Person {name: 'Ada'})",
)
STATE = (
    "CALL db.labels()",
    "SHOW INDEXES YIELD name, properties",
    "SHOW CONSTRAINTS YIELD name",
    "MATCH (p:Person {name: 'Ada'}) RETURN elementId(p)",
)


@pytest.fixture
def db() -> Iterator[samyama.Database]:
    with samyama.open() as database:
        yield database


def read_as_of(db: samyama.Database, as_of: object, query: str, **options: Any) -> list[list[Any]]:
    with db.session(**options) as session:
        return session.run(samyama.Query(query, {"samyama.as_of": as_of})).values()


def latest(db: samyama.Database) -> list[Any]:
    return db.execute("CALL samyama.history.range() YIELD latest, latestTime").values()[0]


def test_every_historical_state_is_readable_after_a_snapshot_and_a_restart(tmp_path: Path) -> None:
    settings = samyama.Settings(raft=Raft(snapshot_log_entries=5, snapshot_log_percent=0))
    states = []
    with samyama.open(tmp_path, settings=settings) as db:
        for write in WRITES:
            db.execute(write)
            states.append((*latest(db), [db.execute(query).values() for query in (GRAPH, *STATE)]))
        wait_until(
            "a snapshot", lambda: any(tmp_path.glob("groups/1/snapshots/snap-*[0-9a-f]")), 60
        )
    with samyama.open(tmp_path, settings=settings) as db:
        for number, time, responses in states:
            for as_of in (number, time, str(number), time.isoformat()):
                assert [read_as_of(db, as_of, query) for query in (GRAPH, *STATE)] == responses, (
                    as_of
                )
        assert read_as_of(db, 0, GRAPH) == []
        before_all = states[0][1] - dt.timedelta(microseconds=1)
        assert (
            read_as_of(db, before_all, "CALL samyama.history.range() YIELD latest")[0][0]
            < states[0][0]
        )
        fulltext = "CALL db.index.fulltext.queryNodes('texts', 'fox') YIELD node RETURN node.name"
        nearest = (
            "CALL db.index.vector.queryNodes('vectors', 1, [1.0, 0.1]) YIELD node RETURN node.name"
        )
        assert (
            read_as_of(db, states[3][0], fulltext)
            == read_as_of(db, states[3][0], nearest)
            == [["Ada"]]
        )


def test_a_new_constraint_does_not_change_historical_results(
    db: samyama.Database,
) -> None:
    db.execute("CREATE (:P {k: 1}), (:P {k: 1}), (:P)")
    number = latest(db)[0]
    db.execute("MATCH (p:P) SET p.k = id(p)")
    db.execute("CREATE CONSTRAINT FOR (p:P) REQUIRE p.k IS NODE KEY")
    assert read_as_of(db, number, "MATCH (p:P {k: 1}) RETURN count(p)") == [[2]]
    assert read_as_of(db, number, "MATCH (p:P) RETURN DISTINCT p.k ORDER BY p.k") == [[1], [None]]
    assert read_as_of(
        db, number, "MATCH (p:P) WHERE p.k >= 0 RETURN p.k ORDER BY p.k DESC LIMIT 5"
    ) == [
        [1],
        [1],
    ]


def test_transactions_are_listed_with_their_counts_and_metadata(db: samyama.Database) -> None:
    db.execute(samyama.Query("CREATE (:A {x: 1})-[:R]->()", {"app": "shop"}))
    with db.session() as session, session.begin_transaction({"app": "job"}) as transaction:
        transaction.run("CALL tx.setMetaData({step: 1})")
        transaction.run("MATCH (a:A) DETACH DELETE a")
    db.execute("CALL tx.setMetaData({own: true}) CREATE (:A)")
    columns = "txMetadata, nodesCreated, nodesDeleted, relationshipsDeleted, propertiesSet"
    listed = db.execute(f"CALL samyama.history.transactions() YIELD {columns}").values()
    assert [row for row in listed if any(row[1:])] == [
        [{"app": "shop"}, 2, 0, 0, 1],
        [{"app": "job", "step": 1}, 0, 1, 1, 0],
        [{"own": True}, 1, 0, 0, 0],
    ]
    query = (
        "CALL samyama.history.changes($n) YIELD event RETURN event.eventType, event.state.before"
    )
    assert db.execute(query, n=latest(db)[0] - 1).values() == [
        ["r", {"properties": {}}],
        ["n", {"labels": ["A"], "properties": {"x": 1}}],
    ]


@pytest.mark.parametrize(
    ("as_of", "query", "message"),
    [
        (9, "RETURN 1", "There is no transaction 9: the last one is 1"),
        (-1, "RETURN 1", "must be a transaction number, or a date-time"),
        ("2026-12-29T14:02:00", "RETURN 1", "with an offset"),
        ("9999-01-01T00:00Z", "RETURN 1", "is in the future"),
        ("2001-01-01T00:00Z", "RETURN 1", "The database was created later"),
        (1, "CREATE ()", "read-only statement"),
        (1, "CALL { RETURN 1 AS x } IN TRANSACTIONS RETURN x", "read-only statement"),
        (1, "SHOW USERS", "a single standard database"),
    ],
)
def test_a_point_in_time_is_obeyed_or_rejected(
    db: samyama.Database, as_of: object, query: str, message: str
) -> None:
    db.execute("CREATE ()")
    with pytest.raises(samyama.SamyamaError, match=message):
        read_as_of(db, as_of, query)


def test_a_write_transaction_cannot_time_travel(db: samyama.Database) -> None:
    with db.session() as session, pytest.raises(samyama.SamyamaError, match="access mode READ"):
        session.begin_transaction({"samyama.as_of": 0}).run("RETURN 1")


def test_the_history_is_bounded_and_an_open_reader_keeps_its_snapshot() -> None:
    with samyama.open(settings=samyama.Settings(history=History(bytes_max=100_000))) as db:
        db.execute("CREATE (:A {text: 'first'})")
        db.execute("MATCH (a:A) SET a.text = 'second'")
        with db.session(default_access_mode="READ") as session:
            reader = session.begin_transaction({"samyama.as_of": 1})
            assert reader.run("MATCH (a:A) RETURN a.text").value() == ["first"]
            for number in range(40):
                db.execute("MATCH (a:A) SET a.text = $text", text=str(number) * 3_000)
            assert reader.run("MATCH (a:A) RETURN a.text").value() == ["first"]
        with pytest.raises(
            samyama.SamyamaError, match="history begins after transaction"
        ) as caught:
            read_as_of(db, 2, "RETURN 1")
        assert caught.value.code == "Neo.ClientError.Transaction.HistoryNotRetained"
        db.execute("MATCH (a:A) SET a.text = $text", text="x" * 30_000)
        db.execute("MATCH (a:A) DELETE a")
        assert read_as_of(db, latest(db)[0] - 1, "MATCH (a:A) RETURN size(a.text)") == [[30_000]]


def test_an_idle_database_evicts_expired_history() -> None:
    with samyama.open(settings=samyama.Settings(history=History(retention_ms=1))) as db:
        db.execute("CREATE ({secret: 1})")
        wait_until(
            "an empty history",
            lambda: not db.execute("CALL samyama.history.transactions()").values(),
            60,
        )
        assert read_as_of(db, 1, "MATCH (n) RETURN n.secret") == [[1]]


def test_a_point_in_time_copy_keeps_the_denials_of_its_source(db: samyama.Database) -> None:
    db.execute(WRITES[0])
    number, graph = latest(db)[0], entities(db.execute(GRAPH).values())
    db.execute("MATCH (n) DETACH DELETE n")
    db.execute("DENY READ {name} ON GRAPH neo4j TO reader")
    db.execute("DENY READ {name, text} ON HOME GRAPH TO reader")
    db.execute("CREATE DATABASE before OPTIONS {copyOf: 'Neo4j', asOf: $n} WAIT", n=number)
    db.execute("ALTER DATABASE before SET ACCESS READ WRITE WAIT")
    with db.session(database="before") as session:
        assert entities(session.run(GRAPH).values()) == graph
        session.run("CREATE (:Later)").consume()
    assert entities(read_as_of(db, number, GRAPH, database="before")) == graph
    assert db.execute(GRAPH).values() == []
    denied = "SHOW PRIVILEGES YIELD access, graph WHERE access = 'DENIED' RETURN graph, count(*) ORDER BY graph"
    copied = [["HOME", 4], ["before", 4], ["neo4j", 2]]
    assert db.execute(denied).values() == copied
    with pytest.raises(samyama.SamyamaError, match="There is no transaction 99"):
        db.execute("CREATE DATABASE never OPTIONS {copyOf: 'neo4j', asOf: 99}")
    assert db.execute(denied).values() == copied


def test_a_large_transaction_is_undone_separately_from_its_tokens(db: samyama.Database) -> None:
    with db.session() as session, session.begin_transaction() as tx:
        tx.run("UNWIND range(1, 5000) AS i CREATE (:Bulk {own: i})").consume()
        db.execute("CREATE (:Adopted)")
        tx.run("CREATE (:Last)").consume()
        db.execute("CREATE (:Later)")
        tx.commit()
    states = [
        (
            read_as_of(db, number, "RETURN COUNT { () }")[0][0],
            read_as_of(db, number, "RETURN COUNT { (:Bulk) }")[0][0],
        )
        for number in range(latest(db)[0] + 1)
    ]
    assert states == [(0, 0), (0, 0), (1, 0), (1, 0), (2, 0), (5003, 5000)]
