"""The change feed of an embedded database: Neo4j's events, selectors and errors, and the iterator."""

import random
import shutil
import threading
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from tests.support.mirror import GRAPH, Mirror, entities

import samyama
from samyama._client.session_state import SessionState
from samyama._engine.config.schema import History
from samyama._transfer import graph_source
from samyama.changes import feed as feed_module

SET_MODE = "ALTER DATABASE neo4j SET OPTION txLogEnrichment $mode"
RANDOM_WRITES = (
    "CREATE (:A {k: $k, x: 1})-[:R {w: $k}]->(:B {k: $k + 1})",
    "MATCH (a {k: $k}), (b {k: $k + 1}) WITH a, b LIMIT 3 CREATE (b)-[:S]->(a)",
    "MATCH (n {k: $k}) SET n.x = rand(), n:C REMOVE n:A",
    "MATCH (n {k: $k}) SET n = {k: $k + 2, y: [1, 2]}",
    "MATCH (n {k: $k}) SET n:D REMOVE n:D",
    "MATCH ({k: $k})-[r]->() SET r.w = null, r.z = $k",
    "MATCH ({k: $k})-[r]->() DELETE r",
    "MATCH (n {k: $k}) SET n.x = 7 DETACH DELETE n",
    "CREATE (n:E {k: $k})-[r:R]->(n) DELETE r, n",
)


@pytest.fixture
def db() -> Iterator[samyama.Database]:
    with samyama.open() as database:
        database.execute(SET_MODE, mode="FULL")
        yield database


def current(db: samyama.Database) -> str:
    return str(db.execute("CALL db.cdc.current()").value()[0])


def events(db: samyama.Database, after: str, *selectors: Any) -> list[dict[str, Any]]:
    return db.execute("CALL db.cdc.query($after, $all)", after=after, all=list(selectors)).value(
        "event"
    )


def code(db: samyama.Database, after: str, *selectors: Any) -> str:
    with pytest.raises(samyama.SamyamaError) as caught:
        events(db, after, *selectors)
    return caught.value.code.removeprefix("Neo.")


def test_events_match_the_neo4j_format(db: samyama.Database) -> None:
    db.execute("CREATE CONSTRAINT FOR (p:Person) REQUIRE p.name IS NODE KEY")
    db.execute("CREATE CONSTRAINT FOR ()-[r:KNOWS]-() REQUIRE r.id IS RELATIONSHIP KEY")
    after = current(db)
    query = "CREATE (p:Person {name: 'Ada', age: 36})-[r:KNOWS {id: 1}]->(p) RETURN elementId(p), elementId(r)"
    [[node, relationship]] = db.execute(samyama.Query(query, {"app": "shop"})).values()
    db.execute(SET_MODE, mode="DIFF")
    db.execute("MATCH (p:Person) SET p:Countess, p.age = 37")
    rows = db.execute("CALL db.cdc.query($after)", after=after).data()
    ada = {"elementId": node, "labels": ["Person"], "keys": {"Person": [{"name": "Ada"}]}}
    created = {"labels": ["Person"], "properties": {"name": "Ada", "age": 36}}
    assert [row["event"] for row in rows] == [
        ada | {"eventType": "n", "operation": "c", "state": {"before": None, "after": created}},
        {
            "eventType": "r",
            "operation": "c",
            "elementId": relationship,
            "type": "KNOWS",
            "keys": [{"id": 1}],
        }
        | {"start": ada, "end": ada, "state": {"before": None, "after": {"properties": {"id": 1}}}},
        ada
        | {"eventType": "n", "operation": "u"}
        | {
            "state": {
                "before": {"labels": [], "properties": {"age": 36}},
                "after": {"labels": ["Countess"], "properties": {"age": 37}},
            }
        },
    ]
    assert [(row["seq"], row["metadata"]["captureMode"]) for row in rows] == [
        (0, "FULL"),
        (1, "FULL"),
        (0, "DIFF"),
    ]
    metadata = rows[0]["metadata"]
    assert metadata["txStartTime"] <= metadata["txCommitTime"] < rows[2]["metadata"]["txCommitTime"]
    assert (metadata["txMetadata"], metadata["serverId"], metadata["databaseName"]) == (
        {"app": "shop"},
        "1",
        "neo4j",
    )
    assert [len(events(db, row["id"])) for row in rows] == [2, 1, 0]
    assert rows[2]["id"] == current(db)
    assert db.execute("SHOW DATABASE neo4j YIELD options").value() == [{"txLogEnrichment": "DIFF"}]
    selected = {
        "n": {"select": "n"},
        "n ": {"select": "n", "labels": ["Person"], "key": {"name": "Ada"}},
        "u": {"select": "n", "labels": ["Countess", "Person"]},
        "u ": {"select": "e", "operation": "u", "changesTo": ["age"]},
        "c": {"select": "e", "txMetadata": {"app": "shop"}},
        "r": {"select": "r", "type": "KNOWS", "key": {"id": 1}, "start": {"labels": ["Person"]}},
        "": {"select": "r", "end": {"select": "n", "key": {"name": "Bob"}}},
        " ": {"select": "n", "operation": "u", "changesTo": ["age", "name"]},
        "  ": {"select": "e", "executingUser": "bob"},
    }
    for letter, selector in selected.items():
        expected = [
            row["event"]
            for row in rows
            if letter.strip() in (row["event"]["eventType"], row["event"]["operation"])
        ]
        assert events(db, after, selector) == expected, selector
    assert len(events(db, after, selected["r"], selected["u"], selected["r"])) == 2


@pytest.mark.parametrize("mode", ["FULL", "DIFF"])
def test_a_mirror_from_the_feed_equals_the_source(
    db: samyama.Database, mode: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(feed_module, "BATCH_CHANGES_MAX", 3)
    db.execute(SET_MODE, mode=mode)
    db.execute("UNWIND range(0, 9) AS k CREATE (n:A {k: k})-[:R]->(n)")
    rng, mirror, position = random.Random(mode), Mirror(), "snapshot"
    for _ in range(60):
        # Each reader takes a few changes, even within the snapshot, and the next one continues from its position.
        feed = samyama.ChangeFeed(db, after=position, follow=False)
        with db.begin() as transaction:
            for write in rng.choices(RANDOM_WRITES, k=rng.randint(1, 4)):
                transaction.run(write, k=rng.randrange(10)).consume()
        for _, change in zip(range(rng.randint(1, 8)), feed, strict=False):
            mirror.apply(change.event, mode)
        position = feed.position
    for change in samyama.ChangeFeed(db, after=position, follow=False):
        mirror.apply(change.event, mode)
    assert mirror.entities == entities(db.execute(GRAPH).values())


@pytest.mark.parametrize("after", ["earliest", "snapshot"])
def test_large_changes_come_in_small_batches_and_few_are_fetched_twice(
    db: samyama.Database, after: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    for module in (feed_module, graph_source):
        monkeypatch.setattr(module, "BATCH_CHARACTERS", 100_000)
    db.execute("UNWIND range(1, 500) AS i CREATE ({text: $text})", text="x" * 10_000)
    fetched, pull = [], SessionState.pull

    def counted_pull(*arguments: Any) -> Any:
        rows, summary = pull(*arguments)
        fetched.append(len(rows))
        return rows, summary

    monkeypatch.setattr(SessionState, "pull", counted_pull)
    sizes = [len(batch) for batch in samyama.ChangeFeed(db, after=after, follow=False).batches()]
    assert (sum(sizes), max(sizes)) == (500, 10)
    assert sum(fetched) < 2 * 500


def test_a_position_that_a_restore_has_undone_is_rejected(tmp_path: Path) -> None:
    with samyama.open(tmp_path / "data") as db:
        db.execute(SET_MODE, mode="FULL")
    shutil.copytree(tmp_path / "data", tmp_path / "copy")
    with samyama.open(tmp_path / "data") as db:
        for _ in range(3):
            db.execute("CREATE (:Lost)").consume()
        position = current(db)
    with samyama.open(tmp_path / "copy") as db:
        # The database is first behind the position, and then beyond it.
        for _ in range(5):
            assert code(db, position) == "ClientError.ChangeDataCapture.InvalidIdentifier"
            db.execute("CREATE (:New)").consume()


def test_no_change_is_skipped_without_an_error() -> None:
    with samyama.open(settings=samyama.Settings(history=History(bytes_max=100_000))) as db:
        assert code(db, "") == "DatabaseError.ChangeDataCapture.Disabled"
        db.execute("CREATE DATABASE other OPTIONS {txLogEnrichment: 'FULL'} WAIT")
        db.execute(SET_MODE, mode="FULL")
        with db.session(database="other") as session:
            foreign = session.run("CALL db.cdc.current()").value()[0]
        for after in (foreign, "nonsense", current(db)[:-2]):
            assert code(db, after) == "ClientError.ChangeDataCapture.InvalidIdentifier"
        for selector in (
            {},
            {"select": "e", "labels": []},
            {"select": "r", "start": {"operation": "c"}},
        ):
            assert code(db, current(db), selector) == "ClientError.Statement.ArgumentError"
        gaps = (
            ["ALTER DATABASE neo4j REMOVE OPTION txLogEnrichment", "CREATE ()", SET_MODE],
            ["UNWIND range(1, 2000) AS i CREATE ({i: i})"],
            ["UNWIND range(1, 200) AS i CREATE ({i: i})"] * 20,
        )
        for statements in gaps:
            after = current(db)
            for statement in statements:
                db.execute(statement, mode="FULL")
            db.execute("CREATE (:Last)")
            assert code(db, after) == "DatabaseError.ChangeDataCapture.ScanFailure"
            assert events(db, db.execute("CALL db.cdc.earliest()").value()[0])[-1]["labels"] == [
                "Last"
            ]


def test_query_and_current_agree_in_a_transaction_that_may_write(db: samyama.Database) -> None:
    """Kafka's connector continues from ``current`` if the query was empty."""
    after = current(db)
    with db.begin() as transaction:
        assert transaction.run("CALL db.cdc.query($after)", after=after).values() == []
        db.execute("CREATE ()")
        assert transaction.run("CALL db.cdc.current()").value() == [after]


def test_a_reader_waits_for_the_next_change(
    db: samyama.Database, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(feed_module, "WAIT_MS", 60_000)
    feed = samyama.ChangeFeed(db, selectors=[{"select": "n", "labels": ["Wanted"]}])
    requests, next_batch = [], feed._next_batch
    monkeypatch.setattr(feed, "_next_batch", lambda: requests.append(1) or next_batch())
    writer = threading.Timer(
        0.3, lambda: [db.execute(f"CREATE (:{label})") for label in ("Other", "Wanted")]
    )
    writer.start()
    assert next(iter(feed)).event["labels"] == ["Wanted"]
    writer.join()
    assert len(requests) <= 2


def test_a_small_update_of_a_large_entity_is_captured_as_a_difference(db: samyama.Database) -> None:
    db.execute(
        "CREATE (n {x: 1}) FOREACH (i IN range(1, 600) | SET n['f' + i] = $floats)",
        floats=[0.5] * 4_000,
    )
    after = current(db)
    db.execute("MATCH (n) SET n.x = 5 SET n.x = 1")
    db.execute(SET_MODE, mode="DIFF")
    db.execute("MATCH (n) SET n.x = 2")
    assert [event["state"]["after"]["properties"] for event in events(db, after)] == [{"x": 2}]
