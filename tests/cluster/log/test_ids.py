"""Ids can be large, are never used twice, and cost nothing once their entities are deleted.

``churn.py`` is the long form.
"""

from typing import Any

import pytest
from tests.cluster.log.churn import FIRST_ID, fill, snapshot_bytes

import samyama
from samyama._engine.config.schema import Settings, Storage
from samyama._ops.inspect import open_snapshot, snapshot_files
from samyama.testing import Cluster
from samyama.testing.bolt import BoltConnection

pytestmark = pytest.mark.cluster

SCRIPT = (
    "CREATE CONSTRAINT FOR (n:P) REQUIRE n.i IS UNIQUE",
    "CREATE TEXT INDEX FOR (n:P) ON (n.name)",
    "CREATE POINT INDEX FOR (n:P) ON (n.at)",
    "CREATE FULLTEXT INDEX words FOR (n:P) ON EACH [n.name]",
    "CREATE VECTOR INDEX near FOR (n:P) ON n.v",
    "UNWIND range(0, 199) AS i CREATE (:P {i: i, name: 'all w' + i % 7 + ' n' + i,"
    " at: point({x: i, y: 1}), v: [9.0, i]})",
    "MATCH (a:P), (b:P) WHERE b.i IN [a.i / 2, (a.i * 7) % 200, 0] CREATE (a)-[:R {w: a.i + b.i}]->(b)",
    "CREATE INDEX FOR ()-[r:R]-() ON (r.w)",
    "MATCH (n:P) WHERE n.i % 9 = 5 DETACH DELETE n",
    "MATCH (n:P) WHERE n.name CONTAINS 'w3 n' RETURN n.i",
    "MATCH (n:P) WHERE point.distance(n.at, point({x: 100, y: 1})) < 5 RETURN n.i",
    "MATCH (a)-[r:R]->(b) WHERE r.w > 150 RETURN a.i, b.i, id(r) - $first",
    "UNWIND ['all AND w2', 'n1*', '\"all w4\"'] AS q CALL db.index.fulltext.queryNodes('words', q)"
    " YIELD node, score RETURN node.i, score",
    "CALL db.index.vector.queryNodes('near', 9, [9.0, 100]) YIELD node RETURN node.i",
    "MATCH (a:P)-->()-->(b) OPTIONAL MATCH (b)-[r]->(a) RETURN a.i, count(DISTINCT b), count(DISTINCT r)",
    "MATCH (:P {i: 199})-[*0..4]->(b) RETURN DISTINCT b.i",
    "MATCH p = SHORTEST 2 (:P {i: 199})-->+(:P {i: 3}) RETURN length(p)",
    "MATCH (a:P) MATCH (b) WHERE elementId(b) = elementId(a) MATCH (c) WHERE id(c) = id(b) RETURN c.i, id(c) - $first",
)


def test_large_ids_change_no_result() -> None:
    def responses(first: int) -> list[Any]:
        with samyama.open(settings=Settings(storage=Storage(entity_id_min=first))) as db:
            return [[*map(tuple, db.execute(text, {"first": first}))] for text in SCRIPT]

    expected = responses(0)
    assert [*map(bool, expected)] == ["RETURN" in text for text in SCRIPT]
    for bits in (32, 40, 51):
        assert responses((1 << bits) - 100) == expected


def test_a_snapshot_omits_deleted_ids_and_they_are_not_reused() -> None:
    raft = {"raft": {"snapshot_log_entries": 20, "snapshot_log_percent": 0}}
    with (
        Cluster(1, settings=raft) as new,
        Cluster(1, settings=raft | {"storage": {"entity_id_min": FIRST_ID}}) as old,
    ):
        node = old.nodes[0]
        fill(new.nodes[0], 400, 0, 4)
        fill(node, 400, 20_000, 4)
        assert snapshot_bytes(node) < 1.01 * snapshot_bytes(new.nodes[0])
        node.kill()
        with open_snapshot(
            snapshot_files(node.directory / "data/groups/1/snapshots")[0]
        ) as snapshot:
            assert snapshot.scan().relationships == 1_200
        del old.settings["storage"]
        old.write_config(node)
        node.restart()
        with BoltConnection(node.bolt) as connection:
            [ids] = connection.run("CREATE (n)-[r:R]->(n) RETURN id(n), id(r)").rows
        assert ids[0] >= FIRST_ID + 10_400
        assert ids[1] >= FIRST_ID + 11_200
